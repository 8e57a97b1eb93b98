/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "path/bulk.h"

#include "path/channel.h"
#include "path/qp-move.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"

/* A sample of a QP's traffic ends after so many bytes or messages.  The QP has
 * bulk data if the average message has at least their quotient, 8 KiB. */
#define SAMPLE_BYTES (2U << 20)
#define SAMPLE_MESSAGES 256

/* Entries of a lane's map that one period looks at. */
#define MAX_SLOTS 128

/* The agent says nothing if it gives no further lane.  QPs share the present
 * lanes when the question is repeated this seldom. */
#define REFUSED_NS (500 * CLOCK_NS_PER_MS)

/* Classifies 'qp', whose lane is held, if its sample is complete. */
static void
take_sample(struct qp *qp)
{
    const struct counters_row *row = qp->row;
    struct spread_qp *s = &qp->spread;
    uint64_t n_bytes = row->tx_bytes + row->rx_bytes - s->seen_bytes;
    uint64_t n = row->tx_messages + row->rx_messages - s->seen_messages;

    /* QPs on further lanes take most of the link, so the QPs that are still on
     * lane 0 get a shorter sample. */
    bool is_urgent = qp_lane(qp)->owner->lanes[1] && !qp_lane(qp)->number;

    if (n_bytes >= SAMPLE_BYTES / (is_urgent ? 8 : 1)
        || n >= SAMPLE_MESSAGES) {
        s->is_bulk = n_bytes >= n * (SAMPLE_BYTES / SAMPLE_MESSAGES);
        s->was_bulk = s->is_bulk || (s->was_bulk && qp_lane(qp)->number);
        s->seen_bytes += n_bytes;
        s->seen_messages += n;
    }
}

/* Samples the next QPs of 'lane', if it has had traffic.  Stores those that
 * may belong on another lane in 'qps', and returns their number. */
static unsigned int
find_candidates(struct lane *lane, struct qp *qps[MAX_SLOTS], uint64_t now_ns)
{
    struct spread_lane *s = &lane->spread;
    unsigned int n = 0;

    spin_lock(&lane->lock);
    for (uint32_t i = 0; i < MAX_SLOTS && i <= lane->map.mask
                         && lane->n_heard != s->seen_heard; i++) {
        struct qp *qp = lane->map.slots[s->next_slot++ & lane->map.mask];

        if (qp && !qp->spread.td && !qp->goal) {
            take_sample(qp);
            if (qp->spread.was_bulk && spread_may_move(&qp->spread, now_ns)) {
                qps[n++] = qp;
            }
        }
    }
    s->seen_heard = lane->n_heard;
    spin_unlock(&lane->lock);
    return n;
}

/* Counts the QPs that each lane of 'channel' has after the present moves. */
static void
count_loads(const struct device *device, const struct channel *channel,
            uint32_t loads[PORT_CHANNEL_MAX_LANES])
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        loads[i] = channel->lanes[i] ? channel->lanes[i]->map.n : 0;
    }
    LIST_FOR_EACH (struct qp_move, move, node, &device->paths->moves) {
        const struct qp *qp = LIST_ELEMENT(&move->node, struct qp, move_room);
        const struct lane *target = move->target;

        if (target->owner == channel && qp_lane(qp)->owner == channel) {
            loads[qp_lane(qp)->number]--;
            loads[target->number]++;
        }
    }
}

/* Returns the number of the lane for a QP with bulk data on 'lane'.  Asks for
 * a further lane if none is empty. */
static unsigned int
choose_lane(const struct lane *lane, const uint32_t loads[], uint64_t now_ns)
{
    struct channel *channel = lane->owner;
    unsigned int here = lane->number, best = 0;

    for (unsigned int i = 1; i < PORT_CHANNEL_MAX_LANES; i++) {
        if (channel->lanes[i] && lane_is_in_set(channel->lanes[i])
            && (!best || loads[i] < loads[best])) {
            best = i;
        }
    }
    if (loads[here] < 2 && (!best || loads[best] < 2)) {
        return here;            /* The QP has its lane to itself, and a move
                                 * would even out no load. */
    }
    if ((!best || loads[best]) && channel->n_lanes < PORT_CHANNEL_MAX_LANES) {
        channel_lanes_want(lane->device, channel, now_ns);
        if (channel->want_every_ns < REFUSED_NS) {
            return here;
        }
    }
    return !here || loads[best] + 1 < loads[here] ? best : here;
}

/* Moves those QPs of 'lane' that belong on another one. */
void
bulk_run(struct lane *lane, uint64_t now_ns)
{
    uint32_t loads[PORT_CHANNEL_MAX_LANES];
    struct qp *qps[MAX_SLOTS];

    if (!lane_is_in_set(lane) || lane->path != PORT_PATH_TCP
        || lane->owner->has_threads
        || (lane->map.n < 2 && (lane->number || !lane->owner->lanes[1]))) {
        return;
    }

    unsigned int n = find_candidates(lane, qps, now_ns);
    if (n) {
        count_loads(lane->device, lane->owner, loads);
    }
    for (unsigned int i = 0; i < n; i++) {
        struct spread_qp *s = &qps[i]->spread;
        unsigned int to = s->is_bulk ? choose_lane(lane, loads, now_ns) : 0;

        if (!qp_move_start(qps[i], to, now_ns)) {
            loads[lane->number]--;
            loads[to]++;

            /* A QP's traffic may change at any age, so no move is the last. */
            s->not_before_ns = now_ns + (SPREAD_STAY_NS << s->n_moves);
            s->n_moves += s->n_moves < SPREAD_MAX_MOVES - 1;
        }
    }
}
