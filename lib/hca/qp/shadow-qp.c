/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A QP's shadow: made, connected, gone.
 *
 *     shadow_bind()   INIT, and MADE is said
 *     peer's MADE  -> RTR, and READY is said
 *                     RTS, as soon as the virtual one is in RTS
 *     peer's READY -> it sends
 *
 * Nothing is sent before the peer is ready: a device that sends to one which
 * is not would run its retries. */

#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "hca/memory/shadow-fast.h"
#include "hca/ud/shadow-ud.h"
#include "verbs/cq.h"
#include "verbs/explain.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"
#include "verbs/wr.h"

/* A send queue that the device refuses is halved while it has more entries. */
#define MIN_HALVED_WR 256

static uint32_t
at_most(uint32_t x, uint32_t limit)
{
    return x < limit ? x : limit;
}

/* Finds a CQ of 'sl' with room for 'n' completions, or makes one.  The mutex
 * is held, and no lane.  Returns 0 or a positive errno. */
static int
get_cq(struct shadow_lane *sl, uint32_t n, uint32_t *indexp)
{
    const struct hca_attr *attr = hca_get_attr(sl->link->hca);
    uint32_t depth = n > SHADOW_CQ_DEPTH ? n : SHADOW_CQ_DEPTH;
    struct hca_cq *cq;

    for (uint32_t i = 0; i < sl->n_cqs; i++) {
        if (sl->cqs[i].room >= n) {
            sl->cqs[i].room -= n;
            *indexp = i;
            return 0;
        }
    }
    depth = at_most(depth, attr->max_cqe);
    struct shadow_cq *cqs = depth >= n ? malloc((sl->n_cqs + 1) * sizeof *cqs)
                                       : NULL;
    if (!cqs) {
        return ENOMEM;
    }
    int error = hca_cq_create(sl->link->hca, depth, sl->events, &cq);
    if (error) {
        free(cqs);
        return error;
    }
    if (sl->n_cqs) {
        memcpy(cqs, sl->cqs, sl->n_cqs * sizeof *cqs);
    }
    cqs[sl->n_cqs] = (struct shadow_cq) { cq, depth - n };
    spin_lock(&sl->lane->lock);
    struct shadow_cq *old = sl->cqs;
    sl->cqs = cqs;
    *indexp = sl->n_cqs++;
    sl->armed = false;
    express_lane_update(sl);
    spin_unlock(&sl->lane->lock);
    free(old);
    return 0;
}

static void
put_cq(struct shadow_qp *s)
{
    s->sl->cqs[s->cq].room += s->cq_share;
}

static int
alloc_shadow(struct qp *qp, struct shadow_lane *sl, struct shadow_qp **sp)
{
    const struct hca_attr *attr = hca_get_attr(sl->link->hca);
    struct shadow_qp *s = calloc(1, sizeof *s);

    if (!s) {
        return ENOMEM;
    }
    s->qp = qp;
    s->sl = sl;
    list_init(&s->blocked_node);
    list_init(&s->awaiting_node);
    list_init(&s->failing_node);
    list_init(&s->reap_node);
    list_init(&s->leave_node);
    list_init(&s->native_node);
    list_init(&s->parked_node);
    uint32_t limit = at_most(attr->max_qp_wr,
                             qp->ud ? SHADOW_UD_MAX_WR : SHADOW_MAX_WR);
    uint32_t n_sges = qp->sq.wq.max_sge ? qp->sq.wq.max_sge : 1;
    s->max_sge = at_most(n_sges, attr->max_sge);
    s->max_read_sge = at_most(n_sges, attr->max_read_sge);
    s->n_pieces = qp->ud ? 1 : at_most((n_sges - 1) / s->max_read_sge + 1,
                                       limit);
    s->max_send = at_most(qp->sq.wq.max_wr ? qp->sq.wq.max_wr : 1,
                          limit / s->n_pieces);
    uint32_t max_recv = qp->srq ? srq_max_wr(qp->srq) : qp->rq->wq.max_wr;
    s->max_recv = at_most(max_recv ? max_recv : 1, limit);
    s->max_msg = attr->max_msg_size;
    s->max_piece = s->max_msg & -(128u << sl->mtu);
    s->low = s->max_recv > 2 ? at_most(s->max_recv / 2, 32) : 1;
    s->cq_share = s->max_send * s->n_pieces + s->max_recv;
    *sp = s;
    return 0;
}

