/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* READs, atomic operations, FENCE: what is answered with data. */

#include <stdlib.h>
#include <string.h>

#include "conformance/harness/conf.h"
#include "rc/rc.h"
#include "rc/requester.h"
#include "rc/responder.h"
#include "verbs/lane.h"

#define GUARD 0xa6
#define ALL_ACCESS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                    | ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC)

static struct conf_opts
rd_opts(unsigned int depth)
{
    struct conf_opts opts = conf_default_opts();
    opts.access = ALL_ACCESS;
    opts.rd_atomic = opts.dest_rd_atomic = depth;
    return opts;
}

/* A READ of 'size' bytes at 'from' in the region of 'peer' to 'to'. */
static int
post_read(struct qp *qp, uint64_t wr_id, void *to, size_t size,
          const struct conf_ep *peer, const void *from)
{
    return conf_post(qp, &(struct conf_wr) {
        .wr_id = wr_id, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
        .sge = { conf_sge(conf_ep_of(qp), to, size) }, .n_sge = size != 0,
        .remote_addr = (uintptr_t) from, .rkey = peer->mr->key });
}

struct atomic {
    enum wr_opcode opcode;
    uint64_t compare_add, swap;
    unsigned int flags;
};

static int
post_atomic(struct qp *qp, uint64_t wr_id, uint64_t *result,
            const struct atomic *op, const struct mr *mr, uint64_t va)
{
    return conf_post(qp, &(struct conf_wr) {
        .wr_id = wr_id, .opcode = op->opcode,
        .flags = WR_SIGNALED | op->flags,
        .sge = { conf_sge(conf_ep_of(qp), result, 8) }, .n_sge = 1,
        .compare_add = op->compare_add, .swap = op->swap,
        .remote_addr = va, .rkey = mr->key });
}

static struct mr *
atomic_mr(struct conf_ep *ep)
{
    return conf_mr(ep, ep->buf, 4096, ALL_ACCESS);
}

static void
test_read_sizes(void)
{
    static const uint32_t sizes[] = {
        0, 1, 7, 8, 47, 48, 49, 271, 272, 273, 4096, 65535, 65536, 65537,
        131072, 200000, 1 << 20, (3 << 20) + 5,
    };
    struct conf_opts opts = rd_opts(1);
    struct conf_pair p;
    struct wc wc;
    REQUIRE(conf_pair_open(&p, &opts));
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        uint32_t size = sizes[i];
        uint8_t *to = p.a->buf + 64;
        memset(p.a->buf, GUARD, 4 << 20);
        conf_fill(p.b->buf + i, size, size);
        REQUIRE(!post_read(p.qa, i, to, size, p.b, p.b->buf + i));
        REQUIRE(conf_wait(p.a, &wc, conf_ms(10000)));
        REQUIRE(wc.wr_id == i && !wc.status && wc.opcode == WC_RDMA_READ);
        REQUIRE(wc.byte_len == size);
        REQUIRE(conf_is_filled(to, size, size));
        REQUIRE(conf_is_byte(p.a->buf, 64, GUARD));
        REQUIRE(conf_is_byte(to + size, 4096, GUARD));
    }
    REQUIRE(conf_quiet(p.b, 2));
}

static void
test_read_into_pieces(void)
{
    struct conf_opts opts = rd_opts(4);
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, &opts));
    for (uint32_t n = 1; n <= WR_MAX_SGE; n++) {
        struct conf_wr wr = {
            .wr_id = n, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
            .n_sge = n, .remote_addr = (uintptr_t) p.b->buf,
            .rkey = p.b->mr->key,
        };
        static uint8_t got[1 << 20];
        uint32_t size = 0;
        memset(p.a->buf, GUARD, 4 << 20);
        for (uint32_t i = 0; i < n; i++) {
            uint32_t here = i % 3 == 2 ? 0 : 3000 * i + 3;
            wr.sge[i] = conf_sge(p.a, p.a->buf + i * 131072, here);
            size += here;
        }
        conf_fill(p.b->buf, size, n);
        REQUIRE(!conf_post(p.qa, &wr));
        REQUIRE(conf_expect(p.a, n, WC_SUCCESS));
        for (uint32_t i = 0, at = 0; i < n; at += wr.sge[i++].length) {
            memcpy(got + at, p.a->buf + i * 131072, wr.sge[i].length);
            REQUIRE(conf_is_byte(p.a->buf + i * 131072 + wr.sge[i].length,
                                 1000, GUARD));
        }
        REQUIRE(conf_is_filled(got, size, n));
    }
}

