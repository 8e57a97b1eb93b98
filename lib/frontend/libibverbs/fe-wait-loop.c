/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completion events for a program that watches the channel's descriptor.
 *
 * That descriptor may be an epoll set, with the queue's eventfd and, while it
 * pays, the channel's only lane (progress/loop.h).  A lane can be readable
 * without a completion, and programs take EAGAIN after readiness for an error.
 * They get an event without a completion instead, as an adapter gives to any
 * program that polls an armed CQ. */

#include "frontend.h"

#include <fcntl.h>

#include "progress/await.h"
#include "progress/loop.h"

/* Each event costs a look at all CQs. */
#define MAX_CQS 4

bool
fe_fd_blocks(int fd)
{
    int flags = fcntl(fd, F_GETFL);

    return flags >= 0 && !(flags & O_NONBLOCK);
}

/* Returns the only lane of 'channel', if an empty event is harmless there. */
static struct lane *
get_only_lane(struct fe_channel *channel)
{
    struct await await;
    unsigned int n = 0;
    bool ok = true;

    await_init(&await, 0);
    evqueue_lock(&channel->queue);
    LIST_FOR_EACH (struct fe_cq, cq, channel_node, &channel->cqs) {
        ok = n++ < MAX_CQS && cq->core->polled_armed
             && !cq->core->wants_solicited && await_add(&await, cq->core);
        if (!ok) {
            break;
        }
    }
    evqueue_unlock(&channel->queue);
    return ok && await.n == 1 ? await.lanes[0] : NULL;
}

static void
add_empty_event(struct fe_channel *channel)
{
    evqueue_lock(&channel->queue);
    LIST_FOR_EACH (struct fe_cq, cq, channel_node, &channel->cqs) {
        if (list_is_empty(&channel->queue.ready) && cq->core->polled_armed
            && cq_disarm(cq->core)) {
            cq->n_pending++;
            evqueue_add(&channel->queue, &cq->event_node);
        }
    }
    evqueue_unlock(&channel->queue);
}

static bool
serve(struct fe_channel *channel, uint64_t now_ns, struct list **nodep)
{
    bool attends = evqueue_attend(&channel->queue);

    if (!loop_serve(channel->loop_lane, channel->ibv.fd, now_ns)) {
        channel->loop_lane = NULL;
    }
    if (attends && !channel->had_eagain) {
        add_empty_event(channel);
    }
    return attends && evqueue_look(&channel->queue, nodep);
}

/* Begins a call for an event, 'gap_ns' after the last event.  Returns true if
 * the channel's lane has given one, as evqueue_look(). */
bool
fe_loop_serve(struct fe_channel *channel, uint64_t now_ns, uint64_t gap_ns,
              struct list **nodep)
{
    int fd = channel->ibv.fd, old = 0;

    if (!spin_trylock(&channel->loop_lock)) {
        return false;
    }
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &old);

    struct lane *lane = get_only_lane(channel);
    if (channel->loop_lane && channel->loop_lane != lane) {
        loop_leave(channel->loop_lane, fd);
    }
    if (lane && loop_note_event(lane, fd, gap_ns) && !fe_fd_blocks(fd)
        && loop_enter(lane, fd)) {
        channel->loop_lane = lane;
    }

    bool found = channel->loop_lane && serve(channel, now_ns, nodep);
    spin_unlock(&channel->loop_lock);
    pthread_setcancelstate(old, NULL);
    return found;
}

/* 'channel' loses a CQ, which may have been the last one of its lane. */
void
fe_loop_leave(struct fe_channel *channel)
{
    spin_lock(&channel->loop_lock);
    if (channel->loop_lane) {
        loop_leave(channel->loop_lane, channel->ibv.fd);
    }
    spin_unlock(&channel->loop_lock);
}
