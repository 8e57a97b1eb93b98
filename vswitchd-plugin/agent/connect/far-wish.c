/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/far-wish.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/far-held.h"
#include "agent/connect/connect.h"
#include "agent/connect/far-binding.h"
#include "agent/connect/far-move.h"
#include "agent/peer/far-json.h"
#include "agent/peer/far-share.h"
#include "agent/peer/peers.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/util/history.h"
#include "common/escape.h"
#include "hash.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_wish);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* What other hosts may leave here at most. */
#define MAX_FAR_WISHES 1000000

/* A wish of a QP of another host. */
struct far_wish {
    struct hmap_node node;      /* In 'far_wishes', by port and QPN. */
    char *host;
    char *bridge;
    char *port;
    uint32_t qpn;
    uint8_t session[TICKET_ID_SIZE];
    uint8_t gid[16];
    uint32_t peer_qpn;
    uint8_t peer_gid[16];
    uint32_t qp_type;
    bool hca;                   /* Can it take an HCA? */
    bool travels;               /* As struct wish's. */
    bool claims;                /* It is bound to 'channel' since before. */
    uint8_t channel[TICKET_ID_SIZE];
};

static struct hmap far_wishes = HMAP_INITIALIZER(&far_wishes);
static struct far_share share = FAR_SHARE_INITIALIZER(&share);

static uint32_t
far_wish_hash(const char *bridge, const char *port, uint32_t qpn)
{
    return hash_string(bridge, hash_string(port, hash_int(qpn, 0)));
}

static struct far_wish *
far_wish_lookup(const char *host, const char *bridge, const char *port,
                uint32_t qpn)
{
    struct far_wish *fw;

    HMAP_FOR_EACH_WITH_HASH (fw, node, far_wish_hash(bridge, port, qpn),
                             &far_wishes) {
        if (fw->qpn == qpn && !strcmp(fw->port, port)
            && !strcmp(fw->bridge, bridge) && !strcmp(fw->host, host)) {
            return fw;
        }
    }
    return NULL;
}

static void
far_wish_destroy(struct far_wish *fw)
{
    if (fw) {
        far_share_give_back(&share, fw->host);
        hmap_remove(&far_wishes, &fw->node);
        free(fw->host);
        free(fw->bridge);
        free(fw->port);
        free(fw);
    }
}

void
far_wish_clear(void)
{
    struct far_wish *fw;

    HMAP_FOR_EACH_SAFE (fw, node, &far_wishes) {
        far_wish_destroy(fw);
    }
}

/* Saying. */

static void
send_wish(const struct wish *w)
{
    const struct channel *c = w->claimed ? channel_lookup(w->claimed)
                              : w->state == WISH_BOUND ? w->channel : NULL;
    struct json *json = json_object_create();
    bool hca = !w->no_hca && !session_why_no_hca(w->session);

    json_object_put_string(json, "switch", w->session->port->bridge);
    json_object_put_string(json, "port", w->session->port->name);
    far_put_bytes(json, "session", w->session->ticket_id, TICKET_ID_SIZE);
    far_put_number(json, "qpn", w->qpn);
    far_put_gid(json, "gid", w->gid);
    far_put_number(json, "peer_qpn", w->peer_qpn);
    far_put_gid(json, "peer_gid", w->peer_gid);
    far_put_number(json, "qp_type", w->qp_type);
    json_object_put(json, "travels", json_boolean_create(w->travels));
    json_object_put(json, "hca", json_boolean_create(hca));
    if (c && c->far) {
        far_put_bytes(json, "channel", c->uuid, sizeof c->uuid);
    }
    peers_send(w->far_host, "wish", json);
}

/* 'w' is no more, or is not for where it was. */
void
far_wish_gone(const struct wish *w)
{
    if (w->far_host) {
        struct json *json = json_object_create();

        json_object_put_string(json, "switch", w->session->port->bridge);
        json_object_put_string(json, "port", w->session->port->name);
        far_put_number(json, "qpn", w->qpn);
        peers_send(w->far_host, "unwish", json);
    }
}

/* 'w', which was bound to a QP of another host, is not any more, or 'travels':
 * then that QP is to wait. */
