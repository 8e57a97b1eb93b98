/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#include <config.h>

#include "agent/util/port-map.h"

#include <stdlib.h>
#include <string.h>

#include "hash.h"
#include "util.h"

/* Adds 'data', even if the port has some already. */
void
port_map_add(struct port_map *map, const char *bridge, const char *name,
             void *data)
{
    struct port_map_node *n = xmalloc(sizeof *n);

    n->bridge = xstrdup(bridge);
    n->name = xstrdup(name);
    n->data = data;
    hmap_insert(&map->nodes, &n->node, hash_string(name, 0));
}

/* Returns the data of the port, or NULL. */
void *
port_map_find(const struct port_map *map, const char *bridge, const char *name)
{
    const struct port_map_node *n = NULL;

    HMAP_FOR_EACH_WITH_HASH (n, node, hash_string(name, 0), &map->nodes) {
        if (!strcmp(n->name, name) && !strcmp(n->bridge, bridge)) {
            return n->data;
        }
    }
    return NULL;
}

/* Selects the "struct port_map_node"s in 'scope'. */
struct selection
port_map_select(const struct port_map *map, const struct scope *scope)
{
    const struct port_map_node *n = NULL;
    struct selection s = { .n = 0 };
    const char *name = NULL;

    if (scope->all) {
        PORT_MAP_FOR_EACH (n, map) {
            selection_add(&s, n);
        }
        return s;
    }
    SSET_FOR_EACH (name, &scope->ports) {
        HMAP_FOR_EACH_WITH_HASH (n, node, hash_string(name, 0), &map->nodes) {
            selection_add(&s, strcmp(n->name, name) ? NULL : n);
        }
    }
    return s;
}

/* Removes the ports in 'scope'.  An empty map has no memory. */
void
port_map_drop(struct port_map *map, const struct scope *scope,
              void (*destroy)(void *data))
{
    struct port_map_node *n = NULL;

    SELECTION_FOR_EACH (n, port_map_select(map, scope)) {
        hmap_remove(&map->nodes, &n->node);
        destroy(n->data);
        free(n->bridge);
        free(n->name);
        free(n);
    }
    if (hmap_is_empty(&map->nodes)) {
        hmap_destroy(&map->nodes);
        hmap_init(&map->nodes);
    }
}
