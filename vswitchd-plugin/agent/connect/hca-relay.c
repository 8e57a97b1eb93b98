/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/hca-relay.h"

#include <errno.h>

#include "agent/channel/far-channel-private.h"
#include "agent/channel/far-hca.h"
#include "agent/channel/uplink-proof.h"
#include "agent/connect/connect.h"
#include "agent/connect/far-move.h"
#include "agent/connect/native.h"
#include "agent/connect/wish-answer.h"
#include "agent/connect/wish.h"
#include "agent/peer/peers.h"
#include "agent/port/session.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_hca);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Keeps 'w' off the HCA for its QP's 'error'.  ESHUTDOWN passes: the QP is of
 * a VM that is paused or may move. */
static void
shun_hca(struct wish *w, int error)
{
    if (error == ESHUTDOWN) {
        wish_apply(w, BINDING_LOST, NULL, NULL);
    } else {
        w->hca_error = error;
        wish_apply(w, BINDING_UNFIT, NULL, NULL);
    }
}

/* The HCA cannot carry 'w', which is bound to it: binds it to another path.
 * The other end's agent does the same. */
static void
leave_hca(struct wish *w, int error)
{
    if (wish_apply(w, BINDING_FAILED, far_move_get_way_back(w),
                   "the HCA could not carry it") & BINDING_EVALUATE) {
        shun_hca(w, error);
        connect_evaluate(w, true);
    }
}

/* The HCA can carry 'w', which is bound to 'c', but not, for 'error', what it
 * is told to do: it goes on elsewhere.  The other end's agent does, too. */
static void
note_unfit(struct wish *w, const struct channel *c, int error)
{
    if (w->channel == c) {
        shun_hca(w, error);
        VLOG_INFO_RL(&rl, "%s qp 0x%x: not by hca any more: %s",
                     w->session->port->name, w->qpn, wish_why_no_hca(w));
        connect_recheck_wish(w);
    }
}

/* Does a QP in 'state' take requests, or will it? */
static bool
takes_requests(uint32_t state)
{
    return state == PORT_HCA_QP_MADE || state == PORT_HCA_QP_READY;
}

/* Is 'w' one that may be told of on 'c', as the QP 'peer_qpn' of the other
 * end?  Who is to leave 'c' may be bound elsewhere already. */
static bool
may_tell(const struct wish *w, const struct channel *c, uint32_t peer_qpn,
         uint32_t state)
{
    return (w && wish_is(w, BINDING_BOUND) && w->peer_qpn == peer_qpn
            && (w->channel == c || w->binding.from == c->id
                || (state >= PORT_HCA_QP_LEAVING && !w->peer)));
}

/* 'w', which is bound to 'c', has left the device, for reasons of its own. */
static void
note_left(struct wish *w, const struct channel *c, uint32_t state,
          uint32_t goal)
{
    if (state == PORT_HCA_QP_LEFT && w->channel == c
        && (!goal || goal == c->id)) {
        uplink_proof_doubt(w->session->port->bridge, c->far->host);
        wish_apply(w, BINDING_LOST, NULL, NULL);
        far_move_again(w);
    }
}

/* Tells the other host which channel of 's', 'id', is meant as a goal. */
static void
put_goal(const struct session *s, uint32_t id, struct json *json)
{
    const struct channel *goal = channel_lookup(id);

    if (goal && channel_has_session(goal, s)) {
        far_put_bytes(json, "goal", goal->uuid, sizeof goal->uuid);
    }
}

/* Takes a goal that the other host names, for our end of 'c'.  One that we do
 * not know, yet, is told as 'c' itself. */
static void
take_goal(const struct channel *c, const struct json *params,
          struct port_msg_hca_qp *msg)
{
    uint8_t uuid[TICKET_ID_SIZE];

    if (msg->state >= PORT_HCA_QP_LEAVING
        && far_get_bytes(params, "goal", uuid, sizeof uuid)) {
        const struct channel *goal = channel_lookup_uuid(uuid);
        bool ours = goal && channel_has_session(goal, far_own_session(c));

        msg->goal = ours ? goal->id : c->id;
    }
}

/* Returns the channel 'id' if it is of path hca and 's' is at it, or NULL: it
 * may have been revoked just now. */
static struct channel *
find_own(const struct session *s, uint32_t id)
{
    struct channel *c = channel_lookup(id);

    return (c && c->path == PORT_PATH_HCA
            && (c->native || far_channel_is_open(c))
            && channel_has_session(c, s) ? c : NULL);
}

