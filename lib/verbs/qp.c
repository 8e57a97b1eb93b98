/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/qp.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/wrap.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"
#include "verbs/mr.h"
#include "verbs/mw.h"
#include "verbs/qp-private.h"
#include "verbs/refusal.h"
#include "verbs/srq.h"
#include "wire/counters.h"

/* Prepares '*wq' for 'max_wr' entries of 'base' bytes and what the limits
 * add.  Returns 0 or ENOMEM. */
int
wq_init(struct wq *wq, size_t base, uint32_t max_wr, uint32_t max_sge,
        uint32_t max_inline)
{
    size_t body = max_sge * sizeof(struct sge);
    uint32_t n = 1;

    if (body < max_inline) {
        body = max_inline;
    }
    while (n < max_wr) {
        n *= 2;
    }
    wq->max_wr = max_wr;
    wq->max_sge = max_sge;
    wq->max_inline = max_inline;
    wq->mask = n - 1;
    wq->stride = (base + body + 15) / 16 * 16;
    wq->entries = aligned_alloc(64, ((size_t) n * wq->stride + 63) / 64 * 64);
    return wq->entries ? 0 : ENOMEM;
}

/* Returns the operations of the engine that owns QPs of 'type', or NULL. */
static const struct engine_qp_ops *
find_owner(const struct device *device, unsigned int type)
{
    for (const struct engine *const *e = device->engines; *e; e++) {
        if (type <= QP_UD && (*e)->qp_types & 1u << type) {
            return (*e)->qp;
        }
    }
    return NULL;
}

static int
check_init(const struct pd *pd, const struct qp_init *init)
{
    const struct device_attr *attr = &pd->device->attr;

    if (!init->send_cq || !init->recv_cq
        || init->send_cq->device != pd->device
        || init->recv_cq->device != pd->device
        || init->max_send_wr > attr->max_qp_wr
        || init->max_recv_wr > attr->max_qp_wr
        || init->max_send_sge > attr->max_sge
        || init->max_recv_sge > attr->max_sge
        || init->max_inline > attr->max_inline
        || init->qpn == 1 || init->qpn >= CHAN_QPN_MASK
        || (init->srq && init->srq->device != pd->device)) {
        return EINVAL;
    }
    return 0;
}

static void
free_queues(struct qp *qp)
{
    free(qp->sq.wq.entries);
    free(qp->own_rq.wq.entries);
    free(qp->srq_wqe);
    if (qp->engine->destroy) {
        qp->engine->destroy(qp);
    }
}

/* Prepares the send queue of 'qp'.  Inline data takes the place of an entry's
 * SGEs, so the QP gets at least that much inline room, as on rxe and mlx5.
 * Returns 0 or ENOMEM. */
static int
init_send_queue(struct qp *qp, const struct qp_init *init)
{
    struct wq *wq = &qp->sq.wq;
    uint32_t limit = qp->device->attr.max_inline;

    /* An inline request names its data by an SGE. */
    uint32_t max_sge = init->max_inline && !init->max_send_sge
                       ? 1 : init->max_send_sge;
    int error = wq_init(wq, sizeof(struct swqe), init->max_send_wr, max_sge,
                        init->max_inline);

    wq->asked_inline = init->max_inline;
    if (!init->source) {        /* A VM's driver has no inline data. */
        uint32_t room = wq->stride - sizeof(struct swqe);

        wq->max_inline = room < limit ? room : limit;
    }
    return error;
}

static int
init_queues(struct qp *qp, const struct qp_init *init)
{
    int error = init_send_queue(qp, init);
    if (!error) {
        error = wq_init(&qp->own_rq.wq, sizeof(struct rwqe),
                        init->srq ? 0 : init->max_recv_wr,
                        init->srq ? 0 : init->max_recv_sge,
                        sizeof(struct sge));    /* See pull.c. */
        qp->own_rq.wq.max_inline = 0;
    }
    if (!error && init->srq) {
        qp->srq_wqe = malloc(sizeof(struct rwqe)
                             + (init->srq->rq.wq.max_sge + 1)
                               * sizeof(struct sge));
        error = qp->srq_wqe ? 0 : ENOMEM;
    }
    if (!error) {
        error = qp->engine->create(qp);
    }
    if (error) {
        free_queues(qp);
        return error;
    }
    qp->rq = &qp->own_rq;
    qp->sq.head = qp->sq.sent = qp->sq.tail = wrap_first_count(WRAP_STEPS);
    qp->rq->head = qp->rq->tail = wrap_first_count(WRAP_STEPS);
    spin_init(&qp->rq->lock);
    list_init(&qp->resp.ack_node);
    list_init(&qp->windows);
    return 0;
}

