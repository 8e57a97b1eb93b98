/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Large payloads that the adapter moves between guests' pages.
 *
 * A wire that loses full packets passes offers and grants, and holds their
 * payloads back until it is mended. */

#include "conformance/hca/fast-bed.h"

#define NARROW_MTU 1000
#define N_SEGMENTS 2            /* In SIZE. */

/* Returns the number of payloads that wait for the wire. */
static unsigned int
n_held(void)
{
    unsigned int n = 0;

    pthread_mutex_lock(&fake_mutex);
    for (size_t i = 0; i < FAKE_MAX_QPS; i++) {
        const struct fake_qp *qp = fake_qps[i];

        n += qp && qp->cap.max_send_sge > 2 ? qp->sq_head - qp->sq_tail : 0;
    }
    pthread_mutex_unlock(&fake_mutex);
    return n;
}

static void
post_write(uint32_t key, const uint8_t *from, uint32_t size)
{
    CU_ASSERT(!conf_post(g.link.port_qp, &(struct conf_wr) {
        .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(g.port, from, size) }, .remote_addr = g.iova,
        .rkey = key }));
}

static void
works(void)
{
    uint32_t key = warm_up();
    uint64_t n_mrs_made = fake_count().n_mrs_made;

    for (int i = 0; i < 40; i++) {
        REQUIRE(read_and_write(&key, i % 2 ? SCATTERED : CONTIGUOUS));
        REQUIRE(read_is_placed(&key));
    }
    CU_ASSERT(fake_count().n_mrs_made == n_mrs_made && !fake_count().n_mws);
}

static void
test_grant_on_each_vendor(void)
{
    for (enum fake_vendor vendor = 0; vendor < FAKE_N_VENDORS; vendor++) {
        const struct fake_limits limits = fake_vendor_limits(vendor);

        fake_set_limits(&limits);
        run(works, PORT);
    }
}

/* Relaxed ordering is asked for, and not needed.  The two CQs have different
 * vectors. */
static void
test_grant_uses_the_driver(void)
{
    struct fake_limits limits = fake_default_limits();
    const struct fake_counts before = fake_count();

    run(works, PORT);
    CU_ASSERT_EQUAL(fake_count().n_relaxed - before.n_relaxed,
                    fake_count().n_mrs_made - before.n_mrs_made);
    for (size_t i = 0; i < FAKE_N_VECTORS; i++) {
        CU_ASSERT(fake_count().n_cqs_on[i] - before.n_cqs_on[i] <= 1);
    }
    limits.no_relaxed = true;
    fake_set_limits(&limits);
    run(works, PORT);
}

static void
copies(void)
{
    uint32_t key = fast_key();

    for (int i = 0; i < 40; i++) {
        REQUIRE(!read_is_placed(&key));
    }
    CU_ASSERT(fake_count().pinned < RAM_SIZE / 2);
    CU_ASSERT_EQUAL(fake_agent_n_transports(conf_agent), 1);
}

/* Without the port's leave or the kernel's, the RAM is not pinned. */
static void
test_grant_needs_all_ram(void)
{
    struct fake_limits limits = fake_default_limits();

    fake_agent_set_max_pinned(conf_agent, RAM_SIZE - 1);
    run(copies, PORT);
    fake_agent_set_max_pinned(conf_agent, RAM_SIZE);
    run(works, PORT);
    limits.max_pinned = RAM_SIZE;
    fake_set_limits(&limits);
    run(copies, PORT);
}

/* --- Order --- */

