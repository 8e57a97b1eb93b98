/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/requester.h"

#include <errno.h>
#include <string.h>

#include "rc/responder.h"
#include "transport/transport-provider.h"
#include "verbs/device-private.h"
#include "verbs/mr-private.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/turn.h"
#include "wire/counters.h"

/* Sends the next message of 'wqe', the one at 'sent', or executes it.  As
 * requester_send_segment(); EBUSY if it has to wait for READs or atomic
 * operations to complete; EKEYREJECTED if it is a local one and fails. */
static inline int
send_next(struct qp *qp, struct lane *lane, struct swqe *wqe,
          uint32_t max_psns, struct cq_poller *poller)
{
    if (PV_UNLIKELY(wqe->flags & WR_FENCE || wqe->opcode >= WR_RDMA_READ)) {
        if (!requester_rd_may_start(qp, wqe)) {
            return EBUSY;
        } else if (wqe_is_rd(wqe)) {
            return requester_rd_send(qp, wqe);
        } else if (wqe_is_local(wqe)) {
            return sq_local_run(qp, wqe, poller);
        } else if (wqe->opcode == WR_MALFORMED) {
            return EINVAL;
        }
    }
    return requester_send_segment(qp, lane, wqe, max_psns);
}

/* Returns the status of a WQE that could not be sent because of 'error'. */
static enum wc_status
status_of(int error)
{
    return error == EACCES ? WC_LOC_PROT_ERR
           : error == EKEYREJECTED ? WC_MW_BIND_ERR : WC_LOC_QP_OP_ERR;
}

/* Sends what 'qp' has to send, as far as there is room; the rest waits in the
 * lane's list.  The lane is held. */
void
requester_run(struct qp *qp, struct cq_poller *poller)
{
    struct lane *lane = qp_lane(qp);
    struct send_queue *r = &qp->sq;
    int32_t max_in_flight = REQUESTER_MAX_IN_FLIGHT;

    if (PV_UNLIKELY(!requester_may_send(qp) || r->fail_status)) {
        if (qp->bound == QP_OFFLOADED) {
            sq_run(qp, poller);
            return;
        } else if (!qp->bound) {
            sq_local_run_all(qp, poller);
        }
        if (!requester_may_repeat(qp) || r->fail_status) {
            return;
        }
        max_in_flight = chan_psn_diff(r->hold_psn, r->acked) - 1;
    }
    if (PV_UNLIKELY(lane->dead)) {
        requester_mourn(qp, poller);
        return;
    }
    uint32_t end = sq_end(r);
    if (PV_UNLIKELY(r->sent == end)) {
        return;
    }
    bool turn = turn_begin(lane, &r->turn);
    while (r->sent != end) {
        struct swqe *wqe = sq_entry(qp, r->sent);
        int32_t in_flight = chan_psn_diff(r->psn, r->acked);
        if (PV_UNLIKELY(!turn)) {
            if (!wqe_is_local(wqe)) {
                return;         /* It stands in line. */
            }
        } else if (turn_is_over(&r->turn) || in_flight > max_in_flight) {
            if (max_in_flight == REQUESTER_MAX_IN_FLIGHT
                || r->psn != r->hold_psn) {
                turn_wait(lane, &r->turn);
            }
            return;
        }
        int error = send_next(qp, lane, wqe, max_in_flight - in_flight + 1,
                              poller);
        if (PV_UNLIKELY(error == EAGAIN)) {
            turn_blocked(lane, &r->turn);
            return;
        } else if (PV_UNLIKELY(error)) {
            enum wc_status status = status_of(error);
            if (error == EBUSY) {
                return;
            }
            /* The ones before it complete first; it fails when they have. */
            if (r->sent == r->tail) {
                sq_fail(qp, status, error, poller);
            } else {
                r->fail_status = status;
            }
            return;
        }
        if (PV_UNLIKELY(qp->type == QP_UC)) {
            /* Sent is done: the bytes are on their way, or lost. */
            lane_settle(lane);
            requester_ack_to(qp, (r->psn - 1) & CHAN_PSN_MASK, poller);
            if (max_in_flight != REQUESTER_MAX_IN_FLIGHT) {
                max_in_flight = chan_psn_diff(r->hold_psn, r->acked) - 1;
            }
        }
    }
}

/* Makes the segment with 'psn' the next to be sent; everything before it
 * counts as sent. */
static void
seek(struct qp *qp, uint32_t psn)
{
    struct send_queue *r = &qp->sq;
    uint32_t base = r->tail != r->sent || r->sent_ofs
                    ? sq_entry(qp, r->tail)->psn_first : r->psn;

    r->sent_ofs = 0;
    for (r->sent = r->tail; r->sent != r->head; r->sent++) {
        struct swqe *wqe = sq_entry(qp, r->sent);
        uint32_t n = wqe_n_psns(wqe);
        int32_t ahead = chan_psn_diff(psn, base);

        wqe->psn_first = base;
        wqe->psn_last = (base + n - 1) & CHAN_PSN_MASK;
        if (PV_UNLIKELY(!n) && !(wqe->flags & WR_DONE)) {
            break;
        }
        if (ahead < (int32_t) n) {
            r->sent_ofs = ahead * CHAN_MAX_SEGMENT;
            break;
        }
        base = (base + n) & CHAN_PSN_MASK;
    }
    r->psn = psn;
}

