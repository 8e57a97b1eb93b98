/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The libibverbs front end: devices, contexts, queries, life cycles. */

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <CUnit/CUnit.h>

#include "real.h"
#include "test-frontend-core.h"

/* Returns whether the agent sees all its sessions end. */
static bool
sessions_end(void)
{
    for (int i = 0; i < 5000 && fake_agent_n_sessions(agent); i++) {
        usleep(1000);
    }
    return !fake_agent_n_sessions(agent);
}

static void
test_frontend_list(void)
{
    struct ibv_device **list, **again;
    int n = 0;

    list = ibv_get_device_list(&n);
    CU_ASSERT_PTR_NOT_NULL_FATAL(list);
    CU_ASSERT_FATAL(n >= 2);
    CU_ASSERT_PTR_NULL(list[n]);
    CU_ASSERT_STRING_EQUAL(ibv_get_device_name(list[0]), "pvrdma0");
    CU_ASSERT_STRING_EQUAL(ibv_get_device_name(list[1]), "pvrdma1");
    CU_ASSERT_EQUAL(list[0]->node_type, IBV_NODE_CA);
    CU_ASSERT_EQUAL(list[0]->transport_type, IBV_TRANSPORT_IB);
    CU_ASSERT_EQUAL(ibv_get_device_index(list[0]), -1);
    for (size_t i = 0; i < 4096; i++) {
        CU_ASSERT_EQUAL(((char *) (list[0] + 1))[i], 0);
    }

    again = ibv_get_device_list(NULL);
    CU_ASSERT_PTR_NOT_NULL_FATAL(again);
    CU_ASSERT_PTR_EQUAL(again[0], list[0]);
    CU_ASSERT_PTR_EQUAL(again[1], list[1]);
    ibv_free_device_list(list);
    free(again);                /* As qperf does. */
}

static void
test_frontend_guid(void)
{
    static const uint8_t guid[8] = { 0x02, 0, 0, 0xff, 0xfe, 0, 0, 1 };
    struct ibv_device **list = ibv_get_device_list(NULL);
    __be64 got = ibv_get_device_guid(list[0]);

    CU_ASSERT_EQUAL(memcmp(&got, guid, sizeof guid), 0);
    fake_agent_stop(agent);
    CU_ASSERT_EQUAL(ibv_get_device_guid(list[0]), got);

    /* What a program was told without an agent stays so. */
    got = ibv_get_device_guid(list[1]);
    CU_ASSERT(got != 0 && got != ibv_get_device_guid(list[0]));
    fake_agent_start(agent);
    CU_ASSERT_EQUAL(ibv_get_device_guid(list[1]), got);
    CU_ASSERT_EQUAL(ibv_close_device(ibv_open_device(list[1])), 0);
    CU_ASSERT_EQUAL(ibv_get_device_guid(list[1]), got);
    CU_ASSERT(sessions_end());
    ibv_free_device_list(list);
}

static void
test_frontend_open_error(void)
{
    struct ibv_device **list = ibv_get_device_list(NULL);

    fake_agent_stop(agent);
    errno = 0;
    CU_ASSERT_PTR_NULL(ibv_open_device(list[0]));
    CU_ASSERT_EQUAL(errno, ENOENT);
    fake_agent_start(agent);
    ibv_free_device_list(list);
}

