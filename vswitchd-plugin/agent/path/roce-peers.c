/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/path/roce-peers.h"

#include <stdlib.h>
#include <string.h>

#include "common/peer-list.h"
#include "sset.h"
#include "util.h"

/* The first GIDs of the intervals in which the verdict is constant. */
struct starts {
    uint8_t (*gids)[16];
    size_t n, allocated;
};

/* Adds 'step', which is 1 or -1, to 'gid'.  It wraps around. */
static void
step_gid(uint8_t gid[16], int step)
{
    for (int i = 15; i >= 0; i--) {
        gid[i] += step;
        if (gid[i] != (step > 0 ? 0 : UINT8_MAX)) {
            break;
        }
    }
}

static void
add_range(struct starts *starts, const uint8_t first[16],
          const uint8_t last[16])
{
    while (starts->n + 2 > starts->allocated) {
        starts->gids = x2nrealloc(starts->gids, &starts->allocated, 16);
    }
    memcpy(starts->gids[starts->n++], first, 16);
    memcpy(starts->gids[starts->n], last, 16);
    step_gid(starts->gids[starts->n++], 1);
}

static void
add_gid(void *starts, const uint8_t gid[16])
{
    add_range(starts, gid, gid);
}

static void
add_item(struct starts *starts, const char *item)
{
    uint8_t first[16], last[16];

    if (peer_list_get_range(item, first, last)) {
        add_range(starts, first, last);
    }
}

static void
add_list(struct starts *starts, const struct sset *list)
{
    const char *item;

    if (list) {
        SSET_FOR_EACH (item, list) {
            add_item(starts, item);
        }
    }
}

static int
compare_gids(const void *a, const void *b)
{
    return memcmp(a, b, 16);
}

static bool
takes_roce(const struct path_view *view, const struct path_port *port,
           const uint8_t gid[16])
{
    struct path_decision d;

    path_decide(view, port, gid, PORT_QP_RC, &d);
    return d.path == PORT_PATH_ROCE;
}

/* Returns the GIDs that 'port' reaches by roce, as '*np' ascending ranges that
 * do not touch.  The caller frees them. */
struct port_gid_range *
roce_peers_list(const struct path_view *view, const struct path_port *port,
                size_t *np)
{
    struct starts starts = { .gids = xmalloc(16), .allocated = 1 };
    bool is_open = false;

    /* No group is admitted, so the last interval closes the last range. */
    add_item(&starts, "ff00::/8");
    add_item(&starts, "0.0.0.0/0");
    add_item(&starts, "224.0.0.0/3");
    add_list(&starts, port->allowed_peers);
    add_list(&starts, port->cluster_peers);
    path_view_visit_gids(view, port->native_any, add_gid, &starts);
    qsort(starts.gids, starts.n, 16, compare_gids);

    struct port_gid_range *ranges = xcalloc(starts.n, sizeof *ranges);
    *np = 0;
    for (size_t i = 0; i < starts.n; i++) {
        bool admitted = takes_roce(view, port, starts.gids[i]);

        if (admitted && !is_open) {
            memcpy(ranges[*np].first, starts.gids[i], 16);
        } else if (is_open && !admitted) {
            memcpy(ranges[*np].last, starts.gids[i], 16);
            step_gid(ranges[(*np)++].last, -1);
        }
        is_open = admitted;
    }
    free(starts.gids);
    return ranges;
}
