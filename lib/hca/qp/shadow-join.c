/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Live QPs come from a software path to a device.
 *
 *     joins    its shadow is made and connected to the peer's, while the QP
 *              runs on where it is
 *     moves    as between any two lanes (qp-move.h), but for this: it waits
 *              until what it has begun is executed to its end, since no
 *              device goes on in the middle of a message.  What waits for a
 *              receive was not begun, as far as the peer's memory goes
 *     is there lends its receives, says READY, and sends when the peer has
 *              said so, too
 *
 * So nothing is in doubt, and where a device does not take it the QP has not
 * noticed.  The QP's own PSNs stand still until it leaves again, see
 * shadow-leave.c.
 *
 * Everything here runs with the device's mutex held. */

#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"

#include <errno.h>
#include <string.h>

#include "base/clock.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"

/* When MADE is said again to a peer that seems not to have heard. */
#define AGAIN_NS (200 * CLOCK_NS_PER_MS)

/* Regions registered before a QP is held, at most, and how many of the
 * requests that completed last are looked at for some. */
#define MAX_REGIONS 64
#define N_LAST 16

/* Ends what 'qp' has on a device that it does not go to.  No lane is held. */
void
shadow_join_end(struct qp *qp)
{
    if (qp->joining) {
        shadow_qp_destroy(qp->joining);
        qp->joining = NULL;
    }
}

/* The lane of 'channel' is no more, and nobody moves there. */
void
shadow_join_end_channel(struct device *device, const struct channel *channel)
{
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (qp->joining && qp->joining->sl->channel == channel) {
            shadow_join_end(qp);
        }
    }
}

/* The device does not take 'qp', for 'error': it stays, and the agents have to
 * know. */
static void
give_up(struct qp *qp, const struct channel *channel, int error)
{
    device_log(qp->device, "qp %#x: device: %s; it stays where it is",
               (unsigned) qp->qpn, strerror(error));
    shadow_join_end(qp);
    qp->goal = NULL;
    shadow_tell_failed(qp->device, qp, channel, error);
}

static void
say_made(struct shadow_qp *s)
{
    shadow_tell_qp(s->sl->device, s, PORT_HCA_QP_MADE);
    s->again_ns = clock_now_ns() + AGAIN_NS;
}

/* Adds the 'n_sge' SGEs at 'sge' to '*np' others in 'sges', unless their keys
 * are there. */
static void
add_keys(struct sge *sges, unsigned int *np, const struct sge *sge,
         unsigned int n_sge)
{
    for (unsigned int i = 0; i < n_sge; i++) {
        unsigned int j = 0;
        while (j < *np && sges[j].lkey != sge[i].lkey) {
            j++;
        }
        if (j == *np && j < MAX_REGIONS) {
            sges[(*np)++] = sge[i];
        }
    }
}

/* Registers the regions that 'qp' uses now on the device of 's': it is neither
 * to wait for that when it is there, nor to fail for it.  A guest's are only
 * started.  No lane is held.  Returns 0 or a positive errno. */
static int
register_regions(struct qp *qp, const struct shadow_qp *s)
{
    const struct send_queue *r = &qp->sq;
    struct sge sges[MAX_REGIONS];
    unsigned int n = 0;

    qp_lock(qp);
    for (uint32_t i = r->tail - N_LAST; i != r->head; i++) {
        const struct swqe *wqe = sq_entry(qp, i);
        if (!(wqe->flags & WR_INLINE) && !wqe_is_local(wqe)
            && wqe->n_sge <= r->wq.max_sge) {
            add_keys(sges, &n, wqe->sge, wqe->n_sge);
        }
    }
    uint32_t head = atomic_load_explicit(&qp->rq->head, memory_order_acquire);
    for (uint32_t i = atomic_load(&qp->rq->tail); !qp->srq && i != head;
         i++) {
        const struct rwqe *rwqe = rq_entry(qp->rq, i);
        add_keys(sges, &n, rwqe->sge, rwqe->n_sge);
    }
    qp_unlock(qp);
    for (unsigned int i = 0; i < n; i++) {
        int error = shadow_register(s->sl->link, &sges[i], 1, false);

        if (error && error != EINPROGRESS) {
            return error;
        }
    }
    return 0;
}

/* Makes the shadow of 'qp' on 'sl'. */
static void
make(struct qp *qp, struct shadow_lane *sl)
{
    struct shadow_qp *s;
    int error = shadow_qp_make(qp, sl, &s);

    if (!error) {
        qp->joining = s;
        error = register_regions(qp, s);
    }
    if (error) {
        give_up(qp, sl->channel, error);
        return;
    }
    qp->left.channel = 0;       /* That is past, for both. */
    say_made(s);
}

/* 'qp' is to go to 'target'; NULL: it is to stay.  If that is a lane by a
 * device sees to it that there is something to go to.  Returns whether there
 * is. */
bool
shadow_join(struct qp *qp, struct lane *target, uint64_t now_ns)
{
    struct shadow_lane *sl = target ? target->shadow : NULL;
    struct shadow_qp *s = qp->joining;

    if (PV_LIKELY(!s && !sl)) {
        return true;
    } else if (s && qp->device->observer->target(qp) == s->sl->lane) {
        return false;           /* It may be there in a moment. */
    } else if (s && (s->sl != sl || sl->link->gone
                     || atomic_load(&qp->state) == QPS_ERR)) {
        shadow_join_end(qp);
        return !sl;
    } else if (qp->bound == QP_OFFLOADED || sl->link->gone) {
        return false;
    }
    if (!s) {
        make(qp, sl);
    } else if (!s->rtr && now_ns >= s->again_ns) {
        say_made(s);
    }
    return qp->joining && qp->joining->rtr;
}

