/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/crowd.h"

#include <string.h>

#include "util.h"

/* Returns the one of 'crowd' that has to go so that there is room for one more
 * from 'newcomer', or NULL if there is. */
struct crowd_member *
crowd_find_surplus(const struct ovs_list *crowd,
                   const struct in6_addr *newcomer)
{
    struct crowd_member *member, *eldest = NULL, *eldest_same = NULL;
    size_t n = 0, n_same = 0;

    LIST_FOR_EACH (member, node, crowd) {
        eldest = eldest ? eldest : member;
        n++;
        if (!memcmp(&member->address, newcomer, sizeof *newcomer)) {
            eldest_same = eldest_same ? eldest_same : member;
            n_same++;
        }
    }
    return (n_same >= CROWD_MAX_PER_SOURCE ? eldest_same
            : n >= CROWD_MAX ? eldest : NULL);
}
