/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "programs/verbs-tour.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "support/qp-states.h"

struct end a, b;

_Noreturn void
tour_fail(const char *what, const char *file, int line)
{
    fprintf(stderr, "%s:%d: not so: %s (errno %d)\n", file, line, what, errno);
    exit(1);
}

void
open_end(struct end *end, struct ibv_device *device)
{
    end->context = ibv_open_device(device);
    CHECK(end->context != NULL);
    end->pd = ibv_alloc_pd(end->context);
    end->cq = ibv_create_cq(end->context, 100, NULL, NULL, 0);
    end->buffer = calloc(1, SIZE);
    CHECK(end->pd && end->cq && end->buffer);
    end->mr = ibv_reg_mr(end->pd, end->buffer, SIZE,
                         IBV_ACCESS_LOCAL_WRITE | ALL_REMOTE
                         | IBV_ACCESS_MW_BIND);
    CHECK(end->mr != NULL);
    CHECK(!ibv_query_gid(end->context, 1, 0, &end->gid));
}

void
close_end(struct end *end)
{
    CHECK(!ibv_dereg_mr(end->mr));
    CHECK(!ibv_destroy_cq(end->cq));
    CHECK(!ibv_dealloc_pd(end->pd));
    CHECK(!ibv_close_device(end->context));
    free(end->buffer);
}

/* Makes 'end''s QP, for ibv_wr_*(), too. */
void
make_qp(struct end *end, enum ibv_qp_type type, struct ibv_srq *srq)
{
    struct ibv_qp_init_attr_ex init = {
        .qp_type = type, .send_cq = end->cq, .recv_cq = end->cq,
        .srq = srq, .pd = end->pd,
        .cap = { .max_send_wr = 16, .max_recv_wr = 16, .max_send_sge = 1,
                 .max_recv_sge = 1, .max_inline_data = 64 },
        .comp_mask = IBV_QP_INIT_ATTR_PD | IBV_QP_INIT_ATTR_SEND_OPS_FLAGS,
        .send_ops_flags = IBV_QP_EX_WITH_SEND,
    };

    if (type != IBV_QPT_UD) {
        init.send_ops_flags |= IBV_QP_EX_WITH_BIND_MW
                               | IBV_QP_EX_WITH_LOCAL_INV
                               | IBV_QP_EX_WITH_SEND_WITH_INV;
    }
    end->qp = ibv_create_qp_ex(end->context, &init);
    CHECK(end->qp != NULL);
}

void
to_rtr(struct end *end, const struct end *peer)
{
    struct ibv_qp_attr attr = qp_usual_attr(peer->gid, peer->qp->qp_num);

    attr.qp_access_flags = IBV_ACCESS_LOCAL_WRITE | ALL_REMOTE;
    attr.path_mtu = IBV_MTU_4096;
    CHECK(!qp_raise(end->qp, attr, IBV_QPS_INIT, IBV_QPS_RTR));
}

void
to_rts(struct end *end)
{
    CHECK(!qp_raise(end->qp, qp_usual_attr(end->gid, 0), IBV_QPS_RTS,
                    IBV_QPS_RTS));
}

void
connect_ends(enum ibv_qp_type type)
{
    make_qp(&a, type, NULL);
    make_qp(&b, type, NULL);
    to_rtr(&a, &b);
    to_rtr(&b, &a);
    to_rts(&a);
    to_rts(&b);
}

void
disconnect_ends(void)
{
    CHECK(!ibv_destroy_qp(a.qp));
    CHECK(!ibv_destroy_qp(b.qp));
}

/* Waits for the next completion of 'end', which must be 'wr_id''s. */
struct ibv_wc
next_wc(struct end *end, uint64_t wr_id)
{
    time_t deadline = time(NULL) + WAIT_S;
    struct ibv_wc wc;
    int n;

    while (!(n = ibv_poll_cq(end->cq, 1, &wc))) {
        CHECK(time(NULL) < deadline);
    }
    CHECK(n == 1);
    CHECK(wc.wr_id == wr_id);
    return wc;
}

void
expect(struct end *end, uint64_t wr_id, enum ibv_wc_status status)
{
    struct ibv_wc wc = next_wc(end, wr_id);

    if (wc.status != status) {
        fprintf(stderr, "request %d: %s, not %s\n", (int) wr_id,
                ibv_wc_status_str(wc.status), ibv_wc_status_str(status));
        exit(1);
    }
}

/* Waits for an asynchronous event of 'end', which must be this one. */
void
expect_event(struct end *end, enum ibv_event_type type)
{
    struct ibv_async_event event;

    CHECK(!ibv_get_async_event(end->context, &event));
    if (event.event_type != type) {
        fprintf(stderr, "event: %s, not %s\n",
                ibv_event_type_str(event.event_type),
                ibv_event_type_str(type));
        exit(1);
    }
    ibv_ack_async_event(&event);
}

void
post_recv(struct end *end, uint64_t wr_id)
{
    struct ibv_sge sge = { (uintptr_t) end->buffer, SIZE, end->mr->lkey };
    struct ibv_recv_wr wr = { .wr_id = wr_id, .sg_list = &sge, .num_sge = 1 };
    struct ibv_recv_wr *bad;

    CHECK(!ibv_post_recv(end->qp, &wr, &bad));
}

void
post_send(struct end *end, uint64_t wr_id, uint32_t size)
{
    struct ibv_sge sge = { (uintptr_t) end->buffer, size, end->mr->lkey };
    struct ibv_send_wr wr = { .wr_id = wr_id, .sg_list = &sge, .num_sge = 1,
                              .opcode = IBV_WR_SEND,
                              .send_flags = IBV_SEND_SIGNALED };
    struct ibv_send_wr *bad;

    CHECK(!ibv_post_send(end->qp, &wr, &bad));
}

/* Writes 'size' bytes of 'end''s buffer to 'addr' under 'rkey'. */
void
post_write(struct end *end, uint64_t wr_id, uint32_t size, uint64_t addr,
           uint32_t rkey)
{
    struct ibv_sge sge = { (uintptr_t) end->buffer, size, end->mr->lkey };
    struct ibv_send_wr wr = { .wr_id = wr_id, .sg_list = &sge, .num_sge = 1,
                              .opcode = IBV_WR_RDMA_WRITE,
                              .send_flags = IBV_SEND_SIGNALED,
                              .wr.rdma = { addr, rkey } };
    struct ibv_send_wr *bad;

    CHECK(!ibv_post_send(end->qp, &wr, &bad));
}

void
set_state(struct end *end, enum ibv_qp_state state)
{
    struct ibv_qp_attr attr = { .qp_state = state };
    CHECK(!ibv_modify_qp(end->qp, &attr, IBV_QP_STATE));
}
