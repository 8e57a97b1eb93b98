/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_CLEAN_H
#define CTL_DEFINITIONS_CLEAN_H 1

/* The clean form of the values that pvrdma-ctl stores.
 * ====================================================
 *
 * Agents of every version read the database, and older ones know one spelling
 * of each value.  clean_run() therefore rewrites each value that a transaction
 * adds, whichever command added it, or refuses it.  Values that were in the
 * database before are left alone, so that a mistake can always be removed.
 *
 * Place: pvrdma-ctl.c, after the commands and before inherit.c, which
 * refuses the options of ports and groups that have no clean form.
 *
 * Thread-safety: one thread. */

struct ctl_context;
struct ovsdb_idl_column;
struct ovsdb_idl_row;

/* clean.c */
void clean_run(struct ctl_context *, bool has_ports);

/* clean-values.c */
bool clean_is_new(const struct ovsdb_idl_row *,
                  const struct ovsdb_idl_column *, const char *key,
                  const char *value);
char *clean_gid(const char *);
char *clean_parse_gid(struct ctl_context *, const char *);
char *clean_new_gid(struct ctl_context *, const char *);
char *clean_peer(const char *switch_, const char *);
char *clean_new_peer(const char *switch_, const char *);
bool clean_peer_is_bare_group(const char *switch_, const char *);
const char *clean_peer_as_group(const char *switch_, const char *);
char *clean_port_option(const struct ovsdb_idl_row *, const char *key,
                        const char *value);

#endif /* ctl/definitions/clean.h */
