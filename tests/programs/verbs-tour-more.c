/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Stops of the tour: datagrams, regions that are not where they seem, queues
 * that overflow, queries, and a forked child. */

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "programs/verbs-tour.h"
#include "support/qp-states.h"

#define QKEY 0x11111111
#define GRH_SIZE 40

static void
datagram_ends(void)
{
    struct end *const ends[] = { &a, &b };

    for (int i = 0; i < 2; i++) {
        struct ibv_qp_attr attr = { .port_num = 1, .qkey = QKEY };

        make_qp(ends[i], IBV_QPT_UD, NULL);
        CHECK(!qp_raise(ends[i]->qp, attr, IBV_QPS_INIT, IBV_QPS_RTS));
    }
}

static struct ibv_ah *
make_ah(struct end *end, const union ibv_gid *to)
{
    struct ibv_ah_attr attr = {
        .is_global = 1, .port_num = 1,
        .grh = { .dgid = *to, .hop_limit = 9, .traffic_class = 0x20,
                 .flow_label = 0x12345 },
    };
    struct ibv_ah *ah = ibv_create_ah(end->pd, &attr);

    CHECK(ah != NULL);
    return ah;
}

/* Sends 100 bytes of 'end''s buffer, and 'wr_id' as immediate data. */
static void
post_datagram(struct end *end, uint64_t wr_id, struct ibv_ah *ah,
              uint32_t qpn, uint32_t qkey)
{
    struct ibv_sge sge = { (uintptr_t) end->buffer + 1000, 100,
                           end->mr->lkey };
    struct ibv_send_wr wr = {
        .wr_id = wr_id, .sg_list = &sge, .num_sge = 1,
        .opcode = IBV_WR_SEND_WITH_IMM, .send_flags = IBV_SEND_SIGNALED,
        .imm_data = wr_id, .wr.ud = { ah, qpn, qkey },
    };
    struct ibv_send_wr *bad;

    CHECK(!ibv_post_send(end->qp, &wr, &bad));
}

/* Waits for the datagram that 'from' sent as 'sent', in the receive 'wr_id'
 * of 'end'. */
static struct ibv_wc
next_datagram(struct end *end, uint64_t wr_id, const struct end *from,
              uint64_t sent)
{
    struct ibv_wc wc = next_wc(end, wr_id);

    CHECK(!wc.status && wc.opcode == IBV_WC_RECV);
    CHECK(wc.byte_len == GRH_SIZE + 100);
    CHECK(wc.wc_flags & IBV_WC_GRH && wc.wc_flags & IBV_WC_WITH_IMM);
    CHECK(wc.imm_data == sent && wc.src_qp == from->qp->qp_num);
    CHECK(!memcmp(end->buffer + GRH_SIZE, from->buffer + 1000, 100));
    return wc;
}

/* There by an address, back by what stands in front of what came. */
static void
stop_datagrams(void)
{
    const struct ibv_grh *grh = (const struct ibv_grh *) b.buffer;
    struct ibv_ah *ah;
    struct ibv_wc wc;

    datagram_ends();
    memset(a.buffer + 1000, 0x5a, 100);
    memset(b.buffer + 1000, 0xa5, 100);
    ah = make_ah(&a, &b.gid);
    post_recv(&b, 1);
    post_recv(&a, 2);
    post_datagram(&a, 3, ah, b.qp->qp_num, QKEY);
    expect(&a, 3, IBV_WC_SUCCESS);
    wc = next_datagram(&b, 1, &a, 3);
    CHECK(!memcmp(&grh->sgid, &a.gid, sizeof a.gid));
    CHECK(!memcmp(&grh->dgid, &b.gid, sizeof b.gid));

    struct ibv_ah *back = ibv_create_ah_from_wc(b.pd, &wc,
                                                (struct ibv_grh *) b.buffer,
                                                1);
    CHECK(back != NULL);
    post_datagram(&b, 4, back, wc.src_qp, QKEY);
    CHECK(!ibv_destroy_ah(back));       /* Posted is posted. */
    expect(&b, 4, IBV_WC_SUCCESS);
    next_datagram(&a, 2, &b, 4);

    /* A wrong Q_Key, and a queue pair that is not there: sent, and lost. */
    post_recv(&b, 5);
    post_datagram(&a, 6, ah, b.qp->qp_num, QKEY + 1);
    post_datagram(&a, 7, ah, 0xfffffe, QKEY);
    post_datagram(&a, 8, ah, b.qp->qp_num, QKEY);
    expect(&a, 6, IBV_WC_SUCCESS);
    expect(&a, 7, IBV_WC_SUCCESS);
    expect(&a, 8, IBV_WC_SUCCESS);
    next_datagram(&b, 5, &a, 8);
    CHECK(ibv_dealloc_pd(a.pd) == EBUSY);
    CHECK(!ibv_destroy_ah(ah));
    disconnect_ends();
}

