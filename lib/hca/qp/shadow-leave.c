/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Live QPs leave a device, to go on on a software path.
 *
 *     STAYS --> HOLDS --> LEFT --> on the other lane
 *
 *     HOLDS  posts nothing more; what was posted is executed, if it can be;
 *            LEAVING is said, and DRAINED when nothing is outstanding
 *     LEFT   the physical QP is in ERR and polled dry; LEFT is said, with how
 *            far its responder came.  When the peer's LEFT is there, too, it
 *            is known what has to be repeated
 *
 * Usually both are drained before either leaves, and nothing is repeated.
 *
 * Everything here runs with the device's mutex held. */

#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"

#include <errno.h>

#include "base/clock.h"
#include "verbs/cq.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"

/* How long what is under way may take; or get no further, if there is among it
 * what in doubt costs the QP; and how long that, in all. */
#define DRAIN_NS (300 * CLOCK_NS_PER_MS)
#define DRAIN_MAX_NS (5000 * CLOCK_NS_PER_MS)

/* When what was said is said again to a peer that seems not to have heard. */
#define AGAIN_NS (200 * CLOCK_NS_PER_MS)

/* How long a QP that has left waits for a word of its peer, at least; and for
 * it to leave, too, and to hear where to go. */
#define ANSWER_NS (500 * CLOCK_NS_PER_MS)
#define PATIENCE_NS (PORT_PATIENCE_MS * CLOCK_NS_PER_MS)
#define PARK_NS (20000 * CLOCK_NS_PER_MS)

/* Is 'qp' on its way from a device, for good? */
bool
shadow_is_leaving(const struct qp *qp)
{
    return qp->bound == QP_OFFLOADED && qp->shadow->leave == SHADOW_LEFT;
}

/* Did 's', which is sealed, fail for more than that the peer, or the device,
 * does not answer any more? */
bool
shadow_failed_itself(const struct shadow_qp *s)
{
    const struct shadow_link *link = s->sl->link;

    if (s->sl->native || link->gone) {
        return s->sl->native;
    }
    /* rdma_rxe flushes all QPs when its Ethernet device goes down. */
    return s->blamed || (s->failed ? s->fail_status != WC_RETRY_EXC_ERR
                                   : !hca_port_is_down(link->hca));
}

/* Returns how the agent calls the channel with 'serial', or 0. */
static uint32_t
id_of(const struct device *device, uintptr_t serial)
{
    const struct channel *c = channel_find_serial(device, serial);
    return c ? c->id : 0;
}

/* Tells the peer of 'qp', which is on its way from the device of 'channel', in
 * which 'state' it is; LEFT with what was noted then. */
static void
tell(struct qp *qp, uintptr_t channel, uint32_t state, uintptr_t goal)
{
    struct device *device = qp->device;
    bool left = state == PORT_HCA_QP_LEFT;
    struct port_msg_hca_qp msg = {
        .channel = id_of(device, channel), .qpn = qp->qpn,
        .peer_qpn = qp->peer_qpn, .state = state,
        .hca_qpn = qp->left.hca_qpn,
        .psn = left ? qp->left.psn : 0, .error = left ? qp->left.error : 0,
        .goal = id_of(device, goal),
    };

    if (msg.channel && (msg.goal || left)) {
        attach_notify(&device->attach, &msg.hdr, PORT_MSG_HCA_QP, sizeof msg);
        session_sent(device);
    }
}

static bool
is_drained(const struct shadow_qp *s)
{
    const struct send_queue *r = &s->qp->sq;
    struct lane *lane = s->sl->lane;

    spin_lock(&lane->lock);
    bool drained = r->tail == r->sent;
    spin_unlock(&lane->lock);
    return drained;
}

