/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/observers.h"

#include "agent/channel/channel.h"
#include "agent/channel/far-timers.h"
#include "agent/channel/native-channel.h"
#include "agent/channel/roce-channel.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/replica.h"
#include "agent/cm/cm.h"
#include "agent/connect/connect.h"
#include "agent/connect/departure.h"
#include "agent/connect/far-move.h"
#include "agent/connect/far-wish.h"
#include "agent/connect/marks.h"
#include "agent/gateway/vm-paths.h"
#include "agent/handlers.h"
#include "agent/gateway/gateway-rows.h"
#include "agent/peer/relay.h"
#include "agent/port/counters-page.h"
#include "agent/port/gid-sharers.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/report/live-connections.h"
#include "agent/report/live-paths.h"
#include "agent/report/ports-in-use.h"
#include "agent/report/qp-failures.h"
#include "agent/report/translations.h"
#include "agent/report/usage.h"
#include "agent/rules/rules.h"
#include "agent/ud/far-mcast.h"
#include "agent/ud/far-resolve.h"
#include "agent/ud/mcast.h"
#include "agent/ud/resolve.h"

static void
session_caught_up(struct session *s)
{
    channel_stream_catch_up(s);
    far_timers_wake_session(s);
    mcast_catch_up(s);
    if (s->roce) {
        roce_channel_recheck();
    }
}

/* A gateway's port goes because its work is done.  That fails none of the QPs
 * that its guest has yet to destroy. */
static void
session_withdrawn(struct session *s)
{
    connect_hear_last_words(s);
    channel_revoke_all(s, "the port was removed",
                       s->port->gateway_for != NULL);
}

/* Peers rely on this order: the execution marks arrive before the REVOKE that
 * fails their QPs, and that arrives before rdma_cm's notice. */
static void
session_gone(struct session *s)
{
    qp_failures_collect(s);
    if (!s->closing) {
        connect_hear_last_words(s);
    }
    marks_session_gone(s);
    roce_channel_session_gone(s);
    connect_session_gone(s);
    cm_session_gone(s);
    resolve_session_gone(s);
    mcast_session_gone(s);
    handlers_session_gone(s);
}

static void
switch_changed(void)
{
    rules_follow_ports();
    relay_follow_limits(registry_get_ports());
    connect_recheck();
    native_recheck();
    cm_recheck();
    roce_channel_recheck();
    resolve_recheck();
    mcast_recheck();
}

static bool
channel_wanted(const struct session *s, const struct far_end *end,
               enum port_path path, bool *awaits_wishp)
{
    return (far_resolve_wants(s, end) || far_mcast_wants(s, end)
            || far_wish_wants(s, end, path, awaits_wishp));
}

static void
channel_opened(const struct channel *c)
{
    far_wish_channel_open(c);
    far_move_channel_open(c);
    if (c->path == PORT_PATH_TCP) {
        far_resolve_channel_open(c);
        far_mcast_channel_open(c);
    }
}

static void
channel_transport_changed(const struct channel *c)
{
    const struct wish *w = NULL;

    LIST_FOR_EACH (w, channel_node, &c->wishes) {
        if (!w->binding.from) {
            counters_page_set_channel(w->session, w->qpn, c);
        }
    }
    far_wish_channel_open(c);
}

static void
channel_deserted(struct channel *c)
{
    far_move_recheck(c);
}

/* The other host gets "close" before the "unbind" of each QP. */
static void
channel_revoked(struct channel *c, const char *guest_reason,
                const char *reason, bool peer_gone)
{
    if (c->far) {
        far_resolve_channel_gone(c);
        if (!departure_close(c, guest_reason)) {
            far_binding_send_close(c, guest_reason, peer_gone);
        }
    }
    connect_channel_gone(c, reason);
    if (c->path == PORT_PATH_ROCE) {
        roce_channel_recheck();
    }
}

static bool
rows_run(void)
{
    bool changed = translations_run();

    changed = ports_in_use_run() || changed;
    return live_paths_run() || changed;
}

static void
rows_wait(void)
{
    translations_wait();
    live_paths_wait();
    ports_in_use_wait();
}

static void
rows_sync(struct ovsdb_idl *idl, struct ovsdb_idl_txn *txn, const char *host)
{
    translations_sync(idl, txn, host);
    live_paths_sync(idl, txn, host);
    live_connections_sync(idl, txn, host);
    gateway_rows_sync(idl, txn, host);
    ports_in_use_sync(idl, host);
}

static void
rows_read(const struct replica *db, const struct scope *scope)
{
    gateway_rows_read(db->idl);
    vm_paths_read(db, scope);
}

/* Must be called before the first port is created. */
void
observers_init(void)
{
    static const struct port_observer ports = {
        .message = handlers_handle,
        .caught_up = session_caught_up,
        .carried = usage_count,
        .withdrawn = session_withdrawn,
        .session_gone = session_gone,
        .switch_changed = switch_changed,
        .port_changed = channel_port_changed,
    };
    static const struct channel_observer channels = {
        .wants = channel_wanted,
        .opened = channel_opened,
        .transport_changed = channel_transport_changed,
        .deserted = channel_deserted,
        .revoked = channel_revoked,
    };
    static struct cluster_source cluster = {
        .find_port = registry_lookup,
        .select_ports = registry_select,
        .add_switches = port_add_switches,
        .add_gid_sharers = gid_sharers_add,
        .run = rows_run,
        .wait = rows_wait,
        .sync = rows_sync,
        .read = rows_read,
    };

    cluster.key = registry_get_key();
    cluster.ports = registry_get_ports();
    port_observer = &ports;
    channel_observer = &channels;
    cluster_source = &cluster;
}
