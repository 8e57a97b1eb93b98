/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_POLICY_RULES_H
#define AGENT_CLUSTER_POLICY_RULES_H 1

/* The cluster's restrictions as JSON.
 * ===================================
 *
 * A rule is one restriction of logical-ports.h.  A set of rules is a
 * JSON object whose keys have three parts with a tab between:
 *
 *     "peers  SWITCH  PORT": ["vm2", "::ffff:10.0.0.3"]
 *     "gids   SWITCH  PORT": ["::ffff:10.0.0.1"]
 *     "vlan   SWITCH  PORT": ["20"]
 *     "group  SWITCH  PORT": ["storage"]
 *     "hosts  SWITCH  PORT": ["h1", "h2"], among which it follows its VM
 *     "path   SWITCH      ": ["tcp"]
 *
 * Place: agent/cluster/last-policy.c.
 *
 * Thread-safety: one thread.
 *
 * Trust: policy_rules_are_valid() takes any JSON; the others need valid
 * rules. */

struct json;
struct scope;

bool policy_rules_follow_groups(const struct scope *);
struct json *policy_rules_collect(const struct scope *);
struct json *policy_rules_collect_hosts(const struct scope *);
struct json *policy_rules_replace(const struct json *old, const struct scope *,
                                  struct json *new);
bool policy_rule_is_in(const char *key, const struct scope *);
bool policy_rules_are_valid(const struct json *);
bool policy_rule_apply(const char *key, const struct json *values);

#endif /* agent/cluster/policy-rules.h */
