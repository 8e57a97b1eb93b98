/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* From frames to messages.
 *
 * The core sees messages in the order of their records, and an offered one
 * only when its payload has come.  It then checks and places that message as
 * any other, and copy() finds that the bytes are there already. */

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "base/copy.h"
#include "hca/transport/hca-lane.h"

void
hca_lane_post_buffer(struct hca_lane *hl, uint32_t buffer)
{
    struct hca_sge sge = {
        (uintptr_t) hca_lane_rx_buffer(hl, buffer), hl->buffer_size, hl->lkey,
    };
    struct hca_recv_wr wr = {
        .wr_id = hca_lane_wr_id(HCA_LANE_RECV, buffer),
        .sg_list = &sge, .num_sge = 1,
    };
    struct hca_recv_wr *bad = NULL;

    if (hca_post_recv(hl->qp, &wr, &bad)) {
        hca_lane_fail(hl, EIO);
    }
}

/* --- Arrivals --- */

/* Takes HELLO, PROBE or SWITCH. */
static void
take_step(struct hca_lane *hl, const struct chan_frame *header)
{
    hl->peer_step = header->kind;
    hl->rx.owed_credits++;
    if (header->kind == CHAN_FRAME_HELLO) {
        hl->max_sge = header->value < CHAN_FRAME_MIN_SGE
                      ? 0 : MIN(hl->max_sge, header->value);
    } else if (header->kind == CHAN_FRAME_SWITCH) {
        hl->peer_offset = header->value;
    }
}

static void
enqueue(struct hca_lane *hl, const struct chan_frame *header, uint32_t buffer)
{
    struct hca_rx_frame *frame = hca_lane_rx_frame(hl, hl->rx.tail++);

    frame->header = *header;
    frame->buffer = buffer;
    frame->n_missing = header->kind == CHAN_FRAME_OFFER ? header->payload_size
                                                        : 0;
    frame->record = chan_frame_begin(header);
    chan_frame_next(header, hca_lane_rx_buffer(hl, buffer), &frame->record);
}

/* Returns true if the peer may send a frame of 'kind' now. */
static bool
is_expected(const struct hca_lane *hl, enum chan_frame_kind kind)
{
    if (kind <= CHAN_FRAME_SWITCH) {
        return kind == hl->peer_step + 1U;
    }
    return hl->peer_step == CHAN_FRAME_SWITCH
           && (kind == CHAN_FRAME_CONTROL
               || hl->rx.tail - hl->rx.head + hl->rx.owed_credits
                  < CHAN_FRAME_CREDITS)
           && (kind != CHAN_FRAME_OFFER || hl->max_sge);
}

/* Handles a frame of 'size' bytes in 'buffer'. */
void
hca_lane_received(struct hca_lane *hl, uint32_t buffer, uint32_t size)
{
    struct chan_frame header;

    if (!chan_frame_check(hca_lane_rx_buffer(hl, buffer), size, &header)
        || !is_expected(hl, header.kind)) {
        hca_lane_fail(hl, EPROTO);
        return;
    }
    if (header.kind >= CHAN_FRAME_DATA) {
        enqueue(hl, &header, buffer);
    } else {
        hca_lane_post_buffer(hl, buffer);
    }
    if (header.kind <= CHAN_FRAME_SWITCH) {
        take_step(hl, &header);
    }
    hca_lane_take_feedback(hl, &header);
}

/* Handles 'size' bytes of the payload that the frame with 'index' offered. */
void
hca_lane_filled(struct hca_lane *hl, uint32_t index, uint32_t size)
{
    struct hca_rx_frame *frame = hca_lane_rx_frame(hl, index);

    if (size != MIN(frame->n_missing, chan_frame_chunk(hl->max_sge))) {
        hca_lane_fail(hl, EPROTO);
        return;
    }
    frame->n_missing -= size;
    hl->rx.n_filled += !frame->n_missing;
}

/* --- Messages --- */

