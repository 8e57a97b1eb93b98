/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/connect-private.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/far-transport.h"
#include "agent/channel/uplink-proof.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/dead-hosts.h"
#include "agent/connect/far-move.h"
#include "agent/connect/far-wish.h"
#include "agent/connect/native.h"
#include "agent/connect/wish-answer.h"
#include "agent/connect/wish.h"
#include "agent/peer/peers.h"
#include "agent/port/active-ports.h"
#include "agent/port/counters-page.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/util/history.h"
#include "hash.h"
#include "timeval.h"
#include "util.h"

/* A lost host may have come back just before a QP asks for it.  The QP waits
 * this long, in which the link to the host is dialed at least once more. */
#define LOST_HOST_GRACE_MS 4000

static bool some_left;          /* Did a QP leave a channel for another? */
static bool room_made;          /* Has a channel gone since it was false? */

/* Returns the wish of QP 'qpn' of 's', or NULL. */
struct wish *
connect_lookup(const struct session *s, uint32_t qpn)
{
    struct wish *w;

    HMAP_FOR_EACH_WITH_HASH (w, node, hash_int(qpn, 0), &s->wishes) {
        if (w->qpn == qpn) {
            return w;
        }
    }
    return NULL;
}

/* Returns what the binding of 'w', which may be NULL, needs to know of 'peer',
 * a wish of this host. */
static struct binding_peer
describe_peer(const struct wish *w, const struct wish *peer)
{
    const struct channel *c = wish_get_channel(peer);

    return (struct binding_peer) {
        .role = BINDING_LOCAL,
        .state = peer->binding.state,
        .channel = wish_describe_channel(
            c, w && c && channel_is_complete(c)
               && channel_has_session(c, w->session)),
        .number = peer->binding.number,
        .is_pair = w && wish_names(w, peer->qpn, peer->gid, peer->qp_type)
                   && wish_names(peer, w->qpn, w->gid, w->qp_type),
        .is_elsewhere = w && w->channel && w->channel->far,
        .is_untouched = peer->binding.past == BINDING_UNTOUCHED,
    };
}

static void
join(struct wish *w, struct wish *peer, const struct channel *c,
     const char *rule)
{
    const struct binding_peer p = describe_peer(w, peer);
    const struct binding_event e = {
        .kind = BINDING_JOIN, .channel = wish_describe_channel(c, true),
    };

    wish_set_far(w, NULL, NULL);
    w->peer = peer;
    w->rule = rule;
    wish_step(w, &p, &e, NULL);
}

/* Binds 'first' and 'second', which may be the same, to 'c'. */
static void
join_both(struct wish *first, struct wish *second, const struct channel *c,
          const char *rule)
{
    join(first, second, c, rule);
    if (second != first) {
        join(second, first, c, rule);
    }
}

/* Finds or makes the channel of 'path' between 'a' and 'b', in this order, and
 * stores it in '*cp'.  Returns as channel_get(). */
static char *
get_channel(struct wish *a, struct wish *b, enum port_path path,
            struct channel **cp, enum channel_limit *limitp)
{
    struct session *const sessions[2] = { a->session, b->session };
    const uint8_t *const gids[2] = { a->gid, b->gid };

    return channel_get(sessions, gids, path, cp, limitp);
}

/* Binds 'w' and 'target', which name each other.  All messages are queued
 * before anything else happens, those of the older wish first: it has been
 * waiting. */
static void
bind_wishes(struct wish *w, struct wish *target,
            const struct path_decision *d)
{
    struct wish *first = target->order < w->order ? target : w;
    struct wish *second = first == w ? target : w;
    /* Within one process there is nothing that a switch could move. */
    enum port_path path = (first->session == second->session
                           ? PORT_PATH_MEMCPY : d->path);
    enum channel_limit limit = CHANNEL_LIMIT_OTHER;
    struct channel *c;
    char *problem = get_channel(first, second, path, &c, &limit);

    if (problem) {
        wish_answer(first, PORT_ANSWER_REFUSED, first == w,
                    channel_limit_for_guest(limit), problem);
        if (second != first) {
            wish_answer(second, PORT_ANSWER_REFUSED, second == w,
                        channel_limit_for_guest(limit), problem);
        }
        wish_set_no_room(first, true);
        wish_set_no_room(second, true);
        free(problem);
        return;
    }
    join_both(first, second, c, d->rule);
}

