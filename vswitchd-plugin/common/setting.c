/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/setting.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "common/definition.h"
#include "common/peer-list.h"
#include "common/port-options.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "sset.h"
#include "util.h"

#define PREFIX "pvrdma-"

/* A list of peers cannot name a port whose name has one of these. */
#define NOT_IN_NAMES "/*;\"'[]" VALUE_SEPARATORS

/* "auto" or a truth value. */
char *
setting_parse_choice(const char *s, enum setting_choice *choicep)
{
    bool value = false;
    char *must = value_parse_bool(s, &value);

    if (!must) {
        *choicep = value ? SETTING_TRUE : SETTING_FALSE;
        return NULL;
    }
    free(must);
    if (!value_is_word(s, "auto")) {
        return xstrdup("must be auto, true or false");
    }
    *choicep = SETTING_AUTO;
    return NULL;
}

/* One TCP port or a range, also as iptables spells it. */
char *
setting_parse_port_range(const char *s, uint16_t *firstp, uint16_t *lastp)
{
    size_t n = strcspn(s, "-:");
    char *head = xmemdup0(s, n);
    uint16_t first = 0, last = 0;

    free(value_parse_tcp_port(head, UINT16_MAX, &first));
    free(value_parse_tcp_port(s[n] ? s + n + 1 : s, UINT16_MAX, &last));
    free(head);
    if (first < IPPORT_RESERVED || last < first) {
        return xstrdup("must be a range of TCP ports from 1024 up, such as "
                       "7500-7755");
    }
    *firstp = first;
    *lastp = last;
    return NULL;
}

/* A path.  Stores its constant name in lower case. */
char *
setting_parse_path(const char *s, const char **namep)
{
    static const char *const words[] = { "memcpy", "hca", "tcp", NULL };
    int i = 0;
    char *must = value_parse_word(s, words, &i);

    if (!must) {
        *namep = words[i];
    }
    return must;
}

/* Which native endpoints a bridge admits. */
char *
setting_parse_native(const char *s, bool *anyp)
{
    static const char *const words[] = { "any", "listed", NULL };
    int i = 0;
    char *must = value_parse_word(s, words, &i);

    if (!must) {
        *anyp = i == 0;
    }
    return must;
}

/* Returns the NAME in "port/NAME", or NULL if 'word' has another form or a
 * list would not take NAME for a port. */
static const char *
get_explicit_port(const char *word)
{
    size_t n = strlen(PEER_LIST_PORT);
    struct in6_addr ip;

    if (strncasecmp(word, PEER_LIST_PORT, n) != 0) {
        return NULL;
    }

    const char *name = word + n;
    char *not_ip = value_parse_ip(name, &ip);
    bool is_port = (not_ip && name[0] && !strpbrk(name, NOT_IN_NAMES)
                    && inet_pton(AF_INET, name, &ip) != 1
                    && inet_pton(AF_INET6, name, &ip) != 1
                    && !value_is_word(name, SETTING_NOBODY)
                    && !value_is_word(name, SETTING_EVERYBODY));

    free(not_ip);
    return is_port ? name : NULL;
}

/* One allowed peer.  Stores its malloc()ed clean form: SETTING_NOBODY,
 * SETTING_EVERYBODY, or an item as in common/peer-list.h. */
char *
setting_parse_peer(const char *s, char **cleanp)
{
    char *word = value_trim(s);
    char gid[INET6_ADDRSTRLEN];
    struct in6_addr ip;
    char *not_ip = value_parse_ip(word, &ip);
    char *subnet = peer_list_clean_subnet(word);
    const char *group = peer_list_get_group(word);
    const char *namespace = peer_list_get_namespace(word);
    const char *port = get_explicit_port(word);
    char *must = NULL;

    /* A multicast GID is no host's address, but may be listed. */
    if (!not_ip || inet_pton(AF_INET6, word, &ip) == 1) {
        *cleanp = xstrdup(inet_ntop(AF_INET6, &ip, gid, sizeof gid));
    } else if (inet_pton(AF_INET, word, &ip) == 1) {
        *cleanp = xasprintf("::ffff:%s", word);
    } else if (subnet) {
        *cleanp = xstrdup(subnet);
    } else if (group) {
        *cleanp = xasprintf(PEER_LIST_GROUP "%s", group);
    } else if (namespace) {
        *cleanp = xasprintf(PEER_LIST_NAMESPACE "%s", namespace);
    } else if (port) {
        *cleanp = xstrdup(port);
    } else if (value_is_word(word, SETTING_NOBODY)) {
        *cleanp = xstrdup(SETTING_NOBODY);
    } else if (value_is_word(word, SETTING_EVERYBODY)) {
        *cleanp = xstrdup(SETTING_EVERYBODY);
    } else if (!word[0] || strpbrk(word, NOT_IN_NAMES)) {
        must = xstrdup("must list names of ports, " PEER_LIST_GROUP "NAME, "
                       "addresses and subnets, or be \"" SETTING_NOBODY
                       "\" or \"" SETTING_EVERYBODY "\"");
    } else {
        *cleanp = xstrdup(word);
    }
    free(subnet);
    free(not_ip);
    free(word);
    return must;
}

