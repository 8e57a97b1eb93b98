/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Where the payload of an offer goes.
 *
 * An offer is granted ahead of its turn, so that several are under way.  The
 * adapter then writes the guest's pages before the core executes the message,
 * and this file must foresee where the core will put it.  A payload whose
 * place is in any doubt goes to the frame's own buffer.
 *
 * A grant is open until its message is consumed.  If the key, the QP or the
 * memory goes before that, hca_bulk_abort() stops the adapter. */

#include <string.h>

#include "hca/transport/hca-lane.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/qp-private.h"

/* An offered message. */
struct offer {
    struct hca_lane *hl;
    struct hca_rx_frame *frame;
    struct chan_record record;
    const struct qp *qp;

    /* The open grant of the WRITE segment before it, or NULL. */
    const struct hca_rx_frame *previous;
};

static _Atomic uint32_t *
bucket_of(const struct hca_lane *hl, uint32_t key)
{
    return &hl->domain->n_grants[(key >> 8) % HCA_LANE_KEY_BUCKETS];
}

/* --- Order --- */

/* Returns true if the payload of 'offer' may be written before the core has
 * executed 'record' of 'frame', an earlier message.  The bulk QP keeps the
 * order of placed payloads, and rising PSNs exclude a duplicate, which would
 * be written after its request has completed. */
static bool
may_pass(struct offer *offer, const struct hca_rx_frame *frame,
         const struct chan_record *record)
{
    const struct chan_hdr *hdr = &offer->record.hdr;
    unsigned int op = chan_op(record->hdr.w0);
    int32_t distance = chan_psn_diff(chan_psn(hdr->w1),
                                     chan_psn(record->hdr.w1));

    if (chan_qpn(record->hdr.w0) != offer->qp->qpn || op == CHAN_OP_ACK
        || op <= CHAN_OP_SEND_INV) {
        return true;
    }
    if (!frame->qp || !hca_lane_is_offered(frame, record)) {
        return false;
    }
    if (op == CHAN_OP_WRITE && distance == 1) {
        offer->previous = frame;
    }
    return op != chan_op(hdr->w0) || distance > 0;
}

static bool
may_pass_all(struct offer *offer)
{
    struct hca_lane *hl = offer->hl;

    for (uint64_t i = hl->rx.head; i <= hl->rx.ungranted; i++) {
        const struct hca_rx_frame *frame = hca_lane_rx_frame(hl, i);
        const uint8_t *bytes = hca_lane_rx_buffer(hl, frame->buffer);
        struct chan_record record = frame->record;

        do {
            if (!(frame == offer->frame && hca_lane_is_offered(frame, &record))
                && !may_pass(offer, frame, &record)) {
                return false;
            }
        } while (chan_frame_next(&frame->header, bytes, &record));
    }
    return true;
}

/* --- Places --- */

/* Puts '*cursor' on the target of 'offer', a WRITE, and returns its key; or
 * returns 0.  Only a fast region qualifies: a kernel learns of data by
 * completions, whereas a program may watch the last byte. */
static uint32_t
find_write(const struct offer *offer, struct cursor *cursor,
           struct mr_holds *holds)
{
    const struct chan_hdr *hdr = &offer->record.hdr;
    const struct responder *resp = &offer->qp->resp;
    int32_t ahead = chan_psn_diff(chan_psn(hdr->w1), resp->psn);
    uint32_t length = chan_length(hdr->w0);
    struct chan_reth reth = { .length = length };

    if (chan_flags(hdr->w0) & CHAN_FIRST) {
        memcpy(&reth, hca_lane_rx_buffer(offer->hl, offer->frame->buffer)
                      + offer->record.ext, sizeof reth);
    } else if (offer->previous) {
        reth.va = offer->previous->end_addr;
        reth.rkey = offer->previous->key;
    } else if (!ahead && resp->op == CHAN_OP_WRITE) {
        reth.va = resp->va + resp->offset;
        reth.rkey = resp->rkey;
    }
    if (!reth.rkey || reth.length < length || ahead < 0 || resp->nak_sent
        || !(offer->qp->attr.access & ACCESS_REMOTE_WRITE)) {
        return 0;
    }

    const struct mr *mr = mr_fast_enter(offer->qp->pd, reth.rkey, reth.va,
                                        reth.length, ACCESS_REMOTE_WRITE,
                                        holds);
    cursor_init_range(cursor, mr, reth.va, length, ACCESS_LOCAL_WRITE);
    offer->frame->end_addr = reth.va + length;
    return mr ? reth.rkey : 0;
}

/* The same for the response to a READ whose SGEs have one key. */
static uint32_t
find_response(const struct offer *offer, struct cursor *cursor,
              struct mr_holds *holds)
{
    const struct qp *qp = offer->qp;
    uint32_t psn = chan_psn(offer->record.hdr.w1);

    if (chan_psn_diff(psn, qp->sq.acked) <= 0) {
        return 0;
    }
    for (uint32_t i = qp->sq.tail; i != qp->sq.sent; i++) {
        const struct swqe *wqe = sq_entry(qp, i);
        int32_t segment = chan_psn_diff(psn, wqe->psn_first);

        if (wqe->opcode == WR_RDMA_READ && wqe->n_sge && segment >= 0
            && chan_psn_diff(psn, wqe->psn_last) <= 0) {
            for (uint32_t j = 1; j < wqe->n_sge; j++) {
                if (wqe->sge[j].lkey != wqe->sge[0].lkey) {
                    return 0;
                }
            }
            cursor_init(cursor, qp->pd, wqe->sge, wqe->n_sge,
                        segment * CHAN_MAX_SEGMENT, ACCESS_LOCAL_WRITE, holds);
            return wqe->sge[0].lkey;
        }
    }
    return 0;
}

