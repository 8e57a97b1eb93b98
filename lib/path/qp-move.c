/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "path/qp-move.h"

#include <errno.h>
#include <string.h>

#include "base/clock.h"
#include "hca/shadow.h"
#include "path/channel.h"
#include "path/qp-goal.h"
#include "path/spread.h"
#include "progress/progress.h"
#include "rc/requester.h"
#include "transport/transport-provider.h"
#include "verbs/cq.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"

/* How long a QP is held at most before it asks, or agrees: to be elsewhere in
 * its channel, and to follow the agent, which is worth waiting for. */
#define DRAIN_NS (20 * CLOCK_NS_PER_MS)
#define DRAIN_GOAL_NS (1000 * CLOCK_NS_PER_MS)

/* When an unanswered question is repeated: where messages get lost, and
 * elsewhere (the peer's QP may have gone without a word). */
#define AGAIN_LOSSY_NS (10 * CLOCK_NS_PER_MS)
#define AGAIN_NS (200 * CLOCK_NS_PER_MS)

/* Does QP's state allow it to move? */
static bool
may_move(const struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    return state == QPS_RTR || state == QPS_RTS || state == QPS_SQD;
}

/* Can 'qp' send requests, or is it in RTR, and has never sent one? */
static bool
is_sender(const struct qp *qp)
{
    return atomic_load_explicit(&qp->state, memory_order_relaxed) != QPS_RTR;
}

/* Says 'op' on 'lane', which is held, to the peer's QP 'peer_qpn', from ours,
 * 'qpn'.  'binding' is the peer's number, or 0.  Returns 0 or EAGAIN. */
static int
say_to(struct lane *lane, enum chan_op op, uint32_t peer_qpn, uint8_t binding,
       uint32_t qpn, struct chan_move msg)
{
    struct transport_lane *t = lane->transport;
    struct chan_hdr hdr = {
        .w0 = chan_w0(op, 0, CHAN_FIRST | CHAN_LAST, peer_qpn),
        .w1 = chan_w1(0, binding, 0),
    };

    msg.from = qpn;
    return t ? t->ops->send(t, hdr, &msg, sizeof msg, NULL, 0, 0) : EAGAIN;
}

/* The same, from 'qp' to its peer. */
static int
say(struct lane *lane, enum chan_op op, const struct qp *qp,
    struct chan_move msg)
{
    return say_to(lane, op, qp->peer_qpn, qp->binding.peer, qp->qpn, msg);
}

/* Declines the peer's last question to 'qp' on 'lane', which is held.  If
 * there is no room for that it will ask again. */
static void
decline(struct qp *qp, struct lane *lane, enum chan_move_reason reason)
{
    struct qp_move *move = qp_move(qp);

    move->answer = CHAN_OP_MOVE_DECLINE;
    say(lane, CHAN_OP_MOVE_DECLINE, qp,
        (struct chan_move) { .seq = move->peer_seq, .reason = reason });
}

/* Begins to move 'qp', whose lane is held, to 'target'.  Returns 0 or
 * ENOMEM. */
static int
begin(struct qp *qp, enum qp_move_state state, struct lane *target,
      uint64_t now_ns)
{
    struct qp_move *move = qp_move(qp);
    int error = cq_add_lane(qp->send_cq, target);

    if (!error) {
        error = cq_add_lane(qp->recv_cq, target);
        if (error) {
            cq_remove_lane(qp->send_cq, target);
        }
    }
    if (error) {
        return error;
    }
    move->state = state;
    move->target = target;
    move->deadline_ns = now_ns + (target->owner == qp_lane(qp)->owner
                                  ? DRAIN_NS : DRAIN_GOAL_NS);
    sq_hold(qp, target->offload != NULL);
    qp->bound = QP_MOVING;
    list_push_back(&qp->device->paths->moves, &move->node);
    return 0;
}

