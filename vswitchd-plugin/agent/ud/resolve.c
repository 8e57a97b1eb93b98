/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/ud/resolve.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/native-channel.h"
#include "agent/channel/roce-channel.h"
#include "agent/cluster/cluster.h"
#include "agent/port/active-ports.h"
#include "agent/port/counters-page.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/ud/far-resolve.h"
#include "agent/ud/mcast.h"
#include "agent/util/history.h"
#include "base/text.h"
#include "hash.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_resolve);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Answers kept. */

/* A QP that has some. */
struct resolve_qp {
    struct hmap_node node;      /* In session's 'resolves_by_qpn'. */
    uint32_t qpn;
    struct ovs_list resolves;   /* Contains "struct resolve"s. */
};

static struct resolve_qp *
find_qp(const struct session *s, uint32_t qpn)
{
    struct resolve_qp *qp;

    HMAP_FOR_EACH_WITH_HASH (qp, node, hash_int(qpn, 0), &s->resolves_by_qpn) {
        if (qp->qpn == qpn) {
            return qp;
        }
    }
    return NULL;
}

/* Returns the records of QP 'qpn' of 's', linked by 'qp_node'. */
const struct ovs_list *
resolve_list(const struct session *s, uint32_t qpn)
{
    static struct ovs_list none = OVS_LIST_INITIALIZER(&none);
    const struct resolve_qp *qp = find_qp(s, qpn);

    return qp ? &qp->resolves : &none;
}

static void
add_to_qp(struct session *s, struct resolve *r)
{
    struct resolve_qp *qp = find_qp(s, r->qpn);

    if (!qp) {
        qp = xmalloc(sizeof *qp);
        qp->qpn = r->qpn;
        ovs_list_init(&qp->resolves);
        hmap_insert(&s->resolves_by_qpn, &qp->node, hash_int(r->qpn, 0));
    }
    ovs_list_push_back(&qp->resolves, &r->qp_node);
    s->port->n_resolves++;
}

static void
remove_from_qp(struct session *s, struct resolve *r)
{
    struct resolve_qp *qp = find_qp(s, r->qpn);

    s->port->n_resolves--;
    ovs_list_remove(&r->qp_node);
    if (ovs_list_is_empty(&qp->resolves)) {
        hmap_remove(&s->resolves_by_qpn, &qp->node);
        free(qp);
    }
}

static uint32_t
hash_request(uint32_t qpn, uint32_t peer_qpn, const uint8_t peer_gid[16])
{
    return hash_bytes(peer_gid, 16, hash_2words(qpn, peer_qpn));
}

static struct resolve *
lookup(const struct session *s, const struct port_msg_resolve *msg)
{
    struct resolve *r;

    HMAP_FOR_EACH_WITH_HASH (r, node, hash_request(msg->qpn, msg->peer_qpn,
                                                   msg->peer_gid),
                             &s->resolves) {
        if (r->qpn == msg->qpn && r->peer_qpn == msg->peer_qpn
            && r->gid_index == msg->gid_index
            && !memcmp(r->peer_gid, msg->peer_gid, 16)) {
            return r;
        }
    }
    return NULL;
}

static void
resolve_destroy(struct session *s, struct resolve *r)
{
    hmap_remove(&s->resolves, &r->node);
    remove_from_qp(s, r);
    ovs_list_remove(&r->age_node);
    far_resolve_forget(r);
    free(r->reason);
    free(r);
}

/* Notes why 'r' leads nowhere, or, with NULL, that it leads somewhere. */
static void
set_reason(struct resolve *r, const char *reason)
{
    if (!reason != !r->reason) {
        r->since = time_msec();
    }
    free(r->reason);
    r->reason = nullable_xstrdup(reason);
}

/* Forgets the oldest record of 's'.  Those of groups go last: they say to
 * which groups it sends. */
