/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* WRITEs and READs that are longer than a device's messages.
 *
 * They are posted in pieces, the next when the one before has completed; with
 * the last one the request is like any other.  Until then its QP posts nothing
 * else.  A piece is a multiple of the path MTU, so that the request takes as
 * many PSNs as it would in one.
 *
 *     tail       sent - 1      sent             head
 *     ---+----------+------------+----------------+---> send queue
 *        | posted   | in pieces  | waits          |
 *
 * With a SEND, or an immediate value, the peer would notice: it takes tcp. */

#include "hca/shadow-private.h"

#include <errno.h>

#include "verbs/qp-private.h"

/* Cuts the 'n' pieces of memory at 'sges' down to 'size' bytes from 'from' on.
 * Returns how many are left. */
static int
cut(struct hca_sge *sges, int n, uint64_t from, uint32_t size)
{
    int m = 0;

    for (int i = 0; i < n && size; i++) {
        struct hca_sge sge = sges[i];
        if (from >= sge.length) {
            from -= sge.length;
            continue;
        }
        sge.addr += from;
        sge.length -= from;
        from = 0;
        if (sge.length > size) {
            sge.length = size;
        }
        size -= sge.length;
        sges[m++] = sge;
    }
    return m;
}

/* Posts the next piece of the request of 's' with 'index'.  Returns 0 or as
 * shadow_translate(). */
static int
post_next(struct shadow_qp *s, uint32_t index)
{
    const struct swqe *wqe = sq_entry(s->qp, index);
    uint64_t from = wqe->length - s->piece_left;
    uint32_t size = s->piece_left < s->max_piece ? s->piece_left
                                                 : s->max_piece;
    struct hca_sge sges[WR_MAX_SGE];
    struct hca_send_wr wr, *bad;

    int error = shadow_translate(s->qp, wqe, &wr, sges);
    if (error != EMSGSIZE) {
        return error ? error : EINVAL;
    }
    wr.wr_id = s->wr_id | index;
    wr.num_sge = cut(sges, wr.num_sge, from, size);
    wr.remote_addr += from;
    error = hca_post_send(s->hca, &wr, &bad);
    if (!error) {
        s->piece_left -= size;
        s->piece_out = s->piece_left != 0;
    }
    return error;
}

/* Begins the request at 'sent' of 's', which is too long for a message of the
 * device.  Returns 0; SHADOW_UNFIT and EMSGSIZE if it cannot be cut; else as
 * shadow_translate(). */
int
shadow_piece_begin(struct shadow_qp *s)
{
    uint32_t index = s->qp->rqst.sent;
    const struct swqe *wqe = sq_entry(s->qp, index);

    if (wqe->opcode != WR_RDMA_WRITE && wqe->opcode != WR_RDMA_READ) {
        return SHADOW_UNFIT | EMSGSIZE;
    }
    s->piece_left = wqe->length;
    int error = post_next(s, index);
    if (error) {
        s->piece_left = 0;
    }
    return error;
}

/* Posts the next piece of 's', which has some left, if it is time. */
void
shadow_piece_run(struct shadow_qp *s)
{
    uint32_t index = s->qp->rqst.sent - 1;

    if (s->piece_out || s->sealed) {
        return;
    }
    int error = post_next(s, index);
    if (error == ENOMEM) {
        shadow_block(s);        /* The device is busy. */
    } else if ((error == EIO || error == ENODEV) && !s->sl->native) {
        shadow_lose(s);
    } else if (error) {
        /* The memory is registered no more: here, or there. */
        shadow_fail_request(s, index, error == EAGAIN || error == EALREADY
                                      ? WC_REM_ACCESS_ERR : WC_LOC_PROT_ERR);
    }
}

/* A piece of 's' was executed, and it is not the last. */
void
shadow_piece_done(struct shadow_qp *s)
{
    s->piece_out = false;
    if (s->sealed) {            /* There are no others to come. */
        s->over_set = true;
        s->over = s->qp->rqst.sent;
    }
}
