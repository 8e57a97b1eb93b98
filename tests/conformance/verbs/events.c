/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Asynchronous events: which come, how often, and for whom. */

#include <string.h>

#include "conformance/harness/conf.h"

static uint32_t
n_events(const struct conf_ep *ep, enum device_event event)
{
    return atomic_load(&ep->async[event]);
}

static int
reset(struct qp *qp)
{
    struct qp_attr attr = { .state = QPS_RESET };
    return conf_modify(qp, &attr, QP_STATE);
}

/* Opens two endpoints whose QPs are connected, but b's is only in RTR. */
static bool
half_open(struct conf_pair *p, const struct conf_opts *opts)
{
    *p = (struct conf_pair) { .a = conf_ep_open(0, 4096) };
    p->b = conf_ep_open(1, 4096);
    if (!p->a || !p->b) {
        return false;
    }
    p->qa = conf_qp_create(p->a, opts);
    p->qb = conf_qp_create(p->b, opts);
    return p->qa && p->qb && !conf_qp_init(p->qb, opts)
           && !conf_qp_rtr(p->qb, 0, p->qa->qpn, opts)
           && conf_connect(p->qa, 1, p->qb->qpn, opts);
}

/* Who gets a message before its program said that it may send is told so,
 * once. */
static void
test_event_communication_established(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    REQUIRE(half_open(&p, &opts));
    for (uint32_t round = 1; round < 4; round++) {
        for (uint64_t i = 0; i < 3; i++) {
            REQUIRE(!conf_recv(p.qb, i, p.b->buf, 8));
            REQUIRE(!conf_send(p.qa, i, p.a->buf, 8));
            REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
            REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
            REQUIRE(n_events(p.b, EVENT_COMM_EST) == round);
        }
        REQUIRE(atomic_load(&p.b->async_object) == p.qb);
        REQUIRE(!conf_qp_rts(p.qb, &opts));
        REQUIRE(!conf_recv(p.qb, 4, p.b->buf, 8));
        REQUIRE(!conf_send(p.qa, 4, p.a->buf, 8));
        REQUIRE(conf_expect(p.b, 4, WC_SUCCESS));
        REQUIRE(conf_expect(p.a, 4, WC_SUCCESS));
        REQUIRE(n_events(p.b, EVENT_COMM_EST) == round);
        REQUIRE(!reset(p.qa) && !reset(p.qb));
        REQUIRE(!conf_qp_init(p.qb, &opts));
        REQUIRE(!conf_qp_rtr(p.qb, 0, p.qa->qpn, &opts));
        REQUIRE(conf_connect(p.qa, 1, p.qb->qpn, &opts));
    }
    REQUIRE(!n_events(p.a, EVENT_COMM_EST));
}

static void
test_event_communication_established_uc(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    opts.type = QP_UC;
    REQUIRE(half_open(&p, &opts));
    for (int i = 0; !n_events(p.b, EVENT_COMM_EST); i++) {
        /* Until both ends know of their path there is nobody. */
        REQUIRE(i < 200);
        REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
        REQUIRE(conf_quiet(p.b, 5));
    }
    REQUIRE(n_events(p.b, EVENT_COMM_EST) == 1);
}

static void
test_event_none_without_cause(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint64_t i = 0; i < 20; i++) {
        REQUIRE(!conf_write(p.qa, i, p.a->buf, 100, p.b, p.b->buf));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    fake_agent_send_changed(conf_agent);        /* Nothing has. */
    REQUIRE(conf_quiet(p.a, 30));
    REQUIRE(!atomic_load(&p.a->n_async) && !atomic_load(&p.b->n_async));
}

/* What the responder finds wrong with a request that has no receive to tell
 * by, it tells by an event; with one, by that alone. */
