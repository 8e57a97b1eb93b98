/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The background thread and lanes: serves those that nobody polls, and sees to
 * it that it can sleep over all of them.  See "sleeping" in
 * Documentation/topics/progress.rst. */

#include <limits.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "base/clock.h"
#include "base/wake.h"
#include "progress/progress.h"
#include "rc/requester.h"
#include "transport/transport-provider.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"

#define SERVE_NS (1 * CLOCK_NS_PER_MS)

/* How often we look whether a stream is silent, see lane-stream.c. */
#define STREAM_CHECK_MS 50

/* A QP that heard nothing for so long, although it has requests under way
 * that the peer has consumed, sends them again, where messages get lost. */
#define REPLAY_NS (200 * CLOCK_NS_PER_MS)

/* Between two trims of a transport.  Memory unused for so long is freed. */
#define TRIM_NS CLOCK_NS_PER_S

/* Rounds after a wake-up that visit no lane at rest: one for the message, and
 * one that finds no other. */
#define FIRST_ROUNDS 2

/* Lets epoll tell when there is something to be received from the stream of
 * 'lane', which is held, or, if that is wanted, room in it.  Returns false if
 * the kernel has no memory for that. */
static bool
watch_stream(struct device *device, struct lane *lane)
{
    struct lane_stream *s = &lane->stream;
    bool out = lane->transport->unsent;

    lane->transport->ops->set_asleep(lane->transport, true);
    if (!s->listed || !s->armed || s->armed_out != out) {
        struct epoll_event event = {
            .events = EPOLLONESHOT | EPOLLIN | (out ? EPOLLOUT : 0),
            .data.ptr = lane->owner,
        };
        int op = s->listed ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
        if (epoll_ctl(device->epoll_fd, op, s->fd, &event)) {
            return false;
        }
        s->listed = s->armed = true;
        s->armed_out = out;
    }
    return true;
}

/* Is there something to be done on 'lane', which is held, that nothing will
 * wake us for? */
static bool
needs_tick(const struct lane *lane)
{
    /* For room in a stream epoll wakes us; for another stream the agent. */
    bool stuck = lane->transport->unsent || lane_stream_is_over(lane);

    return lane->unknown || lane->n_waiting || lane->may_lose
           || (!stuck && (lane->n_missing || !list_is_empty(&lane->turns)
                          || !list_is_empty(&lane->ack_list)));
}

/* Returns true if 'lane', which is held, is a stream that needs no visit:
 * nothing happened since the last one, and epoll reports the next byte.  A
 * visit costs a system call, and a server may have thousands of streams. */
static bool
is_quiet(const struct lane *lane)
{
    const struct transport_lane *t = lane->transport;

    return t && t->quiet && lane->stream.listed && lane->stream.armed
           && !lane_stream_is_over(lane) && !t->unsent && !needs_tick(lane);
}

/* From now on it may be this thread that holds 'lane': see spread.h. */
static void
begin_visit(struct lane *lane)
{
    atomic_store_explicit(&lane->spread.background, true,
                          memory_order_relaxed);
    wake_defer(&lane->device->wakes);
}

/* Returns how often the visit has woken the program. */
static unsigned int
end_visit(struct lane *lane)
{
    atomic_store_explicit(&lane->spread.background, false,
                          memory_order_relaxed);
    return wake_flush();
}

static void
put_lane(struct watched_lanes *watched, size_t index, struct lane *lane)
{
    watched->lanes[index] = lane;
    lane->watch.index = index;
}

static void
swap_lanes(struct watched_lanes *watched, size_t a, size_t b)
{
    struct lane *lane = watched->lanes[a];

    put_lane(watched, a, watched->lanes[b]);
    put_lane(watched, b, lane);
}

/* Ends the rest of 'lane'. */
void
background_wake_lane(struct watched_lanes *watched, struct lane *lane)
{
    size_t index = lane->watch.index;

    if (index >= watched->n || watched->lanes[index] != lane) {
        watched->is_stale = true;
    } else if (index >= watched->n_active) {
        swap_lanes(watched, index, watched->n_active++);
    }
}

/* What a round of visits found. */
struct round {
    bool work;
    bool ours;                  /* We had better go on looking. */
    bool due;                   /* The rest of a message is due, for which we
                                 * had better sleep... */
    bool nap;                   /* ...for TRANSPORT_NAP_NS: see may_nap(). */
    bool has_woken;             /* The program has got an event... */
    bool has_slow_handler;      /* ...after which it is often away. */
    bool more;                  /* A lane has work left. */
    bool has_asked;             /* See lane_needs_visit(). */
};

