/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-transport.h"

#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/channel/far-hca.h"
#include "agent/channel/uplink-proof.h"
#include "agent/cluster/cluster.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/history.h"
#include "random.h"
#include "timeval.h"
#include "util.h"
#include "wire/port-msg-transport.h"

/* An attempt takes a few milliseconds on a working fabric.  A new pair waits
 * this long for it, so that it need not change its path at once. */
#define HOLD_MS 200

#define MAX_24_BITS 0xffffff
#define MAX_ERRNO 4095

static struct far_transport_lane *
lane_of(const struct channel *c, unsigned int lane)
{
    return &c->far->transport.lanes[lane];
}

static struct stream_machine *
machine_of(const struct channel *c, unsigned int lane)
{
    return &c->far->streams[lane].machine;
}

static const char *
bridge_of(const struct channel *c)
{
    return far_own_session(c)->port->bridge;
}

static struct uplink_proof *
proof_of(const struct channel *c)
{
    return uplink_proof_get(bridge_of(c), c->far->host);
}

/* --- Rights --- */

/* Returns true if this host's own settings allow 'goal' on 'c'. */
static bool
is_allowed_here(const struct channel *c, enum far_transport_goal goal)
{
    return uplinks_get_active(bridge_of(c)) && c->path == PORT_PATH_TCP
           && session_may_use_transport(far_own_session(c))
           && !uplink_proof_check_ipsec(bridge_of(c), c->far->host,
                                        goal == FAR_TRANSPORT_PROBE);
}

static bool
may_start(const struct channel *c, enum far_transport_goal goal)
{
    struct path_decision d;

    if (!is_allowed_here(c, goal) || !proof_of(c)) {
        return false;
    }
    far_channel_decide(c, &d);
    return d.by_uplinks;
}

/* A database or a peer that is away ends nothing. */
static bool
may_go_on(const struct channel *c, const struct far_transport_lane *l)
{
    struct path_decision d;

    if (!is_allowed_here(c, l->goal)
        || l->uplink != uplink_get_digest(uplinks_get_active(bridge_of(c)))) {
        return false;
    }
    far_channel_decide(c, &d);
    return d.by_uplinks || d.path == PORT_PATH_NONE || !cluster_is_complete();
}

/* --- Messages --- */

static void
tell_endpoint(const struct channel *c, unsigned int lane,
              struct port_msg_transport *msg)
{
    port_msg_init(&msg->hdr, PORT_MSG_TRANSPORT, sizeof *msg, 0);
    msg->channel = c->id;
    msg->lane = lane;
    msg->attempt = lane_of(c, lane)->attempt;
    msg->mtu = lane_of(c, lane)->mtu;
    channel_tell(c, far_own_side(c), &msg->hdr, NULL, 0);
}

static struct json *
about(const struct channel *c, unsigned int lane, uint32_t attempt)
{
    struct json *json = far_channel_about(c);

    far_put_number(json, "lane", lane);
    far_put_number(json, "attempt", attempt);
    return json;
}

static void
send_end(const struct channel *c, unsigned int lane, uint32_t attempt,
         int error)
{
    struct json *json = about(c, lane, attempt);

    far_put_number(json, "error", error);
    peers_send(c->far->host, "transport-end", json);
}

/* Tells the other host of the QPs that our endpoint has made. */
static void
send_made(const struct channel *c, unsigned int lane,
          const struct port_transport_end *end)
{
    const struct uplink *u = uplinks_get_active(bridge_of(c));
    const struct far_transport_lane *l = lane_of(c, lane);

    if (u) {
        struct json *json = about(c, lane, l->attempt);

        json_object_put(json, "carry",
                        json_boolean_create(l->goal == FAR_TRANSPORT_CARRY));
        far_put_gid(json, "gid", u->state.gid);
        far_put_number(json, "lid", u->state.lid);
        far_put_number(json, "mtu", l->mtu);
        far_put_number(json, "qpn", end->qpn);
        far_put_number(json, "bulk_qpn", end->bulk_qpn);
        far_put_number(json, "psn", end->psn);
        peers_send(c->far->host,
                   c->far->driver ? "transport-open" : "transport-opened",
                   json);
    }
}

static void
parse_about(const struct json *params, struct port_msg_transport *msg)
{
    msg->lane = far_number(params, "lane");
    msg->attempt = far_number(params, "attempt");
}

static bool
parse_made(const struct json *params, struct port_msg_transport *msg)
{
    struct port_transport_end *end = &msg->end;

    parse_about(params, msg);
    far_get_gid(params, "gid", end->gid);
    end->lid = far_number(params, "lid");
    end->qpn = far_number(params, "qpn");
    end->bulk_qpn = far_number(params, "bulk_qpn");
    end->psn = far_number(params, "psn");
    msg->mtu = far_number(params, "mtu");
    return far_hca_is_path_mtu(msg->mtu);
}

