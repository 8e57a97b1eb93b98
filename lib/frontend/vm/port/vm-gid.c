/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The guest's GID table.
 *
 * Linux puts the GID that the vmxnet3's MAC gives at index 0.  The other
 * entries are the addresses of the vmxnet3 and of each interface on top of it,
 * such as a container's macvlan or ipvlan.  An entry is admitted only if the
 * port has that GID.
 *
 * The command does not name the interface.  So each refusal is logged, but
 * only one that keeps the guest from using its port is a problem of the
 * port. */

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <linux/if_ether.h>
#include <stdio.h>
#include <string.h>

#include "frontend/vm/vm-private.h"

static bool
is_set(const uint8_t gid[16])
{
    static const uint8_t no_gid[16];

    return memcmp(gid, no_gid, sizeof no_gid) != 0;
}

static bool
is_link_local(const uint8_t gid[16])
{
    static const uint8_t prefix[8] = { 0xfe, 0x80 };

    return !memcmp(gid, prefix, sizeof prefix);
}

/* Is 'gid' the link-local address that a MAC gives (RFC 4291, appendix A)? */
static bool
is_from_mac(const uint8_t gid[16])
{
    return is_link_local(gid) && gid[11] == 0xff && gid[12] == 0xfe;
}

/* Is 'gid', which the port with 'mac' lacks, the link-local address of an
 * interface on top of the vmxnet3?  A macvlan has a MAC of its own.  An ipvlan
 * has the port's, and a number in the place of ff:fe. */
static bool
is_of_upper_interface(const uint8_t gid[16], const uint8_t mac[ETH_ALEN])
{
    return is_from_mac(gid)
           || (is_link_local(gid) && !memcmp(gid + 8, mac, 3)
               && !memcmp(gid + 13, mac + 3, 3));
}

/* Returns the index of 'gid' at the port, or VM_NO_GID. */
static uint8_t
find_gid(const struct device_attr *attr, const uint8_t gid[16])
{
    for (uint32_t i = 0; i < attr->n_gids; i++) {
        if (!memcmp(attr->gids[i].raw, gid, 16)) {
            return i;
        }
    }
    return VM_NO_GID;
}

/* Finds the guest's GIDs among the port's, after either have changed. */
void
vm_gid_map(struct vm_device *dev)
{
    struct device_attr attr;

    device_get_attr(dev->core, &attr);
    for (size_t i = 0; i < VM_N_GIDS; i++) {
        atomic_store(&dev->port_gids[i], find_gid(&attr, dev->gids[i]));
    }
}

/* Refusals. */

static void
describe_mac(char text[VM_PROBLEM_SIZE], const uint8_t gid[16],
             const uint8_t port_mac[ETH_ALEN])
{
    const uint8_t mac[ETH_ALEN] = { gid[8] ^ 2, gid[9], gid[10], gid[13],
                                    gid[14], gid[15] };

    snprintf(text, VM_PROBLEM_SIZE, "the vmxnet3 has MAC "MAC_FORMAT"; give "
             "it mac="MAC_FORMAT", or set the port's options:mac",
             MAC_ARGS(mac), MAC_ARGS(port_mac));
}

static void
describe_address(char text[VM_PROBLEM_SIZE], const uint8_t gid[16],
                 unsigned int vlan)
{
    static const uint8_t ipv4[12] = { [10] = 0xff, [11] = 0xff };
    bool v4 = !memcmp(gid, ipv4, sizeof ipv4);
    char address[INET6_ADDRSTRLEN];

    inet_ntop(v4 ? AF_INET : AF_INET6, v4 ? gid + sizeof ipv4 : gid, address,
              sizeof address);
    if (vlan) {
        snprintf(text, VM_PROBLEM_SIZE, "GID %s refused, and the guest sends "
                 "on VLAN %u, which the RDMA-only vmxnet3 drops; remove the "
                 "VLAN interface, put the port's address on the vmxnet3 "
                 "itself, and give the port tag=%u", address, vlan, vlan);
    } else {
        snprintf(text, VM_PROBLEM_SIZE, "GID %s refused; if it is for RDMA, "
                 "add it to the port's options:ip, then add it in the guest "
                 "again", address);
    }
}

