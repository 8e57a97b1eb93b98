/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/far-move.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/channel/far-hca.h"
#include "agent/channel/uplink-proof.h"
#include "agent/cluster/cluster.h"
#include "agent/connect/far-binding.h"
#include "agent/connect/far-wish.h"
#include "agent/connect/wish.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/util/history.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_move);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* How long a channel without a device is kept for QPs that are to leave it. */
#define LEAVE_MS 10000

#define DELAYED "goes to hca when that has been possible for a while"

static bool
may_return(const struct wish *w)
{
    struct uplink_proof *p
        = w->far_host ? uplink_proof_get(w->session->port->bridge, w->far_host)
                      : NULL;

    return !p || uplink_proof_may_return(p);
}

/* 'w', whose peer is on another host, 'leaves' an HCA, or goes to one. */
static void
note_move(struct wish *w, bool leaves)
{
    w->has_left_hca = leaves;
    uplink_proof_note_move(w->session->port->bridge, w->far_host, leaves);
}

/* Returns the path that 'w', which is bound to a channel to another host, is
 * to go to as it runs, where '*d' was decided for it; PORT_PATH_NONE if it
 * stays. */
static enum port_path
wanted(const struct wish *w, const struct path_decision *d)
{
    const struct channel *c = w->channel;

    if (!c->far || !far_channel_is_open(c)) {
        return PORT_PATH_NONE;
    } else if (c->path == PORT_PATH_TCP) {
        return (d->path == PORT_PATH_HCA && far_wish_peer_can_hca(w)
                ? PORT_PATH_HCA : PORT_PATH_NONE);
    } else if (d->path == PORT_PATH_HCA) {
        /* By another device: by tcp first. */
        return (c->hca->stale || far_hca_get_problem(c) ? PORT_PATH_TCP
                : PORT_PATH_NONE);
    }
    return d->path == PORT_PATH_TCP ? PORT_PATH_TCP : PORT_PATH_NONE;
}

/* Returns the open channel that 'w' is to go to, of 'path'; or NULL, and it is
 * being opened. */
static struct channel *
get_channel(struct wish *w, enum port_path path)
{
    struct far_end end = { .host = w->far_host, .port = w->far_port };
    struct channel *c;

    memcpy(end.session, w->channel->far->session, sizeof end.session);
    memcpy(end.gid, w->peer_gid, sizeof end.gid);
    char *problem = far_channel_get(w->session, w->gid, &end, path, &c);
    if (problem) {
        VLOG_INFO_RL(&rl, "%s qp 0x%x stays: %s", w->session->port->name,
                     w->qpn, problem);
        free(problem);
    }
    return c && (path != PORT_PATH_HCA || !far_hca_get_problem(c)) ? c : NULL;
}

/* Has the uplinks probed for 'w', which is bound, or carry its channel if it
 * cannot be offloaded for now.  Returns true unless it must wait for a probe
 * before it is offloaded. */
static bool
use_uplinks(const struct wish *w, const struct path_decision *d)
{
    struct channel *c = w->channel;

    if (!c->far || c->path != PORT_PATH_TCP || !far_wish_can_transport(w)) {
        return true;
    }
    if (d->by_uplinks && (d->path == PORT_PATH_TCP || w->has_left_hca)) {
        far_transport_want(c, FAR_TRANSPORT_CARRY);
    }
    return far_transport_want(c, FAR_TRANSPORT_PROBE);
}

/* Decides anew about 'w', which is bound to a QP of another host.  Returns
 * true if it, and its peer, are to be on another channel as they run: that is
 * seen to. */
