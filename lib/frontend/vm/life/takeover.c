/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The last step of a succession (succession.h): the device goes on. */

#include <string.h>

#include "base/clock.h"
#include "frontend/vm/net/cm-fence.h"
#include "frontend/vm/state/state.h"

/* The rest of succession_start(), which has to wait while the VM may run
 * elsewhere.  Returns 0 or a positive errno, which it has logged. */
int
succession_go_on(struct vm_device *dev)
{
    const struct succession *s = &dev->succession;
    int error = 0;

    if (dev->journal.head->migration.has_run) {
        vm_port_claim(dev);
    }
    pci_follow_master(dev);
    msix_note_change(dev);
    if (dev->active) {
        guest_memory_prove(&dev->memory, dev->core, dev->shared_addr
                           + offsetof(struct abi_shared, driver_version));
    }
    migration_fail_stale(dev);
    if (s->origin != ORIGIN_SAVED) {
        error = state_recover(dev);
        vm_port_report_crash(dev);
    }
    if (s->origin == ORIGIN_LOST) {
        interrupt_event(dev, EVENT_DEVICE_FATAL, 1);
    }

    error = error ? error : state_thaw(dev);
    if (!error && s->origin != ORIGIN_SAVED) {
        vm_stop_run(dev, CM_FENCE_ALL);
    }
    error = error ? error : poller_start(&dev->poller);
    if (error) {
        vm_device_log(dev, "cannot take the VM over: %s", strerror(error));
    } else if (s->origin == ORIGIN_SAVED) {
        int64_t ns = (int64_t) (clock_now_ns() - dev->journal.head->frozen_ns);

        vm_device_log(dev, "the device stood for %.1f ms, with %u QPs in %zu "
                      "bytes of state", (double) ns / CLOCK_NS_PER_MS,
                      dev->qps.n_used, s->n_bytes);
    }
    return error;
}
