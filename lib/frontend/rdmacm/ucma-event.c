/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Events that wait to be read.  The lock is held. */

#include "ucma.h"

#include <errno.h>
#include <pthread.h>
#include <sys/socket.h>

_Static_assert(sizeof(struct ucma_event) <= RESERVE_BLOCK_SIZE, "reserve");

/* Returns a new event of 'id', of RDMA_CM_EVENT_* 'event', or NULL.  'status'
 * is as librdmacm hands it on: 0, a negative errno, or why a peer refuses. */
struct ucma_event *
ucma_event_new(struct ucma_id *id, enum ucma_event_type event, int status)
{
    struct ucma_event *e = reserve_alloc(sizeof *e);

    if (e) {
        e->id = id;
        e->resp.uid = id->uid;
        e->resp.id = id->number;
        e->resp.event = event;
        e->resp.status = status;
    }
    return e;
}

/* Makes 'channel' readable. */
static void
ring(const struct ucma_channel *channel)
{
    if (ucma_channel_has_fd(channel)) {
        send(channel->fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
}

/* Gives 'event' (no-op for NULL) to who reads the channel of its id. */
void
ucma_event_post(struct ucma_event *event)
{
    if (event) {
        struct ucma_channel *channel = event->id->channel;
        bool was_empty = list_is_empty(&channel->events);

        list_push_back(&channel->events, &event->node);
        list_push_back(&event->id->events, &event->id_node);
        if (was_empty) {
            ring(channel);
        }
    }
}

/* If there are more events, who waits by epoll's edges has to hear of them
 * again. */
static void
remove_event(struct ucma_channel *channel, struct ucma_event *event)
{
    char byte;

    list_remove(&event->node);
    list_remove(&event->id_node);
    if (!list_is_empty(&channel->events)) {
        ring(channel);
    }
    if (ucma_channel_has_fd(channel)) {
        recv(channel->fd, &byte, 1, MSG_DONTWAIT);
    }
}

/* Takes the next event of 'channel', for reserve_free(); NULL: none. */
struct ucma_event *
ucma_event_take(struct ucma_channel *channel)
{
    if (list_is_empty(&channel->events)) {
        return NULL;
    }
    struct ucma_event *event = LIST_ELEMENT(channel->events.next,
                                            struct ucma_event, node);
    remove_event(channel, event);
    if (event->request) {
        event->id->n_requests--;
    }
    return event;
}

static void
stop_waiting(void *channel_)
{
    struct ucma_channel *channel = channel_;

    ucma_lock();
    channel->n_waiting--;
    ucma_channel_put(channel);
    ucma_unlock();
}

/* Waits, as read() would, until there may be an event: in vain if another
 * thread closes 'channel', as with the kernel's.  Returns 0 or errno; then
 * 'channel' may be gone.  The lock is released meanwhile, and the thread may
 * be cancelled if 'cancel_state' says so. */
int
ucma_event_wait(struct ucma_channel *channel, int cancel_state)
{
    int error;

    channel->n_waiting++;
    ucma_unlock();
    pthread_cleanup_push(stop_waiting, channel);
    char byte;
    pthread_setcancelstate(cancel_state, NULL);
    error = recv(channel->fd, &byte, 1, MSG_PEEK) < 0 ? errno : 0;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
    pthread_cleanup_pop(0);
    ucma_lock();
    channel->n_waiting--;
    if (!error && (channel->closed || !ucma_channel_has_fd(channel))) {
        error = EBADF;
    }
    if (error) {
        ucma_channel_put(channel);
    }
    return error;
}

/* Drops the events of 'id', or of 'group', and the requests that came with
 * them. */
void
ucma_events_forget(const struct ucma_id *id, const struct ucma_group *group)
{
    id = id ? id : group->id;
    LIST_FOR_EACH_SAFE (struct ucma_event, event, id_node, &id->events) {
        struct ucma_id *request = event->request;

        if (!group || event->group == group) {
            remove_event(id->channel, event);
            reserve_free(event);
            if (request) {      /* Of a listener that goes. */
                ucma_id_destroy(request);
            }
        }
    }
}

/* The events of 'id' go with it to 'channel'. */
void
ucma_events_move(struct ucma_id *id, struct ucma_channel *channel)
{
    struct ucma_channel *old = id->channel;
    struct list moving;

    if (old == channel) {
        return;
    }
    list_init(&moving);
    LIST_FOR_EACH_SAFE (struct ucma_event, event, id_node, &id->events) {
        remove_event(old, event);
        list_push_back(&moving, &event->node);
    }
    ucma_id_set_channel(id, channel);
    LIST_FOR_EACH_POP (struct ucma_event, event, node, &moving) {
        if (event->request) {
            ucma_id_set_channel(event->request, channel);
        }
        ucma_event_post(event);
    }
}
