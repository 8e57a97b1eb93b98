/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Polled doorbells.
 *
 * QEMU maps the UAR pages of the guest's programs to plain memory, so their
 * doorbells cause no exit.  A thread watches their rings instead, and serves
 * the transport as a polling process does.  The kernel's page stays trapped.
 *
 * Arming and polling a CQ write the same word of the page, so the thread
 * misses most arms.  It therefore follows every completion with a
 * notification, and moderates them.  A CQ is notified
 *
 *   - at once, if the thread has seen it armed;
 *   - when the guest has left its completions untouched for a tick;
 *   - or when no completion has come for QUIET_TICKS.
 *
 * A program that keeps taking its completions thus causes no interrupt, and
 * one that sleeps is woken within two ticks. */

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/clock.h"
#include "frontend/vm/vm-private.h"
#include "hca/memory/shadow-pinner.h"
#include "progress/cq-poll.h"
#include "verbs/cq.h"
#include "verbs/qp.h"
#include "verbs/srq.h"

#define TICK_NS (50 * CLOCK_NS_PER_US)
#define QUIET_TICKS 20

/* After this long without work the thread naps for a tick between its rounds,
 * and leaves the transport to the core's progress thread. */
#define IDLE_NS (10 * CLOCK_NS_PER_MS)

/* Rounds between two readings of the clock. */
#define ROUNDS_PER_LOOK 16

#define UAR_SIZE ((size_t) VM_N_UARS * ABI_PAGE_SIZE)

#define FOR_EACH_OBJECT(NODE, LIST) \
    for (struct list *(NODE) = (LIST)->next; (NODE) != (LIST); \
         (NODE) = (NODE)->next)

static void *
object_of(struct list *node)
{
    return LIST_ELEMENT(node, struct vm_object, poll_node);
}

/* Rings the doorbells that the state of the rings of 'qp' implies.  Returns
 * true if the core took a send. */
static bool
poll_qp(struct vm_qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->core->state,
                                         memory_order_relaxed);
    uint32_t index = vm_ring_index(&qp->sq);

    if (atomic_load_explicit(&qp->broken, memory_order_relaxed)) {
        return false;
    }
    /* QEMU may unmap a ring for a moment, which must not fail an idle QP. */
    const struct abi_indices *indices = vm_ring_indices(&qp->sq);
    if (state >= QPS_RTS && indices
        && vm_ring_count_at(&qp->sq, indices, true)) {
        qp_doorbell(qp->core);
    }
    if (rq_is_awaited(qp->core) && vm_ring_count(&qp->rq, true) > 0) {
        rq_posted(qp->core);
    }
    return vm_ring_index(&qp->sq) != index;
}

static void
notify(struct vm_cq *cq, uint32_t n_pushed)
{
    cq->n_notified = n_pushed;
    cq->armed = false;
    interrupt_notify_cq(cq->up.dev, cq->up.handle);
}

/* Takes an arm that stands in the UAR page of the owner of 'cq'. */
static void
look_for_arm(struct vm_cq *cq)
{
    uint32_t *word = cq->up.dev->poller.uar
                     + (cq->up.context * ABI_PAGE_SIZE + ABI_UAR_CQ) / 4;
    uint32_t guest_value = __atomic_load_n(word, __ATOMIC_RELAXED);

    if (guest_value & (ABI_UAR_CQ_ARM | ABI_UAR_CQ_ARM_SOLICITED)
        && (guest_value & ABI_UAR_HANDLE_MASK) == cq->up.handle) {
        __atomic_store_n(word, 0, __ATOMIC_RELAXED);
        cq->armed = true;
    }
}

/* Applies the rules at the top of this file, once in a tick.  Returns true if
 * there were completions. */
static bool
tick_cq(struct vm_cq *cq)
{
    /* Acquire: pairs with the release in push(), vm-cq.c. */
    uint32_t n_pushed = atomic_load_explicit(&cq->n_pushed,
                                             memory_order_acquire);
    bool fresh = n_pushed != cq->seen_pushed;
    uint32_t n_taken = n_pushed - vm_ring_count(&cq->ring, false);
    bool untouched = n_taken == cq->seen_taken && n_taken != cq->seen_pushed;

    look_for_arm(cq);
    cq->n_quiet = fresh ? 0 : cq->n_quiet + 1;
    if (n_pushed != cq->n_notified
        && (untouched || cq->n_quiet >= QUIET_TICKS)) {
        notify(cq, n_pushed);
    }
    cq->seen_pushed = n_pushed;
    cq->seen_taken = n_taken;
    return fresh;
}

/* Looks at every ring once, and at the transport if 'serve'.  Returns true if
 * there was a send. */
