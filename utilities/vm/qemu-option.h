/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_QEMU_OPTION_H
#define UTILITIES_VM_QEMU_OPTION_H 1

/* Properties in the value of a QEMU option such as -device.
 * =========================================================
 *
 * QEMU takes two forms:
 *
 *     e1000,id=lan,addr=0x8
 *     {"driver":"e1000","id":"lan","addr":"0x8"}
 *
 * Place: domain.c and proxmox/, for the arguments that a VM already has.
 *
 * Trust: the value is any string.  QEMU, not this module, validates it. */

#define QEMU_N_SLOTS 32         /* Of a PCI bus. */

char *qemu_option_get(const char *value, const char *key);
int qemu_option_root_slot(const char *value);

#endif /* utilities/vm/qemu-option.h */
