/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Memory windows of type 2B.
 *
 * A bound window admits only the peer of the QP that bound it, only that QP or
 * its peer can invalidate it, and it keeps its QP and its region from being
 * destroyed.  Invalidating a free window succeeds, as the specification says,
 * and is counted, because rdma_rxe crashes there. */

#include <errno.h>
#include <stdlib.h>

#include "support/fake-ibverbs/fake.h"

/* Indexes of windows follow those of regions. */
#define FIRST_INDEX FAKE_MAX_MRS
#define MAX_MWS 1024

struct fake_mw {
    struct ibv_mw ibv;          /* Its 'rkey' is the application's to keep. */
    uint32_t key;               /* As bound last. */
    const struct fake_qp *qp;   /* NULL: the window is free. */
    const struct fake_mr *mr;   /* The same. */
    struct ibv_mw_bind_info info;
};

static struct fake_mw *mws[MAX_MWS];
static uint32_t next_mw;

static struct fake_mw *
lookup(const struct fake_qp *qp, uint32_t key)
{
    uint32_t i = (key >> 8) - FIRST_INDEX;
    struct fake_mw *mw = i < MAX_MWS ? mws[i] : NULL;

    return mw && mw->key == key && mw->ibv.pd == qp->ibv.pd ? mw : NULL;
}

struct ibv_mw *
fake_alloc_mw(struct ibv_pd *pd, enum ibv_mw_type type)
{
    struct fake_mw *mw = calloc(1, sizeof *mw);

    pthread_mutex_lock(&fake_mutex);
    for (int i = 0; i < MAX_MWS && mws[next_mw]; i++) {
        next_mw = (next_mw + 1) % MAX_MWS;
    }
    int error = fake_limits.alloc_mw_error;
    if (error || !mw || mws[next_mw] || type != IBV_MW_TYPE_2) {
        pthread_mutex_unlock(&fake_mutex);
        free(mw);
        errno = error ? error : ENOMEM;
        return NULL;
    }
    mw->key = (FIRST_INDEX + next_mw) << 8 | 0x77;
    mw->ibv = (struct ibv_mw) { .context = pd->context, .pd = pd,
                                .rkey = mw->key, .type = type };
    mws[next_mw] = mw;
    next_mw = (next_mw + 1) % MAX_MWS;
    fake_counts.n_mws++;
    pthread_mutex_unlock(&fake_mutex);
    return &mw->ibv;
}

int
fake_dealloc_mw(struct ibv_mw *ibv)
{
    struct fake_mw *mw = (struct fake_mw *) ibv;

    pthread_mutex_lock(&fake_mutex);
    mws[(mw->key >> 8) - FIRST_INDEX] = NULL;
    fake_counts.n_mws--;
    pthread_mutex_unlock(&fake_mutex);
    free(mw);
    return 0;
}

/* The following functions need the mutex. */

/* Returns whether a window keeps 'object' from being destroyed. */
bool
fake_mw_uses(const void *object)
{
    for (size_t i = 0; fake_counts.n_mws && i < MAX_MWS; i++) {
        const struct fake_mw *mw = mws[i];

        if (mw && (mw->ibv.pd == object || mw->mr == object
                   || mw->qp == object)) {
            return true;
        }
    }
    return false;
}

/* Executes 'w', a bind of 'qp'.  Returns its status. */
int
fake_mw_bind(struct fake_qp *qp, const struct fake_wr *w)
{
    const struct ibv_mw_bind_info *info = &w->wr.bind_mw.bind_info;
    const struct fake_mr *mr = fake_mrs[w->mr_key >> 8];
    struct fake_mw *mw = lookup(qp, w->mw_key);
    unsigned int needed = IBV_ACCESS_MW_BIND;

    if (info->mw_access_flags
        & (IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_ATOMIC)) {
        needed |= IBV_ACCESS_LOCAL_WRITE;
    }
    if (!mw || mw->qp || w->wr.bind_mw.rkey >> 8 != mw->key >> 8
        || !mr || mr->ibv.lkey != w->mr_key || mr->ibv.pd != qp->ibv.pd
        || (mr->access & needed) != needed
        || !info->length || info->length > mr->ibv.length
        || info->addr - mr->iova > mr->ibv.length - info->length) {
        return IBV_WC_MW_BIND_ERR;
    }
    mw->key = w->wr.bind_mw.rkey;
    mw->qp = qp;
    mw->mr = mr;
    mw->info = *info;
    fake_counts.n_binds++;
    return 0;
}

/* Invalidates 'key' for 'qp' or its peer.  Returns false if it may not. */
bool
fake_mw_invalidate(const struct fake_qp *qp, uint32_t key)
{
    struct fake_mw *mw = lookup(qp, key);

    if (!mw || (mw->qp && mw->qp != qp)) {
        return false;
    }
    fake_counts.n_free_invs += !mw->qp;
    mw->qp = NULL;
    mw->mr = NULL;
    return true;
}

/* Returns where the 'length' bytes at 'addr' of the window 'key' are, or NULL
 * if the peer of 'qp' does not have the right 'access' to them. */
uint8_t *
fake_mw_find(const struct fake_qp *qp, uint32_t key, uint64_t addr,
             uint64_t length, unsigned int access)
{
    const struct fake_mw *mw = lookup(qp, key);

    if (!mw || mw->qp != qp || (mw->info.mw_access_flags & access) != access
        || length > mw->info.length
        || addr - mw->info.addr > mw->info.length - length) {
        return NULL;
    }
    return (uint8_t *) mw->mr->ibv.addr + (addr - mw->mr->iova);
}
