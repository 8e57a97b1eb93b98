/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RC_FLOW_H
#define RC_FLOW_H 1

/* A connected QP on a packet transport.
 * =====================================
 *
 * The requester and the responder serve such a QP as any other.  This module
 * adds what a lossy network and an IBTA peer need: the QP's addresses, the
 * checks of each packet, a send window, congestion control, and the ACK
 * time-out.
 *
 * Place: path/ calls flow_bind(), and progress/lane-packets.c hands in packets
 * and runs the timer.
 *
 * Thread-safety: the caller holds the QP's lane.  flow_bind() and
 * flow_set_addresses() also need the device's mutex.
 *
 * Trust: a packet counts only if it comes from the QP's destination address
 * and goes to its source address. */

#include "rc/black-hole.h"
#include "rc/congestion.h"
#include "rc/reminder.h"
#include "transport/packet.h"

struct cq_poller;
struct qp;

/* A READ request asks for at most this many packets, because nothing else
 * keeps its responses from overflowing the receiver's queue. */
#define FLOW_READ_PACKETS 256U

/* Log2 of the bytes of an enum ibv_mtu is this much more than its value. */
#define FLOW_MTU_SHIFT 7

struct rc_flow {
    struct packet_flow header;  /* For the transport. */
    uint32_t msn;               /* Requests that the responder completed. */
    uint32_t window;            /* PSNs that may be unacknowledged. */
    uint64_t notified_ns;       /* The time of the last CNP. */
    struct reminder reminder;   /* The responder's timer. */
    struct black_hole black_hole;       /* Signs of too small an MTU. */

    struct congestion congestion;       /* The pace of responses. */
    uint32_t least_window;      /* That the CNPs of this tick leave. */

    /* The requester's timer. */
    uint64_t started_ns;        /* When it began to run; 0: it is stopped. */
    uint64_t ran_ns;            /* The last call of flow_run_timer(). */
    uint64_t probe_ns;          /* Silence before the first probe. */
    uint32_t acked;             /* The send queue's, at 'started_ns'. */
    uint32_t n_probes;          /* Probes since the last progress. */
};

void flow_bind(struct qp *);
void flow_set_psn_shift(struct qp *, unsigned int shift);
void flow_set_addresses(struct qp *);
void flow_receive(struct qp *, struct transport_rx *, struct cq_poller *);
void flow_receive_cnp(struct qp *, const struct packet_flow *from);
bool flow_take_response(struct qp *);
bool flow_run_timer(struct qp *, uint64_t now_ns);

#endif /* lib/rc/flow.h */
