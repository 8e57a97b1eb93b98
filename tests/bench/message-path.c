/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Small messages of each shape, for tests/bench/instructions.
 *
 * usage: message-path [SHAPE]...
 *        message-path --direct
 *        message-path --hca N
 *
 * One thread drives both ends through the libibverbs front end, after it has
 * stopped their progress threads.  Nothing spins, so the counts do not depend
 * on the load.  Each run lies between run_begins() and run_ends() and prints a
 * line with its shape, its pattern and its number of messages.  Each verbs
 * call is made by a function named measured_*.
 *
 * In a ping-pong every request is signaled.  In a stream the last request of
 * each QP in a burst is.  An end has one CQ unless the shape says otherwise.
 * The program checks each completion and the data.
 *
 * With --direct the ends are in a direct group, and there is a run for each
 * size of WRITE from 1 to 64 bytes.  Nobody polls the target's CQ, so only
 * direct copies can complete.  In a stream each 16th is signaled.
 *
 * With --hca it posts a signaled WRITE of 8 bytes on path hca and polls its
 * completion, N times, for tests/bench/hca-instructions.  The device is a fake
 * one, or the one that PVRDMA_TEST_HCA names. */

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "conformance/harness/hca-ends.h"
#include "endpoint/endpoint.h"
#include "frontend/libibverbs/frontend.h"
#include "support/fake-agent/fake-agent.h"
#include "support/qp-states.h"
#include "support/sealed.h"

#define N_MESSAGES 2048         /* Of a run. */
#define MAX_QPS 64
#define DEPTH 128               /* Of each queue. */
#define MAX_RD 16               /* Outstanding READs and atomic operations. */
#define POLL 16                 /* Completions that one call may return. */
#define MAX_TRIES 20000         /* Polls for one message. */
#define GRH 40
#define QKEY 7
#define RECV_SIZE 8192
#define MAX_BURST_SIZE 65536    /* Bytes that fit the ring. */
#define N_DIRECT 256            /* Messages of a run with --direct. */

#define MEASURED __attribute__((noinline))

struct shape {
    const char *name;
    enum ibv_qp_type type;
    enum ibv_wr_opcode opcode;
    uint32_t size;              /* Bytes. */
    bool is_inline;
    bool two_sges;
    bool srq;
    bool extended;              /* By ibv_wr_*() and an extended CQ. */
    bool many_qps;              /* MAX_QPS take turns. */
    bool two_cqs;               /* One for sends and one for receives. */
};

static const struct shape shapes[] = {
    { "send", IBV_QPT_RC, IBV_WR_SEND, 8 },
    { "send-48", IBV_QPT_RC, IBV_WR_SEND, 48 },
    { "send-two-cqs", IBV_QPT_RC, IBV_WR_SEND, 8, .two_cqs = true },
    { "send-imm", IBV_QPT_RC, IBV_WR_SEND_WITH_IMM, 8 },
    { "send-inline", IBV_QPT_RC, IBV_WR_SEND, 8, .is_inline = true },
    { "send-two-sges", IBV_QPT_RC, IBV_WR_SEND, 16, .two_sges = true },
    { "send-srq", IBV_QPT_RC, IBV_WR_SEND, 8, .srq = true },
    { "send-extended", IBV_QPT_RC, IBV_WR_SEND, 8, .extended = true },
    { "send-64-qps", IBV_QPT_RC, IBV_WR_SEND, 8, .many_qps = true },
    { "256", IBV_QPT_RC, IBV_WR_SEND, 256 },
    { "256-imm", IBV_QPT_RC, IBV_WR_SEND_WITH_IMM, 256 },
    { "256-inline", IBV_QPT_RC, IBV_WR_SEND, 256, .is_inline = true },
    { "256-two-sges", IBV_QPT_RC, IBV_WR_SEND, 256, .two_sges = true },
    { "256-srq", IBV_QPT_RC, IBV_WR_SEND, 256, .srq = true },
    { "256-extended", IBV_QPT_RC, IBV_WR_SEND, 256, .extended = true },
    { "256-64-qps", IBV_QPT_RC, IBV_WR_SEND, 256, .many_qps = true },
    { "8192", IBV_QPT_RC, IBV_WR_SEND, 8192 },
    { "write", IBV_QPT_RC, IBV_WR_RDMA_WRITE, 8 },
    { "write-imm", IBV_QPT_RC, IBV_WR_RDMA_WRITE_WITH_IMM, 8 },
    { "uc-send", IBV_QPT_UC, IBV_WR_SEND, 8 },
    { "ud-send", IBV_QPT_UD, IBV_WR_SEND, 8 },
    { "read", IBV_QPT_RC, IBV_WR_RDMA_READ, 8 },
    { "fetch-add", IBV_QPT_RC, IBV_WR_ATOMIC_FETCH_AND_ADD, 8 },
};

