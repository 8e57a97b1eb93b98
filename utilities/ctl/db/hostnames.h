/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DB_HOSTNAMES_H
#define CTL_DB_HOSTNAMES_H 1

/* The database's hostnames, for the messages and arguments of pvrdma-ctl.
 * =======================================================================
 *
 * Place: each owner of an IDL calls this, which fills common/host-names.h.
 *
 * Trust: a host writes its own hostname.  So only ids are stored, and no
 * hostname displaces an id, even that of a host which has yet to join. */

struct ctl_context;
struct pvrec_host;
struct ovsdb_idl;

void hostnames_pre(struct ovsdb_idl *);
void hostnames_read(const struct ovsdb_idl *);
const struct pvrec_host *hostnames_get_host(struct ctl_context *,
                                            const char *name);
const char *hostnames_look_up(const struct ovsdb_idl *, const char *name);
const char *hostnames_resolve(struct ctl_context *, const char *name);

#endif /* ctl/db/hostnames.h */
