/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* From messages to frames.
 *
 * Messages are copied into the open frame until it is full or the lane is
 * released.  A frame is opened only with a credit, so it can always be posted.
 * An offer borrows the guest's pages if it can, and keeps the frame's room for
 * its payload in case they are wanted back. */

#include <errno.h>
#include <string.h>

#include "base/copy.h"
#include "hca/transport/hca-lane.h"
#include "verbs/qp.h"

/* After a lost ACK a send completes by its retransmission, which an adapter
 * may start as late as four times its timeout (IBTA 9.7.6.1.3). */
#define GIVE_BACK_NS (5 * (UINT64_C(4096) << HCA_LANE_ACK_TIMEOUT))

static struct hca_tx_frame *
frame_at(struct hca_lane *hl, uint64_t number)
{
    return &hl->tx.frames[number % CHAN_FRAME_CREDITS];
}

static uint8_t *
payloads_of(const struct hca_tx_frame *frame)
{
    return frame->bytes + CHAN_FRAME_MAX_HEAD;
}

/* --- Frames --- */

/* Sends the frame at 'bytes' with 'header', and with all that the peer is
 * owed. */
static void
post(struct hca_lane *hl, struct chan_frame header, uint8_t *bytes,
     uint64_t wr_id)
{
    uint32_t head_size = chan_frame_align(header.head_size);
    uint32_t rest = chan_frame_size(&header) - head_size;
    struct hca_sge sges[] = {
        { (uintptr_t) bytes, head_size, hl->lkey },
        { (uintptr_t) bytes + CHAN_FRAME_MAX_HEAD, rest, hl->lkey },
    };
    struct hca_send_wr wr = {
        .wr_id = wr_id, .sg_list = sges, .num_sge = rest ? 2 : 1,
        .opcode = WR_SEND, .send_flags = WR_SIGNALED | WR_SOLICITED,
    };
    struct hca_send_wr *bad = NULL;

    header.version = CHAN_FRAME_VERSION;
    header.credits = hl->rx.owed_credits;
    header.grants = hl->rx.owed_grants;
    header.wants_offers = hca_lane_may_place(hl);
    memcpy(bytes, &header, sizeof header);
    hl->rx.owed_credits = hl->rx.owed_grants = 0;
    hl->up.wants_looks = true;
    if (!hl->error && hca_post_send(hl->qp, &wr, &bad)) {
        hca_lane_fail(hl, EIO);
    }
}

void
hca_lane_push(struct transport_lane *t)
{
    struct hca_lane *hl = hca_lane_cast(t);
    struct hca_tx_frame *frame = hl->tx.open;

    if (frame) {
        hl->tx.open = NULL;
        hl->tx.n_posted++;
        t->unsent = 0;
        frame->n_requests = frame->header.kind == CHAN_FRAME_OFFER ? 2 : 1;
        post(hl, frame->header, frame->bytes,
             hca_lane_wr_id(HCA_LANE_SEND, frame - hl->tx.frames));
    }
}

static bool
can_open(const struct hca_lane *hl)
{
    return hl->tx.credits
           && hl->tx.n_posted - hl->tx.n_done < CHAN_FRAME_CREDITS;
}

/* Sends the open frame and returns a new one, or NULL if there is no room. */
static struct hca_tx_frame *
open_frame(struct hca_lane *hl)
{
    hca_lane_push(&hl->up);
    if (!can_open(hl)) {
        hca_lane_poll(hl);
    }
    if (can_open(hl) && !hl->error) {
        hl->tx.credits--;
        hl->tx.open = frame_at(hl, hl->tx.n_posted);
        hl->tx.open->header = (struct chan_frame) {
            .kind = CHAN_FRAME_DATA, .head_size = sizeof(struct chan_frame),
        };
    }
    return hl->tx.open;
}

/* Sends HELLO, PROBE or SWITCH. */
void
hca_lane_send_step(struct hca_lane *hl, enum chan_frame_kind kind,
                   uint32_t value)
{
    struct hca_tx_frame *frame = open_frame(hl);

    if (frame) {
        frame->header.kind = kind;
        frame->header.value = value;
        frame->header.payload_size = kind == CHAN_FRAME_PROBE
                                     ? CHAN_FRAME_PROBE_PAYLOAD : 0;
        hca_lane_push(&hl->up);
    }
}

