/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/unused-rows.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/replica.h"
#include "agent/util/port-map.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

#define GRACE_MS 5000

/* The ports whose rows this host has created; without data. */
static struct port_map created = PORT_MAP_INITIALIZER(&created);

/* For each unused row, by its key, the time_msec() at which it goes. */
static struct shash deadlines = SHASH_INITIALIZER(&deadlines);
static struct scope unused = SCOPE_INITIALIZER(&unused, false); /* Of those. */
static long long int due = LLONG_MAX;   /* The earliest that is to come. */

/* Returns when unused_rows_collect() has to be called next. */
long long int
unused_rows_get_due(void)
{
    return due;
}

void
unused_rows_clear(void)
{
    shash_clear_free_data(&deadlines);
    scope_uninit(&unused);
    port_map_drop(&created, &scope_of_all, free);
    due = LLONG_MAX;
}

/* Takes in the rows in 'scope'. */
void
unused_rows_read(const struct replica *db, const char *host,
                 const struct scope *scope)
{
    const struct pvrec_port *port;

    port_map_drop(&created, scope, free);
    SELECTION_FOR_EACH (port, replica_select(db, REPLICA_PORTS, scope)) {
        if (!strcmp(port->created_by, host)) {
            port_map_add(&created, port->switch_, port->name, NULL);
        }
    }
}

/* Adds to 'names' the switches in which 'host' created rows.  Their other rows
 * tell whether these are in use. */
void
unused_rows_add_switches(const struct ovsdb_idl *idl, const char *host,
                         struct sset *names)
{
    const struct port_map_node *port;
    const struct pvrec_switch *sw;

    PVREC_SWITCH_FOR_EACH (sw, idl) {
        if (!strcmp(sw->created_by, host)) {
            sset_add(names, sw->name);
        }
    }
    PORT_MAP_FOR_EACH (port, &created) {
        sset_add(names, port->bridge);
    }
}

static char *
port_key(const char *bridge, const char *port)
{
    return xasprintf("%s\t%s", bridge, port);
}

static bool
is_bound(const struct replica *db, const struct pvrec_port *port)
{
    const struct pvrec_port_binding *row;

    SELECTION_FOR_EACH (row, replica_find(db, REPLICA_BINDINGS, port->name)) {
        if (!strcmp(row->switch_, port->switch_)) {
            return true;
        }
    }
    return false;
}

/* Removes the switches that are in use from 'switches'.  A port that is to be
 * collected does not keep its switch. */
static void
remove_used(const struct ovsdb_idl *idl, const char *host,
            struct shash *switches)
{
    const struct pvrec_native_endpoint *native;
    const struct pvrec_port_binding *binding;
    const struct pvrec_uplink *uplink;
    const struct pvrec_port *port;

    for (binding = pvrec_port_binding_first(idl);
         binding && !shash_is_empty(switches);
         binding = pvrec_port_binding_next(binding)) {
        shash_find_and_delete(switches, binding->switch_);
    }
    for (port = pvrec_port_first(idl); port && !shash_is_empty(switches);
         port = pvrec_port_next(port)) {
        if (strcmp(port->created_by, host) != 0) {
            shash_find_and_delete(switches, port->switch_);
        }
    }
    PVREC_UPLINK_FOR_EACH (uplink, idl) {
        shash_find_and_delete(switches, uplink->switch_);
    }
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, idl) {
        shash_find_and_delete(switches, native->switch_);
    }
}

/* Notes that the row 'key' is unused, and returns true if its grace period is
 * over.  'old' has the deadlines of the last collection. */
static bool
has_expired(const char *key, const struct shash *old, long long int now)
{
    const long long int *known = shash_find_data(old, key);
    long long int deadline = known ? *known : now + GRACE_MS;

    shash_add(&deadlines, key, xmemdup(&deadline, sizeof deadline));
    if (deadline > now) {
        due = MIN(due, deadline);
    }
    return deadline <= now;
}

/* Deletes the unused rows that 'host' created, in the transaction under way:
 * all of them if 'at_once', else those whose grace period is over.  Ports
 * outside 'changed' are as much in use as at the last collection. */
void
unused_rows_collect(const struct replica *db, const char *host,
                    const struct scope *changed, bool at_once)
{
    struct shash switches = SHASH_INITIALIZER(&switches);
    struct scope scope = SCOPE_INITIALIZER(&scope, false);
    struct shash old = SHASH_INITIALIZER(&old);
    long long int now = time_msec();
    const struct shash_node *node;
    const struct pvrec_switch *sw;
    const struct pvrec_port *port;

    shash_swap(&old, &deadlines);
    due = LLONG_MAX;
    scope_move(&scope, &unused);
    scope_add(&scope, changed);
    SELECTION_FOR_EACH (port, replica_select(db, REPLICA_PORTS, &scope)) {
        if (strcmp(port->created_by, host) != 0 || is_bound(db, port)) {
            continue;
        }
        char *key = port_key(port->switch_, port->name);

        sset_add(&unused.ports, port->name);
        if (at_once || has_expired(key, &old, now)) {
            pvrec_port_verify_created_by(port);     /* Not taken over. */
            pvrec_port_delete(port);
        }
        free(key);
    }
    PVREC_SWITCH_FOR_EACH (sw, db->idl) {
        if (!strcmp(sw->created_by, host)) {
            shash_add(&switches, sw->name, sw);
        }
    }
    remove_used(db->idl, host, &switches);
    SHASH_FOR_EACH (node, &switches) {
        if (at_once || has_expired(node->name, &old, now)) {
            pvrec_switch_verify_created_by(node->data);
            pvrec_switch_delete(node->data);
        }
    }
    shash_destroy(&switches);
    shash_destroy_free_data(&old);
    scope_uninit(&scope);
}
