/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/mr-fast.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "verbs/mr-private.h"

#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ \
                | ACCESS_REMOTE_ATOMIC)

/* Log2 of the largest page that a registration may name. */
#define MAX_PAGE_SHIFT 30

/* Returns the state of 'mr', a new fast region that can be bound to up to
 * 'max_pages' pages, or NULL if there is no memory. */
struct mr_fast *
mr_fast_create(const struct mr *mr, size_t max_pages)
{
    struct mr_fast *fast = calloc(1, sizeof *fast
                                     + max_pages * sizeof fast->pages[0]);
    struct mr *binding = calloc(1, sizeof *binding);

    if (!fast || !binding) {
        free(binding);
        free(fast);
        return NULL;
    }
    binding->pd = mr->pd;
    binding->kind = MR_PAGES;
    binding->bus = mr->bus;
    binding->pages = fast->pages;
    fast->max_pages = max_pages;
    fast->binding = binding;
    spin_init(&fast->lock);
    return fast;
}

/* Frees 'fast', which no lane can reach any more; takes NULL. */
void
mr_fast_destroy(struct mr_fast *fast)
{
    if (fast) {
        free(fast->binding);
        free(fast);
    }
}

/* Returns whether 'key' has the index of a fast region.  The caller holds a
 * lane or the device's mutex. */
bool
mr_fast_is_key(const struct device *device, uint32_t key)
{
    const struct mr *mr = id_table_use(&device->keys, key >> 8);

    return mr && mr->fast;
}

/* Returns the fast region of 'pd' that has the index of 'key', or NULL.  The
 * caller holds a lane or the device's mutex. */
struct mr *
mr_fast_find(const struct pd *pd, uint32_t key)
{
    struct mr *mr = id_table_use(&pd->device->keys, key >> 8);

    return mr && mr->pd == pd && mr->fast ? mr : NULL;
}

/* Returns whether 'fast', which is locked, is valid under 'key'. */
bool
mr_fast_is_bound(const struct mr_fast *fast, uint32_t key)
{
    return door_is_open(&fast->door) && fast->binding->key == key;
}

/* Returns a copy of the binding of 'fast', which is locked, or NULL if there
 * is no memory.  The caller frees it. */
struct mr *
mr_fast_copy_binding(const struct mr_fast *fast)
{
    size_t size = fast->n_pages * sizeof fast->pages[0];
    struct mr *copy = malloc(sizeof *copy + size);

    if (copy) {
        memcpy(copy, fast->binding, sizeof *copy);
        copy->pages = memcpy(copy + 1, fast->pages, size);
    }
    return copy;
}

/* Binds 'fast', which is free and locked and has its page list, as 'wqe' of
 * the QP 'qpn' says.  Returns false if the request or the list is invalid. */
static bool
open_binding(struct mr_fast *fast, uint32_t qpn, const struct swqe *wqe)
{
    struct mr *binding = fast->binding;

    if (wqe->page_shift < MR_PAGE_SHIFT || wqe->page_shift > MAX_PAGE_SHIFT
        || wqe->reg_access & ACCESS_ZERO_BASED
        || !mr_pages_are_valid(fast->pages, wqe->imm, wqe->page_shift,
                               wqe->remote_addr, wqe->mw_length)) {
        return false;
    }
    fast->n_pages = wqe->imm;
    fast->qpn = qpn;
    binding->key = wqe->rkey;
    binding->access = wqe->reg_access & RIGHTS;
    binding->iova = wqe->remote_addr;
    binding->size = wqe->mw_length;
    binding->shift = wqe->page_shift;
    binding->skip = binding->iova % (UINT64_C(1) << binding->shift);
    door_open(&fast->door);
    return true;
}

