/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/policy-rules.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/replica.h"
#include "agent/config/policy.h"
#include "agent/port/port.h"
#include "agent/util/port-map.h"
#include "common/gateway-keys.h"
#include "common/ovs-compat.h"
#include "common/peer-list.h"
#include "common/value.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "packets.h"
#include "util.h"

static const char *const kind_names[] = {
    [POLICY_PEERS] = "peers\t", [POLICY_GIDS] = "gids\t",
    [POLICY_VLAN] = "vlan\t", [POLICY_GROUP] = "group\t",
    [POLICY_HOSTS] = "hosts\t", [POLICY_PATH] = "path\t",
    [POLICY_MEMBERS] = "members\t", [POLICY_NATIVE] = "native\t",
    [POLICY_ARRAYS] = "arrays\t",
};

/* A port's group is a rule only if a list of peers names that group. */
static struct sset named_groups = SSET_INITIALIZER(&named_groups);
static struct port_map namings = PORT_MAP_INITIALIZER(&namings);

/* Values. */

/* Is 'json' an array of strings? */
bool
policy_value_is_valid(const struct json *json)
{
    if (json->type != JSON_ARRAY) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(json); i++) {
        if (json_array_at(json, i)->type != JSON_STRING) {
            return false;
        }
    }
    return true;
}

/* Returns the items of 'list', sorted. */
struct json *
policy_value_from_set(const struct sset *list)
{
    struct json *value = json_array_create_empty();
    const char **sorted = sset_sort(list);

    for (size_t i = 0; i < sset_count(list); i++) {
        json_array_add(value, json_string_create(sorted[i]));
    }
    free((void *) sorted);
    return value;
}

/* Replaces the items of 'list' by those of 'value'. */
void
policy_value_to_set(const struct json *value, struct sset *list)
{
    sset_clear(list);
    for (size_t i = 0; i < json_array_size(value); i++) {
        sset_add(list, json_string(json_array_at(value, i)));
    }
}

static struct json *
make_value(const char *string)
{
    return json_array_create_1(json_string_create(string));
}

static struct json *
make_list(const struct sset *list)
{
    return sset_is_empty(list) ? NULL : policy_value_from_set(list);
}

/* Returns the value of 'kind' that 'lp' has, or NULL. */
static struct json *
read_port(const struct logical_port *lp, enum policy_kind kind)
{
    if (kind == POLICY_VLAN) {
        return lp->vlan < 0 ? NULL : json_array_create_1(
            json_string_create_nocopy(xasprintf("%d", lp->vlan)));
    }
    if (kind == POLICY_GROUP) {
        return lp->group ? make_value(lp->group) : NULL;
    }
    if (kind == POLICY_HOSTS) {
        /* Each VM would otherwise repeat all hosts of its switch. */
        return lp->has_all_hosts ? make_value(CLAIMS_ALL_HOSTS)
                                 : make_list(&lp->hosts);
    }
    return make_list(kind == POLICY_PEERS ? &lp->allowed_peers
                     : kind == POLICY_GIDS ? &lp->allowed_gids : &lp->arrays);
}

/* Keys. */

/* Returns a key, malloc()ed. */
char *
policy_rule_key(enum policy_kind kind, const char *bridge, const char *name)
{
    return xasprintf("%s%s\t%s", kind_names[kind], bridge, name);
}

/* Returns the kind with which 'key' begins, or -1. */
static int
find_kind(const char *key)
{
    for (size_t i = 0; i < ARRAY_SIZE(kind_names); i++) {
        if (!strncmp(key, kind_names[i], strlen(kind_names[i]))) {
            return (int) i;
        }
    }
    return -1;
}

void
policy_rule_init(struct policy_rule *rule, const char *key)
{
    const char *bridge = strchr(key, '\t') + 1;
    const char *tab = strchr(bridge, '\t');

    *rule = (struct policy_rule) {
        find_kind(key), xmemdup0(bridge, tab - bridge), xstrdup(tab + 1),
    };
}

void
policy_rule_uninit(struct policy_rule *rule)
{
    free(rule->bridge);
    free(rule->name);
}

struct policy_form
policy_rule_get_form(const struct policy_rule *rule)
{
    enum policy_kind kind = rule->kind;

    return (struct policy_form) {
        .is_list = (kind == POLICY_PEERS || kind == POLICY_GIDS
                    || kind == POLICY_HOSTS || kind == POLICY_MEMBERS),
        .may_be_nobody = kind == POLICY_PEERS,
        .is_grant = kind == POLICY_GROUP || kind == POLICY_HOSTS,
    };
}

/* Sets of rules. */

