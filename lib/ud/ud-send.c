/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The sending half of UD.  The QP's home is held throughout. */

#include <errno.h>
#include <linux/sockios.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "base/clock.h"
#include "transport/transport-provider.h"
#include "ud/ud-private.h"
#include "verbs/ah.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/explain.h"
#include "verbs/pull.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"
#include "verbs/tap.h"
#include "verbs/turn.h"
#include "wire/counters.h"

/* When their QP is destroyed, how long datagrams may wait to go out, and then
 * to arrive. */
#define FINISH_NS (1000 * CLOCK_NS_PER_MS)
#define ARRIVE_NS (100 * CLOCK_NS_PER_MS)

/* Returns WC_SUCCESS if 'wqe' is a datagram, or else the status with which it
 * fails.  The statuses are those of mlx5. */
enum wc_status
ud_wqe_status(const struct qp *qp, const struct swqe *wqe)
{
    if (PV_UNLIKELY((wqe->opcode != WR_SEND && wqe->opcode != WR_SEND_WITH_IMM)
                    || wqe->to.qpn > CHAN_QPN_MASK)) {
        return WC_LOC_QP_OP_ERR;
    }
    return PV_UNLIKELY(wqe->length > qp->ud->mtu) ? WC_LOC_LEN_ERR
                                                  : WC_SUCCESS;
}

/* Is 'wqe' a datagram?  Returns 0; EINVAL if it is too long, names no QP
 * number, or is no SEND. */
int
ud_check_wqe(const struct qp *qp, struct swqe *wqe)
{
    return ud_wqe_status(qp, wqe) ? EINVAL : 0;
}

/* Has 'qp' wait for room in 'lane', which is held: for its next turn, or, if
 * it is 'blocked', for the rest of this one. */
static PV_NOINLINE void
wait_for_room(struct qp *qp, struct lane *lane, bool blocked)
{
    (blocked ? turn_blocked : turn_wait)(lane, &qp->sq.turn);
    qp->ud->waits_on = lane;
    if (lane_leave(lane)) {
        device_kick(qp->device);
    }
}

/* Takes 'qp' out of the list of the lane that it waits for, if any.  'held'
 * is the lane that the caller holds, or NULL. */
PV_NOINLINE void
ud_stop_waiting(struct qp *qp, struct lane *held)
{
    struct lane *lane = qp->ud->waits_on;

    if (!lane) {
        return;
    }
    if (lane == held) {
        turn_leave(&qp->sq.turn);
    } else {
        spin_lock(&lane->lock);
        turn_leave(&qp->sq.turn);
        spin_unlock(&lane->lock);
    }
    qp->ud->waits_on = NULL;
}

/* The requests of 'qp' come to nothing. */
void
ud_abandon(struct qp *qp)
{
    ud_stop_waiting(qp, NULL);
    qp->ud->n_sent = 0;
}

static uint8_t *
kept_payload(const struct qp *qp, const struct swqe *wqe)
{
    size_t i = ((const uint8_t *) wqe - (const uint8_t *) qp->sq.wq.entries)
               / qp->sq.wq.stride;

    return qp->ud->kept + i * qp->ud->mtu;
}

/* Copies what was posted and waits to hear where it goes.  A device's
 * datagrams leave at once, and UCX counts on that: it reuses the memory of
 * some as soon as their peer has said what makes them needless.  They would go
 * out with what is there next.  Without memory, or with a bad key, they stay
 * as they are. */
static PV_NOINLINE void
keep_payloads(struct qp *qp)
{
    const struct send_queue *r = &qp->sq;
    struct ud *ud = qp->ud;

    if (!ud->kept) {
        ud->kept = malloc((size_t) (r->wq.mask + 1) * ud->mtu);
    }
    if (r->head - ud->kept_to > r->head - r->sent) {
        ud->kept_to = r->sent;
    }
    for (; ud->kept && ud->kept_to != r->head; ud->kept_to++) {
        struct swqe *wqe = sq_entry(qp, ud->kept_to);
        struct transport_iov iov[CURSOR_MAX_IOV];
        struct mr_holds holds;
        size_t n = 0;

        if (wqe->flags & WR_INLINE || ud_wqe_status(qp, wqe) || !wqe->length) {
            continue;
        }
        mr_holds_init(&holds);
        if (!cursor_gather_wqe(qp, wqe, iov, &n, &holds)) {
            uint8_t *to = kept_payload(qp, wqe);
            for (size_t i = 0; i < n; i++) {
                memcpy(to, iov[i].base, iov[i].size);
                to += iov[i].size;
            }
            wqe->flags |= WR_KEPT;
        }
        mr_holds_release(&holds);
    }
}

