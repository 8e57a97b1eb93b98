/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_GUARD_H
#define CTL_GUARD_H 1

/* The guard against changes that widen access unnoticed.
 * ======================================================
 *
 * An empty list of allowed peers or GIDs restricts nothing.  The guard
 * compares what restricts each port before and after the commands of a
 * transaction, so it covers every command that can empty a list.  It refuses
 * a "remove" of the last item, which is meant to restrict, and warns of any
 * other way but the word "everybody".
 *
 * Place: pvrdma-ctl.c.
 *
 * Life cycle: guard_pre() for each command; then guard_begin() before and
 * guard_end() after each run of the commands. */

#include <stddef.h>

struct ctl_command;
struct ovsdb_idl;

void guard_pre(const struct ctl_command *, struct ovsdb_idl *);
void guard_begin(const struct ovsdb_idl *);
void guard_end(const struct ovsdb_idl *, const struct ctl_command *, size_t n);

#endif /* ctl/guard.h */
