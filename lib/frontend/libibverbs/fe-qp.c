/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Queue pairs: creation and destruction. */

#include "frontend.h"

#include <stdlib.h>

#include "frontend/testing/inject.h"
#include "real.h"
#include "ud/mcast.h"
#include "ud/ud.h"

_Static_assert((int) QP_RC == IBV_QPT_RC
               && (int) QP_UC == IBV_QPT_UC
               && (int) QP_UD == IBV_QPT_UD, "types are the same");

/* Returns 0 if a QP with 'init' can be made in 'pd', else an errno value. */
static int
check_init(const struct ibv_pd *pd, const struct ibv_qp_init_attr *init)
{
    const struct device_attr *limits = &fe_context(pd->context)->limits;
    const struct ibv_qp_cap *cap = &init->cap;

    if (init->qp_type != IBV_QPT_RC && init->qp_type != IBV_QPT_UC
        && init->qp_type != IBV_QPT_UD) {
        return fe_explain_lack(pd->context, "QPs other than RC, UC and UD");
    }
    if (!init->send_cq || init->send_cq->context != pd->context
        || !init->recv_cq || init->recv_cq->context != pd->context
        || (init->srq && init->srq->context != pd->context)) {
        return fe_explain(pd->context, EINVAL, "ibv_create_qp: a CQ is "
                          "missing, or a CQ or the SRQ is another context's");
    }
    if (fe_cq_is_inherited(init->send_cq)
        || fe_cq_is_inherited(init->recv_cq)) {
        return fe_refuse_inherited(pd->context, "CQ");
    } else if (init->srq && !device_usable(fe_srq(init->srq)->device)) {
        return fe_refuse_inherited(pd->context, "SRQ");
    }
    if (cap->max_send_wr > limits->max_qp_wr
        || cap->max_send_sge > limits->max_sge
        || cap->max_inline_data > limits->max_inline
        || (!init->srq && (cap->max_recv_wr > limits->max_qp_wr
                           || cap->max_recv_sge > limits->max_sge))) {
        return fe_explain(pd->context, EINVAL, "ibv_create_qp: a queue has at "
                          "most %u requests, with %u SGEs or %u inline bytes",
                          limits->max_qp_wr, limits->max_sge,
                          limits->max_inline);
    }
    return 0;
}

/* Creates 'qp''s core object.  Returns 0 or an errno value. */
static int
create_core(struct fe_qp *qp, struct ibv_pd *pd,
            const struct ibv_qp_init_attr *init)
{
    struct qp_init core_init = {
        .type = (enum qp_type) init->qp_type,
        .send_cq = fe_cq(init->send_cq)->core,
        .recv_cq = fe_cq(init->recv_cq)->core,
        .max_send_wr = init->cap.max_send_wr,
        .max_recv_wr = init->srq ? 0 : init->cap.max_recv_wr,
        .max_send_sge = init->cap.max_send_sge,
        .max_recv_sge = init->srq ? 0 : init->cap.max_recv_sge,
        .max_inline = init->cap.max_inline_data,
        .sig_all = init->sq_sig_all != 0,
        .srq = init->srq ? fe_srq(init->srq)->core : NULL,
        .thread_domain = fe_pd(pd)->td ? fe_pd(pd)->td->id : 0,
        .aux = qp,
    };

    return qp_create(fe_pd(pd)->core, &core_init, &qp->core);
}

static void
set_public(struct fe_qp *qp, struct ibv_pd *pd,
           const struct ibv_qp_init_attr *init)
{
    struct ibv_qp *ibv = &qp->ibv;

    ibv->context = pd->context;
    ibv->qp_context = init->qp_context;
    ibv->pd = pd;
    ibv->send_cq = init->send_cq;
    ibv->recv_cq = init->recv_cq;
    ibv->srq = init->srq;
    ibv->handle = fe_context_new_handle();
    ibv->state = IBV_QPS_RESET;
    ibv->qp_type = init->qp_type;
    pthread_mutex_init(&ibv->mutex, NULL);
    pthread_cond_init(&ibv->cond, NULL);
}

/* What the QP can in fact do. */
static void
get_cap(const struct qp *core, struct ibv_qp_cap *cap)
{
    cap->max_send_wr = core->sq.wq.max_wr;
    cap->max_send_sge = core->sq.wq.max_sge;
    cap->max_inline_data = core->sq.wq.max_inline;
    cap->max_recv_wr = core->rq->wq.max_wr;
    cap->max_recv_sge = core->rq->wq.max_sge;
}

static void
free_qp(struct fe_qp *qp)
{
    pthread_cond_destroy(&qp->ibv.cond);
    pthread_mutex_destroy(&qp->ibv.mutex);
    pthread_mutex_destroy(&qp->attr_lock);
    device_free_late(fe_context(qp->ibv.context)->core, qp, qp);
}

/* Creates a QP for both ibv_create_qp() and ibv_create_qp_ex(); stores in
 * 'init->cap' what it got.  Returns 0 or an errno value. */
static int
create_qp(struct ibv_pd *pd, struct ibv_qp_init_attr *init,
          struct fe_qp **qpp)
{
    struct fe_context *fc = fe_context(pd->context);
    struct fe_qp *qp;
    int error;