/* Where one of our endpoint's QPs stands. */
void
hca_relay_handle_qp(struct session *s, const struct port_msg_hdr *hdr,
                    int fds[] OVS_UNUSED)
{
    const struct port_msg_hca_qp *msg = (const void *) hdr;
    struct channel *c = find_own(s, msg->channel);
    struct wish *w = c ? connect_lookup(s, msg->qpn) : NULL;

    if (!port_msg_hca_qp_is_valid(msg)) {
        session_violation(s, "a QP of an HCA with impossible values");
        return;
    }
    if (!c || !may_tell(w, c, msg->peer_qpn, msg->state)) {
        return;
    } else if (c->native) {
        native_handle_qp(w, msg);
        return;
    }
    struct json *json = far_channel_about(c);
    far_put_number(json, "qpn", msg->qpn);
    far_put_number(json, "peer_qpn", msg->peer_qpn);
    far_put_number(json, "state", msg->state);
    far_put_number(json, "hca_qpn", msg->hca_qpn);
    far_put_number(json, "psn", msg->psn);
    far_put_number(json, "error", msg->error);
    far_put_number(json, "to", msg->to);
    if (msg->hdr.flags & PORT_HCA_QP_NO_ATOMICS) {
        json_object_put(json, "no_atomics", json_boolean_create(true));
    }
    put_goal(s, msg->goal, json);
    peers_send(c->far->host, "hca-qp", json);
    if (msg->state == PORT_HCA_QP_UNFIT) {
        note_unfit(w, c, msg->error);
        return;
    }
    w->hca_qpn = takes_requests(msg->state) ? msg->hca_qpn : 0;
    note_left(w, c, msg->state, msg->goal);
    if (msg->state == PORT_HCA_QP_FAILED && w->channel == c) {
        VLOG_INFO_RL(&rl, "%s qp 0x%x: not by hca: %s", s->port->name,
                     msg->qpn, ovs_strerror(msg->error));
        leave_hca(w, msg->error);
    }
}

/* A question or an answer about a key. */
void
hca_relay_handle_key(struct session *s, const struct port_msg_hdr *hdr,
                     int fds[] OVS_UNUSED)
{
    const struct port_msg_hca_key *msg = (const void *) hdr;
    struct channel *c = find_own(s, msg->channel);

    if (!port_msg_hca_key_is_valid(msg)) {
        session_violation(s, "a key of an HCA with impossible values");
        return;
    }
    if (c && !c->native) {
        struct json *json = far_channel_about(c);

        far_put_number(json, "op", msg->op);
        far_put_number(json, "rkey", msg->rkey);
        far_put_number(json, "hca_rkey", msg->hca_rkey);
        far_put_number(json, "error", msg->error);
        peers_send(c->far->host, "hca-key", json);
    }
}

void
hca_relay_take_qp(struct channel *c, const struct json *params)
{
    struct port_msg_hca_qp msg = { .channel = c->id };

    port_msg_init(&msg.hdr, PORT_MSG_HCA_QP, sizeof msg, 0);
    if (far_get_bool(params, "no_atomics")) {
        msg.hdr.flags = PORT_HCA_QP_NO_ATOMICS;
    }
    msg.peer_qpn = far_number(params, "qpn");
    msg.qpn = far_number(params, "peer_qpn");
    msg.state = far_number(params, "state");
    msg.hca_qpn = far_number(params, "hca_qpn");
    msg.psn = far_number(params, "psn");
    msg.error = far_number(params, "error");
    msg.to = far_number(params, "to");
    take_goal(c, params, &msg);
    if (!port_msg_hca_qp_is_valid(&msg)) {
        VLOG_WARN_RL(&rl, "host %s: a QP of an HCA that makes no sense",
                     c->far->host);
        return;
    }
    struct session *s = far_own_session(c);
    struct wish *w = connect_lookup(s, msg.qpn);
    if (!may_tell(w, c, msg.peer_qpn, msg.state)) {
        return;
    }
    if (msg.state == PORT_HCA_QP_UNFIT) {
        note_unfit(w, c, msg.error);
        return;
    }
    channel_tell(c, far_own_side(c), &msg.hdr, NULL, 0);
    w->peer_hca_qpn = takes_requests(msg.state) ? msg.hca_qpn : 0;
    note_left(w, c, msg.state, msg.goal);
    if (msg.state == PORT_HCA_QP_FAILED && w->channel == c) {
        leave_hca(w, msg.error);
    } else if (msg.state == PORT_HCA_QP_FAILED) {
        /* The QP has dropped the channel that it was to move from. */
        wish_send_bound(w);
    }
}

void
hca_relay_take_key(struct channel *c, const struct json *params)
{
    struct port_msg_hca_key msg = { .channel = c->id };

    port_msg_init(&msg.hdr, PORT_MSG_HCA_KEY, sizeof msg, 0);
    msg.op = far_number(params, "op");
    msg.rkey = far_number(params, "rkey");
    msg.hca_rkey = far_number(params, "hca_rkey");
    msg.error = far_number(params, "error");
    if (!port_msg_hca_key_is_valid(&msg)) {
        VLOG_WARN_RL(&rl, "host %s: a key of an HCA that makes no sense",
                     c->far->host);
        return;
    }
    channel_tell(c, far_own_side(c), &msg.hdr, NULL, 0);
}

/* The other host has given 'c' up. */
void
hca_relay_take_stale(struct channel *c, const struct json *params OVS_UNUSED)
{
    struct wish *w;

    c->hca->stale = true;
    LIST_FOR_EACH_SAFE (w, channel_node, &c->wishes) {
        connect_recheck_wish(w);
    }
    far_move_recheck(c);        /* It may have had none. */
}
