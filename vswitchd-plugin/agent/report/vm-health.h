/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_VM_HEALTH_H
#define AGENT_REPORT_VM_HEALTH_H 1

/* What the bindings of VMs and gateways tell "pvrdma-ctl status".
 * ===============================================================
 *
 * That is the live paths, the slow arrays, a crash, and the want of a
 * processor.  They are states, so healthy traffic writes nothing.
 *
 * Place: the main loop.  It fills each port's 'health' for cluster-rows.c.
 *
 * Trust: a guest can change its states, and so cause one write a second. */

void vm_health_run(void);
void vm_health_wait(void);

#endif /* agent/report/vm-health.h */
