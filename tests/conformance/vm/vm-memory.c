/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A VM's memory goes away: by DMA_UNMAP, Bus Master Enable, a reset, the end
 * of QEMU or a file that shrinks, each under traffic; or it was never
 * shared. */

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conformance/vm/vm-arena.h"
#include "frontend/vm/vm-private.h"

#define N_TRANSFERS 100
#define TRANSFER_SIZE ((size_t) 512 << 10)

/* Starts long WRITEs and READs in both directions, and stops all accesses of
 * the test to the guest's memory.  No source is also a target, since an
 * adapter may access both at once. */
static bool
start_traffic(struct arena *r)
{
    struct conf_pair *p = &r->p;

    if (!conf_roundtrip(p)) {
        return false;
    }
    conf_vm_stop_interrupts(r->vm);
    p->a->deaf = true;
    for (int i = 0; i < N_TRANSFERS; i++) {
        for (int side = 0; side < 2; side++) {
            const struct conf_ep *from = side ? p->b : p->a;
            const struct conf_ep *to = side ? p->a : p->b;
            size_t at = i % 4 ? TRANSFER_SIZE : 0;

            if (conf_post(side ? p->qb : p->qa, &(struct conf_wr) {
                    .opcode = i % 4 ? WR_RDMA_WRITE : WR_RDMA_READ,
                    .sge = { conf_sge(from, from->buf + at, TRANSFER_SIZE) },
                    .remote_addr = (uintptr_t) to->buf + TRANSFER_SIZE - at,
                    .n_sge = 1, .rkey = to->mr->key })) {
                return false;
            }
        }
    }

    /* A round trip orders the case's use of the device's objects before their
     * end, which may come without a message. */
    return conf_state(p->qa) != UINT8_MAX;
}

/* Returns true if the peer, which goes on writing to the guest's region with
 * 'rkey', gets an error within a second. */
static bool
peer_gets_error(struct arena *r, uint32_t rkey)
{
    struct wc wc;

    return !conf_post(r->p.qb, &(struct conf_wr) {
               .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
               .sge = { conf_sge(r->p.b, r->p.b->buf, TRANSFER_SIZE) },
               .remote_addr = (uintptr_t) r->p.a->buf, .rkey = rkey })
           && conf_wait(r->p.b, &wc, conf_ms(1000)) && wc.status;
}

static long
blocks_of(const struct vm_ram *ram)
{
    struct stat st;

    return fstat(ram->fd, &st) ? -1 : st.st_blocks;
}

/* Frees the pages of the guest's RAM and returns the blocks that remain.  Any
 * later read or write allocates a page again. */
static long
empty_ram(const struct vm_ram *ram)
{
    for (unsigned int i = 0; i < VM_RAM_N_BANKS; i++) {
        CU_ASSERT(!fallocate(ram->fd,
                             FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                             (off_t) vm_ram_bank_offset(ram, i),
                             (off_t) ram->bank_size));
    }
    return blocks_of(ram);
}

/* Calls 'revoke' under traffic, and checks that the device does not touch the
 * guest's memory afterwards. */
static bool
is_left_alone(struct arena *r, bool (*revoke)(struct arena *))
{
    if (!arena_open(r)) {
        return false;
    }

    uint32_t rkey = r->p.a->mr->key;
    if (!start_traffic(r) || !revoke(r)) {
        return false;
    }

    long n_blocks = empty_ram(&r->driver->ram);
    vm_driver_ring_send(r->qp);
    return peer_gets_error(r, rkey) && arena_witness_works(r)
           && blocks_of(&r->driver->ram) == n_blocks;
}

/* Returns true if the device holds nothing of the guest, and a driver can
 * start again and reach the peer. */
