/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_POLLER_BATCH_H
#define FRONTEND_VM_POLLER_BATCH_H 1

/* How many receives of the guest's kernel share an interrupt.
 * ===========================================================
 *
 * With one request at a time, sends and receives alternate, and each receive
 * needs its interrupt at once.  Two of a kind in a row show a deeper queue, so
 * the batch grows, slowly.  A batch that does not fill has kept the guest
 * waiting.  If that happens twice in a row, it shrinks.
 *
 * Place: poller-cqs.c has one for each CQ.  This module reads no clock. */

#include <stdint.h>

#define BATCH_MAX 8

/* All zeros is a batch of one. */
struct batch {
    uint8_t n_extra;            /* Receives that may wait for another. */
    uint8_t n_held;             /* Those that do. */
    bool last_was_receive;
    bool last_timed_out;
    uint16_t n_pairs;           /* Two of a kind, since the size changed. */
};

/* Notes the completion of a SEND or of a receive.  Returns true if that fills
 * the batch. */
static inline bool
batch_add(struct batch *batch, bool is_receive)
{
    enum { PAIRS_PER_STEP = 128 };

    if (is_receive == batch->last_was_receive
        && ++batch->n_pairs == PAIRS_PER_STEP) {
        batch->n_pairs = 0;
        batch->n_extra += batch->n_extra + 1 < BATCH_MAX;
    }
    batch->last_was_receive = is_receive;
    batch->n_held += is_receive && batch->n_held < BATCH_MAX;
    return batch->n_held > batch->n_extra;
}

/* The guest is notified, because the batch is full or has 'timed_out'. */
static inline void
batch_end(struct batch *batch, bool timed_out)
{
    timed_out = timed_out && batch->n_held <= batch->n_extra;
    if (timed_out && batch->last_timed_out && batch->n_extra) {
        batch->n_extra--;
        batch->n_pairs = 0;
    }
    batch->last_timed_out = timed_out;
    batch->n_held = 0;
}

#endif /* lib/frontend/vm/poller/batch.h */
