/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a requester waits for, and how often it tries: receivers without
 * buffers, targets that are not there, lost messages. */

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "rc/requester.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/explain.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "wire/counters.h"

/* Between two attempts at a QP that the peer lacks: at first, and, without a
 * time-out, at most. */
#define NO_QP_RETRY_NS (1 * CLOCK_NS_PER_MS)
#define NO_TIMEOUT_RETRY_NS (100 * CLOCK_NS_PER_MS)

/* So many answers of the agent may be older than a request. */
#define N_EARLY_ANSWERS 2

/* How long at most the end of a peer is kept from what is outstanding. */
#define MOURN_NS (100 * CLOCK_NS_PER_MS)

/* Returns the time that an RNR NAK's timer code stands for, in nanoseconds
 * (IBTA table 45). */
static uint64_t
rnr_timer_ns(unsigned int code)
{
    static const uint32_t us[32] = {
        655360, 10, 20, 30, 40, 60, 80, 120, 160, 240, 320, 480, 640, 960,
        1280, 1920, 2560, 3840, 5120, 7680, 10240, 15360, 20480, 30720,
        40960, 61440, 81920, 122880, 163840, 245760, 327680, 491520,
    };
    return us[code & 31] * CLOCK_NS_PER_US;
}

/* Makes 'qp''s requester wait until 'resume_ns', or go on. */
void
requester_set_wait(struct qp *qp, enum requester_wait wait,
                   uint64_t resume_ns)
{
    struct lane *lane = qp_lane(qp);

    lane->n_waiting += (wait != REQUESTER_GO)
                       - (qp->sq.wait != REQUESTER_GO);
    qp->sq.wait = wait;
    qp_rc(qp)->resume_ns = resume_ns;
    if (wait != REQUESTER_GO) {
        device_kick(qp->device);        /* There is a timer now. */
    }
}

/* The receiver has no buffer: waits as long as the NAK's 'code' says. */
void
requester_handle_rnr(struct qp *qp, unsigned int code,
                     struct cq_poller *poller)
{
    if (qp_rc(qp)->rnr_left != 7 && !qp_rc(qp)->rnr_left--) {
        qp_rc(qp)->rnr_left = 0;
        sq_fail(qp, WC_RNR_RETRY_EXC_ERR, 0, poller);
        return;
    }
    if (qp_rc(qp)->rnr_left == 7 && !qp_rc(qp)->logged_rnr) {
        qp_rc(qp)->logged_rnr = true;
        device_log(qp->device, "QP %#"PRIx32": the peer has posted no receive "
                   "yet; with rnr_retry 7 the request waits without a limit",
                   qp->qpn);
    }
    requester_rewind(qp);
    requester_set_wait(qp, REQUESTER_RNR, clock_now_ns() + rnr_timer_ns(code));
}

/* Goes on after a wait. */
void
requester_resume(struct qp *qp, struct cq_poller *poller)
{
    requester_set_wait(qp, REQUESTER_GO, 0);
    requester_run(qp, poller);
}

