/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Lanes by a device, what their QPs wait for, and the device's events. */

#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "hca/memory/shadow-bus.h"
#include "hca/memory/shadow-fast.h"
#include "hca/ud/shadow-ud.h"
#include "verbs/cq.h"
#include "verbs/mr-private.h"
#include "verbs/qp-private.h"
#include "verbs/refusal.h"
#include "verbs/sq.h"
#include "verbs/strict.h"

/* The device does most of what pollers leave undone. */
static const struct transport_pace hca_pace = {
    .polled_ms = 8, .turns = 4, .no_sleepers = true,
};

/* QPs looked after in one go. */
#define BATCH 64

/* Can this process open devices at all? */
bool
shadow_is_possible(void)
{
    return !strict_has(STRICT_NO_OFFLOAD) && hca_is_possible();
}

static void
free_lane(struct shadow_lane *sl)
{
    for (uint32_t i = 0; i < sl->n_cqs; i++) {
        hca_cq_destroy(sl->cqs[i].cq);
    }
    hca_channel_destroy(sl->events);
    if (sl->link) {
        shadow_link_put(sl->link);
    }
    free(sl->cqs);
    free(sl->slots);
    free(sl->express);
    free(sl->generations);
    free(sl->by_qpn);
    free(sl->keys.entries);
    free(sl);
}

static int
open_lane(struct device *device, struct channel *channel,
          const struct port_msg_hca_channel *msg, struct shadow_lane **slp)
{
    char name[PORT_MSG_NAME_SIZE + 1];
    struct shadow_lane *sl = calloc(1, sizeof *sl);

    if (!sl) {
        return ENOMEM;
    }
    sl->device = device;
    sl->channel = channel;
    sl->mtu = hca_mtu_from_bytes(msg->mtu);
    sl->native = msg->native;
    sl->tell_keys = msg->tell_keys;
    atomic_init(&sl->qos, msg->hdr.flags);
    sl->peer.lid = msg->peer_lid;
    memcpy(sl->peer.gid, msg->peer_hca_gid, sizeof sl->peer.gid);
    list_init(&sl->blocked);
    list_init(&sl->awaiting);
    list_init(&sl->failing);
    list_init(&sl->reap_node);
    list_init(&sl->natives);
    list_init(&sl->windows);
    list_init(&sl->ahs);
    list_init(&sl->questions);
    memcpy(name, msg->device, sizeof msg->device);
    name[sizeof msg->device] = '\0';
    int error = shadow_keys_init(&sl->keys);
    if (!error) {
        error = shadow_link_get(device, name, msg->device_port,
                                msg->gid_index, &sl->link);
    }
    if (!error) {
        sl->link->max_pinned = msg->max_pinned;
        sl->peer.gid_index = hca_get_attr(sl->link->hca)->gid_index;
        error = hca_channel_create(sl->link->hca, &sl->events);
    }
    if (!error) {
        error = device_watch(device, hca_channel_fd(sl->events), channel);
    }
    if (error) {
        free_lane(sl);
        return error;
    }
    *slp = sl;
    return 0;
}

/* HCA_CHANNEL: there is a way to another endpoint, by a device.  One that
 * cannot be opened leaves the channel without a lane: what is bound to it is
 * said to have failed. */
