/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_HANDOVER_H
#define AGENT_GATEWAY_HANDOVER_H 1

/* Moving a VM's NVMe paths off gateways that retire.
 * ==================================================
 *
 * The host that has the VM decides, so that two drained hosts do not each
 * count on the other's path.  A gateway's host publishes whether the gateway
 * retires, and its paths while the VM is elsewhere.  The VM's host publishes
 * the addresses that are to end, and a sentence for operators.  All of that is
 * in Port_Binding:options (common/gateway-keys.h) and in Gateway_Path.
 *
 * Place: the main loop runs it after gateways_run().  handover-plan.h has the
 * rule.
 *
 * Life cycle: a file in the run directory tells the next agent which paths the
 * guest has yet to reconnect.
 *
 * Trust: any host of the switch can claim a gateway for a VM.  It can so delay
 * a handover, or have one end a last path, but cannot begin one. */

void handover_init(void);
void handover_destroy(void);
void handover_run(void);
void handover_wait(void);

#endif /* agent/gateway/handover.h */
