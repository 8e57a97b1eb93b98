/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Lanes over a stream that is over, that goes on, or that is silent.
 *
 * The end of a stream says little of the peer, and silence of the network not
 * much more.  Neither fails a QP at once, but while they last its retry budget
 * runs. */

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

/* After so long a silence another stream does better: this one's repetitions
 * have become rare, and it may never be heard again. */
#define SILENT_MAX_NS (20 * 1000 * CLOCK_NS_PER_MS)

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
    s->broken_ns = clock_now_ns();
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
    lane->stream.lost_ns = 0;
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

/* Sees to it that QPs of 'lane', which is held, do not wait for longer than
 * their retry budgets for a stream, or for a network that is silent. */
void
lane_stream_run_timers(struct lane *lane, uint64_t now_ns)
{
    struct lane_stream *s = &lane->stream;
    struct transport_lane *t = lane->transport;
    bool any;

    atomic_store_explicit(&s->check_asked, false, memory_order_relaxed);
    if (now_ns < atomic_load_explicit(&s->check_ns, memory_order_relaxed)) {
        return;
    } else if (t->packets) {
        lane_packets_run_timers(lane, now_ns);
        return;
    }
    uint64_t silent_ns = t->ops->silent(t, now_ns);     /* See wants_looks. */
    uint64_t since_ns = s->broken_ns;
    if (!lane_stream_is_over(lane)) {
        since_ns = now_ns - silent_ns;
        if (now_ns - since_ns >= SILENT_MAX_NS) {
            lane_stream_over(lane, ETIMEDOUT);
            s->broken_ns = since_ns;    /* The budgets run since then. */
        }
    }
    s->lost_ns = since_ns < now_ns ? since_ns : 0;
    any = ud_lane_stalled(lane, now_ns);
    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        struct qp *qp = lane->map.slots[i];
        any = (qp && requester_stalled(qp, since_ns, now_ns)) || any;
    }
    if (any || !s->busy_ns) {
        s->busy_ns = now_ns;
    }
    s->watched = now_ns - s->busy_ns < LINGER_NS;
    atomic_store_explicit(&s->check_ns, now_ns + CHECK_NS,
                          memory_order_relaxed);
}

/* Tells the agent, if it listens, that the stream of 'lane', which is held, is
 * over, unless it knows, or it is too early. */
void
lane_stream_report(struct device *device, struct lane *lane)
{
    struct lane_stream *s = &lane->stream;
    int error = atomic_load_explicit(&s->error, memory_order_relaxed);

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
