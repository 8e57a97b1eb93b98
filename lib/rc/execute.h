/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RC_EXECUTE_H
#define RC_EXECUTE_H 1

/* The responder's steps for each request.
 * =======================================
 *
 * These functions execute the expected request, complete its receive and
 * decide when it is acknowledged.  They are inline.  The receive loop
 * compiles them with 'whole' set in the visit: the message is one short
 * segment, and the responder has nothing unusual.  responder_handle() compiles
 * them for all else.
 * What a message rarely needs is in responder.c.
 *
 * Thread-safety and trust: see responder.h. */

#include <errno.h>

#include "rc/marks.h"
#include "rc/rc.h"
#include "rc/responder.h"
#include "verbs/cq.h"
#include "verbs/mr-private.h"
#include "verbs/pull.h"
#include "verbs/qp-private.h"
#include "verbs/srq.h"

bool responder_may_access(const struct qp *, const struct chan_reth *,
                          uint32_t access);
bool responder_await_recv(struct qp *);
int responder_place_send(struct qp *, const struct transport_rx *,
                         const struct rwqe *, struct cq_poller *);
bool responder_check_write(struct qp *, const struct transport_rx *,
                           struct cq_poller *);
int responder_place_write(struct qp *, const struct transport_rx *,
                          struct cq_poller *);
void responder_rd(struct qp *, const struct transport_rx *,
                  struct cq_poller *);

/* Requests executed before an acknowledgement is sent at once, if the last one
 * asks for it, and if none does; large ones count for more where they take
 * room of ours until then. */
#define ACK_EVERY 16
#define ACK_EVERY_UNASKED 128
#define ACK_EVERY_LARGE 4
#define ACK_LARGE 4096
static_assert(ACK_LARGE <= TRANSPORT_WHOLE, "a whole message is all there");

/* The same of large ones over a stream, if none asks: 4 MiB.  Each wakes a
 * sender who sleeps. */
#define ACK_EVERY_STREAM 64

/* As mr_find_remote(), but the QP must grant 'access', too.  Initializes
 * 'holds'. */
static inline const struct mr *
responder_find(const struct qp *qp, uint32_t rkey, uint64_t *addrp,
               uint32_t length, uint32_t access, struct mr_holds *holds)
{
    mr_holds_init(holds);
    return qp->attr.access & access
           ? mr_find_remote(qp, rkey, addrp, length, access, holds) : NULL;
}

/* Is the message of 'v', with 'psn', the request that 'qp' expects, and is it
 * 'whole'?  That is set already for a message in slots. */
static PV_INLINE bool
execute_is_whole(const struct qp *qp, const struct visit *v, uint32_t psn)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);

    return PV_LIKELY((v->flags & (CHAN_FIRST | CHAN_LAST | CHAN_REFERENCE))
                     == (CHAN_FIRST | CHAN_LAST))
           && PV_LIKELY(v->whole || v->length < ACK_LARGE)
           && PV_LIKELY(!qp->resp.unusual)
           && PV_LIKELY(psn == qp->resp.psn)
           && (PV_LIKELY(state == QPS_RTS)
               || (state == QPS_RTR && qp->resp.established));
}

/* Returns true if the request 'psn', the segment of 'v', is to be acknowledged
 * at once.  A requester that asks with every message gets every 16th.  One
 * that asks rarely waits for that very message.  In a ping-pong the reply
 * carries the acknowledgement. */
static PV_INLINE bool
execute_must_answer(struct responder *resp, const struct visit *v,
                    uint32_t psn)
{
    uint32_t n = (psn - resp->acked) & CHAN_PSN_MASK;

    if (n <= 1) {
        return false;
    } else if (!v->whole && v->length >= ACK_LARGE) {
        return n >= (v->lane->stream.fd < 0 ? ACK_EVERY_LARGE
                     : v->flags & CHAN_ACK_REQ ? ACK_EVERY : ACK_EVERY_STREAM);
    } else if (v->flags & CHAN_ACK_REQ
               && ((psn - resp->asked) & CHAN_PSN_MASK) >= ACK_EVERY) {
        resp->asked = psn;
        return true;
    }
    return n >= ACK_EVERY_UNASKED;
}

