/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Port 0 has a rate limit.
 *
 * A slow machine only makes a transfer longer, so the cases check that it is
 * not too short.  What must not be slowed would take minutes at the limit. */

#include <string.h>

#include "conformance/verbs/ud.h"

#define KBIT UINT64_C(1000)
#define MBIT (1000 * KBIT)

#define RATE (64 * MBIT)
#define SIZE (384U << 10)       /* 49 ms at RATE. */
#define CRAWL (100 * KBIT)
#define LARGE (2U << 20)        /* Three minutes at CRAWL. */

/* A sender pays for its last segment after it has sent it. */
#define SEGMENT (64U << 10)

/* It reserves up to a millisecond's worth of small messages at once. */
#define SLACK 2000U

/* Has the time since 'start_ns' been enough for 'size' bytes at 'rate'? */
static bool
took_its_time(uint64_t start_ns, uint64_t size, uint64_t rate)
{
    return clock_now_ns() - start_ns + FAKE_BURST_NS
           >= size * 8 * CLOCK_NS_PER_S / rate;
}

static bool
open_limited(struct conf_pair *p, uint64_t rate, const struct conf_opts *opts)
{
    fake_agent_set_rate(conf_agent, rate);
    return conf_pair_open(p, opts);
}

static void
change_rate(uint64_t rate)
{
    fake_agent_set_rate(conf_agent, rate);
    fake_agent_send_changed(conf_agent);
}

/* Has 'qp' read 'size' bytes from the start of the buffer of 'from'. */
static int
post_read(struct qp *qp, uint64_t wr_id, const struct conf_ep *from,
          size_t size)
{
    const struct conf_ep *ep = conf_ep_of(qp);

    return conf_post(qp, &(struct conf_wr) {
        .wr_id = wr_id, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
        .n_sge = 1, .sge = { conf_sge(ep, ep->buf, size) },
        .remote_addr = (uintptr_t) from->buf, .rkey = from->mr->key,
    });
}

static void
test_write_is_paced(void)
{
    struct conf_pair p;

    REQUIRE(open_limited(&p, RATE, NULL));
    conf_fill(p.a->buf, SIZE, 1);

    uint64_t start_ns = clock_now_ns();
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, SIZE, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    CU_ASSERT(took_its_time(start_ns, SIZE - SEGMENT, RATE));
    CU_ASSERT(conf_is_filled(p.b->buf, SIZE, 1));
}

static void
test_answers_to_reads_are_paced(void)
{
    struct conf_pair p;

    REQUIRE(open_limited(&p, RATE, NULL));
    conf_fill(p.a->buf, SIZE, 2);

    uint64_t start_ns = clock_now_ns();
    REQUIRE(!post_read(p.qb, 1, p.a, SIZE));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    CU_ASSERT(took_its_time(start_ns, SIZE - SEGMENT, RATE));
    CU_ASSERT(conf_is_filled(p.b->buf, SIZE, 2));
}

/* Small messages have ways of their own into a lane. */
static void
test_small_sends_are_paced(void)
{
    enum { N = 200, LENGTH = 200 };
    const uint64_t rate = 8 * MBIT;
    struct conf_pair p;

    REQUIRE(open_limited(&p, rate, NULL));
    conf_fill(p.a->buf, (size_t) N * LENGTH, 3);
    for (size_t i = 0; i < N; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + i * LENGTH, LENGTH));
    }

    uint64_t start_ns = clock_now_ns();
    for (size_t i = 0; i < N; i++) {
        REQUIRE(!conf_send(p.qa, i, p.a->buf + i * LENGTH, LENGTH));
    }
    for (size_t i = 0; i < N; i++) {
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
    }
    CU_ASSERT(took_its_time(start_ns, (uint64_t) N * LENGTH - SLACK, rate));
    CU_ASSERT(conf_is_filled(p.b->buf, (size_t) N * LENGTH, 3));
}

static void
test_datagrams_are_paced_and_not_dropped(void)
{
    enum { N = 100, LENGTH = 256, ROOM = GRH_SIZE + LENGTH };
    const uint64_t rate = 4 * MBIT;
    struct ud_pair p;

    fake_agent_set_rate(conf_agent, rate);
    REQUIRE(ud_open(&p));
    conf_fill(p.a->buf, LENGTH, 4);
    for (size_t i = 0; i < N; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + i * ROOM, ROOM));
    }

    const struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    uint64_t start_ns = clock_now_ns();
    for (size_t i = 0; i < N; i++) {
        REQUIRE(!ud_send(p.qa, i, p.a->buf, LENGTH, &to));
    }
    for (size_t i = 0; i < N; i++) {
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
        CU_ASSERT(conf_is_filled(p.b->buf + i * ROOM + GRH_SIZE, LENGTH, 4));
    }
    CU_ASSERT(took_its_time(start_ns, (uint64_t) N * LENGTH - SLACK, rate));
}

