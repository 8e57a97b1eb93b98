/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/commands/define.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/definition.h"
#include "common/peer-list.h"
#include "common/port-options.h"
#include "common/value.h"
#include "ctl/db/hostnames.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/departed.h"
#include "ctl/definitions/dhcp-setting.h"
#include "ctl/definitions/free-address.h"
#include "ctl/definitions/inherit.h"
#include "ctl/definitions/outcome.h"
#include "ctl/definitions/port-hosts.h"
#include "ctl/definitions/settings.h"
#include "random.h"
#include "util.h"

void
define_pre(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_switch);
    ovsdb_idl_add_column(ctx->idl, &pvrec_global_col_cfg);
    inherit_pre(ctx);
}

static bool
has_flag(const struct ctl_context *ctx, const char *name)
{
    return shash_find(&ctx->options, name) != NULL;
}

bool
define_is_nvme(const char *word)
{
    return value_is_word(word, "nvme") || value_is_word(word, "nvmeof")
           || value_is_word(word, "nvme-of")
           || value_is_word(word, "nvme-rdma");
}

/* Gives 'native' the protocol that 'word' names, or sets ctx->error. */
void
define_set_protocol(struct ctl_context *ctx,
                    const struct pvrec_native_endpoint *native,
                    const char *word)
{
    bool is_nvme = define_is_nvme(word);

    if (!is_nvme && !value_is_word(word, "any")
        && !value_is_word(word, "none")) {
        ctl_error(ctx, "protocol=%s: only NVMe has a gateway; give "
                  "protocol=nvme, or protocol=any for none", word);
    } else {
        pvrec_native_endpoint_set_protocol(native, is_nvme ? "nvme" : NULL);
    }
}

/* Returns the switch 'name' as an operator's row, or NULL with ctx->error
 * set. */
const struct pvrec_switch *
define_get_switch(struct ctl_context *ctx, const char *name)
{
    if (!pvctl_check_switch(ctx, name)) {
        return NULL;
    }
    const struct pvrec_switch *sw = pvctl_switch_find(name);

    pvctl_global(ctx);          /* Agents know the database by its UUID. */
    pvctl_take_over_switch(sw);
    return sw;
}

/* Parses the command's first arguments, "SWITCH NAME" or "SWITCH/NAME".
 * Returns the index of the next argument, or 0 with ctx->error set.  The
 * strings are valid until the next call. */
int
define_parse_target(struct ctl_context *ctx, const char **switchp,
                    const char **namep)
{
    static char *switch_;
    const char *first = ctx->argv[1];
    const char *slash = strchr(first, '/');

    if (slash && !pvctl_switch_find(first)) {
        free(switch_);
        *switchp = switch_ = xmemdup0(first, slash - first);
        *namep = slash + 1;
        return 2;
    }
    if (ctx->argc < 3 || strchr(ctx->argv[2], '=')) {
        ctl_error(ctx, "%s %s: a name is missing; give SWITCH NAME or "
                  "SWITCH/NAME", ctx->argv[0], first);
        return 0;
    }
    *switchp = first;
    *namep = ctx->argv[2];
    return 3;
}

/* Returns false, with ctx->error set, if the command has no argument
 * 'next'. */
static bool
check_more(struct ctl_context *ctx, int next, const char *form)
{
    if (next >= ctx->argc) {
        ctl_error(ctx, "%s: nothing is named; give at least one %s",
                  ctx->argv[0], form);
    }
    return !ctx->error;
}

/* Initializes 'result' with 'old', overridden by 'new'. */
static void
merge_options(struct smap *result, const struct smap *old,
              const struct smap *new)
{
    const struct smap_node *node;

    smap_clone(result, old);
    SMAP_FOR_EACH (node, new) {
        smap_replace(result, node->key, node->value);
    }
}

/* --- Hosts of a switch --- */

