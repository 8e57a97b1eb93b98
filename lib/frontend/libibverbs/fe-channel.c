/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completion channels. */

#include "frontend.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/absence.h"
#include "fe-signals.h"
#include "frontend/testing/inject.h"
#include "loop.h"
#include "progress/await.h"
#include "real.h"
#include "verbs/refusal.h"

FE_EXPORT struct ibv_comp_channel *
ibv_create_comp_channel(struct ibv_context *context)
{
    FE_VERB;
    struct fe_channel *channel;
    int error;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_create_comp_channel, fe_null(ENOSYS), context);
    }
    error = fe_context_adopt(context);
    error = error ? error : inject_call("ibv_create_comp_channel");
    if (error) {
        return fe_null(error);
    }
    channel = calloc(1, sizeof *channel);
    if (!channel) {
        return fe_null(ENOMEM);
    }
    error = evqueue_init(&channel->queue);
    if (error) {
        refusal_report_resource(fe_context(context)->core,
                                "create a completion channel", error);
        free(channel);
        return fe_null(error);
    }
    list_init(&channel->cqs);
    channel->device = fe_context(context)->core;
    channel->ibv.context = context;
    channel->ibv.fd = channel->queue.fd;
    loop_enable();
    return &channel->ibv;
}

FE_EXPORT int
ibv_destroy_comp_channel(struct ibv_comp_channel *ibv)
{
    FE_VERB;
    struct ibv_context *context = ibv->context;
    struct fe_channel *channel;
    bool in_use;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_destroy_comp_channel, ENOSYS, ibv);
    }
    if (!device_usable(fe_channel(ibv)->device)) {
        close(fe_channel(ibv)->queue.fd);       /* The rest is the parent's. */
        return 0;
    }
    pthread_mutex_lock(&context->mutex);
    in_use = ibv->refcnt != 0;
    pthread_mutex_unlock(&context->mutex);
    if (in_use) {
        return fe_error(fe_explain(context, EBUSY, "ibv_destroy_comp_channel: "
                                   "a CQ still uses the channel"));
    }
    channel = fe_channel(ibv);
    evqueue_uninit(&channel->queue);
    free(channel);
    return 0;
}

/* A CQ of 'context' starts to use 'ibv', which may be NULL.  Returns 0 or an
 * errno value. */
int
fe_channel_ref(struct ibv_comp_channel *ibv, struct ibv_context *context)
{
    if (ibv) {
        if (ibv->context != context) {
            return fe_explain(context, EINVAL, "ibv_create_cq: the channel is "
                              "another context's");
        } else if (!device_usable(fe_channel(ibv)->device)) {
            return fe_refuse_inherited(context, "completion channel");
        }
        pthread_mutex_lock(&context->mutex);
        ibv->refcnt++;
        pthread_mutex_unlock(&context->mutex);
    }
    return 0;
}

void
fe_channel_unref(struct ibv_comp_channel *ibv)
{
    if (ibv) {
        pthread_mutex_lock(&ibv->context->mutex);
        ibv->refcnt--;
        pthread_mutex_unlock(&ibv->context->mutex);
    }
}

/* 'cq', which names its channel, if any, may be waited for. */
void
fe_channel_add(struct fe_cq *cq)
{
    if (cq->ibv.channel) {
        struct fe_channel *channel = fe_channel(cq->ibv.channel);

        evqueue_lock(&channel->queue);
        list_push_back(&channel->cqs, &cq->channel_node);
        evqueue_unlock(&channel->queue);
    }
}

/* No longer. */
void
fe_channel_remove(struct fe_cq *cq)
{
    if (cq->ibv.channel) {
        struct fe_channel *channel = fe_channel(cq->ibv.channel);

        evqueue_lock(&channel->queue);
        list_remove(&cq->channel_node);
        evqueue_unlock(&channel->queue);
    }
}

/* The core's call: an armed CQ has got a completion; a lane is held. */
static void
handle_completion(struct cq *core)
{
    struct fe_cq *cq = core->aux;

    if (cq->ibv.channel) {
        struct evqueue *queue = &fe_channel(cq->ibv.channel)->queue;

        evqueue_lock(queue);
        cq->n_pending++;
        evqueue_add(queue, &cq->event_node);
        evqueue_unlock(queue);
    }
}

const struct cq_ops fe_channel_cq_ops = { .event = handle_completion };

/* Returns 0, or -1 and errno. */
FE_EXPORT int
ibv_get_cq_event(struct ibv_comp_channel *ibv, struct ibv_cq **cqp,
                 void **cq_contextp)
{
    FE_VERB;
    struct fe_signals signals = { .blocked = false };
    struct fe_channel *channel;
    struct list *node;
    struct fe_cq *cq;
    int error;

    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_get_cq_event, fe_minus_one(ENOSYS), ibv, cqp,
                         cq_contextp);
    }
    channel = fe_channel(ibv);
    error = (device_usable(channel->device)
             ? fe_wait(channel, &node, &signals)
             : EIO);
    if (error) {
        return fe_minus_one(error);
    }
    cq = LIST_ELEMENT(node, struct fe_cq, event_node);
    *cqp = &cq->ibv;
    *cq_contextp = cq->ibv.cq_context;
    cq->n_pending--;
    cq->n_reported++;
    evqueue_release(&channel->queue, node, cq->n_pending != 0);

    uint64_t now_ns = absence_begin();
    atomic_store_explicit(&channel->event_ns, now_ns, memory_order_relaxed);
    await_note_cq_event(cq->core, now_ns);
    if (!signals.blocked) {
        loop_note_event(cq->core, now_ns);
    }
    fe_signals_unblock(&signals);
    return 0;
}

FE_EXPORT void
ibv_ack_cq_events(struct ibv_cq *cq, unsigned int n)
{
    FE_VERB;

    if (!fe_is_ours(cq->context)) {
        REAL_CALL(ibv_ack_cq_events, (void) 0, cq, n);
        return;
    }
    if (fe_cq_is_inherited(cq)) {
        return;                 /* In a forked child the mutex may be held. */
    }
    pthread_mutex_lock(&cq->mutex);
    cq->comp_events_completed += n;
    pthread_cond_signal(&cq->cond);
    pthread_mutex_unlock(&cq->mutex);
}

/* For a CQ that is about to go, and about which the core says no more: drops
 * the events that the program has not read, and waits until it acknowledged
 * those that it has. */
void
fe_channel_forget(struct fe_cq *cq)
{
    struct ibv_cq *ibv = &cq->ibv;
    struct evqueue *queue;
    uint32_t n_reported;

    if (!ibv->channel) {
        return;
    }
    queue = &fe_channel(ibv->channel)->queue;
    evqueue_lock(queue);
    evqueue_forget(queue, &cq->event_node);
    n_reported = cq->n_reported;
    evqueue_unlock(queue);

    pthread_mutex_lock(&ibv->mutex);
    if (ibv->comp_events_completed != n_reported) {
        fe_explain(ibv->context, 0, "ibv_destroy_cq waits: the program has "
                   "taken %u events, and ibv_ack_cq_events has counted %u",
                   n_reported, ibv->comp_events_completed);
    }
    while (ibv->comp_events_completed != n_reported) {
        fe_cond_wait(&ibv->cond, &ibv->mutex);
    }
    pthread_mutex_unlock(&ibv->mutex);
}