#define N_SHAPES (sizeof shapes / sizeof shapes[0])

/* One end's objects for one shape. */
struct side {
    const struct shape *shape;
    struct side *peer;
    struct ibv_cq_ex *cq_ex;
    struct ibv_cq *send_cq, *recv_cq;
    struct ibv_srq *srq;
    struct ibv_qp *qps[MAX_QPS];
    unsigned int n_qps;
    struct ibv_ah *ah;
    struct ibv_mr *mr;          /* Of 'memory'. */
    struct {
        uint64_t out[RECV_SIZE / 8];
        uint64_t in[RECV_SIZE / 8];
    } memory;
    unsigned int n_signaled;    /* Requests whose completions are due. */
    unsigned int n_expected;    /* Messages whose completions are due. */
    unsigned int next_qp;
};

static struct hca_end ends[2];
static struct side sides[N_SHAPES][2];
static bool threads_run = true;

/* Not static, so that the compiler keeps their names. */
void run_begins(const char *shape, const char *pattern);
void run_ends(unsigned int n);
int measured_send(struct ibv_qp *, struct ibv_send_wr *);
int measured_build(struct ibv_qp_ex *, const struct ibv_send_wr *);
int measured_recv(struct ibv_qp *, struct ibv_recv_wr *);
int measured_poll(struct ibv_cq *, int n, struct ibv_wc *);
int measured_poll_ex(struct ibv_cq_ex *, int n, struct ibv_wc *);

MEASURED void
run_begins(const char *shape, const char *pattern)
{
    printf("%s %s ", shape, pattern);
}

MEASURED void
run_ends(unsigned int n)
{
    printf("%u\n", n);
}

MEASURED int
measured_send(struct ibv_qp *qp, struct ibv_send_wr *wr)
{
    struct ibv_send_wr *bad = NULL;

    return ibv_post_send(qp, wr, &bad);
}

MEASURED int
measured_build(struct ibv_qp_ex *qp, const struct ibv_send_wr *wr)
{
    const struct ibv_sge *sge = wr->sg_list;

    ibv_wr_start(qp);
    qp->wr_id = wr->wr_id;
    qp->wr_flags = wr->send_flags;
    ibv_wr_send(qp);
    ibv_wr_set_sge(qp, sge->lkey, sge->addr, sge->length);
    return ibv_wr_complete(qp);
}

MEASURED int
measured_recv(struct ibv_qp *qp, struct ibv_recv_wr *wr)
{
    struct ibv_recv_wr *bad = NULL;

    return qp->srq ? ibv_post_srq_recv(qp->srq, wr, &bad)
                   : ibv_post_recv(qp, wr, &bad);
}

MEASURED int
measured_poll(struct ibv_cq *cq, int n, struct ibv_wc *wc)
{
    return ibv_poll_cq(cq, n, wc);
}

MEASURED int
measured_poll_ex(struct ibv_cq_ex *cq, int n, struct ibv_wc *wc)
{
    struct ibv_poll_cq_attr attr = { 0 };
    int got = 0;

    if (ibv_start_poll(cq, &attr)) {
        return 0;
    }
    do {
        wc[got] = (struct ibv_wc) { .wr_id = cq->wr_id, .status = cq->status,
                                    .opcode = ibv_wc_read_opcode(cq) };
        if (wc[got].opcode & IBV_WC_RECV) {
            wc[got].byte_len = ibv_wc_read_byte_len(cq);
        }
    } while (++got < n && !ibv_next_poll(cq));
    ibv_end_poll(cq);
    return got;
}

static bool
is_rd(const struct shape *shape)
{
    return shape->opcode == IBV_WR_RDMA_READ
           || shape->opcode == IBV_WR_ATOMIC_FETCH_AND_ADD;
}

static uint32_t
header_size(const struct shape *shape)
{
    return shape->type == IBV_QPT_UD ? GRH : 0;
}

