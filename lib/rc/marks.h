/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RC_MARKS_H
#define RC_MARKS_H 1

/* Execution marks of RC QPs.
 * ==========================
 *
 * A request that was executed must not fail because its receiver ended before
 * it sent the acknowledgement.  The responder stores a mark (wire/marks.h)
 * before the application can see the receive completion.  The requester takes
 * the mark as an acknowledgement before it fails or flushes its send queue.
 *
 * A lane's shared memory has CHAN_N_MARKS words, indexed by the low bits of
 * the QPN.  A QP that needs another QP's word first sends the acknowledgement
 * that the word stands for.
 *
 * Thread-safety: the caller holds the QP's lane, unless a function says
 * otherwise.
 *
 * Trust: the peer can write the words in shared memory at any time.  A wrong
 * word costs a look-up, or completes a request to that peer. */

#include "verbs/qp.h"
#include "wire/marks.h"

void marks_evict(struct lane *, uint64_t peer_mark);
void marks_set_word(struct qp *, _Atomic uint64_t *word);
void marks_read(struct qp *);
void marks_before_stop(struct qp *);
void marks_take(struct qp *, uint32_t peer_position);

/* Records that 'qp', an RC QP on 'lane', has executed all requests up to and
 * including 'psn'.  'ring' is the lane's. */
static PV_INLINE void
marks_store(struct lane *lane, struct ring_end *ring, const struct qp *qp,
            uint32_t psn)
{
    uint64_t mark = mark_encode(qp->qpn, qp->binding.peer, 0) | psn;
    _Atomic uint64_t *word = qp->mark;

    if (PV_LIKELY(ring != NULL)) {
        word = &ring->rx->marks[qp->qpn % CHAN_N_MARKS];

        uint64_t peer_mark = atomic_load_explicit(word, memory_order_relaxed);
        if (PV_UNLIKELY(mark_qpn(peer_mark ^ mark))) {
            marks_evict(lane, peer_mark);
        }
    }
    /* Release: pairs with the acquire in marks_read(), or in the agent.  The
     * payload is placed before the requester learns of it. */
    atomic_store_explicit(word, mark, memory_order_release);
}

#endif /* lib/rc/marks.h */
