/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_QP_GOAL_H
#define VERBS_QP_GOAL_H 1

/* The channel that a live QP pair is to be on.
 * ============================================
 *
 * Policy changes, and the agent gives a bound pair another channel (BOUND with
 * PORT_BOUND_MOVE).  Both ends note it as the QP's goal; the end with side 0
 * begins a move (qp-move.h), again and again until it comes about: an attempt
 * holds the QP for a second at most.  Who has arrived tells the agent by
 * repeating its wish, with the new channel; when both have, the agent ends the
 * old one.
 *
 *     BOUND, move --> goal --> qp_move_to() --> declined: again, soon
 *                                          \-> arrived: CONNECT
 *
 * Where the goal is a device both first make what they will be there, and the
 * QP runs on meanwhile: shadow-join.c.  From a device both leave by
 * themselves: shadow-leave.c.
 *
 * The goal stays noted, so that a QP whose move to an older goal comes about
 * late moves on.
 *
 * Thread-safety: the device's mutex is held throughout. */

#include <stdbool.h>
#include <stdint.h>

#include "verbs/qp.h"

struct channel;
struct device;

struct qp_goal {
    bool asks;                  /* We begin, not the peer. */
    bool arrived;               /* The agent is to be told... */
    bool stays;                 /* ...when it is clear that a move that was
                                 * begun before takes it nowhere else. */
};

ROOM_ACCESSOR(qp_goal, struct qp_goal, struct qp, goal_room)

void qp_goal_set(struct qp *, struct channel *, bool asks);
void qp_goal_wake(struct qp *);
void qp_goal_arrived(struct qp *);
struct lane *qp_goal_lane(const struct qp *);
void qp_goal_run(struct device *, uint64_t now_ns);
int qp_goal_timeout_ms(const struct device *, uint64_t now_ns);
void qp_goal_end_channel(struct device *, const struct channel *);

#endif /* lib/path/qp-goal.h */