/* Finds the memory of 'wqe''s payload, as cursor_gather_wqe() does. */
int
ud_gather(const struct qp *qp, const struct swqe *wqe,
          struct transport_iov *iov, size_t *np, struct mr_holds *holds)
{
    if (PV_UNLIKELY(wqe->flags & WR_KEPT)) {
        iov[0] = (struct transport_iov) { kept_payload(qp, wqe), wqe->length };
        *np = 1;
        return 0;
    }
    return cursor_gather_wqe(qp, wqe, iov, np, holds);
}

/* Sends 'wqe', whose payload is at 'iov', to a native endpoint by the packet
 * transport of 'lane'.  Returns 0, EAGAIN, EPERM as ud_native_check(), or
 * ENETUNREACH if the link cannot carry it. */
static PV_NOINLINE int
send_packet(const struct qp *qp, struct lane *lane, const struct swqe *wqe,
            struct chan_hdr hdr, const struct chan_deth *deth,
            const struct transport_iov *iov, size_t n_iov)
{
    /* Acquire: pairs with the release in ud_update_gids(). */
    const struct ud_gids *gids
        = atomic_load_explicit(&qp->device->ud->gids, memory_order_acquire);
    struct transport_lane *t = lane->transport;
    struct packet_flow flow = { .hop_limit = deth->hop_limit,
                                .class_flow = deth->class_flow,
                                .own_qpn = qp->qpn };
    int error = ud_native_check(qp, wqe);

    if (error || !gids || wqe->to.sgid_index >= gids->n) {
        return error ? error : ENETUNREACH;
    }
    memcpy(flow.own_gid, gids->gids[wqe->to.sgid_index].raw,
           sizeof flow.own_gid);
    memcpy(flow.peer_gid, deth->dgid, sizeof flow.peer_gid);
    memcpy(flow.peer_mac, wqe->dmac, sizeof flow.peer_mac);
    t->flow = &flow;
    error = t->ops->send(t, hdr, deth, sizeof *deth, iov, n_iov, wqe->length);
    t->flow = NULL;
    if (error == EMSGSIZE) {
        tap_check_mtu(lane, &flow, qp->ud->mtu);
    }
    return error && error != EAGAIN ? ENETUNREACH : error;
}

/* Gives 'wqe' with 'hdr' and 'deth' to the transport's send().  Returns as
 * transmit(). */
static PV_NOINLINE int
send_pieces(struct qp *qp, struct lane *lane, const struct swqe *wqe,
            struct chan_hdr hdr, struct chan_deth deth)
{
    struct transport_iov iov[CURSOR_MAX_IOV];
    struct mr_holds holds;
    size_t n_iov = 0;

    mr_holds_init(&holds);
    int error = wqe->length ? ud_gather(qp, wqe, iov, &n_iov, &holds) : 0;
    if (!error && PV_UNLIKELY(lane->transport->packets != NULL)) {
        error = send_packet(qp, lane, wqe, hdr, &deth, iov, n_iov);
    } else if (!error) {
        error = lane->transport->ops->send(lane->transport, hdr, &deth,
                                           sizeof deth, iov, n_iov,
                                           wqe->length);
        lane_settle(lane);      /* It completes: the bytes are on their way. */
    }
    mr_holds_release(&holds);
    return error;
}

