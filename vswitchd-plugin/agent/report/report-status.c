/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/complaints.h"
#include "agent/report/report-private.h"

#include <arpa/inet.h>

#include "agent/channel/channel.h"
#include "agent/connect/connect.h"
#include "agent/port/counters-page.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/report/translations.h"
#include "agent/report/usage.h"
#include "agent/uplink/roce-uplinks.h"
#include "agent/uplink/uplinks.h"
#include "coverage.h"
#include "openvswitch/dynamic-string.h"
#include "packets.h"
#include "uuid.h"

COVERAGE_DEFINE(port_status_built);

static void
put_status(struct json *status, const struct port *port,
           const size_t n_bound[N_TRAFFIC])
{
    struct ds gids = DS_EMPTY_INITIALIZER;
    struct ds pids = DS_EMPTY_INITIALIZER;
    const struct session *s;
    size_t n_sessions = 0;

    for (size_t i = 0; i < port->id.n_gids; i++) {
        char gid[INET6_ADDRSTRLEN];

        inet_ntop(AF_INET6, port->id.gids[i], gid, sizeof gid);
        ds_put_format(&gids, "%s%s", i ? " " : "", gid);
    }
    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->greeted && !s->dead && n_sessions++ < 32) {
            ds_put_format(&pids, "%s%ld", pids.length ? " " : "",
                          (long int) s->pid);
        }
    }
    json_object_put_string(status, "state", port->path.up ? "up" : "down");
    if (port->path.reason) {
        json_object_put_string(status, "reason", port->path.reason);
    }
    if (port_get_config_error(port)) {
        json_object_put_string(status, "config_error",
                               port_get_config_error(port));
    }
    port_put_warning(port, status);
    if (port->limit.rate) {
        json_object_put_format(status, "max_rate", "%"PRIu64,
                               port->limit.rate);
    }
    if (gids.length) {
        json_object_put_string(status, "gids", ds_cstr(&gids));
    }
    if (pids.length) {
        json_object_put_string(status, "pids", ds_cstr(&pids));
    }
    json_object_put_format(status, "sessions", "%"PRIuSIZE, n_sessions);
    json_object_put_format(status, "namespace", "0x%016"PRIx64,
                           port->namespace_id);
    json_object_put_string(status, "ids", port_ids_name(&port->options));
    json_object_put_format(status, "paths", "memcpy=%"PRIuSIZE
                           " hca=%"PRIuSIZE" tcp=%"PRIuSIZE,
                           n_bound[PORT_PATH_MEMCPY], n_bound[PORT_PATH_HCA],
                           n_bound[PORT_PATH_TCP]);
    if (n_bound[PORT_PATH_ROCE]) {
        json_object_put_format(status, "roce_qps", "%"PRIuSIZE,
                               n_bound[PORT_PATH_ROCE]);
    }
    translations_put_status(port, status);
    ds_destroy(&gids);
    ds_destroy(&pids);
}

/* Moves the members of 'counters' to 'stats', with 'prefix' to their names. */
static void
put_counters(struct json *stats, const char *prefix, struct json *counters)
{
    struct shash_node *node;

    SHASH_FOR_EACH (node, json_object(counters)) {
        char *name = xasprintf("%s_%s", prefix, node->name);

        json_object_put(stats, name, json_clone(node->data));
        free(name);
    }
    json_destroy(counters);
}

/* Puts the sums that any Interface has, and those of each path in use. */
static void
put_traffic(struct json *stats, const struct traffic traffic[N_TRAFFIC])
{
    static const struct traffic none;
    struct traffic sum = none;

    for (int i = 0; i < N_TRAFFIC; i++) {
        if (memcmp(&traffic[i], &none, sizeof none)) {
            struct json *counters = json_object_create();

            report_put_traffic(counters, &traffic[i]);
            put_counters(stats, i == PORT_PATH_NONE ? "ud"
                         : port_path_name(i), counters);
            traffic_add(&sum, &traffic[i]);
        }
    }
    put_int(stats, "tx_bytes", sum.tx_bytes);
    put_int(stats, "tx_messages", sum.tx_messages);
    put_int(stats, "rx_bytes", sum.rx_bytes);
    put_int(stats, "rx_messages", sum.rx_messages);
}

