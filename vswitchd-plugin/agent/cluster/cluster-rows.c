/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/cluster-rows.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/definitions.h"
#include "agent/cluster/host-nqns.h"
#include "agent/cluster/kept-policy.h"
#include "agent/cluster/realise.h"
#include "agent/cluster/remote-ports.h"
#include "agent/cluster/replica.h"
#include "agent/cluster/unused-rows.h"
#include "agent/cluster/witness.h"
#include "agent/config/host-config.h"
#include "agent/config/installed-qemu.h"
#include "agent/port/port.h"
#include "agent/uplink/roce-uplinks.h"
#include "agent/uplink/uplinks.h"
#include "common/definition.h"
#include "common/gateway-keys.h"
#include "common/host-features.h"
#include "common/port-terms.h"
#include "common/value.h"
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
    const struct replica *db;
    const struct scope *scope;
    struct selection ports;     /* This host's "struct port"s in 'scope'. */
};

/* Tables, but for those that only pvrdma-ctl reads. */
void
cluster_rows_add_columns(struct ovsdb_idl *idl)
{
    static const struct ovsdb_idl_table_class *const tables[] = {
        &pvrec_table_switch, &pvrec_table_port, &pvrec_table_port_binding,
        &pvrec_table_port_gid, &pvrec_table_host, &pvrec_table_host_private,
        &pvrec_table_native_endpoint, &pvrec_table_uplink,
        &pvrec_table_translation, &pvrec_table_live_path,
        &pvrec_table_port_group, &pvrec_table_uplink_definition,
        &pvrec_table_gateway_path,
    };

    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        ovsdb_idl_add_table(idl, tables[i]);
        for (size_t j = 0; j < tables[i]->n_columns; j++) {
            ovsdb_idl_add_column(idl, &tables[i]->columns[j]);
        }
    }
    ovsdb_idl_add_column(idl, &pvrec_global_col_cfg);
    ovsdb_idl_set_write_changed_only_all(idl, true);

    /* These change as programs come and go, and no decision depends on them.
     */
    ovsdb_idl_omit_alert(idl, &pvrec_host_private_col_ports_in_use);
    ovsdb_idl_omit_alert(idl, &pvrec_host_private_col_resuming);
    ovsdb_idl_omit_alert(idl, &pvrec_host_private_col_kept);
}

/* The names of the switches that this host has ports or uplinks on. */
void
cluster_rows_add_own_switches(struct sset *names)
{
    cluster_source->add_switches(names);
    for (size_t i = 0; i < uplinks_count(); i++) {
        sset_add(names, uplinks_get(i)->bridge);
    }
}

/* Switches and ports: made by whoever needs them first, then the cluster's. */

static void
ensure_switch(const struct rows *rows, const char *name)
{
    if (!replica_find_switch(rows->db, name)) {
        const struct pvrec_switch *row = pvrec_switch_insert(rows->txn);

        pvrec_switch_set_name(row, name);
        pvrec_switch_set_created_by(row, rows->host);
    }
}

static void
ensure_port(const struct rows *rows, const struct port *port)
{
    const struct pvrec_port *row;

    SELECTION_FOR_EACH (row, replica_find(rows->db, REPLICA_PORTS,
                                          port->name)) {
        if (!strcmp(row->switch_, port->bridge)) {
            return;
        }
    }
    row = pvrec_port_insert(rows->txn);
    pvrec_port_set_name(row, port->name);
    pvrec_port_set_switch_(row, port->bridge);
    pvrec_port_set_namespace_(row, port->namespace_id);
    pvrec_port_set_created_by(row, rows->host);
}

static void
sync_ports(const struct rows *rows)
{
    for (size_t i = 0; i < rows->ports.n; i++) {
        const struct port *port = rows->ports.items[i];

        ensure_switch(rows, port->bridge);
        ensure_port(rows, port);
    }
    for (size_t i = 0; i < uplinks_count(); i++) {
        ensure_switch(rows, uplinks_get(i)->bridge);
    }
}

/* Uplinks. */

