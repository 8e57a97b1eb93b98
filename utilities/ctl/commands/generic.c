/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/commands/generic.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/setting.h"
#include "common/value.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/bare-names.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/inherit.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "ovsdb-data.h"
#include "ovsdb-idl-provider.h"
#include "sset.h"
#include "svec.h"
#include "util.h"
#include "uuid.h"

/* What follows a command's TABLE. */
enum form {
    FORM_RECORDS,               /* RECORD... */
    FORM_COLUMNS,               /* RECORD COLUMN... */
    FORM_RECORD_PAIRS,          /* RECORD COLUMN=VALUE... */
    FORM_PAIRS,                 /* COLUMN=VALUE... */
    FORM_VALUES,                /* RECORD COLUMN VALUE... */
};

static const struct generic {
    const char *name;
    enum form form;
} generics[] = {
    { "list", FORM_RECORDS },       { "destroy", FORM_RECORDS },
    { "get", FORM_COLUMNS },        { "clear", FORM_COLUMNS },
    { "set", FORM_RECORD_PAIRS },   { "wait-until", FORM_RECORD_PAIRS },
    { "create", FORM_PAIRS },       { "find", FORM_PAIRS },
    { "add", FORM_VALUES },         { "remove", FORM_VALUES },
};

/* Tables whose rows are named SCOPE/NAME, or NAME where that is unique. */
static const struct naming {
    const struct ovsdb_idl_table_class *table;
    const struct ovsdb_idl_column *scope;
    const struct ovsdb_idl_column *name;
} namings[] = {
    { &pvrec_table_port, &pvrec_port_col_switch_, &pvrec_port_col_name },
    { &pvrec_table_port_group, &pvrec_port_group_col_switch_,
      &pvrec_port_group_col_name },
    { &pvrec_table_port_binding, &pvrec_port_binding_col_switch_,
      &pvrec_port_binding_col_port },
    { &pvrec_table_port_gid, &pvrec_port_gid_col_switch_,
      &pvrec_port_gid_col_gid },
    { &pvrec_table_native_endpoint, &pvrec_native_endpoint_col_switch_,
      &pvrec_native_endpoint_col_gid },
    { &pvrec_table_uplink, &pvrec_uplink_col_host, &pvrec_uplink_col_name },
    { &pvrec_table_uplink_definition, &pvrec_uplink_definition_col_host,
      &pvrec_uplink_definition_col_name },
};

/* Do the 'n' bytes of 'typed' begin 'name', by Open vSwitch's rules? */
static bool
abbreviates(const char *typed, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++) {
        int c = typed[i] == '-' ? '_' : tolower((unsigned char) typed[i]);

        if (c != tolower((unsigned char) name[i])) {
            return false;
        }
    }
    return true;
}

static const struct ovsdb_idl_table_class *
find_table(const char *typed)
{
    const struct ovsdb_idl_table_class *found = NULL;
    size_t n = strlen(typed), n_found = 0;

    for (size_t i = 0; i < PVREC_N_TABLES; i++) {
        if (abbreviates(typed, n, pvrec_table_classes[i].name)) {
            found = &pvrec_table_classes[i];
            n_found++;
            if (!found->name[n]) {
                return found;
            }
        }
    }
    return n_found == 1 ? found : NULL;
}

static const struct ovsdb_idl_column *
find_column(const struct ovsdb_idl_table_class *table, const char *typed,
            size_t n)
{
    const struct ovsdb_idl_column *found = NULL;
    size_t n_found = 0;

    for (size_t i = 0; i < table->n_columns; i++) {
        if (abbreviates(typed, n, table->columns[i].name)) {
            found = &table->columns[i];
            n_found++;
            if (!found->name[n]) {
                return found;
            }
        }
    }
    return n_found == 1 ? found : NULL;
}

static const struct generic *
find_generic(const struct ctl_command *command)
{
    for (size_t i = 0; i < ARRAY_SIZE(generics); i++) {
        if (!strcmp(generics[i].name, command->syntax->name)) {
            return &generics[i];
        }
    }
    return NULL;
}

static const struct naming *
find_naming(const struct ovsdb_idl_table_class *table)
{
    for (size_t i = 0; i < ARRAY_SIZE(namings); i++) {
        if (namings[i].table == table) {
            return &namings[i];
        }
    }
    return NULL;
}

/* Asks for the columns that generic_run() reads for 'command'. */
void
generic_pre(const struct ctl_command *command, struct ovsdb_idl *idl)
{
    const struct naming *naming
        = find_generic(command) ? find_naming(find_table(command->argv[1]))
                                : NULL;

    if (naming) {
        ovsdb_idl_add_column(idl, naming->scope);
        ovsdb_idl_add_column(idl, naming->name);
    }
}

static const char *
read_string(const struct ovsdb_idl_row *row,
            const struct ovsdb_idl_column *column)
{
    return json_string(ovsdb_idl_read(row, column)->keys[0].s);
}

