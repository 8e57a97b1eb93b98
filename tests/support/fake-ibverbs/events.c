/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Asynchronous events.  All but fetching and acknowledging them is done with
 * the lock held. */

#include "support/fake-ibverbs/fake.h"

#include <unistd.h>

static pthread_cond_t acknowledged = PTHREAD_COND_INITIALIZER;

/* Raises an event.  What finds no room is lost. */
void
fake_event(struct ibv_context *ibv, enum ibv_event_type type,
           struct ibv_qp *qp)
{
    struct fake_context *context = (struct fake_context *) ibv;
    uint32_t n = sizeof context->events / sizeof context->events[0];
    struct ibv_async_event event = { .event_type = type };

    fake_release(UINT64_MAX);
    if (qp) {
        event.element.qp = qp;
    } else {
        event.element.port_num = 1;
    }
    if (context->head - context->tail < n) {
        context->events[context->head++ % n] = event;
        ssize_t written = write(context->async_write, "", 1);
        (void) written;
    }
}

static bool
is_of_qp(const struct ibv_async_event *event)
{
    return event->event_type == IBV_EVENT_QP_LAST_WQE_REACHED
           || (event->event_type <= IBV_EVENT_SQ_DRAINED
               && event->event_type != IBV_EVENT_CQ_ERR);
}

/* 'qp' is about to go: waits until its events that were fetched are
 * acknowledged; the others are gone with it. */
void
fake_forget_events(struct fake_qp *qp)
{
    struct fake_context *context = (struct fake_context *) qp->ibv.context;
    uint32_t n = sizeof context->events / sizeof context->events[0];

    while (qp->n_unacked) {
        pthread_cond_wait(&acknowledged, &fake_mutex);
    }
    uint32_t head = context->tail;

    for (uint32_t i = context->tail; i != context->head; i++) {
        struct ibv_async_event event = context->events[i % n];
        if (!is_of_qp(&event) || event.element.qp != &qp->ibv) {
            context->events[head++ % n] = event;
        }
    }
    context->head = head;
}

int
ibv_get_async_event(struct ibv_context *ibv, struct ibv_async_event *event)
{
    struct fake_context *context = (struct fake_context *) ibv;
    uint32_t n = sizeof context->events / sizeof context->events[0];
    char byte;

    if (read(ibv->async_fd, &byte, 1) != 1) {
        return -1;
    }
    pthread_mutex_lock(&fake_mutex);
    bool found = context->tail != context->head;
    if (found) {
        *event = context->events[context->tail++ % n];
        if (is_of_qp(event)) {
            ((struct fake_qp *) event->element.qp)->n_unacked++;
        }
    }
    pthread_mutex_unlock(&fake_mutex);
    return found ? 0 : -1;
}

void
ibv_ack_async_event(struct ibv_async_event *event)
{
    pthread_mutex_lock(&fake_mutex);
    if (is_of_qp(event)) {
        ((struct fake_qp *) event->element.qp)->n_unacked--;
        pthread_cond_broadcast(&acknowledged);
    }
    pthread_mutex_unlock(&fake_mutex);
}
