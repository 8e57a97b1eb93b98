/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Building work requests call by call: ibv_wr_start(), ibv_wr_send(),
 * ibv_wr_set_sge(), ..., ibv_wr_complete().
 *
 * Requests are built in place, in the send queue's free entries, of which
 * nobody else takes notice while 'build_lock' is held.  The lane is held only
 * for moments at both ends: what the program does in between (build on
 * another QP, poll) must not wait for us.  After an error the rest of what is
 * built is passed over, and wr_complete posts nothing and returns it. */

#include "frontend.h"
#include "frontend/testing/board.h"

#include <string.h>

static struct fe_qp *
fe_qp_from_ex(struct ibv_qp_ex *ex)
{
    return FE_CONTAINER(ex, struct fe_qp, ex);
}

static PV_NOINLINE int
refuse(const struct fe_qp *qp, int error, const char *cause)
{
    return fe_explain(qp->ibv.context, error, "QP %#x: ibv_wr_complete: %s",
                      qp->ibv.qp_num, cause);
}

/* Keeps the first 'error' that is not 0. */
static inline void
fail(struct fe_qp *qp, int error, const char *cause)
{
    if (PV_UNLIKELY(error) && !qp->build_error) {
        qp->build_error = refuse(qp, error, cause);
    }
}

static void
wr_start(struct ibv_qp_ex *ex) PV_NO_ANALYSIS
{
    FE_KEEP_ERRNO_FAST;
    struct fe_qp *qp = fe_qp_from_ex(ex);

    if (!hazard_try_announce(qp)) {
        hazard_announce(qp);
    }
    const struct send_queue *r = &qp->core->sq;
    qp->build_error = 0;
    if (!device_usable(qp->device)) {
        /* The lock may have been somebody's when the process forked. */
        qp->build_error = EIO;
        return;
    }
    spin_lock(&qp->build_lock);
    qp->n_built = 0;
    qp->build_wqe = NULL;
    qp_lock(qp->core);
    qp->build_base = r->head;
    qp->build_room = r->wq.max_wr - (r->head - r->tail);
    qp_unlock_idle(qp->core);
}

/* Posts what was built, or none of it.  Returns 0 or an errno value. */
static PV_INLINE int
commit(struct fe_qp *qp)
{
    struct qp *core = qp->core;
    uint8_t state = atomic_load_explicit(&core->state, memory_order_relaxed);

    if (PV_UNLIKELY(state < QPS_RTS || core->sq.head != qp->build_base)) {
        return refuse(qp, EINVAL, "the QP has not reached RTS, or was reset");
    } else if (PV_LIKELY(qp->n_built == 1 && state == QPS_RTS
                         && qp->build_wqe->opcode <= WR_SEND_WITH_IMM
                         && core->type != QP_UD)) {
        core->sq.head++;        /* The setters have checked all of it. */
        return 0;
    }
    const struct swqe *bad = NULL;
    int error = sq_check(core, qp->n_built, &bad);
    if (error) {
        return refuse(qp, error, fe_explain_wqe(core, bad));
    }
    for (uint32_t i = 0; i < qp->n_built && !error; i++) {
        error = sq_commit(core);
    }
    return error;
}

static int
wr_complete(struct ibv_qp_ex *ex) PV_NO_ANALYSIS
{
    FE_KEEP_ERRNO_FAST;
    struct fe_qp *qp = fe_qp_from_ex(ex);
    int error;

    if (!hazard_try_announce(qp)) {
        hazard_announce(qp);
    }
    if (!device_usable(qp->device)) {
        return EIO;
    }
    error = qp->build_error;
    if (!error) {
        qp_lock(qp->core);
        error = commit(qp);
        qp_unlock(qp->core);
    }
    spin_unlock(&qp->build_lock);
    return error;
}

/* The same two under --strict and --fail. */

static void
wr_start_tested(struct ibv_qp_ex *ex)
{
    struct fe_qp *qp = fe_qp_from_ex(ex);

    wr_start(ex);
    if (!qp->build_error) {
        qp_lock(qp->core);
        qp->build_room = tested_get_room(qp);
        qp_unlock_idle(qp->core);
    }
}

static int
wr_complete_tested(struct ibv_qp_ex *ex) PV_NO_ANALYSIS
{
    FE_KEEP_ERRNO_FAST;
    struct fe_qp *qp = fe_qp_from_ex(ex);

    hazard_announce(qp);
    if (!device_usable(qp->device) || qp->build_error) {
        return wr_complete(ex);
    }

    int error = tested_begin_post(qp);
    uint32_t first = qp->core->sq.head;
    error = error ? error : commit(qp);
    tested_end_post(qp, first);
    spin_unlock(&qp->build_lock);
    return error;
}

