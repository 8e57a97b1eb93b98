/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/last-state.h"

#include "agent/cluster/claims.h"
#include "util.h"

/* A host ends its turn by itself, and takes the first one without a VM.  So
 * neither of those outdates a record. */
static uint64_t
get_last_turn(uint64_t turn)
{
    return MAX(turn, CLAIMS_FIRST_TURN) | 1;
}

/* This host has saved or loaded 'image' in 'turn', which is 0 for a port with
 * one host. */
void
last_state_note_image(struct last_state *own, uint64_t image, uint64_t turn)
{
    *own = (struct last_state) { .is_known = true, .image = image,
                                 .turn = get_last_turn(turn),
                                 .copy = VM_COPY_WAITS };
}

/* A VM runs on this host in 'turn', and has the port. */
void
last_state_note_run(struct last_state *own, uint64_t turn)
{
    *own = (struct last_state) { .is_known = true,
                                 .turn = get_last_turn(turn) };
}

static bool
is_outdated(const struct last_state *own, const struct last_state *holder)
{
    return holder->turn > own->turn;
}

/* Drops the record 'own' if it is outdated, so that it does not count again
 * when that host has gone.  'holder' is the word of the host with the latest
 * turn, or all zeros if that is no other host. */
void
last_state_follow(struct last_state *own, const struct last_state *holder)
{
    if (is_outdated(own, holder)) {
        *own = (struct last_state) {
            .copy = own->copy ? VM_COPY_OVERTAKEN : VM_COPY_NONE,
        };
    }
}

/* Has the VM run since it was saved as 'image'?  'holder' is as above. */
bool
last_state_has_run(const struct last_state *own,
                   const struct last_state *holder, uint64_t image)
{
    const struct last_state *last = is_outdated(own, holder) ? holder : own;

    return last->is_known && last->image != image;
}