/* Many at once, mixed with everything else; the agreed depth is kept. */
static void
test_read_many_in_order(void)
{
    struct conf_opts opts = rd_opts(3);
    struct conf_pair p;
    struct wc wc;
    REQUIRE(conf_pair_open(&p, &opts));
    conf_fill(p.b->buf, 1 << 20, 9);
    for (uint32_t i = 0; i < 100; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + (2 << 20), 300));
    }
    for (uint32_t i = 0; i < 200; i++) {
        uint8_t *at = p.a->buf + i % 8 * 150000;
        REQUIRE(!(i & 1 ? conf_send(p.qa, i, p.a->buf + (2 << 20), 300)
                        : post_read(p.qa, i, at, i % 5 * 33000, p.b,
                                    p.b->buf)));
    }
    for (uint32_t i = 0; i < 200; i++) {
        REQUIRE(conf_wait(p.a, &wc, conf_ms(10000)));
        REQUIRE(wc.wr_id == i && !wc.status);
        REQUIRE(wc.opcode == (i & 1 ? WC_SEND : WC_RDMA_READ));
    }
    REQUIRE(conf_is_filled(p.a->buf + 6 * 150000, 132000 / 2, 9));
    for (uint32_t i = 0; i < 100; i++) {
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
    }
}

/* Both sides read at once what does not fit into the ring or the pool. */
static void
test_read_both_ways(void)
{
    struct conf_opts opts = rd_opts(16);
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, &opts));
    conf_fill(p.a->buf, 1 << 20, 1);
    conf_fill(p.b->buf, 1 << 20, 2);
    for (uint32_t i = 0; i < 32; i++) {
        REQUIRE(!post_read(p.qa, i, p.a->buf + (2 << 20), 1 << 20, p.b,
                           p.b->buf));
        REQUIRE(!post_read(p.qb, i, p.b->buf + (2 << 20), 1 << 20, p.a,
                           p.a->buf));
    }

    /* A device may serve all READs of one side first. */
    for (uint32_t i = 0; i < 2 * 32; i++) {
        struct wc wc;

        REQUIRE(conf_wait(i % 2 ? p.b : p.a, &wc, conf_ms(10000)));
        REQUIRE(wc.wr_id == i / 2 && !wc.status);
    }
    REQUIRE(conf_is_filled(p.a->buf + (2 << 20), 1 << 20, 2));
    REQUIRE(conf_is_filled(p.b->buf + (2 << 20), 1 << 20, 1));
}

/* A WRITE before a READ is seen by it (IBTA table 79). */
static void
test_read_sees_write_before(void)
{
    struct conf_opts opts = rd_opts(8);
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, &opts));
    for (uint32_t i = 0; i < 200; i++) {
        uint32_t size = i % 7 ? 100 : 100000;
        conf_fill(p.a->buf, size, i);
        REQUIRE(!conf_write(p.qa, 1, p.a->buf, size, p.b, p.b->buf));
        REQUIRE(!post_read(p.qa, 2, p.a->buf + (1 << 20), size, p.b,
                           p.b->buf));
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
        REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.a->buf + (1 << 20), size, i));
    }
}

