/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Windows taken back while peers write through them. */

#include <pthread.h>
#include <sched.h>
#include <string.h>

#include "conformance/harness/conf-mw.h"

/* When a bind that takes bytes away has completed, none of them changes any
 * more, whichever lane a peer's requests come on. */
static void
test_mw_no_write_after_rebind(void)
{
    struct windowed w;
    struct conf_ep *c;
    struct conf_opts opts = conf_default_opts();
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_1));
    c = conf_ep_open(2, REGION);
    REQUIRE(c != NULL);
    uint64_t addr = (uintptr_t) w.p.b->buf;
    for (int round = 0; round < 30; round++) {
        struct qp *qc = conf_qp_create(c, &opts);
        struct qp *qb = conf_qp_create(w.p.b, &opts);
        REQUIRE(qc && qb && conf_connect(qc, 1, qb->qpn, &opts)
                && conf_connect(qb, 2, qc->qpn, &opts));
        memset(c->buf, 0x11, REGION);
        REQUIRE(!conf_post_bind(w.p.qb, w.mw, w.mr, addr, REGION, RIGHTS, 1));
        REQUIRE(conf_expect(w.p.b, 1, WC_SUCCESS));
        for (uint64_t i = 0; i < 32; i++) {
            REQUIRE(!conf_post_rdma(c, qc, WR_RDMA_WRITE, REGION, addr,
                                    mw_key(w.mw), i));
        }
        for (int i = 0; i < round; i++) {
            conf_pump();
        }
        REQUIRE(!conf_post_bind(w.p.qb, w.mw, NULL, 0, 0, 0, 2));
        REQUIRE(conf_expect(w.p.b, 2, WC_SUCCESS));
        memset(w.p.b->buf, GUARD, REGION);
        uint64_t n = 0;
        struct wc wc;
        do {
            REQUIRE(conf_wait(c, &wc, conf_ms(4000)) && wc.wr_id == n++);
        } while (!wc.status && n < 32);
        REQUIRE(!wc.status || wc.status == WC_REM_ACCESS_ERR);
        REQUIRE(conf_is_byte(w.p.b->buf, REGION, GUARD));
        while (n < 32) {
            REQUIRE(conf_wait(c, &wc, conf_ms(4000)) && wc.wr_id == n++);
        }
        conf_qp_destroy(c, qc);
        conf_qp_destroy(w.p.b, qb);
    }
}

/* Threads that write through a window which another thread binds. */
struct writers {
    struct conf_ep *b, *c;
    struct cq *cq;              /* Of b's QP; who polls it serves the lane. */
    struct qp *qc;
    _Atomic uint32_t key;       /* As bound last. */
    _Atomic bool stop;
    _Atomic uint32_t n_written;
};

static void *
write_main(void *w_)
{
    struct writers *w = w_;
    struct wc wc[16];
    uint32_t n_posted = 0;

    while (!atomic_load(&w->stop)) {
        if (n_posted - atomic_load(&w->n_written) < 8) {
            n_posted += !conf_post_rdma(w->c, w->qc, WR_RDMA_WRITE, REGION,
                                        (uintptr_t) w->b->buf,
                                        atomic_load(&w->key), 1);
        }
        int n = cq_poll(w->c->cq, 16, wc);
        atomic_fetch_add(&w->n_written, n > 0 ? n : 0);
    }
    return NULL;
}

static void *
serve_main(void *w_)
{
    struct writers *w = w_;
    struct wc wc;

    while (!atomic_load(&w->stop)) {
        cq_poll(w->cq, 1, &wc);
    }
    return NULL;
}

/* Binds w's window to the whole region, or to nothing, and waits for it. */
static bool
bind_all(struct windowed *w, bool to_region)
{
    return !conf_post_bind(w->p.qb, w->mw, to_region ? w->mr : NULL,
                           (uintptr_t) w->p.b->buf, to_region ? REGION : 0,
                           to_region ? RIGHTS : 0, 1)
           && conf_expect(w->p.b, 1, WC_SUCCESS);
}

