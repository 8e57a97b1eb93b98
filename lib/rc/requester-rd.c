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

/* May the requester send 'wqe', its next one: FENCE, and the number of READs
 * and atomic operations outstanding (IBTA 10.8.3.3, 9.7.5.1.9)? */
bool
requester_rd_may_start(const struct qp *qp, const struct swqe *wqe)
{
    const struct send_queue *r = &qp->sq;

    if (chan_psn_diff(r->psn, r->psn_high) < 0) {
        return true;            /* A repetition. */
    }
    return !r->n_rd || (!(wqe->flags & WR_FENCE)
                        && (!wqe_is_rd(wqe)
                            || r->n_rd < qp->attr.max_rd_atomic));
}

static uint32_t
put_ext(const struct swqe *wqe, uint32_t offset, uint8_t ext[CHAN_MAX_EXT])
{
    if (wqe->opcode == WR_RDMA_READ) {
        struct chan_reth reth = { wqe->remote_addr + offset, wqe->rkey,
                                  wqe->length - offset };
        memcpy(ext, &reth, sizeof reth);
        return sizeof reth;
    }
    bool swap = wqe->opcode == WR_ATOMIC_CMP_AND_SWP;
    struct chan_atomic_eth eth = {
        .va = wqe->remote_addr, .rkey = wqe->rkey,
        .swap_add = swap ? wqe->swap : wqe->compare_add,
        .compare = swap ? wqe->compare_add : 0,
    };
    memcpy(ext, &eth, sizeof eth);
    return sizeof eth;
}

/* Sends the request for 'wqe', the one at 'sent': of a READ that was answered
 * in part the rest.  Returns 0; EAGAIN if there is no room; EACCES for a bad
 * local key or range; EINVAL if the QP may have none outstanding. */
int
requester_rd_send(struct qp *qp, struct swqe *wqe)
{
    static const uint8_t ops[] = {
        [WR_RDMA_READ] = CHAN_OP_READ_REQ,
        [WR_ATOMIC_CMP_AND_SWP] = CHAN_OP_CMP_SWP,
        [WR_ATOMIC_FETCH_AND_ADD] = CHAN_OP_FETCH_ADD,
    };
    struct send_queue *r = &qp->sq;
    struct lane *lane = qp_lane(qp);
    uint8_t ext[CHAN_MAX_EXT];
    uint32_t first = r->psn;

    if (!qp->attr.max_rd_atomic) {
        return EINVAL;
    }
    if (!cursor_check(qp->pd, wqe->sge, wqe->n_sge, ACCESS_LOCAL_WRITE)) {
        return EACCES;
    }
    unsigned int flags = CHAN_FIRST | CHAN_LAST
                         | (wqe->opcode == WR_RDMA_READ ? CHAN_LONG_RESP : 0);
    struct chan_hdr hdr = {
        .w0 = chan_w0(ops[wqe->opcode], 0, flags, qp->peer_qpn),
        .w1 = chan_w1(first, qp->binding.peer, responder_ack_psn(qp)),
    };
    int error = lane->transport->ops->send(lane->transport, hdr, ext,
                                           put_ext(wqe, r->sent_ofs, ext),
                                           NULL, 0, 0);
    if (error) {
        return error;
    }

    uint32_t n = chan_n_segments(wqe->length - r->sent_ofs);
    if (!r->sent_ofs) {
        wqe->psn_first = first;
    }
    r->psn = (first + n) & CHAN_PSN_MASK;
    if (chan_psn_diff(r->psn, r->psn_high) > 0) {
        r->psn_high = r->psn;
        r->n_rd++;              /* For the first time. */
    }
    wqe->psn_last = (r->psn - 1) & CHAN_PSN_MASK;
    r->sent_ofs = 0;
    r->sent++;
    turn_charge(&r->turn, 0);
    responder_was_acked(qp);
    lane->sent_last = true;
    qp_count(&qp->row->tx_messages, 1);
    return 0;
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

/* The acknowledgement 'psn' came while READs or atomic operations are
 * outstanding.  It counts as far as the first of them that it covers; beyond
 * that it says that responses were lost (IBTA 9.7.5.1.2, implied NAK). */
void
requester_rd_acked(struct qp *qp, uint32_t psn, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    uint32_t limit = psn;

    if (chan_psn_diff(psn, r->acked) <= 0
        || chan_psn_diff(psn, r->psn_high) >= 0) {
        return;                 /* Old, or never sent. */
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
        first = (first + wqe_n_psns(wqe)) & CHAN_PSN_MASK;
    }
    requester_ack_to(qp, limit, poller);
    if (limit != psn) {
        ask_again(qp, poller);
    }
}

/* Places 'size' bytes, from 'bytes' or if that is NULL from the payload of
 * 'rx', in 'wqe''s memory, 'offset' bytes from its start.  What was taken of
 * the payload before is not placed again.
 *
 * Returns 0, EACCES if we may not write there, or EAGAIN if the rest of the
 * payload has to come first. */
static int
scatter(const struct qp *qp, const struct transport_rx *rx,
        const uint8_t *bytes, const struct swqe *wqe, uint32_t offset,
        uint32_t size)
{
    uint32_t done = bytes ? 0 : rx->taken;
    struct mr_holds holds;
    struct cursor cursor;
    int error = 0;

    mr_holds_init(&holds);
    cursor_init(&cursor, qp->pd, wqe->sge, wqe->n_sge, offset + done,
                ACCESS_LOCAL_WRITE, &holds);
    if (!bytes) {
        error = cursor_place(&cursor, qp_lane(qp)->transport, rx, done, size);
    }
    while (bytes && done < size) {
        uint8_t *base;
        uint32_t n = cursor_next(&cursor, size - done, &base);
        if (!n) {
            error = EACCES;
            break;
        }
        copy_large(base, bytes + done, n);
        done += n;
    }
    mr_holds_release(&holds);
    return error;
}

/* Takes the response 'rx' for 'wqe', whose first PSN is 'index' PSNs before
 * the response's.  Returns 0; EBADMSG if it is none for 'wqe'; or as
 * scatter(). */
static int
take_response(const struct qp *qp, const struct transport_rx *rx,
              const struct swqe *wqe, uint32_t index)
{
    if (wqe->opcode == WR_RDMA_READ) {
        uint32_t offset = index * CHAN_MAX_SEGMENT;
        uint32_t left = wqe->length - offset;
        uint32_t whole = chan_n_segments(rx->length) * CHAN_MAX_SEGMENT;
        uint32_t size = left < whole ? left : whole;
        if (chan_op(rx->hdr.w0) != CHAN_OP_READ_RESP || rx->length != size
            || (index && offset >= wqe->length)) {
            return EBADMSG;
        }
        return scatter(qp, rx, NULL, wqe, offset, size);
    }
    return chan_op(rx->hdr.w0) == CHAN_OP_ATOMIC_RESP
           ? scatter(qp, rx, rx->ext, wqe, 0, sizeof(uint64_t)) : EBADMSG;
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

    requester_acked(qp, chan_acked(rx->hdr.w1), poller);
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
    requester_ack_to(qp, peer_last, poller);
    if (r->sent != r->head) {
        requester_run(qp, poller);      /* What FENCE or the limit held. */
    }
    return true;
}
