/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The bytes: sizes, pieces, immediate data, and nothing outside. */

#include <stdlib.h>
#include <string.h>

#include "conformance/harness/conf.h"

#define GUARD 0xa6              /* Even: never in a pattern. */
#define ROOM 64                 /* Guard bytes on each side. */

/* Around what the rings, the pool and segments are divided by. */
static const uint32_t edges[] = {
    47, 48, 49, 103, 104, 105, 255, 256, 257, 271, 272, 273, 4095, 4096,
    4097, 65535, 65536, 65537, 131071, 131072, 131073, 1 << 20,
    (1 << 20) + 1, (3 << 20) + 7,
};
#define N_EDGES (sizeof edges / sizeof edges[0])

/* Sends 'size' bytes, by SEND or WRITE, to 'dst' = p->b->buf + ROOM + 'skew',
 * and checks them and the bytes around. */
static bool
transfer(struct conf_pair *p, bool write, uint32_t size, uint32_t skew)
{
    uint8_t *src = p->a->buf + skew;
    uint8_t *dst = p->b->buf + ROOM + skew;

    conf_fill(src, size, size + skew);
    memset(dst - ROOM, GUARD, ROOM);
    memset(dst + size, GUARD, ROOM);
    memset(dst, 0, size);
    if (write) {
        if (conf_write(p->qa, size, src, size, p->b, dst)
            || !conf_expect(p->a, size, WC_SUCCESS)) {
            return false;
        }
    } else {
        struct wc wc;
        if (conf_recv(p->qb, size + 1, dst, size)
            || conf_send(p->qa, size, src, size)
            || !conf_wait(p->b, &wc, conf_ms(2000)) || wc.status
            || wc.wr_id != size + 1 || wc.byte_len != size
            || wc.opcode != WC_RECV || wc.qp_num != p->qb->qpn
            || !conf_expect(p->a, size, WC_SUCCESS)) {
            return false;
        }
    }
    return conf_is_filled(dst, size, size + skew)
           && conf_is_byte(dst - ROOM, ROOM, GUARD)
           && conf_is_byte(dst + size, ROOM, GUARD);
}

/* Where every lost message costs 200 ms, fewer. */
static uint32_t
step(void)
{
    return conf_mode->drop_per_mille ? 11 : 1;
}

static void
test_send_small_sizes(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t size = 0; size <= 300; size += step()) {
        REQUIRE(transfer(&p, false, size, size % 8));
    }
}

static void
test_write_small_sizes(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t size = 0; size <= 300; size += step()) {
        REQUIRE(transfer(&p, true, size, size % 8));
    }
}

static void
test_send_edge_sizes(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (size_t i = 0; i < N_EDGES; i++) {
        REQUIRE(transfer(&p, false, edges[i], 0));
    }
}

static void
test_write_edge_sizes(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (size_t i = 0; i < N_EDGES; i++) {
        REQUIRE(transfer(&p, true, edges[i], 0));
    }
}

static void
test_inline_all_sizes(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t size = 0; size <= WR_MAX_INLINE; size += step()) {
        uint8_t data[WR_MAX_INLINE];    /* In no region. */
        struct conf_wr wr = {
            .wr_id = size, .opcode = size & 1 ? WR_SEND : WR_RDMA_WRITE,
            .flags = WR_INLINE | WR_SIGNALED,
            .sge = { { (uintptr_t) data, size, 0 } }, .n_sge = 1,
            .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key,
        };
        conf_fill(data, size, size);
        if (size & 1) {
            REQUIRE(!conf_recv(p.qb, size, p.b->buf, WR_MAX_INLINE));
        }
        REQUIRE(!conf_post(p.qa, &wr));
        memset(data, 0, sizeof data);   /* It was copied when posted. */
        REQUIRE(conf_expect(p.a, size, WC_SUCCESS));
        if (size & 1) {
            REQUIRE(conf_expect(p.b, size, WC_SUCCESS));
        }
        REQUIRE(conf_is_filled(p.b->buf, size, size));
    }
}

