/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Shared receive queues, and SEND with invalidate. */

#include <errno.h>
#include <string.h>

#include "conformance/harness/conf.h"
#include "verbs/srq.h"

#define N_PEERS 2               /* Endpoints that send: a lane each. */
#define N_QPS 6
#define SLOT 4096

/* Some QPs of N_PEERS endpoints, connected to QPs of one that share 'srq'. */
struct shared {
    struct conf_ep *b, *a[N_PEERS];
    struct srq *srq;
    struct qp *qa[N_QPS], *qb[N_QPS];
    struct conf_ep *of[N_QPS];          /* Whose qa[] it is. */
};

static bool
shared_open(struct shared *s, uint32_t max_wr)
{
    struct conf_opts opts = conf_default_opts();

    memset(s, 0, sizeof *s);
    /* Room for all that a case sends: what was received may not be
     * acknowledged for long. */
    opts.max_send_wr = 512;
    s->b = conf_ep_open(0, 4 << 20);
    if (!s->b || !(s->srq = conf_srq(s->b, max_wr, 4))) {
        return false;
    }
    for (unsigned int i = 0; i < N_PEERS; i++) {
        s->a[i] = conf_ep_open(1 + i, 1 << 20);
        if (!s->a[i]) {
            return false;
        }
    }
    for (unsigned int i = 0; i < N_QPS; i++) {
        struct conf_opts with = opts;
        with.srq = s->srq;
        s->of[i] = s->a[i % N_PEERS];
        s->qa[i] = conf_qp_create(s->of[i], &opts);
        s->qb[i] = conf_qp_create(s->b, &with);
        if (!s->qa[i] || !s->qb[i]
            || !conf_connect(s->qa[i], 0, s->qb[i]->qpn, &opts)
            || !conf_connect(s->qb[i], s->of[i]->port, s->qa[i]->qpn,
                             &opts)) {
            return false;
        }
    }
    return true;
}

static void
shared_close(struct shared *s)
{
    CU_ASSERT_EQUAL(conf_srq_destroy(s->b, s->srq), EBUSY);
    for (unsigned int i = 0; i < N_QPS; i++) {
        conf_qp_destroy(s->b, s->qb[i]);
    }
    CU_ASSERT_EQUAL(conf_srq_destroy(s->b, s->srq), 0);
}

static int
post(struct shared *s, uint64_t wr_id, void *p, uint32_t size)
{
    struct sge sge = conf_sge(s->b, p, size);
    return conf_post_srq(s->b, s->srq, wr_id, &sge, 1);
}

/* Each message gets one receive, whole, on whichever QP and lane it comes;
 * those of one QP are received in order. */
static void
test_srq_many_qps(void)
{
    struct shared s;
    const uint32_t per_qp = conf_mode->drop_per_mille ? 30 : 300;
    uint32_t posted[N_QPS] = { 0 }, got[N_QPS] = { 0 }, done = 0;
    uint32_t n_recvs = 0;
    struct wc wc;

    REQUIRE(shared_open(&s, 64));
    while (n_recvs < 64) {
        REQUIRE(!post(&s, n_recvs, s.b->buf + n_recvs % 64 * SLOT, SLOT));
        n_recvs++;
    }
    while (done < per_qp * N_QPS) {
        for (uint32_t i = 0; i < N_QPS; i++) {
            uint8_t *p = s.of[i]->buf + i * SLOT * 8
                         + posted[i] % 8 * SLOT;
            uint32_t size = 40 + posted[i] % 5 * 800;
            if (posted[i] < per_qp && posted[i] < got[i] + 8) {
                conf_fill(p, size, i * 10000 + posted[i]);
                REQUIRE(!conf_send(s.qa[i], posted[i], p, size));
                posted[i]++;
            }
        }
        REQUIRE(conf_wait(s.b, &wc, conf_ms(10000)));
        REQUIRE(!wc.status && wc.opcode == WC_RECV);
        uint32_t i = 0;
        while (i < N_QPS && s.qb[i]->qpn != wc.qp_num) {
            i++;
        }
        REQUIRE(i < N_QPS);
        uint32_t size = 40 + got[i] % 5 * 800;
        uint8_t *p = s.b->buf + wc.wr_id % 64 * SLOT;
        REQUIRE(wc.byte_len == size);
        REQUIRE(conf_is_filled(p, size, i * 10000 + got[i]));
        got[i]++;
        done++;
        REQUIRE(!post(&s, wc.wr_id, p, SLOT));
    }
    for (uint32_t i = 0; i < N_PEERS; i++) {
        for (uint32_t j = 0; j < per_qp * N_QPS / N_PEERS; j++) {
            REQUIRE(conf_wait(s.a[i], &wc, conf_ms(10000)) && !wc.status);
        }
    }
    shared_close(&s);
}

