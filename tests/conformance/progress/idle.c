/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a lane costs while it is quiet, idle or dead. */

#include <sys/mman.h>
#include <unistd.h>

#include "base/pages.h"
#include "conformance/harness/conf-mw.h"
#include "verbs/device-private.h"
#include "wire/chan-shm.h"

#define KIB ((size_t) 1024)
#define MIB (KIB * KIB)

/* Two rings, two words' pages, and the pools' first parts. */
#define IDLE_SIZE (2 * (64 + 32) * KIB + 4 * pages_round_up(1))

/* Returns the bytes of the memory of the lane of 'qp' that exist. */
static size_t
get_resident(const struct qp *qp)
{
    static unsigned char pages[CHAN_SHM_SIZE / (4 * KIB)];
    size_t page_size = pages_round_up(1), size = 0;

    CU_ASSERT(!mincore(qp_lane(qp)->ring->shm, CHAN_SHM_SIZE, pages));
    for (size_t i = 0; i < CHAN_SHM_SIZE / page_size; i++) {
        size += pages[i] & 1 ? page_size : 0;
    }
    return size;
}

static bool
send_and_compare(struct conf_pair *p, size_t size, uint32_t seed)
{
    conf_fill(p->a->buf, size, seed);
    return !conf_recv(p->qb, 1, p->b->buf, size)
           && !conf_send(p->qa, 2, p->a->buf, size)
           && conf_expect(p->b, 1, WC_SUCCESS)
           && conf_expect(p->a, 2, WC_SUCCESS)
           && conf_is_filled(p->b->buf, size, seed);
}

static void
test_idle_single_messages_touch_few_pages(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t i = 0; i < 700; i++) {
        REQUIRE(send_and_compare(&p, 16 * KIB, i));
    }
    REQUIRE(get_resident(p.qa) <= IDLE_SIZE);
}

static bool
shrinks(const struct qp *qp)
{
    for (uint64_t ms = 0; ms < conf_ms(5000); ms += 10) {
        if (get_resident(qp) <= IDLE_SIZE) {
            return true;
        }
        usleep(10000);
    }
    return false;
}

/* UC has no ACK that would wake the sender.  A receiver that reads nothing for
 * some seconds, as a stopped one, still finds its data. */
static void
test_idle_lane_frees_its_pool(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;

    opts.type = QP_UC;
    REQUIRE(conf_pair_open(&p, &opts) && conf_uc_reach(p.qa, p.qb));
    usleep(20000);              /* The progress threads fall asleep. */
    conf_fill(p.a->buf, MIB / 4, 1);
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, MIB / 4));

    spin_lock(&qp_lane(p.qb)->lock);
    int error = conf_send(p.qa, 2, p.a->buf, MIB / 4);
    usleep(2500000);
    size_t held = get_resident(p.qa);
    spin_unlock(&qp_lane(p.qb)->lock);

    REQUIRE(!error && held > MIB / 4 && shrinks(p.qa));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS)
            && conf_expect(p.a, 2, WC_SUCCESS)
            && conf_is_filled(p.b->buf, MIB / 4, 1));
    REQUIRE(send_and_compare(&p, MIB / 2, 2));
}

/* Posts an unsignaled request after the sender's thread has fallen asleep, and
 * returns when the target has had time to acknowledge it. */
static bool
post_unsignaled(struct conf_pair *p)
{
    struct conf_opts opts = conf_default_opts();

    opts.sig_all = false;
    if (!conf_pair_open(p, &opts) || !conf_roundtrip(p)) {
        return false;
    }
    usleep(30000);

    const struct conf_wr wr = { .opcode = WR_RDMA_WRITE };
    int error = conf_post(p->qa, &wr);
    usleep(30000);
    return !error;
}

static bool
becomes_set(const _Atomic uint32_t *count)
{
    for (uint64_t ms = 0; !*count && ms < conf_ms(2000); ms++) {
        usleep(1000);
    }
    return *count;
}

/* The ACK of such a request wakes nobody, unless something waits for it. */
static void
test_idle_ack_ends_a_drain(void)
{
    const struct qp_attr attr = { .state = QPS_SQD, .en_sqd_async_notify = 1 };
    struct conf_pair p;

    REQUIRE(post_unsignaled(&p));
    REQUIRE(!qp_modify(p.qa, &attr, QP_STATE | QP_EN_SQD_ASYNC_NOTIFY));
    REQUIRE(becomes_set(&p.a->async[EVENT_SQ_DRAINED]));
}

/* An adapter would not forgive a program that signals nothing. */
static void
test_idle_acks_empty_a_send_queue(void)
{
    const struct conf_wr wr = { .opcode = WR_RDMA_WRITE };
    struct conf_pair p;

    REQUIRE(post_unsignaled(&p));
    for (uint32_t i = 0; i < 3 * p.qa->sq.wq.max_wr; i++) {
        int error = conf_post(p.qa, &wr);

        for (uint64_t ms = 0; error == ENOMEM && ms < conf_ms(2000); ms++) {
            usleep(1000);
            error = conf_post(p.qa, &wr);
        }
        REQUIRE(!error);
    }
}

