/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/responder-place.h"

#include <errno.h>

#include "base/copy.h"
#include "transport/transport-provider.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "verbs/srq.h"

static inline struct transport_lane *
qp_transport(const struct qp *qp)
{
    return atomic_load_explicit(&qp->lane, memory_order_relaxed)->transport;
}

/* Scatters the payload of 'rx' to the receive 'rwqe', behind the bytes that
 * earlier segments of the message placed.
 *
 * Returns 0; EAGAIN if some bytes have not come yet; EMSGSIZE if the receive
 * is too short; EACCES if we may not write where it points. */
int
place_recv(struct qp *qp, const struct transport_rx *rx,
           const struct rwqe *rwqe)
{
    const struct pd *pd = PV_UNLIKELY(qp->srq) ? qp->srq->pd : qp->pd;
    uint32_t offset = qp->resp.offset;
    struct mr_holds holds;
    struct cursor cursor;

    if (rx->length > rwqe->length || offset > rwqe->length - rx->length) {
        return EMSGSIZE;
    }
    mr_holds_init(&holds);
    cursor_init(&cursor, pd, rwqe->sge, rwqe->n_sge, offset + rx->taken,
                ACCESS_LOCAL_WRITE, &holds);
    int error = cursor_place(&cursor, qp_transport(qp), rx, rx->taken,
                             rx->length);
    mr_holds_release(&holds);
    return error;
}

/* Finds the region that the WRITE under way goes to, for the 'length' bytes at
 * '*vap'.  Initializes 'holds', and returns as mr_find_remote(). */
static inline const struct mr *
write_begin(const struct qp *qp, uint64_t *vap, uint32_t length,
            struct mr_holds *holds)
{
    mr_holds_init(holds);
    return qp->attr.access & ACCESS_REMOTE_WRITE
           ? mr_find_remote(qp, qp->resp.rkey, vap, length,
                            ACCESS_REMOTE_WRITE, holds) : NULL;
}

/* May the peer write 'length' bytes at 'va', with the key of the WRITE under
 * way?  A WRITE of no bytes needs no region. */
bool
place_may_write(const struct qp *qp, uint64_t va, uint32_t length)
{
    struct mr_holds holds;

    if (!length) {
        return qp->attr.access & ACCESS_REMOTE_WRITE;
    }
    bool ok = write_begin(qp, &va, length, &holds) != NULL;
    mr_holds_release(&holds);
    return ok;
}

/* Returns how many bytes at the end of the range of 'length' > 0 bytes of
 * 'mr' that ends at 'end' are to be stored last, and where they go in
 * '*tailp'.  Returns 0 if the last byte cannot be written. */
static inline uint32_t
tail_size(const struct mr *mr, uint64_t end, uint32_t length, uint8_t **tailp)
{
    uint32_t most = length < TRANSPORT_TAIL ? length : TRANSPORT_TAIL;
    uint8_t *last;

    if (PV_UNLIKELY(!mr_piece_at(mr, end - 1, 1, true, &last))) {
        return 0;
    }
    uint32_t n = copy_tail_size(last + 1 - most, most);
    if (mr_piece_at(mr, end - n, n, true, tailp) < n) {
        *tailp = last;          /* They lie in two pieces. */
        return 1;
    }
    return n;
}

/* Places the payload of 'rx', which has some, at 'va' of 'mr', the last bytes
 * last: programs spin on them.  Returns as place_write(). */
static inline int
write_in_mr(struct transport_lane *t, const struct transport_rx *rx,
            const struct mr *mr, uint64_t va)
{
    uint8_t tail[TRANSPORT_TAIL];
    struct cursor cursor;
    uint8_t *to;

    uint32_t n = tail_size(mr, va + rx->length, rx->length, &to);
    uint32_t body = rx->length - n;
    if (PV_UNLIKELY(!n || rx->taken > body)) {
        return EACCES;          /* Or another region than when we began. */
    }
    cursor_init_range(&cursor, mr, va + rx->taken, body - rx->taken,
                      ACCESS_LOCAL_WRITE);
    int error = cursor_place(&cursor, t, rx, rx->taken, body);
    if (PV_UNLIKELY(error)) {
        return error;
    }
    if (PV_UNLIKELY(t->ops->copy(t, rx, body, tail, n) < n)) {
        return EAGAIN;
    }
    copy_tail(to, tail, n);
    return 0;
}

/* Places the payload of 'rx', which has some, of the WRITE under way at 'va'.
 *
 * Returns 0; EAGAIN, see above; EACCES if the peer may not write there. */
int
place_write(struct qp *qp, const struct transport_rx *rx, uint64_t va)
{
    struct mr_holds holds;
    const struct mr *mr = write_begin(qp, &va, rx->length, &holds);

    if (PV_UNLIKELY(!mr)) {
        return EACCES;
    }
    int error = write_in_mr(qp_transport(qp), rx, mr, va);
    mr_holds_release(&holds);
    return error;
}
