/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Waking the main loop and the poller. */

#include <sys/eventfd.h>

#include "frontend/vm/vm-private.h"

/* Wakes the main loop.  Async-signal-safe. */
void
vm_device_wake(struct vm_device *dev)
{
    eventfd_write(dev->wake_fd, 1);
}

/* Ends the poller's silence, and its pause if there is one.  Any thread may
 * call. */
void
poller_wake(struct vm_poller *poller)
{
    /* Store, then load: pairs with the reverse order in the poller's
     * take_pause(). */
    atomic_store(&poller->woken, true);
    if (atomic_load(&poller->asleep)
        && atomic_exchange(&poller->asleep, false)) {
        eventfd_write(poller->alarm_fd, 1);
    }
}
