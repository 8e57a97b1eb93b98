/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QP pairs leave a device with requests under way: what was executed counts
 * once, what was not is repeated. */

#include "conformance/harness/conf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/fake-ibverbs/fake.h"
#include "verbs/device-private.h"

#define SIZE 5000

/* Opens a pair that is on a device. */
static bool
open_on_device(struct conf_pair *p)
{
    struct conf_opts opts = conf_patient_opts();

    return conf_pair_open(p, &opts) && conf_roundtrip(p)
           && conf_path(p->qa) == PORT_PATH_HCA;
}

/* Both ends are told to go to 'kind'.  Returns whether they are there. */
static bool
go(struct conf_pair *p, enum fake_streams kind)
{
    fake_agent_change_path(conf_agent, kind);
    return conf_arrive()
           && conf_path(p->qa) != PORT_PATH_HCA
           && conf_path(p->qb) != PORT_PATH_HCA;
}

static bool
post_rd(struct conf_pair *p, uint64_t wr_id, enum wr_opcode opcode,
        void *local, size_t size, const void *remote)
{
    const struct conf_wr wr = {
        .wr_id = wr_id, .opcode = opcode, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(p->a, local, size) },
        .remote_addr = (uintptr_t) remote, .rkey = p->b->mr->key,
        .compare_add = 1,
    };
    return !conf_post(p->qa, &wr);
}

/* Posts, with numbers from 10 on, SENDs (10, 13), WRITEs (11, 14), and a READ
 * (12) of the byte range that the first WRITE fills. */
static bool
post_some(struct conf_pair *p)
{
    uint8_t *src = p->a->buf, *dst = p->b->buf;

    conf_fill(src, 4 * SIZE, 1);
    return !conf_recv(p->qb, 1, dst + 8 * SIZE, SIZE)
           && !conf_recv(p->qb, 2, dst + 9 * SIZE, SIZE)
           && !conf_send(p->qa, 10, src, SIZE)
           && !conf_write(p->qa, 11, src + SIZE, SIZE, p->b, dst)
           && post_rd(p, 12, WR_RDMA_READ, src + 4 * SIZE, SIZE, dst)
           && !conf_send(p->qa, 13, src + 2 * SIZE, SIZE)
           && !conf_write(p->qa, 14, src + 3 * SIZE, SIZE, p->b, dst + SIZE);
}

static bool
all_complete(struct conf_pair *p)
{
    bool ok = true;

    for (uint64_t id = 10; id <= 14 && ok; id++) {
        ok = conf_expect(p->a, id, WC_SUCCESS);
    }
    return ok;
}

static bool
came_once(struct conf_pair *p)
{
    return !memcmp(p->b->buf + 8 * SIZE, p->a->buf, SIZE)
           && !memcmp(p->b->buf + 9 * SIZE, p->a->buf + 2 * SIZE, SIZE)
           && conf_quiet(p->b, 20) && conf_quiet(p->a, 20);
}

/* The wire is cut: nothing was executed, all is repeated. */
static void
test_hca_leave_repeats(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    fake_set_wire(FAKE_WIRE_CUT);
    REQUIRE(post_some(&p));
    REQUIRE(conf_quiet(p.b, 20));
    REQUIRE(go(&p, FAKE_UNIX));
    REQUIRE(all_complete(&p));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(came_once(&p));
    REQUIRE(!memcmp(p.a->buf + 4 * SIZE, p.a->buf + SIZE, SIZE));
    REQUIRE(conf_roundtrip(&p));
}

/* Everything was executed, and nobody heard.  What the peer has done since
 * with memory that was written stays done. */
static void
test_hca_leave_doubles_nothing(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    REQUIRE(post_some(&p));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(conf_quiet(p.a, 20));
    memset(p.b->buf, 0x77, 2 * SIZE);
    REQUIRE(go(&p, FAKE_NO_STREAMS));
    REQUIRE(all_complete(&p));
    REQUIRE(conf_is_byte(p.b->buf, 2 * SIZE, 0x77));
    REQUIRE(conf_is_byte(p.a->buf + 4 * SIZE, SIZE, 0x77));
    REQUIRE(came_once(&p));
    REQUIRE(conf_roundtrip(&p));
}

