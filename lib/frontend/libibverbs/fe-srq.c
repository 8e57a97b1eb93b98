/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Shared receive queues.  Posting is in fe-post.c. */

#include "frontend.h"

#include <stdlib.h>

#include "frontend/testing/inject.h"
#include "real.h"

/* Creates 'srq''s core object, and stores in '*attr' what it got.  Returns 0
 * or an errno value. */
static int
create_core(struct fe_srq *srq, struct ibv_pd *pd, struct ibv_srq_attr *attr)
{
    int error = srq_create(fe_pd(pd)->core, attr->max_wr,
                           attr->max_sge ? attr->max_sge : 1, srq, &srq->core);

    if (!error) {
        attr->max_wr = srq->core->rq.wq.max_wr;
        attr->max_sge = srq->core->rq.wq.max_sge;
    } else if (error == EINVAL) {
        fe_explain(pd->context, error, "ibv_create_srq: max_wr is 0, or it or "
                   "max_sge exceeds the device's limit");
    }
    return error;
}

FE_EXPORT struct ibv_srq *
ibv_create_srq(struct ibv_pd *pd, struct ibv_srq_init_attr *init)
{
    FE_VERB;
    struct fe_srq *srq;
    int error;

    if (!fe_is_ours(pd->context)) {
        return REAL_CALL(ibv_create_srq, fe_null(EOPNOTSUPP), pd, init);
    }
    error = fe_pd_adopt(pd);
    error = error ? error : inject_call("ibv_create_srq");
    error = error ? error : fe_context_check_room(pd->context, FE_SRQ);
    if (error) {
        return fe_null(error);
    }
    srq = calloc(1, sizeof *srq);
    if (!srq) {
        return fe_null(ENOMEM);
    }
    error = create_core(srq, pd, &init->attr);
    if (error) {
        free(srq);
        return fe_null(error);
    }
    srq->device = fe_context(pd->context)->core;
    srq->ibv.context = pd->context;
    srq->ibv.srq_context = init->srq_context;
    srq->ibv.pd = pd;
    srq->ibv.handle = fe_context_new_handle();
    pthread_mutex_init(&srq->ibv.mutex, NULL);
    pthread_cond_init(&srq->ibv.cond, NULL);
    list_init(&srq->context_node);
    fe_async_source_init(&srq->async, NULL, NULL);
    srq->async.srq = &srq->ibv;
    fe_pd_ref(fe_pd(pd));
    fe_context_add(pd->context, FE_SRQ, &srq->context_node);
    return &srq->ibv;
}

/* ibv_create_srq_ex(), of what ibv_create_srq() does not do. */
struct ibv_srq *
fe_srq_ex_create(struct ibv_context *context,
                 struct ibv_srq_init_attr_ex *init)
{
    FE_VERB;
    uint32_t mask = init->comp_mask;

    if (mask & ~(unsigned int) (IBV_SRQ_INIT_ATTR_TYPE | IBV_SRQ_INIT_ATTR_PD)
        || (mask & IBV_SRQ_INIT_ATTR_TYPE
            && init->srq_type != IBV_SRQT_BASIC)) {
        return fe_null(fe_explain_lack(context, "SRQs other than basic"));
    }
    if (!(mask & IBV_SRQ_INIT_ATTR_PD) || init->pd->context != context) {
        return fe_null(fe_explain(context, EINVAL, "ibv_create_srq_ex: it "
                                  "needs a PD of this context"));
    }
    /* It begins as the other. */
    return ibv_create_srq(init->pd, (struct ibv_srq_init_attr *) init);
}

FE_EXPORT int
ibv_modify_srq(struct ibv_srq *srq, struct ibv_srq_attr *attr, int mask)
{
    FE_VERB;
    int error = 0;

    hazard_announce(srq);
    if (!fe_is_ours(srq->context)) {
        return REAL_CALL(ibv_modify_srq, EOPNOTSUPP, srq, attr, mask);
    }
    if (mask & ~(IBV_SRQ_MAX_WR | IBV_SRQ_LIMIT)) {
        error = EINVAL;
    } else if (mask & IBV_SRQ_MAX_WR) {
        error = srq_resize(fe_srq(srq)->core, attr->max_wr);
    }
    if (!error && mask & IBV_SRQ_LIMIT) {
        error = srq_arm_limit(fe_srq(srq)->core, attr->srq_limit);
    }
    if (error == EINVAL) {
        fe_explain(srq->context, error, "ibv_modify_srq: the mask is unknown, "
                   "or max_wr exceeds max_srq_wr, or is less than srq_limit "
                   "or the posted receives");
    }
    return fe_error(error);
}

FE_EXPORT int
ibv_query_srq(struct ibv_srq *srq, struct ibv_srq_attr *attr)
{
    FE_VERB;
    struct srq *core;

    hazard_announce(srq);
    if (!fe_is_ours(srq->context)) {
        return REAL_CALL(ibv_query_srq, EOPNOTSUPP, srq, attr);
    }
    core = fe_srq(srq)->core;
    if (!device_usable(core->device)) {
        return fe_error(EIO);
    }
    *attr = (struct ibv_srq_attr) {
        .max_wr = srq_max_wr(core),
        .max_sge = core->rq.wq.max_sge,
        .srq_limit = srq_limit(core),
    };
    return 0;
}

FE_EXPORT int
ibv_destroy_srq(struct ibv_srq *ibv)
{
    FE_VERB;
    struct fe_srq *srq;
    int error;

    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_destroy_srq, EOPNOTSUPP, ibv);
    }
    srq = fe_srq(ibv);
    if (!device_usable(srq->device)) {
        return 0;               /* It is the parent process's. */
    }
    error = srq_destroy(srq->core);
    if (error == EBUSY) {
        fe_explain(ibv->context, error, "ibv_destroy_srq: a QP still uses it");
    }
    if (error) {
        return fe_error(error);
    }
    fe_context_remove(ibv->context, FE_SRQ, &srq->context_node);
    fe_pd_unref(fe_pd(ibv->pd));
    fe_async_source_done(ibv->context, &srq->async, &ibv->mutex, &ibv->cond,
                         &ibv->events_completed);
    pthread_cond_destroy(&ibv->cond);
    pthread_mutex_destroy(&ibv->mutex);
    device_free_late(fe_context(ibv->context)->core, srq, srq);
    return 0;
}
