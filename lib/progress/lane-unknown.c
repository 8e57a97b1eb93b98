/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Messages for QPs that a lane does not have, or that take none, and what the
 * peer is told of them. */

#include <string.h>

#include "base/clock.h"
#include "progress/progress.h"
#include "ud/ud.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"
#include "verbs/qp.h"

/* How long a message may come before we hear of its QP's binding: usually, and
 * if the QP is there and waits for one.  Others of the lane wait meanwhile, so
 * after the latter was in vain none is waited for that long for a while. */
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
        memcpy(&told->msg, rx->ext, sizeof told->msg);
        told->msg.from = chan_qpn(told->msg.from);      /* We answer to it. */
    }
    atomic_store(&lane->device->told, true);
    device_want_control(lane->device);
    return room;
}

/* Returns the PSN of the message that our QP 'qpn', which has no lane yet,
 * waits for, or QP_NO_PSN. */
static uint32_t
awaited_psn(const struct lane *lane, uint32_t qpn)
{
    const struct qp *qp = id_table_lookup(&lane->device->qps, qpn);
    return qp ? atomic_load_explicit(&qp->awaited_psn, memory_order_relaxed)
              : QP_NO_PSN;
}

/* A message came for a QP that is not bound to 'lane'.  Datagrams need not be.
 * Else the two ends of a binding are told of it one after the other, so we may
 * be about to be: read the agent's messages first, and give them a moment,
 * unless a QP of that number was here before and none waits for the message.
 * Returns true if the message is dealt with, false if it has to wait. */
bool
lane_unknown_qp(struct lane *lane, const struct transport_rx *rx,
                struct cq_poller *poller)
{
    unsigned int op = chan_op(rx->hdr.w0);
    if (op >= CHAN_OP_ACK) {
        return op < CHAN_OP_MOVE_ASK || lane_note_told(lane, rx);
    } else if (chan_is_datagram(op)) {
        return ud_receive(lane, rx, poller);
    } else if (lane->n_arriving) {
        return false;
    }

    uint32_t epoch = device_control_epoch(lane->device);
    uint32_t qpn = chan_qpn(rx->hdr.w0);
    uint32_t psn = awaited_psn(lane, qpn);
    uint64_t now_ns = clock_now_ns();
    if (psn <= CHAN_PSN_MASK && psn != chan_psn(rx->hdr.w1)) {
        lane->unknown = false;
        return lane_owe_no_qp(lane, qpn);       /* Of its last connection. */
    }
    if (!lane->unknown) {
        lane->unknown = true;
        lane->unknown_epoch = epoch;
        lane->unknown_ns = now_ns;
        device_want_control(lane->device);
        return false;
    }
    bool awaited = psn != QP_NO_PSN && now_ns >= lane->in_vain_ns;
    uint64_t most_ns = awaited ? AWAITED_NS
                       : lane_is_gone(lane, qpn) ? 0 : BINDING_NS;
    if (epoch == lane->unknown_epoch
        || now_ns - lane->unknown_ns < most_ns) {
        return false;
    } else if (awaited) {
        lane->in_vain_ns = now_ns + IN_VAIN_NS;
    }

    lane_note_gone(lane, qpn);  /* What follows need not wait. */
    lane->unknown = !lane_owe_no_qp(lane, qpn);
    return !lane->unknown;
}
