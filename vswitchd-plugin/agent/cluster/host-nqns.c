/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/host-nqns.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/ownership.h"
#include "agent/port/port.h"
#include "agent/util/scope.h"
#include "common/definition.h"
#include "common/nqn-owners.h"
#include "common/nqn.h"
#include "dirs.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "sset.h"
#include "util.h"

/* A guest without /etc/nvme/hostnqn has another NQN after each boot.  A port
 * keeps so many: its first, and the latest. */
#define MAX_USED 16

/* By host, the table of the claims in its row. */
static struct shash hosts = SHASH_INITIALIZER(&hosts);

void
host_nqns_forget(const struct scope *scope)
{
    struct shash_node *host = NULL;

    SELECTION_FOR_EACH (host, scope_select(scope, &scope->hosts, &hosts)) {
        nqn_table_uninit(host->data);
        free(host->data);
        shash_delete(&hosts, host);
    }
}

static void
read_host(const struct pvrec_host *host)
{
    struct shash *table = xmalloc(sizeof *table);

    shash_init(table);
    shash_add(&hosts, host->name, table);
    nqn_table_read(table, host->name, &host->features, NULL);
}

/* Reads the hosts in 'scope' anew. */
void
host_nqns_read(const struct ovsdb_idl *idl, const struct scope *scope)
{
    const struct pvrec_host *host = NULL;

    host_nqns_forget(scope);
    PVREC_HOST_FOR_EACH (host, idl) {
        if (scope->all || sset_contains(&scope->hosts, host->name)) {
            read_host(host);
        }
    }
}

/* This host's. */

static void
put_line(struct ds *list, const char *prefix, const char *path)
{
    struct ds line = DS_EMPTY_INITIALIZER;
    FILE *file = fopen(path, "re");

    if (file && !ds_get_line(&line, file)) {
        char *nqn = xasprintf("%s%s", prefix, ds_cstr(&line));

        nqn_put(list, nqn);
        free(nqn);
    }
    if (file) {
        fclose(file);
    }
    ds_destroy(&line);
}

/* Appends those that nvme-cli would use on this host. */
static void
put_hosts(struct ds *list)
{
    char *path = xasprintf("%s/nvme/hostnqn", ovs_sysconfdir());

    put_line(list, "", path);
    put_line(list, NQN_UUID_PREFIX, "/sys/class/dmi/id/product_uuid");
    free(path);
}

static void
put_declared(struct ds *list, const struct port *port)
{
    const struct logical_port *lp = logical_port_lookup(port->bridge,
                                                        port->name);

    nqn_put_declared(list, port->options.host_nqns, lp ? lp->domain : NULL);
}

/* Returns true if the port has any. */
static bool
add_port(struct port *port, const struct smap *old, struct smap *features)
{
    char *declared = xasprintf("%s%s/%s", nqn_right_keys[NQN_DECLARED],
                               port->bridge, port->name);
    char *used = xasprintf("%s%s/%s", nqn_right_keys[NQN_USED], port->bridge,
                           port->name);
    char *id = xasprintf(DEFINITION_ID_FMT ",", port->port_id);
    const char *was = smap_get_def(old, used, "");
    struct ds list = DS_EMPTY_INITIALIZER;

    put_declared(&list, port);
    if (list.length
        && (!port_stands_by(port)
            || ownership_lookup(port->bridge, port->name)->holder_is_own)) {
        smap_add(features, declared, ds_cstr(&list));
    }
    if (!port->host_nqns && !strncmp(was, id, strlen(id))) {
        port->host_nqns = xstrdup(was + strlen(id));    /* After a boot. */
    }
    if (port->host_nqns) {
        smap_add_format(features, used, "%s%s", id, port->host_nqns);
    }

    bool has_any = list.length || port->host_nqns;
    ds_destroy(&list);
    free(declared);
    free(used);
    free(id);
    return has_any;
}

/* 'old' has the features that the database has now.  Ports outside 'changed'
 * that had no NQN the last time have none. */
