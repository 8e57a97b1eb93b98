/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Threads, many QPs, loopback, and the dummy's own faults. */

#include <pthread.h>
#include <sched.h>
#include <string.h>

#include "conformance/harness/conf.h"
#include "verbs/device-private.h"

/* Several threads post to one QP and poll one CQ. */
#define N_THREADS 2
#define PER_THREAD 3000

struct crowd {
    struct conf_pair *p;
    _Atomic uint32_t n_posted, n_polled, n_bad;
    _Atomic uint8_t seen[N_THREADS * PER_THREAD];
    uint64_t deadline_ns;
};

static void *
crowd_main(void *crowd_)
{
    struct crowd *c = crowd_;
    struct conf_pair *p = c->p;
    uint32_t n = 0;

    while (atomic_load(&c->n_polled) < N_THREADS * PER_THREAD
           && clock_now_ns() < c->deadline_ns) {
        struct wc wc[4];
        if (n < PER_THREAD) {
            uint32_t id = atomic_fetch_add(&c->n_posted, 1);
            while (conf_write(p->qa, id, p->a->buf, id % 500, p->b,
                              p->b->buf)
                   && clock_now_ns() < c->deadline_ns) {
                break;
            }
            n++;
        }
        do {
            int got = conf_poll(p->a, p->a->cq, 4, wc);
            for (int i = 0; i < got; i++) {
                if (wc[i].status || wc[i].wr_id >= N_THREADS * PER_THREAD
                    || atomic_fetch_add(&c->seen[wc[i].wr_id], 1)) {
                    atomic_fetch_add(&c->n_bad, 1);
                }
                atomic_fetch_add(&c->n_polled, 1);
            }
            if (!got) {
                sched_yield();
            }
        } while (atomic_load(&c->n_posted) - atomic_load(&c->n_polled) > 200
                 && clock_now_ns() < c->deadline_ns);
    }
    return NULL;
}

static void
test_threads_share_qp_and_cq(void)
{
    static struct crowd c;
    struct conf_pair p;
    pthread_t threads[N_THREADS];
    memset(&c, 0, sizeof c);
    c.p = &p;
    c.deadline_ns = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;
    REQUIRE(conf_pair_open(&p, NULL));
    for (int i = 0; i < N_THREADS; i++) {
        pthread_create(&threads[i], NULL, crowd_main, &c);
    }
    for (int i = 0; i < N_THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    REQUIRE(atomic_load(&c.n_polled) == N_THREADS * PER_THREAD);
    REQUIRE(!atomic_load(&c.n_bad));
}

/* One thread makes and destroys what others use the like of. */
static void *
churn_main(void *pair_)
{
    struct conf_pair *p = pair_;

    for (int i = 0; i < 100; i++) {
        struct mr_extent extent = { p->a->buf + 4096, 4096 };
        struct qp_init init = { .type = QP_RC, .send_cq = p->a->cq,
                                .recv_cq = p->a->cq, .max_send_wr = 4,
                                .max_recv_wr = 4, .max_send_sge = 1,
                                .max_recv_sge = 1 };
        struct qp *qp;
        struct mr *mr;
        if (!mr_reg(p->a->pd, &extent, 1, 0, 0, 0, NULL, &mr)) {
            mr_dereg(mr);
        }
        if (!qp_create(p->a->pd, &init, &qp)) {
            conf_connect(qp, 1, 0x777, NULL);
            qp_destroy(qp);
        }
        cq_resize(p->a->cq, CONF_QUEUE - i);
    }
    return NULL;
}

static void
test_objects_come_and_go_beside_traffic(void)
{
    struct conf_pair p;
    pthread_t thread;
    bool ok = true;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!pthread_create(&thread, NULL, churn_main, &p));
    for (uint32_t i = 0; ok && i < 2000; i++) {
        ok = !conf_write(p.qa, i, p.a->buf, 100, p.b, p.b->buf)
             && conf_expect(p.a, i, WC_SUCCESS);
    }
    pthread_join(thread, NULL);
    REQUIRE(ok);
}

