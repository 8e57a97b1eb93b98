/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_WORKER_H
#define UTILITIES_VM_WORKER_H 1

/* The process that runs the device.
 * =================================
 *
 * It confines itself, takes over the VM that the keeper holds, if any, and
 * then opens a new device for each QEMU that connects.
 *
 * Place: a child of the keeper (keeper.h). */

struct vm_config;

/* In the environment: the keeper has changed its user, which hides its memory
 * from that user, and exec() has undone that. */
#define WORKER_UNDUMPABLE "PVRDMA_VM_UNDUMPABLE"

int worker_run(const struct vm_config *, int keeper_fd);

#endif /* utilities/vm/worker.h */