void
shadow_handle_channel(void *device_, const struct port_msg_hca_channel *msg)
{
    struct device *device = device_;
    struct channel *channel = calloc(1, sizeof *channel);
    struct shadow_lane *sl = NULL;
    struct lane *lane;

    if (!channel || msg->side > 1 || (msg->native && device->hca->native)) {
        free(channel);
        return;
    }
    channel->ticket = msg->ticket;
    channel->doorbell = -1;
    channel->n_lanes = 1;
    channel->is_hca = true;
    channel->is_native = msg->native;
    channel_add(device, channel, msg->channel);

    int error = open_lane(device, channel, msg, &sl);
    if (!error) {
        error = device_new_lane(device, &lane);
        if (error) {
            free_lane(sl);
        }
    }
    channel->error = error;
    if (error) {
        device_log(device, "channel %u: device %.*s: %s",
                   (unsigned) msg->channel, (int) sizeof msg->device,
                   msg->device, strerror(error));
        shadow_report_open(device, msg->device, error);
        return;
    }
    if (msg->native) {
        refusal_set_hca_problem(device, "");
    }
    spin_lock(&lane->lock);
    sl->lane = lane;
    lane->shadow = sl;
    lane->offload = &shadow_ops;
    lane->channel = channel->id;
    lane->path = PORT_PATH_HCA;
    lane->pace = &hca_pace;
    lane->side = msg->side;
    lane->number = 0;
    lane->owner = channel;
    lane->stream = LANE_NO_STREAM;
    lane->epoch++;
    /* A word that never changes: pollers always look. */
    atomic_store_explicit(&lane->next, (uintptr_t) lane->va,
                          memory_order_relaxed);
    spin_unlock(&lane->lock);
    channel->lanes[0] = lane;
    if (sl->tell_keys) {
        atomic_store(&device->hca->tell_keys, true);
    }
    if (sl->native) {
        device->hca->native = sl;
        ENGINES_CALL(device, device.lane_added, device, lane, channel);
    }
    device_kick(device);
}

/* HCA_KEY. */
void
shadow_handle_key(void *device, const struct port_msg_hca_key *msg)
{
    if (shadow_key_receive(device, msg)) {
        shadow_run_device(device);
    }
}

/* HCA_AGAIN: says everything once more. */
void
shadow_handle_again(void *device_, const struct port_msg_hca_again *msg)
{
    struct device *device = device_;
    struct channel *channel = channel_find(device, msg->channel);

    if (!channel || !channel->lanes[0] || !channel->lanes[0]->shadow) {
        return;
    }
    if (msg->hdr.flags & PORT_HCA_QOS) {
        atomic_store(&channel->lanes[0]->shadow->qos, msg->hdr.flags);
    }
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (!qp->shadow) {
            shadow_leave_repeat(qp, channel);
            shadow_join_repeat(qp, channel);
        } else if (qp->shadow->sl->channel == channel) {
            shadow_tell_again(device, qp->shadow);
        }
    }
    shadow_key_repeat(channel->lanes[0]->shadow);
}

/* Registers the memory, and asks for the keys, that the next request of 's'
 * needs.  The mutex is held, and no lane.  Returns 0; EINPROGRESS if memory is
 * being pinned; or ENOMEM if a key cannot be asked for. */
static int
prepare_send(struct shadow_qp *s)
{
    const struct send_queue *r = &s->qp->sq;
    struct sge sges[WR_MAX_SGE];
    unsigned int n_sges = 0;
    uint32_t rkey = 0;

    spin_lock(&s->sl->lane->lock);
    if (r->sent != r->head) {
        const struct swqe *wqe = sq_entry(s->qp, r->sent);

        for (; n_sges < wqe->n_sge; n_sges++) {
            sges[n_sges] = wqe->sge[n_sges];
        }
        if (wqe->length && (wqe->opcode <= WR_RDMA_WRITE_WITH_IMM
                            || wqe_is_rd(wqe))) {
            rkey = wqe->rkey;
        }
    }
    spin_unlock(&s->sl->lane->lock);

    bool pinning = shadow_register(s->sl->link, sges, n_sges, false)
                   == EINPROGRESS || shadow_fast_prepare(s);
    int error = rkey ? shadow_key_ask(s->sl, rkey) : 0;
    return error ? error : pinning ? EINPROGRESS : 0;
}

/* Gets 's', which was blocked, what it waits for.  The mutex is held, and no
 * lane. */
