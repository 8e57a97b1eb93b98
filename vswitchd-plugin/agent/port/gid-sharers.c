/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#include <config.h>

#include "agent/port/gid-sharers.h"

#include <stdlib.h>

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
gid_sharers_add(struct scope *scope)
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
gid_sharers_update(struct scope *scope, struct selection ports)
{
    struct selection old = scope_select(scope, &scope->ports, &wanters);
    const struct port *port = NULL;
    struct shash_node *node = NULL;

    gid_sharers_add(scope);
    SELECTION_FOR_EACH (node, old) {
        remove_wanter(node);
    }
    SELECTION_FOR_EACH (port, ports) {
        add_wanter(port);
    }
    gid_sharers_add(scope);
}
