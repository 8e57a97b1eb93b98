/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a QP's end on a device does to others that share its lane, or its
 * SRQ: nothing. */

#include "conformance/harness/conf.h"

#include <stdlib.h>
#include <string.h>

#include "support/fake-agent/fake-agent.h"
#include "support/fake-ibverbs/fake.h"

#define ROUNDS 3
#define MESSAGES 40             /* More than are taken in one go. */

/* Do all messages come to 'ep' in their order, and, at any time, requests 1,
 * executed, and 2, refused? */
static bool
collect(struct conf_ep *ep)
{
    uint64_t end = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    uint64_t next_recv = 100, next_send = 1;

    while (next_recv < 100 + MESSAGES || next_send < 3) {
        struct wc wc[8];        /* More than one, and less than there are. */
        int n = conf_poll(ep, ep->cq, 8, wc);
        if (!n && clock_now_ns() > end) {
            return false;
        }
        for (int i = 0; i < n; i++) {
            if (wc[i].wr_id == next_recv && wc[i].status == WC_SUCCESS) {
                next_recv++;
            } else if (wc[i].wr_id == next_send
                       && wc[i].status == (next_send == 1 ? WC_SUCCESS
                                                          : WC_LOC_PROT_ERR)) {
                next_send++;
            } else {
                return false;
            }
        }
    }
    return true;
}

/* One of two QPs of a lane fails in the middle of what the device completed
 * for both. */
static void
test_end_among_completions(void)
{
    struct conf_pair p, x;

    REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));
    for (int round = 0; round < ROUNDS; round++) {
        REQUIRE(conf_pair_more(&p, &x, NULL) && conf_roundtrip(&x));
        for (int i = 0; i < MESSAGES; i++) {
            REQUIRE(!conf_recv(p.qa, 100 + i, p.a->buf, 8));
        }
        REQUIRE(!conf_write(x.qa, 1, x.a->buf, 8, x.b, x.b->buf));
        REQUIRE(!conf_post(x.qa, &(struct conf_wr) {
            .wr_id = 2, .opcode = WR_SEND, .flags = WR_SIGNALED, .n_sge = 1,
            .sge = { { .addr = (uintptr_t) x.a->buf, .length = 8,
                       .lkey = 0x123456 } } }));
        for (int i = 0; i < MESSAGES; i++) {
            REQUIRE(!conf_send(p.qb, 200 + i, p.b->buf, 8));
        }
        REQUIRE(collect(p.a));
        for (int i = 0; i < MESSAGES; i++) {
            REQUIRE(conf_expect(p.b, 200 + i, WC_SUCCESS));
        }
    }
    REQUIRE(conf_roundtrip(&p));
}

/* Posts a receive to 'srq' of 'ep'. */
static bool
post_shared(struct conf_ep *ep, struct srq *srq, uint64_t wr_id)
{
    struct sge sge = conf_sge(ep, ep->buf, 2048);

    return !conf_post_srq(ep, srq, wr_id, &sge, 1);
}

/* Connects 'p' and 'q', of the same endpoints, whose second QPs share an
 * SRQ. */
static bool
open_shared(struct conf_pair *p, struct conf_pair *q, struct srq **srqp)
{
    struct conf_opts plain = conf_default_opts();

    plain.timeout = 0;
    *p = (struct conf_pair) { .a = conf_ep_open(0, 4096) };
    p->b = conf_ep_open(1, 4096);
    *srqp = p->a && p->b ? conf_srq(p->b, 16, 1) : NULL;
    if (!*srqp) {
        return false;
    }
    struct conf_opts shared = plain;
    shared.srq = *srqp;
    *q = *p;
    for (int i = 0; i < 2; i++) {
        struct conf_pair *x = i ? q : p;
        x->qa = conf_qp_create(x->a, &plain);
        x->qb = conf_qp_create(x->b, &shared);
        if (!x->qa || !x->qb || !conf_connect(x->qa, 1, x->qb->qpn, &plain)
            || !conf_connect(x->qb, 0, x->qa->qpn, &shared)
            || conf_write(x->qa, 1, x->a->buf, 8, x->b, x->b->buf + 2048)
            || !conf_expect(x->a, 1, WC_SUCCESS)) {
            return false;
        }
    }
    return true;
}

