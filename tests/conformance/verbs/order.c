/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Order, many at once, full rings, spinning. */

#include <pthread.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "rc/requester.h"
#include "verbs/qp-private.h"

static void
test_completions_come_in_order(void)
{
    static const uint32_t sizes[] = { 8, 300, 70000, 0, 5000 };
    struct conf_pair p;
    struct wc wc;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t i = 0; i < 100; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf, 70000));
    }
    for (uint32_t i = 0; i < 200; i++) {
        uint32_t size = sizes[i % 5];
        REQUIRE(!(i & 1 ? conf_send(p.qa, i, p.a->buf, size)
                        : conf_write(p.qa, i, p.a->buf, size, p.b,
                                     p.b->buf)));
    }
    for (uint32_t i = 0; i < 200; i++) {
        REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
        REQUIRE(wc.wr_id == i && !wc.status);
        REQUIRE(wc.opcode == (i & 1 ? WC_SEND : WC_RDMA_WRITE));
    }
    for (uint32_t i = 0; i < 100; i++) {
        REQUIRE(conf_wait(p.b, &wc, conf_ms(2000)));
        REQUIRE(wc.wr_id == i && !wc.status);
        REQUIRE(wc.byte_len == sizes[(2 * i + 1) % 5]);
    }
}

static void
test_unsignaled_do_not_complete(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t round = 0; round < 20; round++) {
        for (uint32_t i = 0; i < 50; i++) {
            struct conf_wr wr = {
                .wr_id = i, .opcode = WR_RDMA_WRITE,
                .flags = i == 49 ? WR_SIGNALED : 0,
                .sge = { conf_sge(p.a, p.a->buf, 64) }, .n_sge = 1,
                .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key,
            };
            REQUIRE(!conf_post(p.qa, &wr));
        }
        REQUIRE(conf_expect(p.a, 49, WC_SUCCESS));
    }
    REQUIRE(conf_quiet(p.a, 5));
}

static void
test_sig_all_completes_every_send(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    opts.sig_all = true;
    REQUIRE(conf_pair_open(&p, &opts));
    for (uint32_t i = 0; i < 10; i++) {
        struct conf_wr wr = {
            .wr_id = i, .opcode = WR_RDMA_WRITE,
            .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key,
        };
        REQUIRE(!conf_post(p.qa, &wr));
    }
    for (uint32_t i = 0; i < 10; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
}

/* Keeps the send queue full with messages of 'size' bytes while the receiver
 * is left to its background thread. */
static void
keep_full(uint32_t size, uint32_t n)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    uint32_t posted = 0, done = 0;
    opts.max_send_wr = 2048;    /* More than fit in the ring. */
    REQUIRE(conf_pair_open(&p, &opts));
    p.b->deaf = true;
    conf_fill(p.a->buf, 1 << 20, 5);
    while (done < n) {
        struct wc wc;
        uint8_t *at = p.b->buf + posted % 8 * (size + 1);
        /* What was completed behind our back still takes room in the CQ. */
        while (posted < n && posted < done + CONF_QUEUE / 2
               && !conf_write(p.qa, posted, p.a->buf, size, p.b, at)) {
            posted++;
            at = p.b->buf + posted % 8 * (size + 1);
        }
        REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
        REQUIRE(!wc.status && wc.wr_id == done);
        done++;
    }
    REQUIRE(conf_is_filled(p.b->buf, size, 5));
    REQUIRE(conf_is_filled(p.b->buf + size + 1, size, 5));
}

static void
test_ring_full_waits(void)
{
    keep_full(40, 20000);
}

static void
test_pool_full_waits(void)
{
    keep_full(65536, 1000);
    keep_full(20000, 1000);
}

/* Both directions are full, and nobody posts receives fast: acks must find
 * their way. */
static void
test_both_directions_full(void)
{
    struct conf_pair p;
    uint32_t posted[2] = { 0 }, done[2] = { 0 };
    const uint32_t n = 3000;
    REQUIRE(conf_pair_open(&p, NULL));
    while (done[0] < n || done[1] < n) {
        struct qp *qps[2] = { p.qa, p.qb };
        for (int s = 0; s < 2; s++) {
            struct conf_ep *from = s ? p.b : p.a, *to = s ? p.a : p.b;
            struct wc wc;
            while (posted[s] < n
                   && !conf_write(qps[s], posted[s], from->buf,
                                  posted[s] % 7 ? 250 : 33000, to,
                                  to->buf + (1 << 20))) {
                posted[s]++;
            }
            if (done[s] < n) {
                REQUIRE(conf_wait(from, &wc, conf_ms(2000)));
                REQUIRE(!wc.status && wc.wr_id == done[s]);
                done[s]++;
            }
        }
    }
}

