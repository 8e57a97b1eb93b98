/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/uplinks.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/uplink/hca-watch.h"
#include "agent/util/history.h"
#include "common/uplink-device.h"
#include "hash.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "smap.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_uplinks);

/* A device that is gone is to be noticed within a second, also if nothing
 * tells.  After a hint we look at once and, since sysfs may lag behind it,
 * again after HINT_MS, twice that, and so on. */
#define POLL_MS 400
#define HINT_MS 20

static struct uplink **uplinks; /* The best first: see compare_uplinks(). */
static size_t n_uplinks;
static struct path_uplink *paths;       /* The same, for decisions. */
static const char *sysfs = "/sys";
static long long int last_look, next_look;
static unsigned int n_looks;
static int pause_ms = POLL_MS;  /* From 'last_look' to 'next_look'. */

void
uplinks_init(void)
{
    const char *other = getenv("PVRDMA_SYSFS");

    if (other && other[0]) {
        sysfs = other;
    }
    hca_watch_init();
}

static void
uplink_destroy(struct uplink *u)
{
    free(u->name);
    free(u->bridge);
    free(u->config_error);
    free(u->problem);
    free(u->conflict);
    free(u->reason);
    free(u);
}

void
uplinks_destroy(void)
{
    for (size_t i = 0; i < n_uplinks; i++) {
        uplink_destroy(uplinks[i]);
    }
    free(uplinks);
    free(paths);
    uplinks = NULL;
    paths = NULL;
    n_uplinks = 0;
    hca_watch_destroy();
}

size_t
uplinks_count(void)
{
    return n_uplinks;
}

const struct uplink *
uplinks_get(size_t i)
{
    return uplinks[i];
}

/* Returns all '*n' as the path decision takes them, of each switch the active
 * one first.  They are good until the next uplinks_configure() or
 * uplinks_run(). */
const struct path_uplink *
uplinks_get_paths(size_t *n)
{
    *n = n_uplinks;
    return paths;
}

/* Returns the uplink of 'bridge' that is in use, or NULL if none is up. */
const struct uplink *
uplinks_get_active(const char *bridge)
{
    for (size_t i = 0; i < n_uplinks; i++) {
        if (uplinks[i]->up && !strcmp(uplinks[i]->bridge, bridge)) {
            return uplinks[i];
        }
    }
    return NULL;
}

/* Returns a number that changes with all that QPs on 'u' depend on. */
uint32_t
uplink_get_digest(const struct uplink *u)
{
    const struct uplink_options *o = &u->options;
    const uint32_t words[] = {
        o->port, o->traffic_class, o->service_level, o->bypass_ipsec,
        u->state.gid_index, u->state.lid, u->state.mtu,
        hash_bytes(u->state.gid, sizeof u->state.gid, 0),
    };

    return hash_bytes(words, sizeof words, hash_string(o->device, 0));
}

enum hca_fabric
uplink_get_fabric(const struct uplink *u)
{
    return hca_fabric_of(u->state.link_layer, u->state.gid);
}

/* Following the device. */

static int
compare_uplinks(const void *a_, const void *b_)
{
    const struct uplink *a = *(struct uplink *const *) a_;
    const struct uplink *b = *(struct uplink *const *) b_;

    if (a->options.priority != b->options.priority) {
        return a->options.priority > b->options.priority ? -1 : 1;
    }
    return strcmp(a->name, b->name);
}

static void
make_paths(void)
{
    if (n_uplinks) {
        qsort(uplinks, n_uplinks, sizeof *uplinks, compare_uplinks);
    }
    free(paths);
    paths = xcalloc(n_uplinks + 1, sizeof *paths);
    for (size_t i = 0; i < n_uplinks; i++) {
        const struct uplink *u = uplinks[i];

        paths[i] = (struct path_uplink) { .name = u->name,
                                          .bridge = u->bridge, .up = u->up,
                                          .reason = u->reason,
                                          .fabric = uplink_get_fabric(u),
                                          .device = u->options.device,
                                          .netdev = u->state.netdev,
                                          .gids = u->state.gids,
                                          .n_gids = u->state.n_gids };
    }
}

/* Reads the device of 'u' and returns why it cannot be used, malloc()ed, or
 * NULL. */
static char *
look(const struct uplink *u, struct hca_state *state)
{
    memset(state, 0, sizeof *state);
    if (!u->configured) {
        return xstrdup(u->config_error);
    }
    char *reason = hca_state_read(sysfs, &u->options, &u->state, n_looks,
                                  state);
    const char *first = u->problem ? u->problem : u->conflict;
    if (first) {
        free(reason);
        reason = xstrdup(first);
    }
    return reason;
}

/* Looks at the device of 'u'.  Returns true if anything differs from
 * before. */
