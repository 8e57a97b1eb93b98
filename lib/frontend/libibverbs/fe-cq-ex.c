/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Extended completion queues: polled one by one, with a function for each
 * member of a completion, and for its time on the device's clock (which is
 * CLOCK_MONOTONIC, in nanoseconds) or the wall's.  From start_poll to end_poll
 * the queue's lock is held, as libibverbs's providers do, unless the program
 * said that it uses the queue from one thread. */

#include "frontend.h"

#include <time.h>

#include "base/clock.h"
#include "frontend/testing/board.h"
#include "progress/cq-poll.h"

#define TIME_FLAGS (IBV_WC_EX_WITH_COMPLETION_TIMESTAMP \
                    | IBV_WC_EX_WITH_COMPLETION_TIMESTAMP_WALLCLOCK)

static struct fe_cq *
fe_cq_from_ex(struct ibv_cq_ex *ex)
{
    return FE_CONTAINER(ex, struct fe_cq, ex);
}

static inline int
take_next(struct ibv_cq_ex *ex)
{
    FE_KEEP_ERRNO_FAST;
    struct fe_cq *cq = fe_cq_from_ex(ex);
    struct wc *wc = (struct wc *) &cq->current;

    if (!(PV_UNLIKELY(cq->core->keeps_times)
          ? cq_poll_stamped(cq->core, wc, &cq->current_ns)
          : cq_poll(cq->core, 1, wc))) {
        return ENOENT;
    }
    ex->wr_id = cq->current.wr_id;
    ex->status = cq->current.status;
    return 0;
}

static int
next_poll(struct ibv_cq_ex *ex)
{
    return fe_cq_is_inherited(&fe_cq_from_ex(ex)->ibv) ? EIO : take_next(ex);
}

static void
end_poll_locked(struct ibv_cq_ex *ex) PV_NO_ANALYSIS
{
    spin_unlock(&fe_cq_from_ex(ex)->poll_lock);
}

static void
end_poll_unlocked(struct ibv_cq_ex *ex)
{
}

/* Where there is none, end_poll must not be called. */
static int
start_poll_unlocked(struct ibv_cq_ex *ex, struct ibv_poll_cq_attr *attr)
{
    return attr->comp_mask ? EINVAL : next_poll(ex);
}

static int
start_poll_locked(struct ibv_cq_ex *ex, struct ibv_poll_cq_attr *attr)
    PV_NO_ANALYSIS
{
    struct fe_cq *cq = fe_cq_from_ex(ex);
    int error;

    if (!device_usable(cq->core->device)) {
        /* The lock may have been somebody's when the process forked. */
        return EIO;
    }
    spin_lock(&cq->poll_lock);
    error = attr->comp_mask ? EINVAL : take_next(ex);
    if (error) {
        spin_unlock(&cq->poll_lock);
    }
    return error;
}

/* Polling under --strict and --fail. */

static int
finish_tested(struct ibv_cq_ex *ex, int error)
{
    struct fe_cq *cq = fe_cq_from_ex(ex);

    if (!error) {
        tested_take_completion(&cq->ibv, &cq->current);
    }
    return error;
}

static int
start_poll_tested(struct ibv_cq_ex *ex, struct ibv_poll_cq_attr *attr)
{
    FE_KEEP_ERRNO_FAST;
    int error = tested_begin_poll();

    return error ? error : finish_tested(ex, start_poll_locked(ex, attr));
}

static int
next_poll_tested(struct ibv_cq_ex *ex)
{
    FE_KEEP_ERRNO_FAST;

    return finish_tested(ex, next_poll(ex));
}

#define READER(TYPE, NAME, MEMBER)                      \
    static TYPE                                         \
    read_##NAME(struct ibv_cq_ex *ex)                   \
    {                                                   \
        return fe_cq_from_ex(ex)->current.MEMBER;       \
    }
READER(enum ibv_wc_opcode, opcode, opcode)
READER(uint32_t, vendor_err, vendor_err)
READER(uint32_t, byte_len, byte_len)
READER(__be32, imm_data, imm_data)
READER(uint32_t, qp_num, qp_num)
READER(uint32_t, src_qp, src_qp)
READER(unsigned int, wc_flags, wc_flags)
READER(uint32_t, slid, slid)
READER(uint8_t, sl, sl)
READER(uint8_t, dlid_path_bits, dlid_path_bits)
#undef READER

static uint64_t
read_completion_ts(struct ibv_cq_ex *ex)
{
    return fe_cq_from_ex(ex)->current_ns;
}