static bool
has_name(const struct naming *naming, const struct ovsdb_idl_row *row,
         const char *typed)
{
    const char *name = read_string(row, naming->name);
    char *gid = !strcmp(naming->name->name, "gid") ? clean_gid(typed) : NULL;
    bool same = !strcmp(name, typed) || (gid && !strcmp(name, gid));

    free(gid);
    return same;
}

/* Returns the one row that 'typed' names, or NULL.  If it names several, sets
 * ctx->error. */
static const struct ovsdb_idl_row *
find_row(struct ctl_context *ctx, const struct naming *naming,
         const char *typed)
{
    struct svec forms = SVEC_EMPTY_INITIALIZER;
    struct svec uuids = SVEC_EMPTY_INITIALIZER;
    const struct ovsdb_idl_row *found = NULL;

    for (const struct ovsdb_idl_row *row
             = ovsdb_idl_first_row(ctx->idl, naming->table);
         row; row = ovsdb_idl_next_row(row)) {
        const char *scope = read_string(row, naming->scope);
        size_t n = strlen(scope);

        if (has_name(naming, row, typed)
            || (!strncmp(typed, scope, n) && typed[n] == '/'
                && has_name(naming, row, typed + n + 1))) {
            found = row;
            svec_add_nocopy(&forms, xasprintf("%s/%s", scope,
                                              read_string(row, naming->name)));
            svec_add_nocopy(&uuids, xasprintf(UUID_FMT,
                                              UUID_ARGS(&row->uuid)));
        }
    }
    if (forms.n > 1) {
        svec_sort(&forms);

        char *list = svec_join(svec_is_unique(&forms) ? &forms : &uuids,
                               " or ", "");
        ctl_error(ctx, "multiple rows in %s match \"%s\": name one as %s",
                  naming->table->name, typed, list);
        free(list);
        found = NULL;
    }
    svec_destroy(&forms);
    svec_destroy(&uuids);
    return found;
}

static void
put_item(struct ds *list, const char *item)
{
    ds_put_cstr(list, list->length ? "," : "");
    json_string_escape(item, list);
}

/* Appends the items of 'column' of 'row' that mean the same as 'typed'. */
static void
put_stored_items(struct ds *list, const struct ovsdb_idl_row *row,
                 const struct ovsdb_idl_column *column, const char *typed)
{
    const struct ovsdb_datum *stored = ovsdb_idl_read(row, column);
    const char *switch_
        = read_string(row, find_naming(row->table->class_)->scope);
    char *wanted = clean_peer(switch_, typed);

    for (size_t i = 0; i < stored->n; i++) {
        const char *item = json_string(stored->keys[i].s);
        char *clean = NULL;

        /* A name that the database has is a port's. */
        if (!clean_is_new(row, column, item, NULL)) {
            free(setting_parse_peer(item, &clean));
        }
        clean = clean ? clean : clean_peer(switch_, item);
        if (!strcmp(clean, wanted) && strcmp(item, typed) != 0) {
            put_item(list, item);
        }
        free(clean);
    }
    free(wanted);
}

/* Returns the malloc()ed list 'typed' with its items in quotes.  If 'row' is
 * nonnull, adds the spellings that they have in 'column' of it. */
static char *
translate_list(const char *typed, const struct ovsdb_idl_row *row,
               const struct ovsdb_idl_column *column)
{
    struct ds list = DS_EMPTY_INITIALIZER;
    char *copy = xstrdup(typed);
    char *save = NULL;

    for (char *item = strtok_r(copy, "\"[]" VALUE_SEPARATORS, &save); item;
         item = strtok_r(NULL, "\"[]" VALUE_SEPARATORS, &save)) {
        put_item(&list, item);
        if (row) {
            put_stored_items(&list, row, column, item);
        }
    }
    free(copy);
    return list.length ? ds_steal_cstr(&list) : NULL;
}

/* Returns the malloc()ed form in which Open vSwitch takes the value 'typed' of
 * 'column', or NULL to leave it as it is.  'removed_from' is the row of a
 * "remove" command, or NULL. */
static char *
translate_value(const struct ovsdb_idl_column *column, const char *typed,
                const struct ovsdb_idl_row *removed_from)
{
    char *result = NULL;
    char *must = NULL;

    if (!strcmp(column->name, "vlan")) {
        uint16_t vlan;

        must = value_parse_vlan(typed, &vlan);
        result = must ? NULL : xasprintf("%"PRIu16, vlan);
    } else if (column->type.key.type == OVSDB_TYPE_BOOLEAN) {
        bool b;

        must = value_parse_bool(typed, &b);
        result = must ? NULL : xstrdup(b ? "true" : "false");
    } else if (column == &pvrec_native_endpoint_col_gid) {
        char *gid = clean_gid(typed);

        result = gid ? xasprintf("\"%s\"", gid) : NULL;
        free(gid);
    } else if (!strncmp(column->name, "allowed_", 8)) {
        /* A quoted item may be a wrong one, which must stay removable. */
        size_t n = strcspn(typed, "\\" VALUE_SEPARATORS);

        if (!strchr(typed, '"') || !typed[n]) {
            result = translate_list(typed, removed_from, column);
        }
    }
    free(must);
    return result;
}

