/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Small rules of the verbs chapter that have no other place. */

#include <errno.h>
#include <string.h>

#include "conformance/harness/conf.h"
#include "wire/counters.h"

static uint64_t
n_rnr_naks(const struct qp *qp)
{
    return atomic_load(&qp->row->rnr_naks);
}

/* Waits until 'qp' of 'ep' has sent 'n' RNR NAKs. */
static bool
rnr_naks_come(struct conf_ep *ep, const struct qp *qp, uint64_t n)
{
    for (uint64_t i = 0; n_rnr_naks(qp) < n; i++) {
        if (i == conf_ms(2000) || !conf_quiet(ep, 1)) {
            return false;
        }
    }
    return true;
}

/* Each message has the whole budget of retries: what is executed resets the
 * count. */
static void
test_rule_rnr_budget_is_each_messages(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    opts.rnr_retry = 3;
    opts.min_rnr_timer = 0;     /* 655 ms: the receive comes before the third
                                 * time. */
    REQUIRE(conf_pair_open(&p, &opts));
    for (uint64_t i = 0; i < 10; i++) {
        uint64_t before = n_rnr_naks(p.qb);
        REQUIRE(!conf_send(p.qa, i, p.a->buf, 8));
        REQUIRE(rnr_naks_come(p.b, p.qb, before + 1));
        REQUIRE(!conf_recv(p.qb, i, p.b->buf, 8));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
    }
}

/* A count of seven is no count. */
static void
test_rule_rnr_retry_seven_is_for_ever(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    opts.rnr_retry = 7;
    opts.min_rnr_timer = 1;
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));
    REQUIRE(rnr_naks_come(p.b, p.qb, 30));
    REQUIRE(conf_quiet(p.a, 1));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 8));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
}

/* No bytes need no memory: keys and addresses are not looked at. */
static void
test_rule_nothing_needs_no_key(void)
{
    static const enum wr_opcode opcodes[] = {
        WR_SEND, WR_SEND_WITH_IMM, WR_RDMA_WRITE, WR_RDMA_WRITE_WITH_IMM,
        WR_RDMA_READ,
    };
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint64_t i = 0; i < sizeof opcodes / sizeof opcodes[0]; i++) {
        bool recv = opcodes[i] != WR_RDMA_WRITE
                    && opcodes[i] != WR_RDMA_READ;
        struct sge none = { 0xdead0000, 0, 0xbad00 };
        struct wc wc;
        REQUIRE(!recv || !conf_post_recv(p.qb, 10, &none, 1));
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = i, .opcode = opcodes[i], .flags = WR_SIGNALED,
            .sge = { none }, .n_sge = i % 2, .remote_addr = 0xdead0000,
            .rkey = 0xbad00 }));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        REQUIRE(!recv || conf_wait(p.b, &wc, conf_ms(2000)));
        REQUIRE(!recv || (wc.wr_id == 10 && !wc.status && !wc.byte_len));
    }
    REQUIRE(!atomic_load(&p.b->n_async));
}

static void
test_rule_rights_at_registration(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    REQUIRE(ep != NULL);
    for (uint32_t access = 0; access < 32; access++) {
        bool ok = access & ACCESS_LOCAL_WRITE
                  || !(access & (ACCESS_REMOTE_WRITE
                                 | ACCESS_REMOTE_ATOMIC));
        struct mr *mr = conf_mr(ep, ep->buf, 4096, access);
        REQUIRE((mr != NULL) == ok);
        REQUIRE(!mr || !conf_mr_dereg(ep, mr));
    }
}

/* The depth changes while completions come: none is lost, none doubled. */
static void
test_rule_cq_resize_under_traffic(void)
{
    enum { N = 3000, WINDOW = 60 };
    struct conf_pair p;
    struct conf_opts opts = conf_default_opts();
    uint64_t posted = 0, sent = 0, got = 0;
    REQUIRE(conf_pair_open(&p, NULL));
    opts.recv_cq = conf_cq(p.b, WINDOW);
    REQUIRE(opts.recv_cq != NULL);
    struct qp *qb = conf_qp_create(p.b, &opts);
    struct qp *qa = conf_qp_create(p.a, NULL);
    REQUIRE(qa && qb && conf_connect(qa, 1, qb->qpn, NULL));
    REQUIRE(conf_connect(qb, 0, qa->qpn, NULL));
    uint32_t n = conf_mode->drop_per_mille ? N / 10 : N;
    uint64_t deadline = clock_now_ns()
                        + conf_ms(4000) * CLOCK_NS_PER_MS;
    while (got < n) {
        struct wc wc[16];
        while (posted < n && posted < got + WINDOW) {
            REQUIRE(!conf_recv(qb, posted, p.b->buf, 8));
            REQUIRE(!conf_send(qa, posted, p.a->buf, 8));
            posted++;
        }
        REQUIRE(!cq_resize(opts.recv_cq, WINDOW + posted * 37 % 500));
        int k = cq_poll(opts.recv_cq, 1 + posted % 16, wc);
        for (int i = 0; i < k; i++) {
            REQUIRE(!wc[i].status && wc[i].wr_id == got++);
        }
        while (conf_wait(p.a, wc, 0)) {
            REQUIRE(!wc[0].status && wc[0].wr_id == sent++);
        }
        REQUIRE(clock_now_ns() < deadline);
    }
    for (; sent < n; sent++) {
        REQUIRE(conf_expect(p.a, sent, WC_SUCCESS));
    }
    REQUIRE(!atomic_load(&p.b->n_async));
}

/* A list is posted as a whole or not at all. */
static void
test_rule_check_before_posting(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    qp_lock(p.qa);
    for (uint32_t i = 0; i < 3; i++) {
        *sq_entry(p.qa, p.qa->sq.head + i) = (struct swqe) {
            .wr_id = i, .opcode = i < 2 ? WR_SEND : WR_ATOMIC_FETCH_AND_ADD,
        };
    }
    const struct swqe *wrong = NULL;
    int good = sq_check(p.qa, 2, &wrong);
    int bad = sq_check(p.qa, 3, &wrong);        /* An atomic without memory. */
    uint32_t n = p.qa->sq.head - p.qa->sq.tail;
    qp_unlock(p.qa);
    REQUIRE(!good && bad == EINVAL && !n);
}

const struct conf_case rule_cases[] = {
    CASE(test_rule_rnr_budget_is_each_messages,
         NOT_HCA | NOT_LOSSY | NOT_RELOADED | NOT_ROCE),
    CASE(test_rule_rnr_retry_seven_is_for_ever,
         NOT_HCA | NOT_LOSSY | NOT_RELOADED),
    CASE(test_rule_nothing_needs_no_key, ON_ALL),
    CASE(test_rule_rights_at_registration, ON_MEMCPY),
    CASE_NOT_VM(test_rule_cq_resize_under_traffic, ON_ALL, VM_NO_RESIZE),
    CASE(test_rule_check_before_posting, ON_MEMCPY | NOT_RELOADED),
    { 0 },
};
