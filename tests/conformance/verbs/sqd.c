/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The states in which a send queue stands still: drained (SQD), and in error
 * (SQE). */

#include <errno.h>
#include <sched.h>
#include <string.h>

#include "conformance/harness/conf.h"
#include "verbs/lane.h"
#include "wire/counters.h"

#define LONG (3 << 20)          /* More than a channel takes at once. */

static int
set_state(struct qp *qp, enum qp_state state)
{
    struct qp_attr attr = { .state = state };
    return conf_modify(qp, &attr, QP_STATE);
}

/* To SQD, with the event wished for. */
static int
drain(struct qp *qp)
{
    struct qp_attr attr = { .state = QPS_SQD, .en_sqd_async_notify = true };
    return conf_modify(qp, &attr, QP_STATE | QP_EN_SQD_ASYNC_NOTIFY);
}

static bool
is_draining(struct qp *qp)
{
    struct qp_attr attr;
    qp_query(qp, &attr);
    return attr.sq_draining;
}

static uint32_t
n_drained(const struct conf_ep *ep)
{
    return atomic_load(&ep->async[EVENT_SQ_DRAINED]);
}

static uint32_t
n_posted(struct qp *qp)
{
    qp_lock(qp);
    uint32_t n = qp->sq.head;
    qp_unlock(qp);
    return n;
}

/* Has the core 'n' requests of 'qp' in time?  A device takes them only after
 * its doorbell. */
static bool
reaches_core(struct qp *qp, uint32_t n)
{
    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;

    while (n_posted(qp) != n) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        sched_yield();
    }
    return true;
}

/* Posts to 'p' what cannot complete before 'b' is served, a long WRITE that
 * cannot even be sent in full, then drains it and posts a further one. */
static bool
drain_in_the_middle(struct conf_pair *p)
{
    struct lane *lane = atomic_load(&p->qb->lane);

    conf_fill(p->a->buf, LONG, 1);
    uint32_t n = n_posted(p->qa);
    spin_lock(&lane->lock);             /* Nobody serves 'b' now. */
    bool ok = !conf_write(p->qa, 1, p->a->buf, LONG, p->b, p->b->buf)
              && !conf_write(p->qa, 2, p->a->buf, 8, p->b, p->b->buf + LONG)
              && reaches_core(p->qa, n + 2) && !drain(p->qa)
              && !conf_write(p->qa, 3, p->a->buf, 8, p->b, p->b->buf + LONG)
              && is_draining(p->qa) && !n_drained(p->a);
    spin_unlock(&lane->lock);
    return ok;
}

/* What was begun completes, is whole, and then the event comes; what was not
 * is held until the queue goes on. */
static void
test_sqd_completes_what_was_begun(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!conf_write(p.qa, 0, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 0, WC_SUCCESS));   /* There is a path. */
    REQUIRE(drain_in_the_middle(&p));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf, LONG, 1));
    REQUIRE(conf_until(&p.a->async[EVENT_SQ_DRAINED], 1, conf_ms(1000)));
    REQUIRE(atomic_load(&p.a->async_object) == p.qa);
    REQUIRE(!is_draining(p.qa));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(conf_is_byte(p.b->buf + LONG, 8, 0));
    REQUIRE(!set_state(p.qa, QPS_RTS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf + LONG, 8, 1));
    REQUIRE(n_drained(p.a) == 1);
}

/* The event is for who wished for it, and comes at once if there is nothing
 * to wait for. */
static void
test_sqd_event_only_when_wished(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!drain(p.qa));
    REQUIRE(n_drained(p.a) == 1 && !is_draining(p.qa));
    REQUIRE(!set_state(p.qa, QPS_SQD));
    REQUIRE(n_drained(p.a) == 1);
    REQUIRE(!set_state(p.qa, QPS_RTS));
    REQUIRE(!set_state(p.qa, QPS_SQD));         /* Not wished again. */
    REQUIRE(n_drained(p.a) == 1 && !is_draining(p.qa));
}

static void
test_sqd_holds_new_requests(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!set_state(p.qa, QPS_SQD));
    for (uint64_t i = 0; i < 50; i++) {
        REQUIRE(!conf_write(p.qa, i, p.a->buf, 8, p.b, p.b->buf));
    }
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(!set_state(p.qa, QPS_RTS));
    for (uint64_t i = 0; i < 50; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
}

/* The other direction goes on, READs of the peer included. */
static void
test_sqd_receiving_goes_on(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!set_state(p.qa, QPS_SQD));
    conf_fill(p.a->buf, 100000, 3);
    REQUIRE(!conf_recv(p.qa, 1, p.a->buf + LONG, 64));
    REQUIRE(!conf_send(p.qb, 2, p.b->buf, 64));
    REQUIRE(!conf_post(p.qb, &(struct conf_wr) {
        .wr_id = 3, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
        .sge = { conf_sge(p.b, p.b->buf, 100000) }, .n_sge = 1,
        .remote_addr = (uintptr_t) p.a->buf, .rkey = p.a->mr->key }));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf, 100000, 3));
}

