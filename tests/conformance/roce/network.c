/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Two endpoints on a network that loses packets. */

#include <sched.h>
#include <unistd.h>

#include "conformance/roce/bridge.h"
#include "conformance/roce/test-roce.h"

#define SIZE ((size_t) 300000)
#define N_ROUNDS 12

/* Writes a block, reads it back, counts with an atomic operation and sends the
 * block, all at once.  Returns true if each has happened exactly once. */
static bool
exchange(const struct conf_pair *p, const struct mr *counter, uint64_t round)
{
    static const enum wr_opcode opcodes[] = {
        WR_RDMA_WRITE, WR_RDMA_READ, WR_ATOMIC_FETCH_AND_ADD, WR_SEND,
    };
    uint8_t *near = p->a->buf;
    uint8_t *far = p->b->buf;
    bool ok = !conf_recv(p->qb, round, far + 2 * SIZE, SIZE);

    conf_fill(near, SIZE, round);
    for (size_t i = 0; i < 4; i++) {
        bool adds = opcodes[i] == WR_ATOMIC_FETCH_AND_ADD;

        ok = ok && !conf_post(p->qa, &(struct conf_wr) {
            .wr_id = i, .opcode = opcodes[i], .flags = WR_SIGNALED,
            .sge = { conf_sge(p->a, near + i % 3 * SIZE, adds ? 8 : SIZE) },
            .n_sge = 1, .remote_addr = (uintptr_t) (adds ? far : far + SIZE),
            .rkey = adds ? counter->key : p->b->mr->key, .compare_add = 1 });
    }
    for (size_t i = 0; i < 4; i++) {
        struct wc wc;

        ok = ok && conf_wait(p->a, &wc, conf_ms(20000)) && !wc.status
             && wc.wr_id == i;
    }
    return ok && conf_expect(p->b, round, WC_SUCCESS)
           && conf_is_filled(near + SIZE, SIZE, round)
           && conf_is_filled(far + 2 * SIZE, SIZE, round)
           && !memcmp(near + 2 * SIZE, &round, sizeof round);
}

static void
check_exchanges(const struct conf_pair *p)
{
    const struct mr *counter
        = conf_mr(p->b, p->b->buf, 8,
                  ACCESS_LOCAL_WRITE | ACCESS_REMOTE_ATOMIC);

    REQUIRE(counter && exchange(p, counter, 0));
    unsigned int before = n_allocations;
    for (uint64_t round = 1; round < N_ROUNDS; round++) {
        REQUIRE(exchange(p, counter, round));
    }
    REQUIRE(n_allocations - before < N_ROUNDS - 1);
    REQUIRE(peer_counter(p->a, ROCE_RETRANSMITS));
}

static void
check_faults(struct fake_router_faults faults)
{
    struct conf_opts opts = conf_patient_opts();
    struct conf_pair p;

    mode.path_mtu = 3;
    opts.timeout = 17;
    opts.retry_cnt = 6;
    fake_agent_set_streams(conf_agent, FAKE_ROCE);
    fake_agent_set_faults(conf_agent, faults);
    REQUIRE(conf_pair_open(&p, &opts));
    check_exchanges(&p);
    REQUIRE(peer_counter(p.b, ROCE_RX_OUT_OF_SEQUENCE));
}

static void
test_network_loses_5_percent(void)
{
    check_faults((struct fake_router_faults) { .lost = 50 });
}

static void
test_network_doubles_and_reorders(void)
{
    check_faults((struct fake_router_faults) { .doubled = 50, .late = 50 });
}

/* The receiver's lane is held while the first burst arrives. */
static void
test_network_overflows_tap(void)
{
    struct conf_pair p;
    int fds[2];

    SKIP_IF(unshare(CLONE_NEWNET), "no network namespaces");
    SKIP_IF(access("/dev/net/tun", R_OK | W_OK), "no access to /dev/net/tun");
    REQUIRE(bridge_open_taps(16, fds) && bridge_open_pair(fds, &p));
    conf_fill(p.a->buf, SIZE, 99);
    qp_lock(p.qb);
    int error = conf_write(p.qa, 0, p.a->buf, SIZE, p.b, p.b->buf + SIZE);
    qp_unlock(p.qb);
    REQUIRE(!error && conf_expect(p.a, 0, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.b->buf + SIZE, SIZE, 99));
    check_exchanges(&p);
}

CU_TestInfo network_tests[] = {
    TEST(test_network_loses_5_percent),
    TEST(test_network_doubles_and_reorders),
    TEST(test_network_overflows_tap),
    CU_TEST_INFO_NULL,
};
