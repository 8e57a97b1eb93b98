/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Further lanes of channels.
 *
 * A channel begins with lane 0.  Either end may ask the agent for another,
 * and both get it; that it is there binds nobody to it.  An agent that cannot
 * or will not give one says nothing.  Everything here runs with the device's
 * mutex held. */

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "rc/requester.h"
#include "transport/transport-provider.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"

/* Between two questions for a lane, at first and at most. */
#define WANT_FIRST_NS (100 * CLOCK_NS_PER_MS)
#define WANT_MAX_NS (60 * 1000 * CLOCK_NS_PER_MS)

/* May 'channel' have several lanes, and is its peer there? */
static bool
takes_lanes(const struct channel *channel)
{
    return !channel->loop && channel->lanes[0]
           && (channel->stream || channel->doorbell >= 0);
}

/* Asks the agent for one lane of 'channel' more, unless it has as many as may
 * be, or was asked just now. */
void
channel_lanes_want(struct device *device, struct channel *channel,
                   uint64_t now_ns)
{
    struct port_msg_want_lane msg = { .channel = channel->id,
                                      .n_lanes = channel->n_lanes };

    if (!takes_lanes(channel)
        || channel->n_lanes >= PORT_CHANNEL_MAX_LANES
        || !channel->id || device->down
        || (channel->wanted_ns
            && now_ns - channel->wanted_ns < channel->want_every_ns)) {
        return;
    }
    channel->want_every_ns = !channel->wanted_ns ? WANT_FIRST_NS
                             : channel->want_every_ns < WANT_MAX_NS / 2
                             ? channel->want_every_ns * 2 : WANT_MAX_NS;
    channel->wanted_ns = now_ns;
    attach_notify(&device->attach, &msg.hdr, PORT_MSG_WANT_LANE, sizeof msg);
    session_sent(device);
}

/* 'channel' is about to have more than one lane, and who is rung does not know
 * for which: so only the background thread listens. */
static void
share_bell(struct device *device, struct channel *channel)
{
    struct lane *lane = channel->lanes[0];

    spin_lock(&lane->lock);
    if (lane->bell >= 0) {
        background_watch_bell(device, lane, true);
        lane->bell = -1;
    }
    spin_unlock(&lane->lock);
}

/* Opens 'fd', which becomes ours, as the lane of 'channel' that 'msg' says.
 * Returns 0 or a positive errno. */
static int
open_lane(struct device *device, struct channel *channel,
          const struct port_msg_lane *msg, int fd)
{
    if (channel->stream) {
        return channel_stream_open(device, channel, fd, msg->lane,
                                   msg->generation);
    }
    share_bell(device, channel);
    int error = channel_open_lane(device, channel, fd, msg->size,
                                  channel->side, 0, msg->lane,
                                  &channel->lanes[msg->lane]);
    close(fd);
    return error;
}

/* LANE: a channel has one lane more.  'fd' becomes ours; -1: there was no room
 * for it, and we do without this one. */
void
channel_lanes_handle_new(void *device_, const struct port_msg_lane *msg,
                         int fd)
{
    struct device *device = device_;
    struct channel *channel = channel_find(device, msg->channel);

    if (!channel || !takes_lanes(channel) || !msg->lane
        || msg->lane >= PORT_CHANNEL_MAX_LANES
        || channel->lanes[msg->lane]) {
        if (fd >= 0) {
            close(fd);
        }
        return;
    }
    int error = fd >= 0 ? open_lane(device, channel, msg, fd) : EMFILE;
    if (error) {
        device_log(device, "channel %u, lane %u: %s",
                   (unsigned) channel->id, (unsigned) msg->lane,
                   strerror(error));
    }
    if (channel->n_lanes <= msg->lane) {
        channel->n_lanes = msg->lane + 1;
    }
    channel->wanted_ns = 0;
    channel->ticket = msg->ticket;
    device->spread_ns = 0;      /* Someone has been waiting for it. */
    spread_want_tds(device, clock_now_ns());
    device_kick(device);
}

/* The lanes of 'channel', which are dead, are about to become others'.  The
 * mutex is held, no lane is. */
void
channel_lanes_end_moves(struct device *device, const struct channel *channel)
{
    for (struct list *node = device->moves.next, *next;
         node != &device->moves; node = next) {
        struct qp *qp = LIST_ELEMENT(node, struct qp, move.node);
        next = node->next;
        if (qp->move.target->owner == channel) {
            struct lane *lane = atomic_load(&qp->lane);
            qp_move_end(qp);
            spin_lock(&lane->lock);
            requester_run(qp, NULL);
            lane_unlock(lane);
        }
    }
}
