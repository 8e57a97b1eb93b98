/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/definition.h"

#include <stdlib.h>

#include "base/fnv.h"
#include "common/port-options.h"
#include "common/setting.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "smap.h"
#include "sset.h"
#include "util.h"

/* The options that entrust something of a host to a port. */
static const struct {
    const char *key;
    const char *harmless;       /* The value that entrusts nothing, or NULL. */
} entrusting[] = {
    { "companion", NULL },
    { "direct-group", NULL },
    { "hca", "off" },
    { "socket-owner", NULL },
    { "trust", "none" },
};

/* Returns the id of a port, or 0 if it has neither the key nor a namespace.
 * Any text is an id: one that is no such number counts by its hash. */
uint64_t
definition_get_id(const struct smap *external_ids, int64_t namespace_id)
{
    const char *text = smap_get(external_ids, DEFINITION_ID_KEY);
    unsigned long long int id = namespace_id;

    if (text && (!str_to_ullong(text, 16, &id) || !(id & INT64_MAX))) {
        id = fnv_hash(text, strlen(text)) | 1;
    }
    return id & INT64_MAX;
}

/* Adds the option "dhcp" in the 'external_ids' of a port or group to
 * 'options', unless they have one.  A port therefore comes before its
 * group. */
void
definition_add_dhcp(const struct smap *external_ids, struct smap *options)
{
    const char *dhcp = smap_get(external_ids, DEFINITION_DHCP_KEY);

    if (dhcp) {
        smap_add_once(options, "dhcp", dhcp);
    }
}

/* Initializes 'options' with the Interface options that result from 'group',
 * which may be NULL, and 'port'.  Returns the path, which points into one of
 * the two, or NULL if the rules choose it. */
const char *
definition_merge(const struct smap *group, const struct smap *port,
                 struct smap *options)
{
    const char *path = smap_get(port, "path");
    const struct smap_node *node;

    smap_clone(options, port);
    if (group) {
        SMAP_FOR_EACH (node, group) {
            smap_add_once(options, node->key, node->value);
        }
        path = path ? path : smap_get(group, "path");
    }
    smap_remove(options, "path");
    return path && !value_is_word(path, "auto") ? path : NULL;
}

/* Checks the result of definition_merge() for the port or group 'name'.
 * Returns NULL, or a malloc()ed sentence about the first mistake. */
char *
definition_check(const char *name, const struct smap *options,
                 const char *path)
{
    struct port_options parsed;
    const char *clean;

    char *must = path ? setting_parse_path(path, &clean) : NULL;
    if (must) {
        free(must);
        return xasprintf("%s: path must be memcpy, hca, tcp or auto, not "
                         "\"%s\"", name, path);
    }
    char *error = port_options_parse(name, options, &parsed);
    port_options_uninit(&parsed);
    return error;
}

/* Returns the key of the entrusting option number 'i', or NULL past the last.
 * Stores the value that entrusts nothing, or NULL if there is none. */
const char *
definition_entrusting(size_t i, const char **harmlessp)
{
    if (i >= ARRAY_SIZE(entrusting)) {
        return NULL;
    }
    *harmlessp = entrusting[i].harmless;
    return entrusting[i].key;
}

/* Stores a bit for each element of entrusting[] that the list 'allowed' names.
 * Returns false if the list has another word. */
static bool
parse_allowed(const char *allowed, unsigned int *bitsp)
{
    const char *word;
    struct sset words;
    bool ok = true;

    *bitsp = 0;
    sset_from_delimited_string(&words, allowed, VALUE_SEPARATORS);
    SSET_FOR_EACH (word, &words) {
        unsigned int bits = 0;

        for (size_t i = 0; i < ARRAY_SIZE(entrusting); i++) {
            if (value_is_word(word, "all")
                || value_is_word(word, entrusting[i].key)) {
                bits |= 1U << i;
            }
        }
        ok = ok && (bits || value_is_word(word, "none"));
        *bitsp |= bits;
    }
    sset_destroy(&words);
    return ok;
}

/* Checks a value of DEFINITION_ALLOW_KEY.  Returns NULL, or a malloc()ed half
 * sentence, "must ...". */
char *
definition_check_allowed(const char *allowed)
{
    unsigned int bits;

    return parse_allowed(allowed, &bits) ? NULL
           : xstrdup("must be all, none, or a list of companion, "
                     "direct-group, hca, socket-owner and trust");
}

/* Removes from 'options' the entrusting ones that 'host' does not list in
 * 'allowed'.  Returns NULL if there are none, else a malloc()ed sentence. */
char *
definition_withhold(struct smap *options, const char *allowed,
                    const char *host)
{
    struct ds withheld = DS_EMPTY_INITIALIZER;
    struct ds wanted = DS_EMPTY_INITIALIZER;
    unsigned int bits;
    char *note = NULL;

    parse_allowed(allowed, &bits);
    for (size_t i = 0; i < ARRAY_SIZE(entrusting); i++) {
        const char *key = entrusting[i].key;
        const char *harmless = entrusting[i].harmless;
        const char *value = smap_get(options, key);
        bool is_allowed = bits & 1U << i;
        bool withhold = (value && !is_allowed
                         && !(harmless && value_is_word(value, harmless)));

        if (withhold) {
            ds_put_format(&withheld, " %s=%s", key, value);
            smap_remove(options, key);
        }
        if (withhold || is_allowed) {
            ds_put_format(&wanted, "%s%s", wanted.length ? "," : "", key);
        }
    }
    if (withheld.length) {
        note = xasprintf("host %s does not allow%s, so the port goes without; "
                         "allow it there (ovs-vsctl set Open_vSwitch . "
                         "external_ids:"DEFINITION_ALLOW_KEY"=%s)", host,
                         ds_cstr(&withheld), ds_cstr(&wanted));
    }
    ds_destroy(&withheld);
    ds_destroy(&wanted);
    return note;
}
