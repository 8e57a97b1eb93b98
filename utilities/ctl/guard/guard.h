/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_GUARD_GUARD_H
#define CTL_GUARD_GUARD_H 1

/* The guard against changes that surprise.
 * ========================================
 *
 * The guard compares the switches before and after the commands of a
 * transaction, so it covers every command.
 *
 *     snapshot.c     what is compared
 *     references.c   refuses a definition that cannot be right
 *     hosts.c        warns of hosts that match nothing
 *     dhcp.c         warns of addresses that DHCP does not give
 *     older-agents.c warns of options that a host does not know
 *     access.c       warns of wider access
 *     nqns.c         finds the host NQNs that change their owners
 *     traffic.c      finds the ports whose traffic ends, by connections.h
 *
 * It refuses only what is new, so that an old mistake blocks no other change.
 * It warns of each name in the file of "apply", changed or not.
 * Transactions that change definitions conflict with each other, so each is
 * judged against all that came before it.
 *
 * Place: pvrdma-ctl.c.
 *
 * Life cycle: guard_pre() for each command; guard_begin() before and
 * guard_end() after each run of the commands; guard_report() after the commit.
 */

#include <stddef.h>

struct ctl_command;
struct ctl_context;
struct ovsdb_idl;
struct sset;

void guard_pre(const struct ctl_command *, struct ovsdb_idl *);
void guard_begin(const struct ovsdb_idl *);
void guard_end(struct ctl_context *, struct ctl_command *, size_t n,
               const struct sset *applied);
void guard_report(void);

void guard_add_tables(struct ovsdb_idl *);
void guard_begin_rehearsal(const struct ovsdb_idl *);

bool guard_is_active(void);

#endif /* ctl/guard/guard.h */
