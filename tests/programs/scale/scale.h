/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRAMS_SCALE_SCALE_H
#define PROGRAMS_SCALE_SCALE_H 1

/* What rank.c and queues.c share.  Each reads commands on its standard input,
 * answers as verbs-peer does, and sleeps while it waits. */

#include <errno.h>
#include <infiniband/verbs.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CHECK(CONDITION) check(CONDITION, #CONDITION)

static inline void
check(bool ok, const char *what)
{
    if (!ok) {
        printf("failed: %s: %s\n", what, strerror(errno));
        exit(EXIT_FAILURE);
    }
}

/* Returns an armed CQ with a channel of its own. */
static inline struct ibv_cq *
create_cq(struct ibv_context *context, int depth)
{
    struct ibv_comp_channel *channel = ibv_create_comp_channel(context);
    struct ibv_cq *cq = ibv_create_cq(context, depth, NULL, channel, 0);

    CHECK(channel && cq && !ibv_req_notify_cq(cq, 0));
    return cq;
}

static inline void
await_event(struct ibv_cq *cq)
{
    void *context = NULL;

    CHECK(!ibv_get_cq_event(cq->channel, &cq, &context));
    ibv_ack_cq_events(cq, 1);
    CHECK(!ibv_req_notify_cq(cq, 0));
}

#endif /* programs/scale/scale.h */
