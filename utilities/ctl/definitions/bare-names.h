/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_BARE_NAMES_H
#define CTL_DEFINITIONS_BARE_NAMES_H 1

/* Bare names in lists of peers.
 * =============================
 *
 * "peers=db" means the port db.  While the switch has a port group db and no
 * such port, it means the group.  The list then has "group/db", which agents
 * of every release enforce as they do an explicit group, and the row records
 * the spelling:
 *
 *     external_ids:bare-peers=db,web
 *
 * The transaction that defines a port db replaces "group/db" by "db" in those
 * lists.  A port that a host makes does not, since hosts do not decide what a
 * list means.  Agents ignore the record.  Its key has no "pvrdma-", because
 * released agents complain of such keys.
 *
 * Place: clean.c resolves names, generic.c keeps them over "add" and
 * "remove", and "export" and the doctor read the record.  Each 'row' is a Port
 * or a Port_Group.
 *
 * Thread-safety: one thread. */

struct ovsdb_idl_row;
struct sset;

#define BARE_NAMES_KEY "bare-peers"

void bare_names_get(const struct ovsdb_idl_row *, struct sset *names);
void bare_names_respell(const struct ovsdb_idl_row *, const struct sset *);
void bare_names_resolve(const struct ovsdb_idl_row *, bool has_ports);
const char *bare_names_group_prefix(const char *switch_);

#endif /* ctl/definitions/bare-names.h */
