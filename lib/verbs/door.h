/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_DOOR_H
#define VERBS_DOOR_H 1

/* Access to a key that can be taken back at any time.
 * ===================================================
 *
 * Memory windows and fast regions change while lanes use them.  What is behind
 * a door is written only while it is shut, and read only from inside.
 *
 * Thread-safety: any thread may enter.  The owner serializes opening and
 * shutting. */

#include <stdatomic.h>
#include <stdint.h>

#include "base/spinlock.h"

struct door {
    _Atomic bool open;
    _Atomic uint32_t n_inside;  /* Accesses in progress. */
};

static inline bool
door_is_open(const struct door *door)
{
    return atomic_load(&door->open);
}

static inline void
door_open(struct door *door)
{
    atomic_store(&door->open, true);
}

/* Returns when nobody is inside or can come in. */
static inline void
door_shut(struct door *door)
{
    /* Store, then load: pairs with the reverse order in door_enter(). */
    atomic_store(&door->open, false);
    for (unsigned int i = 1; atomic_load(&door->n_inside); i++) {
        spin_back_off(i);
    }
}

static inline void
door_leave(struct door *door)
{
    atomic_fetch_sub_explicit(&door->n_inside, 1, memory_order_release);
}

/* Returns true if the caller is inside, and has to leave.  The first test
 * keeps a stream of refused accesses from delaying door_shut(). */
static inline bool
door_enter(struct door *door)
{
    if (door_is_open(door)) {
        atomic_fetch_add(&door->n_inside, 1);
        if (door_is_open(door)) {
            return true;
        }
        door_leave(door);
    }
    return false;
}

#endif /* lib/verbs/door.h */
