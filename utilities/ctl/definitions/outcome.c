/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/outcome.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/definition.h"
#include "common/escape.h"
#include "common/roce-options.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/inherit.h"
#include "ctl/definitions/port-hosts.h"
#include "openvswitch/dynamic-string.h"
#include "smap.h"
#include "sset.h"
#include "table.h"
#include "util.h"

/* Returns 's', malloc()ed, with the bytes of control characters as \xNN. */
char *
outcome_escape(const char *s)
{
    return escape_string(s, TEXT_LINE);
}

bool
outcome_port_is_in(const struct pvrec_port *port,
                   const struct pvrec_port_group *group)
{
    return !port->created_by[0] && port->port_group
           && !strcmp(port->port_group, group->name)
           && !strcmp(port->switch_, group->switch_);
}

/* Asks for the tables that this file reads. */
void
outcome_pre(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_switch, &pvrec_table_port,
              &pvrec_table_port_group, &pvrec_table_uplink_definition,
              &pvrec_table_port_binding, &pvrec_table_uplink,
              &pvrec_table_host, &pvrec_table_host_private);
}

/* --- Settings --- */

static void
put_setting(struct ds *settings, const char *key, const char *value)
{
    ds_put_format(settings, "%s%s=%s", settings->length ? " " : "", key,
                  value);
}

static void
put_vlan(struct ds *settings, int64_t vlan)
{
    put_setting(settings, "vlan", "");
    ds_put_format(settings, "%"PRId64, vlan);
}

static void
put_list(struct ds *settings, const char *key, char *const *items, size_t n)
{
    if (n) {
        char *list = inherit_join(items, n);

        put_setting(settings, key, list);
        free(list);
    }
}

static void
put_options(struct ds *settings, const struct smap *options)
{
    const struct smap_node **nodes = smap_sort(options);

    for (size_t i = 0; i < smap_count(options); i++) {
        put_setting(settings, nodes[i]->key, nodes[i]->value);
    }
    free((void *) nodes);
}

static void
put_port_options(struct ds *settings, const struct smap *options,
                 const struct smap *external_ids)
{
    struct smap all;

    smap_clone(&all, options);
    definition_add_dhcp(external_ids, &all);
    put_options(settings, &all);
    smap_destroy(&all);
}

/* --- States --- */

static void
outcome_init(struct outcome *o, const char *kind, const char *name,
             const char *host)
{
    *o = (struct outcome) { .kind = kind, .name = name, .host = host,
                            .state = "" };
    ds_init(&o->settings);
    ds_init(&o->detail);
}

static void
outcome_uninit(struct outcome *o)
{
    ds_destroy(&o->settings);
    ds_destroy(&o->detail);
}

/* Returns what 'host' reports under "PREFIX/SWITCH", or with a 'name' under
 * "PREFIX/SWITCH/NAME"; NULL if nothing. */
static const char *
get_report(const struct pvrec_host *host, const char *prefix,
           const struct pvrec_switch *sw, const char *name)
{
    char *key = xasprintf("%s/%s%s%s", prefix, sw->name, name ? "/" : "",
                          name ? name : "");
    const char *report = smap_get(&host->features, key);

    free(key);
    return report;
}

/* Sets the state of 'o' to "failed" if its host cannot realise 'name', or with
 * NULL the bridge.  Otherwise sets it to "pending" and returns the host. */
static const struct pvrec_host *
check_host(struct outcome *o, const struct pvrec_switch *sw, const char *name)
{
    const struct pvrec_host *host = pvctl_host_find(o->host);

    o->state = "failed";
    if (!pvctl_is_member(sw, o->host)) {
        ds_put_format(&o->detail, "host %s was not added to the switch "
                      "(pvrdma-ctl switch-add-host %s %s)", o->host,
                      SHELL_WORD(sw->name), SHELL_WORD(o->host));
    } else if (!host) {
        ds_put_format(&o->detail, "no agent has reported as host %s; check "
                      "external_ids:system-id and pvrdma-remote there",
                      o->host);
    } else if (!pvctl_host_alive(o->host) && host->drain) {
        o->state = "pending";
        ds_put_format(&o->detail, "host %s is drained", o->host);
    } else if (!pvctl_host_alive(o->host)) {
        ds_put_format(&o->detail, "host %s is dead; start its agent", o->host);
    } else {
        const char *failure = get_report(host, "failed", sw, NULL);

        failure = failure ? failure : get_report(host, "failed", sw, name);
        if (!failure) {
            o->state = "pending";
            return host;
        }
        ds_put_cstr(&o->detail, failure);
    }
    return NULL;
}

