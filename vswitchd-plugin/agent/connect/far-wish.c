/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/far-wish.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/channel/far-held.h"
#include "agent/channel/uplink-proof.h"
#include "agent/cluster/logical-ports.h"
#include "agent/connect/connect-private.h"
#include "agent/connect/connect.h"
#include "agent/connect/far-binding.h"
#include "agent/connect/far-move.h"
#include "agent/connect/wish-answer.h"
#include "agent/connect/wish.h"
#include "agent/peer/far-json.h"
#include "agent/peer/far-share.h"
#include "agent/peer/peers.h"
#include "agent/port/active-ports.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "common/escape.h"
#include "hash.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "wire/chan-msg.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_wish);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* What other hosts may leave here at most. */
#define MAX_FAR_WISHES 1000000

/* How far a new agent has come with a QP that was bound before. */
enum resumption {
    RESUMPTION_NONE,
    RESUMPTION_CLAIMED,         /* It has only the endpoint's word. */
    RESUMPTION_JOINED,          /* It has just bound the wish. */
};

/* A wish of a QP of another host. */
struct far_wish {
    struct hmap_node node;      /* In 'far_wishes', by port and QPN. */
    struct far_end end;
    char *bridge;
    uint32_t qpn;
    uint32_t peer_qpn;
    uint8_t peer_gid[16];
    uint32_t qp_type;
    uint32_t binding;           /* Its number. */
    bool hca;                   /* Can it take an HCA? */
    bool transport;             /* Can its endpoint use one as a transport? */
    bool travels;               /* BINDING_MIGRATING. */
    bool claims;                /* It is bound to 'channel' since before. */
    bool is_untouched;          /* BINDING_UNTOUCHED. */
    bool is_on_hca;             /* Its QP is, or may still be, offloaded. */
    bool is_quiet;              /* As struct wish's. */
    uint32_t resumption;        /* enum resumption. */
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
        if (fw->qpn == qpn && !strcmp(fw->end.port, port)
            && !strcmp(fw->bridge, bridge) && !strcmp(fw->end.host, host)) {
            return fw;
        }
    }
    return NULL;
}