/* A WRITE after a READ, with FENCE, is not seen by it. */
static void
test_fence_waits_for_read(void)
{
    struct conf_opts opts = rd_opts(8);
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, &opts));
    for (uint32_t i = 0; i < 50; i++) {
        conf_fill(p.b->buf, 1 << 20, 100 + i);
        memset(p.a->buf, GUARD, 1 << 20);
        REQUIRE(!post_read(p.qa, 1, p.a->buf + (2 << 20), 1 << 20, p.b,
                           p.b->buf));
        struct conf_wr wr = {
            .wr_id = 2, .opcode = WR_RDMA_WRITE,
            .flags = WR_SIGNALED | WR_FENCE,
            .sge = { conf_sge(p.a, p.a->buf, 1 << 20) }, .n_sge = 1,
            .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key,
        };
        REQUIRE(!conf_post(p.qa, &wr));
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
        REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.a->buf + (2 << 20), 1 << 20, 100 + i));
        REQUIRE(conf_is_byte(p.b->buf, 1 << 20, GUARD));
    }
}

/* Does 'qp' get to the error state? */
static bool
ends(struct qp *qp)
{
    for (int i = 0; i < 100 && conf_state(qp) != QPS_ERR; i++) {
        conf_quiet(conf_ep_of(qp), 1);
    }
    return conf_state(qp) == QPS_ERR;
}

/* More than the responder allows is an invalid request; READs before it
 * succeed. */
static void
test_read_over_depth(void)
{
    struct conf_opts opts = rd_opts(1);
    struct conf_pair p;
    struct wc wc;
    opts.rd_atomic = 16;
    REQUIRE(conf_pair_open(&p, &opts));
    conf_fill(p.b->buf, 3 << 20, 3);
    for (uint32_t i = 0; i < 16; i++) {
        REQUIRE(!post_read(p.qa, i, p.a->buf, 3 << 20, p.b, p.b->buf));
    }
    uint32_t n = 0;
    do {
        REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
        REQUIRE(wc.wr_id == n++);
    } while (!wc.status && n < 15);
    REQUIRE(n > 1 && wc.status == WC_REM_INV_REQ_ERR);
    REQUIRE(conf_is_filled(p.a->buf, 3 << 20, 3));
    REQUIRE(conf_expect(p.a, n, WC_WR_FLUSH_ERR));
    REQUIRE(ends(p.qb));
    REQUIRE(conf_expect_event(p.b, EVENT_QP_REQ_ERR));
}

static void
test_read_without_depth(void)
{
    struct conf_opts opts = rd_opts(0);
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(!post_read(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 1, WC_LOC_QP_OP_ERR));
}

/* What a peer may not read it does not get. */
static void
test_read_refused(void)
{
    for (int i = 0; i < 7; i++) {
        struct conf_opts opts = rd_opts(4);
        struct conf_pair p;
        if (i == 6) {
            opts.access = ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE;
        }
        REQUIRE(conf_pair_open(&p, &opts));
        struct mr *mr = conf_mr(p.b, p.b->buf, 4096,
                                ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE);
        uint64_t base = (uintptr_t) p.b->buf;
        const struct { uint64_t addr; uint32_t rkey, size; } bad[] = {
            { base, p.b->mr->key ^ 1, 8 },
            { base, 0, 8 },
            { base - 1, p.b->mr->key, 8 },
            { base + (4 << 20) - 65536, p.b->mr->key, 200000 },
            { UINT64_MAX - 3, p.b->mr->key, 8 },
            { base, mr->key, 8 },
            { base, p.b->mr->key, 8 },          /* The QP has no right. */
        };
        memset(p.a->buf, GUARD, 1 << 20);
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = 1, .opcode = WR_RDMA_READ,
            .sge = { conf_sge(p.a, p.a->buf, bad[i].size) }, .n_sge = 1,
            .remote_addr = bad[i].addr, .rkey = bad[i].rkey }));
        REQUIRE(!conf_send(p.qa, 2, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, 1, WC_REM_ACCESS_ERR));
        REQUIRE(conf_expect(p.a, 2, WC_WR_FLUSH_ERR));
        REQUIRE(ends(p.qb));
        REQUIRE(conf_is_byte(p.a->buf, 1 << 20, GUARD));
        conf_cleanup();
    }
}

