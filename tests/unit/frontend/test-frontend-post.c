/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The libibverbs front end: queue pairs and posting. */

#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CUnit/CUnit.h>

#include "support/qp-states.h"
#include "test-frontend-core.h"

static struct ibv_context *context;
static struct ibv_pd *pd;
static struct ibv_cq *cq;

/* Makes a QP with room for 4 sends and receives of 2 entries, 32 bytes
 * inline, in 'state'; for ibv_wr_*() if 'send_ops'. */
static struct ibv_qp *
make_qp(enum ibv_qp_state state, uint64_t send_ops)
{
    struct ibv_qp_init_attr_ex init = {
        .qp_type = IBV_QPT_RC,
        .cap = { 4, 4, 2, 2, 32 },
        .comp_mask = IBV_QP_INIT_ATTR_PD,
        .send_ops_flags = send_ops,
    };
    struct ibv_qp *qp;

    context = test_open();
    pd = ibv_alloc_pd(context);
    cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    init.pd = pd;
    init.send_cq = init.recv_cq = cq;
    if (send_ops) {
        init.comp_mask |= IBV_QP_INIT_ATTR_SEND_OPS_FLAGS;
    }
    qp = ibv_create_qp_ex(context, &init);
    CU_ASSERT_PTR_NOT_NULL_FATAL(qp);
    test_raise_qp(qp, state);
    return qp;
}

static void
destroy_qp(struct ibv_qp *qp)
{
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), EBUSY);
    CU_ASSERT_EQUAL(ibv_destroy_qp(qp), 0);
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_post_send(void)
{
    struct ibv_qp *qp = make_qp(IBV_QPS_RTS, 0);
    char text[] = "0123456789";
    struct ibv_sge sges[2] = {
        { (uintptr_t) text, 4, 0x77 }, { (uintptr_t) text + 4, 6, 0x78 },
    };
    struct ibv_send_wr second = {
        .wr_id = 2, .sg_list = sges, .num_sge = 2, .opcode = IBV_WR_SEND,
        .send_flags = IBV_SEND_INLINE,
    };
    struct ibv_send_wr first = {
        .wr_id = 1, .next = &second, .sg_list = sges, .num_sge = 2,
        .opcode = IBV_WR_RDMA_WRITE_WITH_IMM, .imm_data = 0x1234,
        .send_flags = IBV_SEND_SIGNALED,
        .wr.rdma = { .remote_addr = 0x5000, .rkey = 0x99 },
    };
    struct ibv_send_wr *bad = NULL;
    const struct swqe *wqe;

    CU_ASSERT_EQUAL(ibv_post_send(qp, &first, &bad), 0);
    CU_ASSERT_PTR_NULL(bad);
    CU_ASSERT_EQUAL(test_n_posted(qp), 2);
    CU_ASSERT(!test_lane_is_held(qp));

    wqe = sq_entry(fe_qp(qp)->core, 0);
    CU_ASSERT_EQUAL(wqe->wr_id, 1);
    CU_ASSERT_EQUAL(wqe->opcode, WR_RDMA_WRITE_WITH_IMM);
    CU_ASSERT_EQUAL(wqe->flags, WR_SIGNALED);
    CU_ASSERT_EQUAL(wqe->imm, 0x1234);
    CU_ASSERT_EQUAL(wqe->remote_addr, 0x5000);
    CU_ASSERT_EQUAL(wqe->rkey, 0x99);
    CU_ASSERT_EQUAL(wqe->n_sge, 2);
    CU_ASSERT_EQUAL(wqe->length, 10);
    CU_ASSERT_EQUAL(wqe->sge[1].lkey, 0x78);

    wqe = sq_entry(fe_qp(qp)->core, 1);
    CU_ASSERT_EQUAL(wqe->n_sge, 0);
    CU_ASSERT_EQUAL(wqe->length, 10);
    CU_ASSERT_EQUAL(memcmp(wqe->data, "0123456789", 10), 0);
    destroy_qp(qp);
}

