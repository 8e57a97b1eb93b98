/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "path/spread.h"

#include <limits.h>

#include "base/clock.h"
#include "base/list.h"
#include "path/bulk.h"
#include "path/channel.h"
#include "path/qp-move.h"
#include "verbs/cq.h"
#include "verbs/qp.h"

/* How often lanes are looked at, and the misses, fading by half each time,
 * that make one a contended one. */
#define PERIOD_NS (10 * CLOCK_NS_PER_MS)
#define CONTENDED 32

/* Periods that side 1 waits. */
#define PATIENCE 5

/* How long a channel is left alone after a move, and an empty lane to who was
 * promised it. */
#define PAUSE_NS (20 * CLOCK_NS_PER_MS)
#define CLAIM_NS (200 * CLOCK_NS_PER_MS)

/* Between two looks for thread domains without a lane, at last. */
#define TDS_MAX_NS (2000 * CLOCK_NS_PER_MS)

/* Moves begun in one go. */
#define BATCH 8

/* Returns the user noted in '*userp', 0 if there are several, and then lets
 * them note themselves anew. */
static spread_user
one_user(_Atomic spread_user *userp)
{
    spread_user user = atomic_load_explicit(userp, memory_order_relaxed);

    if (user == SPREAD_MANY) {
        atomic_store_explicit(userp, 0, memory_order_relaxed);
        return 0;
    }
    return user;
}

/* Returns who uses 'qp', as far as is known; else 0. */
static spread_user
user_of(struct qp *qp)
{
    if (qp->spread.td) {
        return qp->spread.td;
    }
    spread_user user = one_user(&qp->spread.user);
    if (!user) {
        user = one_user(&qp->send_cq->user);
    }
    return user ? user : one_user(&qp->recv_cq->user);
}

static void
claim(struct lane *lane, spread_user user, uint64_t now_ns)
{
    lane->spread.user = user;
    lane->spread.claimed_ns = now_ns;
}

static bool
is_alive(struct lane *lane)
{
    spin_lock(&lane->lock);
    bool alive = lane->transport != NULL;
    spin_unlock(&lane->lock);
    return alive;
}

/* Is 'lane' nobody's? */
static bool
is_free(struct lane *lane, uint64_t now_ns)
{
    spin_lock(&lane->lock);
    bool empty = lane->transport && !lane->map.n && !lane->n_arriving;
    spin_unlock(&lane->lock);
    return empty && (!lane->spread.user
                     || now_ns - lane->spread.claimed_ns >= CLAIM_NS);
}

/* Returns the lane of 'channel' that is, or becomes, that of 'user'; NULL if
 * there is none, yet or at all. */
static struct lane *
lane_of(struct device *device, struct channel *channel, spread_user user,
        uint64_t now_ns)
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = channel->lanes[i];
        if (lane && lane->spread.user == user && is_alive(lane)) {
            return lane;
        }
    }
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = channel->lanes[i];
        if (lane && is_free(lane, now_ns)) {
            claim(lane, user, now_ns);
            return lane;
        }
    }
    channel_lanes_want(device, channel, now_ns);
    return NULL;
}

/* Begins to move 'qp' to the lane of 'user'.  Returns whether it did. */
static bool
send_off(struct qp *qp, spread_user user, uint64_t now_ns)
{
    struct spread_qp *s = &qp->spread;
    struct channel *channel = atomic_load(&qp->lane)->owner;

    if (!spread_may_move(s, now_ns)) {
        return false;
    }
    struct lane *target = lane_of(qp->device, channel, user, now_ns);
    if (!target || qp_move_start(qp, target->number, now_ns)) {
        return false;
    }
    s->not_before_ns = now_ns + (SPREAD_STAY_NS << s->n_moves++);
    channel->has_threads = true;
    return true;
}

struct candidate {
    struct qp *qp;
    spread_user user;
};

/* Finds up to BATCH QPs on 'lane' whose users are known and not the lane's; a
 * lane that is nobody's goes to the first user, if there are two.  Only those
 * that have domains if 'td'. */
static unsigned int
find_candidates(struct lane *lane, bool td, struct candidate found[BATCH],
                uint64_t now_ns)
{
    struct spread_lane *s = &lane->spread;
    spread_user first = 0;
    unsigned int n = 0;

    spin_lock(&lane->lock);
    for (uint32_t i = 0; i <= lane->map.mask && n < BATCH; i++) {
        struct qp *qp = lane->map.slots[i];
        spread_user user = qp && (qp->spread.td || !td) ? user_of(qp) : 0;
        if (!user || user == s->user) {
            continue;
        }
        if (!s->user && first && user != first) {
            claim(lane, first, now_ns);
            n = 0;              /* Those so far were its. */
        }
        first = first ? first : user;
        found[n++] = (struct candidate) { qp, user };
    }
    spin_unlock(&lane->lock);
    return n;
}

