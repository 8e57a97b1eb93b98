/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Memory windows: who may use which bytes under which key, and when no
 * longer. */

#include <errno.h>
#include <string.h>

#include "conformance/harness/conf-mw.h"

static void
test_mw_gives_access_to_its_bytes_only(void)
{
    for (int i = 0; i < 6; i++) {
        struct windowed w;
        uint64_t addr;
        REQUIRE(conf_windowed_open(&w, QP_RC, i % 2 ? MW_TYPE_2 : MW_TYPE_1));
        REQUIRE(conf_bind_usual(&w, RIGHTS));
        addr = (uintptr_t) w.p.b->buf + AT;
        conf_fill(w.p.a->buf, SIZE + 1, i);
        REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE, SIZE, addr,
                                mw_key(w.mw), 1));
        REQUIRE(conf_expect(w.p.a, 1, WC_SUCCESS));
        REQUIRE(conf_is_byte(w.p.b->buf, AT, GUARD));
        REQUIRE(conf_is_filled(w.p.b->buf + AT, SIZE, i));
        REQUIRE(conf_is_byte(w.p.b->buf + AT + SIZE, 1000, GUARD));
        memset(w.p.a->buf, 0, SIZE);
        REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_READ, SIZE, addr,
                                mw_key(w.mw), 2));
        REQUIRE(conf_expect(w.p.a, 2, WC_SUCCESS));
        REQUIRE(conf_is_filled(w.p.a->buf, SIZE, i));
        /* One byte before it, one behind it, one too many. */
        REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE,
                                i / 2 == 2 ? SIZE + 1 : 1,
                                i / 2 == 0 ? addr - 1
                                : i / 2 == 1 ? addr + SIZE : addr,
                                mw_key(w.mw), 3));
        REQUIRE(conf_expect(w.p.a, 3, WC_REM_ACCESS_ERR));
        REQUIRE(conf_is_byte(w.p.b->buf, AT, GUARD));
        REQUIRE(conf_is_byte(w.p.b->buf + AT + SIZE, 1000, GUARD));
        conf_cleanup();
    }
}

static void
test_mw_rights_are_its_own(void)
{
    static const struct {
        uint32_t access;
        enum wr_opcode opcode;
        bool ok;
    } cases[] = {
        { ACCESS_REMOTE_READ, WR_RDMA_READ, true },
        { ACCESS_REMOTE_READ, WR_RDMA_WRITE, false },
        { ACCESS_REMOTE_WRITE, WR_RDMA_WRITE, true },
        { ACCESS_REMOTE_WRITE, WR_RDMA_READ, false },
        { RIGHTS, WR_ATOMIC_FETCH_AND_ADD, false },
        { ACCESS_REMOTE_ATOMIC, WR_ATOMIC_FETCH_AND_ADD, true },
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct windowed w;
        uint64_t value, addr;
        REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
        REQUIRE(conf_bind_usual(&w, cases[i].access));
        addr = (uintptr_t) w.p.b->buf + AT;
        REQUIRE(!conf_post(w.p.qa, &(struct conf_wr) {
            .wr_id = 1, .opcode = cases[i].opcode, .flags = WR_SIGNALED,
            .sge = { conf_sge(w.p.a, w.p.a->buf, 8) }, .n_sge = 1,
            .remote_addr = addr, .rkey = mw_key(w.mw), .compare_add = 1 }));
        REQUIRE(conf_expect(w.p.a, 1, cases[i].ok ? WC_SUCCESS
                                                  : WC_REM_ACCESS_ERR));
        memcpy(&value, w.p.b->buf + AT, sizeof value);
        REQUIRE(cases[i].opcode != WR_ATOMIC_FETCH_AND_ADD
                || value == UINT64_C(0xa6a6a6a6a6a6a6a6) + cases[i].ok);
        conf_cleanup();
    }
}

/* A window's key is no local key, and its region's no remote one. */
static void
test_mw_key_is_no_local_key(void)
{
    struct windowed w;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_1));
    REQUIRE(conf_bind_usual(&w, RIGHTS));
    struct sge bad = { (uintptr_t) w.p.b->buf + AT, 8, mw_key(w.mw) };
    REQUIRE(!conf_recv(w.p.qa, 1, w.p.a->buf, 8));
    REQUIRE(!conf_post(w.p.qb, &(struct conf_wr) {
        .wr_id = 2, .opcode = WR_SEND, .sge = { bad }, .n_sge = 1 }));
    REQUIRE(conf_expect(w.p.b, 2, WC_LOC_PROT_ERR));
}

