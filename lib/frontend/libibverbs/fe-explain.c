/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Why a verb has failed: the front end's part of verbs/explain.h.
 *
 * Posting only notes that a request is wrong.  This file looks at the request
 * again. */

#include "frontend.h"

#include <inttypes.h>
#include <stdio.h>

#include "verbs/explain.h"

/* Explains 'error' by 'format', which begins with the verb.  Returns
 * 'error'. */
int
fe_explain(const struct ibv_context *context, int error, const char *format,
           ...)
{
    va_list args;

    va_start(args, format);
    explain_valist(fe_context((struct ibv_context *) context)->core, format,
                   args);
    va_end(args);
    return error;
}

/* Returns EOPNOTSUPP. */
int
fe_explain_lack(const struct ibv_context *context, const char *what)
{
    return fe_explain(context, EOPNOTSUPP, "the device does not offer %s",
                      what);
}

/* Returns why sq_commit() refuses 'wqe' of 'qp'. */
const char *
fe_explain_wqe(const struct qp *qp, const struct swqe *wqe)
{
    bool is_atomic = wqe->opcode == WR_ATOMIC_CMP_AND_SWP
                     || wqe->opcode == WR_ATOMIC_FETCH_AND_ADD;

    if (qp->type == QP_UD) {
        return wqe->opcode > WR_SEND_WITH_IMM ? "a UD QP takes only SENDs"
               : "a datagram needs an address handle of the QP's PD";
    }
    if (is_atomic || wqe->opcode == WR_RDMA_READ) {
        return wqe->flags & WR_INLINE ? "it cannot be inline"
               : qp->type != QP_RC ? "it needs an RC QP"
               : "an atomic operation needs 8 bytes for its result";
    }
    return wqe->opcode == WR_BIND_MW
           ? "it needs a type 2 window and a region of this context, and only "
             "remote access flags"
           : "the QP does not have this opcode";
}

/* Returns why posting 'wr' gave 'error', perhaps in 'buffer'. */
static const char *
blame_send(const struct fe_qp *qp, const struct ibv_send_wr *wr, int error,
           char buffer[EXPLAIN_SIZE])
{
    const struct wq *wq = &qp->core->sq.wq;
    uint32_t n_sge = wr->opcode == IBV_WR_BIND_MW ? 0 : wr->num_sge;
    uint64_t length = 0;

    for (uint32_t i = 0; n_sge <= wq->max_sge && i < n_sge; i++) {
        length += wr->sg_list[i].length;
    }
    if (atomic_load(&qp->core->state) < QPS_RTS) {
        return "the QP has not reached RTS";
    }
    if ((uint32_t) wr->opcode > 31 || !(qp->opcodes >> wr->opcode & 1)) {
        return "a QP of this type does not have this opcode";
    }
    if (error == ENOMEM) {
        snprintf(buffer, EXPLAIN_SIZE, "the send queue is full, with "
                 "max_send_wr %"PRIu32, wq->max_wr);
    } else if (wr->send_flags >= 2 * IBV_SEND_INLINE) {
        snprintf(buffer, EXPLAIN_SIZE, "send_flags %#x has an unknown flag",
                 wr->send_flags);
    } else if (n_sge > wq->max_sge) {
        snprintf(buffer, EXPLAIN_SIZE, "num_sge %d exceeds max_send_sge "
                 "%"PRIu32, wr->num_sge, wq->max_sge);
    } else if (wr->send_flags & IBV_SEND_INLINE && length > wq->max_inline) {
        snprintf(buffer, EXPLAIN_SIZE, "%"PRIu64" inline bytes exceed "
                 "max_inline_data %"PRIu32, length, wq->max_inline);
    } else if (length > qp->max_msg_size) {
        snprintf(buffer, EXPLAIN_SIZE, "%"PRIu64" bytes exceed max_msg_sz",
                 length);
    } else {
        return fe_explain_wqe(qp->core, sq_next(qp->core));
    }
    return buffer;
}

/* The lane of 'qp' is held. */
void
fe_explain_post_send(const struct fe_qp *qp, const struct ibv_send_wr *wr,
                     int error)
{
    char buffer[EXPLAIN_SIZE];

    explain(qp->device, "QP %#"PRIx32": cannot post %s (wr_id %#"PRIx64"): %s",
            qp->ibv.qp_num, explain_opcode(wr->opcode), wr->wr_id,
            blame_send(qp, wr, error, buffer));
}

static void
explain_queue(const struct device *device, const char *owner,
              const struct wq *wq, const struct ibv_recv_wr *wr, int error)
{
    explain(device, "%s: cannot post a receive (wr_id %#"PRIx64"): %s %"PRIu32,
            owner, wr->wr_id,
            error == ENOMEM ? "the queue is full; its size is"
                            : "it has too many SGEs; the queue takes",
            error == ENOMEM ? wq->max_wr : wq->max_sge);
}

void
fe_explain_post_recv(const struct qp *qp, const struct ibv_recv_wr *wr,
                     int error)
{
    char owner[16];

    snprintf(owner, sizeof owner, "QP %#"PRIx32, qp->qpn);
    if (qp->srq || atomic_load(&qp->state) == QPS_RESET) {
        explain(qp->device, "%s: cannot post a receive: the QP %s", owner,
                qp->srq ? "has an SRQ" : "is in RESET");
    } else {
        explain_queue(qp->device, owner, &qp->own_rq.wq, wr, error);
    }
}

void
fe_explain_post_srq_recv(const struct srq *srq, const struct ibv_recv_wr *wr,
                         int error)
{
    explain_queue(srq->device, "SRQ", &srq->rq.wq, wr, error);
}
