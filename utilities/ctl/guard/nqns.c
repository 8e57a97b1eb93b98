/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Changes of the owners of host NQNs.  An array knows a VM by its host NQN, so
 * the owner of the NQN has the disks. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "common/nqn-owners.h"
#include "common/port-options.h"
#include "ctl/db/pvctl.h"
#include "ctl/guard/change.h"
#include "openvswitch/dynamic-string.h"
#include "util.h"

#define MAX_NAMES 10            /* Of the owners that a sentence names. */

static char *
get_claimant(const struct port_state *port)
{
    return xasprintf("%s/%s", port->sw->name, port->name);
}

/* Returns the port of 'snapshot' that is 'claimant', or NULL. */
static const struct port_state *
find_claimant(const struct snapshot *snapshot, const char *claimant)
{
    const char *slash = strrchr(claimant, '/');
    char *name = xmemdup0(claimant, slash ? (size_t) (slash - claimant) : 0);
    const struct switch_state *sw = shash_find_data(&snapshot->switches, name);

    free(name);
    return sw && slash ? shash_find_data(&sw->ports, slash + 1) : NULL;
}

/* The options of a definition do not reach a port that was made by hand. */
static bool
is_made_from_definition(const struct port_state *port)
{
    return port->is_operators && !port->by_hand && port->host
           && (port->realised || sset_contains(&port->sw->hosts, port->host));
}

/* Adds what the definitions in 'snapshot' declare to 'table'. */
static void
add_defined(struct shash *table, const struct snapshot *snapshot)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &snapshot->rows) {
        const struct port_state *port = node->data;
        bool is_made = is_made_from_definition(port);
        struct port_options options = { .host_nqns = NULL };
        struct ds list = DS_EMPTY_INITIALIZER;

        if (is_made && smap_get(&port->options, "host-nqn")) {
            free(port_options_parse(port->name, &port->options, &options));
        }
        if (is_made || port->by_hand) {
            nqn_put_declared(&list, options.host_nqns, port->domain);
        }
        if (list.length) {
            char *claimant = get_claimant(port);

            nqn_table_add(table, ds_cstr(&list), NQN_DECLARED, claimant);
            free(claimant);
        }
        port_options_uninit(&options);
        ds_destroy(&list);
    }
}

/* Initializes 'table' with the claims in 'snapshot'.  Hosts report those that
 * no definition makes. */
static void
read_claims(struct shash *table, const struct change *c,
            const struct snapshot *snapshot, const struct shash *defined)
{
    const struct pvrec_host *host = NULL;
    const struct shash_node *node = NULL;
    const char *claimant = NULL;

    shash_init(table);
    PVREC_HOST_FOR_EACH (host, c->ctx->idl) {
        struct sset deleted = SSET_INITIALIZER(&deleted);

        if (!pvctl_host_alive(host->name)) {
            nqn_find_deleted_ports(c->ctx->idl, host, NULL, &deleted);
        }
        nqn_table_read(table, host->name, &host->features, &deleted);
        sset_destroy(&deleted);
    }
    SHASH_FOR_EACH (node, defined) {
        struct nqn_claims *claims = shash_find_data(table, node->name);
        const struct nqn_claims *old = node->data;

        SSET_FOR_EACH (claimant, &old->by_right[NQN_DECLARED]) {
            if (claims) {
                sset_find_and_delete(&claims->by_right[NQN_DECLARED],
                                     claimant);
            }
        }
    }
    add_defined(table, snapshot);
}

/* Does the port 'claimant' exist before and after the change? */
static bool
stays(const struct change *c, const char *claimant)
{
    const struct port_state *old = find_claimant(c->before, claimant);
    const struct port_state *new = find_claimant(c->after, claimant);

    return old && (old->by_hand
                   || (new && new->id == old->id
                       && is_made_from_definition(new)));
}

static bool
owns(const struct nqn_claims *claims, const char *claimant)
{
    return claims
           && sset_contains(&claims->by_right[nqn_claims_get_right(claims)],
                            claimant)
           && (nqn_claims_get_right(claims) == NQN_OF_HOST
               || !nqn_claims_find_rival(claims, claimant));
}

