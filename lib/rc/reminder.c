/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/reminder.h"

#include <sys/param.h>

#include "base/clock.h"
#include "rc/rc.h"
#include "rc/responder.h"

/* The pause doubles after each reminder. */
#define FIRST_PAUSE_NS (2 * CLOCK_NS_PER_MS)
#define MAX_REMINDERS 4

/* The peer's retries for the gap's own NAK and for one time-out. */
#define SPARED_RETRIES 2

/* A peer that ignores a reminder for so long had nothing outstanding, and has
 * spent no retry. */
#define IGNORED_NS (FIRST_PAUSE_NS << MAX_REMINDERS)

void
reminder_init(struct qp *qp)
{
    qp_rc(qp)->flow.reminder = (struct reminder) {
        .n_overflows = lane_packets(qp_lane(qp))->n_overflows,
    };
}

/* The responder of 'qp' has handled the request with 'psn', which was 'ahead'
 * of the expected one. */
void
reminder_note_request(struct qp *qp, uint32_t psn, int32_t ahead)
{
    struct reminder *r = &qp_rc(qp)->flow.reminder;
    const struct responder *resp = &qp->resp;

    r->silent_ns = 0;
    if (ahead < 0) {
        r->has_helped = false;
    } else if (!ahead) {
        r->has_helped = r->has_helped || (r->n_sent && r->was_within);
        r->not_ready = resp->nak_sent;
        r->n_sent = r->not_ready ? r->n_sent : 0;
        r->has_gap = r->has_gap
                     && (resp->op
                         || !chan_psn_is_before(r->gap_psn, resp->psn));
    } else if (!r->not_ready
               && (!r->has_gap || chan_psn_is_before(r->gap_psn, psn))) {
        r->gap_psn = psn;
        r->has_gap = true;
    }
    if (r->has_gap) {
        lane_packets(qp_lane(qp))->wants_timers = true;
    }
}

/* Returns the number of reminders for one PSN.  The connection manager gives
 * both ends one retry count; a QP in RTR has none. */
static int
allowance(const struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);

    return state == QPS_RTR ? MAX_REMINDERS
           : state == QPS_RTS || state == QPS_SQD
           ? MIN(qp->attr.retry_cnt - SPARED_RETRIES, MAX_REMINDERS) : 0;
}

/* Returns true if all frames have been read that waited in the queue of 'lane'
 * when the pause began.  Until then the peer only seems to be silent. */
static bool
has_caught_up(const struct reminder *r, const struct lane *lane)
{
    const struct packet_lane *packets = lane_packets(lane);

    return !packets->n_in_row
           || lane->n_heard - r->silent_heard > packets->settings.queue_length;
}

static void
begin_pause(struct reminder *r, const struct lane *lane, uint64_t now_ns)
{
    r->silent_ns = now_ns;
    r->silent_heard = lane->n_heard;
}

/* A message that breaks off at the end of a full queue needs no pause, if its
 * sender has overflowed the queue before. */
static uint64_t
pause_ns(const struct qp *qp)
{
    const struct reminder *r = &qp_rc(qp)->flow.reminder;

    return r->has_helped && qp->resp.op && !r->has_gap && !r->n_sent
           ? 0 : FIRST_PAUSE_NS << r->n_sent;
}

/* Sends a reminder if one is due.  Returns true if 'qp' needs further
 * calls. */
bool
reminder_run(struct qp *qp, uint64_t now_ns)
{
    struct reminder *r = &qp_rc(qp)->flow.reminder;
    const struct lane *lane = qp_lane(qp);
    const struct packet_lane *packets = lane_packets(lane);
    bool has_overflow = r->n_overflows != packets->n_overflows;
    bool has_evidence = has_overflow || r->has_gap;

    if (!r->silent_ns || (has_evidence && !r->had_evidence)) {
        begin_pause(r, lane, now_ns);
    }
    r->had_evidence = has_evidence;
    if (!has_evidence) {
        if (now_ns - r->silent_ns >= IGNORED_NS && !qp->resp.op) {
            r->n_sent = 0;
        }
        return r->n_sent && !qp->resp.op;
    }
    if (r->not_ready || r->n_sent >= allowance(qp)) {
        if (has_overflow) {
            r->n_overflows = packets->n_overflows;
            begin_pause(r, lane, now_ns);
        }
        return has_overflow;
    }
    if (now_ns - r->silent_ns >= pause_ns(qp) && has_caught_up(r, lane)
        && !qp->resp.n_replies && !qp->resp.syndrome) {
        r->n_overflows = packets->n_overflows;
        r->n_sent++;
        r->was_within = qp->resp.op != 0;
        begin_pause(r, lane, now_ns);
        packet_count(packets, ROCE_TX_REMINDERS);
        qp->resp.syndrome = CHAN_NAK_SEQUENCE;
        responder_owe(qp);
        responder_send_ack(qp);
    }
    return true;
}
