/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/guard/snapshot.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "agent/report/live-connections.h"
#include "common/definition.h"
#include "common/gateway-keys.h"
#include "common/peer-list.h"
#include "common/port-terms.h"
#include "common/roce-options.h"
#include "common/setting.h"
#include "common/uplink-options.h"
#include "common/value.h"
#include "ctl/db/liveness.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/dhcp-setting.h"
#include "ctl/definitions/inherit.h"
#include "ctl/definitions/port-hosts.h"
#include "ctl/definitions/settings.h"
#include "packets.h"
#include "util.h"
#include "uuid.h"

/* Returns the switch 'name'; an empty one if 'snapshot' had none. */
struct switch_state *
snapshot_get_switch(struct snapshot *snapshot, const char *name)
{
    struct switch_state *sw = shash_find_data(&snapshot->switches, name);

    if (!sw) {
        sw = xzalloc(sizeof *sw);
        sw->name = xstrdup(name);
        sset_init(&sw->hosts);
        shash_init(&sw->host_states);
        shash_init(&sw->natives);
        shash_init(&sw->uplinks);
        shash_init(&sw->groups);
        shash_init(&sw->ports);
        shash_add(&snapshot->switches, name, sw);
    }
    return sw;
}

/* Returns the port or port group whose row has 'uuid', or NULL. */
const struct port_state *
snapshot_find_row(const struct snapshot *snapshot, const struct uuid *uuid)
{
    char key[UUID_LEN + 1];

    snprintf(key, sizeof key, UUID_FMT, UUID_ARGS(uuid));
    return shash_find_data(&snapshot->rows, key);
}

/* Returns malloc()ed words for the canonical 'gid' on 'vlan'. */
char *
snapshot_address(int vlan, const char *gid)
{
    static const char mapped[] = "::ffff:";
    bool is_ipv4 = !strncmp(gid, mapped, strlen(mapped)) && strchr(gid, '.');

    return xasprintf("%s on VLAN %d", is_ipv4 ? gid + strlen(mapped) : gid,
                     vlan);
}

/* Initializes 'gids' with those that the options of 'port' give it. */
void
snapshot_get_defined_gids(const struct port_state *port, struct sset *gids)
{
    const char *mac_text = smap_get(&port->options, "mac");
    char *ips = xstrdup(smap_get_def(&port->options, "ip", ""));
    char *save = NULL;
    struct eth_addr mac;

    sset_init(gids);
    for (char *s = strtok_r(ips, VALUE_SEPARATORS, &save); s;
         s = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        char *gid = clean_gid(s);

        if (gid) {
            sset_add_and_free(gids, gid);
        }
    }
    if (mac_text && eth_addr_from_string(mac_text, &mac)) {
        char gid[INET6_ADDRSTRLEN];
        struct in6_addr link_local;

        in6_generate_lla(mac, &link_local);
        sset_add(gids, inet_ntop(AF_INET6, &link_local, gid, sizeof gid));
    }
    free(ips);
}

/* Does the list 'peers' admit the port 'name' in 'group' that has 'gids'? */
bool
snapshot_admits(const struct sset *peers, const char *name, const char *group,
                const struct sset *gids)
{
    const struct peer_identity peer = { .name = name, .group = group };
    bool admits = peer_list_admits(peers, &peer);
    const char *gid;

    SSET_FOR_EACH (gid, gids) {
        admits = admits || peer_list_covers(peers, gid);
    }
    return admits;
}

/* The ports of a large group have equal lists, which are cleaned once. */
static void
set_peers(struct port_state *state, char *const items[], size_t n)
{
    static struct shash lists = SHASH_INITIALIZER(&lists);

    state->has_peers = n > 0;
    if (!n || (n == 1 && value_is_word(items[0], SETTING_EVERYBODY))) {
        return;
    }

    char *text = inherit_join(items, n);
    state->peers = shash_find_data(&lists, text);
    if (!state->peers) {
        struct sset *list = xmalloc(sizeof *list);

        sset_init(list);
        free(setting_parse_peers(text, list, &(bool) { false }));
        sset_find_and_delete(list, SETTING_NOBODY);
        shash_add(&lists, text, list);
        state->peers = list;
    }
    free(text);
}

static struct port_state *
add_state(struct snapshot *snapshot, const struct ovsdb_idl_row *row,
          struct switch_state *sw, const char *name)
{
    struct port_state *state = xzalloc(sizeof *state);

    state->name = xstrdup(name);
    state->uuid = row->uuid;
    state->sw = sw;
    state->is_group = row->table->class_ == &pvrec_table_port_group;
    state->vlan = -1;
    sset_init(&state->allowed_gids);
    smap_init(&state->options);
    sset_init(&state->bound_gids);
    sset_init(&state->kept_peers);
    smap_init(&state->bound_options);
    smap_init(&state->host_peers);
    shash_add(state->is_group ? &sw->groups : &sw->ports, name, state);
    shash_add_nocopy(&snapshot->rows,
                     xasprintf(UUID_FMT, UUID_ARGS(&row->uuid)), state);
    return state;
}

