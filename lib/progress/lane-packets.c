/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The receive loop and the timers of a lane over a packet transport.  The lane
 * is held. */

#include <errno.h>
#include <sys/param.h>

#include "progress/progress.h"
#include "rc/flow.h"
#include "ud/ud.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "verbs/tap.h"

/* Frames that a visit takes, whether they are of use or not. */
#define BATCH 64

/* The kernel frees the slots of a tap's queue in groups of up to so many. */
#define QUEUE_SLACK 32U

/* How long the timers go on after the last request.  Starting them again costs
 * the poster a system call. */
#define LINGER_NS (100 * CLOCK_NS_PER_MS)

/* Returns true if 'rx' is the first request for a QP that still waits for the
 * agent's BOUND. */
static bool
is_early(const struct lane *lane, const struct transport_rx *rx)
{
    const struct qp *qp = id_table_use(&lane->device->qps,
                                       chan_qpn(rx->hdr.w0));

    return qp && atomic_load(&qp->binding.awaited)
           && atomic_load(&qp->awaited_psn) == chan_psn(rx->hdr.w1);
}

/* Handles the message 'rx'.  Returns false if it has to wait. */
static bool
dispatch(struct lane *lane, struct transport_rx *rx, struct cq_poller *poller)
{
    struct qp *qp = lane_lookup_qp(lane, chan_qpn(rx->hdr.w0));

    if (chan_is_datagram(chan_op(rx->hdr.w0))) {
        ud_receive_packet(lane, rx, poller);
    } else if (qp) {
        flow_receive(qp, rx, poller);
    } else if (is_early(lane, rx) && !lane_unknown_qp(lane, rx)) {
        return false;
    } else {
        packet_count(lane_packets(lane), ROCE_RX_NO_QP);
    }
    lane->unknown = false;
    return true;
}

/* Takes the next frame.  Returns 0, EAGAIN, or the error of the tap. */
static int
take_frame(struct lane *lane, struct cq_poller *poller)
{
    const struct device *device = lane->device;
    struct transport_lane *t = lane->transport;
    struct transport_rx rx;
    int error = t->ops->peek(t, &rx);

    if (error) {
        return error;
    }
    if (t->packets->kind == PACKET_MESSAGE && !dispatch(lane, &rx, poller)) {
        lane->held_up = true;
        return EAGAIN;
    }
    if (t->packets->kind == PACKET_CNP) {
        flow_receive_cnp(lane_lookup_qp(lane, t->packets->from.own_qpn),
                         &t->packets->from);
    }
    if (t->packets->kind == PACKET_FOREIGN && device->ops->tap->frame) {
        device->ops->tap->frame(device->aux, rx.payload, rx.length);
    }
    t->ops->consume(t, &rx);
    return 0;
}

/* Counts the 'n_frames' of a visit, after which the queue 'is_empty' or not.
 * Returns true if the queue may have dropped frames: it cannot have been full
 * unless a whole queue of frames comes in a row. */
static bool
watch_queue(struct packet_lane *packets, unsigned int n_frames, bool is_empty)
{
    uint32_t length = packets->settings.queue_length;
    uint32_t full = length - MIN(length / 2, QUEUE_SLACK);
    uint64_t n = packets->n_in_row + n_frames;
    bool was_full = full && n >= full && (is_empty || n % full < n_frames);

    packets->n_in_row = is_empty ? 0 : n;
    packets->n_overflows += was_full;
    return was_full;
}

/* As lane_progress().  No request can carry an ACK, so none is delayed beyond
 * the batch. */
unsigned int
lane_packets_progress(struct lane *lane, struct cq_poller *poller)
{
    struct packet_lane *packets = lane_packets(lane);
    unsigned int n = 0;
    int error = packets->up.fresh ? take_frame(lane, poller) : EAGAIN;

    while (!error && ++n < BATCH && !(poller && poller->got == poller->n)) {
        error = take_frame(lane, poller);
    }
    if (error && error != EAGAIN) {
        lane_stream_over(lane, error);
        lane_die(lane);
        return 0;
    }
    lane->n_heard += n;
    lane->idle_polls = n ? 0 : lane->idle_polls + 1;
    packets->up.fresh = !error || lane->held_up;
    if (watch_queue(packets, n, error && !lane->held_up)) {
        tap_start_timers(lane);
        lane_packets_run_timers(lane, clock_now_ns());  /* Pauses begin now. */
    } else if (packets->wants_timers) {
        tap_start_timers(lane);
    }
    lane_flush(lane);
    if (!list_is_empty(&lane->turns)) {
        n += turn_run(lane, poller);
    }
    if (atomic_load_explicit(&lane->stream.check_asked,
                             memory_order_relaxed)) {
        lane_stream_unlist(lane);
        lane_stream_run_timers(lane, clock_now_ns());
    }
    lane_push(lane);
    return n;
}

/* Runs the timer of each QP, and sets the time for the next call. */
void
lane_packets_run_timers(struct lane *lane, uint64_t now_ns)
{
    struct lane_stream *s = &lane->stream;
    bool busy = !s->busy_ns;

    for (uint32_t i = 0; i <= lane->map.mask; i++) {
        struct qp *qp = lane->map.slots[i];

        busy = (qp && flow_run_timer(qp, now_ns)) || busy;
    }
    if (busy) {
        s->busy_ns = now_ns;
    }
    s->watched = now_ns - s->busy_ns < LINGER_NS;
    atomic_store_explicit(&s->check_ns,
                          now_ns + LANE_PACKETS_TICK_MS * CLOCK_NS_PER_MS,
                          memory_order_relaxed);
}
