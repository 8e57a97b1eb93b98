/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Memory windows.
 *
 * Type 1 windows are bound by ibv_bind_mw(), which chooses the new key; type 2
 * windows by a work request (ibv_post_send(), ibv_wr_bind_mw()), whose new key
 * the program chooses with ibv_inc_rkey().  What can be told wrong at once is
 * refused here; the rest is the core's, when the request's turn comes, and
 * then completes with IBV_WC_MW_BIND_ERR. */

#include "frontend.h"
#include "frontend/testing/inject.h"

#include <stdlib.h>

_Static_assert((int) MW_TYPE_1 == IBV_MW_TYPE_1
               && (int) MW_TYPE_2 == IBV_MW_TYPE_2, "types are the same");

/* Of these IBV_ACCESS_LOCAL_WRITE says nothing: a window has remote rights
 * only.  Programs give it as they do for regions. */
#define MW_ACCESS (IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_READ \
                   | IBV_ACCESS_REMOTE_ATOMIC | IBV_ACCESS_ZERO_BASED \
                   | IBV_ACCESS_LOCAL_WRITE)

/* ibv_alloc_mw(). */
struct ibv_mw *
fe_mw_alloc(struct ibv_pd *pd, enum ibv_mw_type type)
{
    FE_VERB;
    struct fe_mw *mw;
    int error;

    error = fe_pd_adopt(pd);
    error = error ? error : inject_call("ibv_alloc_mw");
    if (error) {
        return fe_null(error);
    }
    mw = calloc(1, sizeof *mw);
    if (!mw) {
        return fe_null(ENOMEM);
    }
    error = mw_alloc(fe_pd(pd)->core, (enum mw_type) type, mw, &mw->core);
    if (error == EINVAL) {
        fe_explain(pd->context, error, "ibv_alloc_mw: the type is 1 or 2");
    }
    if (error) {
        free(mw);
        return fe_null(error);
    }
    mw->ibv.context = pd->context;
    mw->ibv.pd = pd;
    mw->ibv.rkey = mw_key(mw->core);
    mw->key_index = mw->ibv.rkey >> 8;
    mw->ibv.handle = fe_context_new_handle();
    mw->ibv.type = type;
    fe_pd_ref(fe_pd(pd));
    fe_context_add(pd->context, FE_MW, &mw->context_node);
    return &mw->ibv;
}

/* ibv_dealloc_mw(). */
int
fe_mw_dealloc(struct ibv_mw *ibv)
{
    FE_VERB;
    struct fe_mw *mw = fe_mw(ibv);
    int error;

    if (!device_usable(mw->core->pd->device)) {
        return 0;               /* It is the parent process's. */
    }
    error = mw_dealloc(mw->core);
    if (error) {
        return fe_error(error);
    }
    fe_context_remove(ibv->context, FE_MW, &mw->context_node);
    fe_pd_unref(fe_pd(ibv->pd));
    free(mw);
    return 0;
}

/* Fills 'wqe', whose flags and wr_id are the caller's, with the binding of
 * 'ibv', a window of 'type', under 'rkey'.  As in the kernel only that key's
 * low byte counts.  Returns 0 or an errno value. */
int
fe_mw_fill_bind(const struct fe_qp *qp, struct swqe *wqe,
                const struct ibv_mw *ibv, enum ibv_mw_type type,
                uint32_t rkey, const struct ibv_mw_bind_info *info)
{
    if (!ibv || ibv->context != qp->ibv.context || ibv->type != type
        || info->mw_access_flags & ~(unsigned int) MW_ACCESS
        || (info->mw_access_flags & IBV_ACCESS_ZERO_BASED
            && type == IBV_MW_TYPE_1)
        || (info->length && !info->mr)) {
        return EINVAL;
    }
    wqe->opcode = WR_BIND_MW;
    wqe->n_sge = 0;
    wqe->length = 0;
    wqe->rkey = fe_mw((struct ibv_mw *) ibv)->key_index << 8 | (uint8_t) rkey;
    wqe->remote_addr = info->addr;
    wqe->mw_length = info->length;
    wqe->mw_lkey = info->mr ? info->mr->lkey : 0;
    wqe->mw_access = info->mw_access_flags
                     & ~(unsigned int) IBV_ACCESS_LOCAL_WRITE;
    return 0;
}

/* Posts the binding of 'mw', a type 1 window, under 'rkey'.  The lane is held.
 * Returns 0 or an errno value. */
static int
post_bind(struct fe_qp *qp, const struct ibv_mw *mw, uint32_t rkey,
          const struct ibv_mw_bind *bind)
{
    struct swqe *wqe;
    int error;

    if (atomic_load_explicit(&qp->core->state, memory_order_relaxed)
        < QPS_RTS) {
        return EINVAL;
    }
    wqe = sq_next(qp->core);
    if (!wqe || !tested_get_room(qp)) {
        return ENOMEM;
    }
    wqe->wr_id = bind->wr_id;
    wqe->flags = bind->send_flags;
    wqe->imm = 0;
    error = fe_mw_fill_bind(qp, wqe, mw, IBV_MW_TYPE_1, rkey,
                            &bind->bind_info);
    return error ? error : sq_commit(qp->core);
}

/* ibv_bind_mw(), which has checked that 'mw' is of type 1.  Its new key is
 * valid when the request has completed; the old one is stale then. */
int
fe_mw_bind(struct ibv_qp *ibv, struct ibv_mw *mw, struct ibv_mw_bind *bind)
    PV_NO_ANALYSIS
{
    FE_VERB;
    struct fe_qp *qp = fe_qp(ibv);
    uint32_t rkey = ibv_inc_rkey(mw->rkey);
    int error;

    hazard_announce(ibv);
    if (!device_usable(qp->device)) {
        return fe_error(EIO);
    }
    if (bind->send_flags & ~(unsigned int) (IBV_SEND_FENCE
                                            | IBV_SEND_SIGNALED)
        || !(qp->opcodes >> IBV_WR_BIND_MW & 1)) {
        return fe_error(fe_explain(ibv->context, EINVAL, "ibv_bind_mw: it "
                                   "needs an RC or UC QP, and no send_flags "
                                   "but FENCE and SIGNALED"));
    }
    fe_qp_build_lock(qp);
    error = tested_begin_post(qp);

    uint32_t first = qp->core->sq.head;
    error = error ? error : post_bind(qp, mw, rkey, bind);
    tested_end_post(qp, first);
    fe_qp_build_unlock(qp);
    if (!error) {
        mw->rkey = rkey;
    } else {
        fe_explain(ibv->context, error, "ibv_bind_mw: %s",
                   error == ENOMEM ? "the send queue is full"
                   : "it needs a QP in RTS, a window and a region of this "
                     "context, and only remote access flags");
    }
    return fe_error(error);
}
