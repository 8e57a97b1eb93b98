/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_PROXMOX_PROXMOX_H
#define UTILITIES_VM_PROXMOX_PROXMOX_H 1

/* Addition of the device to a VM of Proxmox VE.
 * =============================================
 *
 * The result has two settings, and the script that the second one names:
 *
 *     args: WORDS THAT THE VM HAS, then those of print.h
 *     hookscript: local:snippets/pvrdma-PORT.sh
 *
 *     #!/bin/sh
 *     ...
 *
 * A device is known by its socket.  If "args" has it already, its words are
 * written anew, so a second run changes nothing.
 *
 * Place: pvrdma-vm.c, for --print proxmox.
 *
 * Trust: the file is any bytes.  None of them gets into the script. */

#include <stddef.h>
#include <stdio.h>

struct print_vm;

bool proxmox_print(const char *name, const char *data, size_t size,
                   const char *port, const struct print_vm *, FILE *out);

#endif /* utilities/vm/proxmox/proxmox.h */
