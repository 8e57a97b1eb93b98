/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REMOTE_PORTS_H
#define AGENT_REMOTE_PORTS_H 1

/* The ports that are elsewhere.
 * =============================
 *
 * What the cluster database tells of other hosts, in the form that the path
 * decision takes: the ports that they hold, native endpoints; and which of
 * this host's own ports another host holds (claims.c) or has a GID of.
 *
 * Place: cluster.c has it follow the database, and remote-hosts.c with it;
 * agent/port/registry.c adds it to its view and takes this host's ports down
 * that it lost.
 *
 * Life cycle: remote_ports_update() replaces what is in its scope: pointers
 * into it are good until then. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/path/path.h"
#include "openvswitch/hmap.h"
#include "openvswitch/types.h"
#include "smap.h"
#include "sset.h"

struct pvrec_port_binding;
struct replica;
struct scope;

struct remote_port {
    struct hmap_node node;      /* Among the gateways, if it is one. */
    char *name;
    char *bridge;
    char *reason;               /* Why it is down. */
    char *pinned_by;
    char *pod_namespace;        /* NULL if it is no pod's port. */
    char *network_policy;
    char *gateway_for;
    struct smap gateway_keys;   /* Its options of common/gateway-keys.h. */
    uint64_t max_rate;          /* Bits a second; 0: no limit. */
    uint64_t namespace_id;
    bool has_mac;               /* Did its host write a valid 'mac'? */
    struct eth_addr mac;
    struct in6_addr tunnel;     /* Where OVN's tunnels end there, or zeros. */
    unsigned int roce_mtu;      /* 0: its VM cannot take path roce. */
    struct sset allowed_peers;
    struct sset kept_peers;     /* As in agent/port/reprieve.h. */
    bool may_be_open;           /* Its host does not say what it closes. */
    uint8_t (*gids)[16];
    struct path_port path;      /* Borrows from the rest. */
};

void remote_ports_update(const struct replica *, const char *own_name,
                         const char *instance, struct scope *);
void remote_ports_clear(void);
void remote_ports_add_to_view(struct path_view *, const struct scope *);

const struct remote_port *remote_port_lookup(const char *bridge,
                                             const char *name);
const struct remote_port *remote_port_from_path(const struct path_port *);
const struct hmap *remote_ports_get_gateways(void);
const struct sset *remote_ports_get_contenders(void);
bool remote_ports_has_rivals(void);
bool remote_ports_is_rival(const char *host);
const char *remote_ports_get_loss(const char *bridge, const char *port);
void remote_ports_get_hosts(const char *bridge, uint16_t vlan,
                            struct sset *names);

/* Is the host so named dead (dead-hosts.h)?  Asked by the claims, for a
 * port that this host has bound by 'own', or has not if that is NULL, and that
 * 'is_lost' to a third one, as that says. */
typedef bool remote_host_is_dead_func(const char *name,
                                      const struct pvrec_port_binding *own,
                                      bool is_lost);
void remote_ports_set_is_dead(remote_host_is_dead_func *);

#endif /* agent/cluster/remote-ports.h */
