/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/mw.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>

#include "verbs/control.h"
#include "verbs/device-private.h"
#include "verbs/mr-private.h"
#include "verbs/qp.h"
#include "verbs/wr.h"

#define REMOTE_RIGHTS (ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ \
                       | ACCESS_REMOTE_ATOMIC)
#define NEEDS_LOCAL_WRITE (ACCESS_REMOTE_WRITE | ACCESS_REMOTE_ATOMIC)

#define TAG_MASK 0xffu

/* What mw_alloc() is given. */
struct mw_args {
    struct pd *pd;
    enum mw_type type;
    void *aux;
};

/* Makes the window known by its key. */
static int
finish_mw(struct control_op *op)
{
    struct mw *mw = op->object;
    struct device *device = mw->pd->device;

    spin_lock(&device->keys_lock);
    int error = id_table_add(&device->keys, mw->entry, &mw->key);
    spin_unlock(&device->keys_lock);
    return error == ENOSPC ? ENOMEM : error;
}

static void
abandon_mw(struct control_op *op)
{
    struct mw *mw = op->object;

    atomic_fetch_sub(&mw->pd->n_users, 1);
    free(mw->entry);
    free(mw);
}

/* Returns a window as '*args' has it, without a key, or NULL. */
static struct mw *
prepare_mw(const struct mw_args *args)
{
    struct mw *mw = calloc(1, sizeof *mw);
    struct mr *entry = calloc(1, sizeof *entry);

    if (!mw || !entry) {
        free(entry);
        free(mw);
        return NULL;
    }
    /* With key 0, which no index has, and in no domain: not to be found or
     * used as a region. */
    entry->is_window = true;
    entry->aux = mw;
    mw->pd = args->pd;
    mw->type = args->type;
    mw->entry = entry;
    mw->aux = args->aux;
    list_init(&mw->qp_node);
    atomic_fetch_add(&mw->pd->n_users, 1);
    return mw;
}

static void
start_mw(struct control_op *op, const void *args_)
{
    const struct mw_args *args = args_;
    struct mw *mw = prepare_mw(args);

    if (!mw) {
        op->done(op, ENOMEM, NULL);
        return;
    }
    op->kind = PORT_LEASE_MR;
    op->id = 0;
    op->object = mw;
    op->finish = finish_mw;
    op->abandon = abandon_mw;
    control_submit(args->pd->device, op);
}

/* Makes a window in 'pd', not bound.  It counts as a region does.  Returns 0;
 * EINVAL for a bad type; ENOMEM, also at the port's limit; EAGAIN when the
 * agent does not answer; EIO; EDEADLK from the device's own thread. */
int
mw_alloc(struct pd *pd, enum mw_type type, void *aux, struct mw **mwp)
{
    const struct mw_args args = { pd, type, aux };
    void *object = NULL;
    int error;

    if (!device_usable(pd->device)) {
        error = EIO;
    } else if (type != MW_TYPE_1 && type != MW_TYPE_2) {
        error = EINVAL;
    } else {
        error = control_wait(pd->device, start_mw, &args, &object);
    }
    *mwp = object;
    return error;
}

/* Ends what 'mw' is bound to.  The keys' lock is held. */
static void
unbind(struct mw *mw)
{
    door_shut(&mw->door);
    if (mw->mr) {
        mw->mr->n_windows--;
        mw->mr = NULL;
    }
    list_remove(&mw->qp_node);
    mw->qp = NULL;
}

/* Frees 'mw', bound or not; takes NULL.  When it returns no peer reads or
 * writes through it.  Returns 0 or EIO. */
int
mw_dealloc(struct mw *mw)
{
    if (!mw) {
        return 0;
    }
    struct device *device = mw->pd->device;
    if (!device_usable(device)) {
        return EIO;
    }
    spin_lock(&device->keys_lock);
    unbind(mw);
    id_table_remove_key(&device->keys, mw->key);
    spin_unlock(&device->keys_lock);
    device_quiesce(device);     /* Somebody may be at the door. */

    atomic_fetch_sub(&mw->pd->n_users, 1);
    device_put_quota(device, PORT_LEASE_MR);
    free(mw->entry);
    free(mw);
    return 0;
}

/* Returns the rkey of 'mw', as made or bound last. */
uint32_t
mw_key(struct mw *mw)
{
    struct device *device = mw->pd->device;

    spin_lock(&device->keys_lock);
    uint32_t key = mw->key;
    spin_unlock(&device->keys_lock);
    return key;
}

/* Is 'key' a window's, or was it one's that is still there? */
bool
mw_is_key(struct device *device, uint32_t key)
{
    spin_lock(&device->keys_lock);
    const struct mr *entry = id_table_lookup(&device->keys, key >> 8);
    bool found = entry && entry->is_window;
    spin_unlock(&device->keys_lock);
    return found;
}

/* Returns the window whose index 'key' has, or NULL.  A lane is held. */
static struct mw *
find(const struct device *device, uint32_t key)
{
    const struct mr *entry = id_table_use(&device->keys, key >> 8);
    return entry && entry->is_window ? entry->aux : NULL;
}