/* Creates the device's QP for 's' in 'pd'.  Returns as hca_qp_create().
 *
 * Applications ask for as many SGEs as the port offers, and get inline room
 * that they did not ask for.  A device that has less of either still takes the
 * QP; only a request that does not fit makes the QP leave it.
 *
 * No verb tells a device's limit on inline data, nor mlx5's on the bytes of a
 * send queue, which grow with both requests and SGEs.  A shorter queue only
 * makes requests wait in ours. */
static int
create_hca_qp(struct shadow_qp *s, struct hca_pd *pd)
{
    const struct qp *qp = s->qp;
    const struct wq *sq = &qp->sq.wq;
    const struct wq *rq = &qp->rq->wq;
    uint32_t max_sge = hca_get_attr(s->sl->link->hca)->max_sge;
    struct hca_cq *cq = s->sl->cqs[s->cq].cq;
    struct hca_qp_init init = {
        .type = qp->type,
        .max_recv_wr = s->max_recv,
        .max_send_sge = s->max_sge,
        .max_recv_sge = at_most(rq->max_sge ? rq->max_sge : 1, max_sge),
        .srq = s->srq ? shadow_srq_hca(s->srq) : NULL,
        .access = qp->attr.access & SHADOW_QP_ACCESS,
    };

    for (;;) {
        init.max_send_wr = s->max_send * s->n_pieces;
        init.max_inline = sq->max_inline;

        int error = hca_qp_create(pd, cq, &init, &s->hca);
        if (error && sq->asked_inline < sq->max_inline) {
            init.max_inline = sq->asked_inline;
            error = hca_qp_create(pd, cq, &init, &s->hca);
        }
        if ((error != EINVAL && error != ENOMEM)
            || init.max_send_wr <= MIN_HALVED_WR) {
            s->max_inline = init.max_inline;
            return error;
        }
        s->max_send /= 2;
    }
}

/* Makes the shadow of 'qp' on 'sl'.  The mutex is held, and no lane. */
int
shadow_qp_make(struct qp *qp, struct shadow_lane *sl, struct shadow_qp **sp)
{
    struct shadow_qp *s;
    struct hca_pd *pd;

    int error = alloc_shadow(qp, sl, &s);
    if (error) {
        return error;
    }
    error = shadow_pd_get(qp->pd, sl->link, &pd);
    if (!error && qp->srq && !qp->ud) {
        error = shadow_srq_get(qp->srq, sl->link, &s->srq);
    }
    if (!error) {
        error = get_cq(sl, s->cq_share, &s->cq);
    }
    if (!error) {
        error = create_hca_qp(s, pd);
        if (error) {
            put_cq(s);
        }
    }
    if (error) {
        shadow_srq_put(s->srq, false);
        free(s);
        return error;
    }
    s->hca_qpn = hca_qp_number(s->hca);
    s->psn = s->hca_qpn * 0x9e3779b1u >> 8;
    s->said = PORT_HCA_QP_MADE;
    error = qp->ud ? shadow_ud_make(s) : 0;
    if (error) {
        shadow_qp_destroy(s);
        return error;
    }
    atomic_fetch_add(&qp->device->hca->epoch, 1);
    *sp = s;
    return 0;
}

/* Destroys the physical QP, and frees 's'.  The mutex is held, no lane. */
void
shadow_qp_destroy(struct shadow_qp *s)
{
    list_remove(&s->parked_node);
    shadow_fast_end_qp(s);

    int error = hca_qp_destroy(s->hca);
    if (error) {
        device_log(s->sl->device, "device: cannot destroy QP %#x: %s",
                   (unsigned) s->hca_qpn, strerror(error));
    }
    shadow_forget_events(s->sl->link, s->hca_qpn);      /* Another may get the
                                                         * number. */
    shadow_ud_unmake(s);
    put_cq(s);
    shadow_srq_put(s->srq, s->sealed);
    free(s);
}

