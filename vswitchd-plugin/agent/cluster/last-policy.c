/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/last-policy.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/policy-rules.h"
#include "agent/cluster/replica.h"
#include "agent/config/audit.h"
#include "agent/config/complaints.h"
#include "agent/config/host-config.h"
#include "agent/config/state-writer.h"
#include "agent/port/port.h"
#include "common/appctl.h"
#include "common/ovs-compat.h"
#include "common/setting.h"
#include "common/state-file.h"
#include "dirs.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "ovsdb/pvrdma-idl.h"
#include "timeval.h"
#include "unixctl.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_last_policy);

/* Every first start holds connections for a moment.  A hold that lasts this
 * long is logged as a warning. */
#define WARN_AFTER_MS 3000

static const char hold_reason[] =
    "this host has not yet had the switch's policy from the cluster database, "
    "so it makes no new connection: start the database, or correct "
    "external_ids:pvrdma-remote";

static struct json *state;      /* As in the file, valid; NULL: no policy. */
static struct sset switches = SSET_INITIALIZER(&switches);  /* Of 'state'. */

static bool configured;         /* Has last_policy_configure() been called? */
static bool has_remote;         /* Is external_ids:pvrdma-remote set? */
static bool has_database;       /* That, or this host has its own. */

static bool stale;              /* Is there reason to read the database? */
static bool forget;             /* Are inherited rules to be dropped? */
static bool holding;            /* Was a port held since the last update? */
static long long int warn_at = LLONG_MAX;       /* Of the hold. */

/* What has changed since the policy was last read. */
static struct scope unread = SCOPE_INITIALIZER(&unread, true);

/* Ports of this host whose list of peers was removed from the database. */
static struct sset opened = SSET_INITIALIZER(&opened);

static const struct shash *
get_rules(const char *member)
{
    static const struct shash none = SHASH_INITIALIZER(&none);
    const struct json *rules = state_file_member(state, member, JSON_OBJECT);

    return rules ? json_object(rules) : &none;
}

static void
drop_state(void)
{
    json_destroy(state);
    state = NULL;
    sset_clear(&switches);
    sset_clear(&opened);
    logical_ports_clear();
    scope_uninit(&unread);
    unread.all = true;
}

/* Puts the policy in 'json', the object of a file, in force.  Returns false,
 * with no policy in force, if it is not valid. */
bool
last_policy_restore(const struct json *json)
{
    const struct json *names = state_file_member(json, "switches", JSON_ARRAY);
    const struct shash_node *node;

    drop_state();
    if (!names || !state_file_member(json, "database", JSON_STRING)
        || !policy_rules_are_valid(state_file_member(json, "rules",
                                                     JSON_OBJECT))
        || !policy_rules_are_valid(state_file_member(json, "inherited",
                                                     JSON_OBJECT))) {
        return false;
    }
    state = json_deep_clone(json);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const struct json *name = json_array_at(names, i);

        if (name->type == JSON_STRING) {
            sset_add(&switches, json_string(name));
        }
    }
    SHASH_FOR_EACH (node, get_rules("rules")) {
        policy_rule_apply(node->name, node->data);
    }
    return true;
}

static void
handle_forget(struct unixctl_conn *conn, int argc OVS_UNUSED,
              const char *argv[] OVS_UNUSED, void *aux OVS_UNUSED)
{
    if (!cluster_is_connected() || !cluster_is_complete()) {
        unixctl_command_reply_error(
            conn, "the cluster database is not connected, so the last policy "
            "is the only one: start the database, or leave the cluster "
            "(ovs-vsctl remove Open_vSwitch . external_ids pvrdma-remote)");
        return;
    }

    char *reply = xasprintf("restrictions of an earlier database dropped: "
                            "%"PRIuSIZE, shash_count(get_rules("inherited"))
                            + shash_count(get_rules("inherited-hosts")));
    VLOG_INFO("%s", reply);
    appctl_reply(conn, reply);
    free(reply);
    forget = stale = unread.all = true;
    poll_immediate_wake();
}

/* Puts the policy of the file in force. */
void
last_policy_init(void)
{
    struct json *json;
    char *problem = state_file_read_version(STATE_FILE_POLICY,
                                            STATE_FILE_POLICY_VERSION, &json);

    if (json && !last_policy_restore(json)) {
        problem = xasprintf("%s/" STATE_FILE_POLICY ": unknown contents",
                            ovs_dbdir());
    }
    if (problem) {
        VLOG_WARN("%s; the policy has to come from the cluster database",
                  problem);
    }
    free(problem);
    json_destroy(json);
    appctl_register("pvrdma/forget-policy", NULL, 0, 0, handle_forget, NULL);
}

/* Frees the memory; the file stays. */
void
last_policy_destroy(void)
{
    drop_state();
}

static void
leave(void)
{
    size_t n = shash_count(get_rules("rules"));

    VLOG(n ? VLL_WARN : VLL_INFO, "this host no longer has the Pvrdma "
         "database that it had, so that database's %"PRIuSIZE" restrictions "
         "are lifted; external_ids:pvrdma-remote joins a cluster", n);
    drop_state();
    state_writer_put(STATE_FILE_POLICY, NULL);
    complaints_begin(COMPLAINTS_CLUSTER, &scope_of_all);
    complaints_end();
}

