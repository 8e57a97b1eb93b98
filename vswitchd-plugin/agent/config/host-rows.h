/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_HOST_ROWS_H
#define AGENT_CONFIG_HOST_ROWS_H 1

/* This product's part of the Open_vSwitch database, as JSON.
 * ==========================================================
 *
 *     {"host": ROW, "ssl": ROW, "bridges": {NAME: ROW, ...},
 *      "ports": {NAME: {"bridge": NAME, "port": ROW, "interface": ROW}, ...}}
 *
 * A ROW maps the names of columns to values as in RFC 7047, and leaves out
 * those that are empty.  "ports" has the ports and the uplinks, with their
 * options and peers in force (last-good.h).  Of the maps of the host and of a
 * bridge, only the keys that the agent reads are there.
 *
 * Place: host-backup.c.
 *
 * Trust: host_rows_restore() and host_rows_repair() take any JSON. */

struct json;
struct ovsdb_idl_txn;
struct ovsrec_open_vswitch;
struct scope;
struct smap;
struct sset;

/* Is the port or uplink 'name' of 'bridge' still defined?  'ids' are the
 * external_ids that its Interface had, with DEFINITION_MARK. */
typedef bool host_rows_judge(const char *bridge, const char *name,
                             const struct smap *ids);

void host_rows_pack(struct json *);
struct json *host_rows_to_json(const struct ovsrec_open_vswitch *,
                               const struct scope *);
bool host_rows_merge(struct json *all, const struct json *part,
                     const struct scope *);
bool host_rows_has_setting(const struct json *, const char *key);
bool host_rows_conflict(const struct json *,
                        const struct ovsrec_open_vswitch *, const char *key);
bool host_rows_restore(const struct json *, const struct ovsrec_open_vswitch *,
                       struct ovsdb_idl_txn *);
bool host_rows_repair(const struct json *, const struct scope *,
                      host_rows_judge *, const struct ovsrec_open_vswitch *,
                      struct ovsdb_idl_txn *, struct sset *names);

#endif /* agent/config/host-rows.h */
