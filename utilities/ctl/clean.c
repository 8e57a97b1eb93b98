/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/clean.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/peer-list.h"
#include "common/port-options.h"
#include "common/setting.h"
#include "common/value.h"
#include "ctl/bare-names.h"
#include "ctl/dhcp-setting.h"
#include "ctl/file/origin.h"
#include "ctl/guard/guard.h"
#include "ctl/pvctl.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "ovsdb-data.h"
#include "ovsdb-idl-provider.h"
#include "packets.h"
#include "smap.h"
#include "sset.h"
#include "util.h"

/* Frees the complaint of a parser.  Returns true if there was none. */
static bool
parsed(char *must)
{
    bool ok = !must;

    free(must);
    return ok;
}

static bool
is_plain_address(const char *s, struct in6_addr *ip)
{
    ovs_be32 ip4;

    if (inet_pton(AF_INET, s, &ip4) == 1) {
        *ip = in6_addr_mapped_ipv4(ip4);
        return true;
    }
    return inet_pton(AF_INET6, s, ip) == 1;
}

/* Returns the malloc()ed canonical text of the GID 's', or NULL if 's' is not
 * one address. */
char *
clean_gid(const char *s)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr ip;

    if (!is_plain_address(s, &ip) && !parsed(value_parse_ip(s, &ip))) {
        return NULL;
    }
    return xstrdup(inet_ntop(AF_INET6, &ip, text, sizeof text));
}

/* Returns the name of the port group that the peer 's' of a port of 'switch_'
 * is a spelling of, or NULL.  A port of that very name would have priority. */
const char *
clean_peer_as_group(const char *switch_, const char *s)
{
    static const char *const prefixes[] = {
        "@", "group:", "group=", "portgroup/", "portgroup:", "portgroup=",
        "port-group/", "port-group:",
    };

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
        size_t n = strlen(prefixes[i]);

        if (!strncasecmp(s, prefixes[i], n) && s[n]) {
            return s + n;
        }
    }
    return pvctl_group_find(switch_, s) ? s : NULL;
}

/* Returns the malloc()ed clean form of the allowed peer 's' of a port of
 * 'switch_', or a copy of 's' if it has none.  SWITCH/NAME and port/NAME are
 * never a group. */
char *
clean_peer(const char *switch_, const char *s)
{
    size_t n = strlen(switch_);
    bool has_switch = !strncmp(s, switch_, n) && s[n] == '/';
    bool is_port = has_switch || !strncasecmp(s, PEER_LIST_PORT,
                                              strlen(PEER_LIST_PORT));
    char *clean = NULL;

    s += has_switch ? n + 1 : 0;
    free(setting_parse_peer(s, &clean));

    const char *group = (is_port || (clean && !peer_list_is_port(clean)) ? NULL
                         : clean_peer_as_group(switch_, s));
    if (group && !pvctl_port_find(switch_, s)) {
        free(clean);
        return xasprintf(PEER_LIST_GROUP "%s", group);
    }
    return clean ? clean : xstrdup(s);
}

/* As clean_peer(), for an item that is to be stored.  Every agent reads a
 * plain address in any spelling, so it stays as it was typed. */
char *
clean_new_peer(const char *switch_, const char *s)
{
    struct in6_addr ip;

    return is_plain_address(s, &ip) ? xstrdup(s) : clean_peer(switch_, s);
}

/* Is the peer 's' both a possible name of a port and, without a prefix, the
 * name of a port group of 'switch_'? */
bool
clean_peer_is_bare_group(const char *switch_, const char *s)
{
    char *clean = NULL;
    bool is_bare = (clean_peer_as_group(switch_, s) == s
                    && parsed(setting_parse_peer(s, &clean))
                    && peer_list_is_port(clean) && !strcmp(clean, s));

    free(clean);
    return is_bare;
}

static char *
clean_size(uint64_t n)
{
    static const char *const units[] = { "", "K", "M", "G", "T" };
    size_t i = 0;

    for (; n && n % 1024 == 0 && i + 1 < ARRAY_SIZE(units); i++) {
        n /= 1024;
    }
    return xasprintf("%"PRIu64"%s", n, units[i]);
}

static char *
clean_ips(const char *value, bool keep_prefixes)
{
    struct ds list = DS_EMPTY_INITIALIZER;
    char *copy = xstrdup(value);
    char *save = NULL;

    for (char *s = strtok_r(copy, VALUE_SEPARATORS, &save); s;
         s = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        char text[INET6_ADDRSTRLEN];
        struct in6_addr ip;

        if (parsed(value_parse_ip(s, &ip))) {
            value_format_ip(&ip, text);
            ds_put_format(&list, "%s%s", list.length ? "," : "", text);
            if (keep_prefixes && value_get_prefix(s) >= 0) {
                ds_put_format(&list, "/%d", value_get_prefix(s));
            }
        }
    }
    free(copy);
    return ds_steal_cstr(&list);
}