static PV_INLINE struct chan_deth
deth_of(const struct qp *qp, const struct swqe *wqe)
{
    /* Acquire: pairs with the release in ud_update_gids(). */
    const struct ud_gids *gids
        = atomic_load_explicit(&qp->device->ud->gids, memory_order_acquire);
    uint8_t index = wqe->to.sgid_index;
    struct chan_deth deth = {
        .qkey = ud_qkey_of(qp, wqe),
        .src = chan_deth_src(qp->qpn, gids && index < gids->n
                                      ? gids->gids[index].place : 0),
        .imm = wqe->opcode == WR_SEND_WITH_IMM ? wqe->imm : 0,
        .class_flow = wqe->to.class_flow & 0xfffffff,   /* Without the SL. */
        .hop_limit = wqe->to.hop_limit,
    };
    memcpy(deth.dgid, wqe->to.dgid, sizeof deth.dgid);
    return deth;
}

/* Puts 'wqe' into 'lane', which is held, for the QP 'qpn'.  Returns 0, EAGAIN
 * if there is no room, EACCES for a bad local key or range, or as
 * send_packet(). */
static PV_INLINE int
transmit(struct qp *qp, struct lane *lane, const struct swqe *wqe,
         uint32_t qpn)
{
    struct ring_end *ring = lane->ring;
    uint8_t buffer[RING_MAX_BODY];
    uint8_t *payload = NULL;
    struct chan_hdr hdr = {
        .w0 = chan_w0(wqe->opcode == WR_SEND ? CHAN_OP_UD : CHAN_OP_UD_IMM,
                      wqe->length, CHAN_FIRST | CHAN_LAST
                      | (wqe->flags & WR_SOLICITED ? CHAN_SOLICITED : 0), qpn),
        .w1 = chan_w1(qp->sq.psn, 0, 0),
    };

    if (ring_has_slots(ring, sizeof(struct chan_deth) + wqe->length)
        && PV_LIKELY(!(wqe->flags & WR_KEPT))
        && cursor_flatten(lane, qp, wqe, wqe->length, buffer, &payload)) {
        struct chan_slot *slot = ring->tx_slot;
        struct chan_slot *end = ring_fill(ring, slot, sizeof(struct chan_deth),
                                          payload, wqe->length);

        *(struct chan_deth *) (void *) slot->body = deth_of(qp, wqe);
        ring_publish(ring, slot, end, hdr);
    } else {
        int error = send_pieces(qp, lane, wqe, hdr, deth_of(qp, wqe));
        if (error) {
            return error;
        }
    }
    lane->sent_last = true;
    return 0;
}

/* Has nothing arrived at the other end of 'lane', which is held, for long? */
static bool
is_lost(const struct lane *lane, uint64_t now_ns)
{
    return lane->stream.lost_ns
           && now_ns >= lane->stream.lost_ns + UD_LOST_NS;
}

/* Releases 'lane', which is not the QP's own: what did not go out is for
 * pollers, or, where nobody polls, for the background thread. */
static PV_NOINLINE void
leave(struct device *device, struct lane *lane) PV_NO_ANALYSIS
{
    lane_push(lane);
    bool left = lane_is_left(lane);
    if (PV_UNLIKELY(left)) {
        lane->stream.watched = true;
        lane->stream.busy_ns = 0;
        left = lane_leave(lane);
    }
    spin_unlock(&lane->lock);
    if (PV_UNLIKELY(left)) {
        device_kick(device);
    }
}

/* Sends 'wqe' by 'route' to the QP 'qpn'.  Returns 0; EAGAIN if it has to wait
 * for room; ENETUNREACH if that makes no sense; ENOTCONN if the way is no
 * more; EACCES as transmit().  'held' is the lane that gives it a turn, or
 * NULL.  The analysis cannot follow a lock that depends on it. */
