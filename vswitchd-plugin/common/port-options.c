/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/port-options.h"

#include <stdlib.h>
#include <string.h>

#include "common/nqn.h"
#include "common/setting.h"
#include "common/host-features.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "packets.h"
#include "smap.h"
#include "util.h"

/* One option.  'parse' stores 'value' into '*o' and returns NULL, or a
 * malloc()ed half sentence, "must be ...". */
struct port_option {
    const char *name;
    char *(*parse)(const struct port_option *, const char *value,
                   struct port_options *o);

    /* Numbers only. */
    size_t offset;              /* Within struct port_options. */
    bool wide;                  /* uint64_t with a size suffix? */
    uint64_t min, max;

    const char *feature;        /* Of the agents that know it; NULL: all. */
};

static char *
parse_number(const struct port_option *option, const char *value,
             struct port_options *o)
{
    uint64_t n = 0;
    char *must = (option->wide
                  ? value_parse_size(value, option->min, option->max, &n)
                  : value_parse_number(value, option->min, option->max, &n));

    if (must) {
        return must;
    }
    if (option->wide) {
        *(uint64_t *) ((char *) o + option->offset) = n;
    } else {
        *(uint32_t *) ((char *) o + option->offset) = n;
    }
    return NULL;
}

static char *
parse_mac(const struct port_option *option OVS_UNUSED, const char *value,
          struct port_options *o)
{
    char *must = value_parse_mac(value, &o->mac);

    o->has_mac = !must;
    return must;
}

static char *
parse_router_mac(const struct port_option *option OVS_UNUSED,
                 const char *value, struct port_options *o)
{
    char *must = value_parse_mac(value, &o->router_mac);

    o->has_router_mac = !must;
    return must;
}

static char *
parse_hw_version(const struct port_option *option OVS_UNUSED,
                 const char *value, struct port_options *o)
{
    return value_parse_hw_version(value, &o->hw_version);
}

static char *
parse_ip(const struct port_option *option OVS_UNUSED, const char *value,
         struct port_options *o)
{
    char *copy = xstrdup(value);
    char *save = NULL;
    char *error = NULL;

    for (char *s = strtok_r(copy, VALUE_SEPARATORS, &save); s && !error;
         s = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        struct in6_addr ip;

        error = value_parse_ip(s, &ip);
        if (error) {
            break;
        }
        for (size_t i = 0; i < o->n_ips; i++) {
            if (!memcmp(&o->ips[i], &ip, sizeof ip)) {
                error = xasprintf("must name each address once; %s is there "
                                  "twice", s);
            }
        }
        if (!error && o->n_ips >= PORT_OPTIONS_MAX_IPS) {
            error = xasprintf("must list at most %d addresses",
                              PORT_OPTIONS_MAX_IPS);
        }
        if (!error) {
            o->prefixes[o->n_ips] = value_get_prefix(s);
            o->ips[o->n_ips++] = ip;
        }
        if (!error && !o->dhcp_address && IN6_IS_ADDR_V4MAPPED(&ip)) {
            o->dhcp_address = in6_addr_get_mapped_ipv4(&ip);
            o->dhcp_prefix = value_get_prefix(s);
        }
    }
    if (!error && !o->n_ips) {
        error = xstrdup("must list at least one address, or be left out");
    }
    free(copy);
    return error;
}

/* Adds the port number 's' to 'o->native_listen', unless it is there. */
static char *
add_native_listen(const char *s, struct port_options *o)
{
    uint16_t number = 0;
    char *error = value_parse_tcp_port(s, UINT16_MAX, &number);

    if (error || number < IPPORT_RESERVED) {
        free(error);
        return xasprintf("must list port numbers from %d to %d",
                         IPPORT_RESERVED, UINT16_MAX);
    }
    for (size_t i = 0; i < o->n_native_listen; i++) {
        if (o->native_listen[i] == number) {
            return NULL;
        }
    }
    if (o->n_native_listen >= PORT_OPTIONS_MAX_LISTEN) {
        return xasprintf("must list at most %d port numbers",
                         PORT_OPTIONS_MAX_LISTEN);
    }
    o->native_listen[o->n_native_listen++] = number;
    return NULL;
}

static char *
parse_native_listen(const struct port_option *option OVS_UNUSED,
                    const char *value, struct port_options *o)
{
    char *copy = xstrdup(value);
    char *save = NULL;
    char *error = NULL;

    for (char *s = strtok_r(copy, VALUE_SEPARATORS, &save); s && !error;
         s = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        error = add_native_listen(s, o);
    }
    if (!error && !o->n_native_listen) {
        error = xstrdup("must list at least one port number, or be left out");
    }
    free(copy);
    return error;
}

