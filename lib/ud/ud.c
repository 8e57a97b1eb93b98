/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "ud/ud.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ud/ud-private.h"
#include "verbs/cq.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "verbs/failure.h"
#include "verbs/qp-private.h"
#include "verbs/srq.h"
#include "wire/counters.h"

/* Makes the UD half of 'qp', new.  Returns 0 or ENOMEM. */
static int
ud_create(struct qp *qp)
{
    struct ud *ud = aligned_alloc(64, (sizeof *ud + 63) / 64 * 64);
    struct device_attr attr;

    if (!ud) {
        return ENOMEM;
    }
    device_get_attr(qp->device, &attr);
    uint32_t mtu = attr.active_mtu;
    memset(ud, 0, sizeof *ud);
    ud->qp = qp;
    ud->mtu = mtu < CHAN_MAX_DATAGRAM ? mtu : CHAN_MAX_DATAGRAM;
    list_init(&ud->device_node);
    spin_init(&ud->home.lock);
    ud->home.device = qp->device;
    ud->home.stream = LANE_NO_STREAM;
    list_init(&ud->home.turns);
    list_init(&ud->home.ack_list);
    /* What is left over waits elsewhere: the home is nobody's to serve. */
    atomic_init(&ud->home.server, SERVER_POLLER);
    list_init(&ud->due_node);
    ud_dest_init_all(ud);
    spin_init(&ud->rx_lock);
    list_init(&ud->waiting);
    qp->sq.psn_shift = CHAN_SEGMENT_SHIFT;
    turn_init(&qp->sq.turn, ud_run_waiting);
    atomic_init(&qp->lane, &ud->home);
    qp->ud = ud;
    return 0;
}

/* Frees what ud_create() made, if it did. */
static void
ud_destroy(struct qp *qp)
{
    if (qp->ud) {
        free(qp->ud->kept);
        device_free_late(qp->device, qp->ud, qp->aux);
        qp->ud = NULL;
    }
}

/* Lets pollers of the CQs of 'ud' serve 'lane'.  Without memory for that the
 * background thread does. */
static void
add_lane(struct ud *ud, struct lane *lane)
{
    if (cq_add_lane(ud->qp->send_cq, lane)
        || cq_add_lane(ud->qp->recv_cq, lane)) {
        device_log(ud->qp->device, "qp %#x: no memory",
                   (unsigned) ud->qp->qpn);
    }
}

static void
remove_lane(struct ud *ud, struct lane *lane)
{
    cq_remove_lane(ud->qp->send_cq, lane);
    cq_remove_lane(ud->qp->recv_cq, lane);
}

/* Do datagrams go by 'channel'? */
static bool
is_for_us(const struct channel *channel)
{
    return !channel->is_hca || channel->is_native;
}

/* Calls 'func' for 'ud' and each lane that leads to another endpoint, or to
 * ourselves.  The mutex is held. */
static void
for_each_lane(struct ud *ud, void (*func)(struct ud *, struct lane *))
{
    const struct list *channels = &ud->qp->device->channels;

    for (struct list *node = channels->next; node != channels;
         node = node->next) {
        struct channel *channel = LIST_ELEMENT(node, struct channel, node);
        for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
            if (channel->lanes[i] && is_for_us(channel)) {
                func(ud, channel->lanes[i]);
            }
        }
    }
}

/* Makes 'qp', which has its number, one of the device's.  The mutex is
 * held. */
static int
ud_enter(struct qp *qp)
{
    struct device *device = qp->device;
    struct ud *ud = qp->ud;

    spin_lock(&ud->home.lock);
    qp_set_state(qp, QPS_RESET);
    spin_unlock(&ud->home.lock);
    list_push_back(&device->ud->uds, &ud->device_node);
    atomic_fetch_add(&device->ud->n_uds, 1);
    for_each_lane(ud, add_lane);
    return 0;
}

/* Forgets the destinations of 'qp', and has the agent forget them.  The mutex
 * is held. */
static void
ud_forget(struct qp *qp)
{
    struct device *device = qp->device;
    struct port_msg_disconnect msg = { .qpn = qp->qpn };
    struct ud *ud = qp->ud;

    spin_lock(&ud->home.lock);
    bool any = ud->n_dests != 0;
    ud_dest_free_all(ud);
    spin_unlock(&ud->home.lock);
    if (any && session_owns_qpn(device, qp->qpn)) {
        attach_notify(&device->attach, &msg.hdr, PORT_MSG_DISCONNECT,
                      sizeof msg);
        session_sent(device);
    }
}

/* Takes 'qp', whose number cannot be found any more, out of the device,
 * after calls in progress on it.  The mutex is held. */
