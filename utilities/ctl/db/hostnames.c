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

/* Does a definition use 'name' as the id of a host? */
static bool
is_defined_id(const struct ovsdb_idl *idl, const char *name)
{
    const struct pvrec_uplink_definition *uplink;
    const struct pvrec_switch *sw;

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

/* How well a typed name fits a hostname. */
enum fit { FIT_NONE, FIT_FIRST_LABEL, FIT_OTHER_CASE, FIT_EXACT };

static enum fit
get_fit(const char *name, const char *hostname)
{
    size_t n = strcspn(hostname, ".");

    return !host_names_is_hostname(hostname) ? FIT_NONE
           : !strcmp(name, hostname) ? FIT_EXACT
           : !strcasecmp(name, hostname) ? FIT_OTHER_CASE
           : strlen(name) == n && !strncasecmp(name, hostname, n)
           ? FIT_FIRST_LABEL : FIT_NONE;
}

/* Returns the only host whose hostname 'name' fits best, or NULL.  Stores that
 * fit in '*bestp', which is FIT_NONE if 'name' is a system-id. */
static const struct pvrec_host *
find_by_hostname(const struct ovsdb_idl *idl, const char *name,
                 enum fit *bestp)
{
    const struct pvrec_host *row, *found = NULL;

    *bestp = FIT_NONE;
    if (!host_names_is_hostname(name) || pvctl_host_find(name)) {
        return NULL;
    }
    PVREC_HOST_FOR_EACH (row, idl) {
        enum fit fit = get_fit(name, row->hostname);

        if (fit >= *bestp) {
            found = fit > *bestp ? row : NULL;
            *bestp = fit;
        }
    }
    if (*bestp != FIT_NONE && is_defined_id(idl, name)) {
        *bestp = FIT_NONE;
        return NULL;
    }
    return found;
}

/* As hostnames_resolve(), without a word. */
const char *
hostnames_look_up(const struct ovsdb_idl *idl, const char *name)
{
    enum fit best = FIT_NONE;
    const struct pvrec_host *found = find_by_hostname(idl, name, &best);

    return found ? found->name : name;
}

/* Returns the id of the host whose hostname 'name' fits best, or else 'name'.
 * Sets ctx->error if several hosts fit equally. */
const char *
hostnames_resolve(struct ctl_context *ctx, const char *name)
{
    enum fit best = FIT_NONE;
    const struct pvrec_host *found
        = ctx->error ? NULL : find_by_hostname(ctx->idl, name, &best);

    if (!found && best != FIT_NONE) {
        ctl_error(ctx, "several hosts have the hostname %s; give %sthe "
                  "system-id, which \"host-list\" shows", name,
                  best == FIT_FIRST_LABEL ? "the domain too, or " : "");
    }
    return found ? announce(found) : name;
}

/* Returns the host that 'name' names, or NULL with ctx->error set. */
const struct pvrec_host *
hostnames_get_host(struct ctl_context *ctx, const char *name)
{
    const struct pvrec_host *host = pvctl_host_find(
        hostnames_resolve(ctx, name));

    if (!host && !ctx->error) {
        ctl_error(ctx, "no host %s; \"host-list\" shows what there is (a "
                  "host's name is its external_ids:system-id)", name);
    }
    return host;
}
