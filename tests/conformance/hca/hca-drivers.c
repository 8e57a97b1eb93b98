/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the drivers of some devices do, and those of others do not. */

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#include "conformance/harness/conf-mw.h"
#include "hca/shadow-private.h"
#include "support/fake-ibverbs/fake.h"

#define SIZE 5000

/* Opens a pair on a device that raises an event for each QP that ends. */
static bool
open_talkative(struct conf_pair *p, const struct conf_opts *opts)
{
    fake_tell_ends(true);
    return conf_pair_open(p, opts) && conf_roundtrip(p)
           && atomic_load(&p->qa->lane)->path == PORT_PATH_HCA;
}

/* Both ends are told to leave the device.  Returns whether they do. */
static bool
leave(void)
{
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    return conf_arrive();
}

/* Do the ends of 'p' still talk, and have their programs heard of nothing? */
static bool
is_unharmed(struct conf_pair *p)
{
    return conf_roundtrip(p) && !atomic_load(&p->a->n_async)
           && !atomic_load(&p->b->n_async);
}

/* A QP that leaves is put into the error state there. */
static void
test_driver_tells_who_leaves(void)
{
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(open_talkative(&p, NULL));
    REQUIRE(leave() && is_unharmed(&p));
}

/* Retries ran out: the QP goes on elsewhere, whether the completion is seen
 * first or the event. */
static void
test_driver_tells_who_is_lost(void)
{
    SKIP_ON_REAL_HCA();
    for (int deaf = 0; deaf < 2; deaf++) {
        struct conf_opts opts = conf_default_opts();
        struct conf_pair p;

        opts.timeout = 10;
        opts.retry_cnt = 1;
        fake_set_wire(FAKE_WIRE_UP);
        fake_agent_set_streams(conf_agent, FAKE_HCA);
        REQUIRE(open_talkative(&p, &opts));
        fake_set_wire(FAKE_WIRE_CUT);
        conf_fill(p.a->buf, SIZE, deaf);
        REQUIRE(!conf_recv(p.qb, 3, p.b->buf, SIZE));
        REQUIRE(!conf_send(p.qa, 4, p.a->buf, SIZE));
        p.a->deaf = deaf;
        REQUIRE(conf_quiet(p.b, 200));
        p.a->deaf = false;
        REQUIRE(leave());
        REQUIRE(conf_expect(p.a, 4, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf, SIZE, deaf));
        REQUIRE(is_unharmed(&p));
        conf_cleanup();
    }
}

/* A request that fails completes with its status, whatever comes first. */
static void
test_driver_tells_beside_status(void)
{
    SKIP_ON_REAL_HCA();
    for (int i = 0; i < 8; i++) {
        struct conf_pair p;

        REQUIRE(open_talkative(&p, NULL));
        struct mr *mr = conf_mr(p.b, p.b->buf, 64, ACCESS_LOCAL_WRITE);
        REQUIRE(mr != NULL);
        p.a->deaf = i % 2;
        REQUIRE(!conf_post_rdma(p.a, p.qa, WR_RDMA_WRITE, 8,
                                (uintptr_t) p.b->buf, mr->key, 3));
        REQUIRE(!conf_write(p.qa, 4, p.a->buf, 8, p.b, p.b->buf));
        REQUIRE(conf_quiet(p.b, 20));
        p.a->deaf = false;
        REQUIRE(conf_expect(p.a, 3, WC_REM_ACCESS_ERR));
        REQUIRE(conf_expect(p.a, 4, WC_WR_FLUSH_ERR));
        REQUIRE(conf_expect_event(p.b, EVENT_QP_ACCESS_ERR));
        REQUIRE(!atomic_load(&p.a->n_async));
        conf_cleanup();
    }
}

/* Has the device connected 'qp'?  Waits for it. */
static bool
is_connected(struct qp *qp)
{
    uint64_t end = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    bool ok = false;

    while (!ok && clock_now_ns() < end) {
        conf_pump();
        pthread_mutex_lock(&qp->device->mutex);
        ok = qp->shadow && qp->shadow->rtr;
        pthread_mutex_unlock(&qp->device->mutex);
    }
    return ok;
}

/* A QP that is connected to one which is gone cannot be connected anew: it
 * goes on by another path. */
static void
test_driver_cannot_reuse(void)
{
    uint64_t end = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;
    struct conf_pair p;

    SKIP_ON_REAL_HCA();
    REQUIRE(conf_pair_open(&p, NULL) && is_connected(p.qb));
    fake_break(FAKE_BREAK_REUSE);
    pthread_mutex_lock(&p.b->device->mutex);
    const struct shadow_qp *s = p.qb->shadow;
    const struct port_msg_hca_qp msg = {
        .channel = s->sl->channel->id, .qpn = p.qb->qpn,
        .peer_qpn = p.qa->qpn, .state = PORT_HCA_QP_MADE,
        .hca_qpn = s->peer_hca_qpn + 1, .psn = 1,
    };
    shadow_handle_qp(p.b->device, &msg);
    pthread_mutex_unlock(&p.b->device->mutex);
    while (atomic_load(&p.qa->lane)->path != PORT_PATH_TCP
           || atomic_load(&p.qb->lane)->path != PORT_PATH_TCP) {
        REQUIRE(clock_now_ns() < end);
        conf_pump();
    }
    REQUIRE(conf_roundtrip(&p));
}

/* A new QP need not be reset. */
static void
test_driver_takes_new_ones(void)
{
    const struct hca_qp_init init = {
        .type = QP_RC, .max_send_wr = 1, .max_recv_wr = 1, .max_send_sge = 1,
        .max_recv_sge = 1,
    };
    struct hca *hca;
    struct hca_pd *pd;
    struct hca_cq *cq;
    struct hca_qp *qp;

    SKIP_ON_REAL_HCA();
    fake_break(FAKE_BREAK_REUSE);
    REQUIRE(!hca_open(FAKE_DEVICE_NAME, 1, 1, &hca));
    REQUIRE(!hca_pd_alloc(hca, &pd) && !hca_cq_create(hca, 2, NULL, &cq));
    REQUIRE(!hca_qp_create(pd, cq, &init, &qp));
    CU_ASSERT(!hca_qp_to_init(qp, 0));
    CU_ASSERT(!hca_qp_to_init(qp, ACCESS_REMOTE_WRITE));
    CU_ASSERT(!hca_qp_to_err(qp));
    CU_ASSERT(hca_qp_to_init(qp, 0) == EINVAL);
    CU_ASSERT(!hca_qp_destroy(qp) && !hca_cq_destroy(cq)
              && !hca_pd_dealloc(pd));
    hca_close(hca);
}

const struct conf_case hca_driver_cases[] = {
    CASE(test_driver_tells_who_leaves, ON_HCA),
    CASE(test_driver_tells_who_is_lost, ON_HCA),
    CASE(test_driver_tells_beside_status, ON_HCA),
    CASE(test_driver_cannot_reuse, ON_HCA),
    CASE(test_driver_takes_new_ones, ON_HCA),
    { 0 },
};