static bool
refresh(struct uplink *u)
{
    struct hca_state state;
    char *reason = look(u, &state);
    bool up = !reason;

    if (nullable_string_is_equal(reason, u->reason) && up == u->up
        && !memcmp(&state, &u->state, sizeof state)) {
        free(reason);
        return false;
    }
    if (up != u->up || !nullable_string_is_equal(reason, u->reason)) {
        VLOG_INFO("uplink %s: %s%s%s", u->name, up ? "up" : "down",
                  up ? "" : ": ", up ? "" : reason);
        history_add("uplink %s %s%s%s", u->name, up ? "up" : "down",
                    up ? "" : ": ", up ? "" : reason);
        u->since = time_msec();
    }
    u->state = state;
    u->up = up;
    free(u->reason);
    u->reason = reason;
    return true;
}

static void find_conflicts(void);

/* Looks for the device of 'u' if it has no options:device and none was found
 * so far. */
static void
find_device(struct uplink *u)
{
    if (u->finds_device && !u->configured) {
        free(u->config_error);
        u->config_error = uplink_device_find(u->name, &u->options);
        u->configured = !u->config_error;
        find_conflicts();
    }
}

/* Looks at all devices.  Returns true if anything differs from before. */
static bool
refresh_all(void)
{
    bool changed = false;

    last_look = time_msec();
    n_looks++;
    next_look = last_look + pause_ms;
    pause_ms = MIN(2 * pause_ms, POLL_MS);
    for (size_t i = 0; i < n_uplinks; i++) {
        find_device(uplinks[i]);
    }
    for (size_t i = 0; i < n_uplinks; i++) {
        changed |= refresh(uplinks[i]);
    }
    if (changed) {
        make_paths();
    }
    return changed;
}

/* Looks at the devices, if it is time to.  Returns true if something is to be
 * decided anew. */
bool
uplinks_run(void)
{
    if (hca_watch_run()) {
        pause_ms = HINT_MS;
        next_look = MIN(next_look, last_look + HINT_MS);
    }
    return n_uplinks && time_msec() >= next_look && refresh_all();
}

void
uplinks_wait(void)
{
    hca_watch_wait();
    if (n_uplinks) {
        poll_timer_wait_until(next_look);
    }
}

/* Following the database. */

static struct uplink *
find(const char *name)
{
    for (size_t i = 0; i < n_uplinks; i++) {
        if (!strcmp(uplinks[i]->name, name)) {
            return uplinks[i];
        }
    }
    return NULL;
}

static void
remove_missing(const struct shash *configs)
{
    size_t kept = 0;

    for (size_t i = 0; i < n_uplinks; i++) {
        if (shash_find(configs, uplinks[i]->name)) {
            uplinks[kept++] = uplinks[i];
        } else {
            history_add("uplink %s removed", uplinks[i]->name);
            VLOG_INFO("uplink %s removed", uplinks[i]->name);
            uplink_destroy(uplinks[i]);
        }
    }
    n_uplinks = kept;
}

static void
configure(const struct uplink_config *config)
{
    struct uplink *u = find(config->name);
    struct uplink_options options;

    if (!u) {
        uplinks = xrealloc(uplinks, (n_uplinks + 1) * sizeof *uplinks);
        u = uplinks[n_uplinks++] = xzalloc(sizeof *u);
        u->name = xstrdup(config->name);
        u->reason = xstrdup("not looked at yet");
        u->since = time_msec();
    }
    free(u->bridge);
    u->bridge = xstrdup(config->bridge);
    free(u->problem);
    u->problem = nullable_xstrdup(config->problem);
    free(u->config_error);
    u->config_error = uplink_options_parse(u->name, config->options,
                                           &options);
    if (!u->config_error) {
        bool finds_device = !options.device[0];

        if (finds_device && u->finds_device
            && (!options.has_address
                || (IN6_ARE_ADDR_EQUAL(&options.address, &u->options.address)
                    && options.prefix == u->options.prefix))) {
            memcpy(options.device, u->options.device, sizeof options.device);
        }
        if (strcmp(options.device, u->options.device)
            || options.port != u->options.port
            || options.gid_index != u->options.gid_index
            || options.has_address != u->options.has_address) {
            memset(&u->state.home, 0, sizeof u->state.home);
        }
        u->options = options;
        u->finds_device = finds_device;
        u->configured = options.device[0];
        u->config_error = nullable_xstrdup(config->options_error);
    }
}

/* Of two uplinks of one device port the one with the smaller name has it. */
static void
find_conflicts(void)
{
    for (size_t i = 0; i < n_uplinks; i++) {
        struct uplink *u = uplinks[i];

        free(u->conflict);
        u->conflict = NULL;
        for (size_t j = 0; j < n_uplinks && !u->conflict; j++) {
            const struct uplink *other = uplinks[j];

            if (u->configured && other->configured
                && !strcmp(u->options.device, other->options.device)
                && u->options.port == other->options.port
                && strcmp(other->name, u->name) < 0) {
                u->conflict = xasprintf(
                    "port %u of %s is uplink %s already: remove one of them",
                    u->options.port, u->options.device, other->name);
            }
        }
    }
}