static void
set_uplink(const struct pvrec_uplink *row, const struct uplink *u)
{
    struct smap options = SMAP_INITIALIZER(&options);
    char gid[INET6_ADDRSTRLEN] = "";

    if (u->state.has_gid) {
        inet_ntop(AF_INET6, u->state.gid, gid, sizeof gid);
    }
    if (u->reason) {
        smap_add(&options, "reason", u->reason);
    }
    smap_add_format(&options, "digest", "%"PRIu32, uplink_get_digest(u));
    pvrec_uplink_set_name(row, u->name);
    pvrec_uplink_set_gid(row, gid);
    pvrec_uplink_set_link_layer(row, u->state.link_layer
                                     == HCA_LINK_INFINIBAND
                                     ? "infiniband" : "ethernet");
    pvrec_uplink_set_mtu(row, u->state.mtu);
    pvrec_uplink_set_state(row, u->up ? "up" : "down");
    pvrec_uplink_set_priority(row, u->options.priority);
    pvrec_uplink_set_options(row, &options);
    smap_destroy(&options);
}

static char *
uplink_key(const char *bridge, const char *device, int64_t port)
{
    return xasprintf("%s\t%s\t%"PRId64, bridge, device, port);
}

static void
sync_uplinks(const struct rows *rows)
{
    struct shash wanted = SHASH_INITIALIZER(&wanted);
    const struct pvrec_uplink *row;
    struct shash_node *node;

    for (size_t i = 0; i < uplinks_count(); i++) {
        const struct uplink *u = uplinks_get(i);

        if (u->configured && !u->conflict) {
            char *key = uplink_key(u->bridge, u->options.device,
                                   u->options.port);
            shash_add_once(&wanted, key, u);
            free(key);
        }
    }
    PVREC_UPLINK_FOR_EACH_SAFE (row, rows->idl) {
        if (strcmp(row->host, rows->host)) {
            continue;
        }
        char *key = uplink_key(row->switch_, row->device, row->port);
        const struct uplink *u = shash_find_and_delete(&wanted, key);

        free(key);
        if (u) {
            set_uplink(row, u);
        } else {
            pvrec_uplink_delete(row);
        }
    }
    SHASH_FOR_EACH (node, &wanted) {
        const struct uplink *u = node->data;

        row = pvrec_uplink_insert(rows->txn);
        pvrec_uplink_set_host(row, rows->host);
        pvrec_uplink_set_switch_(row, u->bridge);
        pvrec_uplink_set_device(row, u->options.device);
        pvrec_uplink_set_port(row, u->options.port);
        set_uplink(row, u);
    }
    shash_destroy(&wanted);
}

/* The host. */

const struct pvrec_host *
cluster_rows_find_host(struct ovsdb_idl *idl, const char *name)
{
    const struct pvrec_host *row;

    PVREC_HOST_FOR_EACH (row, idl) {
        if (!strcmp(row->name, name)) {
            return row;
        }
    }
    return NULL;
}

static void
sync_host(const struct rows *rows, const struct host_config *hc,
          const char *instance)
{
    static const char *const of_all[] = { HOST_FEATURES_OF_ALL };
    struct smap features = SMAP_INITIALIZER(&features);
    const struct pvrec_host *row = cluster_rows_find_host(rows->idl,
                                                          rows->host);

    if (!row) {
        row = pvrec_host_insert(rows->txn);
        pvrec_host_set_name(row, rows->host);
    }
    smap_add_format(&features, "control-port", "%d", hc->encap_port + 1);
    smap_add(&features, "paths", "memcpy hca tcp");
    for (size_t i = 0; i < ARRAY_SIZE(of_all); i++) {
        smap_add(&features, of_all[i], "true");
    }
    host_nqns_add_features(cluster_source, rows->scope, &row->features,
                           &features);
    witness_add_features(&features);
    realise_add_features(&features);
    roce_uplinks_add_features(&features);
    pvrec_host_set_hostname(row, hc->hostname);
    pvrec_host_set_encap_ip(row, hc->has_encap ? hc->encap_ip_string : "");
    pvrec_host_set_encap_port(row, hc->encap_port);
    pvrec_host_set_instance(row, instance);
    pvrec_host_set_version(row, PVRDMA_AGENT_VERSION);
    pvrec_host_set_features(row, &features);
    if (installed_qemu_get() != HOST_QEMU_UNTRIED
        && ovsdb_idl_server_has_column(rows->idl,
                                       &pvrec_host_col_qemu_blocks)) {
        pvrec_host_set_qemu_blocks(row, installed_qemu_blocks());
    }
    witness_set_overdue(rows->idl, row);
    smap_destroy(&features);
}

