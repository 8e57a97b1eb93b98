/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Asynchronous events.
 *
 * Each object has a list of the types of events that happened and were not
 * read yet, oldest first.  One that happens again before it is read is one
 * event, the newest: a program that reads all learns the latest state last. */

#include "frontend.h"

#include <string.h>

#include "real.h"

/* What the core's enumeration promises. */
_Static_assert((int) EVENT_CQ_ERR == IBV_EVENT_CQ_ERR
               && (int) EVENT_QP_FATAL == IBV_EVENT_QP_FATAL
               && (int) EVENT_QP_REQ_ERR == IBV_EVENT_QP_REQ_ERR
               && (int) EVENT_QP_ACCESS_ERR == IBV_EVENT_QP_ACCESS_ERR
               && (int) EVENT_COMM_EST == IBV_EVENT_COMM_EST
               && (int) EVENT_SQ_DRAINED == IBV_EVENT_SQ_DRAINED
               && (int) EVENT_DEVICE_FATAL == IBV_EVENT_DEVICE_FATAL
               && (int) EVENT_PORT_ACTIVE == IBV_EVENT_PORT_ACTIVE
               && (int) EVENT_PORT_ERR == IBV_EVENT_PORT_ERR
               && (int) EVENT_SRQ_ERR == IBV_EVENT_SRQ_ERR
               && (int) EVENT_SRQ_LIMIT_REACHED == IBV_EVENT_SRQ_LIMIT_REACHED
               && (int) EVENT_QP_LAST_WQE_REACHED
                  == IBV_EVENT_QP_LAST_WQE_REACHED
               && (int) EVENT_GID_CHANGE == IBV_EVENT_GID_CHANGE,
               "events are passed on untranslated");

/* 'cq' and 'qp': whose events these are, at most one of them. */
void
fe_async_source_init(struct fe_source *source, struct ibv_cq *cq,
                     struct ibv_qp *qp)
{
    list_init(&source->node);
    source->n_pending = 0;
    source->n_reported = 0;
    source->cq = cq;
    source->qp = qp;
    source->srq = NULL;
}

/* Where 'object''s events go, or the port's if it is NULL. */
static struct fe_source *
source_of(struct fe_context *fc, enum device_event event, void *object)
{
    switch (event) {
    case EVENT_CQ_ERR:
        return &((struct fe_cq *) ((struct cq *) object)->aux)->async;

    case EVENT_QP_FATAL:
    case EVENT_QP_REQ_ERR:
    case EVENT_QP_ACCESS_ERR:
    case EVENT_COMM_EST:
    case EVENT_SQ_DRAINED:
    case EVENT_QP_LAST_WQE_REACHED:
        return &((struct fe_qp *) ((struct qp *) object)->aux)->async;

    case EVENT_SRQ_ERR:
    case EVENT_SRQ_LIMIT_REACHED:
        return &((struct fe_srq *) ((struct srq *) object)->aux)->async;

    case EVENT_DEVICE_FATAL:
    case EVENT_PORT_ACTIVE:
    case EVENT_PORT_ERR:
    case EVENT_GID_CHANGE:
    default:
        return &fc->port;
    }
}

/* Takes the event at index 'i' out of those of 'source'. */
static void
remove_pending(struct fe_source *source, uint32_t i)
{
    source->n_pending--;
    memmove(&source->pending[i], &source->pending[i + 1],
            source->n_pending - i);
}

static void
add_pending(struct fe_source *source, uint8_t event)
{
    for (uint32_t i = 0; i < source->n_pending; i++) {
        if (source->pending[i] == event) {
            remove_pending(source, i);
            break;
        }
    }
    if (source->n_pending < FE_MAX_PENDING) {
        source->pending[source->n_pending++] = event;
    }
}

/* The core's call; perhaps with a lane held. */
static void
handle_event(void *fc_, enum device_event event, void *object)
{
    struct fe_context *fc = fc_;
    struct fe_source *source = source_of(fc, event, object);

    evqueue_lock(&fc->async);
    add_pending(source, event);
    evqueue_add(&fc->async, &source->node);
    evqueue_unlock(&fc->async);
}

const struct device_ops fe_async_ops = {
    .event = handle_event,
    .forked = fe_context_forked,
};

