/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "progress/await.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stddef.h>
#include <sys/socket.h>

#include "progress/progress.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"

/* How often a CQ of a lane is armed, without anybody sleeping over the lane,
 * until nobody is expected to do so any more. */
#define ARMINGS 16

/* How long a lane over which several threads slept is left to the background
 * thread: each message would wake them all. */
#define SHARED_NS (100 * CLOCK_NS_PER_MS)

#define TICK_NS ((int64_t) (BACKGROUND_TICK_MS * CLOCK_NS_PER_MS))

/* Looks in a row, some 20 us, for room that nobody tells of. */
#define WAIT_LOOKS 32

/* Makes '*await' one without CQs, for a thread whose last wait ended 'away_ns'
 * ago, and which has taken 'n_taken' events from it; 0: the wait goes on. */
void
await_init(struct await *await, uint64_t away_ns, unsigned int n_taken)
{
    await->n = await->kept = await->n_looks = await->n_events = 0;
    await->is_loop = false;
    await->has_slept = !away_ns;
    await->away_ns = away_ns;
    await->n_taken = n_taken;
    await->timeout_ns = -1;
}

static bool
keeps(const struct await *await, unsigned int i)
{
    return await->kept >> i & 1;
}

/* Notes that the caller waits on 'lane', and is expected back soon after its
 * next event. */
static void
await_note_sleeper(const struct await *await, struct lane *lane)
{
    struct lane_sleep *sleep = &lane->sleep;

    atomic_store_explicit(&sleep->sleeper, spread_self(),
                          memory_order_relaxed);
    atomic_store_explicit(&sleep->n_armings, ARMINGS, memory_order_relaxed);
    atomic_store_explicit(&sleep->is_loop, await->is_loop,
                          memory_order_relaxed);
}

/* Returns the polls of 'lane' since the last call. */
static uint32_t
take_polls(struct lane *lane)
{
    uint32_t now = atomic_load_explicit(&lane->polls, memory_order_relaxed);
    uint32_t last = atomic_load_explicit(&lane->sleep.polls,
                                         memory_order_relaxed);

    atomic_store_explicit(&lane->sleep.polls, now, memory_order_relaxed);
    return now - last;
}

/* Tells 'lane' how long the caller has been away. */
void
await_note_return(const struct await *await, struct lane *lane)
{
    uint32_t n_polls = take_polls(lane);

    lane_note_call(lane);
    deferral_note_return(&lane->deferral, await->away_ns,
                         n_polls > await->n_taken ? n_polls : await->n_taken,
                         await->n_taken);
}

/* Returns false if 'await' has no room for 'lane'. */
bool
await_add_lane(struct await *await, struct lane *lane)
{
    unsigned int i = 0;

    while (i < await->n && await->lanes[i] != lane) {
        i++;
    }
    if (i < await->n || lane->pace->no_sleepers) {
        return true;
    }
    if (i == AWAIT_MAX_LANES) {
        return false;
    }
    await_note_return(await, lane);
    if (deferral_may_keep_lane(&lane->deferral)) {
        await->kept |= 1U << i;
    } else {
        await_leave_lane(lane);
    }
    await->fds[i].fd = -1;
    await->lanes[await->n++] = lane;
    return true;
}

/* Adds the lanes of 'cq', which is armed, to what 'await' sleeps over.
 * Returns false if that is not possible: there are too many. */
bool
await_add(struct await *await, const struct cq *cq)
{
    uint32_t n;
    const struct cq_lanes *lanes = cq_get_lanes(cq, &n);

    for (uint32_t i = 0; i < n; i++) {
        struct lane *lane = atomic_load_explicit(&lanes->entries[i].lane,
                                                 memory_order_acquire);
        if (!await_add_lane(await, lane)) {
            return false;
        }
    }
    return true;
}

/* Is 'lane', which is held, one over which several threads slept lately? */
static bool
is_shared(struct lane *lane)
{
    struct lane_sleep *sleep = &lane->sleep;

    if (PV_UNLIKELY(sleep->shared_ns) && clock_now_ns() >= sleep->shared_ns) {
        sleep->shared_ns = 0;
    }
    return sleep->shared_ns;
}

/* Leaves 'lane', which is held, to the background thread for a while.  Returns
 * whether that has to be woken. */
