/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/events.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_events);

/* Rounds in a wake-up of the main loop: so many calls of one port at most. */
#define EVENTS_ROUNDS 32

static int all_fd = -1;         /* Epoll descriptor of all but the groups'. */
static uint64_t n_served;       /* Of all groups. */

/* The round under way: what is ready, without what was removed since. */
static struct epoll_event due[128];
static int n_due;

/* Returns 0 or a positive errno. */
int
events_init(void)
{
    all_fd = epoll_create1(EPOLL_CLOEXEC);
    return all_fd < 0 ? errno : 0;
}

static int
add(struct event_source *source, int epoll_fd, int fd, uint32_t events,
    void (*ready)(struct event_source *, uint32_t events))
{
    struct epoll_event event = { .events = events, .data.ptr = source };

    source->fd = -1;
    if (epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event)) {
        return errno;
    }
    source->fd = fd;
    source->epoll_fd = epoll_fd;
    source->events = events;
    source->ready = ready;
    return 0;
}

/* Has 'ready' called when one of 'events' is true of 'fd', which stays the
 * caller's.  Returns 0 or a positive errno. */
int
events_add(struct event_source *source, int fd, uint32_t events,
           void (*ready)(struct event_source *, uint32_t events))
{
    return add(source, all_fd, fd, events, ready);
}

/* Asks for 'events' of 'source' from now on. */
void
events_modify(struct event_source *source, uint32_t events)
{
    if (source->fd >= 0 && source->events != events) {
        struct epoll_event event = { .events = events, .data.ptr = source };

        source->events = events;
        if (epoll_ctl(source->epoll_fd, EPOLL_CTL_MOD, source->fd, &event)) {
            VLOG_ERR("epoll_ctl: %s", ovs_strerror(errno));
        }
    }
}

/* To be called before the descriptor is closed: a duplicate elsewhere would
 * keep it registered. */
void
events_remove(struct event_source *source)
{
    if (source->fd >= 0) {
        epoll_ctl(source->epoll_fd, EPOLL_CTL_DEL, source->fd, NULL);
        source->fd = -1;
    }
    for (int i = 0; i < n_due; i++) {
        if (due[i].data.ptr == source) {
            due[i].data.ptr = NULL;
        }
    }
}

/* Groups. */

/* Makes '*group', empty.  'ready' is called with its 'source' once in each
 * round in which one of its sources is ready; it is to call
 * events_group_run().  Returns 0 or a positive errno. */
int
events_group_init(struct event_group *group,
                  void (*ready)(struct event_source *, uint32_t events))
{
    memset(group, 0, sizeof *group);
    group->source.fd = -1;
    group->source.is_group = true;

    int fd = epoll_create1(EPOLL_CLOEXEC);
    int error = fd < 0 ? errno : events_add(&group->source, fd, EPOLLIN,
                                            ready);
    if (error && fd >= 0) {
        close(fd);
    }
    return error;
}

/* All sources of 'group' were removed before. */
void
events_group_uninit(struct event_group *group)
{
    int fd = group->source.fd;

    if (fd >= 0) {
        events_remove(&group->source);
        close(fd);
    }
}

/* events_add(), into 'group'. */
int
events_group_add(struct event_group *group, struct event_source *source,
                 int fd, uint32_t events,
                 void (*ready)(struct event_source *, uint32_t events))
{
    return add(source, group->source.fd, fd, events, ready);
}

/* Calls none of the group's sources until that is taken back. */
void
events_group_pause(struct event_group *group, bool pause)
{
    events_modify(&group->source, pause ? 0 : EPOLLIN);
}

/* Calls the next one of the group's sources that are ready back. */
void
events_group_run(struct event_group *group)
{
    struct epoll_event next;

    if (epoll_wait(group->source.fd, &next, 1, 0) > 0) {
        struct event_source *source = next.data.ptr;

        source->ready(source, next.events);
    }
}

/* A call of 'group' was served. */
void
events_group_count(struct event_group *group)
{
    group->n_served++;
    n_served++;
}

/* Rounds. */

/* Returns the group that 'event' is of; NULL if it is another source's, or was
 * removed. */
static struct event_group *
group_from_event(const struct epoll_event *event)
{
    struct event_source *source = event->data.ptr;

    return (source && source->is_group
            ? CONTAINER_OF(source, struct event_group, source) : NULL);
}

/* Calls back, once, for all that is ready now.  Returns true if a call was
 * served. */
static bool
run_round(void)
{
    uint64_t before = n_served;

    n_due = epoll_wait(all_fd, due, ARRAY_SIZE(due), 0);
    for (int i = 0; i < n_due; i++) {
        struct event_group *group = group_from_event(&due[i]);

        if (group) {
            group->n_before = group->n_served;
        }
    }
    for (int i = 0; i < n_due; i++) {
        struct event_source *source = due[i].data.ptr;

        if (source) {           /* Else removed by an earlier callback. */
            source->ready(source, due[i].events);
        }
    }
    for (int i = 0; i < n_due; i++) {
        struct event_group *group = group_from_event(&due[i]);

        if (group) {
            group->n_overtaken += ((n_served - before)
                                   - (group->n_served - group->n_before));
        }
    }
    n_due = 0;
    return n_served > before;
}

/* Calls back for what is ready now, without waiting. */
void
events_run(void)
{
    for (int i = 0; i < EVENTS_ROUNDS && run_round(); i++) {
        continue;
    }
}

void
events_wait(void)
{
    poll_fd_wait(all_fd, POLLIN);
}
