/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REGISTRY_H
#define AGENT_REGISTRY_H 1

/* The ports of this host.
 * =======================
 *
 * Follows the database: creates, changes and removes ports, decides who of
 * two ports keeps a GID, and has bindings looked at again.
 *
 * Place: fed by the main loop with ovs-view.h's configurations; asked
 * by connect, handlers and the commands.
 *
 * Life cycle: registry_init() once, registry_update() for each change of the
 * database, registry_destroy() at exit.
 *
 * Duplicate GIDs: a port that is up keeps what it has, and the later one is
 * down; among ports that come at the same time the name decides. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/path/path.h"
#include "agent/port/port.h"
#include "agent/util/scope.h"
#include "agent/util/ticket.h"
#include "openvswitch/hmap.h"

struct shash;

char *registry_init(const char *rundir);
void registry_randomize_qpns(void);
void registry_destroy(bool remove_sockets);
void registry_update(const struct shash *configs, const struct scope *);
void registry_refresh(const struct scope *);
void registry_refresh_port(const char *name);
void registry_refresh_port_soon(const char *name);
void registry_recheck(void);
void registry_recheck_soon(void);
void registry_set_judge(path_judge *);
void registry_set_host_name(const char *name);
struct port *registry_add_gateway(const struct port_config *, const char *vm);
void registry_change_gateway(struct port *, const struct port_config *);
void registry_remove_gateway(struct port *);
void registry_run(void);
void registry_wait(void);

const struct host_key *registry_get_key(void);
uint64_t registry_get_generation(void);
uint64_t registry_get_seqno(void);
long long int registry_get_age_ms(void);
bool registry_is_resuming(void);

/* How long after its start an agent may not know what its predecessor knew:
 * endpoints present their tickets, and databases are read. */
#define REGISTRY_RESUME_MS 10000

const struct path_view *registry_get_view(void);

struct port *registry_lookup(const char *name);
char *registry_find(const char *name, const struct port **);
struct selection registry_select(const struct scope *);
const struct port **registry_sort(struct selection, size_t *n);
const struct port **registry_get_sorted(size_t *n);
const struct hmap *registry_get_ports(void);
#define REGISTRY_FOR_EACH_PORT(PORT)                    \
    HMAP_FOR_EACH (PORT, node, registry_get_ports())

#endif /* agent/port/registry.h */
