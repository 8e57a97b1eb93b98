/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-timers.h"

#include "agent/channel/far-channel-private.h"
#include "agent/port/session.h"
#include "agent/util/deadlines.h"
#include "openvswitch/poll-loop.h"
#include "util.h"

static struct heap timers;
static bool wakes_all;

/* 'c' is due at once. */
void
far_timers_add(struct channel *c)
{
    deadlines_add(&timers, &c->far->timer, 0);
}

void
far_timers_remove(struct channel *c)
{
    heap_remove(&timers, &c->far->timer);
}

void
far_timers_set(const struct channel *c, long long int due)
{
    deadlines_set(&timers, &c->far->timer, due);
}

/* Takes any channel. */
void
far_timers_wake(const struct channel *c)
{
    if (c->far) {
        far_timers_set(c, 0);
    }
}

void
far_timers_wake_session(const struct session *s)
{
    const struct channel_end *end = NULL;

    LIST_FOR_EACH (end, node, &s->ends) {
        far_timers_wake(end->channel);
    }
}

void
far_timers_wake_all(void)
{
    wakes_all = true;
}

/* Returns a channel that is due at 'now', or NULL. */
struct channel *
far_timers_get_due(long long int now)
{
    struct channel_far *far = NULL;

    if (wakes_all) {
        wakes_all = false;
        HEAP_FOR_EACH (far, timer, &timers) {
            heap_raw_change(&far->timer, LLONG_MAX);    /* Equal: a heap. */
        }
    }
    if (deadlines_get_first(&timers) > now) {
        return NULL;
    }
    far = CONTAINER_OF(heap_max(&timers), struct channel_far, timer);
    return far->streams[0].channel;
}

void
far_timers_wait(void)
{
    poll_timer_wait_until(wakes_all ? 0 : deadlines_get_first(&timers));
}
