/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TESTS_FUZZ_VM_CALLS_H
#define TESTS_FUZZ_VM_CALLS_H 1

/* Accesses to a device's registers as function calls.
 * ===================================================
 *
 * A guest's boot takes about a hundred accesses, each with two context
 * switches.  Between these two functions the driver's thread makes them
 * itself, while the device's main loop is in poll().  'requested' is called
 * for each command.
 *
 * Place: vm-guest.c, in a program that is linked with FUZZ_VM_WRAP. */

struct vm_host;

void vm_calls_begin(struct vm_host *, void (*requested)(void *), void *aux);
void vm_calls_end(void);

#endif /* tests/fuzz/vm-calls.h */