/* Tells whether external_ids:pvrdma-remote is set, before ports are
 * configured. */
void
last_policy_configure(bool has_remote_)
{
    if (configured && has_remote == has_remote_) {
        return;
    }
    configured = true;
    has_remote = has_remote_;
    has_database = has_remote || host_config_has_own_database();
    holding = false;
    warn_at = LLONG_MAX;

    bool was_remote = state_file_member(state, "remote", JSON_TRUE);
    if (state && !has_remote && (was_remote || !has_database)) {
        leave();
    } else if (state && has_remote && !was_remote) {
        /* The host's own database says nothing of the cluster's policy. */
        sset_clear(&switches);
    }
}

/* Returns the member 'name' of the state, with 'rules' for 'scope'. */
static struct json *
replace(const char *name, const struct scope *scope, struct json *rules)
{
    return policy_rules_replace(state_file_member(state, name, JSON_OBJECT),
                                scope, rules);
}

/* Applies each rule in the member 'from' of the state for which the database
 * has no value, and returns those rules. */
static struct json *
inherit(const char *from, const struct scope *scope)
{
    struct json *inherited = json_object_create();
    const struct shash_node *node;

    SHASH_FOR_EACH (node, get_rules(from)) {
        if (!forget && policy_rule_is_in(node->name, scope)
            && policy_rule_apply(node->name, node->data)) {
            json_object_put(inherited, node->name, json_clone(node->data));
        }
    }
    return replace(from, scope, inherited);
}

/* A Switch whose pvrdma-path has a wrong value keeps the last good one. */
static void
keep_pins(const struct replica *db, const struct scope *scope)
{
    const struct pvrec_switch *sw;

    SELECTION_FOR_EACH (sw, replica_select(db, REPLICA_SWITCHES, scope)) {
        char *key = xasprintf("path\t%s\t", sw->name);
        const struct json *old = shash_find_data(get_rules("rules"), key);

        if (old && !sw->created_by[0]
            && smap_get(&sw->options, "pvrdma-path")) {
            policy_rule_apply(key, old);
        }
        free(key);
    }
}

/* A port whose row was deleted keeps its peers until it is deleted here too,
 * or has a new row. */
static void
keep_deleted(const struct scope *scope)
{
    const struct port *port;

    SELECTION_FOR_EACH (port, cluster_source->select_ports(scope)) {
        if (!logical_port_lookup(port->bridge, port->name)) {
            char *key = xasprintf("peers\t%s\t%s", port->bridge, port->name);
            const struct json *old = shash_find_data(get_rules("rules"), key);

            if (old && !forget) {
                policy_rule_apply(key, old);
            }
            free(key);
        }
    }
}

/* Complains of this host's ports that lost their list of peers. */
static void
find_opened(const struct json *rules, const struct scope *scope)
{
    struct sset still = SSET_INITIALIZER(&still);
    const struct port *port;
    const char *name;

    SSET_FOR_EACH (name, &opened) {
        if (!scope_has_port(scope, name)) {
            sset_add(&still, name);
        }
    }
    SELECTION_FOR_EACH (port, cluster_source->select_ports(scope)) {
        char *key = xasprintf("peers\t%s\t%s", port->bridge, port->name);
        const struct json *old = shash_find_data(get_rules("rules"), key);
        bool had_list = old && !forget && strcmp(
            json_string(json_array_at(old, 0)), SETTING_EVERYBODY) != 0;

        if ((had_list || sset_contains(&opened, port->name))
            && !shash_find(json_object(rules), key)) {
            sset_add(&still, port->name);
            complaints_set_cause(NULL, port->name);
            complaints_add(port->bridge, port->name, xasprintf(
                "the cluster's allowed_peers of Port %s were removed, which "
                "admits every peer: set them to \"" SETTING_NOBODY "\" to "
                "admit none, or to \"" SETTING_EVERYBODY "\" to confirm",
                port->name));
        }
        free(key);
    }
    sset_swap(&opened, &still);
    sset_destroy(&still);
}

/* Notes that the policy of the switches of this host's ports is known, and
 * returns their names. */
static struct json *
note_switches(void)
{
    struct json *names = json_array_create_empty();

    sset_clear(&switches);
    cluster_source->add_switches(&switches);

    const char **sorted = sset_sort(&switches);
    for (size_t i = 0; i < sset_count(&switches); i++) {
        json_array_add(names, json_string_create(sorted[i]));
    }
    free((void *) sorted);
    return names;
}

/* Takes 'new_state' over, and writes it unless the file has it. */
static void
save(struct json *new_state)
{
    if (!state || !json_equal(state, new_state)) {
        state_writer_put(STATE_FILE_POLICY, new_state);
    }
    json_destroy(state);
    state = new_state;
}

/* Applies the rules of earlier databases that stay in force beside those of
 * the one called 'database', and adds them to 'new_state'. */
