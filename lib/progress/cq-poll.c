/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Polling: completions come from a CQ's ring, or straight from its lanes. */

#include "progress/cq-poll.h"

#include <sched.h>

#include "base/clock.h"
#include "hca/express-post.h"
#include "progress/progress.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"

/* Empty visits between two yields, once the lane's 'idle_visits' are made. */
#define YIELD_EVERY 4

/* Visits of its lanes that a poll counts for if it leaves something in a CQ's
 * ring. */
#define VISITS 4

/* Lanes of a CQ that are looked at for each completion from its ring. */
#define LEAVE_MAX_LANES 16

/* Full batches that a pass takes from a stream.  What is answered together
 * costs one system call. */
#define PASS_BATCHES 4

/* Do both ends of 'lane' write in turn?  Needs no lock. */
static inline bool
is_in_volley(const struct lane *lane)
{
    return atomic_load_explicit(&lane->volley.on, memory_order_relaxed);
}

/* Releases 'lane' after a visit by a poller of 'cq', which 'got' completions
 * from it or not. */
static PV_INLINE void
leave_lane(struct lane *lane, struct cq *cq, bool got) PV_NO_ANALYSIS
{
    bool leaves = got && is_in_volley(lane) && !volley_is_ours(&lane->volley);
    bool unknown = lane->unknown;
    bool left = lane_is_unattended(lane);
    spin_unlock(&lane->lock);
    if (PV_UNLIKELY(unknown)) {
        device_run_control(cq->device);
    }
    if (PV_UNLIKELY(leaves)) {
        volley_leave(lane, left);
    } else if (PV_UNLIKELY(left)) {
        device_kick(cq->device);
    }
}

/* Serves 'lane' of 'cq' and returns true, or false if somebody else does.
 * Without 'poller' all completions go to their CQs. */
static PV_INLINE bool
serve_lane(struct lane *lane, struct cq *cq, struct cq_poller *poller)
    PV_NO_ANALYSIS
{
    if (!spin_trylock(&lane->lock)) {
        spread_note_miss(lane, &cq->user);
        return false;
    }
    if (poller) {
        poller->direct = cq_direct(cq);
    }
    lane_progress(lane, poller);
    leave_lane(lane, cq, poller && poller->got);
    return true;
}

/* A visit of 'lane', the first of 'cq', found nothing.  Gives the processor up
 * now and then if nothing has come for long: where there are more pollers than
 * processors, the peer may be waiting for ours. */
static inline void
let_others_run(struct cq *cq, const struct lane *lane)
{
    uintptr_t next = atomic_load_explicit(&lane->next, memory_order_relaxed);
    uint32_t n = atomic_load_explicit(&cq->n_idle, memory_order_relaxed) + 1;

    if (next != atomic_load_explicit(&cq->idle_next, memory_order_relaxed)) {
        atomic_store_explicit(&cq->idle_next, next, memory_order_relaxed);
        n = 0;                  /* Something came since. */
    }
    atomic_store_explicit(&cq->n_idle, n, memory_order_relaxed);
    if (n >= lane->pace->idle_visits && !(n % YIELD_EVERY)) {
        sched_yield();
    }
}

/* Takes 'lane' for lane_poll() if it is free and has a ring. */
static inline bool
take_ring(struct lane *lane) PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(!spin_take(&lane->lock))) {
        return false;
    } else if (PV_UNLIKELY(!lane->ring)) {
        spin_unlock(&lane->lock);
        return false;
    }
    return true;
}

/* Somebody polls 'cq' and finds more in its ring than he takes: he comes to
 * its lanes when that is empty.  The background thread would only fill it
 * again, and keep him from posting, so this counts as some visits, and the
 * lanes are his; he has to look after them now and then. */
static PV_NOINLINE void
look_after_lanes(struct cq *cq)
{
    uint32_t n_lanes;
    const struct cq_lanes *lanes = cq_get_lanes(cq, &n_lanes);

    for (uint32_t i = 0; i < n_lanes; i++) {
        struct lane *lane = atomic_load_explicit(&lanes->entries[i].lane,
                                                 memory_order_acquire);
        uint32_t polls = lane_count_polls(lane, VISITS);
        if (polls % LANE_LOOK_EVERY < VISITS) {
            serve_lane(lane, cq, NULL);
        }
    }
}

/* Somebody took the last completion out of the ring of 'cq', where the
 * background thread had put it.  If several lanes are in volley it may be from
 * any of them, and he is not to stay for each. */
static PV_NOINLINE void
leave_lanes(struct cq *cq)
{
    uint32_t n_lanes;
    const struct cq_lanes *lanes = cq_get_lanes(cq, &n_lanes);
    struct lane *only = NULL;

    if (n_lanes > LEAVE_MAX_LANES) {
        return;
    }
    for (uint32_t i = 0; i < n_lanes; i++) {
        struct lane *lane = atomic_load_explicit(&lanes->entries[i].lane,
                                                 memory_order_acquire);
        if (PV_UNLIKELY(is_in_volley(lane))) {
            if (only) {
                return;
            }
            only = lane;
        }
    }
    if (PV_UNLIKELY(only != NULL)) {
        volley_leave(only, false);
    }
}

