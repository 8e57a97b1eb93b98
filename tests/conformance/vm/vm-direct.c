/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Direct copies to and from the fast regions of a guest's kernel.
 *
 * The guest 'p.a' is a storage initiator, and 'p.b' is its target. */

#include <string.h>
#include <unistd.h>

#include "conformance/vm/vm-arena.h"
#include "direct/direct-private.h"
#include "frontend/vm/vm-private.h"

#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ)
#define DEPTH 16
#define MAX_SIZE (5 * PAGE)
#define SLOT_SIZE (8 * PAGE)

static struct {
    struct arena r;
    struct drv_pd pd;
    struct drv_mr dma;
    struct drv_mr fast[DEPTH];
    uint8_t tag;
} g;

/* Returns the initiator's buffer of I/O 'i', which starts within a page. */
static uint8_t *
data_of(size_t i)
{
    return g.r.p.a->buf + (i + 1) * SLOT_SIZE + 100;
}

static uint8_t *
disk_of(size_t i)
{
    return g.r.p.b->buf + (i + 1) * SLOT_SIZE;
}

static bool
initiator_runs(const struct pvrdma_sq_wqe_hdr *send)
{
    return !vm_driver_post_send(g.r.qp, send, NULL)
           && conf_expect(g.r.p.a, 0, WC_SUCCESS);
}

static bool
bind_region(size_t i, size_t size)
{
    const struct pvrdma_sq_wqe_hdr reg =
        vm_driver_reg_mr(&g.fast[i], data_of(i), size, RIGHTS, ++g.tag);
    return initiator_runs(&reg);
}

static bool
invalidate(size_t i)
{
    return initiator_runs(&(struct pvrdma_sq_wqe_hdr) {
        .opcode = PVRDMA_WR_LOCAL_INV, .send_flags = IBV_SEND_SIGNALED,
        .ex.invalidate_rkey = g.fast[i].rkey });
}

static bool
post_receives(size_t n)
{
    const struct sge sge = { vm_ram_bus_addr(&g.r.driver->ram, g.r.p.a->buf),
                             64, g.dma.lkey };

    while (n && !conf_post_recv(g.r.p.qa, 0, &sge, 1)) {
        n--;
    }
    return !n;
}

/* Queues a request of the target for I/O 'i', without a doorbell. */
static bool
target_queues(uint32_t opcode, size_t i, size_t size)
{
    const struct pvrdma_sge sge = { (uintptr_t) disk_of(i), size,
                                    g.r.p.b->mr->key };
    const struct pvrdma_sq_wqe_hdr send = {
        .wr_id = i, .opcode = opcode, .send_flags = IBV_SEND_SIGNALED,
        .num_sge = 1, .ex.invalidate_rkey = g.fast[i].rkey,
        .wr.rdma = {
            .remote_addr = (uintptr_t) data_of(i), .rkey = g.fast[i].rkey,
        },
    };

    return !vm_driver_queue_send(conf_vm_qp(g.r.p.qb), &send, &sge);
}

static bool
target_rings(void)
{
    return !vm_driver_ring_send(conf_vm_qp(g.r.p.qb));
}

/* Returns the status of the target's WRITE for I/O 'i', or -1. */
static int
target_writes(size_t i, size_t size)
{
    struct wc wc;

    return target_queues(WR_RDMA_WRITE, i, size) && target_rings()
           && conf_wait(g.r.p.b, &wc, conf_ms(2000)) ? (int) wc.status : -1;
}

/* Writes to region 0, which is bound, until that is a direct copy. */
static bool
becomes_direct(void)
{
    uint64_t end_ns = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    uint64_t before = conf_count_direct(g.r.p.b);

    while (conf_count_direct(g.r.p.b) == before) {
        if (clock_now_ns() > end_ns || target_writes(0, 8)) {
            return false;
        }
    }
    return true;
}

/* Connects the kernel, and leaves region 0 bound to 'size' bytes.  The link
 * has to be there first: a binding that precedes it takes the ring. */
static bool
kernel_open(size_t size)
{
    uint64_t end_ns = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    struct conf_pair *p = &g.r.p;

    if (!arena_open_to_kernel(&g.r)) {
        return false;
    }
    while (!conf_count_direct(p->b)) {
        if (clock_now_ns() > end_ns
            || conf_write(p->qb, 0, p->b->buf, 8, p->a, p->a->buf)
            || !conf_expect(p->b, 0, WC_SUCCESS)) {
            return false;
        }
    }
    if (vm_driver_create_pd(&g.r.driver->kernel, &g.pd)
        || vm_driver_create_dma_mr(&g.pd, &g.dma)) {
        return false;
    }
    for (size_t i = 0; i < DEPTH; i++) {
        if (vm_driver_create_fast_mr(&g.pd, 8, &g.fast[i])) {
            return false;
        }
    }
    return arena_reconnect(&g.r, &g.pd, NULL) && bind_region(0, size)
           && becomes_direct();
}

/* Even I/Os are a disk's reads, and odd ones its writes. */
static bool
start_ios(size_t size, uint32_t seed)
{
    for (size_t i = 0; i < DEPTH; i++) {
        conf_fill(i % 2 ? data_of(i) : disk_of(i), size, seed + i);
        if (!bind_region(i, size)
            || !target_queues(i % 2 ? WR_RDMA_READ : WR_RDMA_WRITE, i, size)
            || !target_queues(PVRDMA_WR_SEND_WITH_INV, i, 16)) {
            return false;
        }
    }
    return target_rings();
}