bool
far_move_pair(struct wish *w, const struct path_decision *d)
{
    enum port_path path = wanted(w, d);
    bool is_proved = use_uplinks(w, d);

    if (w->lost_hca && w->far_host && !w->has_left_hca) {
        note_move(w, true);
    }
    if (w->lost_hca && may_return(w) && w->channel->path == PORT_PATH_TCP) {
        w->lost_hca = false;
        registry_refresh_soon();
    }
    if (path == PORT_PATH_NONE
        || !path_is_at(d->dst, w->far_host, w->far_port)) {
        if (!strncmp(w->reason, DELAYED, strlen(DELAYED))) {
            wish_set_state(w, WISH_BOUND, "%s", w->rule ? w->rule : "");
        }
        return false;
    }
    if (path == PORT_PATH_HCA && (!may_return(w) || w->from || !is_proved)) {
        const char *problem = far_transport_get_problem(w->channel);

        wish_set_state(w, WISH_BOUND, DELAYED "%s%s", problem ? "; " : "",
                       problem ? problem : "");
        return true;
    }
    if (path == PORT_PATH_TCP && !w->channel->hca->stale
        && far_wish_check_ipsec(w)) {
        /* The other host may drive, and may not know of the policy. */
        w->channel->hca->stale = true;
        peers_send(w->far_host, "stale", far_channel_about(w->channel));
    }
    if (far_channel_drives(w->far_host)) {
        const struct channel *c = get_channel(w, path);

        if (c) {
            far_binding_send(w->far_host, "move", c, w->qpn, w->peer_qpn,
                             "");
        }
    }
    return true;
}

/* Returns true if the peer of 'w' has yet to follow it off an HCA.  The peer
 * may have lost the LEFT of 'w', which only this session can repeat, and only
 * on the HCA's channel. */
bool
far_move_peer_is_leaving(const struct wish *w)
{
    return w->peer_on_hca && w->state == WISH_BOUND && !w->channel->hca
           && time_msec() < w->since + LEAVE_MS;
}

/* An agent has resumed the pair of 'w', and has dropped what the endpoints
 * said about their HCAs until then.  Has our endpoint repeat it. */
void
far_move_repeat(const struct wish *w)
{
    const struct channel_end *end = NULL;

    LIST_FOR_EACH (end, node, &w->session->ends) {
        const struct channel *c = end->channel;

        if (c->hca && c->far && far_channel_is_open(c)
            && !strcmp(c->far->host, w->far_host)) {
            c->hca->again_due = true;
            far_timers_wake(c);
            poll_immediate_wake();
        }
    }
}

static bool
has_leaving_peer(const struct channel *c)
{
    const struct wish *w = NULL;

    HMAP_FOR_EACH (w, node, &far_own_session(c)->wishes) {
        if (far_move_peer_is_leaving(w)
            && !strcmp(w->far_host, c->far->host)) {
            return true;
        }
    }
    return false;
}

/* Has 'c' QPs that are bound to it, or are still to leave it?  After a restart
 * of the agent endpoints first present the channel, and then those. */
static bool
is_in_use(const struct channel *c)
{
    return (c->n_leaving || !ovs_list_is_empty(&c->wishes)
            || (c->resumed && time_msec() < c->since + LEAVE_MS)
            || has_leaving_peer(c));
}

/* Ends 'c', of path hca, if it is of no more use and its QPs have left, or had
 * the time to.  Returns true if there is nothing else to be decided. */
bool
far_move_recheck(struct channel *c)
{
    const char *problem = far_hca_get_problem(c);
    struct path_decision d = { .path = PORT_PATH_NONE };

    far_hca_follow_qos(c);
    if (!c->far) {              /* To native endpoints: by no other path. */
        if (problem) {
            channel_revoke(c, problem, problem, false);
        }
        return problem;
    }
    far_hca_follow_uplink(c);
    if (cluster_is_complete()) {
        far_channel_decide(c, &d);
    } else {
        d.answer = PORT_ANSWER_WAITING;
    }
    bool elsewhere = d.path == PORT_PATH_TCP || d.path == PORT_PATH_HCA;
    if (problem && is_in_use(c)
        && (elsewhere || d.answer == PORT_ANSWER_WAITING)) {
        if (!c->hca->revoke_at) {
            c->hca->revoke_at = time_msec() + LEAVE_MS;
            far_timers_wake(c);
        }
        return true;
    } else if (!problem) {
        c->hca->revoke_at = 0;
        if (is_in_use(c) || (d.path != PORT_PATH_TCP && !c->hca->stale)) {
            return d.path == PORT_PATH_TCP;
        }
        problem = (c->hca->stale ? "another uplink is in use"
                   : "another path is in force");
    }
    channel_revoke(c, problem, problem, false);
    return true;
}

