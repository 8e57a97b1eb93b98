/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_AWAIT_H
#define VERBS_AWAIT_H 1

/* Waiting for a completion in the thread that wants it.
 * =====================================================
 *
 * Who sleeps until a CQ has a completion would be woken by the background
 * thread, which the socket or the doorbell woke: two switches for one message,
 * and what that thread does on the way.  So he sleeps over the lanes of his
 * CQs himself, takes what comes on them, and goes on sleeping until an event
 * came of it.  He is a poller whose looks are rare (lane_count_polls()), and
 * the background thread treats him as one: it leaves the lane to him, but
 * looks whether he still comes.  So nothing depends on him: he may be
 * cancelled, or do something else for a while.
 *
 * Lanes of which only the background thread knows when there is something are
 * left to it: those by a device, those of a process with itself, and those of
 * a channel that has several lanes over shared memory and one doorbell.
 *
 * Place: between a front end's blocking call and lane_progress().
 *
 *     do {
 *         await_init(&await, away_ns);
 *         for each armed CQ:  await_add(&await, cq)
 *         await_serve(&await);         // May call the CQs' event operation.
 *     } while (no event && await_sleep(&await, fd, max_ns));
 *
 * Thread-safety: a struct await is its thread's; lanes live as long as the
 * device. */

#include <poll.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/clock.h"

struct cq;
struct lane;

#define AWAIT_MAX_LANES 8

struct await {
    struct lane *lanes[AWAIT_MAX_LANES];
    unsigned int n;
    unsigned int n_looks;       /* Calls of await_look(). */
    uint64_t away_ns;           /* Since he was woken last. */
    int64_t timeout_ns;         /* For the next sleep; -1: none. */
    struct pollfd fds[AWAIT_MAX_LANES + 1];     /* The last is not ours. */
};

void await_init(struct await *, uint64_t away_ns);
bool await_add(struct await *, const struct cq *);
bool await_look(struct await *);
void await_serve(struct await *);
void await_end(struct await *);
bool await_sleep(struct await *, int fd, uint64_t max_ns);
void await_leave(struct await *);

#endif /* lib/progress/await.h */