/* As open_shared(), with one receive, and lets a message of 'p' stop after it
 * took that. */
static bool
stop_with_receive(struct conf_pair *p, struct conf_pair *q, struct srq **srqp)
{
    if (!open_shared(p, q, srqp)) {
        return false;
    }
    memset(p->a->buf, 0x77, 64);
    fake_set_wire(FAKE_WIRE_STOPS);
    return post_shared(p->b, *srqp, 9)
           && !conf_send(p->qa, 2, p->a->buf, 64) && conf_quiet(p->a, 20);
}

static void
close_shared(struct conf_pair *p, struct conf_pair *q, struct srq *srq)
{
    conf_qp_destroy(p->b, p->qb);
    conf_qp_destroy(p->b, q->qb);
    CU_ASSERT(!conf_srq_destroy(p->b, srq));
}

/* It comes again by another path, to the same receive. */
static void
test_end_in_a_message(void)
{
    struct conf_pair p, q;
    struct srq *srq;

    SKIP_ON_REAL_HCA();
    REQUIRE(stop_with_receive(&p, &q, &srq));
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    REQUIRE(conf_expect(p.b, 9, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(p.b->buf[63] == 0x77);
    close_shared(&p, &q, srq);
}

/* Limits the device's messages to 1,024 bytes.  Longer ones take tcp. */
static void
shorten_messages(void)
{
    struct fake_limits limits = fake_default_limits();

    limits.max_msg_size = 1024;
    fake_set_limits(&limits);
}

/* A QP that ended, and was not reset yet, keeps no receive from others. */
static void
test_end_leaves_receives(void)
{
    struct qp_attr error = { .state = QPS_ERR };
    struct conf_pair p, q;
    struct srq *srq;

    SKIP_ON_REAL_HCA();
    shorten_messages();
    REQUIRE(open_shared(&p, &q, &srq));
    REQUIRE(post_shared(p.b, srq, 9) && conf_quiet(p.b, 20));
    REQUIRE(!conf_modify(q.qb, &error, QP_STATE));
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 2048));
    REQUIRE(conf_expect(p.b, 9, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    close_shared(&p, &q, srq);
}

/* The limit event comes although a device has most receives, of which a QP on
 * another path gets none. */
static void
test_end_of_what_is_here(void)
{
    struct conf_pair p, q;
    struct srq *srq;

    SKIP_ON_REAL_HCA();
    shorten_messages();
    REQUIRE(open_shared(&p, &q, &srq));
    for (int i = 0; i < 16; i++) {
        REQUIRE(post_shared(p.b, srq, i));
    }
    REQUIRE(conf_quiet(p.b, 20) && !conf_srq_arm(p.b, srq, 4));
    for (int i = 0; i < 16; i++) {
        REQUIRE(!conf_send(p.qa, 100 + i, p.a->buf, 2048));
    }
    REQUIRE(conf_expect_event(p.b, EVENT_SRQ_LIMIT_REACHED));
    close_shared(&p, &q, srq);
}

/* The QP fails: its receive does, too. */
static void
test_end_of_a_message(void)
{
    struct qp_attr error = { .state = QPS_ERR };
    struct conf_pair p, q;
    struct srq *srq;

    SKIP_ON_REAL_HCA();
    REQUIRE(stop_with_receive(&p, &q, &srq));
    REQUIRE(!conf_modify(p.qb, &error, QP_STATE));
    REQUIRE(conf_expect(p.b, 9, WC_WR_FLUSH_ERR));
    close_shared(&p, &q, srq);
}

const struct conf_case hca_error_cases[] = {
    CASE(test_end_leaves_receives, ON_HCA),
    CASE(test_end_of_what_is_here, ON_HCA),
    CASE(test_end_in_a_message, ON_HCA),
    CASE(test_end_of_a_message, ON_HCA),
    CASE(test_end_among_completions, ON_HCA),
    { 0 },
};