static void
test_mw_zero_based(void)
{
    struct windowed w;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
    REQUIRE(conf_bind_usual(&w, RIGHTS | ACCESS_ZERO_BASED));
    conf_fill(w.p.a->buf, SIZE, 5);
    REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE, SIZE, 0,
                            mw_key(w.mw), 1));
    REQUIRE(conf_expect(w.p.a, 1, WC_SUCCESS));
    REQUIRE(conf_is_byte(w.p.b->buf, AT, GUARD));
    REQUIRE(conf_is_filled(w.p.b->buf + AT, SIZE, 5));
    REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_READ, 1, SIZE, mw_key(w.mw),
                            2));
    REQUIRE(conf_expect(w.p.a, 2, WC_REM_ACCESS_ERR));
}

/* Type 1: another bind makes the old key stale, and moves the window. */
static void
test_mw_rebind_makes_old_key_stale(void)
{
    struct windowed w;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_1));
    uint64_t addr = (uintptr_t) w.p.b->buf + AT;
    uint32_t first = mw_key(w.mw);
    REQUIRE(conf_bind_usual(&w, RIGHTS));
    uint32_t second = mw_key(w.mw);
    REQUIRE(second != first && second >> 8 == first >> 8);
    REQUIRE(!conf_post_bind(w.p.qb, w.mw, w.mr, addr + 100, SIZE, RIGHTS, 2));
    REQUIRE(conf_expect(w.p.b, 2, WC_SUCCESS));
    REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE, SIZE, addr + 100,
                            mw_key(w.mw), 3));
    REQUIRE(conf_expect(w.p.a, 3, WC_SUCCESS));
    REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE, 8, addr + 100,
                            second, 4));
    REQUIRE(conf_expect(w.p.a, 4, WC_REM_ACCESS_ERR));
}

/* Type 1: a bind of no bytes takes it all back. */
static void
test_mw_bind_of_nothing_unbinds(void)
{
    struct windowed w;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_1));
    REQUIRE(conf_bind_usual(&w, RIGHTS));
    REQUIRE(mr_dereg(w.mr) == EBUSY);
    REQUIRE(!conf_post_bind(w.p.qb, w.mw, NULL, 0, 0, 0, 2));
    REQUIRE(conf_expect(w.p.b, 2, WC_SUCCESS));
    REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE, 8,
                            (uintptr_t) w.p.b->buf + AT, mw_key(w.mw), 3));
    REQUIRE(conf_expect(w.p.a, 3, WC_REM_ACCESS_ERR));
    REQUIRE(conf_mr_dereg(w.p.b, w.mr) == 0);
}

/* Type 2 is for the QP that bound it alone; type 1 for all of the domain. */
static void
test_mw_type_2_is_bound_to_its_qp(void)
{
    for (int type = MW_TYPE_1; type <= MW_TYPE_2; type++) {
        struct windowed w;
        struct conf_pair q;
        uint64_t addr;
        REQUIRE(conf_windowed_open(&w, QP_RC, type));
        REQUIRE(conf_pair_more(&w.p, &q, NULL));
        REQUIRE(conf_bind_usual(&w, RIGHTS));
        addr = (uintptr_t) w.p.b->buf + AT;
        REQUIRE(!conf_post_rdma(q.a, q.qa, WR_RDMA_WRITE, 8, addr,
                                mw_key(w.mw), 1));
        REQUIRE(conf_expect(q.a, 1, type == MW_TYPE_1 ? WC_SUCCESS
                                                      : WC_REM_ACCESS_ERR));
        REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE, 8, addr,
                                mw_key(w.mw), 2));
        REQUIRE(conf_expect(w.p.a, 2, WC_SUCCESS));
        conf_cleanup();
    }
}

