/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/policy.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "common/peer-list.h"
#include "common/setting.h"
#include "common/value.h"
#include "smap.h"
#include "util.h"

/* Returns the path that 's' names, or PORT_PATH_NONE. */
enum port_path
policy_path_from_string(const char *s)
{
    static const enum port_path paths[] = { PORT_PATH_MEMCPY, PORT_PATH_HCA,
                                            PORT_PATH_TCP };

    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        if (value_is_word(s, port_path_name(paths[i]))) {
            return paths[i];
        }
    }
    return PORT_PATH_NONE;
}

static char *
parse_pin(struct policy *policy, const char *table, const char *record,
          const char *value)
{
    policy->pin = policy_path_from_string(value);
    if (policy->pin) {
        policy->pinned_by = xasprintf("%s %s", table, record);
        return NULL;
    }
    return xasprintf("other_config:pvrdma-path of %s %s must be memcpy, hca "
                     "or tcp, not \"%s\" (ovs-vsctl remove %s %s "
                     "other_config pvrdma-path lets the rules choose)", table,
                     record, value, table, SHELL_WORD(record));
}

/* Makes 'value' the allowed peers.  A wrong item admits nobody;
 * agent/config/audit.c complains of it. */
void
policy_set_peers(struct policy *policy, const char *value)
{
    bool everybody;

    sset_clear(&policy->allowed_peers);
    free(setting_parse_peers(value, &policy->allowed_peers, &everybody));
    policy->restricted = !everybody;
}

/* A wrong value enforces; agent/config/audit.c complains of it. */
static bool
ignores_rules(const struct smap *bridge_config)
{
    const char *rules = smap_get(bridge_config, POLICY_RULES_KEY);
    bool bypass = false;

    free(value_parse_bool(smap_get_def(bridge_config, POLICY_BYPASS_KEY, ""),
                          &bypass));
    return rules ? value_is_word(rules, "warn") : bypass;
}

/* Fills '*policy' from the other_config columns of an Interface and of its
 * Bridge.  Returns NULL, or a malloc()ed sentence about a mistake; '*policy'
 * is to be freed by policy_uninit() in both cases. */
char *
policy_init(struct policy *policy, const char *interface,
            const struct smap *interface_config, const char *bridge,
            const struct smap *bridge_config)
{
    const char *own = smap_get(interface_config, "pvrdma-path");
    const char *general = smap_get(bridge_config, "pvrdma-path");
    const char *native = smap_get(bridge_config, "pvrdma-native");
    const char *peers = smap_get(interface_config, "pvrdma-allowed-peers");
    const char *pod = smap_get(interface_config, "pvrdma-pod");

    *policy = (struct policy) { .pin = PORT_PATH_NONE };
    policy->ignores_rules = ignores_rules(bridge_config);
    sset_init(&policy->allowed_peers);
    if (pod && !pod_name_from_string(pod, &policy->pod)) {
        return xasprintf("other_config:pvrdma-pod of Interface %s must be "
                         "NAMESPACE/POD, in lower case, not \"%s\"", interface,
                         pod);
    }
    policy->network_policy = nullable_xstrdup(
        smap_get(interface_config, "pvrdma-network-policy"));
    if (peers) {
        policy_set_peers(policy, peers);
    } else if (pod) {
        policy->restricted = true;
        sset_add_and_free(&policy->allowed_peers, xasprintf(
            PEER_LIST_NAMESPACE "%s", policy->pod.namespace));
    }
    policy->native_any = native && value_is_word(native, "any");
    if (native && !policy->native_any && !value_is_word(native, "listed")) {
        return xasprintf("other_config:pvrdma-native of Bridge %s must be any "
                         "or listed, not \"%s\" (ovs-vsctl remove Bridge %s "
                         "other_config pvrdma-native admits those that "
                         "\"pvrdma-ctl native-list\" shows)", bridge, native,
                         SHELL_WORD(bridge));
    }
    return own ? parse_pin(policy, "Interface", interface, own)
           : general ? parse_pin(policy, "Bridge", bridge, general) : NULL;
}

void
policy_uninit(struct policy *policy)
{
    free(policy->pinned_by);
    free(policy->network_policy);
    sset_destroy(&policy->allowed_peers);
}

void
policy_clone(struct policy *dst, const struct policy *src)
{
    *dst = *src;
    dst->pinned_by = nullable_xstrdup(src->pinned_by);
    dst->network_policy = nullable_xstrdup(src->network_policy);
    sset_clone(&dst->allowed_peers, &src->allowed_peers);
}
