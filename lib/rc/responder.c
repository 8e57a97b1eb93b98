/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/responder.h"

#include <errno.h>
#include <string.h>

#include "base/copy.h"
#include "rc/rc.h"
#include "rc/responder-answer.h"
#include "transport/transport-provider.h"
#include "verbs/cq.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/mr-fast.h"
#include "verbs/mw.h"
#include "verbs/pull.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/srq.h"
#include "wire/counters.h"

/* On a stream the payload may come in pieces.  What has come is placed at
 * once, and EAGAIN says that the rest is missing: the message then stays at
 * the head of the lane and is handed in again.  Keys, ranges and rights are
 * looked up each time, since a region may go away in between. */

/* Scatters the payload of 'rx' to the receive 'rwqe', behind the bytes that
 * earlier segments of the message placed.
 *
 * Returns 0; EAGAIN if some bytes have not come yet; EMSGSIZE if the receive
 * is too short; EACCES if we may not write where it points. */
static int
place_recv(struct qp *qp, const struct transport_rx *rx,
           const struct rwqe *rwqe)
{
    const struct pd *pd = PV_UNLIKELY(qp->srq) ? qp->srq->pd : qp->pd;
    uint32_t offset = qp->resp.offset;
    struct mr_holds holds;
    struct cursor cursor;

    if (rx->length > rwqe->length || offset > rwqe->length - rx->length) {
        return EMSGSIZE;
    }
    mr_holds_init(&holds);
    cursor_init(&cursor, pd, rwqe->sge, rwqe->n_sge, offset + rx->taken,
                ACCESS_LOCAL_WRITE, &holds);
    int error = cursor_place(&cursor, qp_lane(qp)->transport, rx, rx->taken,
                             rx->length);
    mr_holds_release(&holds);
    return error;
}

/* Finds the region that the WRITE under way goes to, for the 'length' bytes at
 * '*vap'.  Initializes 'holds', and returns as mr_find_remote(). */
static inline const struct mr *
write_begin(const struct qp *qp, uint64_t *vap, uint32_t length,
            struct mr_holds *holds)
{
    mr_holds_init(holds);
    return qp->attr.access & ACCESS_REMOTE_WRITE
           ? mr_find_remote(qp, qp->resp.rkey, vap, length,
                            ACCESS_REMOTE_WRITE, holds) : NULL;
}

/* May the peer write 'length' bytes at 'va', with the key of the WRITE under
 * way?  A WRITE of no bytes needs no region. */
static bool
place_may_write(const struct qp *qp, uint64_t va, uint32_t length)
{
    struct mr_holds holds;

    if (!length) {
        return qp->attr.access & ACCESS_REMOTE_WRITE;
    }
    bool ok = write_begin(qp, &va, length, &holds) != NULL;
    mr_holds_release(&holds);
    return ok;
}

/* Returns how many bytes at the end of the range of 'length' > 0 bytes of
 * 'mr' that ends at 'end' are to be stored last, and where they go in
 * '*tailp'.  Returns 0 if the last byte cannot be written. */
static inline uint32_t
tail_size(const struct mr *mr, uint64_t end, uint32_t length, uint8_t **tailp)
{
    uint32_t most = length < TRANSPORT_TAIL ? length : TRANSPORT_TAIL;
    uint8_t *last;

    if (PV_UNLIKELY(!mr_piece_at(mr, end - 1, 1, true, &last))) {
        return 0;
    }
    uint32_t n = copy_tail_size(last + 1 - most, most);
    if (mr_piece_at(mr, end - n, n, true, tailp) < n) {
        *tailp = last;          /* They lie in two pieces. */
        return 1;
    }
    return n;
}

/* Places the payload of 'rx', which has some, at 'va' of 'mr', the last bytes
 * last: programs spin on them.  Returns as place_write(). */