static void
test_mw_bind_errors(void)
{
    enum { PLAIN_REGION, NO_LOCAL_WRITE, BEHIND, BEFORE, OTHER_PD, VALID,
           NOTHING, LOCAL_RIGHT, ZERO_BASED_REGION, NO_WINDOW, N };

    for (int i = 0; i < N; i++) {
        struct windowed w;
        struct conf_ep *b;
        struct mr *mr;
        struct pd *pd = NULL;
        REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
        b = w.p.b;
        uint64_t addr = (uintptr_t) b->buf + AT;
        uint32_t access = i == LOCAL_RIGHT ? ACCESS_LOCAL_WRITE : RIGHTS;
        mr = i == PLAIN_REGION ? b->mr
             : i == NO_LOCAL_WRITE ? conf_mr(b, b->buf, REGION,
                                             ACCESS_MW_BIND)
             : i == ZERO_BASED_REGION ? conf_mr(b, b->buf, REGION,
                                                ACCESS_MW_BIND
                                                | ACCESS_LOCAL_WRITE
                                                | ACCESS_ZERO_BASED)
             : w.mr;
        struct mw *mw = w.mw;
        if (i == OTHER_PD) {
            REQUIRE(!pd_alloc(b->device, NULL, &pd));
            REQUIRE(!mw_alloc(pd, MW_TYPE_2, NULL, &mw));
        } else if (i == VALID) {
            REQUIRE(conf_bind_usual(&w, RIGHTS));
        }
        if (i == NO_WINDOW) {
            REQUIRE(!conf_post(w.p.qb, &(struct conf_wr) {
                .wr_id = 1, .opcode = WR_BIND_MW, .rkey = w.mr->key,
                .remote_addr = addr, .mw_length = 8,
                .mw_lkey = w.mr->key, .mw_access = RIGHTS }));
        } else {
            REQUIRE(!conf_post_bind(w.p.qb, mw, mr,
                                    i == BEHIND ? addr + REGION - AT - SIZE + 1
                                    : i == BEFORE ? addr - AT - 1 : addr,
                                    i == NOTHING ? 0 : SIZE, access, 1));
        }
        REQUIRE(!conf_send(w.p.qb, 2, b->buf, 8));
        REQUIRE(conf_expect(b, 1, WC_MW_BIND_ERR));
        REQUIRE(conf_expect(b, 2, WC_WR_FLUSH_ERR));
        REQUIRE(conf_state(w.p.qb) == QPS_ERR);
        if (pd) {
            REQUIRE(!mw_dealloc(mw) && !pd_dealloc(pd));
        }
        conf_cleanup();
    }
}

/* A bind that fails does so after what was posted before has completed. */
static void
test_mw_bind_error_in_its_turn(void)
{
    struct windowed w;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
    for (uint64_t i = 0; i < 4; i++) {
        REQUIRE(!conf_recv(w.p.qa, 10 + i, w.p.a->buf, 100000));
        REQUIRE(!conf_send(w.p.qb, i, w.p.b->buf, 100000));
    }
    REQUIRE(!conf_post_bind(w.p.qb, w.mw, w.p.b->mr, (uintptr_t) w.p.b->buf, 8,
                            RIGHTS, 4));
    REQUIRE(!conf_send(w.p.qb, 5, w.p.b->buf, 8));
    for (uint64_t i = 0; i < 4; i++) {
        REQUIRE(conf_expect(w.p.b, i, WC_SUCCESS));
    }
    REQUIRE(conf_expect(w.p.b, 4, WC_MW_BIND_ERR));
    REQUIRE(conf_expect(w.p.b, 5, WC_WR_FLUSH_ERR));
    for (uint64_t i = 0; i < 4; i++) {
        REQUIRE(conf_expect(w.p.a, 10 + i, WC_SUCCESS));
    }
}

/* Bind, tell the peer the key, take it back, all in one go: in that order,
 * also where messages are repeated. */