/* Sends from 'n' and into 'm' pieces of uneven sizes. */
static bool
transfer_pieces(struct conf_pair *p, uint32_t n, uint32_t m, uint32_t size)
{
    struct sge to[WR_MAX_SGE];
    struct conf_wr wr = { .wr_id = n, .opcode = WR_SEND, .n_sge = n,
                          .flags = WR_SIGNALED };
    uint8_t *whole = malloc(size + 1);
    uint32_t done = 0;
    bool ok = true;

    conf_fill(whole, size, size + n);
    for (uint32_t i = 0; i < n; i++) {
        uint32_t left = size - done;
        uint32_t here = i == n - 1 ? left : (size / n + i % 3) % (left + 1);
        uint8_t *src = p->a->buf + i * (size + 128) % (3 << 20);
        memcpy(src, whole + done, here);
        wr.sge[i] = conf_sge(p->a, src, here);
        done += here;
    }
    done = 0;
    memset(p->b->buf, GUARD, 4 << 20);
    for (uint32_t i = 0; i < m; i++) {
        uint32_t left = size - done;
        uint32_t here = i == m - 1 ? left : (size / m + i % 2) % (left + 1);
        to[i] = conf_sge(p->b, p->b->buf + i * (size + 64) % (3 << 20), here);
        done += here;
    }
    ok = !conf_post_recv(p->qb, m, to, m) && !conf_post(p->qa, &wr)
         && conf_expect(p->a, n, WC_SUCCESS)
         && conf_expect(p->b, m, WC_SUCCESS);
    done = 0;
    for (uint32_t i = 0; ok && i < m; i++) {
        const uint8_t *at = (const uint8_t *) (uintptr_t) to[i].addr;
        ok = !memcmp(at, whole + done, to[i].length)
             && at[to[i].length] == GUARD;
        done += to[i].length;
    }
    free(whole);
    return ok;
}

static void
test_send_several_pieces(void)
{
    static const uint32_t sizes[] = { 0, 1, 15, 64, 250, 300, 5000, 70000,
                                      90000 };
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(transfer_pieces(&p, 16, 1, 140000));
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        REQUIRE(transfer_pieces(&p, 1, 1, sizes[i]));
        for (uint32_t n = 2; n <= WR_MAX_SGE; n += 10) {
            REQUIRE(transfer_pieces(&p, n, 1, sizes[i]));
            REQUIRE(transfer_pieces(&p, 1, n, sizes[i]));
            REQUIRE(transfer_pieces(&p, n, WR_MAX_SGE + 1 - n, sizes[i]));
        }
    }
}

/* Full queues of the greatest depth. */
static void
test_deepest_queues(void)
{
#ifdef __SANITIZE_THREAD__      /* A VM's doorbells would take minutes. */
    const uint32_t DEPTH = conf_mode->vm ? 1024 : 32768;
#else
    enum { DEPTH = 32768 };
#endif
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;

    opts.max_send_wr = opts.max_recv_wr = DEPTH;
    opts.max_sge = 1;
    opts.no_inline = true;
    opts.timeout = 0;
    REQUIRE(conf_pair_open(&p, NULL));
    opts.send_cq = opts.recv_cq = conf_cq(p.b, DEPTH);
    p.qb = conf_qp_create(p.b, &opts);
    struct cq *cq = opts.recv_cq;
    opts.send_cq = opts.recv_cq = NULL;
    p.qa = conf_qp_create(p.a, &opts);
    REQUIRE(cq && p.qa && p.qb);
    REQUIRE(conf_connect(p.qa, p.b->port, p.qb->qpn, &opts));
    REQUIRE(conf_connect(p.qb, p.a->port, p.qa->qpn, &opts));

    /* The sends wait for the receives, so all of them are in the queue. */
    conf_fill(p.a->buf, (size_t) DEPTH * 8, 3);
    for (size_t i = 0; i < DEPTH; i++) {
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .opcode = WR_SEND, .flags = (i + 1) % 1024 ? 0 : WR_SIGNALED,
            .sge = { conf_sge(p.a, p.a->buf + 8 * i, 8) }, .n_sge = 1 }));
    }
    for (size_t i = 0; i < DEPTH; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + 8 * i, 8));
    }
    uint64_t deadline = clock_now_ns() + conf_ms(20000) * CLOCK_NS_PER_MS;
    for (uint64_t n = 0; n < DEPTH; conf_pump()) {
        struct wc wc;

        while (conf_poll(p.b, cq, 1, &wc) == 1) {
            REQUIRE(wc.wr_id == n++ && !wc.status);
        }
        REQUIRE(clock_now_ns() < deadline);
    }
    REQUIRE(conf_is_filled(p.b->buf, (size_t) DEPTH * 8, 3));
}

