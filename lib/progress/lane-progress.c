/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The receive loop: takes a lane's messages and gives them to the engines. */

#include <errno.h>
#include <inttypes.h>

#include "progress/progress.h"
#include "rc/marks.h"
#include "rc/requester.h"
#include "rc/shortcut.h"
#include "ud/ud.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"

/* Empty visits (real ones, see LANE_LOOK_EVERY) after which what is owed to
 * the peer is sent: an application that answers at once saves us the
 * message. */
#define FLUSH_AFTER 2

/* Empty visits between two looks at whether the peer sleeps. */
#define STUCK_EVERY 16

/* How old what we sent must be before we ring the peer, and how long at most
 * between two rings that do not help. */
#define RING_AFTER_NS (50 * CLOCK_NS_PER_US)
#define RING_AFTER_MAX_NS (100 * CLOCK_NS_PER_MS)

/* The peer lacks the QP that 'hdr' names: tell those of ours that want it. */
static void
handle_no_qp(struct lane *lane, struct chan_hdr hdr, struct cq_poller *poller)
{
    uint32_t peer_qpn = chan_qpn(hdr.w0);
    unsigned int binding = chan_binding(hdr);

    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        struct qp *qp = lane->map.slots[i];
        if (qp && qp->peer_qpn == peer_qpn
            && (!binding || !qp->binding.peer
                || binding == qp->binding.peer)) {
            requester_no_qp(qp, poller);
        }
    }
    ud_no_qp(lane, peer_qpn);
}

/* Notes whether the message at the head of 'lane' is 'done', or stays there
 * although all of it is here.  Returns 'done'. */
static bool
hold_up(struct lane *lane, bool done)
{
    lane->held_up = !done;
    return done;
}

/* Handles one message.  Returns false if it has to stay where it is. */
static bool
lane_dispatch(struct lane *lane, const struct transport_rx *rx,
              struct cq_poller *poller)
{
    unsigned int op = chan_op(rx->hdr.w0);
    if (PV_UNLIKELY(op == CHAN_OP_NO_QP)) {
        handle_no_qp(lane, rx->hdr, poller);
        return true;
    }

    struct qp *qp = lane_lookup_qp(lane, chan_qpn(rx->hdr.w0));
    unsigned int binding = chan_binding(rx->hdr);
    if (PV_UNLIKELY(!qp || !binding_accepts(&qp->binding, binding))) {
        return hold_up(lane, lane_unknown_qp(lane, rx, poller));
    }
    lane->unknown = false;
    if (PV_UNLIKELY(rx->taken && lane->partial_qp != qp)) {
        return true;            /* Begun by one that is gone, or was reset. */
    }

    bool done;
    if (op == CHAN_OP_ACK) {
        requester_handle_ack(qp, rx->hdr.w1, poller);
        return true;
    } else if (PV_UNLIKELY(op > CHAN_OP_ACK)) {
        if (op >= CHAN_OP_MOVE_ASK) {
            return hold_up(lane, lane_note_told(lane, rx));
        }
        done = requester_rd_handle(qp, rx, poller);
    } else {
        uint32_t acked = chan_acked(rx->hdr.w1);
        if (acked != qp->sq.acked) {
            requester_acked(qp, acked, poller);
        }
        uint8_t state = atomic_load_explicit(&qp->state,
                                             memory_order_relaxed);
        if (PV_UNLIKELY(state == QPS_ERR || state < QPS_RTR)) {
            return hold_up(lane, lane_owe_no_qp(lane, qp->qpn, binding));
        }
        done = responder_handle(qp, rx, poller);
    }
    if (PV_UNLIKELY(!done)) {
        lane->partial_qp = qp;
    }
    return done;
}

/* Rings the peer if what we sent lies unread for some time. */
void
lane_check_stuck(struct lane *lane, uint64_t now_ns)
{
    struct transport_lane *t = lane->transport;

    if (!t || !t->ops->pending(t)) {
        lane->stuck_ns = 0;
        lane->ring_after_ns = RING_AFTER_NS;
    } else if (!lane->stuck_ns) {
        lane->stuck_ns = now_ns;
        lane->ring_after_ns = RING_AFTER_NS;    /* It was heard since. */
    } else if (now_ns - lane->stuck_ns > lane->ring_after_ns) {
        t->ops->ring(t);
        lane->stuck_ns = now_ns;
        if (lane->ring_after_ns < RING_AFTER_MAX_NS) {
            lane->ring_after_ns *= 2;
        }
    }
}

static void
lane_idle(struct lane *lane, struct cq_poller *poller)
{
    lane->idle_polls++;
    if (!poller && PV_UNLIKELY(volley_may_wait(&lane->volley))) {
        return;
    }
    if (!poller || lane->idle_polls == FLUSH_AFTER
        || (lane->idle_polls > FLUSH_AFTER
            && (!list_is_empty(&lane->ack_list) || lane->n_missing))) {
        lane_flush(lane);       /* Also what found no room before. */
    }
    if (!(lane->idle_polls % STUCK_EVERY)) {
        lane_check_stuck(lane, clock_now_ns());
    }
}