static PV_INLINE int
send_by(struct qp *qp, const struct swqe *wqe, const struct ud_route *route,
        uint32_t qpn, struct lane *held) PV_NO_ANALYSIS
{
    struct lane *lane = route->lane;
    int error;

    if (held && held != lane && !spin_trylock(&lane->lock)) {
        if (held->offload) {
            ud_wake(qp->ud);            /* Nobody has turns there. */
        } else {
            wait_for_room(qp, held, false);     /* Of two lanes we wait for
                                                 * one. */
        }
        return EAGAIN;
    } else if (!held) {
        spin_lock(&lane->lock);
    }
    if (PV_UNLIKELY(!lane->transport || lane->epoch != route->epoch)) {
        error = ENOTCONN;
    } else {
        bool turn = lane == held ? !turn_is_over(&qp->sq.turn)
                                 : list_is_empty(&lane->turns);
        error = PV_LIKELY(turn) ? transmit(qp, lane, wqe, qpn) : EAGAIN;
        if (!held) {
            qp->sq.turn.credit = (int32_t) TURN_BYTES;  /* Does not run out. */
        } else if (!error) {
            turn_charge(&qp->sq.turn, wqe->length);
        }
        if (PV_UNLIKELY(error == EAGAIN) && is_lost(lane, clock_now_ns())) {
            error = ENETUNREACH;
        } else if (PV_UNLIKELY(error == EAGAIN)) {
            lane->stream.watched = true;
            wait_for_room(qp, lane, turn);
        }
    }
    if (held != lane && PV_LIKELY(lane->ring != NULL)) {
        spin_unlock(&lane->lock);
    } else if (held != lane) {
        leave(qp->device, lane);
    }
    return error;
}

/* Sends 'wqe' to all members of the group 'dest', but for those that have it.
 * As send_by(), or ENOENT if there is none. */
static PV_NOINLINE int
send_to_group(struct qp *qp, const struct swqe *wqe,
              const struct ud_dest *dest, struct lane *held)
{
    struct ud *ud = qp->ud;

    for (; ud->n_sent < dest->n_routes; ud->n_sent++) {
        int error = send_by(qp, wqe, &dest->routes[ud->n_sent], CHAN_QPN_MCAST,
                            held);
        if (error && error != ENOTCONN && error != ENETUNREACH) {
            return error;
        }
    }
    ud->n_sent = 0;
    return dest->n_routes ? 0 : ENOENT;
}

/* Sends 'wqe', or finds that nobody is there to get it.  Returns 0; EAGAIN if
 * it has to wait for room, or for the agent; ENOENT if there is nobody; EACCES
 * as transmit(); or, with '*refusedp' set, why it is refused. */
static PV_INLINE int
send_one(struct qp *qp, const struct swqe *wqe, struct lane *held,
         bool *refusedp)
{
    struct ud_dest *dest = qp->ud->last;

    if (PV_UNLIKELY(!dest || !ud_address_equals(&dest->to, &wqe->to))) {
        dest = ud_dest_get(qp->ud, &wqe->to);
        if (!dest) {
            return ENOENT;
        }
    }
    if (PV_UNLIKELY(dest->state == UD_DEST_NONE)) {
        if (clock_now_ns() < dest->retry_ns) {
            *refusedp = dest->error != 0;
            return dest->error ? dest->error : ENOENT;
        }
        ud_dest_ask(qp->ud, dest);
    }
    if (PV_UNLIKELY(dest->state != UD_DEST_READY)) {
        ud_dest_look_ahead(qp->ud);
        return EAGAIN;
    } else if (PV_UNLIKELY(gid_is_multicast(dest->to.dgid))) {
        return send_to_group(qp, wqe, dest, held);
    }
    int error;
    if (PV_UNLIKELY(dest->is_native)) {
        error = ud_native_check(qp, wqe);
        *refusedp = error != 0;
        error = error ? error : ud_native_send(qp, wqe, dest, held);
    } else {
        error = send_by(qp, wqe, &dest->route, wqe->to.qpn, held);
    }
    if (PV_UNLIKELY(error == ENOTCONN)) {
        ud_dest_ask(qp->ud, dest);
        error = EAGAIN;
    }
    return PV_UNLIKELY(error == ENETUNREACH) ? ENOENT : error;
}

/* Sends what 'qp' has to send, until something has to wait.  'held' is the
 * lane that the caller holds, or NULL. */
