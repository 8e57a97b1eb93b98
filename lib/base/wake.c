/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/wake.h"

#include <stddef.h>
#include <stdint.h>

#include "base/syscalls.h"

static __thread struct wake_list *deferred;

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

/* Makes the remaining wake-ups of a wake_flush() that another thread has begun
 * on 'list'. */
void
wake_help(struct wake_list *list)
{
    for (int i = 0; i < WAKE_MAX_DEFERRED && atomic_load(&list->n_due); i++) {
        struct wake wake = { .n_pending = NULL };

        spin_lock(&list->lock);
        if (atomic_load(&list->n_due)) {
            wake = list->wakes[list->n - atomic_load(&list->n_due)];
            atomic_fetch_sub(&list->n_due, 1);
        }
        spin_unlock(&list->lock);
        if (wake.n_pending) {
            wake_eventfd(wake);
        }
    }
}

/* Returns the number of wake-ups. */
unsigned int
wake_flush(void)
{
    struct wake_list *list = deferred;

    deferred = NULL;
    if (list->n) {
        atomic_store(&list->n_due, list->n);
        wake_help(list);
    }
    return list->n;
}
