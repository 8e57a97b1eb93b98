/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "fe-tested.h"

#include "frontend.h"
#include "frontend/testing/board.h"
#include "frontend/testing/checks.h"
#include "frontend/testing/inject.h"
#include "frontend/testing/late.h"
#include "verbs/device-private.h"
#include "verbs/strict.h"

#define POISON 0xdeadbeef

/* Returns the free entries of the send queue of 'qp', whose lane is held. */
uint32_t
tested_get_room(const struct fe_qp *qp)
{
    const struct send_queue *sq = &qp->core->sq;
    uint32_t used = sq->head - (strict_has(STRICT_SLOTS) ? qp->tested.reaped
                                                         : sq->tail);

    return used < sq->wq.max_wr ? sq->wq.max_wr - used : 0;
}

/* Takes the lane of 'qp' for a call that posts to its send queue.  Returns 0,
 * or the errno with which that call is to fail. */
int
tested_begin_post(struct fe_qp *qp)
{
    inject_event(qp->core);
    qp_lock(qp->core);
    return inject_call("ibv_post_send");
}

/* Releases that lane.  The call has posted the entries from 'first' on. */
void
tested_end_post(struct fe_qp *qp, uint32_t first)
{
    struct qp *core = qp->core;
    bool is_flushed = atomic_load(&core->state) >= QPS_SQE;
    bool has_buffer = false;

    for (uint32_t i = first; i != core->sq.head && !is_flushed; i++) {
        struct swqe *wqe = sq_entry(core, i);

        if (board_get()) {
            checks_request(qp, i);
            inject_request(wqe);
        }
        has_buffer = has_buffer || wqe->n_sge;
    }
    if (has_buffer && strict_has(STRICT_BUFFERS)) {
        qp_unlock_idle(core);
        late_add(qp);
    } else {
        qp_unlock(core);
    }
}

static int
post_send(struct ibv_qp *ibv, struct ibv_send_wr *wr,
          struct ibv_send_wr **badp)
{
    FE_KEEP_ERRNO_FAST;
    struct fe_qp *qp = fe_qp(ibv);

    hazard_announce(qp);
    fe_qp_build_lock(qp);

    int error = tested_begin_post(qp);
    uint32_t first = qp->core->sq.head;
    while (wr && !error) {
        error = tested_get_room(qp) ? fe_post_one(qp, wr) : ENOMEM;
        if (error) {
            fe_explain_post_send(qp, wr, error);
        } else {
            wr = wr->next;
        }
    }
    if (error) {
        *badp = wr;
    }
    tested_end_post(qp, first);
    fe_qp_build_unlock(qp);
    return error;
}

static int
post_recv(struct ibv_qp *qp, struct ibv_recv_wr *wr, struct ibv_recv_wr **badp)
{
    FE_KEEP_ERRNO_FAST;
    int error = inject_call("ibv_post_recv");

    hazard_announce(qp);
    inject_event(fe_qp(qp)->core);
    if (error) {
        *badp = wr;
    }
    return error ? error : fe_post_recv(qp, wr, badp);
}

static int
post_srq_recv(struct ibv_srq *srq, struct ibv_recv_wr *wr,
              struct ibv_recv_wr **badp)
{
    FE_KEEP_ERRNO_FAST;
    int error = inject_call("ibv_post_srq_recv");

    if (error) {
        *badp = wr;
    }
    return error ? error : fe_post_srq_recv(srq, wr, badp);
}

/* Frees the entries that the send completion 'wc' stands for: its own, and
 * the unsignaled ones before it.  An error frees all that have completed. */
static void
reap(struct device *device, const struct ibv_wc *wc)
{
    pthread_mutex_lock(&device->mutex);
    struct qp *core = id_table_lookup(&device->qps, wc->qp_num);
    if (core) {
        struct fe_qp *qp = core->aux;
        bool is_found = false;

        qp_lock(core);
        while ((int32_t) (core->sq.tail - qp->tested.reaped) > 0
               && (!is_found || wc->status)) {
            is_found = sq_entry(core, qp->tested.reaped++)->flags & WR_SIGNALED
                       || core->sig_all;
        }
        qp_unlock_idle(core);
    }
    pthread_mutex_unlock(&device->mutex);
}

/* Spoils the members that IBTA 11.4.2.1 leaves undefined. */
static void
poison(struct ibv_wc *wc)
{
    if (wc->status) {
        /* No opcode, and the bit that tells receives apart is wrong. */
        wc->opcode = (wc->opcode ^ IBV_WC_RECV) | (IBV_WC_RECV - 1);
        wc->byte_len = wc->imm_data = wc->src_qp = POISON;
    } else if (wc->opcode == IBV_WC_SEND || wc->opcode == IBV_WC_RDMA_WRITE) {
        wc->byte_len = POISON;
    }
}

/* Returns 0, or the errno with which a poll is to fail. */
int
tested_begin_poll(void)
{
    late_begin_all();
    return inject_named_call("ibv_poll_cq");
}

/* The program is about to get 'wc' from 'cq'. */
void
tested_take_completion(struct ibv_cq *cq, struct ibv_wc *wc)
{
    if (strict_has(STRICT_SLOTS) && !(wc->opcode & IBV_WC_RECV)) {
        reap(fe_cq(cq)->core->device, wc);
    }
    if (strict_has(STRICT_FIELDS)) {
        poison(wc);
    }
}

static int
poll_cq(struct ibv_cq *cq, int max, struct ibv_wc *wcs)
{
    FE_KEEP_ERRNO_FAST;
    int error = tested_begin_poll();
    int n = error ? -error : fe_cq_poll(cq, max, wcs);

    for (int i = 0; i < n; i++) {
        tested_take_completion(cq, &wcs[i]);
    }
    return n;
}

static int
arm_cq(struct ibv_cq *cq, int solicited_only)
{
    FE_KEEP_ERRNO_FAST;
    int error = inject_named_call("ibv_req_notify_cq");

    error = error ? error : fe_cq_arm(cq, solicited_only);
    late_begin_all();
    return error;
}

const struct ibv_context_ops tested_ops = {
    .poll_cq = poll_cq,
    .req_notify_cq = arm_cq,
    .post_send = post_send,
    .post_recv = post_recv,
    .post_srq_recv = post_srq_recv,
};

/* ibv_modify_qp() has succeeded, and still holds the 'attr_lock' of 'qp'. */
void
tested_note_modified(struct fe_qp *qp)
{
    if (board_get()) {
        qp_lock(qp->core);
        if (atomic_load(&qp->core->state) == QPS_RESET) {
            qp->tested.reaped = 0;
        }
        qp_unlock_idle(qp->core);
        checks_publish_qp(qp);
    }
}

/* The core's part of 'qp' is about to be destroyed. */
void
tested_forget_qp(struct fe_qp *qp)
{
    late_begin_all();
    checks_withdraw_qp(qp);
}
