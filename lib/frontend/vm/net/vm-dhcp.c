/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/net/vm-dhcp.h"

#include <arpa/inet.h>
#include <string.h>

#include "frontend/vm/net/nic.h"
#include "frontend/vm/vm-private.h"
#include "wire/port-msg-vm.h"

#define VMXNET3_MAX_MTU 9000

static_assert(DHCP_MAX_ANSWER <= NIC_MAX_ANSWER, "vm_dhcp_serve()");
static_assert(DHCP_MAX_ROUTES == PORT_VM_MAX_ROUTES, "VM_ROUTES");

/* The core's callback for VM_DHCP. */
void
vm_dhcp_handle_lease(void *dev_, const struct port_msg_vm_dhcp *msg)
{
    struct vm_device *dev = dev_;
    struct dhcp_lease *lease = &dev->dhcp.lease;

    pthread_mutex_lock(&dev->misc_lock);
    lease->address = msg->prefix && msg->prefix < 32 ? ntohl(msg->address) : 0;
    lease->prefix = msg->prefix;
    lease->mtu = msg->mtu < VMXNET3_MAX_MTU ? msg->mtu : VMXNET3_MAX_MTU;
    pthread_mutex_unlock(&dev->misc_lock);
}

/* The core's callback for VM_ROUTES. */
void
vm_dhcp_handle_routes(void *dev_, const struct port_msg_vm_routes *msg)
{
    struct vm_device *dev = dev_;

    pthread_mutex_lock(&dev->misc_lock);
    for (size_t i = 0; i < DHCP_MAX_ROUTES; i++) {
        dev->dhcp.lease.routes[i] = ntohl(msg->arrays[i]);
    }
    pthread_mutex_unlock(&dev->misc_lock);
}

/* Is 'request' to be answered?  Logs each cause of a refusal once, because
 * clients ask without end. */
static bool
admits(struct vm_device *dev, const struct dhcp_request *request,
       const struct dhcp_lease *lease)
{
    struct vm_dhcp *dhcp = &dev->dhcp;
    struct device_attr attr;

    device_get_attr(dev->core, &attr);
    bool is_own = !memcmp(request->mac, attr.mac, sizeof attr.mac);
    if (!lease->address && !dhcp->told_off) {
        dhcp->told_off = true;
        vm_device_log(dev, "the guest's DHCP gets no answer: the port lacks "
                      "dhcp=true, or the agent is too old for it; set the "
                      "option, or set the address in the guest");
    } else if (lease->address && !is_own && !dhcp->told_mac) {
        dhcp->told_mac = true;
        vm_device_log(dev, "the guest's DHCP gets no answer: its MAC is not "
                      "the port's, "MAC_FORMAT"; run the client on the "
                      "vmxnet3 itself, and give the vmxnet3 that MAC",
                      MAC_ARGS(attr.mac));
    }
    return lease->address && is_own;
}

/* A nic_server for DHCP, and for the ARP that precedes a renewal. */
size_t
vm_dhcp_serve(void *dev_, const uint8_t *guest_frame, size_t size,
              uint8_t answer[DHCP_MAX_ANSWER])
{
    struct vm_device *dev = dev_;
    struct dhcp_request request;

    pthread_mutex_lock(&dev->misc_lock);
    struct dhcp_lease lease = dev->dhcp.lease;
    pthread_mutex_unlock(&dev->misc_lock);

    if (!dhcp_decode(guest_frame, size, &request)) {
        return lease.address
               ? dhcp_answer_arp(guest_frame, size, &lease, answer) : 0;
    }
    if (!admits(dev, &request, &lease)) {
        return 0;
    }
    if (dhcp_choose_answer(&request, &lease) == DHCP_NAK) {
        char text[INET_ADDRSTRLEN];
        uint32_t address = htonl(lease.address);

        vm_device_log(dev, "refused the guest's DHCP request for an earlier "
                      "address; the port has %s now",
                      inet_ntop(AF_INET, &address, text, sizeof text));
    }
    return dhcp_encode_answer(&request, &lease, answer);
}