/* Moves 'qp' from the limbo to 'lane', with its shadow. */
static int
enter_lane(struct qp *qp, struct lane *lane, struct shadow_qp *s)
{
    struct lane *limbo = device_limbo(qp->device);

    spin_lock(&limbo->lock);
    spin_lock(&lane->lock);
    int error = lane->shadow ? lane_add_qp(lane, qp) : ENODEV;
    if (!error) {
        error = shadow_enter_slot(lane->shadow, s);
        if (error) {
            lane_remove_qp(lane, qp);
        }
    }
    if (!error) {
        lane_remove_qp(limbo, qp);
        s->lent = atomic_load(&qp->rq->tail);
        qp->shadow = s;
        express_begin(qp);
        qp->bound = QP_OFFLOADED;
        qp->peer_qpn = qp->attr.dest_qpn;
        atomic_store(&qp->lane, lane);
        if (atomic_load(&qp->state) == QPS_ERR) {
            shadow_seal(qp, NULL);      /* It takes no request. */
        }
    }
    spin_unlock(&lane->lock);
    spin_unlock(&limbo->lock);
    return error;
}

/* Binds 'qp', which is in the limbo, to 'lane', one with a device; with a
 * native peer by the device's GID 'gid_index'.  The mutex is held.  Returns 0
 * or a positive errno. */
int
shadow_bind(struct device *device, struct qp *qp, struct lane *lane,
            uint8_t gid_index)
{
    struct shadow_lane *sl = lane->shadow;
    struct shadow_qp *s;

    int error = !sl ? ENODEV
                : sl->native ? shadow_native_take(qp, sl, gid_index, &s)
                : shadow_qp_make(qp, sl, &s);
    if (error) {
        return error;
    }
    error = cq_add_lane(qp->send_cq, lane);
    if (!error) {
        error = cq_add_lane(qp->recv_cq, lane);
        if (error) {
            cq_remove_lane(qp->send_cq, lane);
        }
    }
    if (!error) {
        error = enter_lane(qp, lane, s);
        if (error) {
            cq_remove_lane(qp->send_cq, lane);
            cq_remove_lane(qp->recv_cq, lane);
        }
    }
    if (sl->native) {
        return error ? error : shadow_native_connect(qp);
    } else if (error) {
        shadow_qp_destroy(s);
        return error;
    }
    shadow_tell_qp(device, s, s->sealed ? PORT_HCA_QP_SEALED
                                        : PORT_HCA_QP_MADE);
    device_kick(device);
    return 0;
}

struct hca_qp_attr
shadow_qp_attr(const struct shadow_qp *s)
{
    const struct hca_attr *hca = hca_get_attr(s->sl->link->hca);
    const struct qp_attr *attr = &s->qp->attr;

    return (struct hca_qp_attr) {
        .access = attr->access & SHADOW_QP_ACCESS,
        .path_mtu = s->sl->native ? attr->path_mtu : s->sl->mtu,
        .max_rd_atomic = at_most(attr->max_rd_atomic, hca->max_rd_atomic),
        .max_dest_rd_atomic = at_most(attr->max_dest_rd_atomic,
                                      hca->max_dest_rd_atomic),
        .min_rnr_timer = attr->min_rnr_timer,
        .timeout = attr->timeout,
        .retry_cnt = attr->retry_cnt,
        .rnr_retry = attr->rnr_retry,
        .sl = shadow_service_level(s->sl, attr->sl),
        .traffic_class = shadow_traffic_class(s->sl, attr->traffic_class),
        .flow_label = attr->flow_label,
    };
}

/* Brings 's' to RTS.  Returns false if that fails.  Nothing was sent yet, so
 * a QP whose peer is a port then goes on by another path. */
static bool
to_rts(struct shadow_qp *s)
{
    const struct hca_qp_attr attr = shadow_qp_attr(s);

    if (s->sl->native) {
        s->psn = qp_express(s->qp)->next_psn = s->qp->attr.sq_psn;
    }
    int error = hca_qp_to_rts(s->hca, s->psn, &attr);
    if ((error == EIO || error == ENODEV) && !s->sl->native) {
        shadow_lose(s);         /* The device is being unplugged. */
        return false;
    } else if (error) {
        device_log(s->sl->device, "qp %#x: device: RTS: %s",
                   (unsigned) s->qp->qpn, strerror(error));
        if (s->sl->native) {
            sq_fail(s->qp, WC_GENERAL_ERR, error, NULL);
        } else {
            shadow_unfit(s, error > 0 ? error : EIO);
        }
        return false;
    }
    s->in_rts = true;
    return true;
}

