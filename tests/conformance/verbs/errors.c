/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What must not work, and what it is answered with. */

#include <string.h>

#include "conformance/harness/conf.h"
#include "wire/counters.h"

#define GUARD 0xa6

/* Are these two flushed, a send and a receive?  In any order: the send may
 * have been posted after the QP failed. */
static bool
both_flushed(struct conf_ep *ep, uint64_t send_id, uint64_t recv_id)
{
    struct wc wc[2];

    return conf_wait(ep, &wc[0], conf_ms(2000))
           && conf_wait(ep, &wc[1], conf_ms(2000))
           && wc[0].status == WC_WR_FLUSH_ERR
           && wc[1].status == WC_WR_FLUSH_ERR
           && wc[0].wr_id + wc[1].wr_id == send_id + recv_id
           && (wc[0].wr_id == send_id || wc[0].wr_id == recv_id);
}

/* Receiver not ready. */

static void
test_rnr_receive_posted_later(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    conf_fill(p.a->buf, 3000, 1);
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 3000));
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 8));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(!conf_recv(p.qb, 3, p.b->buf, 4096));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
    REQUIRE(conf_quiet(p.a, 10));
    REQUIRE(!conf_recv(p.qb, 4, p.b->buf + 8192, 4096));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 4, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf, 3000, 1));
    REQUIRE(conf_is_filled(p.b->buf + 8192, 8, 1));
}

static void
test_rnr_write_with_immediate(void)
{
    struct conf_pair p;
    struct conf_wr wr = { .wr_id = 1, .opcode = WR_RDMA_WRITE_WITH_IMM,
                          .flags = WR_SIGNALED, .imm = 42, .n_sge = 1 };
    REQUIRE(conf_pair_open(&p, NULL));
    wr.sge[0] = conf_sge(p.a, p.a->buf, 200000);
    wr.remote_addr = (uintptr_t) p.b->buf;
    wr.rkey = p.b->mr->key;
    conf_fill(p.a->buf, 200000, 1);
    REQUIRE(!conf_post(p.qa, &wr));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(!conf_recv(p.qb, 3, NULL, 0));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf, 200000, 1));
}

/* A requester hears of a receive when it is posted, long before its RNR timer
 * ends, also in the middle of a message.  The fastest of some tries counts: a
 * busy machine may delay one, but the timer would delay each. */
static void
test_rnr_ends_with_the_receive(void)
{
    for (uint32_t size = 8; size <= 200000; size += 199992) {
        struct conf_opts opts = conf_default_opts();
        struct conf_pair p;
        struct conf_wr wr = { .wr_id = 1, .opcode = WR_RDMA_WRITE_WITH_IMM,
                              .flags = WR_SIGNALED, .n_sge = 1 };
        opts.min_rnr_timer = 0;         /* 655 ms. */
        REQUIRE(conf_pair_open(&p, &opts));
        REQUIRE(conf_roundtrip(&p));
        wr.sge[0] = conf_sge(p.a, p.a->buf, size);
        wr.remote_addr = (uintptr_t) p.b->buf;
        wr.rkey = p.b->mr->key;
        bool early = false;
        for (int i = 0; i < 10 && !early; i++) {
            uint64_t start_ns = clock_now_ns();
            REQUIRE(!conf_post(p.qa, &wr));
            REQUIRE(conf_quiet(p.a, 20));
            REQUIRE(!conf_recv(p.qb, 3, NULL, 0));
            REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
            early = clock_now_ns() - start_ns < 500 * CLOCK_NS_PER_MS;
            REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
        }
        REQUIRE(early);
    }
}

/* A request that cannot be sent waits for one that waits for a receive. */
static void
test_rnr_before_local_error(void)
{
    struct conf_pair p;
    struct sge bad;
    REQUIRE(conf_pair_open(&p, NULL));
    bad = conf_sge(p.a, p.a->buf, 64);
    bad.lkey ^= 1;
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 2, .opcode = WR_SEND, .sge = { bad }, .n_sge = 1 }));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(!conf_recv(p.qb, 9, p.b->buf, 64));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_LOC_PROT_ERR));
    REQUIRE(conf_expect(p.b, 9, WC_SUCCESS));
}

