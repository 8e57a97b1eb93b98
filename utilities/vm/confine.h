/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_CONFINE_H
#define UTILITIES_VM_CONFINE_H 1

/* The limits of the device process.
 * =================================
 *
 * The device parses what a guest writes, so the process is confined to the
 * system calls that the device and the verbs core make.  It can use the
 * descriptors that it has or receives, connect to the agent and start threads.
 * It cannot run programs, map executable memory, signal other processes or
 * make network sockets.  It opens no files but those that libibverbs needs for
 * an HCA, and those only if Landlock can keep it from all others.
 *
 * A new system call in lib/ needs a line in confine.c.  Without one the
 * process ends with a message that has the call's number.
 *
 * Place: worker.c.  The keeper has dropped all privileges.
 *
 * Thread-safety: the process should have one thread, since others get only the
 * seccomp filter.  Later ones inherit all limits. */

bool confine_can_allow_hca(void);
bool confine_can_hold_streams(void);
void confine_keep_hca_directory(void);
void confine_process(bool hca);
void confine_gateway(void);
void confine_inspector(void);
void confine_doorbell_server(void);

#endif /* utilities/vm/confine.h */
