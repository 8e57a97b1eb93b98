/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "transport/roce/output.h"

#include <errno.h>
#include <linux/virtio_net.h>
#include <netinet/udp.h>
#include <string.h>
#include <sys/param.h>

#include "base/syscalls.h"

#define GSO_UDP_L4 5            /* VIRTIO_NET_HDR_GSO_UDP_L4 of Linux 6.2. */
#define MAX_SEGMENTS 64         /* Its UDP_MAX_SEGMENTS. */
#define N_PRIORITIES 8

static_assert(sizeof(struct virtio_net_hdr) == OUTPUT_VNET_SIZE, "header");

static const struct virtio_net_hdr no_offload;

/* Writes the bytes from 'frame' to 'end', behind '*vnet' if the tap has such
 * headers.  Returns 0 or a positive errno. */
static int
write_frame(const struct output *out, const struct virtio_net_hdr *vnet,
            uint8_t *frame, const uint8_t *end)
{
    if (out->lane->link.has_vnet_hdr) {
        frame -= sizeof *vnet;
        memcpy(frame, vnet, sizeof *vnet);
    }
    return sys_write(out->fd, frame, end - frame) < 0 ? errno : 0;
}

/* Returns 0 or EAGAIN.  A frame that the tap refuses, because it is down for
 * example, counts as lost. */
static int
write_single(const struct output *out, uint8_t *frame, const uint8_t *end)
{
    int error = write_frame(out, &no_offload, frame, end);

    if (error == EAGAIN) {
        return EAGAIN;
    }
    packet_count(out->lane, error ? ROCE_TX_ERRORS : ROCE_TX_PACKETS);
    return 0;
}

/* Gives 'frame' the priority of 'flow', and returns its start.  The switch
 * adds the VLAN. */
static uint8_t *
tag(const struct output *out, const struct packet_flow *flow, uint8_t *frame)
{
    const struct packet_settings *settings = &out->lane->settings;
    unsigned int level = flow->class_flow >> PACKET_SL_SHIFT;
    unsigned int priority = (level ? level : settings->service_level)
                            % N_PRIORITIES;

    return priority && settings->has_vlan
           ? frame_push_priority(frame, priority) : frame;
}

/* Sends one packet, and overwrites the bytes before its 'body'. */
static int
send_packet(const struct output *out, const struct packet_flow *flow,
            uint8_t *body, size_t body_size)
{
    uint8_t *frame = body - frame_headers_size(flow);
    size_t size = frame_encode(frame, out->lane->link.mac, flow, body_size);

    return write_single(out, tag(out, flow, frame), frame + size);
}

/* Writes the batch, which has 'size' bytes.  Returns true on success. */
static bool
write_batch(struct output *out, size_t size)
{
    uint8_t *first = out->buffer + OUTPUT_HEADROOM;
    uint8_t *frame = first - frame_headers_size(&out->flow);

    frame_encode_headers(frame, out->lane->link.mac, &out->flow,
                         size - FRAME_ICRC_SIZE, 0);
    frame_begin_checksum(frame);
    frame = tag(out, &out->flow, frame);

    const struct virtio_net_hdr vnet = {
        .flags = VIRTIO_NET_HDR_F_NEEDS_CSUM,
        .gso_type = GSO_UDP_L4,
        .hdr_len = first - frame,
        .gso_size = out->segment_size,
        .csum_start = first - frame - sizeof(struct udphdr),
        .csum_offset = offsetof(struct udphdr, check),
    };
    int error = write_frame(out, &vnet, frame, first + size);
    if (!error) {
        packet_count(out->lane, ROCE_TX_BATCHES);
        packet_count_n(out->lane, ROCE_TX_PACKETS, out->n_segments);
    } else if (error == EINVAL) {
        packet_count(out->lane, ROCE_TX_BATCH_ERRORS);
        out->is_refused = true;
    }
    return !error;
}

/* Sends the batch, if any; packet by packet if the tap does not take it.  A
 * packet that finds no room then is lost. */
void
output_flush(struct output *out)
{
    size_t size = out->lane->up.unsent;

    if (out->n_segments < 2 || !write_batch(out, size)) {
        for (size_t at = 0; at < size; at += out->segment_size) {
            size_t n = MIN(size - at, out->segment_size) - FRAME_ICRC_SIZE;

            if (send_packet(out, &out->flow,
                            out->buffer + OUTPUT_HEADROOM + at, n)) {
                packet_count(out->lane, ROCE_TX_ERRORS);
            }
        }
    }
    out->n_segments = 0;
    out->lane->up.unsent = 0;
}

static bool
is_too_long(const struct output *out, size_t frame_size)
{
    if (frame_size <= FRAME_ETH_SIZE + (size_t) out->lane->link.mtu
        && frame_size <= OUTPUT_MAX_BATCH) {
        return false;
    }
    packet_count(out->lane, ROCE_TX_TOO_LONG);
    return true;
}

/* The members before 'msn' determine the headers. */
static bool
fits_batch(const struct output *out, const struct packet_flow *flow,
           size_t size)
{
    return size <= out->segment_size
           && !memcmp(flow, &out->flow, offsetof(struct packet_flow, msn));
}

/* Sends the packet of 'flow' whose body is at output_body().  If its message
 * 'has_more' packets, it may wait for output_flush().  Returns 0, EAGAIN or
 * EMSGSIZE. */
int
output_add(struct output *out, const struct packet_flow *flow,
           size_t body_size, bool has_more)
{
    size_t size = body_size + FRAME_ICRC_SIZE;
    struct packet_lane *lane = out->lane;
    uint8_t headers[FRAME_MAX_HEADERS];
    uint8_t *body = output_body(out);

    if (is_too_long(out, frame_headers_size(flow) + size)) {
        return EMSGSIZE;
    }
    if (out->n_segments && !fits_batch(out, flow, size)) {
        output_flush(out);
        body = memmove(output_body(out), body, body_size);
    }
    if (!out->n_segments) {
        if (!has_more || !lane->settings.may_batch || !lane->link.has_vnet_hdr
            || out->is_refused) {
            return send_packet(out, flow, body, body_size);
        }
        out->flow = *flow;
        out->segment_size = size;
    }
    frame_encode_headers(headers, lane->link.mac, flow, body_size,
                         out->n_segments++);
    frame_seal(headers, body, body_size);
    lane->up.unsent += size;
    if (!has_more || size < out->segment_size
        || out->n_segments == MAX_SEGMENTS
        || lane->up.unsent + size > OUTPUT_MAX_BATCH) {
        output_flush(out);
    }
    return 0;
}

/* Sends the Ethernet 'frame' of 'size' bytes.  Returns as output_add(). */
int
output_send_frame(struct output *out, const void *frame, size_t size)
{
    if (is_too_long(out, size)) {
        return EMSGSIZE;
    }
    output_flush(out);

    uint8_t *copy = memcpy(output_body(out), frame, size);
    return write_single(out, copy, copy + size);
}