static void
post_recv(struct side *side, uint64_t index)
{
    struct ibv_sge sge = { (uintptr_t) side->memory.in, RECV_SIZE,
                           side->mr->lkey };
    struct ibv_recv_wr wr = { .wr_id = index, .sg_list = &sge, .num_sge = 1 };

    hca_check(!measured_recv(side->qps[index], &wr), "posting a receive");
}

static void
post_send(struct side *side, unsigned int index, bool signaled)
{
    const struct shape *shape = side->shape;
    struct side *peer = side->peer;
    struct ibv_qp *qp = side->qps[index];
    uintptr_t local = (uintptr_t) (is_rd(shape) ? side->memory.in
                                                : side->memory.out);
    uint32_t first = shape->two_sges ? shape->size / 2 : shape->size;
    struct ibv_sge sge[2] = { { local, first, side->mr->lkey },
                              { local + first, first, side->mr->lkey } };
    struct ibv_send_wr wr = {
        .opcode = shape->opcode,
        .sg_list = sge,
        .num_sge = shape->two_sges ? 2 : 1,
        .send_flags = (signaled ? IBV_SEND_SIGNALED : 0)
                      | (shape->is_inline ? IBV_SEND_INLINE : 0),
    };

    if (shape->type == IBV_QPT_UD) {
        wr.wr.ud.ah = side->ah;
        wr.wr.ud.remote_qpn = peer->qps[0]->qp_num;
        wr.wr.ud.remote_qkey = QKEY;
    } else if (shape->opcode == IBV_WR_ATOMIC_FETCH_AND_ADD) {
        wr.wr.atomic.remote_addr = (uintptr_t) peer->memory.out;
        wr.wr.atomic.rkey = peer->mr->rkey;
    } else {
        wr.wr.rdma.remote_addr = (uintptr_t) (is_rd(shape) ? peer->memory.out
                                                           : peer->memory.in);
        wr.wr.rdma.rkey = peer->mr->rkey;
    }
    hca_check(!(shape->extended ? measured_build(ibv_qp_to_qp_ex(qp), &wr)
                                : measured_send(qp, &wr)), "posting a send");
    side->n_signaled += signaled;
    peer->n_expected += !is_rd(shape) && shape->opcode != IBV_WR_RDMA_WRITE;
}

/* Polls 'cq' of 'side' once for up to 'n' completions, and replaces the
 * receives among them. */
static void
take(struct side *side, struct ibv_cq *cq, int n)
{
    const struct shape *shape = side->shape;
    struct ibv_wc wc[POLL];
    int got = side->cq_ex ? measured_poll_ex(side->cq_ex, n, wc)
                          : measured_poll(cq, n, wc);

    for (int i = 0; i < got; i++) {
        hca_check(wc[i].status == IBV_WC_SUCCESS, "a request");
        if (wc[i].opcode & IBV_WC_RECV) {
            hca_check(wc[i].byte_len == header_size(shape) + shape->size
                      && side->n_expected--, "a receive");
            post_recv(side, wc[i].wr_id);
        } else {
            hca_check(side->n_signaled-- > 0, "a send");
        }
    }
}

/* Polls 'side' once, as its application would while it waits. */
static void
poll_side(struct side *side)
{
    if (!side->shape->two_cqs) {
        take(side, side->recv_cq, POLL);
        return;
    }
    if (side->n_signaled) {
        take(side, side->send_cq, 1);
    }
    if (side->n_expected) {
        take(side, side->recv_cq, side->n_expected > 1 ? POLL : 1);
    }
}

/* Polls until 'side' has all its messages, or, with 'all', until both ends
 * have all their completions. */
static void
wait_for(struct side *side, bool all)
{
    struct side *peer = side->peer;
    unsigned int tries = 0;

    do {
        hca_check(tries++ < MAX_TRIES, side->shape->name);
        if (threads_run) {
            hca_wait();
        }
        take(side, side->recv_cq, POLL);
        if (all && !side->n_expected && peer->n_signaled) {
            take(peer, peer->send_cq, POLL);
        }
    } while (side->n_expected || (all && peer->n_signaled));
}

static void
settle(struct side pair[2])
{
    wait_for(&pair[0], true);
    wait_for(&pair[1], true);
}

/* The ends send in turn.  A READ or an atomic operation is answered by the
 * target's library, so the first end sends them all. */