static void
test_mw_binds_in_order_with_sends(void)
{
    enum { ROUNDS = 60 };
    struct windowed w;
    struct wc wc;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
    uint64_t addr = (uintptr_t) w.p.b->buf + AT;
    for (uint32_t i = 0; i < ROUNDS; i++) {
        uint32_t key = (mw_key(w.mw) & ~0xffu) | ((mw_key(w.mw) + 1) & 0xff);
        REQUIRE(!conf_recv(w.p.qa, 5, NULL, 0));
        REQUIRE(!conf_recv(w.p.qa, 7, w.p.a->buf + SIZE, 8));
        REQUIRE(!conf_recv(w.p.qb, 6, NULL, 0));
        REQUIRE(!conf_send(w.p.qb, 1, w.p.b->buf, 0));
        REQUIRE(!conf_post_bind(w.p.qb, w.mw, w.mr, addr, SIZE, RIGHTS, 2));
        REQUIRE(!conf_post(w.p.qb, &(struct conf_wr) {
            .wr_id = 3, .opcode = WR_SEND, .flags = WR_SIGNALED | WR_INLINE,
            .sge = { { (uintptr_t) &key, sizeof key, 0 } }, .n_sge = 1 }));
        for (uint64_t j = 1; j <= 3; j++) {
            REQUIRE(conf_wait(w.p.b, &wc, conf_ms(4000)));
            REQUIRE(wc.wr_id == j && !wc.status);
            REQUIRE(j != 2 || wc.opcode == WC_BIND_MW);
        }
        REQUIRE(conf_expect(w.p.a, 5, WC_SUCCESS));
        REQUIRE(conf_expect(w.p.a, 7, WC_SUCCESS));
        REQUIRE(!memcmp(w.p.a->buf + SIZE, &key, sizeof key));
        conf_fill(w.p.a->buf, SIZE, i);
        REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE, SIZE, addr, key,
                                4));
        REQUIRE(!conf_post(w.p.qa, &(struct conf_wr) {
            .wr_id = 8, .opcode = WR_SEND_WITH_INV, .imm = key,
            .flags = WR_SIGNALED }));
        REQUIRE(conf_expect(w.p.a, 4, WC_SUCCESS));
        REQUIRE(conf_expect(w.p.a, 8, WC_SUCCESS));
        REQUIRE(conf_wait(w.p.b, &wc, conf_ms(4000)));
        REQUIRE(wc.wr_id == 6 && !wc.status && wc.opcode == WC_RECV);
        REQUIRE(wc.wc_flags & WC_WITH_INV && wc.imm == key);
        REQUIRE(conf_is_filled(w.p.b->buf + AT, SIZE, i));
    }
}

static void
test_mw_local_invalidate(void)
{
    struct windowed w;
    struct wc wc;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
    REQUIRE(conf_bind_usual(&w, RIGHTS));
    REQUIRE(mr_dereg(w.mr) == EBUSY);
    REQUIRE(!conf_post(w.p.qb, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_LOCAL_INV, .flags = WR_SIGNALED,
        .imm = mw_key(w.mw) }));
    REQUIRE(conf_wait(w.p.b, &wc, conf_ms(2000)));
    REQUIRE(wc.wr_id == 1 && !wc.status && wc.opcode == WC_LOCAL_INV);
    /* Free: it can be bound again. */
    uint32_t old = mw_key(w.mw);
    REQUIRE(conf_bind_usual(&w, RIGHTS));
    REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE, 8,
                            (uintptr_t) w.p.b->buf + AT, mw_key(w.mw), 2));
    REQUIRE(conf_expect(w.p.a, 2, WC_SUCCESS));
    REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_READ, 8,
                            (uintptr_t) w.p.b->buf + AT, old, 3));
    REQUIRE(conf_expect(w.p.a, 3, WC_REM_ACCESS_ERR));
}

/* One that is executed behind a SEND completes with it, also if the peer says
 * that it has that in an answer. */
static void
test_mw_invalidate_behind_a_send(void)
{
    struct windowed w;
    struct wc wc;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
    REQUIRE(conf_roundtrip(&w.p));
    for (int i = 0; i < 20; i++) {
        REQUIRE(conf_bind_usual(&w, RIGHTS));
        REQUIRE(!conf_recv(w.p.qa, 5, w.p.a->buf, 8));
        REQUIRE(!conf_recv(w.p.qb, 9, w.p.b->buf, 8));
        REQUIRE(!conf_send(w.p.qb, 1, w.p.b->buf, 8));
        REQUIRE(!conf_post(w.p.qb, &(struct conf_wr) {
            .wr_id = 2, .opcode = WR_LOCAL_INV, .flags = WR_SIGNALED,
            .imm = mw_key(w.mw) }));
        while (!conf_poll(w.p.a, w.p.a->cq, 1, &wc)) {
            continue;
        }
        REQUIRE(!conf_send(w.p.qa, 6, w.p.a->buf, 8));
        /* The answer may arrive before the invalidation's turn has come: the
         * two queues' completions have no order between them. */
        uint64_t next_sent = 1;
        bool received = false;
        for (int j = 0; j < 3; j++) {
            REQUIRE(conf_wait(w.p.b, &wc, conf_ms(2000)) && !wc.status);
            REQUIRE(wc.wr_id == (wc.opcode == WC_RECV ? 9 : next_sent++));
            REQUIRE(wc.opcode != WC_RECV || !received);
            received |= wc.opcode == WC_RECV;
        }
        REQUIRE(conf_expect(w.p.a, 6, WC_SUCCESS));
    }
}

