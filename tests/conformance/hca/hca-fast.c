/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Fast regions on path hca: as windows for a native target, and in software
 * for a port. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "conformance/hca/fast-bed.h"
#include "wire/counters.h"

#define RXE_VENDOR_ID 0xffffff

static bool
is_by_hca(void)
{
    return g.target == PORT ? fake_agent_n_transports(conf_agent) == 1
                            : conf_path(g.link.qp) == PORT_PATH_HCA;
}

static uint64_t
n_refusals(enum counters_refusal kind)
{
    return atomic_load(&g.ep->device->refusals_page->n_refusals[kind]);
}

static void
run_both(void (*test)(void))
{
    run(test, PORT);
    run(test, NATIVE);
}

/* After a region's first use, I/O needs no registration, under any tag. */
static void
contiguous(void)
{
    uint32_t keys[2] = { fast_key(), fast_key() };

    REQUIRE(read_and_write(&keys[0], CONTIGUOUS));
    REQUIRE(read_and_write(&keys[1], CONTIGUOUS));
    const struct fake_counts before = fake_count();
    for (int i = 0; i < 260; i++) {
        REQUIRE(read_and_write(&keys[i % 2], CONTIGUOUS));
    }
    REQUIRE(is_by_hca());
    CU_ASSERT_EQUAL(fake_count().n_mrs_made, before.n_mrs_made);
    CU_ASSERT_EQUAL(fake_count().n_binds, before.n_binds + 520);
    CU_ASSERT_EQUAL(fake_count().n_mws, before.n_mws);
    CU_ASSERT_EQUAL(fake_count().n_free_invs, before.n_free_invs);
}

static void
test_fast_contiguous(void)
{
    run(contiguous, NATIVE);
}

/* Scattered pages are registered for one I/O, and the HCA moves the data. */
static void
scattered(void)
{
    uint32_t key = fast_key();

    REQUIRE(read_and_write(&key, CONTIGUOUS));
    const struct fake_counts before = fake_count();
    for (int i = 0; i < 4; i++) {
        REQUIRE(read_and_write(&key, SCATTERED));
    }
    CU_ASSERT_EQUAL(fake_count().n_mrs_made, before.n_mrs_made + 8);
    CU_ASSERT_EQUAL(fake_count().n_bytes, before.n_bytes + 8 * SIZE + 4 * 16);
    EVENTUALLY(fake_count().pinned == before.pinned);
}

static void
test_fast_scattered(void)
{
    run(scattered, NATIVE);
}

/* The guest chains invalidation, registration and use, as Linux does. */
static void
local_key(void)
{
    uint32_t key = fast_key();

    for (uint32_t i = 0; i < 6; i++) {
        conf_fill(g.buf, SIZE, i);
        post_inv(key);
        post_reg(&key, i % 3 ? SCATTERED : CONTIGUOUS, ACCESS_LOCAL_WRITE);
        post_rdma(WR_RDMA_READ, key);
        REQUIRE(!status() && !status() && !status() && pages_hold(i));
        memset(g.buf, 0, SIZE);
        post_rdma(WR_RDMA_WRITE, key);
        REQUIRE(!status() && conf_is_filled(g.buf, SIZE, i));
    }
    REQUIRE(is_by_hca());
    post_inv(key);
    post_rdma(WR_RDMA_WRITE, key);
    REQUIRE(!status() && status() == WC_LOC_PROT_ERR);

    REQUIRE(reconnect() && !reg(&key, CONTIGUOUS));
    post_rdma(WR_RDMA_WRITE, key ^ 1);
    REQUIRE(status() == WC_LOC_PROT_ERR);
}

static void
test_fast_local_key(void)
{
    run_both(local_key);
}

/* Returns a key whose window the target has used, registered again. */
static uint32_t
known_key(uint16_t access)
{
    uint32_t key = fast_key();

    CU_ASSERT(read_and_write(&key, CONTIGUOUS));
    post_reg(&key, CONTIGUOUS, access);
    CU_ASSERT(!status());
    return key;
}

