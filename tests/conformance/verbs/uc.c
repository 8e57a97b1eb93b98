/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Unreliable connections: what arrives is whole and in order; what does not
 * is nobody's fault. */

#include <errno.h>
#include <string.h>

#include "conformance/harness/conf.h"
#include "wire/counters.h"

#define GUARD 0xa6

/* Opens a pair that has a path, as both ends know. */
static bool
uc_open(struct conf_pair *p)
{
    struct conf_opts opts = conf_default_opts();

    opts.type = QP_UC;
    return conf_pair_open(p, &opts) && conf_uc_reach(p->qa, p->qb);
}

static void
test_uc_send_and_write(void)
{
    static const uint32_t sizes[] = { 0, 1, 8, 300, 65536, 65537, 1 << 20 };
    struct conf_pair p;
    struct wc wc;
    REQUIRE(uc_open(&p));
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        uint32_t size = sizes[i];
        uint8_t *at = p.b->buf + (2 << 20);
        conf_fill(p.a->buf, size, size);
        memset(p.b->buf, GUARD, 4 << 20);
        REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 1 << 20));
        REQUIRE(!conf_recv(p.qb, 2, NULL, 0));
        REQUIRE(!conf_send(p.qa, 3, p.a->buf, size));
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = 4, .opcode = WR_RDMA_WRITE_WITH_IMM, .imm = 99,
            .flags = WR_SIGNALED, .n_sge = size != 0,
            .sge = { conf_sge(p.a, p.a->buf, size) },
            .remote_addr = (uintptr_t) at, .rkey = p.b->mr->key }));
        REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
        REQUIRE(conf_expect(p.a, 4, WC_SUCCESS));
        REQUIRE(conf_wait(p.b, &wc, conf_ms(2000)));
        REQUIRE(wc.wr_id == 1 && !wc.status && wc.byte_len == size);
        REQUIRE(conf_wait(p.b, &wc, conf_ms(2000)));
        REQUIRE(wc.wr_id == 2 && !wc.status && wc.imm == 99);
        REQUIRE(conf_is_filled(p.b->buf, size, size));
        REQUIRE(conf_is_filled(at, size, size));
        REQUIRE(conf_is_byte(at + size, 1000, GUARD));
    }
}

/* Sent is done, whether somebody wants it or not. */
static void
test_uc_without_receive_is_dropped(void)
{
    struct conf_pair p;
    REQUIRE(uc_open(&p));
    uint64_t before = atomic_load(&p.qb->row->rnr_naks);
    for (uint32_t round = 0; round < 5; round++) {
        REQUIRE(!conf_send(p.qa, 1, p.a->buf, round % 2 ? 200000 : 64));
        REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
        while (atomic_load(&p.qb->row->rnr_naks) - before <= round) {
            REQUIRE(conf_quiet(p.b, 1));        /* It is on its way. */
        }
        conf_fill(p.a->buf, 200000, round);
        REQUIRE(!conf_recv(p.qb, 2, p.b->buf, 200000));
        REQUIRE(!conf_send(p.qa, 3, p.a->buf, 200000));
        REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf, 200000, round));
    }
}

/* Messages that lose a segment vanish; the receive is for the next.  Each
 * receive has a place of its own: one message may still wait to be looked at
 * when the next one comes. */
