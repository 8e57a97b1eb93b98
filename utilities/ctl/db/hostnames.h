/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DB_HOSTNAMES_H
#define CTL_DB_HOSTNAMES_H 1

/* The database's hostnames, for the messages of pvrdma-ctl.
 * =========================================================
 *
 * Place: each owner of an IDL calls this, which fills common/host-names.h. */

struct ovsdb_idl;

void hostnames_pre(struct ovsdb_idl *);
void hostnames_read(const struct ovsdb_idl *);

#endif /* ctl/db/hostnames.h */
