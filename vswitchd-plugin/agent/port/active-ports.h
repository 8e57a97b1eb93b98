/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef AGENT_PORT_ACTIVE_PORTS_H
#define AGENT_PORT_ACTIVE_PORTS_H 1

/* The ports that the main loop looks at.
 * ======================================
 *
 * Most ports of a host wait for a program.  A port is active while it has a
 * session or waits for a time, and for one round after each change.  So the
 * other ports cost a round nothing.
 *
 * Place: whatever gives a port a session or a timer adds it.  The main loop
 * prunes the list at the end of each round.
 *
 * Thread-safety: one thread. */

#include "agent/port/port.h"

void active_ports_add(struct port *);
void active_ports_remove(struct port *);
void active_ports_prune(void);
const struct ovs_list *active_ports_get(void);

/* The body may add ports. */
#define ACTIVE_PORT_FOR_EACH(PORT) \
    LIST_FOR_EACH (PORT, active_node, active_ports_get())

#endif /* agent/port/active-ports.h */