/* IBTA 9.7.5.2.8: as many retries as asked for, at least the time asked for
 * between them.  On a wire a slow responder also gets probes, and answers
 * them; test_requester_counts_rnr_naks() has the exact count there. */
static void
test_rnr_retries_are_counted(void)
{
    for (unsigned int n = 0; n <= 6; n += 3) {
        struct conf_opts opts = conf_default_opts();
        struct conf_pair p;
        opts.rnr_retry = n;
        opts.min_rnr_timer = 18;        /* 5.12 ms. */
        REQUIRE(conf_pair_open(&p, &opts));
        REQUIRE(!conf_recv(p.qa, 9, p.a->buf, 8));
        uint64_t start = clock_now_ns();
        REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));
        REQUIRE(!conf_send(p.qa, 2, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, 1, WC_RNR_RETRY_EXC_ERR));
        uint64_t took = clock_now_ns() - start;
        REQUIRE(both_flushed(p.a, 2, 9));
        uint64_t n_naks = atomic_load(&p.qb->row->rnr_naks);
        REQUIRE(conf_mode->streams == FAKE_ROCE ? n_naks > n
                                                : n_naks == n + 1);
        REQUIRE(took >= n * 5120 * CLOCK_NS_PER_US);
        REQUIRE(conf_state(p.qa) == QPS_ERR);
        REQUIRE(conf_state(p.qb) == QPS_RTS);
        conf_cleanup();
    }
}

/* Remote access. */

struct bad_write {
    uint64_t addr;
    uint32_t rkey, size;
};

/* Writes so, between two good requests, and expects to be refused. */
static void
refused(struct conf_pair *p, const struct bad_write *bad)
{
    struct conf_wr wr = {
        .wr_id = 2, .opcode = WR_RDMA_WRITE, .flags = 0,
        .sge = { conf_sge(p->a, p->a->buf, bad->size) }, .n_sge = 1,
        .remote_addr = bad->addr, .rkey = bad->rkey,
    };
    memset(p->b->buf, GUARD, 1 << 20);
    REQUIRE(!conf_recv(p->qa, 10, p->a->buf, 8));
    REQUIRE(!conf_recv(p->qb, 11, p->b->buf, 8));
    REQUIRE(!conf_recv(p->qb, 12, p->b->buf, 8));
    REQUIRE(!conf_write(p->qa, 1, p->a->buf, 8, p->b, p->b->buf + (2 << 20)));
    REQUIRE(!conf_post(p->qa, &wr));
    REQUIRE(!conf_send(p->qa, 3, p->a->buf, 8));
    REQUIRE(conf_expect(p->a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p->a, 2, WC_REM_ACCESS_ERR));
    REQUIRE(both_flushed(p->a, 3, 10));
    REQUIRE(conf_expect(p->b, 11, WC_WR_FLUSH_ERR));
    REQUIRE(conf_expect(p->b, 12, WC_WR_FLUSH_ERR));
    REQUIRE(conf_state(p->qa) == QPS_ERR);
    REQUIRE(conf_state(p->qb) == QPS_ERR);
    REQUIRE(conf_expect_event(p->b, EVENT_QP_ACCESS_ERR));
    REQUIRE(conf_is_byte(p->b->buf, 1 << 20, GUARD));
}