static void
test_frontend_query_device(void)
{
    struct ibv_context *context = test_open();
    struct ibv_device_attr attr;
    struct ibv_device_attr_ex attr_ex;
    struct ibv_query_device_ex_input input = { .comp_mask = 1 };

    CU_ASSERT_EQUAL(ibv_query_device(context, &attr), 0);
    CU_ASSERT_EQUAL(attr.vendor_id, 0xffffff);
    CU_ASSERT_EQUAL(attr.phys_port_cnt, 1);
    CU_ASSERT_EQUAL(attr.max_srq, attr.max_qp);
    CU_ASSERT_EQUAL(attr.max_qp_rd_atom, 16);
    CU_ASSERT_EQUAL(attr.atomic_cap, IBV_ATOMIC_HCA);
    CU_ASSERT_EQUAL(attr.max_qp_wr, 32768);
    CU_ASSERT_EQUAL(ibv_query_device_ex(context, NULL, &attr_ex), 0);
    CU_ASSERT_EQUAL(memcmp(&attr, &attr_ex.orig_attr, sizeof attr), 0);
    CU_ASSERT_EQUAL(attr_ex.phys_port_cnt_ex, 1);
    CU_ASSERT_EQUAL(ibv_query_device_ex(context, &input, &attr_ex), EINVAL);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_query_port(void)
{
    struct ibv_context *context = test_open();
    struct ibv_port_attr attr, old;

    memset(&attr, 0xee, sizeof attr);
    CU_ASSERT_EQUAL(fe_query_port(context, 1, &attr, sizeof attr), 0);
    CU_ASSERT_EQUAL(attr.state, IBV_PORT_ACTIVE);
    CU_ASSERT_EQUAL(attr.active_mtu, IBV_MTU_4096);
    CU_ASSERT_EQUAL(attr.link_layer, IBV_LINK_LAYER_ETHERNET);
    CU_ASSERT_EQUAL(attr.port_cap_flags2, 0);
    CU_ASSERT_EQUAL(fe_query_port(context, 2, &attr, sizeof attr), EINVAL);

    memset(&old, 0xee, sizeof old);
    CU_ASSERT_EQUAL(ibv_query_port(context, 1, (void *) &old), 0);
    CU_ASSERT_EQUAL(memcmp(&old, &attr,
                           offsetof(struct ibv_port_attr, flags)), 0);
    CU_ASSERT_EQUAL(old.port_cap_flags2, 0xeeee);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_query_port_speed(void)
{
    struct ibv_context *context = test_open();
    struct device_base *base = (void *) fe_context(context)->core;
    uint64_t speed = 0;

    CU_ASSERT_EQUAL(ibv_query_port_speed(context, 1, &speed), 0);
    CU_ASSERT_EQUAL(speed, 1000);
    CU_ASSERT_EQUAL(ibv_query_port_speed(context, 0, &speed), EINVAL);
    CU_ASSERT_EQUAL(ibv_query_port_speed(context, 257, &speed), EINVAL);
    atomic_store(&base->forked, true);
    CU_ASSERT_EQUAL(ibv_query_port_speed(context, 1, &speed), 0);
    atomic_store(&base->forked, false);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_query_gid(void)
{
    struct ibv_context *context = test_open();
    struct ibv_gid_entry entry, entries[4];
    union ibv_gid gid;
    __be16 pkey;
    int type;

    CU_ASSERT_EQUAL(ibv_query_gid(context, 1, 0, &gid), 0);
    CU_ASSERT_EQUAL(gid.raw[0], 0xfe);
    CU_ASSERT_EQUAL(ibv_query_gid(context, 1, DEVICE_MAX_GIDS, &gid), -1);
    CU_ASSERT_EQUAL(ibv_query_gid(context, 1, -1, &gid), -1);
    CU_ASSERT_EQUAL(ibv_query_gid(context, 1, 2, &gid), 0);
    CU_ASSERT_EQUAL(gid.raw[0], 0);
    CU_ASSERT_EQUAL(ibv_query_gid_type(context, 1, 0, &type), 0);
    CU_ASSERT_EQUAL(type, 0);
    CU_ASSERT_EQUAL(ibv_query_gid_type(context, 1, 1, &type), 0);
    CU_ASSERT_EQUAL(type, 1);
    CU_ASSERT_EQUAL(ibv_query_gid_ex(context, 1, 1, &entry, 0), 0);
    CU_ASSERT_EQUAL(entry.gid_type, IBV_GID_TYPE_ROCE_V2);
    CU_ASSERT_EQUAL(ibv_query_gid_ex(context, 1, 2, &entry, 0), ENODATA);
    CU_ASSERT_EQUAL(ibv_query_gid_table(context, entries, 4, 0), 3);
    CU_ASSERT_EQUAL(entries[1].gid_index, 1);
    CU_ASSERT_EQUAL(entries[2].gid_index, 3);
    CU_ASSERT(!memcmp(&entries[2].gid, &entries[1].gid, sizeof gid));
    CU_ASSERT_EQUAL(ibv_query_gid_table(context, entries, 2, 0), 2);
    CU_ASSERT_EQUAL(ibv_query_gid_table(context, entries, 1, 0), -EINVAL);
    CU_ASSERT_EQUAL(ibv_query_pkey(context, 1, 0, &pkey), 0);
    CU_ASSERT_EQUAL(pkey, 0xffff);
    CU_ASSERT_EQUAL(ibv_query_pkey(context, 1, 1, &pkey), -1);
    CU_ASSERT_EQUAL(ibv_get_pkey_index(context, 1, 0xffff), 0);
    CU_ASSERT_EQUAL(ibv_get_pkey_index(context, 1, 0x1234), -1);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_mr(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    static char buffer[100];
    struct ibv_mr *mr;
    void *page;

    mr = ibv_reg_mr(pd, buffer, sizeof buffer, IBV_ACCESS_LOCAL_WRITE);
    CU_ASSERT_PTR_NOT_NULL_FATAL(mr);
    CU_ASSERT_EQUAL(mr->lkey, mr->rkey);
    CU_ASSERT_PTR_EQUAL(mr->addr, buffer);
    CU_ASSERT_EQUAL(fe_mr(mr)->core->iova, (uintptr_t) buffer);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), EBUSY);
    uint32_t key = mr->rkey;
    CU_ASSERT_EQUAL(ibv_rereg_mr(mr, IBV_REREG_MR_CHANGE_ACCESS, NULL, NULL,
                                 0, 0), 0);
    CU_ASSERT_EQUAL(fe_mr(mr)->core->access, 0);
    CU_ASSERT_EQUAL(mr->lkey, fe_mr(mr)->core->key);
    CU_ASSERT_EQUAL(mr->rkey, key);             /* Peers know it. */
    CU_ASSERT_EQUAL(ibv_rereg_mr(mr, 0, NULL, NULL, 0, 0),
                    IBV_REREG_MR_ERR_INPUT);
    CU_ASSERT_EQUAL(ibv_dereg_mr(mr), 0);

    mr = ibv_reg_mr_iova2(pd, buffer, 10, 0x1000,
                          IBV_ACCESS_REMOTE_READ
                          | IBV_ACCESS_RELAXED_ORDERING);
    CU_ASSERT_PTR_NOT_NULL_FATAL(mr);
    CU_ASSERT_EQUAL(fe_mr(mr)->core->iova, 0x1000);
    CU_ASSERT_EQUAL(fe_mr(mr)->core->access, ACCESS_REMOTE_READ);
    CU_ASSERT_EQUAL(ibv_dereg_mr(mr), 0);

    CU_ASSERT_PTR_NULL(ibv_reg_mr(pd, buffer, SIZE_MAX, 0));
    CU_ASSERT_EQUAL(errno, EINVAL);
    CU_ASSERT_PTR_NULL(ibv_reg_mr(pd, buffer, 1, IBV_ACCESS_REMOTE_WRITE));
    CU_ASSERT_EQUAL(errno, EINVAL);
    CU_ASSERT_PTR_NULL(ibv_reg_mr(pd, buffer, 1, IBV_ACCESS_ON_DEMAND));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    page = mmap(NULL, 4096, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    munmap(page, 4096);
    CU_ASSERT_PTR_NULL(ibv_reg_mr(pd, page, 1, 0));
    CU_ASSERT_EQUAL(errno, EFAULT);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

/* A program that closes its device and destroys nothing. */
static void
test_frontend_close_cleans_up(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    struct ibv_cq *cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    static char buffer[10];
    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RC,
        .cap = { 1, 1, 1, 1, 0 },
    };
    struct ibv_mr *mr = ibv_reg_mr(pd, buffer, sizeof buffer, 0);
    struct ibv_qp *qp = ibv_create_qp(pd, &init);

    CU_ASSERT_PTR_NOT_NULL(mr);
    CU_ASSERT_PTR_NOT_NULL_FATAL(qp);
    CU_ASSERT_EQUAL(qp->qp_num, fe_qp(qp)->core->qpn);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
    CU_ASSERT(sessions_end());  /* LeakSanitizer checks the objects. */
    free(fe_qp(qp));
    free(fe_mr(mr));
    free(fe_cq(cq));
    free(fe_pd(pd));
}

static void
test_frontend_unsupported(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    struct ibv_cq *cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    struct ibv_xrcd_init_attr xrcd_init = { .comp_mask = 0 };
    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RAW_PACKET,
    };

    CU_ASSERT_PTR_NULL(ibv_open_xrcd(context, &xrcd_init));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    errno = 0;
    CU_ASSERT_PTR_NULL(ibv_create_qp(pd, &init));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    CU_ASSERT_PTR_NULL(ibv_create_cq(context, 0, NULL, NULL, 0));
    CU_ASSERT_EQUAL(errno, EINVAL);
    CU_ASSERT_PTR_NULL(ibv_create_cq(context, -1, NULL, NULL, 0));
    CU_ASSERT_EQUAL(errno, EINVAL);
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

void
test_add_objects(void)
{
    CU_pSuite suite = CU_add_suite("frontend: objects", NULL, NULL);

    CU_ADD_TEST(suite, test_frontend_list);
    CU_ADD_TEST(suite, test_frontend_guid);
    CU_ADD_TEST(suite, test_frontend_open_error);
    CU_ADD_TEST(suite, test_frontend_query_device);
    CU_ADD_TEST(suite, test_frontend_query_port);
    CU_ADD_TEST(suite, test_frontend_query_port_speed);
    CU_ADD_TEST(suite, test_frontend_query_gid);
    CU_ADD_TEST(suite, test_frontend_mr);
    CU_ADD_TEST(suite, test_frontend_close_cleans_up);
    CU_ADD_TEST(suite, test_frontend_unsupported);
}
