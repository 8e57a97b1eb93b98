/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/gateway-report.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/cluster/remote-ports.h"
#include "agent/gateway/gateways.h"
#include "agent/gateway/vm-paths.h"
#include "agent/path/array-sources.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/report/report-private.h"
#include "common/gateway-keys.h"
#include "common/ovs-compat.h"
#include "common/path-causes.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "sset.h"
#include "timeval.h"

/* How long a failure is shown. */
#define FAILURE_MS (10 * 60 * 1000LL)

/* Returns 'text'. */
const char *
gateway_report_address(const uint8_t gid[16], char text[INET6_ADDRSTRLEN])
{
    struct in6_addr address;

    memcpy(&address, gid, sizeof address);
    value_format_ip(&address, text);
    return text;
}

static struct json *
link_to_json(const struct gateway_link *link)
{
    struct json *json = json_object_create();
    char text[INET6_ADDRSTRLEN];

    json_object_put_string(json, "array",
                           gateway_report_address(link->route.array, text));
    json_object_put_string(json, "source",
                           gateway_report_address(link->route.source, text));
    put_int(json, "array_port", link->port);
    put_int(json, "queue", link->queue);
    put_int(json, "qpn", link->qpn);
    put_int(json, "oldest_s", link->oldest_s);
    return json;
}

static struct json *
gateway_to_json(const struct gateway *g)
{
    const struct gateway_process *p = &g->process;
    struct json *queues = json_array_create_empty();
    struct json *json = json_object_create();

    for (uint32_t i = 0; i < p->status->n_links; i++) {
        json_array_add(queues, link_to_json(&p->status->links[i]));
    }
    json_object_put_string(json, "name", g->name);
    json_object_put_string(json, "uplink", g->uplink);
    json_object_put(json, "retires", json_boolean_create(g->retirement));
    json_object_put(json, "fences", json_boolean_create(true));
    json_object_put(json, "queues", queues);
    put_int(json, "pinned_bytes", p->status->pinned);
    if (p->failure && time_msec() < p->failed_at + FAILURE_MS) {
        json_object_put_string(json, "failure", p->failure);
        put_int(json, "failure_age_s", (time_msec() - p->failed_at) / 1000);
    }
    return json;
}

static void
add_remote_gateways(struct json *array, const struct session *s)
{
    const struct channel_end *end = NULL;

    LIST_FOR_EACH (end, node, &s->ends) {
        const struct channel *c = end->channel;
        const struct remote_port *peer = !c->far ? NULL
            : remote_port_lookup(s->port->bridge, far_channel_get_port(c));

        if (peer && peer->gateway_for && !ovs_list_is_empty(&c->wishes)) {
            struct json *json = json_object_create();

            json_object_put_string(json, "name", peer->name);
            json_object_put_string(json, "host", peer->path.host->name);
            json_object_put(json, "fences", json_boolean_create(true));
            json_array_add(array, json);
        }
    }
}

static int
compare_gateways(const void *a_, const void *b_)
{
    const struct gateway *a = *(const struct gateway *const *) a_;
    const struct gateway *b = *(const struct gateway *const *) b_;
    int order = strcmp(a->uplink ? a->uplink : "", b->uplink ? b->uplink : "");

    return order ? order : strcmp(a->name, b->name);
}

static void
add_local_gateways(struct json *array, const struct port *vm)
{
    const struct gateway **all = NULL, *g = NULL;
    size_t n = 0;

    GATEWAYS_FOR_EACH_OF (g, vm) {
        all = (const struct gateway **) xrealloc((void *) all,
                                                 (n + 1) * sizeof(void *));
        all[n++] = g;
    }
    if (n) {
        qsort((void *) all, n, sizeof(void *), compare_gateways);
    }
    for (size_t i = 0; i < n; i++) {
        json_array_add(array, gateway_to_json(all[i]));
    }
    free((void *) all);
}

/* Returns an object with "live" or "lost" for each path of 'vm'. */
struct json *
gateway_report_paths(const struct port *vm)
{
    struct json *json = json_object_create();
    struct sset live = SSET_INITIALIZER(&live);
    const struct smap_node *lost = NULL;
    const char *array = NULL;

    if (vm->for_vm && !port_stands_by(vm)) {
        SMAP_FOR_EACH (lost, &vm->arrays.lost) {
            json_object_put_string(json, lost->key, "lost");
        }
        vm_paths_find_live(vm, &live);
    }
    SSET_FOR_EACH (array, &live) {
        json_object_put_string(json, array, "live");
    }
    sset_destroy(&live);
    return json;
}

static void
put_unless_empty(struct json *object, const char *name, struct json *json)
{
    if (json->type == JSON_ARRAY ? json_array_size(json)
                                 : shash_count(json_object(json))) {
        json_object_put(object, name, json);
    } else {
        json_destroy(json);
    }
}

/* A gateway is shown with its VM's port, or with its own if this host does not
 * have that. */
