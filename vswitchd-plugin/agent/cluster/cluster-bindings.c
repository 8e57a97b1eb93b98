/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/cluster-bindings.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/realise.h"
#include "agent/port/registry.h"
#include "openvswitch/shash.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "packets.h"
#include "smap.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"
#include "uuid.h"

/* What this host's rows are to be. */
struct rows {
    struct ovsdb_idl *idl;
    struct ovsdb_idl_txn *txn;
    const char *host;
};

/* Returns a value, malloc()ed, for the 'claim' of a host that is not the
 * first. */
static char *
later_claim(void)
{
    struct uuid uuid;

    uuid_generate(&uuid);
    return xasprintf(UUID_FMT, UUID_ARGS(&uuid));
}

/* Bindings. */

static void
fill_options(const struct port *port, struct smap *options)
{
    const struct policy *policy = &port->policy;

    if (policy->pin) {
        smap_add(options, "pin", port_path_name(policy->pin));
        smap_add(options, "pinned-by", policy->pinned_by);
    }
    if (policy->restricted) {
        char *peers = sset_join(&policy->allowed_peers, ",", "");

        smap_add(options, "allowed-peers", peers);
        free(peers);
    }
    if (policy->is_protected) {
        smap_add(options, "protected", "true");
    }
    if (port->options.hca_trusted) {
        smap_add(options, "hca", "trusted");
    }
    smap_add(options, "trust", port->options.trust_host ? "host" : "none");
    if (port->defined) {
        const char *note = realise_get_note(port->name);

        smap_add(options, "defined", "true");
        if (note) {
            smap_add(options, "note", note);
        }
    }
    if (!port_wants_gids(port)) {
        smap_add(options, "idle", "true");
    }
}

/* Makes the columns of 'row' that may change what 'port' is.  The generation
 * is for people, who see by it that the port was another one. */
static void
set_binding(const struct pvrec_port_binding *row, const struct port *port,
            bool is_new)
{
    char mac[ETH_ADDR_STRLEN + 1];
    struct smap options = SMAP_INITIALIZER(&options);

    snprintf(mac, sizeof mac, ETH_ADDR_FMT, ETH_ADDR_ARGS(port->id.mac));
    fill_options(port, &options);
    if (!is_new && (row->vlan != port->vlan || strcmp(row->mac, mac))) {
        pvrec_port_binding_set_generation(row, row->generation + 1);
    }
    pvrec_port_binding_set_vlan(row, port->vlan);
    pvrec_port_binding_set_mac(row, mac);
    pvrec_port_binding_set_up(row, port->path.up);
    pvrec_port_binding_set_reason(row, port->path.reason ? port->path.reason
                                                         : "");
    pvrec_port_binding_set_hw_version(row, port->options.hw_version);
    pvrec_port_binding_set_ids(row, port_ids_name(&port->options));
    pvrec_port_binding_set_options(row, &options);
    smap_destroy(&options);
}

/* Adds to 'taken' the names of those of our ports that another host was the
 * first to bind. */
static void
find_taken_ports(const struct rows *rows, struct sset *taken)
{
    const struct pvrec_port_binding *row;

    if (!ovsdb_idl_server_has_column(rows->idl,
                                     &pvrec_port_binding_col_claim)) {
        return;                 /* An older database: who says the earliest
                                 * time. */
    }
    PVREC_PORT_BINDING_FOR_EACH (row, rows->idl) {
        if (!row->claim[0] && strcmp(row->host, rows->host)) {
            const struct port *port = registry_lookup(row->port);

            if (port && !strcmp(port->bridge, row->switch_)) {
                sset_add(taken, row->port);
            }
        }
    }
}

static void
sync_bindings(const struct rows *rows)
{
    struct sset done = SSET_INITIALIZER(&done);
    struct sset taken = SSET_INITIALIZER(&taken);
    const struct pvrec_port_binding *row;
    const struct port *port;

    find_taken_ports(rows, &taken);

    PVREC_PORT_BINDING_FOR_EACH_SAFE (row, rows->idl) {
        if (strcmp(row->host, rows->host)) {
            continue;
        }
        port = registry_lookup(row->port);
        if (port && !strcmp(port->bridge, row->switch_)
            && sset_add(&done, row->port)) {
            set_binding(row, port, false);
            if (row->claim[0] && !sset_contains(&taken, row->port)) {
                pvrec_port_binding_set_claim(row, "");
            }
        } else {
            pvrec_port_binding_delete(row);
        }
    }
    REGISTRY_FOR_EACH_PORT (port) {
        if (!sset_contains(&done, port->name)) {
            row = pvrec_port_binding_insert(rows->txn);
            pvrec_port_binding_set_switch_(row, port->bridge);
            pvrec_port_binding_set_port(row, port->name);
            pvrec_port_binding_set_host(row, rows->host);
            pvrec_port_binding_set_generation(row, 1);
            pvrec_port_binding_set_claimed_at(row, time_wall_msec());
            if (sset_contains(&taken, port->name)) {
                char *claim = later_claim();
                pvrec_port_binding_set_claim(row, claim);
                free(claim);
            }
            set_binding(row, port, true);
        }
    }
    sset_destroy(&taken);
    sset_destroy(&done);
}

