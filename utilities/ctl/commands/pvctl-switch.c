/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What is logical: switches, ports and native endpoints. */

#include <config.h>

#include "ctl/db/pvctl.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/pod-name.h"
#include "common/gateway-keys.h"
#include "common/value.h"
#include "ctl/base/warnings.h"
#include "ctl/commands/define.h"
#include "ctl/definitions/arrays.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/departed.h"
#include "ctl/definitions/outcome.h"
#include "ctl/definitions/settings.h"
#include "openvswitch/dynamic-string.h"
#include "table.h"
#include "util.h"

static bool
has_option(const struct ctl_context *ctx, const char *name)
{
    return shash_find(&ctx->options, name) != NULL;
}

/* --- Switches --- */

static void
pre_switch(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_switch, &pvrec_table_port,
              &pvrec_table_port_binding, &pvrec_table_port_gid,
              &pvrec_table_uplink, &pvrec_table_translation,
              &pvrec_table_live_path, &pvrec_table_port_group,
              &pvrec_table_uplink_definition,
              &pvrec_table_native_endpoint, &pvrec_table_host,
              &pvrec_table_host_private);
}

static void
pre_switch_list(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_switch, &pvrec_table_port,
              &pvrec_table_port_binding, &pvrec_table_port_gid,
              &pvrec_table_native_endpoint, &pvrec_table_host,
              &pvrec_table_host_private);
}

static void
pre_switch_add(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_switch);
}

/* Returns a new switch, or NULL with ctx->error set. */
const struct pvrec_switch *
pvctl_switch_insert(struct ctl_context *ctx, const char *name)
{
    if (!name[0] || name[0] == ' ' || strchr(" \r", name[strlen(name) - 1])) {
        ctl_error(ctx, "a switch's name cannot be empty or have a blank or a "
                  "carriage return at its ends; give the name of its bridges");
        return NULL;
    }
    const struct pvrec_switch *sw = pvrec_switch_insert(ctx->txn);

    pvrec_switch_set_name(sw, name);
    return sw;
}

/* Applies the command's settings, if it has any, to 'sw'. */
static void
set_switch(struct ctl_context *ctx, const struct pvrec_switch *sw)
{
    struct smap options;
    struct settings s;

    pvctl_take_over_switch(sw);
    if (settings_init(&s, ctx, sw->name, 2) && ctx->argc > 2) {
        smap_clone(&options, &sw->options);
        settings_apply_to_switch(&s, ctx, &options);
        pvrec_switch_verify_options(sw);
        pvrec_switch_set_options(sw, &options);
        smap_destroy(&options);
    }
    settings_uninit(&s);
}

static void
cmd_switch_add(struct ctl_context *ctx)
{
    const char *name = ctx->argv[1];
    const struct pvrec_switch *sw = pvctl_switch_find(name);

    if (!sw) {
        sw = pvctl_switch_insert(ctx, name);
    } else if (!sw->created_by[0] && !has_option(ctx, "--may-exist")) {
        ctl_error(ctx, "there is a switch %s already", name);
    }
    if (!ctx->error) {
        set_switch(ctx, sw);
    }
}

static void
cmd_switch_set(struct ctl_context *ctx)
{
    if (pvctl_check_switch(ctx, ctx->argv[1])) {
        set_switch(ctx, pvctl_switch_find(ctx->argv[1]));
    }
}

/* Deletes all rows of a port but its own. */
static void
delete_bindings(const char *switch_, const char *port)
{
    struct pvrec_port_binding *b_target = pvctl_bindings_of(switch_, port);
    const struct pvrec_port_binding *b;
    struct pvrec_port_gid *g_target = pvctl_gids_of(switch_, port);
    const struct pvrec_port_gid *g;

    /* A row that is deleted leaves the index: start again after each. */
    while ((b = pvrec_port_binding_index_find(pvctl_indexes.binding,
                                              b_target))) {
        pvrec_port_binding_delete(b);
    }
    while ((g = pvrec_port_gid_index_find(pvctl_indexes.gid, g_target))) {
        pvrec_port_gid_delete(g);
    }
    pvrec_port_binding_index_destroy_row(b_target);
    pvrec_port_gid_index_destroy_row(g_target);
}

