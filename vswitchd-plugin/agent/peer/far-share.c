/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/far-share.h"

/* 'host' is to have one more, where all have 'max' at most.  Returns false if
 * it may not. */
bool
far_share_take(struct far_share *share, const char *host, unsigned int max)
{
    if (simap_get(&share->hosts, host) >= max - share->n) {
        return false;
    }
    simap_increase(&share->hosts, host, 1);
    share->n++;
    return true;
}

/* 'host' has one less. */
void
far_share_give_back(struct far_share *share, const char *host)
{
    struct simap_node *node = simap_find(&share->hosts, host);

    share->n--;
    if (!--node->data) {
        simap_delete(&share->hosts, node);
    }
}