static inline int
write_in_mr(struct transport_lane *t, const struct transport_rx *rx,
            const struct mr *mr, uint64_t va)
{
    uint8_t tail[TRANSPORT_TAIL];
    struct cursor cursor;
    uint8_t *to;

    uint32_t n = tail_size(mr, va + rx->length, rx->length, &to);
    uint32_t body = rx->length - n;
    if (PV_UNLIKELY(!n || rx->taken > body)) {
        return EACCES;          /* Or another region than when we began. */
    }
    cursor_init_range(&cursor, mr, va + rx->taken, body - rx->taken,
                      ACCESS_LOCAL_WRITE);
    int error = cursor_place(&cursor, t, rx, rx->taken, body);
    if (PV_UNLIKELY(error)) {
        return error;
    }
    if (PV_UNLIKELY(t->ops->copy(t, rx, body, tail, n) < n)) {
        return EAGAIN;
    }
    copy_tail(to, tail, n);
    return 0;
}

/* Places the payload of 'rx', which has some, of the WRITE under way at 'va'.
 *
 * Returns 0; EAGAIN, see above; EACCES if the peer may not write there. */
static int
place_write(struct qp *qp, const struct transport_rx *rx, uint64_t va)
{
    struct mr_holds holds;
    const struct mr *mr = write_begin(qp, &va, rx->length, &holds);

    if (PV_UNLIKELY(!mr)) {
        return EACCES;
    }
    int error = write_in_mr(qp_lane(qp)->transport, rx, mr, va);
    mr_holds_release(&holds);
    return error;
}

/* Sends the answer that 'qp' owes.  If there is no room it stays owed. */
void
responder_send_ack(struct qp *qp)
{
    struct responder *resp = &qp->resp;
    struct lane *lane = qp_lane(qp);
    struct chan_hdr hdr = {
        .w0 = chan_w0(CHAN_OP_ACK, 0, CHAN_FIRST | CHAN_LAST, qp->peer_qpn),
        .w1 = chan_w1(qp->binding.peer, resp->syndrome,
                      (resp->psn - 1) & CHAN_PSN_MASK),
    };

    if (!lane->transport || resp->n_replies) {
        /* Dead, or not yet: see responder_replies_done(). */
        list_remove(&resp->ack_node);
    } else if (!lane->transport->ops->send(lane->transport, hdr, NULL, 0,
                                           NULL, 0, 0)) {
        resp->syndrome = 0;
        responder_was_acked(qp);
    }
}

/* Answers the expected request with a NAK and discards what follows until it
 * comes again. */
static void
nak(struct qp *qp, enum chan_syndrome syndrome)
{
    if (qp->type == QP_UC) {
        qp->resp.op = 0;        /* The rest of the message is dropped. */
        return;
    }
    qp->resp.syndrome = syndrome;
    qp->resp.nak_sent = true;
    responder_owe(qp);
    responder_send_ack(qp);
}

/* Refuses the request for good.  The QP goes to the error state; but first
 * those before it are answered. */
static void
refuse(struct qp *qp, enum chan_syndrome syndrome, struct cq_poller *poller)
{
    nak(qp, syndrome);
    if (qp->type == QP_UC && syndrome != CHAN_NAK_OPERATIONAL) {
        return;                 /* Only our own faults end it. */
    }
    if (PV_UNLIKELY(qp->resp.n_replies)) {
        qp->resp.refused = true;
        return;
    }
    if (!qp->resp.told) {
        device_event(qp->device,
                     syndrome == CHAN_NAK_ACCESS ? EVENT_QP_ACCESS_ERR
                     : syndrome == CHAN_NAK_INV_REQ ? EVENT_QP_REQ_ERR
                     : EVENT_QP_FATAL, qp);
    }
    qp_set_error(qp, poller);
}

/* The last reply of 'qp' is out: what it held back follows. */
void
responder_replies_done(struct qp *qp, struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;

    if (resp->refused) {
        resp->refused = false;
        refuse(qp, resp->syndrome, poller);
    } else if (resp->syndrome) {
        nak(qp, resp->syndrome);
    } else if (resp->acked != responder_ack_psn(qp)) {
        responder_owe(qp);
    }
}

