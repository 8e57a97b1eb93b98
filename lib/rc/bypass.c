/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/bypass.h"

#include <string.h>

#include "transport/transport-provider.h"
#include "verbs/cursor.h"

/* A request of this many bytes gains more by the bypass than it loses by
 * waiting for acknowledgements. */
#define WORTH_WAITING 32768

/* Of shorter ones every so many wait.  A stream of them that has begun on the
 * transport would never leave it otherwise. */
#define WAIT_EVERY 16

/* Returns whether the requests under way leave the target of 'wqe' alone, on a
 * connection that the peer has accepted. */
static bool
may_pass(const struct qp *qp, const struct swqe *wqe)
{
    const struct send_queue *r = &qp->sq;

    for (uint32_t i = r->tail; i != r->sent; i++) {
        const struct swqe *earlier = sq_entry(qp, i);

        if (earlier->opcode == WR_SEND_WITH_INV
            ? earlier->imm >> 8 == wqe->rkey >> 8
            : earlier->opcode != WR_SEND && earlier->opcode != WR_SEND_WITH_IMM
              && !wqe_is_local(earlier)) {
            return false;
        }
    }
    return wqe->opcode <= WR_RDMA_READ
           && chan_psn_diff(qp->attr.sq_psn, r->acked) != 1;
}

/* Executes a step of 'wqe' ahead of earlier requests.  Returns as
 * bypass_try(). */
static int
pass(struct qp *qp, struct bypass *bypass, struct swqe *wqe)
{
    enum bypass_result result = bypass->execute(bypass, qp, wqe, true);

    if (result == BYPASS_DONE) {
        qp_count_copy(qp, wqe->opcode == WR_RDMA_READ, wqe->length);
        wqe->opcode = wqe->opcode == WR_RDMA_READ ? WR_WAS_READ : WR_WRITTEN;
        wqe->flags |= WR_DONE;
        sq_local_run(qp, wqe, NULL);
    } else if (result == BYPASS_LOST) {
        qp->sq.fail_status = WC_REM_OP_ERR;
        lane_await_acks(qp_lane(qp));
        return EBUSY;
    }
    return result == BYPASS_NO ? ENOENT : 0;
}

/* The part of bypass_try() for a request behind others that are under way. */
int
bypass_behind(struct qp *qp, struct swqe *wqe)
{
    struct bypass *bypass = qp_lane(qp)->bypass;
    struct send_queue *r = &qp->sq;

    if (!r->awaits_idle) {
        enum bypass_result result = bypass->execute(bypass, qp, wqe, false);

        if (result == BYPASS_ANY_TIME && may_pass(qp, wqe)) {
            return pass(qp, bypass, wqe);
        }
        if (result == BYPASS_NO || (wqe->length < WORTH_WAITING
                                    && ++r->n_passed_over % WAIT_EVERY)) {
            return ENOENT;
        }
    }
    r->awaits_idle = true;
    lane_await_acks(qp_lane(qp));
    return EBUSY;
}

/* The part of bypass_try() that few completions need. */
void
bypass_completed(struct qp *qp)
{
    if (qp->sq.draining && qp->sq.tail == qp->sq.held_from) {
        sq_drained(qp);
    }
    if (qp->sq.source_left) {
        sq_pull(qp);
    }
}

static struct chan_reth
next_payload(const struct qp *qp, const struct swqe *wqe, uint32_t size)
{
    return (struct chan_reth) { wqe->sge->addr + qp->sq.sent_ofs,
                                wqe->sge->lkey, size };
}

/* Returns whether the next 'size' bytes of 'wqe' can go as a reference.  A
 * repetition cannot: the responder may have failed to follow the first. */
bool
bypass_can_refer(const struct qp *qp, const struct swqe *wqe, uint32_t size)
{
    struct bypass *bypass = qp_lane(qp)->bypass;

    if (wqe->opcode < WR_SEND || wqe->n_sge != 1 || qp->type != QP_RC
        || qp->sq.psn != qp->sq.psn_high
        || !cursor_check(qp->pd, wqe->sge, 1, 0)) {
        return false;
    }
    const struct chan_reth payload = next_payload(qp, wqe, size);
    return bypass->can_refer(bypass, qp, &payload);
}

/* Sends the next segment of 'wqe', whose header would begin with 'w0', as a
 * reference.  Returns 0 or EAGAIN. */
int
bypass_send_reference(struct qp *qp, const struct swqe *wqe, uint64_t w0)
{
    struct chan_reference reference = { next_payload(qp, wqe, chan_length(w0)),
                                        wqe->imm, chan_flags(w0) };
    struct chan_hdr hdr = {
        chan_w0(chan_op(w0), sizeof reference, CHAN_REFERENCE, chan_qpn(w0)),
        requester_w1(qp),
    };

    return lane_send(qp_lane(qp), NULL, hdr, &reference, 0,
                     (uint8_t *) &reference, sizeof reference);
}

/* Stores in '*segment' the segment that the reference 'rx' stands for, and
 * returns 'segment'.  That of a malformed one has no valid operation. */
const struct transport_rx *
bypass_decode(struct lane *lane, const struct transport_rx *rx,
              struct transport_rx *segment)
{
    const unsigned int allowed = CHAN_FIRST | CHAN_LAST | CHAN_SOLICITED
                                 | CHAN_ACK_REQ;
    struct chan_reference peer = { .flags = 0 };
    unsigned int op = chan_op(rx->hdr.w0);

    if (rx->length == sizeof peer) {
        lane->transport->ops->copy(lane->transport, rx, 0, (uint8_t *) &peer,
                                   sizeof peer);
    }
    if (op > CHAN_OP_SEND_INV || peer.payload.length - 1 >= CHAN_MAX_SEGMENT) {
        op = peer.payload.length = 0;
    }
    *segment = (struct transport_rx) {
        .hdr = { chan_w0(op, peer.payload.length,
                         (peer.flags & allowed) | CHAN_REFERENCE,
                         chan_qpn(rx->hdr.w0)), rx->hdr.w1 },
        .length = peer.payload.length,
    };
    memcpy(segment->ext, &peer.imm, sizeof peer.imm);
    memcpy(segment->ext + sizeof peer.imm, &peer.payload, sizeof peer.payload);
    return segment;
}

/* Copies the payload of 'segment', from bypass_decode(), to 'rwqe', behind
 * that of earlier segments.  Returns as the bypass's 'fetch'. */
int
bypass_fetch(const struct qp *qp, const struct transport_rx *segment,
             const struct rwqe *rwqe)
{
    struct bypass *bypass = qp_lane(qp)->bypass;
    struct chan_reth payload;
    struct mr_holds holds;
    struct cursor cursor;

    if (!bypass) {
        return ESTALE;
    }
    memcpy(&payload, segment->ext + sizeof(uint32_t), sizeof payload);
    mr_holds_init(&holds);
    cursor_init(&cursor, qp->recv_pd, rwqe->sge, rwqe->n_sge, qp->resp.offset,
                ACCESS_LOCAL_WRITE, &holds);
    int error = bypass->fetch(bypass, qp, &payload, &cursor);
    mr_holds_release(&holds);
    return error;
}