static void
change_hosts(struct ctl_context *ctx, bool add)
{
    const struct pvrec_switch *sw = define_get_switch(ctx, ctx->argv[1]);
    struct sset hosts = SSET_INITIALIZER(&hosts);

    if (!sw || (add && !settings_check_name(ctx, "a bridge", sw->name))) {
        return;
    }
    sset_add_array(&hosts, sw->hosts, sw->n_hosts);
    for (int i = 2; i < ctx->argc && !ctx->error; i++) {
        const char *host = hostnames_resolve(ctx, ctx->argv[i]);

        if (ctx->error) {
            break;
        }
        if (!add) {
            if (!sset_find_and_delete(&hosts, host)
                && !has_flag(ctx, "--if-exists")) {
                ctl_error(ctx, "switch %s has no host %s; \"definition-list "
                          "%s\" shows its hosts", sw->name, host,
                          SHELL_WORD(sw->name));
            }
        } else if (settings_check_name(ctx, "a host", host)
                   && !sset_add(&hosts, host)
                   && !has_flag(ctx, "--may-exist")) {
            ctl_error(ctx, "switch %s has host %s already; --may-exist "
                      "accepts that", sw->name, host);
        } else {
            outcome_expect(sw->name, "host", host, host);
        }
    }
    const char **names = sset_array(&hosts);

    pvrec_switch_verify_hosts(sw);
    pvrec_switch_set_hosts(sw, names, sset_count(&hosts));
    free((void *) names);
    sset_destroy(&hosts);
}

static void
cmd_switch_add_host(struct ctl_context *ctx)
{
    change_hosts(ctx, true);
}

static void
cmd_switch_del_host(struct ctl_context *ctx)
{
    change_hosts(ctx, false);
}

/* Deletes the port groups and uplink definitions of the switch 'name'. */
void
define_delete_switch(struct ctl_context *ctx, const char *name)
{
    const struct pvrec_uplink_definition *uplink;
    const struct pvrec_port_group *group;

    PVCTL_FOR_EACH_GROUP_OF (group, name) {
        pvrec_port_group_delete(group);
    }
    PVCTL_FOR_EACH_UPLINK_OF (uplink, name) {
        pvrec_uplink_definition_delete(uplink);
    }
}

/* --- Port groups --- */

/* Applies 's' to 'group'.  Sets ctx->error on a mistake. */
void
define_set_group(struct ctl_context *ctx, const struct pvrec_port_group *group,
                 const struct settings *s)
{
    struct smap options;

    if (s->host || s->group) {
        ctl_error(ctx, "port group %s: %s is a setting of a port; give it to "
                  "the group's ports", group->name,
                  s->host ? "host" : "portgroup");
    }
    if (s->vlan >= 0) {
        pvrec_port_group_set_vlan(group, s->vlan);
    }
    if (s->has_peers) {
        const char **peers = sset_array(&s->peers);

        pvrec_port_group_set_allowed_peers(group, peers,
                                           sset_count(&s->peers));
        free((void *) peers);
    }
    if (!sset_is_empty(&s->arrays)) {
        const char **arrays = sset_array(&s->arrays);

        pvrec_port_group_set_arrays(group, arrays, sset_count(&s->arrays));
        free((void *) arrays);
    }
    merge_options(&options, &group->options, &s->options);
    pvrec_port_group_set_options(group, &options);
    smap_destroy(&options);
}

/* Applies the settings from argument 'next' on to 'group'. */
static void
set_group(struct ctl_context *ctx, const struct pvrec_port_group *group,
          int next)
{
    struct settings s;

    if (settings_init(&s, ctx, group->switch_, next)) {
        define_set_group(ctx, group, &s);
    }
    settings_uninit(&s);
}

/* Returns the group that the command's first arguments name, and stores the
 * index of the next argument.  Returns NULL if there is none, with ctx->error
 * set unless --if-exists is given. */
static const struct pvrec_port_group *
get_group(struct ctl_context *ctx, int *nextp)
{
    const char *switch_, *name;

    *nextp = define_parse_target(ctx, &switch_, &name);
    if (!*nextp) {
        return NULL;
    }
    const struct pvrec_port_group *group = pvctl_group_find(switch_, name);

    if (!group && !has_flag(ctx, "--if-exists")
        && pvctl_check_switch(ctx, switch_)) {
        ctl_error(ctx, "switch %s has no port group %s; \"portgroup-list\" "
                  "shows those that it has", switch_, name);
    }
    return group;
}