void
ud_run(struct qp *qp, struct lane *held)
{
    struct send_queue *r = &qp->sq;

    if (atomic_load_explicit(&qp->state, memory_order_relaxed) != QPS_RTS) {
        return;
    }
    if (PV_UNLIKELY(qp->ud->waits_on != NULL)) {
        ud_stop_waiting(qp, held);
    }
    if (PV_UNLIKELY(r->source_left)) {
        pull_sends(qp);
    }
    while (r->sent != r->head) {
        const struct swqe *wqe = sq_entry(qp, r->sent);
        enum wc_status status = ud_wqe_status(qp, wqe);
        bool refused = false;

        if (PV_UNLIKELY(status)) {
            sq_fail(qp, status, EINVAL, NULL);
            return;
        }
        int error = send_one(qp, wqe, held, &refused);
        if (error == EAGAIN) {
            return;
        } else if (PV_UNLIKELY(error && error != ENOENT)) {
            refused = refused || error == EPERM;
            sq_fail(qp, refused ? WC_LOC_QP_OP_ERR : WC_LOC_PROT_ERR,
                           error, NULL);
            return;
        }
        qp_count(error ? &qp->row->tx_drops : &qp->row->tx_messages, 1);
        if (!error) {
            qp_count(&qp->row->tx_bytes, wqe->length);
        } else {
            explain_drop(qp->device, qp->qpn, "the switch knows no UD QP with "
                         "the request's GID and remote_qpn");
        }
        r->psn = r->psn_high = (r->psn + 1) & CHAN_PSN_MASK;
        r->tail = ++r->sent;
        sq_report(qp, wqe, WC_SUCCESS, 0, NULL);
    }
    if (PV_UNLIKELY(r->source_left)) {
        ud_wake(qp->ud);        /* More, but now it is others' turn. */
    }
}

/* Has the device behind 'route' datagrams of 'qp' to send?  They have
 * completed, but would be lost with the QP. */
static bool
is_in_device(const struct qp *qp, const struct ud_route *route)
{
    struct lane *lane = route->lane;

    spin_lock(&lane->lock);
    bool is = lane->offload && lane->offload->has_datagrams(qp, lane);
    spin_unlock(&lane->lock);
    return is;
}

/* Has 'qp' datagrams that did not go out yet? */
static bool
has_unsent(struct qp *qp)
{
    const struct list *dests = &qp->ud->dests;

    spin_lock(&qp->ud->home.lock);
    bool has = atomic_load_explicit(&qp->state, memory_order_relaxed)
               == QPS_RTS && qp->sq.sent != qp->sq.head;
    for (struct list *node = dests->next; node != dests && !has;
         node = node->next) {
        const struct ud_dest *dest = LIST_ELEMENT(node, struct ud_dest, node);
        has = dest->state == UD_DEST_READY && dest->is_native
              && is_in_device(qp, &dest->route);
    }
    spin_unlock(&qp->ud->home.lock);
    return has;
}

/* Is something on its way by 'route', a stream? */
static bool
is_under_way(const struct ud_route *route)
{
    struct lane *lane = route->lane;
    int n = 0;

    if (lane) {
        spin_lock(&lane->lock);
        if (lane->epoch == route->epoch && lane->stream.fd >= 0
            && ioctl(lane->stream.fd, SIOCOUTQ, &n)) {
            n = 0;
        }
        spin_unlock(&lane->lock);
    }
    return n > 0;
}

/* Has something that 'qp' sent, or others by the same ways, not arrived? */
static bool
has_under_way(struct qp *qp)
{
    const struct list *dests = &qp->ud->dests;
    bool has = false;

    spin_lock(&qp->ud->home.lock);
    for (struct list *node = dests->next; node != dests && !has;
         node = node->next) {
        const struct ud_dest *dest = LIST_ELEMENT(node, struct ud_dest, node);
        has = dest->state == UD_DEST_READY && is_under_way(&dest->route);
        for (uint32_t i = 0; i < dest->n_routes && !has; i++) {
            has = is_under_way(&dest->routes[i]);
        }
    }
    spin_unlock(&qp->ud->home.lock);
    return has;
}

static void
wait_while(bool (*condition)(struct qp *), struct qp *qp, uint64_t at_most_ns)
{
    uint64_t until_ns = clock_now_ns() + at_most_ns;

    while (condition(qp) && clock_now_ns() < until_ns) {
        nanosleep(&(struct timespec) { .tv_nsec = 100000 }, NULL);
    }
}

