/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_SEPARATION_H
#define AGENT_PORT_SEPARATION_H 1

/* Separation of OVN's tenants.
 * ============================
 *
 * OVN separates its logical ports with OpenFlow rules, which RDMA traffic does
 * not pass.  So a tenant's port (agent/config/ovn.h) is down unless it has a
 * VLAN or a list of peers.  Either suffices on one port of a pair, because the
 * path rules compare both VLANs and ask both ports' lists.
 *
 * The verdict is not part of the port's configuration, since the cluster
 * database can give or take both without a change of the host's database.
 *
 * Place: registry.c has it updated before it gives out GIDs; port.c reads it.
 *
 * Life cycle: all zeros at first; separation_uninit() frees.
 *
 * Thread-safety: one thread. */

#include "agent/config/ovn.h"

struct port;

struct separation {
    enum ovn_role role;         /* From the port's configuration. */
    char *reason;               /* Why the port must be down, or NULL. */
    char *warning;              /* What its separation lacks, or NULL. */
};

void separation_update(struct port *);
void separation_uninit(struct separation *);

#endif /* agent/port/separation.h */