static void
describe_host(struct outcome *o, const struct pvrec_switch *sw,
              const char *name)
{
    outcome_init(o, "host", name, name);

    const struct pvrec_host *host = check_host(o, sw, NULL);
    const char *remark = host ? get_report(host, "bridge", sw, NULL) : NULL;
    if (remark) {
        o->state = "realised";
        ds_put_cstr(&o->detail, remark);
    }
}

/* All but the VLAN. */
static void
put_group(struct ds *settings, const struct pvrec_port_group *group)
{
    put_list(settings, "peers", group->allowed_peers, group->n_allowed_peers);
    put_list(settings, "arrays", group->arrays, group->n_arrays);
    put_port_options(settings, &group->options, &group->external_ids);
}

static void
describe_group(struct outcome *o, const struct pvrec_port_group *group)
{
    outcome_init(o, "portgroup", group->name, "");
    put_vlan(&o->settings, group->vlan);
    put_group(&o->settings, group);
}

static void
describe_uplink(struct outcome *o, const struct pvrec_switch *sw,
                const struct pvrec_uplink_definition *definition)
{
    const struct pvrec_uplink *u;

    outcome_init(o, "uplink", definition->name, definition->host);
    put_options(&o->settings, &definition->options);

    const struct pvrec_host *host = check_host(o, sw, o->name);
    if (!host) {
        return;
    }

    const char *roce = get_report(host, ROCE_TYPE, sw, o->name);
    if (roce) {
        o->state = "realised";
        ds_put_cstr(&o->detail, strncmp(roce, "up", 2) ? roce : "");
    }
    struct pvrec_uplink *target = pvctl_uplinks_of(o->host);
    PVREC_UPLINK_FOR_EACH_EQUAL (u, target, pvctl_indexes.uplink) {
        if (!strcmp(u->name, o->name) && !strcmp(u->switch_, sw->name)) {
            const char *reason = smap_get(&u->options, "reason");

            o->state = "realised";
            if (reason) {
                ds_put_format(&o->detail, "down: %s", reason);
            }
        }
    }
    pvrec_uplink_index_destroy_row(target);
}

/* Sets the state of 'o' from the binding of 'port' on its host. */
static void
check_binding(struct outcome *o, const struct pvrec_port *port)
{
    struct pvrec_port_binding *target
        = pvctl_bindings_of(port->switch_, port->name);
    const struct pvrec_port_binding *b;

    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        if (!strcmp(b->host, o->host) && smap_get(&b->options, "defined")) {
            o->state = "realised";
            o->note = smap_get(&b->options, "note");
            ds_put_cstr(&o->detail, o->note ? o->note : "");
            if (!b->up && !pvctl_binding_awaits_vm(b)) {
                ds_put_format(&o->detail, "%sdown: %s",
                              o->detail.length ? "; " : "", b->reason);
            }
        }
    }
    pvrec_port_binding_index_destroy_row(target);
}

/* Initializes '*o' and returns true if 'port' is a definition.  A port that
 * only restricts one that was made by hand is none. */
static bool
describe_port(struct outcome *o, const struct pvrec_switch *sw,
              const struct pvrec_port *port)
{
    const char *host = port_hosts_get_place(port);

    if (port->created_by[0]
        || (!port->port_group && !port->n_arrays
            && smap_is_empty(&port->options)
            && !(host && pvctl_is_member(sw, host)))) {
        return false;
    }
    outcome_init(o, "port", port->name, host ? host : "");
    if (port->n_hosts) {
        char *hosts = port_hosts_format(port);

        put_setting(&o->settings, "host", hosts);
        free(hosts);
    }
    if (port->port_group) {
        put_setting(&o->settings, "portgroup", port->port_group);
    }
    if (inherit_owns_vlan(port)) {
        put_vlan(&o->settings, *port->vlan);
    }
    if (inherit_owns_peers(port)) {
        put_list(&o->settings, "peers", port->allowed_peers,
                 port->n_allowed_peers);
    }
    put_list(&o->settings, "arrays", port->arrays, port->n_arrays);
    put_port_options(&o->settings, &port->options, &port->external_ids);
    if (!host) {
        o->state = "pending";
        ds_put_format(&o->detail, "it has no host (pvrdma-ctl port-set %s %s "
                      "host=HOST)", SHELL_WORD(sw->name),
                      SHELL_WORD(port->name));
    } else if (check_host(o, sw, port->name)) {
        check_binding(o, port);
    }
    return true;
}

