/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_WAKE_H
#define BASE_WAKE_H 1

/* Waking a thread after the lock that it will need is free.
 * =========================================================
 *
 * A woken thread often preempts its waker.  If it then finds the waker's lock
 * taken it yields, and on a busy processor waits for a whole time slice.
 *
 * Place: the progress thread defers while it holds a lane.
 *
 * Thread-safety: a list has one owner. */

#include <stdatomic.h>

#define WAKE_MAX_DEFERRED 64

/* All zeros is an empty list. */
struct wake_list {
    unsigned int n;
    struct wake {
        int eventfd;
        _Atomic unsigned int *n_pending;    /* Decremented after the write. */
    } wakes[WAKE_MAX_DEFERRED];
};

void wake_eventfd(struct wake);
void wake_defer(struct wake_list *);
unsigned int wake_flush(void);

#endif /* lib/base/wake.h */
