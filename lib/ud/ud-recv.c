/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The receiving half of UD. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/copy.h"
#include "transport/transport-provider.h"
#include "ud/ud-private.h"
#include "verbs/ah.h"
#include "verbs/cq.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/explain.h"
#include "verbs/pull.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/srq.h"
#include "verbs/tap.h"
#include "wire/counters.h"
#include "wire/grh.h"

/* A datagram on its way into a receive. */
struct datagram {
    uint8_t grh[GRH_SIZE];
    uint32_t length;            /* Payload, bytes. */
    uint32_t src_qpn;
    uint32_t imm;               /* With 'has_imm'; network order. */
    bool has_imm;
    bool solicited;
    uint8_t grh_type;           /* enum grh_type. */

    /* Its payload: at the head of this lane, or, NULL, at 'data'. */
    struct lane *lane;
    const struct transport_rx *rx;
    const uint8_t *data;
};

/* One that waits for a receive. */
struct waiting {
    struct list node;           /* In ud's 'waiting'. */
    uint64_t until_ns;
    struct datagram d;
    uint8_t data[];
};

/* Receives. */

/* Stores the next receive of 'qp', whose rx_lock is held, in '*rwqep'.
 * Returns false if there is none. */
static PV_INLINE bool
next_recv(struct qp *qp, struct rwqe **rwqep)
{
    *rwqep = qp->srq_wqe;
    return PV_UNLIKELY(qp->srq) ? srq_take(qp->srq, qp->srq_wqe)
                                : rq_peek(&qp->own_rq, rwqep) || pull_recv(qp);
}

/* The same; but who posts one after we found none calls
 * ud_receives_posted(), or, for an SRQ, srq_posted(). */
static PV_INLINE bool
take_recv(struct qp *qp, struct rwqe **rwqep)
{
    if (PV_LIKELY(next_recv(qp, rwqep))) {
        return true;
    }
    /* Say so first, look again after. */
    atomic_store_explicit(qp->srq ? &qp->srq->rq.starved : &qp->rq->starved,
                          true, memory_order_seq_cst);
    return next_recv(qp, rwqep);
}

_Static_assert(CHAN_MAX_DATAGRAM <= TRANSPORT_WHOLE, "never in pieces");

/* Scatters 'd' to 'rwqe', which is long enough.  Returns 0, or EACCES if we
 * may not write there. */
static PV_NOINLINE int
scatter(const struct qp *qp, const struct datagram *d,
        const struct rwqe *rwqe)
{
    const struct pd *pd = qp->recv_pd;

    if (cursor_write(pd, rwqe->sge, rwqe->n_sge, 0, d->grh, GRH_SIZE)) {
        return EACCES;
    }
    return d->lane ? cursor_scatter(pd, rwqe->sge, rwqe->n_sge, GRH_SIZE,
                                    d->lane->transport, d->rx)
                   : cursor_write(pd, rwqe->sge, rwqe->n_sge, GRH_SIZE,
                                  d->data, d->length);
}

/* Completes the receive 'rwqe' of 'qp', which take_recv() returned. */
static PV_INLINE void
complete_recv(struct qp *qp, const struct rwqe *rwqe,
              const struct datagram *d, int error, struct cq_poller *poller)
{
    if (poller && !cq_is_empty(qp->recv_cq)) {
        poller = NULL;          /* What is there may be of this QP. */
    }
    if (PV_UNLIKELY(error)) {
        explain_receive(qp, rwqe, GRH_SIZE + d->length);
    }
    const struct wc wc = {
        .wr_id = rwqe->wr_id,
        .status = !error ? WC_SUCCESS
                  : error == EMSGSIZE ? WC_LOC_LEN_ERR : WC_LOC_PROT_ERR,
        .opcode = WC_RECV,
        .vendor_err = error,
        .byte_len = error ? 0 : GRH_SIZE + d->length,
        .imm = d->imm,
        .qp_num = qp->qpn,
        .src_qp = d->src_qpn,
        .wc_flags = WC_GRH | (d->has_imm ? WC_WITH_IMM : 0),
        .sl = d->grh_type,
    };
    if (PV_LIKELY(!qp->srq)) {
        rq_pop(&qp->own_rq);
    }
    cq_complete(qp->recv_cq, poller, wc, d->solicited || error);
}