/* Says how 's', which is on its way, stands.  Its lane is not held. */
void
shadow_leave_tell(struct shadow_qp *s)
{
    uint32_t state = s->leave == SHADOW_LEFT ? PORT_HCA_QP_LEFT
                     : is_drained(s) ? PORT_HCA_QP_DRAINED
                     : PORT_HCA_QP_LEAVING;

    tell(s->qp, s->sl->channel ? s->sl->channel->serial : 0, state, s->goal);
    s->told_drained = state == PORT_HCA_QP_DRAINED;
    s->again_ns = clock_now_ns() + AGAIN_NS;
}

/* The agents may have lost what was said on 'channel': says it again for
 * 'qp', if that has left it and is elsewhere. */
void
shadow_leave_repeat(struct qp *qp, const struct channel *channel)
{
    if (!qp->shadow && qp->left.channel == channel->serial) {
        tell(qp, channel->serial, PORT_HCA_QP_LEFT, qp->left.goal);
    }
}

/* Returns the channel that 's' and its peer are to go to, or NULL if that is
 * not known, yet: side 0's goal counts, unless it had none when it left. */
static struct channel *
destination(const struct shadow_qp *s)
{
    bool first = !s->sl->lane->side;
    uintptr_t theirs = s->peer_leave == PORT_HCA_QP_LEFT ? s->peer_goal : 0;
    uintptr_t goal = first ? s->goal : theirs;

    if (!goal) {
        goal = first ? theirs : s->goal;
    }
    return goal ? channel_find_serial(s->sl->device, goal) : NULL;
}

/* The peer of 's', which has left, may be on the new lane before the agents
 * have said which that is. */
static void
expect_arrival(struct shadow_qp *s)
{
    atomic_store(&s->qp->arrival.waits_anywhere, !s->peer_gone);
}

/* 's' is on its way no more.  Its lane may be held. */
void
shadow_leave_end(struct shadow_qp *s)
{
    list_remove(&s->leave_node);
    atomic_store(&s->qp->arrival.waits_anywhere, false);
}

/* Where 's' is told to go, for LEFT to say: nowhere if that is here. */
static void
note_goal(struct shadow_qp *s)
{
    const struct channel *goal = s->qp->goal;
    bool told = s->leave == SHADOW_LEFT && (s->goal || !s->sl->lane->side);

    if (!told) {
        s->goal = goal && goal != s->sl->channel ? goal->serial : 0;
    }
}

/* From now on 's', whose lane is held, posts nothing. */
static void
hold(struct shadow_qp *s, uint64_t now_ns)
{
    s->leave = SHADOW_HOLDS;
    s->had_rts = s->rts;
    s->rts = false;             /* So that shadow_begin() is asked. */
    express_chill(qp_express(s->qp));
    s->qp->left = (struct qp_left) { .hca_qpn = s->hca_qpn };
    s->told_drained = false;
    s->held_ns = now_ns;
    s->held_tail = s->qp->sq.tail;
    s->leave_ns = now_ns + DRAIN_NS;
    list_push_back(&s->sl->device->hca->leaving, &s->leave_node);
}

/* 's', whose lane is held, stays after all. */
static void
resume(struct shadow_qp *s)
{
    s->leave = SHADOW_STAYS;
    s->rts = s->had_rts;
    list_remove(&s->leave_node);
    shadow_run(s->qp, NULL);
}

/* Asks the device how far the requests of the peer came. */
static void
note_progress(struct shadow_qp *s)
{
    struct qp_left *left = &s->qp->left;
    uint32_t psn;

    left->channel = s->sl->channel ? s->sl->channel->serial : 0;
    left->goal = s->goal;
    left->error = hca_qp_rq_psn(s->hca, &psn);
    left->psn = left->error ? 0 : psn & CHAN_PSN_MASK;
}

/* Makes 'qp' one of 'target', where there is room reserved, from 'lane'; both
 * are held. */
static void
change_lane(struct qp *qp, struct lane *lane, struct lane *target)
{
    lane_add_qp(target, qp);
    shadow_leave(qp);
    lane_remove_qp(lane, qp);
    qp->bound = QP_BOUND;
    qp->resp.syndrome = 0;
    qp->resp.nak_sent = false;
    if (qp->srq) {
        qp->shares_here = true;
        atomic_fetch_add(&qp->srq->n_here, 1);
    }
    atomic_store_explicit(&qp->lane, target, memory_order_release);
}