bool
hca_lane_has_message(struct hca_lane *hl)
{
    const struct hca_rx_frame *frame = hca_lane_rx_frame(hl, hl->rx.head);

    return hl->rx.head != hl->rx.tail
           && !(frame->n_missing
                && hca_lane_is_offered(frame, &frame->record));
}

int
hca_lane_peek(struct transport_lane *t, struct transport_rx *rx)
{
    struct hca_lane *hl = hca_lane_cast(t);

    if (t->fresh) {
        t->fresh = hca_lane_poll(hl);
        hca_lane_grant(hl);
    } else if (!hca_lane_has_message(hl)) {
        hca_lane_grant(hl);     /* An offer may have waited for its turn. */
    }
    if (hl->hung_up && !t->fresh && !hca_lane_has_message(hl)) {
        hca_lane_fail(hl, ECONNRESET);
    }
    if (hl->error || !hca_lane_has_message(hl)) {
        return hl->error ? hl->error : EAGAIN;
    }

    const struct hca_rx_frame *frame = hca_lane_rx_frame(hl, hl->rx.head);
    const struct chan_record *record = &frame->record;
    const uint8_t *bytes = hca_lane_rx_buffer(hl, frame->buffer);
    unsigned int op = chan_op(record->hdr.w0);

    rx->hdr = record->hdr;
    memcpy(rx->ext, bytes + record->ext,
           chan_ext_size(op, chan_flags(rx->hdr.w0)));
    rx->length = chan_length(rx->hdr.w0);
    rx->taken = 0;
    rx->slots = 1;
    rx->payload = frame->qp && hca_lane_is_offered(frame, record)
                  ? NULL : bytes + record->payload;
    hl->rx.sge = hl->rx.sge_offset = 0;
    if (rx->length >= HCA_LANE_MIN_OFFER
        && (op == CHAN_OP_WRITE || op == CHAN_OP_READ_RESP)) {
        hca_lane_want_ram(hl);
    }
    return 0;
}

/* As copy(), for a payload that the adapter has put into the guest's pages. */
static void
copy_placed(struct hca_lane *hl, uint32_t offset, uint8_t *dst, uint32_t size)
{
    const struct hca_sge *sges = hca_lane_rx_frame(hl, hl->rx.head)->bulk.sges;

    if (offset < hl->rx.sge_offset) {
        hl->rx.sge = hl->rx.sge_offset = 0;
    }
    while (size) {
        const struct hca_sge *sge = &sges[hl->rx.sge];
        uint32_t skip = offset - hl->rx.sge_offset;

        if (skip >= sge->length) {
            hl->rx.sge++;
            hl->rx.sge_offset += sge->length;
            continue;
        }

        uint32_t n = MIN(size, sge->length - skip);
        if (dst != hca_sge_base(sge) + skip) {
            memmove(dst, hca_sge_base(sge) + skip, n);
        }
        offset += n;
        dst += n;
        size -= n;
    }
}

uint32_t
hca_lane_copy(struct transport_lane *t, const struct transport_rx *rx,
              uint32_t offset, void *dst, uint32_t size)
{
    if (rx->payload) {
        copy_large(dst, rx->payload + offset, size);
    } else {
        copy_placed(hca_lane_cast(t), offset, dst, size);
    }
    return size;
}

void
hca_lane_consume(struct transport_lane *t, const struct transport_rx *rx)
{
    struct hca_lane *hl = hca_lane_cast(t);
    struct hca_rx_frame *frame = hca_lane_rx_frame(hl, hl->rx.head);

    (void) rx;
    if (!chan_frame_next(&frame->header, hca_lane_rx_buffer(hl, frame->buffer),
                         &frame->record)) {
        hca_lane_end_grant(hl, frame);
        hca_lane_post_buffer(hl, frame->buffer);
        hl->rx.head++;
        hl->rx.owed_credits++;
        hca_lane_flush(t);
    }
}