void
far_wish_unbound(const struct wish *w, const char *reason, bool travels)
{
    const char *host = w->channel ? far_channel_get_host(w->channel) : NULL;

    if (host && host[0]) {
        far_binding_send(host, travels ? "await" : "unbind", w->channel,
                         w->qpn, w->peer_qpn, reason);
    }
}

/* Is the far end of 'w', which is bound, at 'dst'? */
bool
far_wish_is_at(const struct wish *w, const struct path_port *dst)
{
    return dst && dst->host && !dst->host->local && w->far_host
           && !strcmp(dst->host->name, w->far_host)
           && !strcmp(dst->name, w->far_port);
}

/* Can an HCA carry the far end of 'w', as far as the other host said? */
bool
far_wish_peer_can_hca(const struct wish *w)
{
    const struct far_wish *fw
        = w->far_host ? far_wish_lookup(w->far_host, w->session->port->bridge,
                                        w->far_port, w->peer_qpn) : NULL;
    return fw && fw->hca;
}

/* Matching. */

static bool
name_each_other(const struct wish *w, const struct far_wish *fw)
{
    return w->peer_qpn == fw->qpn && fw->peer_qpn == w->qpn
           && w->qp_type == fw->qp_type
           && (w->state == WISH_BOUND || w->travels == fw->travels)
           && !memcmp(w->peer_gid, fw->gid, 16)
           && !memcmp(w->gid, fw->peer_gid, 16);
}

/* Binds 'w' to 'c' at our end. */
static void
join(struct wish *w, struct channel *c)
{
    bool tell = !w->claimed;

    wish_join(w, NULL, c, channel_side(c, w->session), w->rule);
    history_add("%s qp 0x%x - %s qp 0x%x of host %s: %s, channel %"PRIu32
                " (%s)", w->session->port->name, w->qpn, w->far_port,
                w->peer_qpn, w->far_host, port_path_name(c->path), c->id,
                w->rule ? w->rule : "resumed");
    if (tell) {
        wish_send_bound(w);
    }
}

/* Both were bound before an agent's restart, or one of them still is: to the
 * same channel, or it is over. */
static void
match_claims(struct wish *w, const struct far_wish *fw)
{
    struct channel *c = w->claimed ? channel_lookup(w->claimed)
                        : w->state == WISH_BOUND ? w->channel : NULL;
    bool same = c && c->far && fw->claims
                && !memcmp(c->uuid, fw->channel, sizeof c->uuid);

    if (same && w->state == WISH_CLAIMED) {
        join(w, c);
        send_wish(w);           /* The other end may wait for it. */
        far_move_again(w);      /* The uplink may have gone meanwhile. */
    } else if (!same && w->state == WISH_CLAIMED && !fw->claims) {
        static const char reason[] = "the peer's QP is not bound any more";

        wish_send_revoke(w, w->claimed, reason);
        w->claimed = 0;
        w->answer = 0;
        wish_set_state(w, WISH_ORPHAN, "%s", reason);
    } else if (w->state == WISH_PENDING && fw->claims
               && far_channel_drives(fw->host)) {
        c = channel_lookup_uuid(fw->channel);
        if (c && c->far && far_channel_is_open(c)) {
            /* That it is bound was said, and lost. */
            far_binding_send(fw->host, "bind", c, w->qpn, w->peer_qpn, "");
        }
    }
}

/* Decides the path of 'w' and 'fw', which both ends have to be able to
 * take. */
static void
decide_pair(const struct wish *w, const struct far_wish *fw,
            struct path_decision *d)
{
    const char *no_hca = wish_why_no_hca(w);

    if (!no_hca && !fw->hca) {
        no_hca = "an HCA cannot carry the peer's QP";
    }
    path_decide_qp(registry_get_view(), &w->session->port->path, w->peer_gid,
                   w->qp_type, no_hca, d);
}

