/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_H
#define AGENT_CLUSTER_H 1

/* The agent's side of the cluster database, "Pvrdma".
 * ===================================================
 *
 * Keeps this host's rows what they should be and reads the others'.  Writing:
 * agent/cluster/cluster-rows.c compares the rows with the ports and puts the
 * difference into one transaction, whenever either changed; so stale rows of
 * an earlier life go too.  Reading: agent/cluster/remote-ports.c.
 *
 * An ordinary end of the agent withdraws nothing: its rows stay, as its
 * endpoints' connections do.  cluster_withdraw() removes them.
 *
 * Place: main loop of ovs-pvrdmad.c.
 *
 * Life cycle: cluster_run() with the present configuration and
 * cluster_wait() in each round; cluster_destroy(). */

#include <stdbool.h>

#include "agent/util/scope.h"

struct host_config;
struct ovsdb_idl;
struct ovsdb_idl_txn;
struct replica;

/* What the layers above contribute to this host's rows. */
struct cluster_source {
    const struct host_key *key;     /* This host's secret. */
    const struct hmap *ports;       /* This host's "struct port"s. */
    struct port *(*find_port)(const char *name);    /* NULL if none. */
    struct selection (*select_ports)(const struct scope *);
    void (*add_switches)(struct sset *);            /* Of 'ports'. */
    void (*add_gid_sharers)(struct scope *);

    /* Rows that other layers own.  run() returns true if they need a write,
     * which sync() then adds to the transaction. */
    bool (*run)(void);
    void (*wait)(void);
    void (*sync)(struct ovsdb_idl *, struct ovsdb_idl_txn *, const char *host);
    void (*read)(const struct replica *, const struct scope *changed);
};

/* Set once, by observers_init(). */
extern const struct cluster_source *cluster_source;

bool cluster_run(const struct host_config *, struct scope *changed);
void cluster_read_again(void);
void cluster_reconnect(void);
void cluster_wait(void);
void cluster_ports_changed(const struct scope *);
void cluster_port_changed(const char *name);
void cluster_host_changed(void);
void cluster_withdraw(void);
void cluster_destroy(void);

bool cluster_is_connected(void);
bool cluster_is_starting(void);
bool cluster_is_away(void);
bool cluster_has_port(const char *bridge, const char *port);
bool cluster_is_complete(void);
bool cluster_is_awaited(void);
const struct replica *cluster_get_replica(void);
const char *cluster_get_problem(void);
const char *cluster_get_remote(void);
const char *cluster_get_instance(void);

#endif /* agent/cluster/cluster.h */
