/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/stop.h"

#include <inttypes.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/syscalls.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"
#include "verbs/qp.h"

/* TCP repairs a single loss in 200 ms. */
#define SILENT_NS (300 * CLOCK_NS_PER_MS)

/* A wait looks this often at least, and before that at doubling intervals. */
#define MAX_PAUSE_MS 20

/* Short naps, for the usual echo within a round trip. */
#define N_NAPS 10

/* --- The lane --- */

static bool
send_probe(struct lane *lane)
{
    const struct chan_hdr hdr = {
        .w0 = chan_w0(CHAN_OP_SEND, 0, CHAN_FIRST | CHAN_LAST, STOP_PROBE_QPN),
        .w1 = chan_w1(0, withdrawal_next_probe(&lane->withdrawal), 0),
    };

    return !lane_send(lane, NULL, hdr, NULL, 0, NULL, 0);
}

/* A silence of 'silent_ns' counts as a stuck stream. */
static enum withdrawal_action
step(struct lane *lane, uint64_t silent_ns, uint64_t now_ns)
{
    struct transport_lane *t = lane->transport;
    uint64_t lost_ns = lane->stream.lost_ns;
    const struct withdrawal_facts facts = {
        .holds = t->ops->holds(t),
        .is_stuck = lane_stream_is_over(lane)
                    || (lost_ns && now_ns >= lost_ns + silent_ns),
        .has_heard = t->heard,
    };

    return withdrawal_step(&lane->withdrawal, facts, now_ns);
}

static void
run_lane(struct lane *lane, uint64_t silent_ns, uint64_t now_ns)
{
    struct transport_lane *t = lane->transport;

    switch (step(lane, silent_ns, now_ns)) {
    case WITHDRAWAL_WAIT:
        break;
    case WITHDRAWAL_PROBE:
        if (send_probe(lane)) {
            withdrawal_probed(&lane->withdrawal);
        }
        break;
    case WITHDRAWAL_CUT:
        device_log(lane->device, "channel %"PRIu32", lane %u: cutting the "
                   "stream, which holds messages of a stopped QP",
                   lane->channel, lane->number);
        t->ops->cut(t);
        device_kick(lane->device);
        step(lane, silent_ns, now_ns);
        break;
    case WITHDRAWAL_GAVE_UP:
        device_log(lane->device, "channel %"PRIu32", lane %u: the host has "
                   "not confirmed the end of the stream", lane->channel,
                   lane->number);
        break;
    }
}

/* Takes the withdrawals of 'lane', which is held, a step further. */
void
stop_run_lane(struct lane *lane, uint64_t now_ns)
{
    if (withdrawal_is_open(&lane->withdrawal)) {
        run_lane(lane, SILENT_NS, now_ns);
    }
}

/* Begins a withdrawal on 'lane', which is held.  Returns its ticket. */
static uint32_t
withdraw(struct lane *lane, uint64_t silent_ns)
{
    uint64_t now_ns = clock_now_ns();
    uint32_t ticket = withdrawal_begin(&lane->withdrawal, now_ns);

    run_lane(lane, silent_ns, now_ns);
    if (withdrawal_is_open(&lane->withdrawal) && !lane->stream.watched) {
        lane->stream.watched = true;
        device_kick(lane->device);
    }
    return ticket;
}

/* --- The QP --- */

/* May the transport of 'qp' hold something that its peer would execute?
 * Nothing acknowledges a UC request or a READ's response. */
static bool
may_have_messages(const struct qp *qp)
{
    const struct transport_lane *t = qp_lane(qp)->transport;
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);

    return t && t->ops->holds && qp->type != QP_UD
           && state >= QPS_RTR && state != QPS_ERR
           && (qp->resp.has_replied
               || (state != QPS_RTR
                   && (qp->type == QP_UC
                       || chan_psn_diff(qp->sq.psn_high, qp->sq.acked) > 1)));
}

/* 'qp' sends nothing from now on, and its state has yet to say so.  With
 * 'is_unreachable' its retries have run out, so any silence cuts the
 * stream. */
void
stop_begin(struct qp *qp, bool is_unreachable)
{
    if (may_have_messages(qp)) {
        struct lane *lane = qp_lane(qp);

        qp->stop.last = (struct stop_lane) {
            lane, lane->epoch, withdraw(lane, is_unreachable ? 0 : SILENT_NS),
        };
    }
}

/* 'qp' is about to leave its lane, and to repeat its requests on another one.
 * The mutex is held too. */
void
stop_note_leaving(struct qp *qp)
{
    if (may_have_messages(qp)) {
        qp->stop.former = (struct stop_lane) { .lane = qp_lane(qp),
                                               .epoch = qp_lane(qp)->epoch };
        qp->stop.has_begun_former = false;
    }
}

/* Returns true if the stream of 'place' can deliver nothing of its QP any
 * more.  The mutex is held, and no lane. */
static bool
is_clear(struct stop_lane *place, bool has_begun)
{
    struct lane *lane = place->lane;

    if (!lane) {
        return true;
    }
    spin_lock(&lane->lock);
    if (lane->transport && lane->epoch == place->epoch && !has_begun) {
        place->ticket = withdraw(lane, SILENT_NS);
    }

    bool is_open = lane->transport && lane->epoch == place->epoch
                   && !withdrawal_is_done(&lane->withdrawal, place->ticket);
    if (is_open) {
        lane->device->observer->catch_up(lane);
        stop_run_lane(lane, clock_now_ns());
        is_open = !withdrawal_is_done(&lane->withdrawal, place->ticket);
    }
    lane_unlock(lane);
    if (!is_open) {
        place->lane = NULL;
    }
    return !is_open;
}

/* 'qp' is in ERR or RESET, or off its lane for good.  Returns 0 if its stop is
 * complete, and otherwise the milliseconds after which to call again.  The
 * caller holds no lock.
 *
 * A frozen device must execute nothing.  Its streams end when it closes. */
int
stop_run(struct qp *qp)
{
    struct device *device = qp->device;
    struct stop *stop = &qp->stop;
    int wait_ms = 0;

    pthread_mutex_lock(&device->mutex);
    if (!atomic_load(&device->stop)) {
        bool is_done = is_clear(&stop->former, stop->has_begun_former);

        stop->has_begun_former = true;
        if (is_clear(&stop->last, true) && is_done) {
            stop->since_ns = 0;
        } else {
            uint64_t now_ns = clock_now_ns();

            stop->since_ns = stop->since_ns ? stop->since_ns : now_ns;
            wait_ms = (int) MIN((now_ns - stop->since_ns) / CLOCK_NS_PER_MS
                                + 1, MAX_PAUSE_MS);
        }
    }
    pthread_mutex_unlock(&device->mutex);
    return wait_ms;
}

/* Returns when stop_run() has said 0. */
void
stop_await(struct qp *qp)
{
    int wait_ms = 0;

    for (int i = 0; (wait_ms = stop_run(qp)); i++) {
        if (i < N_NAPS) {
            spin_nap();
        } else {
            sys_poll(NULL, 0, wait_ms);
        }
    }
}
