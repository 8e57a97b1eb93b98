/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/tap.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "verbs/device-private.h"

/* The shortest time between two CNPs for one QP, as DCQCN has it. */
#define CNP_INTERVAL_NS (50 * CLOCK_NS_PER_US)

/* Returns the lane of the newest tap of 'device', or the limbo, which has no
 * transport.  The mutex is held. */
static struct lane *
find_lane(const struct device *device)
{
    struct lane *lane = device_limbo(device);

    LIST_FOR_EACH (const struct channel, channel, node, &device->channels) {
        if (channel->is_tap) {
            lane = channel->lanes[0];
        }
    }
    return lane;
}

/* Applies '*settings' to the tap of 'device' and to later ones.  The mutex is
 * held. */
void
tap_configure(struct device *device, const struct packet_settings *settings)
{
    struct lane *lane = find_lane(device);

    device->tap_settings = *settings;
    spin_lock(&lane->lock);
    if (lane_packets(lane)) {
        lane_packets(lane)->settings = *settings;
    }
    spin_unlock(&lane->lock);
}

/* Sends the Ethernet 'frame' of 'size' bytes as it is.  Returns 0, ENOTCONN
 * without a tap, EMSGSIZE, or EAGAIN. */
int
tap_send_frame(struct device *device, const void *frame, size_t size)
{
    pthread_mutex_lock(&device->mutex);
    struct lane *lane = find_lane(device);

    spin_lock(&lane->lock);
    struct packet_lane *packets = lane_packets(lane);
    int error = packets ? packets->ops->send_frame(packets, frame, size)
                        : ENOTCONN;
    spin_unlock(&lane->lock);
    pthread_mutex_unlock(&device->mutex);
    return error;
}

static bool
has_gid(const struct device_attr *attr, const uint8_t gid[16])
{
    for (uint32_t i = 0; i < attr->n_gids; i++) {
        if (!memcmp(attr->gids[i].raw, gid, sizeof attr->gids[i].raw)) {
            return true;
        }
    }
    return false;
}

/* Sends 'mad' from QP 1 to QP 'peer_qpn' at the addresses of 'to'.  Returns as
 * tap_send_frame(); EADDRNOTAVAIL if the source is not the port's; or EINVAL
 * for an impossible destination. */
int
tap_send_mad(struct device *device, const struct packet_flow *to,
             uint32_t peer_qpn, const uint8_t mad[TAP_MAD_SIZE])
{
    const struct chan_deth deth = { .qkey = TAP_GSI_QKEY, .src = TAP_GSI_QPN };
    const struct chan_hdr hdr = {
        .w0 = chan_w0(CHAN_OP_UD, TAP_MAD_SIZE, CHAN_FIRST | CHAN_LAST,
                      peer_qpn & CHAN_QPN_MASK),
    };
    struct packet_flow flow = *to;

    flow.own_qpn = TAP_GSI_QPN;
    flow.unreliable = false;
    pthread_mutex_lock(&device->mutex);
    struct lane *lane = find_lane(device);

    spin_lock(&lane->lock);
    int error = !lane->transport ? ENOTCONN
                : !has_gid(&device->attr, flow.own_gid) ? EADDRNOTAVAIL
                : lane_send(lane, &flow, hdr, &deth, sizeof deth,
                            (uint8_t *) mad, TAP_MAD_SIZE);
    spin_unlock(&lane->lock);
    pthread_mutex_unlock(&device->mutex);
    return error;
}

/* Reports, once, that the link of 'lane' cannot carry packets of 'flow' with
 * 'path_mtu' bytes of payload, if that is so. */
void
tap_check_mtu(struct lane *lane, const struct packet_flow *flow,
              uint32_t path_mtu)
{
    const struct device *device = lane->device;
    struct packet_lane *packets = lane_packets(lane);
    uint32_t needed = packets->ops->link_mtu(flow, path_mtu);
    char text[PORT_MSG_REASON_SIZE];

    if (needed <= packets->link.mtu || needed <= packets->reported_mtu) {
        return;
    }
    packets->reported_mtu = needed;
    snprintf(text, sizeof text, "path roce: path MTU %"PRIu32" exceeds the "
             "link's MTU of %"PRIu32"; raise that to %"PRIu32", or lower the "
             "guest's MTU", path_mtu, packets->link.mtu, needed);
    device_log(device, "%s", text);
    if (device->ops->tap->problem) {
        device->ops->tap->problem(device->aux, text);
    }
}

/* Has the timers of the QPs on 'lane' run for some time. */
void
tap_start_timers(struct lane *lane)
{
    lane_packets(lane)->wants_timers = false;
    lane->stream.busy_ns = 0;
    if (!lane->stream.watched) {
        lane->stream.watched = true;
        device_kick(lane->device);
    }
}

/* Sends a CNP to QP 'peer_qpn' of 'flow' if the packet at the head of 'lane'
 * has met congestion.  '*notified_nsp' is the time of the previous CNP. */
void
tap_answer_congestion(struct lane *lane, const struct packet_flow *flow,
                      uint32_t peer_qpn, uint64_t *notified_nsp)
{
    struct packet_lane *packets = lane_packets(lane);

    if (packets->congested) {
        uint64_t now_ns = clock_now_ns();

        if (now_ns - *notified_nsp >= CNP_INTERVAL_NS) {
            *notified_nsp = now_ns;
            packets->ops->send_cnp(packets, flow, peer_qpn);
        }
    }
}
