/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_THROTTLE_H
#define FRONTEND_VM_MIGRATION_THROTTLE_H 1

/* Slows peers that write faster than a migration copies.
 * ======================================================
 *
 * QEMU's auto-converge slows only vCPUs.  If the device has written as many
 * pages in one pass over the RAM as in the pass before, the link has carried
 * about that many in that time.  Half of that rate halves each further pass.
 *
 * Place: migration.c reports the passes, and sets the core's limit of what it
 * receives (verbs/intake.h).
 *
 * Thread-safety: the device's thread. */

#include <stdbool.h>
#include <stdint.h>

/* All zeros is a throttle that is off. */
struct throttle {
    uint64_t last_size;         /* Bytes written in the pass before. */
    uint64_t rate;              /* Bytes a second; 0: no limit. */
    uint64_t min_rate;
};

bool throttle_end_pass(struct throttle *, uint64_t size, uint64_t ns);

#endif /* lib/frontend/vm/migration/throttle.h */
