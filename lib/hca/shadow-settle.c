/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What of a QP's requests was executed when it left a device, and what is to
 * be repeated.
 *
 * On a device the QP's own PSNs stand still at both ends.  So what was not
 * executed is sent with those that the peer expects.  What was executed and
 * not completed here is a READ without its response, or stands behind one:
 * it gets PSNs before those, so that the software responder, for which these
 * are repetitions, answers as it answers any others: READs with the data, and
 * the rest with an acknowledgement.  Only the result of an atomic operation
 * cannot be had again: the QP fails.
 *
 * A device that does not answer cannot say how far its responder came, and
 * Intel's never do.  Then only what completed here is known to be executed.
 * Of the rest READs are repeated; a QP with anything else in doubt fails
 * instead of guessing. */

#include "hca/shadow-private.h"

#include "rc/requester.h"
#include "verbs/qp-private.h"

/* Counts how many of the requests of 's' that did not complete the peer has
 * executed.  Returns false if what it says cannot be. */
static bool
count_executed(const struct shadow_qp *s, uint32_t *np)
{
    const struct requester *r = &s->qp->rqst;
    uint32_t i = r->tail;

    *np = 0;
    if (i == r->sent) {
        return true;
    }
    /* Some PSNs may be those of probes (shadow-key.c), also just before. */
    uint32_t first = sq_entry(s->qp, i)->psn_first;
    uint32_t done = (s->peer_psn - first) & CHAN_PSN_MASK;
    if (done && ((first - s->peer_psn) & CHAN_PSN_MASK) <= s->n_probes) {
        return true;
    }
    uint32_t all = (s->qp->express.next_psn - first) & CHAN_PSN_MASK;
    while (i != r->sent
           && ((sq_entry(s->qp, i)->psn_last - first) & CHAN_PSN_MASK)
              < done) {
        i++;
    }
    *np = i - r->tail;
    return done <= all;
}

/* Does all that 's' has posted do no harm when it is executed twice? */
static bool
may_repeat(const struct shadow_qp *s)
{
    const struct requester *r = &s->qp->rqst;

    for (uint32_t i = r->tail; i != r->sent; i++) {
        if (sq_entry(s->qp, i)->opcode != WR_RDMA_READ) {
            return false;
        }
    }
    return true;
}

/* Is a request of 's', whose lane is held, under way that may cost the QP if
 * it leaves now?  Nobody but the device has an atomic operation's result; and
 * where ours does not say how far it came the peer's will not, either. */
bool
shadow_needs_device(const struct shadow_qp *s)
{
    bool hides_psn = hca_get_attr(s->sl->link->hca)->hides_psn;
    const struct requester *r = &s->qp->rqst;

    for (uint32_t i = r->tail; i != r->sent; i++) {
        const struct swqe *wqe = sq_entry(s->qp, i);
        if (wqe->opcode != WR_RDMA_READ && (hides_psn || wqe_is_rd(wqe))) {
            return true;
        }
    }
    return false;
}

/* Completes what the peer of 's' has executed, and makes the rest the next to
 * be sent.  The lane is held.  Returns false if that cannot be. */
bool
shadow_settle(struct shadow_qp *s)
{
    struct qp *qp = s->qp;
    struct requester *r = &qp->rqst;
    uint32_t n_executed = 0, n_rd = 0, n_psns = 0;

    if (qp->type == QP_UC) {
        n_executed = r->sent - r->tail;         /* Or lost. */
    } else if (s->peer_error ? !may_repeat(s)
                             : !count_executed(s, &n_executed)) {
        return false;
    }
    while (n_executed && (qp->type == QP_UC
                          || !wqe_is_rd(sq_entry(qp, r->tail)))) {
        requester_complete(qp, WC_SUCCESS, 0, NULL);
        n_executed--;
    }
    for (uint32_t i = 0; i < n_executed; i++) {
        const struct swqe *wqe = sq_entry(qp, r->tail + i);
        if (wqe_is_rd(wqe) && wqe->opcode != WR_RDMA_READ) {
            return false;       /* Its result is lost. */
        }
        n_rd += wqe_is_rd(wqe);
        n_psns += wqe_n_psns(wqe);
    }
    if (r->sent != r->tail) {
        qp_count32(&qp->row->retries, 1);
    }
    uint32_t psn = (r->psn_high - n_psns) & CHAN_PSN_MASK;
    r->sent = r->tail;
    r->sent_ofs = 0;
    r->fail_status = 0;         /* It will again. */
    r->psn = psn;
    r->acked = (psn - 1) & CHAN_PSN_MASK;
    r->n_rd = n_rd;
    r->rd_asked_again = false;
    r->retry_left = qp->attr.retry_cnt;
    r->rnr_left = qp->attr.rnr_retry;
    if (r->draining && r->tail == r->held_from) {
        requester_drained(qp);
    }
    return true;
}
