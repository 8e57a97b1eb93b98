/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The poller's thread, its rounds and its objects. */

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <urcu/urcu-qsbr.h>

#include "base/clock.h"
#include "frontend/vm/base/vm-rcu.h"
#include "frontend/vm/poller/pace.h"
#include "frontend/vm/vm-private.h"
#include "hca/memory/shadow-pinner.h"

/* Between two looks at the busy CQs. */
#define TICK_NS PACE_MIN_PAUSE_NS

/* Rounds between two readings of the clock, while the thread spins. */
#define ROUNDS_PER_LOOK 16

/* The longest pause while the only QP is QP 1.  A connection begins with
 * commands, and those end the silence. */
#define UNCONNECTED_PAUSE_NS (100 * CLOCK_NS_PER_MS)

/* The default, 50 us, would double the shortest pause. */
#define TIMER_SLACK_NS 1000

/* Objects. */

static void
count_user(struct vm_poller *poller, uint32_t page, int n)
{
    uint64_t bit = UINT64_C(1) << page % 64;
    uint32_t word_bit = 1U << page / 64;

    if (poller->is_signalled) {
        return;                 /* There is no page to look at. */
    }
    poller->n_users[page] += n;
    if (poller->n_users[page]) {
        atomic_fetch_or(&poller->used_pages[page / 64], bit);
        atomic_fetch_or(&poller->used_words, word_bit);
    } else if (!(atomic_fetch_and(&poller->used_pages[page / 64], ~bit)
                 & ~bit)) {
        atomic_fetch_and(&poller->used_words, ~word_bit);
    }
}

/* Watches 'object' from now on, if its page is mapped.  Returns 0 or
 * ENOMEM. */
int
poller_add(struct vm_object *object, enum poller_kind kind)
{
    struct vm_poller *poller = &object->dev->poller;
    struct poller_node *node = &object->watch;

    if (node->key || object->context >= poller->n_pages) {
        return 0;
    }
    node->key = kind + object->handle;
    if (id_table_add_at(&poller->objects, node->key, object)) {
        node->key = 0;
        return ENOMEM;
    }
    if (kind != POLLER_CQ) {
        struct vm_object *first = atomic_load(&poller->queues);

        if (first) {
            first->watch.link = &node->next;
        }
        node->link = &poller->queues;
        atomic_store(&node->next, first);
        atomic_store(&poller->queues, object);
        atomic_fetch_add(&poller->n_queues, 1);
    }
    count_user(poller, object->context, 1);
    poller_wake(poller);
    return 0;
}

/* Returns when the poller does not use 'object' any more. */
void
poller_remove(struct vm_object *object)
{
    struct vm_poller *poller = &object->dev->poller;
    struct poller_node *node = &object->watch;

    if (!node->key) {
        return;
    }
    if (node->link) {
        struct vm_object *next = atomic_load(&node->next);

        if (next) {
            next->watch.link = node->link;
        }
        atomic_store(node->link, next);
        atomic_fetch_sub(&poller->n_queues, 1);
    }
    id_table_remove(&poller->objects, node->key);
    count_user(poller, object->context, -1);
    vm_rcu_synchronize();
    node->key = node->n_looks_left = 0;
}

/* Rounds. */

/* Returns the doorbell at 'offset' of 'page', or 0, and clears it. */
static inline uint32_t
take_doorbell(uint32_t *page, unsigned int offset)
{
    /* Acquire: pairs with the driver's barrier before it rings. */
    return __atomic_load_n(&page[offset / 4], __ATOMIC_RELAXED)
           ? __atomic_exchange_n(&page[offset / 4], 0, __ATOMIC_ACQUIRE) : 0;
}

