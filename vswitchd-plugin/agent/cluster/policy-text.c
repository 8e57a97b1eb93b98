/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/policy-text.h"

#include <stdlib.h>

#include "agent/cluster/policy-merge.h"
#include "agent/cluster/policy-rules.h"
#include "common/array-names.h"
#include "common/ovs-compat.h"
#include "openvswitch/dynamic-string.h"
#include "smap.h"
#include "util.h"

#define PUT_WORDS(COMMAND, ...) \
    put_words(COMMAND, (const char *const[]) { __VA_ARGS__, NULL })

static void
put_words(struct json *command, const char *const words[])
{
    for (size_t i = 0; words[i]; i++) {
        json_array_add(command, json_string_create(words[i]));
    }
}

static void
put_setting(struct json *command, const char *key, const char *value)
{
    json_array_add(command,
                   json_string_create_nocopy(xasprintf("%s=%s", key, value)));
}

/* Appends "KEY=ITEM,ITEM...", with 'quote' around each item. */
static void
put_list(struct json *command, const char *key, const struct json *value,
         const char *quote)
{
    struct ds list = DS_EMPTY_INITIALIZER;

    for (size_t i = 0; i < json_array_size(value); i++) {
        ds_put_format(&list, "%s%s%s%s", i ? "," : "", quote,
                      json_string(json_array_at(value, i)), quote);
    }
    put_setting(command, key, ds_cstr(&list));
    ds_destroy(&list);
}

static char *
describe_port(const struct policy_rule *rule, const struct json *kept,
              const struct json *stored, struct json *command)
{
    static const struct {
        const char *key, *noun;
    } settings[] = {
        [POLICY_PEERS] = { "peers", "peers" },
        [POLICY_GIDS] = { "allowed_gids", "allowed addresses" },
        [POLICY_VLAN] = { "vlan", "VLAN" },
        [POLICY_GROUP] = { "portgroup", "port group" },
        [POLICY_HOSTS] = { "host", "hosts" },

        /* It is listed after "native endpoint", whose adoption it needs. */
        [POLICY_ARRAYS] = { "arrays", "wanted arrays" },
    };
    const char *key = settings[rule->kind].key;

    if (rule->kind == POLICY_GIDS) {
        PUT_WORDS(command, "set", "Port", rule->name);
        put_list(command, key, kept, "\"");
    } else if (policy_value_is_none(kept)) {
        PUT_WORDS(command, "port-unset", rule->bridge, rule->name, key);
    } else {
        if (json_array_size(stored)) {
            PUT_WORDS(command, "port-set");
        } else {
            PUT_WORDS(command, "--may-exist", "port-add");
        }
        PUT_WORDS(command, rule->bridge, rule->name);
        put_list(command, key, kept, "");
    }
    return xasprintf("the %s of port %s on switch %s",
                     settings[rule->kind].noun, rule->name, rule->bridge);
}

/* Appends the command 'verb' for the hosts in 'these' but not in 'those'. */
static void
put_hosts(struct json *command, const char *verb, const char *bridge,
          const struct json *these, const struct json *those)
{
    size_t n = 0;

    for (size_t i = 0; i < json_array_size(these); i++) {
        const char *host = json_string(json_array_at(these, i));

        if (policy_value_has(those, host)) {
            continue;
        }
        if (!n++) {
            if (json_array_size(command)) {
                PUT_WORDS(command, "--");
            }
            PUT_WORDS(command, verb, bridge);
        }
        PUT_WORDS(command, host);
    }
}

static char *
describe_native(const struct policy_rule *rule, const struct json *kept,
                const struct json *stored, struct json *command)
{
    struct policy_native native;
    bool is_admitted = policy_rule_get_native(rule, kept, &native);

    if (!is_admitted && !policy_rule_get_native(rule, stored, &native)) {
        return xasprintf("a wrong native endpoint of switch %s", rule->bridge);
    }

    char *vlan = xasprintf("%u", native.vlan);
    if (is_admitted) {
        bool exists = json_array_size(stored);

        PUT_WORDS(command, "--may-exist", "native-add", rule->bridge,
                  native.address, vlan);
        put_setting(command, "protocol", native.protocol);
        if (exists || native.has_wire_vlan) {
            put_setting(command, "wire-vlan", native.wire_vlan);
        }
        if (native.array[0] || json_array_size(stored) > 3) {
            put_setting(command, "name",
                        native.array[0] ? native.array : ARRAY_NAME_NONE);
        }
        if (exists || native.description[0]) {
            put_setting(command, "description", native.description);
        }
    } else {
        PUT_WORDS(command, "native-del", rule->bridge, native.address, vlan);
    }
    free(vlan);
    return xasprintf("the %snative endpoint %s on switch %s, VLAN %u",
                     is_admitted ? "" : "deletion of the ", native.address,
                     rule->bridge, native.vlan);
}

/* Adds an entry of Host_Private:kept to 'report'.  'kept' is the value of
 * 'rule' that is in force, and 'stored' the database's. */
void
policy_text_report(const struct policy_rule *rule, const struct json *kept,
                   const struct json *stored, struct smap *report)
{
    struct json *command = json_array_create_empty();
    char *subject = NULL;

    if (rule->kind == POLICY_NATIVE) {
        subject = describe_native(rule, kept, stored, command);
    } else if (rule->kind == POLICY_MEMBERS) {
        put_hosts(command, "switch-add-host", rule->bridge, kept, stored);
        put_hosts(command, "switch-del-host", rule->bridge, stored, kept);
        subject = xasprintf("the hosts of switch %s", rule->bridge);
    } else if (rule->kind == POLICY_PATH) {
        PUT_WORDS(command, "switch-set", rule->bridge);
        put_list(command, "path", kept, "");
        subject = xasprintf("the path of switch %s", rule->bridge);
    } else {
        subject = describe_port(rule, kept, stored, command);
    }

    char *text = json_to_string(command, 0);
    smap_replace(report, subject, text);
    free(text);
    free(subject);
    json_destroy(command);
}
