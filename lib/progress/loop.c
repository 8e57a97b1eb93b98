/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "progress/loop.h"

#include <limits.h>
#include <sys/epoll.h>

#include "progress/progress.h"
#include "verbs/device-private.h"

/* A listing costs about ten system calls, and lasts only while each tick has a
 * visit.  So it takes a number of close events, which is four times as large
 * after each listing that had few visits.  They need not come in a row: beside
 * computing work, a program whose lane is not listed is preempted after about
 * a dozen events, and one whose lane is listed after a hundred. */
#define MAX_GAP_NS (BACKGROUND_TICK_MS * CLOCK_NS_PER_MS / 2)
#define MIN_VISITS 16
#define MAX_FAILURES 6

/* A peer's WRITEs and READs are not to keep waking the program. */
#define MAX_VAIN 4

/* An ACK that waits for a reply in vain is late by two ticks. */
#define EAGER_NS (250 * CLOCK_NS_PER_MS)

/* Notes that the program asks the set 'epoll_fd', whose only lane is 'lane',
 * for an event 'gap_ns' after the last.  Returns true if it is time for
 * loop_enter().  Threads may lose each other's counts. */
bool
loop_note_event(struct lane *lane, int epoll_fd, uint64_t gap_ns)
{
    struct lane_loop *loop = &lane->event_loop;
    uint32_t n = loop->wanted_by == epoll_fd && !lane->sleep.n
                 ? loop->n_events + (gap_ns < MAX_GAP_NS) : 0;
    bool is_time = n >= 1U << 2 * loop->n_failures;

    atomic_store_explicit(&loop->wanted_by, epoll_fd, memory_order_relaxed);
    atomic_store_explicit(&loop->n_events, is_time ? 0 : n,
                          memory_order_relaxed);
    return is_time;
}

/* Returns true if 'lane' is now listed in 'epoll_fd'. */
bool
loop_enter(struct lane *lane, int epoll_fd)
{
    struct epoll_event event = { .events = EPOLLIN };
    struct lane_loop *loop = &lane->event_loop;

    spin_lock(&lane->lock);
    int fd = await_get_fd(lane);
    bool ok = fd >= 0 && !lane->sleep.n && !await_is_busy(lane)
              && !epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event);
    if (ok) {
        loop->is_listed = true;
        loop->epoll_fd = epoll_fd;
        loop->fd = fd;
        loop->n_visits = loop->n_vain = 0;
        loop->n_failures += loop->n_failures < MAX_FAILURES;
        lane->sleep.n++;
        lane->armed = false;
        lane_count_polls(lane, LANE_POLLS_PER_TICK);
        await_note_sleeper(lane, 0);
        lane_stream_unlist(lane);
        lane_flush(lane);
        lane_push(lane);
        lane->transport->ops->set_asleep(lane->transport, true);
    }
    await_unlock(lane, ok);
    return ok;
}

static bool
is_listed_in(const struct lane *lane, int epoll_fd)
{
    return lane->event_loop.is_listed && lane->event_loop.epoll_fd == epoll_fd;
}

/* The caller then wakes the progress thread. */
static void
give_back(struct lane *lane)
{
    lane_loop_unlist(lane);
    lane->armed = true;
}

/* Returns true if the peer needs an ACK for a completion. */
static bool
owes_ack(const struct lane *lane)
{
    return lane->event_loop.flags & CHAN_ACK_REQ
           && !list_is_empty(&lane->ack_list);
}

/* Has the peer ring for its next message.  Returns false if it has hung up. */
static bool
reset_bell(struct lane *lane)
{
    bool is_alive = await_empty_bell(lane->bell);

    lane_watch_bell(lane->device, lane, !lane->left_to_pollers);
    lane->transport->ops->set_asleep(lane->transport, true);
    return is_alive;
}

/* Returns true if all further work of 'lane' will make its descriptor
 * readable. */
static bool
visit(struct lane *lane, uint64_t now_ns, bool *kickp)
{
    struct cq_poller poller = { .n = INT_MAX };
    struct lane_loop *loop = &lane->event_loop;
    bool will_reply = lane->sent_last && now_ns >= loop->eager_ns;
    bool is_late = owes_ack(lane);

    loop->flags = 0;
    if ((lane->ring && !reset_bell(lane))
        || await_progress(lane, &poller, kickp) >= LANE_BATCH
        || await_get_fd(lane) < 0) {
        return false;
    }
    if (!poller.got || is_late || (!will_reply && owes_ack(lane))) {
        lane_flush(lane);
        lane_push(lane);
    }
    if (!lane->ring) {
        /* The poll that follows the event need not ask the kernel again. */
        atomic_store_explicit(&lane->next, 0, memory_order_relaxed);
    }
    await_note_sleeper(lane, 0);
    if (++loop->n_visits == MIN_VISITS) {
        loop->n_failures = 0;
    }
    loop->n_vain = poller.got ? 0 : loop->n_vain + 1;
    return loop->n_vain < MAX_VAIN && !await_is_busy(lane);
}

/* Takes what has come on 'lane'.  Returns false if the lane is not listed in
 * 'epoll_fd' any more. */
bool
loop_serve(struct lane *lane, int epoll_fd, uint64_t now_ns)
{
    bool kick = false;

    spin_lock(&lane->lock);
    bool is_listed = is_listed_in(lane, epoll_fd);
    if (is_listed && !visit(lane, now_ns, &kick)) {
        give_back(lane);
        is_listed = false;
        kick = true;
    }
    await_unlock(lane, kick);
    return is_listed;
}

void
loop_leave(struct lane *lane, int epoll_fd)
{
    spin_lock(&lane->lock);
    bool is_listed = is_listed_in(lane, epoll_fd);
    if (is_listed) {
        give_back(lane);
    }
    await_unlock(lane, is_listed);
}

/* The progress thread is about to serve 'lane' itself. */
void
loop_take_back(struct lane *lane, uint64_t now_ns)
{
    if (lane->event_loop.is_listed && owes_ack(lane)) {
        lane->event_loop.eager_ns = now_ns + EAGER_NS;
    }
    lane_loop_unlist(lane);
}