/* UCX's READ with a key that is none becomes one that needs none. */
static void
test_frontend_post_ucx_flush(void)
{
    struct ibv_qp *qp = make_qp(IBV_QPS_RTS, 0);
    char text[16];
    struct ibv_sge sge = { (uintptr_t) text, 8, 0x77 };
    struct ibv_send_wr flush = {
        .sg_list = &sge, .num_sge = 1, .opcode = IBV_WR_RDMA_READ,
        .send_flags = IBV_SEND_SIGNALED, .wr.rdma = { .rkey = 0xff },
    };
    struct ibv_send_wr other = flush, longer = flush, write = flush, *bad;
    struct ibv_send_wr *const reads[] = { &flush, &other, &longer, &write };
    struct ibv_sge sge_16 = { (uintptr_t) text, 16, 0x77 };

    other.wr.rdma.rkey = 0x1ff;
    longer.sg_list = &sge_16;
    write.opcode = IBV_WR_RDMA_WRITE;
    for (int i = 0; i < 4; i++) {
        CU_ASSERT_EQUAL(ibv_post_send(qp, reads[i], &bad), 0);
        const struct swqe *wqe = sq_entry(fe_qp(qp)->core, i);
        CU_ASSERT_EQUAL(wqe->opcode, reads[i]->opcode);
        CU_ASSERT_EQUAL(wqe->n_sge, i ? 1 : 0);
        CU_ASSERT_EQUAL(wqe->length, i ? reads[i]->sg_list->length : 0);
    }
    destroy_qp(qp);
}

static void
check_bad_send(struct ibv_qp *qp, struct ibv_send_wr wr, int error)
{
    struct ibv_send_wr *bad = NULL;

    CU_ASSERT_EQUAL(ibv_post_send(qp, &wr, &bad), error);
    CU_ASSERT_PTR_EQUAL(bad, &wr);
    CU_ASSERT(!test_lane_is_held(qp));
}

static void
test_frontend_post_send_errors(void)
{
    struct ibv_qp *qp = make_qp(IBV_QPS_RTR, 0);
    char text[64] = "";
    struct ibv_sge sges[3] = {
        { (uintptr_t) text, 33, 1 }, { 0, 1u << 31, 1 }, { 0, 1, 1 },
    };
    struct ibv_send_wr good = {
        .sg_list = sges, .num_sge = 1, .opcode = IBV_WR_SEND,
    };
    struct ibv_send_wr wr, *bad;

    check_bad_send(qp, good, EINVAL);   /* Not RTS. */
    test_raise_qp(qp, IBV_QPS_RTS);
    wr = good;
    wr.opcode = IBV_WR_TSO;
    check_bad_send(qp, wr, EINVAL);
    wr.opcode = -1;
    check_bad_send(qp, wr, EINVAL);
    wr = good;
    wr.num_sge = 3;
    check_bad_send(qp, wr, EINVAL);
    wr.num_sge = -1;
    check_bad_send(qp, wr, EINVAL);
    wr.num_sge = 2;             /* Too long in all. */
    check_bad_send(qp, wr, EINVAL);
    wr = good;
    wr.send_flags = IBV_SEND_INLINE;
    check_bad_send(qp, wr, EINVAL);
    wr.send_flags = IBV_SEND_IP_CSUM;
    check_bad_send(qp, wr, EINVAL);
    CU_ASSERT_EQUAL(test_n_posted(qp), 0);

    for (int i = 0; i < 4; i++) {
        CU_ASSERT_EQUAL(ibv_post_send(qp, &good, &bad), 0);
    }
    check_bad_send(qp, good, ENOMEM);

    /* A child may not post, and its ibv_destroy_qp() does nothing. */
    pid_t child = fork();
    int status = -1;
    if (!child) {
        _exit(ibv_post_send(qp, &good, &bad) != EIO || ibv_destroy_qp(qp));
    }
    CU_ASSERT(waitpid(child, &status, 0) == child && !status);
    destroy_qp(qp);
}

/* What is refused before the core is asked.  Each request would be valid in
 * the core's eight bits. */
