/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/file/apply.h"

#include <stdlib.h>
#include <string.h>

#include "common/array-names.h"
#include "common/definition.h"
#include "common/gateway-keys.h"
#include "common/roce-options.h"
#include "common/uplink-options.h"
#include "common/value.h"
#include "ctl/base/origin.h"
#include "ctl/commands/define.h"
#include "ctl/db/hostnames.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/arrays.h"
#include "ctl/definitions/bare-names.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/outcome.h"
#include "ctl/definitions/settings.h"
#include "ctl/file/export.h"
#include "ctl/file/load.h"
#include "ctl/file/statement.h"
#include "svec.h"
#include "util.h"

static const char *file;        /* Its name; NULL without the command. */
static struct statements wanted;        /* What it says. */
static struct statements before;        /* The same switches' export. */

/* The keys of Port:external_ids that a line without them leaves alone. */
static const char *const kept_keys[] = {
    DEFINITION_ID_KEY, DEFINITION_DOMAIN,
};

/* The settings of a statement, by where they go. */
struct parts {
    struct settings settings;   /* Those that the commands take. */
    struct smap external_ids;
    struct smap options;        /* Further ones of a switch. */
    struct sset gids;           /* Port:allowed_gids. */
};

/* Returns what follows 'prefix' in 'key', or NULL. */
static const char *
after_prefix(const char *key, const char *prefix)
{
    return strncmp(key, prefix, strlen(prefix)) ? NULL : key + strlen(prefix);
}

static void
add_part(struct parts *parts, struct ctl_context *ctx,
         enum statement_kind kind, const char *key, const char *value)
{
    const char *id = after_prefix(key, STATEMENT_EXTERNAL_IDS);
    const char *option = after_prefix(key, STATEMENT_OPTIONS);

    if (id) {
        smap_add(&parts->external_ids, id, value);
    } else if (kind == STATEMENT_NATIVE && !strcmp(key, GATEWAY_WIRE_VLAN)) {
        smap_add(&parts->external_ids, key, value);
    } else if (option && kind == STATEMENT_SWITCH) {
        smap_add(&parts->options, option, value);
    } else if (!strcmp(key, "description")
               || (kind == STATEMENT_NATIVE && !strcmp(key, "protocol"))) {
        smap_add(&parts->settings.options, key, value);
    } else if (!value[strspn(value, VALUE_SEPARATORS)]
               && strcmp(key, "peers") != 0) {
        ctl_error(ctx, "%s: the value is empty; give one, or leave the "
                  "setting out", key);
    } else if (kind == STATEMENT_PORT && !strcmp(key, "allowed-gids")) {
        sset_from_delimited_string(&parts->gids, value, VALUE_SEPARATORS);
    } else {
        settings_add(&parts->settings, ctx, key, value);
    }
}

/* Each of these functions makes a row say what 's' says, and returns it.
 * 'old' is the operator's row for the same object, or NULL.  On a mistake they
 * set ctx->error. */
typedef const void *write_func(struct ctl_context *, const struct statement *s,
                               struct parts *, const void *old);

static const void *
write_switch(struct ctl_context *ctx, const struct statement *s,
             struct parts *parts, const void *old OVS_UNUSED)
{
    const struct pvrec_switch *sw = pvctl_switch_find(s->name);

    sw = sw ? sw : pvctl_switch_insert(ctx, s->name);
    if (sw) {
        pvctl_take_over_switch(sw);
        settings_apply_to_switch(&parts->settings, ctx, &parts->options);
        pvrec_switch_set_options(sw, &parts->options);
        pvrec_switch_set_external_ids(sw, &parts->external_ids);
    }
    return sw;
}

/* A host has no row: see write_hosts(). */
static const void *
check_host(struct ctl_context *ctx, const struct statement *s,
           struct parts *parts OVS_UNUSED, const void *old OVS_UNUSED)
{
    if (settings_check_name(ctx, "a bridge", s->switch_)
        && settings_check_name(ctx, "a host", s->name)) {
        outcome_expect(s->switch_, "host", s->name, s->name);
    }
    return NULL;
}

static const void *
write_uplink(struct ctl_context *ctx, const struct statement *s,
             struct parts *parts, const void *old)
{
    const struct pvrec_uplink_definition *row
        = pvctl_uplink_definition_find(s->host, s->name);

