/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_RINGS_VM_RING_H
#define FRONTEND_VM_RINGS_VM_RING_H 1

/* The device's end of a ring in the guest's memory.
 * =================================================
 *
 * The device either consumes a ring (work requests) or produces into it
 * (completions, events).  It keeps its own index privately and only writes it
 * to the guest.  Each access translates through the bus, so a ring whose pages
 * were unmapped fails like one with an impossible index.
 *
 * Thread-safety: one thread at a time moves a ring's index, under the lock
 * that its user names; any thread may look.  All follow verbs/bus.h.
 *
 * Trust: the guest's index is read once per call and checked.  The caller
 * copies an entry before it looks into it. */

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "frontend/vm/abi.h"
#include "frontend/vm/rings/ring-order.h"
#include "verbs/bus.h"

#define RING_BROKEN (-1)
#define RING_ABSENT (-2)        /* Its indices are not on the bus. */

struct vm_ring {
    /* Immutable after vm_ring_init(). */
    const struct bus *bus;
    uint64_t indices;           /* Bus address of the struct abi_indices. */
    const uint64_t *pages;      /* Of the entries; the user's memory. */
    uint32_t n_entries;         /* A power of two; 0: there is no ring. */
    uint32_t index_mask;        /* 2 * 'n_entries' - 1. */
    uint32_t stride;            /* Bytes; a power of two up to a page. */

    _Atomic uint32_t index;     /* The device's, modulo 2 * 'n_entries'. */
};

/* Returns the number of pages that 'n_entries' of 'stride' bytes take. */
static inline uint64_t
vm_ring_n_pages(uint32_t n_entries, uint32_t stride)
{
    return ((uint64_t) n_entries * stride + ABI_PAGE_SIZE - 1) / ABI_PAGE_SIZE;
}

static inline void
vm_ring_init(struct vm_ring *ring, const struct bus *bus, uint64_t indices,
             const uint64_t *pages, uint32_t n_entries, uint32_t stride)
{
    ring->bus = bus;
    ring->indices = indices;
    ring->pages = pages;
    ring->n_entries = n_entries;
    ring->index_mask = 2 * n_entries - 1;
    ring->stride = stride;
    atomic_store_explicit(&ring->index, 0, memory_order_relaxed);
}

static inline uint32_t
vm_ring_index(const struct vm_ring *ring)
{
    return atomic_load_explicit(&ring->index, memory_order_relaxed);
}

/* Takes any 'index', modulo its range. */
static inline void
vm_ring_set_index(struct vm_ring *ring, uint32_t index)
{
    atomic_store(&ring->index, index & ring->index_mask);
}

/* Returns how far index 'a' is ahead of 'b'. */
static inline uint32_t
vm_ring_distance(const struct vm_ring *ring, uint32_t a, uint32_t b)
{
    return (a - b) & ring->index_mask;
}

/* Returns where the indices of 'ring' are, or NULL.  Ranges of the bus are
 * whole pages, so nothing here spans two. */
static inline struct abi_indices *
vm_ring_indices(const struct vm_ring *ring)
{
    return ring->n_entries
           ? (void *) bus_find(ring->bus, ring->indices, true) : NULL;
}

/* Returns the number of entries in 'ring', whose 'indices' are as
 * vm_ring_indices() returned them, or RING_BROKEN.  'consumer' is the device's
 * role. */
static inline int
vm_ring_count_at(const struct vm_ring *ring, const struct abi_indices *indices,
                 bool consumer)
{
    if (!indices) {
        return RING_BROKEN;
    }
    /* Acquire: pairs with the driver's barrier before it moves its index. */
    uint32_t guest_index = __atomic_load_n(consumer ? &indices->tail
                                                    : &indices->head,
                                           __ATOMIC_ACQUIRE);
    ring_order_acquire(ring->indices, consumer);
    uint32_t index = vm_ring_index(ring);
    uint32_t n = consumer ? vm_ring_distance(ring, guest_index, index)
                          : vm_ring_distance(ring, index, guest_index);

    return guest_index <= ring->index_mask && n <= ring->n_entries
           ? (int) n : RING_BROKEN;
}

static inline int
vm_ring_count(const struct vm_ring *ring, bool consumer)
{
    return vm_ring_count_at(ring, vm_ring_indices(ring), consumer);
}

/* Returns the entry at the device's index, or NULL if it is not mapped. */
static inline uint8_t *
vm_ring_entry(struct vm_ring *ring, bool write)
{
    size_t offset = (size_t) (vm_ring_index(ring) & (ring->n_entries - 1))
                    * ring->stride;

    return bus_find(ring->bus, ring->pages[offset / ABI_PAGE_SIZE]
                               + offset % ABI_PAGE_SIZE, write);
}

/* Moves the device's index past the entry that it has read or written. */
static inline void
vm_ring_advance(struct vm_ring *ring, struct abi_indices *indices,
                bool consumer)
{
    uint32_t index = vm_ring_distance(ring, vm_ring_index(ring) + 1, 0);

    atomic_store_explicit(&ring->index, index, memory_order_relaxed);
    ring_order_release(ring->indices, !consumer);
    /* Release: pairs with the driver's barrier after it reads it. */
    __atomic_store_n(consumer ? &indices->head : &indices->tail, index,
                     __ATOMIC_RELEASE);
}

/* Returns the entry that the device writes next, or NULL if 'ring' is full or
 * broken. */
static inline void *
vm_ring_free_entry(struct vm_ring *ring, const struct abi_indices *indices)
{
    uint32_t n = vm_ring_count_at(ring, indices, false);

    return n < ring->n_entries ? vm_ring_entry(ring, true) : NULL;
}

/* Appends the 'size' <= 'stride' bytes at 'entry'.  Returns false if 'ring' is
 * full or broken. */
static inline bool
vm_ring_push(struct vm_ring *ring, const void *entry, size_t size)
{
    struct abi_indices *indices = vm_ring_indices(ring);
    void *slot = vm_ring_free_entry(ring, indices);

    if (slot) {
        __builtin_memcpy(slot, entry, size);
        vm_ring_advance(ring, indices, false);
    }
    return slot != NULL;
}

#endif /* lib/frontend/vm/rings/vm-ring.h */
