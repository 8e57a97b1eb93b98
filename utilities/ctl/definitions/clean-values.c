/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The clean form of one value (clean.h). */

#include <config.h>

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/peer-list.h"
#include "common/port-options.h"
#include "common/setting.h"
#include "common/value.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/dhcp-setting.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "ovsdb-data.h"
#include "ovsdb-idl-provider.h"
#include "packets.h"
#include "util.h"

/* Frees the complaint of a parser.  Returns true if there was none. */
static bool
parsed(char *must)
{
    bool ok = !must;

    free(must);
    return ok;
}

/* Is 's' an address as inet_pton() takes it? */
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

/* Returns the canonical text, malloc()ed, of the GID 's', an IPv6 or IPv4
 * address; or NULL, with ctx->error set. */
char *
clean_parse_gid(struct ctl_context *ctx, const char *s)
{
    char *gid = clean_gid(s);

    if (!gid) {
        ctl_error(ctx, "%s: a GID is an IPv6 or IPv4 address%s", s,
                  strchr(s, '/') ? " of one device, not a network" : "");
    }
    return gid;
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

/* As clean_parse_gid(), for an item that is to be stored.  Every agent reads a
 * plain address in any spelling, so it stays as it was typed. */
char *
clean_new_gid(struct ctl_context *ctx, const char *s)
{
    struct in6_addr ip;

    return is_plain_address(s, &ip) ? xstrdup(s) : clean_parse_gid(ctx, s);
}

/* As clean_peer(), for an item that is to be stored. */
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

/* Has the port 'row', or its group, a router?  Its prefix lengths then tell
 * which peers are behind that. */
static bool
has_router(const struct ovsdb_idl_row *row)
{
    if (row->table->class_ != &pvrec_table_port) {
        return false;
    }

    const struct pvrec_port *port = CONTAINER_OF(row, struct pvrec_port,
                                                 header_);
    const struct pvrec_port_group *group
        = port->port_group ? pvctl_group_find(port->switch_, port->port_group)
                           : NULL;
    return smap_get(&port->options, "router-mac")
           || (group && smap_get(&group->options, "router-mac"));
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
        return clean_ips(value, dhcp_setting_is_given(row) || has_router(row));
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
