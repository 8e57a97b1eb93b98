/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/roce-report.h"

#include <inttypes.h>

#include "agent/port/port.h"
#include "agent/report/report-private.h"
#include "agent/uplink/taps.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "util.h"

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

    if (port->path.no_roce) {
        json_object_put_string(json, "problem", port->path.no_roce);
    } else if (tap && tap->attached) {
        json_object_put_string(json, "tap", tap->name);
        put_int(json, "mtu", tap->config.mtu);
        put_int(json, "bridge_mtu", tap->widest_mtu);
        put_int(json, "queue_length", tap->queue_length);
    } else {
        json_object_put_string(json, "problem", "the switch has not taken the "
                               "tap yet; see that ovs-vswitchd runs");
    }
    roce_port_sample(CONST_CAST(struct port *, port));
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

/* Appends a line with what roce_report_put() added to 'object', if anything.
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
}
