/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/far.h"

#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/far-hca.h"
#include "agent/channel/marks.h"
#include "agent/cluster/dead-hosts.h"
#include "agent/cluster/remote-ports.h"
#include "agent/cm/cm.h"
#include "agent/config/host-config.h"
#include "agent/connect/far-back.h"
#include "agent/connect/far-binding.h"
#include "agent/connect/far-move.h"
#include "agent/connect/far-wish.h"
#include "agent/peer/peer-listener.h"
#include "agent/peer/peers.h"
#include "agent/peer/relay.h"
#include "agent/peer/tunnel.h"
#include "agent/port/registry.h"
#include "agent/ud/far-mcast.h"
#include "agent/ud/far-resolve.h"
#include "agent/util/history.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "timeval.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far);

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
    registry_refresh();
    SSET_FOR_EACH (host, hosts) {
        far_binding_host_up(host);
        far_wish_host_up(host);
        far_channel_host_up(host);
        far_resolve_host_up(host);
        far_mcast_host_up(host);
        cm_host_up(host);
    }
}

static void
host_down(const char *host)
{
    history_add("host %s is not reached", host);
    far_wish_host_down(host);
}

static void
message(const char *host, const char *method, const struct json *params)
{
    if (!far_channel_handle(host, method, params)
        && !far_hca_handle(host, method, params)
        && !far_move_handle(host, method, params)
        && !far_wish_handle(host, method, params)
        && !far_resolve_handle(host, method, params)
        && !far_mcast_handle(host, method, params)
        && !marks_handle_far(host, method, params)
        && !cm_far_handle(host, method, params)) {
        VLOG_INFO_RL(&rl, "host %s: does not understand \"%s\"", host,
                     method);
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
        .message = message,
        .has_business = has_business,
    };

    peers_init(&ops);
    dead_hosts_init();
}

/* This host is what '*hc', which must outlive far_destroy(), says from now
 * on. */
void
far_configure(const struct host_config *hc)
{
    config = hc;
    far_channel_set_own_host(hc->name);
    tunnel_configure(hc);
    peers_configure(hc);
    want_hosts_of_channels();
}

static bool
has_problem(void)
{
    return config && (peer_listener_get_problem() || tunnel_get_problem());
}

void
far_run(void)
{
    if (has_problem() && time_msec() >= retry_at) {
        retry_at = time_msec() + RETRY_MS;
        tunnel_configure(config);
        peers_configure(config);
    }
    if (peers_run()) {
        registry_refresh();
    }
    dead_hosts_run();
    tunnel_run();
    far_channel_run();
    far_back_run();
    far_resolve_run();
    far_mcast_run();
    cm_run();
}

void
far_wait(void)
{
    peers_wait();
    dead_hosts_wait();
    tunnel_wait();
    far_channel_wait();
    far_back_wait();
    far_resolve_wait();
    far_mcast_wait();
    cm_wait();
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
    tunnel_destroy();
    far_binding_clear();
    far_wish_clear();
    far_mcast_clear();
    relay_close();
}
