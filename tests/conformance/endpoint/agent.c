/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The agent goes, comes again, says no, and changes its mind. */

#include <errno.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "support/fake-agent/fake-agent-private.h"
#include "verbs/device-private.h"
#include "wire/counters.h"

/* Waits until both endpoints have presented 'n' tickets more than 'before'
 * to the agent. */
static bool
resumed(unsigned int before, unsigned int n)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;

    while (fake_agent_n_resumed(conf_agent) < before + n) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        conf_pump();
        usleep(100);
    }
    return true;
}

static void
test_restart_in_mid_transfer(void)
{
    struct conf_pair p, q;
    uint32_t posted = 0, done = 0;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    for (int phase = 0; phase < 3; phase++) {
        if (phase == 1) {
            fake_agent_stop(conf_agent);
        } else if (phase == 2) {
            fake_agent_start(conf_agent);
        }
        uint64_t until = clock_now_ns() + 150 * CLOCK_NS_PER_MS;
        while (clock_now_ns() < until) {
            while (posted - done < 32) {
                REQUIRE(!conf_write(p.qa, posted++, p.a->buf, 5000, p.b,
                                    p.b->buf));
            }
            REQUIRE(conf_expect(p.a, done++, WC_SUCCESS));
        }
    }
    while (done < posted) {
        REQUIRE(conf_expect(p.a, done++, WC_SUCCESS));
    }
    /* New QPs work, over the channel there was. */
    REQUIRE(conf_pair_more(&p, &q, NULL));
    REQUIRE(conf_roundtrip(&q));
    REQUIRE(conf_roundtrip(&p));
}

/* QPs made while there is no agent wait for the next one. */
static void
test_new_qps_wait_for_agent(void)
{
    struct conf_pair p, q;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    fake_agent_stop(conf_agent);
    q = (struct conf_pair) { .a = p.a, .b = p.b };
    q.qa = conf_qp_create(p.a, NULL);
    q.qb = conf_qp_create(p.b, NULL);
    bool ok = q.qa && q.qb && conf_connect(q.qa, 1, q.qb->qpn, NULL)
              && conf_connect(q.qb, 0, q.qa->qpn, NULL)
              && !conf_recv(q.qb, 1, p.b->buf, 64)
              && !conf_send(q.qa, 2, p.a->buf, 64) && conf_quiet(p.a, 50);
    fake_agent_start(conf_agent);
    REQUIRE(ok);
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
}

/* What the counters page tells the new agent is each QP's own. */
static void
test_restart_keeps_rows(void)
{
    struct conf_pair p, more[5];
    REQUIRE(conf_pair_open(&p, NULL));
    for (int i = 0; i < 5; i++) {
        REQUIRE(conf_pair_more(&p, &more[i], NULL));
        for (int j = 0; j <= i; j++) {
            REQUIRE(conf_roundtrip(&more[i]));
        }
    }
    unsigned int before = fake_agent_n_resumed(conf_agent);
    fake_agent_stop(conf_agent);
    fake_agent_start(conf_agent);
    REQUIRE(resumed(before, 2 * 4));    /* QP, CQ, MR, a channel. */
    REQUIRE(conf_roundtrip(&p));
    usleep(20000);
    for (int i = 0; i < 5; i++) {
        struct qp *qp = more[i].qa;
        qp_lock(qp);
        uint32_t word = atomic_load(&qp->row->qp);
        uint64_t n = atomic_load(&qp->row->tx_messages);
        qp_unlock(qp);
        REQUIRE(word == counters_qp_word(qp->qpn, QPS_RTS, QP_RC));
        REQUIRE(n <= i + 1u);       /* Not its neighbour's. */
    }
}

