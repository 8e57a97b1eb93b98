/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Messages for QPs that a lane does not have, or that take none, and what the
 * peer is told of them. */

#include <string.h>

#include "base/clock.h"
#include "progress/blockage.h"
#include "progress/progress.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"
#include "verbs/qp.h"

/* An agent that has not delivered a BOUND in this time, although the peer has
 * its own, is taken to be down.  Requests for unbound QPs are then deferred
 * (verbs/arrival.h), and the lane's other QPs go on. */
#define AGENT_DOWN_NS (1000 * CLOCK_NS_PER_MS)

/* How long a message without a binding number may come before we hear of its
 * QP's binding: usually, and if the QP is there and waits for one.  Others of
 * the lane wait meanwhile, so after the latter was in vain none is waited for
 * that long for a while. */
#define BINDING_NS (2 * CLOCK_NS_PER_MS)
#define AWAITED_NS (10 * CLOCK_NS_PER_MS)
#define IN_VAIN_NS (100 * CLOCK_NS_PER_MS)

/* Notes what the peer says in 'rx' about moving a QP, for qp_move_run().
 * Returns false if it has to stay where it is for now. */
bool
lane_note_told(struct lane *lane, const struct transport_rx *rx)
{
    if (chan_op(rx->hdr.w0) > CHAN_OP_MOVE_DECLINE) {
        return true;            /* Not of this version. */
    }
    bool room = lane->n_told < LANE_MAX_TOLD;
    if (room) {
        struct lane_told *told = &lane->told[lane->n_told++];
        told->qpn = chan_qpn(rx->hdr.w0);
        told->op = chan_op(rx->hdr.w0);
        told->binding = chan_binding(rx->hdr);
        memcpy(&told->msg, rx->ext, sizeof told->msg);
        told->msg.from = chan_qpn(told->msg.from);      /* We answer to it. */
    }
    atomic_store(&lane->device->told, true);
    device_want_control(lane->device);
    return room;
}

/* Drops the request 'rx' and answers NO_QP.  Returns false if it has to wait
 * for room. */
static bool
refuse(struct lane *lane, const struct transport_rx *rx)
{
    lane->unknown = false;
    return lane_owe_no_qp(lane, chan_qpn(rx->hdr.w0), chan_binding(rx->hdr));
}

/* As refuse(), unless 'qp', which may be NULL, has its requests deferred.  A
 * request without a binding number may be of a new QP's past connection. */
static bool
defer_or_refuse(struct lane *lane, struct qp *qp,
                const struct transport_rx *rx)
{
    bool is_current = qp && (chan_binding(rx->hdr)
                             || atomic_load(&qp->awaited_psn) == QP_NO_PSN);

    lane->unknown = false;
    return (is_current && arrival_defer(qp, lane)) || refuse(lane, rx);
}

/* Makes the head of 'lane' wait, and has the agent's messages read.  Returns
 * how long it has waited, in nanoseconds. */
static uint64_t
wait_for_agent(struct lane *lane, uint64_t now_ns)
{
    if (!lane->unknown) {
        lane->unknown = true;
        lane->unknown_epoch = device_control_epoch(lane->device);
        lane->unknown_ns = now_ns;
        device_want_control(lane->device);
    }
    return now_ns - lane->unknown_ns;
}

/* Handles a request of which the header does not say whether a BOUND is under
 * way: it has no binding number, or 'qp' (NULL: none) changes its channel
 * within one binding.  Reads the agent's messages first, and gives them a
 * moment, unless a QP of that number was here before and none waits for the
 * message.  Returns as lane_unknown_qp(). */
static bool
wait_a_moment(struct lane *lane, struct qp *qp, const struct transport_rx *rx)
{
    uint32_t qpn = chan_qpn(rx->hdr.w0);
    uint32_t psn = qp ? atomic_load_explicit(&qp->awaited_psn,
                                             memory_order_relaxed)
                      : QP_NO_PSN;
    if (psn <= CHAN_PSN_MASK && psn != chan_psn(rx->hdr.w1)) {
        /* Of its last connection, or behind a deferred request. */
        return defer_or_refuse(lane, qp, rx);
    }

    uint64_t now_ns = clock_now_ns();
    bool awaited = psn != QP_NO_PSN && now_ns >= lane->in_vain_ns;
    uint64_t most_ns = awaited ? AWAITED_NS
                       : lane_is_gone(lane, qpn) ? 0 : BINDING_NS;
    if (wait_for_agent(lane, now_ns) < most_ns
        || device_control_epoch(lane->device) == lane->unknown_epoch) {
        return false;
    } else if (awaited) {
        lane->in_vain_ns = now_ns + IN_VAIN_NS;
    }

    lane_note_gone(lane, qpn);  /* What follows need not wait. */
    lane->unknown = !defer_or_refuse(lane, qp, rx);
    return !lane->unknown;
}

/* Returns true if the head of 'lane' is to go on waiting for the BOUND of
 * 'qp'.  After a wait in vain, the QPs behind it do not wait in turn. */
static bool
wait_for_bound(struct lane *lane, struct qp *qp)
{
    uint64_t now_ns = clock_now_ns();

    if (now_ns >= lane->in_vain_ns
        && wait_for_agent(lane, now_ns) < AGENT_DOWN_NS) {
        return true;
    }
    lane->in_vain_ns = now_ns + IN_VAIN_NS;
    atomic_store(&qp->binding.awaited, false);
    return false;
}

/* A request of a past binding is refused at once.  One of the QP's present
 * binding has overtaken the BOUND, or the QP's move. */
static bool
handle_request(struct lane *lane, const struct transport_rx *rx)
{
    unsigned int number = chan_binding(rx->hdr);
    struct qp *qp = id_table_use(&lane->device->qps, chan_qpn(rx->hdr.w0));

    if (!qp) {
        return number ? refuse(lane, rx) : wait_a_moment(lane, NULL, rx);
    }
    if (!binding_accepts(&qp->binding, number)) {
        return refuse(lane, rx);
    }
    if (arrival_blocks(&qp->arrival, lane)
        || (number && atomic_load(&qp->binding.awaited)
            && wait_for_bound(lane, qp))) {
        return false;
    }
    return atomic_load(&qp->arrival.deferred_on) == lane
           ? defer_or_refuse(lane, qp, rx) : wait_a_moment(lane, qp, rx);
}

/* Handles a message for a QP that is not bound to 'lane', or not with the
 * message's binding number.  Returns true if the message is dealt with, false
 * if it has to wait. */
bool
lane_unknown_qp(struct lane *lane, const struct transport_rx *rx)
{
    unsigned int op = chan_op(rx->hdr.w0);

    if (op >= CHAN_OP_ACK) {
        return op < CHAN_OP_MOVE_ASK || lane_note_told(lane, rx);
    }
    if (handle_request(lane, rx)) {
        return true;
    }
    blockage_note(lane, chan_qpn(rx->hdr.w0));
    return false;
}
