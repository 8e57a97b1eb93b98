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
#include "agent/cluster/kept-policy.h"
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
static bool forget;             /* Are the kept rules to be dropped? */
static bool holding;            /* Was a port held since the last update? */
static long long int warn_at = LLONG_MAX;       /* Of the hold. */

/* What has changed since the policy was last read. */
static struct scope unread = SCOPE_INITIALIZER(&unread, true);

/* Ports of this host whose list of peers was removed from the database. */
static struct sset opened = SSET_INITIALIZER(&opened);

static const struct shash *
get_rules(void)
{
    static const struct shash none = SHASH_INITIALIZER(&none);
    const struct json *rules = state_file_member(state, "rules", JSON_OBJECT);

    return rules ? json_object(rules) : &none;
}

/* Returns the rules in force, or NULL if native endpoints are not among them,
 * as without a policy or with one of version 1. */
const struct json *
last_policy_get_rules(void)
{
    return state_file_member(state, "kept", JSON_OBJECT)
           ? state_file_member(state, "rules", JSON_OBJECT) : NULL;
}

/* Puts the rule 'key' of the state in force again, if there is one. */
static void
apply_again(const char *key)
{
    const struct json *value = shash_find_data(get_rules(), key);
    struct policy_rule rule;

    if (value) {
        policy_rule_init(&rule, key);

        /* A port's hosts count only beside the bindings of a database. */
        if (rule.kind != POLICY_HOSTS) {
            policy_rule_apply(&rule, value);
        }
        policy_rule_uninit(&rule);
    }
}

static void
drop_state(void)
{
    json_destroy(state);
    state = NULL;
    sset_clear(&switches);
    sset_clear(&opened);
    logical_ports_clear();
    kept_policy_clear();
    scope_uninit(&unread);
    unread.all = true;
}

/* Adds the rules of the other members of a state of version 1 to 'rules', and
 * keeps the inherited ones.  Returns false if they are not valid. */
static bool
restore_version_1(struct json *rules)
{
    static const struct {
        const char *name;
        bool is_kept;
    } members[] = {
        { "hosts", false }, { "inherited", true }, { "inherited-hosts", true },
    };

    for (size_t i = 0; i < ARRAY_SIZE(members); i++) {
        const struct json *more = state_file_member(state, members[i].name,
                                                    JSON_OBJECT);
        const struct shash_node *node;

        if (!more) {
            continue;
        }
        if (!policy_rules_are_valid(more)) {
            return false;
        }
        SHASH_FOR_EACH (node, json_object(more)) {
            json_object_put(rules, node->name, json_clone(node->data));
        }
        if (members[i].is_kept) {
            kept_policy_add(more);
        }
    }
    return state_file_member(state, "inherited", JSON_OBJECT);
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
                                                     JSON_OBJECT))) {
        return false;
    }
    state = json_deep_clone(json);

    struct json *rules = shash_find_data(json_object(state), "rules");
    if (!(last_policy_get_rules() ? kept_policy_restore(state, rules)
                                  : restore_version_1(rules))) {
        drop_state();
        return false;
    }
    for (size_t i = 0; i < json_array_size(names); i++) {
        const struct json *name = json_array_at(names, i);

        if (name->type == JSON_STRING) {
            sset_add(&switches, json_string(name));
        }
    }
    SHASH_FOR_EACH (node, get_rules()) {
        apply_again(node->name);
    }
    return true;
}

/* Returns why the command 'argv' cannot be obeyed, malloc()ed, or NULL. */
static char *
check_forget(int argc, const char *argv[])
{
    if (argc > 1 && strcmp(argv[1], "--end-traffic") != 0) {
        return xasprintf("%s: unexpected %s, usage: %s %s", argv[0], argv[1],
                         argv[0], appctl_get_usage(argv[0]));
    }
    if (!cluster_is_connected() || !cluster_is_complete()) {
        return xstrdup(
            "the cluster database is not connected, so the last policy "
            "is the only one: start the database, or leave the cluster "
            "(ovs-vsctl remove Open_vSwitch . external_ids pvrdma-remote)");
    }

    char *use = argc > 1 ? NULL
                         : kept_policy_find_live_array(cluster_get_replica());
    char *error = !use ? NULL : xasprintf(
        "%s, which would end: adopt the array as \"pvrdma-ctl status\" shows, "
        "or repeat the command with --end-traffic", use);

    free(use);
    return error;
}

