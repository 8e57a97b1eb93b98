/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* States of queue pairs, and what happens to their queues. */

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "progress/progress.h"
#include "rc/responder.h"
#include "verbs/lane.h"

#define INIT_MASK (QP_PKEY_INDEX | QP_PORT | QP_ACCESS_FLAGS)
#define RTR_MASK (QP_AV | QP_PATH_MTU | QP_DEST_QPN | QP_RQ_PSN \
                  | QP_MAX_DEST_RD_ATOMIC | QP_MIN_RNR_TIMER)
#define RTS_MASK (QP_TIMEOUT | QP_RETRY_CNT | QP_RNR_RETRY | QP_SQ_PSN \
                  | QP_MAX_QP_RD_ATOMIC)

static struct qp_attr
good_attr(enum qp_state state)
{
    struct qp_attr attr = {
        .state = state, .timeout = 14, .retry_cnt = 7, .rnr_retry = 7,
        .min_rnr_timer = 12, .max_rd_atomic = 1, .max_dest_rd_atomic = 1,
        .port = 1, .path_mtu = 5, .dest_qpn = 0x123456, .has_grh = true,
    };
    fake_agent_gid(0, attr.dgid);
    return attr;
}

static void
test_impossible_values(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    struct qp_attr attr;
    REQUIRE(ep != NULL);
#define REFUSED(FROM, TO, MASK, MEMBER, VALUE)                          \
    do {                                                                \
        struct qp *qp = conf_qp_in(ep, QP_RC, FROM);                    \
        REQUIRE(qp != NULL);                                            \
        attr = good_attr(TO);                                           \
        attr.MEMBER = VALUE;                                            \
        REQUIRE(conf_modify(qp, &attr, QP_STATE | (MASK)) == EINVAL);   \
        conf_qp_destroy(ep, qp);                                        \
    } while (0)
    REFUSED(QPS_RESET, QPS_INIT, INIT_MASK, port, 2);
    REFUSED(QPS_RESET, QPS_INIT, INIT_MASK, pkey_index, 1);
    REFUSED(QPS_RESET, QPS_INIT, INIT_MASK, state, 7);
    REFUSED(QPS_INIT, QPS_RTR, RTR_MASK, path_mtu, 0);
    REFUSED(QPS_INIT, QPS_RTR, RTR_MASK, path_mtu, 6);
    REFUSED(QPS_INIT, QPS_RTR, RTR_MASK, has_grh, false);
    REFUSED(QPS_INIT, QPS_RTR, RTR_MASK, sgid_index, 1);
    REFUSED(QPS_INIT, QPS_RTR, RTR_MASK, min_rnr_timer, 32);
    REFUSED(QPS_RTR, QPS_RTS, RTS_MASK, timeout, 32);
    REFUSED(QPS_RTR, QPS_RTS, RTS_MASK, retry_cnt, 8);
    REFUSED(QPS_RTR, QPS_RTS, RTS_MASK, rnr_retry, 8);
    REFUSED(QPS_RTR, QPS_RTS, RTS_MASK | QP_CUR_STATE, cur_state, QPS_RTS);
#undef REFUSED
}

static void
test_query_tells_attributes(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    struct qp_attr attr;
    opts.psn = 77;
    REQUIRE(conf_pair_open(&p, &opts));
    qp_query(p.qa, &attr);
    REQUIRE(attr.state == QPS_RTS && attr.cur_state == QPS_RTS);
    REQUIRE(attr.dest_qpn == p.qb->qpn && attr.path_mtu == 5);
    REQUIRE(attr.timeout == 14 && attr.retry_cnt == 7);
    REQUIRE(attr.rnr_retry == 7 && attr.min_rnr_timer == 12);
    REQUIRE(attr.sq_psn == 77 && attr.rq_psn == 77);
    REQUIRE(attr.access == opts.access && attr.port == 1);
}