    if (row && !old) {
        ctl_error(ctx, "host %s has an uplink %s on switch %s too; choose "
                  "another name", s->host, s->name, row->switch_);
    } else if (!settings_are_options(&parts->settings)) {
        ctl_error(ctx, "the settings of an uplink are device, "
                  UPLINK_OPTION_NAMES);
    }
    if (ctx->error || !settings_check_name(ctx, "an uplink", s->name)) {
        return NULL;
    }
    row = row ? row : pvrec_uplink_definition_insert(ctx->txn);
    if (roce_options_are_defined(&parts->settings.options)) {
        smap_replace(&parts->settings.options, "type", ROCE_TYPE);
    } else {
        smap_add_once(&parts->settings.options, "device", s->name);
    }
    pvrec_uplink_definition_set_switch_(row, s->switch_);
    pvrec_uplink_definition_set_host(row, s->host);
    pvrec_uplink_definition_set_name(row, s->name);
    pvrec_uplink_definition_set_options(row, &parts->settings.options);
    pvrec_uplink_definition_set_external_ids(row, &parts->external_ids);
    return row;
}

static const void *
write_native(struct ctl_context *ctx, const struct statement *s,
             struct parts *parts, const void *old)
{
    const char *description = smap_get(&s->settings, "description");
    const char *protocol = smap_get(&s->settings, "protocol");
    const char *name = smap_get(&s->settings, "name");

    if (smap_count(&s->settings) - smap_count(&parts->external_ids)
        > 1U + !!description + !!protocol + !!name) {
        ctl_error(ctx, "the settings of a native endpoint are vlan, protocol, "
                  "name, " GATEWAY_WIRE_VLAN " and description");
        return NULL;
    }

    char *gid = clean_parse_gid(ctx, s->name);
    if (!gid) {
        return NULL;
    }

    const struct pvrec_native_endpoint *row
        = old ? old : pvrec_native_endpoint_insert(ctx->txn);
    pvrec_native_endpoint_set_switch_(row, s->switch_);
    pvrec_native_endpoint_set_gid(row, gid);
    pvrec_native_endpoint_set_vlan(row, parts->settings.vlan);
    pvrec_native_endpoint_set_description(row, description ? description : "");
    define_set_protocol(ctx, row, protocol ? protocol : "any");
    if (!ctx->error) {
        arrays_name_native(ctx, row, name ? name : ARRAY_NAME_NONE);
    }
    pvrec_native_endpoint_set_external_ids(row, &parts->external_ids);
    free(gid);
    return row;
}

static const void *
write_group(struct ctl_context *ctx, const struct statement *s,
            struct parts *parts, const void *old)
{
    if (!old && !settings_check_name(ctx, "a port group", s->name)) {
        return NULL;
    }

    const struct pvrec_port_group *group
        = old ? old : pvrec_port_group_insert(ctx->txn);
    pvrec_port_group_set_switch_(group, s->switch_);
    pvrec_port_group_set_name(group, s->name);
    pvrec_port_group_set_vlan(group, 0);
    pvrec_port_group_set_allowed_peers(group, NULL, 0);
    if (group->n_arrays) {      /* An older schema lacks the column. */
        pvrec_port_group_set_arrays(group, NULL, 0);
    }
    pvrec_port_group_set_options(group, NULL);
    pvrec_port_group_set_external_ids(group, &parts->external_ids);
    define_set_group(ctx, group, &parts->settings);
    return group;
}

/* Adds the kept_keys[] of 'port' that 'ids' lacks.  A line with another id
 * replaces the port, and keeps nothing. */
static void
keep_identity(const struct pvrec_port *port, struct smap *ids)
{
    if (smap_get(ids, DEFINITION_ID_KEY)
        && definition_get_id(ids, 0)
           != definition_get_id(&port->external_ids, port->namespace_)) {
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(kept_keys); i++) {
        const char *value = smap_get(&port->external_ids, kept_keys[i]);

        if (value) {
            smap_add_once(ids, kept_keys[i], value);
        }
    }
}

static const void *
write_port(struct ctl_context *ctx, const struct statement *s,
           struct parts *parts, const void *old OVS_UNUSED)
{
    const struct pvrec_port *port = pvctl_port_find(s->switch_, s->name);

    if (port) {
        keep_identity(port, &parts->external_ids);
        pvctl_clear_port(port);
    } else {
        port = define_insert_port(ctx, s->switch_, s->name);
        if (!port) {
            return NULL;
        }
    }

    const char **gids = sset_array(&parts->gids);
    pvrec_port_set_allowed_gids(port, gids, sset_count(&parts->gids));
    pvrec_port_set_external_ids(port, &parts->external_ids);
    define_set_port(ctx, port, &parts->settings);
    free((void *) gids);
    return port;
}