/* A program that spins on the last byte of a WRITE sees all of it.  A round is
 * N_SKEWS WRITEs of one size, one at each alignment. */
#define N_SKEWS 8

struct spinner {
    const uint8_t *data[N_SKEWS];       /* Of the round, as... */
    uint32_t size;              /* ...this. */
    _Atomic uint32_t round;     /* To be looked at... */
    _Atomic uint32_t looking;   /* ...that it looks at... */
    _Atomic uint32_t seen;      /* ...and that it saw the end of. */
    _Atomic uint32_t bad;
    _Atomic bool stop;
};

static uint8_t
byte_of_round(uint32_t round)
{
    return round % 255 + 1;
}

/* Waits for the last of the 'size' bytes at 'data', and looks at the others.
 * Returns false if it is to stop. */
static bool
spin_on(struct spinner *s, const uint8_t *data, uint32_t size, uint8_t want)
{
    for (unsigned int n = 1;
         __atomic_load_n(&data[size - 1], __ATOMIC_ACQUIRE) != want; n++) {
        if (atomic_load(&s->stop)) {
            return false;
        }
        if (n % 1000 == 0) {
            sched_yield();
        }
    }
    if (!conf_is_byte(data, size, want)) {
        atomic_fetch_add(&s->bad, 1);
    }
    return true;
}

static void *
spin(void *spinner_)
{
    struct spinner *s = spinner_;

    for (uint32_t round = 1;; round++) {
        while (atomic_load(&s->round) < round) {
            if (atomic_load(&s->stop)) {
                return NULL;
            }
            sched_yield();
        }
        atomic_store(&s->looking, round);
        for (int i = 0; i < N_SKEWS; i++) {
            if (!spin_on(s, s->data[i], s->size, byte_of_round(round))) {
                return NULL;
            }
        }
        atomic_store(&s->seen, round);
    }
}

/* Waits until 's' looks, so that it does while we write. */
static bool
is_looking(struct spinner *s, uint32_t round)
{
    uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;

    for (unsigned int n = 1; atomic_load(&s->looking) < round; n++) {
        if (n % 1000 == 0) {
            if (clock_now_ns() > deadline) {
                return false;
            }
            sched_yield();
        }
    }
    return true;
}

/* Writes 'size' bytes to 'data', of b, and to the places behind it with other
 * alignments, while 's' spins on the last ones. */
static bool
write_to_spinner(struct conf_pair *p, struct spinner *s, uint8_t *data,
                 uint32_t size)
{
    uint32_t round = atomic_load(&s->round) + 1;
    uint32_t distance = (size + 2 * 4096) / 4096 * 4096;
    bool ok;

    memset(p->a->buf, byte_of_round(round), size);
    for (int i = 0; i < N_SKEWS; i++) {
        uint8_t *at = data + i * distance + i;
        memset(at, 0, size);
        s->data[i] = at;
    }
    s->size = size;
    atomic_store(&s->round, round);
    ok = is_looking(s, round);
    for (int i = 0; ok && i < N_SKEWS; i++) {
        ok = !conf_write(p->qa, round, p->a->buf, size, p->b, s->data[i])
             && conf_expect(p->a, round, WC_SUCCESS);
    }
    return ok && conf_until(&s->seen, round, conf_ms(1000));
}

/* All small sizes, the ends of some of them in two pages; and sizes around
 * those where the way of a message changes. */
static bool
write_all_sizes(struct conf_pair *p, struct spinner *s)
{
    static const uint32_t sizes[] = {
        100, 127, 128, 129, 236, 237, 300, 1000, 4095, 4096, 4097, 9000,
        65535, 65536, 65537, 200003,
    };
    uint8_t *page = p->b->buf + 8192;
    bool ok = true;

    for (uint32_t size = 1; ok && size <= 72; size++) {
        ok = write_to_spinner(p, s, page - 40, size);
    }
    for (size_t i = 0; ok && i < sizeof sizes / sizeof sizes[0]; i++) {
        ok = write_to_spinner(p, s, page, sizes[i]);
    }
    return ok;
}