static void
test_write_wrong_key_or_range(void)
{
    for (int i = 0; i < 9; i++) {
        struct conf_pair p;
        REQUIRE(conf_pair_open(&p, NULL));
        uint64_t base = (uintptr_t) p.b->buf;
        uint32_t key = p.b->mr->key;
        struct mr *mr = conf_mr(p.b, p.b->buf, 4096, ACCESS_LOCAL_WRITE);
        struct mr *small = conf_mr(p.b, p.b->buf + 100, 100,
                                   ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE);
        const struct bad_write bad[] = {
            { base, key ^ 1, 8 },               /* Stale tag. */
            { base, key + 0x100000, 8 },        /* No such index. */
            { base, 0, 8 },
            { base - 1, key, 8 },
            { base + (4 << 20) - 7, key, 8 },
            { base + (4 << 20) - 65536, key, 200000 },
            { UINT64_MAX - 3, key, 8 },
            { base, mr->key, 8 },               /* No right. */
            { base + 99, small->key, 101 },
        };
        refused(&p, &bad[i]);
        conf_cleanup();
    }
}

static void
test_write_other_pd(void)
{
    struct conf_pair p;
    struct pd *pd;
    struct mr *mr;
    REQUIRE(conf_pair_open(&p, NULL));
    struct mr_extent extent = { p.b->buf, 4096 };
    REQUIRE(!pd_alloc(p.b->device, NULL, &pd));
    REQUIRE(!mr_reg(pd, &extent, 1, (uintptr_t) p.b->buf,
                    ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE, 0, NULL, &mr));
    refused(&p, &(struct bad_write) { (uintptr_t) p.b->buf, mr->key, 8 });
    CU_ASSERT_EQUAL(mr_dereg(mr), 0);
    CU_ASSERT_EQUAL(pd_dealloc(pd), 0);
}

static void
test_write_qp_without_right(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    opts.access = ACCESS_LOCAL_WRITE;
    REQUIRE(conf_pair_open(&p, &opts));
    memset(p.b->buf, GUARD, 4096);
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_REM_ACCESS_ERR));
    REQUIRE(conf_is_byte(p.b->buf, 4096, GUARD));
}

/* Has the peer refuse a WRITE with immediate of 'size' bytes. */
static bool
immediate_is_refused(struct conf_pair *p, uint32_t size)
{
    memset(p->b->buf, GUARD, size);
    return !conf_post(p->qa, &(struct conf_wr) {
               .wr_id = 1, .opcode = WR_RDMA_WRITE_WITH_IMM,
               .sge = { conf_sge(p->a, p->a->buf, size) }, .n_sge = 1,
               .remote_addr = (uintptr_t) p->b->buf,
               .rkey = p->b->mr->key ^ 1 })
           && conf_expect(p->a, 1, WC_REM_ACCESS_ERR)
           && conf_is_byte(p->b->buf, size, GUARD);
}

/* The receive reports the error, in place of an event.  In RoCE only the last
 * packet of a message shows that it has an immediate. */
static void
test_write_immediate_wrong_key(void)
{
    for (uint32_t size = 8; size <= 200000; size += 199992) {
        bool is_hidden = size > 8 && conf_mode->streams == FAKE_ROCE;
        struct conf_pair p;
        REQUIRE(conf_pair_open(&p, NULL));
        REQUIRE(!conf_recv(p.qb, 2, NULL, 0) && !conf_recv(p.qb, 3, NULL, 0));
        REQUIRE(immediate_is_refused(&p, size));
        REQUIRE(conf_expect(p.b, 2, is_hidden ? WC_WR_FLUSH_ERR
                                              : WC_LOC_ACCESS_ERR));
        REQUIRE(conf_expect(p.b, 3, WC_WR_FLUSH_ERR));
        REQUIRE(conf_state(p.qb) == QPS_ERR);
        REQUIRE(is_hidden ? conf_expect_event(p.b, EVENT_QP_ACCESS_ERR)
                          : !p.b->async[EVENT_QP_ACCESS_ERR]);
        conf_cleanup();
    }
}

static void
test_write_immediate_wrong_key_no_receive(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(immediate_is_refused(&p, 8));
    REQUIRE(conf_expect_event(p.b, EVENT_QP_ACCESS_ERR));
    REQUIRE(conf_quiet(p.b, 5));
}

