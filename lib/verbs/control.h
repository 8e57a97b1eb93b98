/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_CONTROL_H
#define VERBS_CONTROL_H 1

/* Control operations: what may have to wait for the agent.
 * =========================================================
 *
 * A CQ and a region need a unit of quota, a QP needs a number.  They are
 * leased in blocks, so mostly there is one at hand; else the agent has to be
 * asked, which may be busy, or away.  No call of the asynchronous forms,
 *
 *     cq_create_async()  mr_reg_async()  qp_create_async()
 *
 * waits for that: the result comes by callback, at once if nothing is to be
 * waited for, else from the device's background thread.  The forms that do
 * wait, cq_create() and so on, are the same with control_wait().
 *
 *     prepare (caller) --> take quota or number --> finish --> done()
 *                            |           ^
 *                            v           | agent granted
 *                         waiting -------'
 *                            | refused, timed out, cancelled
 *                            '--> abandon --> done(error)
 *
 * While the agent is away operations wait: they succeed when it is back, or
 * end with EAGAIN when their time is over.
 *
 * qp_modify_async() takes nothing, but in native mode it waits for the agent
 * to give the QP a path.  When its time is over it succeeds, and the QP gets
 * the path later.
 *
 * Place: front ends give an operation's memory, cq.c, mr.c and qp.c fill it
 * and hand it to control_submit(); session-leases.c has what they take.
 *
 * Life cycle: the memory is the caller's, and the core's from the call until
 * done(), which is called once in any case.  An operation that waits uses
 * what its object will (a QP its PD and CQs), so those cannot be destroyed;
 * control_cancel_all(), which device_close() calls, too, makes them free.
 *
 * Thread-safety: any thread; done() runs without a lock and may call anything
 * but the forms that wait (they would wait for their own thread: EDEADLK). */

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"

struct device;
struct control_op;

struct control_op {
    /* The caller's. */

    /* The operation ended with 'error', 0 or a positive errno; 'object' is
     * the new cq, mr or qp, NULL with an error.  ECANCELED: by
     * control_cancel() or device_close(). */
    void (*done)(struct control_op *, int error, void *object);
    uint32_t timeout_ms;        /* Of the waiting; 0: 10 s. */

    /* The core's. */
    struct list node;           /* In device's 'waiting'. */
    struct device *device;
    void *object;               /* As far as it is made. */
    int (*finish)(struct control_op *);         /* With what was taken. */
    void (*abandon)(struct control_op *);       /* Frees 'object'. */
    int (*poll)(struct control_op *);   /* Instead of a lease, or NULL: the
                                         * result, or EAGAIN.  The mutex is
                                         * held. */
    uint64_t deadline_ns;
    uint32_t kind;              /* enum port_lease_kind. */
    uint32_t id;                /* QP: number wanted, 0: any; and got. */
    uint32_t n_ids;             /* QP: how many to lease from 'id' on; 0: the
                                 * block around it. */
    uint8_t asked;              /* QP: enum control_asked. */
    int error;                  /* The agent's; 0: none so far. */
};

/* How the agent was asked for a wanted QP number: even, not yet, or in vain;
 * odd, an answer is due. */
enum control_asked {
    CONTROL_ASK_BLOCK = 0,      /* For the block around it. */
    CONTROL_ASKED_BLOCK = 1,
    CONTROL_ASK_ONE = 2,        /* The block is not to be had: for the number
                                 * alone, or for 'n_ids'. */
    CONTROL_ASKED_ONE = 3,
};

bool control_cancel(struct device *, struct control_op *);
void control_cancel_all(struct device *);
void control_lease_ahead(struct device *, bool qpns);

/* For the core. */
void control_submit(struct device *, struct control_op *);
void control_submit_poll(struct device *, struct control_op *,
                         int (*poll)(struct control_op *));
int control_wait(struct device *,
                 void (*start)(struct control_op *, const void *aux),
                 const void *aux, void **objectp);
void control_collect(struct device *, struct list *ready);
void control_end(struct list *ready);
int control_timeout_ms(const struct device *, uint64_t now_ns);
void control_refused(struct device *, uint32_t kind, uint32_t id, int error);

#endif /* lib/verbs/control.h */
