/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A stopped QP sends nothing more, and its stream's other QPs go on. */

#include <string.h>

#include "conformance/harness/conf.h"
#include "support/fake-ibverbs/fake.h"
#include "verbs/device-private.h"

enum { SIZE = 4096, LARGE = 1 << 20 };

enum how { BY_ERR, BY_RESET, BY_DESTROY, N_HOWS };

static bool
stop(struct conf_ep *ep, struct qp *qp, enum how how)
{
    const struct qp_attr attr = {
        .state = how == BY_ERR ? QPS_ERR : QPS_RESET,
    };

    if (how == BY_DESTROY) {
        conf_qp_destroy(ep, qp);
        return true;
    }
    return !conf_modify(qp, &attr, QP_STATE);
}

/* Waits for the success of 'wr_id', and skips the flushes of stopped QPs. */
static bool
succeeds(struct conf_ep *ep, uint64_t wr_id)
{
    struct wc wc;

    while (conf_wait(ep, &wc, conf_ms(5000))) {
        if (wc.wr_id == wr_id) {
            return !wc.status;
        }
    }
    return false;
}

/* Opens two pairs on one lane, and uses the second. */
static bool
open_pairs(struct conf_pair *p, struct conf_pair *other,
           const struct conf_opts *opts)
{
    const struct conf_opts patient = conf_patient_opts();

    return conf_pair_open(p, opts) && conf_pair_more(p, other, &patient)
           && !conf_write(other->qa, 0, p->a->buf, 8, p->b, p->b->buf)
           && conf_expect(p->a, 0, WC_SUCCESS)
           && (conf_mode->streams != FAKE_TRANSPORT
               || conf_await_transports() > 0);
}

static bool
set_network(bool up)
{
    if (!up) {
        fake_agent_hold_streams(conf_agent, true);
    }
    fake_set_wire(up ? FAKE_WIRE_UP : FAKE_WIRE_CUT);

    bool ok = conf_set_loopback(up);
    if (up) {
        fake_agent_hold_streams(conf_agent, false);
    }
    return ok;
}

/* Posts a WRITE of the second SIZE bytes of a's buffer. */
static bool
post_other(const struct conf_pair *other)
{
    conf_fill(other->a->buf + SIZE, SIZE, 2);
    return !conf_write(other->qa, 2, other->a->buf + SIZE, SIZE, other->b,
                       other->b->buf + SIZE);
}

/* That WRITE has followed the stopped QP's message, so it arrives after it. */
static bool
only_other_arrives(const struct conf_pair *other)
{
    return succeeds(other->a, 2)
           && conf_is_filled(other->b->buf + SIZE, SIZE, 2)
           && conf_is_byte(other->b->buf, SIZE, 0);
}

static bool
post_doomed(const struct conf_pair *p)
{
    memset(p->b->buf, 0, SIZE);
    conf_fill(p->a->buf, SIZE, 1);
    return !conf_write(p->qa, 1, p->a->buf, SIZE, p->b, p->b->buf);
}

static void
stop_in_outage(enum qp_type type, enum how how)
{
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p, other;

    opts.type = type;
    REQUIRE(open_pairs(&p, &other, &opts));
    REQUIRE(type == QP_RC || conf_uc_reach(p.qa, p.qb));
    REQUIRE(set_network(false));

    bool ok = post_doomed(&p) && post_other(&other) && conf_quiet(p.b, 20)
              && stop(p.a, p.qa, how);
    REQUIRE(set_network(true) && ok);
    REQUIRE(only_other_arrives(&other));
    conf_cleanup();
}

static void
test_stop_in_outage(void)
{
    SKIP_IF(!conf_own_network, "no network namespaces");
    SKIP_ON_REAL_HCA();
    for (enum how how = 0; how < N_HOWS; how++) {
        stop_in_outage(QP_RC, how);
    }
    if (!conf_mode->vm) {
        stop_in_outage(QP_UC, BY_ERR);
    }
}

