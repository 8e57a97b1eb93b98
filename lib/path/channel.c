/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Channels, and which QP is bound to which.
 *
 * A QP that goes to RTR wishes for a path (CONNECT).  The agent answers with
 * a channel, if the two endpoints have none yet, and a binding.  Everything
 * here runs with the device's mutex held. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "direct/direct.h"
#include "hca/shadow.h"
#include "hca/transport/hca-transport.h"
#include "path/channel.h"
#include "path/qp-goal.h"
#include "path/qp-move.h"
#include "path/spread.h"
#include "progress/progress.h"
#include "rc/marks.h"
#include "rc/requester.h"
#include "transport/transport-provider.h"
#include "ud/ud.h"
#include "verbs/cq.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/refusal.h"
#include "verbs/srq.h"
#include "verbs/tap.h"
#include "wire/chan-shm.h"
#include "wire/port-msg-socket.h"

/* Notes that the agent, a new one, calls 'channel' by 'id'; 0: that it does
 * not know it. */
void
channel_set_id(struct device *device, struct channel *channel, uint32_t id)
{
    channel_rename(device, channel, id);
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = channel->lanes[i];
        if (lane) {
            spin_lock(&lane->lock);
            lane->channel = id ? id : UINT32_MAX;
            lane->stream.reported = false;
            lane->stream.patience_ns = 0;
            spin_unlock(&lane->lock);
        }
    }
}

/* Opens 'side' of the memory 'shm_fd' (-1: private; not taken), of 'size'
 * bytes, as the lane with 'number' of 'channel' (NULL: of none), in '*lanep'.
 * The peer is rung through the channel's doorbell, which is closed only after
 * the channel's lanes.  Returns 0 or a positive errno. */
int
channel_open_lane(struct device *device, struct channel *channel, int shm_fd,
                  uint64_t size, unsigned int side, unsigned int flags,
                  unsigned int number, struct lane **lanep)
{
    struct transport_lane *transport;
    struct lane *lane = NULL;
    const struct device_handler *handler = device_get_handler(device);
    int doorbell = flags & MEMCPY_LOCAL ? device->kick_fd : channel->doorbell;
    int error = device_new_lane(device, &lane);
    if (!error) {
        error = memcpy_lane_open(shm_fd, size, side, flags | MEMCPY_BORROWS,
                                 doorbell, lane->va, &transport);
    }
    if (error) {
        if (lane) {
            lane->dead = true;  /* To be used again. */
        }
        return error;
    }
    transport->kick_fd = device->kick_fd;
    transport->ignores_acks = !device->attach.is_vm;
    transport->signals_in_time = handler && handler->signals_in_time;
    spin_lock(&lane->lock);
    lane_set_transport(lane, transport);
    pacer_attach(lane);
    lane->channel = channel ? channel->id : 0;
    lane->path = PORT_PATH_MEMCPY;
    lane->side = side;
    lane->number = number;
    lane->owner = channel;
    lane->guarded = false;
    lane->bell = channel && !channel->loop && !number ? channel->doorbell : -1;
    lane->bell_watched = true;
    lane->stream = LANE_NO_STREAM;
    spin_unlock(&lane->lock);
    if (channel) {
        ENGINES_CALL(device, device.lane_added, device, lane, channel);
    }
    *lanep = lane;
    return 0;
}

/* Opens the memory 'fd', which becomes ours, as the lane of 'channel', which
 * is new, or, of one with ourselves, as its two lanes.  Returns 0 or a
 * positive errno. */
static int
open_memory(struct device *device, struct channel *channel, int fd,
            const struct port_msg_channel *msg)
{
    unsigned int flags = channel->loop ? MEMCPY_LOCAL : 0;
    unsigned int first = channel->loop ? msg->side : 0;
    int error = channel_open_lane(device, channel, fd, msg->size, msg->side,
                                  flags, first, &channel->lanes[first]);
    if (!error && channel->loop) {
        error = channel_open_lane(device, channel, fd, msg->size,
                                  1 - msg->side, flags, 1 - first,
                                  &channel->lanes[1 - first]);
    }
    close(fd);
    return error;
}

/* Gives 'channel' the lane with 'number' over 'transport', which becomes the
 * lane's, also on failure.  Returns 0 or a positive errno. */
static int
add_watched_lane(struct device *device, struct channel *channel,
                 unsigned int number, struct transport_lane *transport,
                 struct lane_stream stream)
{
    struct lane *lane;
    int error = device_new_lane(device, &lane);

