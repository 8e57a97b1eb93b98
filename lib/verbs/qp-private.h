/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_QP_PRIVATE_H
#define VERBS_QP_PRIVATE_H 1

/* What requester, responder and state machine know of each other. */

#include <stdatomic.h>

#include "verbs/qp.h"
#include "wire/chan-msg.h"
#include "wire/counters.h"

struct cq_poller;
struct device_attr;

int wq_init(struct wq *, size_t base, uint32_t max_wr, uint32_t max_sge,
            uint32_t max_inline);
void qp_set_error(struct qp *, struct cq_poller *);
void qp_set_sq_error(struct qp *, struct cq_poller *);
void qp_set_state(struct qp *, enum qp_state);
void qp_unbind(struct qp *);
void qp_detach(struct qp *);
const char *qp_values_fault(const struct device_attr *, const struct qp_attr *,
                            uint32_t mask);
void rq_flush(struct qp *, struct cq_poller *);
void rq_reset(struct qp *);

/* Adds to a counter that has one writer. */
static inline void
qp_count(_Atomic uint64_t *counter, uint64_t n)
{
    counters_add(counter, n);
}

/* Counts a request that this end has executed by a direct copy. */
static inline void
qp_count_copy(struct qp *qp, bool is_read, uint32_t length)
{
    qp_count(&qp->row->tx_messages, 1);
    qp_count(is_read ? &qp->row->rx_bytes : &qp->row->tx_bytes, length);
}

static inline void
qp_count32(_Atomic uint32_t *counter, uint32_t n)
{
    atomic_store_explicit(
        counter, atomic_load_explicit(counter, memory_order_relaxed) + n,
        memory_order_relaxed);
}

/* Is 'wqe' one that is answered with data, a READ or an atomic operation? */
static inline bool
wqe_is_rd(const struct swqe *wqe)
{
    return wqe->opcode >= WR_RDMA_READ
           && wqe->opcode <= WR_ATOMIC_FETCH_AND_ADD;
}

/* Is 'wqe' one that the requester executes itself? */
static inline bool
wqe_is_local(const struct swqe *wqe)
{
    return wqe->opcode == WR_BIND_MW || wqe->opcode == WR_LOCAL_INV
           || (wqe->opcode >= WR_REG_MR && wqe->opcode <= WR_WAS_READ);
}

/* Returns true if a PSN of 'qp' stands for a packet. */
static inline bool
qp_has_packets(const struct qp *qp)
{
    return PV_UNLIKELY(qp->sq.psn_shift != CHAN_SEGMENT_SHIFT);
}

/* Returns how many of 'size' bytes fit into a packet of 'qp'. */
static inline uint32_t
qp_packet_size(const struct qp *qp, uint32_t size)
{
    return size >> qp->sq.psn_shift ? 1U << qp->sq.psn_shift : size;
}

/* Returns the number of PSNs that 'length' bytes take on 'qp'. */
static inline uint32_t
qp_n_psns(const struct qp *qp, uint32_t length)
{
    return length ? ((length - 1) >> qp->sq.psn_shift) + 1 : 1;
}

/* Returns the number of PSNs that 'wqe' takes on 'qp'. */
static inline uint32_t
qp_wqe_psns(const struct qp *qp, const struct swqe *wqe)
{
    return PV_UNLIKELY(wqe_is_local(wqe)) ? 0 : qp_n_psns(qp, wqe->length);
}

#endif /* lib/verbs/qp-private.h */
