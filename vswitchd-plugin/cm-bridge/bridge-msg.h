/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CM_BRIDGE_BRIDGE_MSG_H
#define CM_BRIDGE_BRIDGE_MSG_H 1

/* Messages between the agent and ovs-pvrdma-cm.
 * =============================================
 *
 * They are packets on a SOCK_SEQPACKET socket, in host order.  The agent
 * creates the listening socket and starts the bridge with it, so that a later
 * agent can connect again.  A bridge that loses its agent exits if the
 * socket's file has been deleted, or when its last session ends.
 *
 * Each end closes the socket on a packet of another size or version.  The
 * agent then replaces the bridge.
 *
 * Trust: both ends run as one user.  'cm.data' comes from a guest or from a
 * native endpoint. */

#include <stdint.h>

#include "wire/port-msg-cm.h"

#define BRIDGE_MSG_VERSION 1

/* The descriptors with which a bridge starts. */
#define BRIDGE_LISTEN_FD 3      /* The listening socket. */
#define BRIDGE_FILE_FD 4        /* Its file, opened with O_PATH. */

#define BRIDGE_DEVICE_SIZE 64

enum bridge_msg_type {
    /* From the agent.  'cm.own' names the session in all but the first. */
    BRIDGE_CONFIGURE = 1,       /* 'config' replaces the previous one. */
    BRIDGE_ATTACH,              /* Has the session's pidfd.  A known session
                                 * keeps connections and loses listeners. */
    BRIDGE_DETACH,              /* The session has ended. */
    BRIDGE_LISTEN,              /* Listen for 'cm.service'. */
    BRIDGE_UNLISTEN,            /* Stop listening for 'cm.service'. */
    BRIDGE_REVOKE,              /* End the connections to 'cm.peer_gid'. */

    /* From both.  'cm' is as the session sends or receives it.  With
     * 'cm.error' the agent returns a message that it did not deliver. */
    BRIDGE_CM,

    /* From the bridge. */
    BRIDGE_LISTENED,            /* The LISTEN again, with 'cm.error'. */
    BRIDGE_NOTE,                /* 'text' is for the log. */
    BRIDGE_IDLE,                /* The last session has ended. */
    BRIDGE_REMOVED,             /* A device is being removed; it exits. */
};

/* An address of the port that an uplink has on the port's VLAN. */
struct bridge_gid {
    uint8_t raw[16];            /* The GID. */
    char device[BRIDGE_DEVICE_SIZE];    /* The uplink's RDMA device. */
    uint8_t index;              /* In that device's GID table. */
    uint8_t traffic_class;      /* For a request that has none. */
};

struct bridge_config {
    uint32_t max_conns;         /* Connections of all sessions together. */
    uint32_t n_gids;            /* Used elements of 'gids'. */
    struct bridge_gid gids[PORT_MSG_MAX_GIDS];
};

struct bridge_msg {
    uint32_t version;           /* BRIDGE_MSG_VERSION. */
    uint32_t type;              /* enum bridge_msg_type. */
    union {
        struct bridge_config config;
        struct port_msg_cm cm;
        char text[256];         /* Null-terminated. */
    };
};

#endif /* cm-bridge/bridge-msg.h */
