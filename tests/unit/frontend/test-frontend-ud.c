/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The front end's UD: address handles, from addresses and from completions,
 * and requests with them. */

#include <CUnit/CUnit.h>
#include <string.h>

#include "test-frontend-core.h"
#include "wire/grh.h"

static struct ibv_context *context;
static struct ibv_pd *pd;
static struct ibv_cq *cq;
static struct ibv_qp *qp;
static struct ibv_qp_ex *ex;

static int
set_up(void)
{
    context = test_open();
    pd = ibv_alloc_pd(context);
    cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    struct ibv_qp_init_attr_ex init = {
        .send_cq = cq, .recv_cq = cq, .pd = pd, .qp_type = IBV_QPT_UD,
        .cap = { .max_send_wr = 8, .max_recv_wr = 8, .max_send_sge = 2,
                 .max_recv_sge = 2, .max_inline_data = 64 },
        .comp_mask = IBV_QP_INIT_ATTR_PD | IBV_QP_INIT_ATTR_SEND_OPS_FLAGS,
        .send_ops_flags = IBV_QP_EX_WITH_SEND | IBV_QP_EX_WITH_SEND_WITH_IMM,
    };
    qp = ibv_create_qp_ex(context, &init);
    ex = qp ? ibv_qp_to_qp_ex(qp) : NULL;
    return ex ? 0 : -1;
}

static int
tear_down(void)
{
    return ibv_destroy_qp(qp) || ibv_destroy_cq(cq) || ibv_dealloc_pd(pd)
           || ibv_close_device(context);
}

static struct ibv_ah_attr
attr_to(uint8_t last)
{
    return (struct ibv_ah_attr) {
        .is_global = 1, .port_num = 1,
        .grh = { .dgid = { .raw = { 0xfe, 0x80, [15] = last } },
                 .sgid_index = 1, .traffic_class = 0x21, .flow_label = 5,
                 .hop_limit = 9 },
    };
}

static void
test_frontend_ah(void)
{
    struct ibv_ah_attr attr = attr_to(7);
    struct ibv_ah *ah = ibv_create_ah(pd, &attr);

    CU_ASSERT_PTR_NOT_NULL_FATAL(ah);
    CU_ASSERT(ah->pd == pd && ah->context == context);
    CU_ASSERT_EQUAL(fe_pd(pd)->core->n_users, 2);
    CU_ASSERT_EQUAL(ibv_destroy_ah(ah), 0);
    CU_ASSERT_EQUAL(fe_pd(pd)->core->n_users, 1);

    attr.is_global = 0;
    errno = 0;
    CU_ASSERT_PTR_NULL(ibv_create_ah(pd, &attr));
    CU_ASSERT_EQUAL(errno, EINVAL);
    attr = attr_to(7);
    attr.port_num = 2;
    CU_ASSERT_PTR_NULL(ibv_create_ah(pd, &attr));

    attr = attr_to(7);
    ah = ibv_create_ah(pd, &attr);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), EBUSY);
    CU_ASSERT_EQUAL(ibv_destroy_ah(ah), 0);
}