static PV_NOINLINE void
drop(struct qp *qp, const char *cause)
{
    qp_count(&qp->row->rx_drops, 1);
    explain_drop(qp->device, qp->qpn, cause);
}

/* Puts 'd' into a receive of 'qp', whose rx_lock is held.  Returns false if
 * there is none. */
static PV_INLINE bool
place(struct qp *qp, const struct datagram *d, struct cq_poller *poller)
{
    struct rwqe *rwqe = NULL;
    uint8_t *to = NULL;
    int error = 0;

    if (!take_recv(qp, &rwqe)) {
        return false;
    }
    if (PV_UNLIKELY(rwqe->length < GRH_SIZE + d->length)) {
        /* It is the sender's fault: the receive, but for an SRQ's, is for
         * the next (IBTA 9.9.3, class D and E). */
        drop(qp, "the receive is too short; it needs 40 bytes more than the "
             "payload, for the GRH");
        if (qp->srq) {
            complete_recv(qp, rwqe, d, EMSGSIZE, poller);
        }
        return true;
    }
    if (PV_LIKELY(d->lane && rwqe->sge->length >= GRH_SIZE + d->length)
        && mr_span(d->lane, qp->recv_pd, rwqe->sge, GRH_SIZE + d->length,
                   ACCESS_LOCAL_WRITE, &to)) {
        const struct visit v = visit_of(d->lane, d->lane->ring, NULL, d->rx);

        memcpy(to, d->grh, GRH_SIZE);
        visit_copy(&v, to + GRH_SIZE);
    } else {
        error = scatter(qp, d, rwqe);
    }
    complete_recv(qp, rwqe, d, error, poller);
    if (PV_UNLIKELY(error)) {
        qp->ud->rx_failed = true;
        ud_wake(qp->ud);
        return true;
    }
    qp_count(&qp->row->rx_messages, 1);
    qp_count(&qp->row->rx_bytes, d->length);
    return true;
}

/* Waiting. */

static void
free_waiting(struct ud *ud, struct waiting *w)
{
    list_remove(&w->node);
    ud->waiting_bytes -= sizeof *w + w->d.length;
    free(w);
}

/* Lets 'd' wait for a receive of 'ud', whose rx_lock is held, if not too many
 * bytes do so.  A packet from the wire is dropped, as an HCA drops it. */
static PV_NOINLINE void
wait_for_recv(struct ud *ud, const struct datagram *d)
{
    struct waiting *w = NULL;

    if (ud->waiting_bytes + sizeof *w + d->length <= UD_WAIT_BYTES
        && !(d->lane && lane_packets(d->lane))) {
        w = malloc(sizeof *w + d->length);
    }
    if (!w) {
        drop(ud->qp, "no receive is posted");
        return;
    }
    w->until_ns = clock_now_ns() + UD_WAIT_NS;
    w->d = *d;
    if (d->lane) {
        const struct visit v = visit_of(d->lane, d->lane->ring, NULL, d->rx);
        visit_copy(&v, w->data);
    } else {
        memcpy(w->data, d->data, d->length);
    }
    w->d.data = w->data;
    w->d.lane = NULL;
    ud->waiting_bytes += sizeof *w + d->length;
    if (list_is_empty(&ud->waiting)) {
        ud_wake(ud);            /* There is a timer now. */
    }
    list_push_back(&ud->waiting, &w->node);
}

/* Gives what waits the receives that there are.  rx_lock is held. */
static PV_NOINLINE void
place_waiting(struct ud *ud, struct cq_poller *poller)
{
    while (!list_is_empty(&ud->waiting) && !ud->rx_failed) {
        struct waiting *w = LIST_ELEMENT(ud->waiting.next, struct waiting,
                                         node);
        if (!place(ud->qp, &w->d, poller)) {
            break;
        }
        free_waiting(ud, w);
    }
}