static void
count_qps(struct device *device, int n)
{
    struct counters_head *counters = atomic_load(&device->counters);
    if (counters) {
        atomic_fetch_add(&counters->n_qps, n);
    }
}

/* Makes 'qp', which has its number, known.  The mutex is held. */
static int
enter_qp(struct device *device, struct qp *qp)
{
    qp->row = session_row(device, qp->qpn);
    qp->mark = session_mark(device, qp->row);
    atomic_store_explicit(qp->mark, 0, memory_order_relaxed);
    memset((void *) qp->row, 0, sizeof *qp->row);
    if (!qp_lane(qp)) {
        atomic_init(&qp->lane, device_limbo(device));
    }
    int error = id_table_add_at(&device->qps, qp->qpn, qp);
    if (error) {
        return error;
    }
    error = qp->engine->enter(qp);
    if (error) {
        id_table_remove_at(&device->qps, qp->qpn);
        return error;
    }
    list_push_back(&device->qp_list, &qp->device_node);
    count_qps(device, 1);
    return 0;
}

static void
use_parts(const struct qp *qp, int n)
{
    atomic_fetch_add(&qp->pd->n_users, n);
    atomic_fetch_add(&qp->send_cq->n_users, n);
    atomic_fetch_add(&qp->recv_cq->n_users, n);
    if (qp->srq) {
        atomic_fetch_add(&qp->srq->n_users, n);
    }
}

static int
prepare_qp(struct pd *pd, const struct qp_init *init, struct qp **qpp)
{
    struct device *device = pd->device;

    if (!device_usable(device)) {
        return EIO;
    }
    const struct engine_qp_ops *engine = find_owner(device, init->type);
    int error = engine ? check_init(pd, init) : EOPNOTSUPP;
    if (error) {
        return error;
    }
    struct qp *qp = aligned_alloc(64, (engine->size + 63) / 64 * 64);
    if (!qp) {
        return ENOMEM;
    }
    memset(qp, 0, engine->size);
    *qp = (struct qp) { .device = device, .pd = pd, .type = init->type,
                        .send_cq = init->send_cq, .recv_cq = init->recv_cq,
                        .sig_all = init->sig_all, .source = init->source,
                        .recv_pd = init->srq ? init->srq->pd : pd,
                        .srq = init->srq, .awaited_psn = QP_NO_PSN,
                        .spread.td = spread_of_td(init->thread_domain),
                        .engine = engine, .aux = init->aux };
    error = init_queues(qp, init);
    if (error) {
        refusal_report_resource(device, "create a queue pair", error);
        free(qp);
        return error;
    }
    use_parts(qp, 1);
    *qpp = qp;
    return 0;
}

static int
finish_qp(struct control_op *op)
{
    struct qp *qp = op->object;

    qp->qpn = op->id;
    pthread_mutex_lock(&qp->device->mutex);
    int error = enter_qp(qp->device, qp);
    pthread_mutex_unlock(&qp->device->mutex);
    return error;
}

static void
free_qp(struct qp *qp)
{
    ENGINES_CALL(qp->device, objects.qp_destroy, qp);
    use_parts(qp, -1);
    free_queues(qp);
    device_free_late(qp->device, qp, qp->aux);
}

static void
abandon_qp(struct control_op *op)
{
    free_qp(op->object);
}

/* Makes a queue pair in state RESET.  The limits in '*init' must be within
 * the device's.  The QP, or an error as of qp_create(), goes to
 * op->done(). */
void
qp_create_async(struct pd *pd, const struct qp_init *init,
                struct control_op *op)
{
    struct qp *qp;
    int error = prepare_qp(pd, init, &qp);

    op->id = init->qpn;
    if (!error) {
        ENGINES_TRY(error, pd->device, objects.qp_create, qp, &op->id);
        if (error) {
            free_qp(qp);
        }
    }
    if (error) {
        op->done(op, error, NULL);
        return;
    }
    op->kind = PORT_LEASE_QP;
    op->n_ids = qp->native ? 1
                : init->n_qpns < LEASE_MAX_QPNS ? init->n_qpns
                : LEASE_MAX_QPNS;
    op->object = qp;
    op->finish = finish_qp;
    op->abandon = abandon_qp;
    control_submit(pd->device, op);
}

struct qp_args {
    struct pd *pd;
    const struct qp_init *init;
};

