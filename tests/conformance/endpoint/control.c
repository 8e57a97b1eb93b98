/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Control operations that complete by callback, and ids given from
 * outside. */

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "verbs/control.h"
#include "verbs/device-private.h"

/* An operation, and how it ended. */
struct call {
    struct control_op op;
    _Atomic uint32_t n_done;
    int error;
    void *object;
    pthread_t thread;
    struct conf_ep *ep;         /* With 'nested': something is created... */
    bool nested;
    int nested_error;           /* ...by a form that waits. */
};

static void call_done(struct control_op *, int error, void *object);
static const struct cq_ops silent_cq_ops = { 0 };

static void
call_init(struct call *c, struct conf_ep *ep)
{
    *c = (struct call) { .op = { .done = call_done }, .ep = ep };
}

static void
call_done(struct control_op *op, int error, void *object)
{
    struct call *c = LIST_ELEMENT(op, struct call, op);

    c->error = error;
    c->object = object;
    c->thread = pthread_self();
    if (c->nested) {
        struct qp_init init = { .type = QP_RC, .send_cq = c->ep->cq,
                                .recv_cq = c->ep->cq, .qpn = 0x300000 };
        struct qp *qp;
        c->nested_error = qp_create(c->ep->pd, &init, &qp);
    }
    atomic_fetch_add(&c->n_done, 1);
}

static void
start_qp(struct call *c, struct conf_ep *ep, uint32_t qpn)
{
    struct qp_init init = { .type = QP_RC, .send_cq = ep->cq,
                            .recv_cq = ep->cq, .max_send_wr = 16,
                            .max_recv_wr = 16, .max_send_sge = 1,
                            .max_recv_sge = 1, .qpn = qpn };
    qp_create_async(ep->pd, &init, &c->op);
}

static void
start_mr(struct call *c, struct conf_ep *ep, uint32_t key)
{
    const struct mr_extent extent = { ep->buf, ep->size };
    mr_reg_async(&(struct mr_args) {
        .pd = ep->pd, .extents = &extent, .n_extents = 1,
        .iova = (uintptr_t) ep->buf, .key = key,
        .access = ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE }, &c->op);
}

static void
start_cq(struct call *c, struct conf_ep *ep)
{
    cq_create_async(ep->device, 16, &silent_cq_ops, NULL, &c->op);
}

/* Did the operation end so, once, in this thread or in another? */
static bool
ended(struct call *c, int error, bool here)
{
    return conf_until(&c->n_done, 1, conf_ms(2000))
           && atomic_load(&c->n_done) == 1
           && c->error == error && !c->object == !!error
           && !pthread_equal(c->thread, pthread_self()) == !here;
}

/* What needs not wait is there when the call returns. */
static void
test_async_at_once(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    struct call cq, mr, qp, bad;
    REQUIRE(ep != NULL);
    REQUIRE(conf_qp_create(ep, NULL) != NULL);
    call_init(&cq, ep);
    call_init(&mr, ep);
    call_init(&qp, ep);
    call_init(&bad, ep);
    start_cq(&cq, ep);
    start_mr(&mr, ep, 0);
    start_qp(&qp, ep, 0);
    cq_create_async(ep->device, 0, &silent_cq_ops, NULL, &bad.op);
    REQUIRE(ended(&cq, 0, true) && ended(&mr, 0, true));
    REQUIRE(ended(&qp, 0, true) && ended(&bad, EINVAL, true));
    REQUIRE(!qp_destroy(qp.object) && !mr_dereg(mr.object)
            && !cq_destroy(cq.object));
}

/* Without an agent operations wait; they go on with its successor. */
static void
test_async_waits_for_agent(void)
{
    enum { N = 300 };           /* More than a lease of any kind. */
    static struct call mrs[N], cqs[N], qps[N];
    struct conf_ep *ep = conf_ep_open(0, 4096);
    uint32_t n_waiting = 0;
    REQUIRE(ep != NULL);
    fake_agent_stop(conf_agent);
    for (int i = 0; i < N; i++) {
        call_init(&mrs[i], ep);
        call_init(&cqs[i], ep);
        call_init(&qps[i], ep);
        start_mr(&mrs[i], ep, 0);
        start_cq(&cqs[i], ep);
        start_qp(&qps[i], ep, i < 20 ? 0x200000 + 37 * i : 0);
        n_waiting += !atomic_load(&mrs[i].n_done);
        n_waiting += !atomic_load(&cqs[i].n_done);
        n_waiting += !atomic_load(&qps[i].n_done);
    }
    fake_agent_start(conf_agent);
    CU_ASSERT(n_waiting > N);
    bool ok = true;
    for (int i = 0; i < N; i++) {
        ok = ok && conf_until(&mrs[i].n_done, 1, conf_ms(2000))
             && conf_until(&cqs[i].n_done, 1, conf_ms(2000))
             && conf_until(&qps[i].n_done, 1, conf_ms(2000))
             && !mrs[i].error && !cqs[i].error && !qps[i].error;
        if (ok && i < 20) {
            struct qp *qp = qps[i].object;
            ok = qp->qpn == 0x200000u + 37 * i;
        }
    }
    REQUIRE(ok);
    for (int i = 0; i < N; i++) {
        REQUIRE(!qp_destroy(qps[i].object) && !mr_dereg(mrs[i].object)
                && !cq_destroy(cqs[i].object));
    }
}