/* Drops what has waited until 'now_ns', or everything, UINT64_MAX. */
static void
expire(struct ud *ud, uint64_t now_ns)
{
    while (!list_is_empty(&ud->waiting)) {
        struct waiting *w = LIST_ELEMENT(ud->waiting.next, struct waiting,
                                         node);
        if (w->until_ns > now_ns) {
            break;
        }
        drop(ud->qp, "no receive is posted");
        free_waiting(ud, w);
    }
}

/* Does what is due for datagrams that wait for receives of 'ud'.  Returns
 * true if there still are any. */
bool
ud_recv_run(struct ud *ud, uint64_t now_ns)
{
    spin_lock(&ud->rx_lock);
    place_waiting(ud, NULL);
    expire(ud, now_ns);
    bool left = !list_is_empty(&ud->waiting);
    spin_unlock(&ud->rx_lock);
    return left;
}

/* Receives were posted to 'qp', which had found none. */
bool
ud_receives_posted(struct qp *qp)
{
    struct ud *ud = qp->ud;

    spin_lock(&ud->rx_lock);
    place_waiting(ud, NULL);
    spin_unlock(&ud->rx_lock);
    return true;
}

/* Datagrams. */

static PV_NOINLINE void
drop_unfit(struct qp *qp)
{
    uint8_t state = atomic_load(&qp->state);

    drop(qp, state < QPS_RTR ? "the QP has not reached RTR"
             : state == QPS_ERR || qp->ud->rx_failed ? "the QP has failed"
             : "the sender's remote_qkey is not the QP's qkey");
}

/* The Q_Key, the state, and who it is for are in order: gives 'd' to 'qp'. */
static PV_INLINE void
deliver(struct qp *qp, uint32_t qkey, const struct datagram *d,
        struct cq_poller *poller)
{
    struct ud *ud = qp->ud;

    spin_lock(&ud->rx_lock);
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    if (PV_UNLIKELY(state < QPS_RTR || state == QPS_ERR || ud->rx_failed
                    || qkey != atomic_load_explicit(&ud->qkey,
                                                    memory_order_relaxed))) {
        drop_unfit(qp);
    } else {
        if (PV_UNLIKELY(!list_is_empty(&ud->waiting))) {
            place_waiting(ud, poller);
        }
        if (!list_is_empty(&ud->waiting) || !place(qp, d, poller)) {
            wait_for_recv(ud, d);
        }
    }
    spin_unlock(&ud->rx_lock);
}

/* Finds 'dgid' among our GIDs.  Returns false if it is not ours; else stores
 * whether it is a RoCEv2 one.  A multicast GID is what our first one is: all
 * of a port are of one kind. */
static PV_INLINE bool
find_gid(struct device *device, const uint8_t dgid[16], bool *v2p)
{
    /* Acquire: pairs with the release in ud_update_gids(). */
    const struct ud_gids *gids
        = atomic_load_explicit(&device->ud->gids, memory_order_acquire);

    for (uint32_t i = 0; gids && i < gids->n; i++) {
        if (gid_is_multicast(dgid) || !memcmp(gids->gids[i].raw, dgid, 16)) {
            *v2p = gids->gids[i].v2;
            return true;
        }
    }
    return false;
}

static PV_NOINLINE void
stray(struct device *device, uint32_t qpn)
{
    explain_drop(device, qpn, "no UD QP has this number and the datagram's "
                 "GID");
    atomic_fetch_add_explicit(&device->ud->n_strays, 1, memory_order_relaxed);
}

/* Fills '*d' with the datagram 'rx' at the head of 'lane'.  Returns false if
 * what the peer says of it cannot be. */
