/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The sleep of a poller on a crowded processor.
 *
 * A program polls several CQs in turn, so a message on any lane of the device
 * ends the sleep.  A stream wakes the poller itself.  A doorbell wakes the
 * progress thread, which serves the lane and calls stream_set_wake().  Nothing
 * depends on either wake-up, since the sleep lasts at most a tick. */

#include "progress/progress.h"

/* Has the peer of 'lane', which is held, wake this device.  Returns
 * DOZE_TIMED_OUT if nothing stands in the way of a sleep. */
static enum doze_result
prepare_lane(struct lane *lane)
{
    struct transport_lane *t = lane->transport;

    if (lane->pace->no_sleepers && lane_carries(lane)) {
        return DOZE_IMPOSSIBLE;
    }
    if (t && lane->stream.fd < 0) {
        lane_watch_bell(lane->device, lane, true);
        t->ops->set_asleep(t, true);
        if (lane_has_message(lane) && !lane->held_up) {
            return DOZE_WOKEN;
        }
    }
    return DOZE_TIMED_OUT;
}

/* As prepare_lane(), for all lanes.  The holder of a lock may be waiting for
 * this processor, so the poller sleeps without what the lock guards. */
static enum doze_result
prepare_lanes(struct device *device)
{
    enum doze_result result = DOZE_TIMED_OUT;

    if (pthread_mutex_trylock(&device->mutex)) {
        return result;
    }
    for (size_t i = 1; i < device->n_lanes && result == DOZE_TIMED_OUT; i++) {
        struct lane *lane = device->lanes[i];

        if (!lane_is_in_set(lane) && spin_trylock(&lane->lock)) {
            result = prepare_lane(lane);
            spin_unlock(&lane->lock);
        }
    }
    pthread_mutex_unlock(&device->mutex);
    return result;
}

/* Sleeps for a poller of 'cq', which holds no lock.  This is no cancellation
 * point.  It is impossible on a device that uses an adapter. */
enum doze_result
doze(const struct cq *cq)
{
    struct device *device = cq->device;

    atomic_fetch_add(&device->streams.n_sleepers, 1);

    enum doze_result result = prepare_lanes(device);
    if (result == DOZE_TIMED_OUT
        && (!cq_is_empty(cq)
            || stream_set_wait(&device->streams, BACKGROUND_TICK_MS))) {
        result = DOZE_WOKEN;
    }
    atomic_fetch_sub(&device->streams.n_sleepers, 1);
    absence_note_sleep();
    return result;
}
