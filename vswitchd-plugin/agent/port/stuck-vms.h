/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_STUCK_VMS_H
#define AGENT_PORT_STUCK_VMS_H 1

/* VMs whose QEMU does not let them leave this host.
 * =================================================
 *
 * Keeps each port's verdict by the rule of common/qemu-verdict.h.  It is in
 * the port's memory, which outlasts the agent as the VM does.  A device needs
 * the agent between two QEMUs, so no agent misses the end of a VM.
 *
 * A migration's destination starts its QEMU first, so its binding has the
 * verdict when the source's device asks.  The source refuses then, which
 * unlike a refusal by the destination never loses the VM.
 *
 * Place: agent/handlers.c brings the device's reports, and connect/vm-leave.c
 * its questions.
 *
 * Trust: a session changes only the verdict of its own port. */

#include "common/qemu-verdict.h"

struct ds;
struct port;
struct port_msg_hdr;
struct session;

struct stuck_vm {
    enum vm_qemu qemu;
    const char *shown;          /* The name of 'qemu' if that is stuck and a
                                 * device is attached, or else NULL. */
    bool is_allowed;            /* It may migrate to a QEMU that blocks. */
};

void stuck_vms_run(void);
void stuck_vms_update(struct port *);
void stuck_vms_handle_state(struct session *, const struct port_msg_hdr *,
                            int fds[]);

char *stuck_vms_allow(struct port *);
bool stuck_vms_refuse_migration(const struct port *, struct ds *detail);

#endif /* agent/port/stuck-vms.h */