/* Does 'w' have its peer at the far end of 'c', a channel of its session? */
static bool
is_between(const struct wish *w, const struct channel *c)
{
    return w->state == WISH_BOUND && w->channel->far && w->far_host
           && !strcmp(c->far->host, w->far_host)
           && !memcmp(c->far->session, w->channel->far->session,
                      TICKET_ID_SIZE);
}

/* Decides anew about 'w', which is bound to a QP of another host. */
void
far_move_again(struct wish *w)
{
    struct path_decision d;

    far_wish_decide(w, &d);
    far_move_pair(w, &d);
}

/* 'c', which we opened, is there: what waited for it goes there. */
void
far_move_channel_open(const struct channel *c)
{
    const struct session *s = far_own_session(c);
    struct wish *w;

    if (!far_channel_drives(c->far->host)) {
        return;
    }
    HMAP_FOR_EACH (w, node, &s->wishes) {
        struct path_decision d;

        if (is_between(w, c) && w->channel != c) {
            far_wish_decide(w, &d);
            if (wanted(w, &d) == c->path) {
                far_move_pair(w, &d);
            }
        }
    }
}

/* Binds 'w' to 'c' instead of what it is bound to. */
static void
go(struct wish *w, struct channel *c)
{
    const char *old = port_path_name(w->channel->path);
    struct path_decision d;

    far_wish_decide(w, &d);
    note_move(w, w->channel->path == PORT_PATH_HCA);
    wish_move(w, c, channel_side(c, w->session), d.rule);
    history_add("%s qp 0x%x - %s qp 0x%x of host %s: from %s to %s, channel "
                "%"PRIu32" (%s)", w->session->port->name, w->qpn,
                w->far_port, w->peer_qpn, w->far_host, old,
                port_path_name(c->path), c->id, d.rule);
    wish_send_bound(w);
    if (c->path == PORT_PATH_TCP) {
        far_wish_send(w);       /* See far_move_peer_is_leaving(). */
        far_move_again(w);      /* There may be another HCA already. */
    }
}

/* 'w' cannot go to where it was to go, an HCA, for 'reason'; the other end's
 * agent knows as well.  Returns true if it stays where it is, false if it is
 * nowhere else. */
bool
far_move_return(struct wish *w, const char *reason)
{
    struct channel *c = w->from ? channel_lookup(w->from) : NULL;

    if (!c || c->path != PORT_PATH_TCP || !is_between(w, c)) {
        return false;
    }
    note_move(w, true);
    wish_move(w, c, channel_side(c, w->session), w->rule);
    wish_set_state(w, WISH_BOUND, "%s", reason);
    history_add("%s qp 0x%x - %s qp 0x%x of host %s: stays by tcp, channel "
                "%"PRIu32": %s", w->session->port->name, w->qpn, w->far_port,
                w->peer_qpn, w->far_host, c->id, reason);
    wish_send_bound(w);
    far_move_again(w);          /* In a while. */
    return true;
}

/* Binds 'w' to 'c', as the other host asks or confirms.  Returns false if it
 * cannot go there; it may have been unbound just now. */
bool
far_move_follow(struct wish *w, struct channel *c)
{
    if (!is_between(w, c)
        || (c->path == PORT_PATH_HCA
            && (wish_why_no_hca(w) || far_wish_check_ipsec(w)
                || (w->from && w->channel != c)))) {
        return false;
    }
    if (w->channel != c) {
        go(w, c);
    }
    return true;
}

void
far_move_handle_move(struct wish *w, struct channel *c,
                     const struct json *params OVS_UNUSED)
{
    if (!far_channel_drives(c->far->host) && far_move_follow(w, c)) {
        far_binding_send(w->far_host, "moved", c, w->qpn, w->peer_qpn, "");
    }
}

void
far_move_handle_moved(struct wish *w, struct channel *c,
                      const struct json *params OVS_UNUSED)
{
    if (far_channel_drives(c->far->host)) {
        far_move_follow(w, c);
    }
}