/* The transport says that nothing more comes, for 'error'.  Returns true if
 * the lane lives on: it waits for another stream. */
static bool
peek_failed(struct lane *lane, int error)
{
    bool over = error != EPROTO && error != EFAULT;

    if (error == EPROTO) {
        device_log(lane->device, "channel %"PRIu32": peer broke the "
                   "protocol, channel closed", lane->channel);
    }
    lane_stream_over(lane, error);
    if (!over) {
        lane_die(lane);
    }
    return over;
}

/* Sends what a visit of 'lane' gathered, and looks at its stream if the
 * background thread asked for that: it has left the lane to pollers. */
static inline void
end_visit(struct lane *lane)
{
    if (PV_UNLIKELY(atomic_load_explicit(&lane->stream.check_asked,
                                         memory_order_relaxed))
        && lane->transport) {
        lane_stream_unlist(lane);
        lane_stream_run_timers(lane, clock_now_ns());
    }
    lane_push(lane);
}

/* Serves 'lane', which the caller holds: takes incoming messages, sends what
 * waited for room, acknowledges.  Completions go to 'poller', if not NULL and
 * where they fit, and else to their CQs.
 *
 * Returns the number of messages taken and of QPs that sent something, 0 if
 * there was nothing. */
unsigned int
lane_progress(struct lane *lane, struct cq_poller *poller)
{
    struct transport_lane *t = lane->transport;
    struct transport_rx rx;
    unsigned int n = 0;

    if (PV_UNLIKELY(!t)) {
        return lane->offload ? lane->offload->progress(lane, poller) : 0;
    } else if (PV_UNLIKELY(lane_stream_is_over(lane))) {
        return 0;
    }
    lane->held_up = false;
    t->fresh = true;
    t->quiet = false;
    t->got = false;
    if (lane->ring && poller) {
        n = shortcut_receive(lane, poller, LANE_BATCH);
        rx.slots = 1;
    }
    while (n < LANE_BATCH && !(poller && poller->got == poller->n)) {
        int error = t->ops->peek(t, &rx);
        if (error) {
            if (PV_UNLIKELY(error != EAGAIN) && !peek_failed(lane, error)) {
                return n;
            }
            break;
        }
        if (lane->sent_last) {
            lane->sent_last = false;
            lane->n_one_way = 0;
            if (t->ops->expect_send) {
                t->ops->expect_send(t, &rx);
            }
        }
        if (!lane_dispatch(lane, &rx, poller)) {
            break;
        }
        t->ops->consume(t, &rx);
        atomic_store_explicit(&lane->next, t->next, memory_order_relaxed);
        n += chan_n_segments(rx.length);        /* A long one counts more. */
    }

    if (PV_UNLIKELY(t->next != atomic_load_explicit(&lane->next,
                                                    memory_order_relaxed))) {
        atomic_store_explicit(&lane->next, t->next, memory_order_relaxed);
    }
    unsigned int n_turns = 0;
    if (!list_is_empty(&lane->turns) && !turn_can_wait(lane, poller)) {
        if (PV_UNLIKELY(lane->n_missing)) {
            lane_flush(lane);   /* Turns would take all the room. */
        }
        n_turns = turn_run(lane, poller);
    }
    if (n) {
        lane_took(lane, n, n < LANE_BATCH
                           && !(poller && poller->got == poller->n));
        if (lane->ring && poller && n == 1) {
            atomic_store_explicit(&lane->more_slots, rx.slots - 1,
                                  memory_order_relaxed);
        }
    } else {
        lane_idle(lane, poller);
    }
    end_visit(lane);
    return n + n_turns;
}

/* Takes what has come on 'lane' by now, unless its head has to wait.  The
 * caller does not hold it, and others get it in between. */
void
lane_drain(struct lane *lane)
{
    bool more = true;

    for (int i = 0; more && i < LANE_DRAIN_ROUNDS; i++) {
        spin_lock(&lane->lock);
        uint32_t heard = lane->n_heard;
        if (lane->transport) {
            lane_progress(lane, NULL);
        }
        more = lane->n_heard != heard;
        lane_unlock(lane);
    }
    device_kick(lane->device);  /* It may sleep until all of that is there. */
}

/* The peer is gone, or must not be talked to any more.  'lane' is held.  What
 * QPs have outstanding fails; those with nothing to send stay as they are. */
void
lane_die(struct lane *lane)
{
    if (lane->offload) {
        lane->dead = true;
        lane->offload->die(lane);
    }
    if (!lane->transport) {
        return;
    }
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        if (lane->map.slots[i]) {
            marks_read(lane->map.slots[i]);
        }
    }
    lane_close(lane);
    ENGINES_CALL(lane->device, device.lane_died, lane);
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        if (lane->map.slots[i]) {
            requester_mourn(lane->map.slots[i], NULL);
        }
    }
}
