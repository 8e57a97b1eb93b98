/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/unused-rows.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

#define GRACE_MS 5000

/* For each unused row, by its key, the time_msec() at which it goes. */
static struct shash deadlines = SHASH_INITIALIZER(&deadlines);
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
    due = LLONG_MAX;
}

/* Adds to 'names' the switches in which 'host' created rows.  Their other rows
 * tell whether these are in use. */
void
unused_rows_add_switches(const struct ovsdb_idl *idl, const char *host,
                         struct sset *names)
{
    const struct pvrec_switch *sw;
    const struct pvrec_port *port;

    PVREC_SWITCH_FOR_EACH (sw, idl) {
        if (!strcmp(sw->created_by, host)) {
            sset_add(names, sw->name);
        }
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        if (!strcmp(port->created_by, host)) {
            sset_add(names, port->switch_);
        }
    }
}

static char *
port_key(const char *bridge, const char *port)
{
    return xasprintf("%s\t%s", bridge, port);
}

/* Adds the keys of the ports and switches that are in use to 'used'.  A port
 * that is to be collected does not keep its switch. */
static void
find_used(const struct ovsdb_idl *idl, const char *host, struct sset *used)
{
    const struct pvrec_native_endpoint *native;
    const struct pvrec_port_binding *binding;
    const struct pvrec_uplink *uplink;
    const struct pvrec_port *port;

    PVREC_PORT_BINDING_FOR_EACH (binding, idl) {
        sset_add(used, binding->switch_);
        sset_add_and_free(used, port_key(binding->switch_, binding->port));
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        if (strcmp(port->created_by, host) != 0) {
            sset_add(used, port->switch_);
        }
    }
    PVREC_UPLINK_FOR_EACH (uplink, idl) {
        sset_add(used, uplink->switch_);
    }
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, idl) {
        sset_add(used, native->switch_);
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
 * all of them if 'at_once', else those whose grace period is over. */
void
unused_rows_collect(struct ovsdb_idl *idl, const char *host, bool at_once)
{
    struct shash old = SHASH_INITIALIZER(&old);
    struct sset used = SSET_INITIALIZER(&used);
    long long int now = time_msec();
    const struct pvrec_switch *sw;
    const struct pvrec_port *port;

    shash_swap(&old, &deadlines);
    due = LLONG_MAX;
    find_used(idl, host, &used);
    PVREC_PORT_FOR_EACH_SAFE (port, idl) {
        if (strcmp(port->created_by, host) != 0) {
            continue;
        }
        char *key = port_key(port->switch_, port->name);
        if (!sset_contains(&used, key)
            && (at_once || has_expired(key, &old, now))) {
            pvrec_port_verify_created_by(port);     /* Not taken over. */
            pvrec_port_delete(port);
        }
        free(key);
    }
    PVREC_SWITCH_FOR_EACH_SAFE (sw, idl) {
        if (!strcmp(sw->created_by, host) && !sset_contains(&used, sw->name)
            && (at_once || has_expired(sw->name, &old, now))) {
            pvrec_switch_verify_created_by(sw);
            pvrec_switch_delete(sw);
        }
    }
    sset_destroy(&used);
    shash_destroy_free_data(&old);
}
