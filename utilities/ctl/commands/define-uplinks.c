/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The commands that define uplinks. */

#include <config.h>

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/roce-options.h"
#include "common/uplink-options.h"
#include "common/value.h"
#include "ctl/base/warnings.h"
#include "ctl/commands/define.h"
#include "ctl/db/hostnames.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/settings.h"
#include "util.h"

/* Returns the malloc()ed name of the uplink with 'options', and removes the
 * key "name" from them.  Returns NULL, with ctx->error set, on a mistake. */
static char *
take_uplink_name(struct ctl_context *ctx, struct smap *options)
{
    char *name = nullable_xstrdup(smap_get(options, "name"));
    struct uplink_options parsed;

    smap_remove(options, "name");
    ctx->error = roce_options_check_definition("uplink-add", options);
    if (ctx->error || (name && !settings_check_name(ctx, "an uplink", name))) {
        free(name);
        return NULL;
    }
    if (roce_options_are_defined(options)) {
        smap_replace(options, "type", ROCE_TYPE);
        return name ? name : xasprintf("%s-" ROCE_TYPE, ctx->argv[1]);
    }
    smap_remove(options, "type");       /* Older agents refuse the key. */
    if (name) {
        return name;
    }
    free(uplink_options_parse("", options, &parsed));
    return parsed.port == 1 ? xstrdup(parsed.device)
                            : xasprintf("%s-%u", parsed.device, parsed.port);
}

static void
warn_of_dropped(const struct pvrec_uplink_definition *row,
                const struct smap *options)
{
    const struct smap_node **old = smap_sort(&row->options);
    struct ds dropped = DS_EMPTY_INITIALIZER;

    for (size_t i = 0; i < smap_count(&row->options); i++) {
        if (!smap_get(options, old[i]->key)) {
            ds_put_format(&dropped, " %s=%s", old[i]->key, old[i]->value);
        }
    }
    if (dropped.length) {
        warnings_add("uplink %s of host %s loses%s, because uplink-add "
                     "replaces all settings; \"uplink-set\" changes single "
                     "ones", row->name, row->host, ds_cstr(&dropped));
    }
    ds_destroy(&dropped);
    free((void *) old);
}

static void
add_uplink(struct ctl_context *ctx, const char *host, const char *name,
           const struct smap *options)
{
    const char *switch_ = ctx->argv[1];
    const struct pvrec_uplink_definition *row
        = pvctl_uplink_definition_find(host, name);

    if (!row) {
        row = pvrec_uplink_definition_insert(ctx->txn);
        pvrec_uplink_definition_set_switch_(row, switch_);
        pvrec_uplink_definition_set_host(row, host);
        pvrec_uplink_definition_set_name(row, name);
    } else if (!shash_find(&ctx->options, "--may-exist")
               || strcmp(row->switch_, switch_) != 0) {
        ctl_error(ctx, "host %s has an uplink %s already, on switch %s; "
                  "\"uplink-set\" changes it, and \"uplink-del\" removes it",
                  host, name, row->switch_);
        return;
    }
    warn_of_dropped(row, options);
    pvrec_uplink_definition_set_options(row, options);
}

/* Adds the argument DEVICE of uplink-add to 'options'.  Returns false if they
 * have it already. */
static bool
add_device(struct smap *options, const char *device)
{
    bool is_roce = value_is_word(device, "type=" ROCE_TYPE)
                   || (value_is_word(device, ROCE_TYPE)
                       && !smap_get(options, "type"));

    return is_roce ? smap_add_once(options, "type", ROCE_TYPE)
                   : smap_add_once(options, "device", device);
}

static void
cmd_uplink_add(struct ctl_context *ctx)
{
    const struct pvrec_switch *sw = define_get_switch(ctx, ctx->argv[1]);
    const char *host = hostnames_resolve(ctx, ctx->argv[2]);
    struct settings s;

    if (!sw || ctx->error) {
        return;
    }
    if (!pvctl_is_member(sw, host)) {
        ctl_error(ctx, "switch %s has no host %s; \"switch-add-host %s %s\" "
                  "adds it", sw->name, host, SHELL_WORD(sw->name),
                  SHELL_WORD(host));
        return;
    }
    if (settings_init(&s, ctx, sw->name, 4)
        && (!settings_are_options(&s)
            || !add_device(&s.options, ctx->argv[3]))) {
        ctl_error(ctx, "uplink-add: the settings of an uplink are name, "
                  UPLINK_OPTION_NAMES);
    }
    char *name = ctx->error ? NULL : take_uplink_name(ctx, &s.options);
    if (name) {
        add_uplink(ctx, host, name, &s.options);
    }
    free(name);
    settings_uninit(&s);
}

