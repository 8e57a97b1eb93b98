/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/cq.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/wrap.h"
#include "verbs/device-private.h"
#include "verbs/explain.h"
#include "verbs/lane.h"
#include "verbs/refusal.h"
#include "verbs/strict.h"
#include "wire/counters.h"

static uint32_t
round_up_pow2(uint32_t x)
{
    uint32_t p = 1;
    while (p < x) {
        p *= 2;
    }
    return p;
}

static struct cq_lanes *
lanes_alloc(uint32_t allocated)
{
    struct cq_lanes *lanes
        = calloc(1, sizeof *lanes + allocated * sizeof lanes->entries[0]);

    if (lanes) {
        lanes->allocated = allocated;
    }
    return lanes;
}

static void
free_cq(struct cq *cq)
{
    struct cq_lanes *lanes = atomic_load(&cq->lanes);

    while (lanes) {
        struct cq_lanes *next = lanes->retired;
        free(lanes);
        lanes = next;
    }
    free(cq->ring);
    free(cq->stamps);
    free(cq);
}

static int
prepare_cq(struct device *device, uint32_t depth, const struct cq_ops *ops,
           void *aux, struct cq **cqp)
{
    if (!device_usable(device)) {
        return EIO;
    }
    if (!depth || depth > device->attr.max_cqe) {
        return EINVAL;
    }
    uint32_t size = round_up_pow2(depth);
    /* In cache lines of its own: another CQ is another thread's. */
    struct cq *cq = aligned_alloc(64, (sizeof *cq + 63) / 64 * 64);
    struct cq_lanes *lanes = lanes_alloc(4);
    struct wc *ring = malloc((size_t) size * sizeof *ring);
    if (!cq || !lanes || !ring) {
        free(cq);
        free(lanes);
        free(ring);
        refusal_report_resource(device, "create a completion queue", ENOMEM);
        return ENOMEM;
    }
    *cq = (struct cq) { .device = device, .ops = ops, .aux = aux,
                        .ring = ring, .mask = size - 1, .depth = depth };
    cq->head = cq->tail = cq->solicited_head = wrap_first_count(WRAP_STEPS);
    cq_set_detour(cq, CQ_DETOUR_KEPT, ops->push != NULL);
    spin_init(&cq->lock);
    atomic_init(&cq->lanes, lanes);
    *cqp = cq;
    return 0;
}

static int
finish_cq(struct control_op *op)
{
    (void) op;                  /* Nobody has to know of it. */
    return 0;
}

static void
abandon_cq(struct control_op *op)
{
    free_cq(op->object);
}

/* Makes a completion queue of 'device' for 'depth' completions (1 or more, at
 * most the device's max_cqe).  'aux' is the front end's; 'ops' must outlive
 * the CQ.  The CQ, or an error as of cq_create(), goes to op->done(). */
void
cq_create_async(struct device *device, uint32_t depth,
                const struct cq_ops *ops, void *aux, struct control_op *op)
{
    struct cq *cq;
    int error = prepare_cq(device, depth, ops, aux, &cq);

    if (error) {
        op->done(op, error, NULL);
        return;
    }
    op->kind = PORT_LEASE_CQ;
    op->id = 0;
    op->object = cq;
    op->finish = finish_cq;
    op->abandon = abandon_cq;
    control_submit(device, op);
}

struct cq_args {
    struct device *device;
    uint32_t depth;
    const struct cq_ops *ops;
    void *aux;
};

static void
start_cq(struct control_op *op, const void *args_)
{
    const struct cq_args *args = args_;
    cq_create_async(args->device, args->depth, args->ops, args->aux, op);
}

/* The same, waiting.  Returns 0; EINVAL for a bad depth; ENOMEM, also at the
 * port's limit; EAGAIN when the agent does not answer; EIO; EDEADLK from the
 * device's own thread. */
int
cq_create(struct device *device, uint32_t depth, const struct cq_ops *ops,
          void *aux, struct cq **cqp)
{
    const struct cq_args args = { device, depth, ops, aux };
    void *object;
    int error = control_wait(device, start_cq, &args, &object);

    *cqp = object;
    return error;
}

/* Destroys 'cq'; nobody may be using it.  Takes NULL.  Returns 0, or EBUSY if
 * QPs still name it. */
int
cq_destroy(struct cq *cq)
{
    if (!cq) {
        return 0;
    }
    if (!device_usable(cq->device)) {
        return EIO;
    }
    if (cq_is_used(cq)) {
        return EBUSY;
    }
    device_put_quota(cq->device, PORT_LEASE_CQ);
    free_cq(cq);
    return 0;
}