    if (error) {
        transport->ops->close(transport);
        return error;
    }
    spin_lock(&lane->lock);
    lane_set_transport(lane, transport);
    pacer_attach(lane);
    lane->channel = channel->id;
    lane->path = channel->is_tap ? PORT_PATH_ROCE : PORT_PATH_TCP;
    lane->side = channel->side;
    lane->number = number;
    lane->owner = channel;
    lane->stream = stream;
    stream_set_add(&device->streams, lane);
    spin_unlock(&lane->lock);
    channel->lanes[number] = lane;
    ENGINES_CALL(device, device.lane_added, device, lane, channel);
    return 0;
}

/* Opens the tap 'fd', which becomes ours, as the lane of 'channel'.  Returns 0
 * or a positive errno. */
static int
open_tap(struct device *device, struct channel *channel, int fd, uint32_t mtu)
{
    const struct tap_ops *ops = device->ops->tap;
    struct packet_link link = { .mtu = mtu, .counters = &device->counters,
                                .has_vnet_hdr = channel->has_vnet_hdr };
    struct packet_lane *packets;

    memcpy(link.mac, device->attr.mac, sizeof link.mac);
    int error = ops ? ops->open(fd, &link, &packets) : EOPNOTSUPP;
    if (error) {
        close(fd);
        return error;
    }
    packets->settings = device->tap_settings;
    error = add_watched_lane(device, channel, 0, &packets->up,
                             (struct lane_stream) { .fd = fd });
    if (!error && ops->opened) {
        ops->opened(device->aux);
    }
    return error;
}

static void
refuse_channel(struct device *device, uint32_t id, int error)
{
    device_log(device, "channel %u: %s", (unsigned) id, strerror(error));
    refusal_report_resource(device, "open a channel to a peer", error);
    attach_refuse_channel(&device->attach, id);
}

/* CHANNEL: there is a way to another endpoint.  'fds' become ours. */
void
channel_handle_new(void *device_, const struct port_msg_channel *msg,
                   const int fds[2])
{
    struct device *device = device_;
    struct channel *channel = calloc(1, sizeof *channel);
    bool is_tap = msg->path == PORT_PATH_ROCE;
    bool stream = msg->path == PORT_PATH_TCP || is_tap;

    if (!channel || (msg->path != PORT_PATH_MEMCPY && !stream)
        || msg->side > 1 || (stream && msg->loop)) {
        if (!channel) {
            refuse_channel(device, msg->channel, ENOMEM);
        }
        free(channel);
        for (int i = 0; i < 2 && fds[i] >= 0; i++) {
            close(fds[i]);
        }
        return;
    }
    channel->loop = msg->loop;
    channel->side = msg->side;
    channel->stream = stream;
    channel->is_tap = is_tap;
    channel->direct_streams[0] = msg->hdr.flags & PORT_STREAM_DIRECT;
    channel->has_vnet_hdr = is_tap && msg->vnet_hdr;
    channel->ticket = msg->ticket;
    channel->doorbell = stream ? -1 : fds[1];
    channel->n_lanes = 1;
    channel_add(device, channel, msg->channel);

    int error = is_tap ? open_tap(device, channel, fds[0], msg->size)
                : stream ? channel_stream_open(device, channel, fds[0], 0, 0)
                : open_memory(device, channel, fds[0], msg);
    if (!error && !channel->loop && !stream) {
        error = device_watch(device, channel->doorbell, channel);
    }
    if (error) {
        refuse_channel(device, msg->channel, error);
        channel_close(device, channel);
        return;
    }
    device_kick(device);
}

/* Takes the messages that have arrived on 'lane', which is held. */
void
channel_catch_up(struct lane *lane)
{
    for (int i = 0; i < LANE_DRAIN_ROUNDS; i++) {
        if (!lane_progress(lane, NULL)) {
            break;
        }
    }
}

/* Ends the lanes of 'channel', after what came before the end: that counts.
 * What QPs have outstanding on them fails. */
static void
end_lanes(const struct channel *channel)
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = channel->lanes[i];
        if (lane) {
            spin_lock(&lane->lock);
            channel_catch_up(lane);
            lane_flush(lane);           /* Some may wait: see volley.h. */
            lane_push(lane);
            lane_die(lane);
            lane->dead = true;
            spin_unlock(&lane->lock);
        }
    }
}

static void
close_watched(struct device *device, int *fdp)
{
    if (*fdp >= 0) {
        device_unwatch(device, *fdp);
        close(*fdp);
        *fdp = -1;
    }
}

/* The peer of 'channel' closed its doorbell, or died, so it has no lanes any
 * more.  The agent will tell us the rest. */