/* The peer has executed everything up to and including 'psn'.  'psn' is the
 * peer's word: ignored unless it is one that was sent. */
void
requester_acked(struct qp *qp, uint32_t psn, struct cq_poller *poller)
{
    if (PV_LIKELY(!qp->sq.n_rd)) {
        requester_ack_to(qp, psn, poller);
    } else {
        requester_rd_acked(qp, psn, poller);
    }
}

/* The same, but 'psn' counts for READs and atomic operations, too. */
void
requester_ack_to(struct qp *qp, uint32_t psn, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    struct transport_lane *t = qp_lane(qp)->transport;

    if (chan_psn_diff(psn, r->acked) <= 0
        || chan_psn_diff(psn, r->psn_high) >= 0) {
        return;                 /* Old, or never sent. */
    }
    if (PV_UNLIKELY(t && t->unsent)) {
        t->ops->acked(t, qp->peer_qpn, psn);
    }
    if (chan_psn_diff(psn, r->acked) >= LANE_ONE_WAY) {
        lane_own_again(atomic_load_explicit(&qp->lane, memory_order_relaxed));
    }
    r->acked = psn;
    qp_rc(qp)->retry_left = qp->attr.retry_cnt;
    qp_rc(qp)->rnr_left = qp->attr.rnr_retry;
    if (PV_UNLIKELY(chan_psn_diff(psn, r->psn) >= 0)) {
        /* Executed before we rewound: no need to send it again. */
        seek(qp, (psn + 1) & CHAN_PSN_MASK);
    }
    while (r->tail != r->sent
           && chan_psn_diff(sq_entry(qp, r->tail)->psn_last, psn) <= 0) {
        sq_complete(qp, WC_SUCCESS, 0, poller);
    }
    if (PV_UNLIKELY(r->fail_status || r->draining)) {
        if (r->fail_status && r->tail == r->sent) {
            sq_fail(qp, r->fail_status, EACCES, poller);
        } else if (r->draining && r->tail == r->held_from) {
            sq_drained(qp);
        }
    }
    if (PV_UNLIKELY(r->source_left)) {
        sq_pull(qp);
    }
}

/* Makes what the peer has not executed the next to be sent. */
void
requester_rewind(struct qp *qp)
{
    uint32_t psn = (qp->sq.acked + 1) & CHAN_PSN_MASK;

    if (chan_psn_diff(psn, qp->sq.psn) < 0) {
        qp->sq.fail_status = 0;       /* It will again. */
        seek(qp, psn);
        qp_count32(&qp->row->retries, 1);
    }
}

/* Sends again what the peer has not executed. */
void
requester_go_back(struct qp *qp, struct cq_poller *poller)
{
    requester_rewind(qp);
    requester_run(qp, poller);
}

/* Handles the acknowledgement half 'w1' of an ACK message. */
void
requester_handle_ack(struct qp *qp, uint64_t w1, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    unsigned int syndrome = chan_syndrome(w1);
    uint32_t acked = chan_acked(w1);

    requester_acked(qp, acked, poller);
    if (acked != r->acked || !sq_is_outstanding(r)
        || atomic_load_explicit(&qp->state, memory_order_relaxed)
           == QPS_ERR) {
        if (acked == r->acked && qp_rc(qp)->wait == REQUESTER_RNR) {
            requester_resume(qp, poller);
        }
        return;
    }
    qp_rc(qp)->missed_ns = 0;           /* It is there. */
    if (syndrome == CHAN_ACK) {
        if (qp_rc(qp)->wait == REQUESTER_RNR) {
            requester_resume(qp, poller);       /* Of a message's middle. */
        }
    } else if ((syndrome & 0x60) == CHAN_RNR_NAK) {
        requester_handle_rnr(qp, syndrome & 31, poller);
    } else if (syndrome == CHAN_NAK_SEQUENCE) {
        requester_go_back(qp, poller);
    } else {
        sq_fail(qp, syndrome == CHAN_NAK_INV_REQ ? WC_REM_INV_REQ_ERR
                           : syndrome == CHAN_NAK_ACCESS ? WC_REM_ACCESS_ERR
                           : WC_REM_OP_ERR, 0, poller);
    }
}

/* The peer is gone for good.  A QP with nothing to send stays as it is. */
void
requester_peer_died(struct qp *qp, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);

    if (!sq_is_outstanding(r)) {
        sq_local_run_all(qp, poller);
    }
    if (qp->type == QP_UC) {
        requester_drop(qp, poller);
    } else if ((state == QPS_RTS || state == QPS_SQD)
               && r->tail != sq_end(r)) {
        sq_fail(qp, WC_RETRY_EXC_ERR, 0, poller);
    }
}
