/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/lease.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "util.h"

/* Prepares '*space', empty; the first block begins at or after 'cursor'. */
void
lease_space_init(struct lease_space *space, uint32_t cursor)
{
    memset(space, 0, sizeof *space);
    space->cursor = (cursor < LEASE_QPN_MIN || cursor > LEASE_QPN_MAX
                     ? LEASE_QPN_FIRST : cursor);
}

void
lease_space_uninit(struct lease_space *space)
{
    free(space->leases);
    memset(space, 0, sizeof *space);
}

/* Returns the index of the first lease that ends after 'qpn'. */
static size_t
find_index(const struct lease_space *space, uint32_t qpn)
{
    size_t low = 0, high = space->n;

    while (low < high) {
        size_t mid = low + (high - low) / 2;
        const struct lease *l = &space->leases[mid];

        if (l->first + l->count > qpn) {
            high = mid;
        } else {
            low = mid + 1;
        }
    }
    return low;
}

/* Finds 'count' free numbers in a row from 'from' up.  Returns the first, or
 * 0 if there are none. */
static uint32_t
find_free(const struct lease_space *space, uint32_t from, uint32_t count)
{
    uint32_t qpn = from;

    for (size_t i = find_index(space, from); ; i++) {
        uint32_t end = (i < space->n ? space->leases[i].first
                        : LEASE_QPN_MAX + 1);
        if (end >= qpn && end - qpn >= count) {
            return qpn;
        }
        if (i >= space->n) {
            return 0;
        }
        qpn = space->leases[i].first + space->leases[i].count;
    }
}

/* Leases 'count' numbers, from 'first' or, if that is 0, from anywhere, to
 * 'owner', and stores the lease into '*leasep', to be used until the next
 * change of 'space' only.
 *
 * Returns 0; EINVAL for a reserved number or an impossible count, EADDRINUSE
 * if one of the numbers is taken, ENOSPC if no such block is free. */
int
lease_take(struct lease_space *space, uint32_t first, uint32_t count,
           void *owner, struct lease **leasep)
{
    if (!count || count > LEASE_MAX_BLOCK) {
        return EINVAL;
    }
    if (first) {
        if (first < LEASE_QPN_MIN || first > LEASE_QPN_MAX
            || count > LEASE_QPN_MAX - first + 1) {
            return EINVAL;
        }
        if (find_free(space, first, count) != first) {
            return EADDRINUSE;
        }
    } else {
        first = find_free(space, space->cursor, count);
        if (!first) {
            first = find_free(space, LEASE_QPN_FIRST, count);
        }
        if (!first) {
            return ENOSPC;
        }
        space->cursor = (first + count > LEASE_QPN_MAX ? LEASE_QPN_FIRST
                         : first + count);
    }

    if (space->n >= space->allocated) {
        space->leases = x2nrealloc(space->leases, &space->allocated,
                                   sizeof *space->leases);
    }
    size_t i = find_index(space, first);
    memmove(&space->leases[i + 1], &space->leases[i],
            (space->n - i) * sizeof *space->leases);
    space->leases[i] = (struct lease) {
        .first = first, .count = count, .owner = owner,
    };
    space->n++;
    space->n_qpns += count;
    *leasep = &space->leases[i];
    return 0;
}

/* Returns the lease that 'qpn' belongs to, or NULL.  To be used until the
 * next change of 'space' only. */
struct lease *
lease_lookup(const struct lease_space *space, uint32_t qpn)
{
    size_t i = find_index(space, qpn);

    return i < space->n && space->leases[i].first <= qpn
           ? &space->leases[i] : NULL;
}

/* Gives the lease that begins with 'first' back, if 'owner' has it.  Returns
 * true if so. */
bool
lease_release(struct lease_space *space, uint32_t first, const void *owner)
{
    size_t i = find_index(space, first);

    if (i >= space->n || space->leases[i].first != first
        || space->leases[i].owner != owner) {
        return false;
    }
    space->n_qpns -= space->leases[i].count;
    space->n--;
    memmove(&space->leases[i], &space->leases[i + 1],
            (space->n - i) * sizeof *space->leases);
    return true;
}

/* Gives all leases of 'owner' back. */
void
lease_release_all(struct lease_space *space, const void *owner)
{
    size_t n = 0;

    for (size_t i = 0; i < space->n; i++) {
        if (space->leases[i].owner == owner) {
            space->n_qpns -= space->leases[i].count;
        } else {
            space->leases[n++] = space->leases[i];
        }
    }
    space->n = n;
}
