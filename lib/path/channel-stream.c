/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Channels over streams.
 *
 * Each lane of such a channel is a stream.  It has no doorbell: the peer is on
 * another host, and what becomes of it the agent tells.  A stream that is over
 * is reported to the agent, which brings another one.
 * Everything here runs with the device's mutex held. */

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "ud/ud.h"
#include "verbs/device-private.h"
#include "verbs/refusal.h"

/* Gives 'channel' the lane with 'number', which it lacks, over the stream 'fd'
 * with 'generation', which becomes ours, also on failure.  Returns 0 or a
 * positive errno. */
int
channel_stream_open(struct device *device, struct channel *channel, int fd,
                    unsigned int number, uint32_t generation)
{
    struct transport_lane *transport;
    struct lane *lane;

    int error = tcp_lane_open(fd, &transport);
    if (error) {
        close(fd);
        return error;
    }
    error = device_new_lane(device, &lane);
    if (error) {
        transport->ops->close(transport);
        return error;
    }
    spin_lock(&lane->lock);
    lane_set_transport(lane, transport);
    lane->channel = channel->id;
    lane->path = PORT_PATH_TCP;
    lane->side = channel->side;
    lane->number = number;
    lane->owner = channel;
    lane->stream = (struct lane_stream) { .fd = fd,
                                          .generation = generation };
    spin_unlock(&lane->lock);
    channel->lanes[number] = lane;
    ud_add_lane(device, lane, channel);
    return 0;
}

/* Has 'channel' a stream that is a TCP socket, no relay's? */
bool
channel_has_tcp(const struct channel *channel)
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        const struct lane *lane = channel->lanes[i];
        if (lane && tcp_is_socket(lane->stream.fd)) {
            return true;
        }
    }
    return false;
}

/* How long we wait until we ask for another stream, since this process had no
 * descriptor left for the last; and if the last was over at once, perhaps
 * since the peer had none. */
#define NO_ROOM_NS (100 * CLOCK_NS_PER_MS)
#define FRUITLESS_NS (10 * CLOCK_NS_PER_MS)

/* 'lane', which is held, cannot have the stream with 'generation', which
 * stands in for its last one. */
static void
do_without(struct lane *lane, uint32_t generation)
{
    struct lane_stream *s = &lane->stream;

    if (!lane_stream_is_over(lane)) {
        lane_stream_over(lane, ECONNRESET);
    }
    s->generation = generation;
    s->reported = false;
    s->report_ns = clock_now_ns() + NO_ROOM_NS;
    lane->transport->heard = false;
}

/* STREAM: a lane of a tcp channel goes on with 'fd', which becomes ours; -1:
 * there was no room for it.  A lane that we lack, since there was no room for
 * LANE, begins so. */
void
channel_handle_stream(void *device_, const struct port_msg_stream *msg,
                      int fd)
{
    struct device *device = device_;
    struct channel *channel = channel_find(device, msg->channel);
    struct lane *lane = channel && msg->lane < PORT_CHANNEL_MAX_LANES
                        ? channel->lanes[msg->lane] : NULL;
    bool ok = false;

    if (!lane && fd >= 0 && channel && channel->stream && msg->lane
        && msg->lane < PORT_CHANNEL_MAX_LANES) {
        channel_stream_open(device, channel, fd, msg->lane, msg->generation);
        if (channel->n_lanes <= msg->lane) {
            channel->n_lanes = msg->lane + 1;
        }
        device_kick(device);
        return;
    }
    if (lane) {
        spin_lock(&lane->lock);
        struct lane_stream *s = &lane->stream;
        if (lane->transport && s->fd >= 0 && msg->generation > s->generation
            && fd < 0) {
            do_without(lane, msg->generation);
            refusal_report_resource(device, "renew a stream to a peer",
                                    EMFILE);
        } else if (lane->transport && s->fd >= 0
                   && msg->generation > s->generation) {
            lane_stream_unlist(lane);
            ok = !lane->transport->ops->resume(lane->transport, fd);
            if (ok) {
                s->fd = fd;
                s->generation = msg->generation;
                s->report_ns = clock_now_ns() + FRUITLESS_NS;
                atomic_store_explicit(&lane->next, lane->transport->next,
                                      memory_order_relaxed);
                lane_stream_resume(lane);
            }
        }
        lane_unlock(lane);
    }
    if (!ok) {
        device_log(device, "channel %u, lane %u: no use for stream %u",
                   (unsigned) msg->channel, (unsigned) msg->lane,
                   (unsigned) msg->generation);
        if (fd >= 0) {
            close(fd);
        }
    }
    device_kick(device);
}

/* Tells the agent, if it listens, that the stream of 'lane', which is held, is
 * over, unless it knows, or it is too early. */
void
channel_stream_report(struct device *device, struct lane *lane)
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

/* Some stream of 'channel' has something for us. */
void
channel_stream_event(struct channel *channel)
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = channel->lanes[i];
        if (lane) {
            lane->stream.armed = false;
            lane->rung = true;
        }
    }
}