static void
forget_oldest(struct session *s)
{
    const struct ovs_list *ages = (ovs_list_is_empty(&s->resolve_ages)
                                   ? &s->group_ages : &s->resolve_ages);
    struct resolve *oldest = CONTAINER_OF(ovs_list_front(ages),
                                          struct resolve, age_node);

    if (!ovs_list_is_empty(&oldest->wait_node) || oldest->awaits_verdict) {
        /* Its QP holds what it has to send until then. */
        resolve_answer(s, oldest, NULL, "too many destinations");
    }
    resolve_destroy(s, oldest);
}

/* Keeps that what 'msg' asks for is 'channel', the way to 'port'.  Returns the
 * record. */
static struct resolve *
keep(struct session *s, const struct port_msg_resolve *msg, uint32_t channel,
     const struct port *port)
{
    struct resolve *r = lookup(s, msg);

    if (!r) {
        if (hmap_count(&s->resolves) >= RESOLVE_OWN
            && s->port->n_resolves >= RESOLVE_MAX) {
            forget_oldest(s);
        }
        r = xzalloc(sizeof *r);
        ovs_list_init(&r->wait_node);
        r->session = s;
        r->since = time_msec();
        r->qpn = msg->qpn;
        r->peer_qpn = msg->peer_qpn;
        memcpy(r->peer_gid, msg->peer_gid, 16);
        r->gid_index = msg->gid_index;
        hmap_insert(&s->resolves, &r->node,
                    hash_request(r->qpn, r->peer_qpn, r->peer_gid));
        add_to_qp(s, r);
    } else {
        ovs_list_remove(&r->age_node);
    }
    ovs_list_push_back(r->peer_gid[0] == 0xff ? &s->group_ages
                       : &s->resolve_ages, &r->age_node);
    far_resolve_forget(r);
    r->channel = channel;
    r->port = port;
    r->error = r->device_gid_index = 0;
    r->awaits_verdict = false;
    return r;
}

/* Answers. */

/* 's' sends datagrams by the channel 'id' itself. */
static void
set_wanted(const struct session *s, uint32_t id)
{
    struct channel *c = channel_lookup(id);

    c->ends[channel_side(c, s)].wanted = true;
}

/* Tells 's' that what it asked for, kept in 'r', is by 'c', or NULL, for
 * 'reason', nowhere. */
void
resolve_answer(struct session *s, struct resolve *r, const struct channel *c,
               const char *reason)
{
    struct port_msg_resolved msg = {
        .qpn = r->qpn,
        .peer_qpn = r->peer_qpn,
        .gid_index = r->gid_index,
        .channel = c ? c->id : 0,
        .side = c && !c->loop ? channel_side(c, s) : 0,
        .device_gid_index = c ? r->device_gid_index : 0,
        .error = c ? 0 : r->error,
    };

    if (c) {
        set_wanted(s, msg.channel);
    }
    r->channel = msg.channel;
    set_reason(r, c ? NULL : reason);
    port_msg_init(&msg.hdr, PORT_MSG_RESOLVED, sizeof msg, 0);
    memcpy(msg.peer_gid, r->peer_gid, 16);
    text_copy(msg.reason, reason, sizeof msg.reason);
    session_send_for(s, backlog_cause_of(r->peer_gid), &msg, sizeof msg, NULL,
                     0);
}

/* Records that the switch refuses the destination 'r' for 'reason'. */
void
resolve_note_denial(const struct resolve *r, const char *reason)
{
    denials_add(&(struct denial) {
        .port = r->session->port,
        .kind = "UD",
        .peer_gid = r->peer_gid,
        .attempt = hash_3words(r->session->id, r->qpn, r->peer_qpn),
    }, reason);
}

/* Returns the channel of 'path' between 's' and 'target', made if there is
 * none, or NULL with '*reason' why there is none. */
struct channel *
resolve_get_channel(struct session *s, const uint8_t gid[16],
                    struct session *target, const uint8_t target_gid[16],
                    enum port_path path, const char **reason)
{
    if (s == target) {
        path = PORT_PATH_MEMCPY;
    }
    struct channel *c = channel_find(s, target, path);

