/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_BRAKE_H
#define FRONTEND_VM_MIGRATION_BRAKE_H 1

/* Slows peers that write faster than a migration copies.
 * ======================================================
 *
 * QEMU's auto-converge slows only vCPUs.  If the device has written as many
 * pages in one pass over the RAM as in the pass before, the link has carried
 * about that many in that time.  Half of that rate halves each further pass.
 *
 * Place: carrier.c reports the passes; this sets the core's limit of what it
 * receives (verbs/intake.h).
 *
 * Thread-safety: the device's thread. */

#include <stdbool.h>
#include <stdint.h>

/* All zeros is a brake that is off. */
struct brake {
    uint64_t last_size;         /* Bytes written in the pass before. */
    uint64_t rate;              /* Bytes a second; 0: no limit. */
    uint64_t min_rate;
};

bool brake_end_pass(struct brake *, uint64_t size, uint64_t ns);

#endif /* lib/frontend/vm/migration/brake.h */