/* Does 'qp' ask for a receive in time? */
static bool
lacks_receive(const struct qp *qp)
{
    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;

    while (!atomic_load(&qp->row->rnr_naks)) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        conf_pump();
        sched_yield();
    }
    return true;
}

/* A SEND that waits for a receive was begun: draining lasts until it has
 * one. */
static void
test_sqd_waits_for_receive(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!conf_write(p.qa, 0, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 0, WC_SUCCESS));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));
    REQUIRE(lacks_receive(p.qb));       /* It has begun by now. */
    REQUIRE(!drain(p.qa));
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 8));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(is_draining(p.qa) && !n_drained(p.a));
    REQUIRE(!conf_recv(p.qb, 3, p.b->buf, 8));
    REQUIRE(!conf_recv(p.qb, 4, p.b->buf, 8));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_until(&p.a->async[EVENT_SQ_DRAINED], 1, conf_ms(1000)));
    REQUIRE(conf_quiet(p.a, 5));
    REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
    REQUIRE(conf_quiet(p.b, 5));
    REQUIRE(!set_state(p.qa, QPS_RTS));
    REQUIRE(conf_expect(p.b, 4, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
}

/* Back and forth under traffic: nothing is lost, doubled or out of order. */
static void
test_sqd_under_traffic(void)
{
    enum { ROUNDS = 40, EACH = 8 };
    struct conf_pair p;
    struct wc wc;
    uint64_t posted = 0, done = 0, got = 0;
    struct conf_opts opts = conf_default_opts();
    opts.max_send_wr = ROUNDS * EACH;
    REQUIRE(conf_pair_open(&p, &opts));
    for (uint64_t i = 0; i < ROUNDS * EACH; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + i * 8, 8));
    }
    for (int round = 0; round < ROUNDS; round++) {
        for (int i = 0; i < EACH; i++, posted++) {
            memcpy(p.a->buf + posted * 8, &posted, 8);
            REQUIRE(!conf_send(p.qa, posted, p.a->buf + posted * 8, 8));
            if (i == round % EACH) {
                REQUIRE(!drain(p.qa));
            }
        }
        REQUIRE(conf_until(&p.a->async[EVENT_SQ_DRAINED], round + 1,
                           conf_ms(4000)));
        REQUIRE(!set_state(p.qa, QPS_RTS));
    }
    while (done < posted) {
        REQUIRE(conf_wait(p.a, &wc, conf_ms(4000)));
        REQUIRE(!wc.status && wc.wr_id == done++);
    }
    while (got < posted) {
        REQUIRE(conf_wait(p.b, &wc, conf_ms(4000)));
        REQUIRE(!wc.status && wc.wr_id == got++);
    }
    REQUIRE(!memcmp(p.a->buf, p.b->buf, posted * 8));
    REQUIRE(n_drained(p.a) == ROUNDS);
}

static void
test_sqd_error_flushes_all(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));          /* No receive. */
    REQUIRE(!set_state(p.qa, QPS_SQD));
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 8));
    REQUIRE(!conf_send(p.qa, 3, p.a->buf, 8));
    REQUIRE(!set_state(p.qa, QPS_ERR));
    for (uint64_t i = 1; i <= 3; i++) {
        REQUIRE(conf_expect(p.a, i, WC_WR_FLUSH_ERR));
    }
    REQUIRE(!is_draining(p.qa));
}

/* What is held does not mind that the peer dies; what is sent then does. */
static void
test_sqd_held_requests_outlive_the_peer(void)
{
    struct conf_pair p;
    struct conf_opts opts = conf_default_opts();
    if (conf_mode->streams != FAKE_ROCE) {
        opts.timeout = 10;      /* 4 ms. */
    }
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(!conf_write(p.qa, 0, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 0, WC_SUCCESS));
    REQUIRE(!set_state(p.qa, QPS_SQD));
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    conf_ep_close(p.b);
    REQUIRE(conf_quiet(p.a, 30));
    REQUIRE(conf_state(p.qa) == QPS_SQD);
    REQUIRE(!set_state(p.qa, QPS_RTS));
    REQUIRE(conf_expect(p.a, 1, WC_RETRY_EXC_ERR));
}

/* What may change in SQD and RTS has its effect; an address that leads
 * elsewhere is refused. */