    if (c) {
        return c;
    }
    struct session *const sessions[2] = { s, target };
    const uint8_t *const gids[2] = { gid, target_gid };
    enum channel_limit limit = CHANNEL_LIMIT_OTHER;
    char *problem = (!channel_may_cost(s, target)
                     ? xasprintf("%s has all the channels that it makes for "
                                 "others' UD", target->port->name)
                     : channel_get(sessions, gids, path, &c, &limit));
    if (problem) {
        denials_add(&(struct denial) {
            .port = s->port,
            .kind = "a channel for UD",
            .peer_gid = target_gid,
            .attempt = hash_2words(s->id, target->id),
        }, problem);
        *reason = channel_limit_for_guest(limit);
        free(problem);
        return NULL;
    }
    history_add("%s - %s: channel %"PRIu32" (UD)", s->port->name,
                target->port->name, c->id);
    return c;
}

/* Finds the UD QP 'qpn' on 'port'.  Returns its session, or NULL if none
 * claims to have it. */
struct session *
resolve_find_target(const struct port *port, uint32_t qpn)
{
    const struct lease *lease = lease_lookup(&port->qps, qpn);
    struct session *s = lease ? lease->owner : NULL;
    struct counters_qp qp;

    return (s && !s->dead && s->counters
            && counters_page_get_qp(s, lease, qpn, &qp, NULL)
            && qp.type == PORT_QP_UD && counters_page_is_alive(&qp)
            ? s : NULL);
}

/* Returns the channel that leads 's' to what 'msg' names on 'port' of this
 * host, as 'd' decided, or NULL with '*reason' why there is none. */
static struct channel *
find_near(struct session *s, const struct port_msg_resolve *msg,
          const struct path_decision *d, const struct port *port,
          const char **reason)
{
    struct session *target = resolve_find_target(port, msg->peer_qpn);

    if (!target) {
        *reason = "the peer has no such UD QP, or it is in RESET or ERR";
        return NULL;
    }
    return resolve_get_channel(s, s->port->id.gids[msg->gid_index], target,
                               msg->peer_gid, d->path, reason);
}

/* 'r' is for a native endpoint, as 'd' was decided, and from a GID that the
 * port has: says how it is reached. */
static void
native_resolve(struct resolve *r, const struct path_decision *d)
{
    struct session *s = r->session;
    struct channel *c = native_find(s);
    const char *reason = d->reason;

    r->error = (d->path == PORT_PATH_HCA
                ? native_find_way(s->port, s->port->id.gids[r->gid_index], c,
                                  &r->device_gid_index, &reason)
                : d->error);
    if (d->path != PORT_PATH_HCA || r->error) {
        VLOG_INFO_RL(&rl, "%s qp 0x%x (UD): no path to a native endpoint: %s",
                     s->port->name, r->qpn, reason);
        resolve_note_denial(r, reason);
        resolve_answer(s, r, NULL, r->error ? NATIVE_UNREACHABLE
                                            : d->guest_reason);
        return;
    }
    history_add("%s qp 0x%x - native endpoint qp 0x%x: hca, channel %"PRIu32
                " (UD)", s->port->name, r->qpn, r->peer_qpn, c->id);
    resolve_answer(s, r, c, "");
}

/* The same for path roce. */
static void
roce_resolve(struct resolve *r)
{
    struct session *s = r->session;
    const struct channel *c = roce_channel_find(s);

    if (c || roce_port_trusts(s)) {
        resolve_answer(s, r, c, c ? "" : "the port has no tap yet");
    } else {
        r->error = EOPNOTSUPP;
        resolve_note_denial(r, ROCE_CHANNEL_NOT_VM);
        resolve_answer(s, r, NULL, NATIVE_UNREACHABLE);
    }
}