static void
read_definition(struct port_state *state, const struct pvrec_port *port)
{
    const struct pvrec_port_group *group
        = (port->port_group ? pvctl_group_find(port->switch_, port->port_group)
           : NULL);

    state->is_operators = true;
    state->id = definition_get_id(&port->external_ids, port->namespace_);
    state->domain = nullable_xstrdup(smap_get(&port->external_ids,
                                              DEFINITION_DOMAIN));
    set_peers(state, port->allowed_peers, port->n_allowed_peers);
    state->inherits_peers = !inherit_owns_peers(port);
    state->wrote_peers = pvctl_column_is_written(
        &port->header_, &pvrec_port_col_allowed_peers);
    state->group = nullable_xstrdup(port->port_group);
    state->host = nullable_xstrdup(port_hosts_get_place(port));
    state->path = nullable_xstrdup(definition_merge(
        group ? &group->options : NULL, &port->options, &state->options));
    dhcp_setting_inherit(&port->header_, &state->options);
    if (port->n_vlan) {
        state->vlan = (int) *port->vlan;
    }
    for (size_t i = 0; i < port->n_allowed_gids; i++) {
        char gid[CLAIMS_GID_SIZE];

        sset_add(&state->allowed_gids,
                 claims_format_gid(port->allowed_gids[i], gid));
    }
}

static struct host_state *
get_host(struct switch_state *sw, const char *name)
{
    struct host_state *host = shash_find_data(&sw->host_states, name);

    if (!host) {
        host = xzalloc(sizeof *host);
        host->is_member = sset_contains(&sw->hosts, name);
        shash_init(&host->defined);
        shash_init(&host->reported);
        shash_add(&sw->host_states, name, host);
    }
    return host;
}

/* 'in_use' has "HOST/PORT" for each port in use. */
static void
read_holder(struct port_state *state, const struct pvrec_port_binding *b,
            const struct sset *in_use)
{
    char *key = xasprintf("%s/%s", b->host, b->port);

    state->holder = xstrdup(b->host);
    state->realised = smap_get(&b->options, "defined");
    state->native_ids = !strcmp(b->ids, "native");
    state->gateway_for = nullable_xstrdup(smap_get(&b->options,
                                                   GATEWAY_KEY_FOR));
    state->gateway_uplink = nullable_xstrdup(smap_get(&b->options,
                                                      GATEWAY_KEY_UPLINK));
    state->bound_vlan = (int) b->vlan;
    state->is_ruled = b->n_ruled && b->ruled[0];
    sset_add_array(&state->kept_peers, b->kept_peers, b->n_kept_peers);
    eth_addr_from_string(b->mac, &state->bound_mac);
    state->bound_hw_version = (unsigned int) b->hw_version;
    smap_destroy(&state->bound_options);
    smap_clone(&state->bound_options, &b->options);
    state->in_use = sset_contains(in_use, key);
    free(key);
}

static void
read_ports(struct snapshot *snapshot, const struct ovsdb_idl *idl)
{
    struct sset in_use = SSET_INITIALIZER(&in_use);
    const struct pvrec_host_private *host;
    const struct pvrec_port *port;

    PVREC_HOST_PRIVATE_FOR_EACH (host, idl) {
        for (size_t i = 0; i < host->n_ports_in_use; i++) {
            sset_add_and_free(&in_use, xasprintf("%s/%s", host->host,
                                                 host->ports_in_use[i]));
        }
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        struct switch_state *sw = snapshot_get_switch(snapshot, port->switch_);
        struct port_state *state = add_state(snapshot, &port->header_, sw,
                                             port->name);
        const struct pvrec_port_binding *holder = pvctl_port_holder(port);

        if (!port->created_by[0]) {
            read_definition(state, port);
            sw->has_definitions = true;
        }
        if (holder) {
            read_holder(state, holder, &in_use);
            get_host(sw, holder->host);
        }
    }
    sset_destroy(&in_use);
}

static struct port_state *
find_port(struct snapshot *snapshot, const char *switch_, const char *name)
{
    return shash_find_data(&snapshot_get_switch(snapshot, switch_)->ports,
                           name);
}

/* 'b' is any binding of 'port'.  A saved VM waits also for a host that is off.
 */
