/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "progress/progress.h"

#include "base/clock.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"
#include "verbs/qp.h"

/* How long the background thread waits for a request that takes an
 * acknowledgement along. */
#define ANSWER_NS (20 * CLOCK_NS_PER_US)

/* How long a poller who has his completion stays for what the peer writes: in
 * all, and without any of it coming; and how long nobody does after one who
 * did in vain. */
#define STAY_NS (1 * CLOCK_NS_PER_MS)
#define PAUSE_NS (200 * CLOCK_NS_PER_US)
#define VAIN_NS (20 * CLOCK_NS_PER_MS)

/* Entries of a lane's map up to which it is looked at whether all of its QPs
 * are idle. */
#define IDLE_MAX_SLOTS 64

/* Nothing more came on the lane, says the background thread.  May an
 * acknowledgement wait for a request of ours? */
bool
volley_may_wait(struct lane_volley *v)
{
    if (v->answered) {
        return false;
    }
    uint64_t now_ns = clock_now_ns();
    if (!v->due_ns) {
        v->due_ns = now_ns + ANSWER_NS;
    }
    v->answered = now_ns >= v->due_ns;
    return !v->answered;
}

/* Can no QP of 'lane', which is held, complete anything?  Of many, one can. */
static bool
is_idle(const struct lane *lane)
{
    if (lane->map.mask >= IDLE_MAX_SLOTS) {
        return false;
    }
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        const struct qp *qp = lane->map.slots[i];
        if (qp && (qp->sq.head != qp->sq.tail || qp->srq
                   || atomic_load_explicit(&qp->rq->head,
                                           memory_order_relaxed)
                      != atomic_load_explicit(&qp->rq->tail,
                                              memory_order_relaxed))) {
            return false;
        }
    }
    return true;
}

enum look {
    LOOK_DONE,                  /* Nobody waits for a WRITE. */
    LOOK_NOTHING,               /* None is coming. */
    LOOK_COMING,                /* One is, but no more of it has come. */
    LOOK_CAME,
    LOOK_TAKEN,                 /* Somebody else has the lane. */
};

/* Takes what has come on 'lane', which is held. */
static enum look
take(struct lane *lane)
{
    const struct lane_volley *v = &lane->volley;

    if (volley_is_ours(v) || !v->is_answer || !lane->transport
        || lane_stream_is_over(lane) || !is_idle(lane)) {
        return LOOK_DONE;
    } else if (clock_now_ns() < v->stay_ns) {
        return LOOK_NOTHING;
    }
    bool came = lane_progress(lane, NULL);
    const struct transport_lane *t = lane->transport;
    return volley_is_ours(v) || !t ? LOOK_DONE
           : came || t->got ? LOOK_CAME
           : v->writing || t->due ? LOOK_COMING : LOOK_NOTHING;
}

/* The same, of a lane that nobody holds, or somebody else.  Notes in '*leftp'
 * whether something is left to be done there. */
static enum look
look(struct lane *lane, bool *leftp)
{
    if (!spin_trylock(&lane->lock)) {
        return LOOK_TAKEN;
    }
    enum look found = take(lane);
    bool unknown = lane->unknown;
    *leftp = lane_is_unattended(lane);
    lane_unlock(lane);
    if (PV_UNLIKELY(unknown)) {
        device_run_control(lane->device);
    }
    return found;
}

/* Stays until the WRITEs that are coming on 'lane' are here.  Returns false if
 * there are none, or none that come to an end; notes in '*leftp' as look(). */
static bool
stay(struct lane *lane, bool *leftp)
{
    static __thread struct waiter waiter = { .is_poller = true };
    uint64_t start_ns = clock_now_ns();
    uint64_t now_ns = start_ns, came_ns = start_ns;
    enum look found = LOOK_TAKEN;

    waiter_stop(&waiter);
    while (now_ns - start_ns < STAY_NS && now_ns - came_ns < PAUSE_NS) {
        found = look(lane, leftp);
        now_ns = clock_now_ns();
        if (found == LOOK_DONE || found == LOOK_NOTHING) {
            return found == LOOK_DONE;
        } else if (found != LOOK_COMING) {
            came_ns = now_ns;
        }
        if (found == LOOK_CAME) {
            waiter_stop(&waiter);
        } else if (!waiter_spin(&waiter)) {
            break;
        }
    }
    if (found != LOOK_TAKEN) {
        spin_lock(&lane->lock);
        lane->volley.writing = false;   /* Until more comes of it. */
        lane->volley.stay_ns = now_ns + VAIN_NS;
        spin_unlock(&lane->lock);
    }
    return false;
}

/* Somebody got a completion, perhaps from 'lane', whose ends write in turn,
 * and may have all that he can get.  Then he is about to look at his memory.
 * What is coming just now he gets first.  If nothing is, leaves a stream to
 * the background thread, which takes it for the poller's; over shared memory
 * the peer rings.  With 'left' the thread had something to do before. */
void
volley_leave(struct lane *lane, bool left)
{
    if (!stay(lane, &left) && lane->pace->by_kernel) {
        left |= lane_hand_over(lane, HAND_OVER_VOLLEY);
    }
    if (left) {
        device_kick(lane->device);
    }
}