/* An array fetches a write's data by a READ, which nothing acknowledges. */
static void
test_stop_withholds_response(void)
{
    const struct conf_opts opts = conf_patient_opts();
    struct conf_pair p, other;

    SKIP_IF(!conf_own_network, "no network namespaces");
    REQUIRE(open_pairs(&p, &other, &opts));
    memset(p.b->buf, 0, SIZE);
    conf_fill(p.a->buf, SIZE, 1);

    /* The request arrives before the outage, and is read in it. */
    struct lane *lane = atomic_load(&p.qa->lane);
    spin_lock(&lane->lock);
    bool ok = !conf_post(p.qb, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
        .sge = { conf_sge(p.b, p.b->buf, SIZE) }, .n_sge = 1,
        .remote_addr = (uintptr_t) p.a->buf, .rkey = p.a->mr->key });
    ok = ok && conf_quiet(p.b, 50) && set_network(false);
    spin_unlock(&lane->lock);

    ok = ok && conf_quiet(p.b, 50) && post_other(&other)
         && stop(p.a, p.qa, BY_ERR);
    REQUIRE(set_network(true) && ok);
    REQUIRE(only_other_arrives(&other));
}

/* A program may take the failure for the QP's end, and call nothing. */
static void
test_stop_by_failure(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p, other;

    SKIP_IF(!conf_own_network, "no network namespaces");
    opts.timeout = 14;
    opts.retry_cnt = 1;
    fake_agent_set_fail_fast(conf_agent, true);
    REQUIRE(open_pairs(&p, &other, &opts));
    REQUIRE(set_network(false));

    bool ok = post_doomed(&p) && post_other(&other)
              && conf_expect(p.a, 1, WC_RETRY_EXC_ERR);
    REQUIRE(set_network(true) && ok);
    REQUIRE(only_other_arrives(&other));
}

/* Many programs end with an unsignaled request, which an adapter delivers. */
static void
test_stop_keeps_working_stream(void)
{
    enum { N_STOPS = 30 };
    struct conf_pair p, other;

    REQUIRE(open_pairs(&p, &other, NULL));

    unsigned int n_streams = fake_agent_n_streams(conf_agent);
    for (int i = 0; i < N_STOPS; i++) {
        REQUIRE(conf_pair_more(&other, &p, NULL) && conf_roundtrip(&p));
        conf_fill(p.a->buf, SIZE, i);
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .opcode = WR_RDMA_WRITE, .n_sge = 1,
            .sge = { conf_sge(p.a, p.a->buf, SIZE) },
            .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key }));
        REQUIRE(stop(p.a, p.qa, i % N_HOWS));
        REQUIRE(post_other(&other) && succeeds(p.a, 2));
        REQUIRE(conf_is_filled(p.b->buf, SIZE, i));
    }
    REQUIRE(fake_agent_n_streams(conf_agent) == n_streams);
}

/* A peer that reads nothing is awaited once, and not for each QP. */
static void
test_stop_beside_stopped_peer(void)
{
    enum { N_QPS = 16, BETWEEN_MS = 30 };
    const struct conf_opts opts = conf_patient_opts();
    struct conf_pair ps[N_QPS], other;

    REQUIRE(open_pairs(&ps[0], &other, &opts));
    for (int i = 1; i < N_QPS; i++) {
        REQUIRE(conf_pair_more(&other, &ps[i], &opts));
    }

    struct lane *lane = atomic_load(&other.qb->lane);
    bool ok = true;
    spin_lock(&lane->lock);
    for (int i = 0; i < N_QPS; i++) {
        ok = ok && !conf_write(ps[i].qa, 1, other.a->buf, LARGE, other.b,
                               other.b->buf + LARGE);
    }

    uint64_t start_ns = clock_now_ns();
    for (int i = 0; i < N_QPS; i++) {
        ok = ok && stop(other.a, ps[i].qa, BY_RESET)
             && conf_quiet(other.a, BETWEEN_MS);
    }
    uint64_t ms = (clock_now_ns() - start_ns) / CLOCK_NS_PER_MS;
    spin_unlock(&lane->lock);
    REQUIRE(ok && ms < conf_ms(4 * WITHDRAWAL_PATIENCE_MS));
    REQUIRE(post_other(&other) && succeeds(other.a, 2));
    REQUIRE(conf_is_filled(other.b->buf + SIZE, SIZE, 2));
}

const struct conf_case stop_cases[] = {
    CASE(test_stop_in_outage, ON_TCP | NOT_RELOADED),
    { "test_stop_in_outage_of_adapter", test_stop_in_outage,
      ON_TRANSPORT | NOT_RELOADED, NULL, NULL },
    CASE_NOT_VM(test_stop_withholds_response, ON_TCP, VM_HOLDS_LANE),
    CASE(test_stop_by_failure, ON_TCP | NOT_RELOADED),
    CASE(test_stop_keeps_working_stream, ON_STREAM | NOT_RELOADED),
    CASE_NOT_VM(test_stop_beside_stopped_peer, ON_STREAM, VM_HOLDS_LANE),
    { },
};
