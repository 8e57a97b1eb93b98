/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Messages that fit one slot of the ring are checked and ordered as all others
 * are.
 *
 * The cases go through the front end.  Each mixes such messages with others,
 * or begins with one, so that the lane has cached the regions. */

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "conformance/harness/hca-ends.h"
#include "support/cunit-run.h"
#include "support/fake-ibverbs/fake.h"

#undef ibv_create_comp_channel
#undef ibv_create_cq
#undef ibv_dereg_mr
#undef ibv_destroy_qp
#undef ibv_get_cq_event
struct ibv_comp_channel *ibv_create_comp_channel(struct ibv_context *);
struct ibv_cq *ibv_create_cq(struct ibv_context *, int, void *,
                             struct ibv_comp_channel *, int);
int ibv_dereg_mr(struct ibv_mr *);
int ibv_destroy_qp(struct ibv_qp *);
int ibv_get_cq_event(struct ibv_comp_channel *, struct ibv_cq **, void **);

#define DEADLINE_S 10
#define N_MESSAGES 20000
#define MAX_SIZE 512
#define WINDOW 8                /* < HCA_ENDS_DEPTH: WRITEs come between. */

static struct hca_end ends[2];

/* One direction of a QP pair, with a CQ for each of its queues. */
struct flow {
    struct ibv_qp *qp, *peer;
    struct ibv_cq *sent, *received;
    struct ibv_mr *from, *to;
    uint8_t src[WINDOW][MAX_SIZE], dst[WINDOW][MAX_SIZE];
    uint32_t sizes[WINDOW];
    bool signaled[WINDOW];
    unsigned int n_posted, n_received;
    unsigned int n_completed;   /* Of those that are 'signaled'. */
};

static void
open_flow(struct flow *f)
{
    struct ibv_cq *other[2];

    memset(f, 0, sizeof *f);
    for (int i = 0; i < 2; i++) {
        other[i] = ibv_create_cq(ends[i].context, 64, NULL, NULL, 0);
    }
    f->sent = ibv_create_cq(ends[0].context, 64, NULL, NULL, 0);
    f->received = ibv_create_cq(ends[1].context, 64, NULL, NULL, 0);
    f->qp = hca_end_add_qp_cqs(&ends[0], f->sent, other[0], 0);
    f->peer = hca_end_add_qp_cqs(&ends[1], other[1], f->received, 0);
    hca_ends_connect(f->qp, f->peer);
    f->from = hca_end_register(&ends[0], f->src, sizeof f->src);
    f->to = hca_end_register(&ends[1], f->dst, sizeof f->dst);
}

static void
close_flow(struct flow *f)
{
    CU_ASSERT_EQUAL(ibv_destroy_qp(f->qp), 0);
    CU_ASSERT_EQUAL(ibv_destroy_qp(f->peer), 0);
    CU_ASSERT(!f->from || !ibv_dereg_mr(f->from));
    CU_ASSERT(!f->to || !ibv_dereg_mr(f->to));
}

static int
post_recv(const struct flow *f, unsigned int i, uint32_t size, uint32_t lkey)
{
    struct ibv_sge sge = { (uintptr_t) f->dst[i % WINDOW], size, lkey };
    struct ibv_recv_wr wr = { .wr_id = i, .sg_list = &sge, .num_sge = 1 };
    struct ibv_recv_wr *bad;
    return ibv_post_recv(f->peer, &wr, &bad);
}

static int
post_send(const struct flow *f, unsigned int i, uint32_t size, uint32_t lkey,
          unsigned int flags)
{
    uint32_t half = size > 60 ? size / 2 : size;
    uint8_t *src = (uint8_t *) f->src[i % WINDOW];
    struct ibv_sge sge[2] = { { (uintptr_t) src, half, lkey },
                              { (uintptr_t) src + half, size - half, lkey } };
    struct ibv_send_wr *bad, wr = {
        .wr_id = i, .opcode = IBV_WR_SEND, .send_flags = flags,
        .sg_list = sge, .num_sge = half < size ? 2 : 1 };
    return ibv_post_send(f->qp, &wr, &bad);
}