static void
ping_pong(struct side pair[2], unsigned int n)
{
    bool rd = is_rd(pair->shape);

    for (unsigned int i = 0; i < n; i++) {
        struct side *side = &pair[rd ? 0 : i % 2];

        post_send(side, side->next_qp++ % side->n_qps, true);
        poll_side(side->peer);
        if (rd || side->peer->n_expected) {
            wait_for(rd ? side : side->peer, false);
        }
    }
}

/* The first end sends in bursts.  A burst fits the ring. */
static void
stream(struct side pair[2], unsigned int n)
{
    unsigned int n_qps = pair->n_qps;
    unsigned int n_fit = MAX_BURST_SIZE / pair->shape->size;
    unsigned int burst = is_rd(pair->shape) ? MAX_RD
                         : n_fit < DEPTH ? n_fit : DEPTH;
    unsigned int per_signal = n_qps > 1 ? 16 * n_qps : burst;

    for (unsigned int i = 0; i < n; i++) {
        post_send(&pair[0], i % n_qps, i % per_signal >= per_signal - n_qps);
        if (!((i + 1) % burst)) {
            wait_for(&pair[1], true);
        }
    }
}

/* Runs 'pattern', and checks that the data has arrived. */
static void
run(struct side pair[2], const char *name,
    void (*pattern)(struct side *, unsigned int))
{
    const struct shape *shape = pair->shape;
    struct side *to = &pair[!is_rd(shape)];

    pattern(pair, N_MESSAGES / 2);
    memset(to->memory.in, 0, sizeof to->memory.in);
    run_begins(shape->name, name);
    pattern(pair, N_MESSAGES);
    run_ends(N_MESSAGES);
    settle(pair);
    hca_check(!memcmp((uint8_t *) to->memory.in + header_size(shape),
                      to->peer->memory.out, shape->size), "comparing data");
}

static void
run_empty(const struct side *side)
{
    struct ibv_wc wc;

    run_begins("empty", "poll");
    for (unsigned int i = 0; i < N_MESSAGES; i++) {
        hca_check(!measured_poll(side->recv_cq, 1, &wc), "an empty poll");
    }
    run_ends(N_MESSAGES);
}

static struct ibv_qp *
create_qp(const struct side *side, const struct hca_end *end)
{
    const struct shape *shape = side->shape;
    struct ibv_qp_init_attr_ex init = {
        .send_cq = side->send_cq,
        .recv_cq = side->recv_cq,
        .srq = side->srq,
        .qp_type = shape->type,
        .cap = { DEPTH, DEPTH, 2, 1, shape->is_inline ? shape->size : 0 },
        .comp_mask = IBV_QP_INIT_ATTR_PD
                     | (shape->extended ? IBV_QP_INIT_ATTR_SEND_OPS_FLAGS : 0),
        .pd = end->pd,
        .send_ops_flags = IBV_QP_EX_WITH_SEND,
    };
    struct ibv_qp *qp = ibv_create_qp_ex(end->context, &init);

    hca_check(qp != NULL, "ibv_create_qp_ex");
    return qp;
}

static void
open_side(struct side *side, const struct hca_end *end)
{
    const struct shape *shape = side->shape;
    struct ibv_cq_init_attr_ex cq_attr = { .cqe = 4 * DEPTH,
                                           .wc_flags = IBV_WC_STANDARD_FLAGS };
    struct ibv_srq_init_attr srq_attr = { .attr = { DEPTH, 1 } };

    for (size_t i = 0; i < sizeof side->memory.out; i++) {
        ((uint8_t *) side->memory.out)[i] = i % 251 + 1;
    }
    side->mr = ibv_reg_mr(end->pd, &side->memory, sizeof side->memory,
                          IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_WRITE
                          | IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_ATOMIC);
    if (shape->extended) {
        side->cq_ex = ibv_create_cq_ex(end->context, &cq_attr);
        side->recv_cq = ibv_cq_ex_to_cq(side->cq_ex);
    } else {
        side->recv_cq = ibv_create_cq(end->context, 4 * DEPTH, NULL, NULL, 0);
    }
    side->send_cq = shape->two_cqs
                    ? ibv_create_cq(end->context, DEPTH, NULL, NULL, 0)
                    : side->recv_cq;
    side->srq = shape->srq ? ibv_create_srq(end->pd, &srq_attr) : NULL;
    hca_check(side->mr && side->recv_cq && side->send_cq
              && !side->srq == !shape->srq, "creating the queues");
    side->n_qps = shape->many_qps ? MAX_QPS : 1;
    for (unsigned int i = 0; i < side->n_qps; i++) {
        side->qps[i] = create_qp(side, end);
    }
}