static void
test_idle_ack_lets_a_local_request_complete(void)
{
    struct conf_pair p;

    REQUIRE(post_unsignaled(&p));

    struct mw *mw = conf_mw(p.a, MW_TYPE_2);
    const struct mr *mr = conf_mr(p.a, p.a->buf, KIB, ACCESS_MW_BIND);
    REQUIRE(mw && mr && !cq_arm(p.a->cq, false));
    REQUIRE(!conf_post_bind(p.qa, mw, mr, mr->iova, 8, ACCESS_REMOTE_READ, 3));
    REQUIRE(becomes_set(&p.a->n_events));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
}

static void
test_idle_ack_lets_a_bad_request_fail(void)
{
    struct conf_pair p;

    REQUIRE(post_unsignaled(&p) && !cq_arm(p.a->cq, false));
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 3, .opcode = WR_SEND, .n_sge = 1, .sge = { { 8, 8, 0 } } }));
    REQUIRE(becomes_set(&p.a->n_events));
    REQUIRE(conf_expect(p.a, 3, WC_LOC_PROT_ERR));
}

/* A request that was executed 20 ms ago is not flushed.  A busy machine may
 * delay an ACK for longer, but not in each round. */
static void
test_idle_ack_precedes_a_disconnect(void)
{
    const struct conf_wr wr = { .opcode = WR_RDMA_WRITE };
    const struct qp_attr error = { .state = QPS_ERR };
    struct conf_opts opts = conf_default_opts();
    bool is_flushed = true;

    opts.sig_all = false;
    for (int i = 0; i < 10 && is_flushed; i++) {
        struct conf_pair p;
        struct wc wc;

        REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
        usleep(30000);
        REQUIRE(!conf_post(p.qa, &wr));
        usleep(20000);
        REQUIRE(!qp_modify(p.qa, &error, QP_STATE));
        is_flushed = conf_poll(p.a, p.a->cq, 1, &wc) != 0;
    }
    REQUIRE(!is_flushed);
}

/* More requests than the ring has room for ACKs, each after the last ACK. */
static void
test_idle_acks_do_not_fill_the_ring(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;

    opts.sig_all = false;
    opts.max_send_wr = 2 * CHAN_N_SLOTS;
    REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
    REQUIRE(!cq_arm(p.a->cq, false));
    for (int i = 0; i <= CHAN_N_SLOTS + 200; i++) {
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .opcode = WR_RDMA_WRITE,
            .flags = i == CHAN_N_SLOTS + 200 ? WR_SIGNALED : 0 }));
        usleep(100);
    }
    REQUIRE(becomes_set(&p.a->n_events));
}

static size_t
count_lanes(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    size_t n = device->n_lanes;
    pthread_mutex_unlock(&device->mutex);
    return n;
}

/* Each round's peers take the lanes that the last ones have left. */
static void
test_idle_dead_lanes_are_not_visited(void)
{
    const struct conf_opts opts = conf_default_opts();
    struct conf_ep *server = conf_ep_open(0, MIB);
    struct conf_pair pairs[8];

    REQUIRE(server);
    for (int round = 0; round < 3; round++) {
        for (struct conf_pair *p = pairs; p < pairs + 8; p++) {
            *p = (struct conf_pair) { server, conf_ep_open(1, MIB) };
            REQUIRE(p->b && (p->qa = conf_qp_create(p->a, &opts))
                    && (p->qb = conf_qp_create(p->b, &opts)));
            REQUIRE(conf_connect(p->qa, 1, p->qb->qpn, &opts)
                    && conf_connect(p->qb, 0, p->qa->qpn, &opts)
                    && conf_roundtrip(p));
        }
        REQUIRE(count_lanes(server->device) == 1 + 8);
        for (struct conf_pair *p = pairs; p < pairs + 8; p++) {
            conf_qp_destroy(server, p->qa);
            conf_ep_close(p->b);
        }
        CONF_WHILE (conf_ms(2000), count_lanes(server->device) > 1) {
            usleep(1000);
        }
        REQUIRE(count_lanes(server->device) == 1);
    }
}

const struct conf_case idle_cases[] = {
    CASE(test_idle_single_messages_touch_few_pages, ON_MEMCPY | NOT_DIRECT),
    CASE(test_idle_lane_frees_its_pool, ON_MEMCPY | NOT_DIRECT),
    CASE(test_idle_ack_ends_a_drain, ON_MEMCPY),
    CASE(test_idle_ack_ends_a_drain, ON_TCP),
    CASE(test_idle_acks_empty_a_send_queue, ON_MEMCPY),
    CASE(test_idle_acks_empty_a_send_queue, ON_TCP),
    CASE(test_idle_ack_lets_a_local_request_complete, ON_MEMCPY),
    CASE(test_idle_ack_lets_a_local_request_complete, ON_TCP),
    CASE(test_idle_ack_lets_a_bad_request_fail, ON_MEMCPY),
    CASE(test_idle_ack_lets_a_bad_request_fail, ON_TCP),
    CASE(test_idle_ack_precedes_a_disconnect, ON_TCP),
    CASE(test_idle_acks_do_not_fill_the_ring, ON_MEMCPY | NOT_DIRECT),
    CASE(test_idle_dead_lanes_are_not_visited, ON_MEMCPY),
    { 0 },
};