static bool
share(struct lane *lane)
{
    lane->sleep.shared_ns = clock_now_ns() + SHARED_NS;
    atomic_store_explicit(&lane->sleep.n_armings, 0, memory_order_relaxed);
    lane_hand_over(lane, HAND_OVER_CONTENDED);
    return true;
}

/* Returns what tells that there may be a message on 'lane', which is held; -1
 * if only the background thread can know, or is to know. */
static int
await_get_fd(struct lane *lane)
{
    return !lane->transport || lane_stream_is_over(lane) || is_shared(lane)
           || lane->pace->no_sleepers
           ? -1 : lane->stream.fd >= 0 ? lane->stream.fd : lane->bell;
}

/* Is somebody asleep over 'lane', which is held? */
static bool
has_sleeper(const struct lane *lane)
{
    return lane_server(lane) == SERVER_SLEEPER;
}

/* Takes what lies in the doorbell 'fd', so that it is heard again.  Returns
 * false if the peer has closed it, of which the background thread hears. */
static bool
await_empty_bell(int fd)
{
    char buf[4096];

    return recv(fd, buf, sizeof buf, MSG_DONTWAIT) != 0;
}

/* Prepares 'lane', which is held, for a sleep over it, until 'fd' says more.
 * Returns how long that may take, in nanoseconds; -1: as long as it takes. */
static int64_t
prepare(struct lane *lane, struct pollfd *fd)
{
    struct transport_lane *t = lane->transport;
    /* See "Sleeping" in progress.rst for why to look again after a tick. */
    bool sure = !lane->ring || lane->sleep.heard == lane->n_heard;

    lane_note_call(lane);
    lane_flush(lane);
    lane_push(lane);
    if (lane->held_up) {
        return TICK_NS;         /* What comes behind it has to wait. */
    }
    if (lane_is_polled(lane)) {
        lane_watch_bell(lane->device, lane, false);
    }
    bool nap = t->ops->may_nap && t->ops->may_nap(t);
    if (!nap) {
        t->ops->set_asleep(t, true);
    }
    if (lane->ring && lane_has_message(lane)) {
        return 0;
    }
    lane->sleep.heard = lane->n_heard;
    lane_change_server(lane, SERVER_SLEEP);
    *fd = (struct pollfd) {
        .fd = await_get_fd(lane),
        .events = (nap ? 0 : POLLIN) | (t->unsent ? POLLOUT : 0),
    };
    bool tick = !sure || !list_is_empty(&lane->ack_list)
                || ((lane->ring || !t->unsent)
                    && !list_is_empty(&lane->turns));
    return nap ? TRANSPORT_NAP_NS : tick ? TICK_NS : -1;
}

/* 'n' messages were taken or sent on 'lane', which is held.  Is there more to
 * be done at once?  When there is room in a stream poll() tells it. */
static bool
has_more(struct lane *lane, unsigned int n)
{
    struct lane_sleep *sleep = &lane->sleep;

    sleep->n_waits = n ? 0 : sleep->n_waits + 1;
    return n >= LANE_BATCH
           || (!list_is_empty(&lane->turns)
               && (n || (lane->ring && sleep->n_waits < WAIT_LOOKS)));
}

/* As lane_visit(), and makes the caller the poller of a lane that had
 * something.  Sets '*kickp' if the background thread has to know. */
static unsigned int
await_progress(struct await *await, struct lane *lane,
               struct cq_poller *poller, bool *kickp)
{
    unsigned int n = lane_visit(lane, poller);

    await->n_events += poller->got;
    if (await->is_loop && lane_is_in_set(lane)) {
        atomic_store_explicit(&lane->sleep.n_events, poller->got,
                              memory_order_relaxed);
    }
    if (n || (lane->transport && lane->transport->got)) {
        lane_count_polls(lane, LANE_POLLS_PER_TICK);    /* It is a poller's. */
        /* It may not have heard of what came. */
        *kickp = !lane_is_polled(lane);
    }
    take_polls(lane);
    return n;
}

/* Releases 'lane' after await_progress(). */
static void
await_unlock(struct lane *lane, bool kick) PV_RELEASES(lane->lock)
{
    bool unknown = lane->unknown;

    spin_unlock(&lane->lock);
    if (PV_UNLIKELY(unknown)) {
        device_run_control(lane->device);
    }
    if (PV_UNLIKELY(kick)) {
        device_kick(lane->device);
    }
}

/* Returns true if 'lane', which is held and has a transport, has work that no
 * further message would announce, or is within a long message. */
