/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_LAST_POLICY_H
#define AGENT_CLUSTER_LAST_POLICY_H 1

/* The cluster's policy when its database is away.
 * ===============================================
 *
 * logical-ports.h holds the restrictions in force.  This module replaces
 * them only by a complete view of the database, and keeps them in
 * STATE_FILE_POLICY for the next agent:
 *
 *     {"version": 2,
 *      "database": UUID of the Global row,
 *      "remote": true if external_ids:pvrdma-remote named the database,
 *      "switches": [the switches whose policy is known],
 *      "rules": {as in agent/cluster/policy-rules.h},
 *      and the members of agent/cluster/kept-policy.h}
 *
 * Version 1 has no native endpoints and no hosts of switches.  Its rules of
 * the kind "hosts" are in an optional member of that name.  The kept rules are
 * repeated in "inherited" and in the optional "inherited-hosts".
 *
 * A host that has a Pvrdma database, but does not know the policy of a switch,
 * holds that switch's new connections back.  A database with another Global
 * row is empty, restored or another cluster's: the old rules stay until it
 * adopts them, or until "pvrdma/forget-policy".  Removing pvrdma-remote leaves
 * the cluster and drops its rules.
 *
 * Place: the main loop configures it, remote-ports.c updates it, and
 * agent/port/port.c asks it whether a port is held.
 *
 * Thread-safety: one thread.
 *
 * Trust: a file that is not valid as a whole, or is of an unknown version,
 * counts as no policy. */

struct json;
struct replica;
struct scope;

void last_policy_init(void);
void last_policy_destroy(void);
void last_policy_configure(bool has_remote);
void last_policy_run(void);
void last_policy_wait(void);

void last_policy_update(const struct replica *, struct scope *);
void last_policy_follow(const struct scope *);
void last_policy_follow_switches(void);
bool last_policy_is_stale(void);
bool last_policy_inherits(void);
const struct json *last_policy_get_rules(void);
bool last_policy_restore(const struct json *);

const char *last_policy_get_hold(const char *bridge);
const char *last_policy_get_problem(void);

#endif /* agent/cluster/last-policy.h */
