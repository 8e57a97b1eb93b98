/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The calls bypass the C library, since preloads such as librspreload replace
 * its TCP sockets, and since a thread can be cancelled there. */

#include "attach/sockets.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/high-fd.h"
#include "base/syscalls.h"
#include "wire/port-msg-socket.h"

#define FLAGS (SOCK_CLOEXEC | SOCK_NONBLOCK)

/* Each function returns a descriptor or a negative errno. */

static int
open_socket(const struct in6_addr *ip)
{
    int family = IN6_IS_ADDR_V4MAPPED(ip) ? AF_INET : AF_INET6;
    int fd = (int) syscall(SYS_socket, family, SOCK_STREAM | FLAGS, 0);

    if (fd < 0 && errno == EMFILE) {
        fd = high_fd_create(SYS_socket, family, SOCK_STREAM | FLAGS, 0);
    }
    return fd < 0 ? -errno : fd;
}

static int
fail(int fd)
{
    int error = errno;

    sys_close(fd);
    return -error;
}

/* 'call' is SYS_bind or SYS_connect.  'fd' may be a negative errno already. */
static int
call_at(int fd, long int call, const struct in6_addr *ip, uint16_t port)
{
    const struct sockaddr_in in = {
        .sin_family = AF_INET, .sin_port = htons(port),
        .sin_addr.s_addr = ip->s6_addr32[3],
    };
    const struct sockaddr_in6 in6 = {
        .sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = *ip,
    };
    const int one = 1;

    if (fd < 0) {
        return fd;
    }
    if (port) {
        /* The streams of a port's earlier listener may still exist. */
        syscall(SYS_setsockopt, fd, SOL_SOCKET, SO_REUSEADDR, &one,
                sizeof one);
    } else {
        /* Otherwise connections to different peers could share no port. */
        syscall(SYS_setsockopt, fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one,
                sizeof one);
    }

    long int result = IN6_IS_ADDR_V4MAPPED(ip)
                      ? syscall(call, fd, &in, sizeof in)
                      : syscall(call, fd, &in6, sizeof in6);
    return result && errno != EINPROGRESS ? fail(fd) : fd;
}

static int
connect_to(const struct port_msg_socket *msg)
{
    const struct in6_addr *ip = &msg->addresses[0];
    int fd = -EADDRNOTAVAIL;

    if (msg->n_addresses > 1) {
        fd = call_at(open_socket(ip), SYS_bind, &msg->addresses[1], 0);
        fd = call_at(fd, SYS_connect, ip, msg->first_port);
    }
    return fd >= 0
           ? fd : call_at(open_socket(ip), SYS_connect, ip, msg->first_port);
}

static int
listen_at(const struct in6_addr *ip, uint16_t first_port, uint16_t last_port)
{
    int fd = -EADDRINUSE;

    for (int port = first_port; port <= last_port && fd == -EADDRINUSE;
         port++) {
        fd = call_at(open_socket(ip), SYS_bind, ip, port);
        if (fd >= 0 && syscall(SYS_listen, fd, SOMAXCONN)) {
            fd = fail(fd);
        }
    }
    return fd;
}

/* Carries out the agent's request 'msg'.  Closes 'listener', which came with
 * it, or is -1 if this process had no room for it. */
int
sockets_make(const struct port_msg_socket *msg, int listener)
{
    int fd = -EADDRNOTAVAIL;

    switch (msg->op) {
    case PORT_SOCKET_LISTEN:
        for (uint32_t i = 0;
             i < msg->n_addresses && i < PORT_SOCKET_MAX_ADDRESSES
             && (fd == -EADDRNOTAVAIL || fd == -EAFNOSUPPORT); i++) {
            fd = listen_at(&msg->addresses[i], msg->first_port,
                           msg->last_port);
        }
        return fd;

    case PORT_SOCKET_ACCEPT:
        if (listener < 0) {
            return -EMFILE;
        }
        fd = (int) syscall(SYS_accept4, listener, NULL, NULL, FLAGS);
        if (fd < 0) {
            return fail(listener);
        }
        sys_close(listener);
        return fd;

    case PORT_SOCKET_CONNECT:
        return connect_to(msg);

    default:
        return -EOPNOTSUPP;
    }
}
