/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Wrong programs for "pvrdma-sandbox --strict", and right ones for --fail.
 *
 * usage: verbs-strict CASE...
 *
 * Each case prints one line with what it has seen. */

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "programs/verbs-tour.h"
#include "support/qp-states.h"

#define DEPTH 16                /* Of make_qp()'s queues. */

static struct ibv_qp_attr mine, peers;

static void
plan(enum ibv_qp_type type)
{
    make_qp(&a, type, NULL);
    make_qp(&b, type, NULL);
    mine = qp_usual_attr(b.gid, b.qp->qp_num);
    peers = qp_usual_attr(a.gid, a.qp->qp_num);
    peers.qp_access_flags = ALL_REMOTE;
}

static void
join(void)
{
    CHECK(!qp_raise(a.qp, mine, IBV_QPS_INIT, IBV_QPS_RTS));
    CHECK(!qp_raise(b.qp, peers, IBV_QPS_INIT, IBV_QPS_RTS));
}

static int
post(enum ibv_wr_opcode opcode, unsigned int flags)
{
    struct ibv_sge sge = { (uintptr_t) a.buffer, 64, a.mr->lkey };
    struct ibv_send_wr *bad = NULL, wr = {
        .sg_list = &sge, .num_sge = 1, .opcode = opcode, .send_flags = flags,
        .wr.rdma = { (uintptr_t) b.buffer, b.mr->rkey },
    };

    return ibv_post_send(a.qp, &wr, &bad);
}

static int
build_send(unsigned int flags)
{
    struct ibv_qp_ex *ex = ibv_qp_to_qp_ex(a.qp);

    ibv_wr_start(ex);
    ex->wr_id = 0;
    ex->wr_flags = flags;
    ibv_wr_send(ex);
    if (a.qp->qp_type == IBV_QPT_UD) {
        ibv_wr_set_ud_addr(ex, ibv_create_ah(a.pd, &mine.ah_attr),
                           b.qp->qp_num, 0);
    }
    ibv_wr_set_sge(ex, a.mr->lkey, (uintptr_t) a.buffer, 64);
    return ibv_wr_complete(ex);
}

/* Connects the ends, and reads once. */
static void
warm_up(void)
{
    join();
    CHECK(!post(IBV_WR_RDMA_READ, IBV_SEND_SIGNALED));
    expect(&a, 0, IBV_WC_SUCCESS);
}

static void
slots(void)
{
    struct ibv_wc wc;
    int n = 0;

    warm_up();
    for (int i = 0; i < DEPTH; i++) {
        post_recv(&b, 0);
        CHECK(!build_send(i == 2 ? IBV_SEND_SIGNALED : 0));
        expect(&b, 0, IBV_WC_SUCCESS);
    }
    expect(&a, 0, IBV_WC_SUCCESS);
    for (int i = 0; i < 200 && n < DEPTH; i++) {
        n += !post(IBV_WR_RDMA_WRITE, 0);
        CHECK(!ibv_poll_cq(b.cq, 1, &wc) && !ibv_poll_cq(a.cq, 1, &wc));
        usleep(1000);
    }
    CHECK(n == DEPTH || build_send(0) == ENOMEM);
    printf("%d more", n);
}

/* A thread that is held up for long misses a round, so one round suffices. */
static void
buffers(void)
{
    bool is_late = false;

    warm_up();
    for (int i = 0; i < 20; i++) {
        a.buffer[0] = 1;
        CHECK(!post(IBV_WR_RDMA_WRITE, IBV_SEND_SIGNALED));
        a.buffer[0] = 2;
        expect(&a, 0, IBV_WC_SUCCESS);
        is_late = is_late || b.buffer[0] == 2;
    }
    a.buffer[0] = 3;            /* It also arrives without a poll. */
    CHECK(!post(IBV_WR_RDMA_WRITE, 0));
    for (int i = 0; *(volatile uint8_t *) b.buffer != 3; i++) {
        CHECK(i < WAIT_S * 1000 && !usleep(1000));
    }
    printf(is_late ? "late" : "at once");
}

static void
fields(void)
{
    struct ibv_cq_ex *cq = ibv_create_cq_ex(
        b.context, &(struct ibv_cq_init_attr_ex) { .cqe = DEPTH });

    b.cq = ibv_cq_ex_to_cq(cq);
    plan(IBV_QPT_RC);
    warm_up();
    CHECK(!post(IBV_WR_RDMA_WRITE, IBV_SEND_SIGNALED));
    printf("%#x ", next_wc(&a, 0).byte_len);
    post_recv(&b, 0);
    set_state(&b, IBV_QPS_ERR);
    CHECK(!ibv_start_poll(cq, &(struct ibv_poll_cq_attr) { 0 }));
    printf("%#x", ibv_wc_read_opcode(cq));
    ibv_end_poll(cq);
}

static void
keys(void)
{
    printf(a.mr->rkey == b.mr->rkey ? "equal" : "different");
}