static void
test_post_in_wrong_state(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    REQUIRE(ep != NULL);
    for (int state = QPS_RESET; state < QPS_RTS; state++) {
        struct qp *qp = conf_qp_in(ep, QP_RC, state);
        REQUIRE(qp != NULL);
        REQUIRE(conf_send(qp, 1, ep->buf, 8) == EINVAL);
    }
    struct qp *qp = conf_qp_in(ep, QP_RC, QPS_ERR);
    REQUIRE(!conf_send(qp, 1, ep->buf, 8));
    REQUIRE(conf_expect(ep, 1, WC_WR_FLUSH_ERR));
    REQUIRE(!conf_recv(qp, 2, ep->buf, 8));
    REQUIRE(conf_expect(ep, 2, WC_WR_FLUSH_ERR));
}

static void
test_send_queue_full(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_ep *ep = conf_ep_open(0, 4096);
    REQUIRE(ep != NULL);
    opts.max_send_wr = 5;
    opts.max_recv_wr = 3;
    struct qp *qp = conf_qp_create(ep, &opts);
    REQUIRE(qp && conf_connect(qp, 1, 0x123456, &opts));
    for (int i = 0; i < 5; i++) {
        REQUIRE(!conf_send(qp, i, ep->buf, 8));
    }
    REQUIRE(conf_send(qp, 5, ep->buf, 8) == ENOMEM);
    for (int i = 0; i < 3; i++) {
        REQUIRE(!conf_recv(qp, i, ep->buf, 8));
    }
    REQUIRE(conf_recv(qp, 3, ep->buf, 8) == ENOMEM);
}

static void
test_error_flushes_in_order(void)
{
    struct conf_pair p;
    struct qp_attr err = { .state = QPS_ERR };
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t i = 0; i < 20; i++) {
        REQUIRE(!conf_recv(p.qa, 100 + i, p.a->buf, 8));
    }
    for (uint32_t i = 0; i < 20; i++) {         /* No receive: they wait. */
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = i, .opcode = WR_SEND }));
    }
    REQUIRE(!conf_modify(p.qa, &err, QP_STATE));
    for (uint32_t i = 0; i < 20; i++) {
        REQUIRE(conf_expect(p.a, i, WC_WR_FLUSH_ERR));
    }
    for (uint32_t i = 0; i < 20; i++) {
        REQUIRE(conf_expect(p.a, 100 + i, WC_WR_FLUSH_ERR));
    }
    /* The peer's requests find nobody. */
    REQUIRE(!conf_write(p.qb, 1, p.b->buf, 8, p.a, p.a->buf));
    REQUIRE(conf_expect(p.b, 1, WC_RETRY_EXC_ERR));
}

/* Reset, connected again, other PSNs: nothing old is left. */
static void
test_reset_and_reuse(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t round = 0; round < 10; round++) {
        struct conf_opts opts = conf_default_opts();
        struct qp_attr reset = { .state = QPS_RESET };
        conf_fill(p.a->buf, 1000, round);
        REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 1000));
        REQUIRE(!conf_recv(p.qb, 7, p.b->buf, 1000));
        REQUIRE(!conf_send(p.qa, 2, p.a->buf, 1000));
        REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf, 1000, round));
        REQUIRE(!conf_modify(p.qa, &reset, QP_STATE));
        REQUIRE(!conf_modify(p.qb, &reset, QP_STATE));
        opts.psn = round * 1000;
        REQUIRE(conf_connect(p.qa, 1, p.qb->qpn, &opts));
        REQUIRE(conf_connect(p.qb, 0, p.qa->qpn, &opts));
        REQUIRE(conf_quiet(p.b, 1));
    }
}