static void
test_uc_losses(void)
{
    const uint32_t n = 300, size = 150000, n_places = 27;
    struct conf_pair p;
    uint32_t got = 0, last = 0;
    struct wc wc;
    REQUIRE(uc_open(&p));
    for (uint32_t i = 1; i <= n; i++) {
        conf_fill(p.a->buf, size, i);
        memcpy(p.a->buf, &i, sizeof i);
        if (atomic_load(&p.qb->rq->head) - atomic_load(&p.qb->rq->tail) < 1) {
            REQUIRE(!conf_recv(p.qb, i, p.b->buf + i % n_places * size,
                               size));
        }
        REQUIRE(!conf_send(p.qa, i, p.a->buf, size));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        CONF_WHILE (3, p.b->head == p.b->tail) {
            conf_pump();
        }
        if (p.b->head == p.b->tail) {
            continue;
        }
        uint32_t number;
        REQUIRE(conf_wait(p.b, &wc, 1));
        REQUIRE(!wc.status && wc.byte_len == size);
        REQUIRE(i - wc.wr_id < n_places);
        const uint8_t *place = p.b->buf + wc.wr_id % n_places * size;
        memcpy(&number, place, sizeof number);
        REQUIRE(number > last && number <= i);
        last = number;
        conf_fill(p.a->buf, size, number);
        REQUIRE(!memcmp(place + 4, p.a->buf + 4, size - 4));
        got++;
    }
    REQUIRE(got > n / 2);
    REQUIRE(conf_state(p.qa) == QPS_RTS);
    REQUIRE(conf_state(p.qb) == QPS_RTS);
}

static void
test_uc_bad_requests_are_dropped(void)
{
    struct conf_pair p;
    REQUIRE(uc_open(&p));
    memset(p.b->buf, GUARD, 4 << 20);
    for (int i = 0; i < 3; i++) {
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = i, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
            .sge = { conf_sge(p.a, p.a->buf, 200000) }, .n_sge = 1,
            .remote_addr = (uintptr_t) p.b->buf + (i ? 4 << 20 : 0),
            .rkey = p.b->mr->key ^ !i }));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(!conf_recv(p.qb, 7, p.b->buf + (1 << 20), 100));
    REQUIRE(!conf_send(p.qa, 8, p.a->buf, 101));        /* Too long. */
    REQUIRE(conf_expect(p.a, 8, WC_SUCCESS));
    REQUIRE(conf_quiet(p.b, 50));
    REQUIRE(conf_is_byte(p.b->buf, 4 << 20, GUARD));
    REQUIRE(!conf_send(p.qa, 9, p.a->buf, 100));
    REQUIRE(conf_expect(p.a, 9, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 7, WC_SUCCESS));
    REQUIRE(conf_state(p.qb) == QPS_RTS);

    struct conf_wr read = {
        .opcode = WR_RDMA_READ, .sge = { conf_sge(p.a, p.a->buf, 8) },
        .n_sge = 1, .remote_addr = (uintptr_t) p.b->buf,
        .rkey = p.b->mr->key,
    };
    REQUIRE(conf_post(p.qa, &read) == EINVAL);
}

/* Nobody there: lost, too. */
static void
test_uc_peer_gone(void)
{
    struct conf_pair p;
    REQUIRE(uc_open(&p));
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 8));
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 8));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    conf_ep_close(p.b);
    for (uint32_t i = 0; i < 20; i++) {
        REQUIRE(!conf_send(p.qa, i, p.a->buf, 200000));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    REQUIRE(conf_state(p.qa) == QPS_RTS);

    /* An own fault is one all the same. */
    struct conf_wr bad = {
        .wr_id = 21, .opcode = WR_SEND,
        .sge = { { (uintptr_t) p.a->buf, 8, p.a->mr->key ^ 1 } }, .n_sge = 1,
    };
    REQUIRE(!conf_post(p.qa, &bad));
    REQUIRE(conf_expect(p.a, 21, WC_LOC_PROT_ERR));
    REQUIRE(conf_state(p.qa) == QPS_SQE);
}

const struct conf_case uc_cases[] = {
    CASE(test_uc_send_and_write, NOT_LOSSY),
    CASE(test_uc_without_receive_is_dropped, NOT_HCA | NOT_LOSSY),
    CASE(test_uc_losses, ON_ALL | NOT_ROCE),
    CASE(test_uc_bad_requests_are_dropped, NOT_LOSSY),
    CASE(test_uc_peer_gone, ON_MEMCPY),
    { 0 },
};