static void
end(struct qp_move *move)
{
    move->state = QP_MOVE_NONE;
    move->target = NULL;
    list_remove(&move->node);
}

/* 'qp' has its answer, or wants none any more.  Its target is held. */
static void
stop_arriving(struct qp *qp)
{
    qp_move(qp)->target->n_arriving--;
    atomic_store(&qp->arrival.waits_on, NULL);
}

/* The answer to 'qp' may be lost.  Its repetition may queue behind a request
 * that waits for another move, so the target must not wait for it. */
static void
doubt_answer(struct qp *qp)
{
    if (atomic_load(&qp->arrival.waits_on)) {
        atomic_store(&qp->arrival.defers, true);
        atomic_store(&qp->arrival.waits_on, NULL);
        device_kick(qp->device);
    }
}

/* 'qp' stays on its lane, which is held.  The caller lets it go on. */
static void
release(struct qp *qp)
{
    struct qp_move *move = qp_move(qp);
    struct lane *target = move->target;

    if (move->state == QP_MOVE_ASKED) {
        spin_lock(&target->lock);
        stop_arriving(qp);
        spin_unlock(&target->lock);
        arrival_end(qp, qp_lane(qp));
    }
    cq_remove_lane(qp->send_cq, target);
    cq_remove_lane(qp->recv_cq, target);
    qp->device->paths->n_stayed++;
    end(move);
    qp->bound = QP_BOUND;
}

/* The same, and goes on. */
static void
stay(struct qp *qp)
{
    release(qp);
    requester_run(qp, NULL);
}

/* Is nothing of 'qp', whose lane is held, under way, not even in part?  What
 * waits for a receive the peer has dropped. */
static bool
may_enter_device(const struct qp *qp)
{
    const struct send_queue *r = &qp->sq;

    return r->tail == r->sent && !r->sent_ofs && !r->fail_status
           && (qp->sq.wait == REQUESTER_RNR
               || (requester_is_settled(qp) && r->psn == r->hold_psn));
}

/* Is nothing of 'qp' under way that could not go on on its target? */
static bool
is_settled(const struct qp *qp)
{
    return !is_sender(qp)
           || (qp_move(qp)->target->offload ? may_enter_device(qp)
                                        : requester_is_settled(qp));
}

/* Returns true if 'qp', whose lane is held, has been held for too long.  A
 * stream takes a round trip and its backlog to drain, and carries the QP's
 * data meanwhile, unless the QP waits for a receive. */
static bool
is_overdue(const struct qp *qp, uint64_t now_ns)
{
    const struct lane *lane = qp_lane(qp);
    bool drains = lane->stream.fd >= 0 && !qp->sq.wait
                  && lane->owner == qp_move(qp)->target->owner;

    return now_ns >= qp_move(qp)->deadline_ns + (drains ? DRAIN_GOAL_NS : 0);
}

/* Reserves room for 'qp' on 'target', which is held.  Returns 0 or errno. */
static int
reserve(struct qp *qp, struct lane *target)
{
    int error = lane_reserve(target);
    return error || !target->offload ? error : shadow_reserve(qp, target);
}

/* Makes 'qp' one of 'target', where there is room reserved, from 'lane'; both
 * are held. */
static void
change_lane(struct qp *qp, struct lane *lane, struct lane *target)
{
    bool owes = !list_is_empty(&qp->resp.ack_node);
    bool replies = turn_is_in_line(&qp_rc(qp)->replies.turn);
    uint8_t wait = qp->sq.wait;
    struct lane_gone gone = lane->gone;

    lane_add_qp(target, qp);
    lane_remove_qp(lane, qp);
    lane->gone = gone;          /* It may come back. */
    atomic_store_explicit(&qp->lane, target, memory_order_release);
    if (target->offload) {
        shadow_enter(qp);
        return;
    }
    qp->bound = QP_BOUND;

    /* Nothing of this is there if the peer told the truth. */
    if (owes) {
        list_push_back(&target->ack_list, &qp->resp.ack_node);
    }
    if (replies) {
        turn_wait(target, &qp_rc(qp)->replies.turn);
    }
    if (wait) {
        requester_set_wait(qp, wait, qp_rc(qp)->resume_ns);
    }
}

