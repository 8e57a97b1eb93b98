/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/policy-rules.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/logical-ports.h"
#include "agent/config/policy.h"
#include "agent/port/port.h"
#include "common/ovs-compat.h"
#include "common/peer-list.h"
#include "common/value.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "util.h"

enum rule_kind {
    RULE_PEERS, RULE_GIDS, RULE_VLAN, RULE_PATH, RULE_GROUP, RULE_HOSTS
};

/* A rule, parsed. */
struct rule {
    enum rule_kind kind;
    const char *subject;        /* "SWITCH\tPORT" or "SWITCH\t". */
    uint16_t vlan;              /* RULE_VLAN. */
    enum port_path path;        /* RULE_PATH. */
};

static const char *const kind_names[] = {
    [RULE_PEERS] = "peers\t", [RULE_GIDS] = "gids\t",
    [RULE_VLAN] = "vlan\t", [RULE_PATH] = "path\t", [RULE_GROUP] = "group\t",
    [RULE_HOSTS] = "hosts\t",
};

static void
put_rule(struct json *rules, enum rule_kind kind, const char *subject,
         struct json *values)
{
    char *key = xasprintf("%s%s%s", kind_names[kind], subject,
                          kind == RULE_PATH ? "\t" : "");

    json_object_put(rules, key, values);
    free(key);
}

static void
put_list(struct json *rules, enum rule_kind kind, const char *subject,
         const struct sset *list)
{
    if (sset_is_empty(list)) {
        return;
    }

    struct json *values = json_array_create_empty();
    const char **sorted = sset_sort(list);

    for (size_t i = 0; i < sset_count(list); i++) {
        json_array_add(values, json_string_create(sorted[i]));
    }
    free((void *) sorted);
    put_rule(rules, kind, subject, values);
}

static void
add_named_groups(struct sset *groups, const struct sset *peers)
{
    const char *item;

    SSET_FOR_EACH (item, peers) {
        if (peer_list_get_group(item)) {
            sset_add(groups, peer_list_get_group(item));
        }
    }
}

/* A port's group is a rule only if a list of peers names that group. */
static void
put_groups(struct json *rules)
{
    struct sset named = SSET_INITIALIZER(&named);
    const struct shash_node *node;
    const struct port *port;

    SHASH_FOR_EACH (node, logical_ports_get_all()) {
        const struct logical_port *lp = node->data;

        add_named_groups(&named, &lp->allowed_peers);
    }
    if (cluster_source) {
        HMAP_FOR_EACH (port, node, cluster_source->ports) {
            add_named_groups(&named, &port->policy.allowed_peers);
        }
    }
    SHASH_FOR_EACH (node, logical_ports_get_all()) {
        const struct logical_port *lp = node->data;

        if (lp->group && sset_contains(&named, lp->group)) {
            put_rule(rules, RULE_GROUP, node->name,
                     json_array_create_1(json_string_create(lp->group)));
        }
    }
    sset_destroy(&named);
}

/* Returns the rules of the kind "hosts" that are in force. */
struct json *
policy_rules_collect_hosts(void)
{
    struct json *rules = json_object_create();
    const struct shash_node *node;

    SHASH_FOR_EACH (node, logical_ports_get_all()) {
        const struct logical_port *lp = node->data;

        /* Each VM would otherwise repeat all hosts of its switch. */
        if (lp->has_all_hosts) {
            put_rule(rules, RULE_HOSTS, node->name, json_array_create_1(
                json_string_create(CLAIMS_ALL_HOSTS)));
        } else {
            put_list(rules, RULE_HOSTS, node->name, &lp->hosts);
        }
    }
    return rules;
}