/* Some were executed, and others not. */
static void
test_hca_leave_in_the_middle(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    REQUIRE(post_some(&p));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    fake_set_wire(FAKE_WIRE_CUT);
    memset(p.b->buf, 0x77, 2 * SIZE);
    REQUIRE(!conf_recv(p.qb, 3, p.b->buf + 10 * SIZE, SIZE));
    REQUIRE(!conf_send(p.qa, 15, p.a->buf + 3 * SIZE, SIZE));
    *(uint64_t *) (void *) (p.b->buf + 16 * SIZE) = 41;
    REQUIRE(post_rd(&p, 16, WR_ATOMIC_FETCH_AND_ADD, p.a->buf + 16 * SIZE, 8,
                    p.b->buf + 16 * SIZE));
    REQUIRE(go(&p, FAKE_UNIX));
    REQUIRE(all_complete(&p));
    REQUIRE(conf_expect(p.a, 15, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 16, WC_REM_ACCESS_ERR));
    REQUIRE(conf_is_byte(p.b->buf, 2 * SIZE, 0x77));
    REQUIRE(came_once(&p));
}

/* Returns a request to add 1 to the first word of the peer's memory. */
static struct conf_wr
make_addition(struct conf_pair *p)
{
    struct mr *mr = conf_mr(p->b, p->b->buf, sizeof(uint64_t),
                            ACCESS_LOCAL_WRITE | ACCESS_REMOTE_ATOMIC);

    return (struct conf_wr) {
        .wr_id = 1, .opcode = WR_ATOMIC_FETCH_AND_ADD, .flags = WR_SIGNALED,
        .n_sge = 1, .sge = { conf_sge(p->a, p->a->buf, 8) },
        .remote_addr = (uintptr_t) p->b->buf, .rkey = mr ? mr->key : 0,
        .compare_add = 1,
    };
}

/* Waits until the device has added up to 'n' there. */
static bool
wait_sum(const struct conf_pair *p, uint64_t n)
{
    const _Atomic uint64_t *sum = (const void *) p->b->buf;

    CONF_WHILE (conf_ms(1000), atomic_load(sum) != n) {
        conf_pump();
    }
    return atomic_load(sum) == n;
}

/* The result of an atomic operation that was executed cannot be had again: it
 * is not repeated, and the QP fails. */
static void
test_hca_leave_loses_no_atomic(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    struct conf_wr wr = make_addition(&p);
    REQUIRE(!conf_post(p.qa, &wr));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    fake_set_wire(FAKE_WIRE_CUT);       /* This one is repeated. */
    wr.wr_id = 2;
    REQUIRE(!conf_post(p.qa, &wr));
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    REQUIRE(wait_sum(&p, 2));
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    REQUIRE(conf_expect(p.a, 2, WC_RETRY_EXC_ERR));
    REQUIRE(wait_sum(&p, 2));
}

/* A device that is slow, but gets on, is given the time. */
static void
test_hca_leave_slow_device(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    struct conf_wr wr = make_addition(&p);
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    for (wr.wr_id = 1; wr.wr_id <= 4; wr.wr_id++) {
        REQUIRE(!conf_post(p.qa, &wr));
    }
    REQUIRE(wait_sum(&p, 4));
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    for (uint64_t id = 1; id <= 4; id++) {
        REQUIRE(conf_quiet(p.a, 120));
        fake_answer_one();
        REQUIRE(conf_expect(p.a, id, WC_SUCCESS));
    }
    fake_set_wire(FAKE_WIRE_UP);
    REQUIRE(go(&p, FAKE_UNIX));
    REQUIRE(!conf_post(p.qa, &wr));
    REQUIRE(conf_expect(p.a, 5, WC_SUCCESS));
    REQUIRE(wait_sum(&p, 5));
}