static void
note_moved(struct qp *qp, const struct lane *from, struct lane *to)
{
    qp->device->paths->n_moved++;
    spread_arrived(qp, to, clock_now_ns());
    if (from->owner != to->owner) {
        qp_goal_arrived(qp);
    }
}

/* 'qp' has come from 'lane' to its target, which is held: it goes on. */
static void
arrive(struct qp *qp, struct lane *lane)
{
    cq_remove_lane(qp->send_cq, lane);
    cq_remove_lane(qp->recv_cq, lane);
    note_moved(qp, lane, qp_move(qp)->target);
    if (qp_move(qp)->target->stream.fd >= 0) {
        qp_move(qp)->target->stream.watched = true;
    }
    end(qp_move(qp));
    requester_run(qp, NULL);
}

/* Asks for the move of 'qp', on its lane, which is held. */
static void
ask(struct qp *qp, struct lane *lane, uint64_t now_ns)
{
    struct qp_move *move = qp_move(qp);
    struct chan_move msg = {
        .seq = move->seq,
        .psn = is_sender(qp) ? qp->sq.psn : CHAN_MOVE_NO_PSN,
        .target = move->target->number,
    };

    /* Not what the goal is: that may be another by now. */
    if (move->target->offload) {
        msg.target = CHAN_MOVE_DEVICE;
        msg.goal = shadow_join_number(qp, false);
    } else if (move->target->owner != lane->owner) {
        msg.target = CHAN_MOVE_GOAL;
        msg.goal = move->target->owner->id;
    }
    /* Without room, or if it gets lost, it is repeated. */
    int error = say(lane, CHAN_OP_MOVE_ASK, qp, msg);
    move->n_heard = lane->n_heard;
    move->again_ns = error ? 0
                     : now_ns + (lane->may_lose ? AGAIN_LOSSY_NS : AGAIN_NS);
}

/* Asks as soon as nothing is outstanding. */
static void
run_drain(struct qp *qp, struct lane *lane, uint64_t now_ns)
{
    struct qp_move *move = qp_move(qp);
    struct lane *target = move->target;

    if (lane->n_told || !is_settled(qp)) {
        if (is_overdue(qp, now_ns)) {
            move->declined = CHAN_MOVE_BUSY;
            stay(qp);
        }
        return;
    }
    /* Before the peer can know. */
    spin_lock(&target->lock);
    target->n_arriving++;
    atomic_store(&qp->arrival.waits_on, target);
    spin_unlock(&target->lock);
    qp->sq.hold_psn = qp->sq.psn;   /* Nothing more, also if it waits. */
    move->state = QP_MOVE_ASKED;
    move->seq++;
    ask(qp, lane, now_ns);
}

/* Asks again, but not a peer that neither reads nor sends: it may only be
 * stopped. */
static void
run_asked(struct qp *qp, struct lane *lane, uint64_t now_ns)
{
    const struct qp_move *move = qp_move(qp);
    struct transport_lane *t = lane->transport;
    bool is_due = now_ns >= move->again_ns;

    if (lane_stream_is_over(lane) || atomic_load(&lane->stream.is_silent)
        || (lane->may_lose && is_due && qp->type == QP_RC)) {
        doubt_answer(qp);
    }
    if (arrival_is_overdue(&qp->arrival, now_ns)) {
        arrival_end(qp, lane);
    }
    if (!move->again_ns
        || (is_due && (lane->may_lose || lane->n_heard != move->n_heard
                       || !t->ops->pending(t)))) {
        ask(qp, lane, now_ns);
    }
}