/* Neither a region's key, nor a type 1 window's, nor a stale one can be
 * invalidated; nor, by a peer, that of another QP's window. */
static void
test_mw_invalidate_errors(void)
{
    for (int i = 0; i < 7; i++) {
        bool remote = i < 4;
        struct windowed w;
        struct conf_pair q;
        REQUIRE(conf_windowed_open(&w, QP_RC, i % 4 == 1 ? MW_TYPE_1
                                                         : MW_TYPE_2));
        REQUIRE(conf_pair_more(&w.p, &q, NULL));
        REQUIRE(conf_bind_usual(&w, RIGHTS));
        uint32_t key = i % 4 == 0 ? w.mr->key
                       : i % 4 == 2 ? mw_key(w.mw) ^ 1 : mw_key(w.mw);
        struct conf_pair *p = i % 4 == 3 ? &q : &w.p;
        if (remote) {
            REQUIRE(!conf_recv(p->qb, 9, p->b->buf, 8));
            REQUIRE(!conf_post(p->qa, &(struct conf_wr) {
                .wr_id = 1, .opcode = WR_SEND_WITH_INV, .imm = key }));
            REQUIRE(conf_expect(p->a, 1, WC_REM_ACCESS_ERR));
            REQUIRE(conf_expect(p->b, 9, WC_WR_FLUSH_ERR));
        } else {
            REQUIRE(!conf_post(p->qb, &(struct conf_wr) {
                .wr_id = 1, .opcode = WR_LOCAL_INV, .imm = key }));
            REQUIRE(conf_expect(p->b, 1, WC_MW_BIND_ERR));
        }
        /* It is still there. */
        REQUIRE(mr_dereg(w.mr) == EBUSY);
        conf_cleanup();
    }
}

/* With FENCE a window is not taken back while READs are under way. */
static void
test_mw_fence_before_invalidate(void)
{
    struct windowed w;
    struct wc wc;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
    REQUIRE(conf_bind_usual(&w, RIGHTS));
    for (uint64_t i = 0; i < 20; i++) {
        uint64_t id = 2 * i;
        REQUIRE(!conf_post_rdma(w.p.b, w.p.qb, WR_RDMA_READ, 100000,
                                (uintptr_t) w.p.a->buf, w.p.a->mr->key, id));
        REQUIRE(!conf_post(w.p.qb, &(struct conf_wr) {
            .wr_id = id + 1, .opcode = WR_LOCAL_INV, .imm = mw_key(w.mw),
            .flags = WR_SIGNALED | WR_FENCE }));
        /* Once it is taken back, the READ has completed. */
        bool taken = !mw_key(w.mw);
        REQUIRE(conf_wait(w.p.b, &wc, taken ? 0 : conf_ms(4000)));
        REQUIRE(wc.wr_id == id && !wc.status);
        REQUIRE(conf_wait(w.p.b, &wc, conf_ms(4000)));
        REQUIRE(wc.wr_id == id + 1 && !wc.status);
        REQUIRE(conf_bind_usual(&w, RIGHTS));
    }
}

/* Binding needs no peer, and no path to one. */
static void
test_mw_bind_before_the_peer_is_there(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_ep *ep = conf_ep_open(0, REGION);
    REQUIRE(ep != NULL);
    struct qp *qp = conf_qp_create(ep, &opts);
    struct mw *mw = conf_mw(ep, MW_TYPE_1);
    struct mr *mr = conf_mr(ep, ep->buf, REGION,
                            ACCESS_LOCAL_WRITE | ACCESS_MW_BIND);
    REQUIRE(qp && mw && mr && conf_connect(qp, 1, 0x123456, &opts));
    REQUIRE(!conf_post_bind(qp, mw, mr, (uintptr_t) ep->buf, 100, RIGHTS, 1));
    REQUIRE(conf_expect(ep, 1, WC_SUCCESS));
    REQUIRE(!conf_send(qp, 2, ep->buf, 8));
    REQUIRE(!conf_post_bind(qp, mw, mr, (uintptr_t) ep->buf, 100, RIGHTS, 3));
    REQUIRE(conf_quiet(ep, 5));         /* It waits for its turn. */
}