/* The virtual QP of 's' is in RTS: so is the physical one, for the rights that
 * may come with that, and it sends if it is time.  The lane is held.  Returns
 * whether it may. */
bool
shadow_begin(struct shadow_qp *s)
{
    if (s->peer_gone && (!s->sealed || s->leave)) {
        s->qp->engine->peer_died(s->qp, NULL);
    }
    if (!s->rtr || s->sealed || s->peer_gone || s->leave || s->lost
        || (!s->in_rts && (s->unfit || !to_rts(s)))) {
        return false;
    }
    s->rts = s->peer_ready && !s->recv_waits;
    return s->rts;
}

/* Returns the shadow that 'msg' is about, or NULL. */
static struct shadow_qp *
find_for(struct device *device, const struct port_msg_hca_qp *msg)
{
    struct channel *channel = channel_find(device, msg->channel);
    struct qp *qp = id_table_lookup(&device->qps, msg->qpn);

    return qp && qp->shadow && channel && qp->shadow->sl->channel == channel
           && qp->peer_qpn == msg->peer_qpn ? qp->shadow : NULL;
}

/* Was 's', which is connected, never used?  Where the device does not say what
 * came, what was sent decides. */
static bool
is_unused(const struct shadow_qp *s)
{
    uint32_t psn;
    int error = hca_qp_rq_psn(s->hca, &psn);

    return qp_express(s->qp)->next_psn == s->psn && !s->fast.used
           && (error ? error == EOPNOTSUPP : psn == s->peer_first_psn);
}

/* The peer's QP is not the one that 's' is connected to: both were reset, and
 * what we took for the new one's word was the old one's, which was still under
 * way.  Makes 's' ready for the new one, unless it was in use: then it was the
 * peer alone that was reset, and 's' fails when it sends.  Returns 0, or why
 * the device cannot use 's' again. */
static int
disconnect(struct shadow_qp *s)
{
    struct lane *lane = s->sl->lane;
    int error = 0;

    spin_lock(&lane->lock);
    if (!s->sealed && !s->leave && is_unused(s)) {
        error = hca_qp_to_init(s->hca, s->qp->attr.access & SHADOW_QP_ACCESS);
        if (error) {
            s->silent = true;   /* What it flushes is not to count. */
            shadow_seal(s->qp, NULL);
        }
        s->rtr = s->in_rts = s->rts = s->peer_ready = s->peer_gone = false;
        express_chill(qp_express(s->qp));
        shadow_take_back(s);
    }
    spin_unlock(&lane->lock);
    return error;
}

/* 's' is none, for 'error', which the device said to a change to 'state'. */
static void
tell_failed(struct device *device, struct shadow_qp *s, const char *state,
            int error)
{
    device_log(device, "qp %#x: device: %s: %s", (unsigned) s->qp->qpn, state,
               strerror(error));
    s->error = error;
    shadow_tell_qp(device, s, PORT_HCA_QP_FAILED);
}

/* Tells the peer of 's' that it may send, if that is due and the device has
 * the receives.  The mutex is held, and no lane. */
void
shadow_tell_ready(struct shadow_qp *s)
{
    if (s->ready_due && !s->recv_waits) {
        s->ready_due = false;
        if (s->rtr && !s->unfit && !s->leave) {
            shadow_tell_qp(s->sl->device, s, PORT_HCA_QP_READY);
        }
    }
}