    error = check_init(pd, init);
    error = error ? error : inject_call("ibv_create_qp");
    if (!error) {
        error = fe_pd_adopt(pd);
    }
    if (error) {
        return error;
    }
    qp = calloc(1, sizeof *qp);
    if (!qp) {
        return ENOMEM;
    }
    set_public(qp, pd, init);
    qp->device = fc->core;
    qp->opcodes = (init->qp_type == IBV_QPT_UC ? FE_QP_OPCODES_UC
                   : init->qp_type == IBV_QPT_UD ? FE_QP_OPCODES_UD
                   : FE_QP_OPCODES_RC);
    qp->max_msg_size = fc->limits.max_msg_size;
    pthread_mutex_init(&qp->attr_lock, NULL);
    spin_init(&qp->build_lock);
    list_init(&qp->context_node);
    list_init(&qp->tested.late_node);
    fe_async_source_init(&qp->async, NULL, &qp->ibv);

    error = create_core(qp, pd, init);
    if (error) {
        free_qp(qp);
        return error;
    }
    qp->ibv.qp_num = qp->core->qpn;
    get_cap(qp->core, &init->cap);
    qp->init = *init;
    fe_pd_ref(fe_pd(pd));
    fe_context_add(pd->context, FE_QP, &qp->context_node);
    *qpp = qp;
    return 0;
}

FE_EXPORT struct ibv_qp *
ibv_create_qp(struct ibv_pd *pd, struct ibv_qp_init_attr *init)
{
    FE_VERB;
    struct fe_qp *qp;
    int error;

    if (!fe_is_ours(pd->context)) {
        return REAL_CALL(ibv_create_qp, fe_null(ENOSYS), pd, init);
    }
    error = create_qp(pd, init, &qp);
    return error ? fe_null(error) : &qp->ibv;
}

/* ibv_create_qp_ex(). */
struct ibv_qp *
fe_qp_ex_create(struct ibv_context *context,
                struct ibv_qp_init_attr_ex *init_ex)
{
    FE_VERB;
    uint32_t mask = init_ex->comp_mask;
    struct ibv_qp_init_attr init;
    struct fe_qp *qp;
    int error;

    uint64_t ops = (init_ex->qp_type == IBV_QPT_UC ? FE_QP_SEND_OPS_UC
                    : init_ex->qp_type == IBV_QPT_UD ? FE_QP_SEND_OPS_UD
                    : FE_QP_SEND_OPS);
    if (mask & ~(IBV_QP_INIT_ATTR_PD | IBV_QP_INIT_ATTR_SEND_OPS_FLAGS
                 | IBV_QP_INIT_ATTR_CREATE_FLAGS)
        || (mask & IBV_QP_INIT_ATTR_CREATE_FLAGS && init_ex->create_flags)
        || (mask & IBV_QP_INIT_ATTR_SEND_OPS_FLAGS
            && init_ex->send_ops_flags & ~ops)) {
        return fe_null(fe_explain_lack(context, "this comp_mask, create_flags "
                                       "or send_ops_flags for a QP"));
    }
    if (!(mask & IBV_QP_INIT_ATTR_PD) || init_ex->pd->context != context) {
        return fe_null(fe_explain(context, EINVAL, "ibv_create_qp_ex: it "
                                  "needs a PD of this context"));
    }

    init = (struct ibv_qp_init_attr) {
        .qp_context = init_ex->qp_context,
        .send_cq = init_ex->send_cq,
        .recv_cq = init_ex->recv_cq,
        .srq = init_ex->srq,
        .cap = init_ex->cap,
        .qp_type = init_ex->qp_type,
        .sq_sig_all = init_ex->sq_sig_all,
    };
    error = create_qp(init_ex->pd, &init, &qp);
    if (error) {
        return fe_null(error);
    }
    init_ex->cap = init.cap;
    if (mask & IBV_QP_INIT_ATTR_SEND_OPS_FLAGS) {
        fe_qp_ex_init(qp);
    }
    return &qp->ibv;
}

/* Returns NULL for a QP that was not made for the ibv_wr_*() calls. */
FE_EXPORT struct ibv_qp_ex *
ibv_qp_to_qp_ex(struct ibv_qp *ibv)
{
    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_qp_to_qp_ex, fe_null(EOPNOTSUPP), ibv);
    }
    return fe_qp(ibv)->has_builder ? &fe_qp(ibv)->ex : NULL;
}

FE_EXPORT int
ibv_destroy_qp(struct ibv_qp *ibv)
{
    FE_VERB;
    struct fe_qp *qp;
    int error;

    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_destroy_qp, ENOSYS, ibv);
    }
    if (!device_usable(fe_qp(ibv)->device)) {
        return 0;               /* It is the parent process's. */
    }
    error = inject_named_call("ibv_destroy_qp");
    if (error) {
        return fe_error(error);
    }
    qp = fe_qp(ibv);
    tested_forget_qp(qp);
    if (qp->core->ud) {
        ud_finish(qp->core);
    }
    error = !mcast_has(qp->core) ? qp_destroy(qp->core)
            : fe_explain(ibv->context, EBUSY, "ibv_destroy_qp: the QP is "
                         "still attached to a multicast group");
    if (error) {
        return fe_error(error);
    }
    fe_context_remove(ibv->context, FE_QP, &qp->context_node);
    fe_pd_unref(fe_pd(ibv->pd));
    fe_async_source_done(ibv->context, &qp->async, &ibv->mutex, &ibv->cond,
                         &ibv->events_completed);
    free_qp(qp);
    return 0;
}