static void
test_destroy_under_traffic(void)
{
    struct conf_pair p;
    struct conf_opts opts = conf_default_opts();
    opts.timeout = 10;          /* 4 ms. */
    REQUIRE(conf_pair_open(&p, NULL));
    for (int round = 0; round < 30; round += conf_is_full() ? 1 : 4) {
        struct conf_pair q;
        struct wc wc;
        REQUIRE(conf_pair_more(&p, &q, &opts));
        for (uint32_t i = 0; i < 50; i++) {
            REQUIRE(!conf_write(q.qa, i, p.a->buf, i % 3 ? 100 : 50000, p.b,
                                p.b->buf));
            REQUIRE(!conf_write(q.qb, i, p.b->buf, 100, p.a, p.a->buf));
        }
        for (int i = 0; i < round; i++) {
            conf_pump();
        }
        uint32_t gone = q.qa->qpn;
        conf_qp_destroy(p.a, q.qa);
        /* What the peer has sent completes, or finds nobody. */
        uint32_t n = 0;
        while (n < 50) {
            REQUIRE(conf_wait(p.b, &wc, conf_ms(2000)));
            REQUIRE(wc.qp_num == q.qb->qpn && wc.wr_id == n++);
            REQUIRE(wc.status == WC_SUCCESS || wc.status == WC_RETRY_EXC_ERR
                    || wc.status == WC_WR_FLUSH_ERR);
        }
        conf_qp_destroy(p.b, q.qb);
        /* Nobody else noticed.  Completions of the QP that is gone are of no
         * interest. */
        REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
        do {
            REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
        } while (wc.qp_num == gone);
        REQUIRE(wc.qp_num == p.qa->qpn && wc.status == WC_SUCCESS);
    }
}

/* Connects 'p' anew, whose second end hears of it 'gap_ms' after the first,
 * which sends at once. */
static bool
reconnect_with_gap(struct conf_pair *p, const struct conf_opts *opts,
                   unsigned int gap_ms)
{
    const struct qp_attr reset = { .state = QPS_RESET };

    fake_agent_set_bound_gap(conf_agent, gap_ms);
    return !conf_modify(p->qa, &reset, QP_STATE)
           && !conf_modify(p->qb, &reset, QP_STATE)
           && !conf_qp_init(p->qb, opts) && !conf_recv(p->qb, 2, p->b->buf, 8)
           && conf_connect(p->qa, 1, p->qb->qpn, opts)
           && !conf_send(p->qa, 1, p->a->buf, 8)
           && !conf_qp_rtr(p->qb, 0, p->qa->qpn, opts)
           && !conf_qp_rts(p->qb, opts);
}

/* A first message without a binding number may come before we hear of the
 * binding: it waits, also if QPs of these numbers were connected before.  UC
 * does not repeat it.  On a busy machine the other end may be too late now and
 * then. */
static void
test_first_message_waits(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    struct wc wc;
    bool came = false;
    opts.type = QP_UC;
    fake_agent_set_bindings(conf_agent, false);
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(conf_uc_reach(p.qa, p.qb));
    for (int i = 0; i < 16 && !came; i++) {
        REQUIRE(reconnect_with_gap(&p, &opts, 5));
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
        came = conf_wait(p.b, &wc, 150);
    }
    REQUIRE(came && wc.wr_id == 2 && !wc.status);
}

/* Where it cannot wait for so long it comes again, and not only after the
 * time-out. */
static void
test_first_message_comes_again(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    fake_agent_set_bindings(conf_agent, false);
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(conf_roundtrip(&p));
    opts.timeout = 28;          /* 18 minutes; conf_expect() ends sooner. */
    opts.retry_cnt = 0;
    REQUIRE(reconnect_with_gap(&p, &opts, 40));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
}

/* Connects 'p' anew, with the same PSNs, and not for the first time. */
static bool
reconnect(struct conf_pair *p)
{
    const struct qp_attr reset = { .state = QPS_RESET };

    return !conf_modify(p->qa, &reset, QP_STATE)
           && !conf_modify(p->qb, &reset, QP_STATE)
           && conf_connect(p->qa, 1, p->qb->qpn, NULL)
           && conf_connect(p->qb, 0, p->qa->qpn, NULL);
}

/* What is left of a connection, and not still on its way, is not taken for the
 * next one's: neither a message... */
static void
test_old_message_is_not_taken(void)
{
    struct conf_pair p;
    atomic_store(&conf_dummy.delay_polls, 0);
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    for (int i = 0; i < 100; i++) {
        REQUIRE(reconnect(&p) && conf_lanes_become(&p, 1, false));
        p.a->buf[0] = 1;
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .opcode = WR_SEND, .sge = { conf_sge(p.a, p.a->buf, 1) },
            .n_sge = 1 }));
        REQUIRE(reconnect(&p));
        p.a->buf[0] = 2;
        REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 1));
        REQUIRE(!conf_send(p.qa, 3, p.a->buf, 1));
        REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
        REQUIRE(p.b->buf[0] == 2);
        REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
    }
}

