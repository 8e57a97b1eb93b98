/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "loop.h"

#include <pthread.h>

#include "base/environment.h"
#include "base/pages.h"
#include "base/syscalls.h"
#include "fe-signals.h"
#include "next.h"
#include "progress/await.h"
#include "progress/progress.h"

/* Replies gather for this long.  The peer then works on one part of a round
 * while this thread answers the next. */
#define GATHER_NS (50 * CLOCK_NS_PER_US)

static thread_local struct {
    struct loop_lane {
        struct lane *lane;
        uint64_t event_ns;      /* When the lane may last have given one. */
    } lanes[AWAIT_MAX_LANES];
    unsigned int n_lanes;
    unsigned int generation;    /* In which 'lanes' are valid. */

    uint64_t returned_ns;       /* When the last wait ended... */
    unsigned int n_events;      /* ...and the events taken since. */
    uint64_t sent_ns;           /* When replies began to gather. */
    uint64_t rest_until_ns;     /* The thread takes no lanes before then. */
    uint64_t mask;              /* Signals blocked outside handlers. */
    bool has_mask;
    struct waiter waiter;
} self;

/* One call of loop_wait(). */
struct wait {
    const struct loop_call *call;
    const sigset_t *mask;       /* For sleeping. */
    struct await await;
    unsigned int generation;    /* Of the lanes in 'await'. */
    bool has_entered;           /* Those lanes may be used. */
    int cancel_state;           /* The program's, meanwhile. */
};

/* --- The lanes' lifetime --- */

static _Atomic unsigned int generation; /* Grows before lanes are freed. */
static _Atomic unsigned int n_closing;  /* Threads in loop_forget_all(). */
static _Atomic unsigned int n_entered;

/* Null, or whether loops are served.  The kernel clears its page in a child,
 * also in one of _Fork() or clone(), which runs no fork handlers. */
static _Atomic bool *_Atomic is_enabled;

static void
map_switch(void)
{
    void *page = pages_map(sizeof *is_enabled);

    if (page) {
        syscall(SYS_madvise, page, sizeof *is_enabled, MADV_WIPEONFORK);
        is_enabled = page;
    }
}

static bool
loops_are_served(void)
{
    _Atomic bool *flag = atomic_load_explicit(&is_enabled,
                                              memory_order_acquire);

    return flag && atomic_load_explicit(flag, memory_order_relaxed);
}

/* The program has made a completion channel.  A served wait makes other calls
 * than the program's, so it would bypass an interposer behind this library.
 * Only the sanitizer that this library is built with is no such case. */
void
loop_enable(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    if (!loops_are_served() && (next_waits_are_plain || SYS_SANITIZED)
        && environment_flag("PVRDMA_SERVE_LOOPS", true)) {
        pthread_once(&once, map_switch);
        if (is_enabled) {
            generation++;
            *is_enabled = true;
        }
    }
}

static void
forget_parent(void)
{
    generation++;
    n_closing = n_entered = 0;
}

__attribute__((constructor))
static void
watch_forks(void)
{
    pthread_atfork(NULL, NULL, forget_parent);
}

/* The calling thread has no lanes until its next event. */
void
loop_forget(void)
{
    self.n_lanes = 0;
}

/* The same for all threads.  Waits for those that use their lanes. */
void
loop_forget_all(void)
{
    n_closing++;
    generation++;
    while (n_entered) {
        spin_nap();
    }
    n_closing--;
}

static void
leave(struct wait *wait)
{
    if (wait->has_entered) {
        wait->has_entered = false;
        n_entered--;
        pthread_setcancelstate(wait->cancel_state, NULL);
    }
}

/* Returns true if the lanes of 'wait' exist, and will until leave(). */
static bool
enter(struct wait *wait)
{
    if (!n_closing) {
        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &wait->cancel_state);
        wait->has_entered = true;

        /* Sequentially consistent: pairs with loop_forget_all(). */
        n_entered++;
        if (wait->generation == generation) {
            return true;
        }
        leave(wait);
    }
    loop_forget();
    return false;
}

/* --- A thread's lanes --- */

/* Touches no thread-local data in a process that serves no loops. */
bool
loop_has_lanes(void)
{
    return loops_are_served() && self.n_lanes;
}

static uint64_t
to_bits(const sigset_t *mask)
{
    uint64_t bits = 0;

    memcpy(&bits, mask, sizeof bits);
    return bits;
}