/* Memory that the reader itself may not write to. */
static void
test_read_local_protection(void)
{
    struct conf_opts opts = rd_opts(4);
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, &opts));
    struct mr *mr = conf_mr(p.a, p.a->buf, 4096, ACCESS_REMOTE_READ);
    memset(p.a->buf, GUARD, 4096);
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 2, .opcode = WR_RDMA_READ,
        .sge = { { (uintptr_t) p.a->buf, 64, mr->key } }, .n_sge = 1,
        .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key }));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_LOC_PROT_ERR));
    REQUIRE(conf_is_byte(p.a->buf, 4096, GUARD));
}

/* The region goes while it is being read: the READ succeeds or is refused,
 * and gets nothing of what is in the memory later. */
static void
test_read_dereg_in_use(void)
{
    for (int round = 0; round < 20; round++) {
        struct conf_opts opts = rd_opts(16);
        struct conf_pair p;
        struct mr *mr;
        struct wc wc;
        REQUIRE(conf_pair_open(&p, &opts));
        mr = conf_mr(p.b, p.b->buf, 1 << 20, ACCESS_REMOTE_READ);
        REQUIRE(mr != NULL);
        memset(p.b->buf, GUARD, 1 << 20);
        memset(p.a->buf, GUARD, 1 << 20);
        for (uint32_t i = 0; i < 64; i++) {
            REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
                .wr_id = i, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
                .sge = { conf_sge(p.a, p.a->buf, 1 << 20) }, .n_sge = 1,
                .remote_addr = (uintptr_t) p.b->buf, .rkey = mr->key }));
        }
        for (int i = 0; i < round * 20; i++) {
            conf_pump();
        }
        REQUIRE(!conf_mr_dereg(p.b, mr));
        memset(p.b->buf, 1, 1 << 20);
        uint32_t n = 0;
        do {
            REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
            REQUIRE(wc.wr_id == n++);
        } while (!wc.status && n < 64);

        /* As on a wire, a QP that has failed repeats no lost response. */
        REQUIRE(!wc.status || wc.status == WC_REM_ACCESS_ERR
                || (conf_mode->reloads && wc.status == WC_RETRY_EXC_ERR));
        REQUIRE(conf_is_byte(p.a->buf, 1 << 20, GUARD));
        conf_cleanup();
    }
}

/* A QP that ends with replies owed: the reader learns of it. */
static void
test_read_peer_qp_ends(void)
{
    for (int i = 0; i < 2; i++) {
        struct conf_opts opts = rd_opts(16);
        struct qp_attr attr = { .state = QPS_ERR };
        struct conf_pair p;
        struct wc wc;
        opts.timeout = 8;
        opts.retry_cnt = 2;
        REQUIRE(conf_pair_open(&p, &opts));
        p.a->deaf = true;
        for (uint32_t j = 0; j < 8; j++) {
            REQUIRE(!post_read(p.qa, j, p.a->buf, 1 << 20, p.b, p.b->buf));
        }
        REQUIRE(conf_quiet(p.b, 5));
        if (i) {
            REQUIRE(!conf_modify(p.qb, &attr, QP_STATE));
        } else {
            conf_qp_destroy(p.b, p.qb);
        }
        p.a->deaf = false;
        do {
            REQUIRE(conf_wait(p.a, &wc, conf_ms(4000)));
        } while (!wc.status && wc.wr_id < 7);
        REQUIRE(!wc.status || wc.status == WC_RETRY_EXC_ERR);
        conf_cleanup();
    }
}

