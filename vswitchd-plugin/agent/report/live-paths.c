/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/live-paths.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/port/port.h"
#include "agent/port/session.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

/* Between two looks. */
#define LOOK_MS 1000

static long long int next_look;
static long long int spent_until;       /* Each write takes an interval. */
static uint64_t current_seqno;          /* The channels' for 'current'. */
static struct sset current = SSET_INITIALIZER(&current);

/* What a row says, as one string. */
static char *
make_key(const char *bridge, const char *port, const char *peer,
         const char *path)
{
    return xasprintf("%s\t%s\t%s\t%s", bridge, port, peer, path);
}

/* Returns the key of what 'c' is part of, malloc()ed, or NULL if it is not for
 * us to write. */
static char *
key_of(const struct channel *c)
{
    const struct session *s = c->ends[0].session;
    const char *port, *peer;

    if (far_channel_get_host(c)) {
        s = s ? s : c->ends[1].session;
        if (!s || !far_channel_is_open(c)) {
            return NULL;
        }
        port = s->port->name;
        peer = far_channel_get_port(c);
        /* Others may have names with what separates ours. */
        return peer && strcmp(port, peer) < 0 && !strchr(peer, '\t')
               ? make_key(s->port->bridge, port, peer,
                          port_path_name(channel_get_path(c))) : NULL;
    } else if (!s || !c->ends[1].session) {
        return NULL;
    }
    port = s->port->name;
    peer = c->ends[1].session->port->name;
    return strcmp(port, peer) < 0
           ? make_key(s->port->bridge, port, peer, port_path_name(c->path))
           : make_key(s->port->bridge, peer, port, port_path_name(c->path));
}

/* Makes 'keys', which is empty, what there is now. */
static void
gather(struct sset *keys)
{
    const struct channel *c;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        char *key = key_of(c);

        if (key) {
            sset_add_and_free(keys, key);
        }
    }
    if (sset_count(keys) > LIVE_PATHS_MAX) {
        const char **sorted = sset_sort(keys);

        for (size_t i = sset_count(keys); i-- > LIVE_PATHS_MAX; ) {
            sset_find_and_delete(keys, sorted[i]);
        }
        free(sorted);
    }
}

/* May the rows be written now?  Counts it if so. */
static bool
may_write(void)
{
    long long int now = time_msec();
    long long int from = MAX(spent_until, now);

    if (from - now > (LIVE_PATHS_BURST - 1) * LIVE_PATHS_INTERVAL_MS) {
        return false;
    }
    spent_until = from + LIVE_PATHS_INTERVAL_MS;
    return true;
}

/* Returns true if the rows are to be written anew. */
bool
live_paths_run(void)
{
    struct sset now = SSET_INITIALIZER(&now);

    if (current_seqno == channel_get_seqno()) {
        next_look = time_msec() + LOOK_MS;      /* No row for a brief one. */
    }
    if (time_msec() < next_look) {
        return false;
    }
    next_look = time_msec() + LOOK_MS;
    gather(&now);

    bool differs = !sset_equals(&now, &current);
    bool changed = differs && may_write();
    if (changed || !differs) {
        current_seqno = channel_get_seqno();
    }
    if (changed) {
        sset_swap(&now, &current);
    }
    sset_destroy(&now);
    return changed;
}

void
live_paths_wait(void)
{
    if (current_seqno != channel_get_seqno()) {
        poll_timer_wait_until(next_look);
    }
}

static void
insert_row(struct ovsdb_idl_txn *txn, const char *host, const char *key)
{
    const struct pvrec_live_path *row = pvrec_live_path_insert(txn);
    char *words = xstrdup(key), *rest = words;

    pvrec_live_path_set_host(row, host);
    pvrec_live_path_set_switch_(row, strsep(&rest, "\t"));
    pvrec_live_path_set_port(row, strsep(&rest, "\t"));
    pvrec_live_path_set_peer(row, strsep(&rest, "\t"));
    pvrec_live_path_set_path(row, rest);
    free(words);
}

/* Makes the rows of 'host' in 'idl' what they should be, by 'txn'. */
void
live_paths_sync(struct ovsdb_idl *idl, struct ovsdb_idl_txn *txn,
                const char *host)
{
    const struct pvrec_live_path *row;
    struct sset missing;
    const char *key;

    sset_clone(&missing, &current);
    PVREC_LIVE_PATH_FOR_EACH_SAFE (row, idl) {
        if (!strcmp(row->host, host)) {
            char *own = make_key(row->switch_, row->port, row->peer,
                                 row->path);

            if (!sset_find_and_delete(&missing, own)) {
                pvrec_live_path_delete(row);
            }
            free(own);
        }
    }
    SSET_FOR_EACH (key, &missing) {
        insert_row(txn, host, key);
    }
    sset_destroy(&missing);
}
