/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Polling: completions come from a CQ's ring, or straight from its lanes. */

#include "progress/cq-poll.h"

#include <limits.h>

#include "base/clock.h"
#include "hca/express-post.h"
#include "progress/progress.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"

/* How long the kernel's word that no stream has data holds.  MPI polls several
 * CQs, and its own shared memory, in that time. */
#define ASK_EVERY_NS 1000

/* Empty visits of a CQ's only ring between two readings of the clock. */
#define RING_VISITS 8

/* Visits of its lanes that a poll counts for if it leaves something in a CQ's
 * ring. */
#define VISITS 4

/* Lanes of a CQ that are looked at for each completion from its ring. */
#define LEAVE_MAX_LANES 16

/* After a completion, so many polls of a CQ look only at its recent lanes and
 * at the next few.  They last until the acknowledgement is due. */
#define BRIEF_POLLS (2 * LANE_LOOK_EVERY)
#define BRIEF_LANES 8

/* Full batches that a pass takes from a stream.  What is answered together
 * costs one system call. */
#define PASS_BATCHES 4

/* The calling thread as a poller. */
static __thread struct {
    struct waiter waiter;
    const struct device *device;        /* Whose streams were silent last. */
    uint64_t ask_ns;                    /* When to ask for those again. */
} self = { .waiter.is_poller = true };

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

/* Serves 'lane' of 'cq', unless another thread does. */
static PV_INLINE void
serve_lane(struct lane *lane, struct cq *cq, struct cq_poller *poller)
    PV_NO_ANALYSIS
{
    if (!spin_trylock(&lane->lock)) {
        spread_note_miss(lane, &cq->user);
        return;
    }
    if (poller->cq) {
        poller->direct = cq_direct(cq);
    }
    if (lane_visit(lane, poller)
        || (lane->transport && lane->transport->got)) {
        waiter_stop(&self.waiter);
    }
    leave_lane(lane, cq, poller->cq && poller->got);
}

/* Follows a series of polls of 'cq' that found nothing.  A VM's poller must
 * not sleep here, since its guest's doorbells would not wake it. */
static PV_NOINLINE void
give_way(struct cq *cq)
{
    if (!waiter_spin(&self.waiter)) {
        enum doze_result result = cq->ops->push ? DOZE_IMPOSSIBLE : doze(cq);

        if (result == DOZE_IMPOSSIBLE) {
            waiter_yield(&self.waiter);
        } else {
            waiter_note_doze(&self.waiter, result == DOZE_TIMED_OUT);
        }
    }
}

static inline uint32_t
count_empty_poll(struct cq *cq)
{
    uint32_t n = atomic_load_explicit(&cq->n_idle, memory_order_relaxed) + 1;

    atomic_store_explicit(&cq->n_idle, n, memory_order_relaxed);
    return n;
}

