/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completion queues. */

#include "frontend.h"

#include <stdlib.h>

#include "frontend/testing/inject.h"
#include "progress/cq-poll.h"
#include "real.h"

/* Polled completions go into the program's array untranslated. */
#define SAME_MEMBER(MEMBER, IBV_MEMBER) \
    (offsetof(struct wc, MEMBER) == offsetof(struct ibv_wc, IBV_MEMBER) \
     && sizeof ((struct wc *) 0)->MEMBER \
        == sizeof ((struct ibv_wc *) 0)->IBV_MEMBER)
_Static_assert(sizeof(struct wc) == sizeof(struct ibv_wc)
               && SAME_MEMBER(wr_id, wr_id)
               && SAME_MEMBER(status, status)
               && SAME_MEMBER(opcode, opcode)
               && SAME_MEMBER(vendor_err, vendor_err)
               && SAME_MEMBER(byte_len, byte_len)
               && SAME_MEMBER(imm, imm_data)
               && SAME_MEMBER(qp_num, qp_num)
               && SAME_MEMBER(src_qp, src_qp)
               && SAME_MEMBER(wc_flags, wc_flags)
               && SAME_MEMBER(pkey_index, pkey_index)
               && SAME_MEMBER(slid, slid)
               && SAME_MEMBER(sl, sl)
               && SAME_MEMBER(dlid_path_bits, dlid_path_bits),
               "struct wc is struct ibv_wc");
_Static_assert((int) WC_LOC_LEN_ERR == IBV_WC_LOC_LEN_ERR
               && (int) WC_LOC_PROT_ERR == IBV_WC_LOC_PROT_ERR
               && (int) WC_WR_FLUSH_ERR == IBV_WC_WR_FLUSH_ERR
               && (int) WC_LOC_ACCESS_ERR == IBV_WC_LOC_ACCESS_ERR
               && (int) WC_REM_INV_REQ_ERR == IBV_WC_REM_INV_REQ_ERR
               && (int) WC_REM_ACCESS_ERR == IBV_WC_REM_ACCESS_ERR
               && (int) WC_REM_OP_ERR == IBV_WC_REM_OP_ERR
               && (int) WC_RETRY_EXC_ERR == IBV_WC_RETRY_EXC_ERR
               && (int) WC_RNR_RETRY_EXC_ERR == IBV_WC_RNR_RETRY_EXC_ERR
               && (int) WC_FATAL_ERR == IBV_WC_FATAL_ERR
               && (int) WC_GENERAL_ERR == IBV_WC_GENERAL_ERR,
               "statuses are the same");
_Static_assert((int) WC_SEND == IBV_WC_SEND
               && (int) WC_RDMA_WRITE == IBV_WC_RDMA_WRITE
               && (int) WC_RDMA_READ == IBV_WC_RDMA_READ
               && (int) WC_LOCAL_INV == IBV_WC_LOCAL_INV
               && (int) WC_RECV == IBV_WC_RECV
               && (int) WC_RECV_RDMA_WITH_IMM == IBV_WC_RECV_RDMA_WITH_IMM
               && (int) WC_GRH == IBV_WC_GRH
               && (int) WC_WITH_IMM == IBV_WC_WITH_IMM
               && (int) WC_WITH_INV == IBV_WC_WITH_INV,
               "opcodes and flags are the same");

/* Creates a CQ for both ibv_create_cq() and ibv_create_cq_ex().  Returns 0 or
 * an errno value. */
int
fe_cq_create(struct ibv_context *context, uint32_t cqe, void *cq_context,
             struct ibv_comp_channel *channel, uint32_t comp_vector,
             struct fe_cq **cqp)
{
    struct fe_context *fc = fe_context(context);
    struct fe_cq *cq;
    int error;

    error = fe_context_adopt(context);
    error = error ? error : inject_call("ibv_create_cq");
    error = error ? error : fe_context_check_room(context, FE_CQ);
    if (error) {
        return error;
    }
    if (!cqe || cqe > fc->limits.max_cqe
        || comp_vector >= context->num_comp_vectors) {
        return fe_explain(context, EINVAL, "ibv_create_cq: cqe is from 1 to "
                          "%u, and comp_vector below %d", fc->limits.max_cqe,
                          context->num_comp_vectors);
    }
    cq = calloc(1, sizeof *cq);
    if (!cq) {
        return ENOMEM;
    }
    cq->ibv.context = context;
    cq->ibv.channel = channel;
    cq->ibv.cq_context = cq_context;
    cq->ibv.handle = fe_context_new_handle();
    pthread_mutex_init(&cq->ibv.mutex, NULL);
    pthread_cond_init(&cq->ibv.cond, NULL);
    list_init(&cq->channel_node);
    list_init(&cq->event_node);
    list_init(&cq->context_node);
    spin_init(&cq->poll_lock);
    fe_async_source_init(&cq->async, &cq->ibv, NULL);