/* 's', both of whose ends have left, goes to 'target'.  Returns 0, ENOMEM, or
 * EIO if it fails instead. */
static int
go_on(struct shadow_qp *s, struct lane *target)
{
    struct lane *lane = s->sl->lane;
    struct qp *qp = s->qp;
    int error;

    spin_lock(&lane->lock);
    spin_lock(&target->lock);
    error = lane_reserve(target);
    if (!error && atomic_load(&qp->state) == QPS_ERR) {
        error = EIO;
    } else if (!error && !shadow_settle(s)) {
        sq_fail(qp, WC_RETRY_EXC_ERR, 0, NULL);
        error = EIO;
    } else if (!error) {
        change_lane(qp, lane, target);
        sq_run(qp, NULL);
        if (target->stream.fd >= 0) {
            target->stream.watched = true;
        }
    }
    lane_unlock(target);
    spin_unlock(&lane->lock);
    return error;
}

/* Lets 's' arrive where it is to go, if that can be. */
static void
arrive(struct shadow_qp *s, uint64_t now_ns)
{
    struct channel *c = destination(s);
    struct lane *target = c ? c->lanes[0] : NULL;
    struct lane *lane = s->sl->lane;
    struct qp *qp = s->qp;

    if (!target || !target->transport || cq_add_lane(qp->send_cq, target)) {
        return;
    }
    if (cq_add_lane(qp->recv_cq, target)) {
        cq_remove_lane(qp->send_cq, target);
        return;
    }
    int error = go_on(s, target);
    if (error) {
        cq_remove_lane(qp->send_cq, target);
        cq_remove_lane(qp->recv_cq, target);
        if (error == EIO) {
            shadow_leave_end(s);
        }
        return;
    }
    cq_remove_lane(qp->send_cq, lane);
    cq_remove_lane(qp->recv_cq, lane);
    qp->device->observer->moved(qp, lane, target);
    device_kick(qp->device);
}

/* Seals 's', which holds and whose lane is held. */
static void
seal(struct shadow_qp *s, uint64_t now_ns)
{
    shadow_seal(s->qp, NULL);
    /* Where it is stuck, what the peer knows to be received may be lost. */
    if (s->stuck || ((s->failed || s->blamed) && shadow_failed_itself(s))) {
        shadow_fail(s, NULL);
        return;
    }
    s->leave = SHADOW_LEFT;
    s->leave_ns = now_ns + PARK_NS;
}

/* Gives 's', which holds and whose lane is held, more time if it gets on with
 * what cannot be repeated.  Who is done gives it to a peer that is not: that
 * leaves, and says so, when it is stuck. */
static void
be_patient(struct shadow_qp *s, uint64_t now_ns)
{
    const struct send_queue *r = &s->qp->sq;
    bool more = r->tail == r->sent
                ? s->peer_leave != 0
                : r->tail != s->held_tail && shadow_needs_device(s);

    if (more && now_ns - s->held_ns < DRAIN_MAX_NS) {
        s->leave_ns = now_ns + DRAIN_NS;
    }
    s->held_tail = r->tail;
}

/* Goes on with 's', which holds. */
static void
run_holds(struct shadow_qp *s, uint64_t now_ns)
{
    const struct send_queue *r = &s->qp->sq;
    struct lane *lane = s->sl->lane;
    bool say = now_ns >= s->again_ns;

    note_goal(s);
    spin_lock(&lane->lock);
    be_patient(s, now_ns);
    bool drained = r->tail == r->sent;
    if (s->peer_leave == PORT_HCA_QP_LEFT || s->lost || s->sl->link->gone
        || (drained && s->peer_leave == PORT_HCA_QP_DRAINED)
        || (s->peer_leave && now_ns >= s->leave_ns)) {
        seal(s, now_ns);
    } else if (now_ns >= s->leave_ns || s->peer_gone) {
        resume(s);
    } else if (drained && !s->told_drained) {
        say = true;
    }
    spin_unlock(&lane->lock);
    if (s->leave == SHADOW_LEFT) {
        note_progress(s);
        expect_arrival(s);
        say = true;
    }
    if (!s->leave && s->rtr && !s->sealed && !s->unfit) {
        s->ready_due = true;
        shadow_tell_ready(s);
    } else if (say && s->leave) {
        shadow_leave_tell(s);
    }
}