static uint64_t
min_ns(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* The peer does not take the requests, for 'cause'.  Unlike slowness this runs
 * the retry budget: as long as on a wire, but since the cause may be gone in a
 * moment, with more attempts, at growing intervals. */
static void
retry_later(struct qp *qp, const char *cause, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    struct rc_qp *rc = qp_rc(qp);
    uint64_t timeout_ns = sq_ack_timeout_ns(qp);
    uint64_t now_ns = clock_now_ns();

    if (!sq_is_outstanding(r) || qp->sq.wait == REQUESTER_NO_QP
        || qp->type != QP_RC) {
        return;
    }
    if (!rc->missed_ns || rc->missed_acked != r->acked) {
        rc->missed_ns = now_ns;
        rc->missed_acked = r->acked;
    }
    uint64_t waited_ns = now_ns - rc->missed_ns;
    uint64_t wait_ns = waited_ns > NO_QP_RETRY_NS ? waited_ns
                                                  : NO_QP_RETRY_NS;
    if (timeout_ns == UINT64_MAX) {
        wait_ns = min_ns(wait_ns, NO_TIMEOUT_RETRY_NS);
    } else {
        uint64_t budget_ns = timeout_ns * (qp->attr.retry_cnt + 1u);
        if (waited_ns >= budget_ns) {
            sq_fail_because(qp, WC_RETRY_EXC_ERR, 0, FAILURE_PEER_UNFIT, cause,
                            poller);
            return;
        }
        wait_ns = min_ns(wait_ns, min_ns(timeout_ns, budget_ns - waited_ns));
    }
    requester_rewind(qp);
    requester_set_wait(qp, REQUESTER_NO_QP, now_ns + wait_ns);
}

/* The peer says that it has no such QP (any more, or yet). */
void
requester_no_qp(struct qp *qp, struct cq_poller *poller)
{
    retry_later(qp, "the peer's QP is destroyed, or in RESET or ERR", poller);
}

/* The lane of 'qp' is dead, and so is the peer.  On a wire nobody would know:
 * the retry budget would run.  Programs rely on it: of two that end when they
 * have seen enough, the second must not see its surplus requests fail because
 * the first has ended already.  So the budget runs here, too, but not for
 * long. */
void
requester_mourn(struct qp *qp, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    uint64_t budget_ns = sq_ack_timeout_ns(qp);

    if (!sq_is_outstanding(r)) {
        sq_local_run_all(qp, poller);
    }
    if (qp_rc(qp)->mourned || qp->type != QP_RC || r->tail == sq_end(r)
        || (state != QPS_RTS && state != QPS_SQD)) {
        requester_peer_died(qp, poller);
        return;
    }
    qp_rc(qp)->mourned = true;
    budget_ns = budget_ns < MOURN_NS ? budget_ns * (qp->attr.retry_cnt + 1u)
                                     : MOURN_NS;
    requester_set_wait(qp, REQUESTER_NO_QP,
                       clock_now_ns() + (budget_ns < MOURN_NS ? budget_ns
                                                              : MOURN_NS));
}

/* The agent says for 'reason' that 'qp', which has no path, has no target
 * either, or with 'is_unready' none that names it. */
void
requester_no_target(struct qp *qp, bool is_unready, const char *reason)
{
    struct send_queue *r = &qp->sq;
    struct rc_qp *rc = qp_rc(qp);
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);

    if (r->tail == r->head || state != QPS_RTS) {
        return;
    }
    if (!rc->n_in_vain) {
        rc->missed_ns = clock_now_ns();
    }
    rc->n_in_vain += rc->n_in_vain < UINT8_MAX;
    if (is_unready && rc->n_in_vain <= N_EARLY_ANSWERS) {
        return;
    }
    if (qp->type == QP_UC) {
        explain(qp->device, "QP %#"PRIx32": its requests are lost: %s",
                qp->qpn, reason);
        requester_drop(qp, NULL);
    } else if (!qp->attr.timeout) {
        if (rc->n_in_vain == N_EARLY_ANSWERS + 1) {
            explain(qp->device, "QP %#"PRIx32": its requests wait, since its "
                    "timeout is 0: %s", qp->qpn, reason);
        }
    } else if (rc->retry_left) {
        rc->retry_left--;
    } else if (qp->refusal_reported
               || clock_now_ns() >= rc->missed_ns + sq_ack_timeout_ns(qp)) {
        /* The first answers may be about the time before the request. */
        sq_fail_because(qp, WC_RETRY_EXC_ERR, qp->refused_error,
                        FAILURE_NO_PATH, reason, NULL);
    }
}

/* The answer 'w1' names another PSN than the last acknowledged one.  A peer
 * whose rq_psn was not our sq_psn will never give a better one. */
void
requester_check_step(struct qp *qp, uint64_t w1, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    uint32_t expected = (chan_acked(w1) + 1) & CHAN_PSN_MASK;
    uint32_t oldest = (r->acked + 1) & CHAN_PSN_MASK;
    bool is_later = chan_psn_diff(expected, r->psn_high) > 0
                    && !turn_is_in_line(&r->turn);
    bool is_earlier = chan_syndrome(w1) == CHAN_NAK_SEQUENCE
                      && chan_psn_is_before(expected, oldest)
                      && oldest == qp->attr.sq_psn;
    char cause[EXPLAIN_SIZE];

    /* Without binding numbers the answer may be an earlier connection's. */
    if (!(is_later || is_earlier) || !qp->binding.peer
        || !requester_may_send(qp) || !sq_is_outstanding(r)) {
        return;
    }
    snprintf(cause, sizeof cause, "the peer expects PSN %#"PRIx32", and not "
             "%#"PRIx32"; its rq_psn must be this QP's sq_psn", expected,
             oldest);
    if (is_later) {
        retry_later(qp, cause, poller);
    } else {
        sq_fail_because(qp, WC_RETRY_EXC_ERR, 0, FAILURE_PEER_UNFIT, cause,
                        poller);
    }
}