static void
inherit_rules(const char *database, const struct scope *scope,
              struct json *new_state)
{
    const struct json *old = state_file_member(state, "database", JSON_STRING);
    bool other = (old && json_string(old)[0]
                  && strcmp(json_string(old), database) != 0);
    struct json *rules = inherit(other ? "rules" : "inherited", scope);
    struct json *hosts = inherit(other ? "hosts" : "inherited-hosts", scope);
    size_t n = (shash_count(json_object(rules))
                + shash_count(json_object(hosts)));

    json_object_put(new_state, "inherited", rules);
    json_object_put(new_state, "inherited-hosts", hosts);
    if (n) {
        complaints_set_cause(NULL, NULL);
        complaints_add(NULL, NULL, xasprintf(
            "the Pvrdma database is empty or another one than before, and "
            "lacks %"PRIuSIZE" of the old one's restrictions, which stay in "
            "force: set them again, or drop them (ovs-appctl -t ovs-pvrdmad "
            "pvrdma/forget-policy)", n));
    }
}

static void
audit(const struct replica *db, const struct scope *scope)
{
    const struct pvrec_switch *sw;
    const struct pvrec_port *port;

    SELECTION_FOR_EACH (sw, replica_select(db, REPLICA_SWITCHES, scope)) {
        audit_switch(sw);
    }
    SELECTION_FOR_EACH (port, replica_select(db, REPLICA_PORTS, scope)) {
        audit_port(port);
    }
}

/* Takes the policy for 'scope' from 'db', if that shows all that concerns this
 * host.  Widens 'scope' by what had to wait for that. */
void
last_policy_update(const struct replica *db, struct scope *scope)
{
    stale = !cluster_is_complete();
    if (stale) {
        scope_add(&unread, scope);
        return;
    }
    scope_move(scope, &unread);

    const struct pvrec_global *global = pvrec_global_first(db->idl);
    char *database = (global ? xasprintf(UUID_FMT,
                                         UUID_ARGS(&global->header_.uuid))
                      : xstrdup(""));
    struct json *new_state = json_object_create();

    complaints_begin(COMPLAINTS_CLUSTER, scope);
    logical_ports_update(db, scope);
    audit(db, scope);
    keep_pins(db, scope);
    inherit_rules(database, scope, new_state);
    keep_deleted(scope);

    const struct scope *wide = policy_rules_follow_groups(scope)
                               ? &scope_of_all : scope;
    struct json *rules = replace("rules", wide, policy_rules_collect(wide));
    find_opened(rules, scope);
    json_object_put(new_state, STATE_FILE_VERSION_KEY,
                    json_integer_create(STATE_FILE_POLICY_VERSION));
    json_object_put(new_state, "rules", rules);
    json_object_put(new_state, "hosts",
                    replace("hosts", scope,
                            policy_rules_collect_hosts(scope)));
    json_object_put(new_state, "switches", note_switches());
    json_object_put(new_state, "remote", json_boolean_create(has_remote));
    json_object_put(new_state, "database",
                    json_string_create_nocopy(database));
    save(new_state);
    complaints_end();

    if (holding) {
        VLOG_INFO("the cluster's policy has arrived");
    }
    has_database = true;
    forget = holding = false;
    warn_at = LLONG_MAX;
}

/* This host's ports in 'scope' have changed, which the next update takes in:
 * it keeps the peers of a deleted port only while the port is here. */
void
last_policy_follow(const struct scope *scope)
{
    const char *name;

    unread.all |= scope->all;
    SSET_FOR_EACH (name, &scope->ports) {
        sset_add(&unread.ports, name);
    }
}

/* Is last_policy_update() due even if the database has not changed? */
bool
last_policy_is_stale(void)
{
    return stale && cluster_is_complete();
}

/* Is a rule of an earlier database still in force? */
bool
last_policy_inherits(void)
{
    return !shash_is_empty(get_rules("inherited"))
           || !shash_is_empty(get_rules("inherited-hosts"));
}

/* Returns why ports of 'bridge' make no new connection, or NULL. */
const char *
last_policy_get_hold(const char *bridge)
{
    if (!has_database || sset_contains(&switches, bridge)) {
        return NULL;
    }
    if (!holding) {
        VLOG_INFO("no new connections until the cluster's policy arrives");
        holding = true;
        warn_at = time_msec() + WARN_AFTER_MS;
    }
    stale = true;
    return hold_reason;
}

/* Returns a sentence for pvrdma/show, or NULL. */
const char *
last_policy_get_problem(void)
{
    const struct port *port;

    HMAP_FOR_EACH (port, node, cluster_source->ports) {
        if (port->path.hold) {
            return port->path.hold;
        }
    }
    return NULL;
}

void
last_policy_run(void)
{
    if (time_msec() >= warn_at) {
        warn_at = LLONG_MAX;
        if (!cluster_is_connected() && last_policy_get_problem()) {
            VLOG_WARN("%s", hold_reason);
        }
    }
}

void
last_policy_wait(void)
{
    poll_timer_wait_until(warn_at);
}