/* Returns the set of lanes of 'cq' with room for one more, or NULL. */
static struct cq_lanes *
lanes_with_room(struct cq *cq)
{
    struct cq_lanes *old = atomic_load(&cq->lanes);
    uint32_t n = atomic_load_explicit(&old->n, memory_order_relaxed);

    if (n < old->allocated) {
        return old;
    }
    struct cq_lanes *new = lanes_alloc(old->allocated * 2);
    if (!new) {
        return NULL;
    }
    new->retired = old;
    for (uint32_t i = 0; i < n; i++) {
        atomic_init(&new->entries[i].lane,
                    atomic_load_explicit(&old->entries[i].lane,
                                         memory_order_relaxed));
        new->entries[i].n_users = old->entries[i].n_users;
    }
    atomic_init(&new->n, n);
    /* Release: pairs with the acquire in serve_lanes(). */
    atomic_store_explicit(&cq->lanes, new, memory_order_release);
    return new;
}

/* Returns the index of 'lane' in 'lanes', or UINT32_MAX. */
static uint32_t
lanes_find(const struct cq_lanes *lanes, const struct lane *lane)
{
    uint32_t n = atomic_load_explicit(&lanes->n, memory_order_relaxed);

    for (uint32_t i = 0; i < n; i++) {
        if (atomic_load_explicit(&lanes->entries[i].lane,
                                 memory_order_relaxed) == lane) {
            return i;
        }
    }
    return UINT32_MAX;
}

/* Notes the lane of 'cq' if it has only one, for cq_poll(). */
static void
find_sole(struct cq *cq)
{
    const struct cq_lanes *lanes = atomic_load(&cq->lanes);
    struct lane *lane = atomic_load(&lanes->n) == 1
                        ? atomic_load(&lanes->entries[0].lane) : NULL;

    atomic_store(&cq->sole, lane && lane->path == PORT_PATH_HCA ? lane : NULL);
    atomic_store(&cq->near, lane && lane->ring ? lane : NULL);
}

/* Lets pollers of 'cq' serve 'lane', until cq_remove_lane() was called as
 * often as this.  The device's mutex is held.  Returns 0 or ENOMEM. */
int
cq_add_lane(struct cq *cq, struct lane *lane)
{
    struct cq_lanes *lanes = atomic_load(&cq->lanes);
    uint32_t i = lanes_find(lanes, lane);

    if (i == UINT32_MAX) {
        lanes = lanes_with_room(cq);
        if (!lanes) {
            return ENOMEM;
        }
        i = atomic_load_explicit(&lanes->n, memory_order_relaxed);
        atomic_store_explicit(&lanes->entries[i].lane, lane,
                              memory_order_relaxed);
        /* Release: pairs with the acquire in serve_lanes(). */
        atomic_store_explicit(&lanes->n, i + 1, memory_order_release);
        find_sole(cq);
    }
    lanes->entries[i].n_users++;
    return 0;
}

/* Moves what is in the ring of 'cq', which is locked, to '*ringp' and
 * '*stampsp', and exchanges them.  Returns 0, or EINVAL if it is more than
 * 'depth'. */
static int
replace_ring(struct cq *cq, uint32_t depth, uint32_t mask,
             struct wc **ringp, uint64_t **stampsp)
{
    struct wc *old_ring = cq->ring;
    uint64_t *old_stamps = cq->stamps;
    uint32_t tail = atomic_load(&cq->tail);
    uint32_t head = atomic_load(&cq->head);

    if (head - tail > depth) {
        return EINVAL;
    }
    for (uint32_t i = tail; i != head; i++) {
        (*ringp)[i & mask] = old_ring[i & cq->mask];
        if (old_stamps) {
            (*stampsp)[i & mask] = old_stamps[i & cq->mask];
        }
    }
    cq->ring = *ringp;
    cq->stamps = *stampsp;
    cq->mask = mask;
    cq->depth = depth;
    *ringp = old_ring;
    *stampsp = old_stamps;
    return 0;
}

/* Takes one cq_add_lane() back.  The device's mutex is held. */
void
cq_remove_lane(struct cq *cq, struct lane *lane)
{
    struct cq_lanes *lanes = atomic_load(&cq->lanes);
    uint32_t i = lanes_find(lanes, lane);

    if (i == UINT32_MAX || --lanes->entries[i].n_users) {
        return;
    }
    struct cq_lane *entry = &lanes->entries[i];
    uint32_t last = atomic_load_explicit(&lanes->n, memory_order_relaxed) - 1;
    struct cq_lane *other = &lanes->entries[last];
    atomic_store_explicit(&entry->lane,
                          atomic_load_explicit(&other->lane,
                                               memory_order_relaxed),
                          memory_order_release);
    entry->n_users = other->n_users;
    other->n_users = 0;
    atomic_store_explicit(&lanes->n, last, memory_order_release);
    find_sole(cq);
}