/* Serves one lane if that is for us to do. */
static void
serve_lane(struct lane *lane, struct round *round)
{
    bool polled = atomic_load_explicit(&lane->polls, memory_order_relaxed)
                  != lane->watch.seen_polls
                  && !server_is_recalled(lane_server(lane));
    bool work = false;

    if (polled && !lane->rung) {
        return;
    }
    bool is_needed = lane_needs_visit(lane, &round->has_asked);
    begin_visit(lane);
    if (spin_trylock(&lane->lock)) {
        unsigned int n = !is_needed && is_quiet(lane)
                         ? 0 : lane_visit(lane, NULL);

        work = n;
        round->more |= n >= LANE_BATCH || !list_is_empty(&lane->turns);
        if (work) {
            lane->guarded = false;
        }
        if (!work || (polled && lane_is_polled(lane))) {
            lane->rung = false;         /* Who rang has been heard. */
        }
        struct transport_lane *t = lane->transport;
        if (t && t->due) {
            round->due = true;
            round->nap = round->nap || (!work && t->ops->may_nap(t));
        }
        spin_unlock(&lane->lock);
    }
    if (end_visit(lane)) {
        round->has_woken = true;
        round->has_slow_handler |= !deferral_pays(&lane->deferral);
    }
    round->ours = round->ours || !polled || lane->rung;
    round->work = round->work || work;
}

/* Visits the active 'watched' lanes.  With 'is_spinning' the thread does not
 * hear doorbells soon, so messages end the rest of the others.  Returns false
 * if the thread is to sleep. */
static bool
run_round(struct device *device, struct watched_lanes *watched,
          bool is_spinning, uint64_t now_ns)
{
    struct waiter *waiter = &watched->waiter;
    struct device_handler *handler = device_get_handler(device);
    bool handles = handler && handler->begin_round(handler);
    struct round round = { .work = false };

    for (size_t i = watched->n_active; is_spinning && i < watched->n; i++) {
        if (lane_needs_visit(watched->lanes[i], &round.has_asked)) {
            background_wake_lane(watched, watched->lanes[i]);
        }
    }
    for (size_t i = 0; i < watched->n_active; i++) {
        serve_lane(watched->lanes[i], &round);
    }
    if (handles) {
        handler->end_round(handler);
    }
    if (!round.work && !round.has_woken) {
        if (round.nap) {
            nanosleep(&(struct timespec) { 0, TRANSPORT_NAP_NS }, NULL);
            return true;
        }
        spin_pause();
        return round.ours && !round.due && waiter_spin(waiter);
    }
    waiter_note_work(waiter);
    stream_set_wake(&device->streams);

    /* The program needs this processor.  A thread that yields to a handler
     * waits for a time slice, whereas a doorbell wakes one that sleeps. */
    if ((round.has_woken && waiter_is_crowded(waiter, now_ns))
        || (round.has_slow_handler && waiter_lost_lately(waiter, now_ns))) {
        return round.more || round.due;
    }
    return round.ours;
}

/* Serves the 'watched' lanes until nothing came for some time.  Returns true
 * if there may be more to do: the agent's messages may not wait for long. */
bool
background_serve(struct device *device, struct watched_lanes *watched)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t end_ns = now_ns + SERVE_NS;
    unsigned int n_rounds = 0;

    while (run_round(device, watched, ++n_rounds > FIRST_ROUNDS, now_ns)
           && !atomic_load_explicit(&device->stop, memory_order_relaxed)) {
        now_ns = clock_now_ns();
        if (now_ns >= end_ns
            || atomic_load_explicit(&device->want_control,
                                    memory_order_relaxed)) {
            return true;
        }
    }
    waiter_stop(&watched->waiter);
    return false;
}

static void
run_qp_timers(struct lane *lane, uint64_t now, bool replay)
{
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        struct qp *qp = lane->map.slots[i];
        if (qp) {
            requester_timer(qp, now);
            if (replay) {
                requester_replay(qp);
            }
        }
    }
}

/* Runs the timers of a lane, which is held. */
static void
run_lane_timers(struct lane *lane, uint64_t now)
{
    struct lane_watch *w = &lane->watch;
    bool replay = false;

    lane_check_stuck(lane, now);
    lane_stream_run_timers(lane, now);
    if (!w->replayed_ns) {
        w->replayed_ns = now;
    } else if (lane->may_lose
               && now - w->replayed_ns >= REPLAY_NS) {
        /* Not to a peer that reads nothing: it may only be slow. */
        replay = !lane->stuck_ns || lane->n_heard != w->replayed_heard;
        w->replayed_heard = lane->n_heard;
        w->replayed_ns = now;
    }
    if (lane->n_waiting || replay) {
        run_qp_timers(lane, now, replay);
    }
    if (now >= w->trim_ns) {
        w->trim_ns = now + TRIM_NS;
        if (lane->transport->has_excess) {
            lane->transport->ops->trim(lane->transport);
        }
    }
}

