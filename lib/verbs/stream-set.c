/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/stream-set.h"

#include <errno.h>
#include <sys/epoll.h>

#include "base/high-fd.h"
#include "base/syscalls.h"
#include "verbs/lane.h"

/* The kernel reports further streams at the next call. */
#define MAX_EVENTS 64

/* 'writable_fd' is any descriptor that is always writable, and outlives 'set'.
 * Returns 0 or a positive errno; stream_set_uninit() follows in both cases. */
int
stream_set_init(struct stream_set *set, int writable_fd)
{
    struct epoll_event event = { .events = 0 };

    set->writable_fd = writable_fd;
    set->epoll_fd = high_fd_move(epoll_create1(EPOLL_CLOEXEC));
    return set->epoll_fd < 0
           || epoll_ctl(set->epoll_fd, EPOLL_CTL_ADD, writable_fd, &event)
           ? errno : 0;
}

void
stream_set_uninit(struct stream_set *set)
{
    if (set->epoll_fd >= 0) {
        sys_close(set->epoll_fd);
    }
}

/* Adds the stream of 'lane', whose transport has just begun to use it. */
void
stream_set_add(struct stream_set *set, struct lane *lane)
{
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = lane };

    if (!epoll_ctl(set->epoll_fd, EPOLL_CTL_ADD, lane->stream.fd, &event)) {
        atomic_store(&lane->is_in_set, true);
        atomic_fetch_add(&set->n_streams, 1);
    }
    lane_want_visits(lane, true);
}

/* Removes the stream of 'lane', if 'set' has it. */
void
stream_set_remove(struct stream_set *set, struct lane *lane)
{
    if (atomic_exchange(&lane->is_in_set, false)) {
        epoll_ctl(set->epoll_fd, EPOLL_CTL_DEL, lane->stream.fd, NULL);
        atomic_fetch_sub(&set->n_streams, 1);
    }
}

/* Marks the lanes that may have data.  'member' is one of them.  If it is the
 * only one, receiving costs no more than asking. */
void
stream_set_check(struct stream_set *set, struct lane *member)
{
    if (atomic_load_explicit(&set->n_streams, memory_order_relaxed) == 1) {
        lane_set_readable(member, true);
    } else {
        stream_set_wait(set, 0);
    }
}

/* Waits for data, a signal or stream_set_wake(), and marks the lanes that have
 * data.  Returns false if 'timeout_ms' has passed instead. */
bool
stream_set_wait(struct stream_set *set, int timeout_ms)
{
    struct epoll_event events[MAX_EVENTS];
    int n = sys_epoll_wait(set->epoll_fd, events, MAX_EVENTS, timeout_ms);

    for (int i = 0; i < n; i++) {
        if (events[i].data.ptr) {
            lane_set_readable(events[i].data.ptr, true);
        }
    }
    return n != 0;
}

/* Ends the stream_set_wait() of a sleeper, if there is one. */
void
stream_set_wake(struct stream_set *set)
{
    struct epoll_event event = { .events = EPOLLOUT | EPOLLONESHOT };

    if (atomic_load(&set->n_sleepers)) {
        epoll_ctl(set->epoll_fd, EPOLL_CTL_MOD, set->writable_fd, &event);
    }
}
