/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The receive loop: takes a lane's messages and gives them to the engines. */

#include <errno.h>
#include <inttypes.h>

#include "progress/progress.h"
#include "rc/execute.h"
#include "rc/marks.h"
#include "rc/requester.h"
#include "ud/ud.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"

/* How long an ACK that completes nothing waits for a request to carry it. */
#define ACK_DELAY_NS (BACKGROUND_TICK_MS * CLOCK_NS_PER_MS)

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

    if (peer_qpn == STOP_PROBE_QPN && binding) {
        withdrawal_echoed(&lane->withdrawal, binding, clock_now_ns());
        return;
    }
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

/* Handles the message 'rx' for 'qp' if it is neither an ACK nor short and as
 * expected.  Returns as dispatch(). */
static PV_NOINLINE bool
dispatch_other(struct lane *lane, struct qp *qp, const struct transport_rx *rx,
               struct cq_poller *poller)
{
    unsigned int op = chan_op(rx->hdr.w0);

    if (PV_UNLIKELY(rx->taken && lane->partial_qp != qp)) {
        return true;            /* Begun by one that is gone, or was reset. */
    } else if (op >= CHAN_OP_MOVE_ASK) {
        return hold_up(lane, lane_note_told(lane, rx));
    }
    lane->partial_qp = qp;      /* Should it stay. */
    if (op > CHAN_OP_ACK) {
        return requester_rd_handle(qp, rx, poller);
    }
    requester_acked(qp, NULL, chan_acked(rx->hdr.w1), poller);

    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    if (PV_LIKELY(state != QPS_ERR && state >= QPS_RTR)) {
        return responder_handle(qp, rx, poller);
    }
    responder_repeat_refusal(qp, chan_psn(rx->hdr.w1));
    return hold_up(lane, lane_owe_no_qp(lane, qp->qpn, chan_binding(rx->hdr)));
}

/* Handles the message of 'v'.  Returns false if it has to stay where it is.
 * With 'may_leave', a SEND stays when its acknowledgement has filled the
 * poller's array: the next poll can deliver it without the CQ's ring. */
static PV_INLINE bool
dispatch(struct visit *v, bool may_leave)
{
    struct lane *lane = v->lane;
    uint64_t w1 = v->rx->hdr.w1;

    if (chan_is_datagram(v->op)) {
        return hold_up(lane, ud_receive(lane, v->rx, v->poller));
    } else if (v->op == CHAN_OP_NO_QP) {
        handle_no_qp(lane, v->rx->hdr, v->poller);
        return true;
    }
    struct qp *qp = lane_lookup_qp(lane, chan_qpn(v->rx->hdr.w0));
    unsigned int binding = (v->op == CHAN_OP_ACK ? w1 : chan_syndrome(w1))
                           & CHAN_MAX_BINDING;
    if (PV_UNLIKELY(!qp) || !binding_accepts(&qp->binding, binding)) {
        return hold_up(lane, lane_unknown_qp(lane, v->rx));
    }
    lane->unknown = false;
    if (v->op == CHAN_OP_ACK) {
        requester_handle_ack(qp, w1, v->poller);
        return true;
    } else if ((v->op == CHAN_OP_READ_RESP || v->op == CHAN_OP_ATOMIC_RESP)
               && v->length <= TRANSPORT_WHOLE) {
        return requester_rd_handle(qp, v->rx, v->poller);
    } else if (v->op - 1 >= CHAN_OP_FETCH_ADD
               || !execute_is_whole(qp, v, chan_psn(w1))
               || !requester_acked(qp, v->ring, chan_acked(w1), v->poller)) {
        return dispatch_other(lane, qp, v->rx, v->poller);
    }
    v->whole = true;
    return !(may_leave && v->op <= CHAN_OP_SEND_INV
             && PV_UNLIKELY(v->poller->got == v->poller->n))
           && execute_request(qp, v);
}

