/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_SPREAD_H
#define VERBS_SPREAD_H 1

/* Spreading QPs over the lanes of their channel.
 * ==============================================
 *
 * Threads that use different QPs should not wait for each other.  Who uses a
 * QP is told by its thread domain, if it has one; else it is guessed from who
 * finds the QP's lane taken: a poster notes itself in the QP, a poller in the
 * CQ.  Where nobody ever waits nothing is noted and nothing done.
 *
 * When a lane was found taken often enough, the background thread gives one
 * of the users that it knows of the lane, and each other one another lane of
 * the channel, for which it asks the agent if there is none, and lets their
 * QPs move there (qp-move.h).  With as many users as lanes that ends with a
 * lane each.  Of more users the rest stays where it is.
 *
 * Both ends may have threads of their own and different ideas.  Side 0 of the
 * channel leads; the other waits some periods before it acts.  A QP that was
 * moved stays for a while, and longer each time: a QP that several threads
 * share would otherwise move for ever.
 *
 * Place: qp_lock() and cq_poll() note (spread_note_miss()), the background
 * thread decides (spread_run()).
 *
 * Thread-safety: what is noted are atomics and hints.  The rest is guarded by
 * the device's mutex. */

#include <stddef.h>
#include <stdint.h>

struct channel;
struct device;
struct lane;
struct qp;

void spread_run(struct device *, struct lane *const lanes[], size_t n_lanes,
                uint64_t now_ns);
void spread_want_tds(struct device *, uint64_t now_ns);
int spread_timeout(const struct device *);
void spread_bound(struct qp *, uint64_t now_ns);
void spread_arrived(struct qp *, struct lane *, uint64_t now_ns);

#endif /* lib/path/spread.h */