/* Long messages of several QPs, which interleave, take a receive each. */
static void
test_srq_long_messages(void)
{
    struct shared s;
    REQUIRE(shared_open(&s, 8));
    for (uint32_t i = 0; i < N_QPS; i++) {
        REQUIRE(!post(&s, i, s.b->buf + i * 600000, 600000));
        conf_fill(s.of[i]->buf + i % 3 * 16, 500000, 77);
    }
    for (uint32_t i = 0; i < N_PEERS; i++) {
        conf_fill(s.a[i]->buf, 500000, 77 + i);
    }
    for (uint32_t i = 0; i < N_QPS; i++) {
        REQUIRE(!conf_send(s.qa[i], i, s.of[i]->buf, 500000));
    }
    for (uint32_t i = 0; i < N_QPS; i++) {
        struct wc wc;
        REQUIRE(conf_wait(s.b, &wc, conf_ms(10000)) && !wc.status);
        uint32_t j = 0;
        while (s.qb[j]->qpn != wc.qp_num) {
            j++;
        }
        REQUIRE(conf_is_filled(s.b->buf + wc.wr_id * 600000, 500000,
                               77 + j % N_PEERS));
    }
    shared_close(&s);
}

/* Which of the two that wait gets a receive first is not said. */
static void
test_srq_empty_waits(void)
{
    struct shared s;
    struct wc one, other;
    REQUIRE(shared_open(&s, 8));
    REQUIRE(!conf_send(s.qa[0], 1, s.a[0]->buf, 100));
    REQUIRE(!conf_send(s.qa[1], 2, s.a[1]->buf, 100));
    REQUIRE(conf_quiet(s.b, 10));
    REQUIRE(!post(&s, 5, s.b->buf, 100));
    REQUIRE(conf_wait(s.b, &one, conf_ms(2000)) && !one.status);
    REQUIRE(!post(&s, 6, s.b->buf + 4096, 100));
    REQUIRE(conf_wait(s.b, &other, conf_ms(2000)) && !other.status);
    REQUIRE(one.wr_id == 5 && other.wr_id == 6);
    REQUIRE(one.qp_num != other.qp_num);
    REQUIRE(conf_expect(s.a[0], 1, WC_SUCCESS));
    REQUIRE(conf_expect(s.a[1], 2, WC_SUCCESS));
    shared_close(&s);
}

/* The limit event comes once per arming. */
static void
test_srq_limit(void)
{
    struct shared s;
    REQUIRE(shared_open(&s, 8));
    for (uint32_t i = 0; i < 6; i++) {
        REQUIRE(!post(&s, i, s.b->buf + i * SLOT, 100));
    }
    REQUIRE(conf_srq_arm(s.b, s.srq, 9) == EINVAL);
    REQUIRE(!conf_srq_arm(s.b, s.srq, 4));
    REQUIRE(srq_limit(s.srq) == 4);
    for (uint32_t i = 0; i < 5; i++) {
        REQUIRE(atomic_load(&s.b->n_async) == (i > 2));
        REQUIRE(!conf_send(s.qa[i], i, s.of[i]->buf, 10));
        REQUIRE(conf_expect(s.b, i, WC_SUCCESS));
    }
    REQUIRE(conf_expect_event(s.b, EVENT_SRQ_LIMIT_REACHED));
    REQUIRE(!srq_limit(s.srq));
    REQUIRE(!conf_srq_arm(s.b, s.srq, 2));          /* At once: one is left. */
    REQUIRE(atomic_load(&s.b->n_async) == 2);
    shared_close(&s);
}

