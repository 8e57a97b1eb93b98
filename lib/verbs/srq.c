/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/srq.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/wrap.h"
#include "verbs/device-private.h"
#include "verbs/mr.h"
#include "verbs/pull.h"
#include "verbs/qp-private.h"
#include "verbs/refusal.h"

/* Makes a shared receive queue in 'pd' for 'max_wr' receives of up to
 * 'max_sge' pieces.  Returns 0; EINVAL beyond the device's limits; ENOMEM;
 * EIO. */
int
srq_create(struct pd *pd, uint32_t max_wr, uint32_t max_sge, void *aux,
           struct srq **srqp)
{
    const struct device_attr *attr = &pd->device->attr;

    *srqp = NULL;
    if (!device_usable(pd->device)) {
        return EIO;
    }
    if (!max_wr || max_wr > attr->max_qp_wr || max_sge > attr->max_sge) {
        return EINVAL;
    }
    struct srq *srq = calloc(1, sizeof *srq);
    if (!srq) {
        return ENOMEM;
    }
    int error = wq_init(&srq->rq.wq, sizeof(struct rwqe), max_wr, max_sge,
                        sizeof(struct sge));    /* See pull.c. */
    if (error) {
        refusal_report_resource(pd->device, "create a shared receive queue",
                                error);
        free(srq);
        return error;
    }
    srq->rq.wq.max_inline = 0;
    srq->device = pd->device;
    srq->pd = pd;
    srq->rq.head = srq->rq.tail = wrap_first_count(WRAP_STEPS);
    srq->aux = aux;
    spin_init(&srq->rq.lock);
    spin_init(&srq->consumer_lock);
    list_init(&srq->returned);
    atomic_fetch_add(&pd->n_users, 1);
    *srqp = srq;
    return 0;
}

/* Lets 'srq', which no QP uses yet, pull its receives from 'source'. */
void
srq_set_source(struct srq *srq, const struct srq_source *source)
{
    srq->source = source;
}

/* Destroys 'srq'; takes NULL.  Returns 0, EBUSY if QPs use it, or EIO. */
int
srq_destroy(struct srq *srq)
{
    if (!srq) {
        return 0;
    }
    if (!device_usable(srq->device)) {
        return EIO;
    }
    if (atomic_load(&srq->n_users)) {
        return EBUSY;
    }
    spin_lock(&srq->rq.lock);
    srq->rq.wq.max_wr = 0;      /* Who posts just now is through after this. */
    spin_unlock(&srq->rq.lock);
    ENGINES_CALL(srq->device, objects.srq_destroy, srq);
    atomic_fetch_sub(&srq->pd->n_users, 1);
    while (!list_is_empty(&srq->returned)) {
        struct srq_loan *loan = LIST_ELEMENT(srq->returned.next,
                                             struct srq_loan, node);
        list_remove(&loan->node);
        free(loan);
    }
    free(srq->rq.wq.entries);
    device_free_late(srq->device, srq, srq->aux);
    return 0;
}

/* Lets 'srq' hold up to 'max_wr' receives.  Returns 0; EINVAL for a bad
 * number, fewer than it is armed for, or fewer than it holds now; ENOMEM;
 * EIO. */
int
srq_resize(struct srq *srq, uint32_t max_wr)
{
    struct rq *rq = &srq->rq;
    struct wq new;
    int error = EINVAL;

    if (!device_usable(srq->device)) {
        return EIO;
    }
    if (!max_wr || max_wr > srq->device->attr.max_qp_wr) {
        return EINVAL;
    }
    if (wq_init(&new, sizeof(struct rwqe), max_wr, rq->wq.max_sge,
                sizeof(struct sge))) {      /* As srq_create(). */
        return ENOMEM;
    }
    spin_lock(&srq->consumer_lock);
    spin_lock(&rq->lock);
    uint32_t tail = atomic_load(&rq->tail);
    uint32_t head = atomic_load(&rq->head);
    if (head - tail + atomic_load(&rq->n_lent) <= max_wr
        && srq->limit <= max_wr) {
        for (uint32_t i = tail; i != head; i++) {
            memcpy(new.entries + (size_t) (i & new.mask) * new.stride,
                   rq_entry(rq, i), new.stride);
        }
        uint8_t *old = rq->wq.entries;      /* The stride is the same. */
        rq->wq.entries = new.entries;
        rq->wq.mask = new.mask;
        rq->wq.max_wr = new.max_wr;
        new.entries = old;
        error = 0;
    }
    spin_unlock(&rq->lock);
    spin_unlock(&srq->consumer_lock);
    free(new.entries);
    return error;
}

/* Returns how many receives 'srq' may hold. */
uint32_t
srq_max_wr(struct srq *srq)
{
    spin_lock(&srq->rq.lock);
    uint32_t max_wr = srq->rq.wq.max_wr;
    spin_unlock(&srq->rq.lock);
    return max_wr;
}

static void
report_limit(struct srq *srq)
{
    srq->limit = 0;
    device_event(srq->device, EVENT_SRQ_LIMIT_REACHED, srq);
}