/* Leaves a poll's doorbell alone, since a program rings that all the time. */
static inline void
take_arm(struct vm_poller *poller, uint32_t *page, uint32_t context)
{
    const uint32_t arms = ABI_UAR_CQ_ARM | ABI_UAR_CQ_ARM_SOLICITED;

    if (__atomic_load_n(&page[ABI_UAR_CQ / 4], __ATOMIC_RELAXED) & arms) {
        uint32_t guest_value = take_doorbell(page, ABI_UAR_CQ);
        struct vm_cq *cq = poller_find(poller, POLLER_CQ
                                               + guest_value % VM_MAX_QUEUES);

        if (cq && guest_value & arms && cq->up.context == context) {
            poller_note_arm(cq);
        }
    }
}

/* Takes the doorbells of the page of 'context'.  Stores the key of the last
 * queue that they name in '*keyp'.  Returns true if there was a send. */
static inline bool
read_page(struct vm_poller *poller, uint32_t context, uint32_t *keyp)
{
    uint32_t *page = poller->uar + context * (ABI_PAGE_SIZE / 4);
    uint32_t guest_srq = take_doorbell(page, ABI_UAR_SRQ);
    bool work = false;

    if (guest_srq) {
        *keyp = POLLER_SRQ + guest_srq % VM_MAX_QUEUES;
        work = poller_answer(poller, *keyp);
    }
    uint32_t guest_qp = take_doorbell(page, ABI_UAR_QP);
    if (guest_qp) {
        *keyp = POLLER_QP + guest_qp % VM_MAX_QUEUES;
        work |= poller_answer(poller, *keyp);
    }
    if (context) {
        take_arm(poller, page, context);
    }
    return work;
}

static bool
is_sweeping(const struct vm_poller *poller)
{
    return poller->sweep_key || poller->sweep_due;
}

/* Looks at the doorbells once, and at the transport if 'serve'.  Returns true
 * if there was a send. */
bool
poller_run_round(struct vm_poller *poller, bool serve)
{
    uint32_t key = 0;
    bool gathers = poller->n_busy_cqs > 1;
    bool work = false;

    /* A single CQ has batches of its own, and its guest had better work on one
     * while the round copies the next. */
    if (gathers) {
        interrupt_gather();
    }
    for (uint32_t words = atomic_load(&poller->used_words); words;
         words &= words - 1) {
        uint32_t i = __builtin_ctz(words);
        uint64_t bits = atomic_load_explicit(&poller->used_pages[i],
                                             memory_order_relaxed);

        for (; bits; bits &= bits - 1) {
            work |= read_page(poller, i * 64 + __builtin_ctzll(bits), &key);
        }
    }
    if (key) {
        work |= poller_visit_recent(poller, key);
    }
    if (is_sweeping(poller)) {
        work |= poller_sweep(poller, key);
    }
    if (poller->corked.n) {
        cork_release(&poller->corked);
    }
    if (atomic_load(&poller->any_new_cqs)) {
        poller_take_new_cqs(poller);
    }
    if (serve) {
        poller_serve_cqs(poller, work);
    }
    if (gathers) {
        poller_interrupt(poller);
    }
    return work;
}

/* The thread. */

/* Waits for poller_wake(), a signal or a page fault, but at most for 'timeout'
 * unless that is NULL. */
static void
await_alarm(struct vm_poller *poller, const struct timespec *timeout)
{
    struct pollfd alarm = { poller->alarm_fd, POLLIN, 0 };
    eventfd_t count = 0;

    urcu_qsbr_thread_offline();
    atomic_store(&poller->asleep, true);

    /* The last round may have taken the wake-up of poller_stop(). */
    if (atomic_load(&poller->woken) || atomic_load(&poller->stop)
        || (ppoll(&alarm, 1, timeout, NULL) > 0
            && !eventfd_read(alarm.fd, &count))) {
        poller_hear(poller);
    }
    atomic_store(&poller->asleep, false);
    urcu_qsbr_thread_online();
}

