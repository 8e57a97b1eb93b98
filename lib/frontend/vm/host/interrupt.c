/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Interrupts, and the two rings that tell the guest what they are about.
 *
 * A CQ's notification that finds its ring full is deferred, one bit for each
 * CQ, until the guest has made room.  An asynchronous event that finds its
 * ring full is lost and logged. */

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "frontend/vm/vm-private.h"

/* Between interrupt_gather() and interrupt_flush().  Other threads do not wait
 * for this one, which may have lost its processor. */
static thread_local struct {
    bool gathers;
    struct vm_interrupts *owed; /* Has a notice without an interrupt. */
} this_thread;

void
interrupt_init(struct vm_interrupts *irq)
{
    pthread_mutex_init(&irq->lock, NULL);
    for (int i = 0; i < ABI_N_VECTORS; i++) {
        irq->fds[i] = -1;
    }
    irq->mask = UINT32_MAX;
}

void
interrupt_uninit(struct vm_interrupts *irq)
{
    for (int i = 0; i < ABI_N_VECTORS; i++) {
        interrupt_set_fd(irq, i, -1);
    }
    pthread_mutex_destroy(&irq->lock);
}

/* Raises 'vector', now or as soon as the guest can take it.  The lock is
 * held. */
static void
raise_vector(struct vm_interrupts *irq, unsigned int vector)
{
    uint32_t bit = 1U << vector;

    irq->causes |= bit;
    if (!irq->master || (irq->withheld | irq->mask) & bit
        || irq->fds[vector] < 0) {
        irq->held |= bit;
    } else {
        irq->held &= ~bit;
        eventfd_write(irq->fds[vector], 1);
    }
}

static void
raise_held(struct vm_interrupts *irq)
{
    for (unsigned int i = 0; i < ABI_N_VECTORS; i++) {
        if (irq->held & 1U << i) {
            raise_vector(irq, i);
        }
    }
}

/* Takes 'fd', or -1, as the eventfd of 'vector'. */
void
interrupt_set_fd(struct vm_interrupts *irq, unsigned int vector, int fd)
{
    pthread_mutex_lock(&irq->lock);
    if (irq->fds[vector] >= 0) {
        close(irq->fds[vector]);
    }
    irq->fds[vector] = fd;
    raise_held(irq);
    pthread_mutex_unlock(&irq->lock);
}

void
interrupt_set_mask(struct vm_interrupts *irq, uint32_t mask)
{
    pthread_mutex_lock(&irq->lock);
    irq->mask = mask;
    raise_held(irq);
    pthread_mutex_unlock(&irq->lock);
}

/* Follows Bus Master Enable: an MSI-X message is a write to the bus. */
void
interrupt_set_master(struct vm_interrupts *irq, bool master)
{
    pthread_mutex_lock(&irq->lock);
    irq->master = master;
    raise_held(irq);
    pthread_mutex_unlock(&irq->lock);
}

/* Holds the interrupts of 'vectors', a bit for each, and no others. */
void
interrupt_withhold(struct vm_interrupts *irq, uint32_t vectors)
{
    pthread_mutex_lock(&irq->lock);
    irq->withheld = vectors;
    raise_held(irq);
    pthread_mutex_unlock(&irq->lock);
}

/* Holds 'vectors' as raised, and those whose eventfds QEMU has not read. */
void
interrupt_take_back(struct vm_interrupts *irq, uint32_t vectors)
{
    pthread_mutex_lock(&irq->lock);
    for (unsigned int i = 0; i < ABI_N_VECTORS; i++) {
        struct pollfd unread = { irq->fds[i], POLLIN, 0 };
        eventfd_t count = 0;

        if (vectors & 1U << i || (poll(&unread, 1, 0) > 0
                                  && !eventfd_read(unread.fd, &count))) {
            irq->held |= 1U << i;
        }
    }
    pthread_mutex_unlock(&irq->lock);
}

/* Returns the ICR register, and clears it. */
uint32_t
interrupt_take_causes(struct vm_interrupts *irq)
{
    pthread_mutex_lock(&irq->lock);
    uint32_t causes = irq->causes;
    irq->causes = 0;
    pthread_mutex_unlock(&irq->lock);
    return causes;
}

/* Finds the ring that 'info' describes.  Returns false if it cannot be. */
static bool
open_ring(struct vm_event_ring *r, const struct bus *bus,
          const struct abi_ring_pages *info, uint32_t stride)
{
    if (info->n_pages < 2
        || info->n_pages > sizeof r->pages / sizeof r->pages[0]
        || !guest_memory_read_pages(bus, info->directory, info->n_pages,
                                    r->pages)) {
        return false;
    }
    /* Linux gives three pages and masks its index as if their entries were a
     * power of two.  That leaves the largest one that divides them. */
    uint32_t n = (info->n_pages - 1) * ABI_PAGE_SIZE / stride;
    vm_ring_init(&r->ring, bus, r->pages[0] + ABI_RX_INDICES, r->pages + 1,
                 n & -n, stride);
    return true;
}

