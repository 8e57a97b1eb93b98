/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/qp-ids.h"
#include "agent/report/report.h"

#include <inttypes.h>
#include <string.h>

#include "agent/port/refusals.h"
#include "agent/report/gateway-report.h"
#include "agent/report/memory-report.h"
#include "agent/report/roce-report.h"
#include "common/ovs-compat.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "util.h"
#include "wire/port-msg-cm.h"

/* Shown of each QP. */
#define MAX_DESTINATIONS 8

static const struct json *
get(const struct json *json, const char *name)
{
    return shash_find_data(json_object(json), name);
}

static const char *
get_string(const struct json *json, const char *name)
{
    const struct json *member = get(json, name);
    return member ? json_string(member) : NULL;
}

static int64_t
get_int(const struct json *json, const char *name)
{
    const struct json *member = get(json, name);
    return member ? json_integer(member) : 0;
}

#define FOR_EACH_ELEMENT(ELEM, JSON)                                    \
    for (size_t ELEM##_i = 0;                                           \
         (ELEM##_i < json_array_size(JSON)                              \
          && ((ELEM) = json_array_at(JSON, ELEM##_i), true));           \
         ELEM##_i++)

static void
format_path(const struct json *qp, struct ds *ds)
{
    const char *path = get_string(qp, "path");
    const char *peer_port = get_string(qp, "peer_port");

    if (!path) {
        return;
    }
    ds_put_format(ds, " -> %s qp 0x%"PRIx64" (%s)  %s since %"PRId64" s",
                  get_string(qp, "peer_gid"), get_int(qp, "peer_qpn"),
                  peer_port ? peer_port : "?", path,
                  get_int(qp, "since_s"));
    if (nullable_string_is_equal(get_string(qp, "stream"), "direct")
        && !strcmp(get_string(qp, "reason"), "tunnel")) {
        ds_put_cstr(ds, ": direct stream");     /* The rule's name misleads. */
    } else if (get_string(qp, "reason")[0]) {
        ds_put_format(ds, ": %s", get_string(qp, "reason"));
    }
    if (get(qp, "hca_kind")) {
        ds_put_format(ds, " (%s)", get_string(qp, "hca_kind"));
    }
}

/* The destinations of a UD QP, as further lines. */
static void
format_destinations(const struct json *qp, struct ds *ds)
{
    const struct json *all = get(qp, "destinations");
    size_t n = all ? json_array_size(all) : 0;

    for (size_t i = 0; i < n; i++) {
        const struct json *dest = json_array_at(all, i);

        if (i == MAX_DESTINATIONS) {
            ds_put_format(ds, "      -> %"PRIuSIZE" more\n", n - i);
            break;
        }
        if (get(dest, "members")) {
            ds_put_format(ds, "      -> %s group, members in %"PRId64
                          " processes\n", get_string(dest, "peer_gid"),
                          get_int(dest, "members"));
            continue;
        }
        ds_put_cstr(ds, "     ");
        format_path(dest, ds);
        ds_put_char(ds, '\n');
    }
}

static void
format_rules(const struct json *pairs, struct ds *ds)
{
    const struct json *pair;

    FOR_EACH_ELEMENT (pair, pairs) {
        const char *reason = get_string(pair, "reason");

        ds_put_format(ds, "  rules with %s at %s: %s%s%s\n",
                      get_string(pair, "peer_port"),
                      get_string(pair, "peer_address"),
                      get_string(pair, "verdict"), reason ? ", " : "",
                      reason ? reason : "");
    }
}

static void
format_port(const struct json *port, struct ds *ds)
{
    const struct json *gid;

    ds_put_format(ds, "port %s (bridge %s, vlan %"PRId64")",
                  get_string(port, "port"), get_string(port, "bridge"),
                  get_int(port, "vlan"));
    FOR_EACH_ELEMENT (gid, get(port, "gids")) {
        ds_put_format(ds, " gid %s", json_string(gid));
    }
    ds_put_format(ds, " namespace %s %s", get_string(port, "namespace"),
                  get_string(port, "state"));
    if (get_string(port, "reason")) {
        ds_put_format(ds, ": %s", get_string(port, "reason"));
    }
    ds_put_char(ds, '\n');
    if (get_string(port, "pod")) {
        ds_put_format(ds, "  pod %s\n", get_string(port, "pod"));
    }
    if (get(port, "max_rate_bits_s")) {
        char rate[VALUE_RATE_SIZE];

        value_format_rate(get_int(port, "max_rate_bits_s"), rate);
        ds_put_format(ds, "  limited to %s by %s, waited %"PRId64" ms\n",
                      rate, get_string(port, "max_rate_by"),
                      get_int(port, "max_rate_waited_ms"));
    }
    if (get_string(port, "config_error")) {
        ds_put_format(ds, "  not in force: %s\n",
                      get_string(port, "config_error"));
    }
    if (get_string(port, "warning")) {
        ds_put_format(ds, "  warning: %s\n", get_string(port, "warning"));
    }
    if (get(port, "rules")) {
        format_rules(get(port, "rules"), ds);
    }
}

static void
format_calls(const struct json *port, struct ds *ds)
{
    int64_t n_connections = get_int(port, "refused_connections");
    int64_t n_attachments = get_int(port, "refused") - n_connections;

    ds_put_format(ds, "  calls %"PRId64" served, overtaken by %"PRId64,
                  get_int(port, "calls"), get_int(port, "calls_overtaken"));
    if (n_attachments || get_int(port, "tickets_refused")
        || get_int(port, "violations")) {
        ds_put_format(ds, ", refused %"PRId64" attachments and %"PRId64
                      " tickets, closed %"PRId64" that misbehaved",
                      n_attachments, get_int(port, "tickets_refused"),
                      get_int(port, "violations"));
    }
    ds_put_char(ds, '\n');
    if (n_connections) {
        ds_put_format(ds, "  refused %"PRId64" connections: pvrdma/history "
                      "has the reasons\n", n_connections);
    }
    refusals_format(ds, port);
}

/* A line about another host. */
static void
format_peer(const struct json *peer, struct ds *ds)
{
    ds_put_format(ds, "host %s %s", get_string(peer, "peer_host"),
                  get(peer, "up")->type == JSON_TRUE ? "reached"
                  : "not reached");
    if (get(peer, "authenticated")->type != JSON_TRUE) {
        ds_put_cstr(ds, ", unauthenticated");
    }
    if (get(peer, "reason")) {
        ds_put_format(ds, ": %s", get_string(peer, "reason"));
    }
    if (get(peer, "remedy")) {
        ds_put_format(ds, "; %s", get_string(peer, "remedy"));
    }
    ds_put_char(ds, '\n');
}

/* A line about an uplink of this host. */
static void
format_uplink(const struct json *uplink, struct ds *ds)
{
    const char *gid = get_string(uplink, "gid");
    int64_t n_qps = get_int(uplink, "qps");
    int64_t n_queues = get_int(uplink, "nvme_queues");

    ds_put_format(ds, "uplink %s (bridge %s)",
                  get_string(uplink, "uplink"), get_string(uplink, "bridge"));
    if (get(uplink, "type")) {
        ds_put_format(ds, " type %s mtu %"PRId64, get_string(uplink, "type"),
                      get_int(uplink, "mtu"));
    } else {
        ds_put_format(ds, " %s port %"PRId64, get_string(uplink, "device"),
                      get_int(uplink, "port"));
    }
    if (gid) {
        ds_put_format(ds, " gid %s mtu %"PRId64, gid,
                      get_int(uplink, "mtu"));
    }
    if (get_int(uplink, "traffic_class") || get_int(uplink, "service_level")) {
        ds_put_format(ds, " traffic-class %"PRId64" service-level %"PRId64,
                      get_int(uplink, "traffic_class"),
                      get_int(uplink, "service_level"));
    }
    ds_put_format(ds, " %s", get_string(uplink, "state"));
    if (get(uplink, "reason")) {
        ds_put_format(ds, ": %s", get_string(uplink, "reason"));
    } else {
        ds_put_cstr(ds, get(uplink, "active")->type == JSON_TRUE
                        ? ", active" : n_queues ? ", for arrays only"
                        : ", stands by");
    }
    ds_put_format(ds, " since %"PRId64" s", get_int(uplink, "since_s"));
    if (n_qps || n_queues) {
        ds_put_format(ds, "; carries %"PRId64" QPs and %"PRId64" NVMe queues",
                      n_qps, n_queues);
    }
    ds_put_char(ds, '\n');
}

/* What a program listens to by rdma_cm: "listens tcp 7174".  The upper half of
 * a service is the port space, the second byte of which is the IP protocol
 * (IBTA A11.2; enum rdma_ucm_port_space in the kernel's rdma/rdma_user_cm.h).
 */
static void
format_service(const struct json *json, struct ds *ds)
{
    uint32_t service = json_integer(json);
    uint32_t space = service >> 16;
    const char *name = space == 0x106 ? "tcp" : space == 0x111 ? "udp" : "ib";

    if (service == CM_SERVICE_ANY) {
        ds_put_cstr(ds, "    listens any\n");
    } else {
        ds_put_format(ds, "    listens %s %"PRIu32"\n", name,
                      service & 0xffff);
    }
}

/* The lines of a session that is a VM's device; 'vm' is NULL for others. */
static void
format_vm(const struct json *vm, struct ds *ds)
{
    static const char *const problems[] = {
        "problem", "port_problem", "companion_problem",
    };

    if (!vm) {
        return;
    }
    ds_put_cstr(ds, "    vm");
    if (get_int(vm, "device_version")) {
        ds_put_format(ds, ", device version %"PRId64,
                      get_int(vm, "device_version"));
    }
    ds_put_cstr(ds, json_boolean(get(vm, "relayed")) ? ", tcp by a relay\n"
                                                     : "\n");
    if (get(vm, "wakes_by")) {
        ds_put_format(ds, "    when idle, wakes by %s\n",
                      get_string(vm, "wakes_by"));
    }
    for (size_t i = 0; i < ARRAY_SIZE(problems); i++) {
        if (get(vm, problems[i])) {
            ds_put_format(ds, "    problem: %s\n",
                          get_string(vm, problems[i]));
        }
    }
}

static void
format_relays(const struct json *relays, struct ds *ds)
{
    const struct json *relay;

    if (relays) {
        FOR_EACH_ELEMENT (relay, relays) {
            ds_put_format(ds, "    relay to %s: %s\n",
                          get_string(relay, "peer_port"),
                          get_string(relay, "cause"));
        }
    }
}

static void
format_streams(const struct json *streams, struct ds *ds)
{
    for (size_t i = 0; streams && i < json_array_size(streams); i++) {
        const struct json *stream = json_array_at(streams, i);

        ds_put_format(ds, "    stream %"PRId64".%"PRId64" to %s of %s: %s",
                      get_int(stream, "channel"), get_int(stream, "lane"),
                      get_string(stream, "peer_port"),
                      get_string(stream, "peer_host"),
                      get_string(stream, "kind"));
        if (get(stream, "address")) {
            ds_put_format(ds, ", %s to %s, rtt %.3f ms, %"PRId64
                          " retransmissions", get_string(stream, "address"),
                          get_string(stream, "peer_address"),
                          get_int(stream, "rtt_us") / 1e3,
                          get_int(stream, "retransmissions"));
        }
        ds_put_cstr(ds, json_boolean(get(stream, "being_replaced"))
                        ? ", being replaced\n" : "\n");
    }
}

void
report_format_show(const struct json *json, struct ds *ds)
{
    const struct json *port, *session, *qp, *service;

    FOR_EACH_ELEMENT (port, json) {
        if (get(port, "peer_host")) {
            format_peer(port, ds);
            continue;
        } else if (get(port, "uplink")) {
            format_uplink(port, ds);
            continue;
        }
        if (get(port, "problem")) {
            ds_put_format(ds, "problem: %s\n", get_string(port, "problem"));
            continue;
        }
        format_port(port, ds);
        format_calls(port, ds);
        if (get(port, "crash_age_s")) {
            ds_put_format(ds, "  its device crashed %"PRId64" s ago\n",
                          get_int(port, "crash_age_s"));
        }
        roce_report_format(ds, port);
        gateway_report_format(ds, port);
        FOR_EACH_ELEMENT (session, get(port, "sessions")) {
            ds_put_format(ds, "  session %"PRId64" pid %"PRId64" %s  qps %"
                          PRId64" mrs %"PRId64"\n",
                          get_int(session, "session"),
                          get_int(session, "pid"),
                          get_string(session, "program"),
                          get_int(session, "qps"), get_int(session, "mrs"));
            memory_report_format(ds, session);
            format_vm(get(session, "vm"), ds);
            format_relays(get(session, "relays"), ds);
            format_streams(get(session, "streams"), ds);
            FOR_EACH_ELEMENT (qp, get(session, "qp")) {
                ds_put_format(ds, "    qp 0x%"PRIx64" %s %s",
                              get_int(qp, "qpn"), get_string(qp, "type"),
                              get_string(qp, "state"));
                format_path(qp, ds);
                ds_put_char(ds, '\n');
                format_destinations(qp, ds);
            }
            FOR_EACH_ELEMENT (service, get(session, "listens")) {
                format_service(service, ds);
            }
        }
    }
}

void
report_format_qps(const struct json *json, struct ds *ds)
{
    const struct json *qp;

    ds_put_format(ds, "%-12s %8s %-9s %-4s %-5s %-12s %-9s %-9s %14s %12s "
                  "%14s %12s %8s\n", "port", "session", "qp", "type",
                  "state", "peer", "peer-qp", "path", "tx-bytes",
                  "tx-messages", "rx-bytes", "rx-messages", "retries");
    FOR_EACH_ELEMENT (qp, json) {
        const char *peer = get_string(qp, "peer_port");
        const char *path = get_string(qp, "path");
        char qpn[16], peer_qpn[16];

        snprintf(qpn, sizeof qpn, "0x%"PRIx64, get_int(qp, "qpn"));
        snprintf(peer_qpn, sizeof peer_qpn, "0x%"PRIx64,
                 get_int(qp, "peer_qpn"));
        ds_put_format(ds, "%-12s %8"PRId64" %-9s %-4s %-5s %-12s %-9s %-9s "
                      "%14"PRId64" %12"PRId64" %14"PRId64" %12"PRId64
                      " %8"PRId64"\n", get_string(qp, "port"),
                      get_int(qp, "session"), qpn, get_string(qp, "type"),
                      get_string(qp, "state"), peer ? peer : "-",
                      path ? peer_qpn : "-", path ? path : "-",
                      get_int(qp, "tx_bytes"), get_int(qp, "tx_messages"),
                      get_int(qp, "rx_bytes"), get_int(qp, "rx_messages"),
                      get_int(qp, "retries"));
    }
}

static void
format_end(const struct json *end, struct ds *ds)
{
    const char *port = get_string(end, "port");

    if (get_string(end, "host")) {
        ds_put_format(ds, "%s on host %s", port ? port : "a port",
                      get_string(end, "host"));
    } else if (get(end, "session")) {
        ds_put_format(ds, "%s session %"PRId64" pid %"PRId64, port,
                      get_int(end, "session"), get_int(end, "pid"));
    } else if (port) {
        ds_put_cstr(ds, port);
    } else {
        ds_put_cstr(ds, "(not back yet)");
    }
}

void
report_format_channels(const struct json *json, struct ds *ds)
{
    const struct json *c;

    FOR_EACH_ELEMENT (c, json) {
        const struct json *ends = get(c, "ends");

        ds_put_format(ds, "channel %"PRId64" %s ", get_int(c, "channel"),
                      get_string(c, "path"));
        format_end(json_array_at(ends, 0), ds);
        ds_put_cstr(ds, " - ");
        if (json_boolean(get(c, "loop"))) {
            ds_put_cstr(ds, "itself");
        } else {
            format_end(json_array_at(ends, 1), ds);
        }
        ds_put_format(ds, "  qps %"PRId64" lanes %"PRId64" bytes %"PRId64
                      " since %"PRId64" s%s\n", get_int(c, "qps"),
                      get_int(c, "lanes"), get_int(c, "bytes"),
                      get_int(c, "since_s"),
                      json_boolean(get(c, "resumed")) ? " (resumed)" : "");
    }
}

void
report_format_ids(const struct json *json, struct ds *ds)
{
    const struct json *port, *lease, *qp;

    FOR_EACH_ELEMENT (port, json) {
        ds_put_format(ds, "port %s namespace %s ids %s\n",
                      get_string(port, "port"),
                      get_string(port, "namespace"),
                      get_string(port, "ids"));
        ds_put_format(ds, "  leased qps %"PRId64" of %"PRId64", cqs %"PRId64
                      " of %"PRId64", mrs %"PRId64" of %"PRId64
                      ", channels %"PRId64" of %"PRId64", shared memory %"
                      PRId64" of %"PRId64" bytes\n",
                      get_int(port, "qps_leased"), get_int(port, "max_qp"),
                      get_int(port, "cqs_leased"), get_int(port, "max_cq"),
                      get_int(port, "mrs_leased"), get_int(port, "max_mr"),
                      get_int(port, "channels"),
                      get_int(port, "max_channels"),
                      get_int(port, "shm_bytes"), get_int(port, "max_shm"));
        FOR_EACH_ELEMENT (lease, get(port, "leases")) {
            int64_t first = get_int(lease, "first");

            ds_put_format(ds, "  qp 0x%"PRIx64"-0x%"PRIx64
                          " session %"PRId64"\n", first,
                          first + get_int(lease, "count") - 1,
                          get_int(lease, "session"));
        }
        FOR_EACH_ELEMENT (qp, get(port, "hca")) {
            ds_put_cstr(ds, "  ");
            qp_ids_format(qp, ds);
        }
        if (get(port, "omitted_rows")) {
            ds_put_format(ds, "  table Translation is full, and omits %"PRId64
                          " QPs of this port\n",
                          get_int(port, "omitted_rows"));
        }
    }
}
