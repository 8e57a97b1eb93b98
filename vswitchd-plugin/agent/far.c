/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/far.h"

#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/far-direct.h"
#include "agent/channel/far-timers.h"
#include "agent/channel/far-transport.h"
#include "agent/channel/far-visit.h"
#include "agent/channel/uplink-proof.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/dead-hosts.h"
#include "agent/cluster/reported-hosts.h"
#include "agent/cm/cm.h"
#include "agent/config/host-config.h"
#include "agent/connect/departure.h"
#include "agent/connect/far-binding.h"
#include "agent/connect/far-move.h"
#include "agent/connect/far-wish.h"
#include "agent/connect/hca-relay.h"
#include "agent/connect/marks.h"
#include "agent/connect/wish-rest.h"
#include "agent/peer/data-paths.h"
#include "agent/peer/far-forms.h"
#include "agent/peer/ipsec.h"
#include "agent/peer/own-address.h"
#include "agent/peer/peer-listener.h"
#include "agent/peer/peers.h"
#include "agent/peer/relay.h"
#include "agent/peer/sources.h"
#include "agent/peer/tunnel.h"
#include "agent/port/registry.h"
#include "agent/rules/far-rules.h"
#include "agent/stream/direct-stream.h"
#include "agent/ud/far-mcast.h"
#include "agent/ud/far-resolve.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/history.h"
#include "coverage.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far);

COVERAGE_DEFINE(peer_message_malformed);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Between two attempts to listen. */
#define RETRY_MS 1000

static const struct host_config *config;
static long long int retry_at;

static void
hosts_up(const struct sset *hosts)
{
    const char *host;

    SSET_FOR_EACH (host, hosts) {
        history_add("host %s is reached", host);
    }
    registry_recheck();
    SSET_FOR_EACH (host, hosts) {
        far_rules_forget_host(host);
        far_rules_send_news();
        far_binding_host_up(host);
        departure_host_up(host);
        far_wish_host_up(host);
        far_channel_host_up(host);
        far_resolve_host_up(host);
        far_mcast_host_up(host);
        cm_host_up(host);
    }
}

/* Does a channel lead to 'host'?  What is said of one is said without asking
 * for a connection first. */
static bool
has_business(const char *host)
{
    const struct channel *c;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        const char *other = far_channel_get_host(c);

        if (other && !strcmp(other, host)) {
            return true;
        }
    }
    return false;
}

static void
host_down(const char *host)
{
    history_add("host %s is not reached%s", host,
                has_business(host) ? "" : ", and no traffic goes there");
    far_wish_host_down(host);
    cm_host_down(host);
    far_rules_forget_host(host);
}

/* A message between agents.  It has exactly one of the three handlers, by what
 * it is about.  One about an unknown channel or QP is dropped, since either
 * may have ended while the message was under way. */
struct peer_message {
    const char *method;             /* Its JSON-RPC method. */
    far_handler *host;              /* Looks up what it is about itself. */
    far_channel_handler *channel;   /* About a channel to the sender. */
    far_binding_handler *binding;   /* About a QP pair on an open channel. */
    bool hca;                       /* Needs an open channel of path hca. */
};

static const struct peer_message messages[] = {
    { "open", .host = far_channel_handle_open },
    { "opened", .channel = far_channel_handle_opened },
    { "later", .channel = far_channel_handle_later },
    { "refused", .channel = departure_handle_close },
    { "close", .channel = departure_handle_close },
    { "broken", .host = far_channel_handle_broken },
    { "want", .host = far_channel_handle_want },
    { "want-lane", .channel = far_channel_handle_want_lane },
    { "wish", .host = far_wish_handle_wish },
    { "unwish", .host = far_wish_handle_unwish },
    { "answer", .host = far_wish_handle_answer },
    { "bind", .binding = far_wish_handle_bind },
    { "bound", .binding = far_wish_handle_bound },
    { "await", .binding = far_wish_handle_await },
    { "unbind", .binding = far_wish_handle_unbind },
    { "move", .binding = far_move_handle_move },
    { "moved", .binding = far_move_handle_moved },
    { "marks", .channel = marks_handle_far },
    { "hca-qp", .channel = hca_relay_take_qp, .hca = true },
    { "hca-key", .channel = hca_relay_take_key, .hca = true },
    { "stale", .channel = hca_relay_take_stale, .hca = true },
    { "transport-open", .channel = far_transport_handle_open },
    { "transport-opened", .channel = far_transport_handle_opened },
    { "transport-end", .channel = far_transport_handle_end },
    { "resolve", .host = far_resolve_handle_resolve },
    { "resolved", .host = far_resolve_handle_resolved },
    { "unwanted", .host = far_resolve_handle_unwanted },
    { "mcast", .host = far_mcast_handle_mcast },
    { "unmcast", .host = far_mcast_handle_unmcast },
    { "members", .host = far_mcast_handle_members },
    { "rules", .host = far_rules_handle },
    { "cm", .host = cm_handle_far },
    { "cm-failed", .host = cm_handle_failed },
};