/* Rows that this host wrote under another name would keep its ports from it.
 * With RBAC it may not delete them: they belong to the old name's key. */
static void
delete_former_names(const struct rows *rows, const char *instance)
{
    const struct pvrec_host *row;

    PVREC_HOST_FOR_EACH_SAFE (row, rows->idl) {
        if (!strcmp(row->instance, instance)
            && strcmp(row->name, rows->host)) {
            char *name = xstrdup(row->name);

            cluster_rows_delete(rows->idl, name);
            free(name);
        }
    }
}

/* This host's claims to ports and GIDs.
 *
 * Several hosts may bind one port.  Who was the first has an empty 'claim',
 * and an index has the server refuse a second one; the others' is random, so
 * that nobody can take it away beforehand.  When the first is gone, the host
 * that now holds the port becomes the first.  No other host tries, because it
 * would take the port from the holder.  See agent/cluster/claims.h. */

/* May the claims of 'port' take the place of first ones that are gone? */
static bool
may_become_first(const struct port *port)
{
    return !port_stands_by(port)
           && !remote_ports_get_loss(port->bridge, port->name);
}

/* Returns a value, malloc()ed, for the 'claim' of a host that is not the
 * first. */
static char *
later_claim(void)
{
    struct uuid uuid;

    uuid_generate(&uuid);
    return xasprintf(UUID_FMT, UUID_ARGS(&uuid));
}

/* Claims that are not the first rank by 'claimed_at'.  A new one gets a time
 * after those of its rivals, whatever the hosts' clocks show.  Notes in
 * 'latest' that another host claims 'key' since 'claimed_at'. */
static void
note_rival(struct shash *latest, const char *key, int64_t claimed_at)
{
    int64_t *known = shash_find_data(latest, key);

    if (known) {
        *known = MAX(*known, claimed_at);
    } else {
        shash_add(latest, key, xmemdup(&claimed_at, sizeof claimed_at));
    }
}

/* Returns the 'claimed_at' of a new claim to 'key'. */
static int64_t
get_claim_time(const struct shash *latest, const char *key)
{
    const int64_t *rival = shash_find_data(latest, key);
    int64_t now = time_wall_msec();

    return rival && *rival >= now ? MIN(*rival, INT64_MAX - 1) + 1 : now;
}

