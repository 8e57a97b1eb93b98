/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef AGENT_UTIL_PORT_MAP_H
#define AGENT_UTIL_PORT_MAP_H 1

/* Data by switch and port, which can be selected by a scope.
 *
 * Thread-safety: one thread. */

#include "agent/util/scope.h"
#include "openvswitch/hmap.h"

struct port_map {
    struct hmap nodes;          /* By the port's name alone. */
};

struct port_map_node {
    struct hmap_node node;
    char *bridge;
    char *name;
    void *data;
};

#define PORT_MAP_INITIALIZER(MAP) { HMAP_INITIALIZER(&(MAP)->nodes) }
#define PORT_MAP_FOR_EACH(NODE, MAP) HMAP_FOR_EACH (NODE, node, &(MAP)->nodes)

void port_map_add(struct port_map *, const char *bridge, const char *name,
                  void *data);
void *port_map_find(const struct port_map *, const char *bridge,
                    const char *name);
struct selection port_map_select(const struct port_map *,
                                 const struct scope *);
void port_map_drop(struct port_map *, const struct scope *,
                   void (*destroy)(void *data));

#endif /* agent/util/port-map.h */