static void
immediate(struct conf_pair *p, enum wr_opcode opcode, uint32_t size)
{
    struct conf_wr wr = {
        .wr_id = 7, .opcode = opcode, .flags = WR_SIGNALED,
        .imm = 0x01020304 + size,
        .sge = { conf_sge(p->a, p->a->buf, size) }, .n_sge = 1,
        .remote_addr = (uintptr_t) p->b->buf, .rkey = p->b->mr->key,
    };
    bool write = opcode == WR_RDMA_WRITE_WITH_IMM;
    struct wc wc;

    conf_fill(p->a->buf, size, size);
    REQUIRE(!conf_recv(p->qb, 8, p->b->buf, write ? 0 : size));
    REQUIRE(!conf_post(p->qa, &wr));
    REQUIRE(conf_wait(p->b, &wc, conf_ms(2000)));
    REQUIRE(wc.status == WC_SUCCESS && wc.wr_id == 8);
    REQUIRE(wc.opcode == (write ? WC_RECV_RDMA_WITH_IMM : WC_RECV));
    REQUIRE(wc.wc_flags & WC_WITH_IMM && wc.imm == wr.imm);
    REQUIRE(wc.byte_len == size && wc.src_qp == p->qa->qpn);
    REQUIRE(conf_is_filled(p->b->buf, size, size));
    REQUIRE(conf_wait(p->a, &wc, conf_ms(2000)));
    REQUIRE(wc.status == WC_SUCCESS && wc.wr_id == 7);
    REQUIRE(wc.opcode == (write ? WC_RDMA_WRITE : WC_SEND));
}

static void
test_immediate_arrives(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    for (size_t i = 0; i < N_EDGES - 1; i++) {
        immediate(&p, WR_SEND_WITH_IMM, edges[i]);
        immediate(&p, WR_RDMA_WRITE_WITH_IMM, edges[i]);
    }
    immediate(&p, WR_SEND_WITH_IMM, 0);
    immediate(&p, WR_RDMA_WRITE_WITH_IMM, 0);
}

/* A region of several extents, as a VM's is: bytes cross their borders. */
static void
test_write_across_extents(void)
{
    struct conf_pair p;
    struct mr *mr;
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t cut = 1; cut <= 16; cut++) {
        /* One range, the second part of which lies elsewhere. */
        struct mr_extent extents[] = {
            { p.b->buf + 64, 100 }, { p.b->buf + 1024 - cut, cut },
        };
        uint64_t iova = 0x100000;
        REQUIRE(!mr_reg(p.b->pd, extents, 2, iova,
                        ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE, 0, NULL,
                        &mr));
        p.b->mrs[p.b->n_mrs++] = mr;
        memset(p.b->buf, GUARD, 2048);
        conf_fill(p.a->buf, 100 + cut, cut);
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = cut, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
            .sge = { conf_sge(p.a, p.a->buf, 100 + cut) }, .n_sge = 1,
            .remote_addr = iova, .rkey = mr->key }));
        REQUIRE(conf_expect(p.a, cut, WC_SUCCESS));
        REQUIRE(!memcmp(p.b->buf + 64, p.a->buf, 100));
        REQUIRE(!memcmp(p.b->buf + 1024 - cut, p.a->buf + 100, cut));
        REQUIRE(conf_is_byte(p.b->buf, 64, GUARD));
        REQUIRE(conf_is_byte(p.b->buf + 164, 1024 - cut - 164, GUARD));
        REQUIRE(conf_is_byte(p.b->buf + 1024, 64, GUARD));
    }
}

#define ALIKE_SIZE 1000         /* Of a message... */
#define ALIKE_ROUNDS 16         /* ...of which there are so many of a kind. */
#define ALIKE_IOVA 0x100000

