/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_PORT_ARRIVAL_H
#define COMMON_PORT_ARRIVAL_H 1

/* Refusals by a VM's destination that the database foretells.
 * ===========================================================
 *
 * A destination refuses a VM that would lose path roce or an address.  It does
 * so after the save, which loses the VM if the migration has no return path,
 * as under Proxmox VE.  So the source refuses to begin.  Unlike the terms of
 * port-terms.h these do not keep a stopped VM from being saved, since no
 * restriction is at stake.
 *
 * Place: the agent refuses such a migration, and the doctor foretells that.
 *
 * Trust: hosts write the rows. */

struct ovsdb_idl;
struct pvrec_port_binding;

char *port_arrival_find_obstacle(const struct ovsdb_idl *,
                                 const struct pvrec_port_binding *from,
                                 const struct pvrec_port_binding *to,
                                 bool native_any);

#endif /* common/port-arrival.h */