/* Returns the uplink that the arguments SWITCH HOST UPLINK name.  Returns NULL
 * if there is none, with ctx->error set unless --if-exists is given. */
static const struct pvrec_uplink_definition *
get_uplink(struct ctl_context *ctx)
{
    const struct pvrec_uplink_definition *row = pvctl_uplink_definition_find(
        hostnames_resolve(ctx, ctx->argv[2]), ctx->argv[3]);

    if (ctx->error) {
        return NULL;
    }
    if (row && !strcmp(row->switch_, ctx->argv[1])) {
        return row;
    }
    if (!shash_find(&ctx->options, "--if-exists")) {
        ctl_error(ctx, "switch %s defines no uplink %s on host %s; "
                  "\"definition-list\" shows those that it does",
                  ctx->argv[1], ctx->argv[3], ctx->argv[2]);
    }
    return NULL;
}

/* Gives 'row' the 'options', unless the command has failed or they are wrong.
 * Destroys 'options'. */
static void
store_options(struct ctl_context *ctx,
              const struct pvrec_uplink_definition *row, struct smap *options)
{
    if (!ctx->error
        && (smap_get(options, "name")
            || !nullable_string_is_equal(smap_get(options, "type"),
                                         smap_get(&row->options, "type")))) {
        ctl_error(ctx, "%s: an uplink keeps its name and its type; replace "
                  "the uplink by \"uplink-del\" and \"uplink-add\"",
                  ctx->argv[0]);
    }
    if (!ctx->error) {
        ctx->error = roce_options_check_definition(ctx->argv[0], options);
    }
    if (!ctx->error) {
        pvrec_uplink_definition_verify_options(row);
        pvrec_uplink_definition_set_options(row, options);
    }
    smap_destroy(options);
}

static void
cmd_uplink_set(struct ctl_context *ctx)
{
    const struct pvrec_uplink_definition *row = get_uplink(ctx);
    const struct smap_node *node;
    struct smap options;
    struct settings s;

    if (!row) {
        return;
    }
    if (settings_init(&s, ctx, row->switch_, 4) && !settings_are_options(&s)) {
        ctl_error(ctx, "uplink-set: host, portgroup, vlan, peers and arrays "
                  "are settings of ports; give them to \"port-set\"");
    }
    smap_clone(&options, &row->options);
    SMAP_FOR_EACH (node, &s.options) {
        smap_replace(&options, node->key, node->value);
    }
    store_options(ctx, row, &options);
    settings_uninit(&s);
}

static void
cmd_uplink_unset(struct ctl_context *ctx)
{
    const struct pvrec_uplink_definition *row = get_uplink(ctx);
    struct smap options;

    if (!row) {
        return;
    }
    smap_clone(&options, &row->options);
    for (int i = 4; i < ctx->argc && !ctx->error; i++) {
        char *key = settings_normalize_key(ctx->argv[i]);

        if (!smap_get(&options, key)
            && !shash_find(&ctx->options, "--if-exists")) {
            ctl_error(ctx, "uplink %s has no setting %s; \"definition-list\" "
                      "shows those that it has", row->name, key);
        }
        smap_remove(&options, key);
        free(key);
    }
    store_options(ctx, row, &options);
}

static void
cmd_uplink_del(struct ctl_context *ctx)
{
    const struct pvrec_uplink_definition *row = get_uplink(ctx);

    if (row) {
        pvrec_uplink_definition_delete(row);
    }
}

const struct ctl_command_syntax define_uplink_commands[] = {
    { "uplink-add", 3, INT_MAX, "SWITCH HOST DEVICE [OPTION]...", define_pre,
      cmd_uplink_add, NULL, "--may-exist", RW },
    { "uplink-set", 4, INT_MAX, "SWITCH HOST UPLINK OPTION...", define_pre,
      cmd_uplink_set, NULL, "--if-exists", RW },
    { "uplink-unset", 4, INT_MAX, "SWITCH HOST UPLINK OPTION...", define_pre,
      cmd_uplink_unset, NULL, "--if-exists", RW },
    { "uplink-del", 3, 3, "SWITCH HOST UPLINK", define_pre, cmd_uplink_del,
      NULL, "--if-exists", RW },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
