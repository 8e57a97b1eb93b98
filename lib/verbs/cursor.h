/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_CURSOR_H
#define VERBS_CURSOR_H 1

/* A cursor over SGEs and regions.
 * ===============================
 *
 * A cursor turns a scatter/gather list, or a range that a peer names, into
 * contiguous pieces of this process's memory.  It checks the key, the range
 * and the rights of an SGE when it reaches the SGE, and it hides how the
 * region is built: from extents, from a guest's pages, or from the whole bus.
 * Any piece can fail, because a guest's bus has holes and read-only ranges.
 *
 * Place: the requester, the responder and UD use it for each payload.  It is
 * inline so that the compiler keeps it in registers.
 *
 * Thread-safety: the caller holds a lane, or a UD QP's 'rx_lock'.  Pieces are
 * valid until the caller releases that lock or the cursor's holds (see
 * mr-private.h), whichever comes first.
 *
 * Trust: the SGEs are private copies with a guest's values.
 *
 * Example: cursor_write(). */

#include <errno.h>

#include "transport/transport-provider.h"
#include "verbs/mr-private.h"
#include "verbs/wr.h"

/* The most pieces that cursor_gather() returns.  CHAN_MAX_SEGMENT bytes always
 * fit: each SGE adds at most two partial pages to the whole ones. */
#define CURSOR_MAX_IOV 80
static_assert(CHAN_MAX_SEGMENT / MR_PAGE_SIZE + 2 * WR_MAX_SGE
              <= CURSOR_MAX_IOV, "a segment over scattered pages must fit");

/* The most pieces of a longer segment.  The tcp transport reserves buffer
 * space for each piece, and would never have room for more. */
#define CURSOR_MAX_LONG_IOV 64

struct cursor {
    const struct pd *pd;        /* The domain that the keys must be in. */
    uint32_t access;            /* The rights that the regions must have. */
    struct mr_holds *holds;     /* Receives the fast regions entered. */

    const struct sge *sge;      /* The next SGE to open. */
    uint32_t n_sge;             /* SGEs from 'sge' on. */
    uint32_t skip;              /* Bytes to pass over from 'sge' on. */

    const struct mr *mr;        /* The region of the open range. */
    uint64_t addr;              /* The next byte, in the iova space of 'mr'. */
    uint32_t left;              /* Bytes left in the open range. */
};

/* Places 'cursor' 'offset' bytes into the 'n_sge' SGEs at 'sge', whose regions
 * must be in 'pd' and grant 'access': 0 to read, ACCESS_LOCAL_WRITE to
 * write. */
static inline void
cursor_init(struct cursor *cursor, const struct pd *pd, const struct sge *sge,
            uint32_t n_sge, uint32_t offset, uint32_t access,
            struct mr_holds *holds)
{
    *cursor = (struct cursor) { .pd = pd, .access = access, .holds = holds,
                                .sge = sge, .n_sge = n_sge, .skip = offset };
}

/* Places 'cursor' on the 'length' bytes at 'addr' of 'mr', which the caller
 * has checked.  'access' is as for cursor_init(). */
static inline void
cursor_init_range(struct cursor *cursor, const struct mr *mr, uint64_t addr,
                  uint32_t length, uint32_t access)
{
    *cursor = (struct cursor) { .access = access, .mr = mr, .addr = addr,
                                .left = length };
}

/* Opens the next SGE that has bytes to offer.  Returns false if there is none,
 * or if its key, range or rights are wrong. */
static inline bool
cursor_open_sge(struct cursor *cursor)
{
    while (cursor->n_sge) {
        const struct sge *sge = cursor->sge++;

        cursor->n_sge--;
        if (PV_LIKELY(cursor->skip < sge->length)) {
            cursor->mr = mr_find_local(cursor->pd, sge, cursor->access,
                                       cursor->holds);
            cursor->addr = sge->addr + cursor->skip;
            cursor->left = sge->length - cursor->skip;
            cursor->skip = 0;
            return cursor->mr != NULL;
        }
        cursor->skip -= sge->length;
    }
    return false;
}