/* Returns 0, or -1 and errno. */
FE_EXPORT int
ibv_get_async_event(struct ibv_context *context,
                    struct ibv_async_event *event)
{
    FE_VERB;
    struct fe_context *fc;
    struct fe_source *source;
    struct list *node;
    int error;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_get_async_event, fe_minus_one(ENOSYS), context,
                         event);
    }
    fc = fe_context(context);
    error = fe_context_adopt(context);
    if (!error) {
        error = evqueue_wait(&fc->async, &node);
    }
    if (error) {
        return fe_minus_one(error);
    }

    source = LIST_ELEMENT(node, struct fe_source, node);
    event->event_type = source->pending[0];
    remove_pending(source, 0);
    if (source->cq) {
        event->element.cq = source->cq;
    } else if (source->qp) {
        event->element.qp = source->qp;
    } else if (source->srq) {
        event->element.srq = source->srq;
    } else {
        event->element.port_num = FE_PORT_NUM;
    }
    source->n_reported++;
    evqueue_release(&fc->async, node, source->n_pending != 0);
    return 0;
}

/* Counts an acknowledgement in '*n_completedp'. */
static void
acknowledge(const struct device *device, pthread_mutex_t *mutex,
            pthread_cond_t *cond, uint32_t *n_completedp)
{
    if (!device_usable(device)) {
        return;                 /* In a forked child the mutex may be held. */
    }
    pthread_mutex_lock(mutex);
    ++*n_completedp;
    pthread_cond_signal(cond);
    pthread_mutex_unlock(mutex);
}

FE_EXPORT void
ibv_ack_async_event(struct ibv_async_event *event)
{
    FE_VERB;

    switch (event->event_type) {
    case IBV_EVENT_CQ_ERR: {
        struct ibv_cq *cq = event->element.cq;

        if (fe_is_ours(cq->context)) {
            acknowledge(fe_cq(cq)->core->device, &cq->mutex, &cq->cond,
                        &cq->async_events_completed);
            return;
        }
        break;
    }

    case IBV_EVENT_QP_FATAL:
    case IBV_EVENT_QP_REQ_ERR:
    case IBV_EVENT_QP_ACCESS_ERR:
    case IBV_EVENT_COMM_EST:
    case IBV_EVENT_SQ_DRAINED:
    case IBV_EVENT_PATH_MIG:
    case IBV_EVENT_PATH_MIG_ERR:
    case IBV_EVENT_QP_LAST_WQE_REACHED: {
        struct ibv_qp *qp = event->element.qp;

        if (fe_is_ours(qp->context)) {
            acknowledge(fe_qp(qp)->device, &qp->mutex, &qp->cond,
                        &qp->events_completed);
            return;
        }
        break;
    }

    case IBV_EVENT_SRQ_ERR:
    case IBV_EVENT_SRQ_LIMIT_REACHED: {
        struct ibv_srq *srq = event->element.srq;

        if (fe_is_ours(srq->context)) {
            acknowledge(fe_srq(srq)->device, &srq->mutex, &srq->cond,
                        &srq->events_completed);
            return;
        }
        break;
    }

    default:
        /* A port's, which nobody counts, or an object's that only real
         * devices have. */
        break;
    }
    REAL_CALL(ibv_ack_async_event, (void) 0, event);
}

/* For an object that is about to go, and about which the core says no more:
 * drops the events that the program has not read, and waits until it
 * acknowledged those that it has.  '*n_completed' is guarded by 'mutex'. */
void
fe_async_source_done(struct ibv_context *context, struct fe_source *source,
                     pthread_mutex_t *mutex, pthread_cond_t *cond,
                     const uint32_t *n_completed)
{
    struct evqueue *queue = &fe_context(context)->async;
    uint32_t n_reported;

    evqueue_lock(queue);
    evqueue_forget(queue, &source->node);
    n_reported = source->n_reported;
    evqueue_unlock(queue);

    pthread_mutex_lock(mutex);
    if (*n_completed != n_reported) {
        fe_explain(context, 0, "ibv_destroy_%s waits: the program has taken "
                   "%u events, and ibv_ack_async_event has counted %u",
                   source->cq ? "cq" : source->qp ? "qp" : "srq", n_reported,
                   *n_completed);
    }
    while (*n_completed != n_reported) {
        fe_cond_wait(cond, mutex);
    }
    pthread_mutex_unlock(mutex);
}