/* The peer's last question to 'qp' is answered by AGREE on 'lane'. */
static void
note_agreement(struct qp *qp, const struct lane *lane)
{
    struct qp_move *move = qp_move(qp);

    move->answer = CHAN_OP_MOVE_AGREE;
    move->agreed_channel = lane->owner->serial;
    move->agreed_lane = lane->number;
}

/* Agrees as soon as nothing is outstanding. */
static void
run_yield(struct qp *qp, struct lane *lane, uint64_t now_ns)
{
    struct qp_move *move = qp_move(qp);
    struct lane *target = move->target;
    struct chan_move msg = { .seq = move->peer_seq };
    int error = EAGAIN;

    if (is_settled(qp)) {
        spin_lock(&target->lock);
        error = reserve(qp, target);
        if (!error) {
            error = say(lane, CHAN_OP_MOVE_AGREE, qp, msg);
            if (error && target->offload) {
                shadow_unreserve(qp);
            }
        }
        if (!error) {
            note_agreement(qp, lane);
            change_lane(qp, lane, target);
            arrive(qp, lane);
        }
        lane_unlock(target);
    }
    if (error && (error != EAGAIN || is_overdue(qp, now_ns))) {
        decline(qp, lane, CHAN_MOVE_BUSY);
        stay(qp);
    }
}

/* Does what is to be done for 'qp', which is moving and whose lane is held. */
static void
run_qp(struct qp *qp, struct lane *lane, uint64_t now_ns)
{
    struct qp_move *move = qp_move(qp);

    if (!lane->transport
        || (move->state != QP_MOVE_ASKED
            && (!may_move(qp) || !lane_carries(move->target)))) {
        if (move->state == QP_MOVE_YIELD) {
            decline(qp, lane, CHAN_MOVE_NO_QP);
        }
        move->declined = CHAN_MOVE_NO_QP;
        stay(qp);
    } else if (move->state == QP_MOVE_DRAIN) {
        run_drain(qp, lane, now_ns);
    } else if (move->state == QP_MOVE_ASKED) {
        run_asked(qp, lane, now_ns);
    } else {
        run_yield(qp, lane, now_ns);
    }
}

/* Returns the lane that the peer of 'qp', on 'lane', wants to go to by 'msg',
 * or NULL if there is none, or not for this QP. */
static struct lane *
find_target(const struct qp *qp, const struct lane *lane,
            const struct chan_move *msg)
{
    struct lane *goal = qp_goal_lane(qp);

    if (msg->target == CHAN_MOVE_GOAL) {
        return goal && !goal->offload
               && (uint16_t) goal->owner->id == msg->goal ? goal : NULL;
    } else if (msg->target == CHAN_MOVE_DEVICE) {
        return goal && goal->offload
               && shadow_join_number(qp, true) == msg->goal ? goal : NULL;
    }
    return msg->target < PORT_CHANNEL_MAX_LANES
           ? lane->owner->lanes[msg->target] : NULL;
}

/* What is wrong with the move of 'qp' that its peer asks for?  Returns 0 or
 * an enum chan_move_reason. */
static unsigned int
check_ask(const struct qp *qp, const struct lane *lane,
          const struct chan_move *msg)
{
    const struct lane *target = find_target(qp, lane, msg);

    if (lane->owner->loop || !target || target == lane
        || !lane_carries(target)) {
        return CHAN_MOVE_NO_LANE;
    } else if (!may_move(qp)) {
        return CHAN_MOVE_NO_QP;
    }
    /* A question of an earlier life, or before it had drained. */
    uint32_t psn = msg->psn == CHAN_MOVE_NO_PSN ? qp->attr.rq_psn : msg->psn;
    return qp->type == QP_RC && psn != qp->resp.psn ? CHAN_MOVE_BUSY : 0;
}

/* Was the question 'msg' to 'qp' answered before? */
static bool
is_answered(const struct qp *qp, const struct chan_move *msg)
{
    return qp_move(qp)->asked && qp_move(qp)->answer
           && msg->seq == qp_move(qp)->peer_seq;
}