/* Who waits for a receive need not have got it to leave. */
static void
test_hca_leave_waiting_for_receive(void)
{
    struct conf_pair p;
    struct conf_opts opts = conf_patient_opts();

    REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, SIZE));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(go(&p, FAKE_TCP));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, SIZE));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(conf_roundtrip(&p));
}

/* Connects another pair, whose second QP takes receives from 'srq'. */
static bool
open_shared(struct conf_pair *p, struct srq *srq)
{
    struct conf_opts opts = conf_patient_opts();

    p->qa = conf_qp_create(p->a, &opts);
    opts.srq = srq;
    p->qb = conf_qp_create(p->b, &opts);
    return p->qa && p->qb && conf_connect(p->qa, 1, p->qb->qpn, &opts)
           && conf_connect(p->qb, 0, p->qa->qpn, &opts);
}

/* QPs that share receives leave with them: they are used in their order. */
static void
test_hca_leave_with_srq(void)
{
    struct conf_pair p = { .a = conf_ep_open(0, 1 << 20) }, q;
    struct srq *srq;
    struct sge sge;

    p.b = conf_ep_open(1, 1 << 20);
    REQUIRE(p.a && p.b);
    q = p;
    srq = conf_srq(p.b, 16, 1);
    REQUIRE(srq);
    sge = conf_sge(p.b, p.b->buf, 64);
    for (uint64_t i = 0; i < 8; i++) {
        REQUIRE(!conf_post_srq(p.b, srq, i, &sge, 1));
    }
    REQUIRE(open_shared(&p, srq) && open_shared(&q, srq));
    REQUIRE(!conf_send(p.qa, 100, p.a->buf, 8));
    REQUIRE(conf_expect(p.a, 100, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 0, WC_SUCCESS));
    REQUIRE(go(&p, FAKE_UNIX));
    REQUIRE(conf_path(q.qb) == PORT_PATH_TCP);
    for (uint64_t i = 1; i < 8; i++) {
        REQUIRE(!conf_send(i % 2 ? p.qa : q.qa, 100 + i, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, 100 + i, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
    }
    conf_qp_destroy(p.b, p.qb);
    conf_qp_destroy(p.b, q.qb);
    CU_ASSERT(!conf_srq_destroy(p.b, srq));
}

/* The retry budget of the device runs out: the QP goes on elsewhere all the
 * same, as soon as it is told where. */
static void
test_hca_lost_goes_on(void)
{
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    opts.timeout = 10;
    opts.retry_cnt = 1;
    REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
    fake_set_wire(FAKE_WIRE_CUT);
    REQUIRE(post_some(&p));
    REQUIRE(conf_quiet(p.a, 200));
    REQUIRE(go(&p, FAKE_UNIX));
    REQUIRE(all_complete(&p));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(came_once(&p));
    REQUIRE(conf_roundtrip(&p));
}

static bool
device_is_closed(void)
{
    uint64_t end = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
    struct fake_counts counts;

    do {
        conf_pump();
        counts = fake_count();
    } while (counts.n_contexts && clock_now_ns() < end);
    return !counts.n_contexts && !counts.n_mrs && !counts.n_pds;
}

/* The device goes away: QPs leave it, and it is closed. */
static void
test_hca_device_gone(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    REQUIRE(post_some(&p));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    fake_raise(IBV_EVENT_DEVICE_FATAL);
    REQUIRE(conf_quiet(p.a, 50));
    REQUIRE(go(&p, FAKE_UNIX));
    REQUIRE(all_complete(&p));
    REQUIRE(came_once(&p));
    REQUIRE(device_is_closed());
    REQUIRE(conf_roundtrip(&p));
}

/* Its port goes down, and it flushes the QPs before it says so. */
static void
test_hca_port_flushes(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    fake_set_wire(FAKE_WIRE_CUT);
    REQUIRE(post_some(&p) && conf_quiet(p.b, 20));
    fake_break(FAKE_BREAK_PORT);
    REQUIRE(conf_quiet(p.a, 50) && conf_quiet(p.b, 0));
    REQUIRE(go(&p, FAKE_UNIX) && all_complete(&p));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(came_once(&p) && conf_roundtrip(&p));
}

/* The uplink is lost while the agent is away for longer than the retries last.
 * Only with 'flushes' does the QP learn that the fault is its own port's. */
static void
lose_uplink_and_agent(bool flushes)
{
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    opts.timeout = flushes ? 14 : 10;
    opts.retry_cnt = 1;
    REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
    if (flushes) {
        fake_agent_stall(conf_agent, true);     /* As the peer's agent. */
    } else {
        fake_agent_stop(conf_agent);
    }
    fake_set_wire(FAKE_WIRE_CUT);
    bool has_waited = post_some(&p);
    if (flushes) {
        fake_break(FAKE_BREAK_PORT);
    }
    has_waited = has_waited && conf_quiet(p.a, 1000);
    if (flushes) {
        fake_agent_stall(conf_agent, false);
    } else {
        fake_agent_start(conf_agent);
    }
    REQUIRE(has_waited && conf_quiet(p.a, 300));
    REQUIRE(go(&p, FAKE_UNIX) && all_complete(&p));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(came_once(&p) && conf_roundtrip(&p));
}

static void
test_hca_lost_while_agent_restarts(void)
{
    lose_uplink_and_agent(false);
}

static void
test_hca_port_down_with_silent_agents(void)
{
    lose_uplink_and_agent(true);
}

/* It went before the QPs could send. */
static void
test_hca_device_gone_early(void)
{
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p;

    fake_break(FAKE_BREAK_RTS);
    REQUIRE(conf_pair_open(&p, &opts) && conf_quiet(p.a, 100));
    fake_raise(IBV_EVENT_DEVICE_FATAL);
    REQUIRE(go(&p, FAKE_UNIX) && conf_roundtrip(&p));
}

/* It answers nothing any more; what it completed before counts, although
 * nobody had looked yet: the sender knows that it was received. */
static void
test_hca_device_gone_with_unread(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    conf_fill(p.a->buf, 20 * 64, 1);
    p.b->deaf = true;
    for (uint64_t i = 0; i < 20; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + i * 64, 64));
        REQUIRE(!conf_send(p.qa, i, p.a->buf + i * 64, 64));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    fake_break(FAKE_BREAK_MODIFY_QP);
    fake_forget_progress(true);
    fake_raise(IBV_EVENT_DEVICE_FATAL);
    REQUIRE(go(&p, FAKE_UNIX));
    p.b->deaf = false;
    for (uint64_t i = 0; i < 20; i++) {
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
    }
    REQUIRE(!memcmp(p.b->buf, p.a->buf, 20 * 64));
    REQUIRE(device_is_closed());
    REQUIRE(conf_roundtrip(&p));
}

/* It does not say how far it came: a READ does no harm when it is executed
 * twice. */
static void
test_hca_dumb_device(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    memset(p.b->buf, 0x77, SIZE);
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    REQUIRE(post_rd(&p, 1, WR_RDMA_READ, p.a->buf, SIZE, p.b->buf));
    REQUIRE(conf_quiet(p.a, 20));
    fake_forget_progress(true);
    REQUIRE(go(&p, FAKE_UNIX));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_is_byte(p.a->buf, SIZE, 0x77));
    REQUIRE(conf_roundtrip(&p));
}