/* Finds the rings of the device's shared region.  Returns 0 or EINVAL. */
int
interrupt_activate(struct vm_device *dev)
{
    struct vm_interrupts *irq = &dev->interrupts;
    const struct bus *bus = &dev->memory.bus;

    pthread_mutex_lock(&irq->lock);
    bool ok = open_ring(&irq->async, bus, &dev->shared.async_ring,
                        sizeof(struct abi_event))
              && open_ring(&irq->cq, bus, &dev->shared.cq_ring,
                           sizeof(uint32_t));
    if (!ok) {
        irq->async.ring.n_entries = 0;
    }
    pthread_mutex_unlock(&irq->lock);
    return ok ? 0 : EINVAL;
}

/* Forgets the rings and what is pending. */
void
interrupt_reset(struct vm_interrupts *irq)
{
    pthread_mutex_lock(&irq->lock);
    irq->async.ring.n_entries = 0;
    irq->cq.ring.n_entries = 0;
    irq->mask = UINT32_MAX;
    irq->held = 0;
    irq->causes = 0;
    memset(irq->deferred, 0, sizeof irq->deferred);
    atomic_store(&irq->any_deferred, false);
    pthread_mutex_unlock(&irq->lock);
}

/* Tells the guest that the response slot is filled. */
void
interrupt_respond(struct vm_interrupts *irq)
{
    pthread_mutex_lock(&irq->lock);
    raise_vector(irq, ABI_VECTOR_RESPONSE);
    pthread_mutex_unlock(&irq->lock);
}

/* Reports an asynchronous event; 'info' is a handle or the port's number. */
void
interrupt_event(struct vm_device *dev, enum device_event type, uint32_t info)
{
    struct vm_interrupts *irq = &dev->interrupts;
    const struct abi_event event = { type, info };
    bool lost = false;

    pthread_mutex_lock(&irq->lock);
    if (irq->async.ring.n_entries) {
        lost = !vm_ring_push(&irq->async.ring, &event, sizeof event);
        raise_vector(irq, ABI_VECTOR_ASYNC);
    }
    pthread_mutex_unlock(&irq->lock);
    if (lost) {
        vm_device_log(dev, "asynchronous event %d is lost: the guest does not "
                      "read its event ring, or has put it out of reach", type);
    }
}

/* Tells the guest that the CQ with 'handle' has completions. */
void
interrupt_notify_cq(struct vm_device *dev, uint32_t handle)
{
    struct vm_interrupts *irq = &dev->interrupts;

    pthread_mutex_lock(&irq->lock);
    if (vm_ring_push(&irq->cq.ring, &handle, sizeof handle)) {
        if (this_thread.gathers) {
            this_thread.owed = irq;
        } else {
            raise_vector(irq, ABI_VECTOR_CQ);
        }
    } else if (irq->cq.ring.n_entries) {
        irq->deferred[handle / 64] |= UINT64_C(1) << handle % 64;
        if (!atomic_exchange(&irq->any_deferred, true)) {
            vm_device_wake(dev);
        }
    }
    pthread_mutex_unlock(&irq->lock);
}

/* Lets the calling thread's notifications, of one device's CQs, share the
 * interrupt that interrupt_flush() raises. */
void
interrupt_gather(void)
{
    this_thread.gathers = true;
}

bool
interrupt_is_owed(void)
{
    return this_thread.owed != NULL;
}

void
interrupt_flush(void)
{
    struct vm_interrupts *irq = this_thread.owed;

    this_thread.gathers = false;
    this_thread.owed = NULL;
    if (irq) {
        pthread_mutex_lock(&irq->lock);
        if (irq->cq.ring.n_entries) {   /* Otherwise the device was reset. */
            raise_vector(irq, ABI_VECTOR_CQ);
        }
        pthread_mutex_unlock(&irq->lock);
    }
}

/* Does a notification of the CQ with 'handle' wait for room? */
bool
interrupt_is_deferred(struct vm_interrupts *irq, uint32_t handle)
{
    pthread_mutex_lock(&irq->lock);
    bool deferred = irq->deferred[handle / 64] >> handle % 64 & 1;
    pthread_mutex_unlock(&irq->lock);
    return deferred;
}

/* Delivers deferred notifications.  Returns true if some still wait: the guest
 * does not say when it makes room, so the caller has to come again. */
bool
interrupt_run(struct vm_interrupts *irq)
{
    bool full = false;
    bool any = false;

    if (!atomic_load(&irq->any_deferred)) {
        return false;
    }
    pthread_mutex_lock(&irq->lock);
    for (uint32_t i = 0; i < VM_MAX_QUEUES / 64 && !full; i++) {
        while (irq->deferred[i] && !full) {
            uint32_t handle = i * 64 + __builtin_ctzll(irq->deferred[i]);

            full = !vm_ring_push(&irq->cq.ring, &handle, sizeof handle);
            if (!full) {
                irq->deferred[i] &= irq->deferred[i] - 1;
                any = true;
            }
        }
    }
    if (any) {
        raise_vector(irq, ABI_VECTOR_CQ);
    }
    atomic_store(&irq->any_deferred, full);
    pthread_mutex_unlock(&irq->lock);
    return full;
}
