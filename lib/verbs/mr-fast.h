/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_MR_FAST_H
#define VERBS_MR_FAST_H 1

/* Fast registration.
 * ==================
 *
 * A guest's kernel allocates a fast region once and binds it to other pages
 * for each I/O, with a work request and a new tag in the key.  The key then
 * serves as lkey and rkey for all QPs of the protection domain.
 *
 *     mr_reg_async() --> free --WR_REG_MR--> valid
 *                         ^                    |
 *                         +--------------------+
 *                  WR_LOCAL_INV, or the peer's SEND with invalidate
 *
 * The 'struct mr' in the table of keys is immutable and covers no bytes, so
 * the checks for ordinary regions fail on it and cost those regions nothing.
 * The binding is a second 'struct mr', which mr_fast_enter() returns.  Its
 * page list is allocated with the region: registering allocates nothing.
 *
 * Place: mr.c creates and destroys; the requester registers and invalidates;
 * the responder invalidates; mr-private.h enters.  The hca path does the same,
 * and mirrors the state in a window (hca/memory/shadow-fast.h).  The direct
 * engine mirrors it in its table (direct/offer-fast.c).
 *
 * Thread-safety: the caller holds a lane, any lane.  An access counts itself
 * in for one segment.  An invalidation closes the region and waits until the
 * count is zero, so no thread or transport touches the pages afterward.  The
 * binding changes only while the region is closed.  A thread that has entered
 * a region must not wait for a lock or invalidate.
 *
 * Trust: all fields of the work request and the page list are the guest's.
 * The list is copied once, and checked before the region opens.
 *
 * Source: IBTA 10.6.3 (registration), 10.6.5 (invalidation). */

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/spinlock.h"
#include "verbs/door.h"

struct device;
struct mr;
struct mr_holds;
struct pd;
struct qp;
struct shadow_fast;
struct swqe;

struct mr_fast {
    size_t max_pages;           /* Room in 'pages'; immutable. */
    struct spinlock lock;       /* Serializes changes of state. */
    struct door door;           /* Open while it is valid. */

    /* Set once, with 'lock' and the device's mutex held. */
    struct shadow_fast *shadow; /* What the region has on HCAs, or NULL. */

    /* Written with 'lock' held while the region is free. */
    struct mr *binding;         /* Key, range and rights as bound last. */
    uint32_t qpn;               /* The QP that registered 'binding'. */
    uint32_t n_pages;           /* Entries in 'pages'. */
    uint64_t pages[];           /* The page list of 'binding'. */
};

struct mr_fast *mr_fast_create(const struct mr *, size_t max_pages);
void mr_fast_destroy(struct mr_fast *);

bool mr_fast_is_key(const struct device *, uint32_t key);
struct mr *mr_fast_find(const struct pd *, uint32_t key);
bool mr_fast_is_bound(const struct mr_fast *, uint32_t key);
struct mr *mr_fast_copy_binding(const struct mr_fast *);

int mr_fast_register(struct qp *, const struct swqe *);
bool mr_fast_restore(struct mr *, uint32_t qpn, const struct swqe *,
                     const uint64_t *pages);
int mr_fast_invalidate(const struct qp *, uint32_t key, bool by_peer);
const struct mr *mr_fast_enter(const struct pd *, uint32_t key, uint64_t addr,
                               uint64_t length, uint32_t access,
                               struct mr_holds *);

#endif /* lib/verbs/mr-fast.h */