void
host_nqns_add_features(const struct cluster_source *source,
                       const struct scope *changed, const struct smap *old,
                       struct smap *features)
{
    static struct scope with_nqns = SCOPE_INITIALIZER(&with_nqns, false);
    struct ds list = DS_EMPTY_INITIALIZER;
    struct port *port = NULL;

    put_hosts(&list);
    if (list.length) {
        smap_add(features, nqn_right_keys[NQN_OF_HOST], ds_cstr(&list));
    }
    ds_destroy(&list);
    scope_add(&with_nqns, changed);

    struct selection ports = source->select_ports(&with_nqns);
    scope_uninit(&with_nqns);
    SELECTION_FOR_EACH (port, ports) {
        if (add_port(port, old, features)) {
            sset_add(&with_nqns.ports, port->name);
        }
    }
}

/* Questions. */

/* Adds this host's owners of 'nqn', which the database may have yet to get. */
static void
add_own(const struct hmap *ports, const char *nqn, struct nqn_claims *claims)
{
    struct ds list = DS_EMPTY_INITIALIZER;
    const struct port *port = NULL;

    HMAP_FOR_EACH (port, node, ports) {
        ds_clear(&list);
        put_declared(&list, port);

        bool declares = nqn_find(ds_cstr(&list), nqn);
        if (declares || nqn_find(port->host_nqns, nqn)) {
            sset_add_and_free(
                &claims->by_right[declares ? NQN_DECLARED : NQN_USED],
                xasprintf("%s/%s", port->bridge, port->name));
        }
    }
    ds_destroy(&list);
}

/* Returns NULL if the VM of 'port' may name 'nqn', else a malloc()ed sentence.
 */
char *
host_nqns_check(const struct hmap *ports, const char *bridge, const char *port,
                const char *nqn, host_nqns_is_void_func *is_void)
{
    char *clean = nqn_clean(nqn), *asker = xasprintf("%s/%s", bridge, port);
    const struct shash_node *host = NULL;
    struct nqn_claims claims;

    nqn_claims_init(&claims);
    SHASH_FOR_EACH (host, &hosts) {
        const struct nqn_claims *known = shash_find_data(host->data, clean);
        const char *owner = NULL;

        for (int i = 0; known && i < N_NQN_RIGHTS; i++) {
            SSET_FOR_EACH (owner, &known->by_right[i]) {
                if (!is_void(host->name, owner)) {
                    sset_add(&claims.by_right[i], owner);
                }
            }
        }
    }
    if (clean[0]) {
        add_own(ports, clean, &claims);
    }

    const char *rival = nqn_claims_find_rival(&claims, asker);
    char *refusal = !rival ? NULL : xasprintf(
        "the host NQN belongs to %s %s; give the guest its own, or both ports "
        "host-nqn=%s", nqn_claims_get_right(&claims) == NQN_OF_HOST ? "host"
                                                                    : "port",
        rival, clean);
    nqn_claims_uninit(&claims);
    free(asker);
    free(clean);
    return refusal;
}

/* Has the VM of 'port' yet to use 'nqn'? */
bool
host_nqns_is_new(const struct port *port, const char *nqn)
{
    char *clean = nqn_clean(nqn);
    bool is_new = clean[0] && !nqn_find(port->host_nqns, clean);

    free(clean);
    return is_new;
}

/* Notes that the VM of 'port' has used 'nqn', which is new. */
void
host_nqns_add(struct port *port, const char *nqn)
{
    const char *kept = port->host_nqns ? port->host_nqns : "";
    struct ds list = DS_EMPTY_INITIALIZER;
    size_t n = 1;

    for (const char *p = kept; *p; p++) {
        n += *p == ',';
    }
    if (n >= MAX_USED) {        /* The first is the likeliest to be in use. */
        size_t first = strcspn(kept, ",");

        ds_put_buffer(&list, kept, first);
        kept += first + 1 + strcspn(kept + first + 1, ",");
    }
    ds_put_cstr(&list, kept);
    nqn_put(&list, nqn);
    free(port->host_nqns);
    port->host_nqns = ds_steal_cstr(&list);
}
