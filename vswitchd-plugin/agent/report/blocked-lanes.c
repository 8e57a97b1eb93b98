/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/blocked-lanes.h"

#include "agent/port/port.h"
#include "agent/port/session.h"
#include "openvswitch/json.h"
#include "util.h"
#include "wire/counters.h"

/* Shorter waits are normal on a full link. */
#define MIN_SECONDS 2

/* Adds a problem to 'array' for each session of 'port' with a blocked lane. */
void
blocked_lanes_report(struct json *array, const struct port *port)
{
    const struct session *s = NULL;

    LIST_FOR_EACH (s, node, &port->sessions) {
        const struct counters_blockage *b
            = s->counters ? counters_blockage(s->counters) : NULL;
        uint32_t seconds = b ? b->seconds : 0;

        if (seconds >= MIN_SECONDS) {
            struct json *json = json_object_create();

            json_object_put_format(
                json, "problem", "%s, pid %ld: lane %u of channel %u has been "
                "blocked for %u s by a request for QP %#x, which is changing "
                "its path; check the peer's agent and the network to its host",
                port->name, (long int) s->pid, b->lane, b->channel, seconds,
                b->qpn);
            json_array_add(array, json);
        }
    }
}