/* The same for at most 'ns', unless that is 0. */
static void
take_pause(struct vm_poller *poller, uint64_t ns)
{
    const struct timespec timeout = { .tv_sec = ns / CLOCK_NS_PER_S,
                                      .tv_nsec = ns % CLOCK_NS_PER_S };

    await_alarm(poller, ns ? &timeout : NULL);
}

/* Drops the pages, so that the next doorbell is a page fault, and waits for
 * that.  A doorbell since the last look goes with its page, but its request
 * was in the ring before. */
static void
sleep_until_rung(struct vm_poller *poller, struct pace *pace)
{
    uint64_t start_ns = clock_now_ns();

    urcu_qsbr_thread_offline();
    bool dropped = !madvise(poller->uar, VM_UAR_SIZE, MADV_REMOVE);
    urcu_qsbr_thread_online();

    bool work = poller_sweep_all(poller);
    VM_RCU_SHOW_ORDER();
    if (dropped && !work) {
        take_pause(poller, 0);
    }
    pace_note_sleep(pace, start_ns, clock_now_ns());
}

/* Returns how long this thread has been without a processor, from some time in
 * the past until 'now_ns'. */
static uint64_t
time_away(uint64_t now_ns)
{
    struct timespec used = { .tv_sec = 0 };

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return now_ns - (used.tv_sec * CLOCK_NS_PER_S + used.tv_nsec);
}

/* The state of the thread's loop. */
struct shift {
    struct pace pace;
    uint32_t n_answers;         /* The poller's, at the last look. */
    uint64_t tick_ns;           /* The last tick. */
    uint64_t away_ns;           /* time_away(), last while it spins. */
};

/* Returns the time that a spinning thread has lost to others, if the last look
 * was long enough for that to matter. */
static uint64_t
take_loss(struct shift *shift, uint64_t now_ns)
{
    uint64_t old_ns = shift->away_ns;

    if (!shift->pace.is_spinning
        || now_ns - shift->pace.look_ns < PACE_STALL_NS) {
        return 0;
    }
    shift->away_ns = time_away(now_ns);
    return (int64_t) (shift->away_ns - old_ns) > 0 ? shift->away_ns - old_ns
                                                   : 0;
}

/* Does some rounds, and tells the pace what they found.  A poller that spins
 * only for the guest leaves the lanes to the progress thread. */
static void
look(struct vm_poller *poller, struct shift *shift)
{
    struct pace *pace = &shift->pace;
    bool serves = pace->is_spinning && pace_spins_after(pace, PACE_SEND);
    struct pace_look found = {
        .is_woken = atomic_load(&poller->woken)
                    && atomic_exchange(&poller->woken, false),
    };

    poller->has_traffic = false;
    if (poller->is_signalled && pace->is_spinning && !poller->is_rung) {
        await_alarm(poller, &(struct timespec) {});
    }
    if (poller->is_rung) {
        poller->is_rung = false;
        found.has_sent = poller_visit_recent(poller, 0);
    }
    for (int i = serves ? ROUNDS_PER_LOOK : 1; i > 0; i--) {
        found.has_sent |= poller_run_round(poller, serves);
    }
    if (pace->is_spinning && !serves && !found.has_sent) {
        sched_yield();
    }
    found.n_answers = atomic_load(&poller->n_answers) - shift->n_answers;
    shift->n_answers += found.n_answers;
    found.has_traffic = poller->has_traffic;
    found.now_ns = clock_now_ns();
    found.lost_ns = take_loss(shift, found.now_ns);
    pace_note_look(pace, &found);
}

/* The thread has begun or stopped to spin. */
static void
change_gear(struct vm_poller *poller, struct shift *shift)
{
    atomic_store(&poller->is_resting, !shift->pace.is_spinning);
    if (shift->pace.is_spinning) {
        shift->away_ns = time_away(shift->pace.look_ns);
    } else {
        poller_leave_cqs(poller);
        interrupt_gather();
        poller_interrupt(poller);
    }
}

