/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_RING_H
#define TRANSPORT_RING_H 1

/* The two rings of a lane over shared memory.
 * ===========================================
 *
 * See wire/chan-shm.h for the layout.  memcpy.c is the transport.  The steps
 * that every message takes are here, so that the core can inline them.
 *
 * Each direction has a position and a limit.  The limit is the nearest slot at
 * which more is to be done: the ring ends, the room ends, or the peer is to be
 * told of free slots.  One comparison per message thus covers all of these.
 *
 * Thread-safety: all of it belongs to who holds the lane.
 *
 * Trust: a slot's words are read once, into copies. */

#include "base/copy.h"
#include "base/spinlock.h"
#include "transport/transport-provider.h"
#include "wire/chan-shm.h"

#define RING_PHASE (UINT64_C(1) << 63)

/* Longer bodies go through the pool. */
#define RING_MAX_CONT 4
#define RING_MAX_BODY (CHAN_HEAD_BODY + RING_MAX_CONT * CHAN_CONT_BODY)

struct ring_end {
    struct transport_lane up;   /* 'next' is the consumer's position. */

    /* Producer.  The counts are free-running. */
    struct chan_dir *tx;
    struct chan_slot *tx_slot;  /* The next to be written. */
    struct chan_slot *tx_limit; /* Slots before this one are free. */
    uint64_t tx_phase;          /* The top bit of this lap's slots. */
    uint32_t tx_lap;            /* Slots written in earlier laps. */
    uint32_t consumed;          /* Slots known to be consumed. */
    uint32_t pool_head;         /* Granules taken. */
    uint32_t pool_consumed;     /* Granules known to be consumed. */
    uint32_t rung_at;           /* Slots written at the last doorbell. */
    bool has_spared_bell;       /* For an ACK, since the last doorbell. */
    bool awaits_answer;         /* An early ACK has had no doorbell yet. */
    bool holds_bell;            /* See ring_hold_bell()... */
    bool owes_bell;             /* ...since which a message has wanted it... */
    uint32_t held_size;         /* ...and the pool has got so many bytes. */
    bool has_used_excess;       /* Since the last trim(). */

    /* Consumer. */
    struct chan_dir *rx;
    uintptr_t rx_limit;         /* From this 'next' on: ring_rx_update(). */
    uint32_t rx_lap;            /* Slots consumed in earlier laps. */
    uint32_t pool_tail;         /* Granules consumed. */
    uint32_t published;         /* Slots that the producer was told of. */
    uint32_t pool_published;    /* Granules that it was told of. */

    /* Immutable. */
    uint8_t *shm;
    uint32_t n_granules;        /* Of each pool; a power of two. */
    int doorbell;               /* A Unix stream, or, 'local', an eventfd. */
    bool owns_doorbell;
    bool local;
};

void ring_wake(struct ring_end *);
bool ring_has_woken(const struct ring_end *);
void ring_hold_bell(struct ring_end *);
void ring_release_bell(struct ring_end *);
struct chan_slot *ring_spread(struct chan_slot *, size_t ext_size,
                              const uint8_t *src, size_t size, uint64_t phase);
void ring_collect(uint8_t *dst, const uint8_t *src, size_t first, size_t size);
void ring_rx_update(struct ring_end *);

/* Would a message ring the peer of 'ring', which may be NULL? */
static inline bool
ring_peer_sleeps(const struct ring_end *ring)
{
    return ring && atomic_load_explicit(&ring->tx->asleep,
                                        memory_order_relaxed);
}

/* Returns the number of slots that a body of 'size' bytes takes. */
static inline uint32_t
ring_n_slots(uint32_t size)
{
    return (size + 2 * CHAN_CONT_BODY - CHAN_HEAD_BODY - 1) / CHAN_CONT_BODY;
}

/* Slots fetched ahead of the one that we write: a store would wait for its
 * line. */
#define RING_OWN_AHEAD 6

/* Fetches the next 'n' > 0 slots for writing, after the peer has read them. */
static PV_INLINE void
ring_own(const struct ring_end *ring, uint32_t n)
{
    const struct chan_slot *slot = ring->tx_slot;

    prefetch_write(slot);
    while (PV_UNLIKELY(--n)) {
        prefetch_write(++slot);
    }
}

/* Returns whether 'ring', which may be NULL, has adjacent free slots for a
 * body of 'size' bytes.  If not, the message needs the transport's send(). */