static void
read_binding(struct port_state *port, const struct pvrec_port_binding *b)
{
    bool is_alive = pvctl_host_alive(b->host);
    bool is_defined = smap_get(&b->options, "defined");
    bool is_saved = smap_get(&b->options, "saved");
    bool is_moving = is_alive && smap_get(&b->options, "moving");
    struct sset peers;
    const char *item;

    port->by_hand = port->by_hand || !is_defined;
    port->is_awaited = port->is_awaited || is_saved || is_moving;
    port->is_moving = port->is_moving || (is_moving && !is_saved);
    if (is_alive
        && (!is_defined || smap_get(&b->options, PORT_TERMS_OWN_PEERS))
        && !smap_get(&b->options, GATEWAY_KEY_FOR)) {
        sset_from_delimited_string(
            &peers, smap_get_def(&b->options, "allowed-peers", ""), ",");
        SSET_FOR_EACH (item, &peers) {
            smap_replace(&port->host_peers, item, b->host);
        }
        sset_destroy(&peers);
    }
}

static void
read_uplink(struct snapshot *snapshot, const struct pvrec_uplink *row)
{
    struct host_state *host = get_host(
        snapshot_get_switch(snapshot, row->switch_), row->host);
    struct uplink_report report = { .is_up = !strcmp(row->state, "up"),
                                    .priority = (unsigned int) row->priority };

    inet_pton(AF_INET6, row->gid, &report.gid);
    report.fabric = hca_fabric_of(!strcmp(row->link_layer, "infiniband")
                                  ? HCA_LINK_INFINIBAND : HCA_LINK_ETHERNET,
                                  report.gid.s6_addr);
    free(shash_replace(&host->reported, row->name,
                       xmemdup(&report, sizeof report)));
}

static void
read_connections(struct snapshot *snapshot, const struct ovsdb_idl *idl)
{
    const struct pvrec_live_connection *row;
    const struct pvrec_host_private *host;

    PVREC_HOST_PRIVATE_FOR_EACH (host, idl) {
        const char *why = liveness_why_unreported(host);

        if (why) {
            smap_add(&snapshot->unreported, host->host, why);
        }
    }
    PVREC_LIVE_CONNECTION_FOR_EACH (row, idl) {
        struct port_state *port = find_port(snapshot, row->switch_, row->port);

        if (port && !strcmp(row->kind, LIVE_KIND_VM)
            && nullable_string_is_equal(port->holder, row->host)
            && !smap_get(&snapshot->unreported, row->host)) {
            port->has_vm = true;
            port->has_trusted_vm = row->trusted;
        }
    }
}

static void
read_reports(struct snapshot *snapshot, const struct ovsdb_idl *idl)
{
    const struct pvrec_port_binding *b;
    const struct pvrec_uplink *uplink;
    const struct pvrec_port_gid *g;

    PVREC_PORT_BINDING_FOR_EACH (b, idl) {
        struct port_state *port = find_port(snapshot, b->switch_, b->port);

        if (port) {
            read_binding(port, b);
        }
    }
    PVREC_PORT_GID_FOR_EACH (g, idl) {
        struct port_state *port = find_port(snapshot, g->switch_, g->port);

        if (port && nullable_string_is_equal(port->holder, g->host)) {
            sset_add(&port->bound_gids, g->gid);
        }
    }
    PVREC_UPLINK_FOR_EACH (uplink, idl) {
        read_uplink(snapshot, uplink);
    }
    read_connections(snapshot, idl);
}

static struct switch_state *
get_defining_switch(struct snapshot *snapshot, const char *name)
{
    struct switch_state *sw = snapshot_get_switch(snapshot, name);

    sw->has_definitions = true;
    return sw;
}

static char *
to_lower_case(const char *name)
{
    char *lower = xstrdup(name);

    for (char *p = lower; *p; p++) {
        *p = (char) tolower((unsigned char) *p);
    }
    return lower;
}

/* Returns the name of a switch that is 'name' in any case, or NULL. */
const char *
snapshot_find_spelling(const struct snapshot *snapshot, const char *name)
{
    char *lower = to_lower_case(name);
    const char *found = smap_get(&snapshot->spellings, lower);

    free(lower);
    return found;
}

/* No agent acts on a definition with a mistake. */
static void
read_uplink_definition(struct switch_state *sw,
                       const struct pvrec_uplink_definition *row)
{
    struct host_state *host = get_host(sw, row->host);
    struct smap *options = xmalloc(sizeof *options);
    struct uplink_options parsed;
    struct roce_options roce;
    char *error = NULL;

    smap_clone(options, &row->options);
    if (roce_options_are_defined(options)) {
        smap_remove(options, "type");
        error = roce_options_parse(row->name, options, &roce);
        host->has_roce = true;
        host->roce_mtu = error ? 0 : roce.mtu;
        smap_destroy(options);
        free(options);
    } else {
        error = uplink_options_parse(row->name, options, &parsed);
        if (!error) {
            shash_add(&host->defined, row->name,
                      xmemdup(&parsed, sizeof parsed));
        }
        shash_add_nocopy(&sw->uplinks,
                         xasprintf("%s/%s", row->host, row->name), options);
    }
    free(error);
}