static void
cmd_portgroup_add(struct ctl_context *ctx)
{
    const char *switch_, *name;
    int next = define_parse_target(ctx, &switch_, &name);

    if (!next || !define_get_switch(ctx, switch_)
        || !settings_check_name(ctx, "a port group", name)) {
        return;
    }
    const struct pvrec_port_group *group = pvctl_group_find(switch_, name);

    if (!group) {
        group = pvrec_port_group_insert(ctx->txn);
        pvrec_port_group_set_switch_(group, switch_);
        pvrec_port_group_set_name(group, name);
    } else if (!has_flag(ctx, "--may-exist")) {
        ctl_error(ctx, "switch %s has a port group %s already; "
                  "\"portgroup-set\" changes it", switch_, name);
        return;
    }
    set_group(ctx, group, next);
}

static void
cmd_portgroup_set(struct ctl_context *ctx)
{
    int next;
    const struct pvrec_port_group *group = get_group(ctx, &next);

    if (group && check_more(ctx, next, "KEY=VALUE")) {
        set_group(ctx, group, next);
    }
}

/* Removes 'key' from 'options' of 'row', the object 'name'.  Sets ctx->error
 * if it is not there. */
static void
unset_option(struct ctl_context *ctx, const struct ovsdb_idl_row *row,
             const char *name, struct smap *options, const char *key)
{
    bool removed = !strcmp(key, "dhcp") && dhcp_setting_remove(row);

    if (!removed && !smap_get(options, key) && !has_flag(ctx, "--if-exists")) {
        ctl_error(ctx, "%s has no setting %s of its own; \"definition-list\" "
                  "shows those that it has", name, key);
    }
    smap_remove(options, key);
}

static void
cmd_portgroup_unset(struct ctl_context *ctx)
{
    int next;
    const struct pvrec_port_group *group = get_group(ctx, &next);
    struct smap options;

    if (!group || !check_more(ctx, next, "KEY")) {
        return;
    }
    smap_clone(&options, &group->options);
    for (int i = next; i < ctx->argc && !ctx->error; i++) {
        char *key = settings_normalize_key(ctx->argv[i]);

        if (!strcmp(key, "vlan")) {
            pvrec_port_group_set_vlan(group, 0);
        } else if (!strcmp(key, "arrays") && group->n_arrays) {
            pvrec_port_group_set_arrays(group, NULL, 0);
        } else if (!strcmp(key, "peers")) {
            ctl_error(ctx, "port group %s: without peers its ports reach "
                      "everybody; set peers=everybody or peers=nobody",
                      group->name);
        } else {
            unset_option(ctx, &group->header_, group->name, &options, key);
        }
        free(key);
    }
    pvrec_port_group_set_options(group, &options);
    smap_destroy(&options);
}

static void
cmd_portgroup_del(struct ctl_context *ctx)
{
    int next;
    const struct pvrec_port_group *group = get_group(ctx, &next);
    const struct pvrec_port *port;

    if (!group) {
        return;
    }
    if (next < ctx->argc) {
        ctl_error(ctx, "%s: portgroup-del takes one group", ctx->argv[next]);
        return;
    }
    PVREC_PORT_FOR_EACH_BYINDEX (port, pvctl_indexes.port) {
        if (outcome_port_is_in(port, group)) {
            ctl_error(ctx, "port group %s has ports, such as %s; delete them, "
                      "or give them another group (port-set %s %s "
                      "portgroup=GROUP)", group->name, port->name,
                      SHELL_WORD(port->switch_), SHELL_WORD(port->name));
            return;
        }
    }
    pvrec_port_group_verify_generation(group);
    departed_add(group->switch_, PEER_LIST_GROUP, group->name);
    pvrec_port_group_delete(group);
}

/* --- Ports --- */