static void
refusals(void)
{
    uint32_t key = known_key(RIGHTS);
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key ^ 1, g.iova, 8));
    key = known_key(RIGHTS);
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova - 1, 8));
    key = known_key(RIGHTS);
    REQUIRE(target_is_refused(WR_RDMA_READ, key, g.iova + 1, SIZE));
    key = known_key(ACCESS_REMOTE_READ);
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));
    key = known_key(RIGHTS);
    REQUIRE(!local_inv(key));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));

    key = known_key(RIGHTS);
    REQUIRE(target_invalidates(key) && target_invalidates(key));
    REQUIRE(read_and_write(&key, CONTIGUOUS) && !reg(&key, SCATTERED));
    REQUIRE(target_invalidates(key));

    /* The HCA never hears of a local invalidation of a free region. */
    uint64_t n_free_invs = fake_count().n_free_invs;
    REQUIRE(!local_inv(key) && fake_count().n_free_invs == n_free_invs);
    REQUIRE(target_is_refused(WR_RDMA_READ, key, g.iova, 8));
}

static void
test_fast_refusals(void)
{
    run_both(refusals);
}

/* The target's first use of a key is to invalidate it. */
static void
invalidated_unused(void)
{
    uint32_t key = fast_key();

    REQUIRE(!reg(&key, CONTIGUOUS) && target_invalidates(key));
    REQUIRE(read_and_write(&key, CONTIGUOUS) && is_by_hca());
}

static void
test_fast_invalidated_unused(void)
{
    run_both(invalidated_unused);
}

/* The guest names a window of another user of the HCA. */
static void
foreign_key(void)
{
    struct ibv_mw *mw = fake_alloc_mw(g.plain_pd, IBV_MW_TYPE_2);
    const struct fake_counts before = fake_count();
    uint32_t key = mw->rkey;

    CU_ASSERT(local_inv(key) == WC_MW_BIND_ERR && reconnect());
    CU_ASSERT(reg(&key, CONTIGUOUS) == WC_MW_BIND_ERR);
    CU_ASSERT_EQUAL(fake_count().n_binds, before.n_binds);
    CU_ASSERT_EQUAL(fake_count().n_free_invs, before.n_free_invs);
    fake_dealloc_mw(mw);
}

static void
test_fast_foreign_key(void)
{
    run(foreign_key, NATIVE);
}

/* A region that QPs register in turn stays on the HCA. */
static void
shared_in_turn(void)
{
    struct link links[2] = { g.link };
    uint32_t key = fast_key();

    REQUIRE(reconnect());
    links[1] = g.link;
    for (int i = 0; i < 4; i++) {
        g.link = links[i % 2];
        REQUIRE(read_and_write(&key, CONTIGUOUS) && is_by_hca());
    }
}

static void
test_fast_shared_in_turn(void)
{
    run_both(shared_in_turn);
}

/* One QP registers, and the target uses the key through another. */
static void
used_on_other_qp(void)
{
    uint32_t key = fast_key();

    REQUIRE(!reg(&key, CONTIGUOUS) && reconnect());
    REQUIRE(target_fills(key, 1) && is_by_hca());
}

/* One QP registers and another invalidates. */
static void
invalidated_on_other_qp(void)
{
    uint32_t key = known_key(RIGHTS);
    const struct link first = g.link;

    REQUIRE(reconnect() && !local_inv(key));
    g.link = first;
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));
    if (g.target == PORT) {
        REQUIRE(read_and_write(&key, CONTIGUOUS));
    } else {
        REQUIRE(reg(&key, CONTIGUOUS) == WC_MW_BIND_ERR);
        REQUIRE(n_refusals(REFUSAL_PATHS) == 1);
    }
}

static void
test_fast_other_qp(void)
{
    run(used_on_other_qp, PORT);
    run_both(invalidated_on_other_qp);
}

