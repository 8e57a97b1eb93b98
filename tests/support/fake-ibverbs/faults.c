/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a test makes the device, or its wire, be. */

#include "support/fake-ibverbs/fake.h"

#include <errno.h>
#include <stdatomic.h>
#include <unistd.h>

/* A stall that a failed test does not end. */
#define MAX_STALL_MS 15000

#define DEFAULT_LIMITS { \
    .max_msg_size = FAKE_MAX_MSG_SIZE, .max_sge = FAKE_MAX_SGE, \
    .max_inline = 1024, .max_qp_wr = 16384, .has_atomics = true, \
    .max_pinned = UINT64_MAX }

enum fake_wire fake_wire;
uint32_t fake_wire_mtu = UINT32_MAX;
_Atomic bool fake_costs_nothing;
struct fake_limits fake_limits = DEFAULT_LIMITS;
static enum fake_break broken;
static bool forgetful, talkative;
static _Atomic unsigned int delay_ms;

/* The mutex guards these. */
static bool stall_next;         /* The next registration is to stall. */
static unsigned int n_resumes;  /* Calls of fake_resume(). */

/* Makes calls of this kind fail from now on. */
void
fake_break(enum fake_break what)
{
    pthread_mutex_lock(&fake_mutex);
    broken = what;
    for (size_t i = 0; what == FAKE_BREAK_PORT && i < FAKE_MAX_QPS; i++) {
        if (fake_qps[i]) {
            fake_qps[i]->ibv.state = IBV_QPS_ERR;
            fake_flush(fake_qps[i]);
        }
    }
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
        || (broken == FAKE_BREAK_ACCESS && mask == IBV_QP_ACCESS_FLAGS)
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

/* Makes each registration take 'ms' milliseconds. */
void
fake_set_delay(unsigned int ms)
{
    atomic_store(&delay_ms, ms);
}

/* Does registering memory take a while? */
void
fake_set_slow(bool slow)
{
    fake_set_delay(slow ? 200 : 0);
}

/* Makes the next registration last until fake_resume(). */
void
fake_stall(void)
{
    pthread_mutex_lock(&fake_mutex);
    stall_next = true;
    pthread_mutex_unlock(&fake_mutex);
}

void
fake_resume(void)
{
    pthread_mutex_lock(&fake_mutex);
    stall_next = false;
    n_resumes++;
    pthread_mutex_unlock(&fake_mutex);
}

/* Takes the time of a registration.  The mutex is not held. */
void
fake_register_slowly(void)
{
    unsigned int ms = atomic_load(&delay_ms);

    if (ms) {
        usleep(1000 * ms);
    }
    pthread_mutex_lock(&fake_mutex);
    if (stall_next) {
        unsigned int n = n_resumes;

        stall_next = false;
        fake_counts.n_stalled++;
        for (int i = 0; i < MAX_STALL_MS && n == n_resumes; i++) {
            pthread_mutex_unlock(&fake_mutex);
            usleep(1000);
            pthread_mutex_lock(&fake_mutex);
        }
        fake_counts.n_stalled--;
    }
    pthread_mutex_unlock(&fake_mutex);
}

static _Atomic bool holds_ram;

/* With 'hold', no registration or deregistration of RAM ends. */
void
fake_hold_ram(bool hold)
{
    holds_ram = hold;
}

/* The mutex is not held. */
void
fake_wait_for_ram(void)
{
    pthread_mutex_lock(&fake_mutex);
    fake_counts.n_stalled++;
    for (int i = 0; i < MAX_STALL_MS && holds_ram; i++) {
        pthread_mutex_unlock(&fake_mutex);
        usleep(1000);
        pthread_mutex_lock(&fake_mutex);
    }
    fake_counts.n_stalled--;
    pthread_mutex_unlock(&fake_mutex);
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

/* From now on packets with more than 'mtu' bytes of payload are lost. */
void
fake_set_wire_mtu(uint32_t mtu)
{
    pthread_mutex_lock(&fake_mutex);
    fake_wire_mtu = mtu;
    fake_run_waiting(UINT64_MAX);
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

/* Returns what an adapter of 'vendor' can do with its provider of rdma-core
 * 44: a ConnectX-5, an E810, or a NetXtreme-E. */
struct fake_limits
fake_vendor_limits(enum fake_vendor vendor)
{
    struct fake_limits limits = DEFAULT_LIMITS;

    if (vendor == FAKE_MLX5) {
        limits.vendor_id = 0x02c9;
        limits.max_sge = limits.max_sge_rd = 30;
        limits.max_sq_blocks = 32768;
        limits.copies_small = true;
    } else if (vendor == FAKE_IRDMA) {
        limits.vendor_id = FAKE_INTEL;
        limits.max_sge = limits.max_sge_rd = 13;
        limits.max_inline = 101;
        limits.has_atomics = false;
        limits.no_windows = true;
    } else {
        limits.vendor_id = 0x14e4;
        limits.max_sge = limits.max_sge_rd = 6;
        limits.max_inline = 96;
        limits.alloc_mw_error = EOPNOTSUPP;
        limits.no_send_inv = true;
    }
    return limits;
}

/* The device can do this much, as who opens it from now on finds. */
void
fake_set_limits(const struct fake_limits *limits)
{
    pthread_mutex_lock(&fake_mutex);
    fake_limits = *limits;
    pthread_mutex_unlock(&fake_mutex);
}