/* Connects 'c' to the new endpoint of 'port', which has a region at
 * ALIKE_IOVA, with the key '*keyp'. */
static bool
open_alike(struct conf_pair *p, struct conf_ep *c, unsigned int port,
           uint32_t *keyp)
{
    *p = (struct conf_pair) { .a = c, .b = conf_ep_open(port, 1 << 16) };
    if (!p->b || !conf_pair_more(p, p, NULL)) {
        return false;
    }
    const struct mr_extent extent = { p->b->buf, p->b->size };
    struct mr *mr;
    if (mr_reg(p->b->pd, &extent, 1, ALIKE_IOVA,
               ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE, 0, NULL, &mr)) {
        return false;
    }
    p->b->mrs[p->b->n_mrs++] = mr;
    *keyp = mr->key;
    return true;
}

/* Posts a SEND and a WRITE of what belongs to 'round' of pair 'i'. */
static bool
post_alike(struct conf_pair *p, uint32_t i, uint32_t round, uint32_t key)
{
    uint8_t *src = p->a->buf + (2 * round + i) * ALIKE_SIZE;
    uint8_t *received = p->b->buf + (ALIKE_ROUNDS + round) * ALIKE_SIZE;

    conf_fill(src, ALIKE_SIZE, 2 * round + i);
    return !conf_recv(p->qb, round, received, ALIKE_SIZE)
           && !conf_send(p->qa, 0, src, ALIKE_SIZE)
           && !conf_post(p->qa, &(struct conf_wr) {
               .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
               .sge = { conf_sge(p->a, src, ALIKE_SIZE) }, .n_sge = 1,
               .remote_addr = ALIKE_IOVA + round * ALIKE_SIZE, .rkey = key });
}

/* Two ports have the very same QP number, key and address.  A process of a
 * third port talks to both at once, and each gets what is for it. */
static void
test_same_numbers_on_two_ports(void)
{
    struct conf_ep *c = conf_ep_open(2, 1 << 16);
    struct conf_pair to[2];
    uint32_t keys[2];

    REQUIRE(c && open_alike(&to[0], c, 0, &keys[0])
            && open_alike(&to[1], c, 1, &keys[1]));
    REQUIRE(to[0].qb->qpn == to[1].qb->qpn && keys[0] == keys[1]);
    for (uint32_t round = 0; round < ALIKE_ROUNDS; round++) {
        REQUIRE(post_alike(&to[0], 0, round, keys[0])
                && post_alike(&to[1], 1, round, keys[1]));
    }
    for (uint32_t n = 0; n < 4 * ALIKE_ROUNDS; n++) {
        REQUIRE(conf_expect(c, 0, WC_SUCCESS));
    }
    for (uint32_t round = 0; round < ALIKE_ROUNDS; round++) {
        for (uint32_t i = 0; i < 2; i++) {
            const uint8_t *at = to[i].b->buf + round * ALIKE_SIZE;

            REQUIRE(conf_expect(to[i].b, round, WC_SUCCESS));
            REQUIRE(conf_is_filled(at, ALIKE_SIZE, 2 * round + i));
            REQUIRE(conf_is_filled(at + ALIKE_ROUNDS * ALIKE_SIZE, ALIKE_SIZE,
                                   2 * round + i));
        }
    }
}

const struct conf_case data_cases[] = {
    CASE(test_send_small_sizes, ON_ALL),
    CASE(test_write_small_sizes, ON_ALL),
    CASE(test_send_edge_sizes, ON_ALL),
    CASE(test_write_edge_sizes, ON_ALL),
    CASE_NOT_VM(test_inline_all_sizes, ON_ALL, VM_NO_INLINE),
    CASE(test_send_several_pieces, NOT_LOSSY),
    CASE(test_deepest_queues, NOT_LOSSY),
    CASE(test_immediate_arrives, ON_ALL),
    CASE_NOT_VM(test_write_across_extents, ON_MEMCPY, VM_CALLS_CORE),
    CASE_NOT_VM(test_same_numbers_on_two_ports, ON_ALL, VM_CALLS_CORE),
    { 0 },
};