static bool
target_completes(size_t i, enum wc_opcode opcode, size_t size)
{
    struct wc wc;

    return conf_wait(g.r.p.b, &wc, conf_ms(2000)) && !wc.status
           && wc.wr_id == i && wc.opcode == opcode && wc.byte_len == size;
}

static bool
finish_ios(size_t size, uint32_t seed)
{
    for (size_t i = 0; i < DEPTH; i++) {
        if (!conf_expect(g.r.p.a, 0, WC_SUCCESS)
            || !target_completes(i, i % 2 ? WC_RDMA_READ : WC_RDMA_WRITE, size)
            || !target_completes(i, WC_SEND, 16)
            || !conf_is_filled(i % 2 ? disk_of(i) : data_of(i), size, seed + i)
            || data_of(i)[-1] || data_of(i)[size]) {
            return false;
        }
    }
    return true;
}

static void
test_fast_io_takes_one_copy(void)
{
    static const size_t sizes[] = { 512, PAGE, MAX_SIZE };

    REQUIRE(kernel_open(8) && invalidate(0));
    for (size_t i = 0; i < N_OF(sizes); i++) {
        uint64_t before = conf_count_direct(g.r.p.b);

        REQUIRE(post_receives(DEPTH) && start_ios(sizes[i], 100 * i));
        REQUIRE(finish_ios(sizes[i], 100 * i));
        CU_ASSERT_EQUAL(conf_count_direct(g.r.p.b) - before, DEPTH);
    }
}

/* The SENDs are repeated, and the copies that have passed them are not. */
static void
test_fast_io_before_receives(void)
{
    REQUIRE(kernel_open(8) && invalidate(0));

    uint64_t before = conf_count_direct(g.r.p.b);
    REQUIRE(start_ios(PAGE, 7) && conf_quiet(g.r.p.a, 10));
    REQUIRE(post_receives(DEPTH) && finish_ios(PAGE, 7));
    CU_ASSERT_EQUAL(conf_count_direct(g.r.p.b) - before, DEPTH);
}

/* Within one page, so that the target remembers the look-up. */
static void
test_fast_ends_with_local_invalidation(void)
{
    REQUIRE(kernel_open(64) && invalidate(0));
    memset(disk_of(0), 0x77, 8);
    CU_ASSERT_EQUAL(target_writes(0, 8), WC_REM_ACCESS_ERR);
    CU_ASSERT(conf_is_byte(data_of(0), 8, 0));
}

static void
test_fast_write_stays_behind_its_invalidation(void)
{
    REQUIRE(kernel_open(64) && post_receives(1));
    memset(disk_of(0), 0x77, 16);
    REQUIRE(target_queues(PVRDMA_WR_SEND_WITH_INV, 0, 16));
    REQUIRE(target_queues(WR_RDMA_WRITE, 0, 8) && target_rings());
    CU_ASSERT(target_completes(0, WC_SEND, 16));
    CU_ASSERT(conf_expect(g.r.p.b, 0, WC_REM_ACCESS_ERR));
    CU_ASSERT(conf_is_byte(data_of(0), 8, 0));
}

static void *
end_copy_later(void *word)
{
    usleep(50 * 1000);
    atomic_fetch_add((_Atomic uint32_t *) word, 1);
    return NULL;
}

/* The case plays a lane of the target that is in a copy. */
static void
test_fast_invalidation_awaits_copies(void)
{
    pthread_t thread;

    REQUIRE(kernel_open(64));

    struct device *device = vm_host_device(g.r.vm->host)->core;
    pthread_mutex_lock(&device->mutex);
    const struct direct_link *link
        = LIST_ELEMENT(device->direct->links.next, struct direct_link, node);
    _Atomic uint32_t *word
        = &link->users->lanes[PORT_CHANNEL_MAX_LANES - 1].word;
    pthread_mutex_unlock(&device->mutex);

    atomic_store(word, 1);
    REQUIRE(!pthread_create(&thread, NULL, end_copy_later, (void *) word));
    CU_ASSERT(invalidate(0));
    CU_ASSERT_EQUAL(atomic_load(word), 2);
    pthread_join(thread, NULL);
}

static void
test_fast_ends_with_bus_mastering(void)
{
    REQUIRE(kernel_open(64) && !vm_driver_set_master(g.r.driver, false));
    memset(disk_of(0), 0x77, 8);
    CU_ASSERT(target_writes(0, 8) > 0);
    CU_ASSERT(conf_is_byte(data_of(0), 8, 0));

    REQUIRE(!vm_driver_set_master(g.r.driver, true));
    REQUIRE(arena_reconnect(&g.r, &g.pd, NULL));
    CU_ASSERT(invalidate(0) && bind_region(0, 64) && becomes_direct());
}

const struct conf_case vm_direct_cases[] = {
    CASE(test_fast_io_takes_one_copy, ON_VM_DIRECT | NOT_RELOADED),
    CASE(test_fast_io_before_receives, ON_VM_DIRECT | NOT_RELOADED),
    CASE(test_fast_ends_with_local_invalidation, ON_VM_DIRECT | NOT_RELOADED),
    CASE(test_fast_write_stays_behind_its_invalidation,
         ON_VM_DIRECT | NOT_RELOADED),
    CASE(test_fast_invalidation_awaits_copies, ON_VM_DIRECT | NOT_RELOADED),
    CASE(test_fast_ends_with_bus_mastering, ON_VM_DIRECT | NOT_RELOADED),
    { 0 },
};
