/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The ports and native endpoints of a view, by GID.  See path.h. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "agent/path/path-rules.h"
#include "agent/path/path.h"
#include "hash.h"
#include "util.h"

struct path_gid {
    struct hmap_node node;      /* In path_view's 'gids', by GID. */
    struct hmap_node name_node; /* In its 'names', by 'name'. */
    const uint8_t *raw;         /* 16 bytes of 'port'. */
    const struct path_port *port;
    char name[];                /* Outlives 'port'. */
};

struct path_native_node {
    struct hmap_node node;      /* In path_view's 'natives', by GID. */
    const struct path_native *native;
};

void
path_view_init(struct path_view *view)
{
    hmap_init(&view->gids);
    hmap_init(&view->names);
    hmap_init(&view->natives);
    view->is_stale = NULL;
    view->is_partial = NULL;
    view->is_unread = NULL;
    view->find_route = NULL;
}

void
path_view_uninit(struct path_view *view)
{
    struct path_native_node *n;
    struct path_gid *g;

    HMAP_FOR_EACH_SAFE (g, node, &view->gids) {
        free(g);
    }
    hmap_destroy(&view->gids);
    hmap_destroy(&view->names);
    HMAP_FOR_EACH_SAFE (n, node, &view->natives) {
        free(n);
    }
    hmap_destroy(&view->natives);
}

/* Adds 'port'.  Once that changes or ends, it must be removed before the next
 * question. */
void
path_view_add(struct path_view *view, const struct path_port *port)
{
    for (size_t i = 0; i < port->n_gids; i++) {
        size_t size = strlen(port->name) + 1;
        struct path_gid *g = xmalloc(sizeof *g + size);

        memcpy(g->name, port->name, size);
        hmap_insert(&view->names, &g->name_node, hash_string(g->name, 0));
        g->raw = port->gids[i];
        g->port = port;
        hmap_insert(&view->gids, &g->node, hash_bytes(g->raw, 16, 0));
    }
}

/* Removes the ports called 'name', of all switches and hosts. */
void
path_view_remove(struct path_view *view, const char *name)
{
    struct hmap_node *node = hmap_first_with_hash(&view->names,
                                                  hash_string(name, 0));

    while (node) {
        struct path_gid *g = CONTAINER_OF(node, struct path_gid, name_node);

        node = hmap_next_with_hash(node);
        if (!strcmp(g->name, name)) {
            hmap_remove(&view->names, &g->name_node);
            hmap_remove(&view->gids, &g->node);
            free(g);
        }
    }
}

/* Adds 'native', which must outlive 'view'. */
void
path_view_add_native(struct path_view *view, const struct path_native *native)
{
    struct path_native_node *n = xmalloc(sizeof *n);

    n->native = native;
    hmap_insert(&view->natives, &n->node, hash_bytes(native->gid, 16, 0));
}

/* Has a port of any switch 'gid'?  With 'only_native', only those count that
 * have it on an adapter of this host. */
bool
path_view_has_port(const struct path_view *view, const uint8_t gid[16],
                   bool only_native)
{
    const struct path_gid *g;

    HMAP_FOR_EACH_WITH_HASH (g, node, hash_bytes(gid, 16, 0), &view->gids) {
        const struct path_port *port = g->port;

        if (!memcmp(g->raw, gid, 16)
            && (!only_native || (port->native_ids && port->hca_trusted
                                 && (!port->host || port->host->local)))) {
            return true;
        }
    }
    return false;
}

/* Is 'p', which may be NULL, on another host? */
bool
path_is_far(const struct path_port *p)
{
    return p && p->host && !p->host->local;
}

/* Returns the port of this host that has 'gid' on 'bridge', or NULL.  Among
 * several it prefers one in 'vlan', which may be -1, and then one that is up.
 */
const struct path_port *
path_view_find_own(const struct path_view *view, const char *bridge, int vlan,
                   const uint8_t gid[16])
{
    const struct path_port *best = NULL;
    const struct path_gid *g;
    int best_score = -1;

    HMAP_FOR_EACH_WITH_HASH (g, node, hash_bytes(gid, 16, 0), &view->gids) {
        int score = 2 * (g->port->vlan == vlan) + g->port->up;

        if (score > best_score && !path_is_far(g->port)
            && !memcmp(g->raw, gid, 16) && !strcmp(g->port->bridge, bridge)) {
            best_score = score;
            best = g->port;
        }
    }
    return best;
}

/* Calls 'visit' for the GID of each native endpoint, and 'with_ports' for
 * those of all ports. */
void
path_view_visit_gids(const struct path_view *view, bool with_ports,
                     void (*visit)(void *aux, const uint8_t gid[16]),
                     void *aux)
{
    const struct path_native_node *n;
    const struct path_gid *g;

    HMAP_FOR_EACH (n, node, &view->natives) {
        visit(aux, n->native->gid);
    }
    if (with_ports) {
        HMAP_FOR_EACH (g, node, &view->gids) {
            visit(aux, g->raw);
        }
    }
}

/* Of several ports that have the GID the one that can be reached is meant,
 * and a port that is up before one that is down. */
const struct path_port *
path_find_port(const struct path_query *q)
{
    const struct path_port *best = NULL;
    const struct path_gid *g;
    int best_score = -1;

    HMAP_FOR_EACH_WITH_HASH (g, node, hash_bytes(q->gid, 16, 0),
                             &q->view->gids) {
        if (memcmp(g->raw, q->gid, 16)) {
            continue;
        }
        bool same_switch = !strcmp(g->port->bridge, q->src->bridge);
        int score = (8 * same_switch
                     + 4 * (same_switch && g->port->vlan == q->src->vlan)
                     + 2 * g->port->up + g->port->moving);
        if (score > best_score) {
            best_score = score;
            best = g->port;
        }
    }
    return best;
}

/* Native endpoints are known by switch and VLAN. */
const struct path_native *
path_view_find_native(const struct path_view *view, const char *bridge,
                      uint16_t vlan, const uint8_t gid[16])
{
    const struct path_native_node *n;

    HMAP_FOR_EACH_WITH_HASH (n, node, hash_bytes(gid, 16, 0), &view->natives) {
        if (!memcmp(n->native->gid, gid, 16)
            && !strcmp(n->native->bridge, bridge) && n->native->vlan == vlan) {
            return n->native;
        }
    }
    return NULL;
}

const struct path_native *
path_find_native(const struct path_query *q)
{
    return path_view_find_native(q->view, q->src->bridge, q->src->vlan,
                                 q->gid);
}

/* The same on any VLAN of the switch. */
const struct path_native *
path_find_native_any_vlan(const struct path_query *q)
{
    const struct path_native_node *n;

    HMAP_FOR_EACH_WITH_HASH (n, node, hash_bytes(q->gid, 16, 0),
                             &q->view->natives) {
        if (!memcmp(n->native->gid, q->gid, 16)
            && !strcmp(n->native->bridge, q->src->bridge)) {
            return n->native;
        }
    }
    return NULL;
}

/* Is any native endpoint admitted to the switch and VLAN of 'port'? */
bool
path_admits_natives(const struct path_view *view, const struct path_port *port)
{
    const struct path_native_node *n;

    HMAP_FOR_EACH (n, node, &view->natives) {
        if (n->native->vlan == port->vlan
            && !strcmp(n->native->bridge, port->bridge)) {
            return true;
        }
    }
    return port->native_any;
}