/* Returns why the region of 'wqe' cannot take its window, or NULL. */
static const char *
find_region_fault(const struct qp *qp, const struct swqe *wqe)
{
    const struct mr *mr = mr_lookup(qp->device, wqe->mw_lkey);

    return !mr || mr->pd != qp->pd ? "the region is not in the QP's PD"
           : !(mr->access & ACCESS_MW_BIND)                     /* C10-73. */
           ? "the region lacks IBV_ACCESS_MW_BIND"
           : mr->access & ACCESS_ZERO_BASED ? "the region is zero-based"
           : wqe->mw_access & NEEDS_LOCAL_WRITE
             && !(mr->access & ACCESS_LOCAL_WRITE)              /* C10-74. */
           ? "the region lacks IBV_ACCESS_LOCAL_WRITE"
           : !mr_covers(mr, qp->pd, wqe->remote_addr, wqe->mw_length, 0)
           ? "the window's range leaves the region" : NULL;     /* C10-75. */
}

/* As mw_bind_fault(), with the keys' lock held.  The numbers are those of the
 * specification. */
static const char *
find_bind_fault(const struct qp *qp, const struct swqe *wqe)
{
    const struct mw *mw = find(qp->device, wqe->rkey);
    uint32_t access = wqe->mw_access;

    if (!mw || mw->pd != qp->pd) {                              /* C10-72. */
        return "the window is not in the QP's PD";
    }
    if (access & ~(uint32_t) (REMOTE_RIGHTS | ACCESS_ZERO_BASED)
        || (mw->type == MW_TYPE_1 && access & ACCESS_ZERO_BASED)) {
        return "a window of this type has no such access flags";
    }
    if (mw->type == MW_TYPE_2 && mw->mr) {              /* o10-37.2.30. */
        return "the window is still bound; invalidate its key first";
    }
    if (mw->type == MW_TYPE_2 && !wqe->mw_length) {     /* o10-37.2.40. */
        return "a type 2 window cannot be empty";
    }
    return wqe->mw_length ? find_region_fault(qp, wqe) : NULL;
}

/* Returns in words why mw_bind() refuses 'wqe', or NULL if it does not. */
const char *
mw_bind_fault(const struct qp *qp, const struct swqe *wqe)
{
    spin_lock(&qp->device->keys_lock);
    const char *fault = find_bind_fault(qp, wqe);
    spin_unlock(&qp->device->keys_lock);
    return fault;
}

/* Executes 'wqe', a WR_BIND_MW that 'qp' posted: binds the window whose index
 * wqe->rkey has to the region with key wqe->mw_lkey, from then on under the
 * key wqe->rkey.  A type 1 window with a length of 0 is unbound.  On errors
 * nothing has changed.  The lane is held.
 *
 * Returns 0, or EKEYREJECTED if it may not (IBTA 10.6.7.2). */
int
mw_bind(struct qp *qp, const struct swqe *wqe)
{
    struct device *device = qp->device;
    int error = EKEYREJECTED;

    spin_lock(&device->keys_lock);
    struct mw *mw = find(device, wqe->rkey);
    struct mr *mr = wqe->mw_length
                    ? (struct mr *) mr_lookup(device, wqe->mw_lkey) : NULL;
    if (mw && !find_bind_fault(qp, wqe)) {
        unbind(mw);
        mw->key = wqe->rkey;
        mw->access = wqe->mw_access & REMOTE_RIGHTS;
        mw->addr = wqe->remote_addr;
        mw->first = wqe->mw_access & ACCESS_ZERO_BASED ? 0 : mw->addr;
        mw->length = wqe->mw_length;
        mw->mr = mr;
        if (mr) {
            mr->n_windows++;
            if (mw->type == MW_TYPE_2) {
                mw->qp = qp;
                list_push_back(&qp->windows, &mw->qp_node);
            }
            door_open(&mw->door);
        }
        error = 0;
    }
    spin_unlock(&device->keys_lock);
    return error;
}

/* Takes 'key' back, which must be that of a bound type 2 window in the
 * domain of 'qp'.  With 'by_peer', for a SEND with invalidate, that window
 * must be bound to 'qp'.  The lane is held.  Returns 0 or EKEYREJECTED. */
int
mw_invalidate(struct qp *qp, uint32_t key, bool by_peer)
{
    struct device *device = qp->device;
    int error = EKEYREJECTED;

    spin_lock(&device->keys_lock);
    struct mw *mw = find(device, key);
    if (mw && mw->key == key && mw->qp
        && (by_peer ? mw->qp == qp : mw->pd == qp->pd)) {
        unbind(mw);
        error = 0;
    }
    spin_unlock(&device->keys_lock);
    return error;
}

/* 'qp' is about to go: frees the windows that are bound to it.  No lane is
 * held. */
void
mw_forget_qp(struct qp *qp)
{
    spin_lock(&qp->device->keys_lock);
    while (!list_is_empty(&qp->windows)) {
        unbind(LIST_ELEMENT(qp->windows.next, struct mw, qp_node));
    }
    spin_unlock(&qp->device->keys_lock);
}

/* Lets the peer of 'qp', whose lane is held, into the window with 'key', for
 * the 'length' bytes at '*addrp' and the rights 'access'.
 *
 * Returns the window, with '*addrp' now in the iova space of its region, for
 * door_leave(); or NULL if there is none or the peer may not. */
struct mw *
mw_enter(const struct qp *qp, uint32_t key, uint64_t *addrp, uint64_t length,
         uint32_t access)
{
    struct mw *mw = find(qp->device, key);

    if (!mw || !door_enter(&mw->door)) {
        return NULL;
    }
    if (mw->key == key && mw->pd == qp->pd
        && (mw->type == MW_TYPE_1 || mw->qp == qp)
        && (mw->access & access) == access
        && *addrp >= mw->first && length <= mw->length
        && *addrp - mw->first <= mw->length - length) {
        *addrp += mw->addr - mw->first;
        return mw;
    }
    door_leave(&mw->door);
    return NULL;
}