/* 'w', pending, and 'fw' name each other. */
static void
match(struct wish *w, const struct far_wish *fw, bool asked)
{
    if (w->claimed || fw->claims || w->state == WISH_BOUND) {
        match_claims(w, fw);
        return;
    }
    if (!far_channel_drives(fw->host)) {
        return;                 /* It will open and bind. */
    }
    struct path_decision d;
    decide_pair(w, fw, &d);
    if (d.path != PORT_PATH_TCP && d.path != PORT_PATH_HCA) {
        wish_answer(w, PORT_ANSWER_REFUSED, asked,
                    d.guest_reason[0] ? d.guest_reason
                    : "the switch has no such path", d.reason);
        return;
    }
    w->rule = d.rule;
    struct channel *c = far_channel_find(w->session, fw->host, fw->session,
                                         d.path);
    if (c && far_channel_is_open(c)) {
        far_binding_send(fw->host, "bind", c, w->qpn, w->peer_qpn, "");
    } else if (!c) {
        const struct far_end end = { fw->host, fw->port, fw->session,
                                     fw->gid };
        char *problem = far_channel_open(w->session, w->gid, &end, d.path);

        if (problem) {
            wish_answer(w, PORT_ANSWER_REFUSED, asked,
                        channel_problem_for_guest(problem), problem);
            wish_set_no_room(w, true);
            free(problem);
        }
    }
}

/* Asks the other host for the target of 'w', which is not bound: 'd' says
 * where that is.  'asked': its endpoint just asked. */
void
far_wish_evaluate(struct wish *w, const struct path_decision *d, bool asked)
{
    const char *host = d->dst->host->name;
    bool again = (!w->far_host || strcmp(w->far_host, host)
                  || strcmp(w->far_port, d->dst->name) || asked);

    wish_set_far(w, host, d->dst->name);
    peers_want(host);
    if (!peers_is_up(host)) {
        char *reason = xasprintf("host %s is not reached yet", host);

        if (!w->claimed) {
            wish_answer(w, PORT_ANSWER_WAITING, asked,
                        "the peer's host is not reached yet", reason);
        }
        free(reason);
        return;
    }
    if (again) {
        send_wish(w);
    }
    struct far_wish *fw = far_wish_lookup(host, w->session->port->bridge,
                                          d->dst->name, w->peer_qpn);
    if (fw && name_each_other(w, fw)) {
        match(w, fw, asked);
    }
    if (!w->answer && w->state == WISH_PENDING) {
        char *reason = xasprintf("host %s is asked for it", host);

        wish_answer(w, PORT_ANSWER_WAITING, asked, "the peer is asked",
                    reason);
        free(reason);
    }
}

/* 'c', which we opened, is there: binds what waited for it. */
void
far_wish_channel_open(const struct channel *c)
{
    int side = c->ends[0].session ? 0 : 1;
    const char *host = far_channel_get_host(c);
    const struct session *s = c->ends[side].session;
    struct wish *w;

    if (!far_channel_drives(host)) {
        return;
    }
    HMAP_FOR_EACH (w, node, &s->wishes) {
        if (w->state != WISH_PENDING || !w->far_host
            || strcmp(w->far_host, host)) {
            continue;
        }
        struct far_wish *fw = far_wish_lookup(host, s->port->bridge,
                                              w->far_port, w->peer_qpn);
        if (fw && name_each_other(w, fw)
            && !memcmp(fw->session, far_channel_get_session(c),
                       TICKET_ID_SIZE)) {
            match(w, fw, false);
        }
    }
}

/* What the other host says of wishes. */

/* Fills '*fw' from 'params'; strings borrow from it. */
static bool
parse_wish(const struct json *params, struct far_wish *fw)
{
    fw->bridge = CONST_CAST(char *, far_get_name(params, "switch"));
    fw->port = CONST_CAST(char *, far_get_name(params, "port"));
    fw->travels = far_get_bool(params, "travels");
    fw->claims = far_get_bytes(params, "channel", fw->channel,
                               sizeof fw->channel);
    fw->hca = far_get_bool(params, "hca");
    return fw->bridge && fw->port
           && far_get_bytes(params, "session", fw->session,
                            sizeof fw->session)
           && far_get_number(params, "qpn", 0xffffff, &fw->qpn)
           && far_get_gid(params, "gid", fw->gid)
           && far_get_number(params, "peer_qpn", 0xffffff, &fw->peer_qpn)
           && far_get_gid(params, "peer_gid", fw->peer_gid)
           && far_get_number(params, "qp_type", 255, &fw->qp_type);
}

