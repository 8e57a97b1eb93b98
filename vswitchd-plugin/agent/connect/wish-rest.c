/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/wish-rest.h"

#include "agent/connect/wish.h"
#include "agent/peer/peer-load.h"
#include "agent/util/deadlines.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

#define FIRST_PAUSE_MS 100
#define MAX_DOUBLINGS 3

static struct heap timers;

/* The caller tells the endpoint. */
void
wish_rest_begin(struct wish *w)
{
    int pause_ms = FIRST_PAUSE_MS << MIN(w->rest.n_rests, MAX_DOUBLINGS);

    wish_rest_end(w);
    w->rest.since = time_msec();
    w->rest.n_rests++;
    deadlines_add(&timers, &w->rest.timer, w->rest.since + pause_ms);
}

/* The caller tells the endpoint, by an ANSWER or a BOUND. */
void
wish_rest_end(struct wish *w)
{
    if (w->rest.since) {
        heap_remove(&timers, &w->rest.timer);
        w->rest.since = 0;
    }
}

/* Returns a wish whose pause has ended at 'now', or NULL. */
struct wish *
wish_rest_get_due(long long int now)
{
    return deadlines_get_first(&timers) > now
           ? NULL : CONTAINER_OF(heap_max(&timers), struct wish, rest.timer);
}

/* Returns false if 'w' has rested for as long as it may. */
bool
wish_rest_extend(struct wish *w, long long int now)
{
    deadlines_set(&timers, &w->rest.timer, now + PEER_LOAD_TELL_MS);
    return now < w->rest.since + PEER_LOAD_MAX_WAIT_MS;
}

void
wish_rest_wait(void)
{
    poll_timer_wait_until(deadlines_get_first(&timers));
}
