/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* librdmacm's ids and addresses, from services and GIDs. */

#include "cm-bridge/bridge.h"

#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <string.h>

/* The channel of all ids; NULL until the first is created. */
struct rdma_event_channel *bridge_channel;

/* Returns the port's address 'raw' if an uplink has it, otherwise NULL. */
const struct bridge_gid *
bridge_find_gid(const uint8_t raw[16])
{
    for (uint32_t i = 0; i < bridge_config.n_gids; i++) {
        if (!memcmp(bridge_config.gids[i].raw, raw, 16)) {
            return &bridge_config.gids[i];
        }
    }
    return NULL;
}

/* Returns the index of the interface that has the link-local address 'gid',
 * or 0. */
static uint32_t
find_scope(const uint8_t gid[16])
{
    struct ifaddrs *all = NULL;
    uint32_t scope = 0;

    if (getifaddrs(&all)) {
        return 0;
    }
    for (const struct ifaddrs *a = all; a && !scope; a = a->ifa_next) {
        struct sockaddr_in6 in6;

        if (a->ifa_addr && a->ifa_addr->sa_family == AF_INET6) {
            memcpy(&in6, a->ifa_addr, sizeof in6);
            scope = memcmp(&in6.sin6_addr, gid, 16) ? 0 : in6.sin6_scope_id;
        }
    }
    freeifaddrs(all);
    return scope;
}

/* Stores 'gid' and 'port', in host order, in '*addr'.  A link-local address is
 * on the link of 'own_gid'. */
void
bridge_addr_from_gid(union bridge_addr *addr, const uint8_t gid[16],
                     uint16_t port, const uint8_t own_gid[16])
{
    struct in6_addr ip;

    memcpy(&ip, gid, sizeof ip);
    memset(addr, 0, sizeof *addr);
    if (IN6_IS_ADDR_V4MAPPED(&ip)) {
        addr->in.sin_family = AF_INET;
        addr->in.sin_port = htons(port);
        memcpy(&addr->in.sin_addr, gid + 12, sizeof addr->in.sin_addr);
    } else {
        addr->in6.sin6_family = AF_INET6;
        addr->in6.sin6_port = htons(port);
        addr->in6.sin6_addr = ip;
        if (IN6_IS_ADDR_LINKLOCAL(&ip)) {
            addr->in6.sin6_scope_id = find_scope(own_gid);
        }
    }
}

/* Stores the GID of 'sa', which is in a struct rdma_addr. */
void
bridge_addr_to_gid(const struct sockaddr *sa, uint8_t gid[16])
{
    union bridge_addr addr;

    memcpy(&addr, sa, sizeof addr);
    if (addr.sa.sa_family == AF_INET) {
        memset(gid, 0, 10);
        memset(gid + 10, 0xff, 2);
        memcpy(gid + 12, &addr.in.sin_addr, sizeof addr.in.sin_addr);
    } else {
        memcpy(gid, &addr.in6.sin6_addr, 16);
    }
}

/* Is 'service' in a port space that the bridge serves? */
bool
bridge_carries(uint32_t service)
{
    return service >> 16 == RDMA_PS_TCP || service >> 16 == RDMA_PS_UDP;
}

/* Creates an id in the port space of 'service'.  Returns 0 or a positive
 * errno. */
int
bridge_id_create(uint32_t service, void *context, struct rdma_cm_id **idp)
{
    if (!bridge_channel) {
        bridge_channel = rdma_create_event_channel();
        if (!bridge_channel) {
            bridge_note("cannot open /dev/infiniband/rdma_cm (%s), so rdma_cm "
                        "reaches no native endpoint; run \"modprobe "
                        "rdma_ucm\"", strerror(errno));
            return ENODEV;
        }
        fcntl(bridge_channel->fd, F_SETFL, O_NONBLOCK);
    }
    return rdma_create_id(bridge_channel, idp, context,
                          (enum rdma_port_space) (service >> 16)) ? errno : 0;
}

/* Binds 'id' to the port's address 'gid' and to 'port', in host order.
 * Returns 0 or a positive errno. */
int
bridge_id_bind(struct rdma_cm_id *id, const uint8_t gid[16], uint16_t port)
{
    union bridge_addr addr;

    bridge_addr_from_gid(&addr, gid, port, gid);
    if (!rdma_bind_addr(id, &addr.sa)) {
        return 0;
    }

    /* The kernel says so when a wildcard has the number.  It is also the
     * answer for an IPv6 address that is still tentative. */
    return errno == EADDRNOTAVAIL && addr.sa.sa_family == AF_INET
           ? EADDRINUSE : errno;
}
