/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/base/vm-rcu.h"

#include <urcu/urcu-qsbr.h>

#ifdef __SANITIZE_THREAD__
_Atomic uint32_t vm_rcu_order;
#endif

/* Returns when no poller uses anything that was out of its reach before the
 * call. */
void
vm_rcu_synchronize(void)
{
    urcu_qsbr_synchronize_rcu();
    VM_RCU_SHOW_ORDER();
}