static void
rnr(void)
{
    peers.min_rnr_timer = 0;    /* 655 ms. */
    warm_up();

    uint64_t start_ns = clock_now_ns();
    post_send(&a, 0, 8);
    for (int i = 0; i < 20; i++) {
        CHECK(!ibv_poll_cq(b.cq, 1, &(struct ibv_wc) { 0 }) && !usleep(1000));
    }
    post_recv(&b, 0);
    expect(&a, 0, IBV_WC_SUCCESS);
    printf(clock_now_ns() - start_ns > 600 * CLOCK_NS_PER_MS ? "by the timer"
                                                             : "sooner");
}

static void
gids(void)
{
    mine.ah_attr.grh.sgid_index = 1;
    printf("%s", strerror(qp_raise(a.qp, mine, IBV_QPS_INIT, IBV_QPS_RTR)));
}

static void
nobody(void)
{
    mine.ah_attr.grh.dgid.raw[9] ^= 0x55;
    printf("%s", strerror(qp_raise(a.qp, mine, IBV_QPS_INIT, IBV_QPS_RTR)));
}

static void
mtus(void)
{
    struct ibv_port_attr port;

    mine.path_mtu = IBV_MTU_4096;
    warm_up();
    CHECK(!ibv_query_port(a.context, 1, &port));
    post_write(&a, 0, 2048, (uintptr_t) b.buffer, b.mr->rkey);
    printf("%d, status %d", 128 << port.active_mtu, next_wc(&a, 0).status);
}

static void
depth(void)
{
    mine.max_rd_atomic = 2;
    warm_up();
    CHECK(!post(IBV_WR_RDMA_READ, IBV_SEND_SIGNALED) && !usleep(20000));
    CHECK(!post(IBV_WR_RDMA_READ, IBV_SEND_SIGNALED));
    expect(&a, 0, IBV_WC_SUCCESS);
    printf("status %d", next_wc(&a, 0).status);
}

static void
memlock(void)
{
    struct rlimit limit = { 3UL * SIZE, 3UL * SIZE };   /* The ends have 2. */

    CHECK(!setrlimit(RLIMIT_MEMLOCK, &limit));
    CHECK(!ibv_dereg_mr(ibv_reg_mr(a.pd, a.buffer, SIZE, 0)));
    CHECK(ibv_reg_mr(a.pd, a.buffer, SIZE, 0) != NULL);
    printf("%s", strerror(ibv_reg_mr(a.pd, a.buffer, 1, 0) ? 0 : errno));
}

static bool
is_readable(int fd)
{
    return poll(&(struct pollfd) { .fd = fd, .events = POLLIN }, 1, 0) == 1;
}

static void
arming(void)
{
    struct ibv_comp_channel *channel = ibv_create_comp_channel(b.context);

    b.cq = ibv_create_cq(b.context, DEPTH, NULL, channel, 0);
    plan(IBV_QPT_RC);
    join();
    post_recv(&b, 0);
    set_state(&b, IBV_QPS_ERR);
    CHECK(!ibv_req_notify_cq(b.cq, 0));
    printf(is_readable(channel->fd) ? "an event" : "no event");
}

/* Prints the statuses of three SENDs, the QP's state and its event. */
static void
three_sends(enum ibv_qp_type type)
{
    struct ibv_async_event event;
    struct ibv_qp_init_attr init;

    plan(type);
    join();
    for (int i = 0; i < 3; i++) {
        post_recv(&b, 0);
    }
    for (int i = 0; i < 3; i++) {
        CHECK(!build_send(IBV_SEND_SIGNALED));
    }
    for (int i = 0; i < 3; i++) {
        printf("%d ", next_wc(&a, 0).status);
    }
    CHECK(!ibv_query_qp(a.qp, &mine, IBV_QP_STATE, &init));
    printf("state %d", mine.qp_state);
    if (is_readable(a.context->async_fd)) {
        CHECK(!ibv_get_async_event(a.context, &event));
        printf(", %s", ibv_event_type_str(event.event_type));
    }
}

static void rc(void) { three_sends(IBV_QPT_RC); }
static void uc(void) { three_sends(IBV_QPT_UC); }
static void ud(void) { three_sends(IBV_QPT_UD); }

static void
run(const char *name)
{
#define CASE(NAME) { #NAME, NAME }
    static const struct tour_stop cases[] = {
        CASE(slots), CASE(buffers), CASE(fields), CASE(keys), CASE(rnr),
        CASE(gids), CASE(nobody), CASE(mtus), CASE(depth), CASE(memlock),
        CASE(arming),
        CASE(rc), CASE(uc), CASE(ud), { NULL, NULL },
    };
    struct ibv_device **devices = ibv_get_device_list(NULL);
    const struct tour_stop *found = cases;

    while (strcmp(found->name, name) != 0) {
        CHECK((++found)->name != NULL);
    }
    open_end(&a, devices[0]);
    open_end(&b, devices[0]);
    plan(IBV_QPT_RC);
    printf("%s: ", name);
    found->make();
    printf("\n");
    fflush(stdout);
}

int
main(int argc, char *argv[])
{
    for (int i = 1; i < argc; i++) {
        int status = 0;

        if (!fork()) {
            run(argv[i]);
            _exit(0);
        }
        CHECK(wait(&status) > 0 && !status);
    }
    return 0;
}
