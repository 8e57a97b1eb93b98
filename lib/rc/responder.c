/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/responder.h"

#include <errno.h>
#include <string.h>

#include "base/copy.h"
#include "rc/bypass.h"
#include "rc/execute.h"
#include "rc/rc.h"
#include "transport/transport-provider.h"
#include "verbs/cq.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/explain.h"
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

/* Has the peer of 'qp' the right 'access' to what '*reth' names?  No bytes
 * need no region. */
bool
responder_may_access(const struct qp *qp, const struct chan_reth *reth,
                     uint32_t access)
{
    uint64_t addr = reth->va;
    struct mr_holds holds;

    if (!reth->length) {
        return qp->attr.access & access;
    }
    bool ok = responder_find(qp, reth->rkey, &addr, reth->length, access,
                             &holds) != NULL;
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
 * last: programs spin on them.  Returns 0, EAGAIN or EACCES. */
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

/* Sends an ACK, or the NAK that is due.  If there is no room it stays owed. */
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

    /* Otherwise it is dead, or not yet: see responder_replies_done(). */
    if (lane->transport && !resp->n_replies) {
        qp_flow(qp)->msn = qp_rc(qp)->flow.msn;
        if (lane_send(lane, qp_flow(qp), hdr, NULL, 0, NULL, 0)) {
            return;
        }
        resp->syndrome = 0;
        resp->again = false;
        resp->acked = chan_acked(hdr.w1);
    }
    list_remove(&resp->ack_node);
}

/* Sends the answer that 'qp' owes, if any.  The QP stays on its lane's list
 * only if there is no room. */
