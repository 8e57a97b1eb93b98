/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_STALENESS_H
#define AGENT_PORT_STALENESS_H 1

/* Guests whose state has run before.
 * ==================================
 *
 * Such a guest has caches that are older than its arrays, and its next write
 * would spoil a file system.  The path rules refuse it all native endpoints.
 *
 * This module finds a guest stale by the rule of last-state.h, and keeps the
 * records in STATE_FILE_VMS, since a saved VM outlives the host's reboot:
 *
 *     {"version": 1, "ports": {"vm1": {"image": 4711, "turn": 3}}}
 *
 * The mark itself is the device's, which repeats it in each session (VM_STALE
 * of wire/port-msg-vm.h).
 *
 * Place: vm-session.c and connect/vm-leave.c bring the events, and tell the
 * device.
 *
 * Trust: a session can set or lift only its own mark. */

#include "agent/port/last-state.h"
#include "wire/port-msg-vm.h"

struct port;
struct session;

struct staleness {
    struct last_state last;     /* This host's record. */
    char *refusal;              /* Cause and remedy, while the VM is stale and
                                 * its VLAN has native endpoints; or NULL. */
};

void staleness_init(struct port *);
void staleness_uninit(struct port *);
void staleness_forget(struct port *);
struct session *staleness_update(struct port *);
void staleness_announce(const struct port *, const char *news);

void staleness_note_presence(const struct session *, uint32_t presence);
void staleness_note_saved(struct port *, uint64_t image);
void staleness_note_taken(struct port *, uint64_t turn);
enum port_vm_answer staleness_judge_arrival(const struct session *,
                                            uint64_t image,
                                            enum port_vm_answer);

#endif /* agent/port/staleness.h */
