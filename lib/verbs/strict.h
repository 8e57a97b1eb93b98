/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_STRICT_H
#define VERBS_STRICT_H 1

/* The checks of "pvrdma-sandbox --strict".
 * ========================================
 *
 * Each takes away something that the device forgives and an adapter need not.
 * howto/testing-programs describes them, and the sandbox's testing.py has
 * their names in this order.
 *
 * Place: frontend/testing/ implements most of them.  The core asks only off
 * the way of a message.
 *
 * Thread-safety: 'strict_checks' is set before the first device is opened. */

enum strict_check {
    STRICT_SLOTS,
    STRICT_BUFFERS,
    STRICT_FIELDS,
    STRICT_KEYS,
    STRICT_RNR,
    STRICT_GIDS,
    STRICT_PORT_MTU,
    STRICT_PEER_MTU,
    STRICT_READ_DEPTH,
    STRICT_MEMLOCK,
    STRICT_ARMING,

    STRICT_NO_OFFLOAD = 30,     /* An adapter knows no checks and no rules. */
};

/* The largest path MTU, in bytes, on an Ethernet without jumbo frames. */
#define STRICT_MTU 1024

extern unsigned int strict_checks __attribute__((visibility("hidden")));

static inline bool
strict_has(enum strict_check check)
{
    return strict_checks >> check & 1;
}

#endif /* lib/verbs/strict.h */
