/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/live-connections.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/far-hca.h"
#include "agent/channel/far-transport.h"
#include "agent/channel/uplink-proof.h"
#include "agent/connect/wish.h"
#include "agent/gateway/gateways.h"
#include "agent/port/active-ports.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/ud/mcast.h"
#include "agent/ud/resolve.h"
#include "agent/uplink/uplinks.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

#define MAX_ROWS 4096

/* The columns of a row.  A null pointer stands for an empty one. */
struct connection {
    const char *bridge, *port, *kind, *peer, *uplink;
    const uint8_t *gid, *peer_gid;
    uint16_t wire_vlan;
    bool trusted, lacks_adapter;
};

/* A walk through the connections. */
struct report {
    void (*take)(struct report *, const struct connection *);
    live_connections_visitor *visit;    /* For take_peer(). */

    /* For take_row(). */
    struct ovsdb_idl_txn *txn;
    const char *host;
    struct pvrec_live_connection *rows[MAX_ROWS];
    size_t n_rows;
    struct sset keys;           /* All columns of each row, as one string. */
    bool is_partial;
};

static const char *
or_empty(const char *s)
{
    return s ? s : "";
}

static const char *
format_gid(const uint8_t *gid, char text[INET6_ADDRSTRLEN])
{
    return gid ? inet_ntop(AF_INET6, gid, text, INET6_ADDRSTRLEN) : "";
}

static void
add(struct report *r, const struct connection *c)
{
    r->take(r, c);
}

static void
take_row(struct report *r, const struct connection *c)
{
    char buffers[2][INET6_ADDRSTRLEN];
    const char *gid = format_gid(c->gid, buffers[0]);
    const char *peer_gid = format_gid(c->peer_gid, buffers[1]);

    if (r->n_rows == MAX_ROWS) {
        r->is_partial = true;
        return;
    }
    if (!sset_add_and_free(&r->keys, xasprintf(
            "%s\t%s\t%s\t%s\t%s\t%u %d %d\t%s", c->port, c->kind, gid,
            peer_gid, or_empty(c->uplink), c->wire_vlan, c->trusted,
            c->lacks_adapter, or_empty(c->peer)))) {
        return;
    }

    struct pvrec_live_connection *row = pvrec_live_connection_insert(r->txn);
    pvrec_live_connection_set_host(row, r->host);
    pvrec_live_connection_set_switch_(row, c->bridge);
    pvrec_live_connection_set_port(row, c->port);
    pvrec_live_connection_set_kind(row, c->kind);
    pvrec_live_connection_set_gid(row, gid);
    pvrec_live_connection_set_peer(row, or_empty(c->peer));
    pvrec_live_connection_set_peer_gid(row, peer_gid);
    pvrec_live_connection_set_uplink(row, or_empty(c->uplink));
    pvrec_live_connection_set_wire_vlan(row, c->wire_vlan);
    pvrec_live_connection_set_trusted(row, c->trusted);
    pvrec_live_connection_set_lacks_adapter(row, c->lacks_adapter);
    r->rows[r->n_rows++] = row;
}

/* Returns the uplink of the native channel 'c', or NULL on path roce. */
static const char *
find_uplink(const struct channel *c)
{
    for (size_t i = 0; i < uplinks_count(); i++) {
        if (far_hca_uses_uplink(c, uplinks_get(i))) {
            return uplinks_get(i)->name;
        }
    }
    return NULL;
}

/* Is an adapter known to be able to carry 'c', which leads to another host? */
static bool
has_adapter(const struct session *s, const struct channel *c)
{
    const char *host = far_channel_get_host(c);

    return channel_get_path(c) == PORT_PATH_HCA
           || (s->hca && !far_transport_get_problem(c)
               && !uplink_proof_check_ipsec(s->port->bridge, host, false)
               && uplink_proof_get_state(s->port->bridge, host)
                  == UPLINK_PROOF_PASSED);
}

/* Returns the columns that all connections of 's' by 'c' share. */
static struct connection
describe(const struct session *s, const struct channel *c, const char *kind)
{
    const struct session *near = c->ends[!channel_side(c, s)].session;
    const char *far_host = far_channel_get_host(c);

    return (struct connection) {
        .bridge = s->port->bridge, .port = s->port->name, .kind = kind,
        .peer = far_host ? far_channel_get_port(c)
                : near && !c->native ? near->port->name : NULL,
        .uplink = c->native ? find_uplink(c) : NULL,
        .lacks_adapter = far_host && !has_adapter(s, c),
    };
}

static void
add_qp(struct report *r, const struct wish *w)
{
    const struct session *s = w->session;
    const struct channel *c = wish_get_channel(w);
    struct connection qp = {
        .bridge = s->port->bridge, .port = s->port->name,
        .kind = LIVE_KIND_QP, .peer = w->far_port,
    };

    if (c) {
        qp = describe(s, c, LIVE_KIND_QP);
    } else if (!wish_is(w, BINDING_MIGRATING) || !w->far_port) {
        return;
    }
    qp.gid = w->gid;
    qp.peer_gid = w->peer_gid;
    add(r, &qp);

    /* far_channel_decide() judges a channel by the address of its first QP. */
    if (c && c->far) {
        qp.peer_gid = c->ends[!channel_side(c, s)].gid;
        add(r, &qp);
    }
}

static void
add_destination(struct report *r, const struct resolve *resolve)
{
    const struct channel *c = channel_lookup(resolve->channel);
    const struct identity *id = &resolve->session->port->id;

    if (c && resolve->gid_index < id->n_gids) {
        struct connection ud = describe(resolve->session, c,
                                        LIVE_KIND_DATAGRAMS);

        ud.gid = id->gids[resolve->gid_index];
        ud.peer_gid = resolve->peer_gid;
        add(r, &ud);
    }
}