/* Deletes 'port' with its bindings and GIDs. */
void
pvctl_port_delete(const struct pvrec_port *port)
{
    delete_bindings(port->switch_, port->name);
    pvrec_port_delete(port);
}

/* Returns the host whose agent would write a row of 'switch_' (and of 'port',
 * unless NULL) anew if we deleted it, or NULL. */
static const char *
live_binding(struct ctl_context *ctx, const char *switch_, const char *port)
{
    const struct pvrec_port_binding *b;

    PVREC_PORT_BINDING_FOR_EACH (b, ctx->idl) {
        if (!strcmp(b->switch_, switch_)
            && (port ? !strcmp(b->port, port)
                : !smap_get(&b->options, GATEWAY_KEY_FOR))
            && pvctl_host_alive(b->host)) {
            const struct pvrec_port *row = pvctl_port_find(switch_, b->port);

            /* An agent removes the ports that it made from a definition. */
            if (!smap_get(&b->options, "defined")
                || (row && row->created_by[0])) {
                return b->host;
            }
        }
    }
    return NULL;
}

static void
delete_switch_rows(struct ctl_context *ctx, const char *name)
{
    const struct pvrec_native_endpoint *native;
    const struct pvrec_port *port;
    const struct pvrec_translation *t, *next_t;
    const struct pvrec_live_path *l, *next_l;
    const struct pvrec_uplink *uplink, *next_uplink;

    PVCTL_FOR_EACH_PORT_OF (port, name) {
        pvctl_port_delete(port);
    }
    PVCTL_FOR_EACH_NATIVE_OF (native, name) {
        pvrec_native_endpoint_delete(native);
    }
    PVREC_UPLINK_FOR_EACH_SAFE (uplink, next_uplink, ctx->idl) {
        if (!strcmp(uplink->switch_, name)) {
            pvrec_uplink_delete(uplink);
        }
    }
    PVREC_TRANSLATION_FOR_EACH_SAFE (t, next_t, ctx->idl) {
        if (!strcmp(t->switch_, name)) {
            pvrec_translation_delete(t);
        }
    }
    PVREC_LIVE_PATH_FOR_EACH_SAFE (l, next_l, ctx->idl) {
        if (!strcmp(l->switch_, name)) {
            pvrec_live_path_delete(l);
        }
    }
}

static void
cmd_switch_del(struct ctl_context *ctx)
{
    const char *name = ctx->argv[1];
    const struct pvrec_switch *sw = pvctl_switch_find(name);
    const char *host;

    if (!sw) {
        if (!has_option(ctx, "--if-exists")) {
            pvctl_check_switch(ctx, name);
        }
        return;
    }
    host = live_binding(ctx, name, NULL);
    if (host && !has_option(ctx, "--force")) {
        /* The agent would put a defined bridge back. */
        bool added = pvctl_is_member(sw, host);

        ctl_error(ctx, "switch %s has ports on host %s, whose agent would "
                  "make it anew: delete %s there (ovs-vsctl %s %s), or give "
                  "--force", name, host,
                  added ? "those that were made by hand" : "the bridge",
                  added ? "del-port" : "del-br",
                  added ? "PORT" : SHELL_WORD(name));
        return;
    }
    delete_switch_rows(ctx, name);
    define_delete_switch(ctx, name);
    pvrec_switch_delete(sw);
}

static void
cmd_switch_list(struct ctl_context *ctx)
{
    static const char *const headings[] = {
        "switch", "ports", "up", "native", NULL
    };
    const struct pvrec_switch *sw;

    ctx->table = pvctl_table_create(headings);
    PVREC_SWITCH_FOR_EACH (sw, ctx->idl) {
        const struct pvrec_native_endpoint *native;
        const struct pvrec_port *port;
        size_t n_ports = 0, n_up = 0, n_natives = 0;

        PVCTL_FOR_EACH_PORT_OF (port, sw->name) {
            const struct pvrec_port_binding *holder
                = pvctl_port_holder(port);

            n_ports++;
            n_up += holder && holder->up;
        }
        PVCTL_FOR_EACH_NATIVE_OF (native, sw->name) {
            n_natives++;
        }
        table_add_row(ctx->table);
        pvctl_cell_string(ctx->table, sw->name);
        pvctl_cell_integer(ctx->table, n_ports);
        pvctl_cell_integer(ctx->table, n_up);
        pvctl_cell_integer(ctx->table, n_natives);
    }
}

