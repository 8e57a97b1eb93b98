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
#include "verbs/cork.h"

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

    if (PV_LIKELY(n == 1)) {
        memcpy(dst, src, sizeof *dst);
        return src->length;
    }
    for (uint32_t i = 0; i < n; i++) {
        memcpy(&dst[i], &src[i], sizeof *dst);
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
        copy_small(dst + length, (const void *) (uintptr_t) src[i].addr,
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

/* Fills 'wqe' with what all requests have, and with the payload that the first
 * 'n_sge' SGEs of 'wr' name.  'flags' are those of 'wr'.  Returns false if
 * 'wr' is invalid. */
static PV_INLINE bool
fill_send(const struct fe_qp *qp, const struct wq *wq, struct swqe *wqe,
          const struct ibv_send_wr *wr, uint32_t n_sge, uint32_t flags)
{
    uint64_t length = 0;

    /* A negative 'n_sge' is too large. */
    if (PV_UNLIKELY(flags & ~SEND_FLAGS || n_sge > wq->max_sge)) {
        return false;
    }
    wqe->wr_id = wr->wr_id;
    wqe->opcode = wr->opcode;
    wqe->flags = flags;
    wqe->imm = wr->imm_data;    /* Or invalidate_rkey. */
    wqe->rkey = wr->wr.rdma.rkey;       /* A SEND does not look at these. */
    wqe->remote_addr = wr->wr.rdma.remote_addr;
    if (flags & IBV_SEND_INLINE) {
        wqe->n_sge = 0;
        length = copy_inline(wqe->data, wq->max_inline, wr->sg_list, n_sge);
    } else {
        wqe->n_sge = n_sge;
        length = copy_sges(wqe->sge, wr->sg_list, n_sge);
    }
    wqe->length = length;
    return length <= qp->max_msg_size;
}

/* Posts 'wr' to 'qp', whose lane is held.  Returns 0 or an errno value. */
static PV_INLINE int
post_send(const struct fe_qp *qp, const struct ibv_send_wr *wr)
{
    struct swqe *wqe = sq_next(qp->core);
    uint32_t opcode = wr->opcode;
    bool bind = opcode == IBV_WR_BIND_MW;
    int error = 0;

    if (PV_UNLIKELY(atomic_load_explicit(&qp->core->state,
                                         memory_order_relaxed) < QPS_RTS)) {
        return EINVAL;
    } else if (PV_UNLIKELY(!wqe)) {
        return ENOMEM;
    } else if (PV_UNLIKELY(opcode > 31 || !(qp->opcodes >> opcode & 1)
                           || !fill_send(qp, &qp->core->sq.wq, wqe, wr,
                                         bind || is_ucx_flush(wr)
                                         ? 0 : wr->num_sge, wr->send_flags))) {
        return EINVAL;
    } else if (qp->ibv.qp_type == IBV_QPT_UD) {
        /* Another opcode may have a remote address in the handle's place. */
        if (PV_LIKELY(opcode == IBV_WR_SEND
                      || opcode == IBV_WR_SEND_WITH_IMM)) {
            error = fe_ah_fill(qp, wr->wr.ud.ah, wr->wr.ud.remote_qpn,
                               wr->wr.ud.remote_qkey, &wqe->to);
        }
    } else if (bind) {
        error = fe_mw_fill_bind(qp, wqe, wr->bind_mw.mw, IBV_MW_TYPE_2,
                                wr->bind_mw.rkey, &wr->bind_mw.bind_info);
    } else if (opcode == IBV_WR_ATOMIC_CMP_AND_SWP
               || opcode == IBV_WR_ATOMIC_FETCH_AND_ADD) {
        wqe->rkey = wr->wr.atomic.rkey;
        wqe->compare_add = wr->wr.atomic.compare_add;
        wqe->swap = wr->wr.atomic.swap;
    }
    return error ? error : sq_commit(qp->core);
}

/* The same for other files. */
int
fe_post_one(const struct fe_qp *qp, const struct ibv_send_wr *wr)
{
    return post_send(qp, wr);
}

/* Posts 'wr', with 'n_sge' SGEs and 'flags', if it is a valid SEND or WRITE
 * that has room in a connected QP in RTS.  These need no checks by the engine.
 * Returns whether it did. */
static PV_INLINE bool
post_plain(const struct fe_qp *qp, struct qp *core,
           const struct ibv_send_wr *wr, uint32_t n_sge, uint32_t flags)
{
    struct send_queue *r = &core->sq;

    if (PV_UNLIKELY((uint32_t) wr->opcode > IBV_WR_SEND_WITH_IMM)
        || PV_UNLIKELY(core->type == QP_UD)
        || PV_UNLIKELY(atomic_load_explicit(&core->state, memory_order_relaxed)
                       != QPS_RTS)
        || PV_UNLIKELY(r->head - r->tail >= r->wq.max_wr)
        || PV_UNLIKELY(!fill_send(qp, &r->wq, sq_entry(core, r->head), wr,
                                  n_sge, flags))) {
        return false;
    }
    r->head++;
    return true;
}

/* Posts the list 'wr' to 'qp', whose lane is held, and releases the lane.
 * Returns 0, or an errno value with '*badp' the first request that was not
 * posted. */
static PV_NOINLINE int
post_list(struct fe_qp *qp, struct ibv_send_wr *wr, struct ibv_send_wr **badp)
{
    FE_KEEP_ERRNO_FAST;

    for (; wr; wr = wr->next) {
        int error = post_plain(qp, qp->core, wr, wr->num_sge, wr->send_flags)
                    ? 0 : post_send(qp, wr);
        if (PV_UNLIKELY(error)) {
            *badp = wr;
            fe_explain_post_send(qp, wr, error);
            qp_unlock(qp->core);
            return error;
        }
    }
    return qp_unlock(qp->core);
}

/* The same, with one doorbell for all requests. */
static PV_NOINLINE int
post_several(struct fe_qp *qp, struct ibv_send_wr *wr,
             struct ibv_send_wr **badp)
{
    FE_KEEP_ERRNO_FAST;
    struct lane *lane = qp_lane(qp->core);
    struct lane_set corked;

    if (!ring_peer_sleeps(lane->ring)) {
        return post_list(qp, wr, badp);
    }
    corked.n = 0;
    cork_lane(lane, &corked);

    int error = post_list(qp, wr, badp);
    cork_release(&corked);
    return error;
}

/* ibv_post_send() without 'qp''s lane, or as a thread's first call. */
static PV_NOINLINE int
lock_and_post_sends(struct fe_qp *qp, struct ibv_send_wr *wr,
                    struct ibv_send_wr **badp)
{
    FE_KEEP_ERRNO_FAST;

    hazard_announce(qp);
    fe_qp_build_lock(qp);
    qp_lock(qp->core);
    int error = post_list(qp, wr, badp);
    fe_qp_build_unlock(qp);
    return error;
}

/* Sends what was posted to 'core', and releases its lane. */
static PV_NOINLINE int
send_posted(struct qp *core) PV_NO_ANALYSIS
{
    FE_KEEP_ERRNO_FAST;

    return qp_unlock(core);
}

static PV_NOINLINE int
finish_refused(struct qp *core)
{
    FE_KEEP_ERRNO_FAST;

    return express_refused(core);
}

/* ibv_post_send() with 'lane' held, which was that of 'core' a moment ago.
 * One request with one SGE needs no stack frame. */
static PV_NOINLINE int
post_locked(struct fe_qp *qp, struct ibv_send_wr *wr,
            struct ibv_send_wr **badp, struct qp *core, struct lane *lane)
    PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(qp->has_builder || lane != qp_lane(core))) {
        spin_unlock(&lane->lock);
        return lock_and_post_sends(qp, wr, badp);
    }
    if (PV_UNLIKELY(!wr || wr->next)) {
        return post_several(qp, wr, badp);
    }
    return PV_LIKELY(wr->num_sge == 1)
           && PV_LIKELY(wr->send_flags < IBV_SEND_INLINE)
           && post_plain(qp, core, wr, 1, wr->send_flags % IBV_SEND_INLINE)
           ? send_posted(core) : post_list(qp, wr, badp);
}