static struct json *
port_status(const struct port *port)
{
    struct json *json = json_object_create();
    struct json *status = json_object_create();
    struct json *stats = json_object_create();
    struct json *objects = json_object_create();
    struct traffic traffic[N_TRAFFIC];
    uint64_t n_qps = 0, n_mrs = 0, n_cqs = 0;
    size_t n_bound[N_TRAFFIC] = { 0 };
    struct session *s;

    COVERAGE_INC(port_status_built);
    memcpy(traffic, port->past, sizeof traffic);
    LIST_FOR_EACH (s, node, &port->sessions) {
        uint32_t qps, cqs, mrs;
        const struct wish *w;

        counters_page_get_objects(s, &qps, &cqs, &mrs);
        counters_page_sample(s, traffic);
        n_qps += MIN(qps, s->n_qps);
        n_cqs += cqs;
        n_mrs += mrs;
        HMAP_FOR_EACH (w, node, &s->wishes) {
            if (wish_is(w, BINDING_BOUND)) {
                n_bound[channel_get_path(w->channel)]++;
            }
        }
    }
    put_status(status, port, n_bound);
    put_traffic(stats, traffic);
    put_int(objects, "qps", n_qps);
    put_int(objects, "cqs", n_cqs);
    put_int(objects, "mrs", n_mrs);
    put_int(objects, "channels", port->n_channels);
    report_put_calls(objects, port);
    put_counters(stats, "rdma", objects);

    json_object_put(json, "up", json_boolean_create(port->path.up));
    json_object_put_format(json, "mac", ETH_ADDR_FMT,
                           ETH_ADDR_ARGS(port->id.mac));
    json_object_put(json, "status", status);
    json_object_put(json, "statistics", stats);
    return json;
}

static uint64_t
get_pinned(const struct uplink *u)
{
    return usage_get(u).pinned;
}

/* Returns a number that changes with the state and any counter of 'port', and
 * when its last session ends. */
static uint64_t
get_activity(const struct port *port)
{
    uint64_t n = port->n_accepted + port->n_refused + port->n_violations
                 + port->n_denied + port->n_refreshes
                 + port->n_tickets_refused + port->calls_group.n_served;

    for (size_t i = 0; i < ARRAY_SIZE(port->past_refusals); i++) {
        n += port->past_refusals[i];
    }
    return 2 * n + (port->n_sessions != 0);
}

/* Adds a null to 'ports' for each name of earlier answers that is gone. */
static void
put_removed(struct json *ports)
{
    static struct sset known = SSET_INITIALIZER(&known);
    static uint64_t seqno;
    const struct shash_node *node;
    const char *name;

    if (seqno == registry_get_seqno()) {
        return;
    }
    seqno = registry_get_seqno();
    SHASH_FOR_EACH (node, json_object(ports)) {
        sset_add(&known, node->name);
    }
    SSET_FOR_EACH_SAFE (name, &known) {
        if (!registry_lookup(name) && !shash_find(json_object(ports), name)) {
            json_object_put(ports, name, json_null_create());
            sset_delete(&known, SSET_NODE_FROM_NAME(name));
        }
    }
}

/* Returns what may have changed in the ports' status since the answer that had
 * 'token', which may be NULL, as an object with these members:
 *
 *     token    for the next call
 *     whole    true if "ports" has all ports, false if it omits idle ones
 *     ports    by port, what the switch publishes in Interface:status and
 *              :statistics, or null if the port is gone
 *
 * Only the latest token is known; any other one gets a whole answer. */
struct json *
report_port_changes(const char *token)
{
    static char last_token[UUID_LEN + 1];
    static uint64_t last_seqno;

    uint64_t seqno = complaints_get_seqno();
    bool whole = !token || !token[0] || strcmp(token, last_token)
                 || last_seqno != seqno;
    struct json *ports = json_object_create();
    struct port *port;

    REGISTRY_FOR_EACH_PORT (port) {
        uint64_t activity = get_activity(port);

        if (whole || port->n_sessions || activity != port->reported_activity) {
            json_object_put(ports, port->name, port_status(port));
            port->reported_activity = activity;
        }
    }
    uplinks_report_status(ports, get_pinned);
    roce_uplinks_report_status(ports);
    put_removed(ports);

    struct uuid uuid = uuid_random();
    snprintf(last_token, sizeof last_token, UUID_FMT, UUID_ARGS(&uuid));
    last_seqno = seqno;

    struct json *json = json_object_create();
    json_object_put_string(json, "token", last_token);
    json_object_put(json, "whole", json_boolean_create(whole));
    json_object_put(json, "ports", ports);
    return json;
}