/* --- Ports --- */

static void
cmd_port_del(struct ctl_context *ctx)
{
    const char *switch_, *name;
    int next = define_parse_target(ctx, &switch_, &name);

    if (next && next < ctx->argc) {
        ctl_error(ctx, "%s: port-del takes one port", ctx->argv[next]);
    }
    if (ctx->error) {
        return;
    }
    const struct pvrec_port *port = pvctl_port_find(switch_, name);
    const char *host = live_binding(ctx, switch_, name);

    if (!port) {
        if (!has_option(ctx, "--if-exists")
            && pvctl_check_switch(ctx, switch_)) {
            ctl_error(ctx, "switch %s has no port %s; \"port-list %s\" shows "
                      "what it has", switch_, name, SHELL_WORD(switch_));
        }
        return;
    }
    if (host && !has_option(ctx, "--force")) {
        ctl_error(ctx, "port %s is on host %s, whose agent would make it "
                  "anew: delete it there (ovs-vsctl del-port %s %s), or give "
                  "--force", name, host, SHELL_WORD(switch_),
                  SHELL_WORD(name));
        return;
    }
    if (!host) {
        departed_add(switch_, "", name);
    }
    pvctl_port_delete(port);
}

/* Returns a port's GIDs on 'host', malloc()ed. */
static char *
gid_list(const struct pvrec_port *port, const char *host)
{
    struct pvrec_port_gid *target = pvctl_gids_of(port->switch_, port->name);
    struct ds gids = DS_EMPTY_INITIALIZER;
    const struct pvrec_port_gid *g;

    PVREC_PORT_GID_FOR_EACH_EQUAL (g, target, pvctl_indexes.gid) {
        if (!strcmp(g->host, host)) {
            ds_put_format(&gids, "%s%s", gids.length ? " " : "", g->gid);
        }
    }
    pvrec_port_gid_index_destroy_row(target);
    return ds_steal_cstr(&gids);
}

static void
add_port_row(struct table *table, const struct pvrec_port *port)
{
    const struct pvrec_port_binding *holder = pvctl_port_holder(port);

    table_add_row(table);
    pvctl_cell_string(table, port->switch_);
    pvctl_cell_string(table, port->name);
    if (holder || port->n_vlan) {
        pvctl_cell_integer(table, holder ? holder->vlan : *port->vlan);
    } else {
        pvctl_cell_string(table, "");
    }
    pvctl_cell_host(table, holder ? holder->host : "");
    pvctl_cell_string(table, !holder ? "unbound" : holder->up ? "up" : "down");
    pvctl_cell_nocopy(table, holder ? gid_list(port, holder->host)
                      : xstrdup(""));
    pvctl_cell_nocopy(table, holder ? xstrdup(holder->reason)
                      : pvctl_port_claim_reasons(port));
}

/* Stores the pod that 'port' belongs to.  Returns false if there is none. */
static bool
get_pod(const struct pvrec_port *port, struct pod_name *pod)
{
    const struct pvrec_port_binding *holder = pvctl_port_holder(port);

    return pod_name_from_string(
        holder ? smap_get(&holder->options, "pod") : NULL, pod);
}

/* The columns of pods appear only if a listed port has a pod, since scripts
 * may take the rest of a line for the reason. */
static void
cmd_port_list(struct ctl_context *ctx)
{
    static const char *const headings[] = {
        "switch", "port", "vlan", "host", "state", "gids", "reason", NULL
    };
    const char *switch_ = ctx->argc > 1 ? ctx->argv[1] : NULL;
    const struct pvrec_port *port;
    bool has_pods = false;
    struct pod_name pod;

    if (switch_ && !pvctl_check_switch(ctx, switch_)) {
        return;
    }
    ctx->table = pvctl_table_create(headings);
    PVREC_PORT_FOR_EACH_BYINDEX (port, pvctl_indexes.port) {
        if ((!switch_ || !strcmp(port->switch_, switch_))
            && get_pod(port, &pod)) {
            table_add_column(ctx->table, "namespace");
            table_add_column(ctx->table, "pod");
            has_pods = true;
            break;
        }
    }
    PVREC_PORT_FOR_EACH_BYINDEX (port, pvctl_indexes.port) {
        if (!switch_ || !strcmp(port->switch_, switch_)) {
            add_port_row(ctx->table, port);
            if (has_pods) {
                get_pod(port, &pod);
                pvctl_cell_string(ctx->table, pod.namespace);
                pvctl_cell_string(ctx->table, pod.name);
            }
        }
    }
}

