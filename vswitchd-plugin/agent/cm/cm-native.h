/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CM_CM_NATIVE_H
#define AGENT_CM_CM_NATIVE_H 1

/* rdma_cm with native endpoints.
 * ==============================
 *
 * A port's bridge (cm-bridge/bridge.h) stands for all native endpoints.  This
 * module gives it the port's addresses and listeners, and admits each message
 * in either direction by the path decision.  A bridge runs from the first
 * listener or request until its sessions have ended or an uplink that it uses
 * goes down.
 *
 * Place: cm.c calls it for sessions, observers.c when the switch changes.
 *
 * Trust: a session may name only its port's QPs.  A native endpoint ends
 * an existing connection if a new one names the same QP of this host. */

struct cm_end;
struct path_decision;
struct port_msg_cm;
struct service;

void cm_native_end_created(struct cm_end *);
void cm_native_end_gone(struct cm_end *);
bool cm_native_listen(struct service *);
void cm_native_unlisten(const struct service *);
int cm_native_send(struct cm_end *, const struct port_msg_cm *,
                   const struct path_decision *);

void cm_native_recheck(void);
void cm_native_let_go(bool end_bridges);
void cm_native_run(void);
void cm_native_wait(void);

#endif /* agent/cm/cm-native.h */
