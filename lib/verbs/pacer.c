/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/pacer.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/proc-text.h"
#include "verbs/device-private.h"
#include "verbs/turn.h"

/* The longest reservation, unless one segment takes longer.  The progress
 * thread looks at a waiting lane this often. */
#define SLICE_NS CLOCK_NS_PER_MS
#define MAX_SLICE_BYTES (4U << 20)

#define BITS_PER_BYTE 8

/* Reservations. */

static uint64_t
host_now_ns(const struct pacer_limit *limit)
{
    return clock_now_ns() - limit->offset_ns;
}

static uint32_t
slice_bytes(const struct pacer_limit *limit)
{
    return MIN(limit->rate / BITS_PER_BYTE / (CLOCK_NS_PER_S / SLICE_NS),
               MAX_SLICE_BYTES);
}

/* Reserves the port's next free interval for 'size' bytes, and returns when it
 * begins. */
static uint64_t
reserve(const struct pacer_limit *limit, uint32_t size, uint64_t now_ns)
{
    uint64_t bits = (uint64_t) size * BITS_PER_BYTE;
    uint64_t cost_ns = howmany(bits * CLOCK_NS_PER_S, limit->rate);
    uint64_t earliest_ns = now_ns - MIN(now_ns, limit->burst_ns);
    uint64_t free_ns = atomic_load(&limit->bucket->free_ns);

    while (!atomic_compare_exchange_weak(
               &limit->bucket->free_ns, &free_ns,
               MAX(free_ns, earliest_ns) + cost_ns)) {
        continue;
    }
    return MAX(free_ns, earliest_ns);
}

/* Counts the part of a wait that no other lane of the port has counted. */
static void
count_wait(struct rate_bucket *bucket, uint64_t from_ns, uint64_t until_ns)
{
    uint64_t counted_ns = atomic_load(&bucket->waited_until_ns);

    while (counted_ns < until_ns) {
        if (atomic_compare_exchange_weak(&bucket->waited_until_ns, &counted_ns,
                                         until_ns)) {
            atomic_fetch_add(&bucket->waited_ns,
                             until_ns - MAX(from_ns, counted_ns));
            return;
        }
    }
}

/* Returns whether 'lane' has credit for 'length' bytes now.  If not, it has a
 * reservation. */
static bool
take_credit(struct lane *lane, uint32_t length)
{
    struct pacer *pacer = &lane->pacer;
    uint64_t now_ns = host_now_ns(&pacer->limit);

    if (pacer->reserved) {
        if (now_ns < pacer->due_ns) {
            return false;
        }
        /* A sender that comes much later has not been waiting. */
        count_wait(pacer->limit.bucket, pacer->asked_ns,
                   MIN(now_ns, pacer->due_ns + 2 * SLICE_NS));
        pacer->credit += pacer->reserved;
        pacer->reserved = 0;
        if (pacer->credit >= length) {
            return true;
        }
    }

    uint32_t size = MAX(length - pacer->credit, pacer->quantum);
    uint64_t due_ns = reserve(&pacer->limit, size, now_ns);
    if (due_ns <= now_ns) {
        pacer->credit += size;
        pacer->quantum = 0;
        return true;
    }

    /* A lane that keeps waiting reserves more, or a lane that is polled would
     * get many messages for each of one that is looked at once in a slice. */
    pacer->quantum = MIN(2 * size, slice_bytes(&pacer->limit));
    pacer->reserved = size;
    pacer->due_ns = due_ns;
    pacer->asked_ns = now_ns;
    if (!lane->turn && lane_leave(lane)) {
        device_kick(lane->device);      /* No peer tells of this room. */
    }
    return false;
}

/* Sending. */

/* Leaves no way around send_paced(), and no bursts. */
static void
close_shortcuts(struct transport_lane *transport)
{
    if (transport->ring) {
        transport->ring->tx_limit = transport->ring->tx_slot;
    }
    transport->may_burst = false;
}

static int
send_paced(struct transport_lane *transport, struct chan_hdr hdr,
           const void *ext, uint32_t ext_size, const struct transport_iov *iov,
           size_t n_iov, uint32_t length)
{
    struct lane *lane = (struct lane *) ((uintptr_t) transport->ops
                                         - offsetof(struct lane, pacer.ops));
    struct pacer *pacer = &lane->pacer;

    transport->rest = 0;        /* The receiver would nap for it. */
    if (length > pacer->credit && !take_credit(lane, length)) {
        /* A whole turn can take so long that the peers of the others in line
         * would time out. */
        if (lane->turn && lane->turn->sent && !list_is_empty(&lane->turns)) {
            lane->turn->credit = 0;
        }
        return EAGAIN;
    }

    int error = pacer->inner->send(transport, hdr, ext, ext_size, iov, n_iov,
                                   length);
    if (!error) {
        pacer->credit -= length;
    }
    close_shortcuts(transport);
    return error;
}