/* Returns the QP that the message with 'hdr' is for, if it can have a grant to
 * the guest's pages; otherwise NULL. */
static const struct qp *
find_qp(const struct hca_lane *hl, const struct chan_hdr *hdr)
{
    const struct qp *qp = lane_lookup_qp(hl->lane, chan_qpn(hdr->w0));
    unsigned int op = chan_op(hdr->w0);

    return qp && qp->type == QP_RC && qp->state == QPS_RTS
           && binding_accepts(&qp->binding, chan_binding(*hdr))
           && (op == CHAN_OP_WRITE || op == CHAN_OP_READ_RESP)
           && qp->pd->is_kernels
           && hca_lane_may_place(hl) ? qp : NULL;
}

/* Opens a grant of the guest's pages for 'offer', if it can.  The key is
 * published while the region is held, so that an invalidation sees it. */
static void
open_grant(const struct offer *offer)
{
    struct hca_rx_frame *frame = offer->frame;
    struct hca_lane *hl = offer->hl;
    const struct hca_ram *ram = hl->domain->ram;
    struct transport_iov iov[CURSOR_MAX_IOV];
    struct mr_holds holds;
    struct cursor cursor;
    size_t n_iov = 0;

    mr_holds_init(&holds);

    uint32_t key = chan_op(offer->record.hdr.w0) == CHAN_OP_WRITE
                   ? find_write(offer, &cursor, &holds)
                   : find_response(offer, &cursor, &holds);
    frame->mr = key ? id_table_use(&offer->qp->device->keys, key >> 8) : NULL;
    if (frame->mr && frame->mr->key && ram
        && !cursor_gather(&cursor, frame->n_missing, iov, &n_iov)
        && hca_bulk_init(&frame->bulk, hl, ram, iov, n_iov)) {
        frame->qp = offer->qp;
        frame->key = key;
        atomic_fetch_add(bucket_of(hl, key), 1);
    }
    mr_holds_release(&holds);
}

/* Posts receives for the offer of 'frame'.  Returns false if the core has to
 * execute earlier messages first. */
static bool
grant_frame(struct hca_lane *hl, struct hca_rx_frame *frame)
{
    struct offer offer = { .hl = hl, .frame = frame, .record = frame->record };
    const uint8_t *bytes = hca_lane_rx_buffer(hl, frame->buffer);

    while (chan_frame_next(&frame->header, bytes, &offer.record)) {
    }
    offer.qp = find_qp(hl, &offer.record.hdr);
    if (offer.qp) {
        if (!may_pass_all(&offer)) {
            return false;
        }
        open_grant(&offer);
    }
    if (!frame->qp) {
        hca_bulk_init_buffer(&frame->bulk, hl, bytes + offer.record.payload,
                             frame->n_missing);
    }
    hca_bulk_post_receives(&frame->bulk, hl, frame - hl->rx.frames);
    hl->rx.n_granted++;
    hl->rx.owed_grants++;
    return true;
}

/* Grants as many offers as can be granted now. */
void
hca_lane_grant(struct hca_lane *hl)
{
    if (hl->rx.ungranted < hl->rx.head) {
        hl->rx.ungranted = hl->rx.head;
    }
    for (; hl->rx.ungranted < hl->rx.tail && !hl->error; hl->rx.ungranted++) {
        struct hca_rx_frame *frame = hca_lane_rx_frame(hl, hl->rx.ungranted);

        if (frame->n_missing && !grant_frame(hl, frame)) {
            break;
        }
    }
    hca_lane_flush(&hl->up);
}

/* --- Ends of grants --- */

void
hca_lane_end_grant(struct hca_lane *hl, struct hca_rx_frame *frame)
{
    if (frame->qp) {
        atomic_fetch_sub(bucket_of(hl, frame->key), 1);
        frame->key = 0;
        frame->qp = NULL;
    }
}

/* Stops the adapter if it has an open grant for 'qp' or, if that is NULL, for
 * a region or RAM that is gone. */
void
hca_lane_revoke_grants(struct hca_lane *hl, const struct qp *qp)
{
    const struct id_table *keys = &hl->lane->device->keys;

    for (uint64_t i = hl->rx.head; i < hl->rx.tail; i++) {
        const struct hca_rx_frame *frame = hca_lane_rx_frame(hl, i);

        if (frame->qp
            && (qp ? frame->qp == qp
                : !hl->domain->ram
                  || id_table_lookup(keys, frame->key >> 8) != frame->mr)) {
            hca_bulk_abort(hl);
            return;
        }
    }
}

/* Stops the adapter if it has an open grant for the fast region with the index
 * of 'key'.  The caller may hold another lane than that of 'hl'. */
void
hca_lane_invalidate(struct hca_lane *hl, uint32_t key)
{
    for (size_t i = 0; i < CHAN_FRAME_CREDITS; i++) {
        if (hl->rx.frames[i].key >> 8 == key >> 8) {
            hca_bulk_abort(hl);
            return;
        }
    }
}