/* Changes the depth of 'cq' to 'depth'.  Returns 0; EINVAL for a bad depth,
 * or one that the completions now in the queue exceed; ENOMEM. */
int
cq_resize(struct cq *cq, uint32_t depth)
{
    if (!device_usable(cq->device)) {
        return EIO;
    }
    if (!depth || depth > cq->device->attr.max_cqe) {
        return EINVAL;
    }
    uint32_t mask = round_up_pow2(depth) - 1;
    struct wc *ring = malloc(((size_t) mask + 1) * sizeof *ring);
    uint64_t *stamps = cq->keeps_times
                       ? malloc(((size_t) mask + 1) * sizeof *stamps) : NULL;
    int error = ring && (stamps || !cq->keeps_times) ? 0 : ENOMEM;

    spin_lock(&cq->lock);
    if (!error) {
        error = replace_ring(cq, depth, mask, &ring, &stamps);
    }
    spin_unlock(&cq->lock);
    free(ring);
    free(stamps);
    return error;
}

/* Drops completions of the QP with 'qpn' that nobody has polled: it is reset
 * or gone, and they would be taken for those of the next.  Devices' drivers do
 * so.  A front end that takes completions itself is to see to its own. */
void
cq_forget_qp(struct cq *cq, uint32_t qpn)
{
    spin_lock(&cq->lock);
    uint32_t tail = atomic_load(&cq->tail);
    uint32_t head = atomic_load(&cq->head);
    uint32_t first = head;      /* Of those that stay, behind each other. */

    for (uint32_t i = head; i != tail; i--) {
        const struct wc *wc = &cq->ring[(i - 1) & cq->mask];
        if (i == cq->solicited_head) {
            cq->solicited_head = first;
        }
        if (wc->qp_num != qpn) {
            first--;
            cq->ring[first & cq->mask] = *wc;
            if (cq->stamps) {
                cq->stamps[first & cq->mask] = cq->stamps[(i - 1) & cq->mask];
            }
        }
    }
    atomic_store(&cq->tail, first);
    cq_set_detour(cq, CQ_DETOUR_QUEUED, first != head);
    spin_unlock(&cq->lock);
}

/* Disarms 'cq', which is locked, for the event that the caller delivers. */
static void
disarm(struct cq *cq)
{
    atomic_store_explicit(&cq->armed, CQ_ARMED_NOT, memory_order_relaxed);
    cq_set_detour(cq, CQ_DETOUR_ARMED, false);
    cq->event_head = atomic_load_explicit(&cq->head, memory_order_relaxed);
    cq->event_tail = atomic_load_explicit(&cq->tail, memory_order_relaxed);
}

/* Is a completion, 'solicited' or not, what 'cq' is armed for?  Disarms it if
 * so. */
static bool
take_armed(struct cq *cq, bool solicited)
{
    uint8_t armed = atomic_load_explicit(&cq->armed, memory_order_relaxed);

    if (PV_LIKELY(armed == CQ_ARMED_NOT)
        || (armed == CQ_ARMED_SOLICITED && !solicited)) {
        return false;
    }
    disarm(cq);
    return true;
}

/* Appends 'wc' to the ring of 'cq', or gives it to the front end.
 * 'solicited': this is one that a CQ armed for solicited ones waits for.
 *
 * A full CQ overflows: IBTA 11.6.3.1 makes that a CQ error.  Completions are
 * lost then, the front end is told, once, and the background thread moves the
 * QPs that use the CQ to the error state; unless who made it wants overruns
 * ignored. */
void
cq_push(struct cq *cq, struct cq_poller *poller, const struct wc *wc,
        bool solicited)
{
    bool ok = true;

    spin_lock(&cq->lock);
    uint32_t head = atomic_load_explicit(&cq->head, memory_order_relaxed);
    uint32_t tail = atomic_load_explicit(&cq->tail, memory_order_relaxed);
    if (cq->ops->push) {
        ok = cq->ops->push(cq, wc, solicited);
    } else if (PV_LIKELY(head - tail < cq->depth)) {
        cq->ring[head & cq->mask] = *wc;
        if (PV_UNLIKELY(cq->keeps_times)) {
            cq->stamps[head & cq->mask] = clock_now_ns();
        }
        /* Release: pairs with the acquire in cq_is_empty(). */
        atomic_store_explicit(&cq->head, head + 1, memory_order_release);
        cq_set_detour(cq, CQ_DETOUR_QUEUED, true);
        if (solicited) {
            cq->solicited_head = head + 1;
        }
    } else {
        ok = false;
    }
    bool fire = take_armed(cq, solicited);
    spin_unlock(&cq->lock);

    if (PV_UNLIKELY(!ok) && !cq->ignore_overrun
        && !atomic_exchange(&cq->overflowed, true)) {
        explain(cq->device, "a CQ of %"PRIu32" entries has overflowed, and "
                "its QPs fail; poll it sooner, or make it larger", cq->depth);
        cq_fail(cq);
    }
    if (PV_UNLIKELY(fire)) {
        cq->ops->event(cq);
        if (poller && !poller->cq) {
            poller->got += poller->got < poller->n;
        }
    }
}

