/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The libibverbs front end: memory windows. */

#include <CUnit/CUnit.h>

#include "test-frontend-core.h"

#define ACCESS (IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_WRITE)

/* A connected QP for ibv_wr_*(), a region and a window of each type. */
struct objects {
    struct ibv_context *context;
    struct ibv_pd *pd;
    struct ibv_cq *cq;
    struct ibv_qp *qp;
    struct ibv_mr *mr;
    struct ibv_mw *mw1, *mw2;
};

static char buffer[4096];

static void
make(struct objects *o)
{
    struct ibv_qp_init_attr_ex init = {
        .qp_type = IBV_QPT_RC,
        .cap = { 4, 4, 2, 2, 32 },
        .comp_mask = IBV_QP_INIT_ATTR_PD | IBV_QP_INIT_ATTR_SEND_OPS_FLAGS,
        .send_ops_flags = IBV_QP_EX_WITH_BIND_MW | IBV_QP_EX_WITH_LOCAL_INV
                          | IBV_QP_EX_WITH_SEND,
    };

    o->context = test_open();
    o->pd = ibv_alloc_pd(o->context);
    o->cq = ibv_create_cq(o->context, 10, NULL, NULL, 0);
    init.pd = o->pd;
    init.send_cq = init.recv_cq = o->cq;
    o->qp = ibv_create_qp_ex(o->context, &init);
    CU_ASSERT_PTR_NOT_NULL_FATAL(o->qp);
    o->mr = ibv_reg_mr(o->pd, buffer, sizeof buffer,
                       IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_MW_BIND);
    o->mw1 = ibv_alloc_mw(o->pd, IBV_MW_TYPE_1);
    o->mw2 = ibv_alloc_mw(o->pd, IBV_MW_TYPE_2);
    CU_ASSERT_PTR_NOT_NULL_FATAL(o->mr);
    CU_ASSERT_PTR_NOT_NULL_FATAL(o->mw1);
    CU_ASSERT_PTR_NOT_NULL_FATAL(o->mw2);
    test_raise_qp(o->qp, IBV_QPS_SQD);
}

