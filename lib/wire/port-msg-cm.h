/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_PORT_MSG_CM_H
#define WIRE_PORT_MSG_CM_H 1

/* Connection messages on the port socket.
 * =======================================
 *
 * By rdma_cm two programs agree on a connection before there is one: they know
 * each other's address and a port number, and exchange QP numbers.  The agents
 * carry what they say from session to session, and do not look into it; what
 * is inside is in cm-msg.h.
 *
 *     endpoint                agent     agent                endpoint
 *        |                      |         | <----- CM_LISTEN service |
 *        | CM, for a service ---------------------------------> CM   |
 *        | CM <------------------------------- CM, for an endpoint   |
 *
 * A session that takes part has a name of its own choice, 16 random bytes, by
 * which its peers reach it, and which it keeps when the agent is restarted.
 * CM_LISTEN tells it, and which service, if not 0, is to be had there; no
 * other session of the port can have the same.
 *
 * CM comes out at the other end with 'own' and 'peer' exchanged.  One that
 * cannot be delivered comes back as it was, with 'error': ECONNREFUSED if
 * there is no such endpoint, or nobody listens; EHOSTUNREACH; EACCES or what
 * else the switch says where it allows no path; ENOBUFS if it may go well
 * another time, soon.  With PORT_CM_GONE in 'hdr.flags' an endpoint that has
 * exchanged messages with the receiver is no more.
 *
 * All native endpoints have one reserved name, under which the port's bridge
 * to the host's rdma_cm speaks for them.  Their PORT_CM_GONE has ENODEV in
 * 'error' if the uplink's device was removed. */

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "wire/port-msg.h"

#define PORT_CM_MAX_DATA 384
#define PORT_CM_MAX_SERVICES 1024       /* Of a session. */
#define PORT_CM_ID_SIZE 16

/* A session that listens for this service gets the requests for every service
 * that has no listener of its own at the port.  A VM needs that, because a
 * guest does not tell its device what it listens for. */
#define CM_SERVICE_ANY UINT32_MAX

/* What a session does with a service. */
enum port_cm_use {
    PORT_CM_UNUSED = 0,
    PORT_CM_LISTENING = 1,
    PORT_CM_BOUND = 2,          /* It is the session's, but nobody listens. */
};

struct port_msg_cm_listen {     /* The reply is a bare header. */
    struct port_msg_hdr hdr;
    uint8_t own[PORT_CM_ID_SIZE];
    uint32_t service;           /* 0: none. */
    uint32_t on;                /* enum port_cm_use. */
};

/* The reply is a bare header with EEXIST if 'gid' is a port's, EREMOTE if the
 * session's port is in native mode and admits it, and otherwise ENOENT, or
 * ENOBUFS if the agent has started too recently to tell. */
struct port_msg_cm_lookup {
    struct port_msg_hdr hdr;
    uint8_t gid[16];
};

#define PORT_CM_GONE 1
#define PORT_CM_NO_PORT 2       /* With EHOSTUNREACH: no port has the GID. */

/* With EREMCHG, for a request with CM_MSG_FOLLOWS: a gateway stands in for
 * 'peer_gid'.  Its GID is in 'peer', and its service in 'service'. */
#define PORT_CM_REDIRECT 4

/* From the agent, without data: the control connection to the host of 'peer'
 * has broken or returned, so messages to and from 'peer' may be lost.  The
 * receiver is to repeat what is unanswered, and to ask for the rest. */
#define PORT_CM_RESUME 8

struct port_msg_cm {
    struct port_msg_hdr hdr;
    uint8_t own_gid[16];        /* A GID of the sender's port. */
    uint8_t peer_gid[16];
    uint8_t own[PORT_CM_ID_SIZE];
    uint8_t peer[PORT_CM_ID_SIZE];      /* Zeros: whoever has 'service'. */
    uint32_t service;
    uint32_t error;             /* From the agent; see above. */
    uint32_t size;              /* Of 'data', bytes. */
    uint32_t tries;             /* Agents'. */
    uint8_t data[PORT_CM_MAX_DATA];
};

/* Makes 'name' that of native endpoints, which no session can have. */
static inline void
port_cm_set_native(uint8_t name[PORT_CM_ID_SIZE])
{
    memset(name, 0xff, PORT_CM_ID_SIZE);
}

static inline bool
port_cm_is_native(const uint8_t name[PORT_CM_ID_SIZE])
{
    uint8_t native[PORT_CM_ID_SIZE];

    port_cm_set_native(native);
    return !memcmp(name, native, sizeof native);
}

#endif /* lib/wire/port-msg-cm.h */