/* It takes one receive of an SRQ.  The next is left for another QP. */
static void
test_write_immediate_wrong_key_srq(void)
{
    const struct conf_opts plain = conf_default_opts();
    struct conf_opts shared = plain;
    struct conf_pair p, pairs[2];
    REQUIRE(conf_pair_open(&p, NULL));
    shared.srq = conf_srq(p.b, 4, 1);
    REQUIRE(shared.srq);
    for (int i = 0; i < 2; i++) {
        struct qp *qa = conf_qp_create(p.a, &plain);
        struct qp *qb = conf_qp_create(p.b, &shared);
        REQUIRE(qa && qb && conf_connect(qa, p.b->port, qb->qpn, &plain)
                && conf_connect(qb, p.a->port, qa->qpn, &plain));
        REQUIRE(!conf_post_srq(p.b, shared.srq, 2 + i, NULL, 0));
        pairs[i] = (struct conf_pair) { p.a, p.b, qa, qb };
    }
    REQUIRE(immediate_is_refused(&pairs[0], 8));
    REQUIRE(conf_expect(p.b, 2, WC_LOC_ACCESS_ERR));
    REQUIRE(!conf_send(pairs[1].qa, 4, p.a->buf, 0));
    REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
    conf_qp_destroy(p.b, pairs[0].qb);
    conf_qp_destroy(p.b, pairs[1].qb);
    REQUIRE(!conf_srq_destroy(p.b, shared.srq));
}

/* Receives that are too small, and local keys. */

static void
test_receive_too_small(void)
{
    static const uint32_t sizes[] = { 1, 65, 4097, 65537, 200000 };
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        struct conf_pair p;
        REQUIRE(conf_pair_open(&p, NULL));
        memset(p.b->buf, GUARD, 1 << 20);
        REQUIRE(!conf_recv(p.qb, 1, p.b->buf, sizes[i] - 1));
        REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 1 << 20));
        REQUIRE(!conf_send(p.qa, 3, p.a->buf, sizes[i]));
        REQUIRE(!conf_send(p.qa, 4, p.a->buf, 1));
        REQUIRE(conf_expect(p.a, 3, WC_REM_INV_REQ_ERR));
        REQUIRE(conf_expect(p.a, 4, WC_WR_FLUSH_ERR));
        REQUIRE(conf_expect(p.b, 1, WC_LOC_LEN_ERR));
        REQUIRE(conf_expect(p.b, 2, WC_WR_FLUSH_ERR));
        REQUIRE(conf_is_byte(p.b->buf + sizes[i] - 1,
                             (1 << 20) - sizes[i] + 1, GUARD));
        conf_cleanup();
    }
}

static void
test_send_wrong_local_key(void)
{
    for (int i = 0; i < 3; i++) {
        struct conf_pair p;
        struct sge bad;
        REQUIRE(conf_pair_open(&p, NULL));
        bad = conf_sge(p.a, p.a->buf, 64);
        bad.lkey ^= i == 0 ? 1 : 0;
        bad.addr -= i == 1 ? 1 : 0;
        bad.addr += i == 2 ? (4 << 20) - 63 : 0;
        REQUIRE(!conf_recv(p.qb, 9, p.b->buf, 64));
        REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = 2, .opcode = WR_SEND, .sge = { bad }, .n_sge = 1 }));
        REQUIRE(!conf_send(p.qa, 3, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
        REQUIRE(conf_expect(p.a, 2, WC_LOC_PROT_ERR));
        REQUIRE(conf_expect(p.a, 3, WC_WR_FLUSH_ERR));
        REQUIRE(conf_expect(p.b, 9, WC_SUCCESS));
        REQUIRE(conf_quiet(p.b, 5));
        REQUIRE(conf_state(p.qa) == QPS_ERR);
        conf_cleanup();
    }
}