static bool
await_is_busy(const struct lane *lane)
{
    return lane->transport->unsent || lane->transport->due || lane->held_up
           || !list_is_empty(&lane->turns);
}

/* Takes what has come on 'lane', which is held, until there is an event, and
 * prepares the next sleep.  Returns as prepare(), or 0 if it is better to look
 * again; and whether the background thread has to know, in '*kickp'. */
static int64_t
take(struct await *await, struct lane *lane, struct pollfd *fd, bool *kickp)
{
    struct cq_poller poller = { .n = await->is_loop ? INT_MAX : 1 };
    bool alive = !await->has_slept || lane->bell < 0
                 || await_empty_bell(lane->bell);
    unsigned int n = await_progress(await, lane, &poller, kickp);

    if (poller.got) {
        /* Others who sleep here may have been rung for more than that. */
        *kickp = (has_sleeper(lane) && share(lane)) || *kickp;
        return 0;
    }
    if (has_sleeper(lane)) {
        *kickp = share(lane);
        return -1;
    }
    return has_more(lane, n) ? 0
           : alive && await_get_fd(lane) >= 0 ? prepare(lane, fd) : -1;
}

/* Returns true if 'lane' is now held.  A loop's wait may be inside a verb that
 * holds the lane: in a signal handler, or in an adapter's library. */
static bool
lock_lane(const struct await *await, struct lane *lane) PV_TRY(lane->lock)
    PV_NO_ANALYSIS
{
    if (await->is_loop) {
        return spin_wait(&lane->lock);
    }
    spin_lock(&lane->lock);
    return true;
}

/* Takes what has come, until there is an event, and prepares the next sleep.
 * await_sleep() or await_end() follows. */
void
await_serve(struct await *await)
{
    bool has_asked = false;

    await->timeout_ns = -1;
    for (unsigned int i = 0; i < await->n; i++) {
        struct lane *lane = await->lanes[i];
        if (!keeps(await, i)) {
            continue;
        }
        if (!await->timeout_ns) {       /* Not now, but as before. */
            if (await->away_ns
                && atomic_load_explicit(&lane->sleep.n_armings,
                                        memory_order_relaxed)) {
                await_note_sleeper(await, lane);
            }
            continue;
        }
        int64_t timeout_ns = -1;
        bool kick = false;

        lane_needs_visit(lane, &has_asked);
        if (!lock_lane(await, lane)) {
            await_leave_lane(lane);
            continue;
        }
        if (await_get_fd(lane) >= 0) {
            if (await->away_ns) {
                await_note_sleeper(await, lane);
            }
            timeout_ns = take(await, lane, &await->fds[i], &kick);
        }
        await_unlock(lane, kick);
        if ((uint64_t) timeout_ns < (uint64_t) await->timeout_ns) {
            await->timeout_ns = timeout_ns;     /* -1 is the longest. */
        }
    }
}

/* From now on the caller's armings hand 'lane' over. */
static void
stop_expecting(struct lane *lane)
{
    if (atomic_load_explicit(&lane->sleep.sleeper, memory_order_relaxed)
        == spread_self()) {
        atomic_store_explicit(&lane->sleep.n_armings, 0, memory_order_relaxed);
    }
}

/* As await_look(), for a 'lane' that is held, and that the caller does not
 * keep.  Its peer wakes the progress thread in any case. */
static bool
glance_at_lane(struct await *await, struct lane *lane, bool *kickp)
{
    struct cq_poller poller = { .n = INT_MAX };

    if (await_get_fd(lane) < 0 || has_sleeper(lane) || await_is_busy(lane)) {
        return false;
    }
    lane_visit(lane, &poller);
    await->n_events += poller.got;
    *kickp = lane_is_unattended(lane);
    return true;
}

/* As await_look(), for a 'lane' that is held, and that the caller keeps. */
static bool
look_at_lane(struct await *await, struct lane *lane, bool *kickp)
{
    struct cq_poller poller = { .n = INT_MAX };

    if (await->is_loop) {
        lane_push(lane);        /* The replies of the last round. */
    }
    if (await_get_fd(lane) < 0 || has_sleeper(lane)) {
        stop_expecting(lane);
        return false;
    }

    /* A loop with other work may never come to await_serve(). */
    bool may_spin = !await_is_busy(lane);
    if (may_spin || await->is_loop) {
        if (await->n_looks == 1) {
            await_note_sleeper(await, lane);
        }
        await_progress(await, lane, &poller, kickp);
    }
    return may_spin;
}

