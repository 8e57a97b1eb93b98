/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The libibverbs front end: what came to verbs later (domains, time stamps,
 * shared receive queues by ibv_create_srq_ex(), changed regions), and that
 * what is not offered says so. */

#include <poll.h>
#include <string.h>

#include <CUnit/CUnit.h>

#include "base/clock.h"
#include "real.h"
#include "test-frontend-core.h"

static void
test_frontend_domains(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    struct ibv_cq *cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    struct ibv_td_init_attr td_attr = { .comp_mask = 0 };
    struct ibv_td *td = ibv_alloc_td(context, &td_attr);
    struct ibv_parent_domain_init_attr attr = { .pd = pd, .td = td };
    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RC,
        .cap = { 1, 1, 1, 1, 0 },
    };
    struct ibv_pd *domain;
    struct ibv_qp *qp;
    struct ibv_mr *mr;
    static char buffer[8];

    CU_ASSERT_PTR_NOT_NULL_FATAL(td);
    domain = ibv_alloc_parent_domain(context, &attr);
    CU_ASSERT_PTR_NOT_NULL_FATAL(domain);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), EBUSY);
    CU_ASSERT_EQUAL(ibv_dealloc_td(td), EBUSY);

    /* It stands for its protection domain. */
    qp = ibv_create_qp(domain, &init);
    mr = ibv_reg_mr(domain, buffer, sizeof buffer, 0);
    CU_ASSERT_PTR_NOT_NULL_FATAL(qp);
    CU_ASSERT_PTR_NOT_NULL_FATAL(mr);
    CU_ASSERT_PTR_EQUAL(fe_qp(qp)->core->pd, fe_pd(pd)->core);
    CU_ASSERT_PTR_EQUAL(fe_mr(mr)->core->pd, fe_pd(pd)->core);
    CU_ASSERT(fe_qp(qp)->core->spread.td != 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(domain), EBUSY);
    CU_ASSERT_EQUAL(ibv_destroy_qp(qp), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(domain), EBUSY);
    CU_ASSERT_EQUAL(ibv_rereg_mr(mr, IBV_REREG_MR_CHANGE_PD, pd, NULL, 0, 0),
                    0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(domain), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_td(td), 0);
    qp = ibv_create_qp(pd, &init);
    CU_ASSERT_EQUAL(fe_qp(qp)->core->spread.td, 0);
    CU_ASSERT_EQUAL(ibv_destroy_qp(qp), 0);
    CU_ASSERT_EQUAL(ibv_dereg_mr(mr), 0);

    attr.td = NULL;
    attr.comp_mask = IBV_PARENT_DOMAIN_INIT_ATTR_ALLOCATORS;
    CU_ASSERT_PTR_NULL(ibv_alloc_parent_domain(context, &attr));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    attr.comp_mask = 0;
    attr.pd = NULL;
    CU_ASSERT_PTR_NULL(ibv_alloc_parent_domain(context, &attr));
    CU_ASSERT_EQUAL(errno, EINVAL);
    td_attr.comp_mask = 1;
    CU_ASSERT_PTR_NULL(ibv_alloc_td(context, &td_attr));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_cq_times(void)
{
    struct ibv_context *context = test_open();
    struct ibv_cq_init_attr_ex init = {
        .cqe = 10,
        .wc_flags = IBV_WC_STANDARD_FLAGS
                    | IBV_WC_EX_WITH_COMPLETION_TIMESTAMP
                    | IBV_WC_EX_WITH_COMPLETION_TIMESTAMP_WALLCLOCK,
    };
    struct ibv_poll_cq_attr attr = { .comp_mask = 0 };
    struct ibv_cq_ex *cq = ibv_create_cq_ex(context, &init);
    struct wc wc = { .wr_id = 1 };
    struct ibv_values_ex values = { .comp_mask = IBV_VALUES_MASK_RAW_CLOCK };
    struct ibv_device_attr_ex device;
    uint64_t before, after, wall, stamp;

    CU_ASSERT_PTR_NOT_NULL_FATAL(cq);
    CU_ASSERT_EQUAL(ibv_query_device_ex(context, NULL, &device), 0);
    CU_ASSERT_EQUAL(device.completion_timestamp_mask, UINT64_MAX);
    CU_ASSERT_EQUAL(device.hca_core_clock, 1000000);
    CU_ASSERT_EQUAL(ibv_query_rt_values_ex(context, &values), 0);
    before = values.raw_clock.tv_nsec;
    wall = time(NULL);
    fake_complete(ibv_cq_ex_to_cq(cq), &wc);
    CU_ASSERT_EQUAL(ibv_query_rt_values_ex(context, &values), 0);
    CU_ASSERT_EQUAL(values.comp_mask, IBV_VALUES_MASK_RAW_CLOCK);
    after = values.raw_clock.tv_nsec;
    CU_ASSERT_EQUAL(ibv_start_poll(cq, &attr), 0);
    stamp = ibv_wc_read_completion_ts(cq);
    CU_ASSERT(stamp >= before && stamp <= after);
    stamp = ibv_wc_read_completion_wallclock_ns(cq);
    CU_ASSERT(stamp / 1000000000 >= wall
              && stamp / 1000000000 <= (uint64_t) time(NULL) + 1);
    ibv_end_poll(cq);
    CU_ASSERT_EQUAL(ibv_destroy_cq(ibv_cq_ex_to_cq(cq)), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

/* With the real clocks, whose readings are never the same time apart. */
static void
test_frontend_cq_wall_clock_is_steady(void)
{
    struct ibv_context *context = test_open();
    struct ibv_cq_ex *cq = ibv_create_cq_ex(
        context, &(struct ibv_cq_init_attr_ex) {
            .cqe = 64,
            .wc_flags = IBV_WC_EX_WITH_COMPLETION_TIMESTAMP_WALLCLOCK });
    uint64_t last = 0;
    int n_wrong = 0;

    CU_ASSERT_PTR_NOT_NULL_FATAL(cq);
    for (int i = 0; i < 64 * 100; i++) {
        for (int j = 0; !(i % 64) && j < 64; j++) {
            fake_complete(ibv_cq_ex_to_cq(cq), &(struct wc) { .wr_id = 1 });
        }
        CU_ASSERT_FATAL(!ibv_start_poll(cq, &(struct ibv_poll_cq_attr) {}));
        uint64_t stamp = ibv_wc_read_completion_wallclock_ns(cq);
        n_wrong += stamp < last
                   || stamp != ibv_wc_read_completion_wallclock_ns(cq);
        last = stamp;
        ibv_end_poll(cq);
    }
    CU_ASSERT_EQUAL(n_wrong, 0);
    CU_ASSERT_EQUAL(ibv_destroy_cq(ibv_cq_ex_to_cq(cq)), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_wall_stamp_follows_the_clock(void)
{
    static const struct {
        uint64_t device_ns;
        struct wall_sample now;
        uint64_t expected_ns;
    } steps[] = {
        /* The offset is 5000.  The first sample is preempted, and the second
         * corrects it. */
        { 100, { 110, 5110, 150 }, 5060 },
        { 200, { 210, 5210, 210 }, 5200 },
        /* Later preemptions, on either side of the wall clock's reading. */
        { 201, { 220, 5220, 900 }, 5201 },
        { 202, { 900, 6500, 1500 }, 5202 },
        /* The clock is set ahead by 3000, between two readings of a stamp. */
        { 202, { 1600, 9600, 1600 }, 5202 },
        { 1700, { 1710, 9710, 1710 }, 9700 },
        /* It is set back by 1000, and then reaches the last stamp. */
        { 1800, { 1810, 8810, 1810 }, 9700 },
        { 2699, { 2710, 9710, 2710 }, 9700 },
        { 2701, { 2720, 9720, 2720 }, 9701 },
        /* It is set to 0, so that the completion seems to be before 1970. */
        { 2800, { 2900, 0, 2900 }, 9701 },
        { 20000, { 20010, 17110, 20010 }, 17100 },
    };
    struct wall_stamp stamp = {};

    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        CU_ASSERT_EQUAL(wall_stamp_convert(&stamp, steps[i].device_ns,
                                           steps[i].now),
                        steps[i].expected_ns);
    }
}

static void
test_frontend_cq_ex_attributes(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    struct ibv_parent_domain_init_attr domain_attr = { .pd = pd };
    struct ibv_pd *domain = ibv_alloc_parent_domain(context, &domain_attr);
    struct ibv_modify_cq_attr modify = { .attr_mask = IBV_CQ_ATTR_MODERATE };
    struct ibv_cq_init_attr_ex init = {
        .cqe = 10, .comp_mask = IBV_CQ_INIT_ATTR_MASK_FLAGS
                                | IBV_CQ_INIT_ATTR_MASK_PD,
        .flags = IBV_CREATE_CQ_ATTR_IGNORE_OVERRUN
                 | IBV_CREATE_CQ_ATTR_SINGLE_THREADED,
        .parent_domain = domain,
    };
    struct ibv_cq_ex *cq = ibv_create_cq_ex(context, &init);

    CU_ASSERT_PTR_NOT_NULL_FATAL(cq);
    CU_ASSERT(fe_cq(ibv_cq_ex_to_cq(cq))->core->ignore_overrun);
    CU_ASSERT(!fe_cq(ibv_cq_ex_to_cq(cq))->core->keeps_times);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(domain), EBUSY);
    CU_ASSERT_EQUAL(ibv_modify_cq(ibv_cq_ex_to_cq(cq), &modify), 0);
    modify.attr_mask = IBV_CQ_ATTR_RESERVED;
    CU_ASSERT_EQUAL(ibv_modify_cq(ibv_cq_ex_to_cq(cq), &modify), EINVAL);
    CU_ASSERT_EQUAL(ibv_destroy_cq(ibv_cq_ex_to_cq(cq)), 0);

    init.parent_domain = pd;    /* Which is none. */
    CU_ASSERT_PTR_NULL(ibv_create_cq_ex(context, &init));
    CU_ASSERT_EQUAL(errno, EINVAL);
    init.parent_domain = domain;
    init.flags |= 1 << 2;
    CU_ASSERT_PTR_NULL(ibv_create_cq_ex(context, &init));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(domain), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_srq_ex(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    struct ibv_srq_init_attr_ex init = {
        .attr = { .max_wr = 4, .max_sge = 1 },
        .comp_mask = IBV_SRQ_INIT_ATTR_TYPE | IBV_SRQ_INIT_ATTR_PD,
        .srq_type = IBV_SRQT_BASIC, .pd = pd,
    };
    struct ibv_srq *srq = ibv_create_srq_ex(context, &init);
    struct ibv_srq_attr attr = { .max_wr = 9, .srq_limit = 3 };
    struct pollfd pfd = { .fd = context->async_fd, .events = POLLIN };
    uint32_t number;

    CU_ASSERT_PTR_NOT_NULL_FATAL(srq);
    CU_ASSERT_EQUAL(ibv_get_srq_num(srq, &number), EOPNOTSUPP);
    CU_ASSERT_EQUAL(ibv_modify_srq(srq, &attr, IBV_SRQ_MAX_WR), 0);
    CU_ASSERT_EQUAL(ibv_query_srq(srq, &attr), 0);
    CU_ASSERT_EQUAL(attr.max_wr, 9);
    CU_ASSERT_EQUAL(attr.srq_limit, 0);
    attr.srq_limit = 3;
    CU_ASSERT_EQUAL(ibv_modify_srq(srq, &attr, IBV_SRQ_LIMIT), 0);
    CU_ASSERT_EQUAL(poll(&pfd, 1, 0), 1);       /* It has fewer receives. */
    CU_ASSERT_EQUAL(ibv_modify_srq(srq, &attr, 1 << 5), EINVAL);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), EBUSY);
    CU_ASSERT_EQUAL(ibv_destroy_srq(srq), 0);

    init.srq_type = IBV_SRQT_XRC;
    CU_ASSERT_PTR_NULL(ibv_create_srq_ex(context, &init));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    init.srq_type = IBV_SRQT_TM;
    CU_ASSERT_PTR_NULL(ibv_create_srq_ex(context, &init));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    init.comp_mask = IBV_SRQ_INIT_ATTR_TYPE;
    init.srq_type = IBV_SRQT_BASIC;
    CU_ASSERT_PTR_NULL(ibv_create_srq_ex(context, &init));
    CU_ASSERT_EQUAL(errno, EINVAL);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_rereg_mr(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    static char buffer[100], other[50];
    struct ibv_mr *mr = ibv_reg_mr(pd, buffer, sizeof buffer, 0);

    CU_ASSERT_PTR_NOT_NULL_FATAL(mr);
    CU_ASSERT_EQUAL(ibv_rereg_mr(mr, IBV_REREG_MR_CHANGE_TRANSLATION
                                     | IBV_REREG_MR_CHANGE_ACCESS, NULL,
                                 other, sizeof other,
                                 IBV_ACCESS_LOCAL_WRITE), 0);
    CU_ASSERT_PTR_EQUAL(mr->addr, other);
    CU_ASSERT_EQUAL(mr->length, sizeof other);
    CU_ASSERT_EQUAL(fe_mr(mr)->core->iova, (uintptr_t) other);
    CU_ASSERT_EQUAL(fe_mr(mr)->core->access, ACCESS_LOCAL_WRITE);

    /* What makes no sense, and what cannot be: both leave it as it is. */
    CU_ASSERT_EQUAL(ibv_rereg_mr(mr, IBV_REREG_MR_CHANGE_PD, NULL, NULL, 0,
                                 0), IBV_REREG_MR_ERR_INPUT);
    CU_ASSERT_EQUAL(ibv_rereg_mr(mr, IBV_REREG_MR_CHANGE_TRANSLATION, NULL,
                                 other, 0, 0), IBV_REREG_MR_ERR_INPUT);
    CU_ASSERT_EQUAL(ibv_rereg_mr(mr, IBV_REREG_MR_CHANGE_ACCESS, NULL, NULL,
                                 0, IBV_ACCESS_REMOTE_WRITE),
                    IBV_REREG_MR_ERR_CMD);
    CU_ASSERT_EQUAL(errno, EINVAL);
    CU_ASSERT_EQUAL(fe_mr(mr)->core->access, ACCESS_LOCAL_WRITE);
    CU_ASSERT_EQUAL(fe_pd(pd)->core->n_users, 1);
    CU_ASSERT_EQUAL(ibv_dereg_mr(mr), 0);

    mr = ibv_reg_mr(pd, buffer, sizeof buffer, IBV_ACCESS_ZERO_BASED);
    CU_ASSERT_PTR_NOT_NULL_FATAL(mr);
    CU_ASSERT_EQUAL(fe_mr(mr)->core->iova, 0);
    CU_ASSERT_EQUAL(ibv_dereg_mr(mr), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

#define REFUSED_POINTER(CALL)                           \
    do {                                                \
        errno = 0;                                      \
        CU_ASSERT_PTR_NULL(CALL);                       \
        CU_ASSERT_EQUAL(errno, EOPNOTSUPP);             \
    } while (0)

/* Not offered: not crashed at, either. */
static void
test_frontend_not_offered(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    struct ibv_cq *cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    struct ibv_alloc_dm_attr dm = { .length = 64 };
    struct ibv_counters_init_attr counters = { .comp_mask = 0 };
    struct ibv_flow_attr flow = { .num_of_specs = 0 };
    struct ibv_qp_open_attr open = { .comp_mask = 0 };
    struct ibv_qp_init_attr_ex init = {
        .qp_type = IBV_QPT_RC, .pd = pd, .send_cq = cq, .recv_cq = cq,
        .cap = { 1, 1, 1, 1, 0 },
    };
    struct ibv_qp_rate_limit_attr rate = { .rate_limit = 1 };
    struct ibv_rwq_ind_table_init_attr table = { .comp_mask = 0 };
    struct ibv_wq_init_attr wq = { .comp_mask = 0 };
    struct ibv_device_attr_ex attr;
    struct ibv_sge sge = { 0 };
    struct ibv_qp *qp;

    REFUSED_POINTER(ibv_alloc_dm(context, &dm));
    REFUSED_POINTER(ibv_alloc_null_mr(pd));
    REFUSED_POINTER(ibv_create_counters(context, &counters));
    REFUSED_POINTER(ibv_create_rwq_ind_table(context, &table));
    REFUSED_POINTER(ibv_create_wq(context, &wq));
    REFUSED_POINTER(ibv_open_qp(context, &open));
    REFUSED_POINTER(ibv_reg_dmabuf_mr(pd, 0, 64, 0, 0, 0));
    REFUSED_POINTER(ibv_alloc_dmah(context, NULL));
    REFUSED_POINTER(ibv_create_comp_cntr(context, NULL));
    CU_ASSERT_EQUAL(_ibv_query_comp_cntr_caps(context, NULL, 0), EOPNOTSUPP);
    CU_ASSERT_EQUAL(ibv_advise_mr(pd, IBV_ADVISE_MR_ADVICE_PREFETCH, 0, &sge,
                                  1), EOPNOTSUPP);
    for (uint32_t bit = IBV_QP_INIT_ATTR_XRCD; bit <= 1u << 7; bit *= 2) {
        init.comp_mask = IBV_QP_INIT_ATTR_PD | bit;
        init.create_flags = IBV_QP_CREATE_BLOCK_SELF_MCAST_LB;
        init.send_ops_flags = IBV_QP_EX_WITH_TSO;
        REFUSED_POINTER(ibv_create_qp_ex(context, &init));
    }
    init.comp_mask = IBV_QP_INIT_ATTR_PD;
    qp = ibv_create_qp_ex(context, &init);
    CU_ASSERT_PTR_NOT_NULL_FATAL(qp);
    REFUSED_POINTER(ibv_create_flow(qp, &flow));
    CU_ASSERT_EQUAL(ibv_modify_qp_rate_limit(qp, &rate), EOPNOTSUPP);
    CU_ASSERT_EQUAL(ibv_qp_attach_comp_cntr(qp, NULL, NULL), EOPNOTSUPP);
    CU_ASSERT_EQUAL(ibv_destroy_qp(qp), 0);

    /* Nor advertised. */
    CU_ASSERT_EQUAL(ibv_query_device_ex(context, NULL, &attr), 0);
    CU_ASSERT_EQUAL(attr.odp_caps.general_caps, 0);
    CU_ASSERT_EQUAL(attr.tso_caps.max_tso, 0);
    CU_ASSERT_EQUAL(attr.rss_caps.supported_qpts, 0);
    CU_ASSERT_EQUAL(attr.max_wq_type_rq, 0);
    CU_ASSERT_EQUAL(attr.raw_packet_caps, 0);
    CU_ASSERT_EQUAL(attr.packet_pacing_caps.supported_qpts, 0);
    CU_ASSERT_EQUAL(attr.tm_caps.max_num_tags, 0);
    CU_ASSERT_EQUAL(attr.max_dm_size, 0);
    CU_ASSERT(!(attr.device_cap_flags_ex
                & (IBV_DEVICE_XRC | IBV_DEVICE_AUTO_PATH_MIG
                   | IBV_DEVICE_MEM_WINDOW_TYPE_2A
                   | IBV_DEVICE_MANAGED_FLOW_STEERING)));
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

/* Nor what one device would have of another, or of a queue pair's peer. */
static void
test_frontend_no_imports(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    struct ibv_cq *cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    static const enum ibv_qp_type types[] = {
        IBV_QPT_RAW_PACKET, IBV_QPT_XRC_SEND, IBV_QPT_XRC_RECV,
        IBV_QPT_DRIVER,
    };
    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .cap = { 1, 1, 1, 1, 0 },
    };
    struct ibv_srq_init_attr srq_init = { .attr = { 1, 1, 0 } };
    struct ibv_srq *srq = ibv_create_srq(pd, &srq_init);
    struct ibv_flow_action_esp_attr esp = { .comp_mask = 0 };
    struct ibv_ece ece = { .vendor_id = 7 };
    struct ibv_ops_wr ops = { .wr_id = 1 }, *bad;
    struct ibv_qp *qp;

    CU_ASSERT_PTR_NOT_NULL_FATAL(srq);
    REFUSED_POINTER(ibv_import_pd(context, 1));
    REFUSED_POINTER(ibv_import_mr(pd, 1));
    REFUSED_POINTER(ibv_import_dm(context, 1));
    REFUSED_POINTER(ibv_create_flow_action_esp(context, &esp));
    CU_ASSERT_EQUAL(ibv_post_srq_ops(srq, &ops, &bad), EOPNOTSUPP);
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        init.qp_type = types[i];
        REFUSED_POINTER(ibv_create_qp(pd, &init));
    }
    init.qp_type = IBV_QPT_RC;
    qp = ibv_create_qp(pd, &init);
    CU_ASSERT_PTR_NOT_NULL_FATAL(qp);
    CU_ASSERT_EQUAL(ibv_set_ece(qp, &ece), EOPNOTSUPP);
    CU_ASSERT_EQUAL(ibv_query_ece(qp, &ece), EOPNOTSUPP);
    CU_ASSERT_EQUAL(ece.vendor_id, 0);
    CU_ASSERT_EQUAL(ibv_query_qp_data_in_order(qp, IBV_WR_RDMA_WRITE, 0), 0);
    CU_ASSERT_EQUAL(ibv_destroy_qp(qp), 0);
    CU_ASSERT_EQUAL(ibv_destroy_srq(srq), 0);
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

void
test_add_extended(void)
{
    CU_pSuite suite = CU_add_suite("frontend: extended", NULL, NULL);

    CU_ADD_TEST(suite, test_frontend_domains);
    CU_ADD_TEST(suite, test_frontend_cq_times);
    CU_ADD_TEST(suite, test_frontend_cq_wall_clock_is_steady);
    CU_ADD_TEST(suite, test_frontend_wall_stamp_follows_the_clock);
    CU_ADD_TEST(suite, test_frontend_cq_ex_attributes);
    CU_ADD_TEST(suite, test_frontend_srq_ex);
    CU_ADD_TEST(suite, test_frontend_rereg_mr);
    CU_ADD_TEST(suite, test_frontend_not_offered);
    CU_ADD_TEST(suite, test_frontend_no_imports);
}
