/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/source-address.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/ovs-compat.h"
#include "socket-util.h"
#include "util.h"

/* Weak, for the tests that are linked without the wrapper. */
int real_connect(int fd, const struct sockaddr *, socklen_t)
    __asm__("__real_connect") __attribute__((weak));
int source_address_connect(int fd, const struct sockaddr *, socklen_t)
    __asm__("__wrap_connect");

static thread_local struct in6_addr source;    /* IPv4 is mapped. */
static thread_local int last_fd;

/* NULL, or the unspecified address, leaves the choice to the kernel. */
void
source_address_set(const struct in6_addr *ip)
{
    source = ip ? *ip : in6addr_any;
    last_fd = -1;
}

/* Returns the socket that has connected since the source was set, or -1. */
int
source_address_get_socket(void)
{
    return last_fd;
}

int
source_address_connect(int fd, const struct sockaddr *peer, socklen_t size)
{
    const struct sockaddr_in v4 = { .sin_family = AF_INET,
                                    .sin_addr.s_addr = source.s6_addr32[3] };
    const struct sockaddr_in6 v6 = { .sin6_family = AF_INET6,
                                     .sin6_addr = source };
    bool is_v4 = IN6_IS_ADDR_V4MAPPED(&source);
    const int one = 1;

    if (!IN6_IS_ADDR_UNSPECIFIED(&source)
        && peer->sa_family == (is_v4 ? AF_INET : AF_INET6)) {
        /* Otherwise connections to different peers could share no port. */
        setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one, sizeof one);
        ovs_ignore(is_v4 ? bind(fd, (const struct sockaddr *) &v4, sizeof v4)
                   : bind(fd, (const struct sockaddr *) &v6, sizeof v6));
    }
    last_fd = fd;
    return real_connect(fd, peer, size);
}

/* Returns the address from which the kernel would reach 'peer_ip', or '*ip' if
 * it has no route.  No source may be set.  No packet is sent. */
struct in6_addr
source_address_get_default(const struct in6_addr *ip, const char *peer_ip)
{
    char *target = xasprintf(strchr(peer_ip, ':') ? "[%s]" : "%s", peer_ip);
    struct in6_addr chosen = *ip;
    struct sockaddr_storage ss;
    socklen_t size = sizeof ss;
    int fd = inet_parse_active(target, 1, &ss, false, NULL)
             ? socket(ss.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;

    if (fd >= 0) {
        if (!connect(fd, (struct sockaddr *) &ss, ss_length(&ss))
            && !getsockname(fd, (struct sockaddr *) &ss, &size)) {
            chosen = ss_get_address(&ss);
        }
        close(fd);
    }
    free(target);
    return chosen;
}

/* Returns false if that address is not 'ip'. */
bool
source_address_is_default(const struct in6_addr *ip, const char *peer_ip)
{
    struct in6_addr chosen = source_address_get_default(ip, peer_ip);

    return IN6_ARE_ADDR_EQUAL(ip, &chosen);
}
