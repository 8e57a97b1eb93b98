/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRESS_PROGRESS_H
#define PROGRESS_PROGRESS_H 1

/* Serving lanes.
 *
 * Pollers, sleepers (await.h) and the progress thread take turns at a lane's
 * receive loop: see Documentation/topics/progress.rst. */

#include "progress/waiter.h"
#include "rc/responder.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"

/* Messages handled in one go, so that no one else waits long for the lane. */
#define LANE_BATCH 32

/* Visits that take at least what a ring has room for. */
#define LANE_DRAIN_ROUNDS 64

/* Notes that 'n' > 0 messages were taken from 'lane', which is held; with
 * 'all', that there were no more. */
static inline void
lane_took(struct lane *lane, unsigned int n, bool all)
{
    lane->n_one_way += n;
    if (PV_UNLIKELY(lane->n_one_way >= LANE_ONE_WAY) && all) {
        atomic_store_explicit(&lane->patience, true,
                              memory_order_relaxed);
    }
    lane->n_heard += n;
    lane->idle_polls = 0;
    lane->stuck_ns = 0;         /* Who talks does not sleep. */
    if (PV_UNLIKELY((int32_t) (lane->n_heard - lane->flush_at) >= 0)) {
        lane_flush(lane);
    }
}

/* Lets messages gather in 'lane' if they come in a stream. */
static inline void
lane_be_patient(struct lane *lane)
{
    if (PV_UNLIKELY(atomic_load_explicit(&lane->patience,
                                         memory_order_relaxed))) {
        atomic_store_explicit(&lane->patience, false, memory_order_relaxed);
        /* Processors pause for different times: hence the clock. */
        uint64_t until_ns = clock_now_ns() + LANE_PATIENCE_NS;
        do {
            spin_pause();
        } while (clock_now_ns() < until_ns);
    }
}

/* Returns true if 'lane' may have work.  In a round over several lanes only
 * the first stream asks the kernel, and sets '*has_askedp'.  Needs no lock. */
static inline bool
lane_needs_visit(struct lane *lane, bool *has_askedp)
{
    if (lane_is_in_set(lane) && !*has_askedp) {
        *has_askedp = true;
        stream_set_check(&lane->device->streams, lane);
    }
    return lane_has_message(lane) || lane_is_readable(lane);
}

/* Counts 'n' visits of 'lane' and returns the total.  Pollers may lose each
 * other's counts: that it changes is enough. */
static inline uint32_t
lane_count_polls(struct lane *lane, uint32_t n)
{
    n += atomic_load_explicit(&lane->polls, memory_order_relaxed);
    atomic_store_explicit(&lane->polls, n, memory_order_relaxed);
    return n;
}

/* Fetches what the next message of 'lane', which has none, is likely to have
 * behind its first slot, so that all of it comes at once.  Needs no lock. */
static inline void
lane_fetch_more(const struct lane *lane)
{
    uint32_t n = atomic_load_explicit(&lane->more_slots, memory_order_relaxed);

    if (PV_UNLIKELY(n)) {
        uintptr_t next = atomic_load_explicit(&lane->next,
                                              memory_order_relaxed);
        /* 0: the lane is dead.  Bit 0 does not matter here. */
        for (; next && n; n--) {
            __builtin_prefetch((const void *) (next + n * CHAN_SLOT_SIZE));
        }
    }
}

/* Pauses after a poll of 'lane' that found nothing: the peer may run on the
 * other thread of this core.  Needs no lock. */
static inline void
lane_pause(const struct lane *lane)
{
    lane_fetch_more(lane);
    spin_pause();
}

/* Is something left on 'lane', which is held by a poller, and nobody there to
 * do it should that be its last poll?  The progress thread sleeps until the
 * socket is readable, so it does not notice what pollers receive, or the
 * answers that are then due.  On shared memory the peer rings it. */
static inline bool
lane_is_unattended(const struct lane *lane)
{
    return PV_UNLIKELY(lane->stream.fd >= 0)
           && ((!list_is_empty(&lane->ack_list) && !lane->idle_polls)
               || (lane->transport && lane->transport->got))
           && !lane_is_polled(lane);
}

/* Returns the lanes of 'cq' and their number in '*np'.  Needs no lock. */
static inline const struct cq_lanes *
cq_get_lanes(const struct cq *cq, uint32_t *np)
{
    /* Acquire: pair with the releases in lanes_with_room(), cq_add_lane(). */
    const struct cq_lanes *lanes
        = atomic_load_explicit(&cq->lanes, memory_order_acquire);

    *np = atomic_load_explicit(&lanes->n, memory_order_acquire);
    return lanes;
}

/* cq-poll.c */
int cq_poll_finish(struct cq *, int n, struct wc *, struct lane *, int got);

/* doze.c */
enum doze_result { DOZE_IMPOSSIBLE, DOZE_WOKEN, DOZE_TIMED_OUT };
enum doze_result doze(const struct cq *);

/* lane-progress.c */
void lane_flush_due(struct lane *);
unsigned int lane_visit(struct lane *, struct cq_poller *);
unsigned int lane_progress(struct lane *, struct cq_poller *);
int lane_poll(struct cq *, int n, struct wc *, struct lane *);
void lane_check_stuck(struct lane *, uint64_t now_ns);
void lane_drain(struct lane *);
void lane_die(struct lane *);

/* lane-unknown.c */
bool lane_note_told(struct lane *, const struct transport_rx *);
bool lane_unknown_qp(struct lane *, const struct transport_rx *);

/* lane-packets.c */
#define LANE_PACKETS_TICK_MS 2  /* The resolution of the ACK time-out. */
unsigned int lane_packets_progress(struct lane *, struct cq_poller *);
void lane_packets_run_timers(struct lane *, uint64_t now_ns);

/* lane-stream.c */
void lane_stream_over(struct lane *, int error);
void lane_stream_report(struct device *, struct lane *);
void lane_stream_resume(struct lane *);
void lane_stream_renew_grace(struct lane *);
void lane_stream_set_patience(struct lane *, uint64_t patience_ns);
void lane_stream_run_timers(struct lane *, uint64_t now_ns);

/* volley.c */
bool volley_may_wait(struct lane_volley *);
void volley_leave(struct lane *, bool left);

/* background-lanes.c */
#define BACKGROUND_TICK_MS 1    /* Between two looks at what is under way. */

/* The lanes as the progress thread knows them.  They live as long as the
 * device, so they can be served without the mutex.
 *
 * A lane is at rest if the thread has no timer for it, and its peer will wake
 * the thread.  A wake-up by one peer visits no other lane that is at rest. */
struct watched_lanes {
    struct lane **lanes;        /* The owner frees it.  Lacks the limbo. */
    size_t n, allocated;
    size_t n_active;            /* The first ones; the others are at rest. */
    bool is_stale;              /* All of the device's lanes need a visit. */
    struct waiter waiter;       /* How long the thread spins over them. */
};

void background_wake_lane(struct watched_lanes *, struct lane *);
void background_watch_lanes(struct device *, struct watched_lanes *);
bool background_serve(struct device *, struct watched_lanes *);
int background_prepare_lanes(struct device *, struct watched_lanes *,
                             uint64_t now_ns);

#endif /* lib/progress/progress.h */