static void
decide(const struct session *s, uint32_t gid_index, const uint8_t peer_gid[16],
       const char *no_hca, struct path_decision *d)
{
    const struct path_obstacles qp = { .no_hca = no_hca,
                                       .no_transport = no_hca };
    const struct port *port = s->port;

    path_decide_pair(registry_get_view(), &port->path,
                     gid_index < port->id.n_gids ? port->id.gids[gid_index]
                                                 : NULL,
                     peer_gid, PORT_QP_UD, &qp, d);
}

/* Finds out where what 'msg' names is, and tells 's'. */
static void
resolve(struct session *s, const struct port_msg_resolve *msg)
{
    const struct port *port = NULL;
    const char *reason = "";
    struct channel *c = NULL;
    struct path_decision d;

    decide(s, msg->gid_index, msg->peer_gid, session_why_no_hca(s), &d);
    if (msg->gid_index >= s->port->id.n_gids) {
        reason = "this port has no such GID";
    } else if (d.path == PORT_PATH_ROCE) {
        roce_resolve(keep(s, msg, 0, NULL));
        return;
    } else if (d.native) {
        native_resolve(keep(s, msg, 0, NULL), &d);
        return;
    } else if (d.verdict == PATH_VERDICT_ASKING) {
        keep(s, msg, 0, NULL)->awaits_verdict = true;
        return;
    } else if (d.path == PORT_PATH_NONE) {
        reason = d.guest_reason;
        if (d.answer != PORT_ANSWER_WAITING) {
            resolve_note_denial(keep(s, msg, 0, NULL), d.reason);
        }
    } else if (path_is_far(d.dst)) {
        far_resolve_begin(keep(s, msg, 0, NULL), &d);
        return;
    } else {
        port = CONTAINER_OF(CONST_CAST(struct path_port *, d.dst),
                            struct port, path);
        c = find_near(s, msg, &d, port, &reason);
    }
    resolve_answer(s, keep(s, msg, 0, port), c, reason);
}

/* Is 'channel' one of 's' that leads to the port of 'msg->peer_gid'? */
static bool
check_claim(const struct session *s, const struct port_msg_resolve *msg,
            struct path_decision *d)
{
    const struct channel *c = channel_lookup(msg->channel);

    decide(s, msg->gid_index, msg->peer_gid, NULL, d);
    path_decision_keep(d);
    if (c && c->native && channel_has_session(c, s) && cluster_is_awaited()) {
        return true;            /* The database has the peer's admission. */
    }
    if (!c || !channel_has_session(c, s) || !channel_suits(c, d->path)
        || (c->far != NULL) != path_is_far(d->dst)) {
        return false;
    } else if (c->far) {
        return far_channel_is_open(c)
               && !strcmp(far_channel_get_host(c), d->dst->host->name);
    }
    const struct session *peer = c->ends[!channel_side(c, s)].session;
    return !peer || &peer->port->path == d->dst;
}

/* A QP of 's' wants to know where a destination is. */
void
resolve_handle(struct session *s, const struct port_msg_hdr *hdr,
               int fds[] OVS_UNUSED)
{
    const struct port_msg_resolve *msg = (const void *) hdr;
    const struct lease *lease = lease_lookup(&s->port->qps, msg->qpn);
    struct path_decision d;

    if (!lease || lease->owner != s) {
        session_violation(s, "resolve for QP 0x%x, which it does not have",
                          msg->qpn);
        return;
    }
    if (msg->peer_qpn > 0xffffff || msg->gid_index > 0xff) {
        session_violation(s, "resolve with impossible values");
        return;
    }
    if (msg->peer_gid[0] == 0xff) {
        keep(s, msg, 0, NULL);
        mcast_add_sender(s, msg->peer_gid);
        return;
    }
    if (!msg->channel || !check_claim(s, msg, &d)) {
        resolve(s, msg);
        return;
    }
    /* It works without us; now it is known again. */
    struct resolve *r = keep(s, msg, msg->channel, NULL);

    set_wanted(s, msg->channel);
    set_reason(r, NULL);
    if (path_is_far(d.dst)) {
        far_resolve_set(r, &d);
    } else if (d.dst) {         /* Else it is a native endpoint. */
        r->port = CONTAINER_OF(d.dst, struct port, path);
    }
}