/* Rings the peer if what we sent lies unread for some time. */
void
lane_check_stuck(struct lane *lane, uint64_t now_ns)
{
    struct transport_lane *t = lane->transport;

    if (!t || !t->ops->pending(t)
        || (lane->ring && ring_has_woken(lane->ring))) {
        lane->stuck_ns = 0;
        lane->ring_after_ns = RING_AFTER_NS;
    } else if (!lane->stuck_ns) {
        lane->stuck_ns = now_ns;
        lane->ring_after_ns = lane->ring && lane->ring->awaits_answer
                              ? RING_AFTER_MAX_NS
                              : RING_AFTER_NS;  /* It was heard since. */
    } else if (now_ns - lane->stuck_ns > lane->ring_after_ns) {
        t->ops->ring(t);
        lane->stuck_ns = now_ns;
        if (lane->ring_after_ns < RING_AFTER_MAX_NS) {
            lane->ring_after_ns *= 2;
        }
    }
}

/* As lane_flush(), but a stream delays the ACKs of unsignaled requests: a
 * packet costs both ends as much as the request did. */
void
lane_flush_due(struct lane *lane)
{
    if (lane_is_in_set(lane) && !list_is_empty(&lane->ack_list)
        && !lane->ack_is_awaited && !lane->n_missing) {
        uint64_t now_ns = clock_now_ns();

        if (!lane->ack_due_ns) {
            lane->ack_due_ns = now_ns + ACK_DELAY_NS;
        }
        if (now_ns < lane->ack_due_ns) {
            return;
        }
    }
    lane_flush(lane);
}