/* Returns how long 's', which has left, waits for a word of its peer.  A QP
 * that has lost its own port or device still has its retries to spend.
 *
 * The word comes by both agents.  Silence therefore says little of the peer if
 * the fault is known to be here, or while our agent restarts. */
static uint64_t
answer_time_ns(const struct shadow_qp *s, uint64_t now_ns)
{
    const struct device *device = s->sl->device;
    uint64_t timeout_ns = sq_ack_timeout_ns(s->qp);
    uint64_t budget_ns = s->failed ? 0 : timeout_ns >= PARK_NS ? PARK_NS
                         : timeout_ns * (s->qp->attr.retry_cnt + 1u);

    if (atomic_load_explicit(&device->fails_fast, memory_order_relaxed)) {
        return ANSWER_NS + budget_ns;
    }
    if (device->down
        || (device->resumed_ns && now_ns < device->resumed_ns + PATIENCE_NS)) {
        return PARK_NS;
    }
    return s->failed ? ANSWER_NS : PATIENCE_NS + budget_ns;
}

/* Goes on with 's', which has left. */
static void
run_left(struct shadow_qp *s, uint64_t now_ns)
{
    struct lane *lane = s->sl->lane;
    uintptr_t goal = s->goal;

    note_goal(s);
    expect_arrival(s);
    if (s->goal != goal) {
        s->qp->left.goal = s->goal;
        shadow_leave_tell(s);
    }
    if (s->peer_leave == PORT_HCA_QP_LEFT && !s->peer_gone
        && (destination(s) || now_ns < s->leave_ns)) {
        arrive(s, now_ns);
    } else if ((now_ns >= s->leave_ns
                || (!s->peer_leave
                    && now_ns + PARK_NS
                       >= s->leave_ns + answer_time_ns(s, now_ns)))
               && !s->peer_gone) {
        spin_lock(&lane->lock);
        s->peer_gone = true;
        s->qp->engine->peer_died(s->qp, NULL);
        spin_unlock(&lane->lock);
    }
}

static void
run(struct shadow_qp *s, uint64_t now_ns)
{
    if (atomic_load(&s->qp->state) == QPS_ERR) {
        shadow_leave_end(s);
    } else if (s->leave == SHADOW_HOLDS) {
        run_holds(s, now_ns);
    }
    if (atomic_load(&s->qp->state) != QPS_ERR && s->leave == SHADOW_LEFT) {
        run_left(s, now_ns);
    }
}

/* Makes those leave whose devices, or peers, do not answer any more. */
static void
find_lost(struct device *device)
{
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        struct shadow_qp *s = qp->shadow;
        if (!s || s->sl->native || (!s->lost && !s->sl->link->gone)) {
            continue;
        }
        spin_lock(&s->sl->lane->lock);
        if (s->leave == SHADOW_STAYS && atomic_load(&qp->state) != QPS_ERR) {
            hold(s, clock_now_ns());
        }
        spin_unlock(&s->sl->lane->lock);
    }
}

/* Goes on with all QPs that are on their way from devices. */
void
shadow_leave_run(struct device *device)
{
    bool lost = PV_UNLIKELY(atomic_load_explicit(&device->hca->lost,
                                                 memory_order_relaxed))
                && atomic_exchange(&device->hca->lost, false);

    if (lost) {
        find_lost(device);
    }
    for (struct list *node = device->hca->leaving.next, *next;
         node != &device->hca->leaving; node = next) {
        next = node->next;
        run(LIST_ELEMENT(node, struct shadow_qp, leave_node), clock_now_ns());
    }
    if (lost) {
        shadow_atomic_give_up(device);
    }
}

