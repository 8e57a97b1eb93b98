/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/kept-policy.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/logical-ports.h"
#include "agent/cluster/policy-merge.h"
#include "agent/cluster/policy-rules.h"
#include "agent/cluster/policy-text.h"
#include "agent/cluster/replica.h"
#include "agent/util/port-map.h"
#include "common/ovs-compat.h"
#include "common/peer-list.h"
#include "common/state-file.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "util.h"

#define MAX_REPORTED 32

struct kept {
    struct policy_rule rule;    /* Its key, parsed. */
    struct json *value;         /* In force. */
    struct json *stored;        /* The database's, as last read. */
};

static struct shash kept = SHASH_INITIALIZER(&kept);    /* By key. */
static struct sset known = SSET_INITIALIZER(&known);
static struct sset awaited = SSET_INITIALIZER(&awaited);
static bool is_first_sight;     /* Has the database yet to be read? */

/* What summarize() derives from 'kept'. */
static bool has_changed;        /* Since the last call. */
static size_t n_differences;
static struct sset switches = SSET_INITIALIZER(&switches);
static struct smap report = SMAP_INITIALIZER(&report);

static void
drop(struct shash_node *node)
{
    if (node) {
        struct kept *k = node->data;

        policy_rule_uninit(&k->rule);
        json_destroy(k->value);
        json_destroy(k->stored);
        free(k);
        shash_delete(&kept, node);
        has_changed = true;
    }
}

/* Keeps the rule 'key', and takes both values over. */
static void
keep(const char *key, struct json *value, struct json *stored)
{
    struct kept *k = xmalloc(sizeof *k);

    *k = (struct kept) { .value = value, .stored = stored };
    policy_rule_init(&k->rule, key);
    drop(shash_find(&kept, key));
    shash_add(&kept, key, k);
    has_changed = true;
}

static const struct kept *
find(enum policy_kind kind, const char *bridge, const char *name)
{
    char *key = policy_rule_key(kind, bridge, name);
    const struct kept *k = shash_find_data(&kept, key);

    free(key);
    return k;
}

/* The hosts of a switch act only on ports that the database defines. */
static bool
has_effect(const struct kept *k)
{
    return k->rule.kind != POLICY_MEMBERS || !policy_value_is_none(k->stored);
}

static void
summarize(void)
{
    if (!has_changed) {
        return;
    }
    const struct shash_node **nodes = shash_sort(&kept);

    has_changed = false;
    n_differences = 0;
    sset_clear(&switches);
    smap_clear(&report);
    for (size_t i = 0; i < shash_count(&kept); i++) {
        const struct kept *k = nodes[i]->data;

        sset_add(&switches, k->rule.bridge);
        if (has_effect(k) && n_differences++ < MAX_REPORTED) {
            policy_text_report(&k->rule, k->value, k->stored, &report);
        }
    }
    if (n_differences > MAX_REPORTED) {
        smap_add_nocopy(&report, xasprintf("%"PRIuSIZE" further settings",
                                           n_differences - MAX_REPORTED),
                        xstrdup(""));
    }
    free((void *) nodes);
}

void
kept_policy_clear(void)
{
    struct shash_node *node = NULL;

    SHASH_FOR_EACH_SAFE (node, &kept) {
        drop(node);
    }
    sset_clear(&known);
    sset_clear(&awaited);
    is_first_sight = false;
    summarize();
}

/* The file. */

static bool
read_names(const struct json *state, const char *member, struct sset *names)
{
    const struct json *array = state_file_member(state, member, JSON_ARRAY);

    if (!array || !policy_value_is_valid(array)) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(array); i++) {
        sset_add(names, json_string(json_array_at(array, i)));
    }
    return true;
}

/* Returns false if the members of 'state' are not valid, or name a rule that
 * 'rules' lacks.  The caller then calls kept_policy_clear(). */
bool
kept_policy_restore(const struct json *state, const struct json *rules)
{
    const struct json *all = state_file_member(state, "kept", JSON_OBJECT);
    const struct shash_node *node = NULL;

    if (!all || !read_names(state, "known", &known)
        || !read_names(state, "awaited", &awaited)) {
        return false;
    }
    SHASH_FOR_EACH (node, json_object(all)) {
        const struct json *value = shash_find_data(json_object(rules),
                                                   node->name);

        if (!value || !policy_value_is_valid(node->data)) {
            return false;
        }
        keep(node->name, json_deep_clone(value), json_deep_clone(node->data));
    }
    summarize();
    return true;
}

void
kept_policy_save(struct json *state)
{
    struct json *all = json_object_create();
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &kept) {
        const struct kept *k = node->data;

        json_object_put(all, node->name, json_clone(k->stored));
    }
    json_object_put(state, "kept", all);
    json_object_put(state, "known", policy_value_from_set(&known));
    json_object_put(state, "awaited", policy_value_from_set(&awaited));
}

