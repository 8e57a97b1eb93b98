/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/requester.h"

#include <errno.h>
#include <string.h>

#include "rc/bypass.h"
#include "rc/responder.h"
#include "transport/transport-provider.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/mr-private.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/turn.h"
#include "wire/counters.h"

/* Returns the first header word of a segment of 'wqe' with 'size' bytes and
 * 'flags': CHAN_FIRST, CHAN_LAST, both or none. */
static PV_INLINE uint64_t
segment_w0(const struct qp *qp, const struct swqe *wqe, unsigned int opcode,
           uint32_t size, unsigned int flags)
{
#define W0(OP, FLAGS) ((uint64_t) (OP) << 56 | (FLAGS) << 24)
#define ROW(OP) { W0(OP, 0), W0(OP, CHAN_ACK_REQ), W0(OP, CHAN_SOLICITED), \
                  W0(OP, CHAN_SOLICITED | CHAN_ACK_REQ) }
    /* By opcode, and by WR_SIGNALED and WR_SOLICITED. */
    static const uint64_t words[][4] = {
        [WR_RDMA_WRITE] = ROW(CHAN_OP_WRITE),
        [WR_RDMA_WRITE_WITH_IMM] = ROW(CHAN_OP_WRITE_IMM),
        [WR_SEND] = ROW(CHAN_OP_SEND),
        [WR_SEND_WITH_IMM] = ROW(CHAN_OP_SEND_IMM),
        [WR_SEND_WITH_INV] = ROW(CHAN_OP_SEND_INV),
    };
#undef ROW
#undef W0
    size_t column = (wqe->flags / WR_SIGNALED | qp->sig_all) % 4;

    return words[opcode][flags & CHAN_LAST ? column : 0]
           | chan_w0(0, size, flags, qp->peer_qpn);
}

/* Writes the extension of a segment of 'wqe' with 'flags' to 'ext'.  Returns
 * its size. */
