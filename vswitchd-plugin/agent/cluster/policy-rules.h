/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_POLICY_RULES_H
#define AGENT_CLUSTER_POLICY_RULES_H 1

/* The cluster's restrictions as JSON.
 * ===================================
 *
 * A rule is one restriction of logical-ports.h, the hosts of a switch, or a
 * native endpoint.  A set of rules is a JSON object whose keys have three
 * parts with a tab between:
 *
 *     "peers    SWITCH  PORT": ["vm2", "::ffff:10.0.0.3"]
 *     "gids     SWITCH  PORT": ["::ffff:10.0.0.1"]
 *     "vlan     SWITCH  PORT": ["20"]
 *     "group    SWITCH  PORT": ["storage"]
 *     "arrays   SWITCH  PORT": ["array1"], its own or its group's
 *     "hosts    SWITCH  PORT": ["h1", "h2"], among which it follows its VM
 *     "path     SWITCH      ": ["tcp"]
 *     "members  SWITCH      ": ["h1", "h2"]
 *     "native   SWITCH  VLAN/GID": [protocol, wire-vlan, description], and
 *                                  then the array's name, if it has one
 *
 * [""] takes a port out of its group, and shuts a native endpoint out.
 *
 * Place: last-policy.c and kept-policy.c; remote-natives.c reads its kind.
 *
 * Thread-safety: one thread.
 *
 * Trust: policy_rules_are_valid() and policy_value_is_valid() take any JSON;
 * the others need valid rules. */

#include <netinet/in.h>

#include "agent/cluster/policy-merge.h"
#include "agent/util/scope.h"

struct json;
struct replica;
struct sset;

/* Those of a port come first. */
enum policy_kind {
    POLICY_PEERS, POLICY_GIDS, POLICY_VLAN, POLICY_GROUP, POLICY_ARRAYS,
    POLICY_HOSTS, POLICY_PATH, POLICY_MEMBERS, POLICY_NATIVE,
};

/* The key of a rule, parsed. */
struct policy_rule {
    enum policy_kind kind;      /* The first part. */
    char *bridge;               /* The second. */
    char *name;                 /* The third. */
};

/* A rule of the kind POLICY_NATIVE.  It borrows from the rule's value. */
struct policy_native {
    uint16_t vlan;              /* Of the ports that may reach it. */
    struct in6_addr gid;        /* Its address. */
    char address[INET6_ADDRSTRLEN];     /* 'gid' as operators write it. */
    const char *protocol;       /* "nvme" or "any". */
    const char *wire_vlan;      /* A number, or "auto". */
    bool has_wire_vlan;         /* Is 'wire_vlan' a VLAN? */
    uint16_t wire_vid;          /* That VLAN, or 0. */
    const char *description;    /* The operator's. */
    const char *array;          /* The name of its array, or "". */
};

/* Sets of rules. */
bool policy_rules_follow_groups(const struct scope *,
                                struct selection own_ports);
struct json *policy_rules_collect(const struct scope *);
void policy_rules_collect_switches(const struct replica *,
                                   const struct scope *, struct json *rules);
struct json *policy_rules_collect_grants(const struct replica *,
                                         const struct json *old);
struct json *policy_rules_replace(const struct json *old, const struct scope *,
                                  struct json *new);
bool policy_rules_are_valid(const struct json *);

/* One rule. */
char *policy_rule_key(enum policy_kind, const char *bridge, const char *name);
bool policy_rule_is_in(const char *key, const struct scope *);
void policy_rule_init(struct policy_rule *, const char *key);
void policy_rule_uninit(struct policy_rule *);
struct policy_form policy_rule_get_form(const struct policy_rule *);
bool policy_rule_get_native(const struct policy_rule *,
                            const struct json *value, struct policy_native *);
struct json *policy_rule_read(const struct policy_rule *,
                              const struct replica *,
                              const struct json *of_switches);
void policy_rule_apply(const struct policy_rule *, const struct json *value);

/* Values. */
bool policy_value_is_valid(const struct json *);
struct json *policy_value_from_set(const struct sset *);
void policy_value_to_set(const struct json *, struct sset *);

#endif /* agent/cluster/policy-rules.h */