void
channel_hang_up(struct device *device, struct channel *channel)
{
    end_lanes(channel);
    channel->hung_up = true;
    direct_channel_closed(device, channel);
    close_watched(device, &channel->doorbell);
}

/* Ends 'channel': what QPs have outstanding on it fails. */
void
channel_close(struct device *device, struct channel *channel)
{
    end_lanes(channel);
    direct_channel_closed(device, channel);
    channel_lanes_end_moves(device, channel);
    if (channel->was_goal) {
        qp_goal_end_channel(device, channel);
        shadow_join_end_channel(device, channel);
    }
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = channel->lanes[i];
        if (lane) {
            hca_transport_end(channel, i);
            ud_remove_lane(device, lane);
            spin_lock(&lane->lock);
            lane->channel = 0;
            lane->owner = NULL;
            spin_unlock(&lane->lock);
        }
    }
    close_watched(device, &channel->doorbell);
    shadow_channel_closed(device, channel);
    channel_remove(device, channel);
    list_push_back(&device->paths->closed_channels, &channel->node);
}

/* There is no agent, and its successor will not know the peers that are gone:
 * closes the channels that they hung up. */
void
channel_close_hung_up(struct device *device)
{
    struct list *next;

    for (struct list *node = device->channels.next;
         node != &device->channels; node = next) {
        struct channel *channel = LIST_ELEMENT(node, struct channel, node);
        next = node->next;
        if (channel->hung_up) {
            channel_close(device, channel);
        }
    }
}

/* Frees closed channels.  Only for the background thread, between two looks
 * at its events, and for the end: events may point at them. */
void
channel_reap(struct device *device)
{
    LIST_FOR_EACH_POP (struct channel, channel, node,
                       &device->paths->closed_channels) {
        free(channel);
    }
}

/* Moves 'qp' from the limbo to 'lane'. */
static int
bind_qp(struct device *device, struct qp *qp, struct lane *lane)
{
    struct lane *limbo = device_limbo(device);
    uint64_t now_ns = clock_now_ns();
    int error = cq_add_lane(qp->send_cq, lane);
    if (error) {
        return error;
    }
    error = cq_add_lane(qp->recv_cq, lane);
    if (error) {
        cq_remove_lane(qp->send_cq, lane);
        return error;
    }

    spin_lock(&lane->lock);
    bool again = !qp->binding.peer && lane_is_gone(lane, qp->qpn)
                 && !lane_packets(lane);
    spin_unlock(&lane->lock);
    if (again) {
        lane_drain(lane);       /* What its last peer said is not for it. */
    }
    spin_lock(&limbo->lock);
    spin_lock(&lane->lock);
    error = lane_add_qp(lane, qp);
    if (!error) {
        lane_remove_qp(limbo, qp);
        qp->bound = QP_BOUND;
        qp_rc(qp)->mourned = false;
        qp_rc(qp)->missed_ns = 0;
        qp_rc(qp)->n_in_vain = 0;
        if (qp->srq) {
            qp->shares_here = true;
            atomic_fetch_add(&qp->srq->n_here, 1);
        }
        qp->peer_qpn = qp->attr.dest_qpn;
        atomic_store(&qp->lane, lane);
        atomic_store(&qp->awaited_psn, QP_NO_PSN);
        flow_bind(qp);
        qp_move_resume(qp, now_ns);
        qp->travels = false;
        requester_run(qp, NULL);
    }
    lane_unlock(lane);
    spin_unlock(&limbo->lock);
    if (!error) {
        spread_bound(qp, now_ns);
        qp_move_bound(qp, now_ns);
        device_kick(device);
    } else {
        cq_remove_lane(qp->send_cq, lane);
        cq_remove_lane(qp->recv_cq, lane);
    }
    return error;
}

/* Can 'qp' move, with its peer, from where it is bound to 'channel'? */
static bool
may_go_to(const struct qp *qp, const struct channel *channel)
{
    const struct channel *old = atomic_load(&qp->lane)->owner;

    return qp->bound && old && !old->loop && !channel->loop
           && !old->is_tap && !channel->is_tap
           && (!channel->is_hca || qp->bound != QP_OFFLOADED);
}

/* Notes the binding number of the peer of 'qp'.  Returns true if it replaces
 * another one: the peer has asked for a path again, and has dropped what 'qp'
 * sent with the old number since then. */
static bool
set_peer_binding(struct qp *qp, uint8_t number)
{
    qp_lock(qp);
    bool changed = qp->binding.peer && qp->binding.peer != number;

    qp->binding.peer = number;
    qp_unlock(qp);
    return changed;
}

