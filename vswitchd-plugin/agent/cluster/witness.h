/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_WITNESS_H
#define AGENT_CLUSTER_WITNESS_H 1

/* Reports on other hosts' heartbeats.
 * ===================================
 *
 * pvrdma-ctl does not run long enough to time a heartbeat, so agents do it;
 * see common/heartbeat.h.  The hosts form a ring, by name.  An agent watches
 * its successors up to the second one that lives and is a witness too.  Each
 * host thus has two witnesses, and the cost does not grow with the cluster.  A
 * witness writes nothing about a host that lives and answers.
 *
 * Agents read the reports in reported-hosts.c, and those of overdue hosts in
 * dead-hosts.c.
 *
 * Place: cluster.c runs it; cluster-rows.c asks for the features.
 *
 * Life cycle: witness_read() whenever rows changed; witness_run() and
 * witness_wait() in each round; witness_clear() for another database.
 *
 * Thread-safety: main thread only. */

struct ovsdb_idl;
struct ovsdb_idl_condition;
struct pvrec_host;
struct smap;

void witness_read(struct ovsdb_idl *, const char *own_name);
void witness_run(void);
void witness_wait(void);
void witness_clear(void);

void witness_add_conditions(struct ovsdb_idl_condition *host_private);
void witness_add_features(struct smap *);
void witness_set_overdue(const struct ovsdb_idl *, const struct pvrec_host *);

#endif /* agent/cluster/witness.h */
