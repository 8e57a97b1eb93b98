/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Regions of many extents, as a VM's are: pages that lie anywhere, an iova
 * that is no address of ours, a beginning in the middle of a page. */

#include <stdlib.h>
#include <string.h>

#include "conformance/harness/conf.h"
#include "verbs/mr-private.h"

#define GUARD 0xa6
#define PAGE 4096
#define N_PAGES 512
#define ALL_ACCESS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                    | ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC)

/* A region of 'ep' whose pages lie scattered in the endpoint's buffer; the
 * first and the last not whole. */
struct paged {
    struct mr_extent extents[N_PAGES];
    struct mr *mr;
    uint64_t iova;
    size_t size;
};

static bool
paged_open(struct paged *pg, struct conf_ep *ep, size_t skip, size_t last)
{
    pg->size = 0;
    for (size_t i = 0; i < N_PAGES; i++) {
        size_t page = i * 311 % N_PAGES;        /* Odd: each once. */
        size_t from = i ? 0 : skip;
        size_t to = i == N_PAGES - 1 ? last : PAGE;
        pg->extents[i] = (struct mr_extent) { ep->buf + page * PAGE + from,
                                              to - from };
        pg->size += to - from;
    }
    pg->iova = 0xfeed0000000 + skip;
    if (mr_reg(ep->pd, pg->extents, N_PAGES, pg->iova, ALL_ACCESS, 0, NULL,
               &pg->mr)) {
        return false;
    }
    ep->mrs[ep->n_mrs++] = pg->mr;
    return pg->mr->shift == 12;
}

/* Copies 'size' bytes between 'buf' and the region, 'offset' bytes from its
 * start, page by page. */
static void
paged_copy(const struct paged *pg, size_t offset, uint8_t *buf, size_t size,
           bool in)
{
    for (size_t i = 0; size && i < N_PAGES; i++) {
        const struct mr_extent *e = &pg->extents[i];
        if (offset >= e->size) {
            offset -= e->size;
            continue;
        }
        size_t n = e->size - offset < size ? e->size - offset : size;
        if (in) {
            memcpy(e->base + offset, buf, n);
        } else {
            memcpy(buf, e->base + offset, n);
        }
        buf += n;
        size -= n;
        offset = 0;
    }
}

static bool
paged_is_filled(const struct paged *pg, size_t offset, size_t size,
                uint32_t seed)
{
    uint8_t *whole = malloc(size + 2);
    bool ok = whole != NULL;

    if (ok) {
        paged_copy(pg, offset - 1, whole, size + 2, false);
        ok = conf_is_filled(whole + 1, size, seed) && whole[0] == GUARD
             && whole[size + 1] == GUARD;
    }
    free(whole);
    return ok;
}

static void
paged_fill(const struct paged *pg, size_t offset, size_t size, uint32_t seed)
{
    uint8_t *whole = malloc(size);

    if (whole) {
        conf_fill(whole, size, seed);
        paged_copy(pg, offset, whole, size, true);
    }
    free(whole);
}

static const struct { size_t offset, size; } ranges[] = {
    { 1, 1 }, { 1, 4096 }, { 3000, 200 }, { 4000, 60 }, { 4001, 300 },
    { 8189, 7 }, { 8185, 17 }, { 12345, 65536 }, { 777, 65537 },
    { 100, 200000 }, { 5, 1 << 20 },
};
#define N_RANGES (sizeof ranges / sizeof ranges[0])

/* WRITE, READ and SEND between two paged regions, in all ranges. */
static void
test_pages_all_operations(void)
{
    struct conf_opts opts = conf_default_opts();
    static struct paged a, b;
    struct conf_pair p;
    opts.rd_atomic = opts.dest_rd_atomic = 4;
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(paged_open(&a, p.a, 1000, 5) && paged_open(&b, p.b, 16, PAGE));
    for (size_t i = 0; i < N_RANGES; i++) {
        size_t from = ranges[N_RANGES - 1 - i].offset;
        size_t to = ranges[i].offset, size = ranges[i].size;
        struct sge sge = { a.iova + from, size, a.mr->key };
        struct sge recv = { b.iova + to, size, b.mr->key };
        struct conf_wr wr = {
            .wr_id = i, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
            .sge = { sge }, .n_sge = 1, .remote_addr = b.iova + to,
            .rkey = b.mr->key,
        };
        memset(p.b->buf, GUARD, N_PAGES * PAGE);
        paged_fill(&a, from, size, i);
        REQUIRE(!conf_post(p.qa, &wr));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        REQUIRE(paged_is_filled(&b, to, size, i));

        memset(p.a->buf, GUARD, N_PAGES * PAGE);
        wr.opcode = WR_RDMA_READ;
        REQUIRE(!conf_post(p.qa, &wr));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        REQUIRE(paged_is_filled(&a, from, size, i));

        memset(p.b->buf, GUARD, N_PAGES * PAGE);
        wr.opcode = WR_SEND;
        REQUIRE(!conf_post_recv(p.qb, 99, &recv, 1));
        REQUIRE(!conf_post(p.qa, &wr));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 99, WC_SUCCESS));
        REQUIRE(paged_is_filled(&b, to, size, i));
    }
}