static char *
clean_word(const char *value)
{
    char *word = value_trim(value);

    for (char *p = word; *p; p++) {
        *p = (char) tolower((unsigned char) *p);
    }
    return word;
}

/* Returns the malloc()ed clean form of an option of 'row', a port or group.
 * A wrong value is returned as it is. */
char *
clean_port_option(const struct ovsdb_idl_row *row, const char *key,
                  const char *value)
{
    static const char *const words[] = { "ids", "protocol", "trust", "hca",
                                         "doorbells", NULL };
    unsigned int version;
    struct eth_addr mac;
    uint64_t n;

    if (!strcmp(key, "path")) {
        return clean_word(value);
    }
    if (!parsed(port_option_check("", key, value))) {
        return xstrdup(value);
    }
    if (parsed(value_parse_word(key, words, &(int) { 0 }))) {
        return clean_word(value);
    }
    if (!strcmp(key, "ip")) {
        return clean_ips(value, dhcp_setting_is_given(row));
    }
    if (!strcmp(key, "mac") && parsed(value_parse_mac(value, &mac))) {
        return xasprintf(ETH_ADDR_FMT, ETH_ADDR_ARGS(mac));
    }
    if (!strcmp(key, "hw-version")
        && parsed(value_parse_hw_version(value, &version))) {
        return xasprintf("%u", version);
    }
    if ((!strcmp(key, "max-pinned") || !strcmp(key, "max-shm"))
        && parsed(value_parse_size(value, 0, INT64_MAX, &n))) {
        return clean_size(n);
    }
    return value_trim(value);
}

/* Did 'column' of 'row' lack the string 'key' before the transaction, or, if
 * 'value' is nonnull, have another value for it? */
bool
clean_is_new(const struct ovsdb_idl_row *row,
             const struct ovsdb_idl_column *column, const char *key,
             const char *value)
{
    if (!pvctl_column_is_written(row, column)) {
        return false;
    }
    if (!row->old_datum) {
        return true;
    }

    const struct ovsdb_datum *old
        = &row->old_datum[column - row->table->class_->columns];
    for (size_t i = 0; i < old->n; i++) {
        if (!strcmp(json_string(old->keys[i].s), key)) {
            return value && strcmp(json_string(old->values[i].s), value) != 0;
        }
    }
    return true;
}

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

/* Rewrites the new items of the allowed GIDs of 'port'.  A plain address stays
 * as it was typed. */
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
        struct in6_addr ip;
        char *clean = (!clean_is_new(&port->header_, column, s, NULL)
                       || is_plain_address(s, &ip) ? xstrdup(s)
                       : pvctl_parse_gid(ctx, s));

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
            guard_warn("%s", error);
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
    if (typed && pvctl_column_is_written(&sw->header_, column)
        && parsed(setting_parse_path(typed, &path))) {
        struct smap options;

        smap_clone(&options, &sw->options);
        smap_replace(&options, key, path);
        pvrec_switch_set_options(sw, &options);
        smap_destroy(&options);
    }
}

static void
clean_port(struct ctl_context *ctx, const struct pvrec_port *port)
{
    const struct ovsdb_idl_row *row = &port->header_;
    struct smap options;

    if (clean_port_options(row, &pvrec_port_col_options, &port->options,
                           &options)) {
        pvrec_port_set_options(port, &options);
    }
    smap_destroy(&options);
    bare_names_resolve(row);
    clean_gids(ctx, port);
    check_keys(ctx, row, &pvrec_port_col_external_ids, &port->external_ids,
               "Pvrdma Port", port->name);
}

static void
clean_group(struct ctl_context *ctx, const struct pvrec_port_group *group)
{
    const struct ovsdb_idl_row *row = &group->header_;
    struct smap options;

    if (clean_port_options(row, &pvrec_port_group_col_options,
                           &group->options, &options)) {
        pvrec_port_group_set_options(group, &options);
    }
    smap_destroy(&options);
    bare_names_resolve(row);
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
        char *gid = pvctl_parse_gid(ctx, native->gid);

        if (gid) {
            pvrec_native_endpoint_set_gid(native, gid);
        }
        free(gid);
    }
}

/* Cleans what the transaction has written.  Sets ctx->error on a mistake. */
void
clean_run(struct ctl_context *ctx)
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
        clean_group(ctx, group);
        origin_blame(ctx, &group->header_.uuid);
    }
    PVREC_PORT_FOR_EACH (port, ctx->idl) {
        clean_port(ctx, port);
        origin_blame(ctx, &port->header_.uuid);
    }
    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, ctx->idl) {
        clean_native(ctx, native);
    }
}