/* What stands in front of a datagram, and what is to be made of it. */
static void
test_frontend_ah_from_wc(void)
{
    static const struct {
        struct grh grh;
        int sgid_index;         /* -1: it was not for us. */
    } cases[] = {
        { { false, { 0xfe, 0x80, [15] = 3 }, { 0xfe, 0x80, [15] = 1 },
            0x12 << 20 | 0x777, 64 }, 0 },
        { { true, { [10] = 0xff, 0xff, 10, 0, 0, 9 },
            { [10] = 0xff, 0xff, 10, 0, 0, 1 }, 0x34 << 20, 3 }, 1 },
        { { true, { [10] = 0xff, 0xff, 10, 0, 0, 9 },
            { [10] = 0xff, 0xff, 10, 0, 0, 2 }, 0, 3 }, -1 },
        { { true, { 0xfe, 0x80, [15] = 3 }, { 0xfe, 0x80, [15] = 1 },
            0, 64 }, -1 },      /* RoCEv2: index 0 is not. */
        { { false, { 0xfe, 0x80, [15] = 3 }, { 0xff, 0x0e, [15] = 1 },
            0, 64 }, 0 },       /* A group's. */
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct grh *grh = &cases[i].grh;
        struct ibv_wc wc = { .wc_flags = IBV_WC_GRH, .src_qp = 5 };
        struct ibv_ah_attr attr;
        union {
            struct ibv_grh ibv;
            uint8_t bytes[GRH_SIZE];
        } front;

        grh_encode(front.bytes, grh, 100, false);
        int error = ibv_init_ah_from_wc(context, 1, &wc, &front.ibv, &attr);
        struct ibv_ah *ah = ibv_create_ah_from_wc(pd, &wc, &front.ibv, 1);
        if (cases[i].sgid_index < 0) {
            CU_ASSERT(error == -1 && !ah);
            continue;
        }
        CU_ASSERT_EQUAL_FATAL(error, 0);
        CU_ASSERT_PTR_NOT_NULL_FATAL(ah);
        CU_ASSERT(attr.is_global && attr.port_num == 1);
        CU_ASSERT(!memcmp(attr.grh.dgid.raw, grh->sgid, 16));
        CU_ASSERT_EQUAL(attr.grh.sgid_index, cases[i].sgid_index);
        CU_ASSERT_EQUAL(attr.grh.hop_limit, grh->hop_limit);
        CU_ASSERT_EQUAL(attr.grh.traffic_class, grh->class_flow >> 20);
        CU_ASSERT_EQUAL(attr.grh.flow_label, grh->class_flow & 0xfffff);
        CU_ASSERT_EQUAL(ibv_destroy_ah(ah), 0);

        wc.wc_flags = 0;
        CU_ASSERT_EQUAL(ibv_init_ah_from_wc(context, 1, &wc, &front.ibv,
                                            &attr), -1);
    }
}

static void
test_frontend_eth_l2(void)
{
    static const struct {
        uint8_t gid[16];
        uint8_t mac[6];
        int error;
    } cases[] = {
        { { 0xfe, 0x80, [8] = 0, 0x11, 0x22, 0xff, 0xfe, 3, 4, 5 },
          { 0x02, 0x11, 0x22, 3, 4, 5 }, 0 },
        { { 0xff, 0x0e, [12] = 1, 2, 3, 4 }, { 0x33, 0x33, 1, 2, 3, 4 }, 0 },
        { { 0xff, 0x0e, [10] = 0xff, 0xff, 224, 129, 2, 3 },
          { 0x01, 0x00, 0x5e, 1, 2, 3 }, 0 },
        { { [10] = 0xff, 0xff, 10, 0, 0, 1 }, { 0 }, EHOSTUNREACH },
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct ibv_ah_attr attr = attr_to(1);
        uint8_t mac[6];
        uint16_t vid = 0;

        memcpy(attr.grh.dgid.raw, cases[i].gid, 16);
        CU_ASSERT_EQUAL(ibv_resolve_eth_l2_from_gid(context, &attr, mac,
                                                    &vid),
                        cases[i].error);
        CU_ASSERT(cases[i].error || !memcmp(mac, cases[i].mac, 6));
        CU_ASSERT_EQUAL(vid, 0xffff);
    }
}

/* Checks the request posted last. */
static void
check_posted(uint32_t index, const struct ibv_ah *ah, uint32_t qpn,
             uint32_t qkey)
{
    const struct wr_address *to = &sq_entry(fe_qp(qp)->core, index)->to;

    CU_ASSERT(!memcmp(to->dgid, fe_ah(ah)->core->to.dgid, 16));
    CU_ASSERT_EQUAL(to->sgid_index, 1);
    CU_ASSERT_EQUAL(to->hop_limit, 9);
    CU_ASSERT_EQUAL(to->class_flow, 0x21 << 20 | 5);
    CU_ASSERT_EQUAL(to->qpn, qpn);
    CU_ASSERT_EQUAL(to->qkey, qkey);
}

