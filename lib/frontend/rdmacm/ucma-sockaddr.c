/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

/* The parts of a socket address. */

#include "ucma.h"

#include <arpa/inet.h>
#include <string.h>

bool
ucma_gid_is_ipv4(const uint8_t gid[16])
{
    static const uint8_t mapped[12] = { [10] = 0xff, [11] = 0xff };

    return !memcmp(gid, mapped, sizeof mapped);
}

/* Stores the address that is 'gid', with 'port', network order. */
void
ucma_addr_from_gid(union ucma_addr *addr, const uint8_t gid[16],
                   in_port_t port)
{
    memset(addr, 0, sizeof *addr);
    if (ucma_gid_is_ipv4(gid)) {
        addr->in.sin_family = AF_INET;
        addr->in.sin_port = port;
        memcpy(&addr->in.sin_addr, gid + 12, 4);
    } else {
        addr->in6.sin6_family = AF_INET6;
        addr->in6.sin6_port = port;
        memcpy(&addr->in6.sin6_addr, gid, 16);
    }
}

/* The reverse. */
void
ucma_addr_to_gid(const union ucma_addr *addr, uint8_t gid[16])
{
    memset(gid, 0, 16);
    if (addr->sa.sa_family == AF_INET) {
        memset(gid + 10, 0xff, 2);
        memcpy(gid + 12, &addr->in.sin_addr, 4);
    } else {
        memcpy(gid, &addr->in6.sin6_addr, 16);
    }
}

/* Returns the port number, network order: it stands at the same place in
 * both. */
in_port_t
ucma_addr_port(const union ucma_addr *addr)
{
    return addr->in.sin_port;
}

/* Is 'addr' 0.0.0.0, ::, or no address? */
bool
ucma_addr_is_any(const union ucma_addr *addr)
{
    return addr->sa.sa_family == AF_INET
           ? addr->in.sin_addr.s_addr == htonl(INADDR_ANY)
           : addr->sa.sa_family != AF_INET6
             || IN6_IS_ADDR_UNSPECIFIED(&addr->in6.sin6_addr);
}

bool
ucma_addr_is_loopback(const union ucma_addr *addr)
{
    return addr->sa.sa_family == AF_INET
           ? ntohl(addr->in.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET
           : IN6_IS_ADDR_LOOPBACK(&addr->in6.sin6_addr);
}

/* Is 'addr', to be bound to, that of all ports?  A loopback address is, too,
 * as with the kernel's cma_any_addr(): libfabric tells by it that there is no
 * device behind. */
bool
ucma_addr_is_wild(const union ucma_addr *addr)
{
    return ucma_addr_is_any(addr) || ucma_addr_is_loopback(addr);
}

/* Returns how agents call port number 'port' of 'port_space'. */
uint32_t
ucma_service(uint16_t port_space, in_port_t port)
{
    return (uint32_t) port_space << 16 | ntohs(port);
}
