/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The poller's thread, its rounds and its objects. */

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>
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
    if (atomic_load_explicit(&poller->any_new_cqs, memory_order_relaxed)) {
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

/* Waits for poller_wake() or a page fault, but for at most 'ns' unless that is
 * 0. */
static void
take_pause(struct vm_poller *poller, uint64_t ns)
{
    const struct timespec timeout = { .tv_sec = ns / CLOCK_NS_PER_S,
                                      .tv_nsec = ns % CLOCK_NS_PER_S };
    struct pollfd alarm = { poller->alarm_fd, POLLIN, 0 };
    eventfd_t count = 0;

    urcu_qsbr_thread_offline();
    atomic_store(&poller->asleep, true);

    /* The last round may have taken the wake-up of poller_stop(). */
    if (!atomic_load(&poller->woken) && !atomic_load(&poller->stop)
        && ppoll(&alarm, 1, ns ? &timeout : NULL, NULL) > 0) {
        eventfd_read(alarm.fd, &count);
    }
    atomic_store(&poller->asleep, false);
    urcu_qsbr_thread_online();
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
    bool spinning;
    uint64_t look_ns;           /* The last reading of the clock. */
    uint64_t tick_ns;           /* The last tick. */
    uint64_t away_ns;           /* time_away(), last while 'spinning'. */
};

/* Does some rounds, and a tick if that is due. */
static void
do_work(struct vm_poller *poller, struct shift *shift)
{
    bool woken = atomic_load(&poller->woken)
                 && atomic_exchange(&poller->woken, false);
    bool work = false;

    for (int i = shift->spinning ? ROUNDS_PER_LOOK : 1; i > 0; i--) {
        work |= poller_run_round(poller, shift->spinning);
    }
    uint64_t now_ns = clock_now_ns();
    if (poller->mode == DOORBELLS_POLLED && shift->spinning
        && now_ns - shift->look_ns >= PACE_STALL_NS) {
        uint64_t away_ns = time_away(now_ns);

        if ((int64_t) (away_ns - shift->away_ns) > 0) {
            pace_note_loss(&shift->pace, now_ns, away_ns - shift->away_ns);
        }
        shift->away_ns = away_ns;
    }
    shift->look_ns = now_ns;
    if (now_ns - shift->tick_ns >= TICK_NS) {
        shift->tick_ns = now_ns;
        work |= poller_tick_cqs(poller, now_ns);
    }
    if (work) {
        pace_note_work(&shift->pace, now_ns);
    } else if (woken) {
        shift->pace.heard_ns = now_ns;
    }
}

static void *
poller_main(void *poller_)
{
    struct vm_poller *poller = poller_;
    struct shift shift = { .spinning = false };

    shadow_pinner_never_wait();
    prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS);
    urcu_qsbr_register_thread();
    while (!atomic_load(&poller->stop)) {
        do_work(poller, &shift);

        uint32_t n_queues = atomic_load(&poller->n_queues);
        bool connected = n_queues > (poller_find(poller, VM_GSI) != NULL);
        uint64_t max_ns = connected ? atomic_load(&poller->max_pause_ns)
                                    : UNCONNECTED_PAUSE_NS;
        uint64_t pause_ns = pace_pause(&shift.pace, shift.look_ns, max_ns);
        if (shift.spinning && pause_ns) {
            poller_leave_cqs(poller);
        } else if (!shift.spinning && !pause_ns) {
            shift.away_ns = time_away(shift.look_ns);
        }
        shift.spinning = !pause_ns;

        VM_RCU_SHOW_ORDER();
        if (shift.spinning || is_sweeping(poller)) {
            urcu_qsbr_quiescent_state();
        } else if (poller->n_busy_cqs) {
            take_pause(poller, pause_ns);
        } else if (poller->may_sleep && n_queues
                   && pace_should_sleep(&shift.pace, shift.look_ns, max_ns)) {
            sleep_until_rung(poller, &shift.pace);
        } else {
            take_pause(poller, n_queues ? pause_ns : 0);
        }
    }
    urcu_qsbr_unregister_thread();
    return NULL;
}

void
poller_init(struct vm_poller *poller)
{
    id_table_init(&poller->objects);
    poller->alarm_fd = -1;
}

/* Returns a file for the pages of a poller that never sleeps, or -1.  Takes
 * 'fd' for that, unless it is -1. */
static int
prepare_plain_pages(int fd)
{
    if (fd < 0) {
        fd = memfd_create("pvrdma-uar", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    }
    if (fd >= 0 && (ftruncate(fd, VM_UAR_SIZE)
                    || fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW))) {
        close(fd);
        return -1;
    }
    return fd;
}

static bool
are_plain_pages(int fd)
{
    int seals = fcntl(fd, F_GET_SEALS);

    return seals > 0 && seals & F_SEAL_SHRINK;
}

/* Makes the UAR pages that QEMU is to map in 'mode', if any, or takes those of
 * 'fd' unless that is -1.  Returns 0 or a positive errno. */
int
poller_map(struct vm_device *dev, enum doorbells mode, int fd)
{
    struct vfu_region *region = &dev->server.regions[ABI_BAR_UAR];
    struct vm_poller *poller = &dev->poller;

    poller->mode = mode;
    if (mode == DOORBELLS_TRAPPED) {
        return 0;
    }
    poller->n_pages = mode == DOORBELLS_POLLED ? VM_N_UARS : 1;
    region->map_size = (uint64_t) poller->n_pages * ABI_PAGE_SIZE;

    const int *waking = dev->config.waking_fds;
    poller->may_sleep = waking && waking[0] >= 0
                        && (fd < 0 || !are_plain_pages(fd));
    if (poller->may_sleep) {
        region->fd = fd >= 0 ? fd : fcntl(waking[0], F_DUPFD_CLOEXEC, 0);
        poller->alarm_fd = fcntl(waking[1], F_DUPFD_CLOEXEC, 0);
    } else {
        region->fd = prepare_plain_pages(fd);
        poller->alarm_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    }
    if (region->fd < 0 || poller->alarm_fd < 0) {
        return errno;
    }
    void *uar = mmap(NULL, VM_UAR_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED,
                     region->fd, 0);
    if (uar == MAP_FAILED) {
        return errno;
    }
    poller->uar = uar;
    return 0;
}

/* Starts the thread, if there are pages.  Returns 0 or a positive errno. */
int
poller_start(struct vm_poller *poller)
{
    if (!poller->uar) {
        return 0;
    }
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

/* The thread has ended, and the core is closed. */
void
poller_uninit(struct vm_device *dev)
{
    struct vm_poller *poller = &dev->poller;
    int fd = dev->server.regions[ABI_BAR_UAR].fd;

    if (poller->uar) {
        munmap(poller->uar, VM_UAR_SIZE);
    }
    if (fd >= 0) {
        close(fd);
    }
    if (poller->alarm_fd >= 0) {
        close(poller->alarm_fd);
    }
    id_table_uninit(&poller->objects);
}