/* 'qp', which is on a device, is to be elsewhere.  Returns false if there is
 * nothing to be done about it. */
bool
shadow_go(struct qp *qp, uint64_t now_ns)
{
    struct shadow_qp *s = qp->shadow;
    struct lane *lane = atomic_load(&qp->lane);

    spin_lock(&lane->lock);
    bool can = s && !s->peer_gone && atomic_load(&qp->state) != QPS_ERR;
    if (can && s->leave == SHADOW_STAYS && !s->sealed) {
        hold(s, now_ns);
        s->again_ns = now_ns;
    }
    spin_unlock(&lane->lock);
    if (can) {
        device_kick(qp->device);
    }
    return can;
}

/* Notes what the peer of 's' says of its way from the device. */
static void
note_peer(struct shadow_qp *s, const struct port_msg_hca_qp *msg)
{
    const struct channel *goal = msg->goal
                                 ? channel_find(s->sl->device, msg->goal)
                                 : NULL;

    if (s->peer_leave != PORT_HCA_QP_LEFT) {
        s->peer_leave = msg->state;     /* Until then it may also stay. */
    }
    if (msg->state == PORT_HCA_QP_LEFT) {
        s->peer_psn = msg->psn;
        s->peer_error = msg->error;
        s->peer_goal = goal == s->sl->channel ? 0
                       : goal ? goal->serial
                       : msg->goal ? UINTPTR_MAX : 0;   /* None of ours. */
    }
}

/* HCA_QP, from a peer that is on its way from the device, about 's'. */
void
shadow_leave_heard(struct shadow_qp *s, const struct port_msg_hca_qp *msg)
{
    struct device *device = s->sl->device;
    struct lane *lane = s->sl->lane;
    uint64_t now_ns = clock_now_ns();

    if (atomic_load(&s->qp->state) == QPS_ERR) {
        shadow_tell_qp(device, s, PORT_HCA_QP_SEALED);
        return;
    }
    note_peer(s, msg);
    spin_lock(&lane->lock);
    if (s->leave == SHADOW_STAYS && msg->state == PORT_HCA_QP_LEFT
        && !s->sealed) {
        hold(s, now_ns);
    }
    spin_unlock(&lane->lock);
    if (s->leave) {
        run(s, now_ns);
        shadow_reap(device);
    }
}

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

/* Counts how many of the requests of 's' that did not complete the peer has
 * executed.  Returns false if what it says cannot be. */
static bool
count_executed(const struct shadow_qp *s, uint32_t *np)
{
    const struct send_queue *r = &s->qp->sq;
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
    uint32_t all = (qp_express(s->qp)->next_psn - first) & CHAN_PSN_MASK;
    while (i != r->sent
           && ((sq_entry(s->qp, i)->psn_last + 1 - first) & CHAN_PSN_MASK)
              <= done) {
        i++;
    }
    *np = i - r->tail;
    return done <= all;
}

