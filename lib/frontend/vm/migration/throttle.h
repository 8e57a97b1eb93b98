/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_THROTTLE_H
#define FRONTEND_VM_MIGRATION_THROTTLE_H 1

/* Slows peers that write faster than a migration copies.
 * ======================================================
 *
 * QEMU's auto-converge slows only vCPUs.  If a pass over the RAM is as long as
 * the pass before, and the device has written as many pages, the link may have
 * carried just those.  Half of that rate then halves each further pass.
 *
 * The device cannot see the vCPUs' pages.  So a throttle that shortens no pass
 * is lifted.  It is tried again after ever longer rests, since auto-converge
 * may have left the device as the only cause by then.
 *
 * Place: migration.c reports the passes, and sets the core's limit of what it
 * receives (verbs/intake.h).
 *
 * Thread-safety: the device's thread. */

#include <stdint.h>

/* All zeros is a throttle that is off. */
struct throttle {
    uint64_t last_size;         /* Bytes written in the pass before. */
    uint64_t last_ns;           /* How long that took. */
    uint64_t rate;              /* Bytes a second; 0: no limit. */

    /* While there is a limit. */
    uint64_t min_rate;
    uint64_t best_ns;           /* The last pass that was clearly shorter. */
    unsigned int n_vain;        /* Passes since that one. */

    uint64_t n_resting;         /* Passes until a limit may begin again. */
    uint64_t n_rested;          /* The length of the last such rest. */
};

bool throttle_end_pass(struct throttle *, uint64_t size, uint64_t ns);

#endif /* lib/frontend/vm/migration/throttle.h */
