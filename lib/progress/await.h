/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_AWAIT_H
#define VERBS_AWAIT_H 1

/* Waiting for a completion in the thread that wants it.
 * =====================================================
 *
 * A message that passes the progress thread costs two context switches.  So a
 * thread that waits for an event sleeps on the lanes of its CQs, and takes
 * their messages until one gives an event.  The progress thread treats it as a
 * poller: it leaves the lanes alone, but checks that visits go on.  Nothing
 * therefore depends on the waiting thread, which may be cancelled or stay
 * away.
 *
 * The thread keeps a lane in this way only while that pays (deferral.h).
 * Otherwise the lane stays with the progress thread, and the waiting thread
 * at most looks at it while it spins.
 *
 * Three kinds of lane stay with the progress thread, which alone hears of
 * their messages: those of an adapter, those of a process with itself, and
 * those that share a doorbell.
 *
 * A blocking call wants one event.  An event loop wants all that are there,
 * and its replies to those of one stream are sent together.
 *
 * Place: between a front end's waiting call and lane_visit().
 *
 *     await_init(&await, away_ns, n_taken);
 *     for each armed CQ:  await_add(&await, cq)
 *     while (no event && the waiter spins && await_look(&await))
 *     do {
 *         await_serve(&await);         // May call the CQs' event operation.
 *     } while (no event && await_sleep(&await, fd, max_ns));
 *
 * Thread-safety: a struct await is its thread's; lanes live as long as the
 * device. */

#include <poll.h>
#include <stdbool.h>
#include <stdint.h>

#include "verbs/deferral.h"

struct cq;
struct lane;

#define AWAIT_MAX_LANES 8

struct await {
    struct lane *lanes[AWAIT_MAX_LANES];
    unsigned int n;
    unsigned int kept;          /* A bit for each of 'lanes' that it keeps. */
    unsigned int n_looks;       /* Calls of await_look(). */
    unsigned int n_events;      /* That the visits have given. */
    bool is_loop;               /* Set after await_init(). */
    bool has_slept;             /* So doorbells may have rung. */
    uint64_t away_ns;           /* Since the last wait; 0: it goes on. */
    unsigned int n_taken;       /* Events that were handled in that time. */
    int64_t timeout_ns;         /* For the next sleep; -1: none. */
    struct pollfd fds[AWAIT_MAX_LANES + 1];     /* The last is not ours. */
};

void await_init(struct await *, uint64_t away_ns, unsigned int n_taken);
void await_note_return(const struct await *, struct lane *);
bool await_add(struct await *, const struct cq *);
bool await_add_lane(struct await *, struct lane *);
bool await_look(struct await *);
void await_serve(struct await *);
void await_end(struct await *);
bool await_sleep(struct await *, int fd, uint64_t max_ns);
void await_leave(struct await *);
void await_leave_lane(struct lane *);
void await_note_cq_event(const struct cq *, uint64_t now_ns);

/* For event loops. */
void await_begin_round(struct await *, unsigned int n_ready);
void await_note_event(struct lane *, bool must_send);

#endif /* lib/progress/await.h */