static void
test_sqd_attributes_take_effect(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    struct qp_attr attr = { .state = QPS_SQD, .has_grh = true,
                            .rnr_retry = 1, .min_rnr_timer = 1 };
    opts.rnr_retry = 7;
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(!set_state(p.qa, QPS_SQD));
    fake_agent_gid(2, attr.dgid);
    REQUIRE(conf_modify(p.qa, &attr, QP_AV) == EINVAL);
    fake_agent_gid(1, attr.dgid);
    REQUIRE(!conf_modify(p.qa, &attr, QP_AV | QP_RNR_RETRY));
    REQUIRE(!conf_modify(p.qb, &attr, QP_MIN_RNR_TIMER));       /* In RTS. */
    REQUIRE(!set_state(p.qa, QPS_RTS));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));
    REQUIRE(conf_expect(p.a, 1, WC_RNR_RETRY_EXC_ERR));
}

static void
test_rts_access_flags_take_effect(void)
{
    struct conf_pair p;
    struct qp_attr attr = { .access = ACCESS_REMOTE_READ };
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(!conf_modify(p.qb, &attr, QP_ACCESS_FLAGS));
    REQUIRE(!conf_write(p.qa, 2, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 2, WC_REM_ACCESS_ERR));
}

/* Opens a UC pair that has a path, as both ends know. */
static bool
uc_open(struct conf_pair *p)
{
    struct conf_opts opts = conf_default_opts();

    opts.type = QP_UC;
    return conf_pair_open(p, &opts) && conf_uc_reach(p->qa, p->qb)
           && conf_uc_reach(p->qb, p->qa);
}

static void
test_uc_sqd(void)
{
    struct conf_pair p;
    REQUIRE(uc_open(&p));
    REQUIRE(drain_in_the_middle(&p));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_until(&p.a->async[EVENT_SQ_DRAINED], 1, conf_ms(1000)));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(!set_state(p.qa, QPS_RTS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
}

/* Our own fault stops a UC QP's send queue, and nothing else. */
static void
test_uc_local_error_is_sqe(void)
{
    struct conf_pair p;
    struct qp_attr attr = { .state = QPS_RTS, .cur_state = QPS_SQE };
    REQUIRE(uc_open(&p));
    for (uint64_t round = 0; round < 3; round++) {
        struct sge bad = { (uintptr_t) p.a->buf, 64, p.a->mr->key ^ 1 };
        REQUIRE(!conf_recv(p.qa, 9, p.a->buf, 8));
        REQUIRE(!conf_recv(p.qb, 8, p.b->buf, 8));
        REQUIRE(!conf_send(p.qa, 1, p.a->buf, 8));
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = 2, .opcode = WR_SEND, .sge = { bad }, .n_sge = 1 }));
        REQUIRE(!conf_send(p.qa, 3, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
        REQUIRE(conf_expect(p.a, 2, WC_LOC_PROT_ERR));
        REQUIRE(conf_expect(p.a, 3, WC_WR_FLUSH_ERR));
        REQUIRE(conf_expect(p.b, 8, WC_SUCCESS));
        REQUIRE(conf_state(p.qa) == QPS_SQE);
        REQUIRE(!conf_send(p.qa, 4, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, 4, WC_WR_FLUSH_ERR));
        REQUIRE(!conf_send(p.qb, 5, p.b->buf, 8));
        REQUIRE(conf_expect(p.b, 5, WC_SUCCESS));
        REQUIRE(conf_expect(p.a, 9, WC_SUCCESS));
        REQUIRE(!conf_modify(p.qa, &attr, QP_STATE | QP_CUR_STATE));
        conf_fill(p.a->buf, 64, round);
        REQUIRE(!conf_recv(p.qb, 6, p.b->buf, 64));
        REQUIRE(!conf_send(p.qa, 7, p.a->buf, 64));
        REQUIRE(conf_expect(p.a, 7, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 6, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf, 64, round));
    }
}

const struct conf_case sqd_cases[] = {
    CASE(test_sqd_completes_what_was_begun,
         NOT_HCA | NOT_DIRECT | ON_ALL | NOT_RELOADED),
    CASE(test_sqd_event_only_when_wished, ON_MEMCPY),
    CASE(test_sqd_holds_new_requests, ON_ALL),
    CASE(test_sqd_receiving_goes_on, ON_ALL),
    CASE(test_sqd_waits_for_receive, NOT_HCA | ON_ALL | NOT_RELOADED),
    CASE(test_sqd_under_traffic, ON_ALL),
    CASE(test_sqd_error_flushes_all, NOT_LOSSY),
    CASE(test_sqd_held_requests_outlive_the_peer, NOT_LOSSY),
    CASE(test_sqd_attributes_take_effect, NOT_HCA | NOT_LOSSY),
    CASE(test_rts_access_flags_take_effect, NOT_LOSSY),
    /* A stream may take it all at once. */
    CASE_NOT_VM(test_uc_sqd, ON_MEMCPY, VM_NO_UC),
    CASE_NOT_VM(test_uc_local_error_is_sqe, NOT_LOSSY, VM_NO_UC),
    { 0 },
};
