/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/witness.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster-rows.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/dead-hosts.h"
#include "common/heartbeat.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "timeval.h"
#include "util.h"

#define N_WITNESSES 2           /* Of each host. */
#define MAX_LIVING 16           /* Watched hosts whose heartbeats wake us. */
#define MAX_WATCHED 256         /* With the dead ones. */
#define LATE_MS 200             /* A question without an answer so long. */

#define NEVER LLONG_MAX

/* A successor in the ring.  Times are of time_msec(). */
struct watched {
    bool has_row;               /* Has its Host_Private row been read? */
    int64_t alive_at;           /* As last read, or as last reported dead. */
    int64_t cfg;                /* As last read. */
    bool is_fast;               /* 'alive_at' promises a fast heartbeat. */
    long long int heard_at;     /* When it was seen to write, or NEVER. */
    long long int since;        /* When the timing of 'alive_at' began. */
    long long int late_at;      /* When a question is overdue, or NEVER. */

    /* The report. */
    bool overdue;               /* Host:overdue, until it is 'dead'. */
    bool dead;                  /* HEARTBEAT_DEAD. */
    long long int late_s;       /* HEARTBEAT_LATE, or -1. */
};

static struct shash watched = SHASH_INITIALIZER(&watched);     /* By name. */

/* Begins to watch 'name'.  'own' is this host's row or NULL; it has what the
 * agent's predecessor reported. */
static struct watched *
watched_create(const char *name, const struct pvrec_host *own)
{
    char *key = xasprintf(HEARTBEAT_DEAD "%s", name);
    const char *report = own ? smap_get(&own->features, key) : NULL;
    struct watched *w = xmalloc(sizeof *w);

    *w = (struct watched) {
        .alive_at = report ? strtoll(report, NULL, 10) : 0,
        .heard_at = NEVER,
        .since = time_msec(),
        .late_at = NEVER,
        .dead = report != NULL,
        .late_s = -1,
    };
    free(key);
    return w;
}

static void
read_heartbeat(struct watched *w, const struct pvrec_host_private *row)
{
    if (row->alive_at != w->alive_at) {
        /* The first value that is read may be of any age. */
        w->heard_at = w->has_row ? time_msec() : NEVER;
        w->alive_at = row->alive_at;
        w->since = time_msec();
        w->overdue = w->dead = false;
        w->late_s = -1;
    } else if (w->has_row && row->cfg != w->cfg && row->cfg >= 0) {
        w->heard_at = time_msec();
    }
    w->cfg = row->cfg;
    w->is_fast = row->fast_at && row->fast_at == row->alive_at;
    w->has_row = true;
    w->late_at = (row->cfg >= 0 || w->heard_at == NEVER || w->late_s >= 0
                  ? NEVER : MIN(w->late_at, time_msec() + LATE_MS));
}

/* Orders hosts as they follow the host 'own_name' in the ring. */
static int
compare_in_ring(const void *a_, const void *b_, void *own_name)
{
    const char *a = (*(const struct pvrec_host *const *) a_)->name;
    const char *b = (*(const struct pvrec_host *const *) b_)->name;
    int wraps = (strcmp(a, own_name) < 0) - (strcmp(b, own_name) < 0);

    return wraps ? wraps : strcmp(a, b);
}

/* Returns the rows of the other hosts in the order of the ring, in an array
 * that the caller frees. */
static const struct pvrec_host **
get_ring(struct ovsdb_idl *idl, const char *own_name, size_t *np)
{
    const struct pvrec_host **ring = NULL;
    const struct pvrec_host *row;
    size_t n = 0, allocated = 0;

    PVREC_HOST_FOR_EACH (row, idl) {
        if (row->instance[0] && strcmp(row->name, own_name) != 0) {
            if (n >= allocated) {
                ring = (const struct pvrec_host **) x2nrealloc(
                    (void *) ring, &allocated, sizeof(struct pvrec_host *));
            }
            ring[n++] = row;
        }
    }
    if (n) {
        qsort_r((void *) ring, n, sizeof(struct pvrec_host *), compare_in_ring,
                CONST_CAST(char *, own_name));
    }
    *np = n;
    return ring;
}

/* Takes in the heartbeats in 'idl', and chooses the hosts to watch.  The
 * caller then sets the conditions and compares this host's rows. */