/* A new database. */

/* Keeps all 'rules' for a database that has no value for them. */
void
kept_policy_add(const struct json *rules)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, json_object(rules)) {
        struct policy_rule rule;

        /* The rules also have the hosts of switches that this host lacks. */
        policy_rule_init(&rule, node->name);
        if (rule.kind != POLICY_MEMBERS
            || sset_contains(&known, rule.bridge)) {
            keep(node->name, json_deep_clone(node->data),
                 json_array_create_empty());
        }
        policy_rule_uninit(&rule);
    }
    summarize();
}

/* The next update is the first of a database that may have a backup of the
 * last one. */
void
kept_policy_await_backup(void)
{
    const char *name = NULL;

    SSET_FOR_EACH (name, &known) {
        sset_add(&awaited, name);
    }
    is_first_sight = true;
}

static bool
has_backup(const struct replica *db, const char *bridge)
{
    if (!sset_contains(&awaited, bridge)
        || !sset_contains(db->switches, bridge)) {
        return false;
    }
    const struct pvrec_switch *sw = replica_find_switch(db, bridge);

    return is_first_sight || (sw && !sw->created_by[0]);
}

/* Has the backup of a switch arrived?  The next update needs the scope of all
 * in that case. */
bool
kept_policy_finds_backup(const struct replica *db)
{
    const char *bridge = NULL;

    SSET_FOR_EACH (bridge, &awaited) {
        if (has_backup(db, bridge)) {
            return true;
        }
    }
    return false;
}

/* Keeps each rule in 'rules' whose switch has got its backup.  'old' is NULL
 * if those are the rules in force.  Otherwise they are the backup's grants,
 * and the ones that 'old' lacks are kept out. */
static void
keep_against_backup(const struct replica *db, const struct json *of_switches,
                    const struct json *rules, const struct json *old)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, json_object(rules)) {
        struct policy_rule rule;

        policy_rule_init(&rule, node->name);
        if (has_backup(db, rule.bridge)
            && (!old || !shash_find(json_object(old), node->name))) {
            keep(node->name,
                 old ? json_array_create_1(json_string_create(""))
                     : json_clone(node->data),
                 policy_rule_read(&rule, db, of_switches));
        }
        policy_rule_uninit(&rule);
    }
}

static void
take_backups(const struct replica *db, const struct json *of_switches,
             const struct json *old)
{
    struct json *grants = policy_rules_collect_grants(db, old);
    const char *bridge = NULL;

    keep_against_backup(db, of_switches, old, NULL);
    keep_against_backup(db, of_switches, grants, old);
    json_destroy(grants);
    SSET_FOR_EACH_SAFE (bridge, &awaited) {
        const struct pvrec_switch *sw = replica_find_switch(db, bridge);

        if (has_backup(db, bridge) && sw && !sw->created_by[0]) {
            sset_find_and_delete(&awaited, bridge);
        }
    }
}

/* Following the database. */

/* A host has all Switch rows, but the other rows only of some switches.  It
 * compares a backup only as a whole. */
static bool
can_follow(const struct replica *db, const struct policy_rule *rule)
{
    return sset_contains(db->switches, rule->bridge)
           || ((rule->kind == POLICY_PATH || rule->kind == POLICY_MEMBERS)
               && !sset_contains(&awaited, rule->bridge));
}

/* Adds the ports to 'deleted' that the database's list of peers has lost, and
 * that are no longer defined. */
static void
find_deleted(const struct kept *k, const struct json *now,
             struct sset *deleted)
{
    for (size_t i = 0; i < json_array_size(k->stored); i++) {
        const char *item = json_string(json_array_at(k->stored, i));

        if (peer_list_is_port(item) && !policy_value_has(now, item)
            && !logical_port_lookup(k->rule.bridge, item)) {
            sset_add(deleted, item);
        }
    }
}

/* Takes the database's value 'now' over.  Returns false if that is the one in
 * force from now on. */
static bool
follow(struct kept *k, struct json *now)
{
    struct sset deleted = SSET_INITIALIZER(&deleted);

    if (!json_equal(k->stored, now)) {
        has_changed = true;
        if (k->rule.kind == POLICY_PEERS) {
            find_deleted(k, now, &deleted);
        }
    }
    struct json *value = policy_merge(policy_rule_get_form(&k->rule), k->value,
                                      k->stored, now, &deleted);

    sset_destroy(&deleted);
    json_destroy(k->value);
    json_destroy(k->stored);
    k->value = value;
    k->stored = now;
    return !json_equal(value, now)
           && !(policy_value_is_none(value) && policy_value_is_none(now));
}

