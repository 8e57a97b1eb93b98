/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-hca.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/connect/connect.h"
#include "agent/connect/far-move.h"
#include "agent/connect/far-wish.h"
#include "agent/connect/native.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/history.h"
#include "base/text.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_hca);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Making. */

static void
set_uplink(struct channel_hca *hca, const struct uplink *u)
{
    ovs_strlcpy(hca->device, u->options.device, sizeof hca->device);
    hca->port = u->options.port;
    hca->gid_index = u->state.gid_index;
    memcpy(hca->gid, u->state.gid, sizeof hca->gid);
    hca->lid = u->state.lid;
    hca->mtu = u->state.mtu;
}

/* Makes 'c' one of path hca, by the uplink that is active now.  Returns NULL,
 * or a malloc()ed sentence that says why it cannot be one. */
char *
far_hca_init(struct channel *c)
{
    const char *bridge = far_own_session(c)->port->bridge;
    const struct uplink *u = uplinks_get_active(bridge);

    c->path = PORT_PATH_HCA;
    if (!c->hca) {
        c->hca = xzalloc(sizeof *c->hca);
    }
    if (!u) {
        return xasprintf("this host has no uplink of %s that is up", bridge);
    }
    set_uplink(c->hca, u);
    return NULL;
}

/* 'c', of path hca, was made by an earlier agent, by what its ticket calls
 * 'uplink'. */
void
far_hca_resume(struct channel *c, uint64_t uplink)
{
    c->hca = xzalloc(sizeof *c->hca);
    for (size_t i = 0; i < uplinks_count(); i++) {
        const struct uplink *u = uplinks_get(i);

        if (u->configured
            && uplink == host_key_uplink(registry_get_key(),
                                         u->options.device,
                                         u->options.port)) {
            set_uplink(c->hca, u);
            return;
        }
    }
    c->hca->removed = uplink != 0;
}

/* Puts what the other host has to know of our uplink into 'json'. */
void
far_hca_put(const struct channel *c, struct json *json)
{
    json_object_put_string(json, "path", port_path_name(PORT_PATH_HCA));
    far_put_gid(json, "hca_gid", c->hca->gid);
    far_put_number(json, "hca_lid", c->hca->lid);
    far_put_number(json, "hca_mtu", c->hca->mtu);
}

static bool
is_path_mtu(uint32_t mtu)
{
    return mtu >= 256 && mtu <= 4096 && !(mtu & (mtu - 1));
}

/* Takes what the other host says of its uplink in 'json'.  Returns false if
 * that makes no sense. */
bool
far_hca_take(struct channel *c, const struct json *json)
{
    uint32_t lid, mtu;

    if (!far_get_gid(json, "hca_gid", c->hca->peer_gid)
        || !far_get_number(json, "hca_lid", UINT16_MAX, &lid)
        || !far_get_number(json, "hca_mtu", 4096, &mtu)
        || !is_path_mtu(mtu)) {
        return false;
    }
    c->hca->peer_lid = lid;
    c->hca->peer_mtu = mtu;
    return true;
}

/* Tells our endpoint of 'c', of which both uplinks are known. */
void
far_hca_hand_over(struct channel *c)
{
    const struct channel_hca *hca = c->hca;
    struct session *s = far_own_session(c);
    int side = far_own_side(c);
    struct port_msg_hca_channel msg = {
        .channel = c->id,
        .side = side,
        .mtu = MIN(hca->mtu, hca->peer_mtu),
        .device_port = hca->port,
        .gid_index = hca->gid_index,
        .peer_lid = hca->peer_lid,
        .tell_keys = port_ids_are_translated(&s->port->options),
        .max_pinned = s->port->options.max_pinned,
    };

    port_msg_init(&msg.hdr, PORT_MSG_HCA_CHANNEL, sizeof msg, 0);
    ovs_strlcpy(msg.device, hca->device, sizeof msg.device);
    text_copy(msg.peer_port, far_channel_get_port(c),
              sizeof msg.peer_port);
    memcpy(msg.gid, hca->gid, sizeof msg.gid);
    memcpy(msg.peer_hca_gid, hca->peer_gid, sizeof msg.peer_hca_gid);
    memcpy(msg.peer_gid, c->ends[!side].gid, sizeof msg.peer_gid);
    channel_make_ticket(c, side, registry_get_key(),
                        registry_get_generation(), &msg.ticket);
    far_stream_init(&c->far->streams[0]);
    c->far->streams[0].open = true;
    session_send(s, &msg, sizeof msg, NULL, 0);
}