/* Sends the grants and credits that cannot wait for the next message. */
void
hca_lane_flush(struct transport_lane *t)
{
    static const struct chan_frame control = {
        .kind = CHAN_FRAME_CONTROL, .head_size = sizeof control,
    };
    struct hca_lane *hl = hca_lane_cast(t);
    bool for_credits = hl->rx.owed_credits >= CHAN_FRAME_CREDIT_BATCH;
    uint64_t *seen_at = &hl->rx.seen_at[hl->rx.oldest_seen_at];

    if (!for_credits && !hl->rx.owed_grants) {
        return;
    }
    if (hl->tx.open) {
        hca_lane_push(t);
        return;
    }
    if (hl->tx.n_controls - hl->tx.n_controls_done == HCA_LANE_CONTROLS
        || (!for_credits && hl->rx.n_filled < *seen_at)) {
        return;
    }
    if (!for_credits) {
        *seen_at = hl->rx.n_granted - hl->rx.owed_grants + 1;
        hl->rx.oldest_seen_at++;
        hl->rx.oldest_seen_at %= CHAN_FRAME_GRANT_FRAMES;
    }

    size_t slot = hl->tx.n_controls++ % HCA_LANE_CONTROLS;
    post(hl, control, hl->controls + slot * CHAN_FRAME_ALIGN,
         hca_lane_wr_id(HCA_LANE_CONTROL, 0));
}

/* --- Messages --- */

static void
gather(uint8_t *to, const struct transport_iov *iov, size_t n_iov)
{
    for (size_t i = 0; i < n_iov; to += iov[i++].size) {
        copy_large(to, iov[i].base, iov[i].size);
    }
}

/* Sends 'frame', whose last record has 'hdr', as an offer of 'iov'. */
static void
offer(struct hca_lane *hl, struct hca_tx_frame *frame, struct chan_hdr hdr,
      const struct transport_iov *iov, size_t n_iov)
{
    const struct hca_ram *ram = hca_lane_want_ram(hl);

    frame->header.kind = CHAN_FRAME_OFFER;
    frame->header.payload_size = chan_length(hdr.w0);
    frame->hdr = hdr;
    frame->is_granted = false;
    frame->is_borrowed = ram && hl->up.may_borrow
                         && hca_bulk_init(&frame->bulk, hl, ram, iov, n_iov);
    hl->up.n_borrowed += frame->is_borrowed;
    hca_lane_push(&hl->up);
    if (!frame->is_borrowed) {
        gather(payloads_of(frame), iov, n_iov);
        hca_bulk_init_buffer(&frame->bulk, hl, payloads_of(frame),
                             frame->header.payload_size);
    }
}

/* Returns a frame with room for a record and a payload of these sizes, or
 * NULL. */
static struct hca_tx_frame *
find_room(struct hca_lane *hl, uint32_t record_size, uint32_t payload_size)
{
    struct hca_tx_frame *frame = hl->tx.open;

    return frame
           && frame->header.head_size + record_size <= CHAN_FRAME_MAX_HEAD
           && chan_frame_align(frame->header.payload_size) + payload_size
              <= CHAN_FRAME_MAX_PAYLOAD ? frame : open_frame(hl);
}

int
hca_lane_send(struct transport_lane *t, struct chan_hdr hdr, const void *ext,
              uint32_t ext_size, const struct transport_iov *iov, size_t n_iov,
              uint32_t length)
{
    struct hca_lane *hl = hca_lane_cast(t);
    unsigned int op = chan_op(hdr.w0);
    bool is_inline = length <= CHAN_FRAME_INLINE;
    bool is_offer = length >= HCA_LANE_MIN_OFFER && hl->peer_wants_offers
                    && (op == CHAN_OP_WRITE || op == CHAN_OP_READ_RESP);
    uint32_t record_size = sizeof hdr + ext_size + (is_inline ? length : 0);
    struct hca_tx_frame *frame = find_room(
        hl, record_size,
        is_offer ? CHAN_FRAME_MAX_PAYLOAD : is_inline ? 0 : length);

    if (!frame) {
        return EAGAIN;
    }

    uint8_t *record = frame->bytes + frame->header.head_size;
    memcpy(record, &hdr, sizeof hdr);
    if (ext_size) {
        memcpy(record + sizeof hdr, ext, ext_size);
    }
    frame->header.head_size += record_size;
    t->unsent += sizeof hdr + length;
    if (is_offer) {
        offer(hl, frame, hdr, iov, n_iov);
    } else if (is_inline) {
        gather(record + sizeof hdr + ext_size, iov, n_iov);
    } else {
        uint32_t at = chan_frame_align(frame->header.payload_size);

        gather(payloads_of(frame) + at, iov, n_iov);
        frame->header.payload_size = at + length;
    }
    return 0;
}