static void
test_frontend_modify_qp_errors(void)
{
    struct ibv_qp *qp = make_qp(IBV_QPS_INIT, 0);
    const struct ibv_qp_attr good = {
        .qp_state = IBV_QPS_RTR, .path_mtu = IBV_MTU_256,
        .ah_attr = { .is_global = 1, .port_num = 1, .grh.dgid.raw = { 0xfe } },
    };
    struct ibv_qp_attr bad[4] = { good, good, good, good }, attr = good;
    int mask = qp_state_mask(IBV_QPT_RC, IBV_QPS_RTR);

    bad[0].ah_attr.port_num = 0;
    bad[1].ah_attr.port_num = 2;
    bad[2].qp_state += 256;
    bad[3].path_mtu += 256;
    for (int i = 0; i < 4; i++) {
        CU_ASSERT_EQUAL(ibv_modify_qp(qp, &bad[i], mask), EINVAL);
    }
    CU_ASSERT_EQUAL(ibv_modify_qp(qp, &attr, IBV_QP_RATE_LIMIT), EOPNOTSUPP);
    CU_ASSERT_EQUAL(ibv_modify_qp(qp, &attr, 1 << 30), EOPNOTSUPP);
    CU_ASSERT_EQUAL(ibv_modify_qp(qp, &attr, mask), 0);

    test_raise_qp(qp, IBV_QPS_RTS);
    attr.cur_qp_state = 256 + IBV_QPS_RTS;
    CU_ASSERT_EQUAL(ibv_modify_qp(qp, &attr, IBV_QP_CUR_STATE), EINVAL);
    attr.path_mig_state = 256;
    CU_ASSERT_EQUAL(ibv_modify_qp(qp, &attr, IBV_QP_PATH_MIG_STATE), EINVAL);
    attr = (struct ibv_qp_attr) { .qp_state = IBV_QPS_SQD,
                                  .cur_qp_state = IBV_QPS_RTS,
                                  .en_sqd_async_notify = 1 };
    CU_ASSERT_EQUAL(ibv_modify_qp(qp, &attr, IBV_QP_CUR_STATE
                                             | IBV_QP_PATH_MIG_STATE), 0);
    CU_ASSERT_EQUAL(ibv_modify_qp(qp, &attr, IBV_QP_STATE
                                             | IBV_QP_EN_SQD_ASYNC_NOTIFY), 0);
    CU_ASSERT(fe_qp(qp)->core->attr.en_sqd_async_notify);
    destroy_qp(qp);
}

static void
test_frontend_post_recv(void)
{
    struct ibv_qp *qp = make_qp(IBV_QPS_RESET, 0);
    struct ibv_sge sges[2] = { { 1, UINT32_MAX, 1 }, { 2, 1, 2 } };
    struct ibv_recv_wr wrs[5], *bad = NULL;
    const struct rwqe *wqe;

    for (int i = 0; i < 5; i++) {
        wrs[i] = (struct ibv_recv_wr) { i, i < 4 ? &wrs[i + 1] : NULL, sges,
                                        i % 3 };
    }
    CU_ASSERT_EQUAL(ibv_post_recv(qp, wrs, &bad), EINVAL);
    CU_ASSERT_PTR_EQUAL(bad, &wrs[0]);
    test_raise_qp(qp, IBV_QPS_INIT);
    CU_ASSERT_EQUAL(ibv_post_recv(qp, wrs, &bad), ENOMEM);
    CU_ASSERT_PTR_EQUAL(bad, &wrs[4]);
    atomic_store(&fe_qp(qp)->core->rq->starved, true);
    CU_ASSERT_EQUAL(ibv_post_recv(qp, &wrs[4], &bad), ENOMEM);
    CU_ASSERT(!fe_qp(qp)->core->rq->starved);   /* The core was told. */
    wqe = rq_entry(fe_qp(qp)->core->rq, 2);
    CU_ASSERT_EQUAL(wqe->wr_id, 2);
    CU_ASSERT_EQUAL(wqe->n_sge, 2);
    CU_ASSERT_EQUAL(wqe->length, UINT32_MAX);
    wqe = rq_entry(fe_qp(qp)->core->rq, 1);
    CU_ASSERT_EQUAL(wqe->length, UINT32_MAX);
    destroy_qp(qp);
}