/* The reply with 'psn', the oldest, cannot be given: the region was
 * deregistered, say.  There are no replies left. */
void
responder_replies_failed(struct qp *qp, uint32_t psn,
                         struct cq_poller *poller)
{
    qp->resp.psn = psn;
    refuse(qp, CHAN_NAK_ACCESS, poller);
}

/* Returns the receive that was taken last. */
static inline struct rwqe *
taken_recv(const struct qp *qp)
{
    return PV_UNLIKELY(qp->srq)
           ? qp->srq_wqe
           : rq_entry(qp->rq, atomic_load_explicit(&qp->rq->tail,
                                                   memory_order_relaxed));
}

/* Completes the receive that was taken last. */
static void
complete_recv(struct qp *qp, const struct transport_rx *rx,
              enum wc_status status, uint32_t byte_len,
              struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;
    unsigned int op = chan_op(rx->hdr.w0);
    unsigned int flags = chan_flags(rx->hdr.w0);
    struct wc *wc = cq_begin(qp->recv_cq, poller);

    *wc = (struct wc) {
        .wr_id = taken_recv(qp)->wr_id,
        .status = status,
        .opcode = WC_RECV,
        .byte_len = byte_len,
        .qp_num = qp->qpn,
        .src_qp = qp->peer_qpn,
    };
    if (PV_UNLIKELY(op != CHAN_OP_SEND) && !status) {
        uint32_t ofs = chan_ext_size(op, flags) - sizeof wc->imm;
        memcpy(&wc->imm, rx->ext + ofs, sizeof wc->imm);
        wc->wc_flags = op == CHAN_OP_SEND_INV ? WC_WITH_INV : WC_WITH_IMM;
        if (op == CHAN_OP_WRITE_IMM) {
            wc->opcode = WC_RECV_RDMA_WITH_IMM;
        }
    }
    resp->has_rwqe = false;
    if (PV_LIKELY(!qp->srq)) {
        uint32_t tail = atomic_load_explicit(&qp->rq->tail,
                                             memory_order_relaxed);
        /* Release: pairs with the acquire in rq_next(). */
        atomic_store_explicit(&qp->rq->tail, tail + 1, memory_order_release);
    }
    cq_end(qp->recv_cq, poller, wc, flags & CHAN_SOLICITED || status);
}

/* As take_recv(), from the SRQ. */
static struct rwqe *
take_shared(struct qp *qp)
{
    if (!srq_take(qp->srq, qp->srq_wqe)) {
        qp_count(&qp->row->rnr_naks, 1);
        nak(qp, CHAN_RNR_NAK | (qp->attr.min_rnr_timer & 31));
        return NULL;
    }
    qp->resp.has_rwqe = true;
    return qp->srq_wqe;
}

/* Makes sure that the message has a receive.  Returns it, or NULL after an
 * RNR NAK. */
static inline struct rwqe *
take_recv(struct qp *qp)
{
    struct rq *rq = qp->rq;
    uint32_t tail = atomic_load_explicit(&rq->tail, memory_order_relaxed);

    if (PV_UNLIKELY(qp->srq)) {
        return take_shared(qp);
    }
    /* Acquire: pairs with the release in rq_commit(). */
    if (PV_UNLIKELY(tail == atomic_load_explicit(&rq->head,
                                                 memory_order_acquire))
        && !pull_recv(qp)) {
        /* Say so first, look again after. */
        atomic_store_explicit(&rq->starved, true, memory_order_seq_cst);
        if (tail == atomic_load_explicit(&rq->head, memory_order_seq_cst)
            && !pull_recv(qp)) {
            qp_count(&qp->row->rnr_naks, 1);
            nak(qp, CHAN_RNR_NAK | (qp->attr.min_rnr_timer & 31));
            return NULL;
        }
    }
    qp->resp.has_rwqe = true;
    return rq_entry(rq, tail);
}

/* Invalidates the key that the SEND with invalidate 'rx', the last segment,
 * names.  Returns false if the peer may not: only fast regions of the QP's
 * domain and type 2 windows that are bound to the QP can be (IBTA
 * 9.4.1.1.3). */
