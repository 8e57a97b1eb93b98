/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/policy-text.h"

#include <stdlib.h>

#include "agent/cluster/policy-merge.h"
#include "agent/cluster/policy-rules.h"
#include "base/text.h"
#include "common/ovs-compat.h"
#include "openvswitch/dynamic-string.h"
#include "smap.h"
#include "util.h"

/* Appends 'before', and then 'word' as a shell needs it. */
static void
put_word(struct ds *ds, const char *before, const char *word)
{
    ds_put_format(ds, "%s%s", before, SHELL_WORD(word));
}

/* Appends " KEY=ITEM,ITEM...", with 'quote' around each item. */
static void
put_setting(struct ds *ds, const char *key, const struct json *value,
            const char *quote)
{
    ds_put_format(ds, " %s=", key);
    for (size_t i = 0; i < json_array_size(value); i++) {
        char *item = xasprintf("%s%s%s", quote,
                               json_string(json_array_at(value, i)), quote);

        put_word(ds, i ? "," : "", item);
        free(item);
    }
}

static char *
describe_port(const struct policy_rule *rule, const struct json *kept,
              const struct json *stored, struct ds *command)
{
    static const struct {
        const char *key, *noun;
    } settings[] = {
        [POLICY_PEERS] = { "peers", "peers" },
        [POLICY_GIDS] = { "allowed_gids", "allowed addresses" },
        [POLICY_VLAN] = { "vlan", "VLAN" },
        [POLICY_GROUP] = { "portgroup", "port group" },
        [POLICY_HOSTS] = { "host", "hosts" },
    };
    const char *key = settings[rule->kind].key;
    bool is_none = policy_value_is_none(kept);

    if (rule->kind == POLICY_GIDS) {
        put_word(command, "set Port ", rule->name);
        put_setting(command, key, kept, "\"");
    } else {
        put_word(command, is_none ? "port-unset "
                 : json_array_size(stored) ? "port-set "
                 : "--may-exist port-add ", rule->bridge);
        put_word(command, " ", rule->name);
        if (is_none) {
            put_word(command, " ", key);
        } else {
            put_setting(command, key, kept, "");
        }
    }
    return xasprintf("the %s of port %s on switch %s",
                     settings[rule->kind].noun, rule->name, rule->bridge);
}

/* Appends the command 'verb' for the hosts in 'these' but not in 'those'. */
static void
put_hosts(struct ds *command, const char *verb, const char *bridge,
          const struct json *these, const struct json *those)
{
    size_t n = 0;

    for (size_t i = 0; i < json_array_size(these); i++) {
        const char *host = json_string(json_array_at(these, i));

        if (!policy_value_has(those, host)) {
            if (!n++) {
                put_word(command, command->length ? " -- " : "", verb);
                put_word(command, " ", bridge);
            }
            put_word(command, " ", host);
        }
    }
}

static char *
describe_native(const struct policy_rule *rule, const struct json *kept,
                const struct json *stored, struct ds *command)
{
    struct policy_native native;
    bool is_admitted = policy_rule_get_native(rule, kept, &native);

    if (!is_admitted && !policy_rule_get_native(rule, stored, &native)) {
        return xasprintf("a wrong native endpoint of switch %s", rule->bridge);
    }
    put_word(command, is_admitted ? "--may-exist native-add " : "native-del ",
             rule->bridge);
    ds_put_format(command, " %s %u", native.address, native.vlan);
    if (is_admitted) {
        bool exists = json_array_size(stored);

        put_word(command, " protocol=", native.protocol);
        if (exists || native.has_wire_vlan) {
            put_word(command, " wire-vlan=", native.wire_vlan);
        }
        if (exists || native.description[0]) {
            put_word(command, " description=", native.description);
        }
    }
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
    struct ds command = DS_EMPTY_INITIALIZER;
    char *subject = NULL;

    if (rule->kind == POLICY_NATIVE) {
        subject = describe_native(rule, kept, stored, &command);
    } else if (rule->kind == POLICY_MEMBERS) {
        put_hosts(&command, "switch-add-host", rule->bridge, kept, stored);
        put_hosts(&command, "switch-del-host", rule->bridge, stored, kept);
        subject = xasprintf("the hosts of switch %s", rule->bridge);
    } else if (rule->kind == POLICY_PATH) {
        put_word(&command, "switch-set ", rule->bridge);
        put_setting(&command, "path", kept, "");
        subject = xasprintf("the path of switch %s", rule->bridge);
    } else {
        subject = describe_port(rule, kept, stored, &command);
    }
    smap_replace(report, subject, ds_cstr(&command));
    free(subject);
    ds_destroy(&command);
}