/* Takes 'qp' to RTS, with the QP 'peer_qpn' at 'path' as its peer. */
static void
connect_qp(struct ibv_qp *qp, const struct ibv_ah_attr *path,
           uint32_t peer_qpn)
{
    struct ibv_qp_attr attr = qp_usual_attr(path->grh.dgid, peer_qpn);

    attr.qkey = QKEY;
    attr.timeout = 20;
    attr.max_rd_atomic = attr.max_dest_rd_atomic = MAX_RD;
    attr.qp_access_flags = IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_READ
                           | IBV_ACCESS_REMOTE_ATOMIC;
    hca_check(!qp_raise(qp, attr, IBV_QPS_INIT, IBV_QPS_RTS), "ibv_modify_qp");
}

/* Waits until the connected QP 'qp' has a path.  UC drops messages before. */
static void
wait_for_path(struct ibv_qp *qp)
{
    struct qp *core = fe_qp(qp)->core;

    for (int tries = 0; qp->qp_type != IBV_QPT_UD; tries++) {
        qp_lock(core);
        bool bound = core->bound == QP_BOUND;
        qp_unlock(core);
        if (bound) {
            return;
        }
        hca_check(tries < 10 * MAX_TRIES, "waiting for a path");
        hca_wait();
    }
}

/* Connects both ends for 'shape', and sends a message each way on each QP. */
static void
open_pair(struct side pair[2], const struct shape *shape)
{
    for (int i = 0; i < 2; i++) {
        pair[i].shape = shape;
        pair[i].peer = &pair[!i];
        open_side(&pair[i], &ends[i]);
    }
    for (int i = 0; i < 2; i++) {
        struct ibv_ah_attr path = { .is_global = 1, .port_num = 1 };

        fake_agent_gid(!i, path.grh.dgid.raw);
        pair[i].ah = ibv_create_ah(ends[i].pd, &path);
        for (unsigned int j = 0; j < pair->n_qps; j++) {
            connect_qp(pair[i].qps[j], &path, pair[!i].qps[j]->qp_num);
            for (int k = 0; k < (shape->many_qps ? 4 : DEPTH); k++) {
                post_recv(&pair[i], j);
            }
        }
    }
    for (unsigned int j = 0; j < 2 * pair->n_qps; j++) {
        wait_for_path(pair[j % 2].qps[j / 2]);
    }
    for (unsigned int j = 0; j < 2 * pair->n_qps; j++) {
        post_send(&pair[j % 2], j / 2, true);
    }
    settle(pair);
}

static void
stop_threads(void)
{
    for (int i = 0; i < 2; i++) {
        background_stop(fe_context(ends[i].context)->core);
    }
    threads_run = false;
}

/* Fills 'size' bytes of 'target' with 'value', and returns whether they are
 * there at once. */
static bool
write_value(const struct ibv_mr *target, uint8_t value, uint32_t size,
            bool signaled)
{
    struct ibv_sge sge = { (uintptr_t) ends[0].buf, size, ends[0].mr->lkey };
    struct ibv_send_wr wr = {
        .opcode = IBV_WR_RDMA_WRITE, .sg_list = &sge, .num_sge = 1,
        .send_flags = signaled ? IBV_SEND_SIGNALED : 0,
        .wr.rdma = { (uintptr_t) target->addr, target->rkey },
    };
    struct ibv_wc wc = { .status = IBV_WC_SUCCESS };

    memset(ends[0].buf, value, size);
    hca_check(!measured_send(ends[0].qp, &wr), "posting");

    bool is_there = !memcmp(target->addr, ends[0].buf, size);
    for (int i = 0; signaled && !measured_poll(ends[0].cq, 1, &wc); i++) {
        hca_check(i < MAX_TRIES, "waiting for a completion");
        is_there = false;
        hca_wait();
    }
    hca_check(wc.status == IBV_WC_SUCCESS, "a WRITE");
    return is_there;
}