static void
test_frontend_qp_ex(void)
{
    struct ibv_qp *qp = make_qp(IBV_QPS_RTS, IBV_QP_EX_WITH_SEND
                                             | IBV_QP_EX_WITH_RDMA_WRITE);
    struct ibv_qp_ex *ex = ibv_qp_to_qp_ex(qp);
    char text[40] = "text";
    const struct swqe *wqe;

    CU_ASSERT_PTR_NOT_NULL_FATAL(ex);
    ibv_wr_start(ex);
    ex->wr_id = 1;
    ex->wr_flags = IBV_SEND_SIGNALED;
    ibv_wr_send(ex);
    ibv_wr_set_inline_data(ex, text, 4);
    ex->wr_id = 2;
    ex->wr_flags = 0;
    ibv_wr_rdma_write(ex, 0x99, 0x5000);
    ibv_wr_set_sge(ex, 0x77, 0x6000, 100);
    CU_ASSERT(!test_lane_is_held(qp));
    CU_ASSERT_EQUAL(test_n_posted(qp), 0);
    CU_ASSERT_EQUAL(ibv_wr_complete(ex), 0);
    CU_ASSERT_EQUAL(test_n_posted(qp), 2);
    wqe = sq_entry(fe_qp(qp)->core, 0);
    CU_ASSERT_EQUAL(wqe->flags, WR_SIGNALED | WR_INLINE);
    CU_ASSERT_EQUAL(memcmp(wqe->data, "text", 4), 0);
    wqe = sq_entry(fe_qp(qp)->core, 1);
    CU_ASSERT_EQUAL(wqe->opcode, WR_RDMA_WRITE);
    CU_ASSERT_EQUAL(wqe->sge[0].addr, 0x6000);
    CU_ASSERT_EQUAL(wqe->length, 100);

    ibv_wr_start(ex);
    ibv_wr_send(ex);
    ibv_wr_abort(ex);
    ibv_wr_start(ex);
    ibv_wr_send(ex);
    ibv_wr_set_inline_data(ex, text, 33);
    CU_ASSERT_EQUAL(ibv_wr_complete(ex), EINVAL);
    ibv_wr_start(ex);
    for (int i = 0; i < 3; i++) {
        ibv_wr_send(ex);
    }
    CU_ASSERT_EQUAL(ibv_wr_complete(ex), ENOMEM);

    /* All or none. */
    ibv_wr_start(ex);
    ex->wr_id = 7;
    ibv_wr_send(ex);
    ex->wr_id = 8;
    ibv_wr_send(ex);
    ibv_wr_set_sge(ex, 0x77, 0x6000, (1u << 30) + 1);   /* Too long. */
    CU_ASSERT_EQUAL(ibv_wr_complete(ex), EINVAL);
    CU_ASSERT_EQUAL(test_n_posted(qp), 2);
    destroy_qp(qp);
}

static void
test_frontend_qp_ex_refused(void)
{
    struct ibv_qp *qp = make_qp(IBV_QPS_RESET, 0);
    struct ibv_qp_init_attr_ex init = {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RC, .pd = pd,
        .comp_mask = IBV_QP_INIT_ATTR_PD | IBV_QP_INIT_ATTR_SEND_OPS_FLAGS,
        .send_ops_flags = IBV_QP_EX_WITH_TSO,
    };

    CU_ASSERT_PTR_NULL(ibv_qp_to_qp_ex(qp));
    CU_ASSERT_PTR_NULL(ibv_create_qp_ex(context, &init));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    init.send_ops_flags = 0;
    init.cap.max_send_sge = WR_MAX_SGE + 1;
    CU_ASSERT_PTR_NULL(ibv_create_qp_ex(context, &init));
    CU_ASSERT_EQUAL(errno, EINVAL);
    destroy_qp(qp);
}

static void
test_frontend_query_qp(void)
{
    struct ibv_qp *qp = make_qp(IBV_QPS_INIT, 0);
    struct ibv_qp_attr attr = {
        .qp_state = IBV_QPS_RTR,
        .dest_qp_num = 0x1234,
        .path_mtu = IBV_MTU_1024,
        .ah_attr = { .sl = 3, .is_global = 1, .port_num = 1,
                     .grh = { .sgid_index = 1, .hop_limit = 9,
                              .traffic_class = 106, .flow_label = 0x12345 } },
    };
    struct ibv_qp_attr got;
    struct ibv_qp_init_attr init;

    CU_ASSERT_EQUAL(qp_raise(qp, attr, IBV_QPS_RTR, IBV_QPS_RTR), 0);
    const struct qp_attr *core = &fe_qp(qp)->core->attr;
    CU_ASSERT(core->has_grh && core->sl == 3 && core->traffic_class == 106
              && core->flow_label == 0x12345);
    CU_ASSERT_EQUAL(ibv_query_qp(qp, &got, IBV_QP_STATE, &init), 0);
    CU_ASSERT_EQUAL(got.qp_state, IBV_QPS_RTR);
    CU_ASSERT_EQUAL(got.dest_qp_num, 0x1234);
    CU_ASSERT_EQUAL(got.ah_attr.sl, 3);
    CU_ASSERT_EQUAL(got.ah_attr.grh.hop_limit, 9);
    CU_ASSERT_EQUAL(got.ah_attr.grh.traffic_class, 106);
    CU_ASSERT_EQUAL(got.ah_attr.grh.flow_label, 0x12345);
    CU_ASSERT_EQUAL(got.cap.max_send_wr, 4);
    CU_ASSERT_PTR_EQUAL(init.send_cq, cq);
    attr.ah_attr.grh.sgid_index = 200;
    CU_ASSERT_EQUAL(ibv_modify_qp(qp, &attr, IBV_QP_AV), EINVAL);
    destroy_qp(qp);
}