/* Takes 'value' over, which is NULL for no rule. */
static void
put_rule(struct json *rules, enum policy_kind kind, const char *bridge,
         const char *name, struct json *value)
{
    if (value) {
        char *key = policy_rule_key(kind, bridge, name);

        json_object_put(rules, key, value);
        free(key);
    }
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
 * the named ones are others than before, which concerns any port's rules.
 * 'own_ports', which it consumes, are this host's "struct port"s there. */
bool
policy_rules_follow_groups(const struct scope *scope,
                           struct selection own_ports)
{
    struct sset named = SSET_INITIALIZER(&named);
    const struct port_map_node *n;
    const struct port *port;

    port_map_drop(&namings, scope, free);
    SELECTION_FOR_EACH (n, port_map_select(logical_ports_get_all(), scope)) {
        const struct logical_port *lp = n->data;

        add_namings(n->bridge, n->name, &lp->allowed_peers);
    }
    SELECTION_FOR_EACH (port, own_ports) {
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

/* Returns the rules that logical-ports.h has in 'scope'. */
struct json *
policy_rules_collect(const struct scope *scope)
{
    struct json *rules = json_object_create();
    const struct port_map_node *n;
    const struct shash_node *node;

    SELECTION_FOR_EACH (n, port_map_select(logical_ports_get_all(), scope)) {
        const struct logical_port *lp = n->data;

        for (enum policy_kind kind = 0; kind <= POLICY_HOSTS; kind++) {
            if (kind != POLICY_GROUP
                || (lp->group && sset_contains(&named_groups, lp->group))) {
                put_rule(rules, kind, n->bridge, n->name, read_port(lp, kind));
            }
        }
    }
    SELECTION_FOR_EACH (node, scope_select(scope, &scope->switches,
                                           switch_pins_get_all())) {
        const struct switch_pin *pin = node->data;

        put_rule(rules, POLICY_PATH, node->name, "",
                 make_value(port_path_name(pin->path)));
    }
    return rules;
}

static void
collect_natives(const struct replica *db, struct json *rules)
{
    const struct pvrec_native_endpoint *row;

    PVREC_NATIVE_ENDPOINT_FOR_EACH (row, db->idl) {
        char *name = xasprintf("%"PRId64"/%s", row->vlan, row->gid);
        const char *wire_vlan = smap_get_def(&row->external_ids,
                                             GATEWAY_WIRE_VLAN, "auto");
        struct json *value = json_array_create_3(
            json_string_create(row->protocol ? row->protocol : "any"),
            json_string_create(wire_vlan),
            json_string_create(row->description));

        if (row->array) {
            json_array_add(value, json_string_create(row->array));
        }
        put_rule(rules, POLICY_NATIVE, row->switch_, name, value);
        free(name);
    }
}

/* Adds the other rules in 'scope' to 'rules', as 'db' has them: the hosts of
 * switches, and the native endpoints. */
void
policy_rules_collect_switches(const struct replica *db,
                              const struct scope *scope, struct json *rules)
{
    const struct pvrec_switch *sw;

    SELECTION_FOR_EACH (sw, replica_select(db, REPLICA_SWITCHES, scope)) {
        if (!sw->created_by[0]) {
            struct sset hosts = SSET_INITIALIZER(&hosts);

            sset_add_array(&hosts, sw->hosts, sw->n_hosts);
            put_rule(rules, POLICY_MEMBERS, sw->name, "", make_list(&hosts));
            sset_destroy(&hosts);
        }
    }
    if (scope->all) {
        collect_natives(db, rules);
    }
}

/* Returns the rules of 'db' that admit something by being there: the native
 * endpoints, and the members of the groups that the rules 'old' or this host's
 * ports name. */
struct json *
policy_rules_collect_grants(const struct replica *db, const struct json *old)
{
    struct json *rules = json_object_create();
    const struct port_map_node *n;
    const struct shash_node *node;
    struct sset named;

    sset_clone(&named, &named_groups);
    SHASH_FOR_EACH (node, json_object(old)) {
        for (size_t i = 0; (find_kind(node->name) == POLICY_PEERS
                            && i < json_array_size(node->data)); i++) {
            const char *group = peer_list_get_group(
                json_string(json_array_at(node->data, i)));

            if (group) {
                sset_add(&named, group);
            }
        }
    }
    PORT_MAP_FOR_EACH (n, logical_ports_get_all()) {
        const struct logical_port *lp = n->data;

        if (lp->group && sset_contains(&named, lp->group)) {
            put_rule(rules, POLICY_GROUP, n->bridge, n->name,
                     make_value(lp->group));
        }
    }
    sset_destroy(&named);
    collect_natives(db, rules);
    return rules;
}

/* Is the valid rule 'key' of a port or switch in 'scope'?  A native endpoint
 * is only in the scope of all. */
bool
policy_rule_is_in(const char *key, const struct scope *scope)
{
    const char *bridge = strchr(key, '\t') + 1;
    const char *port = strchr(bridge, '\t') + 1;
    int kind = find_kind(key);

    if (kind <= POLICY_HOSTS) {
        return scope_has_port(scope, port);
    }
    if (kind == POLICY_NATIVE) {
        return scope->all;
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
is_valid(const char *key, const struct json *value)
{
    int kind = find_kind(key);

    if (kind < 0 || !strchr(key + strlen(kind_names[kind]), '\t')
        || !policy_value_is_valid(value) || !json_array_size(value)) {
        return false;
    }

    const char *first = json_string(json_array_at(value, 0));
    uint16_t vlan;
    char *error = kind == POLICY_VLAN ? value_parse_vlan(first, &vlan) : NULL;
    bool valid = !error;

    free(error);
    return valid && (kind != POLICY_PATH || policy_path_from_string(first));
}

/* Is 'rules', which may be NULL, a set of rules and nothing else? */
bool
policy_rules_are_valid(const struct json *rules)
{
    const struct shash_node *node;

    if (!rules || rules->type != JSON_OBJECT) {
        return false;
    }
    SHASH_FOR_EACH (node, json_object(rules)) {
        if (!is_valid(node->name, node->data)) {
            return false;
        }
    }
    return true;
}

/* One rule. */

/* Returns false unless 'rule' with 'value' admits a native endpoint that has
 * an address. */
bool
policy_rule_get_native(const struct policy_rule *rule,
                       const struct json *value, struct policy_native *native)
{
    unsigned int vlan, wire_vid;
    int n = 0;

    if (rule->kind != POLICY_NATIVE || json_array_size(value) < 3
        || !ovs_scan(rule->name, "%u/%n", &vlan, &n) || vlan > VLAN_VID_MASK
        || inet_pton(AF_INET6, rule->name + n, &native->gid) != 1) {
        return false;
    }
    native->vlan = vlan;
    value_format_ip(&native->gid, native->address);
    native->protocol = json_string(json_array_at(value, 0));
    native->wire_vlan = json_string(json_array_at(value, 1));
    native->has_wire_vlan = str_to_uint(native->wire_vlan, 10, &wire_vid)
                            && wire_vid <= VLAN_VID_MASK;
    native->wire_vid = native->has_wire_vlan ? wire_vid : 0;
    native->description = json_string(json_array_at(value, 2));
    native->array = json_array_size(value) > 3
                    ? json_string(json_array_at(value, 3)) : "";
    return true;
}

/* Returns the value of 'rule' in 'db', as policy-merge.h has values.
 * logical-ports.h must have that of 'db' too, and 'of_switches' is from
 * policy_rules_collect_switches(). */
struct json *
policy_rule_read(const struct policy_rule *rule, const struct replica *db,
                 const struct json *of_switches)
{
    struct json *value = NULL;
    bool has_row = false;

    if (rule->kind <= POLICY_HOSTS) {
        const struct logical_port *lp = logical_port_lookup(rule->bridge,
                                                            rule->name);

        has_row = lp && lp->is_operators;
        value = has_row ? read_port(lp, rule->kind) : NULL;
    } else if (rule->kind == POLICY_PATH) {
        const struct pvrec_switch *sw = replica_find_switch(db, rule->bridge);
        const struct switch_pin *pin = switch_pin_lookup(rule->bridge);

        has_row = sw && !sw->created_by[0];
        value = pin ? make_value(port_path_name(pin->path)) : NULL;
    } else {
        char *key = policy_rule_key(rule->kind, rule->bridge, rule->name);

        value = json_nullable_clone(shash_find_data(json_object(of_switches),
                                                    key));
        free(key);
    }
    return value ? value
           : has_row ? make_value("") : json_array_create_empty();
}

static void
apply_path(const char *bridge, enum port_path path)
{
    struct switch_pin *pin = CONST_CAST(struct switch_pin *,
                                        switch_pin_lookup(bridge));

    if (pin) {
        pin->path = path;
    } else {
        switch_pin_add(bridge, path);
    }
}

/* Gives logical-ports.h the 'value' of 'rule', if it has rules of that kind.
 */
void
policy_rule_apply(const struct policy_rule *rule, const struct json *value)
{
    const char *first = json_string(json_array_at(value, 0));

    if (rule->kind == POLICY_PATH) {
        apply_path(rule->bridge, policy_path_from_string(first));
    }
    if (rule->kind > POLICY_HOSTS) {
        return;
    }

    struct logical_port *lp = logical_port_ensure(rule->bridge, rule->name);
    if (rule->kind == POLICY_VLAN) {
        uint16_t vlan = 0;

        free(value_parse_vlan(first, &vlan));
        lp->vlan = vlan;
    } else if (rule->kind == POLICY_GROUP) {
        free(lp->group);
        lp->group = first[0] ? xstrdup(first) : NULL;
    } else if (rule->kind == POLICY_HOSTS) {
        policy_value_to_set(value, &lp->hosts);
        lp->has_all_hosts = false;
    } else if (rule->kind == POLICY_ARRAYS) {
        policy_value_to_set(value, &lp->arrays);
    } else {
        policy_value_to_set(value, (rule->kind == POLICY_PEERS
                                    ? &lp->allowed_peers : &lp->allowed_gids));
    }
}