static bool
starts_again(struct arena *r)
{
    const struct vm_device *dev = vm_host_device(r->vm->host);
    const struct pvrdma_sq_wqe_hdr send = {
        .wr_id = 5, .opcode = PVRDMA_WR_RDMA_WRITE,
        .send_flags = IBV_SEND_SIGNALED,
    };
    struct qp *peer = conf_qp_create(r->p.b, NULL);
    struct vm_driver *d = r->driver;
    uint8_t own[16], other[16];
    struct pvrdma_cqe cqe;
    struct drv_cq cq;
    struct drv_pd pd;
    struct drv_qp qp;
    const struct drv_qp_init init = { DRV_QP_RC, &cq, &cq, NULL, 4, 4, 1,
                                      false };
    struct conf_opts opts = conf_default_opts();

    opts.psn = 0;
    vm_driver_wait_irq(d, DRV_VECTOR_CQ, 0);    /* The last driver's. */
    fake_agent_gid(r->p.a->port, own);
    fake_agent_gid(r->p.b->port, other);
    if (dev->n_bytes || dev->qps.n_used || dev->cqs.n_used || dev->mrs.n_used
        || dev->pds.n_used || !peer || vm_driver_probe(d)
        || vm_driver_bind(d, 0, own) || vm_driver_create_pd(&d->kernel, &pd)
        || vm_driver_create_cq(&d->kernel, 4, &cq)
        || vm_driver_create_qp(&pd, &init, &qp)
        || vm_driver_connect(&qp, other, peer->qpn)
        || !conf_connect(peer, r->p.a->port, qp.qpn, &opts)
        || vm_driver_arm(&cq, false)
        || vm_driver_post_send(&qp, &send, NULL)) {
        return false;
    }
    return vm_driver_wait_irq(d, DRV_VECTOR_CQ, (int) conf_ms(2000))
           && vm_driver_poll(&cq, 1, &cqe) && cqe.wr_id == 5 && !cqe.status;
}

static bool
unmap_banks(struct arena *r)
{
    for (unsigned int i = 0; i < VM_RAM_N_BANKS; i++) {
        if (vm_client_dma_unmap(&r->driver->client, vm_ram_bank_addr(i),
                                r->driver->ram.bank_size)) {
            return false;
        }
    }
    return true;
}

static bool
reboot(struct arena *r)
{
    return !vm_client_reset(&r->driver->client);
}

static bool
remove_driver(struct arena *r)
{
    return !vm_driver_control(r->driver, DRV_CTL_RESET);
}

static bool
clear_master(struct arena *r)
{
    return !vm_driver_set_master(r->driver, false);
}

static bool
kill_qemu(struct arena *r)
{
    conf_vm_meet_device(r->vm);         /* shutdown() orders nothing. */
    return !shutdown(r->driver->client.fd, SHUT_RDWR)
           && vm_host_wait_for_end(r->vm->host, (int) conf_ms(1000));
}

static void
test_guest_unmap_under_traffic(void)
{
    struct arena r;

    REQUIRE(is_left_alone(&r, unmap_banks));
    REQUIRE(reboot(&r));
    REQUIRE(!vm_driver_map_bank(r.driver, 0));
    REQUIRE(!vm_driver_map_bank(r.driver, 1));
    REQUIRE(starts_again(&r));
}

static void
test_guest_reboot_under_traffic(void)
{
    struct arena r;

    REQUIRE(is_left_alone(&r, reboot));
    REQUIRE(starts_again(&r));
}

static void
test_guest_rmmod_under_traffic(void)
{
    struct arena r;

    REQUIRE(is_left_alone(&r, remove_driver));
    REQUIRE(starts_again(&r));
}

static void
test_guest_kexec_under_traffic(void)
{
    struct arena r;

    REQUIRE(is_left_alone(&r, clear_master));
    REQUIRE(!vm_driver_set_msix(r.driver, false));
    REQUIRE(starts_again(&r));
}

/* Returns true if a WRITE of the peer, which has worked before 'revoke', fails
 * after it and changes no byte.  The connection is idle in between, so the
 * peer keeps what it knows of the guest's region. */
static bool
stops_idle_peer(struct arena *r, bool (*revoke)(struct arena *))
{
    const struct conf_pair *p = &r->p;

    if (!arena_open(r)) {
        return false;
    }
    uint32_t rkey = p->a->mr->key;
    conf_fill(p->b->buf, TRANSFER_SIZE, 1);
    for (int i = 0; i < 3; i++) {
        if (conf_write(p->qb, 1, p->b->buf, TRANSFER_SIZE, p->a, p->a->buf)
            || !conf_expect(p->b, 1, WC_SUCCESS)) {
            return false;
        }
    }
    conf_vm_stop_interrupts(r->vm);
    p->a->deaf = true;
    conf_fill(p->b->buf, TRANSFER_SIZE, 2);
    return revoke(r) && peer_gets_error(r, rkey)
           && conf_is_filled(p->a->buf, TRANSFER_SIZE, 1);
}

