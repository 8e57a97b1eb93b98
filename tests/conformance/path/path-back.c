/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QP pairs that left a device go back to it, with whatever is under way: see
 * also path.c, which does so under traffic. */

#include "conformance/harness/conf.h"

#include <stdlib.h>
#include <string.h>

#include "support/fake-ibverbs/fake.h"
#include "verbs/device-private.h"

#define LARGE (3 << 20)

static bool
go(enum fake_streams kind)
{
    fake_agent_change_path(conf_agent, kind);
    return conf_arrive();
}

static bool
are_on(const struct conf_pair *p, uint8_t path)
{
    return conf_path(p->qa) == path
           && conf_path(p->qb) == path;
}

/* Opens a pair that is on a device, has left it, and may go back. */
static bool
open_away(struct conf_pair *p, const struct conf_opts *opts)
{
    return conf_pair_open(p, opts) && conf_roundtrip(p)
           && are_on(p, PORT_PATH_HCA) && go(FAKE_UNIX)
           && are_on(p, PORT_PATH_TCP) && conf_roundtrip(p);
}

/* Messages are under way in part: they end where they began, and what is
 * behind them goes by the device. */
static void
test_back_in_the_middle(void)
{
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p = { .a = conf_ep_open(0, 4 * LARGE) };
    struct fake_counts before, after;

    p.b = conf_ep_open(1, 4 * LARGE);
    REQUIRE(p.a && p.b);
    p.qa = conf_qp_create(p.a, &opts);
    p.qb = conf_qp_create(p.b, &opts);
    REQUIRE(p.qa && p.qb && conf_connect(p.qa, 1, p.qb->qpn, &opts)
            && conf_connect(p.qb, 0, p.qa->qpn, &opts));
    REQUIRE(conf_roundtrip(&p) && go(FAKE_UNIX));
    conf_fill(p.a->buf, 3 * LARGE, 7);
    before = fake_count();
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, LARGE));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf + 2 * LARGE, LARGE));
    REQUIRE(!conf_send(p.qa, 3, p.a->buf, LARGE));
    REQUIRE(!conf_write(p.qa, 4, p.a->buf + LARGE, LARGE, p.b,
                        p.b->buf + LARGE));
    fake_agent_change_path(conf_agent, FAKE_HCA);
    REQUIRE(!conf_send(p.qa, 5, p.a->buf + 2 * LARGE, LARGE));
    for (uint64_t id = 3; id <= 5; id++) {
        REQUIRE(conf_expect(p.a, id, WC_SUCCESS));
    }
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(!memcmp(p.a->buf, p.b->buf, 3 * LARGE));
    REQUIRE(conf_arrive());
    REQUIRE(are_on(&p, PORT_PATH_HCA));
    REQUIRE(conf_roundtrip(&p));
    after = fake_count();
    CU_ASSERT(after.n_sends > before.n_sends);
}

/* Who waits for a receive goes back all the same, and gets it there. */
static void
test_back_waiting_for_receive(void)
{
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p;

    REQUIRE(open_away(&p, &opts));
    memset(p.a->buf, 0x66, 5000);
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 5000));
    REQUIRE(!conf_write(p.qa, 2, p.a->buf, 5000, p.b, p.b->buf + 8192));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(go(FAKE_HCA));
    REQUIRE(are_on(&p, PORT_PATH_HCA));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(!conf_recv(p.qb, 3, p.b->buf, 5000));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
    REQUIRE(conf_is_byte(p.b->buf, 5000, 0x66));
    REQUIRE(go(FAKE_TCP) && conf_roundtrip(&p));
}

/* The send queue is held: so it is where it comes to. */
static void
test_back_in_sqd(void)
{
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p;
    const struct qp_attr sqd = { .state = QPS_SQD };
    const struct qp_attr rts = { .state = QPS_RTS };

    REQUIRE(open_away(&p, &opts));
    REQUIRE(!conf_modify(p.qa, &sqd, QP_STATE));
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 64, p.b, p.b->buf));
    REQUIRE(go(FAKE_HCA));
    REQUIRE(are_on(&p, PORT_PATH_HCA));
    REQUIRE(conf_quiet(p.a, 50));
    REQUIRE(!conf_modify(p.qa, &rts, QP_STATE));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_roundtrip(&p));
}

/* The device has no room for it: nobody notices, and nothing is left. */
static void
test_back_refused(void)
{
    struct conf_opts opts = conf_patient_opts();
    const enum fake_break breaks[] = { FAKE_BREAK_CREATE_QP,
                                       FAKE_BREAK_REG_MR };
    struct fake_counts counts;
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_away(&p, &opts));
    for (int i = 0; i < 2; i++) {
        REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 64));
        fake_break(breaks[i]);
        fake_agent_change_path(conf_agent, FAKE_HCA);
        REQUIRE(conf_quiet(p.a, 100));
        REQUIRE(conf_arrive());      /* The agent was told, and understood. */
        REQUIRE(!conf_send(p.qa, 2, p.a->buf, 64));
        REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));

        /* A VM learns of the refusal when its pinning thread has run. */
        REQUIRE(are_on(&p, PORT_PATH_TCP));
        fake_break(FAKE_BREAK_NONE);
        REQUIRE(go(FAKE_TCP));
        REQUIRE(are_on(&p, PORT_PATH_TCP) && conf_roundtrip(&p));
        counts = fake_count();
        CU_ASSERT_EQUAL(counts.n_qps, 0);
    }
}

/* It is told to stay before it has gone, again and again. */
static void
test_back_and_not(void)
{
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p;

    REQUIRE(open_away(&p, &opts));
    for (uint64_t i = 0; i < 20; i++) {
        REQUIRE(!conf_recv(p.qb, 2 * i, p.b->buf, 64));
        fake_agent_change_path(conf_agent, FAKE_HCA);
        for (uint64_t n = 0; n < i * i; n++) {
            conf_pump();
        }
        REQUIRE(!conf_send(p.qa, 2 * i + 1, p.a->buf, 64));
        REQUIRE(go(FAKE_TCP));
        REQUIRE(conf_expect(p.a, 2 * i + 1, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 2 * i, WC_SUCCESS));
    }
    REQUIRE(are_on(&p, PORT_PATH_TCP));
    REQUIRE(go(FAKE_HCA) && are_on(&p, PORT_PATH_HCA));
    REQUIRE(conf_roundtrip(&p));
}

const struct conf_case path_back_cases[] = {
    CASE(test_back_in_the_middle, ON_HCA),
    CASE(test_back_waiting_for_receive, ON_HCA),
    CASE(test_back_in_sqd, ON_HCA),
    CASE(test_back_refused, ON_HCA),
    CASE(test_back_and_not, ON_HCA),
    { 0 },
};