bool
poller_run_round(struct vm_poller *poller, bool serve)
{
    bool work = false;

    FOR_EACH_OBJECT (node, &poller->qps) {
        work = poll_qp(object_of(node)) || work;
    }
    FOR_EACH_OBJECT (node, &poller->srqs) {
        struct vm_srq *srq = object_of(node);

        if (atomic_load_explicit(&srq->core->rq.starved, memory_order_relaxed)
            && vm_ring_count(&srq->ring, true) > 0) {
            srq_posted(srq->core);
        }
    }
    FOR_EACH_OBJECT (node, &poller->cqs) {
        struct vm_cq *cq = object_of(node);
        struct wc unused;

        if (serve) {
            cq_poll(cq->core, 1, &unused);
        }
        uint32_t n_pushed = atomic_load_explicit(&cq->n_pushed,
                                                 memory_order_acquire);
        if (cq->armed && n_pushed != cq->n_notified) {
            notify(cq, n_pushed);
        }
    }
    return work;
}

static bool
run_tick(struct vm_poller *poller)
{
    bool work = false;

    FOR_EACH_OBJECT (node, &poller->cqs) {
        work = tick_cq(object_of(node)) || work;
    }
    return work;
}

/* Lets the device's thread have the lock if it waits, or naps. */
static void
step_aside(struct vm_device *dev, bool nap)
{
    pthread_mutex_unlock(&dev->lock);
    if (nap) {
        nanosleep(&(struct timespec) { .tv_nsec = TICK_NS }, NULL);
    }
    while (atomic_load(&dev->lock_wanted)) {
        sched_yield();
    }
    pthread_mutex_lock(&dev->lock);
}

static void *
poller_main(void *dev_)
{
    struct vm_device *dev = dev_;
    struct vm_poller *poller = &dev->poller;
    uint64_t tick_ns = 0;
    uint64_t busy_ns = 0;
    bool idle = false;

    shadow_pinner_never_wait();
    pthread_mutex_lock(&dev->lock);
    while (!poller->stop) {
        bool work = false;

        if (list_is_empty(&poller->cqs) && list_is_empty(&poller->qps)) {
            pthread_cond_wait(&poller->cond, &dev->lock);
            continue;
        }
        for (int i = idle ? 1 : ROUNDS_PER_LOOK; i > 0; i--) {
            work = poller_run_round(poller, !idle) || work;
        }
        uint64_t now_ns = clock_now_ns();
        if (now_ns - tick_ns >= TICK_NS) {
            tick_ns = now_ns;
            work = run_tick(poller) || work;
        }
        busy_ns = work ? now_ns : busy_ns;
        idle = now_ns - busy_ns >= IDLE_NS;
        if (idle || atomic_load_explicit(&dev->lock_wanted,
                                         memory_order_relaxed)) {
            step_aside(dev, idle);
        }
    }
    pthread_mutex_unlock(&dev->lock);
    return NULL;
}

/* Puts 'object' on 'list', one of the poller's, if the poller serves it. */
void
poller_add(struct list *list, struct vm_object *object)
{
    if (poller_has(object)) {
        list_push_back(list, &object->poll_node);
        pthread_cond_signal(&object->dev->poller.cond);
    }
}

/* With polled doorbells, makes the UAR pages for QEMU to map and starts the
 * thread.  Returns 0 or a positive errno; poller_uninit() follows in either
 * case. */
int
poller_init(struct vm_device *dev)
{
    struct vfu_region *region = &dev->server.regions[ABI_BAR_UAR];
    struct vm_poller *poller = &dev->poller;

    pthread_cond_init(&poller->cond, NULL);
    list_init(&poller->qps);
    list_init(&poller->cqs);
    list_init(&poller->srqs);
    if (!dev->config.polled) {
        return 0;
    }
    region->map_from = ABI_PAGE_SIZE;
    region->fd = memfd_create("pvrdma-uar", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (region->fd < 0 || ftruncate(region->fd, UAR_SIZE)
        || fcntl(region->fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW)) {
        return errno;
    }
    void *uar = mmap(NULL, UAR_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED,
                     region->fd, 0);
    if (uar == MAP_FAILED) {
        return errno;
    }
    poller->uar = uar;

    int error = pthread_create(&poller->thread, NULL, poller_main, dev);
    poller->started = !error;
    return error;
}

/* Ends the thread.  The guest has no objects any more, and the lock is not
 * held. */
void
poller_uninit(struct vm_device *dev)
{
    struct vm_poller *poller = &dev->poller;
    int fd = dev->server.regions[ABI_BAR_UAR].fd;

    if (poller->started) {
        pthread_mutex_lock(&dev->lock);
        poller->stop = true;
        pthread_cond_signal(&poller->cond);
        pthread_mutex_unlock(&dev->lock);
        pthread_join(poller->thread, NULL);
    }
    if (poller->uar) {
        munmap(poller->uar, UAR_SIZE);
    }
    if (fd >= 0) {
        close(fd);
    }
    pthread_cond_destroy(&poller->cond);
}
