/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#include <config.h>

#include "agent/port/gid-claims.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/port/port.h"
#include "hash.h"
#include "openvswitch/shash.h"
#include "svec.h"
#include "util.h"

/* A port's wish for a GID.  Only a hash of switch, VLAN and GID is kept: a
 * collision merely widens a scope. */
struct want {
    struct hmap_node node;      /* In 'wants'. */
    const char *port;
};

struct wanter {
    size_t n;
    struct want wants[];
};

static struct hmap wants = HMAP_INITIALIZER(&wants);
static struct shash wanters = SHASH_INITIALIZER(&wanters);  /* By port. */

/* Widens 'scope' until no port outside wants a GID of one inside. */
void
gid_claims_add_sharers(struct scope *scope)
{
    struct svec names = SVEC_EMPTY_INITIALIZER;
    const struct want *other = NULL;
    const char *name = NULL;

    SSET_FOR_EACH (name, &scope->ports) {
        svec_add(&names, name);
    }
    for (size_t i = 0; !scope->all && i < names.n; i++) {
        const struct wanter *w = shash_find_data(&wanters, names.names[i]);

        for (size_t j = 0; w && j < w->n; j++) {
            HMAP_FOR_EACH_WITH_HASH (other, node, w->wants[j].node.hash,
                                     &wants) {
                if (sset_add(&scope->ports, other->port)) {
                    svec_add(&names, other->port);
                }
            }
        }
    }
    svec_destroy(&names);
}

static void
remove_wanter(struct shash_node *node)
{
    struct wanter *w = node->data;

    for (size_t i = 0; i < w->n; i++) {
        hmap_remove(&wants, &w->wants[i].node);
    }
    free(w);
    shash_delete(&wanters, node);
}

static void
add_wanter(const struct port *port)
{
    struct wanter *w = xmalloc(sizeof *w + port->id.n_gids * sizeof *w->wants);
    const char *name = shash_add(&wanters, port->name, w)->name;
    uint32_t basis = hash_string(port->bridge, port->vlan);

    w->n = port->id.n_gids;
    for (size_t i = 0; i < w->n; i++) {
        w->wants[i].port = name;
        hmap_insert(&wants, &w->wants[i].node,
                    hash_bytes(port->id.gids[i], 16, basis));
    }
}

/* Notes the GIDs of 'ports', which it consumes, and which are all that exist
 * in 'scope'.  Widens 'scope' by those that shared or share any. */
void
gid_claims_update(struct scope *scope, struct selection ports)
{
    struct selection old = scope_select(scope, &scope->ports, &wanters);
    const struct port *port = NULL;
    struct shash_node *node = NULL;

    gid_claims_add_sharers(scope);
    SELECTION_FOR_EACH (node, old) {
        remove_wanter(node);
    }
    SELECTION_FOR_EACH (port, ports) {
        add_wanter(port);
    }
    gid_claims_add_sharers(scope);
}

/* Who has a GID on a switch and VLAN: "bridge/vlan/gid" to port. */
static char *
claim_key(const struct port *port, size_t i)
{
    char gid[INET6_ADDRSTRLEN];

    inet_ntop(AF_INET6, port->id.gids[i], gid, sizeof gid);
    return xasprintf("%s/%u/%s", port->bridge, port->vlan, gid);
}

static void
claim_gids(struct port *port, struct shash *claims)
{
    char *conflict = NULL;

    for (size_t i = 0; i < port->id.n_gids && !conflict; i++) {
        char *key = claim_key(port, i);
        const struct port *owner = shash_find_data(claims, key);

        if (owner) {
            conflict = xasprintf("port %s on the same switch and VLAN has "
                                 "gid %s: give one of them another address",
                                 owner->name, strrchr(key, '/') + 1);
        }
        free(key);
    }
    for (size_t i = 0; i < port->id.n_gids && !conflict; i++) {
        char *key = claim_key(port, i);

        shash_add_once(claims, key, port);
        free(key);
    }
    port_set_conflict(port, conflict);
}

/* Ports claim GIDs in this order: one that keeps the GIDs it had, then one
 * that has 'changed' ones, then the others.  Among those a faulty one is
 * behind, and then one that had to stand back before: so after a restart each
 * has what it had.  Last are those that the cluster denies them.  (That
 * another host has a GID is no reason: that follows from the claims here, and
 * the ports would take turns.) */
#define N_CLAIM_RANKS 10
static int
claim_rank(const struct port *port, const struct sset *changed)
{
    return port->has_gids ? sset_contains(changed, port->name)
           : 2 + port_is_faulty(port) + 2 * port->refused + 4 * port->denied;
}

/* Decides between the 'n' ports, by name, of a scope that was widened. */
void
gid_claims_resolve(const struct port **sorted, size_t n,
                   const struct sset *changed)
{
    struct shash claims = SHASH_INITIALIZER(&claims);

    for (int rank = 0; rank < N_CLAIM_RANKS; rank++) {
        for (size_t i = 0; i < n; i++) {
            struct port *port = CONST_CAST(struct port *, sorted[i]);

            if (claim_rank(port, changed) != rank) {
                continue;
            }
            if (port_wants_gids(port)) {
                claim_gids(port, &claims);
            } else {
                port_set_conflict(port, NULL);
            }
        }
    }
    for (size_t i = 0; i < n; i++) {
        if (port_wants_gids(sorted[i])) {
            port_set_refused(CONST_CAST(struct port *, sorted[i]),
                             sorted[i]->conflict);
        }
    }
    shash_destroy(&claims);
}