/* May a QP pair that is bound to 'c' go to a channel of 'path' as it runs? */
bool
connect_can_move(const struct channel *c, enum port_path path)
{
    return (!c->far && !c->loop && channel_is_complete(c)
            && (c->path == PORT_PATH_MEMCPY || c->path == PORT_PATH_TCP)
            && (path == PORT_PATH_MEMCPY || path == PORT_PATH_TCP));
}

/* Policy wants the pair 'w', whose ends are both here and bound, on the path
 * of 'd'.  Its QPs move by themselves; without room for another channel they
 * stay where they are. */
static void
move_pair(struct wish *w, const struct path_decision *d)
{
    const char *old = port_path_name(w->channel->path);
    struct wish *peer = w->peer;
    struct channel *c;
    char *problem = get_channel(w, peer, d->path, &c, NULL);

    wish_set_no_room(w, problem != NULL);
    if (problem) {
        wish_set_reason(w, "%s, but stays: %s", w->rule, problem);
        free(problem);
        return;
    }
    w->rule = peer->rule = d->rule;
    wish_apply(w, BINDING_SWITCH, c, NULL);
    wish_apply(peer, BINDING_SWITCH, c, NULL);
    history_add("%s qp 0x%x - %s qp 0x%x: from %s to %s, channel %"PRIu32
                " (%s)", w->session->port->name, w->qpn,
                peer->session->port->name, peer->qpn, old,
                port_path_name(c->path), c->id, d->rule);
}

/* Matching. */

/* Returns the session that has QP number 'qpn' on 'port', and stores in
 * '*alive' whether it claims that the QP can take requests. */
struct session *
connect_find_target(const struct port *port, uint32_t qpn, bool *alive)
{
    const struct lease *lease = lease_lookup(&port->qps, qpn);
    struct counters_qp qp;

    *alive = false;
    if (!lease) {
        return NULL;
    }
    struct session *s = lease->owner;
    if (!s->dead && s->counters
        && counters_page_get_qp(s, lease, qpn, &qp, NULL)) {
        *alive = counters_page_is_alive(&qp);
    }
    return s;
}

/* Returns what is known of a QP of 'port' that claims to be 'alive' or not. */
enum binding_qp
connect_describe_qp(const struct port *port, bool alive)
{
    return alive ? BINDING_QP_ALIVE
           : vm_session_is_awaited(port) || registry_is_resuming()
           ? BINDING_QP_ABSENT : BINDING_QP_GONE;
}

/* 'w' claims a channel of an earlier agent, and names 'target'. */
static void
resume_pair(struct wish *w, struct wish *target, const struct path_decision *d)
{
    const struct binding_peer p = describe_peer(w, target);

    if (wish_meet(w, &p, BINDING_MATCH) & BINDING_OPEN) {
        const struct channel *c = wish_get_channel(w);

        join_both(w, target, c, d->rule);
        if (!channel_suits(c, d->path) && connect_can_move(c, d->path)) {
            move_pair(w, d);
        }
    }
}

/* Gives the request of 'w' to 'target', the wish of a 'qp', or NULL. */
static unsigned int
ask_target(const struct wish *w, struct wish *target, enum binding_qp qp)
{
    const struct binding_event e = { .kind = BINDING_PEER_REQUEST, .qp = qp };
    struct binding_peer p = describe_peer(target, w);

    if (target && wish_meet(target, &p, BINDING_CHECK)) {
        wish_set_far(target, NULL, NULL);
        p = describe_peer(target, w);
    }
    return wish_step(target, &p, &e, WISH_PEER_UNBOUND);
}