/* Makes the uplinks what 'configs', "struct uplink_config"s by name, want. */
void
uplinks_configure(const struct shash *configs)
{
    struct shash_node *node;

    remove_missing(configs);
    SHASH_FOR_EACH (node, configs) {
        configure(node->data);
    }
    find_conflicts();
    if (!refresh_all()) {
        make_paths();           /* Priorities and names may be others. */
    }
}

/* Reports. */

static void
put_int(struct json *json, const char *name, long long int value)
{
    json_object_put(json, name, json_integer_create(value));
}

static const char *
link_layer_name(const struct uplink *u)
{
    return (u->state.link_layer == HCA_LINK_INFINIBAND ? "infiniband"
            : "ethernet");
}

static bool
is_active(const struct uplink *u)
{
    return uplinks_get_active(u->bridge) == u;
}

/* Adds an object for each uplink to 'array', for pvrdma/show. */
void
uplinks_report(struct json *array,
               void (*put_usage)(const struct uplink *, struct json *))
{
    for (size_t i = 0; i < n_uplinks; i++) {
        const struct uplink *u = uplinks[i];
        struct json *json = json_object_create();

        json_object_put_string(json, "uplink", u->name);
        json_object_put_string(json, "bridge", u->bridge);
        json_object_put_string(json, "device", u->options.device);
        put_int(json, "port", u->options.port);
        put_int(json, "priority", u->options.priority);
        put_int(json, "traffic_class", u->options.traffic_class);
        put_int(json, "service_level", u->options.service_level);
        json_object_put_string(json, "state", u->up ? "up" : "down");
        json_object_put(json, "active", json_boolean_create(is_active(u)));
        put_int(json, "since_s", MAX(0, time_msec() - u->since) / 1000);
        if (u->reason) {
            json_object_put_string(json, "reason", u->reason);
        }
        if (u->state.has_gid) {
            char gid[INET6_ADDRSTRLEN];

            inet_ntop(AF_INET6, u->state.gid, gid, sizeof gid);
            json_object_put_string(json, "gid", gid);
            put_int(json, "mtu", u->state.mtu);
            json_object_put_string(json, "link_layer", link_layer_name(u));
        }
        put_usage(u, json);
        json_array_add(array, json);
    }
}

/* What Interface:status says of 'u', on whose device programs have 'pinned'
 * bytes. */
static struct json *
make_status(const struct uplink *u, uint64_t pinned)
{
    const struct hca_state *s = &u->state;
    struct json *json = json_object_create();

    json_object_put_string(json, "state", u->up ? "up" : "down");
    json_object_put_string(json, "role", !u->up ? "none" : is_active(u)
                                         ? "active" : "standby");
    if (u->reason) {
        json_object_put_string(json, "reason", u->reason);
    }
    if (u->config_error && u->configured) {
        json_object_put_string(json, "config_error", u->config_error);
    }
    if (!s->present) {
        return json;
    }
    json_object_put_format(json, "device", "%s", u->options.device);
    json_object_put_format(json, "port", "%u", u->options.port);
    json_object_put_string(json, "firmware", s->firmware);
    json_object_put_string(json, "guid", s->guid);
    json_object_put_string(json, "link_layer", link_layer_name(u));
    json_object_put_string(json, "speed", s->rate);
    json_object_put_format(json, "mtu", "%u", s->mtu);
    json_object_put_format(json, "traffic_class", "%u",
                           u->options.traffic_class);
    json_object_put_format(json, "service_level", "%u",
                           u->options.service_level);
    json_object_put_format(json, "pinned", "%"PRIu64, pinned);
    if (s->netdev[0]) {
        json_object_put_string(json, "netdev", s->netdev);
    }
    if (s->has_gid) {
        char gid[INET6_ADDRSTRLEN];

        inet_ntop(AF_INET6, s->gid, gid, sizeof gid);
        json_object_put_string(json, "gid", gid);
        json_object_put_format(json, "gid_index", "%u", s->gid_index);
        json_object_put_string(json, "gid_type", s->gid_type);
    }
    return json;
}

/* Adds what the switch publishes of each uplink to 'json', by name.
 * 'get_pinned' returns how many bytes programs have pinned on its device. */
void
uplinks_report_status(struct json *json,
                      uint64_t (*get_pinned)(const struct uplink *))
{
    for (size_t i = 0; i < n_uplinks; i++) {
        const struct uplink *u = uplinks[i];
        struct json *member = json_object_create();

        json_object_put(member, "up", json_boolean_create(u->up));
        json_object_put(member, "status", make_status(u, get_pinned(u)));
        json_object_put(json, u->name, member);
    }
}

/* Frees all of 'configs', but not the shash itself. */
void
uplink_configs_clear(struct shash *configs)
{
    struct shash_node *node;

    SHASH_FOR_EACH (node, configs) {
        struct uplink_config *config = node->data;

        free(config->name);
        free(config->bridge);
        free(config->problem);
        smap_destroy(config->options);
        free(config->options);
        free(config);
    }
    shash_clear(configs);
}
