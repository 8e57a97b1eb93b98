/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_BASE_VM_RCU_H
#define FRONTEND_VM_BASE_VM_RCU_H 1

/* Grace periods for the poller.
 * =============================
 *
 * The poller reads the guest's objects and the bus without a lock.
 *
 * Place: whatever takes something out of the poller's reach calls
 * vm_rcu_synchronize() before it frees that.  poller/poller.c is the reader.
 *
 * Thread-safety: any thread but a poller may wait. */

#include <stdatomic.h>
#include <stdint.h>

void vm_rcu_synchronize(void);

/* ThreadSanitizer does not see the order that liburcu gives, so both sides
 * repeat that order with one word. */
#ifdef __SANITIZE_THREAD__
extern _Atomic uint32_t vm_rcu_order;
#define VM_RCU_SHOW_ORDER() atomic_fetch_add(&vm_rcu_order, 1)
#else
#define VM_RCU_SHOW_ORDER() ((void) 0)
#endif

#endif /* lib/frontend/vm/base/vm-rcu.h */
