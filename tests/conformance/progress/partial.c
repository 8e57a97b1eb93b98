/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Payload that has come in part, as on a stream, while something that it is
 * for goes away. */

#include <string.h>

#include "conformance/harness/conf.h"

#define SIZE 60000
#define STALL_AT 20000

/* Lets payload come as far as STALL_AT, or all of it. */
static void
stall(bool stalled)
{
    atomic_store(&conf_dummy.trickle, 8192);
    atomic_store(&conf_dummy.taken, 0);
    atomic_store(&conf_dummy.stall_at, stalled ? STALL_AT : 0);
}

/* Waits until 'buf' shows that a payload with 'seed' came as far as it
 * does. */
static bool
arrived(const uint8_t *buf, uint32_t seed)
{
    CONF_WHILE (conf_ms(2000), atomic_load(&conf_dummy.taken) < STALL_AT) {
        conf_pump();
    }
    return conf_is_filled(buf, STALL_AT, seed);
}

/* The QP begins a new life with the same numbers: what the old one left of
 * the message is skipped, and the message comes again, whole. */
static void
test_reset_of_the_target(void)
{
    struct conf_opts opts = conf_default_opts();
    struct qp_attr attr = { .state = QPS_RESET };
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, &opts));
    stall(true);
    conf_fill(p.a->buf, SIZE, 1);
    REQUIRE(!conf_recv(p.qb, 7, p.b->buf, SIZE));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, SIZE));
    REQUIRE(!conf_send(p.qa, 2, p.a->buf, 100));
    REQUIRE(arrived(p.b->buf, 1));
    REQUIRE(!qp_modify(p.qb, &attr, QP_STATE));
    memset(p.b->buf, 0, SIZE);
    stall(false);
    REQUIRE(!conf_qp_init(p.qb, &opts));
    REQUIRE(!conf_recv(p.qb, 8, p.b->buf + SIZE, SIZE));
    REQUIRE(!conf_recv(p.qb, 9, p.b->buf + 2 * SIZE, SIZE));
    REQUIRE(!conf_qp_rtr(p.qb, p.a->port, p.qa->qpn, &opts));
    REQUIRE(!conf_qp_rts(p.qb, &opts));
    REQUIRE(conf_expect(p.b, 8, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 9, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf + SIZE, SIZE, 1));
    REQUIRE(conf_is_byte(p.b->buf, SIZE, 0));
}

/* Another QP of the lane goes on behind the rest of the message. */
static void
test_destruction_of_the_target(void)
{
    struct conf_pair p, q;
    struct wc wc;
    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(conf_pair_more(&p, &q, NULL));
    stall(true);
    conf_fill(p.a->buf, SIZE, 2);
    REQUIRE(!conf_recv(p.qb, 7, p.b->buf, SIZE));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, SIZE));
    REQUIRE(!conf_write(q.qa, 2, p.a->buf, 100, p.b, p.b->buf + SIZE));
    REQUIRE(arrived(p.b->buf, 2));
    conf_qp_destroy(p.b, p.qb);
    memset(p.b->buf, 0, SIZE);
    stall(false);
    REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
    REQUIRE(wc.wr_id == 2 && !wc.status);
    REQUIRE(conf_is_filled(p.b->buf + SIZE, 100, 2));
    REQUIRE(conf_is_byte(p.b->buf, SIZE, 0));
}

/* No byte is placed in a region that is gone. */
static void
test_dereg_under_a_write(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    uint8_t *to = p.b->buf + (1 << 20);
    struct mr *mr = conf_mr(p.b, to, SIZE,
                            ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE);
    REQUIRE(mr != NULL);
    stall(true);
    conf_fill(p.a->buf, SIZE, 3);
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED,
        .sge = { conf_sge(p.a, p.a->buf, SIZE) }, .n_sge = 1,
        .remote_addr = (uintptr_t) to, .rkey = mr->key }));
    REQUIRE(arrived(to, 3));
    p.b->n_mrs--;
    REQUIRE(!mr_dereg(mr));
    memset(to, 0, SIZE);
    stall(false);
    REQUIRE(conf_expect(p.a, 1, WC_REM_ACCESS_ERR));
    REQUIRE(conf_is_byte(to, SIZE, 0));
}

/* The same of the region that a receive points to. */
static void
test_dereg_under_a_send(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    uint8_t *to = p.b->buf + (1 << 20);
    struct mr *mr = conf_mr(p.b, to, SIZE, ACCESS_LOCAL_WRITE);
    REQUIRE(mr != NULL);
    stall(true);
    conf_fill(p.a->buf, SIZE, 4);
    struct sge sge = { (uintptr_t) to, SIZE, mr->key };
    REQUIRE(!conf_post_recv(p.qb, 7, &sge, 1));
    REQUIRE(!conf_send(p.qa, 1, p.a->buf, SIZE));
    REQUIRE(arrived(to, 4));
    p.b->n_mrs--;
    REQUIRE(!mr_dereg(mr));
    memset(to, 0, SIZE);
    stall(false);
    REQUIRE(conf_expect(p.b, 7, WC_LOC_PROT_ERR));
    REQUIRE(conf_expect(p.a, 1, WC_REM_OP_ERR));
    REQUIRE(conf_is_byte(to, SIZE, 0));
}

/* The same of the region that a READ goes to; then the READ's QP is used
 * again. */
static void
test_dereg_under_a_read(void)
{
    struct conf_pair p;
    REQUIRE(conf_pair_open(&p, NULL));
    uint8_t *to = p.a->buf + (1 << 20);
    struct mr *mr = conf_mr(p.a, to, SIZE, ACCESS_LOCAL_WRITE);
    REQUIRE(mr != NULL);
    stall(true);
    conf_fill(p.b->buf, SIZE, 5);
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_RDMA_READ, .flags = WR_SIGNALED,
        .sge = { { (uintptr_t) to, SIZE, mr->key } }, .n_sge = 1,
        .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key }));
    REQUIRE(arrived(to, 5));
    p.a->n_mrs--;
    REQUIRE(!mr_dereg(mr));
    memset(to, 0, SIZE);
    stall(false);
    REQUIRE(conf_expect(p.a, 1, WC_LOC_PROT_ERR));
    REQUIRE(conf_is_byte(to, SIZE, 0));
}

const struct conf_case partial_cases[] = {
    CASE(test_reset_of_the_target, ON_DUMMY),
    CASE(test_destruction_of_the_target, ON_DUMMY),
    CASE(test_dereg_under_a_write, ON_DUMMY),
    CASE(test_dereg_under_a_send, ON_DUMMY),
    CASE(test_dereg_under_a_read, ON_DUMMY),
    { 0 },
};
