/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Posting work requests: the way of every message.
 *
 * A request is checked and written straight into the QP's queue: no copy in
 * between, no allocation, no lock but the queue's.  A list that fails in the
 * middle has its good beginning posted, as verbs say. */

#include "frontend.h"

#include <string.h>

#include "hca/express-post.h"
#include "rc/shortcut.h"

#define SEND_FLAGS (IBV_SEND_FENCE | IBV_SEND_SIGNALED \
                    | IBV_SEND_SOLICITED | IBV_SEND_INLINE)
_Static_assert((int) WR_FENCE == IBV_SEND_FENCE
               && (int) WR_SIGNALED == IBV_SEND_SIGNALED
               && (int) WR_SOLICITED == IBV_SEND_SOLICITED
               && (int) WR_INLINE == IBV_SEND_INLINE, "flags are the same");
_Static_assert((int) WR_RDMA_WRITE == IBV_WR_RDMA_WRITE
               && (int) WR_RDMA_WRITE_WITH_IMM == IBV_WR_RDMA_WRITE_WITH_IMM
               && (int) WR_SEND == IBV_WR_SEND
               && (int) WR_SEND_WITH_IMM == IBV_WR_SEND_WITH_IMM
               && (int) WR_RDMA_READ == IBV_WR_RDMA_READ
               && (int) WR_ATOMIC_CMP_AND_SWP == IBV_WR_ATOMIC_CMP_AND_SWP
               && (int) WR_ATOMIC_FETCH_AND_ADD
                  == IBV_WR_ATOMIC_FETCH_AND_ADD
               && (int) WR_SEND_WITH_INV == IBV_WR_SEND_WITH_INV
               && (int) WR_LOCAL_INV == IBV_WR_LOCAL_INV
               && (int) WR_BIND_MW == IBV_WR_BIND_MW,
               "opcodes are the same");
_Static_assert(sizeof(struct sge) == sizeof(struct ibv_sge)
               && offsetof(struct sge, addr) == offsetof(struct ibv_sge, addr)
               && offsetof(struct sge, length)
                  == offsetof(struct ibv_sge, length)
               && offsetof(struct sge, lkey)
                  == offsetof(struct ibv_sge, lkey),
               "struct sge is struct ibv_sge");
/* RDMA requests have address and key where atomics have the address. */
_Static_assert(offsetof(struct ibv_send_wr, wr.rdma.remote_addr)
               == offsetof(struct ibv_send_wr, wr.atomic.remote_addr), "");

/* Copies 'n' entries of 'src' to 'dst' and returns the sum of their
 * lengths. */
static inline uint64_t
copy_sges(struct sge *dst, const struct ibv_sge *src, uint32_t n)
{
    uint64_t length = 0;

    for (uint32_t i = 0; i < n; i++) {
        dst[i].addr = src[i].addr;
        dst[i].length = src[i].length;
        dst[i].lkey = src[i].lkey;
        length += src[i].length;
    }
    return length;
}

/* Copies the bytes that 'n' entries of 'src' stand for to 'dst', which has
 * room for 'max'.  Returns their number, or UINT64_MAX if they are too
 * many. */
static inline uint64_t
copy_inline(uint8_t *dst, uint32_t max, const struct ibv_sge *src, uint32_t n)
{
    uint32_t length = 0;

    for (uint32_t i = 0; i < n; i++) {
        if (src[i].length > max - length) {
            return UINT64_MAX;
        }
        memcpy(dst + length, (const void *) (uintptr_t) src[i].addr,
               src[i].length);
        length += src[i].length;
    }
    return length;
}

/* Is '*wr' how UCX has its peer finish what it wrote there?  Since 1.16 that
 * is, on all devices but mlx5's, a READ of 8 bytes with a key that stands for
 * none: no region of ours has it.  A READ of no bytes does the same, and needs
 * no key. */
static bool
is_ucx_flush(const struct ibv_send_wr *wr)
{
    return wr->opcode == IBV_WR_RDMA_READ && wr->wr.rdma.rkey == 0xff
           && !wr->wr.rdma.remote_addr && wr->num_sge == 1
           && wr->sg_list->length == 8;
}

/* Fills 'wqe', free in 'qp''s send queue, with 'wr'.  Returns 0 or an errno
 * value. */