void
responder_send_owed(struct qp *qp)
{
    if (responder_owes(qp)) {
        responder_send_ack(qp);
    } else {
        list_remove(&qp->resp.ack_node);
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
    qp->resp.refusal = syndrome;
    failure_record(qp, syndrome == CHAN_NAK_ACCESS ? WC_REM_ACCESS_ERR
                   : syndrome == CHAN_NAK_INV_REQ ? WC_REM_INV_REQ_ERR
                   : WC_REM_OP_ERR, FAILURE_REFUSAL);
    if (!qp->resp.told) {
        device_event(qp->device,
                     syndrome == CHAN_NAK_ACCESS ? EVENT_QP_ACCESS_ERR
                     : syndrome == CHAN_NAK_INV_REQ ? EVENT_QP_REQ_ERR
                     : EVENT_QP_FATAL, qp);
    }
    qp_set_error(qp, poller);
}

/* The request with 'psn' has come for 'qp', which takes none.  If the QP has
 * refused that one, or executed it before it refused another, its NAK was lost
 * with an earlier lane, and is sent again. */
void
responder_repeat_refusal(struct qp *qp, uint32_t psn)
{
    if (qp->resp.refusal && chan_psn_diff(psn, qp->resp.psn) <= 0) {
        nak(qp, qp->resp.refusal);
    }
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
    } else if (resp->again || resp->acked != responder_ack_psn(qp)) {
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
    qp_flow(qp)->ack_psn = PACKET_NO_ACK;
    explain_refusal(qp, "the key or the memory of its READ went away before "
                    "the response was sent");
    refuse(qp, CHAN_NAK_ACCESS, poller);
}

/* The part of execute_take_recv() for a queue without a receive.  Returns true
 * if one has come meanwhile, false after an RNR NAK. */
bool
responder_await_recv(struct qp *qp)
{
    struct rwqe *rwqe = NULL;

    if (!qp->srq) {
        /* Say so first, look again after. */
        atomic_store_explicit(&qp->rq->starved, true, memory_order_seq_cst);
        atomic_thread_fence(memory_order_seq_cst);
        if (rq_peek(qp->rq, &rwqe) || pull_recv(qp)) {
            return true;
        }
    }
    qp_count(&qp->row->rnr_naks, 1);
    nak(qp, CHAN_RNR_NAK | (qp->attr.min_rnr_timer & 31));
    return false;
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
    if (error == ENOENT ? mw_invalidate(qp, peer_rkey, true) : error) {
        explain_invalidation(qp, peer_rkey);
        return false;
    }
    return true;
}

/* Places the segment 'rx' of a SEND in 'rwqe', and invalidates the key that it
 * may name.  Returns 0, EAGAIN if some bytes have not come yet, or another
 * errno after it has refused the request. */
int
responder_place_send(struct qp *qp, const struct transport_rx *rx,
                     const struct rwqe *rwqe, struct cq_poller *poller)
{
    unsigned int flags = chan_flags(rx->hdr.w0);

    if (flags & CHAN_FIRST) {
        qp->resp.offset = 0;
    }
    bool too_long = (uint64_t) qp->resp.offset + rx->length > rwqe->length;
    int error = too_long ? EMSGSIZE
                : flags & CHAN_REFERENCE ? bypass_fetch(qp, rx, rwqe)
                : cursor_scatter(qp->recv_pd, rwqe->sge, rwqe->n_sge,
                                 qp->resp.offset, qp_lane(qp)->transport, rx);

    if (!error) {
        if (chan_op(rx->hdr.w0) == CHAN_OP_SEND_INV && flags & CHAN_LAST
            && !invalidate(qp, rx)) {
            refuse(qp, CHAN_NAK_ACCESS, poller);
            return EACCES;
        }
        qp->resp.offset += rx->length;
    } else if (error == ESTALE) {
        nak(qp, CHAN_NAK_SEQUENCE);
    } else if (too_long && qp->type == QP_UC) {
        explain_refusal(qp, "its SEND is longer than the receive");
        nak(qp, CHAN_NAK_INV_REQ);      /* The receive is for the next. */
    } else if (error != EAGAIN) {
        const struct visit v = visit_of(qp_lane(qp), NULL, poller, rx);

        explain_receive(qp, rwqe, (uint64_t) qp->resp.offset + rx->length);
        execute_complete_recv(qp, &v, rwqe,
                              too_long ? WC_LOC_LEN_ERR : WC_LOC_PROT_ERR, 0);
        qp->resp.told = true;
        refuse(qp, too_long ? CHAN_NAK_INV_REQ : CHAN_NAK_OPERATIONAL, poller);
    }
    return error;
}

/* Refuses the WRITE under way, whose segment 'rx' has no access to its memory.
 * On RC, one with immediate fails the next receive, if one is posted. */
static void
refuse_write(struct qp *qp, const struct transport_rx *rx,
             struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;
    struct rwqe *rwqe = qp->srq_wqe;

    explain_access(qp, &(struct sge) { resp->va, resp->length, resp->rkey },
                   ACCESS_REMOTE_WRITE);
    if (chan_op(rx->hdr.w0) == CHAN_OP_WRITE_IMM && qp->type == QP_RC
        && (qp->srq ? resp->has_rwqe || srq_take(qp->srq, rwqe)
                    : rq_peek(&qp->own_rq, &rwqe) || pull_recv(qp))) {
        const struct visit v = visit_of(qp_lane(qp), NULL, poller, rx);

        execute_complete_recv(qp, &v, rwqe, WC_LOC_ACCESS_ERR, 0);
        resp->told = true;
    }
    refuse(qp, CHAN_NAK_ACCESS, poller);
}

/* Checks the segment 'rx' of a WRITE.  Returns false after it has refused the
 * request. */
bool
responder_check_write(struct qp *qp, const struct transport_rx *rx,
                      struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;
    unsigned int flags = chan_flags(rx->hdr.w0);

    if (flags & CHAN_FIRST) {
        struct chan_reth reth;
        memcpy(&reth, rx->ext, sizeof reth);
        resp->va = reth.va;
        resp->rkey = reth.rkey;
        resp->length = reth.length;
        resp->offset = 0;
        if (!responder_may_access(qp, &reth, ACCESS_REMOTE_WRITE)) {
            refuse_write(qp, rx, poller);
            return false;
        }
    }
    if (rx->length > resp->length - resp->offset
        || (flags & CHAN_LAST
            && rx->length != resp->length - resp->offset)) {
        explain_refusal(qp, "its WRITE has another length than announced");
        refuse(qp, CHAN_NAK_INV_REQ, poller);
        return false;
    }
    return true;
}

/* Places the checked segment 'rx' of a WRITE.  Returns as
 * responder_place_send(). */
int
responder_place_write(struct qp *qp, const struct transport_rx *rx,
                      struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;
    uint64_t va = resp->va + resp->offset;
    struct mr_holds holds;

    if (!rx->length) {
        return 0;
    }
    const struct mr *mr = responder_find(qp, resp->rkey, &va, rx->length,
                                         ACCESS_REMOTE_WRITE, &holds);
    int error = mr ? write_in_mr(qp_lane(qp)->transport, rx, mr, va) : EACCES;
    mr_holds_release(&holds);
    if (!error) {
        resp->offset += rx->length;
    } else if (error != EAGAIN) {
        refuse_write(qp, rx, poller);
    }
    return error;
}

/* Executes, or accepts for later, a READ or atomic request. */
void
responder_rd(struct qp *qp, const struct transport_rx *rx,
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
    if (resp->n_replies) {
        reply_run(qp, poller);
    }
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

/* Executes the request 'rx' on 'qp', whose lane is held.  'qp' has reached
 * RTR, and is not in ERR.
 *
 * Returns true if it is dealt with; false if the rest of its payload has to
 * come first.  Then 'rx' is to be handed in again: everything is checked
 * anew, and what was placed is not placed again. */
bool
responder_handle(struct qp *qp, const struct transport_rx *rx,
                 struct cq_poller *poller)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    struct transport_rx segment;

    if (PV_UNLIKELY(chan_flags(rx->hdr.w0) & CHAN_REFERENCE)) {
        rx = bypass_decode(qp_lane(qp), rx, &segment);
    }
    unsigned int op = chan_op(rx->hdr.w0);
    unsigned int flags = chan_flags(rx->hdr.w0);

    if (PV_UNLIKELY(state != QPS_RTS || qp->resp.refused)) {
        if (qp->resp.refused) {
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
    if (PV_UNLIKELY(qp->resp.op != (flags & CHAN_FIRST ? 0 : op) || !op
                    || op > CHAN_OP_FETCH_ADD)) {
        explain_refusal(qp, "its opcode does not follow from the last one");
        refuse(qp, CHAN_NAK_INV_REQ, poller);
        return true;
    }
    qp->resp.op = op;
    const struct visit v = visit_of(qp_lane(qp), qp_lane(qp)->ring, poller,
                                    rx);
    bool done = execute_request(qp, &v);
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
    responder_send_owed(qp);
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

/* Returns the kind of the answer that 'qp' owes on 'lane'. */
static enum transport_ack
classify_ack(const struct lane *lane, const struct qp *qp)
{
    const struct device_handler *handler = device_get_handler(lane->device);

    return qp->resp.syndrome || qp->resp.again ? TRANSPORT_ACK_URGENT
           : handler && handler->answers_sends ? TRANSPORT_ACK_EARLY
           : lane->ack_is_awaited ? TRANSPORT_ACK_URGENT
           : chan_psn_diff(responder_ack_psn(qp), qp->resp.acked) == 1
           ? TRANSPORT_ACK_ONE_IDLE : TRANSPORT_ACK_IDLE;
}

/* Sends the acknowledgements that are owed, as far as there is room, and
 * tells the peer what we have consumed.  'lane' is held. */
void
lane_flush(struct lane *lane)
{
    struct ring_end *ring = lane->ring;
    uint32_t n = 0;

    for (; !list_is_empty(&lane->ack_list); n++) {
        struct list *node = lane->ack_list.next;
        struct qp *qp = LIST_ELEMENT(node, struct qp, resp.ack_node);

        if (PV_UNLIKELY(ring_peer_sleeps(ring))) {
            ring->up.ack = classify_ack(lane, qp);
        }
        responder_send_owed(qp);
        if (ring) {
            ring->up.ack = TRANSPORT_ACK_URGENT;
        }
        if (lane->ack_list.next == node) {
            break;              /* No room. */
        }
    }
    lane->ack_is_awaited = !list_is_empty(&lane->ack_list);
    lane->ack_due_ns = 0;

    /* QPs that send in turn get one ACK for 8 messages at most. */
    lane->flush_at = lane->n_heard + (n < 16 ? 16 : n < 128 ? n : 128) * 8;
    while (lane->n_missing && list_is_empty(&lane->ack_list)
           && lane_send_no_qp(lane, lane->missing[lane->n_missing - 1].qpn,
                              lane->missing[lane->n_missing - 1].binding)) {
        lane->n_missing--;
    }
    if (lane->transport) {
        lane->transport->ops->flush(lane->transport);
    }
}
