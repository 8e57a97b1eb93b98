/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

/* Calls each entry point of the library so that it succeeds.
 *
 * usage: verbs-errno ADDRESS      on two ports, the first with that address
 *        verbs-errno --libc FILE
 *
 * Prints a line for each call: its name, and "kept" or errno's new value. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "programs/errno/rows.h"
#include "support/qp-states.h"

#define RIGHTS (IBV_ACCESS_LOCAL_WRITE | ALL_REMOTE | IBV_ACCESS_MW_BIND)
#define N_MESSAGES 50

void
note(const char *name, int error)
{
    printf("%s %s\n", name, error == MARK ? "kept" : strerror(error));
}

static void
try_queries(void)
{
    struct ibv_context *c = a.context;
    struct ibv_values_ex values = { .comp_mask = IBV_VALUES_MASK_RAW_CLOCK };
    struct ibv_device_attr_ex device;
    struct ibv_gid_entry entries[64];
    struct ibv_port_attr port;
    union ibv_gid gid;
    uint64_t word = 0;

    ROW(ibv_query_device, !(ibv_query_device)(c, &device.orig_attr));
    ZERO(ibv_query_device_ex, c, NULL, &device);
    ZERO(ibv_query_port, c, 1, &port);
    ROW(ibv_query_port, !(ibv_query_port)(c, 1, (void *) &port));
    ZERO(ibv_query_gid, c, 1, 0, &gid);
    ZERO(ibv_query_pkey, c, 1, 0, (__be16 *) &word);
    ZERO(ibv_get_pkey_index, c, 1, 0xffff);
    ZERO(ibv_query_rt_values_ex, c, &values);
    ROW(_ibv_query_gid_ex, !ibv_query_gid_ex(c, 1, 0, entries, 0));
    ROW(_ibv_query_gid_table, ibv_query_gid_table(c, entries, 64, 0) > 0);
    ROW(ibv_query_gid_type,
        !BY_NAME(int, ibv_query_gid_type, c, 1, 0, &word));
    ROW(ibv_query_port_speed,
        !BY_NAME(int, ibv_query_port_speed, c, 1, &word));
}

static void
try_regions(void)
{
    static char data[64] = "in a mapping of the program's file";
    struct {                    /* As ibv_mr_init_attr. */
        size_t length;
        int access;
        uint64_t comp_mask, iova;
        void *addr, *rest[4];
    } init = { sizeof data, RIGHTS, 2, 0, data, { NULL } };
    struct ibv_mr *mr = NULL;
    struct ibv_mw *mw = NULL;
    void *buf = NULL, *base = NULL;

    ROW(ibv_reg_mr, (mr = (ibv_reg_mr)(a.pd, data, sizeof data, RIGHTS)));
    ZERO(ibv_rereg_mr, mr, IBV_REREG_MR_CHANGE_TRANSLATION, NULL, b.buffer,
         SIZE, 0);
    ZERO(ibv_dereg_mr, mr);
    ROW(ibv_reg_mr_iova,
        (mr = (ibv_reg_mr_iova)(a.pd, data, sizeof data, 0, RIGHTS)));
    ZERO(ibv_dereg_mr, mr);
    SOME(mr, ibv_reg_mr_iova2, a.pd, data, sizeof data, 0, RIGHTS);
    ZERO(ibv_dereg_mr, mr);
    ROW(ibv_reg_mr_ex, (mr = BY_NAME(void *, ibv_reg_mr_ex, a.pd, &init)));
    ZERO(ibv_dereg_mr, mr);
    ROW(ibv_alloc_buf,
        (base = BY_NAME(void *, ibv_alloc_buf, a.pd, 4096L, &buf)));
    ROW(ibv_reg_buf_mr,
        (mr = BY_NAME(void *, ibv_reg_buf_mr, a.pd, buf, base, 4096L, 1)));
    ZERO(ibv_dereg_mr, mr);
    ROW(ibv_free_buf, (BY_NAME(void, ibv_free_buf, buf), true));

    SOME(mw, ibv_alloc_mw, a.pd, IBV_MW_TYPE_1);
    ZERO(ibv_bind_mw, a.qp, mw, &(struct ibv_mw_bind) {
        .send_flags = IBV_SEND_SIGNALED,
        .bind_info = { a.mr, (uintptr_t) a.buffer, 64, ALL_REMOTE } });
    expect(&a, 0, IBV_WC_SUCCESS);
    ZERO(ibv_dealloc_mw, mw);

    /* A failure sets errno, also after one that has succeeded. */
    CHECK(!ibv_reg_mr(a.pd, (void *) 4096, 64, RIGHTS) && errno == EFAULT);
    CHECK(ibv_dealloc_pd(a.pd) == EBUSY && errno == EBUSY);
}