static inline int
fill_send(const struct fe_qp *qp, const struct wq *wq, struct swqe *wqe,
          const struct ibv_send_wr *wr)
{
    uint32_t opcode = wr->opcode;
    uint32_t flags = wr->send_flags;
    uint32_t n_sge = wr->num_sge;       /* Negative ones are too many. */
    uint64_t length;

    if (PV_UNLIKELY(opcode > 31 || !(qp->opcodes >> opcode & 1)
                    || flags & ~SEND_FLAGS || n_sge > wq->max_sge)) {
        return EINVAL;
    }
    wqe->wr_id = wr->wr_id;
    wqe->opcode = opcode;
    wqe->flags = flags;
    wqe->imm = wr->imm_data;    /* Or invalidate_rkey. */
    if (PV_UNLIKELY(opcode == IBV_WR_BIND_MW)) {
        return fe_mw_fill_bind(qp, wqe, wr->bind_mw.mw, IBV_MW_TYPE_2,
                               wr->bind_mw.rkey, &wr->bind_mw.bind_info);
    }
    /* Meaningless, and not looked at, for a SEND. */
    wqe->rkey = wr->wr.rdma.rkey;
    wqe->remote_addr = wr->wr.rdma.remote_addr;
    if (PV_UNLIKELY(qp->ibv.qp_type == IBV_QPT_UD)) {
        int error = fe_ah_fill(qp, wr->wr.ud.ah, wr->wr.ud.remote_qpn,
                               wr->wr.ud.remote_qkey, &wqe->to);
        if (error) {
            return error;
        }
    } else if (PV_UNLIKELY(opcode > IBV_WR_SEND_WITH_IMM)) {
        if (opcode == IBV_WR_ATOMIC_CMP_AND_SWP
            || opcode == IBV_WR_ATOMIC_FETCH_AND_ADD) {
            wqe->rkey = wr->wr.atomic.rkey;
            wqe->compare_add = wr->wr.atomic.compare_add;
            wqe->swap = wr->wr.atomic.swap;
        } else if (is_ucx_flush(wr)) {
            n_sge = 0;
        }
    }
    if (flags & IBV_SEND_INLINE) {
        wqe->n_sge = 0;
        length = copy_inline(wqe->data, wq->max_inline, wr->sg_list, n_sge);
    } else {
        wqe->n_sge = n_sge;
        length = copy_sges(wqe->sge, wr->sg_list, n_sge);
    }
    if (PV_UNLIKELY(length > qp->max_msg_size)) {
        return EINVAL;
    }
    wqe->length = length;
    return 0;
}

/* Posts the list 'wr' to 'qp', whose lane is held.  Returns 0, or an errno
 * value with '*badp' the first request that was not posted. */
static inline int
post_sends(struct fe_qp *qp, struct ibv_send_wr *wr,
           struct ibv_send_wr **badp)
{
    struct qp *core = qp->core;
    int error = 0;

    if (PV_UNLIKELY(atomic_load_explicit(&core->state, memory_order_relaxed)
                    < QPS_RTS)) {
        *badp = wr;
        return EINVAL;
    }
    for (; wr; wr = wr->next) {
        struct swqe *wqe = sq_next(core);

        error = PV_LIKELY(wqe != NULL)
                ? fill_send(qp, &core->sq.wq, wqe, wr) : ENOMEM;
        if (PV_LIKELY(!error)) {
            error = sq_commit(core);
        }
        if (PV_UNLIKELY(error)) {
            *badp = wr;
            break;
        }
    }
    return error;
}

/* ibv_post_send() of anything, without 'qp''s lane. */
static int __attribute__((noinline))
post_sends_unlocked(struct fe_qp *qp, struct ibv_send_wr *wr,
                    struct ibv_send_wr **badp)
{
    fe_qp_build_lock(qp);
    qp_lock(qp->core);
    int error = post_sends(qp, wr, badp);
    qp_unlock(qp->core);
    fe_qp_build_unlock(qp);
    return error;
}

/* The same, with 'lane' held, which was 'qp''s a moment ago. */
static int __attribute__((noinline))
post_sends_locked(struct fe_qp *qp, struct ibv_send_wr *wr,
                  struct ibv_send_wr **badp, struct lane *lane) PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(qp->has_builder
                    || lane != atomic_load_explicit(&qp->core->lane,
                                                    memory_order_relaxed))) {
        spin_unlock(&lane->lock);
        return post_sends_unlocked(qp, wr, badp);
    }
    int error = post_sends(qp, wr, badp);
    qp_unlock(qp->core);
    return error;
}

/* The same by shared memory, where small SENDs take a shortcut.  Apart, since
 * its registers are not to be saved for a device. */
static int __attribute__((noinline))
post_sends_by_ring(struct fe_qp *qp, struct ibv_send_wr *wr,
                   struct ibv_send_wr **badp, struct lane *lane)
    PV_NO_ANALYSIS
{
    if (PV_LIKELY(shortcut_post(qp->core, lane,
                                (const struct hca_send_wr *) wr))) {
        spin_unlock(&lane->lock);
        return 0;
    }
    return post_sends_locked(qp, wr, badp, lane);
}