/* Applies the options, peers and arrays of 's' to 'port'. */
static void
set_port_options(struct ctl_context *ctx, const struct pvrec_port *port,
                 const struct settings *s)
{
    struct smap options;

    merge_options(&options, &port->options, &s->options);
    if (s->has_peers) {
        const char **peers = sset_array(&s->peers);

        pvrec_port_set_allowed_peers(port, peers, sset_count(&s->peers));
        free((void *) peers);
        inherit_forget(port, "peers");
    }
    if (!sset_is_empty(&s->arrays)) {
        const char **arrays = sset_array(&s->arrays);

        pvrec_port_set_arrays(port, arrays, sset_count(&s->arrays));
        free((void *) arrays);
    }
    if (!smap_equal(&options, &port->options)) {
        pvrec_port_verify_options(port);
        pvrec_port_set_options(port, &options);
    }
    smap_destroy(&options);
}

/* A host's row may have the namespace of a definition that was deleted. */
static void
give_new_id(const struct pvrec_port *port)
{
    struct smap ids;

    smap_clone(&ids, &port->external_ids);
    if (!smap_get(&ids, DEFINITION_ID_KEY)) {
        smap_add_format(&ids, DEFINITION_ID_KEY, DEFINITION_ID_FMT,
                        random_uint64() >> 1 | 1);
        pvrec_port_set_external_ids(port, &ids);
    }
    smap_destroy(&ids);
}

/* Applies 's' to 'port'.  Sets ctx->error on a mistake. */
void
define_set_port(struct ctl_context *ctx, const struct pvrec_port *port,
                const struct settings *s)
{
    if (port->created_by[0]) {
        give_new_id(port);
    }
    pvctl_take_over_port(port);
    if (s->vlan >= 0) {
        pvrec_port_set_vlan(port, &s->vlan, 1);
        inherit_forget(port, "vlan");
    }
    if (s->host) {
        port_hosts_set(ctx, port, s->host);
        if (ctx->error) {
            return;
        }
    }
    set_port_options(ctx, port, s);
    if (s->group && !ctx->error) {
        pvrec_port_set_port_group(port, s->group);
    }
}

/* Applies the settings from argument 'next' on to 'port'. */
static void
set_port(struct ctl_context *ctx, const struct pvrec_port *port, int next)
{
    char *old_ips = xstrdup(smap_get_def(&port->options, "ip", ""));
    struct settings s;

    if (settings_init(&s, ctx, port->switch_, next)) {
        define_set_port(ctx, port, &s);
        free_address_assign(ctx, port, old_ips);
    }
    settings_uninit(&s);
    free(old_ips);
}

/* Returns a new port, or NULL with ctx->error set. */
const struct pvrec_port *
define_insert_port(struct ctl_context *ctx, const char *switch_,
                   const char *name)
{
    ctx->error = port_name_check(name);
    if (ctx->error) {
        return NULL;
    }
    const struct pvrec_port *port = pvrec_port_insert(ctx->txn);

    pvrec_port_set_switch_(port, switch_);
    pvrec_port_set_name(port, name);

    /* A number that no port has, and that nobody can guess. */
    pvrec_port_set_namespace_(port, (int64_t) (random_uint64() | 1));
    return port;
}

static void
cmd_port_add(struct ctl_context *ctx)
{
    const char *switch_, *name;
    int next = define_parse_target(ctx, &switch_, &name);

    if (!next || !pvctl_check_switch(ctx, switch_)) {
        return;
    }
    const struct pvrec_port *port = pvctl_port_find(switch_, name);

    if (!port) {
        port = define_insert_port(ctx, switch_, name);
        if (!port) {
            return;
        }
    } else if (!port->created_by[0] && !has_flag(ctx, "--may-exist")) {
        ctl_error(ctx, "switch %s has a port %s already", switch_, name);
        return;
    }
    set_port(ctx, port, next);
}

/* As get_group(), for a port. */
static const struct pvrec_port *
get_port(struct ctl_context *ctx, int *nextp)
{
    const char *switch_, *name;

    *nextp = define_parse_target(ctx, &switch_, &name);
    if (!*nextp) {
        return NULL;
    }
    const struct pvrec_port *port = pvctl_port_find(switch_, name);

    if (!port && !has_flag(ctx, "--if-exists")
        && pvctl_check_switch(ctx, switch_)) {
        ctl_error(ctx, "switch %s has no port %s; \"port-list %s\" shows what "
                  "it has", switch_, name, SHELL_WORD(switch_));
    }
    return port;
}