static void
test_atomic_results(void)
{
    struct conf_opts opts = rd_opts(4);
    struct conf_pair p;
    struct wc wc;
    REQUIRE(conf_pair_open(&p, &opts));
    struct mr *mr = atomic_mr(p.b);
    uint64_t *target = (uint64_t *) (void *) p.b->buf;
    uint64_t *result = (uint64_t *) (void *) (p.a->buf + 64);
    const struct atomic add = { WR_ATOMIC_FETCH_AND_ADD, 5, 0, 0 };
    const struct atomic swap = { WR_ATOMIC_CMP_AND_SWP, 105, 7, 0 };

    *target = 100;
    memset(p.a->buf, GUARD, 4096);
    REQUIRE(!post_atomic(p.qa, 1, result, &add, mr, (uintptr_t) target));
    REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
    REQUIRE(!wc.status && wc.opcode == WC_FETCH_ADD && wc.byte_len == 8);
    REQUIRE(*result == 100 && *target == 105);
    REQUIRE(!post_atomic(p.qa, 2, result, &swap, mr, (uintptr_t) target));
    REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
    REQUIRE(!wc.status && wc.opcode == WC_COMP_SWAP);
    REQUIRE(*result == 105 && *target == 7);
    REQUIRE(!post_atomic(p.qa, 3, result, &swap, mr, (uintptr_t) target));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
    REQUIRE(*result == 7 && *target == 7);      /* It did not compare. */
    REQUIRE(conf_is_byte(p.a->buf, 64, GUARD));
    REQUIRE(conf_is_byte(p.a->buf + 72, 1000, GUARD));
}

static void
test_atomic_refused(void)
{
    static const enum wc_status expected[] = {
        WC_REM_INV_REQ_ERR, WC_REM_INV_REQ_ERR, WC_REM_ACCESS_ERR,
        WC_REM_ACCESS_ERR, WC_REM_ACCESS_ERR,
    };
    const struct atomic add = { WR_ATOMIC_FETCH_AND_ADD, 1, 0, 0 };
    for (int i = 0; i < 5; i++) {
        struct conf_opts opts = rd_opts(4);
        struct conf_pair p;
        if (i == 4) {
            opts.access &= ~(uint32_t) ACCESS_REMOTE_ATOMIC;
        }
        REQUIRE(conf_pair_open(&p, &opts));
        struct mr *mr = i == 3 ? p.b->mr : atomic_mr(p.b);
        uint64_t va = (uintptr_t) p.b->buf
                      + (i == 0 ? 1 : i == 1 ? 4 : i == 2 ? 4096 : 0);
        memset(p.b->buf, GUARD, 8192);
        REQUIRE(!post_atomic(p.qa, 1, (uint64_t *) (void *) p.a->buf, &add,
                             mr, va));
        REQUIRE(conf_expect(p.a, 1, expected[i]));
        REQUIRE(conf_is_byte(p.b->buf, 8192, GUARD));
        conf_cleanup();
    }
}

/* Every addition counts once, whatever gets lost, from several QPs and the
 * target's own processor. */