/* ibv_post_send() on another QP than the thread's last.  A function of its own
 * keeps the fast path free of a stack frame. */
static int __attribute__((noinline))
announce_and_post_send(struct ibv_qp *ibv, struct ibv_send_wr *wr,
                       struct ibv_send_wr **badp)
{
    hazard_announce(ibv);
    return fe_post_send(ibv, wr, badp);
}

/* ibv_post_send(). */
int __attribute__((noinline))
fe_post_send(struct ibv_qp *ibv, struct ibv_send_wr *wr,
             struct ibv_send_wr **badp) PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(!hazard_is_announced(ibv))) {
        return announce_and_post_send(ibv, wr, badp);
    }
    struct fe_qp *qp = fe_qp(ibv);
    struct qp *core = qp->core;
    struct lane *lane = atomic_load_explicit(&core->lane,
                                             memory_order_acquire);

    if (PV_UNLIKELY(!spin_take(&lane->lock))) {
        return post_sends_unlocked(qp, wr, badp);
    }
    if (PV_LIKELY(lane->ring)) {
        return post_sends_by_ring(qp, wr, badp, lane);
    }
    switch (express_post(core, lane, (const struct hca_send_wr *) wr)) {
    case EXPRESS_POSTED:
        lane = atomic_load_explicit(&core->lane, memory_order_relaxed);
        spin_unlock(&lane->lock);       /* No register was kept for it. */
        return 0;
    case EXPRESS_REFUSED:
        return express_refused(core);
    case EXPRESS_OTHER:
        break;
    }
    return post_sends_locked(qp, wr, badp, lane);
}

/* Fills the next entry of 'rq', which is locked, with 'wr' and posts it.
 * Returns 0 or an errno value. */
static inline int
post_receive(struct rq *rq, const struct ibv_recv_wr *wr)
    PV_REQUIRES(rq->lock)
{
    uint32_t n_sge = wr->num_sge;       /* Negative ones are too many. */
    struct rwqe *wqe = rq_next_to_post(rq);
    uint64_t length;

    if (PV_UNLIKELY(!wqe)) {
        return ENOMEM;
    }
    if (PV_UNLIKELY(n_sge > rq->wq.max_sge)) {
        return EINVAL;
    }
    wqe->wr_id = wr->wr_id;
    wqe->n_sge = n_sge;
    length = copy_sges(wqe->sge, wr->sg_list, n_sge);
    wqe->length = length < UINT32_MAX ? length : UINT32_MAX;
    rq_commit(rq);
    return 0;
}

/* Posts the list 'wr' to 'rq', which is locked.  Returns 0, or an errno value
 * with '*badp' the first request that was not posted. */
static inline int
post_receives(struct rq *rq, struct ibv_recv_wr *wr,
              struct ibv_recv_wr **badp) PV_REQUIRES(rq->lock)
{
    int error = 0;

    for (; wr; wr = wr->next) {
        error = post_receive(rq, wr);
        if (PV_UNLIKELY(error)) {
            *badp = wr;
            break;
        }
    }
    return error;
}

/* ibv_post_recv(). */
int
fe_post_recv(struct ibv_qp *ibv, struct ibv_recv_wr *wr,
             struct ibv_recv_wr **badp)
{
    if (PV_UNLIKELY(!hazard_is_announced(ibv))) {
        hazard_announce(ibv);
    }
    struct fe_qp *qp = fe_qp(ibv);
    struct qp *core = qp->core;
    struct rq *rq = core->rq;
    int error;

    if (PV_UNLIKELY(atomic_load_explicit(&core->state, memory_order_relaxed)
                    == QPS_RESET || core->srq)) {
        *badp = wr;
        return EINVAL;
    }
    spin_lock(&rq->lock);
    error = post_receives(rq, wr, badp);
    rq_end_post(core, rq);
    return error;
}

/* ibv_post_srq_recv(). */
int
fe_post_srq_recv(struct ibv_srq *ibv, struct ibv_recv_wr *wr,
                 struct ibv_recv_wr **badp)
{
    if (PV_UNLIKELY(!hazard_is_announced(ibv))) {
        hazard_announce(ibv);
    }
    struct srq *core = fe_srq(ibv)->core;

    spin_lock(&core->rq.lock);
    int error = post_receives(&core->rq, wr, badp);
    spin_unlock(&core->rq.lock);
    srq_posted(core);
    return error;
}
