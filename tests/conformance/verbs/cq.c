/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completion queues: arming, events, overflow, resizing. */

#include <errno.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "wire/counters.h"

/* Waits for 'n' events of 'ep' without polling anything. */
static bool
events_come(struct conf_ep *ep, uint32_t n)
{
    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;

    while (atomic_load(&ep->n_events) < n) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        usleep(20);
    }
    return true;
}

/* A receiver that sleeps until its event, again and again: none is lost. */
static void
test_event_after_arm(void)
{
    struct conf_pair p;
    uint32_t n = conf_mode->drop_per_mille ? 20 : 200;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t i = 0; i < n; i++) {
        struct wc wc;
        int got;
        REQUIRE(!conf_recv(p.qb, i, p.b->buf, 64));
        REQUIRE(!conf_arm(p.b, p.b->cq, false));
        REQUIRE(!conf_poll(p.b, p.b->cq, 1, &wc));
        if (i % 3 == 1) {
            usleep(i % 30 * 100);       /* Let it go to sleep. */
        }
        REQUIRE(!conf_send(p.qa, i, p.a->buf, 64));
        REQUIRE(events_come(p.b, i + 1));
        got = conf_poll(p.b, p.b->cq, 1, &wc);
        REQUIRE(got == 1 && wc.wr_id == i && !wc.status);
        REQUIRE(atomic_load(&p.b->n_events) == i + 1);
        p.b->deaf = true;
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
}

/* What came between the last poll and the arming is found by polling after,
 * or fires.  An event may be late, of what an earlier poll has found. */
static void
test_no_wake_up_is_lost(void)
{
    struct conf_pair p;
    uint32_t n_received = 0, n_sent = 0;
    const uint32_t n = conf_mode->drop_per_mille ? 50 : 2000;
    REQUIRE(conf_pair_open(&p, NULL));
    p.b->deaf = true;
    while (n_received < n) {
        struct wc wc;
        uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
        while (n_sent - p.a->head > 200) {
            REQUIRE(clock_now_ns() < deadline);
            conf_pump();
        }
        while (n_sent < n && n_sent - n_received < 8) {
            REQUIRE(!conf_recv(p.qb, n_sent, p.b->buf, 64));
            REQUIRE(!conf_send(p.qa, n_sent++, p.a->buf, 8));
        }
        uint32_t seen = atomic_load(&p.b->n_events);
        REQUIRE(!conf_arm(p.b, p.b->cq, false));
        while (conf_poll(p.b, p.b->cq, 1, &wc) != 1) {
            REQUIRE(events_come(p.b, seen + 1));
            seen = atomic_load(&p.b->n_events);
        }
        REQUIRE(wc.wr_id == n_received++ && !wc.status);
        conf_pump();
    }
}

static void
test_unarmed_cq_is_silent(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t i = 0; i < 20; i++) {
        REQUIRE(!conf_write(p.qa, i, p.a->buf, 8, p.b, p.b->buf));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(!atomic_load(&p.a->n_events));
}

static void
test_solicited_only(void)
{
    struct conf_pair p;
    struct conf_wr wr = { .wr_id = 1, .opcode = WR_SEND };
    struct qp_attr err = { .state = QPS_ERR };
    REQUIRE(conf_pair_open(&p, NULL));
    p.b->deaf = true;
    for (uint32_t i = 0; i < 4; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf, 64));
    }
    REQUIRE(!conf_arm(p.b, p.b->cq, true));
    REQUIRE(!conf_post(p.qa, &wr));
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 8));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    usleep(5000);
    REQUIRE(!atomic_load(&p.b->n_events));
    wr.flags = WR_SOLICITED;
    REQUIRE(!conf_post(p.qa, &wr));
    REQUIRE(events_come(p.b, 1));
    /* An error counts as solicited. */
    REQUIRE(!conf_arm(p.b, p.b->cq, true));
    REQUIRE(!conf_modify(p.qb, &err, QP_STATE));
    REQUIRE(events_come(p.b, 2));
}

