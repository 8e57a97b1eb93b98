/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/denials.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "agent/port/registry.h"
#include "agent/util/history.h"
#include "hash.h"
#include "openvswitch/hmap.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_denials);

static struct hmap_node ring[DENIALS_REMEMBERED];
static struct hmap recent = HMAP_INITIALIZER(&recent);  /* Nodes of 'ring'. */
static uint64_t n_added;

/* Remembers 'denial'.  Returns false if it was known. */
static bool
is_new(const struct denial *denial)
{
    struct hmap_node *node = &ring[n_added % DENIALS_REMEMBERED];
    uint32_t hash = hash_bytes(denial->peer_gid, 16, denial->attempt);

    hash = hash_string(denial->kind, hash_string(denial->port->name, hash));
    if (hmap_first_with_hash(&recent, hash)) {
        return false;
    }
    if (n_added++ >= DENIALS_REMEMBERED) {
        hmap_remove(&recent, node);
    }
    hmap_insert(&recent, node, hash);
    return true;
}

/* Records 'denial', unless it is a retry.  'reason' has cause and remedy. */
void
denials_add(const struct denial *denial, const char *reason)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(30, 30);
    const char *host = denial->from_host;
    char gid[INET6_ADDRSTRLEN];

    if (!is_new(denial)) {
        return;
    }
    inet_ntop(AF_INET6, denial->peer_gid, gid, sizeof gid);

    char *line = xasprintf("%s: refused %s %s %s%s%s: %s", denial->port->name,
                           denial->kind,
                           host || denial->from_native ? "from" : "to", gid,
                           host ? " on host " : "", host ? host : "", reason);
    CONST_CAST(struct port *, denial->port)->n_denied++;
    history_add("%s", line);
    VLOG_INFO_RL(&rl, "%s", line);
    free(line);
}

/* Records 'denial' with the reason of the rule that refuses QPs of 'type'.  If
 * no rule does, the reason is 'fallback', and NULL records nothing. */
void
denials_explain(const struct denial *denial, enum port_qp_type type,
                const char *fallback)
{
    struct path_decision d;

    path_decide(registry_get_view(), &denial->port->path, denial->peer_gid,
                type, &d);
    if (d.path == PORT_PATH_NONE
        && (fallback || d.answer != PORT_ANSWER_WAITING)) {
        denials_add(denial, d.reason);
    } else if (fallback) {
        denials_add(denial, fallback);
    }
}