static void
try_domains(void)
{
    struct ibv_td *td = NULL;
    struct ibv_pd *pd = NULL, *parent = NULL;

    SOME(pd, ibv_alloc_pd, a.context);
    SOME(td, ibv_alloc_td, a.context, &(struct ibv_td_init_attr) { 0 });
    SOME(parent, ibv_alloc_parent_domain, a.context,
         &(struct ibv_parent_domain_init_attr) { .pd = pd, .td = td });
    ZERO(ibv_dealloc_pd, parent);
    ZERO(ibv_dealloc_td, td);
    ZERO(ibv_dealloc_pd, pd);
    VOID(ibv_unimport_pd, a.pd);
    VOID(ibv_unimport_mr, a.mr);
    VOID(ibv_unimport_dm, &(struct ibv_dm) { .context = a.context });
}

/* Returns a completion of 'cq', by an event of its channel if it has one. */
static struct ibv_wc
complete(struct ibv_cq *cq)
{
    struct ibv_wc wc;
    int n = 0, error = MARK;

    if (cq->channel) {
        void *aux = NULL;

        try_waits(cq->channel->fd);
        ZERO(ibv_get_cq_event, cq->channel, &cq, &aux);
        VOID(ibv_ack_cq_events, cq, 1);
    }
    while (!n) {
        errno = MARK;
        n = ibv_poll_cq(cq, 1, &wc);
        error = errno == MARK ? error : errno;
    }
    note("ibv_poll_cq", error);
    CHECK(n == 1 && !wc.status);
    return wc;
}

static void
try_extended_poll(struct ibv_cq_ex *cq)
{
    int status = ENOENT, error = MARK;

    while (status == ENOENT) {
        errno = MARK;
        status = ibv_start_poll(cq, &(struct ibv_poll_cq_attr) { 0 });
        error = errno == MARK ? error : errno;
    }
    note("ibv_start_poll", error);
    CHECK(!status && !cq->status);
    ROW(ibv_next_poll, ibv_next_poll(cq) == ENOENT);
    VOID(ibv_end_poll, cq);
}

static void
exchange(struct ibv_cq_ex *send_cq, int i)
{
    struct ibv_sge in = { (uintptr_t) b.buffer, SIZE, b.mr->lkey };
    struct ibv_sge out = { (uintptr_t) a.buffer, i % 3 ? 8 : SIZE,
                           a.mr->lkey };
    struct ibv_recv_wr receive = { .sg_list = &in, .num_sge = 1 }, *bad = NULL;
    struct ibv_send_wr send = { .sg_list = &out, .num_sge = 1,
                                .opcode = IBV_WR_SEND,
                                .send_flags = IBV_SEND_SIGNALED }, *wr = NULL;
    struct ibv_qp_ex *ex = NULL;

    ZERO(ibv_post_srq_recv, b.qp->srq, &receive, &bad);
    ZERO(ibv_req_notify_cq, b.cq, 0);
    if (i % 2) {
        ZERO(ibv_post_send, a.qp, &send, &wr);
    } else {
        SOME(ex, ibv_qp_to_qp_ex, a.qp);
        VOID(ibv_wr_start, ex);
        ex->wr_flags = IBV_SEND_SIGNALED;
        VOID(ibv_wr_send, ex);
        VOID(ibv_wr_set_sge_list, ex, 1, &out);
        ZERO(ibv_wr_complete, ex);
    }
    CHECK(complete(b.cq).byte_len == out.length);
    try_extended_poll(send_cq);
}