/* A WRITE of which nobody knows whether it was executed is not repeated. */
#ifndef __SANITIZE_THREAD__     /* It looks while the device writes. */
static void
test_hca_dumb_device_and_write(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_on_device(&p));
    uint64_t end = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
    memset(p.a->buf, 0x55, SIZE);
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    REQUIRE(!conf_write(p.qa, 2, p.a->buf, SIZE, p.b, p.b->buf));
    REQUIRE(post_rd(&p, 3, WR_RDMA_READ, p.a->buf + SIZE, SIZE, p.b->buf));
    while (*(volatile uint8_t *) (p.b->buf + SIZE - 1) != 0x55) {
        REQUIRE(clock_now_ns() < end);
        conf_pump();
    }
    fake_forget_progress(true);
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    REQUIRE(conf_expect(p.a, 2, WC_RETRY_EXC_ERR));
    REQUIRE(conf_expect(p.a, 3, WC_WR_FLUSH_ERR));
}
#endif

/* Waits until 'qp' is on a stream.  Returns when it was not, for the last
 * time, or 0. */
static uint64_t
wait_stream(const struct qp *qp)
{
    uint64_t start = clock_now_ns(), last = start;

    while (conf_path(qp) != PORT_PATH_TCP) {
        if (last - start > conf_ms(5000) * CLOCK_NS_PER_MS) {
            return 0;
        }
        last = clock_now_ns();
        conf_pump();
    }
    return last;
}