/* The question 'msg' came to 'qp', on 'lane', which is held.  Is it one to be
 * looked at?  If it was answered before, answers it again. */
static bool
is_new(struct qp *qp, struct lane *lane, const struct chan_move *msg)
{
    struct qp_move *move = qp_move(qp);
    int32_t ahead = msg->seq - move->peer_seq;

    if (is_answered(qp, msg)) {
        say(lane, move->answer, qp,
            (struct chan_move) { .seq = msg->seq, .reason = CHAN_MOVE_BUSY });
        return false;
    }
    /* In YIELD an answer comes; what is older was left lying elsewhere. */
    return !move->asked || ahead > 0;
}

/* The peer asks on 'lane', which is held. */
static void
handle_ask(struct lane *lane, const struct lane_told *told, uint64_t now_ns)
{
    const struct chan_move *msg = &told->msg;
    struct qp *qp = id_table_lookup(&lane->device->qps, told->qpn);

    if (qp && !binding_accepts(&qp->binding, told->binding)) {
        qp = NULL;              /* A question of a past connection. */
    }
    if (qp && !qp->bound && qp->wished) {
        /* A traveller's may be from the channel's last use. */
        if (msg->from == qp->attr.dest_qpn && !qp->travels) {
            qp_move(qp)->early_on = lane;   /* See qp_move_bound(). */
            qp_move(qp)->early_epoch = lane->epoch;
            qp_move(qp)->early = *msg;
        }
        return;
    } else if (!qp || !qp->bound || !lane->owner || qp->peer_qpn != msg->from
               || (qp_lane(qp)->owner != lane->owner
                   && !is_answered(qp, msg))) {
        say_to(lane, CHAN_OP_MOVE_DECLINE, msg->from, 0, told->qpn,
               (struct chan_move) { .seq = msg->seq,
                                    .reason = CHAN_MOVE_NO_QP });
        return;
    }
    struct qp_move *move = qp_move(qp);
    bool here = qp_lane(qp) == lane;
    if (here && move->state == QP_MOVE_ASKED && !lane->side) {
        return;                 /* Our question counts. */
    } else if (!is_new(qp, lane, msg)) {
        return;
    }
    if (here && move->state != QP_MOVE_NONE) {
        stay(qp);
    }
    move->asked = true;
    move->answer = 0;
    move->peer_seq = msg->seq;
    if (!here && move->state == QP_MOVE_NONE
        && find_target(qp, lane, msg) == qp_lane(qp)) {
        note_agreement(qp, lane);
        say(lane, CHAN_OP_MOVE_AGREE, qp,
            (struct chan_move) { .seq = msg->seq });
        return;
    }
    unsigned int reason = here ? check_ask(qp, lane, msg) : CHAN_MOVE_BUSY;
    if (!reason && begin(qp, QP_MOVE_YIELD,
                         find_target(qp, lane, msg), now_ns)) {
        reason = CHAN_MOVE_BUSY;
    }
    if (reason) {
        decline(qp, lane, reason);
    } else {
        run_yield(qp, lane, now_ns);
    }
}