static void
test_frontend_srq(void)
{
    struct ibv_srq_init_attr init = { .attr = { .max_wr = 2, .max_sge = 1 } };
    struct ibv_srq_attr attr = { .srq_limit = 1 };
    struct ibv_qp_init_attr qp_init = {
        .qp_type = IBV_QPT_RC, .cap = { 4, 1 << 30, 2, 1 << 30, 0 },
    };
    struct ibv_sge sge = { 0x1000, 10, 7 };
    struct ibv_recv_wr wr = { .wr_id = 9, .sg_list = &sge, .num_sge = 1 };
    struct ibv_recv_wr *bad;
    struct ibv_async_event event;

    context = test_open();
    pd = ibv_alloc_pd(context);
    cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    struct ibv_srq *srq = ibv_create_srq(pd, &init);
    CU_ASSERT_PTR_NOT_NULL_FATAL(srq);
    qp_init.send_cq = qp_init.recv_cq = cq;
    qp_init.srq = srq;
    struct ibv_qp *qp = ibv_create_qp(pd, &qp_init);
    CU_ASSERT_PTR_NOT_NULL_FATAL(qp);
    CU_ASSERT_PTR_EQUAL(qp->srq, srq);

    CU_ASSERT_EQUAL(ibv_post_recv(qp, &wr, &bad), EINVAL);
    CU_ASSERT_EQUAL(ibv_post_srq_recv(srq, &wr, &bad), 0);
    CU_ASSERT_EQUAL(ibv_post_srq_recv(srq, &wr, &bad), 0);
    CU_ASSERT_EQUAL(ibv_post_srq_recv(srq, &wr, &bad), ENOMEM);
    CU_ASSERT_PTR_EQUAL(bad, &wr);
    CU_ASSERT_EQUAL(rq_entry(&fe_srq(srq)->core->rq, 1)->wr_id, 9);

    CU_ASSERT_EQUAL(ibv_modify_srq(srq, &attr, IBV_SRQ_LIMIT), 0);
    CU_ASSERT_EQUAL(ibv_query_srq(srq, &attr), 0);
    CU_ASSERT_EQUAL(attr.srq_limit, 1);
    CU_ASSERT_EQUAL(attr.max_wr, 2);
    fake_event(context, EVENT_SRQ_LIMIT_REACHED, fe_srq(srq)->core);
    CU_ASSERT_EQUAL(ibv_get_async_event(context, &event), 0);
    CU_ASSERT_EQUAL(event.event_type, IBV_EVENT_SRQ_LIMIT_REACHED);
    CU_ASSERT_PTR_EQUAL(event.element.srq, srq);
    ibv_ack_async_event(&event);
    fake_event(context, EVENT_SRQ_ERR, fe_srq(srq)->core);
    CU_ASSERT_EQUAL(ibv_get_async_event(context, &event), 0);
    CU_ASSERT_EQUAL(event.event_type, IBV_EVENT_SRQ_ERR);
    CU_ASSERT_PTR_EQUAL(event.element.srq, srq);
    ibv_ack_async_event(&event);
    fake_event(context, EVENT_QP_LAST_WQE_REACHED, fe_qp(qp)->core);
    CU_ASSERT_EQUAL(ibv_get_async_event(context, &event), 0);
    CU_ASSERT_EQUAL(event.event_type, IBV_EVENT_QP_LAST_WQE_REACHED);
    CU_ASSERT_PTR_EQUAL(event.element.qp, qp);
    ibv_ack_async_event(&event);

    CU_ASSERT_EQUAL(ibv_destroy_srq(srq), EBUSY);
    CU_ASSERT_EQUAL(ibv_destroy_qp(qp), 0);
    CU_ASSERT_EQUAL(ibv_destroy_srq(srq), 0);
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

void
test_add_post(void)
{
    CU_pSuite suite = CU_add_suite("frontend: posting", NULL, NULL);

    CU_ADD_TEST(suite, test_frontend_post_send);
    CU_ADD_TEST(suite, test_frontend_post_ucx_flush);
    CU_ADD_TEST(suite, test_frontend_post_send_errors);
    CU_ADD_TEST(suite, test_frontend_modify_qp_errors);
    CU_ADD_TEST(suite, test_frontend_post_recv);
    CU_ADD_TEST(suite, test_frontend_qp_ex);
    CU_ADD_TEST(suite, test_frontend_qp_ex_refused);
    CU_ADD_TEST(suite, test_frontend_query_qp);
    CU_ADD_TEST(suite, test_frontend_srq);
}