/* Returns the index of 'value' among the null-terminated 'words', or -1 and
 * stores a malloc()ed half sentence into '*errorp'. */
static int
parse_word(const char *value, const char *const words[], char **errorp)
{
    int index = -1;

    *errorp = value_parse_word(value, words, &index);
    return index;
}

static char *
parse_ids(const struct port_option *option OVS_UNUSED, const char *value,
          struct port_options *o)
{
    static const char *const words[] = { "auto", "translated", "namespace",
                                         "native", NULL };
    char *error = NULL;
    int word = parse_word(value, words, &error);
    if (word >= 0) {
        o->ids = word;
    }
    return error;
}

static char *
parse_protocol(const struct port_option *option OVS_UNUSED, const char *value,
               struct port_options *o)
{
    static const char *const words[] = { "rocev2", "rocev1", NULL };
    char *error = NULL;
    o->rocev1 = parse_word(value, words, &error) == 1;
    return error;
}

static char *
parse_trust(const struct port_option *option OVS_UNUSED, const char *value,
            struct port_options *o)
{
    static const char *const words[] = { "none", "host", NULL };
    char *error = NULL;
    o->trust_host = parse_word(value, words, &error) == 1;
    o->trust_none = !o->trust_host;
    return error;
}

static char *
parse_hca(const struct port_option *option OVS_UNUSED, const char *value,
          struct port_options *o)
{
    static const char *const words[] = { "off", "trusted", NULL };
    char *error = NULL;
    o->hca_trusted = parse_word(value, words, &error) == 1;
    o->hca_off = !o->hca_trusted;
    return error;
}

static char *
parse_companion(const struct port_option *option OVS_UNUSED,
                const char *value, struct port_options *o)
{
    if (!value[0]) {
        return xstrdup("must name the guest's Ethernet Interface");
    }
    o->companion = xstrdup(value);
    return NULL;
}

static char *
parse_companion_ip(const struct port_option *option OVS_UNUSED,
                   const char *value, struct port_options *o)
{
    o->companion_prefix = value_get_prefix(value);
    return value_parse_ip(value, &o->companion_ip);
}

static char *
parse_direct_group(const struct port_option *option OVS_UNUSED,
                   const char *value, struct port_options *o)
{
    if (!value[0]) {
        return xstrdup("must be the name of a group of ports");
    }
    o->direct_group = xstrdup(value);
    return NULL;
}

static char *
parse_socket_owner(const struct port_option *option OVS_UNUSED,
                   const char *value, struct port_options *o)
{
    const char *colon = strchr(value, ':');

    if (!value[0] || colon == value || strchr(value, '/')
        || (colon && (!colon[1] || strchr(colon + 1, ':')))) {
        return xstrdup("must be a user, or user:group");
    }
    o->socket_owner = xstrdup(value);
    return NULL;
}

static char *
parse_doorbells(const struct port_option *option OVS_UNUSED, const char *value,
                struct port_options *o)
{
    return nullable_xstrdup(doorbells_parse_mode(value, &o->doorbells));
}

static char *
parse_max_pause(const struct port_option *option OVS_UNUSED, const char *value,
                struct port_options *o)
{
    return nullable_xstrdup(doorbells_parse_pause(value, &o->max_pause_us));
}

static char *
parse_max_rate(const struct port_option *option OVS_UNUSED, const char *value,
               struct port_options *o)
{
    return value_parse_rate(value, &o->max_rate);
}

static char *
parse_dhcp(const struct port_option *option OVS_UNUSED, const char *value,
           struct port_options *o)
{
    return value_parse_bool(value, &o->dhcp);
}

static char *
parse_dhcp_routes(const struct port_option *option OVS_UNUSED,
                  const char *value, struct port_options *o)
{
    return value_parse_bool(value, &o->dhcp_routes);
}

static char *
parse_fail_fast(const struct port_option *option OVS_UNUSED, const char *value,
                struct port_options *o)
{
    return value_parse_bool(value, &o->fail_fast);
}

static char *
parse_host_nqn(const struct port_option *option OVS_UNUSED, const char *value,
               struct port_options *o)
{
    struct ds list = DS_EMPTY_INITIALIZER;
    char *copy = xstrdup(value), *save = NULL;
    size_t n = 0;
    bool ok = true;