/* Writes the payload of message 'i' once more, where it stands already. */
static int
post_write(const struct flow *f, unsigned int i)
{
    struct ibv_sge sge = { (uintptr_t) f->src[i % WINDOW],
                           f->sizes[i % WINDOW], f->from->lkey };
    struct ibv_send_wr *bad, wr = {
        .wr_id = ~0, .opcode = IBV_WR_RDMA_WRITE, .sg_list = &sge,
        .num_sge = 1,
        .wr.rdma = { (uintptr_t) f->dst[i % WINDOW], f->to->rkey } };
    return ibv_post_send(f->qp, &wr, &bad);
}

/* Skips what has no completion; a request is over when a later one is. */
static void
take_sent(struct flow *f, int max)
{
    struct ibv_wc wc[WINDOW];
    int n = ibv_poll_cq(f->sent, max, wc);

    CU_ASSERT_FATAL(n >= 0 && n <= max);
    for (int k = 0; k < n; k++) {
        while (!f->signaled[f->n_completed % WINDOW]) {
            f->n_completed++;
        }
        CU_ASSERT(wc[k].status == IBV_WC_SUCCESS
                  && wc[k].wr_id == f->n_completed
                  && wc[k].opcode == IBV_WC_SEND
                  && wc[k].qp_num == f->qp->qp_num);
        f->n_completed++;
    }
    while (f->n_completed < f->n_received
           && !f->signaled[f->n_completed % WINDOW]) {
        f->n_completed++;
    }
}

/* Posts the next message, of any size, with its receive. */
static void
post_next(struct flow *f)
{
    unsigned int i = f->n_posted++, at = i % WINDOW;
    uint32_t size = 1 + rand() % (rand() % 4 ? 48 : MAX_SIZE);
    unsigned int flags = (rand() % 2 ? IBV_SEND_SIGNALED : 0)
                         | (rand() % 8 ? 0 : IBV_SEND_SOLICITED)
                         | (size <= 64 && rand() % 2 ? IBV_SEND_INLINE : 0);

    f->sizes[at] = size;
    f->signaled[at] = flags & IBV_SEND_SIGNALED;
    for (uint32_t j = 0; j < size; j++) {
        f->src[at][j] = i * 7 + j;
    }
    CU_ASSERT_EQUAL_FATAL(post_recv(f, i, MAX_SIZE, f->to->lkey), 0);
    int error;
    for (int tries = 0; tries < 10000; tries++) {
        error = post_send(f, i, size, f->from->lkey, flags);
        if (error != ENOMEM) {
            break;
        }
        take_sent(f, 1);        /* The queue is full of unsignaled ones. */
        hca_wait();
    }
    CU_ASSERT_EQUAL_FATAL(error, 0);
    if (flags & IBV_SEND_INLINE) {
        memset(f->src[at], 0xee, size);         /* It was copied. */
        f->sizes[at] |= 1u << 31;
    }
}

static void
take_received(struct flow *f, int max)
{
    struct ibv_wc wc[WINDOW];
    int n = ibv_poll_cq(f->received, max, wc);

    CU_ASSERT_FATAL(n >= 0 && n <= max);
    for (int k = 0; k < n; k++) {
        unsigned int i = f->n_received++, at = i % WINDOW;
        uint32_t size = f->sizes[at] & ~(1u << 31), wrong = 0;
        for (uint32_t j = 0; j < size; j++) {
            wrong += f->dst[at][j] != (uint8_t) (i * 7 + j);
        }
        CU_ASSERT(wc[k].status == IBV_WC_SUCCESS && wc[k].wr_id == i
                  && wc[k].byte_len == size && wc[k].opcode == IBV_WC_RECV
                  && wc[k].qp_num == f->peer->qp_num);
        CU_ASSERT_EQUAL(wrong, 0);
    }
}

