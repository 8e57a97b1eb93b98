/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_STREAM_ATTEMPT_WINDOW_H
#define AGENT_STREAM_ATTEMPT_WINDOW_H 1

/* The window of attempts at streams to a host.
 * ============================================
 *
 * Attempts that all start at once all end late, miss their deadlines, and
 * start again.  So only ATTEMPT_WINDOW run at a time for each peer host.  The
 * others wait in a queue for each port, where no deadline runs.
 *
 * The ports take turns.  A port without a running attempt may exceed the
 * window, so that another port's slow endpoints do not hold it up.
 *
 * Place: agent/channel/far-stream.c.
 *
 * Thread-safety: the main thread's.  No I/O and no clock. */

#include "openvswitch/list.h"

#define ATTEMPT_WINDOW 32

/* All zeros is one that neither waits nor runs. */
struct attempt {
    struct attempt_queue *queue;        /* Of its host and port, or NULL. */
    struct ovs_list node;               /* In that queue, if 'is_queued'. */
    bool is_queued;
};

bool attempt_begin(struct attempt *, const char *host, const char *port,
                   bool is_urgent);
void attempt_end(struct attempt *, bool has_failed);
bool attempt_follows_failure(const struct attempt *);

bool attempt_window_has_next(void);
struct attempt *attempt_window_next(void);

#endif /* agent/stream/attempt-window.h */