    for (char *s = strtok_r(copy, VALUE_SEPARATORS, &save); s && ok;
         s = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        ok = !strncasecmp(s, "nqn.", 4) && strlen(s) <= NQN_MAX_LENGTH
             && ++n <= PORT_OPTIONS_MAX_NQNS;
        nqn_put(&list, s);
        o->first_host_nqn = o->first_host_nqn ? o->first_host_nqn : xstrdup(s);
    }
    free(copy);
    o->host_nqns = ds_steal_cstr(&list);
    return ok && n ? NULL
           : xasprintf("must list 1 to %d NQNs, as a guest's "
                       "/etc/nvme/hostnqn has one", PORT_OPTIONS_MAX_NQNS);
}

#define NUMBER(NAME, MEMBER, MIN, MAX)                                  \
    { NAME, parse_number, offsetof(struct port_options, MEMBER),        \
      sizeof(((struct port_options *) 0)->MEMBER) == 8, MIN, MAX }

static const struct port_option port_option_table[] = {
    { .name = "companion", .parse = parse_companion },
    { .name = "mac", .parse = parse_mac },
    { .name = "ip", .parse = parse_ip },
    { .name = "hw-version", .parse = parse_hw_version },
    { .name = "ids", .parse = parse_ids },
    { .name = "protocol", .parse = parse_protocol },
    { .name = "trust", .parse = parse_trust },
    { .name = "direct-group", .parse = parse_direct_group },
    { .name = "hca", .parse = parse_hca },
    { .name = "socket-owner", .parse = parse_socket_owner },
    NUMBER("max-sessions", max_sessions, 1, 65535),
    NUMBER("max-qp", max_qp, 1, 262144),
    NUMBER("max-cq", max_cq, 1, 262144),
    NUMBER("max-mr", max_mr, 1, 16777216),
    NUMBER("max-pinned", max_pinned, 0, INT64_MAX),
    NUMBER("max-shm", max_shm, 0, INT64_MAX),
    NUMBER("max-channels", max_channels, 1, 65535),
    NUMBER("calls-per-second", calls_per_second, 1, 4000000),
    { .name = "native-listen", .parse = parse_native_listen },
    { .name = "doorbells", .parse = parse_doorbells },
    { .name = "max-pause", .parse = parse_max_pause },
    { .name = "max-rate", .parse = parse_max_rate },
    { .name = "dhcp", .parse = parse_dhcp },
    { .name = "fail-fast", .parse = parse_fail_fast },
    { .name = "host-nqn", .parse = parse_host_nqn },
    { .name = "router-mac", .parse = parse_router_mac },
    { .name = "dhcp-routes", .parse = parse_dhcp_routes },
    { .name = "companion-ip", .parse = parse_companion_ip,
      .feature = HOST_FEATURE_COMPANION_IP },
};

static const struct port_option *
find_option(const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(port_option_table); i++) {
        if (!strcmp(port_option_table[i].name, name)) {
            return &port_option_table[i];
        }
    }
    return NULL;
}

/* The default quotas are for many processes.  A VM that was shown more queues
 * than this could not migrate to a host of release 0.4.0. */
#define SHOWN_QUEUES 16384

static void
set_defaults(struct port_options *o)
{
    *o = (struct port_options) {
        .hw_version = 18,
        .ids = PORT_IDS_AUTO,
        .max_sessions = 256,
        .max_qp = 65536,
        .max_cq = 65536,
        .max_mr = 262144,
        .max_channels = 12800,
        .calls_per_second = 20000,
        .max_pinned = UINT64_C(1) << 30,
        .max_shm = UINT64_C(4) << 30,
    };
}

/* A prefix of 32 bits has no peers, and a very short one would take the place
 * of the guest's default route. */
static char *
check_dhcp(const char *port, const struct port_options *o)
{
    if (port_options_get_own_tap(o)) {
        return xasprintf("%s: options:dhcp needs an RDMA-only vmxnet3, but "
                         "the guest's DHCP goes to options:companion; remove "
                         "one of the two", port);
    }
    if (!o->dhcp_address) {
        return xasprintf("%s: options:dhcp needs an IPv4 address in "
                         "options:ip; give one, such as ip=10.0.0.1/24, or "
                         "dhcp=false", port);
    }
    if (o->dhcp_prefix < 8 || o->dhcp_prefix > 31) {
        return xasprintf("%s: options:dhcp needs a prefix length from 8 to 31 "
                         "in options:ip; give both together, such as ip="
                         IP_FMT"/24 dhcp=true", port,
                         IP_ARGS(o->dhcp_address));
    }
    if (o->dhcp_prefix < 31
        && !(~ntohl(o->dhcp_address) << o->dhcp_prefix)) {
        return xasprintf("%s: options:dhcp cannot give "IP_FMT"/%d, which is "
                         "a broadcast address; choose another options:ip",
                         port, IP_ARGS(o->dhcp_address), o->dhcp_prefix);
    }
    return NULL;
}