static void
test_atomic_adds_up(void)
{
    struct conf_opts opts = rd_opts(16);
    enum { N_QPS = 4 };
    struct conf_pair p[N_QPS];
    const uint32_t n = conf_mode->drop_per_mille ? 200 : 2000;
    const struct atomic add = { WR_ATOMIC_FETCH_AND_ADD, 3, 0, 0 };
    uint32_t posted[N_QPS] = { 0 }, done = 0;
    struct wc wc;

    REQUIRE(conf_pair_open(&p[0], &opts));
    for (int i = 1; i < N_QPS; i++) {
        REQUIRE(conf_pair_more(&p[0], &p[i], &opts));
    }
    struct conf_ep *a = p[0].a, *b = p[0].b;
    struct mr *mr = atomic_mr(b);
    uint64_t *target = (uint64_t *) (void *) b->buf;
    uint64_t *results = (uint64_t *) (void *) a->buf;
    *target = 0;
    while (done < n * N_QPS) {
        for (int i = 0; i < N_QPS; i++) {
            while (posted[i] < n
                   && !post_atomic(p[i].qa, posted[i],
                                   &results[i * n + posted[i]], &add, mr,
                                   (uintptr_t) target)) {
                posted[i]++;
            }
        }
        REQUIRE(conf_wait(a, &wc, conf_ms(20000)));
        REQUIRE(!wc.status);
        done++;
    }
    REQUIRE(*target == 3 * (uint64_t) n * N_QPS);

    /* Each value was seen once, and each QP's in order. */
    uint8_t *seen = calloc(n * N_QPS, 1);
    bool ok = seen != NULL;
    for (uint32_t i = 0; ok && i < n * N_QPS; i++) {
        ok = results[i] % 3 == 0 && results[i] / 3 < n * N_QPS
             && !seen[results[i] / 3]++
             && (i % n == 0 || results[i] > results[i - 1]);
    }
    free(seen);
    REQUIRE(ok);
}

/* FENCE keeps a SEND behind an atomic operation; without, several are under
 * way at once and complete in order all the same. */
static void
test_atomic_with_fence(void)
{
    struct conf_opts opts = rd_opts(2);
    struct conf_pair p;
    const struct atomic add = { WR_ATOMIC_FETCH_AND_ADD, 1, 0, WR_FENCE };
    REQUIRE(conf_pair_open(&p, &opts));
    struct mr *mr = atomic_mr(p.b);
    for (uint32_t i = 0; i < 60; i += 3) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + 8192, 64));
        REQUIRE(!post_atomic(p.qa, i, (uint64_t *) (void *) p.a->buf, &add,
                             mr, (uintptr_t) p.b->buf));
        REQUIRE(!post_read(p.qa, i + 1, p.a->buf + 64, 8, p.b, p.b->buf));
        REQUIRE(!conf_send(p.qa, i + 2, p.a->buf, 64));
    }
    for (uint32_t i = 0; i < 60; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(*(uint64_t *) (void *) p.b->buf == 20);
    REQUIRE(*(uint64_t *) (void *) (p.a->buf + 64) == 20);
}

/* Who asks again for what it never asked for gets no more than who asks. */
static void
test_read_again_refused(void)
{
    for (int may = 0; may < 2; may++) {
        struct conf_opts opts = rd_opts(4);
        struct conf_pair p;
        opts.access = may ? ALL_ACCESS : ALL_ACCESS & ~ACCESS_REMOTE_READ;
        REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));

        struct lane *lane = atomic_load(&p.qb->lane);
        struct chan_reth reth = { (uintptr_t) p.b->buf, p.b->mr->key, 8 };
        qp_lock(p.qb);
        struct transport_rx rx = { .hdr = {
            .w0 = chan_w0(CHAN_OP_READ_REQ, 0, CHAN_FIRST | CHAN_LAST,
                          p.qb->qpn),
            .w1 = chan_w1((p.qb->resp.psn - 1) & CHAN_PSN_MASK, CHAN_ACK, 0),
        } };
        memcpy(rx.ext, &reth, sizeof reth);
        lane->sent_last = false;
        bool taken = responder_handle(p.qb, &rx, NULL);
        bool answered = lane->sent_last;
        qp_unlock(p.qb);
        REQUIRE(taken && answered == may);
        conf_cleanup();
    }
}

/* Opens '*p', completes the READ '*wr' of 8 bytes, and deregisters the region
 * that it has read. */