static void
start_qp(struct control_op *op, const void *args_)
{
    const struct qp_args *args = args_;
    qp_create_async(args->pd, args->init, op);
}

/* The same, waiting.  Returns 0 and the QP in '*qpp'; EINVAL for bad limits,
 * CQs of another device or an impossible number; EOPNOTSUPP for a type that
 * is not offered; ENOMEM, also at the port's limit; EEXIST if the wanted
 * number is in use, by whomever; EAGAIN if the agent does not answer; EIO;
 * EDEADLK from the device's own thread. */
int
qp_create(struct pd *pd, const struct qp_init *init, struct qp **qpp)
{
    const struct qp_args args = { pd, init };
    void *object;
    int error = control_wait(pd->device, start_qp, &args, &object);

    *qpp = object;
    return error;
}

/* Moves 'qp' back to the limbo, from whichever lane it is on: with 'keep' what
 * is under way will be repeated, else the peer is told that it is over.  The
 * mutex is held. */
static void
leave_lane(struct qp *qp, bool keep)
{
    struct lane *limbo = device_limbo(qp->device);
    struct lane *lane = atomic_load(&qp->lane);

    qp->device->observer->leaving(qp);
    if (lane == limbo || qp->type == QP_UD) {
        return;
    }
    ENGINES_CALL(qp->device, objects.qp_unbinding, qp);
    spin_lock(&limbo->lock);
    spin_lock(&lane->lock);
    if (qp->bound == QP_OFFLOADED) {
        qp_executor(qp)->leave_path(qp, keep);
        qp->sq.fail_status = 0;       /* It will again. */
    }
    if (keep) {
        stop_note_leaving(qp);
    } else {
        stop_begin(qp, false);
    }
    qp->engine->leave_path(qp, keep);
    lane_settle(lane);
    struct lane_gone gone = lane->gone;
    lane_remove_qp(lane, qp);
    lane->gone = keep ? gone : lane->gone;      /* It may come back. */
    qp->bound = QP_UNBOUND;
    if (qp->shares_here) {
        qp->shares_here = false;
        atomic_fetch_sub(&qp->srq->n_here, 1);
    }
    if (lane_add_qp(limbo, qp)) {
        /* No memory: unseen by timers there, which it needs only when it has
         * something to send again. */
        device_log(qp->device, "qp %#x: no memory", (unsigned) qp->qpn);
    }
    atomic_store(&qp->lane, limbo);
    lane_unlock(lane);
    spin_unlock(&limbo->lock);
    cq_remove_lane(qp->send_cq, lane);
    cq_remove_lane(qp->recv_cq, lane);
    channel_forget_lane(lane);
}

/* Takes 'qp' off its lane for good.  The mutex is held. */
void
qp_unbind(struct qp *qp)
{
    qp->travels = false;
    leave_lane(qp, false);
    ENGINES_CALL(qp->device, objects.qp_unbound, qp, false);
}

/* Takes 'qp' off its lane, to go on on another one.  The mutex is held. */
void
qp_detach(struct qp *qp)
{
    leave_lane(qp, true);
    qp_lock(qp);
    qp->resp.syndrome = 0;      /* The peer begins again, too. */
    qp->resp.nak_sent = false;
    qp_unlock(qp);
}

/* Destroys 'qp', after calls in progress on it; takes NULL.  Its outstanding
 * work requests do not complete, and completions that nobody has polled are
 * gone.  Waits until the stop is complete (stop.h).  Returns 0 or EIO. */
int
qp_destroy(struct qp *qp)
{
    if (!qp) {
        return 0;
    }
    struct device *device = qp->device;
    if (!device_usable(device)) {
        return EIO;
    }
    pthread_mutex_lock(&device->mutex);
    ENGINES_CALL(device, objects.qp_stopping, qp);
    channel_unwish(device, qp);
    qp_unbind(qp);
    if (id_table_remove_at(&device->qps, qp->qpn)) {
        device_pass_lanes(device);      /* A lane's holder has looked it up. */
    }
    ENGINES_CALL(device, objects.qp_unbound, qp, true);
    qp->engine->leave(qp);
    atomic_store_explicit(&qp->row->qp, 0, memory_order_relaxed);
    list_remove(&qp->device_node);
    cq_forget_qp(qp->send_cq, qp->qpn);
    cq_forget_qp(qp->recv_cq, qp->qpn);
    session_put_qpn(device, qp->qpn);
    count_qps(device, -1);
    pthread_mutex_unlock(&device->mutex);
    qp_close(qp);
    mw_forget_qp(qp);
    stop_await(qp);

    free_qp(qp);
    return 0;
}