/* --- Native endpoints --- */

static void
pre_native(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_switch, &pvrec_table_native_endpoint);
}

static const struct pvrec_native_endpoint *
native_find(struct ctl_context *ctx, const char *switch_, int64_t vlan,
            const char *gid)
{
    const struct pvrec_native_endpoint *native;

    PVCTL_FOR_EACH_NATIVE_OF (native, switch_) {
        if (native->vlan == vlan
            && !strcmp(native->gid, gid)) {
            return native;
        }
    }
    return NULL;
}

/* Is 'word' meant as a VLAN, be it a wrong one?  A bare number is, unless
 * 'named_only'. */
static bool
means_vlan(const char *word, bool named_only)
{
    const char *s = word + strspn(word, VALUE_BLANKS "-");
    size_t n = !strncasecmp(s, "vlan", 4) ? 4
               : !strncasecmp(s, "tag", 3) ? 3
               : !strncasecmp(s, "vid", 3) ? 3 : 0;

    if (n && s[n + strcspn(s + n, "= ")] == '=') {
        return true;
    }
    return ((n || !named_only) && strpbrk(s + n, "0123456789")
            && !s[n + strspn(s + n, "0123456789+-.,:=" VALUE_BLANKS)]
            && (n || strchr(s, '.') == strrchr(s, '.')));
}

/* Returns the value of 'word' if its key resembles "protocol". */
static const char *
get_protocol_value(const char *word)
{
    size_t n = strcspn(word, "=");
    char *key = xmemdup0(word, n);
    bool is_meant = value_is_word(key, "protocol")
                    || value_is_word(key, "proto")
                    || value_is_near(key, "protocol");

    free(key);
    return is_meant && word[n] == '=' ? &word[n + 1] : NULL;
}

/* Returns the value of 'word' if that sets the protocol.  Scripts for release
 * 0.6.0 may have a word such as "proto=nfs" as the description. */
static const char *
get_protocol(const char *word)
{
    const char *value = get_protocol_value(word);

    return (value && (define_is_nvme(value) || value_is_word(value, "any")
                      || value_is_word(value, "none")) ? value : NULL);
}

/* Warns if 'description' looks like an attempt to ask for a gateway. */
static void
check_description(const char *description)
{
    const char *equals = strrchr(description, '=');

    if (get_protocol_value(description)
        || define_is_nvme(equals ? equals + 1 : description)) {
        warnings_add("\"%s\" is taken as the description; only NVMe has a "
                     "gateway, which needs protocol=nvme", description);
    }
}

/* Returns the value of 'word' if its key is "wire-vlan". */
static const char *
get_wire_vlan(const char *word)
{
    const char *equals = strchr(word, '=');
    char *typed = xmemdup0(word, equals ? equals - word : 0);
    char *key = settings_normalize_key(typed);
    bool is_meant = value_is_near(key, GATEWAY_WIRE_VLAN)
                    || !strcmp(key, GATEWAY_WIRE_VLAN);

    free(key);
    free(typed);
    return is_meant ? equals + 1 : NULL;
}

static void
set_wire_vlan(struct ctl_context *ctx,
              const struct pvrec_native_endpoint *native, const char *word)
{
    struct smap ids;
    int64_t vlan = 0;

    smap_clone(&ids, &native->external_ids);
    smap_remove(&ids, GATEWAY_WIRE_VLAN);
    if (!value_is_word(word, "auto") && pvctl_parse_vlan(ctx, word, &vlan)) {
        smap_add_format(&ids, GATEWAY_WIRE_VLAN, "%"PRId64, vlan);
    }
    pvrec_native_endpoint_set_external_ids(native, &ids);
    smap_destroy(&ids);
}

/* Returns the value of 'word' if its key is "name". */
static const char *
get_name(const char *word)
{
    static const char prefix[] = "name=";

    return strncasecmp(word, prefix, strlen(prefix)) ? NULL
                                                     : word + strlen(prefix);
}