/* ...or give up when their time is over, and leave nothing behind. */
static void
test_async_times_out(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    struct call c;
    REQUIRE(ep != NULL);
    fake_agent_stop(conf_agent);
    call_init(&c, ep);
    c.op.timeout_ms = 50;
    uint64_t start = clock_now_ns();
    start_qp(&c, ep, 0x210000);
    bool early = atomic_load(&c.n_done);
    bool ok = ended(&c, EAGAIN, false);
    uint64_t took = clock_now_ns() - start;
    fake_agent_start(conf_agent);
    REQUIRE(!early && ok && took >= 50 * CLOCK_NS_PER_MS);
    call_init(&c, ep);
    start_qp(&c, ep, 0x210000);
    REQUIRE(conf_until(&c.n_done, 1, conf_ms(2000)) && !c.error);
    REQUIRE(!qp_destroy(c.object));
}

static void
test_async_cancelled(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    struct device *bare;
    struct call c, all, cq;
    REQUIRE(ep != NULL);
    REQUIRE(!device_open(fake_agent_dir(conf_agent, 1), NULL, NULL, &bare));
    fake_agent_stop(conf_agent);
    call_init(&c, ep);
    call_init(&all, ep);
    start_qp(&c, ep, 0x220000);
    start_qp(&all, ep, 0x220001);
    bool ok = control_cancel(ep->device, &c.op)
              && ended(&c, ECANCELED, true)
              && !control_cancel(ep->device, &c.op)
              && !atomic_load(&all.n_done);
    control_cancel_all(ep->device);
    ok = ok && ended(&all, ECANCELED, true);
    call_init(&cq, NULL);
    cq_create_async(bare, 16, &silent_cq_ops, NULL, &cq.op);
    ok = ok && !atomic_load(&cq.n_done);
    device_close(bare);
    ok = ok && ended(&cq, ECANCELED, true);
    conf_ep_close(ep);
    fake_agent_start(conf_agent);
    REQUIRE(ok);
}

/* What somebody gives back is for who waits. */
static void
test_async_takes_what_is_given_back(void)
{
    enum { N = 16 };            /* The first lease. */
    struct conf_ep *ep = conf_ep_open(0, 4096);
    struct call cqs[N];
    REQUIRE(ep != NULL);        /* It has a CQ. */
    fake_agent_refuse_leases(conf_agent, true);
    for (int i = 0; i < N - 1; i++) {
        call_init(&cqs[i], ep);
        start_cq(&cqs[i], ep);
    }
    fake_agent_stop(conf_agent);
    fake_agent_refuse_leases(conf_agent, false);
    call_init(&cqs[N - 1], ep);
    start_cq(&cqs[N - 1], ep);
    bool ok = !atomic_load(&cqs[N - 1].n_done)
              && !cq_destroy(cqs[0].object)
              && ended(&cqs[N - 1], 0, false);
    fake_agent_start(conf_agent);
    REQUIRE(ok);
    for (int i = 1; i < N; i++) {
        REQUIRE(!cq_destroy(cqs[i].object));
    }
}

/* A port at its limit says so, at once, and it is not remembered. */
static void
test_async_refused(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    struct call wanted, any, again;
    struct qp *qp;
    REQUIRE(ep != NULL);
    call_init(&wanted, ep);
    call_init(&any, ep);
    call_init(&again, ep);
    fake_agent_refuse_leases(conf_agent, true);
    start_qp(&wanted, ep, 0x230000);
    start_qp(&any, ep, 0);
    bool ok = ended(&wanted, ENOMEM, false) && ended(&any, ENOMEM, false);
    struct qp_init init = { .type = QP_RC, .send_cq = ep->cq,
                            .recv_cq = ep->cq };
    ok = ok && qp_create(ep->pd, &init, &qp) == ENOMEM;
    fake_agent_refuse_leases(conf_agent, false);
    REQUIRE(ok);
    start_qp(&again, ep, 0);
    REQUIRE(conf_until(&again.n_done, 1, conf_ms(2000)) && !again.error);
    REQUIRE(!qp_destroy(again.object));
}

/* Waiting for the thread that one is in would be for ever. */
static void
test_waiting_in_callback_is_refused(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);
    struct call c;
    REQUIRE(ep != NULL);
    call_init(&c, ep);
    c.nested = true;
    start_qp(&c, ep, 0x240000);
    REQUIRE(ended(&c, 0, false));
    REQUIRE(c.nested_error == EDEADLK);
    REQUIRE(!qp_destroy(c.object));
}

