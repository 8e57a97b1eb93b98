/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/black-hole.h"

#include <string.h>
#include <sys/param.h>

#include "rc/rc.h"
#include "rc/requester.h"

/* Failures at one PSN that make a finding. */
#define LIMIT 3

/* The largest path MTU of an Ethernet without jumbo frames. */
#define PLAIN_MTU 1024U

static uint32_t
path_mtu(const struct qp *qp)
{
    return 1U << qp->sq.psn_shift;
}

/* May a message of 'length' bytes have a packet that some link refuses? */
static bool
is_at_risk(const struct qp *qp, uint32_t length)
{
    return length >= MIN(path_mtu(qp), PLAIN_MTU + 1);
}

static void
publish(struct packet_lane *packets, uint32_t link_mtu)
{
    /* Acquire: pairs with the store of a new page in endpoint/session.c. */
    struct counters_head *head
        = atomic_load_explicit(packets->link.counters, memory_order_acquire);

    packets->has_black_hole = link_mtu != 0;
    if (head) {
        atomic_store_explicit(counters_lost_mtu(head), link_mtu,
                              memory_order_relaxed);
    }
}

static void
note_failure(const struct qp *qp, uint8_t *countp)
{
    struct packet_lane *packets = qp_lane(qp)->transport->packets;
    const struct packet_flow *flow = qp_flow(qp);

    *countp += *countp < LIMIT;
    if (*countp == LIMIT) {
        memcpy(packets->black_hole_gid, flow->peer_gid, sizeof flow->peer_gid);
        publish(packets, packets->ops->link_mtu(flow, path_mtu(qp)));
    }
}

/* The packet whose failures '*countp' counts has passed, or one that
 * 'is_long'. */
static void
note_success(const struct qp *qp, uint8_t *countp, bool is_long)
{
    struct packet_lane *packets = lane_packets(qp_lane(qp));

    if (packets->has_black_hole && (is_long || *countp == LIMIT)
        && !memcmp(packets->black_hole_gid, qp_flow(qp)->peer_gid,
                   sizeof packets->black_hole_gid)) {
        publish(packets, 0);
    }
    *countp = 0;
}

/* Counts the duplicate READ 'rx' if the peer goes back to it although all
 * responses were sent. */
static void
note_duplicate_read(struct qp *qp, const struct transport_rx *rx)
{
    struct black_hole *b = &qp_rc(qp)->flow.black_hole;
    uint32_t psn = chan_psn(rx->hdr.w1);
    struct chan_reth peer_reth;

    memcpy(&peer_reth, rx->ext, sizeof peer_reth);
    if (!qp->resp.n_replies && is_at_risk(qp, peer_reth.length)
        && (!b->n_reads || psn == b->read_psn)) {
        b->read_psn = psn;
        note_failure(qp, &b->n_reads);
    }
}

void
black_hole_note_request(struct qp *qp, const struct transport_rx *rx)
{
    struct black_hole *b = &qp_rc(qp)->flow.black_hole;
    int32_t ahead = chan_psn_diff(chan_psn(rx->hdr.w1), qp->resp.psn);
    bool is_long = rx->length == path_mtu(qp);

    if (!ahead) {
        b->long_behind = false;
        note_success(qp, &b->n_behind, is_long);
        note_success(qp, &b->n_reads, false);
    } else if (is_long) {
        b->long_behind = b->long_behind || ahead > 0;
        note_success(qp, &b->n_behind, true);
    } else if (ahead < 0 && chan_op(rx->hdr.w0) == CHAN_OP_READ_REQ) {
        note_duplicate_read(qp, rx);
    } else if (ahead > 0 && !b->long_behind
               && !qp_rc(qp)->flow.reminder.not_ready) {
        note_failure(qp, &b->n_behind);
    }
}

/* Returns the length of the oldest request that awaits an answer, or 0. */
static uint32_t
oldest_length(struct qp *qp)
{
    return qp->sq.tail != qp->sq.head ? sq_entry(qp, qp->sq.tail)->length : 0;
}

/* 'rx' is an ACK, a NAK or a response. */
void
black_hole_note_answer(struct qp *qp, const struct transport_rx *rx)
{
    struct black_hole *b = &qp_rc(qp)->flow.black_hole;
    int32_t ahead = chan_psn_diff(chan_acked(rx->hdr.w1), qp->sq.acked);
    bool is_ack = chan_op(rx->hdr.w0) == CHAN_OP_ACK;
    uint32_t length = oldest_length(qp);
    bool reads = length && wqe_is_rd(sq_entry(qp, qp->sq.tail));

    if (rx->length == path_mtu(qp)
        || (reads ? !is_ack && !ahead : ahead > 0)) {
        bool is_long = MAX(length, rx->length) >= path_mtu(qp);

        b->long_answered = b->long_answered || is_long;
        note_success(qp, &b->n_stalls, is_long);
    } else if (is_at_risk(qp, length)
               && (ahead > 0
                   || (is_ack && !ahead
                       && chan_syndrome(rx->hdr.w1) == CHAN_NAK_SEQUENCE))) {
        note_failure(qp, &b->n_stalls);
    }
}

/* Silence is also the sign of a dead peer, so it counts only with jumbo frames
 * that have never passed. */
void
black_hole_note_timeout(struct qp *qp)
{
    struct black_hole *b = &qp_rc(qp)->flow.black_hole;

    if (!b->long_answered
        && MIN(oldest_length(qp), path_mtu(qp)) > PLAIN_MTU) {
        note_failure(qp, &b->n_stalls);
    }
}
