/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_PATH_WATCH_H
#define AGENT_GATEWAY_PATH_WATCH_H 1

/* When a VM's path to one address of an array is lost.
 * ====================================================
 *
 * A path is *wanted* if the port declares it, if the guest has asked for it,
 * or if a fault has ended it.  A wanted path that is not live is lost:
 *
 *   - at once, when a gateway reports a fault;
 *   - PATH_WATCH_QUIET_MS after the guest's attempt has ended without a path,
 *     and PATH_WATCH_ATTEMPT_MS after its beginning;
 *   - PATH_WATCH_QUIET_MS after a declared path has ended;
 *   - when the guest's time to connect a declared path is over.
 *
 * It stays lost until it is live.  A guest that has only asked for an admin
 * queue, as for a discovery, wants no more once it has had that.
 *
 * Place: vm-paths.c.  No I/O and no clock; times are in milliseconds. */

#include "wire/path-cause.h"

/* Linux waits twice as long before it tries again, so each attempt counts. */
#define PATH_WATCH_QUIET_MS 5000

/* Linux gives a command of the admin queue as long. */
#define PATH_WATCH_ATTEMPT_MS 60000

enum path_watch_state {
    PATH_WATCH_IDLE,            /* Not wanted.  The watch may be freed. */
    PATH_WATCH_LIVE,
    PATH_WATCH_AWAITED,         /* Declared, and the guest has not asked. */
    PATH_WATCH_TRIED,           /* The guest has asked. */
    PATH_WATCH_LOST,
};

/* All zeros at first. */
struct path_watch {
    enum path_watch_state state;
    enum path_cause cause;      /* The best that is known. */
    bool needs_io;              /* An admin queue does not satisfy it. */
    bool is_declared;           /* At the last step. */
    long long int due;          /* Of the loss, if AWAITED or TRIED... */
    long long int limit;        /* ...which is never put off beyond this. */
};

struct path_facts {
    bool is_declared;
    bool is_live_here;          /* This host has an I/O queue. */
    bool is_live_elsewhere;     /* Another's rows say so.  Those outlast it. */
    bool has_admin;             /* This host has a live admin queue. */
    bool is_busy;               /* It has any queue, or a handover runs. */
    long long int connect_by;   /* The end of the time for a declared path. */
};

void path_watch_request(struct path_watch *, bool is_io, long long int now);
void path_watch_end(struct path_watch *, enum path_cause);
void path_watch_step(struct path_watch *, const struct path_facts *,
                     long long int now);

#endif /* agent/gateway/path-watch.h */