/* Pauses for 'pause_ns', or sleeps if it 'would_sleep' and nothing is busy. */
static void
rest(struct vm_poller *poller, struct pace *pace, uint64_t pause_ns,
     bool would_sleep)
{
    atomic_store(&poller->wants_answer, pace_spins_after(pace, PACE_ANSWER));
    if (poller->n_busy_cqs || !would_sleep) {
        bool is_idle = !poller->n_busy_cqs && !atomic_load(&poller->n_queues);

        atomic_store(&poller->is_back_soon,
                     !is_idle && pause_ns <= PACE_ANSWER_PAUSE_NS);
        take_pause(poller, is_idle ? 0 : pause_ns);
        atomic_store(&poller->is_back_soon, false);
    } else if (poller->is_signalled) {
        take_pause(poller, 0);
    } else {
        sleep_until_rung(poller, pace);
    }
    atomic_store(&poller->wants_answer, false);
}

static void *
poller_main(void *poller_)
{
    struct vm_poller *poller = poller_;
    struct shift shift = { .n_answers = 0 };
    struct pace *pace = &shift.pace;

    pace_init(pace, poller->mode == DOORBELLS_POLLED);
    poller_hear(poller);        /* A predecessor may have taken a signal. */
    shadow_pinner_never_wait();
    prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS);
    urcu_qsbr_register_thread();
    while (!atomic_load(&poller->stop)) {
        look(poller, &shift);
        if (pace->is_spinning == atomic_load(&poller->is_resting)) {
            change_gear(poller, &shift);
        }

        uint32_t n_queues = atomic_load(&poller->n_queues);
        bool connected = n_queues > (poller_find(poller, VM_GSI) != NULL);
        uint64_t max_ns = connected ? atomic_load(&poller->max_pause_ns)
                                    : UNCONNECTED_PAUSE_NS;
        bool would_sleep = poller->is_signalled ? !pace->is_spinning
                           : poller->may_sleep && n_queues
                             && pace_should_sleep(pace, max_ns);
        if (pace->look_ns - shift.tick_ns >= TICK_NS) {
            shift.tick_ns = pace->look_ns;
            poller_tick_cqs(poller, pace->look_ns, would_sleep);
        }

        VM_RCU_SHOW_ORDER();
        if (pace->is_spinning || is_sweeping(poller)) {
            urcu_qsbr_quiescent_state();
        } else {
            rest(poller, pace, pace_pause(pace, max_ns), would_sleep);
        }
    }
    atomic_store(&poller->is_resting, false);
    urcu_qsbr_unregister_thread();
    return NULL;
}

void
poller_init(struct vm_poller *poller)
{
    id_table_init(&poller->objects);
    poller->alarm_fd = -1;
}

/* Starts the thread, if any page is watched.  Returns 0 or a positive
 * errno. */
int
poller_start(struct vm_poller *poller)
{
    if (!poller->uar && !poller->is_signalled) {
        return 0;
    }
    atomic_store(&poller->stop, false);

    int error = pthread_create(&poller->thread, NULL, poller_main, poller);
    poller->started = !error;
    return error;
}

/* Ends the thread, if it runs. */
void
poller_stop(struct vm_poller *poller)
{
    if (poller->started) {
        atomic_store(&poller->stop, true);
        poller_wake(poller);
        pthread_join(poller->thread, NULL);
        poller->started = false;
    }
}

/* Begins anew with a signal.  There are no objects yet.  Returns 0 or a
 * positive errno. */
int
poller_take_signal(struct vm_device *dev)
{
    poller_stop(&dev->poller);

    int error = poller_replace_pages(dev);
    int start_error = poller_start(&dev->poller);
    return start_error ? start_error : error;
}

/* The thread has ended, and the core is closed. */
void
poller_uninit(struct vm_device *dev)
{
    poller_unmap(dev);
    id_table_uninit(&dev->poller.objects);
}