static void
test_guest_is_no_bus_master(void)
{
    struct arena r;

    REQUIRE(stops_idle_peer(&r, clear_master));
    REQUIRE(vm_driver_destroy(r.driver, DRV_CREATE_PD, 0) == EREMOTEIO);
    REQUIRE(arena_witness_works(&r));
}

/* What two kernels do up to the new driver's first write to a register. */
static bool
kexec_and_load_driver(struct arena *r)
{
    return clear_master(r) && !vm_driver_set_msix(r->driver, false)
           && !vm_driver_set_master(r->driver, true);
}

static void
test_guest_is_bus_master_after_kexec(void)
{
    struct arena r;

    REQUIRE(stops_idle_peer(&r, kexec_and_load_driver));
    REQUIRE(starts_again(&r));
}

static bool
set_master(struct arena *r)
{
    return !vm_driver_set_master(r->driver, true);
}

static bool
map_banks(struct arena *r)
{
    return !vm_driver_map_bank(r->driver, 0)
           && !vm_driver_map_bank(r->driver, 1);
}

/* A guest that suspends to idle finds its connections again. */
static void
test_guest_is_bus_master_again(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    REQUIRE(clear_master(&r));
    REQUIRE(unmap_banks(&r) && map_banks(&r));
    REQUIRE(vm_driver_destroy(r.driver, DRV_CREATE_PD, 0) == EREMOTEIO);
    REQUIRE(set_master(&r));
    conf_fill(r.p.a->buf, 64, 9);
    REQUIRE(conf_roundtrip(&r.p) && conf_is_filled(r.p.b->buf, 64, 9));
}

/* Returns true if a SEND, which makes the device look for a receive between
 * 'revoke' and 'restore', arrives afterwards. */
static bool
send_waits_for_ring(bool (*revoke)(struct arena *),
                    bool (*restore)(struct arena *))
{
    struct arena r;
    struct conf_pair *p = &r.p;

    if (!arena_open(&r)) {
        return false;
    }
    conf_fill(p->b->buf, 64, 7);
    return revoke(&r) && !conf_send(p->qb, 1, p->b->buf, 64)
           && conf_quiet(p->b, 50) && restore(&r)
           && !conf_recv(p->qa, 2, p->a->buf, 64)
           && conf_expect(p->b, 1, WC_SUCCESS)
           && conf_expect(p->a, 2, WC_SUCCESS)
           && conf_is_filled(p->a->buf, 64, 7);
}

static void
test_guest_ring_waits_for_master(void)
{
    REQUIRE(send_waits_for_ring(clear_master, set_master));
}

static void
test_guest_ring_waits_for_map(void)
{
    REQUIRE(send_waits_for_ring(unmap_banks, map_banks));
}

static void
test_guest_killed_under_traffic(void)
{
    uint64_t deadline;
    struct arena r;

    REQUIRE(is_left_alone(&r, kill_qemu));
    deadline = clock_now_ns() + conf_ms(1000) * CLOCK_NS_PER_MS;
    while (fake_agent_n_sessions(conf_agent) != 2) {
        REQUIRE(clock_now_ns() < deadline);
        conf_pump();
    }
    conf_ep_close(r.p.a);
    r.p.a = conf_ep_open(0, PAGE);
    REQUIRE(r.p.a && conf_pair_more(&r.p, &r.p, NULL));
    while (!conf_quiet(r.p.b, 1)) {
        r.p.b->tail = r.p.b->head;      /* Flushed requests. */
    }
    REQUIRE(conf_roundtrip(&r.p));
}

/* Firmware and memory hotplug take ranges away and bring them back: regions
 * and rings then work again. */