static void
wr_abort(struct ibv_qp_ex *ex) PV_NO_ANALYSIS
{
    struct fe_qp *qp = fe_qp_from_ex(ex);

    if (device_usable(qp->device)) {
        spin_unlock(&qp->build_lock);
    }
}

/* Begins a request with 'imm', which may also be a key to invalidate, and a
 * remote key and address.  Returns its entry, or NULL after an error. */
static PV_INLINE struct swqe *
begin(struct ibv_qp_ex *ex, enum ibv_wr_opcode opcode, uint32_t imm,
      uint32_t rkey, uint64_t remote_addr)
{
    struct fe_qp *qp = fe_qp_from_ex(ex);
    struct swqe *wqe;

    if (qp->build_error || qp->n_built >= qp->build_room
        || ex->wr_flags & ~(IBV_SEND_FENCE | IBV_SEND_SIGNALED
                            | IBV_SEND_SOLICITED | IBV_SEND_INLINE)) {
        bool is_full = qp->n_built >= qp->build_room;

        fail(qp, is_full ? ENOMEM : EINVAL,
             is_full ? "the send queue is full"
                     : "wr_flags has an unknown flag");
        return NULL;
    }
    wqe = sq_entry(qp->core, qp->build_base + qp->n_built++);
    wqe->wr_id = ex->wr_id;
    wqe->opcode = opcode;
    /* Inline or not, the setters say. */
    wqe->flags = ex->wr_flags & ~IBV_SEND_INLINE;
    wqe->n_sge = 0;
    wqe->imm = imm;
    wqe->length = 0;
    wqe->rkey = rkey;
    wqe->remote_addr = remote_addr;
    if (PV_UNLIKELY(qp->ibv.qp_type == IBV_QPT_UD)) {
        wqe->to.qpn = UINT32_MAX;       /* Nowhere, until we are told. */
    }
    qp->build_wqe = wqe;
    return wqe;
}

static void
wr_send(struct ibv_qp_ex *ex)
{
    begin(ex, IBV_WR_SEND, 0, 0, 0);
}

static void
wr_send_imm(struct ibv_qp_ex *ex, __be32 imm)
{
    begin(ex, IBV_WR_SEND_WITH_IMM, imm, 0, 0);
}

static void
wr_send_inv(struct ibv_qp_ex *ex, uint32_t rkey)
{
    begin(ex, IBV_WR_SEND_WITH_INV, rkey, 0, 0);
}

static void
wr_rdma_write(struct ibv_qp_ex *ex, uint32_t rkey, uint64_t remote_addr)
{
    begin(ex, IBV_WR_RDMA_WRITE, 0, rkey, remote_addr);
}

static void
wr_rdma_write_imm(struct ibv_qp_ex *ex, uint32_t rkey, uint64_t remote_addr,
                  __be32 imm)
{
    begin(ex, IBV_WR_RDMA_WRITE_WITH_IMM, imm, rkey, remote_addr);
}

static void
wr_rdma_read(struct ibv_qp_ex *ex, uint32_t rkey, uint64_t remote_addr)
{
    begin(ex, IBV_WR_RDMA_READ, 0, rkey, remote_addr);
}

static void
wr_atomic_cmp_swp(struct ibv_qp_ex *ex, uint32_t rkey, uint64_t remote_addr,
                  uint64_t compare, uint64_t swap)
{
    struct swqe *wqe = begin(ex, IBV_WR_ATOMIC_CMP_AND_SWP, 0, rkey,
                             remote_addr);

    if (wqe) {
        wqe->compare_add = compare;
        wqe->swap = swap;
    }
}

static void
wr_atomic_fetch_add(struct ibv_qp_ex *ex, uint32_t rkey, uint64_t remote_addr,
                    uint64_t add)
{
    struct swqe *wqe = begin(ex, IBV_WR_ATOMIC_FETCH_AND_ADD, 0, rkey,
                             remote_addr);

    if (wqe) {
        wqe->compare_add = add;
    }
}

static void
wr_local_inv(struct ibv_qp_ex *ex, uint32_t rkey)
{
    begin(ex, IBV_WR_LOCAL_INV, rkey, 0, 0);
}

static void
wr_bind_mw(struct ibv_qp_ex *ex, struct ibv_mw *mw, uint32_t rkey,
           const struct ibv_mw_bind_info *info)
{
    struct fe_qp *qp = fe_qp_from_ex(ex);
    struct swqe *wqe = begin(ex, IBV_WR_BIND_MW, 0, 0, 0);

    if (wqe) {
        fail(qp, fe_mw_fill_bind(qp, wqe, mw, IBV_MW_TYPE_2, rkey, info),
             "a bind has a wrong window, region or access flag");
    }
}