static void
run_direct(const struct ibv_mr *target, const char *pattern,
           unsigned int per_signal)
{
    for (uint32_t size = 1; size <= 64; size++) {
        run_begins("direct-write", pattern);
        for (unsigned int i = 1; i <= N_DIRECT; i++) {
            hca_check(write_value(target, i, size, i % per_signal == 0),
                      "a direct copy");
        }
        run_ends(N_DIRECT);
    }
}

static void
count_direct(void)
{
    size_t size = 1 << 20;
    int fd = -1;

    direct_ends_open(ends);

    struct ibv_mr *target = hca_end_register(&ends[1], sealed_map(size, &fd),
                                             size);
    const struct counters_memory *counters
        = counters_memory(fe_context(ends[0].context)->core->counters);
    for (uint64_t i = 1, n = 0; !n; i++) {
        hca_check(i < MAX_TRIES, "waiting for direct copies");
        write_value(target, 0, 1, true);
        for (int j = 0; j < COUNTERS_N_DIRECT; j++) {
            n += counters->direct[j].n_copies;
        }
    }
    stop_threads();
    run_direct(target, "ping-pong", 1);
    run_direct(target, "stream", HCA_ENDS_DEPTH);
}

/* Gives a real device time, also an emulated one: polls that find nothing
 * would count.  Polls for zero entries keep the progress thread away from the
 * completion, and do not take it. */
static void
let_it_complete(void)
{
    uint64_t end_ns = clock_now_ns() + 20 * CLOCK_NS_PER_MS;

    while (clock_now_ns() < end_ns) {
        ibv_poll_cq(ends[0].cq, 0, NULL);
    }
}

static void
count_hca(unsigned int n)
{
    bool real = getenv("PVRDMA_TEST_HCA") != NULL;
    unsigned int n_empty = 0;

    hca_ends_open(ends);
    for (int i = 0; i < 20; i++) {      /* Until keys and regions are known. */
        write_value(ends[1].mr, 0, 8, true);
    }
    memset(ends[0].buf, 7, 8);

    struct ibv_sge sge = { (uintptr_t) ends[0].buf, 8, ends[0].mr->lkey };
    struct ibv_send_wr wr = {
        .opcode = IBV_WR_RDMA_WRITE, .send_flags = IBV_SEND_SIGNALED,
        .sg_list = &sge, .num_sge = 1,
        .wr.rdma = { (uintptr_t) ends[1].buf, ends[1].mr->rkey },
    };
    uint64_t before = hca_ends_n_sends();
    run_begins("hca-write", "ping-pong");
    for (unsigned int i = 0; i < n; i++) {
        struct ibv_wc wc;

        hca_check(!measured_send(ends[0].qp, &wr), "posting");
        if (real) {
            let_it_complete();
        }
        while (!measured_poll(ends[0].cq, 1, &wc)) {
            hca_check(real && n_empty++ < 100 * MAX_TRIES, "polling");
        }
        hca_check(wc.status == IBV_WC_SUCCESS, "a WRITE");
    }
    run_ends(n);
    hca_check((real || hca_ends_n_sends() - before == n)
              && !memcmp(ends[0].buf, ends[1].buf, 8), "what the device did");
}

static bool
is_wanted(const char *name, int argc, char *argv[])
{
    for (int i = 1; i < argc; i++) {
        if (!strcmp(argv[i], name)) {
            return true;
        }
    }
    return argc == 1;
}

static void
count_shapes(int argc, char *argv[])
{
    shm_ends_open(ends);
    for (size_t i = 0; i < N_SHAPES; i++) {
        if (!i || is_wanted(shapes[i].name, argc, argv)) {
            open_pair(sides[i], &shapes[i]);
        }
    }
    stop_threads();
    for (size_t i = 0; i < N_SHAPES; i++) {
        if (is_wanted(shapes[i].name, argc, argv)) {
            run(sides[i], "ping-pong", ping_pong);
            run(sides[i], "stream", stream);
        }
    }
    if (is_wanted("empty", argc, argv)) {
        run_empty(sides[0]);
    }
}

int
main(int argc, char *argv[])
{
    if (argc == 2 && !strcmp(argv[1], "--direct")) {
        count_direct();
    } else if (argc == 3 && !strcmp(argv[1], "--hca")) {
        count_hca(strtoul(argv[2], NULL, 10));
    } else {
        count_shapes(argc, argv);
    }
    (void) fflush(stdout);
    _exit(EXIT_SUCCESS);        /* The agent's thread runs on. */
}
