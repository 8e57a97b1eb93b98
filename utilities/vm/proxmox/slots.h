/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_PROXMOX_SLOTS_H
#define UTILITIES_VM_PROXMOX_SLOTS_H 1

/* The PCI slots of the root bus that Proxmox VE gives to a Linux guest.
 * =====================================================================
 *
 * Most settings have a fixed slot, which depends on the chipset.  The facts
 * are those of qemu-server 9.
 *
 * Place: proxmox.c. */

struct args;
struct conf;

unsigned int slots_choose(struct conf *, const struct args *,
                          const char *machine_type, unsigned int wanted,
                          bool may_be_any);

#endif /* utilities/vm/proxmox/slots.h */
