/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/db/hostnames.h"

#include <string.h>

#include "common/host-names.h"
#include "ctl/db/pvctl.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "util.h"

void
hostnames_pre(struct ovsdb_idl *idl)
{
    ovsdb_idl_add_column(idl, &pvrec_host_col_name);
    ovsdb_idl_add_column(idl, &pvrec_host_col_hostname);
}

void
hostnames_read(const struct ovsdb_idl *idl)
{
    const struct pvrec_host *row = NULL;

    host_names_clear();
    PVREC_HOST_FOR_EACH (row, idl) {
        host_names_add(row->name, row->hostname);
    }
}

static bool
is_id(const struct ovsdb_idl *idl, const char *name)
{
    const struct pvrec_uplink_definition *uplink;
    const struct pvrec_switch *sw;

    if (pvctl_host_find(name)) {
        return true;
    }
    PVREC_SWITCH_FOR_EACH (sw, idl) {
        if (pvctl_is_member(sw, name)) {
            return true;
        }
    }
    PVREC_UPLINK_DEFINITION_FOR_EACH (uplink, idl) {
        if (!strcmp(uplink->host, name)) {
            return true;
        }
    }
    return false;
}

/* Tells the operator the id of 'host', once.  Returns a copy of the id that
 * outlasts the row. */
static const char *
announce(const struct pvrec_host *host)
{
    static struct sset ids = SSET_INITIALIZER(&ids);

    if (sset_add(&ids, host->name)) {
        ovs_error(0, "host %s has the system-id %s", host->hostname,
                  host->name);
    }
    return sset_find(&ids, host->name)->name;
}

/* Returns the id of the host whose hostname is 'name', or else 'name'.  Sets
 * ctx->error if several hosts have that hostname. */
const char *
hostnames_resolve(struct ctl_context *ctx, const char *name)
{
    const struct pvrec_host *row, *found = NULL;

    if (ctx->error || !host_names_is_hostname(name) || is_id(ctx->idl, name)) {
        return name;
    }
    PVREC_HOST_FOR_EACH (row, ctx->idl) {
        if (strcmp(row->hostname, name) != 0) {
            continue;
        }
        if (found) {
            ctl_error(ctx, "several hosts have the hostname %s; give the "
                      "system-id, which \"host-list\" shows", name);
            return name;
        }
        found = row;
    }
    return found ? announce(found) : name;
}
