/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_PEER_LIST_H
#define COMMON_PEER_LIST_H 1

/* Lists of allowed peers.
 * =======================
 *
 * An item in its clean form (setting_parse_peer()) is one of:
 *
 *     vm2                a port
 *     ::ffff:10.0.0.3    an address, as inet_ntop() writes a GID
 *     10.0.0.0/24        a subnet
 *     group/storage      the ports of a port group
 *     namespace/web      the ports of the pods of a Kubernetes namespace
 *
 * The last three have a '/', which no port's name has.  An agent that does not
 * know these forms therefore matches them with nothing.  "port/vm2" is only a
 * spelling of "vm2", and pvrdma-ctl never stores it.
 *
 * Place: the agent's path decision, and pvrdma-ctl, which predicts it.
 *
 * Thread-safety: pure functions. */

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

struct sset;

#define PEER_LIST_GROUP "group/"
#define PEER_LIST_NAMESPACE "namespace/"
#define PEER_LIST_PORT "port/"

/* What a list may know a peer by. */
struct peer_identity {
    const char *name;           /* NULL for a native endpoint. */
    const char *group;          /* Its port group, or NULL. */
    const uint8_t (*gids)[16];  /* Its addresses. */
    size_t n_gids;              /* Length of 'gids'. */
    const char *namespace;      /* Of its pod; empty or NULL without a pod. */
};

bool peer_list_admits(const struct sset *, const struct peer_identity *);
bool peer_list_admits_by(const struct sset *, const struct peer_identity *,
                         int family);
bool peer_list_covers(const struct sset *, const char *item);

bool peer_list_get_range(const char *item, uint8_t first[16],
                         uint8_t last[16]);
const char *peer_list_get_group(const char *item);
const char *peer_list_get_namespace(const char *item);
bool peer_list_is_port(const char *item);
char *peer_list_format(const struct sset *);
char *peer_list_clean_subnet(const char *);

#endif /* common/peer-list.h */