static uint64_t
read_completion_wallclock_ns(struct ibv_cq_ex *ex)
{
    struct fe_cq *cq = fe_cq_from_ex(ex);
    struct wall_sample now = { .before_ns = clock_now_ns() };
    struct timespec wall;

    clock_gettime(CLOCK_REALTIME, &wall);
    now.after_ns = clock_now_ns();
    now.wall_ns = (uint64_t) wall.tv_sec * CLOCK_NS_PER_S + wall.tv_nsec;
    return wall_stamp_convert(&cq->wall, cq->current_ns, now);
}

static void
set_ops(struct ibv_cq_ex *ex, bool single_threaded)
{
    ex->start_poll = single_threaded ? start_poll_unlocked : start_poll_locked;
    ex->next_poll = next_poll;
    ex->end_poll = single_threaded ? end_poll_unlocked : end_poll_locked;
    if (board_get()) {
        ex->start_poll = start_poll_tested;
        ex->next_poll = next_poll_tested;
        ex->end_poll = end_poll_locked;
    }
    ex->read_opcode = read_opcode;
    ex->read_vendor_err = read_vendor_err;
    ex->read_byte_len = read_byte_len;
    ex->read_imm_data = read_imm_data;
    ex->read_qp_num = read_qp_num;
    ex->read_src_qp = read_src_qp;
    ex->read_wc_flags = read_wc_flags;
    ex->read_slid = read_slid;
    ex->read_sl = read_sl;
    ex->read_dlid_path_bits = read_dlid_path_bits;
    ex->read_completion_ts = read_completion_ts;
    ex->read_completion_wallclock_ns = read_completion_wallclock_ns;
}

/* Returns 0 if a CQ can be made as 'attr' says, else an errno value. */
static int
check_attr(const struct ibv_context *context,
           const struct ibv_cq_init_attr_ex *attr)
{
    if (attr->comp_mask & ~(IBV_CQ_INIT_ATTR_MASK_FLAGS
                            | IBV_CQ_INIT_ATTR_MASK_PD)
        || attr->wc_flags & ~(uint64_t) (IBV_WC_STANDARD_FLAGS | TIME_FLAGS)
        || (attr->comp_mask & IBV_CQ_INIT_ATTR_MASK_FLAGS
            && attr->flags & ~(IBV_CREATE_CQ_ATTR_SINGLE_THREADED
                               | IBV_CREATE_CQ_ATTR_IGNORE_OVERRUN))) {
        return fe_explain_lack(context, "this comp_mask, wc_flags or flags "
                               "for a CQ");
    }
    if (attr->comp_mask & IBV_CQ_INIT_ATTR_MASK_PD
        && (!attr->parent_domain || attr->parent_domain->context != context
            || !fe_pd(attr->parent_domain)->parent)) {
        return fe_explain(context, EINVAL, "ibv_create_cq_ex: parent_domain "
                          "is no parent domain of this context");
    }
    return 0;
}

/* ibv_create_cq_ex(). */
struct ibv_cq_ex *
fe_cq_ex_create(struct ibv_context *context, struct ibv_cq_init_attr_ex *attr)
{
    FE_VERB;
    uint32_t flags = attr->comp_mask & IBV_CQ_INIT_ATTR_MASK_FLAGS
                     ? attr->flags : 0;
    struct fe_cq *cq;
    int error = check_attr(context, attr);

    if (!error && attr->comp_mask & IBV_CQ_INIT_ATTR_MASK_PD) {
        error = fe_pd_adopt(attr->parent_domain);
    }
    if (!error) {
        error = fe_cq_create(context, attr->cqe, attr->cq_context,
                             attr->channel, attr->comp_vector, &cq);
    }
    if (error) {
        return fe_null(error);
    }
    cq->core->ignore_overrun = flags & IBV_CREATE_CQ_ATTR_IGNORE_OVERRUN;
    if (attr->wc_flags & TIME_FLAGS && cq_stamp(cq->core)) {
        ibv_destroy_cq(&cq->ibv);
        return fe_null(ENOMEM);
    }
    if (attr->comp_mask & IBV_CQ_INIT_ATTR_MASK_PD) {
        cq->domain = fe_pd(attr->parent_domain);
        fe_pd_ref(cq->domain);
    }
    set_ops(&cq->ex, flags & IBV_CREATE_CQ_ATTR_SINGLE_THREADED);
    return &cq->ex;
}
