/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "transport/roce/roce.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/syscalls.h"
#include "transport/roce/bth.h"
#include "transport/roce/frame.h"
#include "transport/roce/output.h"

/* More than the longest RoCEv2 frame. */
#define BUFFER_SIZE (OUTPUT_HEADROOM + OUTPUT_MAX_SEGMENT)

/* A copy is slow on some processors if source and target have nearly the same
 * offset in their pages.  This keeps the payload away from offset 0. */
#define LANE_ALIGN 4096

/* DSCP 48, as 'class_flow' has it. */
#define CNP_CLASS (48U << 22)

struct roce_lane {
    struct packet_lane up;      /* The core's view. */
    int fd;                     /* The tap. */
    bool has_head;              /* 'head' is not consumed yet. */
    struct transport_rx head;   /* The content of 'in'. */
    uint8_t in[BUFFER_SIZE];    /* The frame that was read last. */
    struct output out;          /* The frames that are being built. */
};

static struct roce_lane *
roce_cast(struct transport_lane *t)
{
    return (struct roce_lane *) t;
}

static int
roce_send_frame(struct packet_lane *packets, const void *frame, size_t size)
{
    return output_send_frame(&roce_cast(&packets->up)->out, frame, size);
}

/* Sends the 'size' bytes at output_body(), where 0 is bth_encode()'s refusal.
 * Returns as send(). */
static int
send_body(struct roce_lane *lane, const struct packet_flow *flow, size_t size,
          bool has_more)
{
    if (!size || !frame_can_address(flow)) {
        packet_count(&lane->up, ROCE_TX_ERRORS);
        return EINVAL;
    }
    return output_add(&lane->out, flow, size, has_more);
}

static int
send_aeth(struct roce_lane *lane, const struct packet_flow *flow,
          struct chan_hdr hdr)
{
    size_t size = bth_encode(output_body(&lane->out), hdr, NULL, flow);

    return send_body(lane, flow, size, false);
}

/* Sends the ACK that 'flow' has, if any, and then 'hdr' if it is a NAK.  Only
 * an ACK renews the retry count of Soft-RoCE.  Returns 0 or EAGAIN. */
static int
send_ack(struct roce_lane *lane, const struct packet_flow *flow,
         struct chan_hdr hdr)
{
    int error = 0;

    if (flow->ack_psn != PACKET_NO_ACK) {
        struct chan_hdr ack = { hdr.w0, chan_w1(0, CHAN_ACK, flow->ack_psn) };

        error = send_aeth(lane, flow, ack);
    }
    if (!error && chan_syndrome(hdr.w1)) {
        error = send_aeth(lane, flow, hdr);
        if (!error && chan_syndrome(hdr.w1) >= CHAN_NAK_SEQUENCE) {
            packet_count(&lane->up, ROCE_TX_NAKS);
        }
    }
    return error == EAGAIN ? EAGAIN : 0;
}

/* The payload is copied before its CRC is taken, because a guest may change it
 * at any time. */
static int
roce_send(struct transport_lane *t, struct chan_hdr hdr, const void *ext,
          uint32_t ext_size, const struct transport_iov *iov, size_t n_iov,
          uint32_t length)
{
    struct roce_lane *lane = roce_cast(t);
    unsigned int op = chan_op(hdr.w0);
    uint8_t *body = output_body(&lane->out);

    (void) ext_size;
    if (op == CHAN_OP_NO_QP || op >= CHAN_OP_MOVE_ASK) {
        return 0;
    }
    if (op == CHAN_OP_ACK) {
        return send_ack(lane, t->flow, hdr);
    }
    size_t size = bth_encode(body, hdr, ext, t->flow);
    if (!size || length > BTH_MAX_PAYLOAD) {
        return EINVAL;
    }
    for (size_t i = 0; i < n_iov; i++) {
        memcpy(body + size, iov[i].base, iov[i].size);
        size += iov[i].size;
    }
    while (size % 4) {
        body[size++] = 0;
    }

    /* Only RC has a window by which it can slow down. */
    struct packet_flow flow = *t->flow;
    flow.is_ect = !lane->up.settings.no_ecn && !flow.unreliable
                  && !chan_is_datagram(op);
    return send_body(lane, &flow, size, !(chan_flags(hdr.w0) & CHAN_LAST));
}

static void
roce_send_cnp(struct packet_lane *packets, const struct packet_flow *flow,
              uint32_t peer_qpn)
{
    struct roce_lane *lane = roce_cast(&packets->up);
    size_t size = bth_encode_cnp(output_body(&lane->out), peer_qpn);
    struct packet_flow urgent = *flow;

    urgent.class_flow = flow->class_flow >> PACKET_SL_SHIFT << PACKET_SL_SHIFT
                        | CNP_CLASS;
    if (!send_body(lane, &urgent, size, false)) {
        packet_count(packets, ROCE_TX_CNPS);
    }
}

static uint32_t
roce_link_mtu(const struct packet_flow *flow, uint32_t path_mtu)
{
    return frame_headers_size(flow) - FRAME_ETH_SIZE + BTH_MAX_DATA_HEADERS
           + path_mtu + FRAME_ICRC_SIZE;
}