/* The peer's QP is there. */
static void
peer_made(struct device *device, struct shadow_qp *s,
          const struct port_msg_hca_qp *msg)
{
    struct hca_address peer = s->sl->peer;
    const struct hca_qp_attr attr = shadow_qp_attr(s);

    if (s->rtr && (s->peer_hca_qpn != msg->hca_qpn
                   || s->peer_first_psn != msg->psn)) {
        int error = disconnect(s);
        if (error) {
            tell_failed(device, s, "INIT", error);
            qp_detach(s->qp);
            return;
        }
    }
    if (s->rtr) {
        if (msg->state == PORT_HCA_QP_MADE && !s->ready_due) {
            shadow_tell_again(device, s);       /* It missed it. */
        }
        return;
    }
    peer.qpn = msg->hca_qpn;
    peer.psn = msg->psn;
    int error = hca_qp_to_rtr(s->hca, &peer, &attr);
    if (error) {
        tell_failed(device, s, "RTR", error);
        return;
    }
    s->peer_hca_qpn = msg->hca_qpn;
    s->peer_first_psn = msg->psn;
    spin_lock(&s->sl->lane->lock);
    s->rtr = true;
    spin_unlock(&s->sl->lane->lock);
    s->ready_due = true;
    shadow_lend_all(s);         /* Before the first message comes. */
    shadow_tell_ready(s);
}

/* The agent says that 'qp' is bound to what it is bound to: it was asked why
 * nothing is heard of the peer, which may have missed something, or be in
 * error. */
void
shadow_bound_again(struct qp *qp)
{
    if (shadow_is_waiting(qp) && !qp->shadow->sealed) {
        shadow_tell_again(qp->device, qp->shadow);
    }
}

/* Notes what 'msg' says about the device of the peer that sent it. */
static void
note_peer_device(struct device *device, const struct port_msg_hca_qp *msg)
{
    const struct channel *channel = channel_find(device, msg->channel);
    const struct lane *lane = channel ? channel->lanes[0] : NULL;

    if (lane && lane->shadow && msg->hdr.flags & PORT_HCA_QP_NO_ATOMICS) {
        atomic_store(&lane->shadow->peer_lacks_atomics, true);
    }
}

/* HCA_QP. */
void
shadow_handle_qp(void *device_, const struct port_msg_hca_qp *msg)
{
    struct device *device = device_;
    struct shadow_qp *s = port_msg_hca_qp_is_valid(msg)
                          && msg->state != PORT_HCA_QP_UNFIT
                          ? find_for(device, msg) : NULL;

    note_peer_device(device, msg);
    if (!s && port_msg_hca_qp_is_valid(msg)) {
        shadow_join_heard(device, msg);
    }
    if (s && msg->state >= PORT_HCA_QP_LEAVING) {
        shadow_leave_heard(s, msg);
        return;
    } else if (s && msg->state == PORT_HCA_QP_FAILED && !s->sealed) {
        qp_detach(s->qp);       /* The agents give it another path. */
        return;
    } else if (s && s->sealed && !s->leave && !s->lost
               && msg->state <= PORT_HCA_QP_READY) {
        shadow_tell_qp(device, s, PORT_HCA_QP_SEALED);
    }
    if (!s || (s->sealed && !s->leave)) {
        return;
    } else if (msg->state <= PORT_HCA_QP_READY && s->sealed) {
        shadow_tell_again(device, s);
        return;
    } else if (msg->state <= PORT_HCA_QP_READY) {
        peer_made(device, s, msg);
        if (!s->qp->shadow) {
            return;
        }
    }
    struct lane *lane = s->sl->lane;
    spin_lock(&lane->lock);
    if (msg->state == PORT_HCA_QP_READY && msg->to == s->hca_qpn && s->rtr) {
        s->peer_ready = true;
        if (s->peer_leave != PORT_HCA_QP_LEFT) {
            s->peer_leave = 0;  /* If it was about to, it stays. */
        }
        shadow_run(s->qp, NULL);
    } else if (msg->state > PORT_HCA_QP_READY) {
        /* The agents may have been faster than who polls: what the device
         * completed counts, and may say why the peer failed. */
        shadow_poll_dry(s->sl, NULL);
        shadow_fail_all(s->sl, NULL);
        s->peer_gone = true;
        s->qp->engine->peer_died(s->qp, NULL);
    }
    spin_unlock(&lane->lock);
    device_kick(device);
}

/* Destroys the shadows of QPs that left, and address handles.  The mutex is
 * held, and no lane. */