static void
send_answer(const struct far_wish *fw, enum port_answer code,
            const char *guest_reason, const char *reason)
{
    struct json *json = json_object_create();

    json_object_put_string(json, "switch", fw->bridge);
    json_object_put_string(json, "port", fw->port);
    far_put_number(json, "qpn", fw->qpn);
    far_put_number(json, "answer", code);
    json_object_put_string(json, "guest_reason", guest_reason);
    /* A part of it may have been cut, and the peer takes only UTF-8. */
    json_object_put(json, "reason", json_string_create_nocopy(
        escape_string(reason, TEXT_LINE)));
    peers_send(fw->host, "answer", json);
}

/* Looks for the target of 'fw', which has just come. */
static void
evaluate_far(const struct far_wish *fw)
{
    const struct port *port = far_held_find_port(fw->bridge, fw->port,
                                                 fw->peer_gid);
    struct path_decision d;
    bool alive;

    if (!port) {
        send_answer(fw, PORT_ANSWER_NO_TARGET, "no port has this GID",
                    "the port is not on that host");
        return;
    }
    path_decide(registry_get_view(), &port->path, fw->gid, fw->qp_type, &d);
    if ((d.path != PORT_PATH_TCP && d.path != PORT_PATH_HCA)
        || !d.dst || !d.dst->host
        || strcmp(d.dst->host->name, fw->host)
        || strcmp(d.dst->name, fw->port)) {
        if (d.answer != PORT_ANSWER_WAITING) {
            denials_explain(&(struct denial) {
                .port = port,
                .kind = fw->qp_type == PORT_QP_UC ? "UC" : "RC",
                .peer_gid = fw->gid,
                .from_host = fw->host,
                .attempt = hash_bytes(fw->session, TICKET_ID_SIZE, fw->qpn),
            }, fw->qp_type, "the hosts do not agree on the path: compare "
               "pvrdma/trace on both");
        }
        send_answer(fw, d.answer ? d.answer : PORT_ANSWER_REFUSED,
                    d.guest_reason[0] ? d.guest_reason
                    : "the peer's switch has no such path",
                    d.path == PORT_PATH_NONE ? d.reason
                    : "the hosts do not agree on the path");
        return;
    }
    const struct session *s = connect_find_target(port, fw->peer_qpn, &alive);
    struct wish *w = s ? connect_lookup(s, fw->peer_qpn) : NULL;
    /* One that lost its peer has to connect again, too. */
    if (w && w->state != WISH_ORPHAN && name_each_other(w, fw)) {
        if (!w->far_host) {
            wish_set_far(w, fw->host, fw->port);
        }
        match(w, fw, false);
    } else if (!alive && !fw->claims) {
        send_answer(fw, PORT_ANSWER_NO_TARGET,
                    "the peer has no such QP, or it is in RESET or ERR",
                    "the target has no such QP that is ready");
    } else if (!fw->claims) {
        if (w && w->state == WISH_ORPHAN && name_each_other(w, fw)) {
            wish_call_back(w);
        }
        send_answer(fw, PORT_ANSWER_WAITING, "the peer is not ready yet",
                    "the peer does not name this QP yet");
    } else if (w ? !name_each_other(w, fw) : !alive) {
        far_binding_refute(fw->host, fw->channel, fw->peer_qpn, fw->qpn,
                           w && w->travels);
    }
}

static void
handle_wish(const char *host, const struct json *params)
{
    struct far_wish new = { .host = CONST_CAST(char *, host) };

    if (!parse_wish(params, &new)) {
        VLOG_WARN_RL(&rl, "host %s: a wish that is not understood", host);
        return;
    }
    far_wish_destroy(far_wish_lookup(host, new.bridge, new.port, new.qpn));
    if (!far_share_take(&share, host, MAX_FAR_WISHES)) {
        VLOG_WARN_RL(&rl, "host %s: too many wishes", host);
        return;
    }
    struct far_wish *fw = xmemdup(&new, sizeof new);
    fw->host = xstrdup(new.host);
    fw->bridge = xstrdup(new.bridge);
    fw->port = xstrdup(new.port);
    hmap_insert(&far_wishes, &fw->node,
                far_wish_hash(fw->bridge, fw->port, fw->qpn));
    evaluate_far(fw);
}

static void
handle_unwish(const char *host, const struct json *params)
{
    const char *bridge = far_get_string(params, "switch");
    const char *port = far_get_string(params, "port");
    uint32_t qpn;

    if (bridge && port && far_get_number(params, "qpn", 0xffffff, &qpn)) {
        far_wish_destroy(far_wish_lookup(host, bridge, port, qpn));
    }
}