/* Puts 'n' more completions into the CQ of p->b, which nobody polls. */
static bool
deliver(const struct conf_pair *p, uint32_t n, unsigned int flags)
{
    const struct conf_wr wr = { .opcode = WR_SEND,
                                .flags = WR_SIGNALED | flags };

    p->b->deaf = true;
    for (uint32_t i = 0; i < n; i++) {
        if (conf_recv(p->qb, i, p->b->buf, 64) || conf_post(p->qa, &wr)
            || !conf_expect(p->a, 0, WC_SUCCESS)) {
            return false;
        }
    }
    return true;
}

static void
test_arm_late_gives_event(void)
{
    struct conf_pair p;
    struct wc wc;

    REQUIRE(conf_pair_open(&p, NULL) && deliver(&p, 2, 0));
    for (uint32_t i = 1; i <= 2; i++) {
        REQUIRE(!conf_arm(p.b, p.b->cq, false));
        REQUIRE(events_come(p.b, i));
        REQUIRE(conf_poll(p.b, p.b->cq, 1, &wc) == 1);
    }
    REQUIRE(!conf_arm(p.b, p.b->cq, false));
    REQUIRE(conf_quiet(p.a, 5) && atomic_load(&p.b->n_events) == 2);
}

/* The completion may still be in the HCA's queue when the CQ is armed. */
static void
test_arm_late_by_hca(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL) && deliver(&p, 1, 0));
    REQUIRE(conf_quiet(p.a, 20));
    REQUIRE(!conf_arm(p.b, p.b->cq, false));
    REQUIRE(events_come(p.b, 1));
}

static void
test_arm_late_for_solicited(void)
{
    struct conf_pair p;
    struct wc wc[2];

    REQUIRE(conf_pair_open(&p, NULL) && deliver(&p, 1, 0));
    REQUIRE(deliver(&p, 1, WR_SOLICITED) && deliver(&p, 1, 0));
    REQUIRE(!conf_arm(p.b, p.b->cq, true));
    REQUIRE(events_come(p.b, 1));

    /* Only an unsolicited completion is left. */
    REQUIRE(conf_poll(p.b, p.b->cq, 2, wc) == 2);
    REQUIRE(!conf_arm(p.b, p.b->cq, true));
    REQUIRE(conf_quiet(p.a, 5) && atomic_load(&p.b->n_events) == 1);
    REQUIRE(!conf_arm(p.b, p.b->cq, false));
    REQUIRE(events_come(p.b, 2));
}

/* The loop of ibv_get_cq_event(3) gets one event for each completion. */
static void
test_arm_then_poll_gives_no_extra_event(void)
{
    struct conf_pair p;
    struct wc wc;

    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!conf_arm(p.b, p.b->cq, false));
    for (uint32_t i = 1; i <= 20; i++) {
        REQUIRE(deliver(&p, 1, 0) && events_come(p.b, i));
        REQUIRE(!conf_arm(p.b, p.b->cq, false));
        REQUIRE(conf_poll(p.b, p.b->cq, 1, &wc) == 1);
        REQUIRE(atomic_load(&p.b->n_events) == i);
    }
}

/* Connects a fresh QP of p->a with one of p->b that has 'opts'. */
static bool
connect_fresh(struct conf_pair *p, const struct conf_opts *opts,
              struct qp **qap, struct qp **qbp)
{
    *qap = conf_qp_create(p->a, NULL);
    *qbp = conf_qp_create(p->b, opts);
    return *qap && *qbp && conf_connect(*qap, 1, (*qbp)->qpn, NULL)
           && conf_connect(*qbp, 0, (*qap)->qpn, NULL);
}

/* A CQ that overflows says so, once, and takes all QPs along that have
 * anything to do with it; no other one. */
