/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/definitions.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "base/text.h"
#include "common/definition.h"
#include "common/port-options.h"
#include "common/roce-options.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "util.h"
#include "uuid.h"

static struct definitions current = {
    .bridges = SSET_INITIALIZER(&current.bridges),
};

const struct definitions *
definitions_get(void)
{
    return &current;
}

void
definitions_clear(void)
{
    for (size_t i = 0; i < current.n; i++) {
        struct definition *d = current.all[i];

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
    free((void *) current.all);
    free(current.host);
    free(current.source);
    current.all = NULL;
    current.host = current.source = NULL;
    current.n = current.allocated = 0;
    sset_clear(&current.bridges);
}

/* Adds the names of the switches that 'host' was added to to 'names'. */
void
definitions_add_switches(const struct ovsdb_idl *idl, const char *host,
                         struct sset *names)
{
    const struct pvrec_switch *row;

    PVREC_SWITCH_FOR_EACH (row, idl) {
        for (size_t i = 0; i < row->n_hosts && !row->created_by[0]; i++) {
            if (!strcmp(row->hosts[i], host)) {
                sset_add(names, row->name);
            }
        }
    }
}

/* Appends a definition.  The caller initializes its options. */
static struct definition *
append(const char *name, const char *bridge, const char *type)
{
    if (current.n == current.allocated) {
        current.all = (struct definition **) x2nrealloc(
            (void *) current.all, &current.allocated, sizeof(void *));
    }
    struct definition *d = xmalloc(sizeof *d);

    current.all[current.n++] = d;
    *d = (struct definition) { .name = xstrdup(name), .type = type,
                               .bridge = xstrdup(bridge) };
    return d;
}

static char *
scoped_key(const char *bridge, const char *name)
{
    return xasprintf("%s\t%s", bridge, name);
}

static bool
is_listed(const struct pvrec_port *row)
{
    return claims_lists_host(row->hosts, row->n_hosts, current.host);
}

static void
add_port(const struct pvrec_port *row, const struct shash *groups)
{
    struct definition *d = append(row->name, row->switch_, "pvrdma");
    const struct pvrec_port_group *group = NULL;
    struct ds peers = DS_EMPTY_INITIALIZER;

    if (strcmp(row->requested_host, current.host) != 0 && !is_listed(row)) {
        d->stray_host = xstrdup(row->requested_host);
    }
    if (row->port_group) {
        char *key = scoped_key(row->switch_, row->port_group);

        group = shash_find_data(groups, key);
        free(key);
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

    if (row->port_group && !group) {
        d->failure = xasprintf("its port group %s does not exist (pvrdma-ctl "
                               "portgroup-add %s %s)", row->port_group,
                               SHELL_WORD(row->switch_),
                               SHELL_WORD(row->port_group));
    } else {
        d->failure = port_name_check(d->name);
    }
}

/* Adds the key of each other host of each switch to 'others'. */
static void
find_other_hosts(const struct ovsdb_idl *idl, struct sset *others)
{
    const struct pvrec_switch *row;

    PVREC_SWITCH_FOR_EACH (row, idl) {
        for (size_t i = 0; i < row->n_hosts; i++) {
            if (strcmp(row->hosts[i], current.host) != 0) {
                sset_add_and_free(others, scoped_key(row->name,
                                                     row->hosts[i]));
            }
        }
    }
}

static void
read_ports(const struct ovsdb_idl *idl)
{
    struct shash groups = SHASH_INITIALIZER(&groups);
    struct sset others = SSET_INITIALIZER(&others);
    const struct pvrec_port_group *group;
    const struct pvrec_port *row;

    PVREC_PORT_GROUP_FOR_EACH (group, idl) {
        shash_add_nocopy(&groups, scoped_key(group->switch_, group->name),
                         group);
    }
    find_other_hosts(idl, &others);
    PVREC_PORT_FOR_EACH (row, idl) {
        if (!row->created_by[0] && row->requested_host
            && sset_contains(&current.bridges, row->switch_)) {
            char *key = scoped_key(row->switch_, row->requested_host);

            if (!sset_contains(&others, key) || is_listed(row)) {
                add_port(row, &groups);
            }
            free(key);
        }
    }
    sset_destroy(&others);
    shash_destroy(&groups);
}

static void
read_uplinks(const struct ovsdb_idl *idl)
{
    const struct pvrec_uplink_definition *row;

    PVREC_UPLINK_DEFINITION_FOR_EACH (row, idl) {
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

/* Replaces the definitions by those that 'idl' has for 'host'.  Returns false
 * if there were none and are none, in the same database. */
bool
definitions_read(const struct ovsdb_idl *idl, const char *host)
{
    const struct pvrec_global *global = pvrec_global_first(idl);
    char *source = (global
                    ? xasprintf("%s/"UUID_FMT, host,
                                UUID_ARGS(&global->header_.uuid))
                    : NULL);
    bool changed = (!sset_is_empty(&current.bridges)
                    || !nullable_string_is_equal(source, current.source));

    definitions_clear();
    current.host = xstrdup(host);
    current.source = source;
    if (source) {
        definitions_add_switches(idl, host, &current.bridges);
    }
    if (sset_is_empty(&current.bridges)) {
        return changed;
    }
    read_ports(idl);
    read_uplinks(idl);
    return true;
}