/* Gives the ports that may be on each host of their switch the kept hosts. */
static void
apply_members(const struct scope *scope)
{
    const struct port_map_node *n = NULL;

    SELECTION_FOR_EACH (n, port_map_select(logical_ports_get_all(), scope)) {
        struct logical_port *lp = n->data;
        const struct kept *k = find(POLICY_MEMBERS, n->bridge, "");

        if (k && lp->has_all_hosts) {
            policy_value_to_set(k->value, &lp->hosts);
            if (lp->requested_host) {
                sset_add(&lp->hosts, lp->requested_host);
            }
        }
    }
}

/* logical-ports.h has the values of 'db' for 'scope'.  Puts the kept ones in
 * their place.  'old_rules', which may be NULL, were in force until now. */
void
kept_policy_update(const struct replica *db, const struct scope *scope,
                   const struct json *old_rules)
{
    struct json *of_switches = json_object_create();
    struct shash_node *node = NULL;
    const char *bridge = NULL;

    policy_rules_collect_switches(db, scope, of_switches);
    if (old_rules && kept_policy_finds_backup(db)) {
        take_backups(db, of_switches, old_rules);
    }
    is_first_sight = false;

    SHASH_FOR_EACH_SAFE (node, &kept) {
        struct kept *k = node->data;

        if (policy_rule_is_in(node->name, scope) && can_follow(db, &k->rule)
            && !follow(k, policy_rule_read(&k->rule, db, of_switches))) {
            drop(node);
        }
    }
    json_destroy(of_switches);

    if (!shash_is_empty(&kept)) {
        apply_members(scope);
    }
    SHASH_FOR_EACH (node, &kept) {
        const struct kept *k = node->data;

        if (policy_rule_is_in(node->name, scope)) {
            policy_rule_apply(&k->rule, k->value);
        }
    }

    summarize();
    SSET_FOR_EACH_SAFE (bridge, &awaited) {
        if (!sset_contains(&switches, bridge)) {
            sset_find_and_delete(&awaited, bridge);
        }
    }
    sset_destroy(&known);
    sset_clone(&known, db->switches);
}

/* Puts the kept rules in 'scope' into 'rules'. */
void
kept_policy_put_rules(const struct scope *scope, struct json *rules)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &kept) {
        const struct kept *k = node->data;

        if (policy_rule_is_in(node->name, scope)) {
            json_object_put(rules, node->name, json_clone(k->value));
        }
    }
}

/* Questions. */

/* Returns in how many rules this host differs from the database. */
size_t
kept_policy_count(void)
{
    return n_differences;
}

/* Adds the switches with kept rules to 'names'.  The host must read their rows
 * to notice an adoption. */
void
kept_policy_add_switches(struct sset *names)
{
    const char *name = NULL;

    SSET_FOR_EACH (name, &switches) {
        sset_add(names, name);
    }
}

/* Returns the value for Host_Private:kept. */
const struct smap *
kept_policy_get_report(void)
{
    return &report;
}

/* Returns the kept list of 'port', malloc()ed and with commas, or NULL. */
char *
kept_policy_get_peers(const char *bridge, const char *port)
{
    const struct kept *k = find(POLICY_PEERS, bridge, port);
    struct ds list = DS_EMPTY_INITIALIZER;

    for (size_t i = 0; k && i < json_array_size(k->value); i++) {
        ds_put_format(&list, "%s%s", i ? "," : "",
                      json_string(json_array_at(k->value, i)));
    }
    return k ? ds_steal_cstr(&list) : NULL;
}

/* Returns a port of any host that has a live path to 'array', or NULL. */
static const char *
find_user(const struct replica *db, const char *bridge,
          const struct policy_native *array)
{
    const struct pvrec_port_binding *row = NULL;

    PVREC_PORT_BINDING_FOR_EACH (row, db->idl) {
        for (size_t i = 0; i < row->n_live_arrays; i++) {
            if (row->vlan == array->vlan && !strcmp(row->switch_, bridge)
                && !strcmp(row->live_arrays[i], array->address)) {
                return row->port;
            }
        }
    }
    return NULL;
}

/* Returns a malloc()ed sentence about a live path that depends on a kept
 * native endpoint, or NULL if there is none. */
char *
kept_policy_find_live_array(const struct replica *db)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &kept) {
        const struct kept *k = node->data;
        struct policy_native ours, theirs;

        if (!policy_rule_get_native(&k->rule, k->value, &ours)
            || (policy_rule_get_native(&k->rule, k->stored, &theirs)
                && !strcmp(ours.protocol, theirs.protocol)
                && !strcmp(ours.wire_vlan, theirs.wire_vlan))) {
            continue;
        }
        const char *port = find_user(db, k->rule.bridge, &ours);
        if (port) {
            return xasprintf("port %s has a live path to the kept array %s",
                             port, ours.address);
        }
    }
    return NULL;
}
