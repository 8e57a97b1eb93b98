/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A device whose predecessor has crashed has the guest's objects, and no live
 * state.  It reads its indices back from the rings, takes every CQ for armed,
 * and fails every QP but QP 1.
 *
 * A driver waits for the completion of each request, also of those that the
 * predecessor had taken.  They are still in the rings, because a driver keeps
 * no more requests outstanding than a ring holds. */

#include "frontend/vm/state/state.h"
#include "verbs/cq.h"
#include "verbs/qp.h"

/* Returns the index that the device last showed the guest in 'ring'. */
static uint32_t
shown_index(const struct vm_ring *ring, bool consumer)
{
    const struct abi_indices *indices = vm_ring_indices(ring);

    return !indices ? 0
           : __atomic_load_n(consumer ? &indices->head : &indices->tail,
                             __ATOMIC_RELAXED);
}

static void
find_index(struct vm_ring *ring, bool consumer)
{
    vm_ring_set_index(ring, shown_index(ring, consumer));
}

/* Returns the index from which the work queue 'ring' is to be flushed: 'mark',
 * unless the guest has reused entries behind it. */
static uint32_t
first_owed(struct vm_ring *ring, uint32_t mark)
{
    find_index(ring, true);

    int n_new = vm_ring_count(ring, true);
    uint32_t n_taken = vm_ring_distance(ring, vm_ring_index(ring), mark);
    return n_new >= 0 && n_taken + n_new <= ring->n_entries
           ? mark : vm_ring_index(ring);
}

static void
fail_qp(struct vm_qp *qp)
{
    vm_qp_set_indices(qp, first_owed(&qp->sq, qp->marks->send),
                      first_owed(&qp->rq, qp->marks->recv));
    qp_modify(qp->core, &(struct qp_attr) { .state = QPS_INIT, .port = 1 },
              QP_STATE | QP_PKEY_INDEX | QP_PORT
              | (qp->type == ABI_QP_RC ? QP_ACCESS_FLAGS : QP_QKEY));
    interrupt_event(qp->up.dev, EVENT_QP_FATAL, qp->up.handle);
    qp_modify(qp->core, &(struct qp_attr) { .state = QPS_ERR }, QP_STATE);
}

/* Completes 'dev', which is frozen and has its objects and its bus.
 * Returns 0 or ENOMEM. */
int
state_recover(struct vm_device *dev)
{
    struct vm_interrupts *irq = &dev->interrupts;

    find_index(&irq->async.ring, false);
    find_index(&irq->cq.ring, false);
    if (dev->active) {
        irq->held = 1U << ABI_VECTOR_ASYNC | 1U << ABI_VECTOR_CQ;
        interrupt_set_mask(irq, irq->mask);
    }
    VM_TABLE_FOR_EACH (struct vm_cq, cq, &dev->cqs) {
        find_index(&cq->ring, false);
        cq_arm(cq->core, false);
    }
    VM_TABLE_FOR_EACH (struct vm_srq, srq, &dev->srqs) {
        find_index(&srq->ring, true);
    }
    VM_TABLE_FOR_EACH (struct vm_qp, qp, &dev->qps) {
        if (qp->core) {
            fail_qp(qp);
        } else {
            find_index(&qp->sq, true);
            find_index(&qp->rq, true);
        }

        int error = poller_add(&qp->up, POLLER_QP);
        if (error) {
            return error;
        }
    }
    return 0;
}