/* Two WRITEs to the same pages have open grants, each with a SEND behind. */
static void
keeps_order(void)
{
    uint32_t key = warm_up();

    REQUIRE(!reg(&key, SCATTERED));
    fake_set_wire_mtu(NARROW_MTU);
    for (uint32_t i = 0; i < 2; i++) {
        conf_fill(g.buf + i * SIZE, SIZE, i);
        post_write(key, g.buf + i * SIZE, SIZE);
        REQUIRE(!conf_recv(g.link.qp, i, g.ep->buf, 8));
        REQUIRE(!conf_send(g.link.port_qp, 0, g.buf, 1 + i));
    }
    EVENTUALLY(n_held() == 2 * N_SEGMENTS);
    REQUIRE(conf_quiet(g.ep, 10) && conf_quiet(g.port, 1));
    fake_set_wire_mtu(UINT32_MAX);
    for (uint32_t i = 0; i < 2; i++) {
        REQUIRE(!status() && g.wc.wr_id == i && g.wc.byte_len == 1 + i);
    }
    CU_ASSERT(pages_hold(1));
}

/* A short WRITE, which is copied, lies between two that are placed. */
static void
waits_for_copy(void)
{
    uint32_t key = warm_up();

    REQUIRE(!reg(&key, SCATTERED));
    conf_fill(g.buf, SIZE, 1);
    conf_fill(g.buf + SIZE, SIZE, 2);
    fake_set_wire_mtu(NARROW_MTU);
    post_write(key, g.buf, SIZE);
    post_write(key, g.buf, 100);
    post_write(key, g.buf + SIZE, SIZE);
    EVENTUALLY(n_held() >= N_SEGMENTS);
    REQUIRE(conf_quiet(g.port, 10));
    fake_set_wire_mtu(UINT32_MAX);
    REQUIRE(!port_status() && !port_status() && !port_status());
    CU_ASSERT(pages_hold(2));
}

static void
test_grant_order(void)
{
    run(keeps_order, PORT);
    run(waits_for_copy, PORT);
}

/* --- Pages that are taken back --- */

static enum ending {
    INVALIDATE, DEREGISTER, UNPLUG, RESET, FAIL, N_ENDINGS
} ending;

static void
take_back(uint32_t key, struct qp *qp)
{
    const struct qp_attr attr = { .state = ending == RESET ? QPS_RESET
                                                           : QPS_ERR };

    if (ending == INVALIDATE) {
        CU_ASSERT(!local_inv(key));
    } else if (ending == DEREGISTER) {
        CU_ASSERT(!conf_mr_dereg(g.ep, g.ep->mrs[g.ep->n_mrs - 1]));
    } else if (ending == UNPLUG) {
        unplug_ram();
    } else {
        CU_ASSERT(!conf_modify(qp, &attr, QP_STATE));
    }
}

/* The pages go while payloads for them are under way.  Another pair on the
 * lane is not harmed. */
static void
is_not_written(bool by_read)
{
    uint32_t key = warm_up();
    const struct link other = g.link;

    REQUIRE(reconnect() && !reg(&key, SCATTERED));
    struct qp *qp = g.link.qp;
    fill_ram();
    fake_set_wire_mtu(NARROW_MTU);
    if (by_read) {
        post_rdma(WR_RDMA_READ, key);
    } else {
        post_write(key, g.buf, SIZE);
    }
    EVENTUALLY(n_held() == N_SEGMENTS);
    g.link = other;
    take_back(key, qp);
    fake_set_wire_mtu(UINT32_MAX);

    post(&(struct swqe) { .opcode = WR_RDMA_WRITE, .wr_id = 7 });
    while (status() > 0) {
    }
    CU_ASSERT(g.wc.wr_id == 7 && !g.wc.status);
    CU_ASSERT(conf_is_byte(g.file.base, RAM_SIZE, UNTOUCHED));
}

static void
write_is_stopped(void)
{
    is_not_written(false);
}

static void
response_is_stopped(void)
{
    is_not_written(true);
}

static void
test_grant_taken_back(void)
{
    for (ending = 0; ending < N_ENDINGS; ending++) {
        run(write_is_stopped, PORT);
        run(response_is_stopped, PORT);
    }
}