/* Reports the limit event if 'srq', whose consumer's lock is held, has fewer
 * receives than it is armed for. */
void
srq_check_limit(struct srq *srq)
{
    uint32_t n = atomic_load_explicit(&srq->rq.head, memory_order_relaxed)
                 - atomic_load_explicit(&srq->rq.tail, memory_order_relaxed)
                 + atomic_load_explicit(&srq->rq.n_lent,
                                        memory_order_relaxed);
    if (srq->limit && srq->source) {
        n += srq->source->count(srq);
    }

    if (PV_UNLIKELY(n < srq->limit)) {
        report_limit(srq);
    }
}

/* The source of 'srq', which calls this from pull(), will never give a receive
 * again: tells the front end, as hardware that cannot read a queue does.  QPs
 * that need a receive wait for one. */
void
srq_failed(struct srq *srq)
{
    device_event(srq->device, EVENT_SRQ_ERR, srq);
}

/* Asks for one limit event as soon as 'srq' has fewer than 'limit' receives;
 * 0 takes that back.  Returns 0, or EINVAL if it never has so many. */
int
srq_arm_limit(struct srq *srq, uint32_t limit)
{
    if (!device_usable(srq->device)) {
        return EIO;
    }
    spin_lock(&srq->consumer_lock);
    bool ok = limit <= srq->rq.wq.max_wr;
    if (ok) {
        srq->limit = limit;
        srq_check_limit(srq);
    }
    spin_unlock(&srq->consumer_lock);
    return ok ? 0 : EINVAL;
}

/* Returns what 'srq' is armed for, 0 if it is not. */
uint32_t
srq_limit(struct srq *srq)
{
    spin_lock(&srq->consumer_lock);
    uint32_t limit = srq->limit;
    spin_unlock(&srq->consumer_lock);
    return limit;
}

/* Receives were posted to 'srq': a datagram may be waiting for one.  Who
 * sends requests comes again when its RNR timer has run. */
void
srq_posted(struct srq *srq)
{
    if (PV_UNLIKELY(atomic_load_explicit(&srq->rq.starved,
                                         memory_order_relaxed)
                    && atomic_exchange(&srq->rq.starved, false))) {
        ENGINES_CALL(srq->device, objects.srq_posted, srq);
    }
}

/* Copies receive 'src' to '*wqe'. */
void
srq_copy_recv(struct rwqe *wqe, const struct rwqe *src)
{
    memcpy(wqe, src, sizeof *src + sizeof src->sge[0]);     /* All have one. */
    if (PV_UNLIKELY(src->n_sge > 1)) {
        memcpy(wqe->sge, src->sge, src->n_sge * sizeof src->sge[0]);
    }
}

/* Takes the first receive that came back.  The consumer's lock is held. */
static PV_NOINLINE void
take_returned(struct srq *srq, struct rwqe *wqe)
{
    struct srq_loan *loan = LIST_ELEMENT(srq->returned.next, struct srq_loan,
                                         node);
    srq_copy_recv(wqe, &loan->wqe);
    list_remove(&loan->node);
    free(loan);
    atomic_fetch_sub(&srq->rq.n_lent, 1);
}

/* As srq_take(), with the consumer's lock held. */
PV_INLINE bool
srq_take_locked(struct srq *srq, struct rwqe *wqe)
{
    struct rwqe *oldest = NULL;

    if (PV_UNLIKELY(!list_is_empty(&srq->returned))) {
        take_returned(srq, wqe);
    } else if (rq_peek(&srq->rq, &oldest)
               || (srq->source && pull_shared_recv(srq))) {
        srq_copy_recv(wqe, oldest);
        rq_pop(&srq->rq);
    } else {
        return false;
    }
    return true;
}

/* Moves the oldest receive to '*wqe', which has room for the queue's
 * max_sge.  Returns false if there is none. */
bool
srq_take(struct srq *srq, struct rwqe *wqe)
{
    spin_lock(&srq->consumer_lock);
    bool ok = srq_take_locked(srq, wqe);
    if (PV_UNLIKELY(srq->limit) && ok) {
        srq_check_limit(srq);
    } else if (PV_UNLIKELY(srq->limit) && srq->n_away) {
        report_limit(srq);      /* A device has the others. */
    }
    spin_unlock(&srq->consumer_lock);
    return ok;
}

/* Returns memory for a receive of 'srq', or NULL. */
struct srq_loan *
srq_loan_alloc(const struct srq *srq)
{
    struct srq_loan *loan = malloc(sizeof *loan
                                   + (srq->rq.wq.max_sge + 1)
                                     * sizeof loan->wqe.sge[0]);
    if (loan) {
        list_init(&loan->node);
    }
    return loan;
}

/* Puts 'loan', which was not used and becomes ours, back in front. */
void
srq_give_back(struct srq *srq, struct srq_loan *loan)
{
    list_push_back(srq->returned.next, &loan->node);
}