/* What is gone. */

/* Does any QP of 's' send to the group 'mgid'? */
static bool
sends_to(const struct session *s, const uint8_t mgid[16])
{
    const struct resolve *r;

    LIST_FOR_EACH (r, age_node, &s->group_ages) {
        if (!memcmp(r->peer_gid, mgid, 16)) {
            return true;
        }
    }
    return false;
}

/* QP 'qpn' of 's' sends to nobody any more. */
void
resolve_qp_gone(struct session *s, uint32_t qpn)
{
    const struct resolve_qp *qp;

    while ((qp = find_qp(s, qpn))) {
        struct resolve *r = CONTAINER_OF(ovs_list_front(&qp->resolves),
                                         struct resolve, qp_node);
        uint8_t gid[16];

        memcpy(gid, r->peer_gid, sizeof gid);
        resolve_destroy(s, r);
        if (gid[0] == 0xff && !sends_to(s, gid)) {
            mcast_remove_sender(s, gid);
        }
    }
}

/* 's' is about to be destroyed. */
void
resolve_session_gone(struct session *s)
{
    struct resolve *r;

    HMAP_FOR_EACH_SAFE (r, node, &s->resolves) {
        resolve_destroy(s, r);
    }
    hmap_destroy(&s->resolves);
    hmap_destroy(&s->resolves_by_qpn);
}

/* The switch changed. */

/* Is the answer 'r' of a session of 'port', which leads to 'c', still true?
 * If not, stores why for its guest in '*reason'. */
static bool
is_true(const struct port *port, const struct resolve *r,
        const struct channel *c, struct path_decision *d, const char **reason)
{
    if ((c->far && !cluster_is_complete())
        || (c->native && cluster_is_awaited())) {
        return true;
    }
    decide(r->session, r->gid_index, r->peer_gid, NULL, d);
    path_decision_keep(d);
    *reason = d->path == PORT_PATH_NONE ? d->guest_reason
              : "the way to this GID changed";
    if (c->far && d->answer == PORT_ANSWER_WAITING) {
        return true;            /* Its host is not reached at the moment. */
    } else if (c->path == PORT_PATH_ROCE) {
        return d->path == PORT_PATH_ROCE;
    } else if (c->native) {
        return (d->native && d->path == PORT_PATH_HCA
                && r->gid_index < port->id.n_gids
                && native_find_gid(port, port->id.gids[r->gid_index], c));
    }
    return channel_suits(c, d->path)
           && (r->far.host ? path_is_at(d->dst, r->far.host, r->far.port)
               : r->port && d->dst == &r->port->path);
}

static void
resolve_again(struct resolve *r)
{
    struct port_msg_resolve msg = { .qpn = r->qpn, .peer_qpn = r->peer_qpn,
                                    .gid_index = r->gid_index };

    memcpy(msg.peer_gid, r->peer_gid, sizeof msg.peer_gid);
    resolve(r->session, &msg);
}

/* Takes back what is not true any more. */
void
resolve_recheck(void)
{
    const struct port *port;

    ACTIVE_PORT_FOR_EACH (port) {
        struct session *s;

        LIST_FOR_EACH (s, node, &port->sessions) {
            struct resolve *r;

            HMAP_FOR_EACH_SAFE (r, node, &s->resolves) {
                const struct channel *c = channel_lookup(r->channel);
                struct path_decision d;
                const char *reason;

                /* The end of a channel was told. */
                if (c && !is_true(port, r, c, &d, &reason)) {
                    resolve_answer(s, r, NULL, reason);
                    resolve_destroy(s, r);
                } else if (r->awaits_verdict && !s->dead) {
                    resolve_again(r);
                }
            }
        }
    }
    far_channel_tell_gids();
}