static bool
read_and_give_key_up(struct conf_pair *p, struct conf_wr *wr)
{
    struct conf_opts opts = rd_opts(4);

    if (!conf_pair_open(p, &opts)) {
        return false;
    }
    struct mr *mr = conf_mr(p->b, p->b->buf, 8, ACCESS_REMOTE_READ);
    *wr = (struct conf_wr) {
        .wr_id = 1, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
        .sge = { conf_sge(p->a, p->a->buf, 8) }, .n_sge = 1,
        .remote_addr = (uintptr_t) p->b->buf, .rkey = mr->key };
    return !conf_post(p->qa, wr) && conf_expect(p->a, 1, WC_SUCCESS)
           && !conf_mr_dereg(p->b, mr);
}

/* Hands the responder 'qp' a request with 'psn' for the READ '*wr'. */
static void
deliver_read(struct qp *qp, const struct conf_wr *wr, uint32_t psn)
{
    struct chan_reth reth = { wr->remote_addr, wr->rkey, wr->sge[0].length };
    struct transport_rx rx = { .hdr = {
        .w0 = chan_w0(CHAN_OP_READ_REQ, 0, CHAN_FIRST | CHAN_LAST, qp->qpn),
        .w1 = chan_w1(psn, CHAN_ACK, 0),
    } };

    memcpy(rx.ext, &reth, sizeof reth);
    qp_lock(qp);
    responder_handle(qp, &rx, NULL);
    lane_flush(qp_lane(qp));
    qp_unlock(qp);
}

/* Storage protocols give a key up as soon as its READ has completed.  A
 * duplicate of that READ does not end the connection. */