/* Stores the receive for the message of 'v' in '*rwqep'.  Returns false after
 * an RNR NAK. */
static PV_INLINE bool
execute_take_recv(struct qp *qp, const struct visit *v, struct rwqe **rwqep)
{
    if (PV_UNLIKELY(qp->srq)) {
        *rwqep = qp->srq_wqe;
        if ((v->whole || !qp->resp.has_rwqe) && !srq_take(qp->srq, *rwqep)) {
            return responder_await_recv(qp);
        }
        qp->resp.has_rwqe = true;
    } else if (!rq_peek(&qp->own_rq, rwqep) && !pull_recv(qp)
               && !responder_await_recv(qp)) {
        return false;
    } else if (!v->whole) {
        qp->resp.has_rwqe = true;
    }
    return true;
}

/* Completes 'rwqe', the receive of the message that ends with that of 'v'. */
static PV_INLINE void
execute_complete_recv(struct qp *qp, const struct visit *v,
                      const struct rwqe *rwqe, enum wc_status status,
                      uint32_t byte_len)
{
    bool has_imm = v->op != CHAN_OP_SEND && !status;
    bool write = v->op == CHAN_OP_WRITE_IMM;
    uint64_t wr_id = rwqe->wr_id;
    uint32_t imm = 0;

    if (has_imm) {
        memcpy(&imm, v->rx->ext + (write && v->flags & CHAN_FIRST
                                   ? sizeof(struct chan_reth) : 0),
               sizeof imm);
    }
    if (PV_LIKELY(!qp->srq)) {
        rq_pop(&qp->own_rq);
    }
    qp->resp.has_rwqe = false;
    cq_complete(qp->recv_cq, v->poller, (struct wc) {
        .wr_id = wr_id,
        .status = status,
        .opcode = write ? WC_RECV_RDMA_WITH_IMM : WC_RECV,
        .byte_len = byte_len,
        .imm = imm,
        .qp_num = qp->qpn,
        .src_qp = qp->peer_qpn,
        .wc_flags = !has_imm ? 0
                    : v->op == CHAN_OP_SEND_INV ? WC_WITH_INV : WC_WITH_IMM,
    }, v->flags & CHAN_SOLICITED || status);
}

/* The segment of 'v' is placed.  If it ends a message, that message has
 * 'byte_len' bytes and, unless it is a plain WRITE, completes 'rwqe'.  With
 * 'in_turn' it ends a WRITE that the application is about to answer: see
 * volley.h. */
static PV_INLINE void
execute_finish(struct qp *qp, const struct visit *v, const struct rwqe *rwqe,
               uint32_t byte_len, bool in_turn)
{
    struct responder *resp = &qp->resp;
    bool reliable = qp->type == QP_RC;
    uint32_t psn = v->whole ? resp->psn
                            : (resp->psn + chan_n_segments(v->length) - 1)
                              & CHAN_PSN_MASK;

    resp->psn = (psn + 1) & CHAN_PSN_MASK;
    if (!v->whole) {
        qp_flow(qp)->ack_psn = psn;
    }
    qp_count(&qp->row->rx_bytes, v->length);
    if (v->whole || v->flags & CHAN_LAST) {
        qp_count(&qp->row->rx_messages, 1);
        if (!v->whole) {
            resp->op = 0;
            qp_rc(qp)->flow.msn++;
        }
        if (PV_LIKELY(reliable)) {
            marks_store(v->lane, v->ring, qp, psn);     /* Before the WC. */
        }
        if (v->op != CHAN_OP_WRITE) {
            execute_complete_recv(qp, v, rwqe, WC_SUCCESS, byte_len);
        }
    }
    if (PV_LIKELY(reliable)) {
        responder_enlist(qp, v->lane);
        if (!v->whole && in_turn && byte_len >= ACK_LARGE) {
            v->lane->volley.answered = false;
        } else if (PV_UNLIKELY(execute_must_answer(resp, v, psn))) {
            responder_send_ack(qp);
        }
    }
}

