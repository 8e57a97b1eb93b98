/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_SEPARATION_H
#define AGENT_PORT_SEPARATION_H 1

/* Ports that the network's rules cannot see.
 * ==========================================
 *
 * Only a port with a companion can be traced (agent/rules/rules.h).  On a
 * bridge with OpenFlow rules any other port gets a warning.  If it has an
 * iface-id it is a tenant's, and is down unless it has a VLAN or a list of
 * peers.  Either suffices on one port of a pair, because the path rules
 * compare both VLANs and ask both ports' lists.
 *
 * The verdict is not part of the port's configuration, since the cluster
 * database can give or take both without a change of the host's database.
 *
 * Place: registry.c has it updated before it gives out GIDs; port.c reads it.
 *
 * Life cycle: all zeros at first; separation_uninit() frees.
 *
 * Thread-safety: one thread. */

struct port;

struct separation {
    bool has_rules;             /* As in struct port_config... */
    bool has_iface_id;          /* ...and so is this. */
    char *reason;               /* Why the port must be down, or NULL. */
    char *warning;              /* What its separation lacks, or NULL. */
};

void separation_update(struct port *);
void separation_uninit(struct separation *);

#endif /* agent/port/separation.h */