/* The same for a word COLUMN=VALUE. */
static char *
translate_pair(const struct ovsdb_idl_table_class *table, const char *word)
{
    size_t n = strcspn(word, "=:");
    const struct ovsdb_idl_column *column
        = word[n] == '=' ? find_column(table, word, n) : NULL;
    char *value = column ? translate_value(column, word + n + 1, NULL) : NULL;
    char *pair = value ? xasprintf("%s=%s", column->name, value) : NULL;

    free(value);
    return pair;
}

/* Adds the translated arguments of 'ctx' to 'args'. */
static void
translate(struct ctl_context *ctx, const struct generic *generic,
          const struct ovsdb_idl_table_class *table, struct svec *args)
{
    const struct naming *naming = find_naming(table);
    const struct ovsdb_idl_row *row = NULL;
    enum form form = generic->form;

    svec_add(args, ctx->argv[0]);
    svec_add(args, ctx->argv[1]);
    for (int i = 2; i < ctx->argc && !ctx->error; i++) {
        const char *word = ctx->argv[i];
        char *result = NULL;

        if (form == FORM_RECORDS || (i == 2 && form != FORM_PAIRS)) {
            row = naming ? find_row(ctx, naming, word) : NULL;
            result = row ? xasprintf(UUID_FMT, UUID_ARGS(&row->uuid)) : NULL;
        } else if (form == FORM_PAIRS || form == FORM_RECORD_PAIRS) {
            result = translate_pair(table, word);
        } else if (form == FORM_VALUES && i > 3) {
            const struct ovsdb_idl_column *column
                = find_column(table, ctx->argv[3], strlen(ctx->argv[3]));
            bool removes = !strcmp(generic->name, "remove");

            if (column) {
                result = translate_value(column, word, removes ? row : NULL);
            }
        }
        svec_add_nocopy(args, result ? result : xstrdup(word));
    }
    svec_terminate(args);
}

/* If 'ctx' has the translated arguments of the first "add" or "remove" of a
 * list of peers, returns its row, otherwise NULL. */
static const struct ovsdb_idl_row *
find_edited_list(struct ctl_context *ctx, const struct generic *generic,
                 const struct ovsdb_idl_table_class *table)
{
    const struct ovsdb_idl_column *column
        = (generic->form == FORM_VALUES
           ? find_column(table, ctx->argv[3], strlen(ctx->argv[3])) : NULL);
    const struct ovsdb_idl_row *row = NULL;

    if (column == &pvrec_port_col_allowed_peers
        || column == &pvrec_port_group_col_allowed_peers) {
        free(ctl_get_row(ctx, table, ctx->argv[2], false, &row));
    }
    return row && !pvctl_column_is_written(row, column) ? row : NULL;
}

/* Runs 'command', which edits the list of 'row'.  The items that stay keep
 * their bare names, also those that a port had from its group. */
static void
edit_list(const struct ctl_command *command, struct ctl_context *ctx,
          const struct ovsdb_idl_row *row)
{
    const struct pvrec_port_group *group = NULL;
    struct sset names;

    if (row->table->class_ == &pvrec_table_port) {
        const struct pvrec_port *port
            = CONTAINER_OF(row, struct pvrec_port, header_);

        if (port->port_group && !inherit_owns_peers(port)) {
            group = pvctl_group_find(port->switch_, port->port_group);
        }
    }
    bare_names_get(group ? &group->header_ : row, &names);
    command->syntax->run(ctx);
    if (!ctx->error && !sset_is_empty(&names)) {
        bare_names_respell(row, &names);
    }
    sset_destroy(&names);
}

/* Runs 'command', for which 'ctx' is initialized; any command may be given. */
void
generic_run(const struct ctl_command *command, struct ctl_context *ctx)
{
    const struct generic *generic = find_generic(command);
    const struct ovsdb_idl_table_class *table
        = generic ? find_table(ctx->argv[1]) : NULL;
    struct svec args = SVEC_EMPTY_INITIALIZER;
    const struct ovsdb_idl_row *edited = NULL;

    if (table) {
        translate(ctx, generic, table, &args);
        ctx->argv = args.names;
        edited = ctx->error ? NULL : find_edited_list(ctx, generic, table);
    }
    if (edited) {
        edit_list(command, ctx, edited);
    } else if (!ctx->error) {
        command->syntax->run(ctx);
    }
    ctx->argv = command->argv;
    svec_destroy(&args);
}