/* The same with the page list that 'wqe' of 'qp' names. */
static bool
bind_pages(struct mr_fast *fast, struct qp *qp, const struct swqe *wqe)
{
    return wqe->imm <= fast->max_pages && qp->source && qp->source->read_pages
           && qp->source->read_pages(qp, wqe->page_list, wqe->imm, fast->pages)
           && open_binding(fast, qp->qpn, wqe);
}

/* Makes 'mr', a new fast region of a frozen endpoint, as the WR_REG_MR 'wqe'
 * of the QP 'qpn' has left it: bound to 'pages', or invalidated since if that
 * is NULL.  Returns false if that cannot be. */
bool
mr_fast_restore(struct mr *mr, uint32_t qpn, const struct swqe *wqe,
                const uint64_t *pages)
{
    struct mr_fast *fast = mr->fast;
    bool ok = wqe->rkey >> 8 == mr->key >> 8 && wqe->imm <= fast->max_pages;

    spin_lock(&fast->lock);
    fast->binding->key = wqe->rkey;
    if (ok && pages) {
        memcpy(fast->pages, pages, wqe->imm * sizeof *pages);
        ok = open_binding(fast, qpn, wqe);
        if (ok) {
            ENGINES_CALL(mr->pd->device, objects.mr_bound, mr);
        }
    }
    spin_unlock(&fast->lock);
    return ok;
}

/* Executes 'wqe', a WR_REG_MR of 'qp'.  Returns 0, or EKEYREJECTED if the key
 * is not that of a free fast region in the QP's domain, or if the request is
 * invalid.  The region keeps its state on failure. */
int
mr_fast_register(struct qp *qp, const struct swqe *wqe)
{
    struct mr *mr = mr_fast_find(qp->pd, wqe->rkey);

    if (!mr) {
        return EKEYREJECTED;
    }
    struct mr_fast *fast = mr->fast;
    spin_lock(&fast->lock);
    bool ok = !door_is_open(&fast->door) && bind_pages(fast, qp, wqe);
    if (ok) {
        ENGINES_CALL(qp->device, objects.mr_bound, mr);
    }
    spin_unlock(&fast->lock);
    return ok ? 0 : EKEYREJECTED;
}

/* Invalidates 'key' for 'qp', or for its peer if 'by_peer'.  The tag must be
 * the one bound last.  The owner may also invalidate a free region under any
 * tag, because Linux advances the tag before it posts a registration and may
 * then never post it.
 *
 * Returns 0; ENOENT if the index is not that of a fast region in the QP's
 * domain; EKEYREJECTED for a wrong tag. */
int
mr_fast_invalidate(const struct qp *qp, uint32_t key, bool by_peer)
{
    struct mr *mr = mr_fast_find(qp->pd, key);
    int error = 0;

    if (!mr) {
        return ENOENT;
    }
    struct mr_fast *fast = mr->fast;
    spin_lock(&fast->lock);
    if (fast->binding->key == key) {
        door_shut(&fast->door);
        ENGINES_CALL(qp->device, objects.mr_invalidated, mr);
    } else if (by_peer || door_is_open(&fast->door)) {
        error = EKEYREJECTED;
    }
    spin_unlock(&fast->lock);
    return error;
}

/* Returns the binding of the valid fast region with 'key' if it grants a QP of
 * 'pd' 'access' to the 'length' bytes at 'addr', and adds the region to
 * 'holds'.  Otherwise returns NULL. */
const struct mr *
mr_fast_enter(const struct pd *pd, uint32_t key, uint64_t addr,
              uint64_t length, uint32_t access, struct mr_holds *holds)
{
    const struct mr *mr = mr_fast_find(pd, key);
    struct mr_fast *fast = mr ? mr->fast : NULL;

    if (!fast || holds->n == MR_MAX_HOLDS || !door_enter(&fast->door)) {
        return NULL;
    }
    if (fast->binding->key == key
        && mr_covers(fast->binding, pd, addr, length, access)) {
        holds->doors[holds->n++] = &fast->door;
        return fast->binding;
    }
    door_leave(&fast->door);
    return NULL;
}