void
shadow_reap(struct device *device)
{
    for (;;) {
        struct shadow_qp *s = NULL;

        spin_lock(&device->hca->lock);
        if (!list_is_empty(&device->hca->dead_shadows)) {
            s = LIST_ELEMENT(device->hca->dead_shadows.next, struct shadow_qp,
                             reap_node);
            list_remove(&s->reap_node);
        }
        spin_unlock(&device->hca->lock);
        if (!s) {
            break;
        }
        shadow_qp_destroy(s);
    }
    shadow_ah_reap(device);
}

/* How a QP's shadow ends on its device: what is under way is flushed, and what
 * was executed counts. */

/* How long a device may take to flush a QP. */
#define SEAL_NS (200 * CLOCK_NS_PER_MS)

/* The same, to say that there is nothing left of an SRQ's; some never do. */
#define SEAL_SHARED_NS (10 * CLOCK_NS_PER_MS)
#define MAX_UNSAID 3

/* Takes what 's', which is in ERR, completes of its SRQ's receives: the one of
 * a message that had begun. */
static void
drain_shared(struct shadow_qp *s, struct cq_poller *poller)
{
    uint64_t deadline = clock_now_ns() + SEAL_SHARED_NS;
    struct shadow_link *link = s->sl->link;
    bool waits = s->rtr && atomic_load(&link->n_unsaid) < MAX_UNSAID;

    while (waits && !shadow_is_flushed(s) && !s->qp->resp.has_rwqe) {
        shadow_poll_all(s->sl, poller);
        if (clock_now_ns() >= deadline) {
            atomic_fetch_add(&link->n_unsaid, 1);
            waits = false;
        }
    }
    if (s->flushed) {
        atomic_store(&link->n_unsaid, 0);
    }
    shadow_poll_dry(s->sl, poller);
}

/* Ends what is under way on 's', and takes what it completed.  The lane is
 * held. */
static void
drain(struct shadow_qp *s, struct cq_poller *poller)
{
    s->sealed = true;
    express_chill(qp_express(s->qp));
    list_remove(&s->failing_node);
    list_remove(&s->blocked_node);
    list_remove(&s->awaiting_node);
    /* A device that is gone flushes nothing, but what it completed before is
     * there: its peers know that it was executed. */
    bool flushes = !hca_qp_to_err(s->hca);
    uint64_t deadline = clock_now_ns() + SEAL_NS;
    shadow_poll_dry(s->sl, poller);
    while (flushes && (s->n_lent || shadow_n_out(s))
           && clock_now_ns() < deadline) {
        shadow_poll_all(s->sl, poller);
    }
    s->stuck = flushes && (s->n_lent || shadow_n_out(s));
    if (s->srq && flushes) {
        drain_shared(s, poller);
    }
    if (s->srq && !s->sl->native) {     /* There it will be used again. */
        shadow_srq_sealed(s->srq, s->stuck);
    }
    shadow_leave_slot(s);
    shadow_take_back(s);
}

/* As engine.h has it. */
void
shadow_seal(struct qp *qp, struct cq_poller *poller)
{
    struct shadow_qp *s = shadow_of(qp);

    if (!s->sealed) {
        drain(s, poller);
    }
}

/* 's' failed on the device: so does its QP. */
void
shadow_fail(struct shadow_qp *s, struct cq_poller *poller)
{
    struct qp *qp = s->qp;
    struct send_queue *r = &qp->sq;
    bool local = false;

    if (s->refused) {
        s->refused = false;
        list_remove(&s->failing_node);
        if (r->fail_status && r->tail == r->sent) {
            sq_fail(qp, r->fail_status, s->fail_vendor, poller);
        }
        return;
    }
    if (!s->sealed) {
        drain(s, poller);
        if (!shadow_failed_itself(s)) {
            shadow_lose(s);
            return;
        }
    }
    if (s->failed && s->fail_index - r->tail < r->sent - r->tail) {
        while (r->tail != s->fail_index) {
            sq_complete(qp, WC_SUCCESS, 0, poller);
        }
        explain_send(qp, sq_entry(qp, r->tail), s->fail_status, NULL);
        failure_record(qp, s->fail_status, FAILURE_BY_STATUS);
        sq_complete(qp, s->fail_status, s->fail_vendor, poller);
        local = true;
    } else if (s->failed && s->n_probes && s->fail_index == r->tail - 1
               && r->tail != r->head) {
        /* The peer refused a probe, as it would the request that waited. */
        sq_fail(qp, s->fail_status, s->fail_vendor, poller);
        return;
    } else {
        failure_record(qp, WC_GENERAL_ERR, FAILURE_REFUSAL);
    }
    if (!local && !s->blamed && !shadow_explain(s)) {
        /* A request of the peer was refused: the device may yet say why. */
        s->blamed = s->unexplained = true;
        atomic_store(&s->sl->device->hca->event_due, true);
        device_kick(s->sl->device);
    }
    qp_set_error(qp, poller);
}