static struct qp *
given_qp(struct conf_ep *ep, uint32_t qpn, int *errorp)
{
    struct qp_init init = {
        .type = QP_RC, .send_cq = ep->cq, .recv_cq = ep->cq,
        .max_send_wr = 16, .max_recv_wr = 16, .max_send_sge = 1,
        .max_recv_sge = 1, .max_inline = 16, .qpn = qpn,
    };
    struct qp *qp = NULL;

    *errorp = qp_create(ep->pd, &init, &qp);
    if (qp) {
        ep->qps[ep->n_qps++] = qp;
    }
    return qp;
}

/* Numbers chosen by the front end: the port's, each once. */
static void
test_given_qp_numbers(void)
{
    static const uint32_t qpns[] = { 2, 63, 0x400000, 0x400001, 0x40003f,
                                     0xfffffe };
    struct conf_ep *a = conf_ep_open(0, 4096), *same = conf_ep_open(0, 4096);
    struct conf_ep *b = conf_ep_open(1, 4096);
    int error;
    REQUIRE(a && b && same);
    for (size_t i = 0; i < sizeof qpns / sizeof qpns[0]; i++) {
        struct qp *qp = given_qp(a, qpns[i], &error);
        REQUIRE(qp && qp->qpn == qpns[i]);
        REQUIRE(!given_qp(a, qpns[i], &error) && error == EEXIST);
        REQUIRE(!given_qp(same, qpns[i], &error) && error == EEXIST);
        struct qp *peer = given_qp(b, qpns[i], &error);     /* Its own. */
        REQUIRE(peer != NULL);
        REQUIRE(conf_connect(qp, 1, qpns[i], NULL));
        REQUIRE(conf_connect(peer, 0, qpns[i], NULL));
        REQUIRE(!conf_recv(peer, i, b->buf, 64));
        REQUIRE(!conf_send(qp, i, a->buf, 64));
        REQUIRE(conf_expect(a, i, WC_SUCCESS));
        REQUIRE(conf_expect(b, i, WC_SUCCESS));
    }
    REQUIRE(!given_qp(a, 1, &error) && error == EINVAL);
    REQUIRE(!given_qp(a, 0xffffff, &error) && error == EINVAL);
    REQUIRE(!given_qp(a, 0x1000000, &error) && error == EINVAL);
    /* One of a block that others have a part of. */
    fake_agent_refuse_leases(conf_agent, false);
    REQUIRE(given_qp(same, 0x40007f, &error) != NULL);
    REQUIRE(given_qp(a, 0x4000c0, &error) != NULL);
    conf_qp_destroy(a, a->qps[a->n_qps - 1]);
    REQUIRE(given_qp(a, 0x4000c0, &error) != NULL);
}

/* Keys chosen by the front end, beside those of the core's choice. */
static void
test_given_keys(void)
{
    const uint32_t key = 0xabcdef12;
    struct conf_pair p;
    struct mr *mr, *other;
    REQUIRE(conf_pair_open(&p, NULL));
    struct mr_extent extent = { p.b->buf, 4096 };
    uint32_t access = ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE;
    REQUIRE(!mr_reg(p.b->pd, &extent, 1, 0x1000, access, key, NULL, &mr));
    p.b->mrs[p.b->n_mrs++] = mr;
    REQUIRE(mr->key == key);
    REQUIRE(mr_reg(p.b->pd, &extent, 1, 0, access, key ^ 1, NULL, &other)
            == EEXIST);
    REQUIRE(mr_reg(p.b->pd, &extent, 1, 0, access, 0x12, NULL, &other)
            == EINVAL);
    conf_fill(p.a->buf, 4096, 3);
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
        .sge = { conf_sge(p.a, p.a->buf, 4096) }, .n_sge = 1,
        .remote_addr = 0x1000, .rkey = key }));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf, 4096, 3));
    /* The next number of the core's choice, and those after, given. */
    REQUIRE(!mr_reg(p.b->pd, &extent, 1, 0, access, p.b->mr->key + 0x100,
                    NULL, &other));
    p.b->mrs[p.b->n_mrs++] = other;
    for (int i = 0; i < 40; i++) {
        mr = conf_mr(p.b, p.b->buf, 4096, access);
        REQUIRE(mr && mr->key >> 8 != other->key >> 8
                && mr->key >> 8 != key >> 8);
    }
}

const struct conf_case control_cases[] = {
    CASE(test_async_at_once, ON_MEMCPY),
    CASE(test_async_waits_for_agent, ON_MEMCPY),
    CASE(test_async_times_out, ON_MEMCPY),
    CASE(test_async_cancelled, ON_MEMCPY),
    CASE(test_async_takes_what_is_given_back, ON_MEMCPY),
    CASE(test_async_refused, ON_MEMCPY),
    CASE(test_waiting_in_callback_is_refused, ON_MEMCPY),
    CASE(test_given_qp_numbers, ON_MEMCPY),
    CASE(test_given_keys, ON_MEMCPY),
    { 0 },
};