static void
test_event_of_bad_request(void)
{
    enum { NO_RIGHT, UNALIGNED_ATOMIC, TOO_LONG, BAD_RECEIVE, N };

    for (int i = 0; i < N; i++) {
        struct conf_opts opts = conf_default_opts();
        struct conf_pair p;
        opts.access |= ACCESS_REMOTE_ATOMIC;
        REQUIRE(conf_pair_open(&p, &opts));
        struct mr *mr = conf_mr(p.b, p.b->buf, 4096,
                                ACCESS_LOCAL_WRITE | ACCESS_REMOTE_ATOMIC);
        struct sge recv = conf_sge(p.b, p.b->buf, 8);
        recv.lkey ^= i == BAD_RECEIVE;
        REQUIRE(mr && !conf_post_recv(p.qb, 1, &recv, 1));
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = 2,
            .opcode = i == NO_RIGHT ? WR_RDMA_WRITE
                      : i == UNALIGNED_ATOMIC ? WR_ATOMIC_FETCH_AND_ADD
                      : WR_SEND,
            .sge = { conf_sge(p.a, p.a->buf, i == TOO_LONG ? 9 : 8) },
            .n_sge = 1, .rkey = mr->key,
            .remote_addr = (uintptr_t) p.b->buf + 1 }));
        REQUIRE(conf_expect(p.a, 2, i == NO_RIGHT ? WC_REM_ACCESS_ERR
                                    : i == BAD_RECEIVE ? WC_REM_OP_ERR
                                    : WC_REM_INV_REQ_ERR));
        REQUIRE(conf_expect(p.b, 1, i == TOO_LONG ? WC_LOC_LEN_ERR
                                    : i == BAD_RECEIVE ? WC_LOC_PROT_ERR
                                    : WC_WR_FLUSH_ERR));
        REQUIRE(n_events(p.b, EVENT_QP_ACCESS_ERR) == (i == NO_RIGHT));
        REQUIRE(n_events(p.b, EVENT_QP_REQ_ERR) == (i == UNALIGNED_ATOMIC));
        REQUIRE(!n_events(p.b, EVENT_QP_FATAL));
        for (int j = 0; conf_state(p.qb) != QPS_ERR; j++) {
            REQUIRE(j < 2000 && conf_quiet(p.b, 1));
        }
        REQUIRE(!atomic_load(&p.a->n_async));
        conf_cleanup();
    }
}

static void
test_event_port_and_gids(void)
{
    struct conf_ep *ep = conf_ep_open(3, 4096);
    struct device_attr attr;
    REQUIRE(ep != NULL);
    for (uint32_t round = 1; round < 3; round++) {
        fake_agent_set_port(conf_agent, 3, false, 1);
        fake_agent_send_changed(conf_agent);
        REQUIRE(conf_until(&ep->async[EVENT_PORT_ERR], round,
                           conf_ms(1000)));
        device_get_attr(ep->device, &attr);
        REQUIRE(!attr.up);
        REQUIRE(n_events(ep, EVENT_PORT_ACTIVE) == round - 1);
        fake_agent_set_port(conf_agent, 3, true, 1);
        fake_agent_send_changed(conf_agent);
        REQUIRE(conf_until(&ep->async[EVENT_PORT_ACTIVE], round,
                           conf_ms(1000)));
    }
    REQUIRE(!n_events(ep, EVENT_GID_CHANGE));
    fake_agent_set_port(conf_agent, 3, true, 3);
    fake_agent_send_changed(conf_agent);
    REQUIRE(conf_until(&ep->async[EVENT_GID_CHANGE], 1, conf_ms(1000)));
    device_get_attr(ep->device, &attr);
    REQUIRE(attr.n_gids == 3 && attr.gids[2].raw[14] == 2);
    fake_agent_set_port(conf_agent, 3, true, 1);
    fake_agent_send_changed(conf_agent);
    REQUIRE(conf_until(&ep->async[EVENT_GID_CHANGE], 2, conf_ms(1000)));
    REQUIRE(atomic_load(&ep->n_async) == 6);
}

/* A port that is gone is told as a device that is: once. */
static void
test_event_port_removed(void)
{
    struct conf_ep *ep = conf_ep_open(3, 4096);
    REQUIRE(ep != NULL);
    fake_agent_stop(conf_agent);        /* Its sockets are gone, too. */
    bool told = conf_until(&ep->async[EVENT_DEVICE_FATAL], 1, conf_ms(2000));
    fake_agent_start(conf_agent);
    REQUIRE(told);
    REQUIRE(n_events(ep, EVENT_DEVICE_FATAL) == 1);
    REQUIRE(atomic_load(&ep->async_object) == NULL);
}

const struct conf_case event_cases[] = {
    CASE(test_event_communication_established, ON_ALL),
    CASE_NOT_VM(test_event_communication_established_uc, NOT_LOSSY, VM_NO_UC),
    CASE(test_event_none_without_cause, ON_ALL),
    CASE(test_event_of_bad_request, NOT_LOSSY),
    CASE_NOT_VM(test_event_port_and_gids, ON_MEMCPY,
                "a guest has its own table of GIDs"),
    CASE(test_event_port_removed, ON_MEMCPY | NOT_RELOADED),
    { 0 },
};
