/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_SEPARATION_H
#define AGENT_PORT_SEPARATION_H 1

/* Ports that the network's rules cannot see.
 * ==========================================
 *
 * Only a port with a companion can be traced (agent/rules/rules.h).  On a
 * bridge with OpenFlow rules any other port is down unless it has a VLAN, a
 * list of peers, or a reprieve.  The path rules close what else cannot be
 * traced: native endpoints, and the ports of hosts whose bridge has no rules.
 *
 * The verdict is not part of the port's configuration, since the cluster
 * database can give or take both without a change of the host's database.
 *
 * Place: registry.c has it updated before it gives out GIDs; port.c reads it.
 *
 * Life cycle: separation_init(), separation_uninit().
 *
 * Thread-safety: one thread. */

#include "agent/port/reprieve.h"

struct port;

struct separation {
    bool has_rules;             /* As in struct port_config... */
    bool has_iface_id;          /* ...and so is this. */
    struct reprieve reprieve;
    char *reason;               /* Why the port must be down, or NULL. */
    char *warning;              /* What its separation lacks, or NULL. */
};

void separation_init(struct separation *);
void separation_uninit(struct separation *);

bool separation_take_over(struct port *);
bool separation_update(struct port *);
bool separation_is_ruled(const struct port *);

#endif /* agent/port/separation.h */