static PV_INLINE uint32_t
put_ext(const struct swqe *wqe, unsigned int opcode, unsigned int flags,
        uint8_t *ext)
{
    uint32_t n = 0;

    if (opcode <= WR_RDMA_WRITE_WITH_IMM && flags & CHAN_FIRST) {
        struct chan_reth reth = { wqe->remote_addr, wqe->rkey, wqe->length };
        memcpy(ext, &reth, sizeof reth);
        n = sizeof reth;
    }
    if (opcode != WR_RDMA_WRITE && opcode != WR_SEND && flags & CHAN_LAST) {
        memcpy(ext + n, &wqe->imm, sizeof wqe->imm);
        n += sizeof wqe->imm;
    }
    return n;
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

/* Gives the next 'size' bytes of 'wqe', a segment with 'flags', to the
 * transport's send().  Returns as send_segment(). */
static PV_NOINLINE int
send_pieces(struct qp *qp, struct lane *lane, const struct swqe *wqe,
            uint32_t size, unsigned int flags)
{
    struct transport_lane *t = lane->transport;
    struct transport_iov iov[CURSOR_MAX_IOV];
    uint8_t ext[CHAN_MAX_EXT];
    struct mr_holds holds;
    struct cursor cursor;
    size_t n_iov = 0;
    int error = 0;

    mr_holds_init(&holds);
    if (PV_UNLIKELY(!t)) {
        return EAGAIN;
    } else if (PV_UNLIKELY(size >= BYPASS_MIN_REFERENCE && lane->bypass)
               && bypass_can_refer(qp, wqe, size)) {
        return bypass_send_reference(
            qp, wqe, segment_w0(qp, wqe, wqe->opcode, size, flags));
    } else if (size && size == wqe->length && wqe->n_sge == 1
               && mr_span(lane, qp->pd, wqe->sge, size, 0, &iov->base)) {
        iov[n_iov++].size = size;
    } else if (size == wqe->length) {
        error = size ? cursor_gather_wqe(qp, wqe, iov, &n_iov, &holds) : 0;
    } else if (wqe->flags & WR_INLINE) {
        iov[n_iov++] = (struct transport_iov) {
            (uint8_t *) wqe->data + qp->sq.sent_ofs, size };
    } else {
        cursor_init(&cursor, qp->pd, wqe->sge, wqe->n_sge, qp->sq.sent_ofs, 0,
                    &holds);
        error = cursor_gather(&cursor, size, iov, &n_iov);
    }
    if (PV_LIKELY(!error)) {
        struct chan_hdr hdr = { segment_w0(qp, wqe, wqe->opcode, size, flags),
                                requester_w1(qp) };

        if (PV_UNLIKELY(size >= CHAN_MAX_SEGMENT)) {
            t->rest = wqe->length - qp->sq.sent_ofs - size + next_length(qp);
        }
        t->flow = qp_flow(qp);
        t->may_borrow = !holds.n && qp->type == QP_RC;
        error = t->ops->send(t, hdr, ext,
                             put_ext(wqe, wqe->opcode, flags, ext), iov, n_iov,
                             size);
    }
    cursor_release_sent(&holds, t);
    return error;
}

/* Sends the next 'size' bytes of 'wqe', the one at 'sent', which has 'opcode',
 * as a segment with 'flags' and 'n_psns' PSNs.  Returns 0, EAGAIN if there is
 * no room, or EACCES for a bad local key or range. */
static PV_INLINE int
send_segment(struct qp *qp, struct lane *lane, struct swqe *wqe,
             unsigned int opcode, uint32_t size, unsigned int flags,
             uint32_t n_psns)
{
    struct send_queue *r = &qp->sq;
    struct ring_end *ring = lane->ring;
    uint8_t buffer[RING_MAX_BODY];
    uint32_t ext_size = put_ext(wqe, opcode, flags, buffer);    /* Its size. */
    uint8_t *payload = NULL;

    if (flags == (CHAN_FIRST | CHAN_LAST)
        && ring_has_slots(ring, (size_t) ext_size + size)
        && PV_LIKELY(cursor_flatten(lane, qp, wqe, size, buffer, &payload))) {
        struct chan_slot *slot = ring->tx_slot;
        struct chan_slot *end = ring_fill(ring, slot, ext_size, payload, size);

        put_ext(wqe, opcode, flags, slot->body);
        uint32_t acked = responder_ack_psn(qp);
        qp->resp.acked = acked;
        ring_publish(ring, slot, end, (struct chan_hdr) {
            segment_w0(qp, wqe, opcode, size, flags),
            chan_w1(r->psn, qp->binding.peer, acked) });
    } else {
        int error = send_pieces(qp, lane, wqe, size, flags);
        if (error) {
            return error;
        }
        qp->resp.acked = responder_ack_psn(qp);
    }

    lane->sent_last = true;
    if (flags & CHAN_FIRST) {
        wqe->psn_first = r->psn;
    }
    if (flags & CHAN_LAST) {
        wqe->psn_last = n_psns == 1 ? r->psn
                                    : (r->psn + n_psns - 1) & CHAN_PSN_MASK;
        r->sent++;
        volley_sent(&lane->volley);
        qp_count(&qp->row->tx_messages, 1);
        qp_count(&qp->row->tx_bytes, wqe->length);
    }
    r->psn = (r->psn + n_psns) & CHAN_PSN_MASK;
    return 0;
}

/* Sends as much of 'wqe' in one segment as the lane, the turn and 'max_psns'
 * allow.  Returns as send_segment(). */
static int
send_next_segment(struct qp *qp, struct lane *lane, struct swqe *wqe,
                  uint32_t max_psns)
{
    struct send_queue *r = &qp->sq;
    uint32_t left = wqe->length - r->sent_ofs;
    uint32_t size = qp_has_packets(qp) ? qp_packet_size(qp, left)
                    : turn_segment_size(lane, &r->turn, left, max_psns);
    int error = send_segment(qp, lane, wqe, wqe->opcode, size,
                             (r->sent_ofs ? 0 : CHAN_FIRST)
                             | (size == left ? CHAN_LAST : 0),
                             chan_n_segments(size));

    if (!error) {
        r->sent_ofs = size == left ? 0 : r->sent_ofs + size;
        if (chan_psn_diff(r->psn, r->psn_high) > 0) {
            r->psn_high = r->psn;
        }
        turn_charge(&r->turn, size);
    } else if (error == EACCES && size > CHAN_MAX_SEGMENT) {
        return send_next_segment(qp, lane, wqe, 1);     /* Too many pieces? */
    }
    return error;
}

/* May the requester send 'wqe', its next one: FENCE, and the number of READs
 * and atomic operations outstanding (IBTA 10.8.3.3, 9.7.5.1.9)? */
static inline bool
may_start(const struct qp *qp, const struct swqe *wqe)
{
    const struct send_queue *r = &qp->sq;

    if (chan_psn_diff(r->psn, r->psn_high) < 0 || r->sent_ofs) {
        return true;            /* A repetition, or it has begun. */
    }
    return !r->n_rd || (!(wqe->flags & WR_FENCE)
                        && (!wqe_is_rd(wqe)
                            || r->n_rd < qp->attr.max_rd_atomic));
}

/* Sends the next message of 'wqe', the one at 'sent', or executes it.  As
 * send_segment(); EBUSY if it has to wait for READs or atomic operations to
 * complete; EKEYREJECTED if it is a local one and fails. */
static PV_INLINE int
send_next(struct qp *qp, struct lane *lane, struct swqe *wqe,
          uint32_t max_psns, struct cq_poller *poller)
{
    int result = bypass_try(qp, lane, wqe, poller);

    if (PV_UNLIKELY(result != ENOENT)) {
        return result;
    }
    if (PV_UNLIKELY(wqe->flags & WR_FENCE || wqe->opcode >= WR_RDMA_READ)) {
        if (!may_start(qp, wqe)) {
            return EBUSY;
        } else if (wqe_is_rd(wqe)) {
            int error = requester_rd_send(qp, wqe);
            if (!error) {
                turn_charge(&qp->sq.turn, 0);
            }
            return error;
        } else if (wqe_is_local(wqe)) {
            return sq_local_run(qp, wqe, poller);
        } else if (wqe->opcode == WR_MALFORMED) {
            return EINVAL;
        }
    }
    return send_next_segment(qp, lane, wqe, max_psns);
}

/* As send_next(), on a packet transport.  EBUSY also stands for a full window,
 * which the next ACK or response opens. */
static PV_NOINLINE int
send_packet(struct qp *qp, struct lane *lane, struct swqe *wqe,
            struct cq_poller *poller)
{
    const struct send_queue *r = &qp->sq;
    bool repeats = r->psn != r->psn_high && !wqe_is_local(wqe);

    if (chan_psn_diff(r->psn, r->acked) > (int32_t) qp_rc(qp)->flow.window) {
        return EBUSY;
    }
    int error = send_next(qp, lane, wqe, 1, poller);
    if (!error && repeats) {
        packet_count(lane_packets(lane), ROCE_RETRANSMITS);
    }
    return error;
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
        int error = qp_has_packets(qp) ? send_packet(qp, lane, wqe, poller)
                    : send_next(qp, lane, wqe, max_in_flight - in_flight + 1,
                                poller);
        if (PV_UNLIKELY(error == EAGAIN)) {
            turn_blocked(lane, &r->turn);
            return;
        } else if (PV_UNLIKELY(error)) {
            enum wc_status status = error == EACCES ? WC_LOC_PROT_ERR
                                    : error == EKEYREJECTED ? WC_MW_BIND_ERR
                                    : WC_LOC_QP_OP_ERR;
            if (error == EBUSY) {
                return;
            }
            /* The ones before it complete first; it fails when they have. */
            if (r->sent == r->tail) {
                sq_fail(qp, status, error, poller);
            } else {
                r->fail_status = status;
                lane_await_acks(lane);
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

/* Sends 'wqe', the new request at 'sent', if that takes one short message and
 * nothing fails.  Returns whether it did. */
static PV_INLINE bool
send_new(struct qp *qp, struct lane *lane, struct swqe *wqe, bool has_bypass)
{
    struct send_queue *r = &qp->sq;
    int error = EBUSY;

    if (has_bypass) {
        int result = wqe->length > TRANSPORT_WHOLE
                     ? EBUSY : bypass_try(qp, lane, wqe, NULL);
        if (result != ENOENT) {
            return !result;
        }
    }

    /* The compiler makes a copy for each opcode. */
#define SEND(OPCODE) \
    send_segment(qp, lane, wqe, OPCODE, wqe->length, CHAN_FIRST | CHAN_LAST, 1)
    if (PV_UNLIKELY(wqe->opcode > WR_SEND_WITH_IMM)) {
        return wqe_is_rd(wqe) && may_start(qp, wqe) && lane->transport
               && !requester_rd_send(qp, wqe);
    } else if (PV_LIKELY(!(wqe->flags & WR_FENCE)
                         && wqe->length <= TRANSPORT_WHOLE)) {
        error = PV_LIKELY(wqe->opcode == WR_SEND) ? SEND(WR_SEND)
                : wqe->opcode == WR_SEND_WITH_IMM ? SEND(WR_SEND_WITH_IMM)
                : wqe->opcode == WR_RDMA_WRITE ? SEND(WR_RDMA_WRITE)
                : SEND(WR_RDMA_WRITE_WITH_IMM);
    }
#undef SEND
    if (PV_UNLIKELY(error)) {
        return false;
    }
    r->psn_high = r->psn;
    if (PV_UNLIKELY(qp->type == QP_UC)) {
        /* Sent is done, and nothing is before it. */
        lane_settle(lane);
        r->acked = wqe->psn_last;
        r->tail = r->sent;
        sq_report(qp, wqe, WC_SUCCESS, 0, NULL);
        if (r->source_left) {
            sq_pull(qp);
        }
    }
    return true;
}

/* While nobody waits for room, short requests need no turn.  requester_run()
 * takes over at the first that is not sent. */
static PV_INLINE int
post(struct qp *qp, uint32_t n_under_way, bool has_bypass) PV_NO_ANALYSIS
{
    struct lane *lane = qp_lane(qp);
    struct send_queue *r = &qp->sq;

    if (PV_LIKELY(atomic_load_explicit(&qp->state, memory_order_relaxed)
                  == QPS_RTS && qp->bound == QP_BOUND && !r->unusual
                  && r->psn == r->psn_high && list_is_empty(&lane->turns)
                  && !qp_has_packets(qp))) {
        while (send_new(qp, lane, sq_entry(qp, r->sent), has_bypass)) {
            if (PV_LIKELY(r->sent == r->head)) {
                if (PV_UNLIKELY(!lane->ring)) {
                    return qp_release(qp, n_under_way);
                }
                spin_unlock(&lane->lock);
                return 0;
            }
        }
    }
    requester_run(qp, NULL);
    return qp_release(qp, n_under_way);
}

static int
post_beside_bypass(struct qp *qp, uint32_t n_under_way)
{
    return post(qp, n_under_way, true);
}

static PV_NOINLINE int
post_by_transport(struct qp *qp, uint32_t n_under_way)
{
    return post(qp, n_under_way, false);
}

/* As 'post' in engine.h. */
int
requester_post(struct qp *qp, uint32_t n_under_way)
{
    struct bypass *bypass = qp_lane(qp)->bypass;

    return PV_UNLIKELY(bypass != NULL)
           ? bypass->post(qp, n_under_way, bypass, post_beside_bypass)
           : post_by_transport(qp, n_under_way);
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
        uint32_t n = qp_wqe_psns(qp, wqe);
        int32_t ahead = chan_psn_diff(psn, base);

        wqe->psn_first = base;
        wqe->psn_last = (base + n - 1) & CHAN_PSN_MASK;
        if (PV_UNLIKELY(!n) && !(wqe->flags & WR_DONE)) {
            break;
        }
        if (ahead < (int32_t) n) {
            r->sent_ofs = (uint32_t) ahead << r->psn_shift;
            break;
        }
        base = (base + n) & CHAN_PSN_MASK;
    }
    r->psn = psn;
}

/* As requester_acked(), in any state, and 'psn' counts for READs and atomic
 * operations, too. */
void
requester_ack_to(struct qp *qp, uint32_t psn, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    struct transport_lane *t = qp_lane(qp)->transport;

    if (chan_psn_diff(psn, r->acked) <= 0
        || chan_psn_diff(psn, r->psn_high) >= 0) {
        return;                 /* Old, or never sent. */
    }
    if (PV_UNLIKELY(t && (t->unsent || t->n_borrowed))) {
        t->ops->acked(t, qp->peer_qpn, psn);
    }
    if (PV_UNLIKELY(chan_psn_diff(psn, r->psn) >= 0)) {
        /* Executed before we rewound: no need to send it again. */
        seek(qp, (psn + 1) & CHAN_PSN_MASK);
    }
    requester_retire(qp, qp_lane(qp)->ring, psn, true, poller);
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
    if (PV_UNLIKELY(r->awaits_idle) && r->tail == r->sent) {
        r->awaits_idle = false;
        turn_wait(qp_lane(qp), &r->turn);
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

    requester_acked(qp, qp_lane(qp)->ring, acked, poller);
    if (acked != r->acked || !sq_is_outstanding(r)
        || atomic_load_explicit(&qp->state, memory_order_relaxed)
           == QPS_ERR) {
        if (acked == r->acked && qp->sq.wait == REQUESTER_RNR) {
            requester_resume(qp, poller);
        } else if (syndrome > CHAN_NAK_SEQUENCE && !qp_has_packets(qp)
                   && chan_psn_is_before(r->acked, acked)) {
            /* A peer that has failed will not repeat the missing response. */
            requester_no_qp(qp, poller);
        } else if (acked != r->acked && !qp_has_packets(qp)) {
            requester_check_step(qp, w1, poller);
        }
        return;
    }
    qp_rc(qp)->missed_ns = 0;           /* It is there. */
    if (syndrome == CHAN_ACK) {
        if (qp->sq.wait == REQUESTER_RNR) {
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
        sq_fail_because(qp, WC_RETRY_EXC_ERR, 0, FAILURE_PEER_ENDED, NULL,
                        poller);
    }
}