/* Messages of all kinds in any order, polled in any portions. */
static void
test_small_mix(void)
{
    static struct flow f;
    time_t end = time(NULL) + 6 * DEADLINE_S;

    open_flow(&f);
    srand(1);
    while (f.n_completed < N_MESSAGES && time(NULL) < end) {
        unsigned int before = f.n_received + f.n_completed;
        if (f.n_posted < N_MESSAGES && f.n_posted - f.n_completed < WINDOW
            && f.n_posted - f.n_received < WINDOW && rand() % 3) {
            post_next(&f);
            if (!(f.sizes[(f.n_posted - 1) % WINDOW] >> 31) && !(rand() % 8)) {
                post_write(&f, f.n_posted - 1); /* Or the queue is full. */
            }
            continue;
        }
        take_received(&f, 1 + rand() % WINDOW);
        take_sent(&f, 1 + rand() % WINDOW);
        if (before == f.n_received + f.n_completed && !(rand() % 64)) {
            hca_wait();
        }
    }
    CU_ASSERT_EQUAL(f.n_received, N_MESSAGES);
    CU_ASSERT_EQUAL(f.n_completed, N_MESSAGES);
    close_flow(&f);
}

/* Returns the status of the next completion of 'cq', or -1. */
static int
next_status(struct ibv_cq *cq)
{
    time_t end = time(NULL) + DEADLINE_S;
    struct ibv_wc wc;

    while (time(NULL) < end) {
        if (ibv_poll_cq(cq, 1, &wc) == 1) {
            return wc.status;
        }
        hca_wait();
    }
    return -1;
}

/* One good message. */
static void
warm_up(struct flow *f)
{
    open_flow(f);
    memset(f->src[0], 5, 8);
    CU_ASSERT_EQUAL(post_recv(f, 0, 8, f->to->lkey), 0);
    CU_ASSERT_EQUAL(post_send(f, 0, 8, f->from->lkey, IBV_SEND_SIGNALED), 0);
    CU_ASSERT_EQUAL(next_status(f->received), IBV_WC_SUCCESS);
    CU_ASSERT_EQUAL(next_status(f->sent), IBV_WC_SUCCESS);
    CU_ASSERT_EQUAL(f->dst[0][7], 5);
    memset(f->dst, 0xaa, sizeof f->dst);
}

/* What the sender may not read is not sent. */
static void
test_small_sender_refused(void)
{
    static struct flow f;

    for (int i = 0; i < 3; i++) {
        warm_up(&f);
        uint32_t lkey = f.from->lkey, size = 8;
        CU_ASSERT_EQUAL(post_recv(&f, 0, 48, f.to->lkey), 0);
        if (i == 0) {
            lkey += 0x100;                      /* No such key. */
        } else if (i == 1) {
            CU_ASSERT_EQUAL(ibv_dereg_mr(f.from), 0);
            f.from = hca_end_register(&ends[0], f.src, 16);
            lkey = f.from->lkey;
            size = 17;                          /* Beyond the region. */
        } else {
            CU_ASSERT_EQUAL(ibv_dereg_mr(f.from), 0);
            f.from = NULL;
        }
        CU_ASSERT_EQUAL(post_send(&f, 0, size, lkey, 0), 0);
        CU_ASSERT_EQUAL(next_status(f.sent), IBV_WC_LOC_PROT_ERR);
        CU_ASSERT_EQUAL(f.dst[0][0], 0xaa);
        close_flow(&f);
    }
}

/* What the receiver has no room for, or may not write, is not placed. */
static void
test_small_receiver_refuses(void)
{
    static const int received[] = { IBV_WC_LOC_LEN_ERR, IBV_WC_LOC_PROT_ERR };
    static const int sent[] = { IBV_WC_REM_INV_REQ_ERR, IBV_WC_REM_OP_ERR };
    static struct flow f;

    for (int i = 0; i < 2; i++) {
        warm_up(&f);
        CU_ASSERT_EQUAL(post_recv(&f, 0, i ? 8 : 7,
                                  f.to->lkey + (i ? 0x100 : 0)), 0);
        CU_ASSERT_EQUAL(post_send(&f, 0, 8, f.from->lkey, 0), 0);
        CU_ASSERT_EQUAL(next_status(f.received), received[i]);
        CU_ASSERT_EQUAL(next_status(f.sent), sent[i]);
        CU_ASSERT_EQUAL(f.dst[0][0], 0xaa);
        close_flow(&f);
    }
}