/* The peer answers on 'lane', which is held. */
static void
handle_answer(struct lane *lane, const struct lane_told *told)
{
    struct qp *qp = lane_lookup_qp(lane, told->qpn);
    const struct chan_move *msg = &told->msg;

    if (!qp || qp_move(qp)->state != QP_MOVE_ASKED
        || qp_move(qp)->seq != msg->seq
        || qp->peer_qpn != msg->from
        || !binding_accepts(&qp->binding, told->binding)) {
        return;                 /* To an old question, or to none. */
    }
    struct qp_move *move = qp_move(qp);
    if (told->op == CHAN_OP_MOVE_DECLINE) {
        move->declined = msg->reason ? msg->reason : CHAN_MOVE_BUSY;
        stay(qp);
        return;
    }
    struct lane *target = move->target;
    spin_lock(&target->lock);
    /* On a dead lane over memory or a stream it fails as all there do. */
    int error = target->path == PORT_PATH_HCA && !lane_carries(target)
                ? ENODEV : reserve(qp, target);
    stop_arriving(qp);
    if (!error) {
        move->declined = 0;
        change_lane(qp, lane, target);
        arrive(qp, lane);
    }
    lane_unlock(target);
    arrival_end(qp, lane);
    if (error) {
        /* The peer is elsewhere already, and we cannot follow. */
        move->state = QP_MOVE_DRAIN;    /* It arrives no more. */
        release(qp);
        failure_record(qp, WC_WR_FLUSH_ERR, FAILURE_MOVE);
        qp_set_error(qp, NULL);
    }
}

/* Begins the move of 'qp' again that was cut short, if any.  'qp' has just
 * been bound, and has sent nothing since.  The mutex and its lane are held. */
void
qp_move_resume(struct qp *qp, uint64_t now_ns)
{
    const struct channel *channel = qp_lane(qp)->owner;
    uint8_t number = qp_move(qp)->unfinished_lane;

    qp_move(qp)->unfinished_lane = 0;
    if (number && qp->travels && channel && channel->lanes[number]) {
        begin(qp, QP_MOVE_DRAIN, channel->lanes[number], now_ns);
    }
}

/* 'qp' is bound now: what may its peer, who was told so earlier, have asked
 * already?  The mutex is held, no lane is. */
void
qp_move_bound(struct qp *qp, uint64_t now_ns)
{
    struct lane_told told = { .qpn = qp->qpn, .msg = qp_move(qp)->early };
    struct lane *lane = qp_lane(qp);

    if (qp_move(qp)->early_on == lane) {
        spin_lock(&lane->lock);
        if (lane->transport && lane->epoch == qp_move(qp)->early_epoch) {
            handle_ask(lane, &told, now_ns);
        }
        lane_unlock(lane);
    }
    qp_move(qp)->early_on = NULL;
}

/* Begins the new stream of 'lane' with each AGREE that the last one may have
 * lost.  The mutex and 'lane' are held. */
void
qp_move_repeat_agreements(struct lane *lane)
{
    LIST_FOR_EACH (struct qp, qp, device_node, &lane->device->qp_list) {
        const struct qp_move *move = qp_move(qp);

        if (move->answer == CHAN_OP_MOVE_AGREE
            && move->agreed_channel == lane->owner->serial
            && move->agreed_lane == lane->number) {
            say(lane, CHAN_OP_MOVE_AGREE, qp,
                (struct chan_move) { .seq = move->peer_seq });
        }
    }
}

/* Handles what the peer of 'lane' told. */
static void
run_told(struct lane *lane, uint64_t now_ns)
{
    struct lane_told told[LANE_MAX_TOLD];

    spin_lock(&lane->lock);
    uint32_t n = lane->n_told;
    memcpy(told, lane->told, n * sizeof told[0]);
    lane->n_told = 0;
    for (uint32_t i = 0; i < n && lane->transport; i++) {
        if (told[i].op == CHAN_OP_MOVE_ASK) {
            handle_ask(lane, &told[i], now_ns);
        } else {
            handle_answer(lane, &told[i]);
        }
    }
    lane_unlock(lane);
}

/* Goes on with all moves, and with what peers told.  The mutex is held. */
void
qp_move_run(struct device *device, uint64_t now_ns)
{
    if (PV_UNLIKELY(atomic_load_explicit(&device->told,
                                         memory_order_relaxed))) {
        atomic_store(&device->told, false);
        for (size_t i = 1; i < device->n_lanes; i++) {
            run_told(device->lanes[i], now_ns);
        }
    }
    for (struct list *node = device->paths->moves.next, *next;
         node != &device->paths->moves; node = next) {
        struct qp *qp = LIST_ELEMENT(node, struct qp, move_room);
        struct lane *lane = qp_lane(qp);
        next = node->next;
        spin_lock(&lane->lock);
        run_qp(qp, lane, now_ns);
        lane_unlock(lane);
    }
}