/* Only the sender's host knows of datagrams.  The row of a QP names the other
 * host as well as that of its channel would. */
static void
add_channel(struct report *r, const struct channel_end *end)
{
    if (end->channel->far && ovs_list_is_empty(&end->channel->wishes)) {
        const struct connection sender = describe(end->session, end->channel,
                                                  LIVE_KIND_CHANNEL);

        add(r, &sender);
    }
}

static void
add_members(struct report *r, const struct session *s, const uint8_t group[16])
{
    const uint32_t *ids = mcast_get_channels(s, group);

    for (size_t n = mcast_count(s, group); n--;) {
        const struct channel *c = channel_lookup(ids[n]);

        if (c) {
            const struct connection member = describe(s, c,
                                                      LIVE_KIND_MULTICAST);

            add(r, &member);
        }
    }
}

static void
add_session(struct report *r, const struct session *s)
{
    const struct channel_end *end = NULL;
    const struct resolve *resolve = NULL;
    const struct wish *w = NULL;

    if (s->vm && s->vm->presence == PORT_VM_RUNS) {
        add(r, &(struct connection) {
            .bridge = s->port->bridge, .port = s->port->name,
            .kind = LIVE_KIND_VM, .trusted = session_is_trusted_vm(s),
        });
    }
    HMAP_FOR_EACH (w, node, &s->wishes) {
        add_qp(r, w);
    }
    HMAP_FOR_EACH (resolve, node, &s->resolves) {
        add_destination(r, resolve);
    }
    LIST_FOR_EACH (resolve, age_node, &s->group_ages) {
        add_members(r, s, resolve->peer_gid);
    }
    LIST_FOR_EACH (end, node, &s->ends) {
        add_channel(r, end);
    }
}

/* Returns the VLAN on which the uplink of 'g' has the address 'source'. */
static uint16_t
find_wire_vlan(const struct gateway *g, const uint8_t source[16])
{
    size_t n = 0;
    const struct path_uplink *uplinks = uplinks_get_paths(&n);

    for (const struct path_uplink *u = uplinks; n--; u++) {
        for (size_t i = 0; !strcmp(u->name, g->uplink) && i < u->n_gids; i++) {
            if (!memcmp(u->gids[i].raw, source, sizeof u->gids[i].raw)
                && u->gids[i].vlan != HCA_VLAN_UNKNOWN) {
                return u->gids[i].vlan;
            }
        }
    }
    return g->vlan;
}

static void
add_gateway(struct report *r, const struct gateway *g)
{
    const struct gateway_status *status = g->process.status;

    for (uint32_t i = 0; i < status->n_links; i++) {
        const struct gateway_route *route = &status->links[i].route;

        add(r, &(struct connection) {
            .bridge = g->bridge, .port = g->vm, .kind = LIVE_KIND_NVME,
            .gid = route->source, .peer_gid = route->array,
            .uplink = g->uplink,
            .wire_vlan = find_wire_vlan(g, route->source),
        });
    }
}

static void
add_all(struct report *r)
{
    const struct gateway *g = NULL;
    const struct port *port = NULL;

    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        add_gateway(r, g);
    }
    ACTIVE_PORT_FOR_EACH (port) {
        const struct session *s = NULL;

        LIST_FOR_EACH (s, node, &port->sessions) {
            add_session(r, s);
        }
    }
}

static void
take_peer(struct report *r, const struct connection *c)
{
    if (c->peer || c->peer_gid) {
        r->visit(c->port, c->peer, c->peer_gid);
    }
}

/* Calls 'visit' for each connection, at least once. */
void
live_connections_visit(live_connections_visitor *visit)
{
    struct report *r = xzalloc(sizeof *r);

    r->take = take_peer;
    r->visit = visit;
    add_all(r);
    free(r);
}

static void
answer(const struct pvrec_host_private *row, struct ovsdb_idl_txn *txn)
{
    struct report *r = xmalloc(sizeof *r);

    *r = (struct report) { .take = take_row, .txn = txn, .host = row->host,
                           .is_partial = registry_is_resuming() };
    sset_init(&r->keys);
    add_all(r);
    pvrec_host_private_set_connections(row, r->rows, r->n_rows);
    pvrec_host_private_set_connections_state(
        row, r->is_partial ? LIVE_CONNECTIONS_PARTIAL
                           : LIVE_CONNECTIONS_COMPLETE);
    sset_destroy(&r->keys);
    free(r);
}

static void
sync_row(const struct pvrec_host_private *row, struct ovsdb_idl_txn *txn)
{
    static long long int keep_until;

    if (nullable_string_is_equal(row->connections_state,
                                 LIVE_CONNECTIONS_ASKED)) {
        answer(row, txn);
        keep_until = time_msec() + LIVE_CONNECTIONS_KEEP_MS;
    } else if (!row->connections_state
               || (time_msec() >= keep_until
                   && pvrec_host_private_get_connections(
                          row, OVSDB_TYPE_UUID)->n)) {
        pvrec_host_private_verify_connections_state(row);
        pvrec_host_private_set_connections(row, NULL, 0);
        pvrec_host_private_set_connections_state(row,
                                                 LIVE_CONNECTIONS_PARTIAL);
    }
}

/* Answers a question to 'host' in 'txn', or drops an old answer. */
void
live_connections_sync(struct ovsdb_idl *idl, struct ovsdb_idl_txn *txn,
                      const char *host)
{
    const struct pvrec_host_private *row = NULL;

    if (!ovsdb_idl_server_has_column(idl,
                                     &pvrec_host_private_col_connections)) {
        return;
    }
    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        if (!strcmp(row->host, host)) {
            sync_row(row, txn);
        }
    }
}