/* Follows a poll of 'cq' that found nothing. */
static void
note_empty_poll(struct cq *cq)
{
    if (!(count_empty_poll(cq) % LANE_LOOK_EVERY)) {
        atomic_store_explicit(&cq->was_armed, false, memory_order_relaxed);
        give_way(cq);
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

/* The same, unless another thread has 'lane' or sleeps for it. */
static inline bool
try_ring(struct lane *lane)
{
    return !spin_is_taken(&lane->lock) && !spin_is_awaited(&lane->lock)
           && take_ring(lane);
}

/* Returns true if a poll of 'cq' leaves 'lane' to the caller's next wait.  An
 * event loop polls until the CQ is empty, and then sleeps.  A visit would cost
 * a system call, and break up the batch of its replies. */
static bool
is_for_events(const struct cq *cq, const struct lane *lane)
{
    return PV_UNLIKELY(lane_is_in_set(lane))
           && atomic_load_explicit(&cq->was_armed, memory_order_relaxed)
           && lane_is_of_loop(lane);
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
    bool has_asked = false;

    for (uint32_t i = 0; i < n_lanes; i++) {
        struct lane *lane = atomic_load_explicit(&lanes->entries[i].lane,
                                                 memory_order_acquire);
        uint32_t polls = lane_count_polls(lane, VISITS);
        if (polls % LANE_LOOK_EVERY < VISITS && !is_for_events(cq, lane)) {
            struct cq_poller poller = { .n = INT_MAX, .is_behind = true };

            lane_needs_visit(lane, &has_asked);
            serve_lane(lane, cq, &poller);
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
 * NULL, the time of the first.  Returns how many, and in '*has_morep' whether
 * any are left. */
static PV_INLINE int
take_queued(struct cq *cq, int n, struct wc *wc, uint64_t *ns, bool *has_morep)
{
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
    *has_morep = tail != head;
    return got;
}

/* As cq_poll(), but leaves the lanes to the progress thread. */
int
cq_pop(struct cq *cq, int n, struct wc *wc)
{
    bool has_more = false;

    return take_queued(cq, n, wc, NULL, &has_more);
}

/* As take_queued(), for a poller. */
static PV_NOINLINE int
pop_ring(struct cq *cq, int n, struct wc *wc, uint64_t *ns)
{
    struct lane *near = atomic_load_explicit(&cq->near, memory_order_acquire);
    bool has_more = false;
    int got = take_queued(cq, n, wc, ns, &has_more);

    if (PV_UNLIKELY(has_more)) {
        look_after_lanes(cq);
    } else if (got && !(near && !is_in_volley(near))) {
        waiter_stop(&self.waiter);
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

/* Visits 'lane' of 'cq' as cq_poll() would. */
static PV_NOINLINE int
visit_lane(struct cq *cq, int n, struct wc *wc, struct lane *lane)
{
    struct cq_poller poller = {
        .cq = cq, .wc = wc, .n = n,
        .is_behind = atomic_load_explicit(&cq->was_full, memory_order_relaxed),
    };

    serve_lane(lane, cq, &poller);
    return poller.got;
}

/* The same for a lane of shared memory that seems to have nothing.  Taking a
 * message from such a lane tells the waiter nothing, to save instructions, so
 * the ring's position shows whether one has come. */
static PV_NOINLINE int
visit_idle_ring(struct cq *cq, int n, struct wc *wc, struct lane *lane)
{
    int got = visit_lane(cq, n, wc, lane);
    uintptr_t next = atomic_load_explicit(&lane->next, memory_order_relaxed);

    if (next != atomic_load_explicit(&cq->idle_next, memory_order_relaxed)) {
        atomic_store_explicit(&cq->idle_next, next, memory_order_relaxed);
        waiter_stop(&self.waiter);
    } else if (!got && !(count_empty_poll(cq) % RING_VISITS)) {
        give_way(cq);
    }
    return got;
}

/* Returns true if a poll is to ask the kernel which streams have data. */
static bool
should_ask(const struct device *device)
{
    return self.device != device || clock_now_ns() >= self.ask_ns;
}

/* What a poll of a CQ with several lanes has so far. */
struct walk {
    const struct cq_lanes *lanes;
    uint32_t n_lanes;
    bool has_streams;
    bool has_asked;             /* As for lane_needs_visit(). */
    int got;
};

/* Serves the lane with the index 'at'.  'wc' has room for 'n' in all. */
static PV_INLINE void
walk_to(struct cq *cq, int n, struct wc *wc, struct walk *w, uint32_t at,
        bool pauses)
{
    struct lane *lane = atomic_load_explicit(&w->lanes->entries[at].lane,
                                             memory_order_acquire);
    int before = w->got;

    if (w->has_streams && is_for_events(cq, lane)) {
        return;
    }
    uint32_t polls = lane_count_polls(lane, 1);
    lane_be_patient(lane);
    bool has_message = w->has_streams ? lane_needs_visit(lane, &w->has_asked)
                                      : lane_has_message(lane);
    if (has_message && try_ring(lane)) {
        w->got += lane_poll(cq, n - before, wc + before, lane);
        if (w->got || !lane_has_message(lane)) {
            waiter_stop(&self.waiter);
        }
    } else if (has_message || !(polls % LANE_LOOK_EVERY)) {
        w->got += visit_lane(cq, n - before, wc + before, lane);
    } else {
        if (pauses) {
            lane_pause(lane);
        }
        return;
    }
    if (PV_UNLIKELY(w->n_lanes > BRIEF_LANES) && w->got > before) {
        atomic_store_explicit(&cq->recent[at % CQ_N_RECENT], at + 1,
                              memory_order_relaxed);
        atomic_store_explicit(&cq->n_brief, BRIEF_POLLS, memory_order_relaxed);
    }
}

/* Returns true if this poll may leave lanes out.  An event loop's may not,
 * since it sleeps when it finds nothing. */
static bool
take_brief_poll(struct cq *cq)
{
    uint32_t n = atomic_load_explicit(&cq->n_brief, memory_order_relaxed);

    if (!n || atomic_load_explicit(&cq->was_armed, memory_order_relaxed)) {
        return false;
    }
    atomic_store_explicit(&cq->n_brief, n - 1, memory_order_relaxed);
    return true;
}

/* Serves the lanes of 'cq' until 'n' completions of it are in 'wc'.  Returns
 * how many are.  The recent lanes come last, so that they starve no other. */
static PV_NOINLINE int
serve_lanes(struct cq *cq, int n, struct wc *wc)
{
    uint32_t n_lanes;
    const struct cq_lanes *lanes = cq_get_lanes(cq, &n_lanes);
    uint32_t first = atomic_load_explicit(&cq->first, memory_order_relaxed);
    bool has_streams = atomic_load_explicit(&cq->device->streams.n_streams,
                                            memory_order_relaxed);
    bool asks = has_streams && should_ask(cq->device);
    bool is_brief = PV_UNLIKELY(n_lanes > BRIEF_LANES) && take_brief_poll(cq);
    struct walk w = { lanes, n_lanes, has_streams, .has_asked = !asks };
    uint32_t i = 0;

    for (uint32_t end = is_brief ? BRIEF_LANES : n_lanes;
         i < end && w.got < n; i++) {
        uint32_t at = first + i;

        walk_to(cq, n, wc, &w, at < n_lanes ? at : at % n_lanes, !i);
    }
    for (size_t j = 0; is_brief && j < CQ_N_RECENT && w.got < n; j++) {
        uint32_t at = atomic_load_explicit(&cq->recent[j],
                                           memory_order_relaxed) - 1;

        if (at < n_lanes) {
            walk_to(cq, n, wc, &w, at, false);
        }
    }
    if (PV_UNLIKELY(n_lanes > 1 && i < n_lanes)) {
        /* One with more than a poll takes is not to keep others waiting. */
        atomic_store_explicit(&cq->first, (first + i) % n_lanes,
                              memory_order_relaxed);
    }
    atomic_store_explicit(&cq->was_full, w.got == n, memory_order_relaxed);
    if (asks && w.has_asked) {
        self.device = cq->device;
        self.ask_ns = clock_now_ns() + ASK_EVERY_NS;
    }
    if (!w.got && n_lanes && !is_brief && cq_is_empty(cq)) {
        note_empty_poll(cq);
    }
    return after_visit(cq, n, wc, w.got);
}

/* The end of lane_poll(), with 'got' completions in 'wc', or -1 if the message
 * has to wait: the lane then needs the visit of an idle one. */
int
cq_poll_finish(struct cq *cq, int n, struct wc *wc, struct lane *lane, int got)
{
    leave_lane(lane, cq, got > 0);
    return got < 0 ? visit_idle_ring(cq, n, wc, lane)
                   : after_visit(cq, n, wc, got);
}

/* As serve_lanes(), for the only 'lane', a ring that has a message.  The ring
 * wants a pause, or another thread has it. */
static PV_NOINLINE int
poll_ring_politely(struct cq *cq, int n, struct wc *wc, struct lane *lane)
{
    lane_be_patient(lane);
    if (n <= 0 || !try_ring(lane)) {
        return serve_lanes(cq, n, wc);
    }
    count_loosely(&lane->polls);
    return lane_poll(cq, n, wc, lane);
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
            return visit_idle_ring(cq, n, wc, lane);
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
    return poll_ring_politely(cq, n, wc, lane);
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

/* cq_serve() for one 'lane'. */
static void
serve_in_pass(struct cq *cq, struct lane *lane, struct cq_pass *pass)
    PV_NO_ANALYSIS
{
    struct wc unused;
    struct cq_poller poller = { .cq = cq, .wc = &unused, .n = 1 };
    uint32_t polls = lane_count_polls(lane, 1);

    lane_be_patient(lane);
    bool has_message = lane_needs_visit(lane, &pass->has_asked);
    if (!has_message && polls % LANE_LOOK_EVERY) {
        lane_pause(lane);
    } else if (!spin_trylock(&lane->lock)) {
        spread_note_miss(lane, &cq->user);
    } else if (lane->ring && lane_has_message(lane)) {
        lane_poll(cq, 1, &unused, lane);
        pass->busy = true;
    } else {
        unsigned int n = LANE_BATCH;

        for (int i = 0; i < PASS_BATCHES && n >= LANE_BATCH; i++) {
            n = lane_visit(lane, &poller);
            pass->busy = pass->busy || n;
        }
        leave_lane(lane, cq, false);
    }
    if (pass->busy) {
        waiter_stop(&self.waiter);
    } else if (pass->visited.n == 1) {
        note_empty_poll(cq);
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
            serve_in_pass(cq, lane, pass);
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