/* Calls 'func' for each host, port group and uplink of 'sw'. */
static void
visit_switch(struct ctl_context *ctx, const struct pvrec_switch *sw,
             outcome_func *func)
{
    const struct pvrec_uplink_definition *uplink;
    const struct pvrec_port_group *group;
    struct outcome o;

    for (size_t i = 0; i < sw->n_hosts && !sw->created_by[0]; i++) {
        describe_host(&o, sw, sw->hosts[i]);
        func(ctx, sw, &o);
        outcome_uninit(&o);
    }
    PVCTL_FOR_EACH_GROUP_OF (group, sw->name) {
        describe_group(&o, group);
        func(ctx, sw, &o);
        outcome_uninit(&o);
    }
    PVCTL_FOR_EACH_UPLINK_OF (uplink, sw->name) {
        describe_uplink(&o, sw, uplink);
        func(ctx, sw, &o);
        outcome_uninit(&o);
    }
}

/* Calls 'func' for each definition of 'sw', ports included. */
void
outcome_visit(struct ctl_context *ctx, const struct pvrec_switch *sw,
              outcome_func *func)
{
    const struct pvrec_port *port;
    struct outcome o;

    visit_switch(ctx, sw, func);
    PVCTL_FOR_EACH_PORT_OF (port, sw->name) {
        if (describe_port(&o, sw, port)) {
            func(ctx, sw, &o);
            outcome_uninit(&o);
        }
    }
}

/* --- --wait=hosts --- */

static struct sset expected = SSET_INITIALIZER(&expected);
static bool has_failed;         /* Is one of 'expected' not realised? */

static char *
expected_key(const char *switch_, const char *kind, const char *host,
             const char *name)
{
    return xasprintf("%s %s of switch %s on host %s", kind, name, switch_,
                     host);
}

/* Notes that this call defines or changes the 'kind' of object 'name'. */
void
outcome_expect(const char *switch_, const char *kind, const char *host,
               const char *name)
{
    sset_add_and_free(&expected, expected_key(switch_, kind, host, name));
}

/* Returns true if any host was added to a switch. */
bool
outcome_hosts_define(const struct ovsdb_idl *idl)
{
    const struct pvrec_switch *sw;

    PVREC_SWITCH_FOR_EACH (sw, idl) {
        if (sw->n_hosts && !sw->created_by[0]) {
            return true;
        }
    }
    return false;
}

static void
check_definition(struct ctl_context *ctx OVS_UNUSED,
                 const struct pvrec_switch *sw, struct outcome *o)
{
    char *key = expected_key(sw->name, o->kind, o->host, o->name);
    bool realised = !strcmp(o->state, "realised");
    bool has_remark = o->detail.length && strcmp(o->kind, "host") != 0;

    if (sset_contains(&expected, key) && (!realised || has_remark)) {
        char *line = xasprintf(
            "%s%s%s: %s", realised ? "warning: " : "", key,
            realised ? "" : " is defined but not realised",
            o->detail.length ? ds_cstr(&o->detail) : "see \"show\"");
        char *text = outcome_escape(line);

        fprintf(stderr, "%s: %s\n", program_name, text);
        has_failed = has_failed || !realised;
        free(text);
        free(line);
    }
    free(key);
}

/* Prints what went wrong with the definitions that this call changed.  Returns
 * false if one of them is not realised. */
bool
outcome_check(struct ovsdb_idl *idl)
{
    const struct pvrec_switch *sw;
    struct ctl_context ctx;

    if (sset_is_empty(&expected)) {
        return true;
    }
    ctl_context_init(&ctx, NULL, idl, NULL, NULL, NULL);
    PVREC_SWITCH_FOR_EACH (sw, idl) {
        outcome_visit(&ctx, sw, check_definition);
    }
    ctl_context_done(&ctx, NULL);
    return !has_failed;
}

/* --- show --- */