static void
test_write_last_byte_is_last(void)
{
    struct spinner s = { .size = 0 };
    struct conf_pair p;
    pthread_t thread;
    bool ok = true;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!pthread_create(&thread, NULL, spin, &s));
    uint64_t enough = clock_now_ns() + 200 * CLOCK_NS_PER_MS;
    do {
        ok = write_all_sizes(&p, &s);
    } while (ok && clock_now_ns() < enough);
    atomic_store(&s.stop, true);
    pthread_join(thread, NULL);
    REQUIRE(ok);
    REQUIRE(!atomic_load(&s.bad));
}

/* Sockets hold more than rings. */
static struct swqe *
fill_write(struct qp *qp, const struct conf_ep *to)
{
    struct swqe *wqe = sq_next(qp);
    uint32_t size = conf_mode->streams ? 16384 : 8;

    if (wqe) {
        *wqe = (struct swqe) { .opcode = WR_RDMA_WRITE, .length = size,
                               .n_sge = 1, .rkey = to->mr->key,
                               .remote_addr = (uintptr_t) to->buf };
        wqe->sge[0] = conf_sge(conf_ep_of(qp), conf_ep_of(qp)->buf, size);
    }
    return wqe;
}

/* Both rings are full of messages for QPs that take none any more, all of
 * which want an answer: that must not hold up another pair. */
static void
test_errors_with_both_rings_full(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p, q;
    opts.max_send_wr = 1500;
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(conf_pair_more(&p, &q, NULL));
    REQUIRE(conf_roundtrip(&p) && conf_stays(&p));      /* It has its lane. */

    struct lane *a = atomic_load(&p.qa->lane);
    struct lane *b = atomic_load(&p.qb->lane);
    spin_lock(&a->lock);
    spin_lock(&b->lock);
    while (fill_write(p.qa, p.b) && !sq_commit(p.qa)) {
        continue;
    }
    while (fill_write(p.qb, p.a) && !sq_commit(p.qb)) {
        continue;
    }
    requester_run(p.qa, NULL);
    requester_run(p.qb, NULL);
    bool full = p.qa->sq.sent != p.qa->sq.head
                && p.qb->sq.sent != p.qb->sq.head;
    qp_set_error(p.qa, NULL);
    qp_set_error(p.qb, NULL);
    spin_unlock(&b->lock);
    spin_unlock(&a->lock);
    REQUIRE(full);

    struct wc wc;
    for (int i = 0; i < 1500; i++) {
        REQUIRE(conf_wait(p.a, &wc, conf_ms(1000)) && wc.status);
        REQUIRE(conf_wait(p.b, &wc, conf_ms(1000)) && wc.status);
    }
    REQUIRE(!conf_write(q.qa, 7, q.a->buf, 8, q.b, q.b->buf));
    REQUIRE(conf_expect(q.a, 7, WC_SUCCESS));
}

/* A program that polls just until it has its completion still acknowledges
 * what it received. */
static void
test_last_poll_acknowledges(void)
{
    struct conf_pair p;
    struct wc wc;

    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t i = 0; i < 200; i++) {
        usleep(i % 4 * 1000);   /* The background threads fall asleep. */
        REQUIRE(!conf_recv(p.qb, i, p.b->buf, 64));
        p.a->deaf = true;
        p.b->deaf = false;
        REQUIRE(!conf_send(p.qa, i, p.a->buf, 64));
        REQUIRE(conf_wait(p.b, &wc, conf_ms(1000)) && !wc.status);
        p.a->deaf = false;
        p.b->deaf = true;
        REQUIRE(conf_wait(p.a, &wc, conf_ms(1000)) && !wc.status);
    }
}

/* ThreadSanitizer pairs atomics of one size only: the responder stores eight
 * bytes at once where the spinner reads one. */
#ifdef __SANITIZE_THREAD__
#define SPINNER NOWHERE
#else
#define SPINNER (NOT_HCA | NOT_LOSSY)
#endif

const struct conf_case order_cases[] = {
    CASE(test_last_poll_acknowledges, ON_ALL),
    CASE(test_completions_come_in_order, ON_ALL),
    CASE(test_unsignaled_do_not_complete, ON_ALL),
    CASE(test_sig_all_completes_every_send, ON_ALL),
    CASE(test_ring_full_waits, NOT_LOSSY),
    CASE(test_pool_full_waits, NOT_LOSSY),
    CASE(test_both_directions_full, NOT_LOSSY),
    CASE_NOT_VM(test_errors_with_both_rings_full, NOT_LOSSY | NOT_DIRECT,
                VM_CALLS_CORE),
    CASE(test_write_last_byte_is_last, SPINNER),
    { 0 },
};
