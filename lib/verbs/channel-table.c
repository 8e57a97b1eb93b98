/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A device's channels, and what its QPs tell the agent about their peers.  The
 * device's mutex is held. */

#include <string.h>

#include "verbs/device-private.h"
#include "verbs/mr.h"
#include "verbs/qp.h"

static void
index_channel(struct device *device, struct channel *channel, uint32_t id)
{
    channel->id = id;
    channel->by_id.start = id;
    channel->by_id.end = (uintptr_t) id + 1;
    range_tree_insert(&device->channel_ids, &channel->by_id);
}

/* Gives 'device' the new 'channel', which the agent calls 'id'. */
void
channel_add(struct device *device, struct channel *channel, uint32_t id)
{
    channel->serial = device->next_serial++;
    channel->by_serial.start = channel->serial;
    channel->by_serial.end = channel->serial + 1;
    range_tree_insert(&device->channel_serials, &channel->by_serial);
    list_push_back(&device->channels, &channel->node);
    index_channel(device, channel, id);
}

void
channel_remove(struct device *device, struct channel *channel)
{
    list_remove(&channel->node);
    range_tree_remove(&device->channel_serials, &channel->by_serial);
    range_tree_remove(&device->channel_ids, &channel->by_id);
}

void
channel_rename(struct device *device, struct channel *channel, uint32_t id)
{
    range_tree_remove(&device->channel_ids, &channel->by_id);
    index_channel(device, channel, id);
}

/* A range_visitor that keeps the oldest channel in 'aux'. */
static bool
keep_oldest(struct range_node *node, void *aux)
{
    struct channel *channel = LIST_ELEMENT(node, struct channel, by_id);
    struct channel **oldest = aux;

    if (!*oldest || channel->serial < (*oldest)->serial) {
        *oldest = channel;
    }
    return false;
}

/* Returns the channel that the agent calls 'id', or NULL.  0 is none: many may
 * have that, which it does not know any more. */
struct channel *
channel_find(const struct device *device, uint32_t id)
{
    struct channel *channel = NULL;

    if (id) {
        range_tree_visit(&device->channel_ids, id, (uintptr_t) id + 1,
                         keep_oldest, (void *) &channel);
    }
    return channel;
}

/* A range_visitor that stores the channel in 'aux'. */
static bool
keep_by_serial(struct range_node *node, void *aux)
{
    *(struct channel **) aux = LIST_ELEMENT(node, struct channel, by_serial);
    return true;
}

/* Returns the channel with our serial number 'serial', or NULL. */
struct channel *
channel_find_serial(const struct device *device, uintptr_t serial)
{
    struct channel *channel = NULL;

    range_tree_visit(&device->channel_serials, serial, serial + 1,
                     keep_by_serial, (void *) &channel);
    return channel;
}

/* Ends 'lane' if it is one that a QP had with itself, and that QP is gone: no
 * channel has it.  The limbo is none. */
void
channel_forget_lane(struct lane *lane)
{
    spin_lock(&lane->lock);
    if (!lane->channel && !lane->map.n) {
        lane_close(lane);
    }
    spin_unlock(&lane->lock);
}

/* Gives 'qp' a new binding number, for a wish that is about to be sent. */
void
channel_renumber(struct qp *qp)
{
    arrival_end(qp, NULL);
    atomic_store(&qp->arrival.defers, true);
    atomic_store(&qp->binding.awaited, true);
    atomic_store(&qp->binding.own,
                 id_table_next_tag(&qp->device->qps, qp->qpn,
                                   CHAN_MAX_BINDING));
}

/* Could 'qp' begin with another peer, since it has received nothing since it
 * went to RTR, and nothing that it sent was acknowledged?  An HCA's work does
 * not count.  The mutex is held. */
bool
channel_is_untouched(struct qp *qp)
{
    const struct responder *resp = &qp->resp;
    struct lane *lane = qp_lane(qp);

    spin_lock(&lane->lock);
    uint8_t state = atomic_load(&qp->state);
    uint32_t n_acked = state == QPS_RTR
                       ? 0 : qp->sq.acked + 1 - qp->attr.sq_psn;
    bool untouched = !qp->ud && (state == QPS_RTR || state == QPS_RTS)
                     && !(n_acked & CHAN_PSN_MASK)
                     && !resp->op && !resp->n_replies && !resp->refused
                     && resp->psn == qp->attr.rq_psn;
    spin_unlock(&lane->lock);
    return untouched;
}

/* Tells the agent which QP 'qp' wants as its peer; 'channel': that it is bound
 * to that (0: asks). */
static void
wish(struct device *device, struct qp *qp, uint32_t channel)
{
    if (!qp->wished) {
        channel_renumber(qp);
    }
    struct port_msg_connect msg = {
        .qpn = qp->qpn,
        .peer_qpn = qp->attr.dest_qpn,
        .gid_index = qp->attr.sgid_index,
        .qp_type = qp->type, .channel = channel,
        .binding = binding_own(&qp->binding),
    };

    memcpy(msg.peer_gid, qp->attr.dgid, sizeof msg.peer_gid);
    qp->wished = true;
    qp->answered = qp->wish_rests = false;
    qp->refused_error = 0;
    qp->asked_ns = clock_now_ns();
    if (!session_owns_qpn(device, qp->qpn)) {
        return;                 /* See wish_everything() in session.c. */
    }
    attach_notify_flags(&device->attach, &msg.hdr, PORT_MSG_CONNECT,
                        sizeof msg,
                        PORT_CONNECT_CAN_REST
                        | (qp->travels ? PORT_CONNECT_TRAVELS : 0)
                        | (qp->travels && channel_is_untouched(qp)
                           ? PORT_CONNECT_UNTOUCHED : 0)
                        | (qp->pd->is_kernels ? PORT_CONNECT_KERNEL : 0));
    session_sent(device);
}

/* Tells the agent which QP 'qp' wants as its peer, or, if it is bound, on
 * which channel it is. */
void
channel_wish(struct device *device, struct qp *qp)
{
    const struct lane *lane = atomic_load(&qp->lane);
    wish(device, qp, qp->bound && lane->owner ? lane->owner->id : 0);
}

/* Asks the agent for a path of 'qp' although it may have one: is the peer
 * still there? */
void
channel_ask(struct device *device, struct qp *qp)
{
    wish(device, qp, 0);
}

/* Takes the wish of 'qp', or its binding, back. */
void
channel_unwish(struct device *device, struct qp *qp)
{
    if (qp->wished) {
        struct port_msg_disconnect msg = { .qpn = qp->qpn };
        qp->wished = qp->refusal_reported = false;
        arrival_end(qp, NULL);
        atomic_store(&qp->binding.own, 0);
        if (!session_owns_qpn(device, qp->qpn)) {
            return;             /* The agent's successor never knew. */
        }
        attach_notify_flags(&device->attach, &msg.hdr, PORT_MSG_DISCONNECT,
                            sizeof msg,
                            qp->travels ? PORT_DISCONNECT_TRAVELS : 0);
        session_sent(device);
    }
}