/* --- Attempts --- */

/* Has our endpoint start the attempt that '*msg' begins to describe. */
static void
begin(struct channel *c, enum far_transport_goal goal,
      struct port_msg_transport *msg)
{
    const struct uplink *u = uplinks_get_active(bridge_of(c));
    struct far_transport_lane *l = lane_of(c, msg->lane);

    far_timers_wake(c);
    l->goal = goal;
    l->attempt = msg->attempt;
    l->uplink = msg->uplink = uplink_get_digest(u);
    l->mtu = MIN(msg->mtu, u->state.mtu);

    msg->op = PORT_TRANSPORT_OPEN;
    msg->flags |= goal == FAR_TRANSPORT_CARRY ? PORT_TRANSPORT_CARRY : 0;
    ovs_strlcpy(msg->device, u->options.device, sizeof msg->device);
    msg->device_port = u->options.port;
    msg->gid_index = u->state.gid_index;
    msg->qos = port_hca_qos(u->options.traffic_class,
                            u->options.service_level);
    msg->max_pinned = far_own_session(c)->port->options.max_pinned;
    tell_endpoint(c, msg->lane, msg);
}

static void
note_change(struct channel *c)
{
    far_timers_wake(c);
    if (c->by_hca != (lane_of(c, 0)->use != STREAM_ADAPTER_UNUSED)) {
        c->by_hca = !c->by_hca;
        channel_note_change();
        history_add("channel %"PRIu32" of %s to %s of host %s: from %s", c->id,
                    far_own_session(c)->port->name, c->far->port, c->far->host,
                    c->by_hca ? "tcp to hca (transport)" : "hca to tcp");
    }
    channel_observer->transport_changed(c);
}

/* Returns true if 'error' says nothing of the next attempt's chances. */
static bool
is_passing(int error)
{
    return error == ECONNRESET || error == ECANCELED || error == ETIME
           || error == EALREADY;
}

/* Ends the attempt on 'lane' at this host.  'error' is 0 for a probe that has
 * passed. */
static void
finish(struct channel *c, unsigned int lane, int error)
{
    struct far_transport_lane *l = lane_of(c, lane);
    struct uplink_proof *p = proof_of(c);
    struct stream_machine *m = machine_of(c, lane);
    long long int now = time_msec();

    tell_endpoint(c, lane, &(struct port_msg_transport) {
        .op = PORT_TRANSPORT_CLOSE,
    });
    if (l->use && error == PORT_TRANSPORT_UNREACHABLE) {
        uplink_proof_doubt(bridge_of(c), c->far->host);
    } else if (!l->use) {
        if (p) {
            uplink_proof_note(p, error, l->mtu);
        }
        if (!is_passing(error) && l->error != error) {
            l->error = error;
            registry_recheck_soon();    /* Policy may forbid tcp. */
        }
    }
    if (!error || l->use == STREAM_ADAPTER_OUTDATED) {
        m->adapter = (struct stream_backoff) { .retry_at = now };
    }
    if (error) {
        stream_backoff_fail(&m->adapter, now);
    }
    stream_machine_step(m, STREAM_PROBED, now);
    l->goal = FAR_TRANSPORT_NOTHING;
    l->use = STREAM_ADAPTER_UNUSED;
    note_change(c);
}

/* Ends the attempt on 'lane' at both hosts. */
static void
end_attempt(struct channel *c, unsigned int lane, int error)
{
    send_end(c, lane, lane_of(c, lane)->attempt, error);
    finish(c, lane, error);
}

static void
note_own_end(struct channel *c, const struct port_msg_transport *msg)
{
    lane_of(c, msg->lane)->qpn = msg->end.qpn;
    lane_of(c, msg->lane)->bulk_qpn = msg->end.bulk_qpn;
}

/* Takes CARRIES, also for an attempt of an earlier agent. */
static void
take_carries(struct channel *c, const struct port_msg_transport *msg)
{
    struct far_transport_lane *l = lane_of(c, msg->lane);
    struct uplink_proof *p = proof_of(c);

    if (!l->goal) {
        l->goal = FAR_TRANSPORT_CARRY;
        l->attempt = msg->attempt;
        l->uplink = msg->uplink;
    } else if (p) {
        uplink_proof_note(p, 0, l->mtu);
    }
    note_own_end(c, msg);
    l->peer_qpn = msg->peer_qpn;
    far_own_session(c)->ram_size = msg->ram_size;
    l->error = 0;
    l->use = may_go_on(c, l) ? STREAM_ADAPTER_CARRIES
                             : STREAM_ADAPTER_OUTDATED;
    stream_machine_step(machine_of(c, msg->lane), STREAM_PROBED, time_msec());
    note_change(c);
}