static void
test_receive_wrong_local_key(void)
{
    struct conf_pair p;
    struct sge bad;
    REQUIRE(conf_pair_open(&p, NULL));
    bad = conf_sge(p.b, p.b->buf, 64);
    bad.lkey ^= 1;
    REQUIRE(!conf_post_recv(p.qb, 1, &bad, 1));
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 64));
    REQUIRE(conf_expect(p.b, 1, WC_LOC_PROT_ERR));
    REQUIRE(conf_expect(p.a, 2, WC_REM_OP_ERR));
}

/* A region without the local right may not be received into. */
static void
test_receive_read_only_region(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    struct mr *mr = conf_mr(p.b, p.b->buf, 4096, 0);
    struct sge bad = { (uintptr_t) p.b->buf, 64, mr->key };
    memset(p.b->buf, GUARD, 4096);
    REQUIRE(!conf_post_recv(p.qb, 1, &bad, 1));
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 64));
    REQUIRE(conf_expect(p.b, 1, WC_LOC_PROT_ERR));
    REQUIRE(conf_expect(p.a, 2, WC_REM_OP_ERR));
    REQUIRE(conf_is_byte(p.b->buf, 4096, GUARD));
}

/* When mr_dereg() has returned, no byte changes any more. */
static void
test_dereg_in_use_by_peer(void)
{
    for (int round = 0; round < 20; round++) {
        struct conf_pair p;
        struct mr *mr;
        struct wc wc;
        REQUIRE(conf_pair_open(&p, NULL));
        mr = conf_mr(p.b, p.b->buf, 1 << 20,
                     ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE);
        REQUIRE(mr != NULL);
        conf_fill(p.a->buf, 1 << 20, 1);
        for (uint32_t i = 0; i < 64; i++) {
            REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
                .wr_id = i, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
                .sge = { conf_sge(p.a, p.a->buf, 1 << 20) }, .n_sge = 1,
                .remote_addr = (uintptr_t) p.b->buf, .rkey = mr->key }));
        }
        for (int i = 0; i < round * 20; i++) {
            conf_pump();
        }
        REQUIRE(!conf_mr_dereg(p.b, mr));
        memset(p.b->buf, GUARD, 1 << 20);
        uint32_t n = 0;
        do {
            REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
            REQUIRE(wc.wr_id == n++);
        } while (!wc.status && n < 64);
        REQUIRE(!wc.status || wc.status == WC_REM_ACCESS_ERR);
        REQUIRE(conf_is_byte(p.b->buf, 1 << 20, GUARD));
        conf_cleanup();
    }
}

const struct conf_case rnr_cases[] = {
    CASE(test_rnr_receive_posted_later, ON_ALL),
    CASE(test_rnr_write_with_immediate, ON_ALL),
    CASE(test_rnr_ends_with_the_receive, NOT_HCA | NOT_LOSSY | NOT_ROCE),
    CASE(test_rnr_before_local_error, ON_ALL),
    CASE(test_rnr_retries_are_counted, NOT_HCA | NOT_LOSSY | NOT_RELOADED),
    { 0 },
};

const struct conf_case access_cases[] = {
    CASE(test_write_wrong_key_or_range, NOT_LOSSY),
    CASE(test_write_other_pd, NOT_LOSSY | NOT_RELOADED),
    CASE(test_write_qp_without_right, NOT_LOSSY),
    CASE(test_write_immediate_wrong_key, NOT_LOSSY | NOT_HCA),
    CASE(test_write_immediate_wrong_key_no_receive, NOT_LOSSY),
    CASE(test_write_immediate_wrong_key_srq,
         NOT_LOSSY | NOT_HCA | NOT_RELOADED),
    CASE(test_receive_too_small, NOT_LOSSY),
    CASE(test_send_wrong_local_key, ON_ALL),
    CASE(test_receive_wrong_local_key, NOT_LOSSY),
    CASE(test_receive_read_only_region, NOT_LOSSY),
    CASE(test_dereg_in_use_by_peer, NOT_LOSSY),
    { 0 },
};
