/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "agent/gateway/path-watch.h"

#include <sys/param.h>

static void
begin_wait(struct path_watch *w, enum path_watch_state state,
           long long int now)
{
    w->state = state;
    w->due = now + PATH_WATCH_QUIET_MS;
    w->limit = now + PATH_WATCH_ATTEMPT_MS;
}

/* The guest asks for a queue, and this host has none of that kind live. */
void
path_watch_request(struct path_watch *w, bool is_io, long long int now)
{
    if (w->state == PATH_WATCH_TRIED || w->state == PATH_WATCH_LOST) {
        w->needs_io |= is_io;
    } else {
        begin_wait(w, PATH_WATCH_TRIED, now);
        w->cause = PATH_CAUSE_UNKNOWN;
        w->needs_io = is_io;
    }
}

/* A gateway of this host has ended a queue.  A discovery goes with each
 * attempt of nvme-cli, and says less than the refusal of that attempt. */
void
path_watch_end(struct path_watch *w, enum path_cause cause)
{
    if (w->state != PATH_WATCH_IDLE
        && (path_cause_is_fault(cause) || !path_cause_is_refusal(w->cause))) {
        w->cause = cause;
    }
}

/* Has the guest had all that it has asked for? */
static bool
is_satisfied(const struct path_watch *w, const struct path_facts *facts)
{
    bool had_admin = facts->has_admin || w->cause == PATH_CAUSE_NOT_OFFERED;

    return (!facts->is_declared || facts->is_live_elsewhere)
           && (w->cause == PATH_CAUSE_DISCONNECTED
               || w->cause == PATH_CAUSE_WITHDRAWN
               || (had_admin && !w->needs_io));
}

static void
leave_live(struct path_watch *w, const struct path_facts *facts,
           long long int now)
{
    w->needs_io = true;
    if (path_cause_is_fault(w->cause)) {
        w->state = PATH_WATCH_LOST;
    } else if (facts->is_declared) {
        begin_wait(w, PATH_WATCH_AWAITED, now);
    } else {
        *w = (struct path_watch) {};
    }
}

void
path_watch_step(struct path_watch *w, const struct path_facts *facts,
                long long int now)
{
    bool has_asked = w->state == PATH_WATCH_TRIED
                     || w->state == PATH_WATCH_LOST;

    if ((has_asked && is_satisfied(w, facts))
        || (w->is_declared && !facts->is_declared)) {
        *w = (struct path_watch) {};
        has_asked = false;
    }
    w->is_declared = facts->is_declared;

    if (facts->is_live_here || (facts->is_live_elsewhere && !has_asked)) {
        w->cause = PATH_CAUSE_UNKNOWN;
        w->state = PATH_WATCH_LIVE;
    } else if (w->state == PATH_WATCH_LIVE) {
        leave_live(w, facts, now);
    } else if (w->state == PATH_WATCH_IDLE && facts->is_declared) {
        w->state = PATH_WATCH_AWAITED;
        w->cause = PATH_CAUSE_NOT_TRIED;
        w->due = w->limit = facts->connect_by;
    }

    if (w->state == PATH_WATCH_AWAITED || w->state == PATH_WATCH_TRIED) {
        if (facts->is_busy) {
            w->due = MIN(MAX(w->due, now + PATH_WATCH_QUIET_MS), w->limit);
        }
        if (now >= w->due || path_cause_is_fault(w->cause)) {
            w->state = PATH_WATCH_LOST;
        }
    }
}