static void
handle_answer(const char *host, const struct json *params)
{
    const char *name = far_get_string(params, "port");
    const char *guest_reason = far_get_string(params, "guest_reason");
    const char *reason = far_get_string(params, "reason");
    const struct port *port = name ? registry_lookup(name) : NULL;
    uint32_t qpn, code;
    bool alive;

    if (!port || !guest_reason || !reason
        || !far_get_number(params, "qpn", 0xffffff, &qpn)
        || !far_get_number(params, "answer", PORT_ANSWER_REFUSED, &code)
        || !code) {
        return;
    }
    const struct session *s = connect_find_target(port, qpn, &alive);
    struct wish *w = s ? connect_lookup(s, qpn) : NULL;
    if (w && w->state == WISH_PENDING && w->far_host
        && !strcmp(w->far_host, host)) {
        wish_answer(w, code, true, guest_reason, reason);
    }
}

/* bind, and bound: 'w' may be bound now. */
static void
handle_bind(const char *host, const struct json *params, bool answer)
{
    struct channel *c = NULL;
    uint32_t far_qpn;
    struct wish *w = far_binding_find(host, params, &c, &far_qpn);
    struct far_wish *fw = w ? far_wish_lookup(host, w->session->port->bridge,
                                              w->far_port, far_qpn) : NULL;
    bool ok = fw && name_each_other(w, fw)
              && (c->path != PORT_PATH_HCA || !wish_why_no_hca(w))
              && (w->state == WISH_PENDING
                  || (w->state == WISH_BOUND && w->channel == c));

    if (ok && w->state == WISH_PENDING) {
        join(w, c);
    }
    if (answer && c && w) {
        far_binding_send(host, ok ? "bound" : "unbind", c, w->qpn, far_qpn,
                         "the peer does not want it any more");
    }
}

static void
handle_unbind(const char *host, const struct json *params, bool await)
{
    const char *reason = far_get_string(params, "reason");
    struct channel *c;
    uint32_t far_qpn;
    struct wish *w = far_binding_find(host, params, &c, &far_qpn);
    bool claimed = w && w->state == WISH_CLAIMED && w->claimed == c->id;
    bool bound = claimed
                 || (w && w->state == WISH_BOUND && w->channel == c);

    if (claimed) {              /* It was so, before our restart. */
        w->claimed = 0;
    }
    if (bound && await) {
        wish_await_peer(w);
        send_wish(w);           /* It has a past now. */
    } else if (bound) {
        /* Nothing is said in return: it could meet the peer's next binding. */
        wish_lose_peer(w, reason ? reason : "the peer disconnected");
    }
}

/* Handles a message about wishes.  Returns false if it is none. */
bool
far_wish_handle(const char *host, const char *method,
                const struct json *params)
{
    if (!strcmp(method, "wish")) {
        handle_wish(host, params);
    } else if (!strcmp(method, "unwish")) {
        handle_unwish(host, params);
    } else if (!strcmp(method, "answer")) {
        handle_answer(host, params);
    } else if (!strcmp(method, "bind")) {
        handle_bind(host, params, true);
    } else if (!strcmp(method, "bound")) {
        handle_bind(host, params, false);
    } else if (!strcmp(method, "await")) {
        handle_unbind(host, params, true);
    } else if (!strcmp(method, "unbind")) {
        handle_unbind(host, params, false);
    } else {
        return false;
    }
    return true;
}

/* The control connection to 'host' is up: it is told of all that is its. */
void
far_wish_host_up(const char *host)
{
    const struct port *port;

    REGISTRY_FOR_EACH_PORT (port) {
        struct session *s;

        LIST_FOR_EACH (s, node, &port->sessions) {
            struct wish *w;

            HMAP_FOR_EACH (w, node, &s->wishes) {
                if (w->far_host && !strcmp(w->far_host, host)
                    && w->state != WISH_ORPHAN) {
                    send_wish(w);
                }
            }
        }
    }
}

/* It is down: what it said of its wishes, it will say again. */
void
far_wish_host_down(const char *host)
{
    struct far_wish *fw;

    HMAP_FOR_EACH_SAFE (fw, node, &far_wishes) {
        if (!strcmp(fw->host, host)) {
            far_wish_destroy(fw);
        }
    }
}