static PV_INLINE bool
parse(struct lane *lane, const struct transport_rx *rx,
      const struct chan_deth *deth, struct datagram *d)
{
    uint32_t gid_index = deth->src >> 24;
    struct grh grh = { .class_flow = deth->class_flow,
                       .hop_limit = deth->hop_limit };

    if (rx->length > CHAN_MAX_DATAGRAM || gid_index >= lane->n_peer_gids
        || !find_gid(lane->device, deth->dgid, &grh.v2)) {
        return false;
    }
    d->length = rx->length;
    d->src_qpn = deth->src & CHAN_QPN_MASK;
    d->has_imm = chan_op(rx->hdr.w0) == CHAN_OP_UD_IMM;
    d->imm = d->has_imm ? deth->imm : 0;
    d->solicited = chan_flags(rx->hdr.w0) & CHAN_SOLICITED;
    d->lane = lane;
    d->rx = rx;
    d->data = NULL;
    memcpy(grh.sgid, lane->peer_gids[gid_index], sizeof grh.sgid);
    memcpy(grh.dgid, deth->dgid, sizeof grh.dgid);
    d->grh_type = grh_encode(d->grh, &grh, d->length, d->has_imm);
    return true;
}

/* Gives 'd', which came on 'lane', to all QPs of the group 'mgid' but its
 * sender. */
static PV_NOINLINE void
deliver_to_group(struct lane *lane, const struct chan_deth *deth,
                 const struct datagram *d, struct cq_poller *poller)
{
    struct device *device = lane->device;
    const struct list *bucket = mcast_bucket(device, deth->dgid);
    bool any = false;

    spin_lock(&device->ud->mcast_lock);
    for (const struct list *node = bucket->next; node != bucket;
         node = node->next) {
        const struct mcast_entry *e = LIST_ELEMENT(node, struct mcast_entry,
                                                   node);
        if (!memcmp(e->mgid, deth->dgid, sizeof e->mgid)) {
            any = true;
            if (!lane->loop || e->qp->qpn != d->src_qpn) {
                deliver(e->qp, deth->qkey, d, poller);
            }
        }
    }
    spin_unlock(&device->ud->mcast_lock);
    if (!any) {
        stray(device, CHAN_QPN_MCAST);
    }
}

/* Takes the datagram 'rx' that came on 'lane', which is held.  Returns false
 * if it has to stay where it is for a moment. */
bool
ud_receive(struct lane *lane, const struct transport_rx *rx,
           struct cq_poller *poller)
{
    struct device *device = lane->device;
    uint32_t qpn = chan_qpn(rx->hdr.w0);
    struct chan_deth deth;
    struct datagram d;

    if (PV_UNLIKELY(!lane->n_peer_gids)) {
        device_want_control(device);    /* They follow CHANNEL. */
        return false;
    }
    memcpy(&deth, rx->ext, sizeof deth);
    if (PV_UNLIKELY(gid_is_multicast(deth.dgid))) {
        if (qpn == CHAN_QPN_MCAST && parse(lane, rx, &deth, &d)) {
            deliver_to_group(lane, &deth, &d, poller);
        } else {
            stray(device, qpn);
        }
        return true;
    }
    struct qp *qp = id_table_use(&device->qps, qpn);
    if (PV_UNLIKELY(!qp)) {
        stray(device, qpn);
        lane_owe_no_qp(lane, qpn, 0);
    } else if (PV_UNLIKELY(!qp->ud || !parse(lane, rx, &deth, &d))) {
        stray(device, qpn);
    } else {
        deliver(qp, deth.qkey, &d, poller);
    }
    return true;
}

/* Gives the packet 'rx' for QP 1 to the front end. */
static void
receive_mad(const struct lane *lane, const struct transport_rx *rx,
            const struct chan_deth *deth)
{
    const struct packet_lane *packets = lane_packets(lane);
    const struct device *device = lane->device;

    if (!device->ops->tap->mad) {
        packet_count(packets, ROCE_RX_NO_QP);
    } else if (deth->qkey != TAP_GSI_QKEY) {
        packet_count(packets, ROCE_RX_BAD_QKEY);
    } else if (rx->length != TAP_MAD_SIZE) {
        packet_count(packets, ROCE_RX_MALFORMED);
    } else {
        device->ops->tap->mad(device->aux, &packets->from, deth->src,
                              rx->payload);
    }
}

