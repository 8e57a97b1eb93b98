/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/nqn-owners.h"

#include <stdlib.h>
#include <string.h>

#include "common/nqn.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "util.h"
#include "wire/port-msg-vm.h"

const char *const nqn_right_keys[N_NQN_RIGHTS] = {
    [NQN_DECLARED] = "host-nqns/",
    [NQN_OF_HOST] = "host-nqn",
    [NQN_USED] = "used-nqns/",
};

void
nqn_claims_init(struct nqn_claims *claims)
{
    for (int i = 0; i < N_NQN_RIGHTS; i++) {
        sset_init(&claims->by_right[i]);
    }
}

void
nqn_claims_uninit(struct nqn_claims *claims)
{
    for (int i = 0; i < N_NQN_RIGHTS; i++) {
        sset_destroy(&claims->by_right[i]);
    }
}

/* Returns the right that decides; NQN_USED if there is no claim. */
enum nqn_right
nqn_claims_get_right(const struct nqn_claims *claims)
{
    return !sset_is_empty(&claims->by_right[NQN_DECLARED]) ? NQN_DECLARED
           : !sset_is_empty(&claims->by_right[NQN_OF_HOST]) ? NQN_OF_HOST
           : NQN_USED;
}

/* Returns the owner that keeps the VM of 'port' from the NQN, or NULL.  Two
 * hosts can each let a VM begin to use an NQN, so the first name wins. */
const char *
nqn_claims_find_rival(const struct nqn_claims *claims, const char *port)
{
    enum nqn_right right = nqn_claims_get_right(claims);
    const struct sset *owners = &claims->by_right[right];
    const char *first = NULL, *owner = NULL;

    if (right == NQN_DECLARED && sset_contains(owners, port)) {
        return NULL;
    }
    SSET_FOR_EACH (owner, owners) {
        first = !first || strcmp(owner, first) < 0 ? owner : first;
    }
    return right == NQN_USED && first && !strcmp(first, port) ? NULL : first;
}

/* Adds a claim to each NQN in 'list'. */
void
nqn_table_add(struct shash *table, const char *list, enum nqn_right right,
              const char *claimant)
{
    const char *nqn = NULL;
    struct sset nqns;

    sset_from_delimited_string(&nqns, list, ",");
    SSET_FOR_EACH (nqn, &nqns) {
        struct nqn_claims *claims = shash_find_data(table, nqn);

        if (!claims) {
            claims = xmalloc(sizeof *claims);
            nqn_claims_init(claims);
            shash_add(table, nqn, claims);
        }
        sset_add(&claims->by_right[right], claimant);
    }
    sset_destroy(&nqns);
}

/* Returns what follows the key of 'right' in 'key', or NULL. */
static const char *
skip(const char *key, enum nqn_right right)
{
    size_t n = strlen(nqn_right_keys[right]);

    return strncmp(key, nqn_right_keys[right], n) ? NULL : key + n;
}

/* Returns the port that makes the claim 'key' of Host:features, or NULL. */
static const char *
get_port(const char *key)
{
    const char *declarer = skip(key, NQN_DECLARED);

    return declarer ? declarer : skip(key, NQN_USED);
}

/* Fills the empty 'claimants' with the deleted ports for which 'host' still
 * claims NQNs.  A host writes its claims and its bindings together, so only
 * the deletion of a port leaves the one without the other.  A port that was
 * made by hand outlives that, and returns with its host.
 *
 * 'idl' has the bindings of 'switches', or of all if that is NULL. */
void
nqn_find_deleted_ports(const struct ovsdb_idl *idl,
                       const struct pvrec_host *host,
                       const struct sset *switches, struct sset *claimants)
{
    const struct pvrec_port_binding *binding = NULL;
    const struct smap_node *node = NULL;

    SMAP_FOR_EACH (node, &host->features) {
        const char *port = get_port(node->key);
        const char *slash = port ? strrchr(port, '/') : NULL;

        if (slash) {
            char *switch_ = xmemdup0(port, slash - port);

            if (!switches || sset_contains(switches, switch_)) {
                sset_add(claimants, port);
            }
            free(switch_);
        }
    }
    SMAP_FOR_EACH (node, &host->features) {
        const char *user = skip(node->key, NQN_USED);

        if (user && strtoull(node->value, NULL, 16) & PORT_VM_ID_BY_HAND) {
            sset_find_and_delete(claimants, user);
        }
    }
    for (binding = pvrec_port_binding_first(idl);
         binding && !sset_is_empty(claimants);
         binding = pvrec_port_binding_next(binding)) {
        if (!strcmp(binding->host, host->name)) {
            char *port = xasprintf("%s/%s", binding->switch_, binding->port);

            sset_find_and_delete(claimants, port);
            free(port);
        }
    }
}

/* Adds the claims in the 'features' of 'host', except those of the ports in
 * 'ignored', which may be NULL. */
void
nqn_table_read(struct shash *table, const char *host,
               const struct smap *features, const struct sset *ignored)
{
    const struct smap_node *node = NULL;

    SMAP_FOR_EACH (node, features) {
        const char *port = get_port(node->key);

        if (port && ignored && sset_contains(ignored, port)) {
            continue;
        }
        if (skip(node->key, NQN_DECLARED)) {
            nqn_table_add(table, node->value, NQN_DECLARED, port);
        } else if (port) {
            nqn_table_add(table, node->value + strcspn(node->value, ","),
                          NQN_USED, port);
        } else if (!strcmp(node->key, nqn_right_keys[NQN_OF_HOST])) {
            nqn_table_add(table, node->value, NQN_OF_HOST, host);
        }
    }
}

void
nqn_table_uninit(struct shash *table)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, table) {
        nqn_claims_uninit(node->data);
    }
    shash_destroy_free_data(table);
}

/* Fills the empty 'list' with what a port declares.  'host_nqns' is its parsed
 * option, and 'domain' its DEFINITION_DOMAIN.  Either may be NULL. */
void
nqn_put_declared(struct ds *list, const char *host_nqns, const char *domain)
{
    if (host_nqns) {
        ds_put_cstr(list, host_nqns);
    }
    if (domain) {
        char *nqn = xasprintf(NQN_UUID_PREFIX "%s", domain);

        nqn_put(list, nqn);
        free(nqn);
    }
}