/* Begins to move 'qp' and its peer to 'target', a lane of their channel or of
 * the QP's goal.  The mutex is held.  Whether it came about shows later: in
 * the QP's lane and in move.declined.
 *
 * Returns 0; EBUSY if it is moving already; EINVAL if it is in no state to;
 * ENOENT if there is no such lane, or it is on it; ENOMEM. */
int
qp_move_to(struct qp *qp, struct lane *target, uint64_t now_ns)
{
    struct lane *lane = qp_lane(qp);
    int error;

    if (!qp->bound || qp->bound == QP_OFFLOADED || !lane->owner
        || lane->owner->loop || (qp->type != QP_RC && qp->type != QP_UC)) {
        return EINVAL;
    } else if (qp_move(qp)->state != QP_MOVE_NONE) {
        return EBUSY;
    } else if (!target || target == lane || !lane_carries(target)) {
        return ENOENT;
    }
    spin_lock(&lane->lock);
    if (may_move(qp) && lane->transport) {
        error = begin(qp, QP_MOVE_DRAIN, target, now_ns);
    } else {
        error = EINVAL;
    }
    if (!error) {
        run_drain(qp, lane, now_ns);
    }
    lane_unlock(lane);
    if (!error) {
        device_kick(qp->device);
    }
    return error;
}

/* The same, to the lane with 'lane_number' of their channel. */
int
qp_move_start(struct qp *qp, unsigned int lane_number, uint64_t now_ns)
{
    const struct channel *channel = qp_lane(qp)->owner;

    return qp_move_to(qp, channel && lane_number < PORT_CHANNEL_MAX_LANES
                      ? channel->lanes[lane_number] : NULL, now_ns);
}

/* 'qp' leaves its lane, for good, and whatever move it was in.  The mutex is
 * held, no lane is. */
void
qp_move_end(struct qp *qp)
{
    struct lane *lane = qp_lane(qp);
    struct qp_move *move = qp_move(qp);

    spin_lock(&lane->lock);
    if (move->state == QP_MOVE_YIELD) {
        decline(qp, lane, CHAN_MOVE_NO_QP);
    } else if (move->target && move->target->owner == lane->owner) {
        move->unfinished_lane = move->target->number;
    }
    if (move->state != QP_MOVE_NONE) {
        release(qp);
    }
    move->asked = false;
    move->answer = 0;
    lane_unlock(lane);
}

static void
note_leaving(struct qp *qp)
{
    qp_move(qp)->early_on = NULL;
    if (qp_lane(qp) == device_limbo(qp->device) || qp->type == QP_UD) {
        return;
    }
    if (atomic_load(&qp->state) == QPS_RESET) {
        /* Nothing that has come is left for its next connection. */
        lane_drain(qp_lane(qp));
    }
    qp_move_end(qp);
    qp->goal = NULL;
    *qp_goal(qp) = (struct qp_goal) { .asks = false };
}

static void
note_restarted(struct qp *qp)
{
    qp_move(qp)->again_ns = 0;
    doubt_answer(qp);
}

static const struct lane *
get_target(const struct qp *qp)
{
    return qp_move(qp)->target;
}

/* Makes '*paths', which is zeroed, that of 'device'. */
void
paths_init(struct paths *paths, struct device *device)
{
    static const struct qp_observer observer = {
        .leaving = note_leaving, .ready = qp_goal_wake, .moved = note_moved,
        .restarted = note_restarted, .target = get_target,
        .catch_up = channel_catch_up,
    };

    list_init(&paths->moves);
    list_init(&paths->closed_channels);
    device->paths = paths;
    device->observer = &observer;
}
