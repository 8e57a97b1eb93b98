/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_TURN_H
#define VERBS_TURN_H 1

/* Turns: who sends next on a lane that has no room for all.
 * =========================================================
 *
 * Requesters and responders with replies that wait for room on a lane stand
 * in one line, and are served by deficit round robin (Shreedhar and Varghese,
 * SIGCOMM 1995): each may send TURN_BYTES in its turn, then goes to the end.
 * What it sent beyond, since a segment is not divided, it is short of the next
 * time.  Where the room ends in the midst of a turn, the turn goes on when
 * there is room again.  So of two that always have something to send neither
 * is ever ahead by three turns, whatever sizes their messages have.
 *
 *     nobody in line:  post --> send
 *     else:            post --> [ end of line ... first ] --> send, a turn
 *                                 ^                            |
 *                                 +---- has more to send ------+
 *
 * Nobody overtakes the line, or who posts often would have all room there is;
 * but where nobody stands in line this costs a look at the list.
 *
 * Place: who may have to wait calls turn_begin() before it sends,
 * turn_charge() for what it sent, and then, if it has more, turn_wait() or
 * turn_blocked(); lane_progress() calls turn_run().  UD, which holds another
 * lock meanwhile, asks in its own way: see ud-send.c.
 *
 * Thread-safety: everything here is the lane's holder's. */

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "verbs/lane.h"

struct cq_poller;

/* Bytes of a turn: a segment of the largest size, and what it is charged with
 * for itself. */
#define TURN_MESSAGE 64
#define TURN_BYTES (CHAN_MAX_SEGMENT + TURN_MESSAGE)

/* Turns taken in one go, in place of the pace's, by the only QP of a lane that
 * may burst. */
#define TURNS_BURST 64

typedef void turn_func(struct lane *, struct turn *, struct cq_poller *);

/* A QP has one as requester, and one as responder. */
struct turn {
    struct list node;           /* In lane's 'turns'. */
    turn_func *run;             /* Sends when the turn has come. */
    int32_t credit;             /* Bytes that its owner may still send in its
                                 * turn; negative: what it was beyond. */
    bool blocked;               /* It goes on where it found no room. */
    bool sent;                  /* Something, in this turn. */
};

void turn_init(struct turn *, turn_func *);
bool turn_begin_slow(struct lane *, struct turn *);
void turn_wait(struct lane *, struct turn *);
void turn_blocked(struct lane *, struct turn *);
bool turn_can_wait(struct lane *, const struct cq_poller *);
unsigned int turn_run(struct lane *, struct cq_poller *);

/* Returns how many turns are had in one go. */
static inline unsigned int
turns_alone(const struct lane *lane)
{
    return lane->map.n == 1 && lane->transport && lane->transport->may_burst
           ? TURNS_BURST : lane->pace->turns;
}

/* May the owner of 'turn' send on 'lane', as long as it has credit?  If not it
 * stands in line. */
static inline bool
turn_begin(struct lane *lane, struct turn *turn)
{
    if (PV_UNLIKELY(!list_is_empty(&lane->turns) || lane->turn)) {
        return turn_begin_slow(lane, turn);
    }
    turn->credit = (int32_t) (turns_alone(lane) * TURN_BYTES);
    return true;
}

/* Returns how many bytes of the 'left' ones of a message go out next, as one
 * segment: as many as 'lane' takes at once, 'turn' allows, and 'max_psns'
 * PSNs are enough for. */
static inline uint32_t
turn_segment_size(const struct lane *lane, const struct turn *turn,
                  uint32_t left, uint32_t max_psns)
{
    uint32_t most = lane->transport->ops->max_segment / CHAN_MAX_SEGMENT;
    uint32_t n = turn->credit / (int32_t) TURN_BYTES;

    if (PV_LIKELY(left <= CHAN_MAX_SEGMENT)) {
        return left;
    }
    n = n < most ? n : most;
    n = n < max_psns ? n : max_psns;
    uint32_t size = (n ? n : 1) * CHAN_MAX_SEGMENT;
    return left < size ? left : size;
}

/* A message or segment with 'size' bytes of payload went out. */
static inline void
turn_charge(struct turn *turn, uint32_t size)
{
    turn->credit -= (int32_t) (size + chan_n_segments(size) * TURN_MESSAGE);
    turn->sent = true;
}

static inline bool
turn_is_over(const struct turn *turn)
{
    return turn->credit <= 0;
}

/* Its owner has nothing to send any more, or not here. */
static inline void
turn_leave(struct turn *turn)
{
    list_remove(&turn->node);
    turn->blocked = false;
}

static inline bool
turn_is_in_line(const struct turn *turn)
{
    return !list_is_empty(&turn->node);
}

#endif /* lib/verbs/turn.h */
