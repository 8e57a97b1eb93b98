/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_SRQ_H
#define VERBS_SRQ_H 1

/* Shared receive queues.
 * ======================
 *
 * Receives that several QPs consume, on any of the device's lanes.  A QP that
 * needs one takes it out, with a copy, so that others need not wait until its
 * message is complete:
 *
 *     front end --> rq.lock: rq_next(), rq_commit() --> rq
 *         or, with a source, pulled, one when it is needed
 *     responder (its lane held) <-- consumer_lock: srq_take() <-- rq
 *
 * A receive taken by a QP that then fails completes with a flush error; those
 * in the queue stay.  QPs that found the queue empty come again when their
 * RNR timer has run.
 *
 * Life cycle: srq_create() .. srq_destroy(), without QPs.
 *
 * Thread-safety: everything may be called at any time from any thread;
 * srq_take() with a lane held.
 *
 * Source: IBTA 10.2.9. */

#include "base/spinlock.h"
#include "verbs/qp.h"

struct pd;
struct shadow_srq;

/* Where a device-like front end's receives come from, see pull.h.  Called
 * with a lane held: must not block nor call back. */
struct srq_source {
    /* As qp_source's.  If there can be no more it calls srq_failed(). */
    bool (*pull)(struct srq *, struct rwqe *wqe);

    /* Tells how many there are, for the limit event. */
    uint32_t (*count)(struct srq *);
};

/* A receive that is lent to a device, see shadow-srq.c. */
struct srq_loan {
    struct list node;           /* In srq's 'returned', or the shadow's. */
    struct rwqe wqe;            /* With room for the queue's max_sge. */
};

struct srq {
    /* Immutable after creation. */
    struct device *device;
    struct pd *pd;              /* That the receives' keys belong to. */
    void *aux;                  /* The front end's. */
    const struct srq_source *source;    /* NULL: it is posted to. */

    _Atomic uint32_t n_users;   /* QPs. */
    _Atomic uint32_t n_here;    /* QPs that are bound to a software path. */
    struct shadow_srq *shadows; /* On devices; the device's mutex's. */
    struct rq rq;               /* Its consuming end is guarded by... */
    struct spinlock consumer_lock;
    uint32_t limit;             /* ...as this: fewer receives cause the limit
                                 * event, once; 0: not armed... */
    struct list returned;       /* ...and this: struct srq_loan; come before
                                 * what is in 'rq', and count as lent... */
    uint32_t n_shadows;         /* ...and these: the 'shadows'... */
    uint32_t n_away;            /* ...and what they have together. */
};

int srq_create(struct pd *, uint32_t max_wr, uint32_t max_sge, void *aux,
               struct srq **);
void srq_set_source(struct srq *, const struct srq_source *);
int srq_destroy(struct srq *);
int srq_resize(struct srq *, uint32_t max_wr);
uint32_t srq_max_wr(struct srq *);
int srq_arm_limit(struct srq *, uint32_t limit);
uint32_t srq_limit(struct srq *);
void srq_posted(struct srq *);
void srq_failed(struct srq *);
bool srq_take(struct srq *, struct rwqe *);

bool srq_take_locked(struct srq *srq, struct rwqe *)
    PV_REQUIRES(srq->consumer_lock);
void srq_check_limit(struct srq *srq) PV_REQUIRES(srq->consumer_lock);
void srq_give_back(struct srq *srq, struct srq_loan *)
    PV_REQUIRES(srq->consumer_lock);

struct srq_loan *srq_loan_alloc(const struct srq *);
void srq_copy_recv(struct rwqe *, const struct rwqe *src);

#endif /* lib/verbs/srq.h */