static void
try_connection(void)
{
    struct ibv_srq_init_attr srq_init = { .attr = { .max_wr = 16 } };
    struct ibv_cq *a_cq = a.cq, *b_cq = b.cq;
    struct ibv_comp_channel *channel = NULL;
    struct ibv_async_event event;
    struct ibv_qp_init_attr init;
    struct ibv_cq_ex *ex = NULL;
    struct ibv_srq *srq = NULL;
    struct ibv_qp_attr attr;

    SOME(channel, ibv_create_comp_channel, b.context);
    SOME(b.cq, ibv_create_cq, b.context, 8, NULL, channel, 0);
    ZERO(ibv_resize_cq, b.cq, 64);
    ZERO(ibv_modify_cq, b.cq, &(struct ibv_modify_cq_attr) { 0 });
    SOME(ex, ibv_create_cq_ex, a.context,
         &(struct ibv_cq_init_attr_ex) { .cqe = 8 });
    a.cq = ibv_cq_ex_to_cq(ex);
    SOME(srq, ibv_create_srq, b.pd, &srq_init);
    CHECK(srq_init.attr.max_sge == 1);
    ZERO(ibv_query_srq, srq, &srq_init.attr);
    ROW(ibv_create_qp_ex, (make_qp(&a, IBV_QPT_RC, NULL), true));
    make_qp(&b, IBV_QPT_RC, srq);
    ROW(ibv_modify_qp, !qp_raise(a.qp, qp_usual_attr(b.gid, b.qp->qp_num),
                                 IBV_QPS_INIT, IBV_QPS_RTS));
    ROW(ibv_modify_qp, !qp_raise(b.qp, qp_usual_attr(a.gid, a.qp->qp_num),
                                 IBV_QPS_INIT, IBV_QPS_RTS));
    ZERO(ibv_query_qp, a.qp, &attr, IBV_QP_STATE, &init);
    ZERO(ibv_query_qp_data_in_order, a.qp, IBV_WR_SEND, 0);

    /* librdmacm tries these two within calls that succeed. */
    ROW(ibv_query_ece, ibv_query_ece(a.qp, &(struct ibv_ece) { 0 }));
    ROW(ibv_set_ece, ibv_set_ece(a.qp, &(struct ibv_ece) { 0 }));

    ZERO(ibv_modify_srq, srq, &(struct ibv_srq_attr) { .srq_limit = 4 },
         IBV_SRQ_LIMIT);
    for (int i = 0; i < N_MESSAGES; i++) {
        exchange(ex, i);
    }
    ZERO(ibv_get_async_event, b.context, &event);
    VOID(ibv_ack_async_event, &event);
    try_regions();
    ZERO(ibv_destroy_qp, a.qp);
    ZERO(ibv_destroy_qp, b.qp);
    ZERO(ibv_destroy_srq, srq);
    ZERO(ibv_destroy_cq, a.cq);
    ZERO(ibv_destroy_cq, b.cq);
    ZERO(ibv_destroy_comp_channel, channel);
    a.cq = a_cq;
    b.cq = b_cq;
}

static void
try_datagrams(void)
{
    struct ibv_qp_init_attr init = { .send_cq = a.cq, .recv_cq = a.cq,
                                     .cap = { 4, 4, 1, 1, 0 },
                                     .qp_type = IBV_QPT_UD };
    struct ibv_qp_attr attr = qp_usual_attr(a.gid, 0);
    const union ibv_gid group = { .raw = { 0xff, 0x0e, [15] = 1 } };
    struct ibv_sge in = { (uintptr_t) a.buffer, SIZE, a.mr->lkey };
    struct ibv_recv_wr receive = { .sg_list = &in, .num_sge = 1 }, *bad = NULL;
    struct ibv_send_wr send = { .opcode = IBV_WR_SEND }, *wr = NULL;
    struct ibv_grh *grh = (void *) a.buffer;
    struct ibv_qp *qp = NULL;
    uint8_t mac[ETHERNET_LL_SIZE];
    uint16_t vlan = 0;

    SOME(qp, ibv_create_qp, a.pd, &init);
    CHECK(!qp_raise(qp, attr, IBV_QPS_INIT, IBV_QPS_RTS));
    ZERO(ibv_attach_mcast, qp, &group, 0);
    ZERO(ibv_detach_mcast, qp, &group, 0);
    ZERO(ibv_resolve_eth_l2_from_gid, a.context, &attr.ah_attr, mac, &vlan);
    SOME(send.wr.ud.ah, ibv_create_ah, a.pd, &attr.ah_attr);
    send.wr.ud.remote_qpn = qp->qp_num;
    ZERO(ibv_post_recv, qp, &receive, &bad);
    ZERO(ibv_post_send, qp, &send, &wr);

    struct ibv_wc wc = complete(a.cq);
    ZERO(ibv_destroy_ah, send.wr.ud.ah);
    ZERO(ibv_init_ah_from_wc, a.context, 1, &wc, grh, &attr.ah_attr);
    SOME(send.wr.ud.ah, ibv_create_ah_from_wc, a.pd, &wc, grh, 1);
    ZERO(ibv_destroy_ah, send.wr.ud.ah);
    ZERO(ibv_destroy_qp, qp);
}

static void
try_verbs(void)
{
    struct ibv_device **list = NULL;
    struct ibv_context *context = NULL;

    ROW(ibv_fork_init, !ibv_fork_init());
    ROW(ibv_is_fork_initialized, ibv_is_fork_initialized() <= 2);
    SOME(list, ibv_get_device_list, NULL);
    ROW(ibv_get_device_name, ibv_get_device_name(list[0]));
    ROW(ibv_get_device_guid, ibv_get_device_guid(list[0]));
    ROW(ibv_get_device_index, ibv_get_device_index(list[0]) == -1);
    SOME(context, ibv_open_device, list[0]);
    ZERO(ibv_close_device, context);
    open_end(&a, list[0]);
    open_end(&b, list[1]);
    VOID(ibv_free_device_list, list);
    try_queries();
    try_domains();
    try_connection();
    try_datagrams();
}

int
main(int argc, char *argv[])
{
    CHECK(argc > 1);
    if (argc > 2) {
        note("main", errno);
        try_libc(argv[2]);
    } else {
        try_verbs();
        try_rdma_cm(argv[1]);
        try_libc(NULL);
    }
    return 0;
}