/* A message that finds no receive comes again, before those after it. */
static void
test_small_waits_for_receive(void)
{
    static struct flow f;

    warm_up(&f);
    for (int i = 0; i < 3; i++) {
        f.src[i][0] = i;
        CU_ASSERT_EQUAL(post_send(&f, i, 1, f.from->lkey, IBV_SEND_SIGNALED),
                        0);
    }
    struct ibv_wc wc;
    CU_ASSERT_EQUAL(ibv_poll_cq(f.received, 1, &wc), 0);
    for (int i = 0; i < 3; i++) {
        CU_ASSERT_EQUAL(post_recv(&f, i, 8, f.to->lkey), 0);
        CU_ASSERT_EQUAL(next_status(f.received), IBV_WC_SUCCESS);
        CU_ASSERT_EQUAL(f.dst[i][0], i);
    }
    for (int i = 0; i < 3; i++) {
        CU_ASSERT_EQUAL(next_status(f.sent), IBV_WC_SUCCESS);
    }
    close_flow(&f);
}

/* An armed CQ fires. */
static void
test_small_armed(void)
{
    struct ibv_comp_channel *channel = ibv_create_comp_channel(
        ends[1].context);
    static struct flow f;

    warm_up(&f);
    struct ibv_cq *cq = ibv_create_cq(ends[1].context, 64, NULL, channel, 0);
    struct ibv_qp *qp = hca_end_add_qp(&ends[0], f.sent, 0);
    struct ibv_qp *peer = hca_end_add_qp(&ends[1], cq, 0);
    hca_ends_connect(qp, peer);
    for (int i = 0; i < 3; i++) {
        CU_ASSERT_EQUAL(ibv_req_notify_cq(cq, 0), 0);
        struct ibv_sge sge = { (uintptr_t) f.dst, 8, f.to->lkey };
        struct ibv_recv_wr *bad, wr = { .sg_list = &sge, .num_sge = 1 };
        CU_ASSERT_EQUAL(ibv_post_recv(peer, &wr, &bad), 0);
        struct ibv_sge from = { (uintptr_t) f.src, 8, f.from->lkey };
        struct ibv_send_wr *worse, send = {
            .opcode = IBV_WR_SEND, .sg_list = &from, .num_sge = 1 };
        CU_ASSERT_EQUAL(ibv_post_send(qp, &send, &worse), 0);
        struct pollfd pfd = { .fd = channel->fd, .events = POLLIN };
        CU_ASSERT_EQUAL(poll(&pfd, 1, DEADLINE_S * 1000), 1);
        struct ibv_cq *fired;
        void *aux;
        CU_ASSERT_EQUAL(ibv_get_cq_event(channel, &fired, &aux), 0);
        CU_ASSERT_EQUAL(next_status(cq), IBV_WC_SUCCESS);
    }
    CU_ASSERT_EQUAL(ibv_destroy_qp(qp), 0);
    CU_ASSERT_EQUAL(ibv_destroy_qp(peer), 0);
    close_flow(&f);
}

int
main(void)
{
    CU_TestInfo tests[] = {
        { "test_small_mix", test_small_mix },
        { "test_small_sender_refused", test_small_sender_refused },
        { "test_small_receiver_refuses", test_small_receiver_refuses },
        { "test_small_waits_for_receive", test_small_waits_for_receive },
        { "test_small_armed", test_small_armed },
        CU_TEST_INFO_NULL,
    };

    shm_ends_open(ends);
    return cunit_run_and_exit("small", tests);
}