/* Takes what has come, and prepares no sleep.  Returns false if spinning on
 * this would get in the way of other threads, or of a bulk transfer. */
bool
await_look(struct await *await)
{
    bool is_due = !(await->n_looks++ % LANE_LOOK_EVERY);
    bool may_spin = true, has_asked = false;

    for (unsigned int i = 0; i < await->n; i++) {
        struct lane *lane = await->lanes[i];
        bool kick = false;

        if (!(lane_needs_visit(lane, &has_asked) || is_due)
            || !spin_trylock(&lane->lock)) {
            lane_pause(lane);
            continue;
        }
        may_spin &= keeps(await, i) ? look_at_lane(await, lane, &kick)
                                    : glance_at_lane(await, lane, &kick);
        await_unlock(lane, kick);
    }
    if (await->is_loop) {
        await->away_ns = 0;
    }
    return may_spin;
}

/* Ends what await_serve() prepared: the caller does not sleep, or no more. */
void
await_end(struct await *await)
{
    for (unsigned int i = 0; i < await->n; i++) {
        if (await->fds[i].fd >= 0) {
            lane_change_server(await->lanes[i], SERVER_WAKE);
            await->fds[i].fd = -1;
        }
    }
}

static void
wake_up(void *await)
{
    await_end(await);
}

/* Sleeps for at most 'max_ns', which is less than a second, or until there is
 * something to be served.  Returns false if 'fd' can be read or sleeping
 * failed, otherwise true. */
bool
await_sleep(struct await *await, int fd, uint64_t max_ns)
{
    uint64_t timeout_ns = await->timeout_ns;    /* -1 is the longest. */
    struct timespec timeout = {
        .tv_nsec = timeout_ns < max_ns ? timeout_ns : max_ns,
    };
    struct pollfd *last = &await->fds[await->n];
    int n;

    *last = (struct pollfd) { .fd = fd, .events = POLLIN };
    pthread_cleanup_push(wake_up, await);
    n = ppoll(await->fds, await->n + 1, &timeout, NULL);
    pthread_cleanup_pop(true);
    absence_note_sleep();
    return n < 0 ? errno == EINTR : !last->revents;
}

/* The caller stops serving 'lane'.  The progress thread takes it over now, and
 * not at its next check. */
void
await_leave_lane(struct lane *lane)
{
    stop_expecting(lane);
    if (lane_hand_over(lane, HAND_OVER_SILENCE)) {
        device_kick(lane->device);
    }
}

/* As await_end(), for a caller that stops serving. */
void
await_leave(struct await *await)
{
    await_end(await);
    for (unsigned int i = 0; i < await->n; i++) {
        await_leave_lane(await->lanes[i]);
    }
}

/* The caller has taken an event of 'cq'. */
void
await_note_cq_event(const struct cq *cq, uint64_t now_ns)
{
    uint32_t n = 0;
    const struct cq_lanes *lanes = cq_get_lanes(cq, &n);

    for (uint32_t i = 0; i < n && n <= AWAIT_MAX_LANES; i++) {
        deferral_note_event(&lanes->entries[i].lane->deferral, now_ns);
    }
}

/* The caller's loop goes on to handle 'n_ready' descriptors.  Those beyond the
 * visits' events may have older events of the same lanes. */
void
await_begin_round(struct await *await, unsigned int n_ready)
{
    unsigned int n_older = n_ready > await->n_events
                           ? n_ready - await->n_events : 0;

    for (unsigned int i = 0; i < await->n; i++) {
        struct lane_sleep *sleep = &await->lanes[i]->sleep;

        if (lane_is_of_loop(await->lanes[i])) {
            lane_count_polls(await->lanes[i], n_older);
            sleep->n_armings += await->n_events + n_older;
            if (sleep->n_events > 1) {
                sleep->n_events += n_older;
            }
        }
    }
}

/* The caller's loop has taken an event that may be from 'lane'.  With
 * 'must_send', the replies so far do not wait for that event's handler. */
void
await_note_event(struct lane *lane, bool must_send)
{
    _Atomic uint32_t *n_events = &lane->sleep.n_events;
    uint32_t n = atomic_load_explicit(n_events, memory_order_relaxed);

    if (n) {
        atomic_store_explicit(n_events, n - 1, memory_order_relaxed);
        if (must_send && spin_trylock(&lane->lock)) {
            lane_unlock(lane);
        }
    }
}