static const void *
write_statement(struct ctl_context *ctx, const struct statement *s,
                const void *old)
{
    static write_func *const writers[N_STATEMENT_KINDS] = {
        [STATEMENT_SWITCH] = write_switch,  [STATEMENT_HOST] = check_host,
        [STATEMENT_UPLINK] = write_uplink,  [STATEMENT_NATIVE] = write_native,
        [STATEMENT_GROUP] = write_group,    [STATEMENT_PORT] = write_port,
    };
    const struct smap_node *node;
    struct parts parts;

    settings_init_empty(&parts.settings, s->switch_);
    smap_init(&parts.external_ids);
    smap_init(&parts.options);
    sset_init(&parts.gids);
    SMAP_FOR_EACH (node, &s->settings) {
        if (!ctx->error) {
            add_part(&parts, ctx, s->kind, node->key, node->value);
        }
    }

    const void *row = (ctx->error ? NULL
                       : writers[s->kind](ctx, s, &parts, old));
    settings_uninit(&parts.settings);
    smap_destroy(&parts.external_ids);
    smap_destroy(&parts.options);
    sset_destroy(&parts.gids);
    return row;
}

/* Gives 'sw' the hosts that the statements from index 'first' on name. */
static void
write_hosts(const struct pvrec_switch *sw, size_t first)
{
    struct svec hosts = SVEC_EMPTY_INITIALIZER;
    bool has_all = true;

    for (size_t i = first;
         i < wanted.n && wanted.all[i]->kind == STATEMENT_HOST; i++) {
        svec_add(&hosts, wanted.all[i]->name);
        has_all = has_all && pvctl_is_member(sw, wanted.all[i]->name);
    }
    if (!has_all || hosts.n != sw->n_hosts) {
        pvrec_switch_set_hosts(sw, (const char **) hosts.names, hosts.n);
    }
    svec_destroy(&hosts);
}

static void
delete_row(const struct statement *s)
{
    if (s->kind == STATEMENT_PORT) {
        const struct pvrec_port_binding *holder = pvctl_port_holder(s->row);

        /* A port that was made by hand stays, and must not seem gone. */
        if (!holder || smap_get(&holder->options, "defined")) {
            pvctl_port_delete(s->row);
            return;
        }
    }
    ovsdb_idl_txn_delete(s->row);
}

/* Has the row of 'old' a group by its bare name?  Equal lines may then mean
 * different peers, depending on the file's ports. */
static bool
has_bare_names(const struct statement *old)
{
    struct sset names;

    if (old->kind != STATEMENT_PORT && old->kind != STATEMENT_GROUP) {
        return false;
    }
    bare_names_get(old->row, &names);

    bool has = !sset_is_empty(&names);
    sset_destroy(&names);
    return has;
}

static void
apply_statement(struct ctl_context *ctx, size_t index)
{
    const struct statement *s = wanted.all[index];
    const struct statement *old = statements_find(&before, s);
    const void *row = old ? old->row : NULL;

    if (!old || !smap_equal(&old->settings, &s->settings)
        || (!row && s->kind == STATEMENT_SWITCH) || has_bare_names(old)) {
        row = write_statement(ctx, s, row);
    }
    if (ctx->error) {
        char *cause = ctx->error;

        ctx->error = xasprintf(ORIGIN_FMT "%s", file, s->line, cause);
        free(cause);
    } else if (row) {
        const struct ovsdb_idl_row *header = row;

        origin_note(&header->uuid, file, s->line);
        if (s->kind == STATEMENT_SWITCH) {
            write_hosts(row, index + 1);
        }
    }
}

/* Replaces the hostnames that identify statements by ids, as an export has
 * them.  Returns false, with ctx->error set, on a mistake. */
static bool
resolve_hosts(struct ctl_context *ctx)
{
    unsigned int line = 0;

    for (size_t i = 0; i < wanted.n && !ctx->error; i++) {
        struct statement *s = wanted.all[i];
        char **hostp = s->kind == STATEMENT_HOST ? &s->name : &s->host;

        if (*hostp) {
            char *id = xstrdup(hostnames_resolve(ctx, *hostp));

            free(*hostp);
            *hostp = id;
            line = s->line;
        }
    }

    char *cause = ctx->error ? ctx->error : load_sort(&wanted, &line);
    ctx->error = cause ? xasprintf(ORIGIN_FMT "%s", file, line, cause) : NULL;
    free(cause);
    return !ctx->error;
}

/* Servers on new machines cannot know that their lost cluster had keys, but
 * its export does.  Returns false, with ctx->error set, if they lack keys. */
