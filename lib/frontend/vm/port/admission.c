/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/port/admission.h"

#include <stdlib.h>
#include <string.h>

/* Leaves 'a' empty. */
void
admission_uninit(struct admission *a)
{
    free(a->ranges);
    free(a->next);
    *a = (struct admission) { .ranges = NULL };
}

/* Takes the next part of a list.  Returns true if another list is in force
 * now.  After a gap, or without memory, that is the empty one. */
bool
admission_update(struct admission *a, const struct port_msg_roce_link *msg)
{
    if (!msg->offset) {
        free(a->next);
        a->next = msg->n_ranges && msg->n_ranges <= PORT_ROCE_MAX_RANGES
                  ? calloc(msg->n_ranges, sizeof *a->next) : NULL;
        a->n_next = msg->n_ranges;
        a->n_received = 0;
    }
    if (!a->next || msg->offset != a->n_received
        || msg->n_ranges != a->n_next) {
        admission_uninit(a);
        return true;
    }

    uint32_t n = a->n_next - a->n_received;
    n = n < PORT_ROCE_RANGES ? n : PORT_ROCE_RANGES;
    memcpy(&a->next[a->n_received], msg->ranges, n * sizeof *a->next);
    a->n_received += n;
    if (a->n_received < a->n_next) {
        return false;
    }
    free(a->ranges);
    *a = (struct admission) { .ranges = a->next, .n_ranges = a->n_next };
    return true;
}

static int
compare_with_range(const void *gid, const void *range_)
{
    const struct port_gid_range *range = range_;

    return memcmp(gid, range->first, sizeof range->first) < 0 ? -1
           : memcmp(gid, range->last, sizeof range->last) > 0;
}

bool
admission_has(const struct admission *a, const uint8_t gid[16])
{
    return a->n_ranges && bsearch(gid, a->ranges, a->n_ranges,
                                  sizeof *a->ranges, compare_with_range);
}
