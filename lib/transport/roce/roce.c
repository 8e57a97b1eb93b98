/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "transport/roce/roce.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/syscalls.h"
#include "transport/roce/bth.h"
#include "transport/roce/frame.h"

/* More than the longest RoCEv2 frame. */
#define BUFFER_SIZE \
    (FRAME_MAX_HEADERS + BTH_MAX_HEADERS + BTH_MAX_PAYLOAD + FRAME_ICRC_SIZE)

/* DSCP 48, as 'class_flow' has it. */
#define CNP_CLASS (48U << 22)

struct roce_lane {
    struct packet_lane up;      /* The core's view. */
    int fd;                     /* The tap. */
    bool has_head;              /* 'head' is not consumed yet. */
    struct transport_rx head;   /* The content of 'in'. */
    uint8_t in[BUFFER_SIZE];    /* The frame that was read last. */
    uint8_t out[BUFFER_SIZE];   /* The frame that is being built. */
};

static struct roce_lane *
roce_cast(struct transport_lane *t)
{
    return (struct roce_lane *) t;
}

/* A frame that the tap refuses, because it is down for example, counts as
 * lost. */
static int
roce_send_frame(struct packet_lane *packets, const void *frame, size_t size)
{
    if (size > FRAME_ETH_SIZE + (size_t) packets->link.mtu) {
        packet_count(packets, ROCE_TX_TOO_LONG);
        return EMSGSIZE;
    }
    ssize_t n = sys_write(roce_cast(&packets->up)->fd, frame, size);
    if (n < 0 && errno == EAGAIN) {
        return EAGAIN;
    }
    packet_count(packets, n < 0 ? ROCE_TX_ERRORS : ROCE_TX_PACKETS);
    return 0;
}

static uint8_t *
out_body(struct roce_lane *lane)
{
    return lane->out + FRAME_MAX_HEADERS;
}

/* Sends the 'size' bytes at out_body(), where 0 is bth_encode()'s refusal.
 * Returns as send(). */
static int
send_body(struct roce_lane *lane, const struct packet_flow *flow, size_t size)
{
    uint8_t *frame = out_body(lane) - frame_headers_size(flow);

    if (!size || !frame_can_address(flow)) {
        packet_count(&lane->up, ROCE_TX_ERRORS);
        return EINVAL;
    }
    return roce_send_frame(&lane->up, frame,
                           frame_encode(frame, lane->up.link.mac, flow, size));
}

/* Sends the ACK that 'flow' has, if any, and then 'hdr' if it is a NAK.  Only
 * an ACK renews the retry count of Soft-RoCE.  Returns 0 or EAGAIN. */
static int
send_ack(struct roce_lane *lane, const struct packet_flow *flow,
         struct chan_hdr hdr)
{
    uint8_t *body = out_body(lane);
    int error = 0;

    if (flow->ack_psn != PACKET_NO_ACK) {
        struct chan_hdr ack = { hdr.w0, chan_w1(0, CHAN_ACK, flow->ack_psn) };

        error = send_body(lane, flow, bth_encode(body, ack, NULL, flow));
    }
    if (!error && chan_syndrome(hdr.w1)) {
        error = send_body(lane, flow, bth_encode(body, hdr, NULL, flow));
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
    uint8_t *body = out_body(lane);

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
    return send_body(lane, t->flow, size);
}

static void
roce_send_cnp(struct packet_lane *packets, const struct packet_flow *flow,
              uint32_t peer_qpn)
{
    struct roce_lane *lane = roce_cast(&packets->up);
    struct packet_flow urgent = *flow;

    urgent.class_flow = CNP_CLASS;
    if (!send_body(lane, &urgent, bth_encode_cnp(out_body(lane), peer_qpn))) {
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

/* Makes the 'size' bytes of 'in' the head of 'lane'. */
static enum packet_kind
decode(struct roce_lane *lane, size_t size)
{
    struct packet_lane *up = &lane->up;
    struct frame_body body;

    switch (frame_decode(lane->in, size, up->link.mac, &up->from, &body)) {
    case FRAME_ROCE:
        break;
    case FRAME_FOREIGN:
        lane->head = (struct transport_rx) { .payload = lane->in,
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
    if (verdict != BTH_MESSAGE) {
        return discard(lane, verdict == BTH_CNP ? ROCE_RX_CNPS
                                                : ROCE_RX_MALFORMED);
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

/* send() keeps nothing back, and sleepers wait for the descriptor. */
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
    .idle_visits = 16, .polled_ms = 1, .turns = 2, .by_kernel = true,
};

static const struct transport_ops roce_ops = {
    .name = "roce",
    .pace = &roce_pace,
    .max_segment = CHAN_MAX_SEGMENT,
    .send = roce_send,
    .push = roce_nothing,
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
    struct roce_lane *lane = calloc(1, sizeof *lane);

    if (!lane) {
        return ENOMEM;
    }
    lane->up = (struct packet_lane) {
        .up = { .ops = &roce_ops, .packets = &lane->up },
        .ops = &roce_packet_ops,
        .link = *link,
    };
    lane->fd = fd;
    *lanep = &lane->up;
    return 0;
}