static bool
invalidate(struct qp *qp, const struct transport_rx *rx)
{
    uint32_t peer_rkey;

    memcpy(&peer_rkey, rx->ext, sizeof peer_rkey);
    int error = mr_fast_invalidate(qp, peer_rkey, true);
    return !(error == ENOENT ? mw_invalidate(qp, peer_rkey) : error);
}

/* The payload of the SEND 'rx' could not be placed: 'error' is what
 * place_recv() said.  Returns true if the SEND stays where it is. */
static bool
recv_failed(struct qp *qp, const struct transport_rx *rx, int error,
            struct cq_poller *poller)
{
    bool too_long = error == EMSGSIZE;

    if (error == EAGAIN) {
        return true;
    } else if (too_long && qp->type == QP_UC) {
        nak(qp, CHAN_NAK_INV_REQ);      /* The receive is for the next. */
        return false;
    }
    complete_recv(qp, rx, too_long ? WC_LOC_LEN_ERR : WC_LOC_PROT_ERR, 0,
                  poller);
    qp->resp.told = true;
    refuse(qp, too_long ? CHAN_NAK_INV_REQ : CHAN_NAK_OPERATIONAL, poller);
    return false;
}

/* Executes a SEND.  Returns false if the rest of its payload has to come
 * first, as handle_write() does. */
static bool
handle_send(struct qp *qp, const struct transport_rx *rx,
            struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;
    unsigned int flags = chan_flags(rx->hdr.w0);
    struct rwqe *rwqe = resp->has_rwqe ? taken_recv(qp) : take_recv(qp);
    if (PV_UNLIKELY(!rwqe)) {
        return true;
    }
    if (flags & CHAN_FIRST) {
        resp->offset = 0;
    }

    int error = rx->length ? place_recv(qp, rx, rwqe) : 0;
    if (PV_UNLIKELY(error)) {
        return !recv_failed(qp, rx, error, poller);
    }
    resp->offset += rx->length;
    if (flags & CHAN_LAST) {
        if (PV_UNLIKELY(chan_op(rx->hdr.w0) == CHAN_OP_SEND_INV)
            && !invalidate(qp, rx)) {
            refuse(qp, CHAN_NAK_ACCESS, poller);
            return true;
        }
        responder_mark(qp, rx->length);
        complete_recv(qp, rx, WC_SUCCESS, resp->offset, poller);
    }
    responder_executed(qp, rx->length, flags, false);
    return true;
}

static bool
handle_write(struct qp *qp, const struct transport_rx *rx,
             struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;
    unsigned int flags = chan_flags(rx->hdr.w0);
    bool may_wait = false;
    bool imm = chan_op(rx->hdr.w0) == CHAN_OP_WRITE_IMM;

    if (flags & CHAN_FIRST) {
        struct chan_reth reth;
        memcpy(&reth, rx->ext, sizeof reth);
        resp->va = reth.va;
        resp->rkey = reth.rkey;
        resp->length = reth.length;
        resp->offset = 0;
        if (!place_may_write(qp, resp->va, resp->length)) {
            refuse(qp, CHAN_NAK_ACCESS, poller);
            return true;
        }
        if (!rx->taken) {
            volley_begins(&qp_lane(qp)->volley,
                          qp->sq.head == qp->sq.tail);
        }
    }
    if (rx->length > resp->length - resp->offset
        || (flags & CHAN_LAST
            && rx->length != resp->length - resp->offset)) {
        refuse(qp, CHAN_NAK_INV_REQ, poller);
        return true;
    }
    if (imm && flags & CHAN_LAST && !resp->has_rwqe && !take_recv(qp)) {
        return true;
    }
    if (rx->length) {
        int error = place_write(qp, rx, resp->va + resp->offset);
        if (PV_UNLIKELY(error == EAGAIN)) {
            return false;
        } else if (PV_UNLIKELY(error)) {
            refuse(qp, CHAN_NAK_ACCESS, poller);
            return true;
        }
    }
    resp->offset += rx->length;
    if (flags & CHAN_LAST) {
        responder_mark(qp, rx->length);
    }
    if (imm && flags & CHAN_LAST) {
        complete_recv(qp, rx, WC_SUCCESS, resp->length, poller);
    } else if (!imm) {
        may_wait = volley_came(&qp_lane(qp)->volley, flags & CHAN_LAST);
    }
    responder_executed(qp, rx->length, flags, may_wait);
    return true;
}