/* Returns the other rules that are in force. */
struct json *
policy_rules_collect(void)
{
    struct json *rules = json_object_create();
    const struct shash_node *node;

    SHASH_FOR_EACH (node, logical_ports_get_all()) {
        const struct logical_port *lp = node->data;

        put_list(rules, RULE_PEERS, node->name, &lp->allowed_peers);
        put_list(rules, RULE_GIDS, node->name, &lp->allowed_gids);
        if (lp->vlan >= 0) {
            put_rule(rules, RULE_VLAN, node->name, json_array_create_1(
                json_string_create_nocopy(xasprintf("%d", lp->vlan))));
        }
    }
    SHASH_FOR_EACH (node, switch_pins_get_all()) {
        const struct switch_pin *pin = node->data;

        put_rule(rules, RULE_PATH, node->name, json_array_create_1(
            json_string_create(port_path_name(pin->path))));
    }
    put_groups(rules);
    return rules;
}

static bool
parse_rule(const char *key, const struct json *values, struct rule *rule)
{
    *rule = (struct rule) { .subject = NULL };
    for (size_t i = 0; i < ARRAY_SIZE(kind_names); i++) {
        if (!strncmp(key, kind_names[i], strlen(kind_names[i]))) {
            rule->kind = i;
            rule->subject = key + strlen(kind_names[i]);
        }
    }
    if (!rule->subject || !strchr(rule->subject, '\t')
        || values->type != JSON_ARRAY || !json_array_size(values)) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(values); i++) {
        if (json_array_at(values, i)->type != JSON_STRING) {
            return false;
        }
    }

    const char *first = json_string(json_array_at(values, 0));
    char *error = (rule->kind == RULE_VLAN
                   ? value_parse_vlan(first, &rule->vlan) : NULL);
    bool valid = !error;

    free(error);
    if (rule->kind == RULE_PATH) {
        rule->path = policy_path_from_string(first);
        valid = rule->path != PORT_PATH_NONE;
    }
    return valid;
}

/* Is 'rules', which may be NULL, a set of rules and nothing else? */
bool
policy_rules_are_valid(const struct json *rules)
{
    const struct shash_node *node;
    struct rule rule;

    if (!rules || rules->type != JSON_OBJECT) {
        return false;
    }
    SHASH_FOR_EACH (node, json_object(rules)) {
        if (!parse_rule(node->name, node->data, &rule)) {
            return false;
        }
    }
    return true;
}

static bool
apply_path(const struct rule *rule)
{
    char *bridge = xmemdup0(rule->subject, strlen(rule->subject) - 1);
    bool unset = !switch_pin_lookup(bridge);

    if (unset) {
        switch_pin_add(bridge, rule->path);
    }
    free(bridge);
    return unset;
}

/* Puts a rule in force, unless another value is in force for its key.  Returns
 * true if it did. */
bool
policy_rule_apply(const char *key, const struct json *values)
{
    struct rule rule;

    if (!parse_rule(key, values, &rule)) {
        return false;
    }
    if (rule.kind == RULE_PATH) {
        return apply_path(&rule);
    }

    struct logical_port *lp = logical_port_ensure(rule.subject,
                                                  rule.kind == RULE_GIDS);
    if (rule.kind == RULE_VLAN) {
        bool unset = lp->vlan < 0;

        lp->vlan = unset ? rule.vlan : lp->vlan;
        return unset;
    }
    if (rule.kind == RULE_GROUP) {
        /* Membership admits a port, so an operator's row without a group
         * overrides it too. */
        bool unset = !lp->group && !lp->is_operators;

        if (unset) {
            lp->group = xstrdup(json_string(json_array_at(values, 0)));
        }
        return unset;
    }

    struct sset *list = (rule.kind == RULE_PEERS ? &lp->allowed_peers
                         : rule.kind == RULE_HOSTS ? &lp->hosts
                         : &lp->allowed_gids);
    if (!sset_is_empty(list)
        || (rule.kind == RULE_HOSTS && lp->is_operators)) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(values); i++) {
        sset_add(list, json_string(json_array_at(values, i)));
    }
    return true;
}