static void
cmd_port_set(struct ctl_context *ctx)
{
    int next;
    const struct pvrec_port *port = get_port(ctx, &next);

    if (port && check_more(ctx, next, "KEY=VALUE")) {
        set_port(ctx, port, next);
    }
}

/* Removes the setting 'key' from 'port', whose options are in 'options'. */
static void
unset_port(struct ctl_context *ctx, const struct pvrec_port *port,
           struct smap *options, const char *key)
{
    if (!strcmp(key, "vlan")) {
        pvrec_port_set_vlan(port, NULL, 0);
    } else if (!strcmp(key, "host")) {
        port_hosts_clear(port);
    } else if (!strcmp(key, "arrays") && port->n_arrays) {
        pvrec_port_set_arrays(port, NULL, 0);
    } else if (!strcmp(key, "portgroup")) {
        if (port->n_allowed_peers && !inherit_owns_peers(port)) {
            ctl_error(ctx, "port %s would lose its group's peers and reach "
                      "everybody; give it its own first (port-set %s %s "
                      "peers=...)", port->name, SHELL_WORD(port->switch_),
                      SHELL_WORD(port->name));
        } else if (port->port_group) {
            pvrec_port_set_port_group(port, NULL);
        }
    } else if (!strcmp(key, "peers")) {
        if (!port->port_group) {
            ctl_error(ctx, "port %s has no group to take peers from; set "
                      "peers=everybody or peers=nobody", port->name);
        }
        pvrec_port_set_allowed_peers(port, NULL, 0);
    } else {
        unset_option(ctx, &port->header_, port->name, options, key);
    }
}

static void
cmd_port_unset(struct ctl_context *ctx)
{
    int next;
    const struct pvrec_port *port = get_port(ctx, &next);
    struct smap options;

    if (!port || !check_more(ctx, next, "KEY")) {
        return;
    }
    pvctl_take_over_port(port);
    smap_clone(&options, &port->options);
    for (int i = next; i < ctx->argc && !ctx->error; i++) {
        char *key = settings_normalize_key(ctx->argv[i]);

        unset_port(ctx, port, &options, key);
        free(key);
    }
    if (!smap_equal(&options, &port->options)) {
        pvrec_port_verify_options(port);
        pvrec_port_set_options(port, &options);
    }
    smap_destroy(&options);
}

const struct ctl_command_syntax define_commands[] = {
    { "switch-add-host", 2, INT_MAX, "SWITCH HOST...", define_pre,
      cmd_switch_add_host, NULL, "--may-exist", RW },
    { "switch-del-host", 2, INT_MAX, "SWITCH HOST...", define_pre,
      cmd_switch_del_host, NULL, "--if-exists", RW },
    { "portgroup-add", 1, INT_MAX, "SWITCH GROUP [SETTING]...", define_pre,
      cmd_portgroup_add, NULL, "--may-exist", RW },
    { "portgroup-set", 2, INT_MAX, "SWITCH GROUP SETTING...", define_pre,
      cmd_portgroup_set, NULL, "--if-exists", RW },
    { "portgroup-unset", 2, INT_MAX, "SWITCH GROUP KEY...", define_pre,
      cmd_portgroup_unset, NULL, "--if-exists", RW },
    { "portgroup-del", 1, 2, "SWITCH GROUP", define_pre, cmd_portgroup_del,
      NULL, "--if-exists", RW },
    { "port-add", 1, INT_MAX, "SWITCH PORT [SETTING]...", define_pre,
      cmd_port_add, NULL, "--may-exist", RW },
    { "port-set", 2, INT_MAX, "SWITCH PORT SETTING...", define_pre,
      cmd_port_set, NULL, "--if-exists", RW },
    { "port-unset", 2, INT_MAX, "SWITCH PORT KEY...", define_pre,
      cmd_port_unset, NULL, "--if-exists", RW },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
