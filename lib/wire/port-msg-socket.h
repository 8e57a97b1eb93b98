/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_PORT_MSG_SOCKET_H
#define WIRE_PORT_MSG_SOCKET_H 1

/* The sockets of direct streams.
 * ==============================
 *
 * A socket keeps the network namespace, user and cgroup of its maker.  So an
 * endpoint that may not hold a socket of the agent's makes its own, when the
 * agent asks.  The endpoint keeps no copy.  The agents greet each other on the
 * socket, and hand it back like any stream.
 *
 * Both directions use one notice.  The endpoint's repeats 'serial', and has
 * either an 'error' or the new socket, which does not block.
 *
 * Trust: the endpoint may pass any descriptor, and may keep a copy of it. */

#include <netinet/in.h>
#include <stdint.h>

#include "wire/port-msg.h"

#define PORT_HELLO_SOCKETS 16

/* In 'hdr.flags' of CHANNEL, LANE and STREAM: the socket is such a one. */
#define PORT_STREAM_DIRECT 1

/* With PORT_RESUME_TCP: so are all of the channel's TCP sockets. */
#define PORT_RESUME_DIRECT 2

#define PORT_SOCKET_MAX_ADDRESSES 8

enum port_socket_op {
    PORT_SOCKET_LISTEN = 1,     /* At the first address that the endpoint has,
                                 * on a free port of the range. */
    PORT_SOCKET_ACCEPT = 2,     /* From the listener in fds[0]. */
    PORT_SOCKET_CONNECT = 3,    /* To the first address and port; from the
                                 * second one, if the endpoint has it. */
};

struct port_msg_socket {
    struct port_msg_hdr hdr;
    uint32_t serial;            /* Chosen by the agent. */
    uint32_t op;                /* enum port_socket_op. */
    uint32_t error;             /* From the endpoint: 0 or a positive errno. */
    uint16_t first_port;        /* The range of TCP ports, inclusive. */
    uint16_t last_port;
    uint32_t n_addresses;
    struct in6_addr addresses[PORT_SOCKET_MAX_ADDRESSES];   /* IPv4: mapped. */
};
static_assert(sizeof(struct port_msg_socket) == 164, "wire format");

#endif /* lib/wire/port-msg-socket.h */
