/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_LOGICAL_PORTS_H
#define AGENT_LOGICAL_PORTS_H 1

/* What the cluster says of ports, whichever host has them.
 * ========================================================
 *
 * The Port rows of the cluster database: a port's namespace, and what its
 * operators allow it, which is its VLAN, its GIDs, and whom it may talk to.
 * A host whose port is in another VLAN, or has other GIDs, does not get the
 * port: it says so itself, and no other host believes it.
 *
 * Place: remote-ports.c has it follow the changes, and asks
 * which bindings count; registry.c holds this host's own ports against
 * it.
 *
 * Life cycle: agent/cluster/last-policy.c decides when it is read anew, and
 * restores it after a restart. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "sset.h"
#include "wire/port-msg.h"

struct port_map;
struct replica;
struct scope;
struct shash;

struct logical_port {
    uint64_t namespace_id;      /* 0: not known. */
    uint64_t definition_id;     /* Of an operator's row; otherwise 0. */
    int vlan;                   /* -1: any. */
    struct sset allowed_gids;   /* In their one form.  Empty: any. */
    struct sset allowed_peers;  /* Empty: all. */
    struct sset arrays;         /* The names that it declares. */
    char *requested_host;       /* Or NULL. */
    struct sset hosts;          /* Among which it follows its VM; or empty. */
    bool has_all_hosts;         /* Were the switch's hosts put in for "*"? */
    char *group;                /* Its port group, or NULL. */
    char *domain;               /* The UUID of vm-attach's, or NULL. */
    bool is_operators;          /* Has the database an operator's row? */
};

/* The path that a switch's operators demand for all its pairs. */
struct switch_pin {
    enum port_path path;
    char *by;                   /* "Switch dvs0". */
};

void logical_ports_update(const struct replica *, const struct scope *);
void logical_ports_clear(void);

struct logical_port *logical_port_ensure(const char *bridge,
                                         const char *port);
void switch_pin_add(const char *bridge, enum port_path);
const struct port_map *logical_ports_get_all(void);
const struct shash *switch_pins_get_all(void);

const struct logical_port *logical_port_lookup(const char *bridge,
                                               const char *port);
const struct switch_pin *switch_pin_lookup(const char *bridge);
const struct sset *logical_port_get_peers(const struct logical_port *);
bool logical_port_supersedes(const struct logical_port *, uint64_t id,
                             const char *mark);
bool logical_port_follows_vm(const struct logical_port *);
bool logical_port_lists_host(const struct logical_port *, const char *host);
bool logical_port_allows_gid(const struct logical_port *, const char *gid);
char *logical_port_check(const struct logical_port *, const char *name,
                         uint16_t vlan, const uint8_t (*gids)[16],
                         size_t n_gids);

#endif /* agent/cluster/logical-ports.h */