static void
ud_leave(struct qp *qp)
{
    struct device *device = qp->device;
    struct ud *ud = qp->ud;

    mcast_leave(qp);
    spin_lock(&ud->home.lock);
    ud_abandon(qp);
    spin_unlock(&ud->home.lock);
    list_remove(&ud->device_node);
    atomic_fetch_sub(&device->ud->n_uds, 1);
    for (size_t i = 1; i < device->n_lanes; i++) {
        /* Whoever found it under a lane, by number or in a group, is through
         * with it. */
        spin_lock(&device->lanes[i]->lock);
        spin_unlock(&device->lanes[i]->lock);
    }
    for_each_lane(ud, remove_lane);
    ud_forget(qp);
    ud_reset_recv(qp);
    spin_lock(&device->ud->due_lock);
    ud->has_left = true;
    list_remove(&ud->due_node);
    spin_unlock(&device->ud->due_lock);
}

/* Tells 'lane' who is at the other end of 'channel', which it is of. */
static void
set_peer(struct lane *lane, const struct channel *channel)
{
    spin_lock(&lane->lock);
    lane->loop = channel->loop;
    lane->n_peer_gids = channel->n_peer_gids;
    memcpy(lane->peer_gids, channel->peer_gids, sizeof lane->peer_gids);
    spin_unlock(&lane->lock);
}

/* 'lane', new, is of 'channel': every UD QP may use it.  The mutex is
 * held. */
void
ud_add_lane(struct device *device, struct lane *lane,
            const struct channel *channel)
{
    set_peer(lane, channel);
    for (struct list *node = device->ud->uds.next; node != &device->ud->uds;
         node = node->next) {
        add_lane(LIST_ELEMENT(node, struct ud, device_node), lane);
    }
}

/* 'lane' is about to be no channel's any more.  The mutex is held. */
void
ud_remove_lane(struct device *device, struct lane *lane)
{
    LIST_FOR_EACH (struct ud, ud, device_node, &device->ud->uds) {
        if (is_for_us(lane->owner)) {
            remove_lane(ud, lane);
        }
    }
}

/* Returns when everyone who had a receive of a UD QP when it was called is
 * through with it.  The mutex is held. */
static void
ud_quiesce(struct device *device)
{
    LIST_FOR_EACH (struct ud, ud, device_node, &device->ud->uds) {
        spin_lock(&ud->rx_lock);
        spin_unlock(&ud->rx_lock);
    }
}

/* Returns true if the background thread has to be woken for 'ud'.  It comes by
 * itself for one that is due 'later'. */
static bool
make_due(struct ud *ud, bool later)
{
    struct ud_device *all = ud->qp->device->ud;

    spin_lock(&all->due_lock);
    if (!ud->has_left && list_is_empty(&ud->due_node)) {
        list_push_back(&all->due, &ud->due_node);
    }
    atomic_store(&all->has_due, true);
    bool must_kick = !later && !all->is_kicked;
    all->is_kicked |= must_kick;
    spin_unlock(&all->due_lock);
    return must_kick;
}

/* Has the background thread look at 'ud' soon.  Any lock may be held. */
void
ud_wake(struct ud *ud)
{
    if (make_due(ud, false)) {
        device_kick(ud->qp->device);
    }
}

/* Shows the agent how many datagrams were for nobody. */
static void
show_strays(struct device *device)
{
    struct counters_head *counters = atomic_load(&device->counters);

    if (counters) {
        atomic_store_explicit(
            &counters->n_strays,
            atomic_load_explicit(&device->ud->n_strays, memory_order_relaxed),
            memory_order_relaxed);
    }
}

/* Does for 'ud' what ud_wake() was called for. */
static void
run_one(struct ud *ud)
{
    ud_resolve(ud);
    ud_native_run(ud);
    ENGINES_CALL(ud->qp->device, objects.qp_recover, ud->qp);
    spin_lock(&ud->home.lock);
    spin_lock(&ud->rx_lock);
    bool failed = ud->rx_failed;
    ud->rx_failed = false;
    spin_unlock(&ud->rx_lock);
    if (PV_UNLIKELY(failed)
        && atomic_load(&ud->qp->state) != QPS_RESET) {
        failure_record(ud->qp, WC_GENERAL_ERR, FAILURE_REFUSAL);
        qp_set_error(ud->qp, NULL);
    }
    ud_run(ud->qp, NULL);
    spin_unlock(&ud->home.lock);
}

/* Returns the first QP that is due, or NULL.  It may become due again. */
static struct ud *
take_due(struct ud_device *all)
{
    spin_lock(&all->due_lock);
    struct ud *ud = list_pop(&all->due, offsetof(struct ud, due_node));
    spin_unlock(&all->due_lock);
    return ud;
}

/* The background thread's turn: what ud_wake() was called for, and datagrams
 * that wait for receives.  The mutex is held.  Returns true if there are such
 * datagrams. */
