/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REMOTE_HOSTS_H
#define AGENT_REMOTE_HOSTS_H 1

/* The other hosts, as the cluster database tells of them.
 * =======================================================
 *
 * Place: remote-ports.c has them read when one has changed;
 * agent/peer/peers.c finds their addresses here.
 *
 * Life cycle: a host keeps its address in memory as long as its row exists.
 * What it points to is good until the next reading. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/path/path.h"
#include "openvswitch/hmap.h"

struct ovsdb_idl;
struct sset;

struct remote_host {
    struct hmap_node node;      /* In all hosts, by name. */
    char *name;
    char *encap_ip;             /* Empty: none. */
    uint16_t data_port;
    uint16_t control_port;
    char *instance;
    bool drained;
    bool is_outdated;           /* Its agent is; see common/release-age.h. */
    bool hca;                   /* Does its agent know path hca? */
    struct path_uplink *uplinks;        /* The best first. */
    char *unreachable;          /* agent/peer/peers.c writes it... */
    struct path_host path;      /* ...for this, of the same name. */
};

enum host_drain {
    HOST_DRAIN_NO,
    HOST_DRAIN_KEEPS_TRAFFIC,
    HOST_DRAIN_ENDS_TRAFFIC,    /* The operator has given --end-traffic. */
};

void remote_hosts_read(struct ovsdb_idl *, const char *own_name,
                       const char *instance, struct sset *claimants);
void remote_hosts_clear(void);

enum host_drain remote_hosts_get_own_drain(void);
uint32_t remote_hosts_get_digest(void);
const char *remote_hosts_get_clash(void);
struct remote_host *remote_host_lookup(const char *name);

const struct hmap *remote_hosts_get_all(void);
#define REMOTE_HOST_FOR_EACH(HOST)                              \
    HMAP_FOR_EACH (HOST, node, remote_hosts_get_all())

#endif /* agent/cluster/remote-hosts.h */