void
witness_read(struct ovsdb_idl *idl, const char *own_name)
{
    const struct pvrec_host *own = cluster_rows_find_host(idl, own_name);
    struct shash old = SHASH_INITIALIZER(&old);
    const struct pvrec_host_private *row;
    size_t n, n_living = 0, n_witnesses = 0;
    const struct pvrec_host **ring = get_ring(idl, own_name, &n);

    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        struct watched *w = shash_find_data(&watched, row->host);

        if (w) {
            read_heartbeat(w, row);
        }
    }
    shash_swap(&old, &watched);
    for (size_t i = 0; (i < MIN(n, MAX_WATCHED) && n_living < MAX_LIVING
                        && n_witnesses < N_WITNESSES); i++) {
        struct watched *w = shash_find_and_delete(&old, ring[i]->name);

        w = w ? w : watched_create(ring[i]->name, own);
        shash_add(&watched, ring[i]->name, w);
        if (!w->dead) {
            n_living++;
            n_witnesses += !!smap_get(&ring[i]->features, HEARTBEAT_WITNESS);
        }
    }
    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        struct watched *w = shash_find_data(&watched, row->host);

        if (w && !w->has_row) {
            read_heartbeat(w, row);
        }
    }
    shash_destroy_free_data(&old);
    free((void *) ring);
}

/* Returns when 'w' becomes overdue, or NEVER. */
static long long int
get_overdue_at(const struct watched *w)
{
    return w->is_fast && !w->overdue
           ? w->since + dead_hosts_scale(HEARTBEAT_OVERDUE_MS) : NEVER;
}

void
witness_run(void)
{
    long long int now = time_msec();
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &watched) {
        struct watched *w = node->data;
        const struct host_evidence evidence = {
            .unchanged_ms = now - w->since,
            .is_cut_off = !cluster_is_connected(),
        };

        if (w->dead) {
            continue;
        }
        if (evidence.is_cut_off) {
            w->since = now;     /* Heartbeats are not seen. */
            w->late_at = NEVER;
        } else if (dead_hosts_judge(&evidence) != HOST_ALIVE) {
            w->dead = true;
            cluster_read_again();
        } else if (now >= w->late_at) {
            w->late_s = (now - w->heard_at) / 1000;
            w->late_at = NEVER;
            cluster_read_again();
        } else if (now >= get_overdue_at(w)) {
            w->overdue = true;
            cluster_host_changed();
        }
    }
}

void
witness_wait(void)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &watched) {
        const struct watched *w = node->data;

        if (!w->dead) {
            poll_timer_wait_until(
                MIN(w->since + dead_hosts_scale(HEARTBEAT_DEAD_MS),
                    w->late_at));
            poll_timer_wait_until(get_overdue_at(w));
        }
    }
}

void
witness_clear(void)
{
    shash_clear_free_data(&watched);
}

/* Has the database send the rows of the watched hosts. */
void
witness_add_conditions(struct ovsdb_idl_condition *host_private)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &watched) {
        pvrec_host_private_add_clause_host(host_private, OVSDB_F_EQ,
                                           node->name);
    }
}

/* Adds the reports to this host's 'features'. */
void
witness_add_features(struct smap *features)
{
    const struct shash_node *node;

    smap_add(features, HEARTBEAT_WITNESS, "true");
    SHASH_FOR_EACH (node, &watched) {
        const struct watched *w = node->data;

        if (w->dead) {
            smap_add_nocopy(features,
                            xasprintf(HEARTBEAT_DEAD "%s", node->name),
                            xasprintf("%"PRId64, w->alive_at));
        } else if (w->late_s >= 0) {
            smap_add_nocopy(features,
                            xasprintf(HEARTBEAT_LATE "%s", node->name),
                            xasprintf("%"PRId64" %lld", w->alive_at,
                                      w->late_s));
        }
    }
}

/* Writes the hosts that are overdue to 'own', this host's row. */
void
witness_set_overdue(const struct ovsdb_idl *idl, const struct pvrec_host *own)
{
    const struct shash_node *node = NULL;
    const char *names[MAX_LIVING];
    size_t n = 0;

    SHASH_FOR_EACH (node, &watched) {
        const struct watched *w = node->data;

        if (w->overdue && !w->dead && n < ARRAY_SIZE(names)) {
            names[n++] = node->name;
        }
    }
    if (ovsdb_idl_server_has_column(idl, &pvrec_host_col_overdue)) {
        pvrec_host_set_overdue(own, names, n);
    }
}