/* The words of "native-add" behind the GID.  NULL: not given. */
struct native_words {
    int64_t vlan;               /* 0 if not given. */
    const char *description, *protocol, *wire_vlan, *name;
};

/* Stores 'value', which 'word' has, in '*settingp'. */
static void
take_once(struct ctl_context *ctx, const char *word, const char *value,
          const char **settingp)
{
    if (*settingp) {
        ctl_error(ctx, "%s: that setting is given twice", word);
    }
    *settingp = value;
}

/* Takes "[VLAN] [DESCRIPTION]", the words behind the GID.  "vlan=VLAN",
 * "description=TEXT", "protocol=WORD", "wire-vlan=VLAN" and "name=NAME" may
 * stand in any order.  Returns false, with ctx->error set, if the words are
 * something else. */
static bool
parse_native(struct ctl_context *ctx, struct native_words *w)
{
    static const char prefix[] = "description=";
    bool has_vlan = false;

    *w = (struct native_words) { .vlan = 0 };
    for (int i = 3; i < ctx->argc && !ctx->error; i++) {
        int n_settings = !!w->protocol + !!w->wire_vlan + !!w->name;
        const char *word = ctx->argv[i];

        if (get_protocol(word)) {
            if (w->protocol) {
                ctl_error(ctx, "%s: the protocol is given twice", word);
            }
            w->protocol = get_protocol(word);
        } else if (get_wire_vlan(word)) {
            take_once(ctx, word, get_wire_vlan(word), &w->wire_vlan);
        } else if (get_name(word)) {
            take_once(ctx, word, get_name(word), &w->name);
        } else if (means_vlan(word, i > 3 + n_settings)) {
            if (has_vlan) {
                ctl_error(ctx, "%s: the VLAN is given twice; a description "
                          "like it needs %s", word, prefix);
            } else {
                has_vlan = pvctl_parse_vlan(ctx, word, &w->vlan);
            }
        } else if (w->description) {
            ctl_error(ctx, "%s %s: a VLAN, which is a number, may stand "
                      "before the description, and a description of several "
                      "words needs quotation marks", w->description, word);
        } else {
            w->description = (strncasecmp(word, prefix, strlen(prefix)) ? word
                              : word + strlen(prefix));
        }
    }
    return !ctx->error;
}

/* Calls 'func' for each address in the list of the second argument. */
static void
for_each_native(struct ctl_context *ctx,
                void (*func)(struct ctl_context *, const char *address))
{
    const char *address = NULL;
    struct sset addresses;

    sset_from_delimited_string(&addresses, ctx->argv[2], VALUE_SEPARATORS);
    if (sset_is_empty(&addresses)) {
        func(ctx, ctx->argv[2]);
    }
    SSET_FOR_EACH (address, &addresses) {
        if (!ctx->error) {
            func(ctx, address);
        }
    }
    sset_destroy(&addresses);
}

static void
add_native(struct ctl_context *ctx, const char *address)
{
    const char *switch_ = ctx->argv[1];
    const struct pvrec_native_endpoint *native;
    struct native_words w;
    char *gid;

    if (!pvctl_check_switch(ctx, switch_)
        || !parse_native(ctx, &w)
        || !(gid = clean_parse_gid(ctx, address))) {
        return;
    }
    native = native_find(ctx, switch_, w.vlan, gid);
    if (!native) {
        native = pvrec_native_endpoint_insert(ctx->txn);
        pvrec_native_endpoint_set_switch_(native, switch_);
        pvrec_native_endpoint_set_vlan(native, w.vlan);
        pvrec_native_endpoint_set_gid(native, gid);
    } else if (!has_option(ctx, "--may-exist")) {
        ctl_error(ctx, "switch %s has a native endpoint %s on VLAN %"PRId64
                  " already", switch_, gid, w.vlan);
    }
    if (w.description) {
        pvrec_native_endpoint_set_description(native, w.description);
    }
    if (w.protocol && !ctx->error) {
        define_set_protocol(ctx, native, w.protocol);
    } else if (w.description
               && (!native->protocol || get_protocol_value(w.description))) {
        check_description(w.description);
    }
    if (w.wire_vlan && !ctx->error) {
        set_wire_vlan(ctx, native, w.wire_vlan);
    }
    if (w.name && !ctx->error) {
        arrays_name_native(ctx, native, w.name);
    }
    free(gid);
}