static void
serve(struct shadow_qp *s)
{
    shadow_lend_all(s);
    shadow_tell_ready(s);

    int error = prepare_send(s);
    if (error == EINPROGRESS) {
        shadow_pinner_park(s);
        return;
    }
    spin_lock(&s->sl->lane->lock);
    if (error) {
        shadow_unfit(s, error | SHADOW_UNFIT);
    }
    if (!s->sealed) {
        shadow_run(s->qp, NULL);
    }
    spin_unlock(&s->sl->lane->lock);
}

/* Looks after the QPs of 'sl' that wait for something.  The mutex is held, so
 * they stay. */
static void
run_blocked(struct shadow_lane *sl)
{
    struct lane *lane = sl->lane;
    struct qp *qps[BATCH];
    size_t n = 0;

    spin_lock(&lane->lock);
    while (!list_is_empty(&sl->blocked) && n < BATCH) {
        struct shadow_qp *s = LIST_ELEMENT(sl->blocked.next, struct shadow_qp,
                                           blocked_node);
        list_remove(&s->blocked_node);
        qps[n++] = s->qp;
    }
    if (!list_is_empty(&sl->blocked)) {
        atomic_store(&sl->work, true);  /* The others are next. */
        device_kick(sl->device);
    }
    spin_unlock(&lane->lock);
    for (size_t i = 0; i < n; i++) {
        spin_lock(&lane->lock);
        struct shadow_qp *s = qps[i]->shadow;
        bool live = s && !s->sealed;
        spin_unlock(&lane->lock);
        if (live) {
            serve(s);
        }
    }
}

/* The background thread's turn.  The mutex is held. */
void
shadow_run_device(struct device *device)
{
    shadow_pinner_run(device);
    if (PV_LIKELY(list_is_empty(&device->hca->links))) {
        return;
    }
    LIST_FOR_EACH (struct channel, channel, node, &device->channels) {
        struct lane *lane = channel->lanes[0];
        struct shadow_lane *sl = lane ? lane->shadow : NULL;
        if (sl && atomic_exchange(&sl->work, false)) {
            run_blocked(sl);
        }
    }
    shadow_run_events(device);
    shadow_unfit_run(device);
    shadow_join_run(device);
    shadow_leave_run(device);
    shadow_reap(device);
    LIST_FOR_EACH (struct shadow_link, link, node, &device->hca->links) {
        shadow_bus_reap(link);
    }
}

/* As 'control' in engine.h.  A guest's doorbell waits for the pinning of the
 * receives of 'qp' alone, and for a limited time. */
static void
control(struct qp *qp)
{
    uint64_t deadline_ns = shadow_pinner_deadline();
    struct device *device = qp->device;

    pthread_mutex_lock(&device->mutex);
    while (qp->shadow && shadow_lend_all(qp->shadow) == EINPROGRESS
           && shadow_pinner_wait(device, deadline_ns)) {
    }
    pthread_mutex_unlock(&device->mutex);
}

/* The completion channel of 'channel' has something for us. */
void
shadow_channel_event(struct channel *channel)
{
    struct lane *lane = channel->lanes[0];

    if (lane && lane->shadow) {
        hca_channel_drain(lane->shadow->events);
        spin_lock(&lane->lock);
        lane->shadow->armed = false;
        spin_unlock(&lane->lock);
        lane->rung = true;
    }
}

/* As engine.h has it. */
static void
die(struct lane *lane)
{
    struct shadow_lane *sl = lane->shadow;

    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        struct qp *qp = lane->map.slots[i];
        if (qp && qp->shadow) {
            shadow_seal(qp, NULL);
            shadow_leave(qp);
            qp->bound = QP_BOUND;       /* To what is dead. */
            qp->engine->peer_died(qp, NULL);
        }
    }
    shadow_ud_died(sl);
    lane->offload = NULL;
    lane->shadow = NULL;
    express_lane_reset(lane_express(lane));
    atomic_store_explicit(&lane->next, 0, memory_order_relaxed);
    spin_lock(&lane->device->hca->lock);
    list_push_back(&lane->device->hca->dead_lanes, &sl->reap_node);
    spin_unlock(&lane->device->hca->lock);
}