static char *
check_together(const char *port, const struct port_options *o)
{
    if (o->companion && !strcmp(o->companion, port)) {
        return xasprintf("%s: options:companion must name the guest's "
                         "Ethernet Interface, not this port", port);
    }
    if (o->ids == PORT_IDS_NAMESPACE && o->hw_version < 17) {
        return xasprintf("%s: options:ids=namespace needs "
                         "options:hw-version of 17 or more", port);
    }
    if (o->ids == PORT_IDS_NATIVE && o->hw_version < 18) {
        return xasprintf("%s: options:ids=native needs options:hw-version "
                         "of 18 or more", port);
    }
    return o->dhcp ? check_dhcp(port, o) : NULL;
}

/* Returns the name of the port option number 'i', or NULL past the last. */
const char *
port_option_name(size_t i)
{
    return i < ARRAY_SIZE(port_option_table) ? port_option_table[i].name
                                             : NULL;
}

/* Returns the key of Host:features that an agent reports if it knows the
 * option 'key'.  Returns NULL if the last release does, or no agent. */
const char *
port_option_feature(const char *key)
{
    const struct port_option *option = find_option(key);

    return option ? option->feature : NULL;
}

/* Returns the name of the port option that is most like 'key'. */
const char *
port_option_nearest(const char *key)
{
    const char *names[ARRAY_SIZE(port_option_table) + 1] = { NULL };

    for (size_t i = 0; i < ARRAY_SIZE(port_option_table); i++) {
        names[i] = port_option_table[i].name;
    }
    return value_nearest(key, names);
}

static char *
describe_unknown(const char *port, const char *key)
{
    const char *meant = setting_meant(key);
    struct ds ds = DS_EMPTY_INITIALIZER;

    ds_put_format(&ds, "%s: unknown option \"%s\"", port, key);
    if (meant) {
        ds_put_cstr(&ds, " (the nearest is ");
        setting_format_places(meant, &ds);
        ds_put_char(&ds, ')');
    }
    ds_put_cstr(&ds, "; a pvrdma port takes");
    for (size_t i = 0; i < ARRAY_SIZE(port_option_table); i++) {
        ds_put_format(&ds, "%s %s", i ? "," : "", port_option_table[i].name);
    }
    return ds_steal_cstr(&ds);
}

/* Stores one option into '*o'.  Returns NULL or a malloc()ed sentence. */
static char *
parse_option(const char *port, const char *key, const char *value,
             struct port_options *o)
{
    const struct port_option *option = find_option(key);

    if (!option) {
        return describe_unknown(port, key);
    }

    char *trimmed = value_trim(value);
    char *must = option->parse(option, trimmed, o);
    char *error = must ? xasprintf("%s: options:%s %s, not \"%s\"", port, key,
                                   must, value) : NULL;
    free(must);
    free(trimmed);
    return error;
}

/* Checks the option 'key'='value' of 'port' alone.  Returns NULL or a
 * malloc()ed sentence. */
char *
port_option_check(const char *port, const char *key, const char *value)
{
    struct port_options o;

    set_defaults(&o);
    char *error = parse_option(port, key, value, &o);
    port_options_uninit(&o);
    return error;
}

/* Fills '*o' from 'args', the options of port 'port'.
 *
 * Returns NULL, or a malloc()ed sentence about the first mistake found; '*o'
 * then holds nothing to rely on.  Either way the caller must
 * port_options_uninit() it. */
char *
port_options_parse(const char *port, const struct smap *args,
                   struct port_options *o)
{
    const struct smap_node **nodes = smap_sort(args);
    size_t n = smap_count(args);
    char *error = NULL;

