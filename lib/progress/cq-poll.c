/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Polling: completions come from a CQ's ring, or straight from its lanes. */

#include "progress/cq-poll.h"

#include <sched.h>

#include "base/clock.h"
#include "hca/express-post.h"
#include "progress/progress.h"
#include "rc/shortcut.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"

/* Empty visits between two yields, once the lane's 'idle_visits' are made. */
#define YIELD_EVERY 4

/* Visits of its lanes that a poll counts for if it leaves something in a CQ's
 * ring. */
#define VISITS 4

/* Lanes of a CQ that are looked at for each completion from its ring. */
#define LEAVE_MAX_LANES 16

/* Do both ends of 'lane' write in turn?  Needs no lock. */
static inline bool
is_in_volley(const struct lane *lane)
{
    return atomic_load_explicit(&lane->volley.on, memory_order_relaxed);
}

/* Serves 'lane' of 'cq' and returns true, or false if somebody else does.
 * Without 'poller' all completions go to their CQs. */
static bool
serve_lane(struct lane *lane, struct cq *cq, struct cq_poller *poller)
{
    if (!spin_trylock(&lane->lock)) {
        spread_note_miss(lane, &cq->user);
        return false;
    }
    if (poller) {
        poller->direct = cq_is_direct(cq);
    }
    int got = poller ? poller->got : 0;
    lane_progress(lane, poller);
    bool leaves = poller && poller->got > got && is_in_volley(lane)
                  && !volley_is_ours(&lane->volley);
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
    return true;
}

/* A visit of 'lane', the first of 'cq', found nothing.  Gives the processor up
 * now and then if nothing has come for long: where there are more pollers than
 * processors, the peer may be waiting for ours. */
static void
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

/* Serves the lanes of 'cq' until 'n' completions of it are in 'wc'.  Returns
 * how many are. */
static PV_FLATTEN int
serve_lanes(struct cq *cq, int n, struct wc *wc)
{
    uint32_t n_lanes;
    const struct cq_lanes *lanes = cq_get_lanes(cq, &n_lanes);
    struct cq_poller poller = { .cq = cq, .wc = wc, .n = n };
    uint32_t first = atomic_load_explicit(&cq->first, memory_order_relaxed);
    uint32_t i = 0;
    for (; i < n_lanes && poller.got < n; i++) {
        uint32_t at = first + i;
        at = at < n_lanes ? at : at % n_lanes;
        struct lane *lane = atomic_load_explicit(&lanes->entries[at].lane,
                                                 memory_order_acquire);
        uint32_t polls = lane_count_polls(lane, 1);
        lane_be_patient(lane);
        if (lane_has_message(lane) || !(polls % LANE_LOOK_EVERY)) {
            /* Who has a stream has it for long, and may have lost the
             * processor to us. */
            bool may_yield = serve_lane(lane, cq, &poller)
                             || lane->pace->by_kernel;
            if (!may_yield || poller.got) {
                atomic_store_explicit(&cq->n_idle, 0, memory_order_relaxed);
            } else if (!i) {
                let_others_run(cq, lane);
            }
        } else if (!i) {
            lane_pause(lane);
        }
    }
    if (PV_UNLIKELY(n_lanes > 1 && i < n_lanes)) {
        /* One with more than a poll takes is not to keep others waiting. */
        atomic_store_explicit(&cq->first, (first + i) % n_lanes,
                              memory_order_relaxed);
    }
    return poller.got;
}

/* Somebody polls 'cq' and finds more in its ring than he takes: he comes to
 * its lanes when that is empty.  The background thread would only fill it
 * again, and keep him from posting, so this counts as some visits, and the
 * lanes are his; he has to look after them now and then. */
static void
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
static void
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