/* --- The peer's and the adapter's answers --- */

/* Takes the credits and grants that 'peer_frame' brings. */
void
hca_lane_take_feedback(struct hca_lane *hl,
                       const struct chan_frame *peer_frame)
{
    uint32_t n_grants = peer_frame->grants;

    hl->peer_wants_offers = peer_frame->wants_offers && hl->max_sge;
    hl->tx.credits += peer_frame->credits;
    if (hl->tx.ungranted < hl->tx.n_done) {
        hl->tx.ungranted = hl->tx.n_done;
    }
    while (n_grants && hl->tx.ungranted < hl->tx.n_posted) {
        struct hca_tx_frame *frame = frame_at(hl, hl->tx.ungranted++);

        if (frame->header.kind == CHAN_FRAME_OFFER) {
            frame->is_granted = true;
            hca_bulk_post_sends(&frame->bulk, hl, frame - hl->tx.frames);
            n_grants--;
        }
    }
    if (n_grants || hl->tx.credits > CHAN_FRAME_CREDITS) {
        hca_lane_fail(hl, EPROTO);
    }
}

static void
end_borrowing(struct hca_lane *hl, struct hca_tx_frame *frame)
{
    hl->up.n_borrowed -= frame->is_borrowed;
    frame->is_borrowed = false;
}

/* Handles the completion of a send. */
void
hca_lane_sent(struct hca_lane *hl, enum hca_lane_request request,
              uint32_t index)
{
    if (request == HCA_LANE_CONTROL) {
        hl->tx.n_controls_done++;
    } else {
        frame_at(hl, index)->n_requests--;
    }
    if (request == HCA_LANE_BULK_SEND) {
        end_borrowing(hl, frame_at(hl, index));
    }
    while (hl->tx.n_done < hl->tx.n_posted
           && !frame_at(hl, hl->tx.n_done)->n_requests) {
        hl->tx.n_done++;
    }
    hl->up.wants_looks = hl->tx.n_done != hl->tx.n_posted
                         || hl->tx.n_controls_done != hl->tx.n_controls;
}

/* --- Borrowed pages --- */

/* Sees to it that the adapter reads no page of the guest for 'frame'.  A
 * granted payload has its receives, so it leaves without the peer's help. */
static void
give_back(struct hca_lane *hl, struct hca_tx_frame *frame,
          uint64_t *deadline_nsp)
{
    struct hca_bulk *bulk = &frame->bulk;

    if (!frame->is_granted) {
        uint8_t *to = payloads_of(frame);

        for (uint32_t i = 0; i < bulk->ends[bulk->n_chunks - 1]; i++) {
            copy_large(to, hca_sge_base(&bulk->sges[i]), bulk->sges[i].length);
            to += bulk->sges[i].length;
        }
        hca_bulk_init_buffer(bulk, hl, payloads_of(frame),
                             frame->header.payload_size);
        end_borrowing(hl, frame);
    }
    while (frame->is_borrowed
           && hca_lane_poll_until(hl, GIVE_BACK_NS, deadline_nsp)) {
    }
    if (frame->is_borrowed) {
        hca_bulk_abort(hl);
        end_borrowing(hl, frame);
    }
}

/* Gives back the pages that 'qp', or with NULL any QP, has lent. */
void
hca_lane_return_borrowed(struct hca_lane *hl, const struct qp *qp)
{
    uint64_t deadline_ns = 0;

    for (uint64_t i = hl->tx.n_done; i < hl->tx.n_posted; i++) {
        struct hca_tx_frame *frame = frame_at(hl, i);

        if (frame->is_borrowed
            && (!qp || chan_qpn(frame->hdr.w0) == qp->peer_qpn)) {
            give_back(hl, frame, &deadline_ns);
        }
    }
}

void
hca_lane_acked(struct transport_lane *t, uint32_t qpn, uint32_t psn)
{
    struct hca_lane *hl = hca_lane_cast(t);
    uint64_t deadline_ns = 0;

    for (uint64_t i = hl->tx.n_done; t->n_borrowed && i < hl->tx.n_posted;
         i++) {
        struct hca_tx_frame *frame = frame_at(hl, i);

        if (frame->is_borrowed && chan_qpn(frame->hdr.w0) == qpn
            && chan_op(frame->hdr.w0) == CHAN_OP_WRITE
            && chan_psn_diff(chan_psn(frame->hdr.w1), psn) <= 0) {
            give_back(hl, frame, &deadline_ns);
        }
    }
}
