/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_INSPECTOR_H
#define UTILITIES_VM_INSPECTOR_H 1

/* The process that reads QEMU's mappings for the device.
 * ======================================================
 *
 * ram_sharing_look_up() needs the right to trace QEMU, which the device must
 * not have.  A child keeps the identity that the program started with, under a
 * seccomp filter of its own, and answers that one question.  It ends with its
 * parent.
 *
 * Place: pvrdma-vm.c starts it before it drops its privileges.
 *
 * Thread-safety: one thread.
 *
 * Trust: the child does not trust the device.  A request is two descriptors,
 * and the answer is one byte. */

#include "frontend/vm/host/ram-sharing.h"

int inspector_start(void);
void inspector_use(int fd);
ram_sharing_func inspector_ask;

#endif /* utilities/vm/inspector.h */