/* The same as an agent sees it: a QP of before can be connected to. */
static void
test_restart_with_qps_not_connected(void)
{
    struct conf_pair p, q, r;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    struct conf_pair *const pairs[] = { &q, &r };
    for (int i = 0; i < 2; i++) {
        *pairs[i] = (struct conf_pair) { .a = p.a, .b = p.b };
        pairs[i]->qa = conf_qp_create(p.a, NULL);
        pairs[i]->qb = conf_qp_create(p.b, NULL);
        REQUIRE(pairs[i]->qa && pairs[i]->qb);
        REQUIRE(conf_connect(pairs[i]->qa, 1, pairs[i]->qb->qpn, NULL));
    }
    unsigned int before = fake_agent_n_resumed(conf_agent);
    fake_agent_stop(conf_agent);
    fake_agent_start(conf_agent);
    REQUIRE(resumed(before, 2 * 4));
    for (int i = 0; i < 2; i++) {
        REQUIRE(conf_connect(pairs[i]->qb, 0, pairs[i]->qa->qpn, NULL));
        REQUIRE(conf_roundtrip(pairs[i]));
    }
    REQUIRE(conf_roundtrip(&p));
}

/* CHANGED: attributes are asked for again, and nothing else happens. */
static void
test_changed_attributes(void)
{
    struct conf_pair p, q;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    unsigned int before = fake_agent_n_resumed(conf_agent);
    for (int i = 0; i < 3; i++) {
        fake_agent_send_changed(conf_agent);
        REQUIRE(conf_quiet(p.a, 20));
    }
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(conf_pair_more(&p, &q, NULL));
    REQUIRE(conf_roundtrip(&q));
    REQUIRE(fake_agent_n_resumed(conf_agent) == before);
}

static void
test_revoked_channel_fails_outstanding(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(!conf_send(p.qa, 7, p.a->buf, 64));
    REQUIRE(!conf_send(p.qa, 8, p.a->buf, 64));
    REQUIRE(conf_quiet(p.a, 10));
    fake_agent_revoke_all(conf_agent);
    REQUIRE(conf_expect(p.a, 7, WC_RETRY_EXC_ERR));
    REQUIRE(conf_expect(p.a, 8, WC_WR_FLUSH_ERR));
    /* Connected anew they get a new channel. */
    struct qp_attr reset = { .state = QPS_RESET };
    REQUIRE(!conf_modify(p.qa, &reset, QP_STATE));
    REQUIRE(!conf_modify(p.qb, &reset, QP_STATE));
    REQUIRE(conf_connect(p.qa, 1, p.qb->qpn, NULL));
    REQUIRE(conf_connect(p.qb, 0, p.qa->qpn, NULL));
    REQUIRE(conf_roundtrip(&p));
}

/* A new agent has numbers of its own for the channels. */
static void
test_revoke_after_restart(void)
{
    struct conf_pair gone, p;
    REQUIRE(conf_pair_open(&gone, NULL));
    REQUIRE(conf_pair_open(&p, NULL));
    conf_ep_close(gone.a);
    conf_ep_close(gone.b);
    unsigned int before = fake_agent_n_resumed(conf_agent);
    fake_agent_stop(conf_agent);
    fake_agent_start(conf_agent);
    REQUIRE(resumed(before, 2 * 4));
    REQUIRE(conf_roundtrip(&p));
    fake_agent_revoke_all(conf_agent);
    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
    while (conf_state(p.qa) != QPS_ERR
           || conf_state(p.qb) != QPS_ERR) {
        REQUIRE(clock_now_ns() < deadline);
        usleep(1000);
    }
}

static bool
wishes_become(size_t n, bool bound)
{
    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;

    while (fake_agent_n_requests(conf_agent, bound) != n) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        usleep(1000);
    }
    return true;
}

/* What does not fit into the socket of a busy agent reaches it all the
 * same, also where it answers nothing. */
