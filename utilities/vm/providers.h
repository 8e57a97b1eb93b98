/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_PROVIDERS_H
#define UTILITIES_VM_PROVIDERS_H 1

/* libibverbs and its providers.
 * =============================
 *
 * libibverbs loads a provider when it first meets a device, which may be long
 * after the start.  The confined process cannot load code, so it loads all
 * providers beforehand.
 *
 * Place: pvrdma-vm.c, between dropping its privileges and confine_process().
 *
 * Thread-safety: the process has one thread. */

bool providers_load(void);
void providers_disable(void);

#endif /* utilities/vm/providers.h */
