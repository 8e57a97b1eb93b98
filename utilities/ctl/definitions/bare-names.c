/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/bare-names.h"

#include <stdlib.h>
#include <string.h>

#include "common/peer-list.h"
#include "ctl/base/warnings.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/inherit.h"
#include "ovsdb-idl-provider.h"
#include "smap.h"
#include "sset.h"
#include "svec.h"
#include "util.h"

/* A port or a port group.  Writing its row invalidates 'peers'. */
struct owner {
    const struct pvrec_port *port;              /* NULL for a group. */
    const struct pvrec_port_group *group;       /* NULL for a port. */
    const char *switch_;
    const char *name;
    const struct smap *external_ids;
    const struct ovsdb_idl_column *column;      /* Its allowed_peers. */
    char *const *peers;                         /* The column's items. */
    size_t n_peers;
};

#define OWNER_FMT "port %s%s of switch %s"
#define OWNER_ARGS(O) (O)->group ? "group " : "", (O)->name, (O)->switch_

static struct owner
get_owner(const struct ovsdb_idl_row *row)
{
    if (row->table->class_ == &pvrec_table_port) {
        const struct pvrec_port *port
            = CONTAINER_OF(row, struct pvrec_port, header_);

        return (struct owner) {
            port, NULL, port->switch_, port->name, &port->external_ids,
            &pvrec_port_col_allowed_peers, port->allowed_peers,
            port->n_allowed_peers,
        };
    }

    const struct pvrec_port_group *group
        = CONTAINER_OF(row, struct pvrec_port_group, header_);
    return (struct owner) {
        NULL, group, group->switch_, group->name, &group->external_ids,
        &pvrec_port_group_col_allowed_peers, group->allowed_peers,
        group->n_allowed_peers,
    };
}

static void
set_peers(const struct owner *o, const struct sset *items)
{
    const char **array = sset_array(items);

    if (o->port) {
        pvrec_port_set_allowed_peers(o->port, array, sset_count(items));
    } else {
        pvrec_port_group_set_allowed_peers(o->group, array, sset_count(items));
    }
    free((void *) array);
}

static void
set_record(const struct owner *o, const struct sset *names)
{
    const char **sorted = sset_sort(names);
    char *value = inherit_join((char *const *) sorted, sset_count(names));
    struct smap ids;

    smap_clone(&ids, o->external_ids);
    smap_remove(&ids, BARE_NAMES_KEY);
    if (!sset_is_empty(names)) {
        smap_add(&ids, BARE_NAMES_KEY, value);
    }
    if (smap_equal(&ids, o->external_ids)) {
        /* Most rows have no record, and get none. */
    } else if (o->port) {
        pvrec_port_verify_external_ids(o->port);
        pvrec_port_set_external_ids(o->port, &ids);
    } else {
        pvrec_port_group_verify_external_ids(o->group);
        pvrec_port_group_set_external_ids(o->group, &ids);
    }
    smap_destroy(&ids);
    free(value);
    free((void *) sorted);
}

/* Adds the recorded names whose groups the list has.  Another client may have
 * changed the list without the record. */
static void
add_recorded(const struct owner *o, struct sset *names)
{
    const char *value = smap_get(o->external_ids, BARE_NAMES_KEY);
    struct sset recorded;

    if (!value) {
        return;
    }
    sset_from_delimited_string(&recorded, value, ",");
    for (size_t i = 0; i < o->n_peers; i++) {
        const char *group = peer_list_get_group(o->peers[i]);

        if (group && sset_contains(&recorded, group)) {
            sset_add(names, group);
        }
    }
    sset_destroy(&recorded);
}

/* Initializes 'names' with the groups that the own list of 'row' has by a bare
 * name. */
void
bare_names_get(const struct ovsdb_idl_row *row, struct sset *names)
{
    struct owner o = get_owner(row);

    sset_init(names);
    if (smap_get(o.external_ids, BARE_NAMES_KEY)
        && (o.group || (!o.port->created_by[0]
                        && inherit_owns_peers(o.port)))) {
        add_recorded(&o, names);
    }
}

/* Writes each group of 'names' that the list of 'row' has as its bare name
 * again, for bare_names_resolve(). */
void
bare_names_respell(const struct ovsdb_idl_row *row, const struct sset *names)
{
    struct sset items = SSET_INITIALIZER(&items);
    struct owner o = get_owner(row);

    for (size_t i = 0; i < o.n_peers; i++) {
        const char *group = peer_list_get_group(o.peers[i]);
        bool is_bare = (group && sset_contains(names, group)
                        && pvctl_group_find(o.switch_, group));

        sset_add(&items, is_bare ? group : o.peers[i]);
    }
    set_peers(&o, &items);
    sset_destroy(&items);
}