static void
test_sessions_share_the_rate(void)
{
    struct conf_pair p;

    REQUIRE(open_limited(&p, RATE, NULL));

    struct conf_pair other = { .a = conf_ep_open(0, SIZE), .b = p.b };
    REQUIRE(other.a && conf_pair_more(&other, &other, NULL));

    uint64_t start_ns = clock_now_ns();
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, SIZE, p.b, p.b->buf));
    REQUIRE(!conf_write(other.qa, 2, other.a->buf, SIZE, p.b,
                        p.b->buf + SIZE));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(other.a, 2, WC_SUCCESS));
    CU_ASSERT(took_its_time(start_ns, 2 * SIZE - SEGMENT, RATE));
}

/* A message takes longer than the ACK time-out, and the QP may not retry. */
static void
test_waiting_spends_no_retry(void)
{
    bool on_wire = conf_mode->streams == FAKE_ROCE;
    size_t size = conf_is_full() ? 1 << 20 : 128 << 10;
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    struct wc wc;

    opts.retry_cnt = 0;
    opts.timeout = on_wire ? 17 : 14;
    REQUIRE(open_limited(&p, MBIT, &opts));

    /* Asking for a peer that is not ready would spend the retry. */
    CONF_WHILE (conf_ms(2000), !conf_path(p.qa) || !conf_path(p.qb)) {
        conf_pump();
    }
    conf_fill(p.a->buf, size, 5);
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, size, p.b, p.b->buf));
    REQUIRE(conf_wait(p.a, &wc, conf_ms(4000)));
    CU_ASSERT(wc.status == WC_SUCCESS);
    CU_ASSERT(conf_is_filled(p.b->buf, size, 5));
}

/* The limited QP reads, and acknowledges while it has a backlog of minutes. */
static void
test_receiving_is_not_slowed(void)
{
    struct conf_pair p;

    REQUIRE(open_limited(&p, CRAWL, NULL));
    conf_fill(p.b->buf, LARGE, 7);
    REQUIRE(!post_read(p.qa, 3, p.b, LARGE));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
    CU_ASSERT(conf_is_filled(p.a->buf, LARGE, 7));

    REQUIRE(!conf_write(p.qa, 1, p.a->buf + LARGE, LARGE, p.b,
                        p.b->buf + LARGE));
    conf_fill(p.b->buf, LARGE, 6);
    REQUIRE(!conf_write(p.qb, 2, p.b->buf, LARGE, p.a, p.a->buf));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    CU_ASSERT(conf_is_filled(p.a->buf, LARGE, 6));
}

static void
test_limit_ends_under_traffic(void)
{
    struct conf_pair p;

    REQUIRE(open_limited(&p, CRAWL, NULL));
    conf_fill(p.a->buf, LARGE, 8);
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, LARGE, p.b, p.b->buf));
    REQUIRE(conf_quiet(p.a, 20));
    change_rate(0);
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    CU_ASSERT(conf_is_filled(p.b->buf, LARGE, 8));
}

static void
test_limit_begins_under_traffic(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_roundtrip(&p));
    change_rate(RATE);
    CONF_WHILE (conf_ms(2000), !fake_agent_get_waited_ns(conf_agent)) {
        REQUIRE(!conf_write(p.qa, 1, p.a->buf, SIZE, p.b, p.b->buf));
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    }
    REQUIRE(fake_agent_get_waited_ns(conf_agent));
    conf_fill(p.a->buf, SIZE, 9);

    uint64_t start_ns = clock_now_ns();
    REQUIRE(!conf_write(p.qa, 2, p.a->buf, SIZE, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    CU_ASSERT(took_its_time(start_ns, SIZE - SEGMENT, RATE));
    CU_ASSERT(conf_is_filled(p.b->buf, SIZE, 9));
}

const struct conf_case rate_cases[] = {
    CASE(test_write_is_paced, ON_ALL | NOT_DIRECT),
    CASE(test_answers_to_reads_are_paced, ON_ALL | NOT_DIRECT),
    CASE(test_small_sends_are_paced, ON_ALL | NOT_DIRECT),
    CASE(test_datagrams_are_paced_and_not_dropped,
         NOT_LOSSY | NOT_DIRECT | NOT_RELOADED),
    CASE(test_sessions_share_the_rate, ON_ALL | NOT_DIRECT | NOT_ROCE),
    CASE(test_waiting_spends_no_retry, NOT_LOSSY | NOT_DIRECT | NOT_RELOADED),
    CASE(test_receiving_is_not_slowed, NOT_LOSSY | NOT_DIRECT | NOT_RELOADED),
    CASE(test_limit_ends_under_traffic, ON_ALL | NOT_DIRECT),
    CASE(test_limit_begins_under_traffic, ON_ALL | NOT_DIRECT),
    { NULL },
};