static void
destroy(struct objects *o)
{
    CU_ASSERT_EQUAL(ibv_dealloc_pd(o->pd), EBUSY);
    CU_ASSERT_EQUAL(ibv_dealloc_mw(o->mw1), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_mw(o->mw2), 0);
    CU_ASSERT_EQUAL(ibv_dereg_mr(o->mr), 0);
    CU_ASSERT_EQUAL(ibv_destroy_qp(o->qp), 0);
    CU_ASSERT_EQUAL(ibv_destroy_cq(o->cq), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(o->pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(o->context), 0);
}

static const struct swqe *
posted(const struct objects *o, uint32_t i)
{
    return sq_entry(fe_qp(o->qp)->core, i);
}

static void
test_frontend_bind_mw(void)
{
    struct objects o;
    make(&o);
    struct ibv_mw_bind bind = {
        .wr_id = 5, .send_flags = IBV_SEND_SIGNALED,
        .bind_info = { o.mr, (uintptr_t) buffer + 8, 100, ACCESS },
    };
    struct ibv_mw_bind bad;
    uint32_t rkey = o.mw1->rkey;
    const struct swqe *wqe;

    CU_ASSERT_EQUAL(o.mw1->type, IBV_MW_TYPE_1);
    bind.bind_info.mw_access_flags |= IBV_ACCESS_LOCAL_WRITE;   /* Habit. */
    CU_ASSERT_EQUAL(ibv_bind_mw(o.qp, o.mw1, &bind), 0);
    CU_ASSERT_EQUAL(o.mw1->rkey, ibv_inc_rkey(rkey));
    CU_ASSERT_EQUAL(test_n_posted(o.qp), 1);
    wqe = posted(&o, 0);
    CU_ASSERT_EQUAL(wqe->opcode, WR_BIND_MW);
    CU_ASSERT_EQUAL(wqe->wr_id, 5);
    CU_ASSERT_EQUAL(wqe->flags, WR_SIGNALED);
    CU_ASSERT_EQUAL(wqe->rkey, o.mw1->rkey);
    CU_ASSERT_EQUAL(wqe->remote_addr, (uintptr_t) buffer + 8);
    CU_ASSERT_EQUAL(wqe->mw_length, 100);
    CU_ASSERT_EQUAL(wqe->mw_lkey, o.mr->lkey);
    CU_ASSERT_EQUAL(wqe->mw_access, ACCESS);
    CU_ASSERT_EQUAL(wqe->length, 0);

    /* Refused: the key stays. */
    rkey = o.mw1->rkey;
    CU_ASSERT_EQUAL(ibv_bind_mw(o.qp, o.mw2, &bind), EINVAL);
    bad = bind;
    bad.bind_info.mw_access_flags |= IBV_ACCESS_ZERO_BASED;
    CU_ASSERT_EQUAL(ibv_bind_mw(o.qp, o.mw1, &bad), EINVAL);
    bad.bind_info.mw_access_flags = IBV_ACCESS_ON_DEMAND;
    CU_ASSERT_EQUAL(ibv_bind_mw(o.qp, o.mw1, &bad), EINVAL);
    bad = bind;
    bad.bind_info.mr = NULL;
    CU_ASSERT_EQUAL(ibv_bind_mw(o.qp, o.mw1, &bad), EINVAL);
    bad = bind;
    bad.send_flags = IBV_SEND_INLINE;
    CU_ASSERT_EQUAL(ibv_bind_mw(o.qp, o.mw1, &bad), EINVAL);
    CU_ASSERT_EQUAL(test_n_posted(o.qp), 1);
    bad = (struct ibv_mw_bind) { .wr_id = 6 };          /* Unbinds. */
    for (int i = 0; i < 3; i++) {
        CU_ASSERT_EQUAL(o.mw1->rkey, rkey);
        CU_ASSERT_EQUAL(ibv_bind_mw(o.qp, o.mw1, &bad), 0);
        rkey = ibv_inc_rkey(rkey);
    }
    CU_ASSERT_EQUAL(ibv_bind_mw(o.qp, o.mw1, &bad), ENOMEM);
    CU_ASSERT_EQUAL(o.mw1->rkey, rkey);
    destroy(&o);
}

static void
test_frontend_post_bind_mw(void)
{
    struct objects o;
    make(&o);
    struct ibv_send_wr inv = {
        .wr_id = 2, .opcode = IBV_WR_LOCAL_INV, .invalidate_rkey = 0xabcd01,
    };
    struct ibv_send_wr wr = {
        .wr_id = 1, .opcode = IBV_WR_BIND_MW, .next = &inv,
        .bind_mw = { o.mw2, ibv_inc_rkey(o.mw2->rkey),
                     { o.mr, (uintptr_t) buffer, 64,
                       ACCESS | IBV_ACCESS_ZERO_BASED } },
    };
    struct ibv_send_wr *bad = NULL;
    const struct swqe *wqe;

    CU_ASSERT_EQUAL(ibv_post_send(o.qp, &wr, &bad), 0);
    CU_ASSERT_EQUAL(test_n_posted(o.qp), 2);
    wqe = posted(&o, 0);
    CU_ASSERT_EQUAL(wqe->opcode, WR_BIND_MW);
    CU_ASSERT_EQUAL(wqe->rkey, ibv_inc_rkey(o.mw2->rkey));
    CU_ASSERT_EQUAL(wqe->mw_access, ACCESS | IBV_ACCESS_ZERO_BASED);
    wqe = posted(&o, 1);
    CU_ASSERT_EQUAL(wqe->opcode, WR_LOCAL_INV);
    CU_ASSERT_EQUAL(wqe->imm, 0xabcd01);

    /* Type 1 windows have a call of their own; a key is its window's. */
    wr.next = NULL;
    wr.bind_mw.mw = o.mw1;
    CU_ASSERT_EQUAL(ibv_post_send(o.qp, &wr, &bad), EINVAL);
    CU_ASSERT_PTR_EQUAL(bad, &wr);
    wr.bind_mw.mw = o.mw2;
    wr.bind_mw.rkey = o.mw2->rkey + 0x100;
    CU_ASSERT_EQUAL(ibv_post_send(o.qp, &wr, &bad), 0);
    CU_ASSERT_EQUAL(posted(&o, 2)->rkey, o.mw2->rkey);
    wr.bind_mw.mw = NULL;
    CU_ASSERT_EQUAL(ibv_post_send(o.qp, &wr, &bad), EINVAL);
    CU_ASSERT_EQUAL(test_n_posted(o.qp), 3);
    destroy(&o);
}

static void
test_frontend_wr_bind_mw(void)
{
    struct objects o;
    make(&o);
    struct ibv_mw_bind_info info = { o.mr, (uintptr_t) buffer, 64, ACCESS };
    struct ibv_qp_ex *ex = ibv_qp_to_qp_ex(o.qp);

    ibv_wr_start(ex);
    ex->wr_id = 1;
    ex->wr_flags = IBV_SEND_SIGNALED;
    ibv_wr_bind_mw(ex, o.mw2, ibv_inc_rkey(o.mw2->rkey), &info);
    ex->wr_id = 2;
    ex->wr_flags = IBV_SEND_FENCE;
    ibv_wr_local_inv(ex, 0x1234);
    CU_ASSERT_EQUAL(ibv_wr_complete(ex), 0);
    CU_ASSERT_EQUAL(posted(&o, 0)->opcode, WR_BIND_MW);
    CU_ASSERT_EQUAL(posted(&o, 0)->mw_length, 64);
    CU_ASSERT_EQUAL(posted(&o, 0)->flags, WR_SIGNALED);
    CU_ASSERT_EQUAL(posted(&o, 1)->opcode, WR_LOCAL_INV);
    CU_ASSERT_EQUAL(posted(&o, 1)->imm, 0x1234);
    CU_ASSERT_EQUAL(posted(&o, 1)->flags, WR_FENCE);

    ibv_wr_start(ex);
    ibv_wr_bind_mw(ex, o.mw1, ibv_inc_rkey(o.mw1->rkey), &info);
    CU_ASSERT_EQUAL(ibv_wr_complete(ex), EINVAL);
    CU_ASSERT_EQUAL(test_n_posted(o.qp), 2);
    destroy(&o);
}

void
test_add_mw(void)
{
    CU_pSuite suite = CU_add_suite("frontend: memory windows", NULL, NULL);

    CU_ADD_TEST(suite, test_frontend_bind_mw);
    CU_ADD_TEST(suite, test_frontend_post_bind_mw);
    CU_ADD_TEST(suite, test_frontend_wr_bind_mw);
}