static bool
check_keys(struct ctl_context *ctx)
{
    if (wanted.needs_keys && pvctl_listens_by(ctx, "ptcp:")
        && !pvctl_listens_by(ctx, "pssl:")
        && !shash_find(&ctx->options, "--no-keys")) {
        ctl_error(ctx, "%s is from a cluster with keys, but anybody on the "
                  "network may change this database; found the cluster anew "
                  "with keys (pvrdma-cluster keys), or give --no-keys", file);
    }
    return !ctx->error;
}

/* Initializes 'list' with the export of the file's switches.  A port has one
 * of kept_keys[] there only if its line in the file has that too. */
static void
read_present(const struct ovsdb_idl *idl, struct statements *list)
{
    export_read(idl, &wanted.switches, list);
    for (size_t i = 0; i < list->n; i++) {
        const struct statement *s = statements_find(&wanted, list->all[i]);

        if (!s || !smap_get(&s->settings, STATEMENT_ID)) {
            smap_remove(&list->all[i]->settings, STATEMENT_ID);
        }
        if (s && s->kind == STATEMENT_PORT
            && !smap_get(&s->settings, STATEMENT_DOMAIN)) {
            smap_remove(&list->all[i]->settings, STATEMENT_DOMAIN);
        }
    }
}

static void
cmd_apply(struct ctl_context *ctx)
{
    if (!check_keys(ctx) || !resolve_hosts(ctx)) {
        return;
    }
    pvctl_global(ctx);          /* Agents know the database by its UUID. */
    origin_clear();
    statements_uninit(&before);
    read_present(ctx->idl, &before);
    for (size_t i = 0; i < before.n; i++) {
        if (before.all[i]->row && !statements_find(&wanted, before.all[i])) {
            delete_row(before.all[i]);
        }
    }
    for (size_t i = 0; i < wanted.n && !ctx->error; i++) {
        apply_statement(ctx, i);
    }
}

/* Runs "apply" for a file 'name' that holds 'text'.  This replaces the file of
 * the command, which must be over. */
void
apply_text(struct ctl_context *ctx, const char *name, const char *text)
{
    static char command[] = "apply";
    static char *argv[] = { command, NULL };

    if (file) {
        statements_uninit(&wanted);
    } else {
        statements_init(&before);
    }
    file = name;
    ctx->argv = argv;
    ctx->error = load_text(file, text, strlen(text), &wanted);
    if (!ctx->error) {
        cmd_apply(ctx);
    }
}

/* The guard asks for the tables of definitions. */
static void
pre_apply(struct ctl_context *ctx)
{
    if (file) {
        ctl_error(ctx, "apply is given twice; join the files (cat FILE... | "
                  "pvrdma-ctl apply -)");
        return;
    }
    pvctl_pre(ctx, &pvrec_table_connection);
    file = ctx->argv[1];
    statements_init(&before);
    ctx->error = load_file(file, &wanted);
    if (!ctx->error && !wanted.n) {
        ovs_error(0, "warning: %s names no switch, so nothing changes; "
                  "\"switch-del\" deletes one", file);
    }
}

static void
put_line(struct ds *out, char mark, const struct statement *s)
{
    if (s) {
        ds_put_char(out, mark);
        statement_format(s, out);
    }
}

/* Appends the lines that differ, each switch's below that switch's line. */
static void
put_difference(struct ds *out, const struct statements *a,
               const struct statements *b)
{
    const struct statement *heading = NULL;

    for (size_t i = 0, j = 0; i < a->n || j < b->n;) {
        int order = (i == a->n ? 1 : j == b->n ? -1
                     : statement_compare(a->all[i], b->all[j]));
        const struct statement *old = order <= 0 ? a->all[i++] : NULL;
        const struct statement *new = order >= 0 ? b->all[j++] : NULL;
        bool same = !order && smap_equal(&old->settings, &new->settings);

        if ((order <= 0 ? old : new)->kind == STATEMENT_SWITCH) {
            heading = same ? new : NULL;
        }
        if (!same) {
            put_line(out, ' ', heading);
            put_line(out, '-', old);
            put_line(out, '+', new);
            heading = NULL;
        }
    }
}

/* Makes the difference the output of "apply", if that is among the 'n'
 * 'commands'. */
void
apply_end(const struct ovsdb_idl *idl, struct ctl_command *commands, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (commands[i].syntax->run == cmd_apply) {
            struct statements after;

            read_present(idl, &after);
            put_difference(&commands[i].output, &before, &after);
            statements_uninit(&after);
        }
    }
}

/* Returns the switches that the file of "apply" has. */
const struct sset *
apply_get_switches(void)
{
    return &wanted.switches;
}

const struct ctl_command_syntax apply_commands[] = {
    { "apply", 1, 1, "FILE", pre_apply, cmd_apply, NULL, "--no-keys", RW },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
