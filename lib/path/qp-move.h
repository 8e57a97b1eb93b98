/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_QP_MOVE_H
#define VERBS_QP_MOVE_H 1

/* Moving a live QP pair from one lane to another.
 * ===============================================
 *
 * The other lane is one of the same channel, or of another channel between the
 * same two endpoints, which the agent told both of (qp-goal.h).
 *
 * Nothing is lost, doubled or reordered, whatever the transports of the two
 * lanes are, because nothing is under way when it happens.  Either end may
 * begin; both agree, or both stay:
 *
 *       asker                                     other
 *     qp_move_start()
 *       holds new requests,
 *       waits until what it sent is executed
 *          |------------- ASK, on the old lane -----> |
 *          |                                    holds, waits likewise
 *          |                                    is on the new lane now
 *          | <--------- AGREE, on the old lane -------|
 *       is on the new lane now,                 sends on the new lane
 *       goes on
 *
 * - Old lanes deliver in order: AGREE comes behind all else from the other,
 *   and the asker sends nothing between ASK and the answer but
 *   acknowledgements and responses to READs.
 * - The other's first message on the new lane may overtake AGREE.  It waits
 *   at the head of that lane.  Such waits form no cycle, since each AGREE was
 *   sent before the request that waits for it.
 * - A repeated AGREE lacks that order.  So once the old lane may have lost the
 *   answer, the new lane defers the QP's requests (verbs/arrival.h).
 * - The other declines if it has no such lane or does not get done in time.
 *   The asker gives up by itself only before it asked.  Unanswered it asks
 *   again, so a lane may lose these messages as any others.
 * - Both ask: the one whose side of the channel is 0 is the asker, and the
 *   other's question counts as not asked.
 * - An answer is final: a question that comes again is answered as before.
 *   So an old lane that is a stream may break at any time.
 * - An asker that the agent takes off the channel may be bound to it again,
 *   with its question still under way.  So it asks for that lane again before
 *   it sends anything, and a peer that is there already agrees.
 * - Holding stops between two segments, not between two WQEs: what is sent
 *   of a long message stays where it is, and the rest follows on the new
 *   lane.
 *
 * A QP that is reset or destroyed just leaves; its peer's question is then
 * declined.  One that fails goes on moving, to fail on the new lane; where a
 * lane dies the QPs on it fail as ever, whether held or not.
 *
 * Place: who chooses lanes calls qp_move_start(); progress/ hands in messages;
 * the background thread calls qp_move_run().
 *
 * Thread-safety: the data path only notes what came (lane->told, lane
 * held).  All else runs with the device's mutex held and takes the lanes'
 * locks; two lanes at a time are only taken with the mutex.
 *
 * Trust: a peer may say any of this at any time.  It can make its own QP
 * pairs move and wait, nothing more; who is told to move where its peer is
 * not finds a target without that QP, as if it had been destroyed. */

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "verbs/qp.h"
#include "wire/chan-msg.h"

struct channel;
struct device;

enum qp_move_state {
    QP_MOVE_NONE,
    QP_MOVE_DRAIN,              /* We are about to ask. */
    QP_MOVE_ASKED,              /* We asked, and are held until answered. */
    QP_MOVE_YIELD,              /* We are about to agree. */
};

/* A QP's part.  Guarded by the device's mutex. */
struct qp_move {
    struct list node;           /* In device's 'moves', unless NONE.  It comes
                                 * first, and so is at 'move_room'. */
    uint8_t state;              /* enum qp_move_state. */
    uint8_t declined;           /* enum chan_move_reason of the last attempt
                                 * of ours; 0: it came about, or none. */
    uint8_t answer;             /* enum chan_op that the peer's question
                                 * 'peer_seq' was answered with; 0: not yet,
                                 * or there was none. */
    bool asked;                 /* There was one. */
    uint32_t seq;               /* Of our last question. */
    uint32_t peer_seq;          /* Of the peer's. */
    struct lane *target;        /* Unless NONE. */
    struct lane *early_on;      /* Where the question 'early' came before our
                                 * binding did; NULL: there is none. */
    uint32_t early_epoch;       /* The lane's, then. */
    struct chan_move early;
    uint64_t deadline_ns;       /* DRAIN, YIELD: then it stays. */
    uint64_t again_ns;          /* ASKED: then it asks again; 0: it did not
                                 * yet, for want of room. */
    uint32_t n_heard;           /* ASKED: the lane's at the last question. */
    uint8_t agreed_lane;        /* The number of the last AGREE's lane. */
    uint8_t unfinished_lane;    /* The target of a move within a channel that
                                 * qp_move_end() has cut short; 0: none. */
    uintptr_t agreed_channel;   /* The serial number of its channel. */
};

ROOM_ACCESSOR(qp_move, struct qp_move, struct qp, move_room)

int qp_move_start(struct qp *, unsigned int lane_number, uint64_t now_ns);
int qp_move_to(struct qp *, struct lane *target, uint64_t now_ns);
void qp_move_resume(struct qp *, uint64_t now_ns);
void qp_move_bound(struct qp *, uint64_t now_ns);
void qp_move_repeat_agreements(struct lane *);
void qp_move_run(struct device *, uint64_t now_ns);
void qp_move_end(struct qp *);

#endif /* lib/path/qp-move.h */
