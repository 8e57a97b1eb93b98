/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_AUDIT_H
#define AGENT_CONFIG_AUDIT_H 1

/* Settings that have no effect.
 * =============================
 *
 * Finds misspelt and misplaced "pvrdma-*" keys, and those restrictions of
 * Open vSwitch that act on packets in its datapath, which RDMA traffic does
 * not pass.  Adds a complaint for each.
 *
 * Place: ovs-view.c and agent/cluster/last-policy.c call it between
 * complaints_begin() and complaints_end().
 *
 * Thread-safety: one thread. */

struct ovs_name;
struct ovsdb_idl;
struct ovsrec_bridge;
struct pvrec_port;
struct pvrec_switch;
struct scope;

void audit_add_columns(struct ovsdb_idl *ovs_idl);
bool audit_has_rules(const struct ovsrec_bridge *);
void audit_name(const struct ovs_name *);
void audit_host(const struct ovsdb_idl *ovs_idl, const struct scope *);
void audit_switch(const struct pvrec_switch *);
void audit_port(const struct pvrec_port *);

#endif /* agent/config/audit.h */