/* 'qp' is about to be destroyed.  A device has sent by now what was posted: so
 * what waits to hear where it goes gets a moment, and so does what is on its
 * way to another host, where the news that we are gone could overtake it.  The
 * caller holds nothing, and is not the device's thread. */
void
ud_finish(struct qp *qp)
{
    wait_while(has_unsent, qp, FINISH_NS);
    wait_while(has_under_way, qp, ARRIVE_NS);
}

/* Does 'qp' wait for its turn, behind or before others? */
static inline bool
stands_in_line(const struct qp *qp)
{
    const struct turn *turn = &qp->sq.turn;
    struct lane *lane = qp->ud->waits_on;

    if (PV_LIKELY(!lane)) {
        return false;
    }
    spin_lock(&lane->lock);
    bool stands = turn_is_in_line(turn)
                  && (lane->turns.next != &turn->node
                      || lane->turns.prev != &turn->node);
    spin_unlock(&lane->lock);
    return stands;
}

/* Sends what was posted to 'qp', unless what it has to send waits for its
 * turn: it would lose its place. */
void
ud_posted(struct qp *qp, struct cq_poller *poller)
{
    (void) poller;
    if (!stands_in_line(qp)) {
        ud_run(qp, NULL);
    }
    if (PV_UNLIKELY(qp->sq.sent != qp->sq.head) && !qp->ud->waits_on) {
        keep_payloads(qp);
    }
}

/* As 'post' in engine.h. */
PV_FLATTEN int
ud_post(struct qp *qp, uint32_t n_under_way) PV_NO_ANALYSIS
{
    ud_posted(qp, NULL);
    if (PV_UNLIKELY(qp->sq.sent != qp->sq.head)) {
        return qp_release(qp, n_under_way);
    }
    spin_unlock(&qp->ud->home.lock);
    return 0;
}

/* 'lane', which is held and which has just taken 'turn' out of its line, may
 * have room again. */
void
ud_run_waiting(struct lane *lane, struct turn *turn, struct cq_poller *poller)
{
    struct qp *qp = LIST_ELEMENT(turn, struct qp, sq.turn);

    (void) poller;
    if (spin_trylock(&qp->ud->home.lock)) {
        ud_run(qp, lane);
        spin_unlock(&qp->ud->home.lock);
    } else {
        /* Who posts may wait for the lane: it is not to miss turns for it. */
        turn_blocked(lane, &qp->sq.turn);
    }
}

/* As 'resume' in engine.h. */
void
ud_resume(struct qp *qp, struct lane *lane)
{
    if (!lane || !spin_trylock(&qp->ud->home.lock)) {
        ud_wake(qp->ud);
        return;
    }
    if (!qp->ud->waits_on) {    /* Else that lane lets it go on. */
        ud_run(qp, lane);
    }
    spin_unlock(&qp->ud->home.lock);
}

/* Lets those go that wait for room in 'lane', which is held.  Returns true if
 * there are such. */
static bool
release_waiting(struct lane *lane)
{
    bool any = false;

    for (struct list *node = lane->turns.next, *next;
         node != &lane->turns; node = next) {
        struct turn *turn = LIST_ELEMENT(node, struct turn, node);
        next = node->next;
        if (turn->run == ud_run_waiting) {
            turn_leave(turn);
            ud_wake(LIST_ELEMENT(turn, struct qp, sq.turn)->ud);
            any = true;
        }
    }
    return any;
}

/* 'lane', which is held, has no transport any more: what those have to send
 * that wait for room finds another way, or none. */
void
ud_lane_died(struct lane *lane)
{
    release_waiting(lane);
    lane->n_peer_gids = 0;
    lane->n_no_qps = 0;
}

/* Nobody may wait for room in 'lane', which is held, when nothing arrives at
 * its other end.  Returns true if somebody waits on. */
bool
ud_lane_stalled(struct lane *lane, uint64_t now_ns)
{
    if (is_lost(lane, now_ns)) {
        release_waiting(lane);
        return false;
    }
    return !list_is_empty(&lane->turns);
}