    set_defaults(o);
    for (size_t i = 0; i < n && !error; i++) {
        error = parse_option(port, nodes[i]->key, nodes[i]->value, o);
    }
    free(nodes);
    o->shown_max_qp = smap_get(args, "max-qp") ? o->max_qp : SHOWN_QUEUES;
    o->shown_max_cq = smap_get(args, "max-cq") ? o->max_cq : SHOWN_QUEUES;
    return error ? error : check_together(port, o);
}

/* Gives 'key' in 'merged' the value that it has in 'good', or none. */
static void
keep_good(struct smap *merged, const struct smap *good, const char *key)
{
    const char *value = smap_get(good, key);

    if (value) {
        smap_replace(merged, key, value);
    } else {
        smap_remove(merged, key);
    }
}

static bool
are_valid(const char *port, const struct smap *args)
{
    struct port_options o;
    char *error = port_options_parse(port, args, &o);
    bool valid = !error;

    port_options_uninit(&o);
    free(error);
    return valid;
}

/* Fills the empty 'merged' with the options that are to be in force on 'port'
 * when 'asked' follows 'good', which port_options_parse() accepts.
 *
 * Each right option of 'asked' is taken.  One with a wrong value keeps its
 * value from 'good', and so does one that is missing beside a misspelling of
 * its name: a mistake neither lifts a limit nor holds back another option. */
void
port_options_merge(const char *port, const struct smap *asked,
                   const struct smap *good, struct smap *merged)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, asked) {
        char *error = port_option_check(port, node->key, node->value);
        const char *meant = (!error ? NULL
                             : find_option(node->key) ? node->key
                             : setting_meant(node->key));

        if (!error) {
            smap_replace(merged, node->key, node->value);
        } else if (meant && !smap_get(merged, meant)) {
            keep_good(merged, good, meant);
        }
        free(error);
    }

    /* What remains is refused by check_together(). */
    const char *companion = smap_get(merged, "companion");
    char *trimmed = value_trim(companion ? companion : "");
    if (!strcmp(trimmed, port)) {
        keep_good(merged, good, "companion");
    }
    free(trimmed);

    /* DHCP is judged last, and is off if the rest does not allow it. */
    char *dhcp = nullable_xstrdup(smap_get(merged, "dhcp"));
    smap_remove(merged, "dhcp");
    if (!are_valid(port, merged)) {
        keep_good(merged, good, "ids");
        keep_good(merged, good, "hw-version");
    }
    if (dhcp) {
        smap_add_nocopy(merged, xstrdup("dhcp"), dhcp);
        if (!are_valid(port, merged)) {
            smap_remove(merged, "dhcp");
        }
    }
}

/* Frees what 'o' points to. */
void
port_options_uninit(struct port_options *o)
{
    free(o->companion);
    free(o->host_nqns);
    free(o->first_host_nqn);
    free(o->direct_group);
    free(o->socket_owner);
    memset(o, 0, sizeof *o);
}

/* A port's name is also the name of its directory.  Returns NULL if 'name'
 * can be that, else a malloc()ed sentence. */
char *
port_name_check(const char *name)
{
    if (!name[0] || name[0] == '.' || strchr(name, '/')
        || !strcmp(name, "host.key")) {
        return xasprintf("\"%s\" cannot be the name of a pvrdma port, which "
                         "names a directory: choose one without '/', and not "
                         "beginning with '.'", name);
    }
    if (strlen(name) > 63) {
        return xasprintf("%s: the name of a pvrdma port may have at most 63 "
                         "characters", name);
    }
    return NULL;
}

/* Is the companion another NIC of the guest than the device's vmxnet3? */
bool
port_options_has_other_nic(const struct port_options *o)
{
    return !IN6_IS_ADDR_UNSPECIFIED(&o->companion_ip);
}

/* Returns the companion if it carries the port's own MAC and addresses, or
 * NULL. */
const char *
port_options_get_own_tap(const struct port_options *o)
{
    return port_options_has_other_nic(o) ? NULL : o->companion;
}

/* Returns a static name for the id mode that 'o' results in. */
const char *
port_ids_name(const struct port_options *o)
{
    switch (o->ids) {
    case PORT_IDS_TRANSLATED:
        return "translated";
    case PORT_IDS_NAMESPACE:
        return "namespace";
    case PORT_IDS_NATIVE:
        return "native";
    case PORT_IDS_AUTO:
    default:
        return o->hw_version >= 17 ? "namespace" : "translated";
    }
}

/* Does 'o' result in mode "translated"? */
bool
port_ids_are_translated(const struct port_options *o)
{
    return !strcmp(port_ids_name(o), "translated");
}