static void
cmd_native_add(struct ctl_context *ctx)
{
    for_each_native(ctx, add_native);
}

static void
delete_native(struct ctl_context *ctx, const char *address)
{
    const struct pvrec_native_endpoint *native;
    int64_t vlan = 0;
    char *gid;

    if ((ctx->argc > 3 && !pvctl_parse_vlan(ctx, ctx->argv[3], &vlan))
        || !(gid = clean_parse_gid(ctx, address))) {
        return;
    }
    native = native_find(ctx, ctx->argv[1], vlan, gid);
    if (native) {
        pvrec_native_endpoint_delete(native);
    } else if (!has_option(ctx, "--if-exists")) {
        ctl_error(ctx, "switch %s has no native endpoint %s on VLAN %"PRId64
                  "; \"native-list\" shows what there is",
                  ctx->argv[1], gid, vlan);
    }
    free(gid);
}

static void
cmd_native_del(struct ctl_context *ctx)
{
    for_each_native(ctx, delete_native);
}

static void
cmd_native_list(struct ctl_context *ctx)
{
    const char *headings[] = {
        "switch", "vlan", "gid", "description", NULL, NULL, NULL, NULL
    };
    const char *switch_ = ctx->argc > 1 ? ctx->argv[1] : NULL;
    const struct pvrec_native_endpoint *native;

    if (switch_ && !pvctl_check_switch(ctx, switch_)) {
        return;
    }

    /* Scripts may take the rest of a line for the description. */
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, ctx->idl) {
        headings[4] = native->protocol ? "protocol" : headings[4];
        headings[6] = native->array ? "name" : headings[6];
        if (native->array
            || smap_get(&native->external_ids, GATEWAY_WIRE_VLAN)) {
            headings[5] = GATEWAY_WIRE_VLAN;
        }
    }
    ctx->table = pvctl_table_create(headings);
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, ctx->idl) {
        if (!switch_ || !strcmp(native->switch_, switch_)) {
            table_add_row(ctx->table);
            pvctl_cell_string(ctx->table, native->switch_);
            pvctl_cell_integer(ctx->table, native->vlan);
            pvctl_cell_string(ctx->table, native->gid);
            pvctl_cell_string(ctx->table, native->description);
            if (headings[4]) {
                pvctl_cell_string(ctx->table,
                                  native->protocol ? native->protocol : "");
            }
            if (headings[4] && headings[5]) {
                pvctl_cell_string(ctx->table, smap_get_def(
                    &native->external_ids, GATEWAY_WIRE_VLAN, ""));
            }
            if (headings[4] && headings[6]) {
                pvctl_cell_string(ctx->table,
                                  native->array ? native->array : "");
            }
        }
    }
}

const struct ctl_command_syntax pvctl_switch_commands[] = {
    { "switch-add", 1, INT_MAX, "SWITCH [POLICY]...", pre_switch_add,
      cmd_switch_add, NULL, "--may-exist", RW },
    { "switch-set", 2, INT_MAX, "SWITCH POLICY...", pre_switch_add,
      cmd_switch_set, NULL, "", RW },
    { "switch-del", 1, 1, "SWITCH", pre_switch, cmd_switch_del, NULL,
      "--if-exists,--force", RW },
    { "switch-list", 0, 0, "", pre_switch_list, cmd_switch_list, NULL, "",
      RO },
    { "port-del", 1, 2, "SWITCH PORT", pre_switch, cmd_port_del, NULL,
      "--if-exists,--force", RW },
    { "port-list", 0, 1, "[SWITCH]", pre_switch, cmd_port_list, NULL, "",
      RO },
    { "native-add", 2, 7, "SWITCH GID [VLAN] [DESCRIPTION] [SETTING]...",
      pre_native, cmd_native_add, NULL, "--may-exist", RW },
    { "native-del", 2, 3, "SWITCH GID [VLAN]", pre_native, cmd_native_del,
      NULL, "--if-exists", RW },
    { "native-list", 0, 1, "[SWITCH]", pre_native, cmd_native_list, NULL, "",
      RO },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