static void
test_read_duplicate_without_key(void)
{
    struct conf_pair p;
    struct conf_wr wr;

    REQUIRE(read_and_give_key_up(&p, &wr));
    deliver_read(p.qb, &wr, p.qb->attr.rq_psn);

    memset(p.b->buf, GUARD, 8);
    REQUIRE(!post_read(p.qa, 2, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_is_byte(p.a->buf, 8, GUARD));
}

/* A requester that has lost the first response gets an error, and no data. */
static void
test_read_repeated_without_key(void)
{
    struct conf_pair p;
    struct conf_wr wr;

    REQUIRE(read_and_give_key_up(&p, &wr));
    qp_lock(p.qb);
    p.qb->resp.acked = p.qb->resp.psn++;        /* As if it had answered. */
    qp_unlock(p.qb);

    memset(p.a->buf, GUARD, 8);
    memset(p.b->buf, 1, 8);
    REQUIRE(!conf_post(p.qa, &wr));
    REQUIRE(conf_expect(p.a, 1, WC_REM_ACCESS_ERR));
    REQUIRE(conf_is_byte(p.a->buf, 8, GUARD));
}

/* Makes the requester 'qp' believe that it has the response 'psn'.  Returns
 * false if it has not asked for that yet. */
static bool
pretend_response(struct qp *qp, uint32_t psn)
{
    qp_lock(qp);
    requester_ack_to(qp, psn, NULL);
    bool is_taken = qp->sq.acked == psn;
    qp_unlock(qp);
    return is_taken;
}

/* A requester that has half of the first response ignores the NAK for the
 * READ's beginning.  It has to ask for the rest, and then gets the error. */
static void
test_read_half_repeated_without_key(void)
{
    struct conf_pair p;
    struct conf_wr wr;

    REQUIRE(read_and_give_key_up(&p, &wr));
    qp_lock(p.qb);
    uint32_t psn = p.qb->resp.psn;
    p.qb->resp.refused = true;
    qp_unlock(p.qb);

    wr.sge[0].length = 2 * CHAN_MAX_SEGMENT;
    REQUIRE(!conf_post(p.qa, &wr));
    CONF_WHILE (conf_ms(1000), !pretend_response(p.qa, psn)) {
        conf_pump();
    }
    REQUIRE(pretend_response(p.qa, psn) && conf_quiet(p.a, 5));

    qp_lock(p.qb);
    p.qb->resp.refused = false;
    p.qb->resp.acked = psn + 1;                 /* As if it had answered. */
    p.qb->resp.psn = psn + 2;
    qp_unlock(p.qb);
    deliver_read(p.qb, &wr, psn);
    REQUIRE(conf_expect(p.a, 1, WC_REM_ACCESS_ERR));
}

/* The responder refuses a later request, and so drops the repetition of a
 * READ.  The requester does not wait for ever. */
static void
test_read_lost_before_refusal(void)
{
    struct conf_opts opts = rd_opts(4);
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
    qp_lock(p.qb);
    p.qb->resp.refused = true;
    qp_unlock(p.qb);
    REQUIRE(!post_read(p.qa, 1, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(!post_read(p.qa, 2, p.a->buf, 8, p.b, p.b->buf));
    REQUIRE(conf_quiet(p.a, 5));

    qp_lock(p.qa);
    qp_rc(p.qa)->rd_asked_again = true;
    qp_unlock(p.qa);
    qp_lock(p.qb);
    responder_replies_failed(p.qb, p.qb->resp.psn + 1, NULL);
    qp_unlock(p.qb);
    REQUIRE(conf_expect(p.a, 1, WC_RETRY_EXC_ERR));
}

/* For cases that change the state of a QP on a software path. */
#define IN_CORE (NOT_LOSSY | NOT_HCA | NOT_DIRECT | NOT_MAPPED | NOT_RELOADED \
                 | NOT_ROCE)

/* Neither request changes the target: the first has no place for its result,
 * and the QP of the second may have no such request under way. */
static void
test_atomic_is_refused_before_it_runs(void)
{
    for (int i = 0; i < 2; i++) {
        struct conf_opts opts = rd_opts(1);
        struct conf_pair p;
        struct wc wc;

        opts.rd_atomic = !i;
        REQUIRE(conf_pair_open(&p, &opts));
        memset(p.b->buf, 0, 8);
        CU_ASSERT(conf_post(p.qa, &(struct conf_wr) {
            .opcode = WR_ATOMIC_FETCH_AND_ADD, .compare_add = 1, .n_sge = 1,
            .sge = { { (uintptr_t) p.a->buf, 8, p.a->mr->key + !i } },
            .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key })
                  || (conf_wait(p.a, &wc, conf_ms(2000)) && wc.status));
        CU_ASSERT(!p.b->buf[0]);
        conf_cleanup();
    }
}

const struct conf_case rd_cases[] = {
    CASE(test_read_sizes, ON_ALL),
    CASE(test_read_into_pieces, ON_ALL),
    CASE(test_read_many_in_order, ON_ALL),
    CASE(test_read_both_ways, ON_ALL),
    CASE(test_read_sees_write_before, ON_ALL),
    CASE(test_fence_waits_for_read, ON_ALL),
    /* The device's.  Direct READs run one at a time. */
    CASE(test_read_over_depth,
         NOT_HCA | NOT_LOSSY | NOT_DIRECT | NOT_RELOADED | NOT_ROCE),
    CASE(test_read_without_depth, ON_MEMCPY),
    CASE(test_read_refused, NOT_LOSSY | NOT_ROCE),
    CASE(test_read_again_refused, ON_MEMCPY | NOT_RELOADED),
    CASE(test_read_duplicate_without_key, IN_CORE),
    CASE(test_read_repeated_without_key, IN_CORE),
    CASE(test_read_half_repeated_without_key, IN_CORE),
    CASE(test_read_lost_before_refusal, IN_CORE),
    CASE(test_atomic_is_refused_before_it_runs, ON_MEMCPY),
    CASE(test_read_local_protection, ON_ALL),
    CASE(test_read_dereg_in_use, NOT_LOSSY),
    CASE(test_read_peer_qp_ends, NOT_LOSSY),
    CASE(test_atomic_results, ON_ALL),
    CASE(test_atomic_refused, NOT_LOSSY),
    CASE(test_atomic_adds_up, ON_ALL),
    CASE(test_atomic_with_fence, ON_ALL),
    { 0 },
};