/* Prints 'title', then the host, settings and state of 'o', as one line. */
static void
show_line(struct ctl_context *ctx, const char *title, struct outcome *o)
{
    struct ds line = DS_EMPTY_INITIALIZER;

    ds_put_cstr(&line, title);
    if (o->host[0] && strcmp(o->kind, "host") != 0) {
        ds_put_format(&line, " on %s", o->host);
    }
    if (o->settings.length) {
        ds_put_format(&line, " (%s)", ds_cstr(&o->settings));
    }
    if (o->state[0]) {
        ds_put_format(&line, ": %s", o->state);
    }
    if (o->detail.length) {
        ds_put_format(&line, ": %s", ds_cstr(&o->detail));
    }
    char *text = outcome_escape(ds_cstr(&line));
    ds_put_format(&ctx->output, "%s\n", text);
    free(text);
    ds_destroy(&line);
}

static void
show_definition(struct ctl_context *ctx,
                const struct pvrec_switch *sw OVS_UNUSED, struct outcome *o)
{
    char *title = xasprintf("    %s %s", o->kind, o->name);

    show_line(ctx, title, o);
    free(title);
}

/* Prints the hosts, port groups and uplinks that 'sw' defines. */
void
outcome_show_switch(struct ctl_context *ctx, const struct pvrec_switch *sw)
{
    visit_switch(ctx, sw, show_definition);
}

/* Prints the definition of 'port', if it is one. */
void
outcome_show_port(struct ctl_context *ctx, const struct pvrec_switch *sw,
                  const struct pvrec_port *port)
{
    struct outcome o;

    if (describe_port(&o, sw, port)) {
        show_line(ctx, "        defined", &o);
        outcome_uninit(&o);
    }
}

/* --- Lists --- */

static void
add_text_cell(struct table *table, const char *s)
{
    pvctl_cell_nocopy(table, outcome_escape(s));
}

static void
list_definition(struct ctl_context *ctx, const struct pvrec_switch *sw,
                struct outcome *o)
{
    table_add_row(ctx->table);
    add_text_cell(ctx->table, sw->name);
    add_text_cell(ctx->table, o->kind);
    add_text_cell(ctx->table, o->name);
    add_text_cell(ctx->table, o->host);
    add_text_cell(ctx->table, o->state);
    add_text_cell(ctx->table, ds_cstr(&o->settings));
    add_text_cell(ctx->table, ds_cstr(&o->detail));
}

static void
cmd_definition_list(struct ctl_context *ctx)
{
    static const char *const headings[] = {
        "switch", "kind", "name", "host", "state", "settings", "detail", NULL
    };
    const char *only = ctx->argc > 1 ? ctx->argv[1] : NULL;
    const struct pvrec_switch *sw;

    if (only && !pvctl_check_switch(ctx, only)) {
        return;
    }
    ctx->table = pvctl_table_create(headings);
    PVREC_SWITCH_FOR_EACH (sw, ctx->idl) {
        if (!only || !strcmp(sw->name, only)) {
            outcome_visit(ctx, sw, list_definition);
        }
    }
}

static void
list_group(struct ctl_context *ctx, const struct pvrec_port_group *group)
{
    struct ds settings = DS_EMPTY_INITIALIZER;
    const struct pvrec_port *port;
    int64_t n_ports = 0;

    PVCTL_FOR_EACH_PORT_OF (port, group->switch_) {
        n_ports += outcome_port_is_in(port, group);
    }
    put_group(&settings, group);
    table_add_row(ctx->table);
    add_text_cell(ctx->table, group->switch_);
    add_text_cell(ctx->table, group->name);
    pvctl_cell_integer(ctx->table, group->vlan);
    pvctl_cell_integer(ctx->table, n_ports);
    add_text_cell(ctx->table, ds_cstr(&settings));
    ds_destroy(&settings);
}

static void
cmd_portgroup_list(struct ctl_context *ctx)
{
    static const char *const headings[] = {
        "switch", "portgroup", "vlan", "ports", "settings", NULL
    };
    const char *only = ctx->argc > 1 ? ctx->argv[1] : NULL;
    const struct pvrec_port_group *group;

    if (only && !pvctl_check_switch(ctx, only)) {
        return;
    }
    ctx->table = pvctl_table_create(headings);
    PVREC_PORT_GROUP_FOR_EACH_BYINDEX (group, pvctl_indexes.group) {
        if (!only || !strcmp(group->switch_, only)) {
            list_group(ctx, group);
        }
    }
}

const struct ctl_command_syntax outcome_commands[] = {
    { "definition-list", 0, 1, "[SWITCH]", outcome_pre, cmd_definition_list,
      NULL, "", RO },
    { "portgroup-list", 0, 1, "[SWITCH]", outcome_pre, cmd_portgroup_list,
      NULL, "", RO },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
