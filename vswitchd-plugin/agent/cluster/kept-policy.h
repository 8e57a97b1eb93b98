/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_KEPT_POLICY_H
#define AGENT_CLUSTER_KEPT_POLICY_H 1

/* The rules that a host keeps from an earlier database.
 * =====================================================
 *
 * A database that was made anew is empty, or as old as its backup.  Neither
 * may end a connection, or admit what was shut out.  So each rule of
 * policy-rules.h stays in force until the database agrees with it, an operator
 * changes the database's value (policy-merge.h), or the host forgets it.
 *
 * The backup of a switch is what the new database has for it at first sight,
 * or else when it gets an operator's Switch row, as from "pvrdma-ctl apply".
 * A native endpoint or a member of a group that only the backup has was
 * deleted since, and is kept as [""].
 *
 * These members of STATE_FILE_POLICY are this module's:
 *
 *     "kept": {the key of each kept rule: the database's value},
 *     "known": [the switches whose rows were read],
 *     "awaited": [those of an earlier database whose backup may still come]
 *
 * Place: last-policy.c drives it.  cluster-rows.c publishes the report, and
 * definitions.c follows the kept lists.
 *
 * Thread-safety: one thread.
 *
 * Trust: kept_policy_restore() checks its members; 'rules' must be valid. */

#include <stddef.h>

struct json;
struct replica;
struct scope;
struct smap;
struct sset;

bool kept_policy_restore(const struct json *state, const struct json *rules);
void kept_policy_save(struct json *state);
void kept_policy_clear(void);

void kept_policy_add(const struct json *rules);
void kept_policy_await_backup(void);
bool kept_policy_finds_backup(const struct replica *);
void kept_policy_update(const struct replica *, const struct scope *,
                        const struct json *old_rules);
void kept_policy_put_rules(const struct scope *, struct json *rules);

size_t kept_policy_count(void);
void kept_policy_add_switches(struct sset *);
const struct smap *kept_policy_get_report(void);
char *kept_policy_get_peers(const char *bridge, const char *port);
char *kept_policy_find_live_array(const struct replica *);

#endif /* agent/cluster/kept-policy.h */