/* ...nor an acknowledgement. */
static void
test_old_ack_is_not_taken(void)
{
    struct conf_pair p;
    atomic_store(&conf_dummy.delay_polls, 0);
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    for (int i = 0; i < 100; i++) {
        REQUIRE(reconnect(&p));
        REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 1));
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .opcode = WR_SEND, .sge = { conf_sge(p.a, p.a->buf, 1) },
            .n_sge = 1 }));
        p.a->deaf = true;
        REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
        p.a->deaf = false;
        REQUIRE(reconnect(&p));
        REQUIRE(!conf_send(p.qa, 3, p.a->buf, 1));
        REQUIRE(conf_quiet(p.a, 2));
        REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 1));
        REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    }
}

static void
test_busy_objects_stay(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(cq_destroy(p.a->cq) == EBUSY);
    REQUIRE(pd_dealloc(p.a->pd) == EBUSY);
}

/* What was executed is acknowledged, also when the QP is reset before it said
 * so: nobody would ever again. */
static void
test_reset_owes_no_answer(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!conf_write(p.qa, 0, p.a->buf, 64, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 0, WC_SUCCESS));
    struct lane *lane = atomic_load(&p.qb->lane);
    spin_lock(&lane->lock);
    int error = conf_write(p.qa, 1, p.a->buf, 64, p.b, p.b->buf);
    unsigned int n = lane_progress(lane, NULL);
    responder_reset(p.qb);
    spin_unlock(&lane->lock);
    REQUIRE(!error && n == 1);
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
}

/* The sender polls just before, so that its progress thread leaves the ACK to
 * the next poll.  On a network a program would wait for the disconnect, which
 * follows the ACK or the mark.  Without rdma_cm, a pause stands for it. */
static void
test_delivered_send_is_not_flushed(void)
{
    struct qp_attr attr = { .state = QPS_ERR };
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    for (int i = 0; i < 20; i++) {
        REQUIRE(!i || conf_expect(p.a, i - 1, WC_SUCCESS));
        REQUIRE(!conf_recv(p.qb, i, p.b->buf, 8) && conf_quiet(p.a, 1));
        REQUIRE(!conf_send(p.qa, i, p.a->buf, 8));
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
    }
    conf_qp_destroy(p.b, p.qb);
    if (conf_mode->streams || conf_mode->delay_polls) {
        usleep(conf_ms(200) * 1000);
    }
    REQUIRE(!conf_modify(p.qa, &attr, QP_STATE));
    REQUIRE(conf_expect(p.a, 19, WC_SUCCESS));
}

const struct conf_case state_cases[] = {
    CASE(test_delivered_send_is_not_flushed, NOT_LOSSY),
    CASE_NOT_VM(test_reset_owes_no_answer, ON_MEMCPY | NOT_DIRECT,
                VM_HOLDS_LANE),
    CASE(test_impossible_values, ON_MEMCPY),
    CASE(test_query_tells_attributes, ON_MEMCPY),
    CASE(test_post_in_wrong_state, ON_MEMCPY),
    CASE_NOT_VM(test_send_queue_full, ON_MEMCPY,
                "a guest's ring adds to the depth of the queue"),
    CASE(test_error_flushes_in_order, NOT_LOSSY),
    CASE(test_reset_and_reuse, NOT_LOSSY),
    CASE(test_destroy_under_traffic, NOT_LOSSY),
    CASE_NOT_VM(test_first_message_waits, NOT_LOSSY | NOT_HCA | NOT_ROCE,
                VM_NO_UC),
    CASE(test_first_message_comes_again, NOT_LOSSY | NOT_HCA | NOT_ROCE),
    CASE(test_old_message_is_not_taken, NOT_LOSSY | NOT_HCA | NOT_ROCE),
    CASE(test_old_ack_is_not_taken, NOT_LOSSY | NOT_HCA | NOT_ROCE),
    CASE(test_busy_objects_stay, ON_MEMCPY),
    { 0 },
};