/* Returns what makes a name a group's in the lists of 'switch_'.  On a switch
 * that is called "group", "group/NAME" is SWITCH/PORT. */
const char *
bare_names_group_prefix(const char *switch_)
{
    return strcmp(switch_, "group") ? PEER_LIST_GROUP : "portgroup/";
}

static void
warn_of_port(const struct owner *o, const char *name, bool was_group)
{
    warnings_add("the peer %s of "OWNER_FMT" %s; write %s%s for the port "
                 "group, or " PEER_LIST_PORT "%s for the port", name,
                 OWNER_ARGS(o),
                 was_group ? "now stands for the port of that name, and no "
                             "longer for the port group" : "stands for a port",
                 bare_names_group_prefix(o->switch_), name, name);
}

/* Adds the meaning of the bare 'name' of a group to 'items', which has the
 * list's other items.  Adds 'name' to 'names' if that is the group. */
static void
resolve_name(const struct ovsdb_idl_row *row, const struct owner *o,
             const char *name, struct sset *items, struct sset *names)
{
    char *group = xasprintf(PEER_LIST_GROUP "%s", name);

    if (sset_contains(items, name)) {
        /* The list has the port by an explicit spelling too. */
    } else if (pvctl_port_find(o->switch_, name)
               || !clean_is_new(row, o->column, name, NULL)) {
        sset_add(items, name);
        if (!sset_contains(items, group)) {
            warn_of_port(o, name, !clean_is_new(row, o->column, group, NULL));
        }
    } else if (sset_add(items, group)) {
        sset_add(names, name);
        warnings_add("the peer %s of "OWNER_FMT" stands for a whole port "
                     "group until a port of that name is defined; write %s%s "
                     "for the port group, or " PEER_LIST_PORT "%s for the "
                     "port", name, OWNER_ARGS(o),
                     bare_names_group_prefix(o->switch_), name, name);
    }
    free(group);
}

/* The transaction has written the list, which has the items as typed. */
static void
resolve_list(const struct ovsdb_idl_row *row, const struct owner *o)
{
    struct sset items = SSET_INITIALIZER(&items);
    struct sset names = SSET_INITIALIZER(&names);
    struct svec bare = SVEC_EMPTY_INITIALIZER;

    for (size_t i = 0; i < o->n_peers; i++) {
        const char *s = o->peers[i];

        if (clean_peer_is_bare_group(o->switch_, s)) {
            svec_add(&bare, s);
        } else {
            sset_add_and_free(&items, clean_is_new(row, o->column, s, NULL)
                              ? clean_new_peer(o->switch_, s) : xstrdup(s));
        }
    }
    for (size_t i = 0; i < bare.n; i++) {
        resolve_name(row, o, bare.names[i], &items, &names);
    }
    set_peers(o, &items);
    set_record(o, &names);
    svec_destroy(&bare);
    sset_destroy(&names);
    sset_destroy(&items);
}

/* Does the transaction write an operator's row for the port 'name'? */
static bool
defines_port(const char *switch_, const char *name)
{
    const struct pvrec_port *port = pvctl_port_find(switch_, name);

    return port && !port->created_by[0]
           && pvctl_row_is_written(&port->header_);
}

/* The transaction has left the list alone, but may define one of its names. */
static void
follow_ports(const struct ovsdb_idl_row *row, const struct owner *o)
{
    struct sset items = SSET_INITIALIZER(&items);
    bool changed = false;
    struct sset names;

    bare_names_get(row, &names);
    for (size_t i = 0; i < o->n_peers; i++) {
        const char *group = peer_list_get_group(o->peers[i]);

        if (group && sset_contains(&names, group)
            && defines_port(o->switch_, group)) {
            warn_of_port(o, group, true);
            sset_find_and_delete(&names, group);
            sset_add(&items, group);
            changed = true;
        } else {
            sset_add(&items, o->peers[i]);
        }
    }
    if (changed) {
        set_peers(o, &items);
        set_record(o, &names);
    }
    sset_destroy(&names);
    sset_destroy(&items);
}

/* Gives the list of 'row' its clean form, once the transaction has all its
 * ports and groups.  'has_ports' is that of clean_run(). */
void
bare_names_resolve(const struct ovsdb_idl_row *row, bool has_ports)
{
    struct owner o = get_owner(row);

    if (pvctl_column_is_written(row, o.column)) {
        resolve_list(row, &o);
    } else if (has_ports && smap_get(o.external_ids, BARE_NAMES_KEY)) {
        follow_ports(row, &o);
    }
}