static void
handle_forget(struct unixctl_conn *conn, int argc, const char *argv[],
              void *aux OVS_UNUSED)
{
    char *error = check_forget(argc, argv);

    if (error) {
        unixctl_command_reply_error(conn, error);
        free(error);
        return;
    }

    char *reply = xasprintf("restrictions of an earlier database dropped: "
                            "%"PRIuSIZE, kept_policy_count());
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
    appctl_register("pvrdma/forget-policy", NULL, 0, 1, handle_forget, NULL);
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
    const struct shash_node *node;
    size_t n = 0;

    SHASH_FOR_EACH (node, get_rules()) {
        struct policy_rule rule;

        policy_rule_init(&rule, node->name);
        n += rule.kind <= POLICY_PATH && rule.kind != POLICY_HOSTS
             && rule.kind != POLICY_ARRAYS;
        policy_rule_uninit(&rule);
    }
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

/* A Switch whose pvrdma-path has a wrong value keeps the last good one. */
static void
keep_pins(const struct replica *db, const struct scope *scope)
{
    const struct pvrec_switch *sw;

    SELECTION_FOR_EACH (sw, replica_select(db, REPLICA_SWITCHES, scope)) {
        char *key = policy_rule_key(POLICY_PATH, sw->name, "");

        if (!sw->created_by[0] && smap_get(&sw->options, "pvrdma-path")
            && !switch_pin_lookup(sw->name)) {
            apply_again(key);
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
        if (!forget && !logical_port_lookup(port->bridge, port->name)) {
            char *key = policy_rule_key(POLICY_PEERS, port->bridge,
                                        port->name);

            apply_again(key);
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
        char *key = policy_rule_key(POLICY_PEERS, port->bridge, port->name);
        const struct json *old = shash_find_data(get_rules(), key);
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
    sset_clear(&switches);
    cluster_source->add_switches(&switches);
    return policy_value_from_set(&switches);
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

/* Keeps the rules in force if the database called 'database' is a new one. */
static void
follow_database(const char *database)
{
    const struct json *old = state_file_member(state, "database", JSON_STRING);
    bool was_remote = state_file_member(state, "remote", JSON_TRUE);

    if (forget) {
        kept_policy_clear();
    } else if (old && json_string(old)[0]
               && strcmp(json_string(old), database) != 0) {
        kept_policy_add(state_file_member(state, "rules", JSON_OBJECT));

        /* A cluster is no backup of the host's own database. */
        if (was_remote == has_remote) {
            kept_policy_await_backup();
        }
    }
}

static void
complain_of_kept(void)
{
    if (kept_policy_count()) {
        complaints_set_cause(NULL, NULL);
        complaints_add(NULL, NULL, xasprintf(
            "the Pvrdma database is empty or another one than before, and "
            "lacks %"PRIuSIZE" of the old one's restrictions and native "
            "endpoints, which stay in force: adopt them as \"pvrdma-ctl "
            "status\" shows, or drop them (ovs-appctl -t ovs-pvrdmad "
            "pvrdma/forget-policy)", kept_policy_count()));
    }
}

/* Returns the rules that are in force after an update of 'scope'. */
static struct json *
collect(const struct replica *db, const struct scope *scope)
{
    bool has_other_groups = policy_rules_follow_groups(
        scope, cluster_source->select_ports(scope));
    const struct scope *wide = has_other_groups ? &scope_of_all : scope;
    struct json *rules = policy_rules_collect(wide);

    policy_rules_collect_switches(db, wide, rules);
    kept_policy_put_rules(wide, rules);
    return policy_rules_replace(state_file_member(state, "rules", JSON_OBJECT),
                                wide, rules);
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

    follow_database(database);
    scope->all |= kept_policy_finds_backup(db);
    complaints_begin(COMPLAINTS_CLUSTER, scope);
    logical_ports_update(db, scope);
    audit(db, scope);
    keep_pins(db, scope);
    kept_policy_update(db, scope, last_policy_get_rules());
    complain_of_kept();
    keep_deleted(scope);

    struct json *rules = collect(db, scope);
    find_opened(rules, scope);
    json_object_put(new_state, STATE_FILE_VERSION_KEY,
                    json_integer_create(STATE_FILE_POLICY_VERSION));
    json_object_put(new_state, "rules", rules);
    kept_policy_save(new_state);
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

/* The view is to have the rows of other switches than before. */
void
last_policy_follow_switches(void)
{
    stale = true;
    poll_immediate_wake();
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
    return kept_policy_count();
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