/* Does all that 's' has posted do no harm when it is executed twice? */
static bool
may_repeat(const struct shadow_qp *s)
{
    const struct send_queue *r = &s->qp->sq;

    for (uint32_t i = r->tail; i != r->sent; i++) {
        const struct swqe *wqe = sq_entry(s->qp, i);
        if (wqe->opcode != WR_RDMA_READ && !wqe_is_local(wqe)) {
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
    const struct send_queue *r = &s->qp->sq;

    for (uint32_t i = r->tail; i != r->sent; i++) {
        const struct swqe *wqe = sq_entry(s->qp, i);
        if (wqe->opcode != WR_RDMA_READ && !wqe_is_local(wqe)
            && (hides_psn || wqe_is_rd(wqe))) {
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
    struct send_queue *r = &qp->sq;
    uint32_t n_executed = 0, n_rd = 0, n_psns = 0;

    if (qp->type == QP_UC) {
        n_executed = r->sent - r->tail;         /* Or lost. */
    } else if (s->peer_error ? !may_repeat(s)
                             : !count_executed(s, &n_executed)) {
        return false;
    }
    while (n_executed && (qp->type == QP_UC
                          || !wqe_is_rd(sq_entry(qp, r->tail)))) {
        sq_complete(qp, WC_SUCCESS, 0, NULL);
        n_executed--;
    }
    for (uint32_t i = 0; i < n_executed; i++) {
        const struct swqe *wqe = sq_entry(qp, r->tail + i);
        if (wqe_is_rd(wqe) && wqe->opcode != WR_RDMA_READ) {
            return false;       /* Its result is lost. */
        }
        n_rd += wqe_is_rd(wqe);
        n_psns += wqe_is_local(wqe) ? 0 : chan_n_segments(wqe->length);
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
    qp->engine->forget_sends(qp);
    if (r->draining && r->tail == r->held_from) {
        sq_drained(qp);
    }
    return true;
}

/* What a device cannot carry.
 *
 * A port's attributes hold on every path; a device has limits of its own, and
 * no memory windows or scattered regions of ours.  A QP that it cannot have at
 * all is said to have FAILED when it is bound (shadow_bind()).  One that comes
 * to a request, or a receive, that cannot be there posts nothing more, and
 * UNFIT is said: then the agents give it, and its peer, a channel without a
 * device, and they leave as others do (shadow-leave.c).  Nothing is in doubt.
 *
 * With native peers there is no other path: the request fails. */

/* 's', whose lane is held, cannot go on on the device, for 'why', an errno
 * with SHADOW_UNFIT. */
void
shadow_unfit(struct shadow_qp *s, int why)
{
    if (!s->unfit && !s->sealed) {
        s->unfit = why & ~SHADOW_UNFIT;
        express_chill(qp_express(s->qp));
        atomic_store(&s->sl->device->hca->unfit, true);
        device_kick(s->sl->device);
    }
}

/* Has 'qp', which is on a device, leave it although it fits.  Returns false if
 * it cannot, because it has failed or lost its peer. */
bool
shadow_evict(struct qp *qp)
{
    struct shadow_qp *s = qp->shadow;
    struct lane *lane = atomic_load(&qp->lane);

    spin_lock(&lane->lock);
    bool can = !s->peer_gone && atomic_load(&qp->state) != QPS_ERR;
    if (can) {
        shadow_unfit(s, ESHUTDOWN | SHADOW_UNFIT);
    }
    spin_unlock(&lane->lock);
    return can;
}

/* Says so to the agents, if it is so.  The mutex is held. */
void
shadow_unfit_tell(struct shadow_qp *s)
{
    struct device *device = s->sl->device;
    struct port_msg_hca_qp msg = {
        .channel = s->sl->channel ? s->sl->channel->id : 0,
        .qpn = s->qp->qpn, .peer_qpn = s->qp->peer_qpn,
        .state = PORT_HCA_QP_UNFIT, .hca_qpn = s->hca_qpn,
    };

    spin_lock(&s->sl->lane->lock);
    msg.error = s->sealed ? 0 : s->unfit;
    spin_unlock(&s->sl->lane->lock);
    if (msg.error && msg.channel) {
        s->told_unfit = true;
        attach_notify(&device->attach, &msg.hdr, PORT_MSG_HCA_QP, sizeof msg);
        session_sent(device);
    }
}

/* Tells the agents of those that they have not heard of.  The mutex is
 * held. */
void
shadow_unfit_run(struct device *device)
{
    if (PV_LIKELY(!atomic_load_explicit(&device->hca->unfit,
                                        memory_order_relaxed))
        || !atomic_exchange(&device->hca->unfit, false)) {
        return;
    }
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (qp->shadow && !qp->shadow->told_unfit) {
            shadow_unfit_tell(qp->shadow);
        }
    }
}