/* Executes, or accepts for later, a READ or atomic request. */
static void
handle_rd(struct qp *qp, const struct transport_rx *rx,
          struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;
    uint32_t n_psns;
    unsigned int syndrome = chan_flags(rx->hdr.w0) & CHAN_LAST
                            ? reply_accept(qp, rx, &n_psns)
                            : CHAN_NAK_INV_REQ;

    if (syndrome == CHAN_NAK_SEQUENCE
        || (syndrome & 0x60) == CHAN_RNR_NAK) {
        resp->op = 0;
        nak(qp, syndrome);
        return;
    } else if (syndrome) {
        refuse(qp, syndrome, poller);
        return;
    }
    resp->psn = (resp->psn + n_psns) & CHAN_PSN_MASK;
    resp->op = 0;
    qp_count(&qp->row->rx_messages, 1);
    reply_run(qp, poller);
}

/* Is 'rx' the expected request?  If not, answers it as it deserves. */
static bool
check_psn(struct qp *qp, const struct transport_rx *rx,
          struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;
    unsigned int op = chan_op(rx->hdr.w0);
    int32_t ahead = chan_psn_diff(chan_psn(rx->hdr.w1), resp->psn);

    if (PV_LIKELY(!ahead)) {
        if (PV_UNLIKELY(resp->nak_sent)) {
            resp->nak_sent = false;
            resp->syndrome = 0; /* Should it not be out yet. */
        }
        return true;
    }
    if (ahead < 0 && op >= CHAN_OP_READ_REQ && op <= CHAN_OP_FETCH_ADD) {
        reply_repeat(qp, rx, poller);
    } else if (ahead < 0
               && ahead + (int32_t) chan_n_segments(rx->length) > 0) {
        /* A repetition that was cut into other segments than what was
         * executed: the rest has to come by itself. */
        nak(qp, CHAN_NAK_SEQUENCE);
    } else if (ahead < 0) {
        responder_owe(qp);      /* A repetition: say again that it is done. */
    } else if (!resp->nak_sent) {
        nak(qp, CHAN_NAK_SEQUENCE);
    }
    return false;
}

/* Are the segments of verbs messages in their order? */
static bool
check_segment(const struct qp *qp, unsigned int op, unsigned int flags)
{
    return flags & CHAN_FIRST ? !qp->resp.op : qp->resp.op == op;
}

/* May 'rx' be executed on 'qp', a UC one?  Where something got lost, what is
 * left of that message is dropped, without an answer (IBTA 9.8.2.2). */
static bool
check_uc(struct qp *qp, const struct transport_rx *rx)
{
    struct responder *resp = &qp->resp;
    uint32_t psn = chan_psn(rx->hdr.w1);
    unsigned int op = chan_op(rx->hdr.w0);

    if (chan_flags(rx->hdr.w0) & CHAN_FIRST) {
        resp->op = 0;
        resp->psn = psn;
    } else if (psn != resp->psn || op != resp->op) {
        resp->op = 0;
        return false;
    }
    return op <= CHAN_OP_WRITE_IMM;
}

/* A message came for 'qp', which is in RTR: the peer is there, although who
 * connects them may not have said so yet (IBTA 11.6.3.1). */
static void
report_established(struct qp *qp)
{
    if (!qp->resp.established) {
        qp->resp.established = true;
        device_event(qp->device, EVENT_COMM_EST, qp);
    }
}

