/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_CHAN_SHM_H
#define WIRE_CHAN_SHM_H 1

/* Shared memory of a memcpy channel.
 * ==================================
 *
 * The agent makes one memfd per channel, all zeros, sealed against shrinking
 * and growing, and hands it to both endpoints.  It holds two directions;
 * side s produces into dir[s] and consumes from dir[1 - s].
 *
 *     struct chan_dir
 *     +--------------------------+ 0
 *     | ring: N_SLOTS x 64 bytes |  written by the producer
 *     +--------------------------+ CHAN_CTL_OFS
 *     | consumed  (own line)     |  written by the consumer
 *     | asleep    (own line)     |  set by the consumer, lowered by producer
 *     | marks     (own lines)    |  written by the consumer: see marks.h
 *     +--------------------------+ CHAN_POOL_OFS
 *     | pool: POOL_SIZE bytes    |  written by the producer
 *     +--------------------------+
 *
 * Ring.  A message takes one head slot and as many continuation slots as its
 * body needs.  Each slot's first word carries, in its top bit, the phase: 1
 * on the first lap, 0 on the second, and so on; so a slot that held payload
 * a lap ago never looks like a fresh one, and no head index is shared.  The
 * producer writes continuations and body first and then the head's first
 * word with one release store; that store publishes the message.  The
 * consumer reads it with acquire.
 *
 *     head:          w0 (8) | psn, ack (8) | 48 bytes of body
 *     continuation:  w0 (8: phase only)    | 56 bytes of body
 *
 * Pool.  A byte ring for payload too long for slots.  The producer allocates
 * contiguous pieces in order, 64-byte granules; the slot that names a piece
 * returns it by being consumed.  The producer may skip the rest of a lap.
 *
 * 'consumed' says how far the consumer is: slots in the low half, pool
 * granules in the high half, both free-running.
 *
 * 'asleep' is the number of messages, 0 to 2, for which the consumer wants its
 * doorbell rung.  The producer lowers it with each, and may set it to 0.  With
 * CHAN_ASLEEP_NO_ACKS the producer need not ring for one ACK of a single
 * unsignaled request.  With CHAN_ASLEEP_SIGNALS too, that holds for all ACKs
 * of unsignaled requests.  A producer that does not know that flag rings as
 * before.
 *
 * Trust: every byte may change at any time under a hostile peer.  Offsets
 * and counts only; each word is read once into a copy, the copy is checked,
 * and only the copy is used.  Payload is copied out, never interpreted in
 * place. */

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define CHAN_SLOT_SIZE 64
#define CHAN_N_SLOTS 1024               /* Power of two. */
#define CHAN_HEAD_BODY 48               /* Body bytes of a head slot. */
#define CHAN_CONT_BODY 56               /* Body bytes of a continuation. */
#define CHAN_N_MARKS 256
#define CHAN_ASLEEP_COUNT 3             /* A mask.  The other bits: */
#define CHAN_ASLEEP_NO_ACKS 4
#define CHAN_ASLEEP_SIGNALS 8
#define CHAN_POOL_SIZE (1u << 20)       /* Power of two. */
#define CHAN_POOL_GRANULE 64
#define CHAN_POOL_GRANULES (CHAN_POOL_SIZE / CHAN_POOL_GRANULE)

struct chan_slot {
    _Atomic uint64_t w0;        /* Head: see chan-msg.h.  Cont.: phase. */
    uint64_t w1;                /* Head: psn, ack.  Cont.: body. */
    uint8_t body[CHAN_HEAD_BODY];
} __attribute__((aligned(CHAN_SLOT_SIZE)));

struct chan_dir {
    struct chan_slot ring[CHAN_N_SLOTS];

    /* Consumer to producer. */
    _Atomic uint64_t consumed __attribute__((aligned(128)));
    _Atomic uint32_t asleep __attribute__((aligned(128)));
    _Atomic uint64_t marks[CHAN_N_MARKS] __attribute__((aligned(2048)));

    uint8_t pool[CHAN_POOL_SIZE] __attribute__((aligned(4096)));
};

struct chan_shm {
    struct chan_dir dir[2];
};

_Static_assert(sizeof(struct chan_slot) == CHAN_SLOT_SIZE, "slot");
_Static_assert(offsetof(struct chan_slot, body) == 16, "head body");
_Static_assert(offsetof(struct chan_dir, consumed)
               == CHAN_N_SLOTS * CHAN_SLOT_SIZE, "control line");
_Static_assert(offsetof(struct chan_dir, marks)
               == CHAN_N_SLOTS * CHAN_SLOT_SIZE + 2048, "marks");
_Static_assert(offsetof(struct chan_dir, pool)
               == CHAN_N_SLOTS * CHAN_SLOT_SIZE + 4096, "pool");
_Static_assert(sizeof(struct chan_dir) % 4096 == 0, "whole pages");

/* Bytes of shared memory that a channel takes. */
#define CHAN_SHM_SIZE (sizeof(struct chan_shm))

/* The same where each direction ends after a small pool.  That holds two
 * segments, so that one fits wherever the last has ended. */
#define CHAN_SMALL_POOL_SIZE (1u << 17)
#define CHAN_SMALL_SHM_SIZE \
    (2 * (offsetof(struct chan_dir, pool) + CHAN_SMALL_POOL_SIZE))

#endif /* lib/wire/chan-shm.h */