/* 'channel' is over, and so is its lane: what the peer knew it knows no
 * more. */
void
shadow_channel_closed(struct device *device, const struct channel *channel)
{
    if (!channel->is_hca) {
        return;
    }
    shadow_untold(device, channel->serial, 0);
    pthread_cond_broadcast(&device->cond);      /* See shadow_await_heard(). */
    shadow_reap(device);
    for (;;) {
        struct shadow_lane *sl = NULL;
        spin_lock(&device->hca->lock);
        if (!list_is_empty(&device->hca->dead_lanes)) {
            sl = LIST_ELEMENT(device->hca->dead_lanes.next,
                              struct shadow_lane, reap_node);
            list_remove(&sl->reap_node);
        }
        spin_unlock(&device->hca->lock);
        if (!sl) {
            return;
        }
        device_unwatch(device, hca_channel_fd(sl->events));
        shadow_native_end(sl);
        shadow_fast_end_lane(sl);
        shadow_key_end_lane(sl);
        free_lane(sl);
    }
}

/* Repeats the wishes of QPs that have something to send and whose peers' QPs
 * do not turn up on the device: they may be gone, and the agent then says so.
 * Also looks after those that await keys.  The mutex is held.  Returns true if
 * there are such QPs. */
bool
shadow_ask_again(struct device *device, uint64_t now_ns)
{
    bool any = false;

    if (list_is_empty(&device->hca->links)) {
        return false;
    }
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (!qp_try_lock(qp)) {
            any = true;         /* A busy one: we look again. */
            continue;
        }
        bool waits = shadow_is_waiting(qp) && qp->sq.head != qp->sq.tail;
        bool awaits = qp->shadow && shadow_key_probe(qp->shadow, now_ns);
        qp_unlock(qp);
        any = any || waits || awaits;
        if (waits && qp->wished && device->attach.state == ATTACH_UP
            && !device->down
            && now_ns - qp->asked_ns >= sq_ask_interval_ns(qp)) {
            channel_ask(device, qp);
        }
    }
    return any;
}

/* As engine.h has it: a receive that a program posted before its peer
 * sends is there when that arrives, also if its region is new to the
 * device. */
static bool
take_receives(struct qp *qp)
{
    shadow_lend(qp);
    return !shadow_of(qp)->recv_waits;
}

static void
modify(struct qp *qp, uint8_t from, uint8_t to, uint32_t mask)
{
    struct shadow_qp *s = shadow_of(qp);

    (void) from;
    if (to == QPS_RESET) {
        shadow_leave(qp);
        qp->bound = QP_BOUND;   /* To be unbound. */
    } else if (mask & QP_ACCESS_FLAGS && s->in_rts && !s->sealed) {
        /* Before RTS the rights come with that transition. */
        int error = hca_qp_set_access(s->hca,
                                      qp->attr.access & SHADOW_QP_ACCESS);
        if (error) {
            device_log(qp->device, "qp %#x: the device keeps its rights: %s",
                       (unsigned) qp->qpn, strerror(error));
            failure_record(qp, WC_GENERAL_ERR, FAILURE_REFUSAL);
            qp_set_error(qp, NULL);
            device_event(qp->device, EVENT_QP_FATAL, qp);
        }
    }
}

static void
leave_path(struct qp *qp, bool keep)
{
    (void) keep;
    shadow_leave(qp);
}

static int
qp_modified(struct qp *qp, uint8_t from, uint8_t to, uint32_t mask)
{
    return qp->type == QP_UD ? shadow_ud_modify(qp, from, to, mask) : 0;
}

