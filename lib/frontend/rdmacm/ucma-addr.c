/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Addresses: which port has one, and by which of its GIDs another is
 * reached. */

#include "ucma.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* How well a port's 'gid' suits to reach 'dst': bits that both begin with, and
 * more if they are of one kind; -1: not at all. */
static int
suits(const uint8_t gid[16], const uint8_t dst[16])
{
    int n = 0;

    if (ucma_gid_is_ipv4(gid) != ucma_gid_is_ipv4(dst)) {
        return -1;
    }
    while (n < 128 && !((gid[n / 8] ^ dst[n / 8]) & 0x80 >> n % 8)) {
        n++;
    }
    return n;
}

/* Chooses the port and the GID by which 'id' reaches 'dst'; NULL: any.
 * Returns 0, or ENODEV if none can. */
static int
choose_port(struct ucma_id *id, const uint8_t dst[16])
{
    size_t n_ports;
    struct ucma_port *ports = ucma_get_ports(&n_ports);
    int best = -1;

    for (size_t i = 0; i < n_ports; i++) {
        for (uint32_t j = 0; ports[i].device && j < ports[i].attr.n_gids;
             j++) {
            int n = dst ? suits(ports[i].attr.gids[j].raw, dst) : 0;
            if (n > best) {
                best = n;
                id->port = &ports[i];
                memcpy(id->sgid, ports[i].attr.gids[j].raw, sizeof id->sgid);
            }
        }
    }
    if (best < 0 && dst) {
        ucma_explain_no_address(ucma_gid_is_ipv4(dst) ? AF_INET : AF_INET6);
    }
    return best < 0 ? ENODEV : 0;
}

/* Finds the port that has 'addr' for 'id'.  Returns 0 or EADDRNOTAVAIL. */
static int
find_port(struct ucma_id *id, const union ucma_addr *addr)
{
    uint8_t gid[16];

    ucma_addr_to_gid(addr, gid);
    return choose_port(id, gid) || memcmp(id->sgid, gid, sizeof gid)
           ? EADDRNOTAVAIL : 0;
}

/* Has one of our ports 'addr'? */
bool
ucma_addr_is_of_port(const union ucma_addr *addr)
{
    struct ucma_id scratch = { .port = NULL };

    return !find_port(&scratch, addr);
}

/* Binds 'id' to 'addr'.  Returns 0; EAFNOSUPPORT; EINVAL if it is bound;
 * EADDRNOTAVAIL if no port has that address; or what ucma_take_number()
 * says. */
int
ucma_bind(struct ucma_id *id, const union ucma_addr *addr)
{
    int error = 0;

    if (addr->sa.sa_family != AF_INET && addr->sa.sa_family != AF_INET6) {
        return EAFNOSUPPORT;
    } else if (id->src.sa.sa_family) {
        return EINVAL;
    }
    if (!ucma_addr_is_wild(addr)) {
        error = find_port(id, addr);
    }
    if (!error) {
        id->src = *addr;
        id->dst.sa.sa_family = addr->sa.sa_family;
        if (!id->afonly_set) {
            id->afonly = addr->sa.sa_family == AF_INET;
        }
        error = ucma_take_number(id);
    }
    if (error) {
        ucma_unbind(id);
    }
    return error;
}

void
ucma_unbind(struct ucma_id *id)
{
    ucma_drop_number(id);
    id->port = NULL;
    memset(&id->src, 0, sizeof id->src);
}

/* Makes 'addr' the loopback address of its family. */
static void
set_loopback(union ucma_addr *addr)
{
    if (addr->sa.sa_family == AF_INET) {
        addr->in.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    } else {
        addr->in6.sin6_addr = in6addr_loopback;
    }
}

/* Finds out how 'id' reaches 'dst', from 'src' unless that is none.  A
 * loopback 'dst' is the id's own port.
 *
 * Returns 0; EINVAL if 'id' is past this step, 'dst' is a wildcard or the
 * families differ; ENODEV if no port has an address of the family; or what
 * ucma_bind() returns. */
int
ucma_resolve(struct ucma_id *id, const union ucma_addr *src,
             const union ucma_addr *dst)
{
    union ucma_addr any = { .sa = { .sa_family = dst->sa.sa_family } };
    bool local = ucma_addr_is_loopback(dst);

    if (id->conn.state != CM_IDLE || id->resolved || ucma_addr_is_any(dst)) {
        return EINVAL;
    }
    if (!id->src.sa.sa_family) {
        int error = ucma_bind(id, src->sa.sa_family ? src : &any);
        if (error) {
            return error;
        }
    }
    if (id->src.sa.sa_family != dst->sa.sa_family) {
        return EINVAL;
    }

    id->dst = *dst;
    ucma_addr_to_gid(dst, id->dgid);
    if (!id->port) {
        int error = choose_port(id, local ? NULL : id->dgid);
        if (error) {
            return error;
        } else if (local) {
            set_loopback(&id->src);
        } else {
            ucma_addr_from_gid(&id->src, id->sgid, ucma_addr_port(&id->src));
        }
    }
    if (local) {
        memcpy(id->dgid, id->sgid, sizeof id->dgid);
    }
    id->resolved = true;
    return 0;
}

/* Returns the ack timeout that the kernel's cm_ack_timeout() gives the other
 * end if this end has chosen 'timeout'.  It adds the time that the device may
 * delay an ack, which is 4.096 us << 15 on Soft-RoCE; the terms and the sum
 * are powers of two. */
static uint8_t
add_ack_delay(unsigned int timeout)
{
    const unsigned int delay = 15;
    unsigned int sum = (timeout > delay ? timeout : delay)
                       + (timeout + 1 >= delay && timeout <= delay + 1);

    return sum < 31 ? sum : 31;
}

/* Fixes the route of 'id' and posts ROUTE_RESOLVED.  Returns 0, or EINVAL if
 * its address is not resolved or it has a route. */
int
ucma_resolve_route(struct ucma_id *id)
{
    if (!id->resolved || id->routed) {
        return EINVAL;
    }
    id->routed = true;
    id->path_timeout = id->ack_timeout ? add_ack_delay(id->ack_timeout)
                                       : CM_ACK_TIMEOUT;
    ucma_event_post(ucma_event_new(id, UCMA_ROUTE_RESOLVED, 0));
    return 0;
}