/* Returns the entry that a setter is to fill in, or NULL after an error. */
static struct swqe *
current(struct fe_qp *qp)
{
    if (!qp->build_error && !qp->build_wqe) {
        fail(qp, EINVAL, "data or an address precedes its request");
    }
    return qp->build_error ? NULL : qp->build_wqe;
}

static inline void
wr_set_sge_list(struct ibv_qp_ex *ex, size_t n, const struct ibv_sge *sges)
{
    struct fe_qp *qp = fe_qp_from_ex(ex);
    struct swqe *wqe = current(qp);
    uint64_t length = 0;

    if (!wqe) {
        return;
    }
    if (n > qp->core->sq.wq.max_sge) {
        fail(qp, EINVAL, "the SGEs exceed max_send_sge");
        return;
    }
    for (size_t i = 0; i < n; i++) {
        wqe->sge[i] = (struct sge) { sges[i].addr, sges[i].length,
                                     sges[i].lkey };
        length += sges[i].length;
    }
    if (length > qp->max_msg_size) {
        fail(qp, EINVAL, "a message exceeds max_msg_sz");
        return;
    }
    wqe->flags &= ~IBV_SEND_INLINE;
    wqe->n_sge = n;
    wqe->length = length;
}

static PV_FLATTEN void
wr_set_sge(struct ibv_qp_ex *ex, uint32_t lkey, uint64_t addr,
           uint32_t length)
{
    struct ibv_sge sge = { addr, length, lkey };

    wr_set_sge_list(ex, 1, &sge);
}

static void
wr_set_inline_data_list(struct ibv_qp_ex *ex, size_t n,
                        const struct ibv_data_buf *bufs)
{
    struct fe_qp *qp = fe_qp_from_ex(ex);
    struct swqe *wqe = current(qp);
    uint32_t max_inline = qp->core->sq.wq.max_inline;
    uint32_t length = 0;

    if (!wqe) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        if (bufs[i].length > max_inline - length) {
            fail(qp, EINVAL, "inline data exceeds max_inline_data");
            return;
        }
        copy_small(wqe->data + length, bufs[i].addr, bufs[i].length);
        length += bufs[i].length;
    }
    wqe->flags |= IBV_SEND_INLINE;
    wqe->n_sge = 0;
    wqe->length = length;
}

static PV_FLATTEN void
wr_set_inline_data(struct ibv_qp_ex *ex, void *addr, size_t length)
{
    struct ibv_data_buf buf = { addr, length };

    wr_set_inline_data_list(ex, 1, &buf);
}

static void
wr_set_ud_addr(struct ibv_qp_ex *ex, struct ibv_ah *ah, uint32_t remote_qpn,
               uint32_t remote_qkey)
{
    struct fe_qp *qp = fe_qp_from_ex(ex);
    struct swqe *wqe = current(qp);

    if (wqe) {
        fail(qp, qp->ibv.qp_type == IBV_QPT_UD
                 ? fe_ah_fill(qp, ah, remote_qpn, remote_qkey, &wqe->to)
                 : EINVAL,
             "an address needs a UD QP, and a handle of that QP's PD");
    }
}

/* Makes 'qp', new, one for the ibv_wr_*() calls.  Those that we do not offer
 * stay NULL: creation refused them (FE_QP_SEND_OPS). */
void
fe_qp_ex_init(struct fe_qp *qp)
{
    struct ibv_qp_ex *ex = &qp->ex;

    qp->has_builder = true;
    qp->core->no_express = true;
    ex->wr_start = board_get() ? wr_start_tested : wr_start;
    ex->wr_complete = board_get() ? wr_complete_tested : wr_complete;
    ex->wr_abort = wr_abort;
    ex->wr_send = wr_send;
    ex->wr_send_imm = wr_send_imm;
    ex->wr_send_inv = wr_send_inv;
    ex->wr_rdma_write = wr_rdma_write;
    ex->wr_rdma_write_imm = wr_rdma_write_imm;
    ex->wr_rdma_read = wr_rdma_read;
    ex->wr_atomic_cmp_swp = wr_atomic_cmp_swp;
    ex->wr_atomic_fetch_add = wr_atomic_fetch_add;
    ex->wr_local_inv = wr_local_inv;
    ex->wr_bind_mw = wr_bind_mw;
    ex->wr_set_ud_addr = wr_set_ud_addr;
    ex->wr_set_sge = wr_set_sge;
    ex->wr_set_sge_list = wr_set_sge_list;
    ex->wr_set_inline_data = wr_set_inline_data;
    ex->wr_set_inline_data_list = wr_set_inline_data_list;
}