void
gateway_report_put(struct json *object, const struct port *port)
{
    const char *handover = smap_get(&port->gateway_keys, GATEWAY_KEY_HANDOVER);
    const struct gateway *own = gateways_find_owner(port);
    struct json *array = json_array_create_empty();
    const struct session *s = NULL;

    if (port->gateway_for) {
        json_object_put_string(object, "gateway_for", port->gateway_for);
    }
    if (handover) {
        json_object_put_string(object, "handover", handover);
    }
    if (own && !registry_lookup(port->gateway_for)) {
        json_array_add(array, gateway_to_json(own));
    }
    add_local_gateways(array, port);
    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->vm) {
            add_remote_gateways(array, s);
        }
    }
    put_unless_empty(object, "gateways", array);
    put_unless_empty(object, "paths", gateway_report_paths(port));
    if (!port_stands_by(port)) {
        put_unless_empty(object, "lost_causes",
                         smap_to_json(&port->arrays.lost));
    }
}

static const struct json *
get(const struct json *json, const char *name)
{
    return shash_find_data(json_object(json), name);
}

static void
format_gateway(struct ds *ds, const struct json *json)
{
    const struct json *queues = get(json, "queues");

    ds_put_format(ds, "  gateway %s", json_string(get(json, "name")));
    if (!queues) {
        ds_put_format(ds, " on host %s, until the guest reconnects\n",
                      json_string(get(json, "host")));
        return;
    }
    if (get(json, "uplink")) {
        ds_put_format(ds, " by uplink %s", json_string(get(json, "uplink")));
    }
    ds_put_format(ds, ", %"PRId64" MiB pinned%s\n",
                  json_integer(get(json, "pinned_bytes")) >> 20,
                  json_boolean(get(json, "retires")) ? ", to be replaced"
                                                     : "");
    for (size_t i = 0; i < json_array_size(queues); i++) {
        const struct json *q = json_array_at(queues, i);

        ds_put_format(ds, "    queue %"PRId64" to %s port %"PRId64" from "
                      "%s%s\n", json_integer(get(q, "queue")),
                      json_string(get(q, "array")),
                      json_integer(get(q, "array_port")),
                      json_string(get(q, "source")),
                      json_integer(get(q, "qpn")) ? "" : ", connecting");
    }
    if (get(json, "failure")) {
        ds_put_format(ds, "    %"PRId64" s ago: %s\n",
                      json_integer(get(json, "failure_age_s")),
                      json_string(get(json, "failure")));
    }
}

static void
format_paths(struct ds *ds, const struct shash *paths,
             const struct json *causes)
{
    const struct shash_node **nodes = shash_sort(paths);

    for (size_t i = 0; i < shash_count(paths); i++) {
        const struct json *cause = causes ? get(causes, nodes[i]->name) : NULL;

        ds_put_format(ds, "  path to array %s: %s", nodes[i]->name,
                      json_string(nodes[i]->data));
        if (cause) {
            ds_put_format(ds, "; %s", path_causes[
                path_cause_from_string(json_string(cause))].text);
        }
        ds_put_char(ds, '\n');
    }
    free((void *) nodes);
}

void
gateway_report_format(struct ds *ds, const struct json *object)
{
    const struct json *array = get(object, "gateways");

    if (get(object, "gateway_for")) {
        ds_put_format(ds, "  the NVMe gateway of %s\n",
                      json_string(get(object, "gateway_for")));
    }
    if (get(object, "paths")) {
        format_paths(ds, json_object(get(object, "paths")),
                     get(object, "lost_causes"));
    }
    for (size_t i = 0; array && i < json_array_size(array); i++) {
        format_gateway(ds, json_array_at(array, i));
    }
    if (get(object, "handover")) {
        ds_put_format(ds, "  handover: %s\n",
                      json_string(get(object, "handover")));
    }
}

struct survey {
    const struct port *port;
    struct json *arrays, *sources;
};

static struct json *
source_to_json(const struct port *port, const uint8_t array[16])
{
    struct json *json = json_object_create();
    struct array_sources sources;
    char text[INET6_ADDRSTRLEN];

    array_sources_find(registry_get_view(), &port->path, array, &sources);
    json_object_put_string(json, "uplink", sources.all[0].uplink->name);
    json_object_put_string(json, "source",
                           gateway_report_address(sources.all[0].gid->raw,
                                                  text));
    json_object_put(json, "routed",
                    json_boolean_create(array_source_has_route(sources.all)));
    return json;
}

static void
put_array(void *survey_, const uint8_t gid[16])
{
    const struct survey *survey = survey_;
    char text[INET6_ADDRSTRLEN];
    struct path_decision d;

    /* Policy refuses without an errno. */
    path_decide(registry_get_view(), &survey->port->path, gid, PORT_QP_RC, &d);
    if (d.native && d.native->is_nvme && d.error) {
        json_object_put_string(survey->arrays,
                               gateway_report_address(gid, text),
                               d.by_gateway ? "" : d.reason);
    }
    if (d.by_gateway) {
        json_object_put(survey->sources, gateway_report_address(gid, text),
                        source_to_json(survey->port, gid));
    }
}

/* Adds an object for 'port' to 'arrays' and to 'sources'.  The first has each
 * array that 'port' is to reach by a gateway, and what it lacks for that, or
 * "".  The second has the way to each that lacks nothing. */
void
gateway_report_arrays(const struct port *port, struct json *arrays,
                      struct json *sources)
{
    struct survey survey = { port, json_object_create(),
                             json_object_create() };

    path_view_visit_gids(registry_get_view(), false, put_array, &survey);
    json_object_put(arrays, port->name, survey.arrays);
    json_object_put(sources, port->name, survey.sources);
}