static PV_INLINE bool
execute_send(struct qp *qp, const struct visit *v)
{
    struct rwqe *rwqe = NULL;
    uint8_t *to = NULL;

    if (PV_UNLIKELY(!execute_take_recv(qp, v, &rwqe))) {
        return true;
    } else if (v->whole && v->op != CHAN_OP_SEND_INV && PV_LIKELY(rwqe->n_sge)
               && PV_LIKELY(v->length - 1 < rwqe->sge->length)
               && mr_span(v->lane, qp->recv_pd, rwqe->sge, v->length,
                          ACCESS_LOCAL_WRITE, &to)) {
        visit_copy(v, to);
    } else {
        int error = responder_place_send(qp, v->rx, rwqe, v->poller);
        if (error) {
            return error != EAGAIN;
        }
    }
    execute_finish(qp, v, rwqe, v->whole ? v->length : qp->resp.offset, false);
    return true;
}

/* Returns whether the WRITE of 'v', a whole one, is allowed and goes from one
 * slot to one piece of memory, whose location it stores in '*top'. */
static PV_INLINE bool
execute_find_write(const struct qp *qp, const struct visit *v, uint8_t **top)
{
    struct chan_reth peer_reth;

    memcpy(&peer_reth, v->rx->ext, sizeof peer_reth);
    const struct sge range = { peer_reth.va, v->length, peer_reth.rkey };
    return PV_LIKELY(peer_reth.length == v->length)
           && PV_LIKELY(v->length - 1 < v->n_direct)
           && PV_LIKELY(qp->attr.access & ACCESS_REMOTE_WRITE)
           && mr_span(v->lane, qp->pd, &range, v->length, ACCESS_REMOTE_WRITE,
                      top);
}

static PV_INLINE bool
execute_write(struct qp *qp, const struct visit *v)
{
    unsigned int flags = v->whole ? CHAN_FIRST | CHAN_LAST : v->flags;
    bool imm = v->op == CHAN_OP_WRITE_IMM;
    struct rwqe *rwqe = NULL;
    uint8_t *to = NULL;
    bool found = v->whole && execute_find_write(qp, v, &to);

    if (!found && !responder_check_write(qp, v->rx, v->poller)) {
        return true;
    } else if (flags & CHAN_FIRST && (v->whole || !v->rx->taken)) {
        volley_begins(&v->lane->volley, qp->sq.head == qp->sq.tail);
    }
    if (imm && flags & CHAN_LAST && !execute_take_recv(qp, v, &rwqe)) {
        return true;
    } else if (PV_LIKELY(found)) {
        size_t body = v->length - copy_tail_size(to, v->length);

        if (body) {
            copy_small(to, v->payload, body);
        }
        copy_tail(to + body, v->payload + body, v->length - body);
    } else {
        int error = responder_place_write(qp, v->rx, v->poller);
        if (error) {
            return error != EAGAIN;
        }
    }
    execute_finish(qp, v, rwqe, v->whole ? v->length : qp->resp.length,
                   !imm && volley_came(&v->lane->volley, flags & CHAN_LAST));
    return true;
}

/* Executes the message of 'v', the request that 'qp' expects.  Its op is one
 * of a connected QP.  Returns as responder_handle(). */
static PV_INLINE bool
execute_request(struct qp *qp, const struct visit *v)
{
    if (v->op <= CHAN_OP_SEND_INV) {
        return execute_send(qp, v);
    } else if (v->op <= CHAN_OP_WRITE_IMM) {
        return execute_write(qp, v);
    } else if (qp->type == QP_RC) {
        responder_rd(qp, v->rx, v->poller);
    }
    return true;
}

#endif /* lib/rc/execute.h */