static void
read_native(struct switch_state *sw, const struct pvrec_native_endpoint *row)
{
    unsigned int wire_vlan = 0;
    struct native_state *native = xzalloc(sizeof *native);
    struct path_native *path = &native->path;

    native->uuid = row->header_.uuid;
    path->bridge = sw->name;
    path->vlan = (uint16_t) row->vlan;
    inet_pton(AF_INET6, row->gid, path->gid);
    path->description = "";
    path->is_nvme = row->protocol;
    path->has_wire_vlan = str_to_uint(
        smap_get_def(&row->external_ids, GATEWAY_WIRE_VLAN, ""), 10,
        &wire_vlan);
    path->wire_vlan = (uint16_t) wire_vlan;
    sw->has_arrays |= path->is_nvme;
    shash_add_nocopy(&sw->natives, snapshot_address(path->vlan, row->gid),
                     native);
}

static void
read_switches(struct snapshot *snapshot, const struct ovsdb_idl *idl)
{
    const struct pvrec_uplink_definition *uplink;
    const struct pvrec_native_endpoint *native;
    const struct pvrec_port_group *group;
    const struct pvrec_switch *row;

    PVREC_SWITCH_FOR_EACH (row, idl) {
        struct switch_state *sw = snapshot_get_switch(snapshot, row->name);

        smap_add_nocopy(&snapshot->spellings, to_lower_case(row->name),
                        xstrdup(row->name));
        sw->protects_traffic = settings_protect_traffic(row);
        if (!row->created_by[0] && !sw->has_row) {
            sw->path = nullable_xstrdup(smap_get(&row->options,
                                                 "pvrdma-path"));
            sset_add_array(&sw->hosts, row->hosts, row->n_hosts);
        }
        sw->has_row = true;
    }
    PVREC_UPLINK_DEFINITION_FOR_EACH (uplink, idl) {
        read_uplink_definition(get_defining_switch(snapshot, uplink->switch_),
                               uplink);
    }
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, idl) {
        read_native(get_defining_switch(snapshot, native->switch_), native);
    }
    PVREC_PORT_GROUP_FOR_EACH (group, idl) {
        struct port_state *state = add_state(
            snapshot, &group->header_,
            get_defining_switch(snapshot, group->switch_), group->name);

        smap_destroy(&state->options);
        smap_clone(&state->options, &group->options);
        dhcp_setting_inherit(&group->header_, &state->options);
        set_peers(state, group->allowed_peers, group->n_allowed_peers);
        state->wrote_peers = pvctl_column_is_written(
            &group->header_, &pvrec_port_group_col_allowed_peers);
    }
}

void
snapshot_init(struct snapshot *snapshot, const struct ovsdb_idl *idl)
{
    shash_init(&snapshot->switches);
    shash_init(&snapshot->rows);
    smap_init(&snapshot->spellings);
    smap_init(&snapshot->unreported);
    read_switches(snapshot, idl);
    read_ports(snapshot, idl);
    read_reports(snapshot, idl);
}

void
snapshot_uninit(struct snapshot *snapshot)
{
    struct shash_node *node;

    smap_destroy(&snapshot->spellings);
    smap_destroy(&snapshot->unreported);
    SHASH_FOR_EACH (node, &snapshot->rows) {
        struct port_state *state = node->data;

        free(state->name);
        free(state->domain);
        free(state->group);
        free(state->host);
        sset_destroy(&state->allowed_gids);
        smap_destroy(&state->options);
        free(state->path);
        free(state->holder);
        free(state->gateway_for);
        free(state->gateway_uplink);
        sset_destroy(&state->bound_gids);
        sset_destroy(&state->kept_peers);
        smap_destroy(&state->bound_options);
        smap_destroy(&state->host_peers);
    }
    SHASH_FOR_EACH (node, &snapshot->switches) {
        struct switch_state *sw = node->data;
        const struct shash_node *uplink, *host;

        free(sw->name);
        free(sw->path);
        sset_destroy(&sw->hosts);
        SHASH_FOR_EACH (host, &sw->host_states) {
            struct host_state *state = host->data;

            shash_destroy_free_data(&state->defined);
            shash_destroy_free_data(&state->reported);
        }
        shash_destroy_free_data(&sw->host_states);
        shash_destroy_free_data(&sw->natives);
        SHASH_FOR_EACH (uplink, &sw->uplinks) {
            smap_destroy(uplink->data);
        }
        shash_destroy_free_data(&sw->uplinks);
        shash_destroy(&sw->groups);
        shash_destroy(&sw->ports);
    }
    shash_destroy_free_data(&snapshot->rows);
    shash_destroy_free_data(&snapshot->switches);
}
