/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_FILE_EXPORT_H
#define CTL_FILE_EXPORT_H 1

/* The command "export".
 * =====================
 *
 * Makes statements of the rows of operators.  Each value has one spelling, so
 * equal definitions give equal text.
 *
 * Place: registered by pvrdma-ctl.c; apply.c compares a file with its result.
 *
 * Thread-safety: one thread. */

#include "db-ctl-base.h"

struct sset;
struct statements;

extern const struct ctl_command_syntax export_commands[];

void export_read(const struct ovsdb_idl *, const struct sset *switches,
                 struct statements *);
char *export_address(const char *);

#endif /* ctl/file/export.h */