/* Makes 'cq', new and not in use, keep the time at which each completion is
 * generated, for cq_poll_stamped().  Returns 0 or ENOMEM. */
int
cq_stamp(struct cq *cq)
{
    cq->stamps = calloc((size_t) cq->mask + 1, sizeof *cq->stamps);
    cq->keeps_times = cq->stamps != NULL;
    cq_set_detour(cq, CQ_DETOUR_KEPT, cq->keeps_times);
    return cq->stamps ? 0 : ENOMEM;
}

/* A CQ of 'lane' was armed.  Hands the lane over, unless the caller is
 * expected to wait on it.  Returns as lane_hand_over(). */
static bool
hand_over(struct lane *lane)
{
    struct lane_sleep *sleep = &lane->sleep;
    uint32_t n = atomic_load_explicit(&sleep->n_armings, memory_order_relaxed);

    if (PV_UNLIKELY(n)          /* A lost count does no harm. */
        && atomic_load_explicit(&sleep->sleeper, memory_order_relaxed)
           == spread_self()) {
        atomic_store_explicit(&sleep->n_armings, n - 1, memory_order_relaxed);
        return false;
    }
    return lane_hand_over(lane, HAND_OVER_ARMED);
}

/* Reports that 'cq' is in error.  The progress thread then fails its QPs. */
void
cq_fail(struct cq *cq)
{
    atomic_store(&cq->overflowed, true);
    device_event(cq->device, EVENT_CQ_ERR, cq);
    atomic_store(&cq->device->cq_failed, true);
    device_kick(cq->device);
}

/* Returns whether arming 'cq', which is locked, gives an event at once.
 *
 * A ring that is unchanged since the last event gives none.  Applications arm
 * between an event and the poll that answers it, and would otherwise get a
 * second event for each completion, or spin until another thread polls. */
static bool
event_is_due(struct cq *cq, bool solicited_only)
{
    if (cq->ops->pending) {
        return cq->ops->pending(cq, solicited_only);
    }
    uint32_t head = atomic_load_explicit(&cq->head, memory_order_relaxed);
    uint32_t tail = atomic_load_explicit(&cq->tail, memory_order_relaxed);
    uint32_t n_ignored = solicited_only ? head - cq->solicited_head : 0;

    return head - tail > n_ignored
           && (head != cq->event_head || tail != cq->event_tail)
           && !strict_has(STRICT_ARMING);
}

/* Asks for one call of the CQ's event operation at the next completion, or
 * only at the next solicited or failed one.  Completions that the CQ holds
 * count too, see event_is_due(): UCX sleeps after arming without polling
 * again.  Returns 0. */
int
cq_arm(struct cq *cq, bool solicited_only)
{
    /* The empty poll before a sleep is no reason to yield. */
    atomic_store_explicit(&cq->n_idle, 0, memory_order_relaxed);
    atomic_store_explicit(&cq->was_armed, true, memory_order_relaxed);

    spin_lock(&cq->lock);
    bool fire = event_is_due(cq, solicited_only);
    if (fire) {
        disarm(cq);
    } else if (atomic_load_explicit(&cq->armed, memory_order_relaxed)
               != CQ_ARMED_ALL) {
        /* Being armed for all is more than being armed for solicited ones. */
        atomic_store_explicit(&cq->armed,
                              solicited_only ? CQ_ARMED_SOLICITED
                                             : CQ_ARMED_ALL,
                              memory_order_relaxed);
        cq_set_detour(cq, CQ_DETOUR_ARMED, true);
    }
    spin_unlock(&cq->lock);
    if (fire) {
        cq->ops->event(cq);
    } else {
        cq_hand_over(cq);
    }
    return 0;
}

/* The lanes of 'cq' that pollers had are the background thread's from now
 * on. */
void
cq_hand_over(struct cq *cq)
{
    const struct cq_lanes *lanes = atomic_load(&cq->lanes);
    uint32_t n_lanes = atomic_load(&lanes->n);
    bool must_wake = false;

    for (uint32_t i = 0; i < n_lanes; i++) {
        must_wake |= hand_over(atomic_load(&lanes->entries[i].lane));
    }
    if (must_wake) {
        device_kick(cq->device);
    }
}