static void
test_guest_memory_comes_back(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    REQUIRE(conf_roundtrip(&r.p));
    REQUIRE(unmap_banks(&r));
    REQUIRE(vm_driver_destroy(r.driver, DRV_CREATE_PD, 0) == EREMOTEIO);
    REQUIRE(conf_quiet(r.p.a, 10));
    REQUIRE(!vm_driver_map_bank(r.driver, 1));
    REQUIRE(!vm_driver_map_bank(r.driver, 0));
    conf_fill(r.p.a->buf, 64, 9);
    REQUIRE(conf_roundtrip(&r.p) && conf_is_filled(r.p.b->buf, 64, 9));
}

static void
check_shrinking(struct arena *r, uint32_t rkey)
{
    REQUIRE(!ftruncate(r->driver->ram.fd, 0));

    /* The device reads the command slot, if the traffic has ended. */
    vm_client_write32(&r->driver->client, DRV_BAR_REGS, DRV_REG_REQUEST, 0);
    bool ended = vm_host_wait_for_end(r->vm->host, (int) conf_ms(1000));
    vm_driver_close(r->driver);
    r->vm->driver = NULL;
    REQUIRE(ended && vm_host_has_logged(r->vm->host, "has shrunk"));
    REQUIRE(peer_gets_error(r, rkey));
    REQUIRE(arena_witness_works(r));
}

static void
test_guest_file_shrinks(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    uint32_t rkey = r.p.a->mr->key;
    REQUIRE(start_traffic(&r));
    if (conf_mode->direct_ports) {
        /* Only a sealed file is shared. */
        CU_ASSERT(ftruncate(r.driver->ram.fd, 0) != 0);
    } else {
        check_shrinking(&r, rkey);
    }
}

/* RAM without a descriptor fails the probe with advice.  RAM that is read-only
 * is not written. */
static void
test_guest_ram_is_not_shared(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    conf_vm_stop_interrupts(r.vm);
    r.p.a->deaf = true;

    struct vm_driver *d = r.driver;
    for (int shared = 0; shared < 2; shared++) {
        REQUIRE(reboot(&r) && unmap_banks(&r));
        for (unsigned int i = 0; i < VM_RAM_N_BANKS; i++) {
            REQUIRE(!vm_client_dma_map(
                &d->client, shared ? d->ram.fd : -1,
                vm_ram_bank_offset(&d->ram, i), vm_ram_bank_addr(i),
                d->ram.bank_size,
                shared ? VFC_DMA_READ : VFC_DMA_READ | VFC_DMA_WRITE));
        }
        REQUIRE(vm_driver_probe(d) == ENODEV);
        REQUIRE(vm_host_has_logged(r.vm->host, "share=on"));
    }
}

#define DIMM_SIZE (4 * PAGE)

enum backend { SHARED_FILE, PRIVATE_FILE, NO_FILE };

/* Plugs RAM in at ARENA_HOLE.  Returns the guest's view of it, or NULL. */
static uint8_t *
plug_dimm(struct arena *r, enum backend backend)
{
    int fd = memfd_create("dimm", MFD_CLOEXEC);
    void *p = ftruncate(fd, DIMM_SIZE) ? MAP_FAILED
              : mmap(NULL, DIMM_SIZE, PROT_READ | PROT_WRITE,
                     backend == SHARED_FILE ? MAP_SHARED : MAP_PRIVATE, fd, 0);
    int error = vm_client_dma_map(&r->driver->client,
                                  backend == NO_FILE ? -1 : fd, 0, ARENA_HOLE,
                                  DIMM_SIZE, VFC_DMA_READ | VFC_DMA_WRITE);

    close(fd);
    return error || p == MAP_FAILED ? NULL : p;
}

/* The guest's kernel sends all of 'dimm' by its DMA region.  Returns the
 * status, or -1 if a success did not deliver the data. */
static int
send_from_dimm(struct arena *r, uint8_t *dimm)
{
    struct drv_pd pd;
    struct drv_mr dma;
    struct wc wc;

    conf_fill(dimm, DIMM_SIZE, 3);
    if (vm_driver_create_pd(&r->driver->kernel, &pd)
        || vm_driver_create_dma_mr(&pd, &dma) || !arena_reconnect(r, &pd, NULL)
        || conf_recv(r->p.qb, 1, r->p.b->buf, DIMM_SIZE)
        || conf_post(r->p.qa, &(struct conf_wr) {
               .opcode = WR_SEND, .flags = WR_SIGNALED, .n_sge = 1,
               .sge = { { ARENA_HOLE, DIMM_SIZE, dma.lkey } } })
        || !conf_wait(r->p.a, &wc, conf_ms(2000))) {
        return -1;
    }
    return wc.status || (conf_expect(r->p.b, 1, WC_SUCCESS)
                         && conf_is_filled(r->p.b->buf, DIMM_SIZE, 3))
           ? (int) wc.status : -1;
}

