/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_SHARE_H
#define AGENT_FAR_SHARE_H 1

/* How much may one host leave here?
 *
 * What hosts say and we keep has a limit for all together.  A host that was
 * broken into could use it up, and shut all others out.  So each may have no
 * more than is still free: one alone gets half, two a third each, and whoever
 * comes finds room.
 *
 * Place: agent/connect/far-wish.c and agent/ud/far-mcast.c count by it. */

#include <stdbool.h>

#include "simap.h"

struct far_share {
    struct simap hosts;         /* What each has. */
    unsigned int n;             /* All that. */
};

#define FAR_SHARE_INITIALIZER(SHARE) \
    { .hosts = SIMAP_INITIALIZER(&(SHARE)->hosts) }

bool far_share_take(struct far_share *, const char *host, unsigned int max);
void far_share_give_back(struct far_share *, const char *host);

#endif /* agent/peer/far-share.h */