/* Returns the size of the next piece, at most 'max' > 0 bytes, and stores its
 * location in '*basep'.  Returns 0 for a protection error or at the end of the
 * list; the cursor must not be used after that. */
static inline __attribute__((always_inline)) uint32_t
cursor_next(struct cursor *cursor, uint32_t max, uint8_t **basep)
{
    if (!cursor->left && PV_UNLIKELY(!cursor_open_sge(cursor))) {
        return 0;
    }
    uint32_t n = mr_piece_at(cursor->mr, cursor->addr,
                             max < cursor->left ? max : cursor->left,
                             cursor->access != 0, basep);
    cursor->addr += n;
    cursor->left -= n;
    return n;
}

/* Stores the pieces of the next 'size' bytes in 'iov', which has room for
 * CURSOR_MAX_IOV, and their number in '*np'.  Returns 0, or EACCES for a
 * protection error or too many pieces. */
static inline __attribute__((always_inline)) int
cursor_gather(struct cursor *cursor, uint32_t size, struct transport_iov *iov,
              size_t *np)
{
    size_t max_iov = size > CHAN_MAX_SEGMENT ? CURSOR_MAX_LONG_IOV
                                             : CURSOR_MAX_IOV;
    size_t n = 0;

    for (; size; n++) {
        uint32_t here = n < max_iov
                        ? cursor_next(cursor, size, &iov[n].base) : 0;
        if (PV_UNLIKELY(!here)) {
            return EACCES;
        }
        iov[n].size = here;
        size -= here;
    }
    *np = n;
    return 0;
}

/* As cursor_gather(), for the whole payload of 'wqe', which is not empty. */
static inline int
cursor_gather_wqe(const struct qp *qp, const struct swqe *wqe,
                  struct transport_iov *iov, size_t *np,
                  struct mr_holds *holds)
{
    struct cursor cursor;

    if (wqe->flags & WR_INLINE) {
        iov[0] = (struct transport_iov) { (uint8_t *) wqe->data, wqe->length };
        *np = 1;
        return 0;
    }
    cursor_init(&cursor, qp->pd, wqe->sge, wqe->n_sge, 0, 0, holds);
    return cursor_gather(&cursor, wqe->length, iov, np);
}

/* Returns whether the payload of 'wqe', 'size' <= RING_MAX_BODY bytes, can be
 * had without a cursor, and stores its location in '*basep'.  Several SGEs are
 * gathered in 'buffer'.  'lane' is held. */
static PV_INLINE bool
cursor_flatten(struct lane *lane, const struct qp *qp, const struct swqe *wqe,
               uint32_t size, uint8_t *buffer, uint8_t **basep)
{
    if (PV_LIKELY(wqe->n_sge == 1)) {
        const struct sge sge = { wqe->sge->addr, size, wqe->sge->lkey };
        return PV_LIKELY(size) && mr_span(lane, qp->pd, &sge, size, 0, basep);
    }
    *basep = wqe->n_sge ? buffer : (uint8_t *) wqe->data;
    for (const struct sge *sge = wqe->sge; sge < wqe->sge + wqe->n_sge;
         buffer += sge++->length) {
        uint8_t *base = NULL;

        if (!sge->length
            || !mr_span(lane, qp->pd, sge, sge->length, 0, &base)) {
            return false;
        }
        copy_small(buffer, base, sge->length);
    }
    return true;
}

/* As cursor_place(), for the next 'size' bytes, by the scatter() of 't'. */
static PV_NOINLINE __attribute__((unused)) int
cursor_place_pieces(struct cursor cursor, struct transport_lane *t,
                    uint32_t size)
{
    struct transport_iov iov[TRANSPORT_MAX_SCATTER];
    uint32_t n_listed = 0;
    size_t n_iov = 0;

    while (size) {
        uint32_t n = cursor_next(&cursor, size, &iov[n_iov].base);

        if (PV_UNLIKELY(!n)) {
            return EACCES;
        }
        iov[n_iov++].size = n;
        n_listed += n;
        size -= n;
        if (!size || n_iov == TRANSPORT_MAX_SCATTER) {
            if (t->ops->scatter(t, iov, n_iov) < n_listed) {
                return EAGAIN;
            }
            n_listed = n_iov = 0;
        }
    }
    return 0;
}

