/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/remote-uplinks.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/remote-hosts.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "sset.h"
#include "util.h"

/* Is 'word' one of 'words', which spaces separate? */
bool
remote_uplinks_has_word(const char *words, const char *word)
{
    struct sset set = SSET_INITIALIZER(&set);

    sset_from_delimited_string(&set, words, " ");
    bool found = sset_contains(&set, word);
    sset_destroy(&set);
    return found;
}

static int
compare_uplinks(const void *a_, const void *b_)
{
    const struct pvrec_uplink *a = *(const struct pvrec_uplink *const *) a_;
    const struct pvrec_uplink *b = *(const struct pvrec_uplink *const *) b_;

    if (a->priority != b->priority) {
        return a->priority > b->priority ? -1 : 1;
    }
    return strcmp(a->name, b->name);
}

static void
add_uplink(struct remote_host *host, const struct pvrec_uplink *row)
{
    bool up = !strcmp(row->state, "up");
    size_t n = host->path.n_uplinks++;
    struct in6_addr gid = IN6ADDR_ANY_INIT;

    inet_pton(AF_INET6, row->gid, &gid);
    host->uplinks = xrealloc(host->uplinks, (n + 1) * sizeof *host->uplinks);
    host->uplinks[n] = (struct path_uplink) {
        .name = xstrdup(row->name), .bridge = xstrdup(row->switch_),
        .up = up,
        .fabric = hca_fabric_of(!strcmp(row->link_layer, "infiniband")
                                ? HCA_LINK_INFINIBAND : HCA_LINK_ETHERNET,
                                gid.s6_addr),
        .mtu = row->mtu >= 256 && row->mtu <= 4096 && IS_POW2(row->mtu)
               ? row->mtu : 256,
        .digest = smap_get_uint(&row->options, "digest", 0),
        .reason = up ? NULL
                  : xstrdup(smap_get_def(&row->options, "reason",
                                         "its host does not say why")),
    };
    host->path.uplinks = host->uplinks;
}

/* Gives hosts their uplinks, in the order in which they prefer them. */
void
remote_uplinks_read(struct ovsdb_idl *idl)
{
    const struct pvrec_uplink **rows = NULL;
    const struct pvrec_uplink *row;
    size_t n = 0, allocated = 0;

    PVREC_UPLINK_FOR_EACH (row, idl) {
        if (n == allocated) {
            rows = x2nrealloc(rows, &allocated, sizeof *rows);
        }
        rows[n++] = row;
    }
    if (n) {
        qsort(rows, n, sizeof *rows, compare_uplinks);
    }
    for (size_t i = 0; i < n; i++) {
        struct remote_host *host = remote_host_lookup(rows[i]->host);

        if (host && host->hca) {
            add_uplink(host, rows[i]);
        }
    }
    free(rows);
}

/* Takes the uplinks of 'host' away. */
void
remote_uplinks_clear(struct remote_host *host)
{
    for (size_t i = 0; i < host->path.n_uplinks; i++) {
        free(CONST_CAST(char *, host->uplinks[i].name));
        free(CONST_CAST(char *, host->uplinks[i].bridge));
        free(CONST_CAST(char *, host->uplinks[i].reason));
    }
    free(host->uplinks);
    host->uplinks = NULL;
    host->path.uplinks = NULL;
    host->path.n_uplinks = 0;
}