/* Returns why 'c', of path hca, cannot go on, or NULL.  That a link is down is
 * no reason: then another path is decided for its QPs, and they go there. */
const char *
far_hca_get_problem(const struct channel *c)
{
    const struct session *s = far_own_session(c);
    const char *device = c->hca->device;

    if (!s->port->options.hca_trusted) {
        return "the port may not use an HCA any more";
    } else if (c->hca->closed) {
        return "the other end has left it";
    }
    for (size_t i = 0; device[0] && i < uplinks_count(); i++) {
        const struct uplink *u = uplinks_get(i);

        if (!strcmp(u->options.device, device)
            && u->options.port == c->hca->port
            && !strcmp(u->bridge, s->port->bridge)) {
            return u->state.present ? NULL : "the uplink's device is gone";
        }
    }
    return (device[0] || c->hca->removed ? "the uplink was removed"
            : NULL);
}

/* Another uplink. */

/* Is an uplink in use now, but not as 'c' has it? */
static bool
is_replaced(const struct channel *c)
{
    const struct channel_hca *hca = c->hca;
    const struct uplink *u
        = uplinks_get_active(far_own_session(c)->port->bridge);

    return (u && hca->device[0]
            && (strcmp(u->options.device, hca->device)
                || u->options.port != hca->port
                || u->state.gid_index != hca->gid_index
                || memcmp(u->state.gid, hca->gid, sizeof hca->gid)));
}

/* Our uplinks may have changed: gives 'c', to another host, up if it is not by
 * the one that is in use.  That host's agent may be the one that moves QPs. */
void
far_hca_follow_uplink(struct channel *c)
{
    if (!c->hca->stale && is_replaced(c)) {
        c->hca->stale = true;
        history_add("channel %"PRIu32" to host %s: %s is not the uplink in "
                    "use any more, or has another GID", c->id, c->far->host,
                    c->hca->device);
        peers_send(c->far->host, "stale", far_channel_about(c));
    }
}

/* The other host has given 'c' up. */
static void
take_stale(struct channel *c, const struct json *params OVS_UNUSED)
{
    struct wish *w;

    c->hca->stale = true;
    LIST_FOR_EACH_SAFE (w, channel_node, &c->wishes) {
        connect_recheck_wish(w);
    }
    far_move_recheck(c);        /* It may have had none. */
}

/* Lost messages. */

/* Tells our endpoint that what was said on 'c' may be lost; no-op unless it
 * is a channel of path hca. */
void
far_hca_send_again(const struct channel *c)
{
    struct port_msg_hca_again msg = { .channel = c->id };

    if (c->path != PORT_PATH_HCA || !c->far) {
        return;
    }
    port_msg_init(&msg.hdr, PORT_MSG_HCA_AGAIN, sizeof msg, 0);
    session_send(far_own_session(c), &msg, sizeof msg, NULL, 0);
}

/* The control connection to 'host' is up again. */
void
far_hca_host_up(const char *host)
{
    const struct channel *c;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        if (c->path == PORT_PATH_HCA && c->far && far_channel_is_open(c)
            && !strcmp(c->far->host, host)) {
            far_hca_send_again(c);
            if (c->hca->stale) {
                peers_send(host, "stale", far_channel_about(c));
            }
        }
    }
}

/* Passing on. */

/* The HCA cannot carry 'w', which is bound to it: binds it to another path.
 * The other end's agent does the same. */
static void
leave_hca(struct wish *w, int error)
{
    static const char reason[] = "the HCA could not carry it";

    if (far_move_return(w, reason)) {
        return;                 /* It was on its way there. */
    }
    w->no_hca = true;
    w->hca_error = error;
    wish_unbind(w, reason);
    wish_set_state(w, WISH_PENDING, "%s", reason);
    connect_evaluate(w, true);
}

/* The HCA can carry 'w', which is bound to 'c', but not, for 'error', what it
 * is told to do: it goes on elsewhere.  The other end's agent does, too. */