/* A key, a range or a right that is wrong opens no grant. */
static void
checks_first(void)
{
    uint32_t key = warm_up();

    fill_ram();
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, SIZE));
    REQUIRE(!reg(&key, SCATTERED));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key ^ 1, g.iova, SIZE));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova + 1, SIZE));
    REQUIRE(!local_inv(key));
    post_reg(&key, SCATTERED, ACCESS_LOCAL_WRITE | ACCESS_REMOTE_READ);
    REQUIRE(!status() && target_is_refused(WR_RDMA_WRITE, key, g.iova, SIZE));
    CU_ASSERT(conf_is_byte(g.file.base, RAM_SIZE, UNTOUCHED));
}

static void
test_grant_refusals(void)
{
    run(checks_first, PORT);
}

/* A migration starts while grants are open. */
static void
is_logged(void)
{
    uint32_t key = warm_up();

    REQUIRE(!reg(&key, SCATTERED));
    conf_fill(g.buf, SIZE, 1);
    fake_set_wire_mtu(NARROW_MTU);
    post_write(key, g.buf, SIZE);
    EVENTUALLY(n_held() == N_SEGMENTS);
    track_ram();
    fake_set_wire_mtu(UINT32_MAX);
    REQUIRE(!port_status() && pages_hold(1) && pages_are_dirty());
    REQUIRE(!local_inv(key) && !read_is_placed(&key) && pages_are_dirty());
}

static void
test_grant_dirty_pages(void)
{
    run(is_logged, PORT);
}

/* --- Slow adapters --- */

/* The guest's device closes while its RAM is being registered. */
static void
closes_while_pinning(void)
{
    uint32_t key = fast_key();

    fake_hold_ram(true);
    EVENTUALLY(!read_is_placed(&key) && fake_count().n_stalled);
    conf_cleanup();
    CU_ASSERT(fake_count().n_stalled);
    fake_hold_ram(false);
}

/* The guest's I/O goes on while its RAM is being deregistered. */
static void
works_while_unpinning(void)
{
    uint32_t key = warm_up();

    fake_hold_ram(true);
    fake_break(FAKE_BREAK_POST_SEND);
    CU_ASSERT(read_and_write(&key, SCATTERED));
    fake_break(FAKE_BREAK_NONE);
    EVENTUALLY(fake_count().n_stalled);
    CU_ASSERT(read_and_write(&key, SCATTERED) && fake_count().n_stalled);
    fake_hold_ram(false);
}

static void
test_grant_ram_in_background(void)
{
    run(closes_while_pinning, PORT);
    run(works_while_unpinning, PORT);
}

/* The registered RAM has relaxed ordering, and a program may watch the last
 * byte of a READ. */
static void
copies_for_programs(void)
{
    uint32_t key = warm_up();

    REQUIRE(!reg(&key, SCATTERED));
    for (int is_kernels = 0; is_kernels < 2; is_kernels++) {
        uint64_t before = fake_count().n_buffered;

        g.ep->pd->is_kernels = is_kernels;
        post_rdma(WR_RDMA_READ, key);
        REQUIRE(!status());
        CU_ASSERT_EQUAL(fake_count().n_buffered - before < SIZE * 3 / 2,
                        is_kernels);
    }
}

static void
test_grant_only_to_kernels(void)
{
    run(copies_for_programs, PORT);
}

const struct conf_case grant_cases[] = {
    CASE(test_grant_on_each_vendor, ON_TRANSPORT),
    CASE(test_grant_uses_the_driver, ON_TRANSPORT),
    CASE(test_grant_needs_all_ram, ON_TRANSPORT),
    CASE(test_grant_order, ON_TRANSPORT),
    CASE(test_grant_taken_back, ON_TRANSPORT),
    CASE(test_grant_refusals, ON_TRANSPORT),
    CASE(test_grant_dirty_pages, ON_TRANSPORT),
    CASE(test_grant_ram_in_background, ON_TRANSPORT),
    CASE(test_grant_only_to_kernels, ON_TRANSPORT),
    { 0 },
};