/* The network has been silent for longer than a QP's budget, 4 x 67 ms, when
 * that comes to a stream: its budget runs from then on. */
static void
test_hca_leave_for_silent_stream(void)
{
    struct fake_limits limits = fake_default_limits();
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p, other;

    SKIP_ON_REAL_HCA();
    SKIP_IF(!conf_own_network, "no network namespaces");
    limits.max_msg_size = SIZE;
    fake_set_limits(&limits);
    fake_agent_set_streams(conf_agent, FAKE_TCP);
    REQUIRE(conf_pair_open(&other, &opts) && conf_roundtrip(&other));
    fake_agent_set_streams(conf_agent, FAKE_HCA);
    opts.timeout = 14;
    opts.retry_cnt = 3;
    REQUIRE(conf_pair_more(&other, &p, &opts) && conf_roundtrip(&p));
    REQUIRE(conf_path(p.qa) == PORT_PATH_HCA);
    REQUIRE(conf_set_loopback(false));
    bool ok = !conf_write(other.qa, 1, p.a->buf, 8, p.b, p.b->buf)
              && conf_quiet(p.a, 1000)
              && !conf_send(p.qa, 2, p.a->buf, 2 * SIZE);  /* Not by this. */
    uint64_t start = ok ? wait_stream(p.qa) : 0;
    ok = start && conf_expect(p.a, 2, WC_RETRY_EXC_ERR);
    uint64_t took = clock_now_ns() - start;
    bool is_up = conf_set_loopback(true);
    REQUIRE(ok && is_up);
    REQUIRE(took >= 4 * 67 * CLOCK_NS_PER_MS);
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
}

const struct conf_case path_hca_cases[] = {
    CASE(test_hca_leave_repeats, ON_HCA),
    CASE(test_hca_leave_doubles_nothing, ON_HCA),
    CASE(test_hca_leave_in_the_middle, ON_HCA),
    CASE(test_hca_leave_loses_no_atomic, ON_HCA),
    CASE(test_hca_leave_slow_device, ON_HCA),
    CASE(test_hca_leave_waiting_for_receive, ON_HCA),
    CASE(test_hca_leave_with_srq, ON_HCA),
    CASE(test_hca_leave_for_silent_stream, ON_HCA),
    CASE(test_hca_lost_goes_on, ON_HCA),
    CASE(test_hca_device_gone, ON_HCA),
    CASE(test_hca_port_flushes, ON_HCA),
    CASE(test_hca_lost_while_agent_restarts, ON_HCA),
    CASE(test_hca_port_down_with_silent_agents, ON_HCA),
    CASE(test_hca_device_gone_early, ON_HCA),
    CASE(test_hca_device_gone_with_unread, ON_HCA),
    CASE(test_hca_dumb_device, ON_HCA),
#ifndef __SANITIZE_THREAD__
    CASE(test_hca_dumb_device_and_write, ON_HCA),
#endif
    { 0 },
};
