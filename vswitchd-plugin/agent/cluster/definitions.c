/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/definitions.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "agent/cluster/kept-policy.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/replica.h"
#include "base/text.h"
#include "common/definition.h"
#include "common/port-options.h"
#include "common/roce-options.h"
#include "openvswitch/dynamic-string.h"
#include "ovsdb/pvrdma-idl.h"
#include "util.h"
#include "uuid.h"

static struct definitions current = {
    .bridges = SSET_INITIALIZER(&current.bridges),
    .all = PORT_MAP_INITIALIZER(&current.all),
};

const struct definitions *
definitions_get(void)
{
    return &current;
}

static void
definition_destroy(void *d_)
{
    struct definition *d = d_;

    free(d->name);
    free(d->bridge);
    smap_destroy(&d->options);
    free(d->path);
    free(d->peers);
    free(d->domain);
    free(d->mistake);
    free(d->failure);
    free(d->stray_host);
    free(d);
}

void
definitions_clear(void)
{
    port_map_drop(&current.all, &scope_of_all, definition_destroy);
    free(current.host);
    free(current.source);
    current.host = current.source = NULL;
    sset_clear(&current.bridges);
    current.is_known = true;
}

/* Has an operator added 'host' to the switch 'row'? */
static bool
has_host(const struct pvrec_switch *row, const char *host)
{
    for (size_t i = 0; i < row->n_hosts && !row->created_by[0]; i++) {
        if (!strcmp(row->hosts[i], host)) {
            return true;
        }
    }
    return false;
}

/* Adds the names of the switches that 'host' was added to to 'names'. */
void
definitions_add_switches(const struct ovsdb_idl *idl, const char *host,
                         struct sset *names)
{
    const struct pvrec_switch *row;

    PVREC_SWITCH_FOR_EACH (row, idl) {
        if (has_host(row, host)) {
            sset_add(names, row->name);
        }
    }
}

/* Adds a definition.  The caller initializes its options. */
static struct definition *
append(const char *name, const char *bridge, const char *type)
{
    struct definition *d = xmalloc(sizeof *d);

    *d = (struct definition) { .name = xstrdup(name), .type = type,
                               .bridge = xstrdup(bridge) };
    port_map_add(&current.all, bridge, name, d);
    return d;
}

static bool
is_listed(const struct pvrec_port *row)
{
    return claims_lists_host(row->hosts, row->n_hosts, current.host);
}

/* The host's copies must not undo what it keeps from an earlier database. */
static void
follow_kept_policy(struct definition *d)
{
    const struct logical_port *lp = logical_port_lookup(d->bridge, d->name);
    char *peers = kept_policy_get_peers(d->bridge, d->name);

    if (lp && lp->vlan >= 0) {
        d->vlan = lp->vlan;
    }
    if (peers) {
        free(d->peers);
        d->peers = peers;
    }
}

static void
add_port(const struct replica *db, const struct pvrec_port *row)
{
    struct definition *d = append(row->name, row->switch_, "pvrdma");
    const struct pvrec_port_group *group = replica_find_group(db, row);
    struct ds peers = DS_EMPTY_INITIALIZER;

    if (strcmp(row->requested_host, current.host) != 0 && !is_listed(row)) {
        d->stray_host = xstrdup(row->requested_host);
    }
    d->path = nullable_xstrdup(definition_merge(group ? &group->options : NULL,
                                                &row->options, &d->options));
    definition_add_dhcp(&row->external_ids, &d->options);
    if (group) {
        definition_add_dhcp(&group->external_ids, &d->options);
    }
    d->id = definition_get_id(&row->external_ids, row->namespace_);
    d->domain = nullable_xstrdup(smap_get(&row->external_ids,
                                          DEFINITION_DOMAIN));
    d->mistake = definition_check(d->name, &d->options, d->path);
    d->vlan = row->n_vlan ? *row->vlan : group ? group->vlan : 0;

    /* pvrdma-ctl has copied the group's values; another client may not. */
    bool own = row->n_allowed_peers || !group;
    char **list = own ? row->allowed_peers : group->allowed_peers;
    size_t n = own ? row->n_allowed_peers : group->n_allowed_peers;
    for (size_t i = 0; i < n; i++) {
        ds_put_format(&peers, "%s%s", i ? "," : "", list[i]);
    }
    d->peers = n ? ds_steal_cstr(&peers) : NULL;
    follow_kept_policy(d);

    if (row->port_group && !group) {
        d->failure = xasprintf("its port group %s does not exist (pvrdma-ctl "
                               "portgroup-add %s %s)", row->port_group,
                               SHELL_WORD(row->switch_),
                               SHELL_WORD(row->port_group));
    } else {
        d->failure = port_name_check(d->name);
    }
}

static void
read_bridges(const struct replica *db, const struct scope *scope)
{
    const struct pvrec_switch *row;
    const char *name;

    SSET_FOR_EACH (name, &scope->switches) {
        sset_find_and_delete(&current.bridges, name);
    }
    SELECTION_FOR_EACH (row, replica_select(db, REPLICA_SWITCHES, scope)) {
        if (has_host(row, current.host)) {
            sset_add(&current.bridges, row->name);
        }
    }
}

static void
read_ports(const struct replica *db, const struct scope *scope)
{
    const struct pvrec_port *row;

    SELECTION_FOR_EACH (row, replica_select(db, REPLICA_PORTS, scope)) {
        if (!row->created_by[0] && row->requested_host
            && sset_contains(&current.bridges, row->switch_)
            && (!strcmp(row->requested_host, current.host) || is_listed(row)
                || !has_host(replica_find_switch(db, row->switch_),
                             row->requested_host))) {
            add_port(db, row);
        }
    }
}

static void
read_uplinks(const struct replica *db, const struct scope *scope)
{
    const struct pvrec_uplink_definition *row;

    SELECTION_FOR_EACH (row, replica_select(db, REPLICA_UPLINK_DEFINITIONS,
                                            scope)) {
        if (!strcmp(row->host, current.host)
            && sset_contains(&current.bridges, row->switch_)) {
            struct definition *d = append(
                row->name, row->switch_,
                roce_options_are_defined(&row->options) ? ROCE_TYPE : "hca");

            smap_clone(&d->options, &row->options);
            d->failure = roce_options_check_definition(d->name, &d->options);
            smap_remove(&d->options, "type");
        }
    }
}

/* Replaces the definitions in 'scope' by those that 'db' has for 'host', and
 * all if they came from another source.  Returns false if there were none and
 * are none, in the same database. */
bool
definitions_read(const struct replica *db, const char *host,
                 struct scope *scope)
{
    const struct pvrec_global *global = pvrec_global_first(db->idl);
    char *source = (global
                    ? xasprintf("%s/"UUID_FMT, host,
                                UUID_ARGS(&global->header_.uuid))
                    : NULL);
    bool is_other = !nullable_string_is_equal(source, current.source);
    bool had_some = !sset_is_empty(&current.bridges);

    scope->all |= is_other;
    if (scope->all) {
        sset_clear(&current.bridges);
    }
    port_map_drop(&current.all, scope, definition_destroy);
    free(current.host);
    free(current.source);
    current.host = xstrdup(host);
    current.source = source;
    current.is_known = true;
    if (source) {
        read_bridges(db, scope);
        read_ports(db, scope);
        read_uplinks(db, scope);
    }
    return is_other || had_some || !sset_is_empty(&current.bridges);
}