/* Handles TRANSPORT from an endpoint. */
void
far_transport_handle(struct session *s, const struct port_msg_hdr *hdr,
                     int fds[] OVS_UNUSED)
{
    const struct port_msg_transport *msg = (const void *) hdr;
    struct channel *c = channel_lookup(msg->channel);

    if (msg->lane >= PORT_CHANNEL_MAX_LANES
        || msg->op < PORT_TRANSPORT_MADE || msg->op > PORT_TRANSPORT_ENDED
        || (msg->op == PORT_TRANSPORT_ENDED) != (msg->error != 0)
        || msg->error > MAX_ERRNO
        || (msg->end.qpn | msg->end.bulk_qpn | msg->end.psn | msg->peer_qpn)
           > MAX_24_BITS) {
        session_violation(s, "a transport of an HCA with impossible values");
        return;
    }
    if (!c || !c->far || c->path != PORT_PATH_TCP
        || !channel_has_session(c, s)) {
        return;
    }

    const struct far_transport_lane *l = lane_of(c, msg->lane);
    if (l->goal ? l->attempt != msg->attempt
        : !c->resumed || machine_of(c, msg->lane)->adapter.retry_at
          || msg->op != PORT_TRANSPORT_CARRIES) {
        return;
    }
    if (msg->op == PORT_TRANSPORT_ENDED) {
        end_attempt(c, msg->lane, (int) msg->error);
    } else if (l->use) {
        return;
    } else if (msg->op == PORT_TRANSPORT_MADE) {
        note_own_end(c, msg);
        send_made(c, msg->lane, &msg->end);
    } else if (msg->op == PORT_TRANSPORT_CARRIES) {
        take_carries(c, msg);
    } else if (c->far->driver) {
        end_attempt(c, msg->lane, 0);
    }
}

void
far_transport_handle_open(struct channel *c, const struct json *params)
{
    struct port_msg_transport msg = { .flags = PORT_TRANSPORT_PASSIVE };
    enum far_transport_goal goal = far_get_bool(params, "carry")
                                   ? FAR_TRANSPORT_CARRY : FAR_TRANSPORT_PROBE;

    if (c->far->driver || !parse_made(params, &msg)) {
        return;
    }
    if (lane_of(c, msg.lane)->goal) {
        finish(c, msg.lane, ECANCELED);
    }

    struct stream_machine *m = machine_of(c, msg.lane);
    if (stream_machine_accepts(m, STREAM_WANTS_ADAPTER) && may_start(c, goal)
        && far_own_session(c)->n_queued < SESSION_MAX_BEHIND) {
        stream_machine_step(m, STREAM_WANTS_ADAPTER, time_msec());
        begin(c, goal, &msg);
    } else {
        send_end(c, msg.lane, msg.attempt,
                 uplink_proof_check_ipsec(bridge_of(c), c->far->host, false)
                 ? ENOKEY : EALREADY);
    }
}

static bool
is_current(const struct channel *c, const struct port_msg_transport *msg)
{
    const struct far_transport_lane *l = lane_of(c, msg->lane);

    return l->goal && l->attempt == msg->attempt;
}

void
far_transport_handle_opened(struct channel *c, const struct json *params)
{
    struct port_msg_transport msg = { .op = PORT_TRANSPORT_CONNECT };

    if (c->far->driver && parse_made(params, &msg) && is_current(c, &msg)) {
        struct far_transport_lane *l = lane_of(c, msg.lane);

        l->mtu = MIN(l->mtu, msg.mtu);
        tell_endpoint(c, msg.lane, &msg);
    }
}

void
far_transport_handle_end(struct channel *c, const struct json *params)
{
    struct port_msg_transport msg = { .error = 0 };

    parse_about(params, &msg);
    if (is_current(c, &msg)) {
        finish(c, msg.lane, (int) far_number(params, "error"));
    }
}

/* Our endpoint has been sent a new TCP stream for 'lane'. */
void
far_transport_note_stream(struct channel *c, unsigned int lane)
{
    if (lane_of(c, lane)->use == STREAM_ADAPTER_OUTDATED) {
        end_attempt(c, lane, ECONNRESET);
    }
}

/* --- What QPs want --- */

/* Has the uplinks probed for the tcp channel 'c', or carry it, if this host
 * drives and the switch allows it.  Returns true if that is so already. */
bool
far_transport_want(struct channel *c, enum far_transport_goal goal)
{
    struct far_transport *t = &c->far->transport;
    const struct uplink_proof *p = proof_of(c);

    if (!p) {
        return false;
    }
    if (goal == FAR_TRANSPORT_PROBE && p->state == UPLINK_PROOF_PASSED) {
        return true;
    }
    if (c->far->driver && t->wanted < goal && may_start(c, goal)) {
        t->wanted = goal;
        t->digest = p->digest;
        t->hold_until = time_msec() + HOLD_MS;
        far_timers_wake(c);
    }
    return c->by_hca;
}

