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
 * the responder invalidates; mr-private.h enters.  The hca path cannot carry a
 * fast region: a QP that meets one asks for another path (shadow-leave.c).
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

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct device;
struct mr;
struct mr_fast;
struct mr_holds;
struct pd;
struct qp;
struct swqe;

struct mr_fast *mr_fast_create(const struct mr *, size_t max_pages);
void mr_fast_destroy(struct mr_fast *);

bool mr_fast_is_key(const struct device *, uint32_t key);
int mr_fast_register(struct qp *, const struct swqe *);
int mr_fast_invalidate(const struct qp *, uint32_t key, bool by_peer);
const struct mr *mr_fast_enter(const struct pd *, uint32_t key, uint64_t addr,
                               uint64_t length, uint32_t access,
                               struct mr_holds *);

#endif /* lib/verbs/mr-fast.h */
