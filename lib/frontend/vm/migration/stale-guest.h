/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_STALE_GUEST_H
#define FRONTEND_VM_MIGRATION_STALE_GUEST_H 1

/* The mark of a stale guest.
 * ==========================
 *
 * A guest that resumes a state which has run before, as after the revert of a
 * snapshot, has caches that are older than its arrays.  The agent finds that
 * out, and refuses the arrays (agent/port/staleness.h).  The device keeps the
 * mark, in the journal and in each image, because the mark belongs to the
 * guest's RAM and has to go wherever that goes.
 *
 * A reset of the VM lifts the mark, and so does the agent's word.  The guest's
 * driver cannot.
 *
 * Place: migration.c sets the mark, pci.c lifts it, and vm-loop.c brings the
 * agent's word.
 *
 * Thread-safety: the device's thread. */

struct vm_device;

void stale_guest_set(struct vm_device *, bool is_stale);
void stale_guest_follow_agent(struct vm_device *);

#endif /* lib/frontend/vm/migration/stale-guest.h */
