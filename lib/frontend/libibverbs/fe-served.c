/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completion channels that the progress thread serves: see
 * wire/served-channel.h. */

#include "frontend.h"

#include "progress/cq-poll.h"
#include "wire/served-channel.h"

/* Of one round.  Further ones go to the thread that waits on the channel. */
#define MAX_EVENTS 256

static thread_local bool is_in_handler;

static struct fe_channel *
channel_cast(struct device_handler *handler)
{
    return FE_CONTAINER(handler, struct fe_channel, served.up);
}

static bool
begin_round(struct device_handler *handler)
{
    return evqueue_attend(&channel_cast(handler)->queue);
}

static void
end_round(struct device_handler *handler)
{
    struct fe_channel *channel = channel_cast(handler);
    struct evqueue *queue = &channel->queue;
    struct list *node = NULL;

    for (int n = 1; n <= MAX_EVENTS && evqueue_look(queue, &node); n++) {
        struct fe_cq *cq = LIST_ELEMENT(node, struct fe_cq, event_node);
        void *context = cq->ibv.cq_context;

        if (n < MAX_EVENTS) {
            evqueue_keep_attending(queue);
        }
        evqueue_release(queue, node, --cq->n_pending != 0);
        is_in_handler = true;
        channel->served.call(context);
        is_in_handler = false;
    }
}

/* A visit by the handler would make the lanes a poller's, whom the progress
 * thread checks each millisecond. */
static int
poll_served(struct ibv_cq *cq, int n, struct ibv_wc *wcs)
{
    return is_in_handler ? cq_pop(fe_cq(cq)->core, n, (struct wc *) wcs)
                         : fe_get_queue_ops()->poll_cq(cq, n, wcs);
}

FE_EXPORT int
pvrdma_serve_channel(struct ibv_comp_channel *ibv, struct served_channel how)
{
    if (!fe_is_ours(ibv->context)) {
        return EOPNOTSUPP;
    }

    struct device *core = fe_context(ibv->context)->core;
    struct fe_channel *channel = fe_channel(ibv);
    if (device_get_handler(core)) {
        return EBUSY;
    }

    int error = fe_channel_ref(ibv, ibv->context);
    if (!error) {
        channel->served.call = how.handler;
        channel->served.up = (struct device_handler) {
            .begin_round = begin_round, .end_round = end_round,
            .signals_in_time = true, .answers_sends = how.answers_sends,
        };
        ibv->context->ops.poll_cq = poll_served;
        device_set_handler(core, &channel->served.up);
    }
    return error;
}