/* To all that are attached, but not to the sender. */
static void
stop_group(void)
{
    static const union ibv_gid group = {
        .raw = { 0xff, 0x0e, [14] = 0x12, 0x34 },
    };
    time_t deadline = time(NULL) + WAIT_S;
    struct ibv_ah *ah;
    struct ibv_wc wc;
    int n = 0;

    datagram_ends();
    memset(a.buffer + 1000, 0x77, 100);
    post_recv(&a, 1);
    post_recv(&b, 2);
    CHECK(!ibv_attach_mcast(a.qp, &group, 0));
    CHECK(!ibv_attach_mcast(b.qp, &group, 0));
    CHECK(ibv_attach_mcast(b.qp, &b.gid, 0) == EINVAL);
    CHECK(ibv_destroy_qp(b.qp) == EBUSY);
    ah = make_ah(&a, &group);
    while (!n) {                /* That b has come may reach a later. */
        CHECK(time(NULL) < deadline);
        post_datagram(&a, 3, ah, 0xffffff, QKEY);
        expect(&a, 3, IBV_WC_SUCCESS);
        for (int i = 0; i < 50 && !n; i++) {
            usleep(1000);
            n = ibv_poll_cq(b.cq, 1, &wc);
        }
    }
    CHECK(n == 1 && wc.wr_id == 2 && !wc.status && wc.imm_data == 3);
    CHECK(!memcmp(b.buffer + GRH_SIZE, a.buffer + 1000, 100));
    CHECK(!memcmp(b.buffer + 24, &group, sizeof group));
    CHECK(!ibv_poll_cq(a.cq, 1, &wc));
    CHECK(!ibv_detach_mcast(a.qp, &group, 0));
    CHECK(!ibv_detach_mcast(b.qp, &group, 0));
    CHECK(ibv_detach_mcast(b.qp, &group, 0) == EINVAL);
    CHECK(!ibv_destroy_ah(ah));
    disconnect_ends();
}

/* Regions that peers find at other addresses than we do. */
static void
stop_region_elsewhere(void)
{
    const uint64_t iova = UINT64_C(0x123400000000);
    static uint8_t memory[200];
    int access = IBV_ACCESS_LOCAL_WRITE | ALL_REMOTE;
    struct ibv_mr *mr = ibv_reg_mr_iova(b.pd, memory, 100, iova, access);
    struct ibv_mr *zero = ibv_reg_mr(b.pd, memory + 100, 100,
                                     access | IBV_ACCESS_ZERO_BASED);

    CHECK(mr != NULL && zero != NULL);
    connect_ends(IBV_QPT_RC);
    memset(a.buffer, 0x3c, SIZE);
    post_write(&a, 1, 90, iova + 10, mr->rkey);
    expect(&a, 1, IBV_WC_SUCCESS);
    CHECK(memory[9] == 0 && memory[10] == 0x3c && memory[99] == 0x3c);
    CHECK(memory[100] == 0);
    post_write(&a, 2, 50, 50, zero->rkey);
    expect(&a, 2, IBV_WC_SUCCESS);
    CHECK(memory[149] == 0 && memory[150] == 0x3c && memory[199] == 0x3c);

    /* Its owner, too, names it so. */
    struct ibv_sge sge = { iova, 8, mr->lkey };
    struct ibv_recv_wr recv = { .wr_id = 3, .sg_list = &sge, .num_sge = 1 };
    struct ibv_recv_wr *bad;
    CHECK(!ibv_post_recv(b.qp, &recv, &bad));
    post_send(&a, 4, 8);
    expect(&a, 4, IBV_WC_SUCCESS);
    expect(&b, 3, IBV_WC_SUCCESS);
    CHECK(memory[0] == 0x3c && memory[7] == 0x3c && memory[8] == 0);

    post_write(&a, 5, 8, (uintptr_t) memory, mr->rkey);
    expect(&a, 5, IBV_WC_REM_ACCESS_ERR);
    expect_event(&b, IBV_EVENT_QP_ACCESS_ERR);
    disconnect_ends();
    CHECK(!ibv_dereg_mr(mr));
    CHECK(!ibv_dereg_mr(zero));
}

/* A completion queue that overflows fails, and its queue pairs with it. */
static void
stop_overflow(void)
{
    struct ibv_cq *cq = b.cq;
    struct ibv_async_event event;
    struct ibv_qp_attr attr;
    struct ibv_qp_init_attr init;

    b.cq = ibv_create_cq(b.context, 2, NULL, NULL, 0);
    CHECK(b.cq != NULL);
    connect_ends(IBV_QPT_RC);
    for (uint64_t i = 0; i < 3; i++) {
        post_recv(&b, i);
        post_send(&a, i, 8);
        expect(&a, i, IBV_WC_SUCCESS);
    }
    CHECK(!ibv_get_async_event(b.context, &event));
    CHECK(event.event_type == IBV_EVENT_CQ_ERR);
    CHECK(event.element.cq == b.cq);
    ibv_ack_async_event(&event);
    CHECK(!ibv_get_async_event(b.context, &event));
    CHECK(event.event_type == IBV_EVENT_QP_FATAL);
    CHECK(event.element.qp == b.qp);
    ibv_ack_async_event(&event);
    CHECK(!ibv_query_qp(b.qp, &attr, IBV_QP_STATE, &init));
    CHECK(attr.qp_state == IBV_QPS_ERR);
    disconnect_ends();
    CHECK(!ibv_destroy_cq(b.cq));
    b.cq = cq;
}

