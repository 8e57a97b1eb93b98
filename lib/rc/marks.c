/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/marks.h"

#include "rc/requester.h"
#include "rc/responder.h"
#include "verbs/device-private.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"

/* The responder. */

/* Prepares for overwriting 'peer_mark', read from the memory of 'lane'. */
void
marks_evict(struct lane *lane, uint64_t peer_mark)
{
    struct qp *owner = peer_mark ? lane_lookup_qp(lane, mark_qpn(peer_mark))
                                 : NULL;

    if (owner) {
        responder_send_owed(owner);
    }
}

/* Makes 'word', in a counters page, the place of the marks of 'qp' on path
 * tcp.  The word is cleared unless the QP is in the middle of a connection. */
void
marks_set_word(struct qp *qp, _Atomic uint64_t *word)
{
    bool connected = qp->type == QP_RC && qp->bound
                     && qp->bound != QP_OFFLOADED;
    uint64_t mark = mark_encode(qp->qpn, qp->binding.peer, qp->resp.psn - 1);

    qp->mark = word;
    atomic_store_explicit(word, connected ? mark : 0, memory_order_relaxed);
}

/* Sends the mark of 'qp' by way of the agents, once.  They also carry what the
 * application does next, an rdma_cm disconnect or its own end, and that can
 * overtake an acknowledgement on the stream. */
static void
report(struct qp *qp, const struct lane *lane)
{
    struct device *device = qp->device;
    uint64_t mark = atomic_load_explicit(qp->mark, memory_order_relaxed);

    if (mark_qpn(mark) == qp->qpn && !qp->resp.mark_reported
        && attach_is_greeted(&device->attach) && !device->down
        && !qp_has_packets(qp)
        && lane->stream.fd >= 0 && lane->owner && lane->owner->id) {
        struct port_msg_marks msg = {
            .channel = lane->owner->id,
            .n_marks = 1,
            .marks = { { qp->peer_qpn, qp->qpn, mark_position(mark) } },
        };

        qp->resp.mark_reported = true;
        attach_notify(&device->attach, &msg.hdr, PORT_MSG_MARKS, sizeof msg);
        session_sent(device);
    }
}

/* The requester. */

/* Completes the requests of 'qp' up to 'peer_position', as mark_position()
 * returns it. */
void
marks_take(struct qp *qp, uint32_t peer_position)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);

    if (qp->type == QP_RC && qp->bound != QP_OFFLOADED
        && (state == QPS_RTS || state == QPS_SQD)
        && binding_accepts(&qp->binding, mark_binding(peer_position))) {
        requester_acked(qp, NULL, mark_psn(peer_position), NULL);
    }
}

/* Completes the requests of 'qp' that its peer has marked in shared memory. */
void
marks_read(struct qp *qp)
{
    const struct ring_end *ring = atomic_load(&qp->lane)->ring;

    if (ring) {
        /* Acquire: pairs with the release in marks_store(). */
        uint64_t peer_mark = atomic_load_explicit(
            &ring->tx->marks[qp->peer_qpn % CHAN_N_MARKS],
            memory_order_acquire);

        if (peer_mark && mark_qpn(peer_mark) == qp->peer_qpn) {
            marks_take(qp, mark_position(peer_mark));
        }
    }
}

/* Both. */

/* Settles what each end knows of the other's requests before the application
 * moves 'qp' to ERR or RESET, or destroys it.  The caller holds the device's
 * mutex and no lane. */
void
marks_before_stop(struct qp *qp)
{
    struct lane *lane = atomic_load(&qp->lane);

    if (qp->type != QP_RC || !qp->bound || qp->bound == QP_OFFLOADED) {
        return;
    }
    spin_lock(&lane->lock);
    marks_read(qp);
    if (sq_is_outstanding(&qp->sq)) {
        /* A peer that has left the lane has an ACK in place of its mark. */
        qp->device->observer->catch_up(lane);
    }
    responder_send_owed(qp);
    report(qp, lane);
    lane_unlock(lane);
}