static void
test_many_qps_on_one_channel(void)
{
    static struct conf_pair pairs[1000];
    struct conf_opts opts = conf_default_opts();
    opts.max_send_wr = opts.max_recv_wr = 4;
    opts.max_sge = 1;
    REQUIRE(conf_pair_open(&pairs[0], &opts));
    for (int i = 1; i < 1000; i++) {
        REQUIRE(conf_pair_more(&pairs[0], &pairs[i], &opts));
    }
    for (uint32_t round = 0; round < 3; round++) {
        uint8_t seen[1000] = { 0 };
        for (uint32_t i = 0; i < 1000; i++) {
            pairs[0].a->buf[i] = i * 7 + round;
            REQUIRE(!conf_recv(pairs[i].qb, i, pairs[0].b->buf + i, 1));
            REQUIRE(!conf_send(pairs[i].qa, i, pairs[0].a->buf + i, 1));
        }
        for (uint32_t i = 0; i < 2000; i++) {
            struct conf_ep *ep = i & 1 ? pairs[0].a : pairs[0].b;
            struct wc wc;
            REQUIRE(conf_wait(ep, &wc, conf_ms(2000)));
            REQUIRE(!wc.status && wc.wr_id < 1000);
            seen[wc.wr_id]++;
        }
        for (uint32_t i = 0; i < 1000; i++) {
            REQUIRE(seen[i] == 2);
            REQUIRE(pairs[0].b->buf[i] == (uint8_t) (i * 7 + round));
        }
    }
}

/* No QP stalls another: a short message overtakes long ones. */
static void
test_qps_take_turns(void)
{
    struct conf_pair p, q;
    struct wc wc;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_pair_more(&p, &q, NULL));
    REQUIRE(!conf_write(q.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    for (uint32_t i = 0; i < 20; i++) {
        REQUIRE(!conf_write(p.qa, i, p.a->buf, 4 << 20, p.b, p.b->buf));
    }
    REQUIRE(!conf_write(q.qa, 100, p.a->buf, 8, p.b, p.b->buf));
    /* Some may have been faster than we posted. */
    qp_lock(p.qa);
    uint32_t n_before = p.qa->sq.tail;
    qp_unlock(p.qa);
    for (uint32_t i = 0; i < 21; i++) {
        REQUIRE(conf_wait(p.a, &wc, conf_ms(4000)));
        REQUIRE(!wc.status);
        if (wc.wr_id == 100) {
            REQUIRE(i < n_before + 10);
        }
    }
}

/* Loopback. */

static void
loop_traffic(struct conf_ep *ep, struct qp *from, struct qp *to)
{
    static const uint32_t sizes[] = { 0, 1, 100, 5000, 70000, 1 << 20 };

    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        uint8_t *dst = ep->buf + (2 << 20);
        uint64_t seen = 0;
        conf_fill(ep->buf, sizes[i], i);
        memset(dst, 0, sizes[i] + 1);
        REQUIRE(!conf_recv(to, 1, dst, sizes[i]));
        REQUIRE(!conf_send(from, 2, ep->buf, sizes[i]));
        for (int j = 0; j < 2; j++) {
            struct wc wc;
            REQUIRE(conf_wait(ep, &wc, conf_ms(2000)));
            REQUIRE(!wc.status);
            seen |= wc.wr_id;
        }
        REQUIRE(seen == 3);
        REQUIRE(conf_is_filled(dst, sizes[i], i) && !dst[sizes[i]]);
        memset(dst, 0, sizes[i]);
        REQUIRE(!conf_write(from, 3, ep->buf, sizes[i], ep, dst));
        REQUIRE(conf_expect(ep, 3, WC_SUCCESS));
        REQUIRE(conf_is_filled(dst, sizes[i], i));
    }
}

static void
test_loop_two_qps_of_one_device(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4 << 20);
    REQUIRE(ep != NULL);
    struct qp *a = conf_qp_create(ep, NULL);
    struct qp *b = conf_qp_create(ep, NULL);
    REQUIRE(a && b && conf_connect(a, 0, b->qpn, NULL));
    REQUIRE(conf_connect(b, 0, a->qpn, NULL));
    loop_traffic(ep, a, b);
    loop_traffic(ep, b, a);
}

static void
test_loop_qp_to_itself(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4 << 20);
    REQUIRE(ep != NULL);
    for (int i = 0; i < 3; i++) {
        struct qp *qp = conf_qp_create(ep, NULL);
        REQUIRE(qp && conf_connect(qp, 0, qp->qpn, NULL));
        loop_traffic(ep, qp, qp);
        conf_qp_destroy(ep, qp);
    }
    /* They used one lane, one after the other, not one each; besides there
     * are the limbo and the two ends of the channel. */
    REQUIRE(ep->device->n_lanes + ep->device->n_spare_lanes == 4);
}