/* Asks the peer of 'lane', which is held and which nobody polls, to ring when
 * it has sent something.  Returns true if it has to be confirmed, after a
 * tick, that nothing came meanwhile. */
static bool
guard(struct lane *lane)
{
    if (lane->stream.fd >= 0) {
        return false;           /* See watch_stream(). */
    }

    struct transport_lane *t = lane->transport;
    bool is_confirmation = lane->guarded;

    t->is_guarded |= is_confirmation && lane->ring;
    t->ops->set_asleep(t, true);
    lane->guarded = true;
    return lane->ring ? !t->is_guarded : !is_confirmation;
}

/* Returns how long we may sleep at most with respect to 'lane', which is held,
 * in milliseconds; INT_MAX for as long as we like. */
static int
lane_timeout_ms(const struct lane *lane, bool tick, uint64_t now)
{
    if (tick || needs_tick(lane)) {
        return BACKGROUND_TICK_MS;
    } else if (lane->transport->packets) {
        return lane->stream.watched ? LANE_PACKETS_TICK_MS : INT_MAX;
    } else if (lane->stream.fd >= 0) {
        return lane->stream.watched || lane->transport->wants_looks
               ? STREAM_CHECK_MS : INT_MAX;
    }
    /* What lies unread is looked at again when it is time to ring. */
    return lane->stuck_ns
           ? lane->ring_after_ns / CLOCK_NS_PER_MS + BACKGROUND_TICK_MS
           : lane->transport->has_excess
           ? (lane->watch.trim_ns - now) / CLOCK_NS_PER_MS + 1 : INT_MAX;
}

/* Returns when we look again whether pollers still have the lane, in
 * milliseconds: after half the time that they have had it. */
static int
polled_timeout_ms(const struct lane *lane, uint64_t now)
{
    uint64_t ms = (now - lane->watch.left_ns) / (2 * CLOCK_NS_PER_MS);
    uint64_t most = lane->pace->polled_ms;

    return ms < BACKGROUND_TICK_MS ? BACKGROUND_TICK_MS
           : ms < most ? ms : most;
}

/* Returns how long the program may take for its next visits.  A sleeper hands
 * its lane over itself, unless it is cancelled. */
static uint64_t
grace_ns(const struct lane *lane)
{
    enum server server = lane_server(lane);
    int ms = server == SERVER_POLLER
             ? polled_timeout_ms(lane, lane->watch.judged_ns)
             : BACKGROUND_TICK_MS;

    return server == SERVER_SLEEPER ? DEFERRAL_SERVE_NS : ms * CLOCK_NS_PER_MS;
}

/* Finds out whether pollers have 'lane': see "The progress thread" in
 * Documentation/topics/progress.rst.  What they do in an interval says so; we
 * may have been woken just now, and again, and they had no time since.
 * Pollers also lose the lane if one of its CQs was armed meanwhile. */
static void
judge_pollers(struct lane *lane, uint64_t now)
{
    struct lane_watch *w = &lane->watch;
    uint32_t polls = atomic_load_explicit(&lane->polls, memory_order_relaxed);
    uint32_t n = polls - w->judged_polls;
    /* A thread that moves large messages visits rarely, but holds the lock.  A
     * lane at rest gathers the polls that were meant for the CQ's others. */
    bool is_polled = (n >= LANE_POLLS_PER_TICK
                      && n >= (now - w->judged_ns) / CLOCK_NS_PER_MS)
                     || (n && spin_is_taken(&lane->lock));
    bool is_due = now - w->judged_ns >= grace_ns(lane);
    enum server_event check = is_polled ? SERVER_CHECK_POLLED
                              : is_due ? SERVER_CHECK_IDLE
                              : SERVER_CHECK_EARLY;
    enum server before = lane_change_server(lane, check);

    w->seen_polls = polls;
    if (!server_is_program(before) || !deferral_pays(&lane->deferral)) {
        w->left_ns = now;
    }
    if (check != SERVER_CHECK_EARLY || server_is_recalled(before)) {
        w->judged_polls = polls;
        w->judged_ns = now;
    }
}

/* Can the pollers of 'lane' do without us until our next look?  If it is time
 * to see whether its stream is silent they are asked to, once: who moves much
 * data hardly ever lets go of the lane. */
