/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a test makes the device, or its wire, be. */

#include "support/fake-ibverbs/fake.h"

#include <errno.h>
#include <stdatomic.h>
#include <unistd.h>

#define DEFAULT_LIMITS { \
    .max_msg_size = FAKE_MAX_MSG_SIZE, .max_sge = FAKE_MAX_SGE, \
    .max_inline = 1024, .max_qp_wr = 16384, .has_atomics = true, \
    .max_pinned = UINT64_MAX }

enum fake_wire fake_wire;
struct fake_limits fake_limits = DEFAULT_LIMITS;
static enum fake_break broken;
static bool forgetful, talkative;
static _Atomic bool slow;

/* Makes calls of this kind fail from now on. */
void
fake_break(enum fake_break what)
{
    pthread_mutex_lock(&fake_mutex);
    broken = what;
    pthread_mutex_unlock(&fake_mutex);
}

/* Do such calls fail?  The mutex is held. */
bool
fake_is_broken(enum fake_break what)
{
    return broken == what;
}

/* Returns why 'qp' cannot be changed to 'attr', or 0.  The mutex is held. */
int
fake_modify_error(struct fake_qp *qp, const struct ibv_qp_attr *attr,
                  int mask)
{
    enum ibv_qp_state from = qp->ibv.state;
    enum ibv_qp_state to = mask & IBV_QP_STATE ? attr->qp_state : from;

    if (broken == FAKE_BREAK_MODIFY_QP
        || (broken == FAKE_BREAK_RTS && to == IBV_QPS_RTS)) {
        return EIO;
    }
    if (from == IBV_QPS_RTR && to == IBV_QPS_RTS
        && fake_limits.n_refused_rts) {
        fake_limits.n_refused_rts--;
        return EINVAL;
    }
    qp->ended = qp->ended || to == IBV_QPS_ERR
                || (mask & IBV_QP_STATE && to == IBV_QPS_RESET);
    return (mask & IBV_QP_AV && broken == FAKE_BREAK_GID)
           || (from == IBV_QPS_RTR && to == IBV_QPS_RTR)
           || (qp->ended && to == IBV_QPS_INIT && broken == FAKE_BREAK_REUSE)
           ? EINVAL : 0;
}

/* What does a call say that has ended something? */
int
fake_end_error(void)
{
    pthread_mutex_lock(&fake_mutex);
    int error = broken == FAKE_BREAK_MODIFY_QP ? EIO : 0;
    pthread_mutex_unlock(&fake_mutex);
    return error;
}

/* Does registering memory take a while? */
void
fake_set_slow(bool slow_)
{
    atomic_store(&slow, slow_);
}

/* Takes that while.  The mutex is not held. */
void
fake_register_slowly(void)
{
    if (atomic_load(&slow)) {
        usleep(200000);
    }
}

/* May 'size' bytes more be pinned?  The mutex is held. */
bool
fake_may_pin(uint64_t size)
{
    return size <= fake_limits.max_pinned
           && fake_counts.pinned <= fake_limits.max_pinned - size;
}

/* From now on the wire is like this. */
void
fake_set_wire(enum fake_wire wire)
{
    pthread_mutex_lock(&fake_mutex);
    fake_wire = wire;
    for (size_t i = 0; i < FAKE_MAX_QPS; i++) {
        if (fake_qps[i]) {
            fake_run(fake_qps[i]);
        }
    }
    pthread_mutex_unlock(&fake_mutex);
}

/* Does the device not say any more how far a QP is? */
void
fake_forget_progress(bool forget)
{
    pthread_mutex_lock(&fake_mutex);
    forgetful = forget;
    pthread_mutex_unlock(&fake_mutex);
}

/* The mutex is held. */
bool
fake_is_forgetful(void)
{
    return forgetful;
}

/* Does the device raise IBV_EVENT_QP_FATAL for each QP that ends, also where a
 * completion says why, or it was told to? */
void
fake_tell_ends(bool tell)
{
    pthread_mutex_lock(&fake_mutex);
    talkative = tell;
    pthread_mutex_unlock(&fake_mutex);
}

/* 'qp' has ended.  The mutex is held. */
void
fake_tell_end(struct fake_qp *qp)
{
    if (talkative) {
        fake_event(qp->ibv.context, IBV_EVENT_QP_FATAL, &qp->ibv);
    }
}

/* Returns what the device can do by itself. */
struct fake_limits
fake_default_limits(void)
{
    return (struct fake_limits) DEFAULT_LIMITS;
}

/* The device can do this much, as who opens it from now on finds. */
void
fake_set_limits(const struct fake_limits *limits)
{
    pthread_mutex_lock(&fake_mutex);
    fake_limits = *limits;
    pthread_mutex_unlock(&fake_mutex);
}
