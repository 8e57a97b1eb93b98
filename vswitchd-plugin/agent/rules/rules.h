/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_RULES_H
#define AGENT_RULES_RULES_H 1

/* RDMA obeys the network's rules.
 * ===============================
 *
 * Two ports talk only if the switches would pass RoCEv2 between their
 * companions, both ways.  The agent asks by ofproto/trace, which needs no
 * packet and tells a rule from an outage.  A path decision only reads the
 * verdict; its first question about a pair starts the traces.
 *
 * Place: the path rules call rules_judge().  When a verdict changes, all
 * connections are looked at again.
 *
 * Life cycle: rules_init() before the IDL's first run; rules_run() and
 * rules_wait() in each round; rules_follow_ports() when ports have changed. */

struct ovsdb_idl;
struct shash;

void rules_init(struct ovsdb_idl *ovs_idl);
void rules_follow_ports(void);
void rules_run(void);
void rules_wait(void);
void rules_destroy(void);

void rules_report(const struct shash *ports);

#endif /* agent/rules/rules.h */
