/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_PORT_MSG_TRANSPORT_H
#define WIRE_PORT_MSG_TRANSPORT_H 1

/* The port socket's message for an adapter as a transport.
 * ========================================================
 *
 * The endpoints of a tcp channel's lane connect QPs on their hosts' uplinks,
 * and exchange a probe (chan-frames.h).  With PORT_TRANSPORT_CARRY the lane's
 * messages then take the adapters.  The channel and its bindings stay.
 *
 *     active endpoint        agents        passive endpoint
 *        | <------------ OPEN  |                |
 *        | MADE -------------> | OPEN --------> |
 *        | <--------- CONNECT  | <-------- MADE |
 *        | <============== probes ============> |
 *        | PROVED or CARRIES > | < the same     |
 *
 * CLOSE, another OPEN or a STREAM for the lane ends the attempt.  An endpoint
 * that ends it for another reason than the first two says ENDED.  If the lane
 * had stopped using its TCP stream, that stream is then BROKEN.
 *
 * An endpoint repeats CARRIES to a new agent, and ends all other attempts.
 *
 * Trust: as port-msg-hca.h.  The agents fill in GIDs and LIDs themselves. */

#include <errno.h>
#include <stdint.h>

#include "wire/port-msg.h"

enum port_transport_op {
    /* From the agent. */
    PORT_TRANSPORT_OPEN = 1,
    PORT_TRANSPORT_CONNECT = 2,
    PORT_TRANSPORT_CLOSE = 3,

    /* From the endpoint, which repeats the members of OPEN. */
    PORT_TRANSPORT_MADE = 4,
    PORT_TRANSPORT_PROVED = 5,
    PORT_TRANSPORT_CARRIES = 6,
    PORT_TRANSPORT_ENDED = 7,
};

#define PORT_TRANSPORT_CARRY 1
#define PORT_TRANSPORT_PASSIVE 2

/* Errors of ENDED that blame the fabric.  Any other is the endpoint's own. */
#define PORT_TRANSPORT_UNREACHABLE EHOSTUNREACH
#define PORT_TRANSPORT_SHORT_ONLY EMSGSIZE

/* The QPs of one end. */
struct port_transport_end {
    uint8_t gid[16];
    uint32_t lid;               /* InfiniBand; 0 for Ethernet. */
    uint32_t qpn;               /* For frames. */
    uint32_t bulk_qpn;          /* 0: it has no bulk QP. */
    uint32_t psn;               /* Of the first request on each. */
};

struct port_msg_transport {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t attempt;           /* The same at both ends. */
    uint8_t lane;
    uint8_t op;                 /* enum port_transport_op. */

    /* OPEN. */
    uint16_t flags;             /* PORT_TRANSPORT_CARRY and _PASSIVE. */
    uint8_t device_port;
    uint8_t gid_index;
    uint16_t qos;               /* As port_hca_qos() makes it. */
    char device[PORT_MSG_NAME_SIZE];
    uint64_t max_pinned;        /* As in HCA_CHANNEL. */
    uint32_t uplink;            /* The agent's digest of the uplink. */

    /* CONNECT and a passive OPEN have the peer's end, MADE the sender's. */
    uint32_t mtu;               /* Path MTU, bytes. */
    struct port_transport_end end;

    uint64_t ram_size;          /* CARRIES: bytes of a VM's memory, or 0. */
    uint32_t error;             /* ENDED: a positive errno. */

    /* CARRIES has the peer's 'qpn' here, and the sender's end in 'end'. */
    uint32_t peer_qpn;
};
static_assert(sizeof(struct port_msg_transport) == 160, "wire format");

#endif /* lib/wire/port-msg-transport.h */