/* The caller is in a verb, and so not in a signal handler. */
static void
note_usual_mask(void)
{
    sigset_t mask;

    pthread_sigmask(SIG_BLOCK, NULL, &mask);
    self.mask = to_bits(&mask);
    self.has_mask = true;
}

static void
remember_lane(struct lane *lane, uint64_t now_ns)
{
    unsigned int i = 0;

    while (i < self.n_lanes && self.lanes[i].lane != lane) {
        i++;
    }
    if (i < AWAIT_MAX_LANES && !lane->pace->no_sleepers
        && !deferral_is_quiet(&lane->deferral)) {
        self.lanes[i] = (struct loop_lane) { lane, now_ns };
        self.n_lanes += i == self.n_lanes;
    }
}

/* The caller has taken an event of 'cq' without waiting for it. */
void
loop_note_event(const struct cq *cq, uint64_t now_ns)
{
    uint32_t n = 0;
    const struct cq_lanes *lanes = cq_get_lanes(cq, &n);
    unsigned int current = generation;

    if (!loops_are_served() || n > AWAIT_MAX_LANES
        || now_ns < self.rest_until_ns) {
        return;
    }
    if (!self.n_lanes || self.generation != current) {
        self.n_lanes = self.n_events = 0;
        self.generation = current;
        self.returned_ns = now_ns;
    }
    self.n_events++;

    bool must_send = now_ns - self.sent_ns >= GATHER_NS;
    for (uint32_t i = 0; i < n; i++) {
        struct lane *lane = lanes->entries[i].lane;

        remember_lane(lane, now_ns);
        await_note_event(lane, must_send);
    }
    if (must_send) {
        self.sent_ns = clock_now_ns();
    }
    if (self.n_lanes && !self.has_mask) {
        note_usual_mask();
    }
}

/* Fills 'await' with the thread's lanes, and gives up the silent ones. */
static void
collect_lanes(struct await *await, uint64_t now_ns)
{
    unsigned int n = 0;

    await_init(await, absence_end(self.returned_ns), self.n_events);
    await->is_loop = true;
    for (unsigned int i = 0; i < self.n_lanes; i++) {
        if (now_ns - self.lanes[i].event_ns < DEFERRAL_SERVE_NS) {
            await_add_lane(await, self.lanes[i].lane);
            self.lanes[n++] = self.lanes[i];
        } else {
            await_note_return(await, self.lanes[i].lane);
            await_leave_lane(self.lanes[i].lane);
        }
    }
    self.n_lanes = n;
}

/* --- Waiting ---
 *
 * These functions return the call's result, or 0 if it has none yet. */

static int
probe(const struct wait *wait)
{
    return wait->call->run(wait->call, 0, NULL);
}

/* Sleeps on the call's descriptors and the lanes' for less than a second. */
static int
sleep_on_lanes(struct wait *wait, uint64_t timeout_ns)
{
    const struct timespec timeout = { .tv_nsec = (long) timeout_ns };
    struct pollfd fds[AWAIT_MAX_LANES + LOOP_MAX_FDS];
    const struct loop_call *call = wait->call;
    typeof(&ppoll) next_ppoll = NEXT(ppoll);
    unsigned int n_lanes = wait->await.n;

    memcpy(fds, wait->await.fds, n_lanes * sizeof *fds);
    for (nfds_t i = 0; i < call->n_fds; i++) {
        fds[n_lanes + i] = call->fds[i];
    }
    leave(wait);

    int n = next_ppoll(fds, n_lanes + call->n_fds, &timeout, wait->mask);
    absence_note_sleep();
    if (enter(wait)) {
        await_end(&wait->await);
    }
    if (n < 0 && errno == EINTR) {
        return -1;
    }
    for (unsigned int i = 0; i < n_lanes && n > 0; i++) {
        n -= fds[i].revents != 0;
    }
    return n ? probe(wait) : 0;
}

static int
spin(struct wait *wait, uint64_t end_ns)
{
    struct await *await = &wait->await;
    bool may_spin = true;

    while (may_spin && waiter_spin(&self.waiter) && clock_now_ns() < end_ns) {
        unsigned int n_events = await->n_events;

        may_spin = await_look(await);
        if (await->n_events != n_events
            || !(await->n_looks % LANE_LOOK_EVERY)) {
            int result = probe(wait);

            if (result) {
                waiter_note_work(&self.waiter);
                return result;
            }
        }
    }
    waiter_stop(&self.waiter);
    return 0;
}

