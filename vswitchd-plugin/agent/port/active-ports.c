/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#include <config.h>

#include "agent/port/active-ports.h"

#include "coverage.h"

/* The sum over all rounds: coverage/show. */
COVERAGE_DEFINE(active_port_rounds);

static struct ovs_list ports = OVS_LIST_INITIALIZER(&ports);

void
active_ports_add(struct port *port)
{
    if (!port->is_active) {
        port->is_active = true;
        ovs_list_push_back(&ports, &port->active_node);
    }
}

void
active_ports_remove(struct port *port)
{
    if (port->is_active) {
        port->is_active = false;
        ovs_list_remove(&port->active_node);
    }
}

/* Time alone clears each flag of a turn, and sets none. */
static bool
awaits_time(const struct port *port)
{
    const struct turn *turn = &port->mobility.turn;

    return port->throttled || port->accept_after || port->socket_error
           || turn->in_use || turn->wanted || turn->moving;
}

void
active_ports_prune(void)
{
    struct port *port = NULL;

    LIST_FOR_EACH_SAFE (port, active_node, &ports) {
        COVERAGE_INC(active_port_rounds);
        if (!port->n_sessions && !awaits_time(port)) {
            active_ports_remove(port);
        }
    }
}

const struct ovs_list *
active_ports_get(void)
{
    return &ports;
}
