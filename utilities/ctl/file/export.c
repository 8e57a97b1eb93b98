/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/file/export.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "common/definition.h"
#include "common/peer-list.h"
#include "common/setting.h"
#include "common/value.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/bare-names.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/inherit.h"
#include "ctl/definitions/port-hosts.h"
#include "ctl/definitions/settings.h"
#include "ctl/file/statement.h"
#include "svec.h"
#include "util.h"

/* Returns the malloc()ed spelling of the address 's' in a file, or a copy of
 * 's' if it is none. */
char *
export_address(const char *s)
{
    char text[INET6_ADDRSTRLEN];
    char *gid = clean_gid(s);
    struct in6_addr ip;

    if (gid && inet_pton(AF_INET6, gid, &ip) == 1) {
        value_format_ip(&ip, text);
        s = text;
    }
    free(gid);
    return xstrdup(s);
}

/* Returns a malloc()ed spelling that means 'item' again, whichever ports the
 * switch then has.  A group in 'bare' keeps its bare name while that means the
 * group.  A port is SWITCH/NAME. */
static char *
export_peer(const char *switch_, const char *item, const struct sset *bare)
{
    const char *group = peer_list_get_group(item);

    if (group) {
        bool is_bare = (bare && sset_contains(bare, group)
                        && clean_peer_is_bare_group(switch_, group)
                        && !pvctl_port_find(switch_, group));

        return xasprintf("%s%s", is_bare ? ""
                         : bare_names_group_prefix(switch_), group);
    }
    return (peer_list_is_port(item) && clean_peer_as_group(switch_, item)
            ? xasprintf("%s/%s", switch_, item) : export_address(item));
}

static void
put_list(struct statement *s, const char *key, char *const items[], size_t n,
         const struct sset *bare)
{
    struct svec list = SVEC_EMPTY_INITIALIZER;

    for (size_t i = 0; i < n; i++) {
        svec_add_nocopy(&list, export_peer(s->switch_, items[i], bare));
    }
    if (n) {
        svec_sort_unique(&list);
        smap_add_nocopy(&s->settings, xstrdup(key), svec_join(&list, ",", ""));
    }
    svec_destroy(&list);
}

/* The spelling of the peers stands for the record of bare names. */
static void
put_peers(struct statement *s, char *const items[], size_t n)
{
    struct sset bare;

    bare_names_get(s->row, &bare);
    put_list(s, "peers", items, n, &bare);
    smap_remove(&s->settings, STATEMENT_EXTERNAL_IDS BARE_NAMES_KEY);
    sset_destroy(&bare);
}

static void
put_map(struct statement *s, const char *prefix, const struct smap *map)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, map) {
        smap_add_nocopy(&s->settings, xasprintf("%s%s", prefix, node->key),
                        xstrdup(node->value));
    }
}

static void
put_port_options(struct statement *s, const struct smap *options,
                 const struct smap *external_ids)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, options) {
        smap_add_nocopy(&s->settings, xstrdup(node->key),
                        clean_port_option(s->row, node->key, node->value));
    }
    definition_add_dhcp(external_ids, &s->settings);
    smap_remove(&s->settings, STATEMENT_EXTERNAL_IDS DEFINITION_DHCP_KEY);
}

static void
put_optional(struct statement *s, const char *key, const char *value)
{
    if (value && value[0]) {
        smap_add(&s->settings, key, value);
    }
}

static void
put_arrays(struct statement *s, char *const arrays[], size_t n)
{
    if (n) {
        smap_add_nocopy(&s->settings, xstrdup("arrays"),
                        inherit_join(arrays, n));
    }
}

static struct statement *
add_row(struct statements *list, enum statement_kind kind, const char *switch_,
        const char *name, const void *row, const struct smap *external_ids)
{
    struct statement *s = statements_add(list, kind, switch_, name);

    s->row = row;
    put_map(s, STATEMENT_EXTERNAL_IDS, external_ids);
    return s;
}

static void
add_switch(struct statements *list, const struct pvrec_switch *sw)
{
    struct statement *s = add_row(list, STATEMENT_SWITCH, sw->name, sw->name,
                                  sw, &sw->external_ids);

    put_map(s, STATEMENT_OPTIONS, &sw->options);
    smap_remove(&s->settings, STATEMENT_OPTIONS "pvrdma-path");
    smap_remove(&s->settings, STATEMENT_OPTIONS SETTING_PROTECT_TRAFFIC);
    put_optional(s, "path", smap_get(&sw->options, "pvrdma-path"));
    if (smap_get(&sw->options, SETTING_PROTECT_TRAFFIC)) {
        smap_add(&s->settings, "protect-traffic",
                 settings_protect_traffic(sw) ? "true" : "false");
    }
    for (size_t i = 0; i < sw->n_hosts; i++) {
        statements_add(list, STATEMENT_HOST, sw->name, sw->hosts[i]);
    }
}