/* Executes the request 'rx' on 'qp', whose lane is held.
 *
 * Returns true if it is dealt with; false if the rest of its payload has to
 * come first.  Then 'rx' is to be handed in again: everything is checked
 * anew, and what was placed is not placed again. */
bool
responder_handle(struct qp *qp, const struct transport_rx *rx,
                 struct cq_poller *poller)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    unsigned int op = chan_op(rx->hdr.w0);
    unsigned int flags = chan_flags(rx->hdr.w0);
    bool done = true;

    if (PV_UNLIKELY(state != QPS_RTS || qp->resp.refused)) {
        if (state < QPS_RTR || state == QPS_ERR || qp->resp.refused) {
            return true;
        } else if (state == QPS_RTR) {
            report_established(qp);
        }
    }
    if (PV_UNLIKELY(qp->type == QP_UC) && !check_uc(qp, rx)) {
        return true;
    }
    if (PV_UNLIKELY(!check_psn(qp, rx, poller))) {
        return true;
    }
    if (PV_UNLIKELY(!check_segment(qp, op, flags))) {
        refuse(qp, CHAN_NAK_INV_REQ, poller);
        return true;
    }
    qp->resp.op = op;
    switch (op) {
    case CHAN_OP_SEND:
    case CHAN_OP_SEND_IMM:
    case CHAN_OP_SEND_INV:
        done = handle_send(qp, rx, poller);
        break;
    case CHAN_OP_WRITE:
    case CHAN_OP_WRITE_IMM:
        done = handle_write(qp, rx, poller);
        break;
    case CHAN_OP_READ_REQ:
    case CHAN_OP_CMP_SWP:
    case CHAN_OP_FETCH_ADD:
        handle_rd(qp, rx, poller);
        break;
    default:
        refuse(qp, CHAN_NAK_INV_REQ, poller);
        break;
    }
    if (PV_UNLIKELY(qp->resp.nak_sent || !done) && flags & CHAN_FIRST) {
        qp->resp.op = 0;        /* It will come again, whole. */
    }
    return done;
}

/* 'qp' is about to forget what it owes: answers, or, if there is no room, lets
 * the peer know that no answer will come, so that it does not wait for ever
 * for one. */
void
responder_leave(struct qp *qp)
{
    if (!list_is_empty(&qp->resp.ack_node)) {
        responder_send_ack(qp);
    }
    if (!list_is_empty(&qp->resp.ack_node)) {
        lane_owe_no_qp(qp_lane(qp), qp->qpn, qp_told_binding(qp));
        list_remove(&qp->resp.ack_node);
    }
}

/* Forgets everything received. */
void
responder_reset(struct qp *qp)
{
    struct responder *resp = &qp->resp;

    reply_abandon(qp);
    responder_leave(qp);
    *resp = (struct responder) { 0 };
    list_init(&resp->ack_node);
    rq_reset(qp);
}

/* Gives up the message under way and all replies, and flushes the receive
 * queue. */
void
responder_flush(struct qp *qp, struct cq_poller *poller)
{
    qp->resp.op = 0;
    qp->resp.refused = false;
    reply_run(qp, poller);      /* Gives up those there are. */
    rq_flush(qp, poller);
}

/* Sends the acknowledgements that are owed, as far as there is room, and
 * tells the peer what we have consumed.  'lane' is held. */
void
lane_flush(struct lane *lane)
{
    lane->flushed_heard = lane->n_heard;
    while (!list_is_empty(&lane->ack_list)) {
        struct list *node = lane->ack_list.next;
        responder_send_ack(LIST_ELEMENT(node, struct qp, resp.ack_node));
        if (lane->ack_list.next == node) {
            break;              /* No room. */
        }
    }
    while (lane->n_missing && list_is_empty(&lane->ack_list)
           && lane_send_no_qp(lane, lane->missing[lane->n_missing - 1].qpn,
                              lane->missing[lane->n_missing - 1].binding)) {
        lane->n_missing--;
    }
    if (lane->transport) {
        lane->transport->ops->flush(lane->transport);
    }
}