static void
stop_queries(void)
{
    struct ibv_gid_entry entry, entries[64];
    struct ibv_device_attr_ex attr;
    struct ibv_port_attr port;
    union ibv_gid gid;
    ssize_t n = ibv_query_gid_table(a.context, entries, 64, 0);
    __be16 pkey;

    CHECK(!ibv_query_port(a.context, 1, &port));
    CHECK(n >= 1 && n <= port.gid_tbl_len);
    for (ssize_t i = 0; i < n; i++) {
        CHECK(!ibv_query_gid_ex(a.context, 1, entries[i].gid_index, &entry,
                                0));
        CHECK(!memcmp(&entry, &entries[i], sizeof entry));
        CHECK(!ibv_query_gid(a.context, 1, entry.gid_index, &gid));
        CHECK(!memcmp(&entry.gid, &gid, sizeof gid));
        CHECK(entry.port_num == 1 && entry.gid_type == IBV_GID_TYPE_ROCE_V2);
    }
    CHECK(ibv_query_gid_ex(a.context, 1, port.gid_tbl_len, &entry, 0)
          == EINVAL);
    CHECK(ibv_query_gid_ex(a.context, 1, n, &entry, 0) == ENODATA);
    CHECK(!ibv_query_pkey(a.context, 1, 0, &pkey) && pkey == 0xffff);
    CHECK(ibv_get_pkey_index(a.context, 1, pkey) == 0);
    CHECK(!ibv_query_device_ex(a.context, NULL, &attr));
    CHECK(attr.orig_attr.max_pkeys == 1 && port.pkey_tbl_len == 1);
    CHECK(attr.hca_core_clock && attr.completion_timestamp_mask);
}

/* What a child that did not exec gets for its parent's objects. */
static bool
child_is_refused(void)
{
    struct ibv_sge sge = { (uintptr_t) a.buffer, 8, a.mr->lkey };
    struct ibv_send_wr wr = { .sg_list = &sge, .num_sge = 1,
                              .opcode = IBV_WR_SEND };
    struct ibv_recv_wr recv = { .sg_list = &sge, .num_sge = 1 };
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_ERR };
    struct ibv_qp_init_attr init;
    struct ibv_send_wr *bad;
    struct ibv_recv_wr *bad_recv;
    struct ibv_wc wc;

    return ibv_post_send(a.qp, &wr, &bad) == EIO
           && ibv_post_recv(a.qp, &recv, &bad_recv) == EIO
           && ibv_poll_cq(a.cq, 1, &wc) < 0
           && ibv_req_notify_cq(a.cq, 0) == EIO
           && ibv_modify_qp(a.qp, &attr, IBV_QP_STATE) == EIO
           && ibv_query_qp(a.qp, &attr, IBV_QP_STATE, &init) == EIO
           && ibv_resize_cq(a.cq, 200) == EIO
           && !ibv_destroy_qp(a.qp) && !ibv_destroy_cq(a.cq)
           && !ibv_dereg_mr(a.mr) && !ibv_dealloc_pd(a.pd)
           && !ibv_close_device(a.context);
}

static void
stop_child(void)
{
    int status;

    connect_ends(IBV_QPT_RC);
    post_write(&a, 1, 8, (uintptr_t) b.buffer, b.mr->rkey);
    expect(&a, 1, IBV_WC_SUCCESS);
    pid_t pid = fork();
    if (!pid) {
        alarm(WAIT_S);
        _exit(!child_is_refused());
    }
    CHECK(waitpid(pid, &status, 0) == pid);
    CHECK(status == 0);
    memset(a.buffer, 0x66, 8);
    post_write(&a, 2, 8, (uintptr_t) b.buffer, b.mr->rkey);
    expect(&a, 2, IBV_WC_SUCCESS);
    CHECK(b.buffer[0] == 0x66 && b.buffer[7] == 0x66);
    disconnect_ends();
}

const struct tour_stop more_stops[] = {
    { "datagrams", stop_datagrams },
    { "group", stop_group },
    { "region-elsewhere", stop_region_elsewhere },
    { "overflow", stop_overflow },
    { "queries", stop_queries },
    { "child", stop_child },
    { NULL, NULL },
};
