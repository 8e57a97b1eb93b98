/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A guest's storage protocols on HCAs with the limits of real ones. */

#include <errno.h>
#include <string.h>

#include "conformance/vm/vm-array.h"
#include "frontend/vm/vm-private.h"

/* SGEs. */

static const struct adapter {
    uint32_t max_sge, max_sge_rd, max_sq_blocks;
    uint32_t max_msg_size;      /* Bytes. */
} adapters[] = {
    { 30, 30, 32768, FAKE_MAX_MSG_SIZE },       /* mlx5. */
    { 13, 13, 0, FAKE_MAX_MSG_SIZE },           /* irdma. */
    { 6, 6, 0, FAKE_MAX_MSG_SIZE },             /* bnxt_re. */
    { 32, 1, 0, FAKE_MAX_MSG_SIZE },            /* READs take fewer. */
    { 13, 13, 0, 5000 },                        /* Both limits at once. */
};

static void
run_on_adapters(struct array options, void (*test)(struct array *))
{
    for (size_t i = 0; i < N_OF(adapters); i++) {
        struct fake_limits limits = fake_default_limits();

        limits.max_sge = adapters[i].max_sge;
        limits.max_sge_rd = adapters[i].max_sge_rd;
        limits.max_sq_blocks = adapters[i].max_sq_blocks;
        limits.max_msg_size = adapters[i].max_msg_size;
        fake_set_limits(&limits);
        array_run(options, test);
    }
}

/* Returns whether the 'n' SGEs of 'pages' hold the array's first bytes. */
static bool
matches_array(const struct array *a, const struct array_page *pages, size_t n)
{
    const uint8_t *at = a->buf;

    for (size_t i = 0; i < n; at += pages[i++].sge.length) {
        if (memcmp(pages[i].va, at, pages[i].sge.length) != 0) {
            return false;
        }
    }
    return true;
}

/* Every number of SGEs works, also with short and empty ones among them. */
static void
use_all_sges(struct array *a)
{
    struct array_page pages[WR_MAX_SGE];
    struct pvrdma_sge sges[WR_MAX_SGE];

    REQUIRE(array_connect(a) && a->driver->shared->caps.max_sge == WR_MAX_SGE);
    for (uint32_t i = 0; i < WR_MAX_SGE; i++) {
        pages[i] = array_page(a, i);
        pages[i].sge.length = i % 11 == 5 ? 0 : i % 3 ? PAGE : 1 + 97 * i;
        sges[i] = pages[i].sge;
    }
    for (uint32_t n = 1; n <= WR_MAX_SGE; n++) {
        for (uint32_t i = 0; i < n; i++) {
            conf_fill(pages[i].va, PAGE, n + i);
        }
        REQUIRE(!array_guest_post(a, WR_RDMA_WRITE, sges, n));
        REQUIRE(!array_guest_status(a) && matches_array(a, pages, n));
        conf_fill(a->buf, WR_MAX_SGE * PAGE, 100 + n);
        REQUIRE(!array_guest_post(a, WR_RDMA_READ, sges, n));
        REQUIRE(!array_guest_status(a) && matches_array(a, pages, n));
    }
    for (uint32_t i = 0; i < WR_MAX_SGE; i++) {
        sges[i].length = 0;
    }
    REQUIRE(!array_guest_post(a, WR_RDMA_WRITE, sges, WR_MAX_SGE));
    CU_ASSERT(!array_guest_status(a));
}

static void
test_all_sges(void)
{
    run_on_adapters((struct array) { 0 }, use_all_sges);
}

/* Posts 'n' WRITEs with all SGEs, of 8 bytes each, for 'rkey'. */
static bool
post_wide_writes(struct array *a, uint32_t n, uint32_t rkey)
{
    const struct pvrdma_sq_wqe_hdr send = {
        .num_sge = WR_MAX_SGE, .opcode = PVRDMA_WR_RDMA_WRITE,
        .send_flags = IBV_SEND_SIGNALED,
        .wr.rdma = { (uintptr_t) a->buf, rkey },
    };
    struct pvrdma_sge sges[WR_MAX_SGE];
    int error = 0;

    for (uint32_t i = 0; i < WR_MAX_SGE; i++) {
        sges[i] = array_page(a, 0).sge;
        sges[i].length = 8;
    }
    for (uint32_t i = 0; i < n && !error; i++) {
        error = vm_driver_queue_send(&a->qp, &send, sges);
    }
    return !error && !vm_driver_ring_send(&a->qp);
}

/* A full queue of such requests is executed before any has completed.  Each
 * completes once, also after an error. */
static void
fill_queue(struct array *a)
{
    struct pvrdma_cqe cqe;

    REQUIRE(array_connect(a) && post_wide_writes(a, 1, a->mr->rkey));
    REQUIRE(!array_guest_status(a));

    uint64_t n_bytes = fake_count().n_bytes;
    fake_set_wire(FAKE_WIRE_ONE_WAY);
    CU_ASSERT(post_wide_writes(a, ARRAY_DEPTH, a->mr->rkey));
    CU_ASSERT_EQUAL(fake_count().n_bytes - n_bytes,
                    ARRAY_DEPTH * WR_MAX_SGE * 8);
    fake_set_wire(FAKE_WIRE_UP);
    for (int i = 0; i < ARRAY_DEPTH; i++) {
        REQUIRE(!array_guest_status(a));
    }

    REQUIRE(post_wide_writes(a, 2, a->mr->rkey ^ 1));
    CU_ASSERT(array_guest_status(a) == WC_REM_ACCESS_ERR);
    CU_ASSERT(array_guest_status(a) == WC_WR_FLUSH_ERR);
    CU_ASSERT(!vm_driver_poll(&a->cq, 1, &cqe));
}