/* Fails what the device failed. */
void
shadow_fail_all(struct shadow_lane *sl, struct cq_poller *poller)
{
    while (!list_is_empty(&sl->failing)) {
        shadow_fail(LIST_ELEMENT(sl->failing.next, struct shadow_qp,
                                 failing_node), poller);
    }
}

/* As engine.h has it: the shadow ends, and shadow_reap() destroys it. */
void
shadow_leave(struct qp *qp)
{
    struct shadow_qp *s = shadow_of(qp);

    if (!s->sealed) {
        s->silent = true;
        drain(s, NULL);
    }
    list_remove(&s->failing_node);
    list_remove(&s->blocked_node);
    list_remove(&s->awaiting_node);
    shadow_leave_end(s);
    qp->shadow = NULL;
    if (s == qp->native) {
        return;
    }
    spin_lock(&qp->device->hca->lock);
    list_push_back(&qp->device->hca->dead_shadows, &s->reap_node);
    spin_unlock(&qp->device->hca->lock);
}

/* Tells the peer how 's' stands.  The mutex is held. */
void
shadow_tell_qp(struct device *device, struct shadow_qp *s, uint32_t state)
{
    bool failed = state == PORT_HCA_QP_FAILED;
    uint32_t psn = s->psn;

    if (state == PORT_HCA_QP_SEALED && hca_qp_rq_psn(s->hca, &psn)) {
        psn = 0;
    }
    struct port_msg_hca_qp msg = {
        .channel = s->sl->channel ? s->sl->channel->id : 0,
        .qpn = s->qp->qpn, .peer_qpn = s->qp->peer_qpn, .state = state,
        .hca_qpn = failed ? 0 : s->hca_qpn, .psn = failed ? 0 : psn,
        .error = failed ? s->error : 0,
        .to = state == PORT_HCA_QP_READY ? s->peer_hca_qpn : 0,
    };

    s->said = state;
    if (msg.channel && !s->sl->native) {
        attach_notify_flags(&device->attach, &msg.hdr, PORT_MSG_HCA_QP,
                            sizeof msg,
                            hca_get_attr(s->sl->link->hca)->has_atomics
                            ? 0 : PORT_HCA_QP_NO_ATOMICS);
        session_sent(device);
    }
}

/* The same, as it was told last. */
void
shadow_tell_again(struct device *device, struct shadow_qp *s)
{
    if (s->leave) {
        shadow_leave_tell(s);
    } else {
        shadow_tell_qp(device, s, s->said);
        shadow_unfit_tell(s);
    }
}

/* 'qp' could not be bound to 'channel', for 'error'. */
void
shadow_tell_failed(struct device *device, const struct qp *qp,
                   const struct channel *channel, int error)
{
    struct port_msg_hca_qp msg = {
        .channel = channel->id, .qpn = qp->qpn,
        .peer_qpn = qp->attr.dest_qpn, .state = PORT_HCA_QP_FAILED,
        .error = error,
    };

    if (!channel->is_native) {
        shadow_report_fallback(device, error);
    }
    attach_notify(&device->attach, &msg.hdr, PORT_MSG_HCA_QP, sizeof msg);
    session_sent(device);
}

/* Does 'qp' wait for its peer's shadow? */
bool
shadow_is_waiting(const struct qp *qp)
{
    return qp->bound == QP_OFFLOADED && !qp->shadow->peer_ready
           && !qp->shadow->leave;
}