/* Takes up to 'n' completions out of the ring of 'cq', and, unless 'ns' is
 * NULL, the time of the first.  Returns how many. */
static PV_NOINLINE int
pop_ring(struct cq *cq, int n, struct wc *wc, uint64_t *ns)
{
    struct lane *near = atomic_load_explicit(&cq->near, memory_order_acquire);
    int got = 0;

    spin_lock(&cq->lock);
    uint32_t head = atomic_load_explicit(&cq->head, memory_order_relaxed);
    uint32_t tail = atomic_load_explicit(&cq->tail, memory_order_relaxed);
    if (ns && tail != head) {
        *ns = cq->stamps[tail & cq->mask];
    }
    for (; got < n && tail != head; tail++) {
        wc[got++] = cq->ring[tail & cq->mask];
    }
    atomic_store_explicit(&cq->tail, tail, memory_order_relaxed);
    cq_set_detour(cq, CQ_DETOUR_QUEUED, tail != head);
    spin_unlock(&cq->lock);
    if (PV_UNLIKELY(tail != head)) {
        look_after_lanes(cq);
    } else if (got && !(near && !is_in_volley(near))) {
        leave_lanes(cq);
    }
    return got;
}

/* Returns 'got', the completions that a visit put into 'wc', or takes those
 * that it put into the ring.  Those with times wait for the next call. */
static inline int
after_visit(struct cq *cq, int n, struct wc *wc, int got)
{
    return got || cq_is_empty(cq) || cq->keeps_times
           ? got : pop_ring(cq, n, wc, NULL);
}

/* Visits 'lane' of 'cq' as cq_poll() would.  With 'may_yield' an empty visit
 * counts toward giving up the processor. */
static PV_NOINLINE int
visit_lane(struct cq *cq, int n, struct wc *wc, struct lane *lane,
           bool may_yield)
{
    struct cq_poller poller = { .cq = cq, .wc = wc, .n = n };

    /* The holder of a stream has it for long, and may have lost the processor
     * to us. */
    if (!(serve_lane(lane, cq, &poller) || lane->pace->by_kernel)
        || poller.got) {
        atomic_store_explicit(&cq->n_idle, 0, memory_order_relaxed);
    } else if (may_yield) {
        let_others_run(cq, lane);
    }
    return poller.got;
}

/* Serves the lanes of 'cq' until 'n' completions of it are in 'wc'.  Returns
 * how many are. */
static PV_NOINLINE int
serve_lanes(struct cq *cq, int n, struct wc *wc)
{
    uint32_t n_lanes;
    const struct cq_lanes *lanes = cq_get_lanes(cq, &n_lanes);
    uint32_t first = atomic_load_explicit(&cq->first, memory_order_relaxed);
    uint32_t i = 0;
    int got = 0;

    for (; i < n_lanes && got < n; i++) {
        uint32_t at = first + i;
        at = at < n_lanes ? at : at % n_lanes;
        struct lane *lane = atomic_load_explicit(&lanes->entries[at].lane,
                                                 memory_order_acquire);
        uint32_t polls = lane_count_polls(lane, 1);
        lane_be_patient(lane);
        bool has_message = lane_has_message(lane);
        if (has_message && !spin_is_taken(&lane->lock)
            && !spin_is_awaited(&lane->lock) && take_ring(lane)) {
            got += lane_poll(cq, n - got, wc + got, lane);
            if (got) {
                atomic_store_explicit(&cq->n_idle, 0, memory_order_relaxed);
            }
        } else if (has_message || !(polls % LANE_LOOK_EVERY)) {
            got += visit_lane(cq, n - got, wc + got, lane, !i);
        } else if (!i) {
            lane_pause(lane);
        }
    }
    if (PV_UNLIKELY(n_lanes > 1 && i < n_lanes)) {
        /* One with more than a poll takes is not to keep others waiting. */
        atomic_store_explicit(&cq->first, (first + i) % n_lanes,
                              memory_order_relaxed);
    }
    return after_visit(cq, n, wc, got);
}

/* The end of lane_poll(), with 'got' completions in 'wc', or -1 if the message
 * has to wait: the lane then needs the visit of an idle one. */
int
cq_poll_finish(struct cq *cq, int n, struct wc *wc, struct lane *lane, int got)
{
    leave_lane(lane, cq, got > 0);
    return got < 0 ? visit_lane(cq, n, wc, lane, true)
                   : after_visit(cq, n, wc, got);
}

/* cq_poll() of a CQ with any lanes.  A single lane over shared memory needs
 * neither a loop nor, while it has no message, a lock. */