    error = fe_channel_ref(channel, context);
    if (error) {
        goto free;
    }
    error = cq_create(fc->core, cqe, &fe_channel_cq_ops, cq, &cq->core);
    if (error) {
        goto unref;
    }
    cq->ibv.cqe = cq->core->depth;
    fe_channel_add(cq);
    fe_context_add(context, FE_CQ, &cq->context_node);
    *cqp = cq;
    return 0;

unref:
    fe_channel_unref(channel);
free:
    pthread_cond_destroy(&cq->ibv.cond);
    pthread_mutex_destroy(&cq->ibv.mutex);
    free(cq);
    return error;
}

FE_EXPORT struct ibv_cq *
ibv_create_cq(struct ibv_context *context, int cqe, void *cq_context,
              struct ibv_comp_channel *channel, int comp_vector)
{
    FE_VERB;
    struct fe_cq *cq;
    int error;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_create_cq, fe_null(ENOSYS), context, cqe,
                         cq_context, channel, comp_vector);
    }
    /* Negative numbers become too large ones. */
    error = fe_cq_create(context, cqe, cq_context, channel, comp_vector, &cq);
    return error ? fe_null(error) : &cq->ibv;
}

FE_EXPORT int
ibv_resize_cq(struct ibv_cq *ibv, int cqe)
{
    FE_VERB;
    struct fe_context *fc;
    int error;

    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_resize_cq, ENOSYS, ibv, cqe);
    }
    fc = fe_context(ibv->context);
    if (fe_cq_is_inherited(ibv)) {
        return fe_error(EIO);
    }
    error = cqe < 1 || cqe > fc->limits.max_cqe
            ? EINVAL : cq_resize(fe_cq(ibv)->core, cqe);
    if (!error) {
        ibv->cqe = fe_cq(ibv)->core->depth;
    } else if (error == EINVAL) {
        fe_explain(ibv->context, error, "ibv_resize_cq: cqe is from 1 to %u, "
                   "and not less than the CQ holds", fc->limits.max_cqe);
    }
    return fe_error(error);
}

FE_EXPORT int
ibv_destroy_cq(struct ibv_cq *ibv)
{
    FE_VERB;
    struct fe_cq *cq;
    int error;

    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_destroy_cq, ENOSYS, ibv);
    }
    if (fe_cq_is_inherited(ibv)) {
        return 0;               /* It is the parent process's. */
    }
    error = inject_named_call("ibv_destroy_cq");
    if (error) {
        return fe_error(error);
    }
    cq = fe_cq(ibv);
    if (cq_is_used(cq->core)) {
        return fe_error(fe_explain(ibv->context, EBUSY,
                                   "ibv_destroy_cq: a QP still uses the CQ"));
    }
    /* Nothing comes any more; but who has an event may poll the CQ, or arm it,
     * until he has acknowledged that. */
    fe_channel_remove(cq);
    fe_channel_forget(cq);
    fe_async_source_done(ibv->context, &cq->async, &ibv->mutex, &ibv->cond,
                         &ibv->async_events_completed);
    error = cq_destroy(cq->core);
    if (error) {
        fe_channel_add(cq);
        return fe_error(error);
    }
    fe_context_remove(ibv->context, FE_CQ, &cq->context_node);
    fe_channel_unref(ibv->channel);
    fe_pd_unref(cq->domain);
    pthread_cond_destroy(&ibv->cond);
    pthread_mutex_destroy(&ibv->mutex);
    free(cq);
    return 0;
}

/* Operations. */

/* Returns how many completions there were. */
int
fe_cq_poll(struct ibv_cq *ibv, int n, struct ibv_wc *wc)
{
    FE_KEEP_ERRNO_FAST;

    return cq_poll(fe_cq(ibv)->core, n, (struct wc *) wc);
}

int
fe_cq_arm(struct ibv_cq *ibv, int solicited_only)
{
    FE_KEEP_ERRNO_FAST;

    return cq_arm(fe_cq(ibv)->core, solicited_only != 0);
}

/* Moderation only allows a device to delay events.  This one delays none. */
int
fe_cq_modify(struct ibv_cq *ibv, struct ibv_modify_cq_attr *attr)
{
    return attr->attr_mask & ~IBV_CQ_ATTR_MODERATE
           ? fe_error(fe_explain(ibv->context, EINVAL, "ibv_modify_cq: "
                                 "attr_mask has more than "
                                 "IBV_CQ_ATTR_MODERATE"))
           : 0;
}