/* Goes on if 'qp' waited until 'now_ns' or before. */
void
requester_timer(struct qp *qp, uint64_t now_ns)
{
    if (qp->sq.wait && now_ns >= qp_rc(qp)->resume_ns) {
        requester_resume(qp, NULL);
    }
}

/* Nobody is there to receive what 'qp', a UC one, has to send: it is lost,
 * which is no error (IBTA 9.8).  Its own faults are, as ever. */
void
requester_drop(struct qp *qp, struct cq_poller *poller)
{
    struct send_queue *r = &qp->sq;
    uint32_t budget = 2 * (r->wq.mask + 1);     /* A source may not end. */

    for (; r->tail != sq_end(r) && budget; budget--) {
        struct swqe *wqe = sq_entry(qp, r->tail);
        if (wqe_is_local(wqe)) {
            sq_local_run_all(qp, poller);
            continue;
        } else if (wqe->opcode == WR_MALFORMED) {
            sq_fail(qp, WC_LOC_QP_OP_ERR, EINVAL, poller);
            break;
        } else if (!cursor_check(qp->pd, wqe->sge, wqe->n_sge, 0)) {
            sq_fail(qp, WC_LOC_PROT_ERR, EACCES, poller);
            break;
        }
        uint32_t n = qp_n_psns(qp, wqe->length - r->sent_ofs);

        r->psn = (r->psn + n) & CHAN_PSN_MASK;
        r->psn_high = r->hold_psn = r->psn;
        r->sent_ofs = 0;
        r->sent = r->tail + 1;
        wqe->psn_last = (r->psn - 1) & CHAN_PSN_MASK;
        requester_ack_to(qp, wqe->psn_last, poller);
    }
    turn_leave(&r->turn);
}

/* Sends again what the peer has consumed but not acknowledged, if it has
 * acknowledged nothing since the last call: on a transport that loses
 * messages it may never have seen it. */
void
requester_replay(struct qp *qp)
{
    struct send_queue *r = &qp->sq;
    struct rc_qp *rc = qp_rc(qp);

    if (sq_is_outstanding(r) && r->acked == rc->seen_acked
        && (requester_may_send(qp)
            || (qp->bound == QP_MOVING && !requester_is_settled(qp)
                && !qp->sq.wait))) {
        requester_rewind(qp);
        requester_run(qp, NULL);
    }
    rc->seen_acked = r->acked;
}

/* The lane of 'qp' has another stream: what the peer has not acknowledged may
 * be lost. */
void
requester_restart(struct qp *qp)
{
    qp_rc(qp)->rd_asked_again = false;
    requester_go_back(qp, NULL);
}

/* Fails 'qp' if its requests have waited in 'stall' for the grace and then for
 * the retry budget (time-out x (retry count + 1), IBTA 9.7.6.1.3; for ever
 * without a time-out).  Returns true if it still has requests. */
bool
requester_stalled(struct qp *qp, const struct stall *stall, uint64_t now_ns)
{
    struct send_queue *r = &qp->sq;
    struct rc_qp *rc = qp_rc(qp);
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    uint64_t timeout_ns = sq_ack_timeout_ns(qp);

    if (qp->type != QP_RC || r->tail == r->head
        || (state != QPS_RTS && state != QPS_SQD)) {
        rc->stalled_ns = 0;
        return false;
    }
    if (!rc->stalled_ns) {
        rc->stalled_ns = now_ns;
    }

    /* Either may be later than 'now_ns', by another thread's clock. */
    uint64_t since_ns = stall->since_ns > rc->stalled_ns ? stall->since_ns
                                                         : rc->stalled_ns;
    if (timeout_ns != UINT64_MAX
        && now_ns >= since_ns + stall->grace_ns
                     + timeout_ns * (qp->attr.retry_cnt + 1u)) {
        sq_fail_because(qp, WC_RETRY_EXC_ERR, 0, stall->cause, NULL, NULL);
        return false;
    }
    return true;
}
