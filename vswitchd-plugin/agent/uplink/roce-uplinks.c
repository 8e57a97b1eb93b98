/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/roce-uplinks.h"

#include <stdlib.h>
#include <string.h>

#include "agent/uplink/uplinks.h"
#include "agent/util/history.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "smap.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_roce_uplinks);

static struct shash uplinks = SHASH_INITIALIZER(&uplinks);

/* Returns the "struct roce_uplink"s by name. */
const struct shash *
roce_uplinks_get_all(void)
{
    return &uplinks;
}

/* Returns the uplink of 'bridge' that is up, else one that is down, else
 * NULL. */
const struct roce_uplink *
roce_uplinks_find(const char *bridge)
{
    const struct roce_uplink *found = NULL;
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &uplinks) {
        const struct roce_uplink *u = node->data;

        if (!strcmp(u->bridge, bridge) && (!found || !u->reason)) {
            found = u;
        }
    }
    return found;
}

static const char *
state_name(const struct roce_uplink *u)
{
    return u->reason ? "down" : "up";
}

static void
add_uplink(const struct uplink_config *config, const struct roce_uplink *old)
{
    const struct roce_uplink *rival = roce_uplinks_find(config->bridge);
    struct roce_uplink *u = xzalloc(sizeof *u);

    u->name = xstrdup(config->name);
    u->bridge = xstrdup(config->bridge);
    u->config_error = nullable_xstrdup(config->options_error);
    u->reason = roce_options_parse(u->name, config->options, &u->options);
    if (!u->reason && config->problem) {
        u->reason = xstrdup(config->problem);
    } else if (!u->reason && rival && !rival->reason) {
        u->reason = xasprintf("bridge %s has the roce uplink %s already; "
                              "remove one of them", u->bridge, rival->name);
    }
    shash_add(&uplinks, u->name, u);

    if (old && nullable_string_is_equal(old->reason, u->reason)) {
        u->since = old->since;
        return;
    }
    u->since = time_msec();
    VLOG_INFO("uplink %s: %s%s", u->name, u->reason ? "down: " : "up",
              u->reason ? u->reason : "");
    history_add("uplink %s %s", u->name, state_name(u));
}

/* Makes the uplinks what 'configs', "struct uplink_config"s by name, want. */
void
roce_uplinks_configure(const struct shash *configs)
{
    const struct shash_node **sorted = shash_sort(configs);
    struct shash old = SHASH_INITIALIZER(&old);
    struct shash_node *node;

    /* An uplink that is up stays so when its bridge gets a second one. */
    shash_swap(&uplinks, &old);
    for (int was_up = 1; was_up >= 0; was_up--) {
        for (size_t i = 0; i < shash_count(configs); i++) {
            const struct roce_uplink *u = shash_find_data(&old,
                                                          sorted[i]->name);

            if ((u && !u->reason) == was_up) {
                add_uplink(sorted[i]->data, u);
            }
        }
    }
    SHASH_FOR_EACH (node, &old) {
        struct roce_uplink *u = node->data;

        if (!shash_find(&uplinks, u->name)) {
            history_add("uplink %s removed", u->name);
        }
        free(u->name);
        free(u->bridge);
        free(u->reason);
        free(u->config_error);
    }
    shash_destroy_free_data(&old);
    free((void *) sorted);
}

/* Adds "roce/SWITCH/UPLINK" for each uplink.  The value is "up MTU", or
 * "down: REASON". */
void
roce_uplinks_add_features(struct smap *features)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &uplinks) {
        const struct roce_uplink *u = node->data;

        smap_add_nocopy(features,
                        xasprintf(ROCE_TYPE "/%s/%s", u->bridge, u->name),
                        u->reason ? xasprintf("down: %s", u->reason)
                                  : xasprintf("up %u", u->options.mtu));
    }
}

static struct json *
state_to_json(const struct roce_uplink *u)
{
    struct json *json = json_object_create();

    json_object_put_string(json, "state", state_name(u));
    if (u->reason) {
        json_object_put_string(json, "reason", u->reason);
    }
    if (u->config_error) {
        json_object_put_string(json, "config_error", u->config_error);
    }
    return json;
}

static void
put_int(struct json *json, const char *name, long long int value)
{
    json_object_put(json, name, json_integer_create(value));
}

/* Adds an object for each uplink to 'array', for pvrdma/show.  It has the keys
 * that every uplink of type hca has. */
void
roce_uplinks_report(struct json *array)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &uplinks) {
        const struct roce_uplink *u = node->data;
        struct json *json = state_to_json(u);

        json_object_put_string(json, "uplink", u->name);
        json_object_put_string(json, "type", ROCE_TYPE);
        json_object_put_string(json, "bridge", u->bridge);
        json_object_put_string(json, "device", "");
        json_object_put(json, "active", json_boolean_create(!u->reason));
        put_int(json, "port", 0);
        put_int(json, "priority", 0);
        put_int(json, "service_level", u->options.service_level);
        put_int(json, "traffic_class", u->options.traffic_class);
        put_int(json, "mtu", u->options.mtu);
        put_int(json, "since_s", MAX(0, time_msec() - u->since) / 1000);
        json_array_add(array, json);
    }
}

/* Adds what the switch publishes of each uplink to 'object', by name. */
void
roce_uplinks_report_status(struct json *object)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &uplinks) {
        const struct roce_uplink *u = node->data;
        struct json *member = json_object_create();

        json_object_put(member, "up", json_boolean_create(!u->reason));
        json_object_put(member, "status", state_to_json(u));
        json_object_put(object, u->name, member);
    }
}