static void
dispatch(const struct peer_message *m, const char *host,
         const struct json *params)
{
    if (m->host) {
        if (!departure_answer(host, m->method, params)) {
            m->host(host, params);
        }
        return;
    }

    struct channel *c = far_channel_lookup(host, params);
    if (!c || (m->hca && (!c->hca || !far_channel_is_open(c)))) {
        return;
    } else if (m->channel) {
        m->channel(c, params);
        return;
    }

    struct wish *w = far_binding_find(c, params);
    if (w) {
        m->binding(w, c, params);
    }
}

static void
message(const char *host, const char *method, const struct json *params)
{
    const char *wrong = far_forms_check(method, params);

    if (wrong) {
        COVERAGE_INC(peer_message_malformed);
        VLOG_WARN_RL(&rl, "host %s: its \"%s\" has no valid \"%s\", and is "
                     "dropped; check that host's agent", host, method, wrong);
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(messages); i++) {
        if (!strcmp(method, messages[i].method)) {
            dispatch(&messages[i], host, params);
            return;
        }
    }
    VLOG_INFO_RL(&rl, "host %s: does not understand \"%s\"", host, method);
}

/* The connections may have been closed for another configuration. */
static void
want_hosts_of_channels(void)
{
    const struct channel *c;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        const char *host = far_channel_get_host(c);

        if (host && host[0]) {
            peers_want(host);
        }
    }
}

void
far_init(void)
{
    static const struct peers_ops ops = {
        .up = hosts_up,
        .down = host_down,
        .moved = far_channel_replace_streams,
        .message = message,
        .has_business = has_business,
    };

    peers_init(&ops);
    dead_hosts_init();
    far_direct_init();
}

/* This host is what '*hc', which must outlive far_destroy(), says from now
 * on. */
void
far_configure(const struct host_config *hc)
{
    config = hc;
    far_channel_set_own_host(hc->name);
    own_address_configure(hc);
    tunnel_configure(hc);
    relay_cause_configure(hc);
    direct_listen_configure(hc);
    peers_configure(hc);
    want_hosts_of_channels();
}

static bool
has_problem(void)
{
    return config && (peer_listener_get_problem() || tunnel_get_problem());
}

/* Replaces each connection that may have an address which this host has given
 * up. */
static void
reconnect(void)
{
    retry_at = 0;
    sources_clear();
    cluster_reconnect();
    peers_disconnect();
    want_hosts_of_channels();
    far_channel_replace_streams(NULL);
}

void
far_run(void)
{
    if (ipsec_run()) {
        sources_follow_ipsec();
        far_timers_wake_all();
        if (uplinks_count()) {
            registry_recheck_soon();
        }
    }
    if (own_address_run()) {
        reconnect();
    }
    if (has_problem() && time_msec() >= retry_at) {
        retry_at = time_msec() + RETRY_MS;
        tunnel_configure(config);
        peers_configure(config);
    }
    sources_run();
    if (peers_run()) {
        registry_recheck();
    }
    dead_hosts_run(peers_probe);
    reported_hosts_run(peers_probe);
    tunnel_run();
    direct_dial_run();
    direct_listen_run();
    data_paths_run();
    far_visit_run();
    far_wish_run();
    uplink_proof_run();
    far_resolve_run();
    far_mcast_run();
}

void
far_wait(void)
{
    own_address_wait();
    sources_wait();
    peers_wait();
    dead_hosts_wait();
    reported_hosts_wait();
    tunnel_wait();
    direct_dial_wait();
    direct_listen_wait();
    ipsec_wait();
    data_paths_wait();
    far_visit_wait();
    wish_rest_wait();
    uplink_proof_wait();
    far_resolve_wait();
    far_mcast_wait();
    if (has_problem()) {
        poll_timer_wait_until(retry_at);
    }
}

/* The agent ends, and with it the sessions that it knows; their endpoints and
 * streams go on, so other hosts are not to hear of it. */
void
far_let_go(void)
{
    peers_destroy();
    far_channel_let_go();
}

/* Lets go of other hosts; what is connected stays so. */
void
far_destroy(void)
{
    peers_destroy();
    dead_hosts_clear();
    own_address_destroy();
    sources_clear();
    tunnel_destroy();
    data_paths_clear();
    far_binding_clear();
    departure_clear();
    far_wish_clear();
    uplink_proof_clear();
    far_mcast_clear();
    relay_close();
}