static void
test_overflow_fails_the_qps(void)
{
    struct conf_pair p;
    struct conf_opts opts = conf_default_opts(), other = opts;
    struct qp *qa, *qb, *idle_a, *idle_b;
    struct wc wc;
    REQUIRE(conf_pair_open(&p, NULL));
    opts.recv_cq = conf_cq(p.b, 4);
    REQUIRE(opts.recv_cq != NULL);
    other.send_cq = opts.recv_cq;
    REQUIRE(connect_fresh(&p, &opts, &qa, &qb));
    REQUIRE(connect_fresh(&p, &other, &idle_a, &idle_b));
    REQUIRE(!conf_recv(idle_b, 100, p.b->buf, 8));
    for (uint32_t i = 0; i < 5; i++) {
        REQUIRE(!conf_recv(qb, i, p.b->buf, 8));
        REQUIRE(!conf_send(qa, i, p.a->buf, 8));
    }
    for (uint32_t i = 0; i < 5; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(conf_until(&p.b->n_async, 3, conf_ms(1000)));
    REQUIRE(conf_expect(p.b, 100, WC_WR_FLUSH_ERR));
    REQUIRE(conf_quiet(p.b, 20));
    REQUIRE(atomic_load(&p.b->async[EVENT_CQ_ERR]) == 1);
    REQUIRE(atomic_load(&p.b->async[EVENT_QP_FATAL]) == 2);
    REQUIRE(atomic_load(&p.b->n_async) == 3);
    REQUIRE(conf_state(qb) == QPS_ERR);
    REQUIRE(conf_state(idle_b) == QPS_ERR);
    for (uint32_t i = 0; i < 4; i++) {
        REQUIRE(conf_poll(p.b, opts.recv_cq, 1, &wc) == 1 && wc.wr_id == i);
    }
    REQUIRE(!conf_poll(p.b, opts.recv_cq, 1, &wc));
    REQUIRE(!conf_write(p.qb, 7, p.b->buf, 8, p.a, p.a->buf));
    REQUIRE(conf_expect(p.b, 7, WC_SUCCESS));
    conf_qp_destroy(p.b, idle_b);
    conf_qp_destroy(p.b, qb);
}

/* Connects a QP of 'a', '*qap', to one of 'b', '*qbp', which receives to
 * 'cq'. */
static bool
join_by(const struct conf_pair *p, struct cq *cq, struct qp **qap,
        struct qp **qbp)
{
    struct conf_opts opts = conf_default_opts();

    opts.recv_cq = cq;
    *qbp = conf_qp_create(p->b, &opts);
    *qap = conf_qp_create(p->a, NULL);
    return *qap && *qbp && conf_connect(*qap, 1, (*qbp)->qpn, NULL)
           && conf_connect(*qbp, 0, (*qap)->qpn, NULL);
}

static bool
comes_to_hold(const struct cq *cq, uint32_t n)
{
    CONF_WHILE (conf_ms(1000), cq->head - cq->tail < n) {
        usleep(100);
    }
    return cq->head - cq->tail >= n;
}

/* Who destroys or resets a QP, and polls for others, hears no more of it. */
static void
test_no_completions_of_the_dead(void)
{
    struct qp_attr reset = { .state = QPS_RESET };
    struct conf_pair p;
    struct qp *qa[3], *qb[3];
    struct wc wc[16];
    REQUIRE(conf_pair_open(&p, NULL));
    struct cq *cq = conf_cq(p.b, 16);
    REQUIRE(cq && join_by(&p, cq, &qa[0], &qb[0])
            && join_by(&p, cq, &qa[1], &qb[1])
            && join_by(&p, cq, &qa[2], &qb[2]));
    for (uint32_t i = 0; i < 9; i++) {
        REQUIRE(!conf_recv(qb[i % 3], i, p.b->buf, 8));
        REQUIRE(!conf_send(qa[i % 3], i, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(comes_to_hold(cq, 9));
    conf_qp_destroy(p.b, qb[0]);
    REQUIRE(!qp_modify(qb[2], &reset, QP_STATE));
    REQUIRE(cq_poll(cq, 16, wc) == 3);
    for (uint32_t i = 0; i < 3; i++) {
        REQUIRE(wc[i].wr_id == 3 * i + 1 && wc[i].qp_num == qb[1]->qpn);
    }
    conf_qp_destroy(p.b, qb[1]);
    conf_qp_destroy(p.b, qb[2]);
}

static void
test_resize_keeps_completions(void)
{
    struct conf_pair p;
    struct qp *qa, *qb;
    struct wc wc[16];
    REQUIRE(conf_pair_open(&p, NULL));
    struct cq *cq = conf_cq(p.b, 16);
    REQUIRE(cq && join_by(&p, cq, &qa, &qb));
    for (uint32_t i = 0; i < 10; i++) {
        REQUIRE(!conf_recv(qb, i, p.b->buf, 8));
        REQUIRE(!conf_send(qa, i, p.a->buf, 8));
    }
    for (uint32_t i = 0; i < 10; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    /* A device keeps them until somebody looks. */
    REQUIRE(comes_to_hold(cq, 10));
    REQUIRE(cq_poll(cq, 3, wc) == 3);
    REQUIRE(cq_resize(cq, 6) == EINVAL);
    REQUIRE(cq_resize(cq, 0) == EINVAL);
    REQUIRE(!cq_resize(cq, 1000));
    REQUIRE(!cq_resize(cq, 7));
    REQUIRE(cq_poll(cq, 16, wc) == 7);
    for (uint32_t i = 0; i < 7; i++) {
        REQUIRE(wc[i].wr_id == i + 3);
    }
    conf_qp_destroy(p.b, qb);
}

/* Times are those of the completions, not of polling, and outlive a change of
 * depth. */
static void
test_cq_keeps_times(void)
{
    enum { N = 6 };
    struct conf_pair p;
    struct conf_opts opts = conf_default_opts();
    uint64_t sent[N], last = 0;
    REQUIRE(conf_pair_open(&p, NULL));
    opts.recv_cq = conf_cq(p.b, 8);
    REQUIRE(opts.recv_cq && !cq_stamp(opts.recv_cq));
    struct qp *qb = conf_qp_create(p.b, &opts);
    struct qp *qa = conf_qp_create(p.a, NULL);
    REQUIRE(qa && qb);
    REQUIRE(conf_connect(qa, 1, qb->qpn, NULL));
    REQUIRE(conf_connect(qb, 0, qa->qpn, NULL));
    for (uint32_t i = 0; i < N; i++) {
        sent[i] = clock_now_ns();
        REQUIRE(!conf_recv(qb, i, p.b->buf, 8));
        REQUIRE(!conf_send(qa, i, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));       /* So it is there. */
        if (i == N / 2) {
            REQUIRE(!cq_resize(opts.recv_cq, 100));
        }
    }
    uint64_t end = clock_now_ns();
    for (uint32_t i = 0; i < N; i++) {
        struct wc wc;
        uint64_t ns;
        REQUIRE(cq_poll_stamped(opts.recv_cq, &wc, &ns) == 1);
        REQUIRE(wc.wr_id == i && !wc.status);
        REQUIRE(ns >= sent[i] && ns >= last);
        REQUIRE(ns <= (i + 1 < N ? sent[i + 1] : end));
        last = ns;
    }
}

/* Waits until 'qp' has received 'n' messages: a device may tell the sender
 * before it tells the receiver. */
static bool
has_received(const struct qp *qp, uint64_t n)
{
    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;

    while (atomic_load(&qp->row->rx_messages) < n) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        usleep(100);
    }
    return true;
}

/* Who wants overruns ignored loses completions, and nothing else. */
static void
test_overrun_ignored(void)
{
    struct conf_pair p;
    struct conf_opts opts = conf_default_opts();
    struct wc wc[8];
    REQUIRE(conf_pair_open(&p, NULL));
    opts.recv_cq = conf_cq(p.b, 4);
    REQUIRE(opts.recv_cq != NULL);
    opts.recv_cq->ignore_overrun = true;
    struct qp *qb = conf_qp_create(p.b, &opts);
    struct qp *qa = conf_qp_create(p.a, NULL);
    REQUIRE(qa && qb);
    REQUIRE(conf_connect(qa, 1, qb->qpn, NULL));
    REQUIRE(conf_connect(qb, 0, qa->qpn, NULL));
    for (uint32_t i = 0; i < 10; i++) {
        REQUIRE(!conf_recv(qb, i, p.b->buf, 8));
        REQUIRE(!conf_send(qa, i, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(has_received(qb, 10));
    REQUIRE(cq_poll(opts.recv_cq, 8, wc) == 4);
    REQUIRE(!atomic_load(&p.b->n_async));
    REQUIRE(conf_state(qb) == QPS_RTS);
    REQUIRE(!conf_recv(qb, 10, p.b->buf, 8));
    REQUIRE(!conf_send(qa, 10, p.a->buf, 8));
    REQUIRE(conf_expect(p.a, 10, WC_SUCCESS));
    REQUIRE(has_received(qb, 11));
    REQUIRE(cq_poll(opts.recv_cq, 8, wc) == 1 && wc[0].wr_id == 10);
}

static bool
send_with_id(const struct conf_pair *p, uint64_t id)
{
    return !conf_recv(p->qb, id, p->b->buf + 8 * id, 8)
           && !conf_send(p->qa, id, p->a->buf, 8);
}

/* More peers than a brief poll looks at.  The first always has a message
 * waiting, and the program takes one completion at a time.  A few others may
 * be late, since the progress thread can be preempted in their lanes. */
static void
test_busy_peer_starves_no_other(void)
{
    enum { N_PEERS = CONF_MAX_EPS - 1, N_TURNS = 8 };
    struct conf_ep *hub = conf_ep_open(1, 1 << 16);
    struct conf_pair pairs[N_PEERS];
    int n_prompt = 0;

    REQUIRE(hub != NULL);
    for (int i = 0; i < N_PEERS; i++) {
        struct conf_pair ends = { .a = conf_ep_open(0, 1 << 16), .b = hub };

        REQUIRE(ends.a && conf_pair_more(&ends, &pairs[i], NULL));
        REQUIRE(conf_roundtrip(&pairs[i]));
    }
    for (uint64_t quiet = 1; quiet < N_PEERS; quiet++) {
        struct wc wc = { .wr_id = 0 };

        for (int turn = 0; turn < N_TURNS; turn++) {
            int got = 0;

            REQUIRE(send_with_id(&pairs[0], 0));
            REQUIRE(turn != 1 || send_with_id(&pairs[quiet], quiet));
            CONF_WHILE (conf_ms(5000), !got) {
                got = conf_poll(hub, hub->cq, 1, &wc);
            }
            REQUIRE(got == 1);
            n_prompt += wc.wr_id == quiet;
        }
        REQUIRE(conf_wait(hub, &wc, conf_ms(5000)));
    }
    REQUIRE(n_prompt > N_PEERS / 2);
}

const struct conf_case cq_cases[] = {
    CASE_NOT_VM(test_busy_peer_starves_no_other, ON_MEMCPY, VM_ALWAYS_ARMED),
    CASE_NOT_VM(test_cq_keeps_times, NOT_HCA | ON_ALL,
                "the device has no timestamps"),
    CASE_NOT_VM(test_overrun_ignored, NOT_LOSSY,
                "the device has no CQ that ignores overruns"),
    CASE(test_event_after_arm, ON_ALL),
    CASE(test_no_wake_up_is_lost, ON_ALL),
    CASE_NOT_POLLED(test_unarmed_cq_is_silent, ON_ALL, VM_ALWAYS_ARMED),
    CASE_NOT_POLLED(test_solicited_only, NOT_HCA | NOT_LOSSY, VM_ALWAYS_ARMED),
    CASE_NOT_POLLED(test_arm_late_gives_event, NOT_HCA | NOT_LOSSY,
                    VM_ALWAYS_ARMED),
    CASE(test_arm_late_by_hca, ON_HCA),
    CASE_NOT_POLLED(test_arm_late_for_solicited, NOT_HCA | NOT_LOSSY,
                    VM_ALWAYS_ARMED),
    CASE_NOT_POLLED(test_arm_then_poll_gives_no_extra_event, NOT_LOSSY,
                    VM_ALWAYS_ARMED),
    CASE(test_overflow_fails_the_qps, NOT_LOSSY),
    CASE_NOT_VM(test_resize_keeps_completions, NOT_LOSSY, VM_NO_RESIZE),
    CASE_NOT_VM(test_no_completions_of_the_dead, NOT_LOSSY,
                "the guest's driver removes these completions itself"),
    { 0 },
};
