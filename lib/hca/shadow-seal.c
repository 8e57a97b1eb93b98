/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* How a QP's shadow ends on its device: what is under way is flushed, and what
 * was executed counts. */

#include "hca/shadow-private.h"

#include "base/clock.h"
#include "rc/requester.h"
#include "verbs/qp-private.h"

/* How long a device may take to flush a QP. */
#define SEAL_NS (200 * CLOCK_NS_PER_MS)

/* The same, to say that there is nothing left of an SRQ's; some never do. */
#define SEAL_SHARED_NS (10 * CLOCK_NS_PER_MS)
#define MAX_UNSAID 3

/* Takes what 's', which is in ERR, completes of its SRQ's receives: the one of
 * a message that had begun. */
static void
drain_shared(struct shadow_qp *s, struct cq_poller *poller)
{
    uint64_t deadline = clock_now_ns() + SEAL_SHARED_NS;
    struct shadow_link *link = s->sl->link;
    bool waits = s->rtr && atomic_load(&link->n_unsaid) < MAX_UNSAID;

    while (waits && !shadow_is_flushed(s) && !s->qp->resp.has_rwqe) {
        shadow_poll_all(s->sl, poller);
        if (clock_now_ns() >= deadline) {
            atomic_fetch_add(&link->n_unsaid, 1);
            waits = false;
        }
    }
    if (s->flushed) {
        atomic_store(&link->n_unsaid, 0);
    }
    shadow_poll_dry(s->sl, poller);
}

/* Ends what is under way on 's', and takes what it completed.  The lane is
 * held. */
static void
drain(struct shadow_qp *s, struct cq_poller *poller)
{
    s->sealed = true;
    express_chill(&s->qp->express);
    list_remove(&s->failing_node);
    list_remove(&s->blocked_node);
    list_remove(&s->awaiting_node);
    /* A device that is gone flushes nothing, but what it completed before is
     * there: its peers know that it was executed. */
    bool flushes = !hca_qp_to_err(s->hca);
    uint64_t deadline = clock_now_ns() + SEAL_NS;
    shadow_poll_dry(s->sl, poller);
    while (flushes && (s->n_lent || shadow_n_out(s))
           && clock_now_ns() < deadline) {
        shadow_poll_all(s->sl, poller);
    }
    s->stuck = flushes && (s->n_lent || shadow_n_out(s));
    if (s->srq && flushes) {
        drain_shared(s, poller);
    }
    if (s->srq && !s->sl->native) {     /* There it will be used again. */
        shadow_srq_sealed(s->srq, s->stuck);
    }
    shadow_leave_slot(s);
    shadow_take_back(s);
}

/* As offload_ops has it. */
void
shadow_seal(struct qp *qp, struct cq_poller *poller)
{
    struct shadow_qp *s = shadow_of(qp);

    if (!s->sealed) {
        drain(s, poller);
    }
}

/* 's' failed on the device: so does its QP. */
void
shadow_fail(struct shadow_qp *s, struct cq_poller *poller)
{
    struct qp *qp = s->qp;
    struct requester *r = &qp->rqst;
    bool local = false;

    if (s->refused) {
        s->refused = false;
        list_remove(&s->failing_node);
        if (r->fail_status && r->tail == r->sent) {
            requester_fail(qp, r->fail_status, s->fail_vendor, poller);
        }
        return;
    }
    if (!s->sealed) {
        drain(s, poller);
        if (!shadow_failed_itself(s)) {
            shadow_lose(s);
            return;
        }
    }
    if (s->failed && s->fail_index - r->tail < r->sent - r->tail) {
        while (r->tail != s->fail_index) {
            requester_complete(qp, WC_SUCCESS, 0, poller);
        }
        requester_complete(qp, s->fail_status, s->fail_vendor, poller);
        local = true;
    }
    if (!local && !s->blamed && !shadow_explain(s)) {
        /* A request of the peer was refused: the device may yet say why. */
        s->blamed = s->unexplained = true;
        atomic_store(&s->sl->device->hca->event_due, true);
        device_kick(s->sl->device);
    }
    qp_set_error(qp, poller);
}

/* Fails what the device failed. */
void
shadow_fail_all(struct shadow_lane *sl, struct cq_poller *poller)
{
    while (!list_is_empty(&sl->failing)) {
        shadow_fail(LIST_ELEMENT(sl->failing.next, struct shadow_qp,
                                 failing_node), poller);
    }
}

/* As offload_ops has it: the shadow ends, and shadow_reap() destroys it. */
void
shadow_leave(struct qp *qp)
{
    struct shadow_qp *s = shadow_of(qp);

    if (!s->sealed) {
        s->silent = true;
        drain(s, NULL);
    }
    list_remove(&s->failing_node);
    list_remove(&s->blocked_node);
    list_remove(&s->awaiting_node);
    shadow_leave_end(s);
    qp->shadow = NULL;
    if (s == qp->native) {
        return;
    }
    spin_lock(&qp->device->hca->lock);
    list_push_back(&qp->device->hca->dead_shadows, &s->reap_node);
    spin_unlock(&qp->device->hca->lock);
}
