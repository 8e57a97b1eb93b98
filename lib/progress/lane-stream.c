/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Lanes over a stream that is over, that goes on, or that is silent.
 *
 * A QP's time-out is meant for a fabric that answers in microseconds, whereas
 * TCP waits at least 200 ms before it repeats a packet.  So a retry budget
 * starts only when TCP and then the agents have had their time:
 *
 *     |<-- SILENT_NS -->|<--- until PORT_PATIENCE_MS --->|<-- budget -->|
 *     silence           another stream is asked for              failure
 *
 * A silent stream stays in use until its successor comes.  For a stream that
 * is over, the silence counts from its last byte, and the agents have at least
 * REPLACE_NS. */

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "progress/progress.h"
#include "rc/reply.h"
#include "rc/requester.h"
#include "ud/ud.h"
#include "verbs/device-private.h"
#include "verbs/lane.h"
#include "verbs/qp.h"

/* Between two looks whether the network is silent, and how long they go on
 * when nothing is outstanding any more. */
#define CHECK_NS (50 * CLOCK_NS_PER_MS)
#define LINGER_NS (1000 * CLOCK_NS_PER_MS)

/* TCP repeats a packet after 3 s, and then not before 6 s. */
#define SILENT_NS (4000 * CLOCK_NS_PER_MS)

/* A relay ends its stream after the rest of PORT_PATIENCE_MS. */
#define REPLACE_NS (4000 * CLOCK_NS_PER_MS)

/* The stream of 'lane', which is held, is over, for 'error'; no-op for a lane
 * without one. */
void
lane_stream_over(struct lane *lane, int error)
{
    struct lane_stream *s = &lane->stream;

    if (s->fd < 0) {
        return;
    }
    device_log(lane->device,
               "channel %"PRIu32", lane %u: stream %"PRIu32": %s",
               lane->channel, lane->number, s->generation, strerror(error));
    if (!lane_stream_is_over(lane)) {
        s->broken_ns = clock_now_ns();
        s->lost_ns = s->lost_ns ? s->lost_ns : s->broken_ns;
    }
    stream_set_remove(&lane->device->streams, lane);
    s->reported = false;
    s->watched = true;
    atomic_store_explicit(&s->check_ns, 0, memory_order_relaxed);
    atomic_store_explicit(&s->error, error, memory_order_relaxed);
    device_kick(lane->device);
}

/* The transport of 'lane', which is held, has another stream: what may have
 * been lost with the old one is sent again, or asked for again by the peer.
 * The mutex is held. */
void
lane_stream_resume(struct lane *lane)
{
    atomic_store_explicit(&lane->stream.error, 0, memory_order_relaxed);
    atomic_store_explicit(&lane->stream.is_silent, false,
                          memory_order_relaxed);
    lane->stream.lost_ns = 0;
    withdrawal_end_stream(&lane->withdrawal);
    lane->partial_qp = NULL;
    lane->unknown = false;
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        struct qp *qp = lane->map.slots[i];
        if (qp) {
            reply_forget(qp, NULL);
            requester_restart(qp);
            qp->device->observer->restarted(qp);
        }
    }
}

/* Follows HOST_LOST on 'lane', which is held.  No budget starts before now,
 * however long the peer has been stopped. */
void
lane_stream_set_patience(struct lane *lane, uint64_t patience_ns)
{
    struct lane_stream *s = &lane->stream;
    uint64_t now_ns = clock_now_ns();

    if (!s->patience_ns && s->moved_ns + patience_ns < now_ns) {
        s->moved_ns = now_ns - patience_ns;
    }
    s->patience_ns = patience_ns;
}

/* Follows PORT_HOST_BUSY on 'lane', which is held. */
void
lane_stream_renew_grace(struct lane *lane)
{
    struct lane_stream *s = &lane->stream;

    if (lane_stream_is_over(lane)
        && !atomic_load_explicit(&lane->device->fails_fast,
                                 memory_order_relaxed)) {
        s->broken_ns = s->lost_ns = clock_now_ns();
    }
}