/* GIDs. */

static char *
gid_key(const char *bridge, int64_t vlan, const char *gid)
{
    return xasprintf("%s\t%"PRId64"\t%s", bridge, vlan, gid);
}

/* Adds the keys of the GIDs of all ports that have them to 'wanted'.  Of two
 * of this host's ports with one GID the registry has one down, or neither
 * claims it. */
static void
wanted_gids(struct shash *wanted)
{
    const struct port *port;

    for (int idle = 0; idle < 2; idle++) {
        REGISTRY_FOR_EACH_PORT (port) {
            if (port->conflict || port_wants_gids(port) == idle) {
                continue;
            }
            for (size_t i = 0; i < port->id.n_gids; i++) {
                char gid[INET6_ADDRSTRLEN];

                inet_ntop(AF_INET6, port->id.gids[i], gid, sizeof gid);
                char *key = gid_key(port->bridge, port->vlan, gid);
                shash_add_once(wanted, key, port);
                free(key);
            }
        }
    }
}

/* Adds to 'taken' the keys of those of 'wanted' that another host was the
 * first to claim, or may be while the port here does not. */
static void
find_taken_gids(const struct rows *rows, const struct shash *wanted,
                struct sset *taken)
{
    struct sset gids = SSET_INITIALIZER(&gids);
    const struct pvrec_port_gid *row;
    const struct shash_node *node;

    if (!ovsdb_idl_server_has_column(rows->idl, &pvrec_port_gid_col_claim)) {
        return;
    }
    SHASH_FOR_EACH (node, wanted) {
        sset_add(&gids, strrchr(node->name, '\t') + 1);
        if (!port_wants_gids(node->data)) {
            sset_add(taken, node->name);
        }
    }
    PVREC_PORT_GID_FOR_EACH (row, rows->idl) {
        if (!row->claim[0] && strcmp(row->host, rows->host)
            && sset_contains(&gids, row->gid)) {
            sset_add_and_free(taken, gid_key(row->switch_, row->vlan,
                                             row->gid));
        }
    }
    sset_destroy(&gids);
}

static void
set_gid_claim(const struct pvrec_port_gid *row, bool taken)
{
    char *claim = taken ? later_claim() : xstrdup("");

    pvrec_port_gid_set_claim(row, claim);
    free(claim);
}

static void
insert_gid(const struct rows *rows, const struct port *port, const char *gid,
           bool taken)
{
    const struct pvrec_port_gid *row = pvrec_port_gid_insert(rows->txn);

    pvrec_port_gid_set_switch_(row, port->bridge);
    pvrec_port_gid_set_vlan(row, port->vlan);
    pvrec_port_gid_set_gid(row, gid);
    pvrec_port_gid_set_port(row, port->name);
    pvrec_port_gid_set_host(row, rows->host);
    pvrec_port_gid_set_type(row, port->id.gid_type == PORT_GID_ROCE_V1
                                 ? "rocev1" : "rocev2");
    pvrec_port_gid_set_claimed_at(row, time_wall_msec());
    if (taken) {
        set_gid_claim(row, true);
    }
}

static void
sync_gids(const struct rows *rows)
{
    struct shash wanted = SHASH_INITIALIZER(&wanted);
    struct sset taken = SSET_INITIALIZER(&taken);
    const struct pvrec_port_gid *row;
    struct shash_node *node;

    wanted_gids(&wanted);
    find_taken_gids(rows, &wanted, &taken);
    PVREC_PORT_GID_FOR_EACH_SAFE (row, rows->idl) {
        if (strcmp(row->host, rows->host)) {
            continue;
        }
        char *key = gid_key(row->switch_, row->vlan, row->gid);
        const struct port *port = shash_find_data(&wanted, key);
        const char *type = port && port->id.gid_type == PORT_GID_ROCE_V1
                           ? "rocev1" : "rocev2";
        if (port && !strcmp(port->name, row->port)
            && !strcmp(type, row->type)) {
            shash_find_and_delete(&wanted, key);
            bool later = sset_contains(&taken, key);
            if (later == !row->claim[0]) {
                set_gid_claim(row, later);
            }
        } else {
            pvrec_port_gid_delete(row);
        }
        free(key);
    }
    SHASH_FOR_EACH (node, &wanted) {
        insert_gid(rows, node->data, strrchr(node->name, '\t') + 1,
                   sset_contains(&taken, node->name));
    }
    sset_destroy(&taken);
    shash_destroy(&wanted);
}

/* Makes the rows of 'host''s claims in 'idl' what they should be, by 'txn'. */
void
cluster_bindings_sync(struct ovsdb_idl *idl, struct ovsdb_idl_txn *txn,
                      const char *host)
{
    const struct rows rows = { idl, txn, host };

    sync_bindings(&rows);
    sync_gids(&rows);
}
