/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_FILE_APPLY_H
#define CTL_FILE_APPLY_H 1

/* The command "apply".
 * ====================
 *
 * Compares a file with the export of its switches, and writes the rows whose
 * statements differ.  The rest of the transaction cleans and checks them as
 * any others.  The difference that is printed is that of two exports, so
 * another spelling of a value is none.
 *
 * Place: pvrdma-ctl.c, and rehearse.c.
 *
 * Life cycle: apply_end() after each run of the commands, when their rows are
 * clean.
 *
 * Thread-safety: one thread. */

#include "db-ctl-base.h"

struct sset;

extern const struct ctl_command_syntax apply_commands[];

void apply_text(struct ctl_context *, const char *name, const char *text);
const struct sset *apply_get_switches(void);
void apply_end(const struct ovsdb_idl *, struct ctl_command *, size_t n);

#endif /* ctl/file/apply.h */
