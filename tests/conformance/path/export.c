/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* One end of a live QP pair moves to another device: nothing is lost, nothing
 * is done twice. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "conformance/harness/conf.h"
#include "path/export.h"

#define QPN_A 0x600001u
#define QPN_B 0x610001u
#define N_MOVES 6

/* A pair with given numbers; each end can move to a spare endpoint of its
 * port, in which the buffer of the first is registered with the same key. */
struct travel {
    struct conf_pair p;
    struct conf_ep *ends[2][2]; /* By end and by where it is. */
    int at[2];
    struct mr *atomic[2];       /* End 1's counter, in both its places. */
    struct qp *qp[2];
};

static struct qp *
given_qp(struct conf_ep *ep, struct qp_init *init)
{
    struct qp *qp = NULL;

    init->send_cq = init->recv_cq = ep->cq;
    init->srq = NULL;
    init->source = NULL;
    init->aux = NULL;
    if (!qp_create(ep->pd, init, &qp)) {
        ep->qps[ep->n_qps++] = qp;
    }
    return qp;
}

static struct conf_opts
travel_opts(void)
{
    struct conf_opts opts = conf_default_opts();

    opts.access |= ACCESS_REMOTE_ATOMIC;
    opts.rd_atomic = opts.dest_rd_atomic = 8;
    opts.timeout = 0;           /* However busy the machine is. */
    opts.sl = 9;
    opts.traffic_class = 0x9a;
    opts.flow_label = 0x87654;
    return opts;
}

static bool
has_class(struct qp *qp)
{
    const struct conf_opts opts = travel_opts();
    struct qp_attr attr;

    qp_query(qp, &attr);
    return attr.sl == opts.sl && attr.traffic_class == opts.traffic_class
           && attr.flow_label == opts.flow_label;
}

static bool
travel_open(struct travel *t)
{
    struct conf_opts opts = travel_opts();
    const uint32_t access = ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE
                            | ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC;

    memset(t, 0, sizeof *t);
    for (unsigned int end = 0; end < 2; end++) {
        struct conf_ep *home = conf_ep_open(end, 4 << 20);
        struct conf_ep *away = conf_ep_open(end, 4096);
        if (!home || !away) {
            return false;
        }
        t->ends[end][0] = home;
        t->ends[end][1] = away;
        struct mr_extent extent = { home->buf, home->size };
        struct mr *mr;
        if (mr_dereg(home->mr) || mr_dereg(away->mr)
            || mr_reg(home->pd, &extent, 1, (uintptr_t) home->buf, access,
                      0x77aa01, NULL, &home->mr)
            || mr_reg(away->pd, &extent, 1, (uintptr_t) home->buf, access,
                      0x77aa01, NULL, &mr)) {
            return false;
        }
        away->mr = mr;
        struct qp_init init = {
            .type = QP_RC, .max_send_wr = 256, .max_recv_wr = 256,
            .max_send_sge = 4, .max_recv_sge = 4, .max_inline = 64,
            .qpn = end ? QPN_B : QPN_A,
        };
        t->qp[end] = given_qp(home, &init);
        if (!t->qp[end]) {
            return false;
        }
    }
    return conf_connect(t->qp[0], 1, QPN_B, &opts)
           && conf_connect(t->qp[1], 0, QPN_A, &opts);
}

/* Moves 'end' to its other place. */
static bool
travel_move(struct travel *t, int end)
{
    struct conf_ep *from = t->ends[end][t->at[end]];
    struct conf_ep *to = t->ends[end][!t->at[end]];
    struct qp_init init = { 0 };
    size_t size, used;

    if (qp_freeze(t->qp[end])
        || qp_export(t->qp[end], NULL, 0, &size) != ENOSPC) {
        return false;
    }
    uint8_t *bytes = malloc(size);
    bool ok = bytes && !qp_export(t->qp[end], bytes, size, &used)
              && used == size && !qp_import_init(bytes, size, &init);
    if (ok) {
        uint64_t deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
        conf_qp_destroy(from, t->qp[end]);
        do {
            /* The agent may see our wish before the other's release. */
            t->qp[end] = given_qp(to, &init);
        } while (!t->qp[end] && clock_now_ns() < deadline);
        ok = t->qp[end] && !qp_import(t->qp[end], bytes, size)
             && has_class(t->qp[end]) && !qp_thaw(t->qp[end]);
        t->at[end] = !t->at[end];
    }
    free(bytes);
    return ok;
}

/* Is the next completion of 'end', wherever it came, this one? */
static bool
travel_expect(struct travel *t, int end, uint64_t wr_id)
{
    uint64_t deadline = clock_now_ns() + conf_ms(10000) * CLOCK_NS_PER_MS;
    struct wc wc;

    while (clock_now_ns() < deadline) {
        /* What came before the move first. */
        for (int k = 0; k < 2; k++) {
            struct conf_ep *ep = t->ends[end][k ? t->at[end] : !t->at[end]];
            if (conf_wait(ep, &wc, 0)) {
                return !wc.status && wc.wr_id == wr_id;
            }
        }
    }
    return false;
}