static void
test_frontend_ud_post(void)
{
    struct ibv_ah_attr attr = attr_to(7);
    struct ibv_ah *ah = ibv_create_ah(pd, &attr);
    char data[] = "datagram";
    struct ibv_sge sge = { (uintptr_t) data, sizeof data, 1 };
    struct ibv_send_wr wr = {
        .wr_id = 3, .sg_list = &sge, .num_sge = 1, .opcode = IBV_WR_SEND,
        .wr.ud = { ah, 0x123, 0x456 },
    };
    struct ibv_send_wr *bad;
    uint32_t head = fe_qp(qp)->core->sq.head;

    test_raise_qp(qp, IBV_QPS_SQD);
    CU_ASSERT_EQUAL(ibv_post_send(qp, &wr, &bad), 0);
    check_posted(head, ah, 0x123, 0x456);
    wr.wr.ud.remote_qpn = 0xdeadbeef;
    CU_ASSERT_EQUAL(ibv_post_send(qp, &wr, &bad), 0);
    check_posted(head + 1, ah, 0xadbeef, 0x456);
    wr.opcode = IBV_WR_RDMA_WRITE;
    wr.wr.rdma.remote_addr = 1;         /* It is not read as a handle. */
    CU_ASSERT_EQUAL(ibv_post_send(qp, &wr, &bad), 0);
    wr.opcode = IBV_WR_LOCAL_INV;
    CU_ASSERT_EQUAL(ibv_post_send(qp, &wr, &bad), EINVAL);
    wr.opcode = IBV_WR_SEND;
    wr.wr.ud.ah = NULL;
    CU_ASSERT_EQUAL(ibv_post_send(qp, &wr, &bad), EINVAL);

    struct ibv_pd *other = ibv_alloc_pd(context);
    wr.wr.ud.ah = ibv_create_ah(other, &attr);
    CU_ASSERT_EQUAL(ibv_post_send(qp, &wr, &bad), EINVAL);
    CU_ASSERT_EQUAL(ibv_destroy_ah(wr.wr.ud.ah), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(other), 0);

    head = fe_qp(qp)->core->sq.head;
    ibv_wr_start(ex);
    ex->wr_id = 9;
    ex->wr_flags = 0;
    ibv_wr_send_imm(ex, 1);
    ibv_wr_set_ud_addr(ex, ah, 0x789, 0xabc);
    ibv_wr_set_inline_data(ex, data, sizeof data);
    CU_ASSERT_EQUAL(ibv_wr_complete(ex), 0);
    check_posted(head, ah, 0x789, 0xabc);

    ibv_wr_start(ex);
    ibv_wr_send(ex);
    ibv_wr_set_ud_addr(ex, NULL, 1, 1);
    CU_ASSERT_EQUAL(ibv_wr_complete(ex), EINVAL);
    CU_ASSERT_EQUAL(ibv_destroy_ah(ah), 0);
}

static void
test_frontend_mcast(void)
{
    union ibv_gid gid = { .raw = { 0xff, 0x0e, [15] = 1 } };
    struct ibv_device_attr attr;

    CU_ASSERT_EQUAL(ibv_query_device(context, &attr), 0);
    CU_ASSERT(attr.max_mcast_grp > 0 && attr.max_mcast_qp_attach > 0);
    CU_ASSERT_EQUAL(ibv_detach_mcast(qp, &gid, 0), EINVAL);
    CU_ASSERT_EQUAL(ibv_attach_mcast(qp, &gid, 0), 0);
    CU_ASSERT_EQUAL(ibv_destroy_qp(qp), EBUSY);
    CU_ASSERT_EQUAL(ibv_detach_mcast(qp, &gid, 0), 0);
}

void
test_add_ud(void)
{
    CU_pSuite suite = CU_add_suite("frontend: ud", set_up, tear_down);

    CU_ADD_TEST(suite, test_frontend_ah);
    CU_ADD_TEST(suite, test_frontend_ah_from_wc);
    CU_ADD_TEST(suite, test_frontend_eth_l2);
    CU_ADD_TEST(suite, test_frontend_ud_post);
    CU_ADD_TEST(suite, test_frontend_mcast);
}