static void
add_uplink(struct statements *list, const struct pvrec_uplink_definition *u)
{
    struct statement *s = add_row(list, STATEMENT_UPLINK, u->switch_, u->name,
                                  u, &u->external_ids);

    s->host = xstrdup(u->host);
    put_map(s, "", &u->options);
}

static void
add_native(struct statements *list, const struct pvrec_native_endpoint *native)
{
    char *address = export_address(native->gid);
    struct statement *s = add_row(list, STATEMENT_NATIVE, native->switch_,
                                  address, native, &native->external_ids);

    smap_add_format(&s->settings, "vlan", "%"PRId64, native->vlan);
    put_optional(s, "description", native->description);
    put_optional(s, "protocol", native->protocol);
    put_optional(s, "name", native->array);
    free(address);
}

static void
add_group(struct statements *list, const struct pvrec_port_group *group)
{
    struct statement *s = add_row(list, STATEMENT_GROUP, group->switch_,
                                  group->name, group, &group->external_ids);

    smap_add_format(&s->settings, "vlan", "%"PRId64, group->vlan);
    put_peers(s, group->allowed_peers, group->n_allowed_peers);
    put_arrays(s, group->arrays, group->n_arrays);
    put_port_options(s, &group->options, &group->external_ids);
}

static void
add_port(struct statements *list, const struct pvrec_port *port)
{
    struct statement *s = add_row(list, STATEMENT_PORT, port->switch_,
                                  port->name, port, &port->external_ids);
    char *hosts = port_hosts_format(port);

    smap_remove(&s->settings, STATEMENT_ID);
    smap_add_format(&s->settings, STATEMENT_ID, DEFINITION_ID_FMT,
                    definition_get_id(&port->external_ids, port->namespace_));
    put_optional(s, "portgroup", port->port_group);
    put_optional(s, "host", hosts);
    free(hosts);
    if (inherit_owns_vlan(port)) {
        smap_add_format(&s->settings, "vlan", "%"PRId64, *port->vlan);
    }
    put_peers(s, port->allowed_peers,
              inherit_owns_peers(port) ? port->n_allowed_peers : 0);
    put_list(s, "allowed-gids", port->allowed_gids, port->n_allowed_gids,
             NULL);
    put_arrays(s, port->arrays, port->n_arrays);
    put_port_options(s, &port->options, &port->external_ids);
}

static bool
is_wanted(const struct sset *switches, const char *name)
{
    return !switches || sset_contains(switches, name);
}

/* Adds the switches themselves to 'list', which has what belongs to them. */
static void
add_switches(struct statements *list, const struct ovsdb_idl *idl,
             const struct sset *switches)
{
    const struct pvrec_switch *sw;
    struct sset undefined;      /* Named, but without an operator's row. */
    const char *name;

    sset_clone(&undefined, &list->switches);
    PVREC_SWITCH_FOR_EACH (sw, idl) {
        if (!is_wanted(switches, sw->name)) {
            continue;
        }
        if (!sw->created_by[0]) {
            add_switch(list, sw);
            sset_find_and_delete(&undefined, sw->name);
        } else if (switches) {
            sset_add(&undefined, sw->name);
        }
    }
    SSET_FOR_EACH (name, &undefined) {
        statements_add(list, STATEMENT_SWITCH, name, name);
    }
    sset_destroy(&undefined);
}

/* Initializes 'list' with the sorted definitions of 'switches', or with NULL
 * of all. */
void
export_read(const struct ovsdb_idl *idl, const struct sset *switches,
            struct statements *list)
{
    const struct pvrec_uplink_definition *uplink;
    const struct pvrec_native_endpoint *native;
    const struct pvrec_port_group *group;
    const struct pvrec_port *port;

    statements_init(list);
    PVREC_UPLINK_DEFINITION_FOR_EACH (uplink, idl) {
        if (is_wanted(switches, uplink->switch_)) {
            add_uplink(list, uplink);
        }
    }
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, idl) {
        if (is_wanted(switches, native->switch_)) {
            add_native(list, native);
        }
    }
    PVREC_PORT_GROUP_FOR_EACH (group, idl) {
        if (is_wanted(switches, group->switch_)) {
            add_group(list, group);
        }
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        if (!port->created_by[0] && is_wanted(switches, port->switch_)) {
            add_port(list, port);
        }
    }
    add_switches(list, idl, switches);
    statements_sort(list);
}
