/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/guard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bitmap.h"
#include "common/setting.h"
#include "common/value.h"
#include "ctl/inherit.h"
#include "db-ctl-base.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "util.h"

#define PEERS_REMEDY                                                    \
    "set allowed_peers=" SETTING_NOBODY " to admit no peer, or "        \
    "allowed_peers=" SETTING_EVERYBODY " to admit all"

enum peers { PEERS_UNSET, PEERS_EVERYBODY, PEERS_LISTED };

/* What restricts a port or a port group. */
struct access {
    enum peers peers;
    struct sset list;           /* The items of allowed_peers. */
    bool inherited;             /* Are they its group's? */
    bool lists_gids;
    bool bound;                 /* Does a host have the port by itself? */
};

static bool active;             /* May a command change the database? */
static struct shash before = SHASH_INITIALIZER(&before);   /* By port_key(). */
static struct sset warnings = SSET_INITIALIZER(&warnings); /* Printed. */

void
guard_pre(const struct ctl_command *command, struct ovsdb_idl *idl)
{
    static const struct ovsdb_idl_column *const columns[] = {
        &pvrec_port_col_switch_, &pvrec_port_col_name,
        &pvrec_port_col_created_by, &pvrec_port_col_allowed_peers,
        &pvrec_port_col_allowed_gids, &pvrec_port_binding_col_switch_,
        &pvrec_port_binding_col_port, &pvrec_port_binding_col_options,
        &pvrec_port_col_inherited, &pvrec_port_group_col_switch_,
        &pvrec_port_group_col_name, &pvrec_port_group_col_allowed_peers,
    };

    if (command->syntax->mode == RW) {
        active = true;
        for (size_t i = 0; i < ARRAY_SIZE(columns); i++) {
            ovsdb_idl_add_column(idl, columns[i]);
        }
    }
}

/* Returns the malloc()ed name of a port, as messages have it. */
static char *
port_key(const char *switch_, const char *name)
{
    return xasprintf("port %s of switch %s", name, switch_);
}

/* Adds what has the 'n' allowed 'peers' to 'table', which takes 'key' over. */
static struct access *
add_access(struct shash *table, char *key, char *const peers[], size_t n)
{
    struct access *access = xzalloc(sizeof *access);

    access->peers = (!n ? PEERS_UNSET
                     : n == 1 && value_is_word(peers[0], SETTING_EVERYBODY)
                     ? PEERS_EVERYBODY : PEERS_LISTED);
    sset_init(&access->list);
    for (size_t i = 0; i < n; i++) {
        if (!value_is_word(peers[i], SETTING_NOBODY)) {
            sset_add(&access->list, peers[i]);
        }
    }
    shash_add_nocopy(table, key, access);
    return access;
}

static void
clear_table(struct shash *table)
{
    struct shash_node *node;

    SHASH_FOR_EACH (node, table) {
        sset_destroy(&((struct access *) node->data)->list);
    }
    shash_clear_free_data(table);
}

/* Adds a "struct access" for each port and port group to 'table'.  Agents
 * ignore the settings in a row that a host made. */
static void
take_stock(const struct ovsdb_idl *idl, struct shash *table)
{
    const struct pvrec_port_binding *binding;
    const struct pvrec_port_group *group;
    const struct pvrec_port *port;

    PVREC_PORT_GROUP_FOR_EACH (group, idl) {
        add_access(table, xasprintf("port group %s of switch %s", group->name,
                                    group->switch_),
                   group->allowed_peers, group->n_allowed_peers);
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        bool counts = !port->created_by[0];
        struct access *access = add_access(
            table, port_key(port->switch_, port->name), port->allowed_peers,
            counts ? port->n_allowed_peers : 0);

        access->inherited = !inherit_owns_peers(port);
        access->lists_gids = counts && port->n_allowed_gids;
    }
    PVREC_PORT_BINDING_FOR_EACH (binding, idl) {
        char *key = port_key(binding->switch_, binding->port);
        struct access *access = shash_find_data(table, key);

        if (access && !smap_get(&binding->options, "defined")) {
            access->bound = true;
        }
        free(key);
    }
}