static void
test_notices_to_a_busy_agent(void)
{
    enum { N = 1000 };
    struct conf_opts opts = conf_default_opts();
    struct conf_ep *ep = conf_ep_open(0, 4096);
    struct qp_attr reset = { .state = QPS_RESET };
    struct qp *qps[N];
    opts.max_send_wr = opts.max_recv_wr = opts.max_sge = 1;
    REQUIRE(ep != NULL);
    for (int i = 0; i < N; i++) {
        qps[i] = conf_qp_create(ep, &opts);
        REQUIRE(qps[i] && !conf_qp_init(qps[i], &opts)
                && !conf_qp_rtr(qps[i], 1, 0x1000 + i, &opts));
    }
    REQUIRE(wishes_become(N, false));
    usleep(20000);
    pthread_mutex_lock(&conf_agent->mutex);
    for (int i = 0; i < N; i++) {
        conf_modify(qps[i], &reset, QP_STATE);
    }
    usleep(20000);
    pthread_mutex_unlock(&conf_agent->mutex);
    REQUIRE(wishes_become(0, false));
}

/* A QP that lost its peer connects again when it is told to, but not if it
 * holds anything of the old connection. */
static void
test_called_back(void)
{
    struct conf_pair used, p;
    REQUIRE(conf_pair_open(&used, NULL));
    REQUIRE(conf_roundtrip(&used));
    REQUIRE(conf_pair_more(&used, &p, NULL));
    for (int i = 0; i < 3; i++) {
        REQUIRE(wishes_become(i ? 2 : 4, true));
        fake_agent_call_all_back(conf_agent);
    }
    REQUIRE(wishes_become(2, true));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(fake_agent_n_requests(conf_agent, true) == 2);
    REQUIRE(conf_roundtrip(&p));
    REQUIRE(conf_roundtrip(&used));     /* Its channel is there yet. */
    fake_agent_call_all_back(conf_agent);
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(fake_agent_n_requests(conf_agent, true) == 0);

    /* One that only receives, and was never anything else. */
    struct conf_opts opts = conf_default_opts();
    p.qa = conf_qp_create(p.a, &opts);
    p.qb = conf_qp_create(p.b, &opts);
    REQUIRE(p.qa && p.qb && !conf_qp_init(p.qb, &opts)
            && !conf_qp_rtr(p.qb, 0, p.qa->qpn, &opts)
            && conf_connect(p.qa, 1, p.qb->qpn, &opts));
    REQUIRE(wishes_become(2, true));
    fake_agent_call_all_back(conf_agent);
    REQUIRE(wishes_become(2, true));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(conf_roundtrip(&p));
}

static void
no_target(unsigned int port, uint32_t qpn)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_ep *ep = conf_ep_open(0, 4096);
    REQUIRE(ep != NULL);
    opts.timeout = 12;          /* 16.8 ms. */
    opts.retry_cnt = 3;
    struct qp *qp = conf_qp_create(ep, &opts);
    REQUIRE(qp && conf_connect(qp, port, qpn, &opts));
    REQUIRE(conf_quiet(ep, 100));       /* It has nothing to send yet. */
    REQUIRE(!conf_recv(qp, 9, ep->buf, 8));
    uint64_t start = clock_now_ns();
    REQUIRE(!conf_send(qp, 1, ep->buf, 8));
    REQUIRE(!conf_send(qp, 2, ep->buf, 8));
    REQUIRE(conf_expect(ep, 1, WC_RETRY_EXC_ERR));
    uint64_t took = clock_now_ns() - start;
    REQUIRE(conf_expect(ep, 2, WC_WR_FLUSH_ERR));
    REQUIRE(conf_expect(ep, 9, WC_WR_FLUSH_ERR));
    /* The budget is timeout x (retry_cnt + 1); the first question may be
     * old. */
    REQUIRE(took >= 3 * (UINT64_C(4096) << 12));
    REQUIRE(took <= 5 * 4 * (UINT64_C(4096) << 12)
                    + conf_ms(20) * CLOCK_NS_PER_MS);
}

static void
test_no_such_gid(void)
{
    no_target(100, 0x11);
}

static void
test_no_such_qp(void)
{
    no_target(1, 0x123456);
}

/* Timeout 0 is for ever: a target that comes late is found. */
static void
test_target_comes_late(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    opts.timeout = 0;
    p.a = conf_ep_open(0, 4096);
    p.b = conf_ep_open(1, 4096);
    REQUIRE(p.a && p.b);
    p.qa = conf_qp_create(p.a, &opts);
    p.qb = conf_qp_create(p.b, &opts);
    REQUIRE(p.qa && p.qb && conf_connect(p.qa, 1, p.qb->qpn, &opts));
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_quiet(p.a, 300));
    REQUIRE(conf_connect(p.qb, 0, p.qa->qpn, &opts));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
}