int
cq_poll_lanes(struct cq *cq, int n, struct wc *wc) PV_NO_ANALYSIS
{
    struct lane *lane = atomic_load_explicit(&cq->near, memory_order_acquire);

    if (atomic_load_explicit(&cq->detours, memory_order_relaxed)
        & CQ_DETOUR_QUEUED) {
        return pop_ring(cq, n, wc, NULL);
    } else if (PV_UNLIKELY(!lane)) {
        return serve_lanes(cq, n, wc);
    } else if (!lane_has_message(lane)) {
        if (PV_UNLIKELY(!(lane_count_polls(lane, 1) % LANE_LOOK_EVERY))) {
            return visit_lane(cq, n, wc, lane, true);
        }
        lane_pause(lane);
        return 0;
    } else if (PV_LIKELY(n > 0
                         && !atomic_load_explicit(&lane->patience,
                                                  memory_order_relaxed)
                         && take_ring(lane))) {
        count_loosely(&lane->polls);
        return lane_poll(cq, n, wc, lane);
    }
    return serve_lanes(cq, n, wc);
}

static int __attribute__((noinline))
poll_rest(struct cq *cq, struct wc *wc, struct lane *lane, int done, int n)
{
    int got = express_poll_rest(cq, wc, lane, done, n);

    return got || cq_is_empty(cq) ? got : cq_poll_lanes(cq, n, wc);
}

/* Moves up to 'n' completions of 'cq', whose only lane is 'lane', to 'wc',
 * as cq_poll(). */
int
cq_poll_sole(struct cq *cq, int n, struct wc *wc, struct lane *lane)
    PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(!spin_take(&lane->lock))) {
        return cq_poll_lanes(cq, n, wc);
    } else if (PV_UNLIKELY(!cq_is_direct(cq))) {
        spin_unlock(&lane->lock);
        return cq_poll_lanes(cq, n, wc);
    }
    int got = lane_express(lane)->direct.poll(lane_express(lane)->direct.cq, n,
                                        (struct ibv_wc *) wc);
    if (got <= 0) {
        if (PV_UNLIKELY(got == EXPRESS_NO_CQ)) {
            spin_unlock(&lane->lock);
            return cq_poll_lanes(cq, 1, wc);
        }
        return express_poll_none(lane);
    }
    bool done = express_complete(cq, lane, wc);
    if (PV_UNLIKELY(!done || got != 1)) {
        return poll_rest(cq, wc, lane, done, got);
    }
    count_loosely(&lane->polls);
    spin_unlock(&lane->lock);
    return 1;
}

/* cq_serve() for one 'lane', which is 'first' in the pass or not. */
static void
serve_in_pass(struct cq *cq, struct lane *lane, struct cq_pass *pass,
              bool first) PV_NO_ANALYSIS
{
    struct wc unused;
    struct cq_poller poller = { .cq = cq, .wc = &unused, .n = 1 };
    uint32_t polls = lane_count_polls(lane, 1);

    lane_be_patient(lane);
    bool has_message = lane_has_message(lane);
    if (!has_message && polls % LANE_LOOK_EVERY) {
        lane_pause(lane);
        return;
    }
    if (!spin_trylock(&lane->lock)) {
        spread_note_miss(lane, &cq->user);
    } else if (has_message && lane->ring) {
        lane_poll(cq, 1, &unused, lane);
        pass->busy = true;
    } else {
        unsigned int n = LANE_BATCH;

        for (int i = 0; i < PASS_BATCHES && n >= LANE_BATCH; i++) {
            n = lane_progress(lane, &poller);
            pass->busy = pass->busy || n;
        }
        leave_lane(lane, cq, false);
    }
    if (first && !pass->busy) {
        let_others_run(cq, lane);
    }
}

/* Serves those lanes of 'cq' that 'pass' has not visited for another CQ. */
void
cq_serve(struct cq *cq, struct cq_pass *pass)
{
    uint32_t n_lanes = 0;
    const struct cq_lanes *lanes = cq_get_lanes(cq, &n_lanes);
    struct wc unused;

    for (uint32_t i = 0; i < n_lanes; i++) {
        struct lane *lane = atomic_load_explicit(&lanes->entries[i].lane,
                                                 memory_order_acquire);

        if (PV_UNLIKELY(lane->path == PORT_PATH_HCA)) {
            cq_poll(cq, 1, &unused);    /* For its express way. */
            return;
        } else if (lane_set_add(&pass->visited, lane)) {
            serve_in_pass(cq, lane, pass, pass->visited.n == 1);
        }
    }
}

/* Moves one completion of 'cq', which keeps times, to '*wc', and its time
 * (clock_now_ns()) to '*ns'.  Returns 1, or 0 if there is none. */
int
cq_poll_stamped(struct cq *cq, struct wc *wc, uint64_t *ns)
{
    if (cq_is_empty(cq)) {
        serve_lanes(cq, 1, wc);
    }
    return pop_ring(cq, 1, wc, ns);
}