static void
match_target(struct wish *w, const struct path_decision *d, bool asked)
{
    struct port *port = CONTAINER_OF(CONST_CAST(struct path_port *, d->dst),
                                     struct port, path);
    bool alive = false;
    struct session *s = connect_find_target(port, w->peer_qpn, &alive);
    struct wish *target = s ? connect_lookup(s, w->peer_qpn) : NULL;

    if (target && wish_is(w, BINDING_RESUMING)) {
        const struct binding_peer p = describe_peer(w, target);

        if (!wish_meet(w, &p, BINDING_CHECK)) {
            resume_pair(w, target, d);
        }
    }
    if (!binding_waits(w->binding.state)) {
        return;
    }

    unsigned int actions = ask_target(w, target,
                                      connect_describe_qp(port, alive));
    if (actions & BINDING_OPEN) {
        bind_wishes(w, target, d);
    } else if (actions & BINDING_ANSWER_NO_QP) {
        char *reason = xasprintf("%s has no QP 0x%x that is ready%s",
                                 port->name, w->peer_qpn,
                                 s ? " (it is in RESET or ERR)" : "");
        wish_note_peer_gone(w, port->n_vms);
        wish_answer(w, PORT_ANSWER_NO_TARGET, asked,
               "the peer has no such QP, or it is in RESET or ERR", reason);
        free(reason);
    } else if (actions & BINDING_REVOKE) {
        wish_answer_unready(w, true, true);
    } else {
        /* The messages of one session are read in order. */
        const struct session *other = s != w->session ? s : NULL;

        wish_answer_unready(w, wish_target_is_awaited(port, other, target),
                            asked);
    }
}

/* If the peer of 'w' is on a 'host' that is dead or lost, lets the QP's
 * requests spend their retries, and returns true. */
static bool
answer_absent_host(struct wish *w, const char *host, bool asked)
{
    bool is_dead = dead_hosts_contains(host);
    bool is_lost = (peers_is_lost(host)
                    && time_msec() >= w->made_at + LOST_HOST_GRACE_MS);

    if (!is_dead && !is_lost) {
        return false;
    }
    if (is_dead) {
        wish_note_peer_gone(w, false);
    }

    char *reason = xasprintf("host %s %s", host,
                             is_dead ? "is dead" : "does not answer");
    wish_answer(w, PORT_ANSWER_NO_TARGET, asked,
                is_dead ? "the peer's host is dead"
                        : "the peer's host does not answer", reason);
    free(reason);
    return true;
}

/* Looks for a path for 'w', which is not bound.  'asked': its endpoint just
 * asked, so it gets an answer even if that is the old one. */
