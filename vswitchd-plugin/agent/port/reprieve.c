/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/reprieve.h"

#include <limits.h>

#include "util.h"

void
reprieve_init(struct reprieve *r)
{
    *r = (struct reprieve) { .due = LLONG_MAX };
    sset_init(&r->peers);
}

void
reprieve_uninit(struct reprieve *r)
{
    sset_destroy(&r->peers);
}

bool
reprieve_is_active(const struct reprieve *r)
{
    return r->is_surveying || !sset_is_empty(&r->peers);
}

/* Gives 'r' a state, in which a null 'peers' stands for none.  Returns true if
 * that is a change. */
bool
reprieve_set(struct reprieve *r, bool is_surveying, const struct sset *peers)
{
    if (r->is_surveying == is_surveying
        && (peers ? sset_equals(peers, &r->peers)
                  : sset_is_empty(&r->peers))) {
        return false;
    }
    reprieve_uninit(r);
    reprieve_init(r);
    r->is_surveying = is_surveying;
    if (peers) {
        sset_clone(&r->peers, peers);
    }
    return true;
}

/* 'is_here' says that this host has the port, and 'is_used' that a program or
 * a VM has it, or is about to come back. */
enum reprieve_step
reprieve_step(struct reprieve *r, bool is_here, bool is_used,
              long long int now)
{
    bool was_surveying = r->is_surveying;

    if (!reprieve_is_active(r) || !is_here || (is_used && !was_surveying)) {
        r->due = LLONG_MAX;
        return REPRIEVE_WAITS;
    }
    r->due = MIN(r->due, now + REPRIEVE_MS);
    if (now < r->due) {
        return REPRIEVE_WAITS;
    }
    reprieve_set(r, false, NULL);
    return was_surveying ? REPRIEVE_SURVEYED : REPRIEVE_ENDED;
}
