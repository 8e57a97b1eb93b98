/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_COMMANDS_GENERIC_H
#define CTL_COMMANDS_GENERIC_H 1

/* The arguments of the commands for any table.
 * ============================================
 *
 * Open vSwitch implements "set", "list" and the like, and finds a row by one
 * column and a value by one spelling.  generic_run() runs such a command with
 * translated arguments: SWITCH/PORT becomes a UUID, vlan20 becomes 20, an IPv6
 * address gets its quotes.
 *
 * Place: pvrdma-ctl.c.  clean.c then judges what the command stored.
 *
 * Thread-safety: one thread. */

struct ctl_command;
struct ctl_context;
struct ovsdb_idl;

void generic_pre(const struct ctl_command *, struct ovsdb_idl *);
void generic_run(const struct ctl_command *, struct ctl_context *);

#endif /* ctl/commands/generic.h */
