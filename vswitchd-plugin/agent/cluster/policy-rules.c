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
#include "agent/util/port-map.h"
#include "common/ovs-compat.h"
#include "common/peer-list.h"
#include "common/value.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "openvswitch/type-props.h"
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

/* A port's group is a rule only if a list of peers names that group. */
static struct sset named_groups = SSET_INITIALIZER(&named_groups);
static struct port_map namings = PORT_MAP_INITIALIZER(&namings);

static void
put_rule(struct json *rules, enum rule_kind kind, const char *bridge,
         const char *port, struct json *values)
{
    char *key = xasprintf("%s%s\t%s", kind_names[kind], bridge, port);

    json_object_put(rules, key, values);
    free(key);
}

static void
put_value(struct json *rules, enum rule_kind kind, const char *bridge,
          const char *port, const char *value)
{
    put_rule(rules, kind, bridge, port,
             json_array_create_1(json_string_create(value)));
}

static void
put_list(struct json *rules, enum rule_kind kind,
         const struct port_map_node *port, const struct sset *list)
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
    put_rule(rules, kind, port->bridge, port->name, values);
}

static void
add_namings(const char *bridge, const char *port, const struct sset *peers)
{
    const char *item;

    SSET_FOR_EACH (item, peers) {
        if (peer_list_get_group(item)) {
            port_map_add(&namings, bridge, port,
                         xstrdup(peer_list_get_group(item)));
        }
    }
}

/* Finds the groups that the lists of peers in 'scope' name.  Returns true if
 * the named ones are others than before, which concerns any port's rules. */
bool
policy_rules_follow_groups(const struct scope *scope)
{
    struct sset named = SSET_INITIALIZER(&named);
    const struct port_map_node *n;
    const struct port *port;

    port_map_drop(&namings, scope, free);
    SELECTION_FOR_EACH (n, port_map_select(logical_ports_get_all(), scope)) {
        const struct logical_port *lp = n->data;

        add_namings(n->bridge, n->name, &lp->allowed_peers);
    }
    SELECTION_FOR_EACH (port, cluster_source->select_ports(scope)) {
        add_namings(port->bridge, port->name, &port->policy.allowed_peers);
    }
    PORT_MAP_FOR_EACH (n, &namings) {
        sset_add(&named, n->data);
    }

    bool changed = !sset_equals(&named, &named_groups);
    sset_swap(&named, &named_groups);
    sset_destroy(&named);
    return changed;
}

/* Returns the rules of the kind "hosts" that are in force in 'scope'. */
struct json *
policy_rules_collect_hosts(const struct scope *scope)
{
    struct json *rules = json_object_create();
    const struct port_map_node *n;

    SELECTION_FOR_EACH (n, port_map_select(logical_ports_get_all(), scope)) {
        const struct logical_port *lp = n->data;

        /* Each VM would otherwise repeat all hosts of its switch. */
        if (lp->has_all_hosts) {
            put_value(rules, RULE_HOSTS, n->bridge, n->name, CLAIMS_ALL_HOSTS);
        } else {
            put_list(rules, RULE_HOSTS, n, &lp->hosts);
        }
    }
    return rules;
}

/* Returns the other rules that are in force in 'scope'. */
struct json *
policy_rules_collect(const struct scope *scope)
{
    struct json *rules = json_object_create();
    const struct port_map_node *n;
    const struct shash_node *node;

    SELECTION_FOR_EACH (n, port_map_select(logical_ports_get_all(), scope)) {
        const struct logical_port *lp = n->data;
        char vlan[INT_STRLEN(int) + 1];

        put_list(rules, RULE_PEERS, n, &lp->allowed_peers);
        put_list(rules, RULE_GIDS, n, &lp->allowed_gids);
        if (lp->vlan >= 0) {
            snprintf(vlan, sizeof vlan, "%d", lp->vlan);
            put_value(rules, RULE_VLAN, n->bridge, n->name, vlan);
        }
        if (lp->group && sset_contains(&named_groups, lp->group)) {
            put_value(rules, RULE_GROUP, n->bridge, n->name, lp->group);
        }
    }
    SELECTION_FOR_EACH (node, scope_select(scope, &scope->switches,
                                           switch_pins_get_all())) {
        const struct switch_pin *pin = node->data;

        put_value(rules, RULE_PATH, node->name, "", port_path_name(pin->path));
    }
    return rules;
}

/* Is the valid rule 'key' of a port or switch in 'scope'? */
bool
policy_rule_is_in(const char *key, const struct scope *scope)
{
    const char *bridge = strchr(key, '\t') + 1;
    const char *port = strchr(bridge, '\t') + 1;

    if (strncmp(key, kind_names[RULE_PATH], bridge - key) != 0) {
        return scope_has_port(scope, port);
    }
    char *name = xmemdup0(bridge, port - 1 - bridge);
    bool is_in = scope_has_switch(scope, name);

    free(name);
    return is_in;
}

/* Returns the rules of 'old' outside 'scope' together with 'new', which it
 * takes over.  That is 'old' itself, with one more reference, if nothing has
 * changed.  'old' may be NULL. */
struct json *
policy_rules_replace(const struct json *old, const struct scope *scope,
                     struct json *new)
{
    const struct shash_node *node;
    bool is_same = true;
    size_t n = 0;

    if (!old || scope->all) {
        return new;
    }
    SHASH_FOR_EACH (node, json_object(old)) {
        if (policy_rule_is_in(node->name, scope)) {
            const struct json *now = shash_find_data(json_object(new),
                                                     node->name);

            is_same = is_same && now && json_equal(now, node->data);
            n++;
        }
    }
    if (is_same && n == shash_count(json_object(new))) {
        json_destroy(new);
        return json_clone(old);
    }
    SHASH_FOR_EACH (node, json_object(old)) {
        if (!policy_rule_is_in(node->name, scope)) {
            json_object_put(new, node->name, json_clone(node->data));
        }
    }
    return new;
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

    const char *tab = strchr(rule.subject, '\t');
    char *bridge = xmemdup0(rule.subject, tab - rule.subject);
    struct logical_port *lp = logical_port_ensure(bridge, tab + 1);

    free(bridge);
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