static enum packet_kind
discard(const struct roce_lane *lane, enum counters_roce reason)
{
    packet_count(&lane->up, reason);
    return PACKET_DISCARDED;
}

/* Makes the 'size' bytes of 'in' the head of 'lane'.  The tap has no receive
 * offloads, so a virtio-net header says nothing. */
static enum packet_kind
decode(struct roce_lane *lane, size_t size)
{
    struct packet_lane *up = &lane->up;
    size_t skipped = up->link.has_vnet_hdr ? OUTPUT_VNET_SIZE : 0;
    const uint8_t *frame = lane->in + skipped;
    struct frame_body body;

    size = size > skipped ? size - skipped : 0;
    switch (frame_decode(frame, size, up->link.mac, &up->from, &body)) {
    case FRAME_ROCE:
        break;
    case FRAME_FOREIGN:
        lane->head = (struct transport_rx) { .payload = frame,
                                             .length = size };
        return PACKET_FOREIGN;
    case FRAME_MALFORMED:
        return discard(lane, ROCE_RX_MALFORMED);
    case FRAME_BAD_ICRC:
        return discard(lane, ROCE_RX_BAD_ICRC);
    case FRAME_NOT_OURS:
        return discard(lane, ROCE_RX_BAD_ADDRESS);
    }

    enum bth_verdict verdict = bth_decode(body.data, body.size, &up->from,
                                          &lane->head);
    if (verdict == BTH_CNP) {
        packet_count(up, ROCE_RX_CNPS);
        return up->settings.no_ecn ? PACKET_DISCARDED : PACKET_CNP;
    }
    if (verdict != BTH_MESSAGE) {
        return discard(lane, ROCE_RX_MALFORMED);
    }
    up->congested = body.congested;
    return PACKET_MESSAGE;
}

static int
roce_peek(struct transport_lane *t, struct transport_rx *rx)
{
    struct roce_lane *lane = roce_cast(t);

    if (!lane->has_head) {
        ssize_t n = sys_read(lane->fd, lane->in, sizeof lane->in);
        if (n <= 0) {
            return !n ? ECONNRESET : errno == EINTR ? EAGAIN : errno;
        }
        packet_count(&lane->up, ROCE_RX_PACKETS);
        lane->up.kind = n < BUFFER_SIZE ? decode(lane, n)
                                        : discard(lane, ROCE_RX_MALFORMED);
        lane->has_head = true;
        t->got = true;
    }
    *rx = lane->head;
    return 0;
}

static uint32_t
roce_copy(struct transport_lane *t, const struct transport_rx *rx,
          uint32_t offset, void *dst, uint32_t size)
{
    (void) t;
    memcpy(dst, rx->payload + offset, size);
    return size;
}

static void
roce_consume(struct transport_lane *t, const struct transport_rx *rx)
{
    (void) rx;
    roce_cast(t)->has_head = false;
}

static void
roce_push(struct transport_lane *t)
{
    output_flush(&roce_cast(t)->out);
}

static void
roce_acked(struct transport_lane *t, uint32_t qpn, uint32_t psn)
{
    (void) t, (void) qpn, (void) psn;
}

/* send() keeps only copies, and sleepers wait for the descriptor. */
static void
roce_nothing(struct transport_lane *t)
{
    (void) t;
}

static bool
roce_pending(struct transport_lane *t)
{
    (void) t;
    return false;
}

static void
roce_set_asleep(struct transport_lane *t, bool asleep)
{
    (void) t, (void) asleep;
}

static void
roce_close(struct transport_lane *t)
{
    sys_close(roce_cast(t)->fd);
    free(t);
}

static const struct transport_pace roce_pace = {
    .polled_ms = 1, .turns = 2, .by_kernel = true,
};

static const struct transport_ops roce_ops = {
    .name = "roce",
    .pace = &roce_pace,
    .max_segment = CHAN_MAX_SEGMENT,
    .send = roce_send,
    .push = roce_push,
    .acked = roce_acked,
    .settle = roce_nothing,
    .peek = roce_peek,
    .copy = roce_copy,
    .consume = roce_consume,
    .flush = roce_nothing,
    .pending = roce_pending,
    .set_asleep = roce_set_asleep,
    .ring = roce_nothing,
    .close = roce_close,
};

static const struct packet_ops roce_packet_ops = {
    .send_frame = roce_send_frame,
    .send_cnp = roce_send_cnp,
    .link_mtu = roce_link_mtu,
};

/* Opens a lane on 'fd', which does not block and carries one Ethernet frame in
 * each read or write.  Returns 0 and the lane, which owns 'fd', in '*lanep';
 * or ENOMEM. */
int
roce_lane_open(int fd, const struct packet_link *link,
               struct packet_lane **lanep)
{
    struct roce_lane *lane = aligned_alloc(LANE_ALIGN,
                                           roundup(sizeof *lane, LANE_ALIGN));

    if (!lane) {
        return ENOMEM;
    }
    memset(lane, 0, offsetof(struct roce_lane, out.buffer));
    lane->up = (struct packet_lane) {
        .up = { .ops = &roce_ops, .packets = &lane->up },
        .ops = &roce_packet_ops,
        .link = *link,
    };
    lane->fd = lane->out.fd = fd;
    lane->out.lane = &lane->up;
    *lanep = &lane->up;
    return 0;
}
