/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/roce-report.h"

#include <inttypes.h>
#include <string.h>

#include "agent/port/port.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/report/report-private.h"
#include "agent/uplink/roce-uplinks.h"
#include "agent/uplink/taps.h"
#include "common/ovs-compat.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "timeval.h"
#include "util.h"
#include "wire/counters.h"

/* How long a refused sender is shown. */
#define REFUSED_MS (10 * 60 * 1000LL)

static void
put_address(struct json *json, const char *name, const uint8_t gid[16])
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;

    memcpy(&address, gid, sizeof address);
    value_format_ip(&address, text);
    json_object_put_string(json, name, text);
}

/* Adds the sender that was refused last, unless it is admitted by now. */
static void
put_refused(struct json *json, const struct port *port)
{
    const struct roce_port *roce = &port->roce;
    struct path_decision d;

    if (!roce->refused_at || time_msec() - roce->refused_at > REFUSED_MS) {
        return;
    }
    path_decide(registry_get_view(), &port->path, roce->refused_gid,
                PORT_QP_RC, &d);
    if (d.path == PORT_PATH_NONE) {
        put_address(json, "refused", roce->refused_gid);
        json_object_put_string(json, "refused_reason", d.reason);
    }
}

static void
add_warning(struct json *warnings, bool applies, const char *text)
{
    if (applies) {
        json_array_add(warnings, json_string_create(text));
    }
}

/* Returns a sentence for each of the uplink's options, '*o', that is not in
 * force for the device 's'. */
static struct json *
list_warnings(const struct session *s, const struct tap *tap,
              const struct roce_options *o)
{
    struct json *list = json_array_create_empty();

    add_warning(list, tap->is_cut && tap->queue_length < o->queue_length,
                "options:queue-length is cut to what the kernel takes; lower "
                "it");
    add_warning(list, o->service_level && !s->port->vlan,
                "options:service-level gives no priority to untagged frames; "
                "give the port a tag, or use options:traffic-class");
    add_warning(list, o->offload && !tap->in_kernel,
                "options:offload is not in force, since the user-space "
                "datapath drops batches; use the kernel's, or remove it");
    add_warning(list, o->offload && s->roce->seen[ROCE_TX_BATCH_ERRORS],
                "options:offload is not in force, since the kernel refuses "
                "batches; use Linux 6.2 or later, or remove it");
    return list;
}

/* Adds what the doctor needs to know of the device that has 'tap'. */
static void
put_device(struct json *json, const struct port *port, const struct tap *tap)
{
    const struct roce_uplink *uplink = roce_uplinks_find(port->bridge);
    const struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (uplink && roce_port_trusts(s) && s->counters) {
            json_object_put(json, "warnings",
                            list_warnings(s, tap, &uplink->options));
            put_int(json, "lost_mtu",
                    atomic_load_explicit(counters_lost_mtu(s->counters),
                                         memory_order_relaxed));
            if (s->roce->link.n_ranges) {
                put_address(json, "first_peer", s->roce->ranges[0].first);
            }
            break;
        }
    }
}

/* Adds "roce" to the 'object' of 'port', if it has a VM and a roce uplink. */
void
roce_report_put(struct json *object, const struct port *port)
{
    if (!port->path.roce_uplink || !port->n_vms || !port->path.up) {
        return;
    }

    const struct tap *tap = taps_lookup(port->ticket_id);
    struct json *counters = json_object_create();
    struct json *json = json_object_create();

    roce_port_sample(CONST_CAST(struct port *, port));
    if (port->path.no_roce) {
        json_object_put_string(json, "problem", port->path.no_roce);
    } else if (tap && tap->attached) {
        json_object_put_string(json, "tap", tap->name);
        put_int(json, "mtu", tap->config.mtu);
        put_int(json, "bridge_mtu", tap->widest_mtu);
        put_int(json, "queue_length", tap->queue_length);
        json_object_put(json, "kernel_datapath",
                        json_boolean_create(tap->in_kernel));
        put_device(json, port, tap);
        put_refused(json, port);
    } else {
        json_object_put_string(json, "problem", "the switch has not taken the "
                               "tap yet; see that ovs-vswitchd runs");
    }
    for (size_t i = 0; i < ROCE_PORT_N_COUNTERS; i++) {
        put_int(counters, roce_port_counter_name(i), port->roce.counters[i]);
    }
    json_object_put(json, "counters", counters);
    json_object_put(object, "roce", json);
}

static const struct json *
get(const struct json *object, const char *name)
{
    return shash_find_data(json_object(object), name);
}

/* Appends lines with what roce_report_put() added to 'object', if anything.
 * It leaves out the counters that are 0. */
void
roce_report_format(struct ds *ds, const struct json *object)
{
    const struct json *json = get(object, "roce");

    if (!json) {
        return;
    }
    if (get(json, "problem")) {
        ds_put_format(ds, "  no roce: %s\n",
                      json_string(get(json, "problem")));
        return;
    }
    ds_put_format(ds, "  roce by tap %s, mtu %"PRId64,
                  json_string(get(json, "tap")),
                  json_integer(get(json, "mtu")));
    for (size_t i = 0; i < ROCE_PORT_N_COUNTERS; i++) {
        const char *name = roce_port_counter_name(i);
        int64_t n = json_integer(get(get(json, "counters"), name));

        if (n) {
            ds_put_format(ds, ", %s %"PRId64, name, n);
        }
    }
    ds_put_char(ds, '\n');

    const struct json *warnings = get(json, "warnings");
    for (size_t i = 0; warnings && i < json_array_size(warnings); i++) {
        ds_put_format(ds, "  roce: %s\n",
                      json_string(json_array_at(warnings, i)));
    }
}
