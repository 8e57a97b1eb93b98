/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The choice between a port and the host's own devices.
 *
 * An id goes to the host if the program binds it to an address that is the
 * host's and no port's.  Where the program names no address of its own, the
 * ports have every subnet in which they have an address and every destination
 * that their switch knows; the host's devices get the rest.
 *
 * The lock is held, and released while an agent is asked.  So ids are named by
 * their numbers. */

#include "ucma.h"

#include <errno.h>
#include <ifaddrs.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "endpoint/cm.h"

/* What the switches know of an address, from the least. */
enum knowledge {
    KNOWN_TO_NONE,
    KNOWN_AS_NATIVE,            /* It is admitted. */
    NOT_ANSWERED,               /* An agent does not answer. */
    KNOWN_AS_PORT,
};

static enum knowledge
ask_agents(const union ucma_addr *addr)
{
    enum knowledge most = KNOWN_TO_NONE;
    size_t n_ports = 0;
    struct ucma_port *ports = ucma_get_ports(&n_ports);
    uint8_t gid[16];

    ucma_addr_to_gid(addr, gid);
    for (size_t i = 0; i < n_ports; i++) {
        struct device *device = ports[i].device;

        ucma_unlock();
        int answer = device ? cm_look_up(device, gid) : EAGAIN;
        ucma_lock();

        enum knowledge one = answer == ENOENT ? KNOWN_TO_NONE
                             : answer == EREMOTE ? KNOWN_AS_NATIVE
                             : answer == EEXIST ? KNOWN_AS_PORT : NOT_ANSWERED;
        most = one > most ? one : most;
    }
    return most;
}

/* Copies 'sa' to '*addr'.  Returns false if it is no IP address. */
static bool
copy_ip(union ucma_addr *addr, const struct sockaddr *sa)
{
    memset(addr, 0, sizeof *addr);
    if (!sa || (sa->sa_family != AF_INET && sa->sa_family != AF_INET6)) {
        return false;
    }
    memcpy(addr, sa, sa->sa_family == AF_INET ? sizeof addr->in
                                              : sizeof addr->in6);
    return true;
}

/* Does a port have an address in the subnet of 'addr' and 'mask'? */
static bool
has_port_in(const union ucma_addr *addr, const union ucma_addr *mask)
{
    size_t n_ports = 0;
    const struct ucma_port *ports = ucma_get_ports(&n_ports);
    uint8_t net[16];
    uint8_t bits[16];

    ucma_addr_to_gid(addr, net);
    ucma_addr_to_gid(mask, bits);
    for (size_t i = 0; i < n_ports; i++) {
        for (uint32_t j = 0; ports[i].device && j < ports[i].attr.n_gids;
             j++) {
            uint8_t differs = 0;

            for (size_t k = 0; k < sizeof net; k++) {
                differs |= (ports[i].attr.gids[j].raw[k] ^ net[k]) & bits[k];
            }
            if (!differs) {
                return true;
            }
        }
    }
    return false;
}

/* Stores the address of 'ifa' in '*addr', and returns true if its subnet is
 * the host's alone. */
static bool
get_host_address(const struct ifaddrs *ifa, union ucma_addr *addr)
{
    union ucma_addr mask;

    return copy_ip(addr, ifa->ifa_addr) && copy_ip(&mask, ifa->ifa_netmask)
           && !ucma_addr_is_wild(addr) && !has_port_in(addr, &mask);
}

/* Stores in '*src' the address from which the host reaches 'dst'.  Returns
 * false if there is none, or a port has an address in its subnet. */
static bool
find_source(const union ucma_addr *dst, union ucma_addr *src)
{
    int fd = socket(dst->sa.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    socklen_t size = sizeof *src;
    struct ifaddrs *all = NULL;
    bool found = false;

    if (fd < 0) {
        return false;
    }
    memset(src, 0, sizeof *src);

    /* Connecting a datagram socket sends nothing. */
    if (!connect(fd, &dst->sa, sizeof *dst)
        && !getsockname(fd, &src->sa, &size) && !getifaddrs(&all)) {
        src->in.sin_port = 0;
        for (const struct ifaddrs *a = all; a && !found; a = a->ifa_next) {
            union ucma_addr addr;

            found = get_host_address(a, &addr)
                    && !memcmp(&addr.in6, &src->in6, sizeof addr.in6);
        }
        freeifaddrs(all);
    }
    syscall(SYS_close, fd);     /* Our close() may take the lock. */
    return found;
}

/* Returns the id with 'number' if it may still go to the host, else NULL. */
static struct ucma_id *
find_undecided(uint32_t number)
{
    struct ucma_id *id = ucma_id_find(number);

    return id && id->conn.state == CM_IDLE && !id->on_host && !id->port
           ? id : NULL;
}

/* Binds the id with 'number' to 'addr', which none of our ports has, on the
 * host.  Returns 0, EADDRNOTAVAIL, or what the kernel says. */
int
ucma_side_bind(uint32_t number, const union ucma_addr *addr)
{
    if (ucma_addr_is_wild(addr) || !ucma_host_open()
        || ask_agents(addr) == KNOWN_AS_PORT) {
        return EADDRNOTAVAIL;
    }

    struct ucma_id *id = find_undecided(number);
    int error = id ? ucma_host_bind(id, addr, 0) : EINVAL;
    if (!error) {
        id->on_host = true;
    }
    return error == ENODEV ? EADDRNOTAVAIL : error;
}

/* Binds the id with 'number' on the host if that is where it reaches 'dst'
 * from 'src', whose family may be AF_UNSPEC. */
void
ucma_side_resolve(uint32_t number, const union ucma_addr *src,
                  const union ucma_addr *dst)
{
    struct ucma_id *id = find_undecided(number);
    union ucma_addr from;

    if (!id || ucma_addr_is_wild(dst) || !ucma_host_open()) {
        return;
    }
    if (!id->src.sa.sa_family && !ucma_addr_is_any(src)) {
        if (!ucma_addr_is_of_port(src)) {
            ucma_side_bind(number, src);
        }
        return;
    }

    in_port_t port = !id->src.sa.sa_family ? ucma_addr_port(src)
                     : id->drawn ? 0 : ucma_addr_port(&id->src);
    if (find_source(dst, &from) && ask_agents(dst) == KNOWN_TO_NONE) {
        from.in.sin_port = port;
        ucma_side_bind(number, &from);
    }
}

/* Lets the id with 'number', which listens, hear the host's devices as well if
 * its address is the wildcard.  The kernel's own wildcard would take the
 * addresses of all ports on the uplinks, so each address gets a twin.  One
 * that cannot be bound is left out. */
void
ucma_side_listen(uint32_t number)
{
    const struct ucma_id *id = ucma_id_find(number);
    struct ifaddrs *all = NULL;

    if (!id || !ucma_addr_is_any(&id->src) || !ucma_host_open()
        || getifaddrs(&all)) {
        return;
    }

    const struct ucma_id self = *id;
    for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
        union ucma_addr addr;

        if (get_host_address(a, &addr)
            && (addr.sa.sa_family == self.src.sa.sa_family || !self.afonly)
            && ask_agents(&addr) <= KNOWN_AS_NATIVE) {
            struct ucma_id *listener = ucma_id_find(number);

            addr.in.sin_port = ucma_addr_port(&self.src);
            if (listener) {
                ucma_host_bind(listener, &addr, self.backlog);
            }
        }
    }
    freeifaddrs(all);
}