/* Asks the transport of 'lane', which is held, whether it delivers. */
static void
look_for_silence(struct lane *lane, uint64_t now_ns)
{
    struct lane_stream *s = &lane->stream;
    struct transport_lane *t = lane->transport;
    uint64_t silent_ns = t->ops->silent(t, now_ns);     /* See wants_looks. */

    if (!t->stands_still || lane->held_up) {
        s->moved_ns = now_ns;
    }
    if (!lane_stream_is_over(lane)) {
        bool is_silent = silent_ns >= SILENT_NS;

        s->lost_ns = silent_ns ? now_ns - silent_ns : 0;
        s->reported = s->reported && is_silent;
        atomic_store_explicit(&s->is_silent, is_silent, memory_order_relaxed);
    }
}

/* Returns what keeps the requests of 'lane', which is held, from the peer. */
static struct stall
find_stall(const struct lane *lane, uint64_t now_ns)
{
    const struct lane_stream *s = &lane->stream;
    struct stall stall = {
        .since_ns = s->lost_ns ? s->lost_ns : now_ns,
        .grace_ns = PORT_PATIENCE_MS * CLOCK_NS_PER_MS,
        .cause = lane_stream_is_over(lane) ? FAILURE_NO_STREAM
                                           : FAILURE_SILENCE,
    };

    if (atomic_load_explicit(&lane->device->fails_fast,
                             memory_order_relaxed)) {
        stall.grace_ns = 0;
    } else if (lane_stream_is_over(lane)) {
        uint64_t end_ns = s->moved_ns + stall.grace_ns;

        if (end_ns < s->broken_ns + REPLACE_NS) {
            end_ns = s->broken_ns + REPLACE_NS;
        }
        if (end_ns < stall.since_ns + stall.grace_ns) {
            stall.since_ns = end_ns - stall.grace_ns;
        }
    }

    /* A lost host counts where that ends the wait earlier. */
    uint64_t still_ns = s->moved_ns
                        + lane->transport->slack_ms * CLOCK_NS_PER_MS;
    if (s->patience_ns
        && still_ns + s->patience_ns < stall.since_ns + stall.grace_ns
        && (!s->lost_ns || s->patience_ns <= stall.grace_ns)) {
        stall = (struct stall) { still_ns, s->patience_ns, FAILURE_HOST_LOST };
    }
    return stall;
}

/* Fails the QPs of 'lane', which is held, that have waited too long for a
 * stream, or for a network that is silent. */
void
lane_stream_run_timers(struct lane *lane, uint64_t now_ns)
{
    struct lane_stream *s = &lane->stream;

    atomic_store_explicit(&s->check_asked, false, memory_order_relaxed);
    if (now_ns < atomic_load_explicit(&s->check_ns, memory_order_relaxed)) {
        return;
    } else if (lane->transport->packets) {
        lane_packets_run_timers(lane, now_ns);
        return;
    }
    look_for_silence(lane, now_ns);
    stop_run_lane(lane, now_ns);

    const struct stall stall = find_stall(lane, now_ns);
    bool any = ud_lane_stalled(lane, now_ns);
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        struct qp *qp = lane->map.slots[i];
        any = (qp && requester_stalled(qp, &stall, now_ns)) || any;
    }
    if (any || withdrawal_is_open(&lane->withdrawal) || !s->busy_ns) {
        s->busy_ns = now_ns;
    }
    s->watched = now_ns - s->busy_ns < LINGER_NS;
    atomic_store_explicit(&s->check_ns, now_ns + CHECK_NS,
                          memory_order_relaxed);
}

/* Tells the agent, if it listens, that the stream of 'lane', which is held, is
 * over or silent, unless it knows, or it is too early. */
void
lane_stream_report(struct device *device, struct lane *lane)
{
    struct lane_stream *s = &lane->stream;
    int error = atomic_load_explicit(&s->error, memory_order_relaxed);

    if (!error && atomic_load_explicit(&s->is_silent, memory_order_relaxed)) {
        error = ETIMEDOUT;
    }
    if (!error || s->reported) {
        return;
    }
    if (lane->transport && !lane->transport->heard
        && clock_now_ns() < s->report_ns) {
        s->watched = true;      /* So that somebody looks at the clock... */
        s->busy_ns = 0;         /* ...for long enough. */
    } else if (lane->owner && lane->owner->id
               && device->attach.state == ATTACH_UP && !device->down) {
        struct port_msg_broken msg = { .channel = lane->owner->id,
                                       .generation = s->generation,
                                       .error = error,
                                       .lane = lane->number };
        s->reported = true;
        attach_notify(&device->attach, &msg.hdr, PORT_MSG_BROKEN, sizeof msg);
    }
}