/* Sends those off who should have a lane of their own.  Returns how many
 * there are. */
static unsigned int
spread_lane(struct lane *lane, bool td, uint64_t now_ns)
{
    struct candidate found[BATCH];
    unsigned int n = find_candidates(lane, td, found, now_ns);

    /* They stay where they are: the mutex is ours. */
    for (unsigned int i = 0; i < n; i++) {
        send_off(found[i].qp, found[i].user, now_ns);
    }
    return n;
}

/* Looks for QPs that are not on their thread domain's lane: there was none,
 * or their peer declined. */
static void
run_tds(struct device *device, uint64_t now_ns)
{
    unsigned int n = 0;

    if (!device->paths->td_ns || now_ns < device->paths->td_ns) {
        return;
    }
    for (size_t i = 1; i < device->n_lanes; i++) {
        struct lane *lane = device->lanes[i];
        if (lane->owner && !lane->owner->loop) {
            n += spread_lane(lane, true, now_ns);
        }
    }
    device->paths->td_every_ns *= 2;
    device->paths->td_ns = n && device->paths->td_every_ns <= TDS_MAX_NS
                           ? now_ns + device->paths->td_every_ns : 0;
}

/* Looks at one lane after a period. */
static void
look_at(struct lane *lane, uint64_t now_ns)
{
    struct spread_lane *s = &lane->spread;
    uint32_t n = atomic_load_explicit(&s->n_misses, memory_order_relaxed);

    s->score = s->score / 2 + (n - s->seen_misses);
    s->seen_misses = n;
    if (s->score < CONTENDED || !lane->owner || lane->owner->loop) {
        s->n_periods = 0;
    } else if (now_ns >= lane->owner->spread_after_ns
               && (!lane->side || ++s->n_periods >= PATIENCE)) {
        spread_lane(lane, false, now_ns);
    }
}

/* Looks now and then whether the 'lanes' in use are contended.  The mutex is
 * held. */
void
spread_run(struct device *device, struct lane *const lanes[], size_t n_lanes,
           uint64_t now_ns)
{
    run_tds(device, now_ns);
    if (now_ns < device->paths->spread_ns) {
        return;
    }
    device->paths->spread_ns = now_ns + PERIOD_NS;
    for (size_t i = 0; i < n_lanes; i++) {
        look_at(lanes[i], now_ns);
        bulk_run(lanes[i], now_ns);
    }
}

/* QPs may lack the lane of their thread domain: looks soon, and again.  The
 * mutex is held. */
void
spread_want_tds(struct device *device, uint64_t now_ns)
{
    device->paths->td_ns = now_ns;
    device->paths->td_every_ns = PERIOD_NS;
}

/* Returns how long the background thread may sleep at most, in
 * milliseconds. */
int
spread_timeout(const struct device *device)
{
    return device->paths->td_ns
           ? device->paths->td_every_ns / CLOCK_NS_PER_MS : INT_MAX;
}

/* 'qp' was bound to lane 0 of a channel.  If it has a thread domain, or its
 * CQ's user has a lane, it goes there.  The mutex is held. */
void
spread_bound(struct qp *qp, uint64_t now_ns)
{
    struct lane *lane = atomic_load(&qp->lane);
    spread_user td = qp->spread.td;

    qp->spread.n_moves = 0;
    qp->spread.not_before_ns = 0;
    if (!lane->owner || lane->owner->loop) {
        return;
    }
    if (td) {
        spin_lock(&lane->lock);
        bool alone = lane->map.n == 1;
        spin_unlock(&lane->lock);
        if (!lane->spread.user && alone) {
            claim(lane, td, now_ns);
        }
        if (lane->spread.user != td) {
            spread_want_tds(qp->device, now_ns);
        }
        return;
    }
    spread_user user = user_of(qp);
    for (int i = 0; user && i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *other = lane->owner->lanes[i];
        if (other && other != lane && other->spread.user == user) {
            qp_move_start(qp, i, now_ns);
        }
    }
}

/* 'qp' has moved to 'lane', which is held, because we or its peer wanted it.
 * The mutex is held. */
void
spread_arrived(struct qp *qp, struct lane *lane, uint64_t now_ns)
{
    struct spread_qp *s = &qp->spread;

    if (!lane->spread.user) {
        claim(lane, user_of(qp), now_ns);
    }
    if (s->not_before_ns < now_ns + SPREAD_STAY_NS) {
        s->not_before_ns = now_ns + SPREAD_STAY_NS;
    }
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        if (lane->owner->lanes[i]) {
            lane->owner->lanes[i]->spread.n_periods = 0;
        }
    }
    lane->owner->spread_after_ns = now_ns + PAUSE_NS;
}