/* Returns true if new pairs had better wait for an attempt on 'c'. */
bool
far_transport_holds_pairs(const struct channel *c)
{
    return c->far->transport.hold_until && !far_transport_get_problem(c);
}

/* Returns why the uplinks do not serve the tcp channel 'c', a constant; or
 * NULL if they do, or may soon. */
const char *
far_transport_get_problem(const struct channel *c)
{
    int error = lane_of(c, 0)->error;

    if (c->by_hca) {
        return NULL;
    }
    if (uplink_proof_get_state(bridge_of(c), c->far->host)
        == UPLINK_PROOF_FAILED) {
        return UPLINK_PROOF_FAILURE;
    }
    return !error || error == PORT_TRANSPORT_UNREACHABLE
           || error == PORT_TRANSPORT_SHORT_ONLY ? NULL
           : error == ENOKEY ? "IPsec covers the tunnel at the peer's host "
                               "(its uplink's options:bypass-ipsec)"
           : error == ENOMEM || error == EAGAIN ? far_hca_describe_error(error)
           : "an end cannot open the HCA, or connect a queue pair on it (run "
             "pvrdma-ctl doctor on both hosts)";
}

/* Stores the adapter's QPs that carry lanes of 'c' in 'qpns', and the peer of
 * the first in '*peer_qpnp'.  Returns their number. */
size_t
far_transport_get_qpns(const struct channel *c,
                       int64_t qpns[FAR_TRANSPORT_MAX_QPS],
                       uint32_t *peer_qpnp)
{
    size_t n = 0;

    for (unsigned int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        const struct far_transport_lane *l = lane_of(c, i);

        if (l->use && l->qpn) {
            qpns[n++] = l->qpn;
        }
        if (l->use && l->bulk_qpn) {
            qpns[n++] = l->bulk_qpn;
        }
    }
    *peer_qpnp = lane_of(c, 0)->peer_qpn;
    return n;
}

/* The switch has changed. */
void
far_transport_recheck(struct channel *c)
{
    struct far_transport *t = &c->far->transport;
    bool starts_anew = t->wanted && (!may_start(c, t->wanted)
                                     || proof_of(c)->digest != t->digest);

    if (starts_anew) {
        t->wanted = FAR_TRANSPORT_NOTHING;
    }
    for (unsigned int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct far_transport_lane *l = &t->lanes[i];
        struct stream_backoff *backoff = &machine_of(c, i)->adapter;

        if (l->goal && !may_go_on(c, l)) {
            if (l->use) {
                l->use = STREAM_ADAPTER_OUTDATED;
                far_timers_wake(c);
            } else {
                backoff->n_failures = 0;
                end_attempt(c, i, ECANCELED);
            }
        }
        if (starts_anew) {
            l->error = 0;
            backoff->n_failures = 0;
            backoff->retry_at = MIN(backoff->retry_at, time_msec());
        }
    }
}

/* --- Running --- */

/* Returns from when an attempt on 'lane' of 'c' is wanted.  Only one lane at a
 * time probes a fabric that has not passed. */
long long int
far_transport_get_next_attempt(const struct channel *c, unsigned int lane)
{
    const struct far_transport *t = &c->far->transport;

    if (!t->wanted || t->lanes[lane].goal || !peers_is_up(c->far->host)
        || session_is_behind(far_own_session(c))) {
        return STREAM_NEVER;
    }

    const struct uplink_proof *p = proof_of(c);
    return !p ? STREAM_NEVER
           : p->state != UPLINK_PROOF_PASSED ? p->next_probe
           : t->wanted == FAR_TRANSPORT_CARRY ? 0 : STREAM_NEVER;
}

/* Starts that attempt, whose time has come. */
void
far_transport_start(struct channel *c, unsigned int lane)
{
    struct uplink_proof *p = proof_of(c);

    p->next_probe = time_msec() + STREAM_ATTEMPT_MS;
    begin(c, c->far->transport.wanted, &(struct port_msg_transport) {
        .lane = lane, .attempt = random_uint32(), .mtu = p->mtu,
    });
}

void
far_transport_give_up(struct channel *c, unsigned int lane)
{
    end_attempt(c, lane, ETIME);
}

void
far_transport_run(struct channel *c)
{
    struct far_transport *t = &c->far->transport;

    if (t->hold_until && time_msec() >= t->hold_until) {
        t->hold_until = 0;
        note_change(c);
    }
}

/* 'c' is about to end.  Another channel may send the probe in its place. */
void
far_transport_uninit(struct channel *c)
{
    for (unsigned int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        const struct far_transport_lane *l = lane_of(c, i);
        struct uplink_proof *p = l->goal && !l->use ? proof_of(c) : NULL;

        if (p) {
            uplink_proof_note(p, ECANCELED, l->mtu);
        }
    }
}
