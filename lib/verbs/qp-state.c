/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The state machine of queue pairs, as one table.
 *
 * Source: IBTA 10.3.1 and 11.2.5.2; which attributes a transition needs and
 * allows as the kernel's ib_modify_qp_is_ok() has it, so that a program meets
 * the same errors. */

#include <errno.h>
#include <string.h>

#include "base/thread-sched.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"
#include "verbs/pull.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"
#include "wire/counters.h"

/* How long the change to RTR waits for the agent in native mode.  Resolving
 * the peer's address takes the kernel a second at most. */
#define AWAIT_PATH_MS 3000

struct transition {
    uint8_t from, to;
    uint8_t type;               /* enum qp_type; 0: all. */
    uint32_t required, optional;        /* enum qp_attr_mask. */
};

#define INIT_ATTRS (QP_PKEY_INDEX | QP_PORT | QP_ACCESS_FLAGS)
#define RTR_OPTIONAL (QP_ALT_PATH | QP_ACCESS_FLAGS | QP_PKEY_INDEX)
#define RTS_OPTIONAL_UC (QP_CUR_STATE | QP_ACCESS_FLAGS | QP_ALT_PATH \
                         | QP_PATH_MIG_STATE)
#define RTS_OPTIONAL_RC (RTS_OPTIONAL_UC | QP_MIN_RNR_TIMER)

static const struct transition transitions[] = {
    { QPS_RESET, QPS_RESET, 0, 0, 0 },
    { QPS_INIT, QPS_RESET, 0, 0, 0 },
    { QPS_RTR, QPS_RESET, 0, 0, 0 },
    { QPS_RTS, QPS_RESET, 0, 0, 0 },
    { QPS_SQD, QPS_RESET, 0, 0, 0 },
    { QPS_SQE, QPS_RESET, 0, 0, 0 },
    { QPS_ERR, QPS_RESET, 0, 0, 0 },

    { QPS_INIT, QPS_ERR, 0, 0, 0 },
    { QPS_RTR, QPS_ERR, 0, 0, 0 },
    { QPS_RTS, QPS_ERR, 0, 0, 0 },
    { QPS_SQD, QPS_ERR, 0, 0, 0 },
    { QPS_SQE, QPS_ERR, 0, 0, 0 },
    { QPS_ERR, QPS_ERR, 0, 0, 0 },

    { QPS_RESET, QPS_INIT, QP_RC, INIT_ATTRS, 0 },
    { QPS_INIT, QPS_INIT, QP_RC, 0, INIT_ATTRS },
    { QPS_INIT, QPS_RTR, QP_RC,
      QP_AV | QP_PATH_MTU | QP_DEST_QPN | QP_RQ_PSN | QP_MAX_DEST_RD_ATOMIC
      | QP_MIN_RNR_TIMER, RTR_OPTIONAL },
    { QPS_RTR, QPS_RTS, QP_RC,
      QP_TIMEOUT | QP_RETRY_CNT | QP_RNR_RETRY | QP_SQ_PSN
      | QP_MAX_QP_RD_ATOMIC, RTS_OPTIONAL_RC },
    { QPS_RTS, QPS_RTS, QP_RC, 0, RTS_OPTIONAL_RC },
    { QPS_RTS, QPS_SQD, QP_RC, 0, QP_EN_SQD_ASYNC_NOTIFY },
    { QPS_SQD, QPS_RTS, QP_RC, 0, RTS_OPTIONAL_RC },
    { QPS_SQD, QPS_SQD, QP_RC, 0,
      QP_PORT | QP_AV | QP_TIMEOUT | QP_RETRY_CNT | QP_RNR_RETRY
      | QP_MAX_QP_RD_ATOMIC | QP_MAX_DEST_RD_ATOMIC | QP_ALT_PATH
      | QP_ACCESS_FLAGS | QP_PKEY_INDEX | QP_MIN_RNR_TIMER
      | QP_PATH_MIG_STATE },

    { QPS_RESET, QPS_INIT, QP_UC, INIT_ATTRS, 0 },
    { QPS_INIT, QPS_INIT, QP_UC, 0, INIT_ATTRS },
    { QPS_INIT, QPS_RTR, QP_UC,
      QP_AV | QP_PATH_MTU | QP_DEST_QPN | QP_RQ_PSN, RTR_OPTIONAL },
    { QPS_RTR, QPS_RTS, QP_UC, QP_SQ_PSN, RTS_OPTIONAL_UC },
    { QPS_RTS, QPS_RTS, QP_UC, 0, RTS_OPTIONAL_UC },
    { QPS_RTS, QPS_SQD, QP_UC, 0, QP_EN_SQD_ASYNC_NOTIFY },
    { QPS_SQD, QPS_RTS, QP_UC, 0, RTS_OPTIONAL_UC },
    { QPS_SQD, QPS_SQD, QP_UC, 0,
      QP_AV | QP_ALT_PATH | QP_ACCESS_FLAGS | QP_PKEY_INDEX
      | QP_PATH_MIG_STATE },
    { QPS_SQE, QPS_RTS, QP_UC, 0, QP_CUR_STATE | QP_ACCESS_FLAGS },

    { QPS_RESET, QPS_INIT, QP_UD, QP_PKEY_INDEX | QP_PORT | QP_QKEY, 0 },
    { QPS_INIT, QPS_INIT, QP_UD, 0, QP_PKEY_INDEX | QP_PORT | QP_QKEY },
    { QPS_INIT, QPS_RTR, QP_UD, 0, QP_PKEY_INDEX | QP_QKEY },
    { QPS_RTR, QPS_RTS, QP_UD, QP_SQ_PSN, QP_CUR_STATE | QP_QKEY },
    { QPS_RTS, QPS_RTS, QP_UD, 0, QP_CUR_STATE | QP_QKEY },
    { QPS_RTS, QPS_SQD, QP_UD, 0, QP_EN_SQD_ASYNC_NOTIFY },
    { QPS_SQD, QPS_RTS, QP_UD, 0, QP_CUR_STATE | QP_QKEY },
    { QPS_SQD, QPS_SQD, QP_UD, 0, QP_PKEY_INDEX | QP_QKEY },
    { QPS_SQE, QPS_RTS, QP_UD, 0, QP_CUR_STATE | QP_QKEY },
};