static void
deliver_packet(struct qp *qp, struct lane *lane, const struct transport_rx *rx,
               const struct chan_deth *deth, struct cq_poller *poller)
{
    struct packet_lane *packets = lane_packets(lane);
    struct packet_flow from = packets->from;
    struct grh grh = { .v2 = true, .class_flow = from.class_flow,
                       .hop_limit = from.hop_limit };
    struct datagram d = {
        .length = rx->length, .src_qpn = deth->src, .imm = deth->imm,
        .has_imm = chan_op(rx->hdr.w0) == CHAN_OP_UD_IMM,
        .solicited = chan_flags(rx->hdr.w0) & CHAN_SOLICITED,
        .lane = lane, .rx = rx,
    };

    memcpy(grh.sgid, from.peer_gid, sizeof grh.sgid);
    memcpy(grh.dgid, from.own_gid, sizeof grh.dgid);
    d.grh_type = grh_encode(d.grh, &grh, d.length, d.has_imm);
    if (deth->qkey != atomic_load(&qp->ud->qkey)) {
        packet_count(packets, ROCE_RX_BAD_QKEY);
    } else {
        from.hop_limit = 0;
        tap_answer_congestion(lane, &from, deth->src, &packets->notified_ns);
    }
    deliver(qp, deth->qkey, &d, poller);
}

/* Takes the datagram 'rx' from the packet transport of 'lane', which is
 * held. */
void
ud_receive_packet(struct lane *lane, const struct transport_rx *rx,
                  struct cq_poller *poller)
{
    const struct packet_lane *packets = lane_packets(lane);
    const struct packet_flow *from = &packets->from;
    struct device *device = lane->device;
    struct qp *qp = id_table_use(&device->qps, from->own_qpn);
    struct chan_deth deth;
    bool v2 = false;

    memcpy(&deth, rx->ext, sizeof deth);
    if (gid_is_multicast(from->own_gid)
        || !find_gid(device, from->own_gid, &v2)
        || !device->ops->tap->admits(device->aux, from->peer_gid)) {
        packet_count(packets, ROCE_RX_BAD_ADDRESS);
    } else if (from->own_qpn == TAP_GSI_QPN) {
        receive_mad(lane, rx, &deth);
    } else if (qp && qp->ud) {
        deliver_packet(qp, lane, rx, &deth, poller);
    } else {
        packet_count(packets, ROCE_RX_NO_QP);
        stray(device, from->own_qpn);
    }
}

/* Takes the datagram that '*wc' of a device tells of, GRH and all at 'data',
 * for 'qp'.  The device has checked the Q_Key, but has other addresses than
 * ours, too. */
void
ud_receive_native(struct qp *qp, const uint8_t *data, const struct wc *wc,
                  struct cq_poller *poller)
{
    struct datagram d = {
        .length = wc->byte_len - GRH_SIZE, .src_qpn = wc->src_qp,
        .imm = wc->imm, .has_imm = wc->wc_flags & WC_WITH_IMM,
        .solicited = true,      /* It may be. */
        .data = data + GRH_SIZE,
    };
    struct grh grh;
    bool v2;

    memcpy(d.grh, data, sizeof d.grh);
    grh_set_checksum(d.grh);
    if (wc->wc_flags & WC_GRH && grh_decode(d.grh, &grh)
        && !gid_is_multicast(grh.dgid)
        && find_gid(qp->device, grh.dgid, &v2)) {
        d.grh_type = grh_get_type(&grh);
        deliver(qp, atomic_load(&qp->ud->qkey), &d, poller);
    } else {
        stray(qp->device, qp->qpn);
    }
}

/* State changes.  The home is held. */

/* Completes all posted receives of 'qp' with a flush error, and drops what
 * waits for more. */
void
ud_flush_recv(struct qp *qp, struct cq_poller *poller)
{
    struct ud *ud = qp->ud;

    (void) poller;
    spin_lock(&ud->rx_lock);
    expire(ud, UINT64_MAX);
    rq_flush(qp, NULL);
    spin_unlock(&ud->rx_lock);
}

/* Forgets everything received. */
void
ud_reset_recv(struct qp *qp)
{
    struct ud *ud = qp->ud;

    spin_lock(&ud->rx_lock);
    expire(ud, UINT64_MAX);
    ud->rx_failed = false;
    rq_reset(qp);
    spin_unlock(&ud->rx_lock);
}