void
connect_evaluate(struct wish *w, bool asked)
{
    const struct port *port = w->session->port;
    struct path_decision d;

    wish_set_no_room(w, false);
    if (w->gid_index >= port->id.n_gids) {
        wish_set_far(w, NULL, NULL);    /* A "bind" may be under way. */
        wish_answer(w, PORT_ANSWER_REFUSED, asked, "this port has no such GID",
               "the guest uses a GID index that its port does not have");
        return;
    }
    memcpy(w->gid, port->id.gids[w->gid_index], 16);
    far_wish_decide(w, &d);
    if (far_wish_follow_peer(w, &d)) {
        far_wish_decide(w, &d);
    }
    w->rule = d.rule;

    bool migrates = wish_is(w, BINDING_MIGRATING);
    struct channel *claimed = wish_get_channel(w);
    if (claimed) {
        path_decision_keep(&d);
    } else if (!migrates) {
        path_decision_begin(&d);
    }
    bool far = path_is_far(d.dst);
    if (!far) {
        wish_set_far(w, NULL, NULL);
    }
    if (claimed && claimed->far
        && (!cluster_is_complete() || d.answer == PORT_ANSWER_WAITING
            || (d.path == PORT_PATH_NONE && far_channel_awaits(claimed)))) {
        return;                 /* It works without us, and without them. */
    }
    if (claimed && claimed->native && cluster_is_awaited()) {
        return;                 /* The database has the peer's admission. */
    }
    w->error = w->binding.adapter == BINDING_ADAPTER_UNFIT && d.error
               ? w->hca_error : d.error;
    if (d.path == PORT_PATH_ROCE || (d.path == PORT_PATH_HCA && !far)) {
        native_evaluate(w, &d, asked);
    } else if (far && !claimed && d.answer != PORT_ANSWER_REFUSED
               && (d.answer != PORT_ANSWER_NO_TARGET || migrates)
               && answer_absent_host(w, d.dst->host->name, asked)) {
        peers_want(d.dst->host->name);  /* It may be back. */
    } else if (far && d.path != PORT_PATH_NONE) {
        far_wish_evaluate(w, &d, asked);
    } else if (d.path != PORT_PATH_NONE) {
        match_target(w, &d, asked);
    } else if (claimed) {
        wish_forbid(w, d.guest_reason, d.reason);
    } else if (d.native) {
        native_evaluate(w, &d, asked);
    } else {
        if (d.answer == PORT_ANSWER_NO_TARGET && !migrates) {
            wish_note_denial(w, d.reason);
        } else if (far && d.answer == PORT_ANSWER_WAITING) {
            peers_want(d.dst->host->name);      /* Its silence is timed. */
        }
        wish_answer(w, d.answer, asked, d.guest_reason, d.reason);
    }
}

/* 'c' is about to be destroyed, for 'reason'. */
void
connect_channel_gone(struct channel *c, const char *reason)
{
    while (!ovs_list_is_empty(&c->wishes)) {
        wish_apply(CONTAINER_OF(ovs_list_front(&c->wishes), struct wish,
                                channel_node),
                   BINDING_CHANNEL_GONE, c, reason);
    }
    for (int side = 0; side < 2; side++) {
        struct wish *w = NULL;

        if (c->n_claims && c->ends[side].session) {
            HMAP_FOR_EACH (w, node, &c->ends[side].session->wishes) {
                wish_apply(w, BINDING_CHANNEL_GONE, c, reason);
            }
        }
    }
    room_made = true;
}

/* Revokes the binding of 'w' if its path is gone. */
static void
recheck_bound(struct wish *w)
{
    const struct port *port = w->session->port;
    struct wish *peer = w->peer;
    struct path_decision d;

    if (!peer && !cluster_is_complete()) {
        return;
    }
    far_wish_decide(w, &d);
    if (far_wish_follow_peer(w, &d)) {
        connect_evaluate(w, false);
        return;
    }
    far_wish_renew_offer(w);
    bool same_gid = (w->gid_index < port->id.n_gids
                     && !memcmp(w->gid, port->id.gids[w->gid_index], 16));
    if (same_gid && d.answer == PORT_ANSWER_WAITING) {
        return;
    }
    if (same_gid && !peer
        && (far_move_pair(w, &d)
            || (w->channel->far && far_channel_awaits(w->channel)))) {
        return;
    }
    if (same_gid && channel_may_stay(w->channel, &d)
        && (peer ? d.dst == &peer->session->port->path
            : w->channel->native ? native_may_stay(w, &d)
            : path_is_at(d.dst, w->far_host, w->far_port))) {
        return;
    }

    if (same_gid && peer && peer != w && d.dst == &peer->session->port->path
        && connect_can_move(w->channel, d.path)) {
        move_pair(w, &d);
        return;
    }

    const char *reason = (!same_gid ? "the port's GIDs changed"
                          : d.path == PORT_PATH_NONE ? d.reason
                          : "the peer's GID moved to another port");
    const char *guest_reason = (same_gid && d.path == PORT_PATH_NONE
                                ? d.guest_reason : reason);
    wish_forbid(w, guest_reason, reason);
}