/* Returns the number by which 'qp', or its 'peer', calls the device as its
 * goal, -1 if there is none yet. */
int
shadow_join_number(const struct qp *qp, bool peer)
{
    const struct shadow_qp *s = qp->joining;

    return !s || !s->rtr ? -1
           : (int) ((peer ? s->peer_hca_qpn : s->hca_qpn) & UINT16_MAX);
}

/* The peer of 's', which joins, has made its shadow, as 'msg' says. */
static void
connect(struct shadow_qp *s, const struct port_msg_hca_qp *msg)
{
    const struct hca_qp_attr attr = shadow_qp_attr(s);
    struct hca_address peer = s->sl->peer;

    peer.qpn = msg->hca_qpn;
    peer.psn = msg->psn;
    int error = hca_qp_to_rtr(s->hca, &peer, &attr);
    if (error) {
        give_up(s->qp, s->sl->channel, error);
        return;
    }
    s->peer_hca_qpn = msg->hca_qpn;
    s->peer_first_psn = msg->psn;
    s->rtr = true;
    s->qp->device->observer->ready(s->qp);
}

/* HCA_QP, about a QP that has no shadow yet.  Does nothing unless it joins. */
void
shadow_join_heard(struct device *device, const struct port_msg_hca_qp *msg)
{
    const struct channel *channel = channel_find(device, msg->channel);
    struct qp *qp = id_table_lookup(&device->qps, msg->qpn);
    struct shadow_qp *s = qp ? qp->joining : NULL;

    if (!s || !channel || s->sl->channel != channel
        || qp->peer_qpn != msg->peer_qpn) {
        return;
    } else if (!s->rtr && msg->state <= PORT_HCA_QP_READY) {
        connect(s, msg);
    } else if (msg->state == PORT_HCA_QP_MADE
               && clock_now_ns() >= s->again_ns) {
        say_made(s);            /* It missed it. */
    } else if (msg->state == PORT_HCA_QP_READY && msg->to == s->hca_qpn) {
        s->peer_ready = true;   /* It is there already. */
    }
}

/* What was said of 'qp', if it joins 'channel', may be lost. */
void
shadow_join_repeat(struct qp *qp, const struct channel *channel)
{
    if (qp->joining && qp->joining->sl->channel == channel) {
        say_made(qp->joining);
    }
}

/* Reserves room for 'qp' on 'target', which it has joined and which is held.
 * Returns 0 or a positive errno. */
int
shadow_reserve(struct qp *qp, const struct lane *target)
{
    struct shadow_qp *s = qp->joining;

    return s && s->rtr && s->sl == target->shadow
           ? shadow_enter_slot(s->sl, s) : ENODEV;
}

void
shadow_unreserve(struct qp *qp)
{
    shadow_leave_slot(qp->joining);
}

/* 'qp' is on the lane of the device now, where there was room reserved; that
 * and its old one are held. */
void
shadow_enter(struct qp *qp)
{
    struct shadow_qp *s = qp->joining;
    struct send_queue *r = &qp->sq;

    r->psn_high = r->psn;       /* What is beyond nobody has executed. */
    qp->engine->forget_sends(qp);
    qp->resp.n_replies = 0;     /* If the peer told the truth... */
    qp->resp.syndrome = 0;      /* ...it waits for none. */
    qp->resp.refused = false;
    if (qp->shares_here) {
        qp->shares_here = false;
        atomic_fetch_sub(&qp->srq->n_here, 1);
    }
    s->lent = atomic_load(&qp->rq->tail);
    qp->joining = NULL;
    qp->shadow = s;
    express_begin(qp);
    qp->bound = QP_OFFLOADED;
    if (atomic_load(&qp->state) == QPS_ERR) {
        shadow_seal(qp, NULL);
    } else {
        shadow_lend(qp);
    }
    s->lends = true;
    if (s->sl->link->gone) {
        atomic_store(&qp->device->hca->lost, true);   /* Since it asked. */
    }
    atomic_store(&qp->device->hca->joined, true);
    device_kick(qp->device);
}

/* 's' has just come.  Says so if the device has what receives there are;
 * returns false if not yet. */
static bool
say_ready(struct shadow_qp *s)
{
    struct lane *lane = s->sl->lane;

    spin_lock(&lane->lock);
    bool ready = !s->recv_waits;
    s->lends = !ready;
    spin_unlock(&lane->lock);
    if (ready) {
        s->said = s->sealed ? PORT_HCA_QP_SEALED : PORT_HCA_QP_READY;
        shadow_tell_again(s->sl->device, s);
    }
    return ready;
}

/* Goes on with those that have just come.  No lane is held. */
void
shadow_join_run(struct device *device)
{
    if (PV_LIKELY(!atomic_load_explicit(&device->hca->joined,
                                        memory_order_relaxed))
        || !atomic_exchange(&device->hca->joined, false)) {
        return;
    }
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (qp->shadow && qp->shadow->lends && !say_ready(qp->shadow)) {
            atomic_store(&device->hca->joined, true);
        }
    }
}
