/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_FREE_ADDRESS_H
#define CTL_DEFINITIONS_FREE_ADDRESS_H 1

/* The next free address of a network, for a setting such as ip=10.0.0.0/24.
 * =========================================================================
 *
 * An address is taken if a port or a native endpoint of the same switch and
 * VLAN has it, or if a list of peers names it: its next owner would get that
 * list's access.  Two commands cannot choose the same address, because the
 * guard repeats a transaction if another has changed a definition meanwhile.
 *
 * Place: port-add and port-set.  The IDL needs the guard's tables.
 *
 * Thread-safety: one thread. */

struct ctl_context;
struct pvrec_port;

void free_address_assign(struct ctl_context *, const struct pvrec_port *,
                         const char *old_ips);

#endif /* ctl/definitions/free-address.h */