/* Takes up to 'n' completions out of the ring of 'cq'.  Returns how many. */
static int
pop_ring(struct cq *cq, int n, struct wc *wc)
{
    int got = 0;

    spin_lock(&cq->lock);
    uint32_t head = atomic_load_explicit(&cq->head, memory_order_relaxed);
    uint32_t tail = atomic_load_explicit(&cq->tail, memory_order_relaxed);
    for (; got < n && tail != head; tail++) {
        wc[got++] = cq->ring[tail & cq->mask];
    }
    atomic_store_explicit(&cq->tail, tail, memory_order_relaxed);
    cq_set_detour(cq, CQ_DETOUR_QUEUED, tail != head);
    spin_unlock(&cq->lock);
    if (PV_UNLIKELY(tail != head)) {
        look_after_lanes(cq);
    } else if (got) {
        leave_lanes(cq);
    }
    return got;
}

/* Serves 'lane', the only one of 'cq', which has nothing queued, if what came
 * takes the shortcut.  Returns how many completions are in 'wc', 0 if there is
 * nothing, or -1 if the long way is to be taken. */
static inline int
poll_near(struct cq *cq, struct lane *lane, int n, struct wc *wc)
{
    /* Pollers may lose each other's counts: that it changes is enough. */
    uint32_t polls = atomic_load_explicit(&lane->polls,
                                          memory_order_relaxed) + 1;

    if (PV_UNLIKELY(!(polls % LANE_LOOK_EVERY))) {
        return -1;
    }
    atomic_store_explicit(&lane->polls, polls, memory_order_relaxed);
    if (!lane_has_message(lane)) {
        lane_pause(lane);
        return 0;
    }
    if (PV_UNLIKELY(atomic_load_explicit(&lane->patience,
                                         memory_order_relaxed)
                    || !spin_take(&lane->lock))) {
        return -1;
    }
    struct cq_poller poller = { .cq = cq, .wc = wc, .n = n,
                                .direct = cq_is_direct(cq) };
    if (PV_LIKELY(lane->ring && list_is_empty(&lane->turns))) {
        unsigned int taken = shortcut_receive(lane, &poller, LANE_BATCH);
        if (PV_LIKELY(taken)) {
            lane_took(lane, taken, poller.got < n && taken < LANE_BATCH);
        }
    }
    spin_unlock(&lane->lock);
    return PV_LIKELY(poller.got > 0) ? poller.got : -1;
}

/* cq_poll() of a CQ with any lanes. */
int
cq_poll_lanes(struct cq *cq, int n, struct wc *wc)
{
    if (PV_UNLIKELY(n <= 0)) {
        return 0;
    }
    struct lane *near = atomic_load_explicit(&cq->near, memory_order_acquire);
    if (PV_LIKELY(near && cq_is_direct(cq))) {
        int got = poll_near(cq, near, n, wc);
        if (PV_LIKELY(got >= 0)) {
            return got;
        }
    }
    if (!cq_is_empty(cq)) {
        return pop_ring(cq, n, wc);
    }
    int got = serve_lanes(cq, n, wc);
    return got || cq_is_empty(cq) ? got : pop_ring(cq, n, wc);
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
    int got = lane->express.direct.poll(lane->express.direct.cq, n,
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

/* Moves one completion of 'cq', which keeps times, to '*wc', and its time
 * (clock_now_ns()) to '*ns'.  Returns 1, or 0 if there is none. */
int
cq_poll_stamped(struct cq *cq, struct wc *wc, uint64_t *ns)
{
    if (cq_is_empty(cq)) {
        serve_lanes(cq, 1, wc);
    }
    spin_lock(&cq->lock);
    uint32_t head = atomic_load_explicit(&cq->head, memory_order_relaxed);
    uint32_t tail = atomic_load_explicit(&cq->tail, memory_order_relaxed);
    bool found = tail != head;
    if (found) {
        *wc = cq->ring[tail & cq->mask];
        *ns = cq->stamps[tail & cq->mask];
        atomic_store_explicit(&cq->tail, tail + 1, memory_order_relaxed);
        cq_set_detour(cq, CQ_DETOUR_QUEUED, tail + 1 != head);
    }
    spin_unlock(&cq->lock);
    if (PV_UNLIKELY(found && tail + 1 != head)) {
        look_after_lanes(cq);
    } else if (found) {
        leave_lanes(cq);
    }
    return found;
}
