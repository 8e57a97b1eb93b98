/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* READs and atomic operations, and FENCE, at the requester.
 *
 * Such a WQE is done when its last response came, not when something later is
 * acknowledged: while there are any ('n_rd'), acknowledgements pass through
 * requester_rd_acked().  The response that is due is always the one to the
 * PSN after the last acknowledged, and it is for the WQE at 'tail'. */

#include <errno.h>
#include <string.h>

#include "base/copy.h"
#include "rc/requester.h"
#include "transport/transport-provider.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "wire/counters.h"

/* Sends the request for 'size' bytes of 'wqe' with the second header word
 * 'w1'.  Returns as lane_send(). */
static PV_INLINE int
send_request(const struct qp *qp, struct lane *lane, const struct swqe *wqe,
             uint32_t size, uint64_t w1)
{
    const unsigned int flags = CHAN_FIRST | CHAN_LAST;

    if (wqe->opcode == WR_RDMA_READ) {
        struct chan_reth reth = { wqe->remote_addr + qp->sq.sent_ofs,
                                  wqe->rkey, size };
        struct chan_hdr hdr = { chan_w0(CHAN_OP_READ_REQ, 0,
                                        flags | CHAN_LONG_RESP, qp->peer_qpn),
                                w1 };
        return lane_send(lane, qp_flow(qp), hdr, &reth, sizeof reth, NULL, 0);
    }
    bool swap = wqe->opcode == WR_ATOMIC_CMP_AND_SWP;
    struct chan_atomic_eth eth = {
        .va = wqe->remote_addr, .rkey = wqe->rkey,
        .swap_add = swap ? wqe->swap : wqe->compare_add,
        .compare = swap ? wqe->compare_add : 0,
    };
    struct chan_hdr hdr = { chan_w0(swap ? CHAN_OP_CMP_SWP : CHAN_OP_FETCH_ADD,
                                    0, flags, qp->peer_qpn), w1 };
    return lane_send(lane, qp_flow(qp), hdr, &eth, sizeof eth, NULL, 0);
}

/* Returns whether the first SGE of 'wqe' takes 'size' bytes in one piece, and
 * stores their location in '*basep'. */
static PV_INLINE bool
find_target(const struct qp *qp, const struct swqe *wqe, uint32_t size,
            uint8_t **basep)
{
    return wqe->n_sge == 1 && size
           && mr_span(qp_lane(qp), qp->pd, wqe->sge, size, ACCESS_LOCAL_WRITE,
                      basep);
}

/* As requester_rd_send(), for the next 'size' bytes of 'wqe', which take
 * 'n_psns'.  With 'is_last' they are all that is left. */
static PV_INLINE int
ask_for(struct qp *qp, struct swqe *wqe, uint32_t size, uint32_t n_psns,
        bool is_last)
{
    struct send_queue *r = &qp->sq;
    struct lane *lane = qp_lane(qp);
    uint32_t first = r->psn;
    uint8_t *base = NULL;

    if (!qp->attr.max_rd_atomic) {
        return EINVAL;
    }
    if (!find_target(qp, wqe, wqe->length != 0, &base)
        && !cursor_check(qp->pd, wqe->sge, wqe->n_sge, ACCESS_LOCAL_WRITE)) {
        return EACCES;
    }
    uint64_t w1 = requester_w1(qp);
    int error = send_request(qp, lane, wqe, size, w1);
    if (error) {
        return error;
    }

    if (!r->sent_ofs) {
        wqe->psn_first = first;
    }
    r->psn = (first + n_psns) & CHAN_PSN_MASK;
    if (chan_psn_diff(r->psn, r->psn_high) > 0) {
        r->psn_high = r->psn;
        r->n_rd += !r->sent_ofs;        /* For the first time. */
    }
    wqe->psn_last = (r->psn - 1) & CHAN_PSN_MASK;
    r->sent_ofs = is_last ? 0 : r->sent_ofs + size;
    r->sent += is_last;
    qp->resp.acked = chan_acked(w1);
    lane->sent_last = true;
    qp_count(&qp->row->tx_messages, is_last);
    return 0;
}

/* A long READ goes in parts, one at a time, so that it counts once toward
 * max_rd_atomic.  The parts have fixed bounds, because a repeated request must
 * lie within the original. */
static PV_NOINLINE int
ask_for_packets(struct qp *qp, struct swqe *wqe)
{
    const struct send_queue *r = &qp->sq;
    uint32_t part = FLOW_READ_PACKETS << r->psn_shift;
    uint32_t left = wqe->length - r->sent_ofs;
    uint32_t size = part - r->sent_ofs % part;

    if (r->sent_ofs && chan_psn_diff(r->psn, r->acked) != 1) {
        return EBUSY;
    }
    size = size < left ? size : left;
    return ask_for(qp, wqe, size, qp_n_psns(qp, size), size == left);
}

/* Sends the request for 'wqe', the one at 'sent': of a READ that was answered
 * in part the rest.  Returns 0; EAGAIN if there is no room; EBUSY if responses
 * have to come first; EACCES for a bad local key or range; EINVAL if the QP
 * may have none outstanding. */
int
requester_rd_send(struct qp *qp, struct swqe *wqe)
{
    uint32_t left = wqe->length - qp->sq.sent_ofs;

    return qp_has_packets(qp)
           ? ask_for_packets(qp, wqe)
           : ask_for(qp, wqe, left, chan_n_segments(left), true);
}