/* Makes both ends of the binding of 'qp' repeat what is not acknowledged. */
static void
repeat_both_ways(struct qp *qp)
{
    qp_lock(qp);
    struct lane *lane = atomic_load(&qp->lane);

    if (lane->transport && qp->type == QP_RC) {
        requester_restart(qp);
        lane_owe_no_qp(lane, qp->qpn, qp_told_binding(qp));
    }
    qp_unlock(qp);
}

/* Binds or moves 'qp' to 'channel', as 'msg' says. */
static void
follow_bound(struct device *device, struct qp *qp, struct channel *channel,
             const struct port_msg_bound *msg)
{
    struct lane *lane = NULL;
    int error = 0;

    if (may_go_to(qp, channel) && msg->hdr.flags & PORT_BOUND_MOVE) {
        if (channel->is_hca && device->sole_writer) {
            shadow_tell_failed(device, qp, channel, ESHUTDOWN);
        } else if (channel->lanes[0]) {
            qp_goal_set(qp, channel, !msg->side);
        } else if (channel->is_hca) {
            shadow_tell_failed(device, qp, channel, channel->error);
        }
        return;
    } else if (qp->bound && atomic_load(&qp->lane)->owner == channel) {
        shadow_bound_again(qp);
        return;
    }
    if (qp->bound) {
        qp_detach(qp);          /* The peer has moved, see export.h. */
    }
    if (channel->is_hca) {
        qp_lock(qp);
        flow_set_psn_shift(qp, CHAN_SEGMENT_SHIFT);
        qp_unlock_idle(qp);
        atomic_store(&qp->awaited_psn, QP_NO_PSN);
        error = channel->error ? channel->error
                : device->sole_writer ? ESHUTDOWN
                : qp->travels ? EBUSY   /* It would repeat requests there. */
                : shadow_bind(device, qp, channel->lanes[0], msg->gid_index);
        if (!error) {
            shadow_native_answered(qp);
        } else {
            device_log(device, "qp %#x: device: %s", (unsigned) msg->qpn,
                       strerror(error));
            shadow_tell_failed(device, qp, channel, error);
        }
        return;
    }
    if (channel->loop && msg->qpn == msg->peer_qpn) {
        error = channel_open_lane(device, NULL, -1, CHAN_SHM_SIZE, 0,
                                  MEMCPY_LOCAL | MEMCPY_SELF, 0, &lane);
    } else {
        lane = channel->lanes[channel->loop ? msg->side : 0];
    }
    if (!error) {
        error = bind_qp(device, qp, lane);
        if (error) {
            channel_forget_lane(lane);
        }
    }
    if (error) {
        device_log(device, "qp %#x: cannot bind: %s", (unsigned) msg->qpn,
                   strerror(error));
    }
}

/* The progress thread has no timer for a wish that rests. */
static void
set_wish_rests(struct qp *qp, bool rests)
{
    if (qp->wish_rests && !rests && !qp->bound) {
        device_kick(qp->device);
    }
    qp->wish_rests = rests;
}

/* BOUND: a QP's path is that channel. */
void
channel_handle_bound(void *device_, const struct port_msg_bound *msg)
{
    struct device *device = device_;
    struct qp *qp = id_table_lookup(&device->qps, msg->qpn);
    struct channel *channel = channel_find(device, msg->channel);

    if (!qp || !qp->wished || msg->side > 1
        || msg->peer_binding > CHAN_MAX_BINDING
        || !binding_accepts(&qp->binding,
                            msg->hdr.flags >> PORT_BOUND_BINDING_SHIFT)
        || qp->attr.dest_qpn != msg->peer_qpn) {
        return;                 /* Gone or changed meanwhile. */
    }
    if (channel) {
        bool dropped = set_peer_binding(qp, msg->peer_binding);
        bool was_bound = qp->bound;

        follow_bound(device, qp, channel, msg);
        if (!was_bound && qp->bound && msg->hdr.flags & PORT_BOUND_MOVE) {
            /* An adapter has refused it.  The agent awaits its arrival. */
            channel_wish(device, qp);
        }
        if (qp->bound && qp_move(qp)->state != QP_MOVE_ASKED) {
            arrival_end(qp, NULL);
        }
        if (dropped) {
            repeat_both_ways(qp);
        }
    } else if (!msg->channel && qp->bound) {
        lane_drain(atomic_load(&qp->lane));     /* A NAK is not repeated. */
        qp_move_end(qp);        /* Later it would end the deferring. */
        atomic_store(&qp->arrival.defers, true);
        qp->travels = true;
        qp_detach(qp);
    }
    set_wish_rests(qp, false);
    atomic_store(&qp->binding.awaited, false);
}