/* ibv_post_send(). */
int
fe_post_send(struct ibv_qp *ibv, struct ibv_send_wr *wr,
             struct ibv_send_wr **badp) PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(!hazard_try_announce(ibv))) {
        return lock_and_post_sends(fe_qp(ibv), wr, badp);
    }
    struct fe_qp *qp = fe_qp(ibv);
    struct qp *core = qp->core;
    struct lane *lane = atomic_load_explicit(&core->lane,
                                             memory_order_acquire);

    if (PV_UNLIKELY(!spin_take(&lane->lock))) {
        return lock_and_post_sends(qp, wr, badp);
    }
    if (PV_LIKELY(lane->ring)) {
        return post_locked(qp, wr, badp, core, lane);
    }
    switch (express_post(core, lane, (const struct hca_send_wr *) wr)) {
    case EXPRESS_POSTED:
        lane = atomic_load_explicit(&core->lane, memory_order_relaxed);
        spin_unlock(&lane->lock);       /* No register was kept for it. */
        return 0;
    case EXPRESS_REFUSED:
        return finish_refused(core);
    case EXPRESS_OTHER:
        break;
    }
    return post_locked(qp, wr, badp, core, lane);
}

/* Posts 'wr', which has 'n_sge' SGEs, to 'rq', which is locked.  'shared' says
 * that it is an SRQ's.  Returns 0 or an errno value. */
