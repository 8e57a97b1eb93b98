/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/dummy.h"

#include <errno.h>
#include <stdlib.h>

#include "transport/transport-provider.h"

struct dummy_lane {
    struct transport_lane up;
    struct transport_lane *inner;       /* Owned. */
    struct dummy_control *control;
    uint32_t random;            /* State of the generator, not 0. */
    uint32_t looks;             /* At the message that is at the head... */
    uint32_t taken;             /* ...bytes that were copied of it... */
    uint32_t ready;             /* ...and that are there to be. */
    bool refused;               /* The last message found no room: it is one
                                 * that is not dropped. */
};

static struct dummy_lane *
dummy_lane_cast(struct transport_lane *lane)
{
    return (struct dummy_lane *) (void *) lane;
}

/* Relaxed: controls and counts order nothing else. */
#define GET(CONTROL) atomic_load_explicit(&(CONTROL), memory_order_relaxed)
#define COUNT(COUNTER) \
    atomic_fetch_add_explicit(&(COUNTER), 1, memory_order_relaxed)

/* Marsaglia's xorshift. */
static uint32_t
next_random(struct dummy_lane *lane)
{
    lane->random ^= lane->random << 13;
    lane->random ^= lane->random >> 17;
    lane->random ^= lane->random << 5;
    return lane->random;
}

/* Is the next message to be dropped?  That is decided once, or what finds no
 * room would be dropped sooner or later and need none. */
static bool
is_dropped(struct dummy_lane *lane)
{
    struct dummy_control *control = lane->control;
    uint64_t n = COUNT(control->n_sent) + 1;
    uint32_t every = GET(control->drop_every);
    uint32_t per_mille = GET(control->drop_per_mille);

    return GET(control->cut)
           || (!lane->refused
               && ((every && n % every == 0)
                   || (per_mille && next_random(lane) % 1000 < per_mille)));
}

static int
dummy_send(struct transport_lane *lane_, struct chan_hdr hdr,
           const void *ext, uint32_t ext_size,
           const struct transport_iov *iov, size_t n_iov, uint32_t length)
{
    struct dummy_lane *lane = dummy_lane_cast(lane_);

    if (is_dropped(lane)) {
        COUNT(lane->control->n_dropped);
        return 0;
    }
    int error = lane->inner->ops->send(lane->inner, hdr, ext, ext_size, iov,
                                       n_iov, length);
    lane->refused = error != 0;
    return error;
}

/* Makes more of the payload of 'rx' come. */
static void
trickle(struct dummy_lane *lane, struct transport_rx *rx)
{
    uint32_t most = GET(lane->control->trickle);
    uint32_t stall_at = GET(lane->control->stall_at);

    rx->taken = lane->taken;
    if (!most || rx->length <= TRANSPORT_WHOLE) {
        return;
    }
    uint32_t ready = lane->ready + next_random(lane) % most + 1;
    if (stall_at && ready > stall_at) {
        ready = stall_at;
    }
    lane->ready = ready < rx->length ? ready : rx->length;
}

static int
dummy_peek(struct transport_lane *lane_, struct transport_rx *rx)
{
    struct dummy_lane *lane = dummy_lane_cast(lane_);

    if (GET(lane->control->cut)) {
        return EAGAIN;
    }
    int error = lane->inner->ops->peek(lane->inner, rx);
    if (!error && lane->looks < GET(lane->control->delay_polls)) {
        lane->looks++;
        COUNT(lane->control->n_delayed);
        return EAGAIN;
    }
    if (!error) {
        trickle(lane, rx);
    }
    return error;
}

static uint32_t
dummy_copy(struct transport_lane *lane_, const struct transport_rx *rx,
           uint32_t offset, void *dst, uint32_t size)
{
    struct dummy_lane *lane = dummy_lane_cast(lane_);
    bool pieces = lane->ready && rx->length > TRANSPORT_WHOLE;
    uint32_t n = size;

    if (pieces) {
        if (offset != lane->taken) {
            COUNT(lane->control->n_misread);
        }
        uint32_t left = lane->ready - lane->taken;
        if (n > left) {
            n = n <= TRANSPORT_TAIL ? 0 : left;
            COUNT(lane->control->n_partial);
        }
        lane->taken += n;
    }
    n = lane->inner->ops->copy(lane->inner, rx, offset, dst, n);
    if (pieces) {
        atomic_store_explicit(&lane->control->taken, lane->taken,
                              memory_order_release);
    }
    return n;
}

static void
dummy_consume(struct transport_lane *lane_, const struct transport_rx *rx)
{
    struct dummy_lane *lane = dummy_lane_cast(lane_);
    lane->looks = lane->taken = lane->ready = 0;
    lane->inner->ops->consume(lane->inner, rx);
}

static void
dummy_flush(struct transport_lane *lane_)
{
    struct dummy_lane *lane = dummy_lane_cast(lane_);
    lane->inner->ops->flush(lane->inner);
}

static bool
dummy_pending(struct transport_lane *lane_)
{
    struct dummy_lane *lane = dummy_lane_cast(lane_);
    return GET(lane->control->cut) || lane->inner->ops->pending(lane->inner);
}

static void
dummy_set_asleep(struct transport_lane *lane_, bool asleep)
{
    struct dummy_lane *lane = dummy_lane_cast(lane_);
    lane->inner->ops->set_asleep(lane->inner, asleep);
}

static void
dummy_ring(struct transport_lane *lane_)
{
    struct dummy_lane *lane = dummy_lane_cast(lane_);
    lane->inner->ops->ring(lane->inner);
}

static void
dummy_close(struct transport_lane *lane_)
{
    struct dummy_lane *lane = dummy_lane_cast(lane_);
    lane->inner->ops->close(lane->inner);
    free(lane);
}

static const struct transport_ops dummy_ops = {
    .name = "dummy",
    .max_segment = CHAN_MAX_SEGMENT,
    .send = dummy_send,
    .peek = dummy_peek,
    .copy = dummy_copy,
    .consume = dummy_consume,
    .flush = dummy_flush,
    .pending = dummy_pending,
    .set_asleep = dummy_set_asleep,
    .ring = dummy_ring,
    .close = dummy_close,
};

/* Wraps 'inner', which on success becomes the new lane's.  'control' must
 * outlive it.  Returns 0 and the lane in '*lanep', or ENOMEM. */
int
dummy_lane_wrap(struct transport_lane *inner, struct dummy_control *control,
                struct transport_lane **lanep)
{
    struct dummy_lane *lane = calloc(1, sizeof *lane);

    *lanep = NULL;
    if (!lane) {
        return ENOMEM;
    }
    lane->up.ops = &dummy_ops;
    lane->up.may_lose = true;
    lane->inner = inner;
    lane->control = control;
    lane->random = (atomic_fetch_add(&control->seed, 1) * 2654435761u) | 1;
    *lanep = &lane->up;
    return 0;
}
