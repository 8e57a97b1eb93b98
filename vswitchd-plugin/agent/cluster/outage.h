/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_OUTAGE_H
#define AGENT_CLUSTER_OUTAGE_H 1

/* Diagnosis of a cluster database that does not answer.
 * =====================================================
 *
 * An outage begins when the connection is down and ends only when the database
 * has answered: a server that speaks another protocol, lacks the database or
 * hangs accepts connections too.  An outage that outlasts a server's restart
 * becomes a problem of the host and is logged once.
 *
 * Place: agent/cluster/cluster.c runs it; pvrdma/show has the problem.
 *
 * Life cycle: outage_reset() for each new remote; outage_run() and
 * outage_wait() in each round; outage_end() when the database answers. */

struct host_config;
struct ovsdb_idl;

void outage_reset(void);
bool outage_run(const struct ovsdb_idl *, const struct host_config *);
void outage_wait(void);
void outage_end(void);
bool outage_is_reported(void);
const char *outage_get_problem(void);

#endif /* agent/cluster/outage.h */
