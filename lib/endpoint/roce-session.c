/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "endpoint/roce-session.h"

#include <string.h>

#include "endpoint/endpoint.h"
#include "verbs/tap.h"

/* The default of the agents that do not tell the length of a tap's queue. */
#define UNTOLD_QUEUE_LENGTH 8192

/* Shows the tap of 'device', if it has one, to a new agent. */
void
roce_session_greeted(struct device *device)
{
    LIST_FOR_EACH (const struct channel, channel, node, &device->channels) {
        struct port_msg_hdr msg;

        if (channel->is_tap && channel->lanes[0]->stream.fd >= 0) {
            attach_notify_fd(&device->attach, &msg, PORT_MSG_ROCE_TAP,
                             sizeof msg, channel->lanes[0]->stream.fd);
        }
    }
}

/* A new agent has refused the ticket of the tap 'channel'.  Nobody could
 * revoke it any more, so it ends now. */
void
roce_session_refused(struct device *device, struct channel *channel)
{
    const struct port_msg_revoke msg = {
        .channel = UINT32_MAX,
        .reason = "the new agent does not resume the tap",
    };

    channel_set_id(device, channel, msg.channel);
    channel_handle_revoke(device, &msg);
}

void
roce_session_handle_link(void *device_, const struct port_msg_roce_link *msg)
{
    struct device *device = device_;

    tap_configure(device, &(struct packet_settings) {
        .queue_length = msg->queue_length ? msg->queue_length
                                          : UNTOLD_QUEUE_LENGTH,
        .service_level = msg->service_level,
        .has_vlan = msg->flags & PORT_ROCE_VLAN,
        .may_batch = msg->flags & PORT_ROCE_BATCH,
        .no_ecn = msg->flags & PORT_ROCE_NO_ECN,
    });
    device->ops->roce_link(device->aux, msg);
}

/* Tells the agent that a frame from 'gid' was dropped, unless it is away or
 * behind. */
void
roce_session_report_denied(struct device *device, const uint8_t gid[16])
{
    struct port_msg_roce_denied msg;

    memcpy(msg.gid, gid, sizeof msg.gid);
    pthread_mutex_lock(&device->mutex);
    if (attach_is_greeted(&device->attach)
        && !attach_wants_write(&device->attach)) {
        attach_notify(&device->attach, &msg.hdr, PORT_MSG_ROCE_DENIED,
                      sizeof msg);
        session_sent(device);
    }
    pthread_mutex_unlock(&device->mutex);
}