/* Judges what the change does to the port 'claimant', which owns 'nqn' before
 * it.  'new' has the claims afterwards, or is NULL. */
static void
check_owner(struct change *c, const char *nqn, const char *claimant,
            const struct nqn_claims *new)
{
    const char *rival = new ? nqn_claims_find_rival(new, claimant) : NULL;
    const struct port_state *port = find_claimant(c->before, claimant);

    if (rival) {
        change_find(c, FINDING_TAKES, port->name,
                    nqn_claims_get_right(new) == NQN_OF_HOST
                    ? "%s goes back to host %s"
                    : "%s goes to port %s; to share it, give both ports that "
                      "host-nqn", nqn, rival);
    } else if (!owns(new, claimant)) {
        change_warn(c, PORT_STATE_FMT" no longer owns the host NQN %s, so any "
                    "VM may take it", PORT_STATE_ARGS(port), nqn);
    }
}

static bool
is_on_switch(const struct change *c, const struct snapshot *snapshot,
             const char *claimant)
{
    const struct port_state *port = find_claimant(snapshot, claimant);

    return port && !strcmp(port->sw->name, c->old->name);
}

/* 'old' and 'new' are the claims to 'nqn'; 'new' may be NULL. */
static void
check_nqn(struct change *c, const char *nqn, const struct nqn_claims *old,
          const struct nqn_claims *new)
{
    enum nqn_right right = nqn_claims_get_right(old);
    struct sset owners = SSET_INITIALIZER(&owners);
    const char *claimant = NULL;

    SSET_FOR_EACH (claimant, &old->by_right[right]) {
        if (right == NQN_OF_HOST) {
            sset_add_and_free(&owners, xasprintf("host %s", claimant));
        } else if (owns(old, claimant) && stays(c, claimant)) {
            sset_add_and_free(&owners, xasprintf("port %s", claimant));
            if (is_on_switch(c, c->before, claimant)) {
                check_owner(c, nqn, claimant, new);
            }
        }
    }

    char *list = change_join(&owners, MAX_NAMES);
    if (new && list[0]) {
        SSET_FOR_EACH (claimant, &new->by_right[NQN_DECLARED]) {
            if (!owns(old, claimant) && is_on_switch(c, c->after, claimant)) {
                change_find(c, FINDING_WIDENS,
                            find_claimant(c->after, claimant)->name,
                            "the VM may use the host NQN %s of %s", nqn, list);
            }
        }
    }
    free(list);
    sset_destroy(&owners);
}

/* Does any port get other claims?  An NQN has one owner in all switches. */
bool
nqns_may_change(const struct snapshot *before, const struct snapshot *after)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &after->rows) {
        const struct port_state *new = node->data;
        const struct port_state *old = snapshot_find_row(before, &new->uuid);
        const char *nqns = smap_get(&new->options, "host-nqn");

        if (!old ? nqns || new->domain
            : !nullable_string_is_equal(old->domain, new->domain)
              || !nullable_string_is_equal(smap_get(&old->options, "host-nqn"),
                                           nqns)
              || is_made_from_definition(old)
                 != is_made_from_definition(new)) {
            return true;
        }
    }
    return false;
}

void
nqns_check(struct change *c)
{
    struct shash defined = SHASH_INITIALIZER(&defined);
    const struct shash_node *node = NULL;
    struct shash old, new;

    add_defined(&defined, c->before);
    read_claims(&old, c, c->before, &defined);
    read_claims(&new, c, c->after, &defined);
    SHASH_FOR_EACH (node, &new) {
        struct sset *users = &((struct nqn_claims *) node->data)
                                  ->by_right[NQN_USED];
        const char *user = NULL;

        SSET_FOR_EACH_SAFE (user, users) {
            if (!stays(c, user)) {
                sset_delete(users, SSET_NODE_FROM_NAME(user));
            }
        }
    }
    SHASH_FOR_EACH (node, &old) {
        check_nqn(c, node->name, node->data,
                  shash_find_data(&new, node->name));
    }
    nqn_table_uninit(&defined);
    nqn_table_uninit(&old);
    nqn_table_uninit(&new);
}