static void
test_loop_two_devices_of_one_port(void)
{
    struct conf_pair p = { .a = conf_ep_open(2, 4096) };
    p.b = conf_ep_open(2, 4096);
    REQUIRE(p.a && p.b && conf_pair_more(&p, &p, NULL));
    REQUIRE(p.qa->qpn != p.qb->qpn);
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 100, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
}

/* Faults that the dummy makes.  A cut lane completes nothing; mended, it goes
 * on where it was. */
static void
test_cut_completes_nothing(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!conf_write(p.qa, 0, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 0, WC_SUCCESS));
    atomic_store(&conf_dummy.cut, conf_mode->dummy);
    for (uint32_t i = 0; i < 20; i++) {
        REQUIRE(!conf_write(p.qa, i, p.a->buf, 3000, p.b, p.b->buf));
    }
    if (conf_mode->dummy) {
        REQUIRE(conf_quiet(p.a, 600));
    }
    atomic_store(&conf_dummy.cut, false);
    for (uint32_t i = 0; i < 20; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
}

/* One in five is lost; nothing is doubled and nothing out of order.  At
 * random: were it every fifth, a sender that repeats as many as it has left,
 * say nine, with an answer in between, might lose the same one for ever. */
static void
test_heavy_loss_keeps_order(void)
{
    struct conf_pair p;
    struct wc wc;
    REQUIRE(conf_pair_open(&p, NULL));
    atomic_store(&conf_dummy.drop_per_mille, 200);
    for (uint32_t i = 0; i < 100; i++) {
        memset(p.a->buf + i * 64, i, 64);
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + i * 64, 64));
        REQUIRE(!conf_send(p.qa, i, p.a->buf + i * 64, 64));
    }
    for (uint32_t i = 0; i < 100; i++) {
        REQUIRE(conf_wait(p.b, &wc, conf_ms(2000)));
        REQUIRE(wc.wr_id == i && !wc.status && wc.byte_len == 64);
        REQUIRE(conf_is_byte(p.b->buf + i * 64, 64, i));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(conf_quiet(p.b, 1));
}

/* A QP whose last message got lost is helped although its neighbours keep
 * the lane busy. */
static void
test_tail_loss_beside_busy_neighbour(void)
{
    struct conf_pair p, q;
    struct wc wc;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_pair_more(&p, &q, NULL));
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(!conf_write(q.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    atomic_store(&conf_dummy.drop_every, 1);
    REQUIRE(!conf_write(p.qa, 1000000, p.a->buf, 8, p.b, p.b->buf));
    atomic_store(&conf_dummy.drop_every, 0);
    uint64_t deadline = clock_now_ns() + conf_ms(400) * CLOCK_NS_PER_MS;
    bool found = false;
    for (uint32_t i = 0; !found && clock_now_ns() < deadline; i++) {
        REQUIRE(!conf_write(q.qa, i, p.a->buf, 8, p.b, p.b->buf));
        REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
        found = wc.wr_id == 1000000;
        REQUIRE(!wc.status);
    }
    REQUIRE(found);
}

const struct conf_case thread_cases[] = {
    CASE(test_threads_share_qp_and_cq, NOT_LOSSY),
    CASE_NOT_VM(test_objects_come_and_go_beside_traffic, NOT_LOSSY,
                VM_CALLS_CORE),
    CASE(test_many_qps_on_one_channel, ON_ALL),
    CASE(test_qps_take_turns, NOT_HCA | NOT_LOSSY | NOT_RELOADED),
    { 0 },
};

const struct conf_case loop_cases[] = {
    CASE(test_loop_two_qps_of_one_device, ON_ALL),
    CASE(test_loop_qp_to_itself, ON_ALL | NOT_ROCE),
    CASE(test_loop_two_devices_of_one_port, ON_ALL),
    { 0 },
};

const struct conf_case fault_cases[] = {
    CASE(test_cut_completes_nothing, ON_ALL),
    CASE(test_heavy_loss_keeps_order, ON_DUMMY),
    CASE(test_tail_loss_beside_busy_neighbour, ON_DUMMY),
    { 0 },
};
