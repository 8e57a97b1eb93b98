/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_LAST_STATE_H
#define AGENT_PORT_LAST_STATE_H 1

/* Has a saved state of a VM run before?
 * =====================================
 *
 * A host records the last state that it has seen of a port's VM: the number of
 * an image, or that the VM has run.  An image has run before if the latest
 * record names anything else.  Records are ordered by the port's turns
 * (agent/cluster/ownership.h), since a VM runs only with a turn.
 *
 * Without a record no image counts as having run, so an ordinary restore is
 * not refused because a host has lost its memory.
 *
 * Place: staleness.c keeps the records.  This module has no I/O and no clock.
 */

#include <stdint.h>

/* Is there a copy of the VM on this host that may go on from an image? */
enum vm_copy {
    VM_COPY_NONE,
    VM_COPY_WAITS,              /* It was saved or loaded here. */
    VM_COPY_OVERTAKEN,          /* Another host has run the VM since. */
};

/* All zeros: no record. */
struct last_state {
    bool is_known;
    uint64_t image;             /* 0: the VM has run. */
    uint64_t turn;              /* A later one outdates the record. */
    enum vm_copy copy;          /* Is not stored. */
};

void last_state_note_image(struct last_state *, uint64_t image, uint64_t turn);
void last_state_note_run(struct last_state *, uint64_t turn);
void last_state_follow(struct last_state *, const struct last_state *holder);
bool last_state_has_run(const struct last_state *,
                        const struct last_state *holder, uint64_t image);

#endif /* agent/port/last-state.h */
