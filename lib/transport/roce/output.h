/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_ROCE_OUTPUT_H
#define TRANSPORT_ROCE_OUTPUT_H 1

/* The writes to a tap.
 * ====================
 *
 * A write carries one frame, or with UDP segmentation offload a batch:
 *
 *     | virtio-net | Ethernet, IP, UDP | body, ICRC | body, ICRC | ...
 *
 * The kernel or a NIC cuts a batch into segments of one size, of which the
 * last may be shorter, and counts the IP identification up from 0.  Each ICRC
 * is taken over the headers that its segment has after that.
 *
 * Place: roce.c writes a body at output_body(), and calls output_add().
 *
 * Thread-safety: the caller holds the lane. */

#include "transport/roce/bth.h"
#include "transport/roce/frame.h"

#define OUTPUT_VNET_SIZE 10     /* Of struct virtio_net_hdr. */
#define OUTPUT_HEADROOM (OUTPUT_VNET_SIZE + FRAME_TAG_SIZE + FRAME_MAX_HEADERS)
#define OUTPUT_MAX_BATCH (UINT16_MAX - OUTPUT_HEADROOM)
#define OUTPUT_MAX_SEGMENT \
    (BTH_MAX_HEADERS + BTH_MAX_PAYLOAD + FRAME_ICRC_SIZE)

struct output {
    /* Immutable. */
    struct packet_lane *lane;   /* Its 'unsent' is the size of the batch. */
    int fd;                     /* The tap. */

    bool is_refused;            /* The kernel takes no batches. */
    unsigned int n_segments;    /* In the batch. */
    size_t segment_size;        /* Of the first one. */
    struct packet_flow flow;    /* Of the batch. */

    /* The headers, the batch, and the next body. */
    uint8_t buffer[OUTPUT_HEADROOM + OUTPUT_MAX_BATCH + OUTPUT_MAX_SEGMENT];
};

/* Returns the place of the next packet's body. */
static inline uint8_t *
output_body(struct output *out)
{
    return out->buffer + OUTPUT_HEADROOM + out->lane->up.unsent;
}

int output_add(struct output *, const struct packet_flow *, size_t body_size,
               bool has_more);
int output_send_frame(struct output *, const void *frame, size_t size);
void output_flush(struct output *);

#endif /* lib/transport/roce/output.h */
