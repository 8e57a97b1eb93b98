/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_RINGS_RING_ORDER_H
#define FRONTEND_VM_RINGS_RING_ORDER_H 1

/* The order that a guest's rings give, for ThreadSanitizer.
 * =========================================================
 *
 * ThreadSanitizer pairs a release with an acquire by their address, but the
 * device and a test's driver reach a ring's index through two mappings.  Both
 * therefore repeat each access on a word that stands for the index.  Other
 * builds have nothing of this.
 *
 * Place: vm-ring.h and tests/support/vm-driver.c.  'indices' is the bus
 * address of a struct abi_indices, and 'tail' chooses its member. */

#include <stdatomic.h>
#include <stdint.h>

#ifdef __SANITIZE_THREAD__
#define RING_ORDER_N_WORDS 65521        /* A prime: most keys are aligned. */

__attribute__((weak)) _Atomic uint32_t ring_order_words[RING_ORDER_N_WORDS];

#define RING_ORDER_WORD(INDICES, TAIL) \
    (&ring_order_words[((INDICES) + (TAIL)) % RING_ORDER_N_WORDS])
#endif

/* Precedes a store to the index. */
static inline void
ring_order_release(uint64_t indices, bool tail)
{
#ifdef __SANITIZE_THREAD__
    atomic_fetch_add_explicit(RING_ORDER_WORD(indices, tail), 1,
                              memory_order_release);
#endif
}

/* Follows a load of the index. */
static inline void
ring_order_acquire(uint64_t indices, bool tail)
{
#ifdef __SANITIZE_THREAD__
    (void) atomic_load_explicit(RING_ORDER_WORD(indices, tail),
                                memory_order_acquire);
#endif
}

#endif /* lib/frontend/vm/rings/ring-order.h */
