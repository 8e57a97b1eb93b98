/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/clean.h"

#include <stdlib.h>
#include <string.h>

#include "common/setting.h"
#include "ctl/base/origin.h"
#include "ctl/base/warnings.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/bare-names.h"
#include "ctl/definitions/dhcp-setting.h"
#include "smap.h"
#include "sset.h"
#include "util.h"

/* Initializes 'clean' with the clean form of 'options', which are those of
 * 'row'.  Returns true if the two differ. */
static bool
clean_port_options(const struct ovsdb_idl_row *row,
                   const struct ovsdb_idl_column *column,
                   const struct smap *options, struct smap *clean)
{
    const struct smap_node *node;

    smap_clone(clean, options);
    if (pvctl_column_is_written(row, column)) {
        dhcp_setting_move(row, clean);
    }
    SMAP_FOR_EACH (node, options) {
        if (smap_get(clean, node->key)
            && clean_is_new(row, column, node->key, node->value)) {
            smap_replace_nocopy(clean, node->key,
                                clean_port_option(row, node->key,
                                                  node->value));
        }
    }
    return !smap_equal(clean, options);
}

/* Rewrites the new items of the allowed GIDs of 'port'. */
static void
clean_gids(struct ctl_context *ctx, const struct pvrec_port *port)
{
    const struct ovsdb_idl_column *column = &pvrec_port_col_allowed_gids;
    struct sset items = SSET_INITIALIZER(&items);

    if (!pvctl_column_is_written(&port->header_, column)) {
        return;
    }
    for (size_t i = 0; i < port->n_allowed_gids && !ctx->error; i++) {
        const char *s = port->allowed_gids[i];
        char *clean = (clean_is_new(&port->header_, column, s, NULL)
                       ? clean_new_gid(ctx, s) : xstrdup(s));

        if (clean) {
            sset_add_and_free(&items, clean);
        }
    }
    if (!ctx->error) {
        const char **gids = sset_array(&items);

        pvrec_port_set_allowed_gids(port, gids, sset_count(&items));
        free((void *) gids);
    }
    sset_destroy(&items);
}

/* Judges the new "pvrdma-*" keys of 'map', which is 'column' of 'row'.  Other
 * software may own a key in external_ids, which therefore gets a warning. */
static void
check_keys(struct ctl_context *ctx, const struct ovsdb_idl_row *row,
           const struct ovsdb_idl_column *column, const struct smap *map,
           const char *table, const char *record)
{
    const struct setting_place place = { table, record, column->name };
    const struct smap_node *node;

    SMAP_FOR_EACH (node, map) {
        char *error = (!ctx->error
                       && clean_is_new(row, column, node->key, node->value)
                       ? setting_check(&place, node->key, node->value) : NULL);

        if (error && !strcmp(column->name, "external_ids")) {
            warnings_add("%s", error);
        } else if (error) {
            ctl_error(ctx, "%s", error);
        }
        free(error);
    }
}

static void
clean_switch(struct ctl_context *ctx, const struct pvrec_switch *sw)
{
    static const char key[] = "pvrdma-path";
    const struct ovsdb_idl_column *column = &pvrec_switch_col_options;
    const char *typed = smap_get(&sw->options, key);
    const char *path;

    check_keys(ctx, &sw->header_, column, &sw->options, "Switch", sw->name);
    check_keys(ctx, &sw->header_, &pvrec_switch_col_external_ids,
               &sw->external_ids, "Switch", sw->name);
    if (!typed || !pvctl_column_is_written(&sw->header_, column)) {
        return;
    }

    char *must = setting_parse_path(typed, &path);
    if (!must) {
        struct smap options;

        smap_clone(&options, &sw->options);
        smap_replace(&options, key, path);
        pvrec_switch_set_options(sw, &options);
        smap_destroy(&options);
    }
    free(must);
}

static void
clean_port(struct ctl_context *ctx, const struct pvrec_port *port,
           bool has_ports)
{
    const struct ovsdb_idl_row *row = &port->header_;
    struct smap options;

    if (clean_port_options(row, &pvrec_port_col_options, &port->options,
                           &options)) {
        pvrec_port_set_options(port, &options);
    }
    smap_destroy(&options);
    bare_names_resolve(row, has_ports);
    clean_gids(ctx, port);
    check_keys(ctx, row, &pvrec_port_col_external_ids, &port->external_ids,
               "Pvrdma Port", port->name);
}

static void
clean_group(struct ctl_context *ctx, const struct pvrec_port_group *group,
            bool has_ports)
{
    const struct ovsdb_idl_row *row = &group->header_;
    struct smap options;

    if (clean_port_options(row, &pvrec_port_group_col_options,
                           &group->options, &options)) {
        pvrec_port_group_set_options(group, &options);
    }
    smap_destroy(&options);
    bare_names_resolve(row, has_ports);
    check_keys(ctx, row, &pvrec_port_group_col_external_ids,
               &group->external_ids, "Pvrdma Port_Group", group->name);
}

static void
clean_native(struct ctl_context *ctx,
             const struct pvrec_native_endpoint *native)
{
    if (!ctx->error
        && pvctl_column_is_written(&native->header_,
                                   &pvrec_native_endpoint_col_gid)) {
        char *gid = clean_parse_gid(ctx, native->gid);

        if (gid) {
            pvrec_native_endpoint_set_gid(native, gid);
        }
        free(gid);
    }
}

/* Cleans what the transaction has written.  Sets ctx->error on a mistake.
 * 'has_ports' says that the IDL has all tables of ports and groups. */
void
clean_run(struct ctl_context *ctx, bool has_ports)
{
    const struct pvrec_global *global = pvrec_global_first(ctx->idl);
    const struct pvrec_native_endpoint *native;
    const struct pvrec_port_group *group;
    const struct pvrec_switch *sw;
    const struct pvrec_port *port;

    if (global) {
        check_keys(ctx, &global->header_, &pvrec_global_col_options,
                   &global->options, "Global", ".");
    }
    PVREC_SWITCH_FOR_EACH (sw, ctx->idl) {
        clean_switch(ctx, sw);
        origin_blame(ctx, &sw->header_.uuid);
    }
    PVREC_PORT_GROUP_FOR_EACH (group, ctx->idl) {
        clean_group(ctx, group, has_ports);
        origin_blame(ctx, &group->header_.uuid);
    }
    PVREC_PORT_FOR_EACH (port, ctx->idl) {
        clean_port(ctx, port, has_ports);
        origin_blame(ctx, &port->header_.uuid);
    }
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, ctx->idl) {
        clean_native(ctx, native);
    }
}