static bool
qp_is_untouched(struct qp *qp)
{
    qp_lock(qp);
    bool has_used_hca = qp->bound == QP_OFFLOADED && !shadow_is_waiting(qp);
    qp_unlock(qp);
    return !has_used_hca && channel_is_untouched(qp);
}

/* ANSWER: why a QP has no path, or that it is to ask for one again.  Unlike
 * slowness, a target that is not there runs the retry budget. */
void
channel_handle_answer(void *device_, const struct port_msg_answer *msg)
{
    struct device *device = device_;
    struct qp *qp = id_table_lookup(&device->qps, msg->qpn);

    if (!qp || qp->type == QP_UD) {
        return;
    } else if (msg->hdr.flags & PORT_ANSWER_AGAIN) {
        if (qp->wished && qp_is_untouched(qp)) {
            qp_detach(qp);
            channel_renumber(qp);
            channel_wish(device, qp);
        }
        return;
    }
    if (msg->answer == PORT_ANSWER_NO_TARGET && shadow_is_waiting(qp)) {
        qp_detach(qp);          /* It never came to more. */
    }
    if (!qp->bound && !qp->refusal_reported
        && (msg->answer == PORT_ANSWER_REFUSED
            || (msg->answer != PORT_ANSWER_WAITING && !device->attr.up))) {
        qp->refusal_reported = true;
        refusal_report_path(device, msg->reason);
    }
    qp->answered = true;
    set_wish_rests(qp, msg->hdr.flags & PORT_ANSWER_REST);
    shadow_native_answered(qp);
    bool is_unready = msg->hdr.flags & PORT_ANSWER_UNREADY;
    if (qp->bound || (msg->answer == PORT_ANSWER_WAITING && !is_unready)) {
        return;
    }
    qp->refused_error = msg->answer == PORT_ANSWER_REFUSED ? msg->error : 0;

    struct lane *limbo = device_limbo(device);
    char reason[sizeof msg->reason];

    text_copy(reason, msg->reason, sizeof reason);
    spin_lock(&limbo->lock);
    requester_no_target(qp, is_unready, reason);
    spin_unlock(&limbo->lock);
}

/* Fails 'qp', which may be NULL, if it is bound by the channel with 'id'. */
static void
revoke_qp(struct qp *qp, uint32_t id)
{
    struct lane *lane = qp ? atomic_load(&qp->lane) : NULL;

    if (lane) {
        spin_lock(&lane->lock);
        if (qp->bound && lane->channel == id) {
            marks_read(qp);
            requester_peer_died(qp, NULL);
            failure_record(qp, WC_WR_FLUSH_ERR, FAILURE_REVOKED);
            qp_set_error(qp, NULL);
        }
        lane_unlock(lane);
    }
}

/* REVOKE: a channel, or one QP's binding, ends. */
void
channel_handle_revoke(void *device_, const struct port_msg_revoke *msg)
{
    struct device *device = device_;
    struct channel *channel = channel_find(device, msg->channel);

    device_log(device, "channel %u revoked: %.*s", (unsigned) msg->channel,
               (int) sizeof msg->reason, msg->reason);
    /* A channel that this process could not open is reported already. */
    if (port_reason_is_limit(msg->reason)
        && (channel || strncmp(msg->reason, PORT_REASON_PEER_FULL,
                               sizeof msg->reason))) {
        refusal_report_path(device, msg->reason);
    }
    if (msg->hdr.flags & PORT_REVOKE_PEER_GONE) {
        /* QPs fail when they miss their peer. */
    } else if (msg->qpn) {
        revoke_qp(id_table_lookup(&device->qps, msg->qpn), msg->channel);
    } else {
        LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
            revoke_qp(qp, msg->channel);
        }
    }
    if (channel && !msg->qpn) {
        channel_close(device, channel);
    }
}

/* Wishes repeated in one go. */
#define ASK_BATCH 64

/* Between two repeated wishes of an endpoint's travellers, on average. */
#define TRAVEL_ASK_NS (2 * CLOCK_NS_PER_MS)

/* Returns how often 'qp', one of 'n_waiting', repeats its wish.  The agents
 * bind travellers unasked, and a repetition at each time-out by a thousand of
 * them would keep the agents from that. */