void
guard_begin(const struct ovsdb_idl *idl)
{
    clear_table(&before);
    if (active) {
        take_stock(idl, &before);
    }
}

/* Refuses a list that this transaction wrote, if agents would not take each
 * item for what it says. */
static void
check_peers(const struct ovsdb_idl_row *row,
            const struct ovsdb_idl_column *column, const char *name,
            char *const peers[], size_t n)
{
    const struct ovsdb_idl_table_class *table = row->table->class_;

    if (!row->written
        || !bitmap_is_set(row->written, column - table->columns)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        char *clean = NULL;
        char *must = setting_parse_peer(peers[i], &clean);

        if (must) {
            ctl_fatal("allowed_peers of %s %s %s, not \"%s\"", table->name,
                      name, must, peers[i]);
        }
        if (n > 1 && !strcmp(clean, SETTING_EVERYBODY)) {
            ctl_fatal("allowed_peers of %s %s cannot have \"" SETTING_EVERYBODY
                      "\" beside other peers: set the whole list",
                      table->name, name);
        }
        free(clean);
    }
}

/* Refuses the change that 'sentence', which it takes over, describes, or
 * prints it once. */
static void
object(bool refuse, char *sentence)
{
    if (refuse) {
        ctl_fatal("nothing was changed, because afterwards %s", sentence);
    }
    if (sset_add(&warnings, sentence)) {
        ovs_error(0, "warning: %s", sentence);
    }
    free(sentence);
}

static bool
has_new_item(const struct sset *old, const struct sset *new)
{
    const char *item;

    SSET_FOR_EACH (item, new) {
        if (!sset_contains(old, item)) {
            return true;
        }
    }
    return false;
}

/* 'new' is NULL if the port has no row any more. */
static void
compare(const char *port, const struct access *old, const struct access *new,
        bool removes)
{
    if (!new) {
        if (old->bound && (old->peers == PEERS_LISTED || old->lists_gids)) {
            object(false, xasprintf(
                "%s loses its allowed_peers and allowed_gids with its "
                "row, but stays on its host: delete it there too (ovs-vsctl "
                "del-port)", port));
        }
        return;
    }
    if (old->peers == PEERS_LISTED && new->peers == PEERS_UNSET) {
        object(removes, xasprintf("%s has no allowed_peers, which admits "
                                  "every peer: " PEERS_REMEDY, port));
    } else if (old->peers == PEERS_LISTED && !old->inherited && new->inherited
               && has_new_item(&old->list, &new->list)) {
        object(removes, xasprintf("%s has its group's allowed_peers, which "
                                  "admit more peers: " PEERS_REMEDY, port));
    }
    if (old->lists_gids && !new->lists_gids) {
        object(removes, xasprintf(
            "%s has no allowed_gids, which allows it every address%s",
            port, removes ? ": if that is meant, use \"clear\"" : ""));
    }
}

/* Judges what the 'n' 'commands' did.  Does not return if it refuses. */
void
guard_end(const struct ovsdb_idl *idl, const struct ctl_command *commands,
          size_t n)
{
    struct shash after = SHASH_INITIALIZER(&after);
    const struct pvrec_port_group *group;
    const struct pvrec_port *port;
    const struct shash_node *node;
    bool removes = false;

    if (!active) {
        return;
    }
    PVREC_PORT_GROUP_FOR_EACH (group, idl) {
        check_peers(&group->header_, &pvrec_port_group_col_allowed_peers,
                    group->name, group->allowed_peers, group->n_allowed_peers);
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        check_peers(&port->header_, &pvrec_port_col_allowed_peers, port->name,
                    port->allowed_peers, port->n_allowed_peers);
    }
    for (size_t i = 0; i < n; i++) {
        removes = removes || !strcmp(commands[i].syntax->name, "remove");
    }
    take_stock(idl, &after);
    SHASH_FOR_EACH (node, &before) {
        compare(node->name, node->data, shash_find_data(&after, node->name),
                removes);
    }
    clear_table(&after);
    shash_destroy(&after);
}