static PV_INLINE bool
ring_has_slots(const struct ring_end *ring, size_t size)
{
    return PV_LIKELY(ring != NULL)
           && (PV_LIKELY(size <= CHAN_HEAD_BODY)
               ? PV_LIKELY(ring->tx_slot < ring->tx_limit)
               : size <= RING_MAX_BODY
                 && ring->tx_slot + ring_n_slots(size) <= ring->tx_limit);
}

/* Writes the 'size' bytes at 'src' behind an extension of 'ext_size' bytes in
 * 'slot', the next of 'ring', and in its continuations.  Returns the slot
 * after them. */
static PV_INLINE struct chan_slot *
ring_fill(const struct ring_end *ring, struct chan_slot *slot, size_t ext_size,
          const uint8_t *src, size_t size)
{
    if (PV_UNLIKELY(ext_size + size > CHAN_HEAD_BODY)) {
        return ring_spread(slot, ext_size, src, size, ring->tx_phase);
    }
    copy_small(slot->body + ext_size, src, size);
    return slot + 1;
}

/* Publishes the message in the slots from 'slot', the next of 'ring', up to
 * 'end'.  Their bodies and continuations are written. */
static PV_INLINE void
ring_publish(struct ring_end *ring, struct chan_slot *slot,
             struct chan_slot *end, struct chan_hdr hdr)
{
    slot->w1 = hdr.w1;
    /* Release: pairs with the acquire in ring_look(). */
    atomic_store_explicit(&slot->w0, hdr.w0 | ring->tx_phase,
                          memory_order_release);
    ring->tx_slot = end;
    prefetch_write(end + RING_OWN_AHEAD);

    /* No fence between the store above and this load: see "sleeping" in
     * Documentation/topics/progress.rst. */
    if (PV_UNLIKELY(atomic_load_explicit(&ring->tx->asleep,
                                         memory_order_relaxed))) {
        ring_wake(ring);
    }
}

/* Returns the slot that the next message of 'ring' starts in. */
static inline struct chan_slot *
ring_rx_slot(const struct ring_end *ring)
{
    return (struct chan_slot *) (ring->up.next & ~(uintptr_t) 1);
}

/* Returns whether 'ring' has a message, and its first word in '*w0p'. */
static PV_INLINE bool
ring_look(const struct ring_end *ring, uint64_t *w0p)
{
    uint64_t phase = (uint64_t) ring->up.next << 63;

    /* Acquire: pairs with the release in ring_publish(). */
    *w0p = atomic_load_explicit(&ring_rx_slot(ring)->w0, memory_order_acquire)
           ^ phase;
    return !(*w0p & RING_PHASE);
}

/* Fills '*rx' with the message in 'slot', whose first word is 'w0' and whose
 * extension has 'ext_size' bytes, as far as it is in slots.  Returns false if
 * they cannot hold its payload. */
static PV_INLINE bool
ring_parse(const struct chan_slot *slot, uint64_t w0, uint32_t ext_size,
           struct transport_rx *rx)
{
    if (ext_size) {
        copy_once(rx->ext, slot->body,
                  __builtin_constant_p(ext_size) ? ext_size : CHAN_MAX_EXT);
    }
    rx->hdr.w1 = __atomic_load_n(&slot->w1, __ATOMIC_RELAXED);
    rx->hdr.w0 = w0;
    rx->length = chan_length(w0);
    rx->taken = 0;
    rx->n_direct = CHAN_HEAD_BODY - ext_size;
    rx->payload = slot->body + ext_size;
    rx->slots = 1;
    if (PV_UNLIKELY(rx->length > rx->n_direct)) {
        rx->slots = ring_n_slots(ext_size + rx->length);
        return ext_size + rx->length <= RING_MAX_BODY;
    }
    return true;
}

/* Moves past a message in 'n_slots' that does not use the pool.  Returns the
 * new 'next'. */
static PV_INLINE uintptr_t
ring_advance(struct ring_end *ring, uint32_t n_slots)
{
    ring->up.next += (uintptr_t) n_slots * CHAN_SLOT_SIZE;
    if (PV_UNLIKELY(ring->up.next >= ring->rx_limit)) {
        ring_rx_update(ring);
    }
    return ring->up.next;
}

#endif /* lib/transport/ring.h */