/* As many pieces as there can be: each of 16 lies across a border. */
static void
test_pages_many_pieces(void)
{
    static struct paged a, b;
    struct conf_wr wr = { .wr_id = 1, .opcode = WR_SEND, .n_sge = 16,
                          .flags = WR_SIGNALED };
    struct conf_pair p;
    struct sge recv[16];
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(paged_open(&a, p.a, 0, PAGE) && paged_open(&b, p.b, 0, PAGE));
    memset(p.b->buf, GUARD, N_PAGES * PAGE);
    for (uint32_t i = 0; i < 16; i++) {
        size_t at = (2 * i + 1) * 3 * PAGE - 1900;
        wr.sge[i] = (struct sge) { a.iova + at, 4090, a.mr->key };
        recv[i] = (struct sge) { b.iova + at + i, 4090, b.mr->key };
        paged_fill(&a, at, 4090, i);
    }
    REQUIRE(!conf_post_recv(p.qb, 2, recv, 16));
    REQUIRE(!conf_post(p.qa, &wr));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    for (uint32_t i = 0; i < 16; i++) {
        REQUIRE(paged_is_filled(&b, recv[i].addr - b.iova, 4090, i));
    }
}

static void
test_pages_atomics(void)
{
    struct conf_opts opts = conf_default_opts();
    static struct paged b;
    struct conf_pair p;
    opts.access |= ACCESS_REMOTE_ATOMIC;
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(paged_open(&b, p.b, 8, 8));
    memset(p.b->buf, 0, N_PAGES * PAGE);
    for (uint64_t at = 0; at < b.size; at += at % 5 ? 4088 : 8) {
        struct conf_wr wr = {
            .wr_id = 1, .opcode = WR_ATOMIC_FETCH_AND_ADD,
            .flags = WR_SIGNALED, .sge = { conf_sge(p.a, p.a->buf, 8) },
            .n_sge = 1, .compare_add = at + 1, .remote_addr = b.iova + at,
            .rkey = b.mr->key,
        };
        uint64_t value;
        REQUIRE(!conf_post(p.qa, &wr));
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
        paged_copy(&b, at, (uint8_t *) &value, sizeof value, false);
        REQUIRE(value == at + 1);
    }
}

static uint32_t seed = 1;

static uint32_t
rnd(uint32_t below)
{
    seed = seed * 1664525 + 1013904223;
    return (seed >> 8) % below;
}

/* Finding an extent, against looking at each in turn; 'pages': of one size,
 * 'near': partly one behind the other. */
static void
check_lookup(struct conf_ep *ep, size_t n, bool pages, bool near)
{
    struct mr_extent extents[40];
    size_t size = 0;
    struct mr *mr;

    for (size_t i = 0; i < n; i++) {
        bool edge = !i || i == n - 1;
        size_t here = pages && !edge ? PAGE : pages ? 1 + rnd(PAGE)
                      : edge ? 1 + rnd(3 * PAGE) : PAGE + rnd(2 * PAGE);
        uint8_t *base = near && i && rnd(2)
                        ? extents[i - 1].base + extents[i - 1].size
                        : ep->buf + rnd(1 << 20);
        extents[i] = (struct mr_extent) { base, here };
        size += here;
    }
    REQUIRE(!mr_reg(ep->pd, extents, n, 0x7000, 0, 0, NULL, &mr));
    for (int k = 0; k < 200; k++) {
        size_t at = k < 2 ? (k ? size - 1 : 0) : rnd(size);
        size_t length = 1 + rnd(size - at), offset = at, i = 0;
        uint8_t *base;
        size_t got = mr_piece_at(mr, 0x7000 + at, length, false, &base);
        while (offset >= extents[i].size) {
            offset -= extents[i++].size;
        }
        size_t least = extents[i].size - offset;
        REQUIRE(base == extents[i].base + offset);
        REQUIRE(got == length || (got < length && got >= least));
        REQUIRE(near || got == (length < least ? length : least));
    }
    REQUIRE(!mr_dereg(mr));
}

static void
test_pages_lookup_model(void)
{
    struct conf_ep *ep = conf_ep_open(0, 8 << 20);
    REQUIRE(ep != NULL);
    for (int i = 0; i < 400; i++) {
        check_lookup(ep, 1 + rnd(40), i & 1, i & 2);
    }
}

const struct conf_case pages_cases[] = {
    CASE(test_pages_all_operations, NOT_LOSSY),
    CASE(test_pages_many_pieces, NOT_LOSSY),
    CASE(test_pages_atomics, NOT_LOSSY),
    CASE(test_pages_lookup_model, ON_MEMCPY),
    { 0 },
};