/* Returns whether the HCA has all requests of the guest's QP. */
static bool
all_are_posted(void)
{
    qp_lock(g.link.qp);
    bool all = g.link.qp->sq.sent == g.link.qp->sq.head;
    qp_unlock(g.link.qp);
    return all;
}

/* The QP is reset with one region bound and another's bind not executed. */
static void
reset_in_flight(void)
{
    uint32_t keys[2] = { fast_key(), fast_key() };

    REQUIRE(!reg(&keys[0], CONTIGUOUS) && target_fills(keys[0], 1));
    uint64_t iova = g.iova;
    unsigned int n_mrs = fake_count().n_mrs;
    fake_set_wire(FAKE_WIRE_CUT);
    post(&(struct swqe) { .opcode = WR_RDMA_WRITE });
    post_reg(&keys[1], SCATTERED, RIGHTS);
    EVENTUALLY(all_are_posted() && fake_count().n_mrs == n_mrs + 1);
    REQUIRE(!conf_modify(g.link.qp, &(struct qp_attr) { .state = QPS_RESET },
                         QP_STATE));
    fake_set_wire(FAKE_WIRE_UP);
    REQUIRE(connect_qp());
    EVENTUALLY(fake_count().n_mrs == n_mrs);
    REQUIRE(!local_inv(keys[0]) && !local_inv(keys[1]));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, keys[0], iova, 8));
    keys[0] = fast_key();
    REQUIRE(read_and_write(&keys[0], SCATTERED));
}

static void
test_fast_reset_in_flight(void)
{
    run(reset_in_flight, NATIVE);
}

static void
deregistered(void)
{
    unsigned int n_mws = fake_count().n_mws;
    uint32_t key = known_key(RIGHTS);

    REQUIRE(!conf_mr_dereg(g.ep, g.ep->mrs[0]) && fake_count().n_mws == n_mws);
    REQUIRE(target_is_refused(WR_RDMA_WRITE, key, g.iova, 8));
}

static void
test_fast_deregistered(void)
{
    run_both(deregistered);
}

static void
unplug(void)
{
    uint32_t keys[2] = { fast_key(), fast_key() };
    uint64_t pinned = fake_count().pinned;

    REQUIRE(!reg(&keys[0], CONTIGUOUS) && !reg(&keys[1], SCATTERED));
    post_rdma(WR_RDMA_WRITE, keys[1]);
    REQUIRE(!status() && target_fills(keys[1], 1));
    REQUIRE(fake_count().pinned > pinned + RAM_SIZE);

    unplug_ram();
    REQUIRE(fake_count().pinned <= pinned + N_PAGES * PAGE); /* Target's. */
    REQUIRE(!local_inv(keys[0]));
    REQUIRE(target_is_refused(WR_RDMA_WRITE, keys[1], g.iova, 8));
    REQUIRE(pages_hold(1));
}

static void
test_fast_unplug(void)
{
    run(unplug, NATIVE);
}

/* An offloaded pair of ports leaves at its first registration. */
static void
leaves_offload(void)
{
    uint32_t key = fast_key();

    REQUIRE(is_by_hca() && read_and_write(&key, SCATTERED));
    CU_ASSERT(conf_path(g.link.qp) == PORT_PATH_TCP && !fake_count().n_mws);
}

static void
test_fast_leaves_offload(void)
{
    run(leaves_offload, OFFLOADED_PORT);
}

/* The registration fails, and leaves the region free. */
static void
is_refused(enum counters_refusal kind)
{
    uint32_t key = fast_key();

    REQUIRE(key && reg(&key, SCATTERED) == WC_MW_BIND_ERR && reconnect());
    post_rdma(WR_RDMA_WRITE, key);
    REQUIRE(status() == WC_LOC_PROT_ERR);
    REQUIRE(n_refusals(kind) > 0);
}

static void
over_limit(void)
{
    is_refused(REFUSAL_PINNED);
}