static void
qp_unbound(struct qp *qp, bool destroyed)
{
    if (!destroyed) {
        shadow_reap(qp->device);
    } else if (qp->type == QP_UD) {
        shadow_ud_stop(qp);
    }
}

static const struct engine_qp_ops qp_ops = {
    .run = shadow_run,
    .take_receives = take_receives,
    .seal = shadow_seal,
    .modify = modify,
    .leave_path = leave_path,
};

static void
state_changes(struct qp *qp)
{
    express_chill(qp_express(qp));
}

static int
get_rq_psn(const struct qp *qp, uint32_t *psnp)
{
    return hca_qp_rq_psn(qp->shadow->hca, psnp);
}

const struct offload_ops shadow_ops = {
    .qp = &qp_ops,
    .control = control,
    .send_datagram = shadow_ud_send,
    .has_datagrams = shadow_ud_is_sending,
    .state_changes = state_changes,
    .get_rq_psn = get_rq_psn,
    .progress = shadow_progress,
    .prepare_sleep = shadow_prepare_sleep,
    .die = die,
};

/* Does 'device' have an HCA open?  The mutex is held. */
bool
shadow_is_used(const struct device *device)
{
    return !list_is_empty(&device->hca->links);
}

/* Is a QP of 'device' leaving an HCA?  The mutex is held. */
bool
shadow_any_leaving(const struct device *device)
{
    return !list_is_empty(&device->hca->leaving);
}

static int
shadow_init(struct device *device)
{
    struct shadow_device *hca = calloc(1, sizeof *hca);

    if (!hca) {
        return ENOMEM;
    }
    list_init(&hca->links);
    list_init(&hca->ghosts);
    list_init(&hca->free_ghosts);
    list_init(&hca->leaving);
    spin_init(&hca->lock);
    list_init(&hca->dead_shadows);
    list_init(&hca->dead_lanes);
    list_init(&hca->dead_ahs);
    device->hca = hca;
    return 0;
}

/* All channels are closed. */
static void
shadow_uninit(struct device *device)
{
    if (device->hca) {
        shadow_reap(device);
        shadow_pinner_destroy(device);
        shadow_free_ghosts(device);
        shadow_pins_close(device);
        free(device->hca);
    }
}

/* The shadows of destroyed QPs may still be in 'pd'. */
static int
destroy_pd(struct pd *pd)
{
    pthread_mutex_lock(&pd->device->mutex);
    shadow_reap(pd->device);
    int error = shadow_forget_pd(pd);
    pthread_mutex_unlock(&pd->device->mutex);
    return error;
}

static void
init_lane(struct lane *lane)
{
    express_lane_reset(lane_express(lane));
}

static void
forget_keys(struct lane *lane)
{
    express_forget(lane_express(lane));
}

const struct engine hca_engine = {
    .objects = {
        .pd_destroy = destroy_pd,
        .mr_create = shadow_native_register,
        .mr_listed = shadow_announce,
        .mr_await = shadow_await_heard,
        .mr_unlist = shadow_bury,
        .mr_destroy = shadow_forget_mr,
        .mr_invalidated = shadow_fast_invalidated,
        .mr_atomic = shadow_atomic,
        .srq_posted = shadow_srq_posted,
        .srq_destroy = shadow_forget_srq,
        .qp_create = shadow_native_make,
        .qp_destroy = shadow_native_unmake,
        .qp_modified = qp_modified,
        .qp_has_path = shadow_native_has_path,
        .qp_unbinding = shadow_join_end,
        .qp_unbound = qp_unbound,
        .qp_recover = shadow_ud_mend,
        .ah_create = shadow_ah_make,
        .ah_release = shadow_ah_put,
    },
    .device = {
        .init = shadow_init,
        .uninit = shadow_uninit,
        .lane_init = init_lane,
        .lane_quiesce = forget_keys,
        .run = shadow_run_device,
        .quiesce = shadow_follow_bus,
    },
};