/* The same for the peer's WRITE to a program's region in 'dimm'. */
static int
write_to_dimm(struct arena *r, uint8_t *dimm)
{
    const uint64_t pages[] = { ARENA_HOLE, ARENA_HOLE + PAGE,
                               ARENA_HOLE + 2 * PAGE, ARENA_HOLE + 3 * PAGE };
    const struct drv_command command = {
        .opcode = DRV_CREATE_MR,
        .create_mr = { .length = DIMM_SIZE, .pd = r->vm->pd.handle,
                       .directory = vm_ram_directory(&r->driver->ram, pages,
                                                     N_OF(pages))->pages[0],
                       .n_pages = N_OF(pages),
                       .access = ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE },
    };
    struct drv_response response;
    struct wc wc;

    memset(dimm, 0, DIMM_SIZE);
    conf_fill(r->p.b->buf, DIMM_SIZE, 4);
    if (vm_driver_command(r->driver, &command, &response)
        || conf_post(r->p.qb, &(struct conf_wr) {
               .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
               .sge = { conf_sge(r->p.b, r->p.b->buf, DIMM_SIZE) },
               .rkey = response.create_mr.rkey })
        || !conf_wait(r->p.b, &wc, conf_ms(2000))) {
        return -1;
    }
    return wc.status || conf_is_filled(dimm, DIMM_SIZE, 4) ? (int) wc.status
                                                           : -1;
}

static void
check_dimm(enum backend backend, int (*use)(struct arena *, uint8_t *))
{
    struct arena r;

    REQUIRE(arena_open(&r));
    uint8_t *dimm = plug_dimm(&r, backend);
    REQUIRE(dimm);

    /* Video memory has no file either, so only its use is cause for advice. */
    CU_ASSERT(conf_roundtrip(&r.p));
    CU_ASSERT(!vm_host_has_logged(r.vm->host, "share=on"));
    int status = use(&r, dimm);
    CU_ASSERT(backend == SHARED_FILE ? status == WC_SUCCESS : status > 0);
    conf_state(r.p.qa);         /* The device logs before it answers. */
    CU_ASSERT(vm_host_has_logged(r.vm->host, "share=on")
              == (backend != SHARED_FILE));
    munmap(dimm, DIMM_SIZE);
}

static void
test_guest_dimm_must_be_shared(void)
{
    for (enum backend b = SHARED_FILE; b <= NO_FILE; b++) {
        check_dimm(b, send_from_dimm);
        conf_cleanup();
        check_dimm(b, write_to_dimm);
        conf_cleanup();
    }
}

const struct conf_case vm_memory_cases[] = {
    CASE(test_guest_unmap_under_traffic, ON_ANY_VM),
    CASE(test_guest_reboot_under_traffic, ON_ANY_VM),
    CASE(test_guest_rmmod_under_traffic, ON_ANY_VM),
    CASE(test_guest_kexec_under_traffic, ON_ANY_VM),
    CASE(test_guest_is_no_bus_master, ON_ANY_VM),
    CASE(test_guest_is_bus_master_after_kexec, ON_ANY_VM),
    CASE(test_guest_is_bus_master_again, ON_ANY_VM),
    CASE(test_guest_ring_waits_for_master, ON_ANY_VM),
    CASE(test_guest_ring_waits_for_map, ON_ANY_VM),
    CASE(test_guest_killed_under_traffic, ON_ANY_VM),
    CASE(test_guest_memory_comes_back, ON_VM),
    CASE(test_guest_file_shrinks, ON_ANY_VM),
    CASE(test_guest_ram_is_not_shared, ON_VM),
    CASE(test_guest_dimm_must_be_shared, ON_ANY_VM),
    { 0 },
};