/* Returns in words which attribute is wrong: one of 'missing', or else of
 * 'extra'.  Returns NULL if there is none. */
static const char *
mask_fault(uint32_t missing, uint32_t extra)
{
#define ATTRIBUTE(NAME)                                                      \
    { QP_##NAME,                                                             \
      "the mask lacks IBV_QP_" #NAME ", which this change of state needs",   \
      "the mask has IBV_QP_" #NAME ", which this change of state forbids" }
    static const struct {
        uint32_t bit;
        const char *if_missing, *if_extra;
    } attributes[] = {
        ATTRIBUTE(CUR_STATE), ATTRIBUTE(EN_SQD_ASYNC_NOTIFY),
        ATTRIBUTE(ACCESS_FLAGS), ATTRIBUTE(PKEY_INDEX), ATTRIBUTE(PORT),
        ATTRIBUTE(QKEY), ATTRIBUTE(AV), ATTRIBUTE(PATH_MTU),
        ATTRIBUTE(TIMEOUT), ATTRIBUTE(RETRY_CNT), ATTRIBUTE(RNR_RETRY),
        ATTRIBUTE(RQ_PSN), ATTRIBUTE(MAX_QP_RD_ATOMIC), ATTRIBUTE(ALT_PATH),
        ATTRIBUTE(MIN_RNR_TIMER), ATTRIBUTE(SQ_PSN),
        ATTRIBUTE(MAX_DEST_RD_ATOMIC), ATTRIBUTE(PATH_MIG_STATE),
        ATTRIBUTE(CAP), ATTRIBUTE(DEST_QPN), ATTRIBUTE(RATE_LIMIT),
    };
#undef ATTRIBUTE

    for (size_t i = 0; i < sizeof attributes / sizeof attributes[0]; i++) {
        if (attributes[i].bit & (missing ? missing : extra)) {
            return missing ? attributes[i].if_missing : attributes[i].if_extra;
        }
    }
    return extra ? "the mask has an unknown attribute" : NULL;
}

/* Returns NULL if this change of state is legal with these attributes, else
 * the fault. */
static const char *
transition_fault(enum qp_type type, uint8_t from, uint8_t to, uint32_t mask)
{
    for (size_t i = 0; i < sizeof transitions / sizeof transitions[0]; i++) {
        const struct transition *t = &transitions[i];
        if (t->from == from && t->to == to && (!t->type || t->type == type)) {
            return mask_fault(t->required & ~mask,
                              mask & ~(t->required | t->optional | QP_STATE));
        }
    }
    return "there is no such change of state";
}

/* Returns in words which of the values that 'mask' selects of '*attr' is
 * impossible, or NULL.  There is no second path to migrate to, as on any RoCE
 * device. */
const char *
qp_values_fault(const struct device_attr *device, const struct qp_attr *attr,
                uint32_t mask)
{
    const struct {
        uint32_t bit;           /* In 'mask'. */
        bool is_wrong;
        const char *fault;
    } checks[] = {
        { QP_PORT, attr->port != 1, "port_num is not 1" },
        { QP_PKEY_INDEX, attr->pkey_index, "pkey_index is not 0" },
        { QP_ALT_PATH, true, "the device has no alternate paths" },
        { QP_PATH_MIG_STATE, attr->path_mig_state,
          "the device has no alternate paths" },
        { QP_TIMEOUT, attr->timeout > 31, "timeout exceeds 31" },
        { QP_RETRY_CNT, attr->retry_cnt > 7, "retry_cnt exceeds 7" },
        { QP_RNR_RETRY, attr->rnr_retry > 7, "rnr_retry exceeds 7" },
        { QP_MIN_RNR_TIMER, attr->min_rnr_timer > 31,
          "min_rnr_timer exceeds 31" },
        { QP_MAX_QP_RD_ATOMIC, attr->max_rd_atomic > REPLY_MAX,
          "max_rd_atomic exceeds the device's max_qp_init_rd_atom" },
        { QP_MAX_DEST_RD_ATOMIC, attr->max_dest_rd_atomic > REPLY_MAX,
          "max_dest_rd_atomic exceeds the device's max_qp_rd_atom" },
        { QP_PATH_MTU, attr->path_mtu < 1 || attr->path_mtu > 5,
          "path_mtu is no enum ibv_mtu" },
        { QP_AV, !attr->has_grh, "RoCE needs an address with is_global" },
        { QP_AV, attr->sgid_index >= device->n_gids,
          "sgid_index names no GID of the port" },
    };

    for (size_t i = 0; i < sizeof checks / sizeof checks[0]; i++) {
        if (mask & checks[i].bit && checks[i].is_wrong) {
            return checks[i].fault;
        }
    }
    return NULL;
}

/* May the address that 'mask' and '*attr' have become that of 'qp'?  Once a
 * path was chosen by it, it stays the same; what else there is in an address
 * vector may change. */
static bool
address_is_valid(const struct qp *qp, const struct qp_attr *attr,
                 uint32_t mask, uint8_t from)
{
    return !(mask & QP_AV) || from != QPS_SQD
           || (attr->sgid_index == qp->attr.sgid_index
               && !memcmp(attr->dgid, qp->attr.dgid, sizeof attr->dgid));
}

/* As qp_modify_fault(), with the lane of 'qp' held. */
static const char *
find_fault(const struct qp *qp, const struct qp_attr *attr, uint32_t mask)
{
    uint8_t from = atomic_load(&qp->state);
    uint8_t to = mask & QP_STATE ? attr->state : from;

    if (mask & QP_CUR_STATE && attr->cur_state != from) {
        return "cur_qp_state is not the QP's state";
    }
    const char *fault = transition_fault(qp->type, from, to, mask);
    if (fault) {
        return fault;
    }
    if (!address_is_valid(qp, attr, mask, from)) {
        return "the GIDs of a connected QP cannot change";
    }
    return qp_values_fault(&qp->device->attr, attr, mask);
}

/* Returns in words why qp_modify() refuses these arguments as invalid, or NULL
 * if it does not. */
const char *
qp_modify_fault(struct qp *qp, const struct qp_attr *attr, uint32_t mask)
{
    pthread_mutex_lock(&qp->device->mutex);
    qp_lock(qp);
    const char *fault = find_fault(qp, attr, mask);
    qp_unlock(qp);
    pthread_mutex_unlock(&qp->device->mutex);
    return fault;
}

/* Copies what 'mask' selects of '*src' to '*dst'. */
static void
copy_attrs(struct qp_attr *dst, const struct qp_attr *src, uint32_t mask)
{
#define COPY(BIT, MEMBER)             \
    if (mask & (BIT)) {               \
        dst->MEMBER = src->MEMBER;    \
    }
    COPY(QP_ACCESS_FLAGS, access)
    COPY(QP_EN_SQD_ASYNC_NOTIFY, en_sqd_async_notify)
    COPY(QP_PKEY_INDEX, pkey_index)
    COPY(QP_PORT, port)
    COPY(QP_QKEY, qkey)
    COPY(QP_PATH_MTU, path_mtu)
    COPY(QP_TIMEOUT, timeout)
    COPY(QP_RETRY_CNT, retry_cnt)
    COPY(QP_RNR_RETRY, rnr_retry)
    COPY(QP_RQ_PSN, rq_psn)
    COPY(QP_SQ_PSN, sq_psn)
    COPY(QP_MAX_QP_RD_ATOMIC, max_rd_atomic)
    COPY(QP_MAX_DEST_RD_ATOMIC, max_dest_rd_atomic)
    COPY(QP_MIN_RNR_TIMER, min_rnr_timer)
    COPY(QP_DEST_QPN, dest_qpn)
    COPY(QP_AV, sgid_index)
    COPY(QP_AV, has_grh)
    COPY(QP_AV, sl)
    COPY(QP_AV, traffic_class)
    COPY(QP_AV, flow_label)
    COPY(QP_AV, hop_limit)
#undef COPY
    if (mask & QP_AV) {
        memcpy(dst->dgid, src->dgid, sizeof dst->dgid);
        memcpy(dst->dmac, src->dmac, sizeof dst->dmac);
    }
    dst->rq_psn &= CHAN_PSN_MASK;
    dst->sq_psn &= CHAN_PSN_MASK;
    dst->dest_qpn &= CHAN_QPN_MASK;
    dst->sl &= 0xf;
    dst->flow_label &= 0xfffff;
}

/* Sets the state of 'qp', whose lane is held, and shows it to the agent. */
void
qp_set_state(struct qp *qp, enum qp_state state)
{
    const struct offload_ops *offload = qp_lane(qp)->offload;

    if (offload) {
        offload->state_changes(qp);
    }
    atomic_store_explicit(&qp->state, state, memory_order_relaxed);
    atomic_store_explicit(&qp->row->qp,
                          counters_qp_word(qp->qpn, state, qp->type),
                          memory_order_relaxed);
    if (qp_lane(qp)->bypass) {
        qp_lane(qp)->bypass->update(qp_lane(qp), qp, true);
    }
}

/* Moves 'qp', whose lane is held, to the error state and flushes its
 * queues. */
void
qp_set_error(struct qp *qp, struct cq_poller *poller)
{
    bool already = atomic_load(&qp->state) == QPS_ERR;

    if (qp->bound == QP_OFFLOADED) {
        qp_executor(qp)->seal(qp, poller);
    }
    stop_begin(qp, false);
    qp_set_state(qp, QPS_ERR);
    spin_lock(&qp->rq->lock);   /* Who posts a receive now sees the state... */
    spin_unlock(&qp->rq->lock); /* ...or we see the receive. */
    sq_flush(qp, poller);
    qp->engine->flush_receives(qp, poller);
    if (qp->srq && !already) {
        /* It takes no more (IBTA 11.6.3.3). */
        device_event(qp->device, EVENT_QP_LAST_WQE_REACHED, qp);
    }
}

/* A work request of 'qp', no RC one, whose lane is held, failed here: flushes
 * the send queue and stops it.  Receiving goes on (IBTA 10.3.1.7). */
void
qp_set_sq_error(struct qp *qp, struct cq_poller *poller)
{
    qp_set_state(qp, QPS_SQE);
    sq_flush(qp, poller);
}

/* Does what the change from 'from' to 'to' asks for; the lane is held. */
static void
enter_state(struct qp *qp, uint8_t from, uint8_t to, uint32_t mask)
{
    if (qp->bound == QP_OFFLOADED) {
        qp_executor(qp)->modify(qp, from, to, mask);
        if (to != QPS_RESET && atomic_load(&qp->state) != from) {
            return;             /* The executor has failed the QP. */
        }
    }
    if (to == QPS_RESET) {
        stop_begin(qp, false);
        qp_set_state(qp, QPS_RESET);
        atomic_store(&qp->awaited_psn, QP_NO_PSN);
        sq_reset(qp);
        qp->engine->modify(qp, from, to, mask);
        qp->attr = (struct qp_attr) { 0 };
        return;
    } else if (to == QPS_ERR) {
        qp_set_error(qp, NULL);
        return;
    }
    if (from == QPS_INIT && to == QPS_RTR) {
        qp->peer_qpn = qp->attr.dest_qpn;
        qp->resp.psn = qp->attr.rq_psn;
        qp->resp.acked = (qp->attr.rq_psn - 1) & CHAN_PSN_MASK;
        atomic_store(&qp->awaited_psn,
                     qp->type == QP_UC ? QP_ANY_PSN : qp->attr.rq_psn);
    } else if (from == QPS_RTR && to == QPS_RTS) {
        sq_start(qp, qp->attr.sq_psn);
    }
    qp->engine->modify(qp, from, to, mask);
    qp_set_state(qp, to);
    if (to == QPS_RTS) {
        if (qp->source) {
            pull_sends(qp);
        }
        sq_resume(qp);
    } else if (from == QPS_RTS && to == QPS_SQD) {
        sq_drain(qp);
    }
}

/* 'qp' has no path, and is not in RTR after all. */
static void
take_back(struct qp *qp)
{
    channel_unwish(qp->device, qp);
    qp_lock(qp);
    if (atomic_load(&qp->state) == QPS_RTR) {
        qp_set_state(qp, QPS_INIT);
    }
    qp_unlock(qp);
}

static bool
is_stop(const struct qp_attr *attr, uint32_t mask)
{
    return mask & QP_STATE
           && (attr->state == QPS_ERR || attr->state == QPS_RESET);
}

/* Does the part of qp_modify() that needs no agent.  Returns EINPROGRESS if
 * 'qp' has asked for a path and the caller is to wait for the answer. */
static int
modify(struct qp *qp, const struct qp_attr *attr, uint32_t mask)
{
    struct device *device = qp->device;
    int error = 0;

    if (!device_usable(device)) {
        return EIO;
    }
    pthread_mutex_lock(&device->mutex);
    if (device->has_thread) {
        /* The application may have become real-time since it opened the
         * device. */
        thread_sched_outrank_caller(device->thread);
    }
    if (is_stop(attr, mask)) {
        ENGINES_CALL(device, objects.qp_stopping, qp);
    }
    qp_lock(qp);
    uint8_t from = atomic_load(&qp->state);
    uint8_t to = mask & QP_STATE ? attr->state : from;
    bool ok = !find_fault(qp, attr, mask);
    if (ok && to != QPS_RESET) {
        if (from == QPS_RTS && to == QPS_SQD) {
            qp->attr.en_sqd_async_notify = false;
        }
        copy_attrs(&qp->attr, attr, mask);
    }
    if (ok) {
        enter_state(qp, from, to, mask);
    }
    qp_unlock(qp);
    if (ok && to == QPS_RESET) {
        cq_forget_qp(qp->send_cq, qp->qpn);
        cq_forget_qp(qp->recv_cq, qp->qpn);
    }

    bool connected = ok && qp->type != QP_UD;
    if (connected && to == QPS_RESET) {
        channel_unwish(device, qp);
        qp_unbind(qp);
    } else if (connected && from == QPS_INIT && to == QPS_RTR) {
        channel_wish(device, qp);
    }
    if (ok) {
        ENGINES_TRY(error, device, objects.qp_modified, qp, from, to, mask);
    }
    if (error && from == QPS_INIT) {
        take_back(qp);
    } else if (connected && from == QPS_INIT && to == QPS_RTR && qp->native) {
        error = EINPROGRESS;
    }
    pthread_mutex_unlock(&device->mutex);
    return ok ? error : EINVAL;
}

static int
poll_path(struct control_op *op)
{
    int error = 0;

    ENGINES_TRY(error, op->device, objects.qp_has_path, op->object);
    return error;
}

static int
finish_path(struct control_op *op)
{
    (void) op;
    return 0;
}

static void
abandon_path(struct control_op *op)
{
    struct qp *qp = op->object;

    pthread_mutex_lock(&op->device->mutex);
    take_back(qp);
    if (qp->bound) {
        qp_unbind(qp);          /* The answer came after the cancellation. */
    }
    pthread_mutex_unlock(&op->device->mutex);
}

static void
await_path(struct control_op *op, const void *qp_)
{
    struct qp *qp = (struct qp *) qp_;

    op->timeout_ms = op->timeout_ms ? op->timeout_ms : AWAIT_PATH_MS;
    op->object = qp;
    op->finish = finish_path;
    op->abandon = abandon_path;
    control_submit_poll(qp->device, op, poll_path);
}

/* Changes the attributes of 'qp' that 'mask' (enum qp_attr_mask) selects, and
 * with QP_STATE its state.  Waits until a stop is complete (stop.h).
 *
 * Returns 0; EINVAL if the transition, the attributes for it or a value are
 * illegal; EIO; in native mode, to RTR, the errno for which there is no path
 * to the peer. */
int
qp_modify(struct qp *qp, const struct qp_attr *attr, uint32_t mask)
{
    int error = modify(qp, attr, mask);
    void *unused;

    if (!error && is_stop(attr, mask)) {
        stop_await(qp);
    }
    return error != EINPROGRESS
           ? error : control_wait(qp->device, await_path, qp, &unused);
}

/* Moves 'qp' to 'state', ERR or RESET, and leaves stop_run() to the caller.
 * Returns as qp_modify(). */
int
qp_stop(struct qp *qp, enum qp_state state)
{
    return modify(qp, &(struct qp_attr) { .state = state }, QP_STATE);
}

/* As qp_modify() without waiting: the result goes to op->done().  Until then
 * 'qp' must be neither modified nor destroyed.  After a stop, stop_run() is
 * left to the caller. */
void
qp_modify_async(struct qp *qp, const struct qp_attr *attr, uint32_t mask,
                struct control_op *op)
{
    int error = modify(qp, attr, mask);

    if (error == EINPROGRESS) {
        await_path(op, qp);
    } else {
        op->done(op, error, error ? NULL : qp);
    }
}

/* Returns whether the number of 'qp' is that of a QP on the HCA. */
bool
qp_is_native(const struct qp *qp)
{
    pthread_mutex_lock(&qp->device->mutex);
    bool native = qp->native != NULL;
    pthread_mutex_unlock(&qp->device->mutex);
    return native;
}

/* Stores a number that changes with each request that 'qp' executes for its
 * peer.  Returns false if there is none: after a reset, or on an adapter that
 * does not tell. */
bool
qp_get_rq_psn(struct qp *qp, uint32_t *psnp)
{
    qp_lock(qp);
    *psnp = qp->resp.psn;
    bool is_known = atomic_load(&qp->state) >= QPS_RTR
                    && (qp->bound != QP_OFFLOADED
                        || !qp_lane(qp)->offload->get_rq_psn(qp, psnp));
    qp_unlock(qp);
    return is_known;
}

/* Copies the attributes and the state of 'qp' to '*attr'. */
void
qp_query(struct qp *qp, struct qp_attr *attr)
{
    qp_lock(qp);
    *attr = qp->attr;
    attr->state = attr->cur_state = atomic_load(&qp->state);
    attr->sq_psn = qp->sq.psn;
    attr->rq_psn = qp->resp.psn;
    attr->sq_draining = qp->sq.draining;
    qp_unlock(qp);
}
