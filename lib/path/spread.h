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

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct channel;
struct device;
struct lane;
struct qp;

/* A thread (an address that stands for it) or a thread domain.  0: none. */
typedef uintptr_t spread_user;

/* A QP's part. */
struct spread_qp {
    spread_user td;             /* Its thread domain.  Immutable. */
    _Atomic spread_user user;   /* Who found its lane taken; SPREAD_MANY. */
    uint64_t not_before_ns;     /* It stays so long... */
    uint8_t n_moves;            /* ...which grows with these. */
};

/* A lane's part. */
struct spread_lane {
    _Atomic uint32_t n_misses;  /* Times that it was found taken. */
    _Atomic bool background;    /* It is the background thread that has it. */
    uint32_t seen_misses;       /* 'n_misses' in the last period. */
    uint32_t score;             /* Of misses, fading. */
    uint32_t n_periods;         /* That this is too high. */
    spread_user user;           /* Whose lane it is. */
    uint64_t claimed_ns;        /* Since when. */
};

#define SPREAD_MANY ((spread_user) 1)

/* Returns the user that thread domain 'id' stands for; threads are multiples
 * of 8. */
static inline spread_user
spread_of_td(uint32_t id)
{
    return id ? (spread_user) id << 3 | 4 : 0;
}

spread_user spread_self(void);
void spread_note_miss(struct lane *, _Atomic spread_user *userp);
void spread_run(struct device *, uint64_t now_ns);
void spread_want_tds(struct device *, uint64_t now_ns);
int spread_timeout(const struct device *);
void spread_bound(struct qp *, uint64_t now_ns);
void spread_arrived(struct qp *, struct lane *, uint64_t now_ns);
void spread_lane_reset(struct spread_lane *);

#endif /* lib/path/spread.h */