/* The end of a window, and of the QP it is bound to, frees the region. */
static void
test_mw_ends(void)
{
    for (int type = MW_TYPE_1; type <= MW_TYPE_2; type++) {
        struct windowed w;
        REQUIRE(conf_windowed_open(&w, QP_RC, type));
        REQUIRE(conf_bind_usual(&w, RIGHTS));
        REQUIRE(pd_dealloc(w.p.b->pd) == EBUSY);
        REQUIRE(mr_dereg(w.mr) == EBUSY);
        conf_qp_destroy(w.p.b, w.p.qb);
        REQUIRE(type == MW_TYPE_2 || mr_dereg(w.mr) == EBUSY);
        if (type == MW_TYPE_1) {
            conf_mw_dealloc(w.p.b, w.mw);
        }
        REQUIRE(conf_mr_dereg(w.p.b, w.mr) == 0);
        conf_cleanup();
    }
}

/* UC binds and is written to through windows as RC is; where the key is
 * wrong the request is dropped. */
static void
test_mw_on_uc(void)
{
    struct windowed w;
    REQUIRE(conf_windowed_open(&w, QP_UC, MW_TYPE_2));
    uint64_t addr = (uintptr_t) w.p.b->buf + AT;
    REQUIRE(conf_bind_usual(&w, RIGHTS));
    REQUIRE(conf_uc_reach(w.p.qa, w.p.qb));
    conf_fill(w.p.a->buf, SIZE, 9);
    REQUIRE(!conf_recv(w.p.qb, 1, NULL, 0));
    REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE_WITH_IMM, SIZE, addr,
                            mw_key(w.mw), 1));
    REQUIRE(conf_expect(w.p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(w.p.b, 1, WC_SUCCESS));
    REQUIRE(!memcmp(w.p.b->buf + AT, w.p.a->buf, SIZE));
    REQUIRE(!conf_recv(w.p.qb, 2, NULL, 0));
    REQUIRE(!conf_post(w.p.qa, &(struct conf_wr) {
        .wr_id = 3, .opcode = WR_SEND_WITH_INV, .imm = mw_key(w.mw) ^ 1 }));
    REQUIRE(conf_quiet(w.p.b, 20));
    REQUIRE(mr_dereg(w.mr) == EBUSY);
    REQUIRE(!conf_post(w.p.qa, &(struct conf_wr) {
        .wr_id = 4, .opcode = WR_SEND_WITH_INV, .imm = mw_key(w.mw) }));
    REQUIRE(conf_expect(w.p.b, 2, WC_SUCCESS));
    REQUIRE(conf_mr_dereg(w.p.b, w.mr) == 0);
}

const struct conf_case mw_cases[] = {
    CASE(test_mw_gives_access_to_its_bytes_only, NOT_LOSSY),
    CASE(test_mw_rights_are_its_own, NOT_LOSSY),
    CASE(test_mw_key_is_no_local_key, ON_ALL),
    CASE(test_mw_zero_based, NOT_LOSSY),
    CASE(test_mw_rebind_makes_old_key_stale, NOT_LOSSY),
    CASE(test_mw_bind_of_nothing_unbinds, NOT_LOSSY),
    CASE(test_mw_type_2_is_bound_to_its_qp, NOT_LOSSY),
    CASE(test_mw_bind_errors, ON_MEMCPY),
    CASE(test_mw_bind_error_in_its_turn, ON_ALL),
    CASE(test_mw_binds_in_order_with_sends, ON_ALL),
    CASE(test_mw_local_invalidate, NOT_LOSSY),
    CASE(test_mw_invalidate_behind_a_send, NOT_LOSSY),
    CASE(test_mw_invalidate_errors, NOT_LOSSY),
    CASE(test_mw_fence_before_invalidate, ON_ALL),
    CASE(test_mw_bind_before_the_peer_is_there, ON_MEMCPY),
    CASE(test_mw_ends, ON_MEMCPY),
    CASE(test_mw_on_uc, NOT_LOSSY | NOT_ROCE),
    { 0 },
};