/* Has the region's last byte been written to? */
static bool
is_last_changed(const struct windowed *w)
{
    return __atomic_load_n(&w->p.b->buf[REGION - 1], __ATOMIC_ACQUIRE)
           != GUARD;
}

/* Lets the writers in for a moment and out again, 'n' times: then nothing
 * changes.  Returns how often bytes had come. */
static uint32_t
let_in_and_out(struct windowed *w, struct writers *writers, uint32_t n)
{
    uint32_t n_came = 0;

    for (uint32_t i = 0; i < n; i++) {
        CU_ASSERT(bind_all(w, true));
        atomic_store(&writers->key, mw_key(w->mw));
        for (int j = 0; j < 200 && !is_last_changed(w); j++) {
            conf_pump();
            sched_yield();
        }
        CU_ASSERT(bind_all(w, false));
        n_came += is_last_changed(w);
        memset(w->p.b->buf, GUARD, REGION);
        for (int j = 0; j < 20; j++) {
            sched_yield();
        }
        CU_ASSERT(conf_is_byte(w->p.b->buf, REGION, GUARD));
    }
    return n_came;
}

static void
test_mw_no_write_after_rebind_threads(void)
{
    struct conf_opts opts = conf_default_opts();
    struct writers writers = { .key = 0 };
    pthread_t threads[2];
    struct windowed w;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_1));
    writers.b = w.p.b;
    writers.c = conf_ep_open(2, REGION);
    writers.cq = conf_cq(w.p.b, 64);
    REQUIRE(writers.c && writers.cq);
    memset(writers.c->buf, 0x11, REGION);
    writers.c->deaf = true;
    opts.type = QP_UC;          /* A wrong key ends nothing. */
    writers.qc = conf_qp_create(writers.c, &opts);
    opts.send_cq = opts.recv_cq = writers.cq;
    struct qp *qb = conf_qp_create(w.p.b, &opts);
    REQUIRE(writers.qc && qb);
    REQUIRE(conf_connect(qb, 2, writers.qc->qpn, &opts));
    REQUIRE(conf_connect(writers.qc, 1, qb->qpn, &opts));
    REQUIRE(!pthread_create(&threads[0], NULL, write_main, &writers));
    REQUIRE(!pthread_create(&threads[1], NULL, serve_main, &writers));

    uint32_t n_came = 0;
    for (int i = 0; i < 200 && n_came < 20; i++) {
        n_came += let_in_and_out(&w, &writers, 10);
    }
    atomic_store(&writers.stop, true);
    pthread_join(threads[0], NULL);
    pthread_join(threads[1], NULL);
    REQUIRE(n_came >= 20);
}

/* A peer that still has the key of a window that was freed gets at nothing
 * that comes in its place. */
static void
test_mw_freed_key_is_no_regions(void)
{
    struct windowed w;
    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
    REQUIRE(conf_bind_usual(&w, RIGHTS));
    uint32_t key = mw_key(w.mw);
    uint32_t n_again = 0;
    conf_mw_dealloc(w.p.b, w.mw);
    for (int i = 0; i < 200; i++) {
        struct mr *mr = conf_mr(w.p.b, w.p.b->buf, REGION,
                                ACCESS_LOCAL_WRITE | RIGHTS);
        REQUIRE(mr && mr->key != key);
        n_again += mr->key >> 8 == key >> 8;
        REQUIRE(!conf_mr_dereg(w.p.b, mr));
    }
    REQUIRE(n_again > 0);
}

const struct conf_case mw_rebind_cases[] = {
    CASE(test_mw_freed_key_is_no_regions, ON_MEMCPY),
    CASE(test_mw_no_write_after_rebind, NOT_LOSSY),
    CASE(test_mw_no_write_after_rebind_threads, ON_MEMCPY),
    { 0 },
};