/* The response that is due is lost: asks again, once until it comes. */
static void
ask_again(struct qp *qp, struct cq_poller *poller)
{
    if (!qp_rc(qp)->rd_asked_again) {
        qp_rc(qp)->rd_asked_again = true;
        requester_go_back(qp, poller);
    }
}

/* The new acknowledgement 'psn' came while READs or atomic operations are
 * outstanding.  It counts as far as the first of them that it covers; beyond
 * that it says that responses were lost (IBTA 9.7.5.1.2, implied NAK). */
void
requester_rd_acked(struct qp *qp, uint32_t psn, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    uint32_t limit = psn;

    if (chan_psn_diff(psn, r->psn_high) >= 0) {
        return;                 /* Never sent. */
    }
    /* Those after 'tail' may be waiting to be sent again: their PSNs follow
     * from its. */
    uint32_t first = sq_entry(qp, r->tail)->psn_first;
    for (uint32_t i = r->tail; chan_psn_diff(first, psn) <= 0; i++) {
        const struct swqe *wqe = sq_entry(qp, i);
        if (wqe_is_rd(wqe)) {
            /* At 'tail' it may be answered in part. */
            limit = i == r->tail ? r->acked : (first - 1) & CHAN_PSN_MASK;
            break;
        }
        first = (first + qp_wqe_psns(qp, wqe)) & CHAN_PSN_MASK;
    }
    requester_ack_to(qp, limit, poller);
    if (limit != psn) {
        ask_again(qp, poller);
    }
}

/* Takes the response 'rx' for 'wqe', whose first PSN is 'index' PSNs before
 * the response's.  Returns 0; EBADMSG if it is none for 'wqe'; or as
 * cursor_scatter(). */
static PV_INLINE int
take_response(const struct qp *qp, const struct transport_rx *rx,
              const struct swqe *wqe, uint32_t index)
{
    uint8_t *base = NULL;

    if (wqe->opcode == WR_RDMA_READ) {
        uint32_t offset = index << qp->sq.psn_shift;
        uint32_t left = wqe->length - offset;
        uint32_t whole = chan_n_segments(rx->length) << qp->sq.psn_shift;
        uint32_t size = left < whole ? left : whole;
        if (chan_op(rx->hdr.w0) != CHAN_OP_READ_RESP || rx->length != size
            || (index && offset >= wqe->length)) {
            return EBADMSG;
        }
        if (index || size > TRANSPORT_WHOLE
            || !find_target(qp, wqe, size, &base)) {
            return cursor_scatter(qp->pd, wqe->sge, wqe->n_sge, offset,
                                  qp_lane(qp)->transport, rx);
        }
        const struct visit v = visit_of(qp_lane(qp), qp_lane(qp)->ring, NULL,
                                        rx);
        visit_copy(&v, base);
    } else if (chan_op(rx->hdr.w0) != CHAN_OP_ATOMIC_RESP) {
        return EBADMSG;
    } else if (find_target(qp, wqe, sizeof(uint64_t), &base)) {
        memcpy(base, rx->ext, sizeof(uint64_t));
    } else {
        return cursor_write(qp->pd, wqe->sge, wqe->n_sge, 0, rx->ext,
                            sizeof(uint64_t));
    }
    return 0;
}

/* Handles a response to a READ or an atomic operation.  Returns false if the
 * rest of its payload has to come first, see responder_handle(). */
bool
requester_rd_handle(struct qp *qp, const struct transport_rx *rx,
                    struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    uint32_t peer_psn = chan_psn(rx->hdr.w1);
    uint32_t peer_last = (peer_psn + chan_n_segments(rx->length) - 1)
                         & CHAN_PSN_MASK;

    requester_acked(qp, NULL, chan_acked(rx->hdr.w1), poller);
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    if ((state != QPS_RTS && state != QPS_SQD) || !r->n_rd
        || chan_psn_diff(peer_last, r->acked) <= 0
        || chan_psn_diff(peer_psn, r->psn_high) >= 0) {
        return true;            /* Too late, or never asked for. */
    }
    if (chan_psn_diff(peer_psn, r->acked) != 1) {
        ask_again(qp, poller);  /* A gap, or a repetition cut otherwise. */
        return true;
    }
    const struct swqe *wqe = sq_entry(qp, r->tail);
    if (!wqe_is_rd(wqe)) {
        return true;
    }
    int error = take_response(qp, rx, wqe,
                              (peer_psn - wqe->psn_first) & CHAN_PSN_MASK);
    if (PV_UNLIKELY(error == EAGAIN)) {
        return false;
    } else if (error) {
        sq_fail(qp, error == EBADMSG ? WC_BAD_RESP_ERR
                                            : WC_LOC_PROT_ERR, 0, poller);
        return true;
    }
    qp_rc(qp)->rd_asked_again = false;
    qp_count(&qp->row->rx_bytes, rx->length);
    if (PV_LIKELY(!r->unusual && !r->source_left && qp_lane(qp)->ring
                  && r->psn == r->psn_high)) {
        requester_retire(qp, NULL, peer_last, true, poller);
    } else {
        requester_ack_to(qp, peer_last, poller);
    }
    if (r->sent != r->head) {
        requester_run(qp, poller);      /* What FENCE or the limit held. */
    }
    return true;
}
