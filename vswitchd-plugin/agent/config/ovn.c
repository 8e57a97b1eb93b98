/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/ovn.h"

#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "smap.h"
#include "util.h"
#include "vswitch-idl.h"

/* The keys and the default are those of ovn-controller(8). */
#define BRIDGE_KEY "ovn-bridge"
#define REMOTE_KEY "ovn-remote"
#define DEFAULT_BRIDGE "br-int"

/* Returns what follows 'prefix' in 's', or NULL if 's' begins otherwise. */
static const char *
after(const char *s, const char *prefix)
{
    return strncmp(s, prefix, strlen(prefix)) ? NULL : s + strlen(prefix);
}

/* Returns the value of 'key', or NULL if it is absent or empty. */
static const char *
get_value(const struct smap *map, const char *key)
{
    const char *value = smap_get(map, key);

    return value && value[0] ? value : NULL;
}

/* Returns the setting 'key' of the controller named 'chassis', or NULL.
 * "KEY-CHASSIS" overrides "KEY".  'chassis' may be NULL. */
static const char *
get_setting(const struct smap *host_ids, const char *key, const char *chassis)
{
    char *own_key = chassis ? xasprintf("%s-%s", key, chassis) : NULL;
    const char *own = own_key ? get_value(host_ids, own_key) : NULL;

    free(own_key);
    return own ? own : get_value(host_ids, key);
}

/* Is a controller named 'chassis' configured, and for 'bridge'? */
static bool
chassis_manages(const struct smap *host_ids, const char *chassis,
                const char *bridge)
{
    const char *name = get_setting(host_ids, BRIDGE_KEY, chassis);

    if (!name && get_setting(host_ids, REMOTE_KEY, chassis)) {
        name = DEFAULT_BRIDGE;
    }
    return name && !strcmp(name, bridge);
}

/* Returns the chassis whose bridge or remote 'key' sets, or NULL. */
static const char *
get_chassis_of_key(const char *key)
{
    /* Other settings, each of which also has a form for one chassis. */
    static const char *const others[] = {
        BRIDGE_KEY "-datapath-type", BRIDGE_KEY "-mappings",
        BRIDGE_KEY "-remote", REMOTE_KEY "-probe-interval",
    };

    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        const char *rest = after(key, others[i]);

        if (rest && (!rest[0] || rest[0] == '-')) {
            return NULL;
        }
    }

    const char *chassis = after(key, BRIDGE_KEY "-");
    return chassis ? chassis : after(key, REMOTE_KEY "-");
}

/* Has an ovn-controller written to a bridge's external_ids? */
static bool
has_controller_keys(const struct smap *bridge_ids)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, bridge_ids) {
        if (!strcmp(node->key, "ovn-startup-ts")
            || !strcmp(node->key, "ovn-nb-cfg")
            || after(node->key, "ct-zone-")) {
            return true;
        }
    }
    return false;
}

/* Does an ovn-controller manage 'bridge'?  'host_ids' and 'bridge_ids' are the
 * external_ids of the Open_vSwitch row and of the Bridge. */
bool
ovn_manages_bridge(const struct smap *host_ids, const char *bridge,
                   const struct smap *bridge_ids)
{
    const char *common = get_value(host_ids, BRIDGE_KEY);
    const struct smap_node *node;

    if (chassis_manages(host_ids, get_value(host_ids, "system-id"), bridge)) {
        return true;
    }

    /* A controller may have its name from its command line or from a file. */
    SMAP_FOR_EACH (node, host_ids) {
        const char *chassis = get_chassis_of_key(node->key);

        if (chassis && chassis_manages(host_ids, chassis, bridge)) {
            return true;
        }
    }

    /* A controller without keys of its own, or whose remote was removed, shows
     * only by what it has written.  Those keys stay on a former integration
     * bridge, so they count only where such a controller would be. */
    return !strcmp(bridge, common ? common : DEFAULT_BRIDGE)
           && has_controller_keys(bridge_ids);
}

/* Returns the name of the logical port that 'iface' stands for, or NULL. */
const char *
ovn_get_iface_id(const struct ovsrec_interface *iface)
{
    return get_value(&iface->external_ids, "iface-id");
}

/* Returns the role of the pvrdma port 'iface' of 'br'.  'companion' may be
 * NULL.  A wrong value of OVN_BYPASS_KEY is no opt-in; audit.c reports it. */
enum ovn_role
ovn_get_role(const struct smap *host_ids, const struct ovsrec_bridge *br,
             const struct ovsrec_interface *iface,
             const struct ovsrec_interface *companion)
{
    bool bypass = false;

    if (!ovn_manages_bridge(host_ids, br->name, &br->external_ids)) {
        return OVN_ROLE_NONE;
    }
    if (!ovn_get_iface_id(iface)
        && !(companion && ovn_get_iface_id(companion))) {
        return OVN_ROLE_UNBOUND;
    }
    free(value_parse_bool(smap_get_def(&br->other_config, OVN_BYPASS_KEY, ""),
                          &bypass));
    return bypass ? OVN_ROLE_BYPASSING : OVN_ROLE_TENANT;
}