#define N_WRS 32

/* What 'round' posts at end 0: SENDs of all sizes with their number in them,
 * WRITEs, READs, additions. */
static bool
post_round(struct travel *t, uint32_t round)
{
    static const uint32_t sizes[] = { 8, 300, 70000, 200000, 40, 5000 };
    uint8_t *src = t->ends[0][0]->buf, *dst = t->ends[1][0]->buf;
    uint32_t key = t->ends[1][0]->mr->key;

    for (uint32_t i = 0; i < N_WRS; i++) {
        uint64_t id = round * N_WRS + i;
        uint32_t size = sizes[(round + i) % 6];
        struct conf_wr wr = { .wr_id = id, .flags = WR_SIGNALED, .n_sge = 1 };
        wr.rkey = key;
        if (i % 4 == 0) {
            wr.opcode = WR_SEND;
            conf_fill(src + i / 4 * 204800, size, id);
            wr.sge[0] = (struct sge) { (uintptr_t) src + i / 4 * 204800,
                                       size, key };
            struct sge recv = { (uintptr_t) dst + i / 4 * 204800, 204800,
                                key };
            if (conf_post_recv(t->qp[1], id, &recv, 1)) {
                return false;
            }
        } else if (i % 4 == 1) {
            wr.opcode = WR_ATOMIC_FETCH_AND_ADD;
            wr.compare_add = 3;
            wr.sge[0] = (struct sge) { (uintptr_t) src + (3 << 20) + i * 8,
                                       8, key };
            wr.remote_addr = (uintptr_t) dst + (3 << 20);
        } else {
            wr.opcode = i % 4 == 2 ? WR_RDMA_WRITE : WR_RDMA_READ;
            wr.sge[0] = (struct sge) { (uintptr_t) src + (2 << 20)
                                       + (i % 4 == 2 ? 0 : 600000), size,
                                       key };
            wr.remote_addr = (uintptr_t) dst + (2 << 20);
        }
        if (conf_post(t->qp[0], &wr)) {
            return false;
        }
    }
    return true;
}

static bool
check_round(struct travel *t, uint32_t round)
{
    static const uint32_t sizes[] = { 8, 300, 70000, 200000, 40, 5000 };
    const uint8_t *dst = t->ends[1][0]->buf;
    uint64_t counter;

    for (uint32_t i = 0; i < N_WRS; i++) {
        uint64_t id = round * N_WRS + i;
        if (!travel_expect(t, 0, id)
            || (i % 4 == 0 && !travel_expect(t, 1, id))) {
            return false;
        }
    }
    for (uint32_t i = 0; i < N_WRS; i += 4) {
        if (!conf_is_filled(dst + i / 4 * 204800, sizes[(round + i) % 6],
                            round * N_WRS + i)) {
            return false;
        }
    }
    memcpy(&counter, dst + (3 << 20), sizeof counter);
    return counter == 3 * (uint64_t) (round + 1) * (N_WRS / 4);
}

/* Either end moves, to and fro, with everything under way. */
static void
travel_under_traffic(int end, bool both)
{
    struct travel t;
    REQUIRE(travel_open(&t));
    for (uint32_t round = 0; round < N_MOVES; round++) {
        REQUIRE(post_round(&t, round));
        for (uint32_t i = 0; i < round * 13; i++) {
            conf_pump();
        }
        REQUIRE(travel_move(&t, end));
        if (both) {
            for (uint32_t i = 0; i < round * 5; i++) {
                conf_pump();
            }
            REQUIRE(travel_move(&t, !end));
        }
        REQUIRE(check_round(&t, round));
    }
    for (int e = 0; e < 2; e++) {
        REQUIRE(conf_state(t.qp[e]) == QPS_RTS);
        REQUIRE(conf_quiet(t.ends[e][0], 1) && conf_quiet(t.ends[e][1], 1));
    }
}

static void
test_export_responder_end(void)
{
    travel_under_traffic(1, false);
}

static void
test_export_requester_end(void)
{
    travel_under_traffic(0, false);
}

static void
test_export_both_ends(void)
{
    travel_under_traffic(0, true);
}

/* A QP that does not go, after all, goes on where it was. */
static void
test_thaw_where_it_was(void)
{
    struct travel t;
    REQUIRE(travel_open(&t));
    for (uint32_t round = 0; round < N_MOVES; round++) {
        REQUIRE(post_round(&t, round));
        for (uint32_t i = 0; i < round * 13; i++) {
            conf_pump();
        }
        REQUIRE(!qp_freeze(t.qp[round % 2]));
        REQUIRE(!qp_thaw(t.qp[round % 2]));
        REQUIRE(check_round(&t, round));
    }
}