/* A list of allowed peers.  Adds them to 'peers', and stores whether the list
 * is SETTING_EVERYBODY alone.  Unlike other parsers it stores after a mistake
 * too: the items that are right, so that a mistake never admits a peer. */
char *
setting_parse_peers(const char *s, struct sset *peers, bool *everybodyp)
{
    char *copy = xstrdup(s);
    char *save = NULL;
    char *must = NULL;

    *everybodyp = value_is_word(s, SETTING_EVERYBODY);
    for (char *word = strtok_r(copy, VALUE_SEPARATORS, &save);
         word && !*everybodyp;
         word = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        char *clean = NULL;
        char *error = setting_parse_peer(word, &clean);

        if (clean && !strcmp(clean, SETTING_EVERYBODY)) {
            error = xstrdup("must have \"" SETTING_EVERYBODY "\" alone");
        } else if (clean) {
            sset_add(peers, clean);
        }
        if (error) {
            free(must);
            must = error;
        }
        free(clean);
    }
    free(copy);
    return must;
}

static char *
check_path(const char *s)
{
    return setting_parse_path(s, &(const char *) { NULL });
}

static char *
check_native(const char *s)
{
    return setting_parse_native(s, &(bool) { false });
}

static char *
check_rules(const char *s)
{
    static const char *const words[] = { "enforce", "warn", NULL };

    return value_parse_word(s, words, &(int) { 0 });
}

static char *
check_peers(const char *s)
{
    struct sset peers = SSET_INITIALIZER(&peers);
    char *must = setting_parse_peers(s, &peers, &(bool) { false });

    sset_destroy(&peers);
    return must;
}

static char *
check_bool(const char *s)
{
    return value_parse_bool(s, &(bool) { false });
}

static char *
check_ip(const char *s)
{
    struct in6_addr ip;

    return value_parse_ip(s, &ip);
}

/* The control connections use the next port. */
static char *
check_encap_port(const char *s)
{
    return value_parse_tcp_port(s, UINT16_MAX - 1, &(uint16_t) { 0 });
}

static char *
check_choice(const char *s)
{
    return setting_parse_choice(s, &(enum setting_choice) { SETTING_AUTO });
}

static char *
check_port_range(const char *s)
{
    return setting_parse_port_range(s, &(uint16_t) { 0 }, &(uint16_t) { 0 });
}

char *
setting_check_key_file(const char *s)
{
    return s[0] == '/' ? NULL : xstrdup("must be an absolute path");
}

struct setting {
    const char *name;           /* The key without PREFIX. */
    const char *table;          /* Where it is read. */
    const char *column;
    char *(*check)(const char *value);  /* NULL: its reader checks it. */
};

static const struct setting settings[] = {
    { "allowed-peers", "Interface", "other_config", check_peers },
    { "pod", "Interface", "other_config", NULL },
    { "network-policy", "Interface", "other_config", NULL },
    { "path", "Interface", "other_config", check_path },
    { "path", "Bridge", "other_config", check_path },
    { "path", "Switch", "options", check_path },
    { "protect-traffic", "Switch", "options", check_bool },
    { "native", "Bridge", "other_config", check_native },
    { "rules", "Bridge", "other_config", check_rules },
    { "bypass-ovn", "Bridge", "other_config", check_bool },
    { "remote", "Open_vSwitch", "external_ids", NULL },
    { "encap-ip", "Open_vSwitch", "external_ids", check_ip },
    { "encap-port", "Open_vSwitch", "external_ids", check_encap_port },
    { "direct-streams", "Open_vSwitch", "external_ids", check_choice },
    { "stream-ports", "Open_vSwitch", "external_ids", check_port_range },
    { "monitor-all", "Open_vSwitch", "external_ids", check_bool },
    { "allow-options", "Open_vSwitch", "external_ids",
      definition_check_allowed },
    { "datapath-type", "Open_vSwitch", "external_ids", NULL },
    { "private-key", "Open_vSwitch", "external_ids", setting_check_key_file },
    { "certificate", "Open_vSwitch", "external_ids", setting_check_key_file },
    { "ca-cert", "Open_vSwitch", "external_ids", setting_check_key_file },
    { "joined", "Open_vSwitch", "external_ids", NULL },
    { "vm-user", "Open_vSwitch", "external_ids", NULL },
    { "domain", "Pvrdma Port", "external_ids", NULL },  /* Of vm-attach. */
};

