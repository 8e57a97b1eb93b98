/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_PORT_MSG_ROCE_H
#define WIRE_PORT_MSG_ROCE_H 1

/* Messages of path roce on the port socket.
 * =========================================
 *
 * An endpoint that can speak RoCEv2 on a tap sets PORT_HELLO_ROCE in its
 * HELLO.  Only such a session has these notices.
 *
 *     endpoint                                     agent
 *        | <------------------------------ ROCE_LINK |
 *        | <--------------- CHANNEL (path roce, tap) |
 *        | CONNECT or RESOLVE ---------------------> |
 *        | <-------- BOUND or RESOLVED, that channel |
 *        | ROCE_DENIED ----------------------------> |
 *        | ROCE_TAP (tap), to a restarted agent ---> |
 *
 * A session has at most one such channel, for all its native peers.  Its one
 * descriptor does not block, and carries an untagged Ethernet frame for each
 * read or write.  Its 'size' is the tap's MTU.  The channel is resumed and
 * revoked as any other.
 *
 * Trust: the holder of a tap can send any frame, so the agent gives it only to
 * a VM's device that runs as the VMs' user.  That device enforces
 * ROCE_LINK. */

#include <stdint.h>

#include "wire/port-msg.h"

/* The GIDs from 'first' to 'last', in the order of memcmp(). */
struct port_gid_range {
    uint8_t first[16];
    uint8_t last[16];
};

#define PORT_ROCE_RANGES 62             /* In one message. */
#define PORT_ROCE_MAX_RANGES 65536      /* In all. */

#define PORT_ROCE_VLAN 1        /* Frames may have a tag with a priority. */
#define PORT_ROCE_BATCH 2       /* Frames may ask for UDP segmentation. */
#define PORT_ROCE_NO_ECN 4      /* No ECT, and no reaction to CNPs. */

/* ROCE_LINK.  The settings of the link, and the native endpoints that the port
 * may exchange frames with, as ascending ranges.  A long list takes several
 * messages, and replaces the old one when it is complete. */
struct port_msg_roce_link {
    struct port_msg_hdr hdr;
    uint32_t n_ranges;          /* Of the whole list. */
    uint32_t offset;            /* Of 'ranges' in it. */
    uint16_t mtu;               /* Of the tap: the largest IP packet. */
    uint8_t traffic_class;      /* For packets whose sender sets none. */
    uint8_t ack_timeout;        /* The least that a REQ asks of the peer. */
    uint16_t queue_length;      /* The tap holds at least so many frames; 0:
                                 * unknown. */
    uint8_t service_level;      /* For packets whose sender sets none. */
    uint8_t flags;              /* PORT_ROCE_VLAN and the next two. */
    struct port_gid_range ranges[PORT_ROCE_RANGES];
};

/* ROCE_DENIED.  The endpoint has dropped a frame from 'gid', which is not
 * admitted.  It limits the rate of these. */
struct port_msg_roce_denied {
    struct port_msg_hdr hdr;
    uint8_t gid[16];
};

/* ROCE_TAP is a bare header.  fds: [0] the tap of an earlier agent, which the
 * new one keeps for the device's successor. */

static_assert(sizeof(struct port_msg_roce_link) == 2016, "wire format");
static_assert(sizeof(struct port_msg_roce_denied) == 32, "wire format");

#endif /* lib/wire/port-msg-roce.h */