/* Exported bytes with anything changed make a QP or are refused; whichever,
 * nobody else notices. */
static void
test_import_is_hostile(void)
{
    struct travel t;
    struct conf_pair p;
    uint32_t seed = 1, n_refused = 0;
    size_t size;
    static uint8_t bytes[65536], copy[65536];
    REQUIRE(travel_open(&t));
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t i = 0; i < 8; i++) {
        struct sge recv = { (uintptr_t) t.ends[1][0]->buf, 100,
                            t.ends[1][0]->mr->key };
        REQUIRE(!conf_post_recv(t.qp[1], i, &recv, 1));
    }
    REQUIRE(!qp_freeze(t.qp[1]));
    REQUIRE(!conf_write(t.qp[1], 1, t.ends[1][0]->buf, 200000, t.ends[0][0],
                        t.ends[0][0]->buf));
    REQUIRE(!qp_export(t.qp[1], bytes, sizeof bytes, &size));
    REQUIRE(size < sizeof bytes);
    conf_qp_destroy(t.ends[1][0], t.qp[1]);
    for (uint32_t i = 0; i < 3000; i++) {
        struct qp_init init = { 0 };
        struct qp *qp;
        memcpy(copy, bytes, size);
        for (uint32_t k = 0; k <= i % 3; k++) {
            seed = seed * 1664525 + 1013904223;
            uint32_t at = (seed >> 8) % size;
            seed = seed * 1664525 + 1013904223;
            copy[at] = k ? seed >> 24 : copy[at] ^ 1u << (seed >> 29);
        }
        size_t cut = i % 7 ? size : (seed >> 8) % size;
        if (qp_import_init(copy, cut, &init)) {
            n_refused++;
            continue;
        }
        init.qpn = init.qpn == QPN_B ? QPN_B : QPN_B + 1;
        qp = given_qp(t.ends[1][1], &init);
        if (!qp) {
            n_refused++;
            continue;
        }
        if (qp_import(qp, copy, cut)) {
            n_refused++;
        } else {
            qp_thaw(qp);
        }
        conf_pump();
        conf_qp_destroy(t.ends[1][1], qp);
    }
    REQUIRE(n_refused > 500 && n_refused < 3000);
    REQUIRE(!conf_write(p.qa, 5, p.a->buf, 4096, p.b, p.b->buf));
    REQUIRE(conf_expect(p.a, 5, WC_SUCCESS));
}

/* Completions that nobody polled move with their CQ. */
static void
test_export_cq(void)
{
    struct conf_pair p;
    struct conf_opts opts = conf_default_opts();
    struct wc wc[16];
    uint8_t bytes[4096];
    size_t size;
    REQUIRE(conf_pair_open(&p, NULL));
    opts.recv_cq = conf_cq(p.b, 16);
    struct conf_pair q = p;
    q.qa = conf_qp_create(p.a, NULL);
    q.qb = conf_qp_create(p.b, &opts);
    REQUIRE(conf_connect(q.qa, 1, q.qb->qpn, NULL));
    REQUIRE(conf_connect(q.qb, 0, q.qa->qpn, NULL));
    for (uint32_t i = 0; i < 10; i++) {
        REQUIRE(!conf_recv(q.qb, i, p.b->buf, 8));
        REQUIRE(!conf_send(q.qa, i, p.a->buf, 8));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(cq_poll(opts.recv_cq, 3, wc) == 3);
    REQUIRE(cq_export(opts.recv_cq, bytes, 10, &size) == ENOSPC);
    REQUIRE(!cq_export(opts.recv_cq, bytes, sizeof bytes, &size));
    struct cq *small = conf_cq(p.b, 4), *other = conf_cq(p.a, 16);
    REQUIRE(cq_import(small, bytes, size) == EINVAL);
    REQUIRE(cq_import(other, bytes, size - 1) == EINVAL);
    REQUIRE(!cq_import(other, bytes, size));
    REQUIRE(cq_poll(other, 16, wc) == 7);
    for (uint32_t i = 0; i < 7; i++) {
        REQUIRE(wc[i].wr_id == i + 3 && !wc[i].status);
    }
    conf_qp_destroy(p.b, q.qb);
}

const struct conf_case export_cases[] = {
    CASE(test_export_responder_end, NOT_LOSSY),
    CASE(test_export_requester_end, NOT_LOSSY),
    CASE(test_export_both_ends, NOT_LOSSY),
    CASE(test_thaw_where_it_was, NOT_LOSSY),
    CASE(test_import_is_hostile, ON_MEMCPY),
    CASE(test_export_cq, ON_MEMCPY),
    { 0 },
};