static bool
pollers_suffice(struct lane *lane, uint64_t now)
{
    struct lane_stream *s = &lane->stream;

    if (atomic_load_explicit(&lane->may_lose, memory_order_relaxed)
        || atomic_load_explicit(&lane->n_waiting, memory_order_relaxed)
        || atomic_load_explicit(&s->is_silent, memory_order_relaxed)
        || lane_stream_is_over(lane)
        || (lane->path == PORT_PATH_MEMCPY && now >= lane->watch.trim_ns)) {
        return false;
    }
    return now < atomic_load_explicit(&s->check_ns, memory_order_relaxed)
           || !atomic_exchange_explicit(&s->check_asked, true,
                                        memory_order_relaxed);
}

/* Prepares one lane for our sleep.  Returns how long we may sleep at most, in
 * milliseconds; INT_MAX for as long as we like. */
static int
prepare_lane(struct device *device, struct lane *lane, uint64_t now)
{
    judge_pollers(lane, now);
    bool polled = lane_is_polled(lane);
    bool tick = server_has_visitors(lane_server(lane));

    if (polled && pollers_suffice(lane, now)) {
        lane->guarded = false;
        return polled_timeout_ms(lane, now);    /* Without disturbing them. */
    }

    begin_visit(lane);
    spin_lock(&lane->lock);
    lane_stream_report(device, lane);
    if (!lane->transport) {
        int at_most = lane->offload
                      ? lane->offload->prepare_sleep(lane, polled) : INT_MAX;
        if (lane->dead && lane->n_waiting) {
            run_qp_timers(lane, now, false);
            at_most = BACKGROUND_TICK_MS;
        }
        spin_unlock(&lane->lock);
        end_visit(lane);
        return at_most;
    }
    bool quiet = !polled && is_quiet(lane);
    if (polled) {
        lane->guarded = false;
    } else if (!quiet) {
        lane->volley.answered = true;
        lane_watch_bell(device, lane, true);
        tick = guard(lane) || tick;
        if (lane_visit(lane, NULL)) {
            lane_flush_due(lane);
            stream_set_wake(&device->streams);
            lane->guarded = false;
            tick = true;
        } else if (lane->transport && lane->stream.fd >= 0) {
            struct transport_lane *t = lane->transport;

            t->quiet = !t->got && !t->due && !lane->held_up;
        }
    }
    int timeout = INT_MAX;
    if (lane->transport) {
        if (!quiet || lane->stream.watched || lane->transport->wants_looks) {
            run_lane_timers(lane, now);
        }
        lane_push(lane);
        if (lane->held_up && intake_is_limited(&device->intake)) {
            tick = true;        /* A stream would wake us at once. */
        } else if (!polled && lane->stream.fd >= 0
                   && !lane_stream_is_over(lane)) {
            tick = !watch_stream(device, lane) || tick;
        }
        timeout = lane_timeout_ms(lane, tick, now);
    }
    spin_unlock(&lane->lock);
    end_visit(lane);
    return timeout;
}

/* If '*watched' is stale, makes it the lanes of 'device', all active.  It
 * stays stale if there is no memory for that.  The mutex is held. */
void
background_watch_lanes(struct device *device, struct watched_lanes *watched)
{
    if (!watched->is_stale) {
        return;
    }
    device_retire_lanes(device);
    if (watched->allocated < device->allocated_lanes) {
        struct lane **lanes = realloc(watched->lanes, device->allocated_lanes
                                                      * sizeof(struct lane *));
        if (lanes) {
            watched->lanes = lanes;
            watched->allocated = device->allocated_lanes;
        }
    }

    size_t n = device->n_lanes - 1;
    watched->is_stale = n > watched->allocated;
    watched->n = watched->n_active = watched->is_stale ? watched->allocated
                                                       : n;
    for (size_t i = 0; i < watched->n; i++) {
        put_lane(watched, i, device->lanes[i + 1]);
    }
}

/* As prepare_lane(), for the lanes of 'device' that are not at rest.  The
 * mutex is held. */
int
background_prepare_lanes(struct device *device, struct watched_lanes *watched,
                         uint64_t now)
{
    background_watch_lanes(device, watched);

    int timeout = watched->is_stale ? BACKGROUND_TICK_MS : INT_MAX;
    for (size_t i = watched->n_active; i--;) {
        int at_most = prepare_lane(device, watched->lanes[i], now);

        if (at_most == INT_MAX) {
            swap_lanes(watched, i, --watched->n_active);
        }
        timeout = at_most < timeout ? at_most : timeout;
    }
    return timeout;
}