static PV_INLINE int
post_receive(struct rq *rq, bool shared, const struct ibv_recv_wr *wr,
             uint32_t n_sge) PV_REQUIRES(rq->lock)
{
    struct rwqe *wqe = shared ? rq_next_to_post(rq) : rq_next(rq);

    if (PV_UNLIKELY(!wqe)) {
        return ENOMEM;
    } else if (PV_UNLIKELY(n_sge > rq->wq.max_sge)) {
        return EINVAL;          /* Also a negative number. */
    }
    uint64_t length = copy_sges(wqe->sge, wr->sg_list, n_sge);
    wqe->wr_id = wr->wr_id;
    wqe->n_sge = n_sge;
    wqe->length = length < UINT32_MAX ? length : UINT32_MAX;
    rq_commit(rq);
    return 0;
}

/* Posts the list 'wr' to 'rq', which is locked.  Returns 0, or an errno value
 * with '*badp' the first request that was not posted. */
static PV_INLINE int
post_receives(struct rq *rq, struct ibv_recv_wr *wr,
              struct ibv_recv_wr **badp) PV_REQUIRES(rq->lock)
{
    for (; wr; wr = wr->next) {
        int error = post_receive(rq, true, wr, wr->num_sge);
        if (PV_UNLIKELY(error)) {
            *badp = wr;
            return error;
        }
    }
    return 0;
}

/* The rest of ibv_post_recv(), with the queue 'locked' or not. */
static PV_NOINLINE int
finish_post_recv(struct ibv_qp *ibv, struct ibv_recv_wr *wr,
                 struct ibv_recv_wr **badp, bool locked) PV_NO_ANALYSIS
{
    FE_KEEP_ERRNO_FAST;

    hazard_announce(ibv);
    struct qp *core = fe_qp(ibv)->core;
    int error = EINVAL;

    if (!locked) {
        spin_lock(&core->own_rq.lock);
    }
    if (atomic_load_explicit(&core->state, memory_order_relaxed) == QPS_RESET
        || core->srq) {
        *badp = wr;
    } else {
        error = post_receives(&core->own_rq, wr, badp);
    }
    if (PV_UNLIKELY(error)) {
        fe_explain_post_recv(core, *badp, error);
    }
    rq_end_post(core, &core->own_rq);
    return error;
}

/* ibv_post_recv(). */
int
fe_post_recv(struct ibv_qp *ibv, struct ibv_recv_wr *wr,
             struct ibv_recv_wr **badp) PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(!hazard_try_announce(ibv)
                    || !spin_take(&fe_qp(ibv)->core->own_rq.lock))) {
        return finish_post_recv(ibv, wr, badp, false);
    }
    struct qp *core = fe_qp(ibv)->core;
    uint8_t state = atomic_load_explicit(&core->state, memory_order_relaxed);

    /* A QP with an SRQ has no room. */
    if (PV_UNLIKELY(state == QPS_RESET || state >= QPS_ERR)
        || PV_UNLIKELY(!wr || wr->next) || PV_UNLIKELY(wr->num_sge != 1)
        || post_receive(&core->own_rq, false, wr, 1)) {
        return finish_post_recv(ibv, wr, badp, true);
    } else if (PV_UNLIKELY(atomic_load_explicit(&core->own_rq.starved,
                                                memory_order_relaxed))) {
        return finish_post_recv(ibv, NULL, badp, true);
    }
    spin_unlock(&core->own_rq.lock);
    return 0;
}

/* ibv_post_srq_recv(). */
int
fe_post_srq_recv(struct ibv_srq *ibv, struct ibv_recv_wr *wr,
                 struct ibv_recv_wr **badp)
{
    FE_KEEP_ERRNO_FAST;

    if (PV_UNLIKELY(!hazard_try_announce(ibv))) {
        hazard_announce(ibv);
    }
    struct srq *core = fe_srq(ibv)->core;

    spin_lock(&core->rq.lock);
    int error = post_receives(&core->rq, wr, badp);
    if (PV_UNLIKELY(error)) {
        fe_explain_post_srq_recv(core, *badp, error);
    }
    spin_unlock(&core->rq.lock);
    srq_posted(core);
    return error;
}
