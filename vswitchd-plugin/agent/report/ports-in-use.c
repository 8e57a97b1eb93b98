/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/ports-in-use.h"

#include <stdlib.h>
#include <string.h>

#include "agent/port/active-ports.h"
#include "agent/port/port.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "openvswitch/poll-loop.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "timeval.h"

#define REST_MS 1000            /* Between two changes of 'current'. */

static struct sset current = SSET_INITIALIZER(&current);
static bool was_resuming;               /* At the last update(). */
static long long int rest_until;        /* In time_msec(). */

/* A device without a QEMU is no use. */
bool
ports_in_use_has(const struct port *port)
{
    const struct session *s = NULL;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (!s->vm || s->vm->presence != PORT_VM_ABSENT) {
            return true;
        }
    }
    return false;
}

static bool
is_outdated(void)
{
    const struct port *port;
    size_t n = 0;

    ACTIVE_PORT_FOR_EACH (port) {
        if (ports_in_use_has(port)) {
            if (!sset_contains(&current, port->name)) {
                return true;
            }
            n++;
        }
    }
    return n != sset_count(&current) || was_resuming != registry_is_resuming();
}

static void
update(void)
{
    const struct port *port;

    was_resuming = registry_is_resuming();
    sset_clear(&current);
    ACTIVE_PORT_FOR_EACH (port) {
        if (ports_in_use_has(port)) {
            sset_add(&current, port->name);
        }
    }
}

/* Returns true if the row is to be written anew. */
bool
ports_in_use_run(void)
{
    if (time_msec() < rest_until || !is_outdated()) {
        return false;
    }
    rest_until = time_msec() + REST_MS;
    update();
    return true;
}

void
ports_in_use_wait(void)
{
    if (is_outdated()) {
        poll_timer_wait_until(rest_until);
    } else if (was_resuming) {
        poll_timer_wait(REGISTRY_RESUME_MS - registry_get_age_ms());
    }
}

/* The sessions of the last agent may have yet to attach to a resuming one. */
static void
write_row(const struct pvrec_host_private *row)
{
    struct sset all;

    sset_clone(&all, &current);
    if (was_resuming) {
        sset_add_array(&all, row->ports_in_use, row->n_ports_in_use);
    }

    const char **names = sset_array(&all);
    pvrec_host_private_set_ports_in_use(row, names, sset_count(&all));
    free((void *) names);
    sset_destroy(&all);
    pvrec_host_private_set_resuming(row, was_resuming);
}

/* Updates the row of 'host' in the transaction under way.  Each transaction
 * has the present state, so "pvrdma-ctl sync" waits for that too. */
void
ports_in_use_sync(struct ovsdb_idl *idl, const char *host)
{
    const struct pvrec_host_private *row;

    update();
    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        if (!strcmp(row->host, host)) {
            write_row(row);
        }
    }
}
