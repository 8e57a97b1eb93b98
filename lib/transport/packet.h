/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_PACKET_H
#define TRANSPORT_PACKET_H 1

/* The contract of a transport over a packet network.
 * ==================================================
 *
 * Such a transport extends transport-provider.h.  Its one lane leads to many
 * peers, which are IBTA devices, so these rules differ:
 *
 * - A message is one packet.  A PSN stands for the QP's path MTU.
 * - send() needs the lane's 'flow'.  It returns EMSGSIZE for a packet that
 *   exceeds the link's MTU, and EINVAL for one that the network cannot
 *   express.  It discards NO_QP and MOVE messages.
 * - Requests carry no acknowledgement, and no message has a binding number.
 * - Only the last packet of a message has an op with _IMM or _INV.  A request
 *   that the transport does not know has op 0.
 * - send() copies the payload.  It may keep a packet back until push(), but
 *   not the last of a message.
 * - Packets may be lost, duplicated and reordered.
 *
 * Place: progress/lane-packets.c receives, the engines and verbs/tap.c send.
 *
 * Thread-safety: as in transport-provider.h.
 *
 * Trust: any host of the network can send any frame.  peek() checks its form,
 * its checksums and its destination MAC.  The core checks its IP addresses. */

#include "transport/transport-provider.h"
#include "wire/counters.h"

/* The addresses and header fields that the packets of a QP share. */
struct packet_flow {
    uint8_t own_gid[16];        /* An IPv6 or IPv4-mapped address. */
    uint8_t peer_gid[16];       /* An address of the same family. */
    uint8_t peer_mac[6];        /* Of the peer, or of the router to it. */
    uint8_t hop_limit;          /* 0: the transport's default. */
    bool unreliable;            /* The QP is of type UC. */
    uint32_t class_flow;        /* Service level << 28 | traffic class << 20
                                 * | flow label. */
    uint32_t own_qpn;           /* The local QP. */
    uint32_t msn;               /* For the next ACK or response. */
    uint32_t ack_psn;           /* For the next ACK, or PACKET_NO_ACK. */
    uint32_t ack_mask;          /* A request asks for an ACK if it ends a
                                 * message, or its PSN has all these bits. */
    bool is_ect;                /* The transport's: switches may mark it. */
};

#define PACKET_NO_ACK UINT32_MAX
#define PACKET_SL_SHIFT 28

/* What peek() has found. */
enum packet_kind {
    PACKET_MESSAGE,             /* A message for a QP. */
    PACKET_CNP,                 /* A congestion notification for the QP of
                                 * 'from'. */
    PACKET_FOREIGN,             /* A frame of another protocol, which is the
                                 * payload. */
    PACKET_DISCARDED,           /* A frame that is counted and of no use. */
};

struct packet_link {
    uint8_t mac[6];             /* The port's. */
    uint32_t mtu;               /* The longest IP packet, in bytes. */
    bool has_vnet_hdr;          /* A virtio-net header precedes each frame. */

    /* The session's counters page, or NULL.  It is replaced at any time, but
     * stays mapped while the lane is held. */
    struct counters_head *_Atomic const *counters;
};

/* The settings of the uplink that may change under an open lane. */
struct packet_settings {
    uint32_t queue_length;      /* Frames that may wait for peek(). */
    uint8_t service_level;      /* For flows that have none. */
    bool has_vlan;              /* The switch keeps a frame's priority. */
    bool may_batch;             /* The switch takes unsegmented frames. */
    bool no_ecn;                /* Packets have no ECT, and CNPs no effect. */
};

struct packet_lane {
    struct transport_lane up;   /* Its 'packets' points here. */

    /* Immutable. */
    const struct packet_ops *ops;       /* The additional operations. */
    struct packet_link link;            /* The local end. */

    /* Set by peek().  All of the payload is at the message's 'payload'. */
    enum packet_kind kind;      /* The next two are for a PACKET_MESSAGE. */
    struct packet_flow from;    /* Its flow, as the receiver sees it. */
    bool congested;             /* A switch has marked it with ECN's CE. */

    /* The core's. */
    struct packet_settings settings;    /* The transport reads them too. */
    uint64_t n_in_row;          /* Frames since the queue was last empty. */
    uint32_t n_overflows;       /* Times that the queue may have been full. */
    bool wants_timers;          /* A QP has found a gap in this visit. */
    uint64_t notified_ns;       /* The last CNP for a datagram. */
    uint32_t reported_mtu;      /* The largest need that was reported. */
    bool has_black_hole;        /* See rc/black-hole.h. */
    uint8_t black_hole_gid[16]; /* The peer behind it. */
};

struct packet_ops {
    /* Sends the Ethernet frame of 'size' bytes as it is.  Returns as
     * send(). */
    int (*send_frame)(struct packet_lane *, const void *frame, size_t size);

    /* Tells QP 'peer_qpn' of 'flow' that its packets meet congestion. */
    void (*send_cnp)(struct packet_lane *, const struct packet_flow *flow,
                     uint32_t peer_qpn);

    /* Returns the link MTU that 'flow' needs for 'path_mtu', in bytes. */
    uint32_t (*link_mtu)(const struct packet_flow *flow, uint32_t path_mtu);
};

static inline void
packet_count_n(const struct packet_lane *lane, enum counters_roce counter,
               uint64_t n)
{
    /* Acquire: pairs with the store of a new page in endpoint/session.c. */
    struct counters_head *head
        = atomic_load_explicit(lane->link.counters, memory_order_acquire);

    if (head) {
        counters_add(&counters_roce(head)[counter], n);
    }
}

static inline void
packet_count(const struct packet_lane *lane, enum counters_roce counter)
{
    packet_count_n(lane, counter, 1);
}

#endif /* lib/transport/packet.h */