/* Copies bytes ['from', 'to') of the payload of 'rx' from 't' to the cursor.
 * Returns 0, EACCES for a protection error, or EAGAIN if some of the bytes
 * have not arrived yet.  The cursor must not be used afterward. */
static inline __attribute__((always_inline)) int
cursor_place(struct cursor *cursor, struct transport_lane *t,
             const struct transport_rx *rx, uint32_t from, uint32_t to)
{
    if (PV_UNLIKELY(rx->length > TRANSPORT_WHOLE) && t->ops->scatter) {
        return cursor_place_pieces(*cursor, t, to - from);
    }
    while (from < to) {
        uint8_t *base;
        uint32_t n = cursor_next(cursor, to - from, &base);

        if (PV_UNLIKELY(!n)) {
            return EACCES;
        }
        if (PV_UNLIKELY(t->ops->copy(t, rx, from, base, n) < n)) {
            return EAGAIN;
        }
        from += n;
    }
    return 0;
}

/* Places what is left of the payload of 'rx', from 't', in the 'n_sge' SGEs at
 * 'sge' of 'pd', 'offset' bytes from their start.  Returns as
 * cursor_place(). */
static PV_NOINLINE __attribute__((unused)) int
cursor_scatter(const struct pd *pd, const struct sge *sge, uint32_t n_sge,
               uint32_t offset, struct transport_lane *t,
               const struct transport_rx *rx)
{
    struct mr_holds holds;
    struct cursor cursor;

    mr_holds_init(&holds);
    cursor_init(&cursor, pd, sge, n_sge, offset + rx->taken,
                ACCESS_LOCAL_WRITE, &holds);
    int error = cursor_place(&cursor, t, rx, rx->taken, rx->length);
    mr_holds_release(&holds);
    return error;
}

/* The same for the 'size' bytes at 'src'.  Returns 0 or EACCES. */
static PV_NOINLINE __attribute__((unused)) int
cursor_write(const struct pd *pd, const struct sge *sge, uint32_t n_sge,
             uint32_t offset, const uint8_t *src, uint32_t size)
{
    struct mr_holds holds;
    struct cursor cursor;
    uint8_t *base = NULL;

    mr_holds_init(&holds);
    cursor_init(&cursor, pd, sge, n_sge, offset, ACCESS_LOCAL_WRITE, &holds);
    for (uint32_t n = 0; size && (n = cursor_next(&cursor, size, &base));
         size -= n, src += n) {
        memcpy(base, src, n);
    }
    mr_holds_release(&holds);
    return size ? EACCES : 0;
}

/* Returns whether the keys, ranges and rights of the 'n_sge' SGEs at 'sge'
 * allow 'access' to a QP of 'pd'.  Holes in a bus are not looked for. */
static inline bool
cursor_check(const struct pd *pd, const struct sge *sge, uint32_t n_sge,
             uint32_t access)
{
    struct mr_holds holds;
    bool ok = true;

    mr_holds_init(&holds);
    for (uint32_t i = 0; i < n_sge && ok; i++) {
        ok = !sge[i].length || mr_find_local(pd, &sge[i], access, &holds);
    }
    mr_holds_release(&holds);
    return ok;
}

/* Releases 'holds' after their pieces were passed to the send() of 't'.  A
 * stream may still point to them, and an invalidation on another lane cannot
 * reach it, so the stream lets go of them first. */
static inline void
cursor_release_sent(struct mr_holds *holds, struct transport_lane *t)
{
    if (PV_UNLIKELY(holds->n)) {
        if (t->unsent) {
            t->ops->settle(t);
        }
        mr_holds_release(holds);
    }
}

#endif /* lib/verbs/cursor.h */
