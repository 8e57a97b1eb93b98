/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_MW_H
#define VERBS_MW_H 1

/* Memory windows.
 * ===============
 *
 * A window gives peers access to a part of a region, with rights of its own,
 * under an rkey that can be taken back without touching the region.  It is
 * bound by a work request, so that a program can bind and send the key in one
 * go, and unbound by another bind, by an invalidation from either side, or
 * with its end.
 *
 * Type 1 is for every QP of its protection domain, may be bound again at any
 * time, and only its owner takes it back.  Type 2 is "2B" in the
 * specification's words: bound to the QP that bound it, free again after an
 * invalidation by that QP's peer or by any QP of the domain.  (2A, bound to
 * the domain and restricted to one QP by the number alone, we do not offer.)
 *
 *     type 1:  mw_alloc() --> unbound <--> bound, old key stale at each bind
 *     type 2:  mw_alloc() --> free --bind--> valid --invalidate--> free
 *
 * A window's key has an entry in the device's table of keys, next to the
 * regions' (mr.h): the index is the window's for life, the tag (8 bits) is
 * what binding makes it.
 *
 * Life cycle: mw_alloc() .. mw_dealloc().  A region with windows bound to it
 * cannot be deregistered; a QP's end frees the windows that were bound to it.
 *
 * Thread-safety: everything may be called from any thread.  Binding changes a
 * window while other lanes may be copying through it: it shuts the window,
 * waits until those inside, who hold their lane for one segment, have left,
 * and opens it anew.  So when a bind or an invalidation has completed, nobody
 * uses the old key any more.
 *
 * Trust: keys and addresses are checked by mw_enter() as a region's are.
 *
 * Source: IBTA 10.6.7 (windows), 9.4.1.1.3 (SEND with invalidate), 10.6.5
 * (invalidation). */

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "verbs/door.h"

struct device;
struct mr;
struct pd;
struct qp;
struct swqe;

enum mw_type { MW_TYPE_1 = 1, MW_TYPE_2 = 2 };  /* As enum ibv_mw_type. */

struct mw {
    /* Immutable after creation. */
    struct pd *pd;
    enum mw_type type;
    struct mr *entry;           /* There: stands for us, and covers nothing. */
    void *aux;                  /* The front end's. */

    struct door door;           /* Open while it is bound. */

    /* Change under the keys' lock, while shut and nobody is inside. */
    uint32_t key;               /* The rkey, as bound last. */
    uint32_t access;            /* Remote rights of enum access_flags. */
    uint64_t first;             /* First address, as peers name it... */
    uint64_t addr;              /* ...and in the region's iova space. */
    uint64_t length;            /* Bytes. */
    struct mr *mr;              /* NULL: not bound. */
    struct qp *qp;              /* Type 2: who may use it; or NULL. */
    struct list qp_node;        /* Type 2: in the QP's 'windows'. */
};

int mw_alloc(struct pd *, enum mw_type, void *aux, struct mw **);
int mw_dealloc(struct mw *);
uint32_t mw_key(struct mw *);
bool mw_is_key(struct device *, uint32_t key);

/* For the core, with a lane held. */
int mw_bind(struct qp *, const struct swqe *);
const char *mw_bind_fault(const struct qp *, const struct swqe *);
int mw_invalidate(struct qp *, uint32_t key, bool by_peer);
void mw_forget_qp(struct qp *);
struct mw *mw_enter(const struct qp *, uint32_t key, uint64_t *addrp,
                    uint64_t length, uint32_t access);

#endif /* lib/verbs/mw.h */