static void
test_pieces_are_pipelined(void)
{
    run_on_adapters((struct array) { 0 }, fill_queue);
}

/* A target's queue of thousands of requests with all SGEs is more than mlx5
 * has room for. */
static void
test_deep_queue(void)
{
    run_on_adapters((struct array) { .max_send_wr = 4096 }, fill_queue);
}

/* Windows. */

static void
fail_windows(int error)
{
    struct fake_limits limits = fake_default_limits();

    limits.alloc_mw_error = error;
    fake_set_limits(&limits);
}

/* On bnxt_re a guest gets its fast regions, and the operator the reason why
 * they do not reach the array.  A shortage is not taken for that. */
static void
provider_lacks_windows(struct array *a)
{
    const struct vm_buffer *buffer = vm_ram_alloc(&a->driver->ram, PAGE);
    struct drv_mr mr;

    fail_windows(ENOMEM);
    REQUIRE(vm_driver_create_fast_mr(&a->pd, 1, &mr) != 0);
    REQUIRE(!array_has_problem(a, "windows"));

    fail_windows(EOPNOTSUPP);
    REQUIRE(!vm_driver_create_fast_mr(&a->pd, 1, &mr));
    CU_ASSERT(array_has_problem(a, "no type 2 memory windows"));

    const struct pvrdma_sq_wqe_hdr reg =
        vm_driver_reg_mr(&mr, buffer->va, PAGE, ACCESS_REMOTE_READ, 1);
    REQUIRE(array_connect(a) && !vm_driver_post_send(&a->qp, &reg, NULL));
    CU_ASSERT(array_guest_status(a) == WC_MW_BIND_ERR);
}

static void
test_provider_lacks_windows(void)
{
    array_run((struct array) { 0 }, provider_lacks_windows);
}

/* Does an I/O to 'page' as a client does: registers it at 'iova', has the
 * array write it, and invalidates the key.  Returns the number of
 * registrations that this made on the HCA, or -1. */
static int
do_io(struct array *a, struct drv_mr *mr, uint8_t *page, uint64_t iova)
{
    const uint8_t tag = mr->rkey + 1;
    struct pvrdma_sq_wqe_hdr reg = vm_driver_reg_mr(
        mr, page, PAGE, ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE, tag);
    const struct pvrdma_sq_wqe_hdr inv = {
        .opcode = PVRDMA_WR_LOCAL_INV, .send_flags = IBV_SEND_SIGNALED,
        .ex.invalidate_rkey = mr->rkey,
    };
    uint64_t n_made = fake_count().n_mrs_made;

    reg.wr.fast_reg.iova_start = iova;
    conf_fill(a->buf, PAGE, tag);
    bool ok = !vm_driver_post_send(&a->qp, &reg, NULL)
              && !array_guest_status(a)
              && !array_execute(a, IBV_WR_RDMA_WRITE, PAGE, iova, mr->rkey)
              && conf_is_filled(page, PAGE, tag)
              && !vm_driver_post_send(&a->qp, &inv, NULL)
              && !array_guest_status(a);
    return ok ? (int) (fake_count().n_mrs_made - n_made) : -1;
}

/* The costs that the manual states: none where the iova is the bus address,
 * and one registration where NFS has put its XID into the upper half. */
static void
costs_of_io(struct array *a)
{
    const struct vm_buffer *buffer = vm_ram_alloc(&a->driver->ram, PAGE);
    const uint64_t addr = buffer->pages[0];
    struct drv_mr mr;

    REQUIRE(array_connect(a) && !vm_driver_create_fast_mr(&a->pd, 1, &mr));
    REQUIRE(do_io(a, &mr, buffer->va, addr) == 1);
    for (uint64_t xid = 0xfffffffd; xid <= UINT32_MAX; xid++) {
        CU_ASSERT(do_io(a, &mr, buffer->va, addr) == 0);
        CU_ASSERT(do_io(a, &mr, buffer->va, xid << 32 | (uint32_t) addr) == 1);
    }
}

static void
test_costs_of_io(void)
{
    array_run((struct array) { 0 }, costs_of_io);
}

/* Huge pages. */

/* The operator hears of them with the guest's next region, though that works.
 * Few hosts have huge pages to spare, so the device is only made to believe in
 * them. */
static void
ram_is_huge(struct array *a)
{
    const struct vm_buffer *buffer = vm_ram_alloc(&a->driver->ram, 8 * PAGE);
    struct vm_device *dev = vm_host_device(a->host);
    struct drv_mr mr;

    REQUIRE(!array_has_problem(a, "hugetlbfs"));
    dev->memory.files[0].shared.page_size = 2 << 20;
    REQUIRE(!vm_driver_create_dma_mr(&a->pd, &mr));
    CU_ASSERT(array_has_problem(a, "native mode")
              && array_has_problem(a, "2048 KiB")
              && array_has_problem(a, "hugetlbfs"));

    CU_ASSERT(vm_driver_create_mr(&a->pd, buffer->va, 8 * PAGE,
                                  ACCESS_LOCAL_WRITE, &mr) != 0);
    CU_ASSERT(array_has_problem(a, "hugetlbfs"));
}

static void
test_ram_is_huge(void)
{
    array_run((struct array) { 0 }, ram_is_huge);
}

const struct conf_case vm_adapter_cases[] = {
    CASE(test_all_sges, ON_VM_HCA),
    CASE(test_pieces_are_pipelined, ON_VM_HCA | NOT_MAPPED),
    CASE(test_deep_queue, ON_VM_HCA | NOT_MAPPED),
    CASE(test_provider_lacks_windows, ON_VM_HCA),
    CASE(test_costs_of_io, ON_VM_HCA),
    CASE(test_ram_is_huge, ON_VM_HCA),
    { 0 },
};
