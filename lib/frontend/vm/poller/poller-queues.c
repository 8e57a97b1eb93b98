/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Which QPs and SRQs have rung.
 *
 * A page has one word for all its QPs, and one for its SRQs, so a doorbell may
 * overwrite others.  Whenever there was one, the poller looks at the queue
 * that it names and at those that have sent lately.  It then sweeps all
 * queues, a few in each round.  Without a doorbell it looks at none. */

#include "frontend/vm/vm-private.h"
#include "verbs/qp.h"
#include "verbs/srq.h"

#define SWEEP_STEP 4            /* Queues in a round. */
#define N_LOOKS 256             /* At a QP, after its last send. */

/* Does 'ring' of 'object' have something for the device?  A broken one has, so
 * that the core finds out.  QEMU may unmap a ring for a moment, which must not
 * fail its QP. */
static bool
has_entries(const struct vm_object *object, const struct vm_ring *ring)
{
    const struct abi_indices *indices = vm_ring_indices(ring);

    if (PV_UNLIKELY(!indices && ring->n_entries)) {
        atomic_store(&object->dev->rings_absent, true);
    }
    return indices && vm_ring_count_at(ring, indices, true);
}

static void
look_at_srq(struct vm_srq *srq)
{
    if (atomic_load_explicit(&srq->core->rq.starved, memory_order_relaxed)
        && has_entries(&srq->up, &srq->ring)) {
        srq_posted(srq->core);
    }
}

static bool
look_at_qp(struct vm_qp *qp, struct lane_set *corked)
{
    uint32_t index = vm_ring_index(&qp->sq);

    if (PV_UNLIKELY(!qp->core)) {
        if (has_entries(&qp->up, &qp->sq)
            || (atomic_load(&qp->up.dev->gsi.flushing)
                && has_entries(&qp->up, &qp->rq))) {
            gsi_ring(qp->up.dev);
        }
        return false;
    }
    if (atomic_load_explicit(&qp->broken, memory_order_relaxed)) {
        return false;
    }

    /* Receives first: a send may grant the peer credit for them. */
    if (qp->srq) {
        look_at_srq(qp->srq);
    }
    if (rq_is_awaited(qp->core) && has_entries(&qp->up, &qp->rq)) {
        rq_posted(qp->core);
    }
    if (has_entries(&qp->up, &qp->sq)) {
        cork_doorbell(qp->core, corked);
    }
    return vm_ring_index(&qp->sq) != index;
}

static bool
look(struct vm_object *object, struct lane_set *corked)
{
    if (object->watch.key < POLLER_SRQ) {
        return look_at_qp((struct vm_qp *) object, corked);
    }
    look_at_srq((struct vm_srq *) object);
    return false;
}

/* Rings the doorbells that the rings of 'object', a watched QP or SRQ, imply.
 * The device's thread may call this too.  Returns true if the core took a
 * send. */
bool
poller_look(struct vm_object *object)
{
    struct lane_set corked = { .n = 0 };
    bool work = look(object, &corked);

    cork_release(&corked);
    return work;
}

/* The same in the poller, which remembers the QPs that send. */
static PV_FLATTEN bool
visit(struct vm_poller *poller, struct vm_object *object)
{
    if (!object || !look(object, &poller->corked)) {
        return false;
    }
    if (!object->watch.n_looks_left) {
        if (poller->n_recent == POLLER_N_RECENT) {
            return true;
        }
        poller->recent[poller->n_recent++] = object->watch.key;
    }
    object->watch.n_looks_left = N_LOOKS;
    return true;
}

/* Handles a doorbell that names the queue with 'key', which need not exist.
 * Returns true if the core took a send. */
bool
poller_answer(struct vm_poller *poller, uint32_t key)
{
    poller->sweep_due = true;
    return visit(poller, poller_find(poller, key));
}

/* Looks at the QPs that have sent lately, but for that with 'done_key'.
 * Returns true if the core took a send. */
bool
poller_visit_recent(struct vm_poller *poller, uint32_t done_key)
{
    bool work = false;

    for (uint32_t i = 0; i < poller->n_recent; i++) {
        if (poller->recent[i] == done_key) {
            continue;
        }
        struct vm_object *object = poller_find(poller, poller->recent[i]);
        if (object && object->watch.n_looks_left
            && --object->watch.n_looks_left) {
            work |= visit(poller, object);
        } else {
            poller->recent[i--] = poller->recent[--poller->n_recent];
        }
    }
    return work;
}

/* Does a step of the sweep that runs or is due.  The queue with 'done_key' has
 * been looked at since the last doorbell.  Returns true if the core took a
 * send. */
bool
poller_sweep(struct vm_poller *poller, uint32_t done_key)
{
    struct vm_object *object = poller_find(poller, poller->sweep_key);
    bool work = false;

    if (!object) {
        poller->sweep_due = false;
        object = atomic_load(&poller->queues);
    }
    for (int i = 0; object && i < SWEEP_STEP; i++) {
        if (object->watch.key != done_key) {
            work |= visit(poller, object);
        }
        object = atomic_load(&object->watch.next);
    }
    poller->sweep_key = object ? object->watch.key : 0;
    return work;
}

/* Looks at all queues, and at no doorbell.  Returns true if the core took a
 * send. */
bool
poller_sweep_all(struct vm_poller *poller)
{
    bool work = false;

    for (struct vm_object *object = atomic_load(&poller->queues); object;
         object = atomic_load(&object->watch.next)) {
        work |= visit(poller, object);
    }
    cork_release(&poller->corked);
    return work;
}