static void
far_wish_destroy(struct far_wish *fw)
{
    if (fw) {
        far_share_give_back(&share, fw->end.host);
        hmap_remove(&far_wishes, &fw->node);
        far_end_uninit(&fw->end);
        free(fw->bridge);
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

/* Returns why IPsec keeps 'w' from being offloaded, or NULL. */
const char *
far_wish_check_ipsec(const struct wish *w)
{
    const struct port *port = w->session->port;
    struct path_decision d;

    if (!w->far_host
        || !uplink_proof_check_ipsec(port->bridge, w->far_host, false)) {
        return NULL;
    }
    path_decide(registry_get_view(), &port->path, w->peer_gid, w->qp_type, &d);
    return uplink_proof_check_ipsec(port->bridge, w->far_host, d.pinned);
}

/* Returns why 'w' is not to be offloaded to a port of another host, for this
 * host's part; or NULL. */
static const char *
why_no_offload(const struct wish *w)
{
    return w->is_kernels ? "the QP is of a guest's kernel"
                         : far_wish_check_ipsec(w);
}

static bool
may_offload(const struct wish *w)
{
    return w->binding.adapter != BINDING_ADAPTER_UNFIT
           && !wish_is(w, BINDING_MIGRATING) && !session_why_no_hca(w->session)
           && !why_no_offload(w);
}

static void
send_wish_as(struct wish *w, enum resumption resumption)
{
    const struct channel *c = wish_get_channel(w);
    struct json *json = far_end_encode(w->session, w->gid);
    bool migrates = wish_is(w, BINDING_MIGRATING);

    w->offers_hca = may_offload(w);
    json_object_put_string(json, "switch", w->session->port->bridge);
    far_put_number(json, "qpn", w->qpn);
    far_put_number(json, "peer_qpn", w->peer_qpn);
    far_put_gid(json, "peer_gid", w->peer_gid);
    far_put_number(json, "qp_type", w->qp_type);
    far_put_number(json, "binding", w->binding.number);
    json_object_put(json, "travels", json_boolean_create(migrates));
    json_object_put(json, "hca", json_boolean_create(w->offers_hca));
    json_object_put(json, "transport",
                    json_boolean_create(!session_why_no_hca(w->session)));
    if (c && c->far) {
        far_put_bytes(json, "channel", c->uuid, sizeof c->uuid);
        far_put_number(json, "resumption", resumption);
        json_object_put(json, "on_hca",
                        json_boolean_create(c->hca || w->binding.from));
    }
    if (migrates && w->binding.past == BINDING_UNTOUCHED) {
        json_object_put(json, "untouched", json_boolean_create(true));
    }

    /* The first of two QPs always finds its peer unready. */
    w->is_quiet = w->rest.since && w->rest.n_rests == 1;
    if (w->is_quiet) {
        json_object_put(json, "quiet", json_boolean_create(true));
    }
    peers_send(w->far_host, "wish", json);
}

/* Tells the host of the peer of 'w', if that is known, how 'w' stands. */
void
far_wish_send(struct wish *w)
{
    if (w->far_host) {
        send_wish_as(w, wish_is(w, BINDING_RESUMING) ? RESUMPTION_CLAIMED
                                                     : RESUMPTION_NONE);
    }
}

/* The same, for a wish that this agent has just resumed. */
void
far_wish_send_resumed(struct wish *w)
{
    send_wish_as(w, RESUMPTION_JOINED);
}

/* Tells the peer's host if 'w' may be offloaded again. */
void
far_wish_renew_offer(struct wish *w)
{
    if (w->far_host && !w->offers_hca && may_offload(w)) {
        far_wish_send(w);
    }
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

/* Deciding. */

/* Returns what the other host has said of the peer of 'w', or NULL. */
static const struct far_wish *
find_peer(const struct wish *w)
{
    return w->far_host ? far_wish_lookup(w->far_host, w->session->port->bridge,
                                         w->far_port, w->peer_qpn) : NULL;
}

/* Can an HCA carry the far end of 'w', as far as the other host said? */
bool
far_wish_peer_can_hca(const struct wish *w)
{
    const struct far_wish *fw = find_peer(w);

    return fw && fw->hca;
}

/* Can the endpoints of 'w' and its peer probe the uplinks, and use them as a
 * transport? */
bool
far_wish_can_transport(const struct wish *w)
{
    const struct far_wish *fw = find_peer(w);

    return fw && fw->transport && session_may_use_transport(w->session);
}

/* Returns what keeps HCAs from serving 'w'.  A failed probe counts only for a
 * bound pair: a new one has the fabric probed again. */
struct path_obstacles
far_wish_get_obstacles(const struct wish *w)
{
    const struct channel *c = w->channel && w->channel->far ? w->channel
                                                            : NULL;
    const char *bridge = w->session->port->bridge;
    const struct far_wish *fw = find_peer(w);
    struct path_obstacles qp = { .no_hca = wish_why_no_hca(w),
                                 .no_offload = why_no_offload(w) };

    if (!qp.no_offload && fw && !fw->hca && !(c && c->hca)) {
        qp.no_offload = "an HCA cannot carry the peer's QP";
    }
    if (!session_may_use_transport(w->session) || (fw && !fw->transport)) {
        qp.no_transport = "an end may not use an HCA";
    } else if (w->far_host) {
        qp.no_transport = uplink_proof_check_ipsec(bridge, w->far_host, false);
        if (c && uplink_proof_get_state(bridge, w->far_host)
                 == UPLINK_PROOF_FAILED) {
            qp.no_offload = UPLINK_PROOF_FAILURE;
        }
        if (c && !qp.no_transport) {
            qp.no_transport = far_transport_get_problem(c);
        }
    }
    return qp;
}

/* Decides the path of 'w', wherever its peer is. */
void
far_wish_decide(const struct wish *w, struct path_decision *d)
{
    const struct path_obstacles qp = far_wish_get_obstacles(w);

    path_decide_pair(registry_get_view(), &w->session->port->path, w->gid,
                     w->peer_gid, w->qp_type, &qp, d);
}

/* Matching. */

static bool
is_pair(const struct wish *w, const struct far_wish *fw)
{
    return wish_names(w, fw->qpn, fw->end.gid, fw->qp_type)
           && fw->peer_qpn == w->qpn && !memcmp(fw->peer_gid, w->gid, 16)
           && (!w->channel || w->channel->far);
}

/* Does the far channel 'c' lead to the session of 'fw'? */
static bool
leads_to(const struct channel *c, const struct far_wish *fw)
{
    return !strcmp(c->far->host, fw->end.host)
           && !memcmp(c->far->session, fw->end.session, TICKET_ID_SIZE);
}

/* Returns the channel that 'fw' claims, if 'w' could be on it too. */
static const struct channel *
get_claimed_channel(const struct wish *w, const struct far_wish *fw)
{
    const struct channel *own = wish_get_channel(w);
    const struct channel *c = far_channel_lookup_uuid(fw->end.host,
                                                      fw->channel);

    return c && channel_has_session(c, w->session) && leads_to(c, fw)
           && (!own || (own->far && leads_to(own, fw))) ? c : NULL;
}

/* Returns what the binding of 'w' needs to know of 'fw'.  Either may be
 * NULL. */
static struct binding_peer
describe_peer(const struct wish *w, const struct far_wish *fw)
{
    if (!fw) {
        return (struct binding_peer) { .state = BINDING_NONE };
    }

    const struct channel *c = w && fw->claims ? get_claimed_channel(w, fw)
                                              : NULL;
    return (struct binding_peer) {
        .role = far_channel_drives(fw->end.host) ? BINDING_DRIVER
                                                 : BINDING_FOLLOWER,
        .state = !fw->claims ? fw->travels ? BINDING_MIGRATING
                                           : BINDING_PENDING
                 : fw->resumption == RESUMPTION_CLAIMED ? BINDING_RESUMING
                 : BINDING_BOUND,
        .channel = wish_describe_channel(c, c && far_channel_is_open(c)),
        .number = fw->binding,
        .is_pair = w && is_pair(w, fw),
        .is_elsewhere = w && w->channel && w->channel->far
                        && !leads_to(w->channel, fw),
        .is_untouched = fw->is_untouched,
        .is_offloaded = fw->is_on_hca,
        .wants_adapter = fw->hca || fw->transport,
        .has_resumed = fw->resumption == RESUMPTION_JOINED,
    };
}

struct binding_peer
far_wish_describe_peer(const struct wish *w)
{
    return describe_peer(w, find_peer(w));
}

/* Makes 'w' wait and returns true, if 'w' is on a channel that its peer is
 * known to have left.  'd' says where the peer's port is. */
bool
far_wish_follow_peer(struct wish *w, const struct path_decision *d)
{
    const struct channel *c = wish_get_channel(w);

    if (c && c->far && c->far->peer_travels) {
        return wish_apply(w, BINDING_AWAIT, c, NULL) & BINDING_HOLD;
    }
    if (!c || !path_is_far(d->dst)) {
        return false;
    }

    const struct binding_peer p = describe_peer(w, far_wish_lookup(
        d->dst->host->name, w->session->port->bridge, d->dst->name,
        w->peer_qpn));
    return wish_meet(w, &p, BINDING_CHECK) & BINDING_HOLD;
}

/* Ends each rest whose pause is over, unless its wish waits in a queue. */
void
far_wish_run(void)
{
    long long int now = time_msec();

    for (struct wish *w; (w = wish_rest_get_due(now));) {
        const struct binding_peer p = far_wish_describe_peer(w);
        bool is_matched = binding_matches(&w->binding, &p);
        bool waits = binding_waits(w->binding.state) && w->far_host;

        if (waits && (is_matched ? peers_makes_streams(w->far_host)
                                 : peers_is_behind(w->far_host))
            && wish_rest_extend(w, now)) {
            continue;
        }
        wish_rest_end(w);
        wish_tell_rest(w);
        if (waits && w->is_quiet && !is_matched) {
            far_wish_send(w);
        }
    }
}

/* May the peer of 'w', which is bound, be on its way to a new agent?  That
 * agent would drop what it is told about the binding. */
bool
far_wish_peer_is_resuming(const struct wish *w)
{
    return w->far_host && peers_came_up(w->far_host, REGISTRY_RESUME_MS)
           && !far_wish_lookup(w->far_host, w->session->port->bridge,
                               w->far_port, w->peer_qpn);
}

static void send_answer(const struct far_wish *, enum port_answer,
                        const char *guest_reason, const char *reason);

/* Returns true if 'w' and 'fw', for which 'd' wants the uplinks, are not to be
 * bound to the tcp channel 'c' yet. */
static bool
awaits_uplinks(struct wish *w, const struct far_wish *fw, struct channel *c,
               const struct path_decision *d, bool asked)
{
    static const char refusal[] = "policy demands a path that there is not";

    if (far_transport_want(c, d->path == PORT_PATH_HCA
                              ? FAR_TRANSPORT_PROBE : FAR_TRANSPORT_CARRY)) {
        return false;
    }

    const char *problem = d->pinned ? far_transport_get_problem(c) : NULL;
    if (problem && (asked || w->answer != PORT_ANSWER_REFUSED)) {
        wish_answer(w, PORT_ANSWER_REFUSED, asked, refusal, problem);
    }
    if (problem) {
        send_answer(fw, PORT_ANSWER_REFUSED, refusal, problem);
    }
    return d->pinned
           || (wish_is(w, BINDING_PENDING) && far_transport_holds_pairs(c));
}

/* Lets the QP that has asked spend a retry, if no stream can be made. */
static void
check_tunnel(struct wish *w, const struct far_wish *fw, bool asked)
{
    static const char reason[] = "no stream reaches the peer's host "
                                 "(pvrdma-ctl doctor)";

    if (!far_channel_lacks_tunnel(far_channel_find(
            w->session, fw->end.host, fw->end.session, PORT_PATH_TCP))) {
        return;
    }
    wish_answer(w, PORT_ANSWER_NO_TARGET, asked, reason, reason);
    if (!asked) {
        send_answer(fw, PORT_ANSWER_NO_TARGET, reason, reason);
    }
}

/* The driver's part, for 'w' and 'fw' that wait for each other: gets their
 * channel, and asks the other host to bind. */
static void
open_and_bind(struct wish *w, const struct far_wish *fw, bool asked)
{
    struct path_decision d;
    far_wish_decide(w, &d);
    if (d.path != PORT_PATH_TCP && d.path != PORT_PATH_HCA) {
        wish_answer(w, PORT_ANSWER_REFUSED, asked,
                    d.guest_reason[0] ? d.guest_reason
                    : "the switch has no such path", d.reason);
        return;
    }
    w->rule = d.rule;

    bool by_endpoints = d.by_uplinks && far_wish_can_transport(w)
                        && (d.path == PORT_PATH_TCP
                            || uplink_proof_get_state(fw->bridge, fw->end.host)
                               != UPLINK_PROOF_PASSED);
    enum channel_limit limit = CHANNEL_LIMIT_OTHER;
    struct channel *c;
    char *problem = far_channel_get(w->session, w->gid, &fw->end,
                                    by_endpoints ? PORT_PATH_TCP : d.path, &c,
                                    &limit);
    if (c && !(by_endpoints && awaits_uplinks(w, fw, c, &d, asked))) {
        far_binding_send_for(w, "bind", c, fw->binding);
    } else if (problem) {
        wish_answer(w, PORT_ANSWER_REFUSED, asked,
                    channel_limit_for_guest(limit), problem);
        wish_set_no_room(w, true);
        free(problem);
    } else if (!c) {
        check_tunnel(w, fw, asked);
    }
}

/* The switch has a path between 'w', which is not bound, and 'fw'. */
static void
match(struct wish *w, const struct far_wish *fw, bool asked)
{
    const struct binding_peer p = describe_peer(w, fw);

    if (wish_meet(w, &p, BINDING_MATCH) & BINDING_OPEN) {
        open_and_bind(w, fw, asked);
    }
}

/* Asks the other host for the target of 'w', which is not bound: 'd' says
 * where that is.  'asked': its endpoint just asked. */
void
far_wish_evaluate(struct wish *w, const struct path_decision *d, bool asked)
{
    const char *host = d->dst->host->name;
    bool is_new = (!w->far_host || strcmp(w->far_host, host)
                   || strcmp(w->far_port, d->dst->name));
    bool may_rest = asked && wish_is(w, BINDING_PENDING);

    wish_set_far(w, host, d->dst->name);
    peers_want(host);
    if (!peers_is_up(host)) {
        char *reason = xasprintf("host %s is not reached yet", host);

        if (binding_waits(w->binding.state)) {
            wish_answer(w, PORT_ANSWER_WAITING, asked,
                        "the peer's host is not reached yet", reason);
        }
        free(reason);
        return;
    }
    if (may_rest && w->rest.since && !is_new) {
        wish_tell_rest(w);
        return;
    }
    if (may_rest) {
        wish_rest_begin(w);
    }
    if (is_new || asked) {
        far_wish_send(w);
    }
    struct far_wish *fw = far_wish_lookup(host, w->session->port->bridge,
                                          d->dst->name, w->peer_qpn);
    if (fw) {
        match(w, fw, asked);
    }
    if (!w->answer && binding_waits(w->binding.state)) {
        char *reason = xasprintf("host %s is asked for it", host);

        wish_answer(w, PORT_ANSWER_WAITING, asked, "the peer is asked",
                    reason);
        free(reason);
    }
    if (may_rest) {
        wish_tell_rest(w);
    }
}

/* Does 's' want a channel of 'path' to 'far'?  It may want one for each of its
 * QPs that name the other port and have none.  Stores in '*awaits_wish'
 * whether it is for such a QP: then it counts until one is bound to it. */
bool
far_wish_wants(const struct session *s, const struct far_end *far,
               enum port_path path, bool *awaits_wish)
{
    const struct channel_end *end;
    const struct wish *w;
    long int n = 0;

    HMAP_FOR_EACH (w, node, &s->wishes) {
        if (!w->far_host || strcmp(w->far_host, far->host)
            || strcmp(w->far_port, far->port)) {
            continue;
        }
        if (w->channel && w->channel->far
            && !memcmp(w->channel->far->session, far->session,
                       TICKET_ID_SIZE)) {
            return true;        /* It is to change its path. */
        }
        n += binding_waits(w->binding.state);
    }
    LIST_FOR_EACH (end, node, &s->ends) {
        const struct channel *c = end->channel;

        n -= (c->awaits_wish && c->path == path
              && !strcmp(c->far->host, far->host)
              && !strcmp(c->far->port, far->port));
    }
    *awaits_wish = n > 0;
    return n > 0;
}

/* 'c', which we opened, is there: binds what waited for it. */
void
far_wish_channel_open(const struct channel *c)
{
    const char *host = far_channel_get_host(c);
    const struct session *s = far_own_session(c);
    struct wish *w;

    if (!far_channel_drives(host)) {
        return;
    }
    HMAP_FOR_EACH (w, node, &s->wishes) {
        if (!binding_waits(w->binding.state) || !w->far_host
            || strcmp(w->far_host, host)) {
            continue;
        }
        struct far_wish *fw = far_wish_lookup(host, s->port->bridge,
                                              w->far_port, w->peer_qpn);
        if (fw && leads_to(c, fw)) {
            match(w, fw, false);
        }
    }
}

/* What the other host says of wishes. */

/* Fills '*fw' from 'params'; strings borrow from it. */
static void
parse_wish(const char *host, const struct json *params, struct far_wish *fw)
{
    fw->bridge = CONST_CAST(char *, far_get_name(params, "switch"));
    fw->travels = far_get_bool(params, "travels");
    fw->claims = far_get_bytes(params, "channel", fw->channel,
                               sizeof fw->channel);
    fw->is_untouched = far_get_bool(params, "untouched");
    fw->is_quiet = far_get_bool(params, "quiet");
    fw->is_on_hca = far_get_bool(params, "on_hca");
    far_get_number(params, "resumption", RESUMPTION_JOINED, &fw->resumption);
    fw->hca = far_get_bool(params, "hca");
    fw->transport = far_get_bool(params, "transport");
    far_get_number(params, "binding", CHAN_MAX_BINDING, &fw->binding);
    far_end_decode(&fw->end, host, params);
    far_get_gid(params, "peer_gid", fw->peer_gid);
    fw->qpn = far_number(params, "qpn");
    fw->peer_qpn = far_number(params, "peer_qpn");
    fw->qp_type = far_number(params, "qp_type");
}

static struct json *
make_answer(const struct far_wish *fw, enum port_answer code,
            const char *guest_reason, const char *reason)
{
    struct json *json = json_object_create();

    json_object_put_string(json, "switch", fw->bridge);
    json_object_put_string(json, "port", fw->end.port);
    far_put_number(json, "qpn", fw->qpn);
    far_put_number(json, "answer", code);
    json_object_put_string(json, "guest_reason", guest_reason);
    /* A part of it may have been cut, and the peer takes only UTF-8. */
    json_object_put(json, "reason", json_string_create_nocopy(
        escape_string(reason, TEXT_LINE)));
    return json;
}

static void
send_answer(const struct far_wish *fw, enum port_answer code,
            const char *guest_reason, const char *reason)
{
    peers_send(fw->end.host, "answer",
               make_answer(fw, code, guest_reason, reason));
}

static void
send_no_qp(const struct far_wish *fw, const struct port *port)
{
    struct json *json = make_answer(
        fw, PORT_ANSWER_NO_TARGET,
        "the peer has no such QP, or it is in RESET or ERR",
        "the target has no such QP that is ready");

    json_object_put(json, "gone", json_boolean_create(true));
    json_object_put(json, "vm", json_boolean_create(port->n_vms));
    peers_send(fw->end.host, "answer", json);
}

static void
send_unready(const struct far_wish *fw, bool is_patient)
{
    struct json *json = make_answer(fw, PORT_ANSWER_WAITING,
                                    WISH_UNREADY_FOR_GUEST, WISH_UNREADY);

    json_object_put(json, "unready", json_boolean_create(!is_patient));
    peers_send(fw->end.host, "answer", json);
}

/* Answers 'fw', for which the switch has decided 'd', not a path to 'port'. */
static void
send_refusal(const struct far_wish *fw, const struct port *port,
             const struct path_decision *d)
{
    /* News of a move may be on its way. */
    bool waits = d->answer == PORT_ANSWER_WAITING || port_stands_by(port)
                 || (d->dst && logical_port_follows_vm(
                         logical_port_lookup(fw->bridge, fw->end.port))
                     && !path_is_at(d->dst, fw->end.host, fw->end.port));

    if (!waits) {
        denials_explain(&(struct denial) {
            .port = port,
            .kind = fw->qp_type == PORT_QP_UC ? "UC" : "RC",
            .peer_gid = fw->end.gid,
            .from_host = fw->end.host,
            .attempt = hash_bytes(fw->end.session, TICKET_ID_SIZE, fw->qpn),
        }, fw->qp_type, "the hosts do not agree on the path: compare "
           "pvrdma/trace on both");
    }
    send_answer(fw, waits ? PORT_ANSWER_WAITING
                    : d->answer ? d->answer : PORT_ANSWER_REFUSED,
                d->guest_reason[0] ? d->guest_reason
                : "the peer's switch has no such path",
                d->path == PORT_PATH_NONE ? d->reason
                : "the hosts do not agree on the path");
}

/* Gives 'fw', which has just come, to its target on 'port'. */
static void
ask_target(const struct far_wish *fw, const struct port *port)
{
    bool alive = false;
    const struct session *s = connect_find_target(port, fw->peer_qpn, &alive);
    struct wish *w = s ? connect_lookup(s, fw->peer_qpn) : NULL;
    struct path_decision d;

    path_decide_pair(registry_get_view(), &port->path, fw->peer_gid,
                     fw->end.gid, fw->qp_type, NULL, &d);
    if (w && wish_get_channel(w)) {
        path_decision_keep(&d);
    }

    const struct binding_peer p = describe_peer(w, fw);
    const struct binding_event e = {
        .kind = BINDING_PEER_REQUEST,
        .qp = connect_describe_qp(port, alive),
        .has_departed = s ? vm_session_leaves(s) : port->path.moving,
        .is_forbidden = (d.path != PORT_PATH_TCP && d.path != PORT_PATH_HCA)
                        || !path_is_at(d.dst, fw->end.host, fw->end.port),
    };
    if (w && !w->far_host && !e.is_forbidden
        && binding_is_live(w->binding.state)
        && binding_matches(&w->binding, &p)) {
        wish_set_far(w, fw->end.host, fw->end.port);

        /* It was held back until now, so the other host has not heard it. */
        if (binding_waits(w->binding.state)) {
            far_wish_send(w);
        }
    }

    unsigned int actions = wish_step(w, &p, &e, WISH_PEER_UNBOUND);
    if (w && actions & BINDING_EVALUATE) {
        connect_evaluate(w, false);
    } else if (w && actions & BINDING_OPEN) {
        open_and_bind(w, fw, false);
    } else if (actions & BINDING_ANSWER_FORBIDDEN) {
        send_refusal(fw, port, &d);
    } else if (actions & BINDING_ANSWER_NO_QP) {
        send_no_qp(fw, port);
    } else if (actions & BINDING_ANSWER_UNREADY && !fw->is_quiet) {
        send_unready(fw, wish_target_is_awaited(port, s, w));
    } else if (actions & BINDING_ANSWER_UNBIND) {
        far_binding_refute(fw->end.host, fw->channel, fw->peer_qpn, fw->qpn);
    } else if (actions & BINDING_ANSWER_AWAIT) {
        far_binding_send_await(fw->end.host, fw->channel, fw->peer_qpn,
                               fw->qpn);
    }
}

void
far_wish_handle_wish(const char *host, const struct json *params)
{
    struct far_wish new = { .qpn = 0 };

    parse_wish(host, params, &new);
    far_wish_destroy(far_wish_lookup(host, new.bridge, new.end.port, new.qpn));
    if (!far_share_take(&share, host, MAX_FAR_WISHES)) {
        VLOG_WARN_RL(&rl, "host %s: too many connection requests; further "
                     "ones wait", host);
        return;
    }
    struct far_wish *fw = xmemdup(&new, sizeof new);
    fw->end = far_end_clone(&new.end);
    fw->bridge = xstrdup(new.bridge);
    hmap_insert(&far_wishes, &fw->node,
                far_wish_hash(fw->bridge, fw->end.port, fw->qpn));

    const struct port *port = far_held_find_port(fw->bridge, fw->end.port,
                                                 fw->peer_gid);
    if (port) {
        ask_target(fw, port);
    } else {
        send_answer(fw, registry_is_resuming() ? PORT_ANSWER_WAITING
                                               : PORT_ANSWER_NO_TARGET,
                    "no port has this GID", "the port is not on that host");
    }
}

void
far_wish_handle_unwish(const char *host, const struct json *params)
{
    far_wish_destroy(far_wish_lookup(host, far_get_string(params, "switch"),
                                     far_get_string(params, "port"),
                                     far_number(params, "qpn")));
}

void
far_wish_handle_answer(const char *host, const struct json *params)
{
    const char *name = far_get_string(params, "port");
    const char *guest_reason = far_get_string(params, "guest_reason");
    const char *reason = far_get_string(params, "reason");
    const struct port *port = registry_lookup(name);
    uint32_t qpn = far_number(params, "qpn");
    uint32_t code = far_number(params, "answer");
    bool alive;

    if (!port) {
        return;
    }
    const struct session *s = connect_find_target(port, qpn, &alive);
    struct wish *w = s ? connect_lookup(s, qpn) : NULL;
    if (w && binding_waits(w->binding.state) && w->far_host
        && !strcmp(w->far_host, host)) {
        if (far_get_bool(params, "gone")) {
            wish_note_peer_gone(w, far_get_bool(params, "vm"));
        }
        if (far_get_bool(params, "unready")) {
            wish_answer_unready(w, false, true);
        } else {
            wish_answer(w, code, true, guest_reason, reason);
        }
    }
}

/* Gives "bind" or "bound" to 'w'. */
static void
take_binding(struct wish *w, const struct channel *c,
             const struct json *params, enum binding_event_kind kind)
{
    const struct far_wish *fw = find_peer(w);
    struct binding_peer p = describe_peer(w, fw);
    uint32_t number = w->binding.number;

    /* Only a probe can have changed the path since the driver chose it. */
    p.wants_adapter = far_wish_can_transport(w);
    far_get_number(params, "binding", CHAN_MAX_BINDING, &number);

    /* A QP leaves an adapter only together with its peer, so the driver must
     * be bound even if this one is waiting to leave. */
    bool suits = far_move_suits(w, c)
                 || (kind == BINDING_BIND && c == w->channel
                     && !far_wish_check_ipsec(w));
    const struct binding_event e = {
        .kind = kind,
        .channel = wish_describe_channel(c, fw && leads_to(c, fw) && suits),
        .number = number,
    };
    wish_step(w, &p, &e, NULL);
}

void
far_wish_handle_bind(struct wish *w, struct channel *c,
                     const struct json *params)
{
    take_binding(w, c, params, BINDING_BIND);
}

void
far_wish_handle_bound(struct wish *w, struct channel *c,
                      const struct json *params)
{
    take_binding(w, c, params, BINDING_BIND_REPLY);
}

void
far_wish_handle_await(struct wish *w, struct channel *c,
                      const struct json *params OVS_UNUSED)
{
    if (wish_apply(w, BINDING_AWAIT, c, NULL) & BINDING_HOLD
        && (c->far->gone_at || c->resumed)) {
        registry_recheck_soon();    /* The peer may have arrived. */
    }
}

void
far_wish_handle_unbind(struct wish *w, struct channel *c,
                       const struct json *params)
{
    const char *reason = far_get_string(params, "reason");

    wish_apply(w, BINDING_UNBIND, c,
               reason ? reason : "the peer disconnected");
}

/* The control connection to 'host' is up: it is told of all that is its. */
void
far_wish_host_up(const char *host)
{
    const struct port *port;

    ACTIVE_PORT_FOR_EACH (port) {
        struct session *s;

        LIST_FOR_EACH (s, node, &port->sessions) {
            struct wish *w;

            HMAP_FOR_EACH (w, node, &s->wishes) {
                if (w->far_host && !strcmp(w->far_host, host)) {
                    if (wish_is(w, BINDING_PENDING)) {
                        wish_rest_begin(w);
                        wish_tell_rest(w);
                    }
                    wish_apply(w, BINDING_HOST_UP, NULL, NULL);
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
        if (!strcmp(fw->end.host, host)) {
            far_wish_destroy(fw);
        }
    }
}
