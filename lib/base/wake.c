/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/wake.h"

#include <stddef.h>
#include <stdint.h>

#include "base/syscalls.h"

static thread_local struct wake_list *deferred;

/* An eventfd's write blocks only near 2^64. */
void
wake_eventfd(struct wake wake)
{
    const uint64_t one = 1;

    if (deferred && deferred->n < WAKE_MAX_DEFERRED) {
        deferred->wakes[deferred->n++] = wake;
    } else {
        sys_write(wake.eventfd, &one, sizeof one);
        atomic_fetch_sub(wake.n_pending, 1);
    }
}

/* Collects this thread's wake-ups in 'list', until wake_flush(). */
void
wake_defer(struct wake_list *list)
{
    list->n = 0;
    deferred = list;
}

/* Returns the number of wake-ups. */
unsigned int
wake_flush(void)
{
    struct wake_list *list = deferred;

    deferred = NULL;
    for (unsigned int i = 0; i < list->n; i++) {
        wake_eventfd(list->wakes[i]);
    }
    return list->n;
}