/* What it holds stays in order, whatever becomes of its size. */
static void
test_srq_resize(void)
{
    static const uint32_t sizes[] = { 7, 100, 9, 64, 8, 1000 };
    struct shared s;
    uint64_t posted = 0, got = 0;
    REQUIRE(shared_open(&s, 6));
    while (!post(&s, posted, s.b->buf + posted % 64 * 8, 8)) {
        posted++;
    }
    REQUIRE(posted == 6);
    REQUIRE(!srq_arm_limit(s.srq, 4));
    REQUIRE(srq_resize(s.srq, 5) == EINVAL);    /* It holds more. */
    REQUIRE(srq_resize(s.srq, 0) == EINVAL);
    REQUIRE(srq_resize(s.srq, 1 << 30) == EINVAL);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        REQUIRE(!srq_resize(s.srq, sizes[i]));
        REQUIRE(!post(&s, posted, s.b->buf + posted % 64 * 8, 8));
        posted++;
        for (int j = 0; j < 2; j++, got++) {
            REQUIRE(!conf_send(s.qa[0], got, s.a[0]->buf, 8));
            REQUIRE(conf_expect(s.b, got, WC_SUCCESS));
            REQUIRE(conf_expect(s.a[0], got, WC_SUCCESS));
            REQUIRE(!post(&s, posted, s.b->buf + posted % 64 * 8, 8));
            posted++;
        }
        REQUIRE(!conf_send(s.qa[0], got, s.a[0]->buf, 8));
        REQUIRE(conf_expect(s.b, got, WC_SUCCESS));
        REQUIRE(conf_expect(s.a[0], got, WC_SUCCESS));
        got++;
    }
    REQUIRE(posted - got == 6);
    shared_close(&s);
}

/* A QP that fails leaves the others' receives alone, and says that it takes
 * no more. */
static void
test_srq_one_qp_fails(void)
{
    struct shared s;
    struct qp_attr attr = { .state = QPS_ERR };
    REQUIRE(shared_open(&s, 8));
    for (uint32_t i = 0; i < 3; i++) {
        REQUIRE(!post(&s, i, s.b->buf + i * SLOT, 100));
    }
    REQUIRE(!conf_modify(s.qb[0], &attr, QP_STATE));
    REQUIRE(!conf_modify(s.qb[0], &attr, QP_STATE));
    REQUIRE(atomic_load(&s.b->n_async) == 1);
    REQUIRE(conf_expect_event(s.b, EVENT_QP_LAST_WQE_REACHED));
    REQUIRE(conf_quiet(s.b, 2));
    for (uint32_t i = 0; i < 3; i++) {
        REQUIRE(!conf_send(s.qa[1], i, s.a[1]->buf, 10));
        REQUIRE(conf_expect(s.b, i, WC_SUCCESS));
    }
    /* One that is too small is that QP's alone. */
    REQUIRE(!post(&s, 7, s.b->buf, 10));
    REQUIRE(!post(&s, 8, s.b->buf, 100));
    REQUIRE(!conf_send(s.qa[2], 9, s.a[0]->buf, 11));
    REQUIRE(conf_expect(s.b, 7, WC_LOC_LEN_ERR));
    REQUIRE(conf_expect(s.a[0], 9, WC_REM_INV_REQ_ERR));
    REQUIRE(!conf_send(s.qa[4], 10, s.a[0]->buf, 11));
    REQUIRE(conf_expect(s.b, 8, WC_SUCCESS));
    shared_close(&s);
}

/* No key of a memory region can be invalidated by a peer. */
static void
test_send_with_invalidate_refused(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 100));
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 2, .opcode = WR_SEND_WITH_INV, .imm = p.b->mr->key,
        .sge = { conf_sge(p.a, p.a->buf, 10) }, .n_sge = 1 }));
    REQUIRE(conf_expect(p.a, 2, WC_REM_ACCESS_ERR));
    REQUIRE(conf_expect(p.b, 1, WC_WR_FLUSH_ERR));
    REQUIRE(conf_expect_event(p.b, EVENT_QP_ACCESS_ERR));
}

const struct conf_case srq_cases[] = {
    CASE(test_srq_many_qps, ON_ALL),
    CASE(test_srq_long_messages, ON_ALL),
    CASE(test_srq_empty_waits, ON_ALL),
    CASE(test_srq_limit, ON_ALL),
    CASE_NOT_VM(test_srq_resize, ON_ALL, VM_NO_RESIZE),
    CASE(test_srq_one_qp_fails, NOT_LOSSY),
    CASE_NOT_VM(test_send_with_invalidate_refused, NOT_LOSSY,
                "the provider drops the key"),
    { 0 },
};
