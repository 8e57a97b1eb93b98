/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QP pairs change their path, from shared memory or a device to a stream and
 * back, while they are used. */

#include "conformance/harness/traffic.h"

#include "verbs/device-private.h"

/* The path changes again and again; 'left' times. */
struct changes {
    struct traffic *ts;
    unsigned int left;
    bool under_way, ended;
    uint64_t ended_ns;
    enum fake_streams now;
};

/* Where there is a device every other path is by that. */
static enum fake_streams
next_path(enum fake_streams path)
{
    if (conf_mode->streams == FAKE_HCA && path != FAKE_HCA) {
        return FAKE_HCA;
    }
    return path == FAKE_NO_STREAMS ? FAKE_UNIX
           : path == FAKE_UNIX || path == FAKE_HCA ? FAKE_TCP
           : FAKE_NO_STREAMS;
}

static bool
is_on(const struct qp *qp, enum fake_streams path)
{
    return conf_path(qp)
           == (path == FAKE_NO_STREAMS ? PORT_PATH_MEMCPY
               : path == FAKE_HCA ? PORT_PATH_HCA : PORT_PATH_TCP);
}

static bool
are_all_on(const struct changes *c)
{
    for (int i = 0; i < TRAFFIC_QPS; i++) {
        if (!is_on(c->ts[i].p.qa, c->now) || !is_on(c->ts[i].p.qb, c->now)) {
            return false;
        }
    }
    return true;
}

/* Called between any two completions. */
static bool
change(void *changes_)
{
    struct changes *c = changes_;

    if (c->under_way && !c->ended) {
        c->ended = fake_agent_end_old_paths(conf_agent);
        c->ended_ns = clock_now_ns();
        return false;
    } else if (c->under_way) {
        bool in_time = clock_now_ns() - c->ended_ns
                       < conf_ms(1000) * CLOCK_NS_PER_MS;
        if (!are_all_on(c) && in_time) {
            return false;
        }
        CU_ASSERT(in_time);
        c->under_way = c->ended = false;
    }
    if (!c->left) {
        return true;
    }
    c->left--;
    c->under_way = true;
    c->now = next_path(c->now);
    fake_agent_change_path(conf_agent, c->now);
    return false;
}

static void
test_path_changes_under_traffic(void)
{
    struct traffic ts[TRAFFIC_QPS];
    struct changes c = { .ts = ts, .left = conf_is_sanitized() ? 9 : 60,
                         .now = conf_mode->streams };
    struct conf_pair on = { .a = conf_ep_open(0, 8 << 20) };
    on.b = conf_ep_open(1, 8 << 20);
    REQUIRE(on.a && on.b);
    for (int i = 0; i < TRAFFIC_QPS; i++) {
        REQUIRE(traffic_open(&ts[i], i, &on));
    }
    REQUIRE(traffic_run(ts, change, &c));
    REQUIRE(traffic_is_exact(ts));
}

/* The same where streams break all the time, also those that are left. */
static void
test_path_changes_while_streams_break(void)
{
    struct traffic ts[TRAFFIC_QPS];
    struct changes c = { .ts = ts, .left = conf_is_sanitized() ? 6 : 21,
                         .now = conf_mode->streams };
    struct conf_pair on = { .a = conf_ep_open(0, 8 << 20) };
    on.b = conf_ep_open(1, 8 << 20);
    REQUIRE(on.a && on.b);
    fake_agent_cut_after(conf_agent, 100000);
    for (int i = 0; i < TRAFFIC_QPS; i++) {
        REQUIRE(traffic_open(&ts[i], i, &on));
    }
    REQUIRE(traffic_run(ts, change, &c));
    REQUIRE(traffic_is_exact(ts));
}

/* Who waits for a receive moves when it got one: not before, since nothing
 * may be in doubt, and then soon. */
static void
test_path_change_waits_for_receive(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    struct qp *qps[2];

    opts.rnr_retry = 7;
    REQUIRE(conf_pair_open(&p, &opts));
    qps[0] = p.qa;
    qps[1] = p.qb;
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));
    REQUIRE(conf_quiet(p.a, 20));
    enum fake_streams to = conf_mode->streams ? FAKE_NO_STREAMS : FAKE_UNIX;
    fake_agent_change_path(conf_agent, to);
    REQUIRE(conf_quiet(p.a, 200));
    REQUIRE(!fake_agent_end_old_paths(conf_agent));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 8));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    uint64_t end = clock_now_ns() + conf_ms(5000) * CLOCK_NS_PER_MS;
    while (!fake_agent_end_old_paths(conf_agent)) {
        REQUIRE(clock_now_ns() < end);
        conf_pump();
    }
    for (int i = 0; i < 2; i++) {
        REQUIRE(is_on(qps[i], to));
    }
    REQUIRE(conf_roundtrip(&p));
}

/* Ends that only receive, and stay in RTR, move too, whichever asks. */
static void
test_path_change_of_receivers(void)
{
    enum fake_streams to = conf_mode->streams ? FAKE_NO_STREAMS : FAKE_UNIX;
    struct conf_opts opts = conf_default_opts();
    uint64_t end = clock_now_ns() + conf_ms(5000) * CLOCK_NS_PER_MS;
    struct conf_pair p;
    struct qp *qps[2][2];       /* Pairs; of pair i end i sends. */

    REQUIRE(conf_pair_open(&p, &opts));
    struct conf_ep *eps[2] = { p.a, p.b };
    for (int i = 0; i < 2; i++) {
        for (int j = 0; j < 2; j++) {
            qps[i][j] = conf_qp_create(eps[j], &opts);
            REQUIRE(qps[i][j]);
        }
        for (int j = 0; j < 2; j++) {
            REQUIRE(!conf_qp_init(qps[i][j], &opts));
            REQUIRE(!conf_qp_rtr(qps[i][j], eps[!j]->port, qps[i][!j]->qpn,
                                 &opts));
        }
        REQUIRE(!conf_qp_rts(qps[i][i], &opts));
    }
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 2; i++) {
            REQUIRE(!conf_recv(qps[i][!i], 2, eps[!i]->buf, 8));
            REQUIRE(!conf_send(qps[i][i], 1, eps[i]->buf, 8));
            REQUIRE(conf_expect(eps[i], 1, WC_SUCCESS));
            REQUIRE(conf_expect(eps[!i], 2, WC_SUCCESS));
        }
        fake_agent_change_path(conf_agent, round ? conf_mode->streams : to);
        while (!fake_agent_end_old_paths(conf_agent)) {
            REQUIRE(clock_now_ns() < end);
            conf_pump();
        }
    }
    /* And can send then. */
    for (int i = 0; i < 2; i++) {
        REQUIRE(!conf_qp_rts(qps[i][!i], &opts));
        REQUIRE(!conf_recv(qps[i][i], 2, eps[i]->buf, 8));
        REQUIRE(!conf_send(qps[i][!i], 1, eps[!i]->buf, 8));
        REQUIRE(conf_expect(eps[!i], 1, WC_SUCCESS));
        REQUIRE(conf_expect(eps[i], 2, WC_SUCCESS));
    }
}

const struct conf_case path_cases[] = {
    CASE(test_path_changes_under_traffic, NOT_LOSSY | NOT_RELOADED),
    CASE(test_path_changes_while_streams_break, NOT_LOSSY | NOT_RELOADED),
    CASE(test_path_change_waits_for_receive,
         NOT_LOSSY | NOT_HCA | NOT_RELOADED),
    CASE(test_path_change_of_receivers, NOT_LOSSY | NOT_HCA | NOT_RELOADED),
    { 0 },
};
