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
#include "agent/connect/wish-answer.h"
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

/* Emulated hosts give a longer time in PVRDMA_LEAVE_MS. */
static unsigned int
get_leave_ms(void)
{
    const char *text = getenv("PVRDMA_LEAVE_MS");
    unsigned int ms = 0;

    return text && str_to_uint(text, 10, &ms) ? ms : LEAVE_MS;
}

static bool
may_return(const struct wish *w)
{
    struct uplink_proof *p
        = w->far_host ? uplink_proof_get(w->session->port->bridge, w->far_host)
                      : NULL;

    return !p || uplink_proof_may_return(p);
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
    char *problem = far_channel_get(w->session, w->gid, &end, path, &c, NULL);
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
    if (d->by_uplinks
        && (d->path == PORT_PATH_TCP
            || w->binding.adapter == BINDING_ADAPTER_LEFT
            || w->binding.adapter == BINDING_ADAPTER_DELAYED)) {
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

    if (w->binding.adapter == BINDING_ADAPTER_LOST && w->far_host) {
        uplink_proof_note_move(w->session->port->bridge, w->far_host, true);
        wish_apply(w, BINDING_DELAY_BEGUN, NULL, NULL);
    }
    if (w->binding.adapter == BINDING_ADAPTER_DELAYED && may_return(w)
        && w->channel->path == PORT_PATH_TCP) {
        wish_apply(w, BINDING_DELAY_OVER, NULL, NULL);
        registry_recheck_soon();
    }
    if (path == PORT_PATH_NONE
        || !path_is_at(d->dst, w->far_host, w->far_port)) {
        if (w->shows_delay) {
            wish_set_reason(w, "%s", w->rule ? w->rule : "");
        }
        return false;
    }
    if (path == PORT_PATH_HCA
        && (!may_return(w) || w->binding.from || !is_proved)) {
        const char *problem = far_transport_get_problem(w->channel);

        wish_set_reason(w, DELAYED "%s%s", problem ? "; " : "",
                        problem ? problem : "");
        w->shows_delay = true;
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
            wish_apply(w, BINDING_PROPOSE, c, NULL);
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
    return w->binding.peer_is_offloaded && !w->binding.is_offloaded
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
            c->hca->revoke_at = time_msec() + get_leave_ms();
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
    return w->channel && w->channel->far && w->far_host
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

/* Records that 'w' goes from its channel to 'c': as policy says, or back,
 * because an HCA has refused it for 'failure'. */
void
far_move_record(struct wish *w, const struct channel *c, const char *failure)
{
    const struct port *port = w->session->port;
    struct path_decision d;

    if (failure) {
        history_add("%s qp 0x%x - %s qp 0x%x of host %s: stays by tcp, "
                    "channel %"PRIu32": %s", port->name, w->qpn, w->far_port,
                    w->peer_qpn, w->far_host, c->id, failure);
    } else {
        far_wish_decide(w, &d);
        w->rule = d.rule;
        history_add("%s qp 0x%x - %s qp 0x%x of host %s: from %s to %s, "
                    "channel %"PRIu32" (%s)", port->name, w->qpn, w->far_port,
                    w->peer_qpn, w->far_host, port_path_name(w->channel->path),
                    port_path_name(c->path), c->id, d.rule);
    }
    uplink_proof_note_move(port->bridge, w->far_host,
                           w->channel->path == PORT_PATH_HCA);
}

/* Returns the channel that 'w' is still on, if it can stay there; or NULL. */
const struct channel *
far_move_get_way_back(const struct wish *w)
{
    const struct channel *c = channel_lookup(w->binding.from);

    return c && c->path == PORT_PATH_TCP && is_between(w, c) ? c : NULL;
}

/* May the path of the far channel 'c' carry 'w', for this host's part? */
bool
far_move_suits(const struct wish *w, const struct channel *c)
{
    return c->path != PORT_PATH_HCA
           || (!wish_why_no_hca(w) && !far_wish_check_ipsec(w));
}

static void
follow(struct wish *w, const struct channel *c, enum binding_event_kind kind)
{
    const struct binding_peer p = {
        .role = far_channel_drives(c->far->host) ? BINDING_DRIVER
                                                 : BINDING_FOLLOWER,
    };
    const struct binding_event e = {
        .kind = kind,
        .channel = wish_describe_channel(
            c, far_channel_is_open(c) && is_between(w, c)
               && far_move_suits(w, c)),
    };

    wish_step(w, &p, &e, NULL);
}

/* Moves 'w' to 'c', where its peer is, if that is possible. */
void
far_move_follow(struct wish *w, const struct channel *c)
{
    follow(w, c, BINDING_FOLLOW_PEER);
}

void
far_move_handle_move(struct wish *w, struct channel *c,
                     const struct json *params OVS_UNUSED)
{
    if (!far_channel_drives(c->far->host)) {
        follow(w, c, BINDING_MOVE);
    }
}

void
far_move_handle_moved(struct wish *w, struct channel *c,
                      const struct json *params OVS_UNUSED)
{
    if (far_channel_drives(c->far->host)) {
        follow(w, c, BINDING_MOVE);
    }
}