static uint64_t
get_ask_interval_ns(const struct qp *qp, uint32_t n_waiting)
{
    uint64_t shared_ns = qp->travels && !qp_rc(qp)->n_in_vain
                         ? n_waiting * TRAVEL_ASK_NS : 0;
    uint64_t own_ns = sq_ask_interval_ns(qp);

    return own_ns > shared_ns ? own_ns : shared_ns;
}

/* Repeats the wishes of QPs that have something to send and no path, and ends
 * overdue deferrals.  Returns true if a QP needs another call. */
bool
channel_ask_again(struct device *device, uint64_t now_ns)
{
    struct lane *limbo = device_limbo(device);
    struct qp *ask[ASK_BATCH];
    size_t n_ask = 0;
    bool any = false;

    spin_lock(&limbo->lock);
    for (uint32_t i = 0; i <= limbo->map.mask && n_ask < ASK_BATCH; i++) {
        struct qp *qp = limbo->map.slots[i];
        if (qp && atomic_load(&qp->arrival.deferred_on)) {
            any = true;
            if (arrival_is_overdue(&qp->arrival, now_ns)) {
                arrival_end(qp, limbo);
            }
        }
        if (qp && qp->wished && !qp->wish_rests
            && qp->sq.head != qp->sq.tail) {
            any = true;
            if (now_ns - qp->asked_ns
                >= get_ask_interval_ns(qp, limbo->map.n)) {
                ask[n_ask++] = qp;
            }
        }
    }
    spin_unlock(&limbo->lock);

    if (n_ask && attach_is_backlogged(&device->attach)) {
        return true;            /* The last wishes may be among that. */
    }
    /* They stay where they are: the mutex is ours. */
    for (size_t i = 0; i < n_ask && device->attach.state == ATTACH_UP
         && !device->down; i++) {
        channel_wish(device, ask[i]);
    }
    return any;
}

/* Further lanes of channels.
 *
 * A channel begins with lane 0.  Either end may ask the agent for another,
 * and both get it; that it is there binds nobody to it.  An agent that cannot
 * or will not give one says nothing. */

/* Between two questions for a lane, at first and at most. */
#define WANT_FIRST_NS (100 * CLOCK_NS_PER_MS)
#define WANT_MAX_NS (60 * 1000 * CLOCK_NS_PER_MS)

/* May 'channel' have several lanes, and is its peer there? */
static bool
takes_lanes(const struct channel *channel)
{
    return !channel->loop && !channel->is_tap && channel->lanes[0]
           && (channel->stream || channel->doorbell >= 0);
}

/* Asks the agent for one lane of 'channel' more, unless it has as many as may
 * be, or was asked just now. */
void
channel_lanes_want(struct device *device, struct channel *channel,
                   uint64_t now_ns)
{
    struct port_msg_want_lane msg = { .channel = channel->id,
                                      .n_lanes = channel->n_lanes };

    if (!takes_lanes(channel)
        || channel->n_lanes >= PORT_CHANNEL_MAX_LANES
        || !channel->id || device->down
        || (channel->wanted_ns
            && now_ns - channel->wanted_ns < channel->want_every_ns)) {
        return;
    }
    channel->want_every_ns = !channel->wanted_ns ? WANT_FIRST_NS
                             : channel->want_every_ns < WANT_MAX_NS / 2
                             ? channel->want_every_ns * 2 : WANT_MAX_NS;
    channel->wanted_ns = now_ns;
    attach_notify(&device->attach, &msg.hdr, PORT_MSG_WANT_LANE, sizeof msg);
    session_sent(device);
}

/* 'channel' is about to have more than one lane, and who is rung does not know
 * for which: so only the background thread listens. */
static void
share_bell(struct device *device, struct channel *channel)
{
    struct lane *lane = channel->lanes[0];

    spin_lock(&lane->lock);
    if (lane->bell >= 0) {
        lane_watch_bell(device, lane, true);
        lane->bell = -1;
    }
    spin_unlock(&lane->lock);
}

/* Opens 'fd', which becomes ours, as the lane of 'channel' that 'msg' says.
 * Returns 0 or a positive errno. */
static int
open_lane(struct device *device, struct channel *channel,
          const struct port_msg_lane *msg, int fd)
{
    if (channel->stream) {
        return channel_stream_open(device, channel, fd, msg->lane,
                                   msg->generation);
    }
    share_bell(device, channel);
    int error = channel_open_lane(device, channel, fd, msg->size,
                                  channel->side, 0, msg->lane,
                                  &channel->lanes[msg->lane]);
    close(fd);
    return error;
}

/* LANE: a channel has one lane more.  'fd' becomes ours; -1: there was no room
 * for it, and we do without this one. */