bool
ud_run_device(struct device *device)
{
    struct ud_device *all = device->ud;
    bool left = false;

    if (PV_UNLIKELY(atomic_load(&all->has_no_qps))
        && atomic_exchange(&all->has_no_qps, false)) {
        ud_dest_forget_no_qps(device);
    }
    if (PV_LIKELY(!atomic_load(&all->has_due))) {
        return false;
    }

    /* Those that become due from here on have their turn in the next round. */
    spin_lock(&all->due_lock);
    const struct list *last = list_is_empty(&all->due) ? NULL : all->due.prev;
    all->is_kicked = false;
    atomic_store(&all->has_due, false);
    spin_unlock(&all->due_lock);

    uint64_t now = clock_now_ns();
    for (struct ud *ud; last && (ud = take_due(all));) {
        last = last == &ud->due_node ? NULL : last;
        run_one(ud);
        if (ud_recv_run(ud, now)) {
            make_due(ud, true);
            left = true;
        }
    }
    show_strays(device);
    return left;
}

/* The device's GIDs changed.  The mutex is held. */
void
ud_update_gids(struct device *device)
{
    const struct device_attr *attr = &device->attr;
    struct ud_gids *old = atomic_load(&device->ud->gids);
    struct ud_gids *new = malloc(sizeof *new
                                 + attr->n_gids * sizeof new->gids[0]);

    if (!new) {
        return;                 /* Goes on with the old ones. */
    }
    new->retired = old;
    new->n = attr->n_gids;
    for (uint32_t i = 0; i < attr->n_gids; i++) {
        memcpy(new->gids[i].raw, attr->gids[i].raw, 16);
        new->gids[i].v2 = attr->gids[i].type != 0;
        new->gids[i].place = 0;
        for (uint32_t j = 0; j < attr->n_gids; j++) {
            new->gids[i].place
                += memcmp(attr->gids[j].raw, attr->gids[i].raw, 16) < 0;
        }
    }
    if (old && old->n == new->n
        && !memcmp(old->gids, new->gids, new->n * sizeof new->gids[0])) {
        free(new);
        return;
    }
    /* Release: pairs with the acquire in ud-recv.c. */
    atomic_store_explicit(&device->ud->gids, new, memory_order_release);
}

/* PEER_GIDS: the addresses of who is at the other end of a channel. */
void
ud_handle_peer_gids(void *device_, const struct port_msg_peer_gids *msg)
{
    struct channel *channel = channel_find(device_, msg->channel);

    if (!channel || !msg->n_gids || msg->n_gids > PORT_MSG_MAX_GIDS) {
        return;
    }
    channel->n_peer_gids = msg->n_gids;
    memcpy(channel->peer_gids, msg->gids, sizeof channel->peer_gids);
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = channel->lanes[i];
        if (lane) {
            set_peer(lane, channel);
        }
    }
}

static int
ud_init(struct device *device)
{
    device->ud = calloc(1, sizeof *device->ud);
    if (!device->ud) {
        return ENOMEM;
    }
    list_init(&device->ud->uds);
    list_init(&device->ud->due);
    spin_init(&device->ud->due_lock);
    spin_init(&device->ud->mcast_lock);
    for (int i = 0; i < MCAST_N_BUCKETS; i++) {
        list_init(&device->ud->mcast[i]);
    }
    return 0;
}

static void
ud_uninit(struct device *device)
{
    struct ud_gids *gids = device->ud ? atomic_load(&device->ud->gids) : NULL;

    while (gids) {
        struct ud_gids *next = gids->retired;
        free(gids);
        gids = next;
    }
    free(device->ud);
}

static void
modify(struct qp *qp, uint8_t from, uint8_t to, uint32_t mask)
{
    (void) from, (void) mask;
    if (to == QPS_RESET) {
        qp->ud->kept_to = 0;
        ud_reset_recv(qp);
    } else {
        atomic_store(&qp->ud->qkey, qp->attr.qkey);
    }
}

static int
qp_modified(struct qp *qp, uint8_t from, uint8_t to, uint32_t mask)
{
    (void) from, (void) mask;
    if (qp->ud && to == QPS_RESET) {
        ud_forget(qp);
    }
    return 0;
}

/* A QP whose datagrams wait for a receive is due. */
static void
srq_refilled(struct srq *srq)
{
    if (atomic_load(&srq->device->ud->n_uds)) {
        device_kick(srq->device);
    }
}

static const struct engine_qp_ops qp_ops = {
    .size = sizeof(struct qp),
    .create = ud_create,
    .destroy = ud_destroy,
    .enter = ud_enter,
    .leave = ud_leave,
    .check_send = ud_check_wqe,
    .forget_sends = ud_abandon,
    .flush_receives = ud_flush_recv,
    .receive_datagram = ud_receive_native,
    .resume = ud_resume,
    .post = ud_post,
    .run = ud_posted,
    .take_receives = ud_receives_posted,
    .modify = modify,
};

const struct engine ud_engine = {
    .objects = { .srq_posted = srq_refilled, .qp_modified = qp_modified },
    .qp_types = 1 << QP_UD,
    .qp = &qp_ops,
    .device = {
        .init = ud_init,
        .uninit = ud_uninit,
        .quiesce = ud_quiesce,
        .lane_added = ud_add_lane,
        .lane_died = ud_lane_died,
    },
};