static void
note_unfit(struct wish *w, const struct channel *c, int error)
{
    if (w->channel == c) {
        w->no_hca = true;
        w->hca_error = error;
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
    return (w && w->state == WISH_BOUND && w->peer_qpn == peer_qpn
            && (w->channel == c || w->from == c->id
                || (state >= PORT_HCA_QP_LEAVING && !w->peer)));
}

/* 'w', which is bound to 'c', has left the device, for reasons of its own. */
static void
note_left(struct wish *w, const struct channel *c, uint32_t state,
          uint32_t goal)
{
    if (state == PORT_HCA_QP_LEFT && w->channel == c
        && (!goal || goal == c->id)) {
        far_back_note_lost(w);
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
far_hca_handle_qp(struct session *s, const struct port_msg_hca_qp *msg)
{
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
far_hca_handle_key(struct session *s, const struct port_msg_hca_key *msg)
{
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
        far_put_number(json, "qpn", msg->qpn);
        far_put_number(json, "peer_qpn", msg->peer_qpn);
        far_put_number(json, "number", msg->number);
        peers_send(c->far->host, "hca-key", json);
    }
}

/* Returns the open channel of path hca that 'params' of 'host' is about, or
 * NULL. */
static struct channel *
find_far(const char *host, const struct json *params)
{
    uint8_t uuid[TICKET_ID_SIZE];

    if (!far_get_bytes(params, "channel", uuid, sizeof uuid)) {
        return NULL;
    }
    struct channel *c = channel_lookup_uuid(uuid);
    return (c && c->path == PORT_PATH_HCA && c->far && far_channel_is_open(c)
            && !strcmp(c->far->host, host) ? c : NULL);
}

static void
take_qp(struct channel *c, const struct json *params)
{
    struct port_msg_hca_qp msg = { .channel = c->id };

    port_msg_init(&msg.hdr, PORT_MSG_HCA_QP, sizeof msg, 0);
    if (!far_get_number(params, "qpn", 0xffffff, &msg.peer_qpn)
        || !far_get_number(params, "peer_qpn", 0xffffff, &msg.qpn)
        || !far_get_number(params, "state", UINT32_MAX, &msg.state)
        || !far_get_number(params, "hca_qpn", UINT32_MAX, &msg.hca_qpn)
        || !far_get_number(params, "psn", UINT32_MAX, &msg.psn)
        || !far_get_number(params, "error", UINT32_MAX, &msg.error)
        || !far_get_number(params, "to", UINT32_MAX, &msg.to)
        || (take_goal(c, params, &msg), !port_msg_hca_qp_is_valid(&msg))) {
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
    session_send(s, &msg, sizeof msg, NULL, 0);
    w->peer_hca_qpn = takes_requests(msg.state) ? msg.hca_qpn : 0;
    note_left(w, c, msg.state, msg.goal);
    if (msg.state == PORT_HCA_QP_FAILED && w->channel == c) {
        leave_hca(w, msg.error);
    }
}

static void
take_key(struct channel *c, const struct json *params)
{
    struct port_msg_hca_key msg = { .channel = c->id };

    port_msg_init(&msg.hdr, PORT_MSG_HCA_KEY, sizeof msg, 0);
    if (!far_get_number(params, "op", UINT32_MAX, &msg.op)
        || !far_get_number(params, "rkey", UINT32_MAX, &msg.rkey)
        || !far_get_number(params, "hca_rkey", UINT32_MAX, &msg.hca_rkey)
        || !far_get_number(params, "error", UINT32_MAX, &msg.error)
        || !far_get_number(params, "qpn", 0xffffff, &msg.qpn)
        || !far_get_number(params, "peer_qpn", 0xffffff, &msg.peer_qpn)
        || !far_get_number(params, "number", UINT32_MAX, &msg.number)
        || !port_msg_hca_key_is_valid(&msg)) {
        VLOG_WARN_RL(&rl, "host %s: a key of an HCA that makes no sense",
                     c->far->host);
        return;
    }
    session_send(far_own_session(c), &msg, sizeof msg, NULL, 0);
}

/* Handles a message about QPs and keys of HCAs.  Returns false if it is
 * none. */
bool
far_hca_handle(const char *host, const char *method,
               const struct json *params)
{
    void (*take)(struct channel *, const struct json *)
        = (!strcmp(method, "hca-qp") ? take_qp
           : !strcmp(method, "hca-key") ? take_key
           : !strcmp(method, "stale") ? take_stale : NULL);
    struct channel *c = take ? find_far(host, params) : NULL;

    if (c) {
        take(c, params);
    }
    return take != NULL;
}