/* What is known of 'w' has changed: if it is bound, it may be to be elsewhere,
 * or nowhere. */
void
connect_recheck_wish(struct wish *w)
{
    if (wish_is(w, BINDING_BOUND)) {
        recheck_bound(w);
    }
}

/* Revokes 'c', or not, by what was decided for its ports. */
static void
recheck_channel(struct channel *c, const struct path_decision *d)
{
    if (c->far && c->path == PORT_PATH_TCP && d->path == PORT_PATH_HCA) {
        return;                 /* Its QPs go there, and may have to return. */
    }
    if (connect_can_move(c, d->path)
        && (c->n_leaving || !ovs_list_is_empty(&c->wishes))) {
        return;                 /* Its QPs are to leave, or will be. */
    }
    /* That the peer's host is not reached now cuts nobody off. */
    if (!channel_may_stay(c, d) && d->answer != PORT_ANSWER_WAITING) {
        bool none = d->path == PORT_PATH_NONE;

        channel_revoke(c, none ? d->guest_reason : "another path is in force",
                       none ? d->reason : "another path is in force", false);
    }
}

static void
recheck_channels(void)
{
    struct channel *c;

    HMAP_FOR_EACH_SAFE (c, id_node, channel_get_all()) {
        const struct session *a = c->ends[0].session;
        const struct session *b = c->ends[1].session;
        struct path_decision d;

        if (c->far) {
            far_channel_tell_of_host(c);
            far_transport_recheck(c);
        }
        if (c->path == PORT_PATH_HCA && far_move_recheck(c)) {
            continue;
        } else if (c->far && cluster_is_complete()) {
            far_channel_decide(c, &d);
            if (!far_channel_awaits(c)) {
                recheck_channel(c, &d);
            }
        } else if (a && b && !c->far) {
            path_decide_ports(&a->port->path, &b->port->path, PORT_QP_RC,
                              &d);
            recheck_channel(c, &d);
        }
    }
}

/* Looks anew at all bindings and wishes, or only at those that were refused
 * for want of room. */
static void
recheck_wishes(bool only_no_room)
{
    const struct port *port;

    ACTIVE_PORT_FOR_EACH (port) {
        struct session *s;

        LIST_FOR_EACH (s, node, &port->sessions) {
            struct wish *w;

            HMAP_FOR_EACH (w, node, &s->wishes) {
                if (only_no_room && !w->no_room) {
                    continue;
                }
                if (wish_is(w, BINDING_BOUND)) {
                    recheck_bound(w);
                } else if (binding_is_live(w->binding.state)) {
                    connect_evaluate(w, false);
                }
            }
        }
    }
}

/* Returns the number of RC QPs of 'port' that are bound to a peer at 'gid'. */
size_t
connect_count_bound(const struct port *port, const uint8_t gid[16])
{
    const struct session *s = NULL;
    const struct wish *w = NULL;
    size_t n = 0;

    LIST_FOR_EACH (s, node, &port->sessions) {
        HMAP_FOR_EACH (w, node, &s->wishes) {
            n += w->qp_type == PORT_QP_RC && wish_get_channel(w)
                 && !memcmp(w->peer_gid, gid, sizeof w->peer_gid);
        }
    }
    return n;
}

/* A QP has left a channel for another one: looks whether it is to stay. */
void
connect_note_left(void)
{
    some_left = true;
}

/* The switch changed: looks at all bindings and wishes anew. */
void
connect_recheck(void)
{
    uplink_proof_recheck();
    recheck_channels();
    recheck_wishes(false);
    recheck_channels();         /* Some may have lost all wishes. */
}

/* Gives those who were refused for want of room what others left. */
void
connect_run(void)
{
    if (room_made && wish_count_no_room()) {
        recheck_wishes(true);
    }
    room_made = false;
    if (some_left) {
        some_left = false;
        recheck_channels();
    }
}
