/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Posting. */

#include "support/fake-ibverbs/fake.h"

#include <errno.h>
#include <string.h>

static int
enter(struct fake_qp *qp, const struct ibv_send_wr *wr)
{
    struct fake_wr *w = &qp->sq[qp->sq_head % qp->cap.max_send_wr];

    if (qp->ibv.state < IBV_QPS_RTS
        || (wr->opcode == IBV_WR_SEND_WITH_INV && fake_limits.no_send_inv)) {
        return EINVAL;
    }
    if (qp->sq_head - qp->sq_tail == qp->cap.max_send_wr) {
        return ENOMEM;
    }
    if (wr->num_sge > (int) qp->cap.max_send_sge
        || (wr->opcode == IBV_WR_RDMA_READ && fake_limits.max_sge_rd
            && wr->num_sge > (int) fake_limits.max_sge_rd)) {
        return EINVAL;
    }
    w->wr = *wr;
    w->length = 0;
    if (wr->opcode == IBV_WR_BIND_MW) {
        w->mw_key = wr->bind_mw.mw->rkey;
        w->mr_key = wr->bind_mw.bind_info.mr->lkey;
    }
    for (int i = 0; i < wr->num_sge; i++) {
        w->sge[i] = wr->sg_list[i];
        if (wr->send_flags & IBV_SEND_INLINE) {
            if (w->length + w->sge[i].length > qp->cap.max_inline_data) {
                return EINVAL;
            }
            memcpy(w->inlined + w->length,
                   (const void *) (uintptr_t) w->sge[i].addr,
                   w->sge[i].length);
        }
        w->length += w->sge[i].length;
    }
    qp->sq_head++;
    return 0;
}

int
fake_post_send(struct ibv_qp *ibv, struct ibv_send_wr *wr,
               struct ibv_send_wr **bad)
{
    struct fake_qp *qp = (struct fake_qp *) ibv;
    int error = 0;

    pthread_mutex_lock(&fake_mutex);
    for (; wr && !error; wr = wr->next) {
        error = fake_is_broken(FAKE_BREAK_POST_SEND) ? ENOMEM : enter(qp, wr);
        if (error) {
            *bad = wr;
            break;
        }
    }
    if (ibv->state == IBV_QPS_ERR) {
        fake_flush(qp);
    } else if (!qp->waits_ns || fake_wire == FAKE_WIRE_ONE_WAY) {
        fake_run(qp);
    }
    pthread_mutex_unlock(&fake_mutex);
    return error;
}

/* Adds the list 'wr' to 'rq'. */
static int
add_recvs(struct fake_rq *rq, struct ibv_recv_wr *wr,
          struct ibv_recv_wr **bad)
{
    for (; wr; wr = wr->next) {
        if (rq->head - rq->tail == rq->size
            || wr->num_sge > (int) rq->max_sge) {
            *bad = wr;
            return ENOMEM;
        }
        struct fake_recv *recv = &rq->entries[rq->head % rq->size];
        recv->wr_id = wr->wr_id;
        recv->n_sge = wr->num_sge;
        memcpy(recv->sge, wr->sg_list, wr->num_sge * sizeof *recv->sge);
        rq->head++;
    }
    return 0;
}

int
fake_post_recv(struct ibv_qp *ibv, struct ibv_recv_wr *wr,
               struct ibv_recv_wr **bad)
{
    struct fake_qp *qp = (struct fake_qp *) ibv;

    pthread_mutex_lock(&fake_mutex);
    int error = add_recvs(&qp->own_rq, wr, bad);
    if (ibv->state == IBV_QPS_ERR) {
        fake_flush(qp);
    }
    pthread_mutex_unlock(&fake_mutex);
    return error;
}

int
fake_post_srq_recv(struct ibv_srq *ibv, struct ibv_recv_wr *wr,
                   struct ibv_recv_wr **bad)
{
    pthread_mutex_lock(&fake_mutex);
    int error = add_recvs(&((struct fake_srq *) ibv)->rq, wr, bad);
    pthread_mutex_unlock(&fake_mutex);
    return error;
}