static void
lane_idle(struct lane *lane, struct cq_poller *poller)
{
    lane->idle_polls++;
    if (!poller && PV_UNLIKELY(volley_may_wait(&lane->volley))) {
        return;
    }
    if (!poller || lane->idle_polls == 1 || !list_is_empty(&lane->ack_list)
        || lane->n_missing) {
        lane_flush_due(lane);   /* Also what found no room before. */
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

/* Notes that a message of 'n_slots' has come.  If one went out before it, a
 * reply as long is likely, and so is another such message. */
static PV_INLINE void
expect_reply(const struct visit *v, uint32_t n_slots)
{
    if (v->lane->sent_last) {
        v->lane->sent_last = false;
        v->lane->n_one_way = 0;
        if (v->ring) {
            ring_own(v->ring, n_slots);
            atomic_store_explicit(&v->lane->more_slots, n_slots - 1,
                                  memory_order_relaxed);
        }
    }
}

/* Takes the next message of 'lane' by the transport's operations.  Returns how
 * many it counts for, 0 if there is none or it has to wait, or -1 if the lane
 * has died. */
static PV_NOINLINE int
take_from_transport(struct lane *lane, struct cq_poller *poller)
{
    struct transport_lane *t = lane->transport;
    struct transport_rx rx;

    rx.n_direct = 0;
    int error = t->ops->peek(t, &rx);
    if (error) {
        return error == EAGAIN || peek_failed(lane, error) ? 0 : -1;
    }
    if (PV_UNLIKELY(intake_is_limited(&lane->device->intake))
        && !hold_up(lane, intake_admits(&lane->device->intake, &rx))) {
        return 0;
    }
    struct visit v = visit_of(lane, lane->ring, poller, &rx);
    expect_reply(&v, rx.slots);
    if (!dispatch(&v, false)) {
        return 0;
    }
    lane->ack_is_awaited |= (v.flags & (CHAN_LAST | CHAN_ACK_REQ))
                            != CHAN_LAST;
    t->ops->consume(t, &rx);
    atomic_store_explicit(&lane->next, t->next, memory_order_relaxed);
    return chan_n_segments(rx.length);  /* A long one counts more. */
}

/* The same for the message in 'slot' of 'ring', whose first word is 'w0'.  Its
 * op is 'op', and it is one segment that does not use the pool. */
static PV_INLINE int
take_from_slots(struct lane *lane, struct ring_end *ring,
                struct cq_poller *poller, const struct chan_slot *slot,
                uint64_t w0, unsigned int op)
{
    struct transport_rx rx;

    if (PV_UNLIKELY(!ring_parse(slot, w0,
                                chan_ext_size(op, CHAN_FIRST | CHAN_LAST),
                                &rx))) {
        return take_from_transport(lane, poller);
    }
    struct visit v = visit_of(lane, ring, poller, &rx);
    v.whole = true;
    v.op = op;
    v.flags |= CHAN_FIRST | CHAN_LAST;
    expect_reply(&v, rx.slots);
    if (PV_UNLIKELY(!dispatch(&v, true))) {
        return 0;
    }
    if (chan_flags(w0) & CHAN_ACK_REQ) {
        lane->ack_is_awaited = true;
    }
    atomic_store_explicit(&lane->next, ring_advance(ring, rx.slots),
                          memory_order_relaxed);
    return 1;
}

/* The same for any message of 'ring'.  The compiler makes a copy of dispatch()
 * for each frequent op, without the tests that the op decides. */
static PV_INLINE int
take_from_ring(struct lane *lane, struct ring_end *ring,
               struct cq_poller *poller)
{
    const struct chan_slot *slot = ring_rx_slot(ring);
    uint64_t w0 = 0;

    if (!ring_look(ring, &w0)) {
        return 0;
    }
#define CASE(OP) \
    case OP: return take_from_slots(lane, ring, poller, slot, w0, OP)
    if (PV_LIKELY((chan_flags(w0) & (CHAN_FIRST | CHAN_LAST | CHAN_POOL))
                  == (CHAN_FIRST | CHAN_LAST))) {
        switch (__builtin_expect(chan_op(w0), CHAN_OP_SEND)) {
            CASE(CHAN_OP_SEND);
            CASE(CHAN_OP_SEND_IMM);
            CASE(CHAN_OP_WRITE);
            CASE(CHAN_OP_WRITE_IMM);
            CASE(CHAN_OP_READ_REQ);
            CASE(CHAN_OP_FETCH_ADD);
            CASE(CHAN_OP_UD);
            CASE(CHAN_OP_ACK);
            CASE(CHAN_OP_READ_RESP);
            CASE(CHAN_OP_ATOMIC_RESP);
        }
    }
#undef CASE
    return take_from_transport(lane, poller);
}

/* Gives those that wait for room on 'lane' their turns.  Returns how many sent
 * something. */
static PV_NOINLINE unsigned int
run_turns(struct lane *lane, struct cq_poller *poller)
{
    if (turn_can_wait(lane, poller)) {
        return 0;
    } else if (PV_UNLIKELY(lane->n_missing)) {
        lane_flush(lane);       /* Turns would take all the room. */
    }
    return turn_run(lane, poller);
}

/* As lane_visit(), for a transport of messages. */
static unsigned int
serve_messages(struct lane *lane, struct cq_poller *poller)
{
    int n = 0, more = 0;

    while ((!lane->ring || lane_has_message(lane))
           && (more = take_from_transport(lane, poller)) > 0) {
        n += more;
        if (n >= LANE_BATCH || (poller && poller->got == poller->n)) {
            break;
        }
    }
    if (PV_UNLIKELY(more < 0)) {
        return 0;
    }

    unsigned int n_turns = list_is_empty(&lane->turns)
                           ? 0 : run_turns(lane, poller);
    if (n) {
        lane_took(lane, n, n < LANE_BATCH
                           && !(poller && poller->got == poller->n));
    } else {
        lane_idle(lane, poller);
    }
    /* The progress thread asks for this when it leaves a stream to pollers. */
    if (PV_UNLIKELY(atomic_load_explicit(&lane->stream.check_asked,
                                         memory_order_relaxed))
        && lane->transport) {
        lane_stream_unlist(lane);
        lane_stream_run_timers(lane, clock_now_ns());
    }
    lane_push(lane);
    return n + n_turns;
}

/* Returns true if 'lane', which is held and has a transport, has work that its
 * stream will not announce. */
static bool
has_work(const struct lane *lane)
{
    return lane->transport->unsent || lane->held_up || lane->n_missing
           || lane->ack_is_awaited || !list_is_empty(&lane->turns);
}

/* The program has taken a request from the stream of 'lane', and the peer
 * waits for the ACK.  Leaves that to the program's reply, if that pays. */
static void
defer_ack(struct lane *lane)
{
    if (!deferral_pays(&lane->deferral)) {
        lane_flush(lane);
        lane_push(lane);
    }
    lane_note_deferred(lane);
}

/* As lane_visit(), for a lane without a ring. */
static PV_NOINLINE unsigned int
visit_other(struct lane *lane, struct cq_poller *poller)
{
    struct transport_lane *t = lane->transport;
    bool is_fresh = lane_is_readable(lane) || !lane_is_in_set(lane);

    lane_set_readable(lane, false);
    if (PV_UNLIKELY(!t)) {
        return lane->offload ? lane->offload->progress(lane, poller) : 0;
    }
    if (poller) {
        lane_note_call(lane);
    }
    t->got = false;
    if (PV_UNLIKELY(lane_stream_is_over(lane))) {
        return 0;
    }
    t->fresh = is_fresh || t->due;
    t->quiet = false;
    lane->held_up = false;

    unsigned int n = PV_UNLIKELY(t->packets != NULL)
                     ? lane_packets_progress(lane, poller)
                     : serve_messages(lane, poller);
    if (poller && lane->ack_is_awaited && lane_is_in_set(lane)
        && !lane->volley.on) {
        defer_ack(lane);
    }
    if (lane->stream.fd >= 0) {
        /* After a message, the transport's buffer may hold further ones. */
        lane_want_visits(lane, n || has_work(lane) || !lane_is_in_set(lane));
        lane_set_readable(lane, t->fresh);
    }
    return n;
}

/* Serves 'lane', which the caller holds: takes incoming messages, sends what
 * waited for room, acknowledges.  Completions go to 'poller', if not NULL and
 * where they fit, and else to their CQs.  A stream is read only if it is
 * marked as readable (verbs/stream-set.h).
 *
 * Returns the number of messages taken and of QPs that sent something, 0 if
 * there was nothing. */
unsigned int
lane_visit(struct lane *lane, struct cq_poller *poller)
{
    if (!lane->ring) {
        return visit_other(lane, poller);
    }
    lane_set_readable(lane, false);
    lane->held_up = false;
    return serve_messages(lane, poller);
}

/* As lane_visit(), and reads a stream in any case. */
unsigned int
lane_progress(struct lane *lane, struct cq_poller *poller)
{
    lane_set_readable(lane, true);
    return lane_visit(lane, poller);
}

/* As cq_poll(), for one of the lanes of 'cq'.  The caller holds 'lane', which
 * has a ring and seems to have a message.  Releases it. */
int
lane_poll(struct cq *cq, int n, struct wc *wc, struct lane *lane)
    PV_NO_ANALYSIS
{
    struct cq_poller poller = { cq, wc, n, 0, cq_direct(cq) };
    struct ring_end *ring = lane->ring;
    int taken = 0, more = 0;

    if (!ring) {
        __builtin_unreachable();        /* The steps need not test it. */
    }
    lane->held_up = false;
    while ((more = take_from_ring(lane, ring, &poller)) > 0
           && ++taken < LANE_BATCH && poller.got != poller.n) {
        continue;
    }
    if (PV_LIKELY(taken && more >= 0)) {
        lane_took(lane, taken, !more && poller.got != poller.n);
    }
    if (PV_UNLIKELY(!list_is_empty(&lane->turns)) && more >= 0) {
        run_turns(lane, &poller);
    }
    if (PV_UNLIKELY(!poller.got || lane->unknown
                    || atomic_load_explicit(&lane->volley.on,
                                            memory_order_relaxed))) {
        return cq_poll_finish(poller.cq, poller.n, poller.wc, lane,
                              poller.got || taken ? poller.got : -1);
    }
    spin_unlock(&lane->lock);
    return poller.got;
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
