/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_DEPARTED_H
#define CTL_DEFINITIONS_DEPARTED_H 1

/* The names of deleted ports and groups leave the lists of peers.
 * ===============================================================
 *
 * A later owner of a name would inherit its access otherwise.  A list that the
 * transaction writes stays as it was typed; guard/references.c judges it.
 *
 * Place: port-del and portgroup-del add names, and pvrdma-ctl.c runs this
 * between clean_run() and inherit_run().
 *
 * Thread-safety: one thread. */

struct ovsdb_idl;

void departed_clear(void);
void departed_add(const char *switch_, const char *prefix, const char *name);
void departed_run(const struct ovsdb_idl *);

#endif /* ctl/definitions/departed.h */
