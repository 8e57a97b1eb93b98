/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_RING_H
#define TRANSPORT_RING_H 1

/* The two rings of a lane over shared memory.
 * ===========================================
 *
 * See wire/chan-shm.h for the layout.  memcpy.c is the transport; the verbs
 * core may send and take messages of one slot itself, which saves most of
 * what they cost: see rc/shortcut.h.
 *
 * Thread-safety: all of it belongs to who holds the lane.
 *
 * Trust: a slot's words are read once, into copies. */

#include "base/copy.h"
#include "base/spinlock.h"
#include "transport/transport-provider.h"
#include "wire/chan-shm.h"

#define RING_PHASE (UINT64_C(1) << 63)

struct ring_end {
    /* Producer. */
    struct chan_dir *tx;
    uint32_t head;              /* Slots written, free-running. */
    uint32_t consumed;          /* Slots known to be consumed. */

    /* Consumer. */
    struct chan_dir *rx;
    uint32_t tail;              /* Slots consumed, free-running. */
    uint32_t published;         /* 'tail' as the producer was told last. */
};

/* The top bit of slot 'index' of a ring, if it is written. */
static inline uint64_t
ring_phase(uint32_t index)
{
    return index / CHAN_N_SLOTS & 1 ? 0 : RING_PHASE;
}

static inline struct chan_slot *
ring_slot(struct chan_dir *dir, uint32_t index)
{
    return &dir->ring[index & (CHAN_N_SLOTS - 1)];
}

/* Are 'n' slots free, as far as is known? */
static inline bool
ring_has_room(const struct ring_end *ring, uint32_t n)
{
    uint32_t used = ring->head - ring->consumed;
    return used <= CHAN_N_SLOTS && CHAN_N_SLOTS - used >= n;
}

/* Slots fetched ahead of the one that we write: a store would wait for its
 * line. */
#define RING_OWN_AHEAD 6

/* Fetches the slots that a stream writes next, after a pause in which the peer
 * has looked for more. */
static inline void
ring_own_again(struct ring_end *ring)
{
    for (uint32_t i = 0; i < RING_OWN_AHEAD; i++) {
        prefetch_write(ring_slot(ring->tx, ring->head + i));
    }
}

/* Publishes the message in the 'n' slots from 'head' on, whose bodies and
 * continuations are written.  Returns true if the peer is to be rung. */
static inline bool
ring_publish(struct ring_end *ring, struct chan_hdr hdr, uint32_t n)
{
    struct chan_slot *slot = ring_slot(ring->tx, ring->head);

    slot->w1 = hdr.w1;
    /* Release: pairs with the acquire in ring_look(). */
    atomic_store_explicit(&slot->w0, hdr.w0 | ring_phase(ring->head),
                          memory_order_release);
    ring->head += n;
    for (uint32_t i = 0; i < n; i++) {
        prefetch_write(ring_slot(ring->tx, ring->head + RING_OWN_AHEAD + i));
    }

    /* No fence between the store above and this load: see "sleeping" in
     * Documentation/topics/progress.rst. */
    if (PV_LIKELY(!atomic_load_explicit(&ring->tx->asleep,
                                        memory_order_relaxed))) {
        return false;
    }
    atomic_store_explicit(&ring->tx->asleep, 0, memory_order_relaxed);
    return true;
}

/* Reads the first word of the next slot.  Returns true if it is a message, and
 * stores it, without the phase, in '*w0p'. */
static inline bool
ring_look(struct ring_end *ring, uint64_t *w0p)
{
    struct chan_slot *slot = ring_slot(ring->rx, ring->tail);

    /* Acquire: pairs with the release in ring_publish(). */
    uint64_t w0 = atomic_load_explicit(&slot->w0, memory_order_acquire)
                  ^ ring_phase(ring->tail);
    *w0p = w0;
    return !(w0 & RING_PHASE);
}

/* Where the next message will appear, as transport_lane's 'next'. */
static inline uintptr_t
ring_next(struct ring_end *ring)
{
    return (uintptr_t) &ring_slot(ring->rx, ring->tail)->w0
           | ring_phase(ring->tail) >> 63;
}

/* The message in the next 'n' slots of 't''s ring is done with. */
static inline void
ring_advance(struct transport_lane *t, struct ring_end *ring, uint32_t n)
{
    ring->tail += n;
    t->next = ring_next(ring);
}

/* How much may be consumed before the producer is told: slots. */
#define RING_PUBLISH_SLOTS 64

/* Is the producer to be told how far we are? */
static inline bool
ring_owes_room(const struct ring_end *ring)
{
    return ring->tail - ring->published >= RING_PUBLISH_SLOTS;
}

#endif /* lib/transport/ring.h */