/* Returns what follows PREFIX, or a misspelling of it, in 'key'; NULL if 'key'
 * does not begin so. */
static const char *
strip_prefix(const char *key)
{
    key += strspn(key, VALUE_BLANKS);
    if (!strncasecmp(key, "ovs-", 4)) {
        key += 4;
    }

    size_t n = strcspn(key, "-_.:");
    char *head = xmemdup0(key, n);
    bool near = value_distance(head, "pvrdma") <= 1
                || value_is_word(head, "rdma");

    free(head);
    return near && key[n] ? key + n + 1
           : !strncasecmp(key, "pvrdma", 6) ? key + 6 : NULL;
}

/* Returns the name of the setting or port option that is most like 'name'. */
static const char *
nearest_name(const char *name)
{
    const char *names[ARRAY_SIZE(settings) + 2] = { NULL };

    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        names[i] = settings[i].name;
    }
    names[ARRAY_SIZE(settings)] = port_option_nearest(name);
    return value_nearest(name, names);
}

/* Does 'key', which has no prefix, look like the setting or option 'name'?
 * Other software keeps its keys in the same columns, so single words in
 * external_ids and words that are merely similar do not. */
static bool
is_unprefixed(const struct setting_place *place, const char *key,
              const char *name)
{
    if (strlen(key) > strlen(name) + 1 || strlen(name) > strlen(key) + 1) {
        return false;
    }
    return strchr(name, '-') ? value_distance(key, name) <= 1
           : (value_is_word(key, name)
              && strcmp(place->column, "external_ids") != 0);
}

static bool
lacks_prefix(const struct setting_place *place, const char *key)
{
    bool found = false;

    for (size_t i = 0; i < ARRAY_SIZE(settings) && !found; i++) {
        /* Open vSwitch's IPsec has the same names for its own keys. */
        found = (settings[i].check != setting_check_key_file
                 && is_unprefixed(place, key, settings[i].name));
    }
    for (size_t i = 0; port_option_name(i) && !found; i++) {
        found = is_unprefixed(place, key, port_option_name(i));
    }
    return found;
}

/* Returns the name, without prefix, of the setting or port option that 'key'
 * was probably meant to be, or NULL if it resembles none. */
const char *
setting_meant(const char *key)
{
    const char *stripped = strip_prefix(key);
    const char *name = nearest_name(stripped ? stripped : key);

    return (stripped || value_is_near(key, name)
            || (strlen(key) > 2 && strcasestr(name, key)) ? name : NULL);
}

/* Appends the places where the setting or port option 'name' is read. */
void
setting_format_places(const char *name, struct ds *ds)
{
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        const struct setting *s = &settings[i];

        if (!strcmp(s->name, name)) {
            ds_put_format(ds, "%s%s:" PREFIX "%s of the %s", n ? " or " : "",
                          s->column, name, s->table);
            n++;
        }
    }
    if (!n) {
        ds_put_format(ds, "options:%s of the Interface", name);
    }
}

/* Judges 'key'='value' in 'place'.  Returns NULL if it is right or is not
 * meant for pvrdma, otherwise a malloc()ed sentence.  With a null 'value'
 * judges the key alone. */
char *
setting_check(const struct setting_place *place, const char *key,
              const char *value)
{
    struct ds ds = DS_EMPTY_INITIALIZER;
    const char *name = strip_prefix(key);

    if (!name && !lacks_prefix(place, key)) {
        return NULL;
    }
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        const struct setting *s = &settings[i];

        if (!strncmp(key, PREFIX, strlen(PREFIX))
            && !strcmp(key + strlen(PREFIX), s->name)
            && !strcmp(place->table, s->table)
            && !strcmp(place->column, s->column)) {
            char *must = s->check && value ? s->check(value) : NULL;
            char *error = must ? xasprintf("%s:%s of %s %s %s, not \"%s\"",
                                           s->column, key, s->table,
                                           place->record, must, value) : NULL;
            free(must);
            return error;
        }
    }

    ds_put_format(&ds, "%s:%s of %s %s is ignored: no such key is read there; "
                  "the nearest is ", place->column, key, place->table,
                  place->record);
    setting_format_places(nearest_name(name ? name : key), &ds);
    return ds_steal_cstr(&ds);
}