/* Does the refusal of an address keep the guest from using its port?  It does
 * if the guest has no other.  An RDMA-only vmxnet3 has no other use for an
 * address either, unless a container is on top of it. */
static bool
needs_address(const struct vm_device *dev)
{
    for (size_t i = 0; i < VM_N_GIDS; i++) {
        if (is_set(dev->gids[i]) && !is_link_local(dev->gids[i])) {
            return dev->nic && !dev->refused.has_upper_interface;
        }
    }
    return true;
}

/* Reports the port's problem, if the refusals amount to another than
 * before. */
static void
review_refusals(struct vm_device *dev)
{
    const struct vm_refused_gids *refused = &dev->refused;
    char problem[VM_PROBLEM_SIZE] = "";
    struct device_attr attr;

    if (is_set(refused->of_mac)) {
        device_get_attr(dev->core, &attr);
        describe_mac(problem, refused->of_mac, attr.mac);
    } else if (is_set(refused->address) && needs_address(dev)) {
        describe_address(problem, refused->address, refused->vlan);
    }
    if (strcmp(dev->gid_problem, problem) != 0) {
        memcpy(dev->gid_problem, problem, sizeof problem);
        vm_port_report(dev);
    }
}

/* Refuses 'bind', whose GID the port with 'mac' lacks.  Returns EACCES. */
static int
refuse(struct vm_device *dev, const struct abi_create_bind *bind,
       const uint8_t mac[ETH_ALEN])
{
    struct vm_refused_gids *refused = &dev->refused;
    const uint8_t *gid = bind->gid;
    char cause[VM_PROBLEM_SIZE];

    if (is_from_mac(gid)
        && (!bind->index || !memcmp(refused->of_mac, gid, 16))) {
        memcpy(refused->of_mac, gid, 16);
        describe_mac(cause, gid, mac);
    } else {
        if (!is_link_local(gid)) {
            memcpy(refused->address, gid, 16);
        }
        refused->has_upper_interface |= is_of_upper_interface(gid, mac);
        describe_address(cause, gid, refused->vlan);
    }
    review_refusals(dev);
    return command_refuse(dev, EACCES, "%s", cause);
}

/* Notes that the guest sends on 'vlan'.  Only such frames show a VLAN
 * interface, since Linux's driver names no VLAN when it binds a GID. */
void
vm_gid_note_vlan(struct vm_device *dev, uint16_t vlan)
{
    dev->refused.vlan = vlan;
    review_refusals(dev);
}

/* Commands. */

static int
check_index(struct vm_device *dev, uint32_t index)
{
    return index < VM_N_GIDS ? 0
           : command_refuse(dev, EINVAL, "index %"PRIu32" is beyond the "
                            "table's %d entries", index, VM_N_GIDS);
}

int
vm_gid_bind(struct vm_device *dev)
{
    const struct abi_create_bind *bind = &dev->request.command.create_bind;
    struct device_attr attr;
    int error = check_index(dev, bind->index);

    if (error) {
        return error;
    }
    device_get_attr(dev->core, &attr);
    uint8_t index = find_gid(&attr, bind->gid);
    if (index == VM_NO_GID) {
        return refuse(dev, bind, attr.mac);
    }
    memcpy(dev->gids[bind->index], bind->gid, sizeof bind->gid);
    atomic_store(&dev->port_gids[bind->index], index);
    if (!bind->index) {
        memset(dev->refused.of_mac, 0, sizeof dev->refused.of_mac);
    }
    if (!memcmp(dev->refused.address, bind->gid, sizeof bind->gid)) {
        memset(dev->refused.address, 0, sizeof dev->refused.address);
    }
    review_refusals(dev);
    vm_roce_announce(dev);
    return 0;
}

int
vm_gid_unbind(struct vm_device *dev)
{
    uint32_t index = dev->request.command.handle;
    int error = check_index(dev, index);

    if (!error) {
        memset(dev->gids[index], 0, sizeof dev->gids[index]);
        atomic_store(&dev->port_gids[index], VM_NO_GID);
    }
    return error;
}

/* Empties the table, and forgets the refusals. */
void
vm_gid_reset(struct vm_device *dev)
{
    memset(dev->gids, 0, sizeof dev->gids);
    memset(&dev->refused, 0, sizeof dev->refused);
    vm_gid_map(dev);
    review_refusals(dev);
}
