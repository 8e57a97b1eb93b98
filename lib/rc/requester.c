/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/requester.h"

#include <errno.h>
#include <string.h>

#include "rc/responder.h"
#include "transport/transport-provider.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/mr-private.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/turn.h"
#include "wire/counters.h"

/* Returns whether keys, ranges and rights allow all of 'wqe''s payload to be
 * read. */
bool
requester_may_read(const struct qp *qp, const struct swqe *wqe)
{
    return cursor_check(qp->pd, wqe->sge, wqe->n_sge, 0);
}

static enum chan_op
chan_op_of(const struct swqe *wqe)
{
    static const uint8_t ops[] = {
        [WR_RDMA_WRITE] = CHAN_OP_WRITE,
        [WR_RDMA_WRITE_WITH_IMM] = CHAN_OP_WRITE_IMM,
        [WR_SEND] = CHAN_OP_SEND,
        [WR_SEND_WITH_IMM] = CHAN_OP_SEND_IMM,
        [WR_SEND_WITH_INV] = CHAN_OP_SEND_INV,
    };
    return ops[wqe->opcode];
}

/* Builds the extension of a segment.  Returns its size. */
static inline uint32_t
put_ext(const struct swqe *wqe, enum chan_op op, unsigned int flags,
        uint8_t ext[CHAN_MAX_EXT])
{
    uint32_t n = 0;

    if ((op == CHAN_OP_WRITE || op == CHAN_OP_WRITE_IMM)
        && flags & CHAN_FIRST) {
        struct chan_reth reth = { wqe->remote_addr, wqe->rkey, wqe->length };
        memcpy(ext, &reth, sizeof reth);
        n = sizeof reth;
    }
    if (op != CHAN_OP_SEND && op != CHAN_OP_WRITE && flags & CHAN_LAST) {
        memcpy(ext + n, &wqe->imm, sizeof wqe->imm);
        n += sizeof wqe->imm;
    }
    return n;
}

/* Finds the memory of the next 'size' bytes of 'wqe''s payload.  Returns as
 * cursor_gather().  Adds to 'holds', also on failure. */
static inline int
gather_segment(const struct qp *qp, const struct swqe *wqe, uint32_t size,
               struct transport_iov *iov, size_t *np, struct mr_holds *holds)
{
    if (PV_LIKELY(size == wqe->length)) {
        return size ? cursor_gather_wqe(qp, wqe, iov, np, holds) : 0;
    }
    struct cursor cursor;

    cursor_init(&cursor, qp->pd, wqe->sge, wqe->n_sge, qp->sq.sent_ofs, 0,
                holds);
    return cursor_gather(&cursor, size, iov, np);
}

/* Returns the payload of the message that goes out behind the one at 'sent';
 * 0: none is known to. */
static uint32_t
next_length(const struct qp *qp)
{
    const struct send_queue *r = &qp->sq;
    const struct swqe *wqe = sq_entry(qp, r->sent + 1);

    return r->sent + 1 != sq_end(r) && wqe->opcode <= WR_SEND_WITH_IMM
           && !(wqe->flags & WR_FENCE) ? wqe->length : 0;
}

/* Sends the next segment of 'wqe', the one at 'sent', with 'max_psns' > 0 PSNs
 * at most.  Returns 0, EAGAIN if there is no room, or EACCES for a bad local
 * key or range. */
static int
requester_send_segment(struct qp *qp, struct lane *lane, struct swqe *wqe,
                       uint32_t max_psns)
{
    struct send_queue *r = &qp->sq;
    struct transport_iov iov[CURSOR_MAX_IOV];
    struct mr_holds holds;
    uint8_t ext[CHAN_MAX_EXT];
    size_t n_iov = 0;
    uint32_t left = wqe->length - r->sent_ofs;
    uint32_t size = turn_segment_size(lane, &r->turn, left, max_psns);

    mr_holds_init(&holds);
    int error = gather_segment(qp, wqe, size, iov, &n_iov, &holds);
    if (PV_UNLIKELY(error) && size > CHAN_MAX_SEGMENT) {
        mr_holds_release(&holds);
        size = CHAN_MAX_SEGMENT;        /* It has many pieces, perhaps. */
        error = gather_segment(qp, wqe, size, iov, &n_iov, &holds);
    }
    if (PV_UNLIKELY(error)) {
        mr_holds_release(&holds);
        return error;
    }
    unsigned int flags = (r->sent_ofs ? 0 : CHAN_FIRST)
                         | (size == left ? CHAN_LAST : 0);

    enum chan_op op = chan_op_of(wqe);
    uint32_t ext_size = put_ext(wqe, op, flags, ext);
    if (wqe->flags & WR_SOLICITED && flags & CHAN_LAST) {
        flags |= CHAN_SOLICITED;
    }
    if (flags & CHAN_LAST && (wqe->flags & WR_SIGNALED || qp->sig_all)) {
        flags |= CHAN_ACK_REQ;
    }
    struct chan_hdr hdr = {
        .w0 = chan_w0(op, size, flags, qp->peer_qpn),
        .w1 = chan_w1(r->psn, qp->binding.peer, responder_ack_psn(qp)),
    };
    if (PV_UNLIKELY(size >= CHAN_MAX_SEGMENT)) {
        lane->transport->rest = left - size + next_length(qp);
    }
    error = lane->transport->ops->send(lane->transport, hdr, ext, ext_size,
                                       iov, n_iov, size);
    cursor_release_sent(&holds, lane->transport);
    if (error) {
        return error;
    }

    if (flags & CHAN_FIRST) {
        wqe->psn_first = r->psn;
    }
    r->psn = (r->psn + chan_n_segments(size)) & CHAN_PSN_MASK;
    if (PV_LIKELY(chan_psn_diff(r->psn, r->psn_high) > 0)) {
        r->psn_high = r->psn;
    }
    turn_charge(&r->turn, size);
    responder_was_acked(qp);
    lane->sent_last = true;
    if (flags & CHAN_LAST) {
        wqe->psn_last = (r->psn - 1) & CHAN_PSN_MASK;
        r->sent_ofs = 0;
        r->sent++;
        volley_sent(&lane->volley);
        qp_count(&qp->row->tx_messages, 1);
        qp_count(&qp->row->tx_bytes, wqe->length);
    } else {
        r->sent_ofs += size;
    }
    return 0;
}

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