/* Leases that nobody uses go back, and can be had again. */
static void
test_idle_leases_go_back(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_ep *ep = conf_ep_open(0, 4096);
    REQUIRE(ep != NULL);
    opts.max_send_wr = opts.max_recv_wr = opts.max_sge = 1;
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 3 * LEASE_MAX_QPNS; i++) {
            REQUIRE(conf_qp_create(ep, &opts) != NULL);
        }
        pthread_mutex_lock(&ep->device->mutex);
        uint32_t most = ep->device->quotas[PORT_LEASE_QP].granted;
        pthread_mutex_unlock(&ep->device->mutex);
        while (ep->n_qps) {
            conf_qp_destroy(ep, ep->qps[ep->n_qps - 1]);
        }
        pthread_mutex_lock(&ep->device->mutex);
        uint32_t rest = ep->device->quotas[PORT_LEASE_QP].granted;
        pthread_mutex_unlock(&ep->device->mutex);
        REQUIRE(most >= 3 * LEASE_MAX_QPNS);
        REQUIRE(rest < 2 * LEASE_MAX_QPNS);
    }
}

/* A QP's number rests after it, also where nearly all are in use. */
static void
test_numbers_rest(void)
{
    enum { OTHERS = LEASE_MAX_QPNS / 4 - 1, N = 600, REST = 150 };
    struct conf_ep *ep = conf_ep_open(0, 4096);
    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
    uint32_t qpns[N];
    REQUIRE(ep != NULL);
    for (int i = 0; i < OTHERS; i++) {
        REQUIRE(conf_qp_create(ep, NULL) != NULL);
    }
    for (uint32_t granted = 0; granted <= OTHERS + 1;) {
        REQUIRE(clock_now_ns() < deadline);
        struct qp *qp = conf_qp_create(ep, NULL);
        REQUIRE(qp != NULL);
        conf_qp_destroy(ep, qp);
        pthread_mutex_lock(&ep->device->mutex);
        granted = ep->device->quotas[PORT_LEASE_QP].granted;
        pthread_mutex_unlock(&ep->device->mutex);
    }
    for (int i = 0; i < N; i++) {
        struct qp *qp = conf_qp_create(ep, NULL);
        REQUIRE(qp != NULL);
        qpns[i] = qp->qpn;
        for (int j = i < REST ? 0 : i - REST; j < i; j++) {
            REQUIRE(qpns[j] != qpns[i]);
        }
        conf_qp_destroy(ep, qp);
    }
}

const struct conf_case agent_cases[] = {
    CASE(test_numbers_rest, ON_MEMCPY),
    CASE(test_idle_leases_go_back, ON_MEMCPY),
    CASE(test_restart_in_mid_transfer, ON_ALL | NOT_RELOADED),
    CASE(test_new_qps_wait_for_agent, NOT_LOSSY | NOT_RELOADED),
    CASE(test_restart_keeps_rows, ON_MEMCPY | NOT_RELOADED),
    CASE(test_restart_with_qps_not_connected, ON_MEMCPY | NOT_RELOADED),
    CASE(test_changed_attributes, ON_MEMCPY),
    CASE(test_revoked_channel_fails_outstanding, NOT_LOSSY),
    CASE(test_revoke_after_restart, ON_MEMCPY | NOT_RELOADED),
    CASE(test_notices_to_a_busy_agent, ON_MEMCPY | NOT_RELOADED),
    CASE(test_called_back, ON_STREAM | NOT_RELOADED),
    CASE(test_no_such_gid, ON_MEMCPY | NOT_RELOADED),
    CASE(test_no_such_qp, ON_MEMCPY | NOT_RELOADED),
    CASE(test_target_comes_late, NOT_LOSSY),
    { 0 },
};
