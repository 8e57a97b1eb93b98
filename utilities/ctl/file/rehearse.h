/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_FILE_REHEARSE_H
#define CTL_FILE_REHEARSE_H 1

/* The rehearsal of a restore.
 * ===========================
 *
 * A database can hold what "apply" refuses: rows of an earlier release, or of
 * another client.  So each export is applied for a trial, with the very checks
 * of "apply", in a transaction that first deletes all definitions.  That
 * transaction is never sent.  A warning says if the text is refused, or comes
 * back changed.
 *
 * Place: export-command.c hands its text over, and pvrdma-ctl.c calls
 * rehearse_run() when the commands are over and the IDL has no transaction.
 *
 * Thread-safety: one thread. */

struct ovsdb_idl;

void rehearse_add(const char *text);
void rehearse_run(struct ovsdb_idl *);

#endif /* ctl/file/rehearse.h */
