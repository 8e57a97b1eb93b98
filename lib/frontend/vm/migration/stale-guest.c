/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/stale-guest.h"

#include "endpoint/handover.h"
#include "frontend/vm/vm-private.h"

/* Returns true if 'is_stale' is news to the journal. */
static bool
note(struct vm_device *dev, bool is_stale)
{
    if (is_stale == (dev->journal.head->migration.guest_is_stale != 0)) {
        return false;
    }
    journal_note_stale(&dev->journal, is_stale);
    vm_device_log(dev, is_stale
                  ? "the guest has resumed a state that had run before, so it "
                    "reaches no array; reboot it, or see \"pvrdma-ctl status\""
                  : "the guest is no longer stale");
    return true;
}

void
stale_guest_set(struct vm_device *dev, bool is_stale)
{
    note(dev, is_stale);
    handover_set_stale(dev->core, is_stale);
}

/* Takes the agent's last VM_STALE.  The connections of a guest that turns out
 * to be stale have gone on in another copy of the VM. */
void
stale_guest_follow_agent(struct vm_device *dev)
{
    bool is_stale = handover_get_port(dev->core).is_stale;

    if (note(dev, is_stale) && is_stale) {
        vm_qp_fail_connected(dev);
    }
}