void
channel_lanes_handle_new(void *device_, const struct port_msg_lane *msg,
                         int fd)
{
    struct device *device = device_;
    struct channel *channel = channel_find(device, msg->channel);

    if (!channel || !takes_lanes(channel) || !msg->lane
        || msg->lane >= PORT_CHANNEL_MAX_LANES
        || channel->lanes[msg->lane]) {
        if (fd >= 0) {
            close(fd);
        }
        return;
    }
    channel->direct_streams[msg->lane] = msg->hdr.flags & PORT_STREAM_DIRECT;

    int error = fd >= 0 ? open_lane(device, channel, msg, fd) : EMFILE;
    if (error) {
        device_log(device, "channel %u, lane %u: %s",
                   (unsigned) channel->id, (unsigned) msg->lane,
                   strerror(error));
    }
    if (channel->n_lanes <= msg->lane) {
        channel->n_lanes = msg->lane + 1;
    }
    channel->wanted_ns = 0;
    channel->ticket = msg->ticket;
    device->paths->spread_ns = 0;      /* Someone has been waiting for it. */
    spread_want_tds(device, clock_now_ns());
    device_kick(device);
}

/* The lanes of 'channel', which are dead, are about to become others'.  The
 * mutex is held, no lane is. */
void
channel_lanes_end_moves(struct device *device, const struct channel *channel)
{
    for (struct list *node = device->paths->moves.next, *next;
         node != &device->paths->moves; node = next) {
        struct qp *qp = LIST_ELEMENT(node, struct qp, move_room);
        next = node->next;
        if (qp_move(qp)->target->owner == channel) {
            struct lane *lane = atomic_load(&qp->lane);
            qp_move_end(qp);
            spin_lock(&lane->lock);
            requester_run(qp, NULL);
            lane_unlock(lane);
        }
    }
}

/* Channels over streams.
 *
 * Each lane of such a channel is a stream.  It has no doorbell: the peer is on
 * another host, and what becomes of it the agent tells.  A stream that is over
 * is reported to the agent, which brings another one. */

/* Gives 'channel' the lane with 'number', which it lacks, over the stream 'fd'
 * with 'generation', which becomes ours, also on failure.  Returns 0 or a
 * positive errno. */
int
channel_stream_open(struct device *device, struct channel *channel, int fd,
                    unsigned int number, uint32_t generation)
{
    struct transport_lane *transport;

    int error = tcp_lane_open(fd, &transport);
    if (error) {
        close(fd);
        return error;
    }
    transport->has_stable_memory = device->attach.is_vm;

    const struct lane_stream stream = { .fd = fd, .generation = generation };
    return add_watched_lane(device, channel, number, transport, stream);
}

/* Returns the flags of RESUME that say what the streams of 'channel' are. */
uint16_t
channel_get_resume_flags(const struct channel *channel)
{
    uint16_t flags = 0;

    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        const struct lane *lane = channel->lanes[i];
        if (lane && !channel->is_tap && tcp_is_socket(lane->stream.fd)) {
            if (!channel->direct_streams[i]) {
                return PORT_RESUME_TCP;
            }
            flags = PORT_RESUME_TCP | PORT_RESUME_DIRECT;
        }
    }
    return flags;
}

/* Sends HELD_STREAM for each TCP socket of 'channel', which is resumed. */
void
channel_show_streams(struct device *device, const struct channel *channel)
{
    if (!channel->id || !channel->stream) {
        return;
    }
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct port_msg_stream msg = { .channel = channel->id, .lane = i };
        struct lane *lane = channel->lanes[i];

        if (lane) {
            spin_lock(&lane->lock);
            if (lane->transport && tcp_is_socket(lane->stream.fd)) {
                msg.generation = lane->stream.generation;
                attach_notify_fd(&device->attach, &msg.hdr,
                                 PORT_MSG_HELD_STREAM, sizeof msg,
                                 lane->stream.fd);
            }
            spin_unlock(&lane->lock);
        }
    }
}

/* How long we wait until we ask for another stream, since this process had no
 * descriptor left for the last; and if the last was over at once, perhaps
 * since the peer had none. */
#define NO_ROOM_NS (100 * CLOCK_NS_PER_MS)
#define FRUITLESS_NS (10 * CLOCK_NS_PER_MS)

/* 'lane', which is held, cannot have the stream with 'generation', which
 * stands in for its last one. */
static void
do_without(struct lane *lane, uint32_t generation)
{
    struct lane_stream *s = &lane->stream;

    if (!lane_stream_is_over(lane)) {
        lane_stream_over(lane, ECONNRESET);
    }
    s->generation = generation;
    s->reported = false;
    s->report_ns = clock_now_ns() + NO_ROOM_NS;
    lane->transport->heard = false;
}