static void
fill_options(const struct port *port, struct smap *options)
{
    const struct policy *policy = &port->policy;
    const struct smap_node *node;

    if (policy->pin) {
        smap_add(options, "pin", port_path_name(policy->pin));
        smap_add(options, "pinned-by", policy->pinned_by);
    }
    if (policy->restricted) {
        char *peers = sset_join(&policy->allowed_peers, ",", "");

        smap_add(options, "allowed-peers", peers);
        free(peers);
    }
    if (port_is_of_pod(port)) {
        smap_add_format(options, "pod", "%s/%s", policy->pod.namespace,
                        policy->pod.name);
    }
    if (policy->network_policy) {
        smap_add(options, "network-policy", policy->network_policy);
    }
    if (port->options.companion) {
        char tunnel[INET6_ADDRSTRLEN] = "true";

        if (ipv6_addr_is_set(&port->tunnel)) {
            value_format_ip(&port->tunnel, tunnel);
        }
        smap_add(options, "companion", tunnel);
    }
    if (port->gateway_for) {
        smap_add(options, GATEWAY_KEY_FOR, port->gateway_for);
    }
    if (port->path.for_vm && port->options.hca_off) {
        smap_add(options, GATEWAY_KEY_OFF, "true");
    }
    SMAP_FOR_EACH (node, &port->gateway_keys) {
        smap_add(options, node->key, node->value);
    }
    if (policy->is_protected) {
        smap_add(options, "protected", "true");
    }
    if (port_may_use_hca(port)) {
        smap_add(options, "hca", "trusted");
    } else if (port_is_trusted_with_hca(port)) {
        smap_add(options, "hca", "transport");
    }
    if (port->limit.rate) {
        smap_add_format(options, "max-rate", "%"PRIu64, port->limit.rate);
    }
    if (port->roce.mtu) {
        smap_add_format(options, ROCE_TYPE, "%u", port->roce.mtu);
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

static void
put_terms(const struct port *port, struct smap *options)
{
    if (port->defined && port->policy.restricted && !port->policy.is_copy) {
        smap_add(options, PORT_TERMS_OWN_PEERS, "true");
    }
    if (!port->mobility.turn.number) {
        return;
    }
    if (port->is_disabled) {
        smap_add(options, PORT_TERMS_DISABLED, "true");
    }
    if (!port->options.companion || port->policy.ignores_rules) {
        smap_add(options, PORT_TERMS_UNRULED, "true");
    }
    if (port_is_faulty(port)) {
        smap_add(options, PORT_TERMS_FAULTY, "true");
    }
    if (!port->defined) {
        port_terms_put_device(&port->options, options);
    }
}

/* A saved VM outlives the host's run directory.  Until 'port' knows better, it
 * has one if the options 'old' of its binding name its id. */
static void
put_saved(const struct port *port, const struct smap *old,
          struct smap *options)
{
    char *id = xasprintf(DEFINITION_ID_FMT, port->port_id);

    if (port->mobility.turn.image
        || (!port->mobility.has_gone_on
            && nullable_string_is_equal(smap_get(old, "saved"), id))) {
        smap_add(options, "saved", id);
    }
    free(id);
}

/* Adds this host's turn to 'options'.  Returns why 'port' is down once those
 * are committed, or NULL. */
static const char *
put_turn(const struct rows *rows, const struct pvrec_port_binding *row,
         const struct port *port, struct smap *options)
{
    struct turn turn = port->mobility.turn;

    if (!turn.image && !port->mobility.has_gone_on) {
        turn.image = port->staleness.last.image;        /* After a reboot. */
    }
    ownership_write(rows->idl, row, &turn, options);
    return port_stands_by(port) && !turn_is_over(&turn) ? NULL
                                                        : port->path.reason;
}

static void
set_arrays(const struct pvrec_port_binding *row, const struct sset *addresses,
           void (*set)(const struct pvrec_port_binding *, const char **,
                       size_t))
{
    const char **arrays = sset_array(addresses);

    set(row, arrays, sset_count(addresses));
    free((void *) arrays);
}

static void
set_lost(const struct rows *rows, const struct pvrec_port_binding *row,
         const struct smap *lost)
{
    struct sset addresses = SSET_INITIALIZER(&addresses);
    const struct smap_node *node = NULL;

    SMAP_FOR_EACH (node, lost) {
        sset_add(&addresses, node->key);
    }
    set_arrays(row, &addresses, pvrec_port_binding_set_lost_arrays);
    sset_destroy(&addresses);
    if (ovsdb_idl_server_has_column(rows->idl,
                                    &pvrec_port_binding_col_lost_causes)) {
        pvrec_port_binding_set_lost_causes(row, lost);
    }
}

/* The last agent's lost arrays stay until this one has read them, and its
 * crash until the next. */
static void
set_health(const struct rows *rows, const struct pvrec_port_binding *row,
           const struct port *port)
{
    const struct port_health *h = &port->health;

    if (port->arrays.knows_lost) {
        set_lost(rows, row, &port->arrays.lost);
    }
    set_arrays(row, &h->live_arrays, pvrec_port_binding_set_live_arrays);
    set_arrays(row, &h->slow_arrays, pvrec_port_binding_set_slow_arrays);
    pvrec_port_binding_set_starved(row, h->is_starved);
    if (h->crashed_at) {
        pvrec_port_binding_set_crashed_at(row, h->crashed_at);
    }
}

static void
set_separation(const struct rows *rows, const struct pvrec_port_binding *row,
               const struct port *port)
{
    const struct reprieve *reprieve = &port->separation.reprieve;
    char mac[ETH_ADDR_STRLEN + 1] = "";
    char ip[INET6_ADDRSTRLEN] = "";

    if (!ovsdb_idl_server_has_column(rows->idl,
                                     &pvrec_port_binding_col_ruled)) {
        return;
    }
    if (port_options_has_other_nic(&port->options)) {
        value_format_ip(&port->options.companion_ip, ip);
    }
    if (ip[0] && port->has_companion_mac) {
        snprintf(mac, sizeof mac, ETH_ADDR_FMT,
                 ETH_ADDR_ARGS(port->companion_mac));
    }
    pvrec_port_binding_set_companion_ip(row, ip);
    pvrec_port_binding_set_companion_mac(row, mac);
    pvrec_port_binding_set_ruled(row, &port->path.is_ruled,
                                 !reprieve->is_surveying);
    set_arrays(row, &reprieve->peers, pvrec_port_binding_set_kept_peers);
}

/* Makes the columns of 'row' that may change what 'port' is.  The generation
 * is for people, who see by it that the port was another one. */
static void
set_binding(const struct rows *rows, const struct pvrec_port_binding *row,
            const struct port *port, bool is_new)
{
    char mac[ETH_ADDR_STRLEN + 1];
    struct smap options = SMAP_INITIALIZER(&options);

    snprintf(mac, sizeof mac, ETH_ADDR_FMT, ETH_ADDR_ARGS(port->id.mac));
    fill_options(port, &options);
    put_terms(port, &options);
    put_saved(port, &row->options, &options);

    const char *reason = put_turn(rows, row, port, &options);
    if (!is_new && (row->vlan != port->vlan || strcmp(row->mac, mac))) {
        pvrec_port_binding_set_generation(row, row->generation + 1);
    }
    pvrec_port_binding_set_vlan(row, port->vlan);
    pvrec_port_binding_set_mac(row, mac);
    pvrec_port_binding_set_up(row, !reason);
    reason = reason ? reason : port->staleness.refusal;
    pvrec_port_binding_set_reason(row, reason ? reason : "");
    pvrec_port_binding_set_hw_version(row, port->options.hw_version);
    pvrec_port_binding_set_ids(row, port_ids_name(&port->options));
    pvrec_port_binding_set_options(row, &options);
    set_health(rows, row, port);
    set_separation(rows, row, port);
    if (ovsdb_idl_server_has_column(rows->idl, &pvrec_port_binding_col_qemu)) {
        pvrec_port_binding_set_qemu(row, port->stuck.shown);
    }
    smap_destroy(&options);
}

/* Adds to 'taken' the names of those of our ports that another host was the
 * first to bind. */
static void
find_taken_ports(const struct rows *rows, struct sset *taken)
{
    const struct pvrec_port_binding *row;

    SELECTION_FOR_EACH (row, replica_select(rows->db, REPLICA_BINDINGS,
                                            rows->scope)) {
        if (!row->claim[0] && strcmp(row->host, rows->host)) {
            const struct port *port = cluster_source->find_port(row->port);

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
    struct shash latest = SHASH_INITIALIZER(&latest);
    const struct pvrec_port_binding *row;
    const struct port *port;

    find_taken_ports(rows, &taken);

    SELECTION_FOR_EACH (row, replica_select(rows->db, REPLICA_BINDINGS,
                                            rows->scope)) {
        port = cluster_source->find_port(row->port);
        if (strcmp(row->host, rows->host)) {
            if (port && !strcmp(port->bridge, row->switch_)) {
                note_rival(&latest, row->port, row->claimed_at);
            }
            continue;
        }
        if (port && !strcmp(port->bridge, row->switch_)
            && sset_add(&done, row->port)) {
            set_binding(rows, row, port, false);
            if (row->claim[0] && !sset_contains(&taken, row->port)
                && may_become_first(port)) {
                pvrec_port_binding_set_claim(row, "");
            }
        } else {
            pvrec_port_binding_delete(row);
        }
    }
    for (size_t i = 0; i < rows->ports.n; i++) {
        port = rows->ports.items[i];
        if (!sset_contains(&done, port->name)) {
            row = pvrec_port_binding_insert(rows->txn);
            pvrec_port_binding_set_switch_(row, port->bridge);
            pvrec_port_binding_set_port(row, port->name);
            pvrec_port_binding_set_host(row, rows->host);
            pvrec_port_binding_set_generation(row, 1);
            pvrec_port_binding_set_claimed_at(
                row, get_claim_time(&latest, port->name));
            if (shash_find(&latest, port->name) || port_stands_by(port)) {
                char *claim = later_claim();
                pvrec_port_binding_set_claim(row, claim);
                free(claim);
            }
            set_binding(rows, row, port, true);
        }
    }
    shash_destroy_free_data(&latest);
    sset_destroy(&taken);
    sset_destroy(&done);
}

/* GIDs. */

static char *
gid_key(const char *bridge, int64_t vlan, const char *gid)
{
    return xasprintf("%s\t%"PRId64"\t%s", bridge, vlan, gid);
}

/* Adds the keys of the GIDs of the ports that have them to 'wanted'.  Of two
 * of this host's ports with one GID the registry has one down, or neither
 * claims it. */
static void
wanted_gids(const struct rows *rows, struct shash *wanted)
{
    for (int idle = 0; idle < 2; idle++) {
        for (size_t n = 0; n < rows->ports.n; n++) {
            const struct port *port = rows->ports.items[n];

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
 * first to claim, or may be while the port here does not.  Notes all claims of
 * other hosts to them in 'latest'. */
static void
find_taken_gids(const struct rows *rows, const struct shash *wanted,
                struct sset *taken, struct shash *latest)
{
    const struct pvrec_port_gid *row;
    const struct shash_node *node;

    SHASH_FOR_EACH (node, wanted) {
        const char *gid = strrchr(node->name, '\t') + 1;
        const struct port *port = node->data;

        if (!port_wants_gids(port)) {
            sset_add(taken, node->name);
        }
        SELECTION_FOR_EACH (row, replica_find(rows->db, REPLICA_GIDS, gid)) {
            if (strcmp(row->host, rows->host) && row->vlan == port->vlan
                && !strcmp(row->switch_, port->bridge)) {
                note_rival(latest, node->name, row->claimed_at);
                if (!row->claim[0]) {
                    sset_add(taken, node->name);
                }
            }
        }
    }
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
           int64_t claimed_at, bool taken)
{
    const struct pvrec_port_gid *row = pvrec_port_gid_insert(rows->txn);

    pvrec_port_gid_set_switch_(row, port->bridge);
    pvrec_port_gid_set_vlan(row, port->vlan);
    pvrec_port_gid_set_gid(row, gid);
    pvrec_port_gid_set_port(row, port->name);
    pvrec_port_gid_set_host(row, rows->host);
    pvrec_port_gid_set_type(row, port->id.gid_type == PORT_GID_ROCE_V1
                                 ? "rocev1" : "rocev2");
    pvrec_port_gid_set_claimed_at(row, claimed_at);
    if (taken) {
        set_gid_claim(row, true);
    }
}

static void
sync_gids(const struct rows *rows)
{
    struct shash wanted = SHASH_INITIALIZER(&wanted);
    struct sset taken = SSET_INITIALIZER(&taken);
    struct shash latest = SHASH_INITIALIZER(&latest);
    const struct pvrec_port_gid *row;
    struct shash_node *node;

    wanted_gids(rows, &wanted);
    find_taken_gids(rows, &wanted, &taken, &latest);
    SELECTION_FOR_EACH (row, replica_select(rows->db, REPLICA_PORT_GIDS,
                                            rows->scope)) {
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
            bool later = sset_contains(&taken, key)
                         || (row->claim[0] && !may_become_first(port));
            if (later == !row->claim[0]) {
                set_gid_claim(row, later);
            }
        } else {
            if (!row->claim[0]) {
                /* A row that replaces the first one has no rivals. */
                free(shash_find_and_delete(&latest, key));
            }
            pvrec_port_gid_delete(row);
        }
        free(key);
    }
    SHASH_FOR_EACH (node, &wanted) {
        insert_gid(rows, node->data, strrchr(node->name, '\t') + 1,
                   get_claim_time(&latest, node->name),
                   sset_contains(&taken, node->name)
                   || shash_find(&latest, node->name)
                   || port_stands_by(node->data));
    }
    shash_destroy_free_data(&latest);
    sset_destroy(&taken);
    shash_destroy(&wanted);
}

/* Makes this host's rows what they should be, by 'txn': of the ports' rows
 * those in 'scope', which it widens by the ports that share their GIDs. */
void
cluster_rows_sync(const struct replica *db, struct ovsdb_idl_txn *txn,
                  const struct host_config *hc, const char *instance,
                  struct scope *scope)
{
    cluster_source->add_gid_sharers(scope);

    struct rows rows = { db->idl, txn, hc->name, db, scope,
                         cluster_source->select_ports(scope) };

    if (!hc->private_key) {
        delete_former_names(&rows, instance);
    }
    sync_host(&rows, hc, instance);
    sync_ports(&rows);
    sync_bindings(&rows);
    sync_gids(&rows);
    sync_uplinks(&rows);
    cluster_source->sync(db->idl, txn, hc->name);
    unused_rows_collect(db, hc->name, scope, false);
    selection_uninit(&rows.ports);
}

/* Notes that 'host' was alive at 'now_ms' of the wall clock.  With 'is_fast'
 * it promises that the next heartbeat is a fast one. */
void
cluster_rows_sync_alive(struct ovsdb_idl *idl, struct ovsdb_idl_txn *txn,
                        const char *host, int64_t now_ms, bool is_fast)
{
    const struct pvrec_host_private *row;

    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        if (!strcmp(row->host, host)) {
            break;
        }
    }
    if (!row) {
        row = pvrec_host_private_insert(txn);
        pvrec_host_private_set_host(row, host);
    }
    pvrec_host_private_set_alive_at(row, now_ms);
    if (is_fast) {
        pvrec_host_private_set_fast_at(row, now_ms);
    }
}

/* Returns the number of the last configuration that somebody waits for, or 0
 * if nobody ever did. */
int64_t
cluster_rows_get_cfg(const struct ovsdb_idl *idl)
{
    const struct pvrec_global *global = pvrec_global_first(idl);

    return global ? global->cfg : 0;
}

/* Notes that 'host' has acted on configuration 'cfg'. */
void
cluster_rows_sync_cfg(struct ovsdb_idl *idl, const char *host, int64_t cfg)
{
    const struct pvrec_host_private *row;

    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        if (!strcmp(row->host, host) && row->cfg != cfg) {
            pvrec_host_private_set_cfg(row, cfg);
        }
    }
}

/* Notes what 'host' keeps from an earlier database. */
void
cluster_rows_sync_kept(struct ovsdb_idl *idl, const char *host)
{
    const struct pvrec_host_private *row;

    if (!ovsdb_idl_server_has_column(idl, &pvrec_host_private_col_kept)) {
        return;
    }
    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        if (!strcmp(row->host, host)
            && !smap_equal(&row->kept, kept_policy_get_report())) {
            pvrec_host_private_set_kept(row, kept_policy_get_report());
        }
    }
}

/* Deletes all rows of 'host'. */
void
cluster_rows_delete(struct ovsdb_idl *idl, const char *host)
{
    const struct pvrec_port_binding *binding;
    const struct pvrec_host_private *alive;
    const struct pvrec_translation *translation;
    const struct pvrec_gateway_path *path;
    const struct pvrec_live_path *live;
    const struct pvrec_uplink *uplink;
    const struct pvrec_port_gid *gid;
    const struct pvrec_host *row;

    PVREC_PORT_BINDING_FOR_EACH_SAFE (binding, idl) {
        if (!strcmp(binding->host, host)) {
            pvrec_port_binding_delete(binding);
        }
    }
    PVREC_PORT_GID_FOR_EACH_SAFE (gid, idl) {
        if (!strcmp(gid->host, host)) {
            pvrec_port_gid_delete(gid);
        }
    }
    PVREC_TRANSLATION_FOR_EACH_SAFE (translation, idl) {
        if (!strcmp(translation->host, host)) {
            pvrec_translation_delete(translation);
        }
    }
    PVREC_LIVE_PATH_FOR_EACH_SAFE (live, idl) {
        if (!strcmp(live->host, host)) {
            pvrec_live_path_delete(live);
        }
    }
    PVREC_GATEWAY_PATH_FOR_EACH_SAFE (path, idl) {
        if (!strcmp(path->host, host)) {
            pvrec_gateway_path_delete(path);
        }
    }
    PVREC_UPLINK_FOR_EACH_SAFE (uplink, idl) {
        if (!strcmp(uplink->host, host)) {
            pvrec_uplink_delete(uplink);
        }
    }
    PVREC_HOST_PRIVATE_FOR_EACH_SAFE (alive, idl) {
        if (!strcmp(alive->host, host)) {
            pvrec_host_private_delete(alive);
        }
    }
    PVREC_HOST_FOR_EACH_SAFE (row, idl) {
        if (!strcmp(row->name, host)) {
            pvrec_host_delete(row);
        }
    }
}
