/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_REPORTED_HOSTS_H
#define AGENT_CLUSTER_REPORTED_HOSTS_H 1

/* Hosts that witnesses report dead.
 * =================================
 *
 * dead-hosts.h times a host's silence only while hosts contend for a port.  A
 * VM needs a verdict on hosts that this agent had no reason to watch: the one
 * that has its port, and those of its peers.  Witnesses (witness.h) have timed
 * those.  This module dials the hosts that they report, and gives the result
 * to host_verdict().
 *
 * Place: cluster.c shows it the database, agent/far.c runs it, and
 * remote-ports.c and dead-hosts.c ask.
 *
 * Thread-safety: main thread only.
 *
 * Trust: any host can write a report.  The verdict therefore moves only ports
 * that follow their VMs, among hosts that an operator has listed. */

#include "agent/cluster/dead-hosts.h"

struct ovsdb_idl;
struct ovsdb_idl_condition;

void reported_hosts_read(struct ovsdb_idl *);
void reported_hosts_add_conditions(struct ovsdb_idl_condition *host_private);
void reported_hosts_run(dead_hosts_probe *);
void reported_hosts_wait(void);
void reported_hosts_clear(void);

bool reported_hosts_dial(const char *name);
bool reported_hosts_is_dead(const char *name);
bool reported_hosts_has_void_claim(const char *name, const char *claimant);

#endif /* agent/cluster/reported-hosts.h */