/* STREAM: a lane of a tcp channel goes on with 'fd', which becomes ours; -1:
 * there was no room for it.  A lane that we lack, since there was no room for
 * LANE, begins so. */
void
channel_handle_stream(void *device_, const struct port_msg_stream *msg,
                      int fd)
{
    struct device *device = device_;
    struct channel *channel = channel_find(device, msg->channel);
    if (channel && channel->is_tap) {
        channel = NULL;
    }
    struct lane *lane = channel && msg->lane < PORT_CHANNEL_MAX_LANES
                        ? channel->lanes[msg->lane] : NULL;
    bool is_direct = msg->hdr.flags & PORT_STREAM_DIRECT;
    bool ok = false;

    if (!lane && fd >= 0 && channel && channel->stream && msg->lane
        && msg->lane < PORT_CHANNEL_MAX_LANES) {
        channel->direct_streams[msg->lane] = is_direct;
        channel_stream_open(device, channel, fd, msg->lane, msg->generation);
        if (channel->n_lanes <= msg->lane) {
            channel->n_lanes = msg->lane + 1;
        }
        device_kick(device);
        return;
    }
    if (lane && msg->generation > lane->stream.generation) {
        hca_transport_end(channel, msg->lane);
    }
    if (lane) {
        spin_lock(&lane->lock);
        struct lane_stream *s = &lane->stream;
        if (lane->transport && s->fd >= 0 && msg->generation > s->generation
            && fd < 0) {
            do_without(lane, msg->generation);
            refusal_report_resource(device, "renew a stream to a peer",
                                    EMFILE);
        } else if (lane->transport && s->fd >= 0
                   && msg->generation > s->generation) {
            stream_set_remove(&device->streams, lane);
            lane_stream_unlist(lane);
            ok = !lane->transport->ops->resume(lane->transport, fd);
            if (ok) {
                channel->direct_streams[msg->lane] = is_direct;
                s->fd = fd;
                s->generation = msg->generation;
                s->report_ns = clock_now_ns() + FRUITLESS_NS;
                stream_set_add(&device->streams, lane);
                qp_move_repeat_agreements(lane);
                lane_stream_resume(lane);
            }
        }
        lane_unlock(lane);
    }
    if (!ok) {
        device_log(device, "channel %u, lane %u: no use for stream %u",
                   (unsigned) msg->channel, (unsigned) msg->lane,
                   (unsigned) msg->generation);
        if (fd >= 0) {
            close(fd);
        }
    }
    device_kick(device);
}

/* HOST_LOST: the peer's host does not answer, or answers again. */
void
channel_handle_host_lost(void *device, const struct port_msg_host_lost *msg)
{
    const struct channel *channel = channel_find(device, msg->channel);

    for (int i = 0; channel && i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = channel->lanes[i];

        if (lane) {
            spin_lock(&lane->lock);
            lane_stream_set_patience(lane, msg->patience_ms * CLOCK_NS_PER_MS);
            if (msg->hdr.flags & PORT_HOST_BUSY) {
                lane_stream_renew_grace(lane);
            }
            spin_unlock(&lane->lock);
        }
    }
}

/* Some stream of 'channel' has something for us. */
void
channel_stream_event(struct channel *channel)
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = channel->lanes[i];
        if (lane) {
            lane->stream.armed = false;
            lane->rung = true;
        }
    }
}

/* Handles MARKS from the agent.  The caller holds the device's mutex and no
 * lane. */
void
channel_handle_marks(void *device_, const struct port_msg_marks *msg)
{
    struct device *device = device_;
    const struct channel *channel = channel_find(device, msg->channel);

    if (!channel) {
        return;
    }
    /* Responses come first: a mark does not complete a READ. */
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        if (channel->lanes[i]) {
            lane_drain(channel->lanes[i]);
        }
    }
    for (uint32_t i = 0; i < msg->n_marks && i < PORT_MSG_MAX_MARKS; i++) {
        const struct port_mark *mark = &msg->marks[i];
        struct qp *qp = id_table_lookup(&device->qps, mark->requester_qpn);
        struct lane *lane = qp ? atomic_load(&qp->lane) : NULL;

        if (!lane || lane->owner != channel) {
            continue;
        }
        spin_lock(&lane->lock);
        if (qp->peer_qpn == mark->responder_qpn) {
            marks_take(qp, mark->psn);
        }
        lane_unlock(lane);
    }
}