/* Puts the limit of the device in force on 'lane', whose transport is not
 * paced.  The caller holds the lane and the device's mutex. */
void
pacer_attach(struct lane *lane)
{
    const struct pacer_limit *limit = &lane->device->limit;
    struct transport_lane *transport = lane->transport;
    struct pacer *pacer = &lane->pacer;

    if (limit->rate) {
        uint32_t segment = slice_bytes(limit) / CHAN_MAX_SEGMENT
                           * CHAN_MAX_SEGMENT;

        *pacer = (struct pacer) { .ops = *transport->ops,
                                  .inner = transport->ops, .limit = *limit };
        pacer->ops.send = send_paced;
        pacer->ops.max_segment = MIN(MAX(segment, CHAN_MAX_SEGMENT),
                                     pacer->inner->max_segment);
        transport->ops = &pacer->ops;
        close_shortcuts(transport);
    }
}

/* Undoes pacer_attach(). */
void
pacer_detach(struct lane *lane)
{
    if (lane->pacer.inner) {
        lane->transport->ops = lane->pacer.inner;
        lane->pacer.inner = NULL;
    }
}

/* The limit of a device. */

/* Makes 'lane', which is held, follow the limit of its device. */
static void
update_lane(struct lane *lane)
{
    const struct pacer_limit *limit = &lane->device->limit;
    struct pacer *pacer = &lane->pacer;

    if (pacer->inner && pacer->limit.rate == limit->rate) {
        pacer->limit = *limit;  /* Its reservation holds. */
    } else if (lane->transport) {
        pacer_detach(lane);
        pacer_attach(lane);
    }
}

static void
set_limit(struct device *device, const struct pacer_limit *limit)
{
    struct rate_bucket *old = device->limit.bucket;

    device->limit = *limit;
    for (size_t i = 0; i < device->n_lanes; i++) {
        struct lane *lane = device->lanes[i];

        spin_lock(&lane->lock);
        update_lane(lane);
        spin_unlock(&lane->lock);
    }
    if (old && old != &device->spare_bucket) {
        munmap(old, sizeof *old);
    }
}

/* Ends the limit of 'device', if it has one. */
void
pacer_lift(struct device *device)
{
    if (device->limit.rate) {
        set_limit(device, &(struct pacer_limit) { .rate = 0 });
    }
}

/* Returns how far a time namespace has moved this process's clock, modulo
 * 2**64.  The processes of a port may be in different ones. */
static uint64_t
read_clock_offset_ns(void)
{
    static const char key[] = "monotonic";
    FILE *stream = proc_text_open("/proc/self/timens_offsets");
    uint64_t offset_ns = 0;
    char line[80];

    if (!stream) {
        return 0;
    }
    if (fgets(line, sizeof line, stream) && !strncmp(line, key, strlen(key))) {
        const char *text = line + strlen(key);

        text += strspn(text, " ");
        bool is_negative = *text == '-';
        text += is_negative;
        offset_ns = proc_text_number(&text, 10) * CLOCK_NS_PER_S;
        offset_ns = (is_negative ? -offset_ns : offset_ns)
                    + proc_text_number(&text, 10);
    }
    fclose(stream);
    return offset_ns;
}

/* Returns the bucket 'fd', which it closes.  Without one the session keeps to
 * the limit by itself. */
static struct rate_bucket *
map_bucket(struct device *device, int fd)
{
    void *bucket = MAP_FAILED;

    if (fd >= 0) {
        bucket = mmap(NULL, sizeof(struct rate_bucket), PROT_READ | PROT_WRITE,
                      MAP_SHARED, fd, 0);
        close(fd);
    }
    return bucket == MAP_FAILED ? &device->spare_bucket : bucket;
}

/* Handles RATE.  Takes 'fd', which is -1 if the process had no room for it. */
void
pacer_handle_rate(void *device_, const struct port_msg_rate *msg, int fd)
{
    struct device *device = device_;

    if (!msg->rate) {
        pacer_lift(device);
        return;
    }

    const struct pacer_limit limit = {
        .rate = msg->rate,
        .burst_ns = msg->burst_ns,
        .offset_ns = read_clock_offset_ns(),
        .bucket = map_bucket(device, fd),
    };
    set_limit(device, &limit);
}