/* Returns true if await_serve() has left all lanes to the progress thread. */
static bool
serves_nothing(const struct await *await)
{
    for (unsigned int i = 0; i < await->n; i++) {
        if (await->fds[i].fd >= 0) {
            return false;
        }
    }
    return await->timeout_ns < 0;
}

static int
serve_and_sleep(struct wait *wait, uint64_t max_ns)
{
    struct await *await = &wait->await;
    unsigned int n_events = await->n_events;

    await_serve(await);
    await->has_slept = true;

    int result = await->n_events != n_events ? probe(wait) : 0;
    if (result) {
        await_end(await);
    } else if (serves_nothing(await)) {
        self.rest_until_ns = clock_now_ns() + DEFERRAL_SERVE_NS;
        loop_forget();
    } else {
        uint64_t timeout_ns = await->timeout_ns;    /* -1 is the longest. */

        result = sleep_on_lanes(wait, timeout_ns < max_ns ? timeout_ns
                                                          : max_ns);
    }
    return result;
}

static int
serve(struct wait *wait, uint64_t start_ns)
{
    const struct loop_call *call = wait->call;
    bool is_long = call->timeout_ns > DEFERRAL_SERVE_NS;
    uint64_t end_ns = start_ns + (is_long ? DEFERRAL_SERVE_NS
                                          : call->timeout_ns);
    bool may_spin = await_look(&wait->await);
    int result = call->timeout_ns ? probe(wait) : 0;

    /* A signal that only the call's mask admits may be pending already. */
    if (!result && call->mask && call->timeout_ns) {
        result = sleep_on_lanes(wait, 0);
    }
    if (!result && may_spin && call->timeout_ns && loop_has_lanes()) {
        result = spin(wait, end_ns);
    }
    while (!result && loop_has_lanes()) {
        uint64_t now_ns = clock_now_ns();

        if (now_ns < end_ns) {
            result = serve_and_sleep(wait, end_ns - now_ns);
        } else if (is_long) {
            loop_forget();
        } else {
            break;
        }
    }
    return result;
}

/* Returns false if the caller may be a signal handler, which may have
 * interrupted a verb that holds a lock.  A handler blocks further signals. */
static bool
has_usual_mask(const struct wait *wait)
{
    uint64_t bits = to_bits(wait->mask);

    if (bits & ~self.mask) {
        self.has_mask = false;  /* The program may have changed it. */
        return false;
    }
    if (!wait->call->mask) {
        self.mask = bits;
    }
    return true;
}

static uint64_t
remaining_ns(const struct loop_call *call, uint64_t start_ns)
{
    uint64_t spent_ns = clock_now_ns() - start_ns;

    return call->timeout_ns == LOOP_FOR_EVER ? LOOP_FOR_EVER
           : call->timeout_ns > spent_ns ? call->timeout_ns - spent_ns : 0;
}

/* Returns as 'call' would, and sets errno likewise. */
int
loop_wait(const struct loop_call *call)
{
    struct wait wait = { .call = call, .generation = self.generation };
    uint64_t start_ns = clock_now_ns();
    struct fe_signals signals;
    int error = errno;
    int result = 0;

    pthread_testcancel();
    fe_signals_block(&signals);
    wait.mask = call->mask ? call->mask : &signals.before;
    if (!has_usual_mask(&wait)) {
        loop_forget();
    } else if (enter(&wait)) {
        collect_lanes(&wait.await, start_ns);
        result = wait.await.kept ? serve(&wait, start_ns) : 0;
        error = result < 0 ? errno : error;
    }
    if (wait.has_entered && loop_has_lanes()) {
        await_begin_round(&wait.await, result > 0 ? result : 0);
    } else if (wait.has_entered) {
        await_leave(&wait.await);
    }
    leave(&wait);
    if (!result) {
        result = call->run(call, remaining_ns(call, start_ns), wait.mask);
        error = result < 0 ? errno : error;
        if (call->timeout_ns) {
            absence_note_sleep();
        }
    }
    self.sent_ns = self.returned_ns = absence_begin();
    self.n_events = 0;
    fe_signals_unblock(&signals);
    errno = error;
    return result;
}