static void
test_fast_max_pinned(void)
{
    fake_agent_set_max_pinned(conf_agent, (N_PAGES - 1) * PAGE);
    run(over_limit, NATIVE);
}

static void
no_windows(void)
{
    uint64_t n_binds = fake_count().n_binds;

    is_refused(REFUSAL_PATHS);
    CU_ASSERT(fake_count().n_binds == n_binds && !fake_count().n_mws);
}

static void
test_fast_no_windows(void)
{
    struct fake_limits limits = fake_default_limits();

    limits.no_windows = true;
    fake_set_limits(&limits);
    run(no_windows, NATIVE);
}

/* The device advertises windows, and its provider cannot allocate one. */
static void
test_fast_windows_only_advertised(void)
{
    static const int errors[] = { EOPNOTSUPP, ENOSYS };
    struct fake_limits limits = fake_default_limits();

    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        limits.alloc_mw_error = errors[i];
        fake_set_limits(&limits);
        run(no_windows, NATIVE);
    }
}

/* No bind is posted behind a request that may be retransmitted. */
static void
bind_waits(void)
{
    uint32_t key = fast_key();

    REQUIRE(read_and_write(&key, CONTIGUOUS));
    uint64_t n_binds = fake_count().n_binds;
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    post(&(struct swqe) { .opcode = WR_RDMA_WRITE });
    post_reg(&key, CONTIGUOUS, RIGHTS);
    CU_ASSERT_EQUAL(fake_count().n_binds, n_binds);
    fake_set_wire(FAKE_WIRE_UP);
    REQUIRE(!status() && !status() && target_fills(key, 1));
}

/* rdma_rxe gets windows only if the operator asks for them. */
static void
test_fast_rxe(void)
{
    struct fake_limits limits = fake_default_limits();

    limits.vendor_id = RXE_VENDOR_ID;
    fake_set_limits(&limits);
    unsetenv("PVRDMA_RXE_WINDOWS");
    run(no_windows, NATIVE);
    setenv("PVRDMA_RXE_WINDOWS", "perhaps", 1);
    run(no_windows, NATIVE);
    setenv("PVRDMA_RXE_WINDOWS", "Yes", 1);
    run_both(invalidated_unused);
    run(bind_waits, NATIVE);
    unsetenv("PVRDMA_RXE_WINDOWS");
}

static void
send_inv_is_refused(void)
{
    post(&(struct swqe) { .opcode = WR_SEND_WITH_INV, .imm = g.buf_key });
    CU_ASSERT(status() > 0 && n_refusals(REFUSAL_PATHS) == 1);
}

/* The operator learns why a guest cannot serve a native initiator. */
static void
test_fast_broadcom(void)
{
    const struct fake_limits limits = fake_vendor_limits(FAKE_BNXT_RE);

    fake_set_limits(&limits);
    run(send_inv_is_refused, NATIVE);
}

const struct conf_case hca_fast_cases[] = {
    CASE(test_fast_contiguous, ON_HCA),
    CASE(test_fast_scattered, ON_HCA),
    CASE(test_fast_local_key, ON_HCA),
    CASE(test_fast_refusals, ON_HCA),
    CASE(test_fast_invalidated_unused, ON_HCA),
    CASE(test_fast_foreign_key, ON_HCA),
    CASE(test_fast_shared_in_turn, ON_HCA),
    CASE(test_fast_other_qp, ON_HCA),
    CASE(test_fast_reset_in_flight, ON_HCA),
    CASE(test_fast_deregistered, ON_HCA),
    CASE(test_fast_unplug, ON_HCA),
    CASE(test_fast_leaves_offload, ON_HCA),
    CASE(test_fast_max_pinned, ON_HCA),
    CASE(test_fast_no_windows, ON_HCA),
    CASE(test_fast_windows_only_advertised, ON_HCA),
    CASE(test_fast_rxe, ON_HCA),
    CASE(test_fast_broadcom, ON_HCA),
    { 0 },
};
