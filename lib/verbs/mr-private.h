/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_MR_PRIVATE_H
#define VERBS_MR_PRIVATE_H 1

/* From keys and addresses to memory, for every message: hence inline.
 *
 * Trust: keys, addresses and lengths are a guest's or a peer's; mr_lookup()
 * and mr_covers() are the checks that stand before every pointer. */

#include "verbs/device-private.h"
#include "verbs/mr.h"
#include "verbs/mr-fast.h"
#include "verbs/mw.h"
#include "verbs/qp.h"

/* Returns the region with 'key', or NULL.  A lane of 'device' is held; the
 * region may be used until it is released. */
static inline const struct mr *
mr_lookup(const struct device *device, uint32_t key)
{
    const struct mr *mr = id_table_use(&device->keys, key >> 8);
    return PV_LIKELY(mr && mr->key == key) ? mr : NULL;
}

const struct mr *mr_cache(struct lane *, uint32_t key);

/* Returns the ordinary region with 'key', or 'mr_none'.  'lane' is held.  It
 * caches the look-up until device_quiesce(). */
static PV_INLINE const struct mr *
mr_lookup_cached(struct lane *lane, uint32_t key)
{
    const struct mr *mr = lane->mrs[(key >> 8) % LANE_N_MRS];

    return PV_LIKELY(mr->key == key) ? mr : mr_cache(lane, key);
}

/* May a QP of 'pd' access the 'length' bytes at 'addr' of 'mr' in the ways
 * 'access'? */
static inline bool
mr_covers(const struct mr *mr, const struct pd *pd, uint64_t addr,
          uint64_t length, uint32_t access)
{
    /* No region wraps, so an address below it is an offset beyond it. */
    uint64_t offset = addr - mr->iova;

    return PV_LIKELY(mr->pd == pd)
           && PV_LIKELY((mr->access & access) == access)
           && PV_LIKELY(offset <= mr->size)
           && PV_LIKELY(length <= mr->size - offset);
}

/* The windows and fast regions that one access has entered.  Invalidating one
 * of them waits until mr_holds_release(), which must come before the lane is
 * released and before any other lock is taken.  Ordinary regions need no hold:
 * the lane protects them. */
#define MR_MAX_HOLDS WR_MAX_SGE
struct mr_holds {
    unsigned int n;             /* Entries in 'doors'. */
    struct door *doors[MR_MAX_HOLDS];
};

static inline void
mr_holds_init(struct mr_holds *holds)
{
    holds->n = 0;
}

static inline void
mr_holds_release(struct mr_holds *holds)
{
    while (PV_UNLIKELY(holds->n)) {
        door_leave(holds->doors[--holds->n]);
    }
}

/* Returns the region of 'sge' if it grants a QP of 'pd' 'access' to all of the
 * SGE, otherwise NULL.  May add to 'holds'. */
static inline const struct mr *
mr_find_local(const struct pd *pd, const struct sge *sge, uint32_t access,
              struct mr_holds *holds)
{
    const struct mr *mr = mr_lookup(pd->device, sge->lkey);

    return PV_LIKELY(mr && mr_covers(mr, pd, sge->addr, sge->length, access))
           ? mr : mr_fast_enter(pd, sge->lkey, sge->addr, sge->length, access,
                                holds);
}

/* Returns the region behind 'rkey' if the peer of 'qp' has the right 'access'
 * to the 'length' > 0 bytes at '*addrp', otherwise NULL.  For a window it
 * converts '*addrp' to the region's iova space.  May add to 'holds', which
 * must be empty; adds nothing on failure. */
static inline const struct mr *
mr_find_remote(const struct qp *qp, uint32_t rkey, uint64_t *addrp,
               uint64_t length, uint32_t access, struct mr_holds *holds)
{
    const struct mr *mr = mr_lookup(qp->device, rkey);

    if (PV_LIKELY(mr && mr_covers(mr, qp->pd, *addrp, length, access))) {
        return mr;
    }
    uint64_t addr = *addrp;
    struct mw *mw = mw_enter(qp, rkey, &addr, length, access);
    if (!mw) {
        return mr_fast_enter(qp->pd, rkey, *addrp, length, access, holds);
    }
    holds->doors[holds->n++] = &mw->door;
    *addrp = addr;
    return mw->mr;
}

bool mr_pages_are_valid(const uint64_t *pages, size_t n_pages,
                        unsigned int shift, uint64_t iova, uint64_t size);
struct mr_extent mr_scattered_piece(const struct mr *, uint64_t offset,
                                    size_t length, bool write);

/* Returns the size of the first contiguous piece of the 'length' > 0 bytes at
 * 'addr' of 'mr', which mr_covers() must have allowed, and stores where it is
 * in '*basep'.  Returns 0 if 'mr' is on a bus that has no memory there, or
 * only read-only memory and 'write' is set, or if the program has taken the
 * memory away. */
static inline size_t
mr_piece_at(const struct mr *mr, uint64_t addr, size_t length, bool write,
            uint8_t **basep)
{
    uint64_t offset = addr - mr->iova;

    if (PV_UNLIKELY(!watch_is_plain(&mr->watch))) {
        struct mr_extent piece = mr_scattered_piece(mr, offset, length, write);
        *basep = piece.base;
        return piece.size;
    }
    *basep = mr->extents[0].base + offset;
    return length;
}

/* Returns whether 'sge' names an ordinary region that grants a QP of 'pd'
 * 'access' to all of the SGE, and its first 'size' > 0 bytes are contiguous.
 * If so, stores their location in '*basep'.  If not, a cursor (cursor.h) finds
 * the pieces or the error.  'lane' is held. */
static PV_INLINE bool
mr_span(struct lane *lane, const struct pd *pd, const struct sge *sge,
        uint32_t size, uint32_t access, uint8_t **basep)
{
    const struct mr *mr = mr_lookup_cached(lane, sge->lkey);

    return PV_LIKELY(mr_covers(mr, pd, sge->addr, sge->length, access))
           && PV_LIKELY(mr_piece_at(mr, sge->addr, size,
                                    access & ~ACCESS_REMOTE_READ, basep)
                        == size);
}

/* As mr_span() for an SGE of 'size' bytes, but calls nothing.  It fails unless
 * 'lane' has cached the region and that needs no special care. */
static PV_INLINE bool
mr_span_cached(const struct lane *lane, const struct pd *pd,
               const struct sge *sge, uint32_t size, uint32_t access,
               uint8_t **basep)
{
    const struct mr *mr = lane->mrs[(sge->lkey >> 8) % LANE_N_MRS];

    if (PV_UNLIKELY(mr->key != sge->lkey)
        || PV_UNLIKELY(!mr_covers(mr, pd, sge->addr, size, access))) {
        return false;
    }
    uint64_t offset = sge->addr - mr->iova;
    if (PV_UNLIKELY(!watch_is_plain(&mr->watch))) {
        return false;
    }
    *basep = mr->extents[0].base + offset;
    return true;
}

#endif /* lib/verbs/mr-private.h */
