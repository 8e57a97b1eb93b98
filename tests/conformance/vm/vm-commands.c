/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A VM's commands: each device version, and drivers that put anything into
 * the command slot and its page directories. */

#include <errno.h>
#include <string.h>

#include "conformance/vm/vm-arena.h"
#include "frontend/vm/vm-private.h"
#include "verbs/device-private.h"

/* Returns the device's memory that the guest of 'r' is charged for. */
static uint64_t
bytes_charged(const struct arena *r)
{
    return vm_host_device(r->vm->host)->n_bytes;
}

static void
test_guest_device_versions(void)
{
    static const struct {
        unsigned int hw_version, version, gid_types;
    } table[] = {
        { 13, 17, DRV_GID_ROCE_V1 }, { 14, 18, DRV_GID_ROCE_V2 },
        { 15, 19, DRV_GID_ROCE_V2 }, { 16, 19, DRV_GID_ROCE_V2 },
        { 17, 20, DRV_GID_ROCE_V2 }, { 21, 20, DRV_GID_ROCE_V2 },
    };

    for (size_t i = 0; i < N_OF(table); i++) {
        struct drv_qp_attr attr;
        struct arena r;
        struct wc wc;

        fake_agent_set_hw_version(conf_agent, table[i].hw_version);
        REQUIRE(arena_open(&r));
        REQUIRE(r.driver->version == table[i].version);
        REQUIRE(r.driver->shared->caps.gid_types == table[i].gid_types);
        REQUIRE(r.qp->qpn == r.p.qa->qpn);
        REQUIRE(r.qp->handle < r.driver->shared->caps.max_qp);
        REQUIRE(!vm_driver_query_qp(r.qp, &attr));
        REQUIRE(attr.state == QPS_RTS && attr.dest_qpn == r.p.qb->qpn);

        conf_fill(r.p.a->buf, 10000, i);
        REQUIRE(!conf_recv(r.p.qb, 1, r.p.b->buf, 10000));
        REQUIRE(!conf_send(r.p.qa, 2, r.p.a->buf, 10000));
        REQUIRE(conf_wait(r.p.b, &wc, conf_ms(2000)));
        REQUIRE(!wc.status && wc.qp_num == r.p.qb->qpn);
        REQUIRE(conf_is_filled(r.p.b->buf, 10000, i));
        conf_cleanup();
    }
}

static void
test_guest_foreign_gid(void)
{
    struct arena r;
    uint8_t gid[16];

    REQUIRE(arena_open(&r));
    fake_agent_gid(r.p.b->port, gid);
    REQUIRE(vm_driver_bind(r.driver, 1, gid) == EREMOTEIO);
    REQUIRE(vm_host_has_logged(r.vm->host, "options:ip"));
}

/* Executes 'GOOD' with one member changed, and expects a refusal. */
#define REFUSED(GOOD, MEMBER, VALUE)                                    \
    do {                                                                \
        struct drv_command bad = (GOOD);                                \
        bad.MEMBER = (VALUE);                                           \
        CU_ASSERT(vm_driver_command(r.driver, &bad, NULL) == EREMOTEIO); \
    } while (0)

/* Each member that can be wrong, in a command that is otherwise right. */
static void
test_guest_wrong_members(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_buffer *pages = vm_ram_alloc(&r.driver->ram, 3 * PAGE);
    uint64_t dir = vm_ram_directory(&r.driver->ram, pages->pages, 3)->pages[0];
    uint32_t pd = r.vm->pd.handle;
    uint32_t cq = conf_vm_cq(r.vm, r.p.a->cq)->handle;
    uint64_t before = bytes_charged(&r);

    const struct drv_command mr = {
        .opcode = DRV_CREATE_MR,
        .create_mr = { .start = 100, .length = 2 * PAGE, .directory = dir,
                       .pd = pd, .n_pages = 3 },
    };
    REFUSED(mr, create_mr.pd, pd + 1);
    REFUSED(mr, create_mr.pd, UINT32_MAX);
    REFUSED(mr, create_mr.length, 3 * PAGE);
    REFUSED(mr, create_mr.length, UINT64_MAX);
    REFUSED(mr, create_mr.start, UINT64_MAX - PAGE);
    REFUSED(mr, create_mr.n_pages, 2);
    REFUSED(mr, create_mr.n_pages, DRV_MAX_PAGES);
    REFUSED(mr, create_mr.n_pages, UINT32_MAX);
    REFUSED(mr, create_mr.directory, ARENA_HOLE);
    REFUSED(mr, create_mr.directory, UINT64_MAX - 3);
    REFUSED(mr, create_mr.access, ACCESS_REMOTE_WRITE);
    REFUSED(mr, create_mr.flags, 4);
    REFUSED(mr, create_mr.flags, DRV_MR_DMA);   /* The PD is a program's. */
    REFUSED(mr, create_mr.flags, DRV_MR_FAST);

    const struct drv_command create_cq = {
        .opcode = DRV_CREATE_CQ, .create_cq = { dir, 0, 128, 3 },
    };
    REFUSED(create_cq, create_cq.n_entries, 0);
    REFUSED(create_cq, create_cq.n_entries, 100);
    REFUSED(create_cq, create_cq.n_entries, 256);
    REFUSED(create_cq, create_cq.n_entries, 1U << 31);
    REFUSED(create_cq, create_cq.n_pages, 2);
    REFUSED(create_cq, create_cq.context, 7);
    REFUSED(create_cq, create_cq.context, UINT32_MAX);
    REFUSED(create_cq, create_cq.directory, ARENA_HOLE);

    const struct drv_command srq = {
        .opcode = DRV_CREATE_SRQ,
        .create_srq = { dir, pd, 3, { .max_wr = 256, .max_sge = 1 }, 0 },
    };
    REFUSED(srq, create_srq.pd, 0);
    REFUSED(srq, create_srq.type, 1);
    REFUSED(srq, create_srq.attr.max_wr, 257);
    REFUSED(srq, create_srq.attr.max_wr, UINT32_MAX);
    REFUSED(srq, create_srq.attr.max_sge, 2);
    REFUSED(srq, create_srq.attr.max_sge, UINT32_MAX);
    REFUSED(srq, create_srq.directory, ARENA_HOLE);

    const struct drv_command qp = {
        .opcode = DRV_CREATE_QP,
        .create_qp = { .directory = dir, .pd = pd, .send_cq = cq,
                       .recv_cq = cq, .cap = { 32, 128, 1, 1, 0 },
                       .n_pages = 3, .n_send_pages = 1, .type = DRV_QP_RC },
    };
    REFUSED(qp, create_qp.pd, pd + 1);
    REFUSED(qp, create_qp.send_cq, cq + 1000);
    REFUSED(qp, create_qp.recv_cq, UINT32_MAX);
    REFUSED(qp, create_qp.has_srq, 1);
    REFUSED(qp, create_qp.type, QP_UC);
    REFUSED(qp, create_qp.type, DRV_QP_GSI);    /* The PD is a program's. */
    REFUSED(qp, create_qp.cap.max_send_wr, 33);
    REFUSED(qp, create_qp.cap.max_send_wr, UINT32_MAX);
    REFUSED(qp, create_qp.cap.max_recv_wr, 129);
    REFUSED(qp, create_qp.cap.max_send_sge, 4);
    REFUSED(qp, create_qp.cap.max_recv_sge, UINT32_MAX);
    REFUSED(qp, create_qp.n_send_pages, 0);
    REFUSED(qp, create_qp.n_send_pages, UINT16_MAX);
    REFUSED(qp, create_qp.directory, ARENA_HOLE);

    REFUSED(qp, opcode, DRV_RESIZE_CQ);
    REFUSED(qp, opcode, DRV_N_OPCODES);
    REFUSED(qp, opcode, DRV_ACK | DRV_CREATE_QP);
    REQUIRE(bytes_charged(&r) == before);

    REQUIRE(!vm_driver_command(r.driver, &mr, NULL));
    REQUIRE(!vm_driver_command(r.driver, &create_cq, NULL));
    REQUIRE(!vm_driver_command(r.driver, &srq, NULL));
    REQUIRE(!vm_driver_command(r.driver, &qp, NULL));
    REQUIRE(conf_roundtrip(&r.p));
}

/* Handles of nothing, and of what is gone. */
static void
test_guest_wrong_handles(void)
{
    static const enum drv_opcode opcodes[] = {
        DRV_CREATE_PD, DRV_DESTROY_PD, DRV_DESTROY_MR, DRV_DESTROY_CQ,
        DRV_MODIFY_QP, DRV_QUERY_QP, DRV_DESTROY_QP, DRV_DESTROY_UC,
        DRV_DESTROY_BIND, DRV_MODIFY_SRQ, DRV_QUERY_SRQ, DRV_DESTROY_SRQ,
    };
    static const uint32_t handles[] = { 500, 1U << 16, 1U << 24 | 1,
                                        1U << 31, UINT32_MAX };
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < N_OF(opcodes); i++) {
        for (size_t j = 0; j < N_OF(handles); j++) {
            REQUIRE(vm_driver_destroy(r.driver, opcodes[i], handles[j])
                    == EREMOTEIO);
        }
    }
    for (size_t j = 0; j < N_OF(handles); j++) {
        for (uint32_t at = PVRDMA_UAR_QP_OFFSET;
             at <= PVRDMA_UAR_SRQ_OFFSET + 4; at += 4) {
            REQUIRE(!vm_driver_doorbell(&r.driver->kernel, at,
                                        handles[j] | 7U << 29));
        }
    }
    REQUIRE(conf_roundtrip(&r.p));

    uint32_t handle = r.qp->handle;
    REQUIRE(!conf_vm_destroy(r.vm, r.p.qa));
    REQUIRE(vm_driver_destroy(r.driver, DRV_DESTROY_QP, handle) == EREMOTEIO);
    REQUIRE(!vm_driver_doorbell(&r.vm->context, PVRDMA_UAR_QP_OFFSET,
                                PVRDMA_UAR_QP_SEND | handle));
    REQUIRE(arena_witness_works(&r));
}

/* The device copies a directory at registration: what the guest writes there
 * afterwards has no effect.  A page outside the RAM fails the request that
 * reaches it. */
static void
test_guest_changes_directory(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_buffer *directory = conf_vm_mr(r.vm, r.p.a->mr)->directory;
    uint64_t *table = (void *) (directory->va + PAGE);

    table[1] = ARENA_HOLE;
    conf_fill(r.p.b->buf, 3 * PAGE, 1);
    REQUIRE(!conf_write(r.p.qb, 1, r.p.b->buf, 3 * PAGE, r.p.a, r.p.a->buf));
    REQUIRE(conf_expect(r.p.b, 1, WC_SUCCESS));
    REQUIRE(conf_is_filled(r.p.a->buf, 3 * PAGE, 1));

    const uint64_t beside[] = {
        ARENA_HOLE, UINT64_MAX - PAGE + 1, vm_ram_bank_addr(0) - PAGE,
        vm_ram_bank_addr(0) + r.driver->ram.bank_size,
    };
    for (size_t i = 0; i < N_OF(beside); i++) {
        const struct drv_command command = {
            .opcode = DRV_CREATE_MR,
            .create_mr = { .length = 3 * PAGE, .pd = r.vm->pd.handle,
                           .directory = directory->pages[0], .n_pages = 3,
                           .access = ACCESS_LOCAL_WRITE
                                     | ACCESS_REMOTE_WRITE },
        };
        struct drv_response response;
        struct wc wc;

        table[1] = beside[i] + 8;
        REQUIRE(vm_driver_command(r.driver, &command, NULL) == EREMOTEIO);
        table[1] = beside[i];
        REQUIRE(!vm_driver_command(r.driver, &command, &response));
        REQUIRE(!conf_post(r.p.qb, &(struct conf_wr) {
            .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
            .sge = { conf_sge(r.p.b, r.p.b->buf, 3 * PAGE) },
            .rkey = response.create_mr.rkey }));
        REQUIRE(conf_wait(r.p.b, &wc, conf_ms(2000)));
        REQUIRE(wc.status == WC_REM_ACCESS_ERR);
        REQUIRE(arena_reconnect(&r, &r.vm->pd, NULL));
    }
    REQUIRE(arena_witness_works(&r));
}

/* Fills '*command' with small numbers, single bits and noise. */
static void
make_wild(struct drv_command *command, uint64_t directory, uint32_t *seed)
{
    uint32_t words[sizeof *command / sizeof(uint32_t)];

    for (size_t i = 0; i < N_OF(words); i++) {
        uint32_t x = arena_random(seed);

        words[i] = x % 4 ? (x >> 12) % 4 : x % 7 ? 1U << (x >> 9) % 32 : x;
    }
    memcpy(command, words, sizeof *command);
    command->opcode = (arena_random(seed) >> 8) % (DRV_N_OPCODES + 1);
    if (command->opcode == DRV_CREATE_MR) {
        command->create_mr.directory = directory;
    } else if (command->opcode == DRV_CREATE_CQ
               || command->opcode == DRV_CREATE_SRQ) {
        command->create_cq.directory = directory;
    } else if (command->opcode == DRV_CREATE_QP) {
        command->create_qp.directory = directory;
        command->create_qp.type = DRV_QP_RC;
        command->create_qp.n_pages = 3;
        command->create_qp.n_send_pages = 1;
    }
}

/* Each command of random words is answered, and a reset frees what they
 * made. */
static void
test_guest_wild_commands(void)
{
    unsigned int n_accepted = 0;
    uint32_t seed = 1;
    struct arena r;

    REQUIRE(arena_open(&r));
    conf_vm_stop_interrupts(r.vm);
    r.p.a->deaf = true;         /* Its CQ may go. */

    struct vm_buffer *pages = vm_ram_alloc(&r.driver->ram, 80 * PAGE);
    struct vm_buffer *dir = vm_ram_directory(&r.driver->ram, pages->pages, 80);
    for (int i = 0; i < 5000; i++) {
        struct drv_command command;

        make_wild(&command, dir->pages[0], &seed);
        int error = vm_driver_command(r.driver, &command, NULL);
        REQUIRE(!error || error == EREMOTEIO);
        n_accepted += !error;
    }
    REQUIRE(n_accepted > 100);
    REQUIRE(arena_witness_works(&r));
    REQUIRE(!vm_client_reset(&r.driver->client));
    REQUIRE(!bytes_charged(&r));
}

/* The slot and the directory change while the device reads them. */
static void
test_guest_changes_commands(void)
{
    struct scribbler slot, table;
    uint32_t seed = 2;
    struct arena r;
    int error = 0;

    REQUIRE(arena_open(&r));
    conf_vm_stop_interrupts(r.vm);
    r.p.a->deaf = true;

    struct vm_buffer *pages = vm_ram_alloc(&r.driver->ram, 80 * PAGE);
    struct vm_buffer *dir = vm_ram_directory(&r.driver->ram, pages->pages, 80);

    scribbler_start(&slot, r.driver->command, sizeof *r.driver->command, 3);
    scribbler_start(&table, dir->va + PAGE, 80 * sizeof(uint64_t), 4);
    CONF_WHILE (300, !error) {
        memcpy(dir->va + PAGE, pages->pages, 80 * sizeof(uint64_t));
        make_wild(r.driver->command, dir->pages[0], &seed);
        error = vm_client_write32(&r.driver->client, DRV_BAR_REGS,
                                  DRV_REG_REQUEST, 0);
    }
    scribbler_stop(&table);
    scribbler_stop(&slot);
    REQUIRE(!error);
    REQUIRE(arena_witness_works(&r));
    REQUIRE(!vm_client_reset(&r.driver->client));
    REQUIRE(!bytes_charged(&r));
}

/* Regions that all use one directory cost the guest nothing, and the device
 * no more than its limit. */
static void
test_guest_memory_is_bounded(void)
{
    struct arena r;
    int error = 0;

    REQUIRE(arena_open(&r));
    struct vm_device *dev = vm_host_device(r.vm->host);
    const struct drv_command command = {
        .opcode = DRV_CREATE_MR,
        .create_mr = { .length = 256 * PAGE, .pd = r.vm->pd.handle,
                       .directory = conf_vm_mr(r.vm, r.p.a->mr)->directory
                                    ->pages[0],
                       .n_pages = 256 },
    };
    uint64_t limit = VM_BASE_BYTES
                     + vm_ram_bank_offset(&r.driver->ram, VM_RAM_N_BANKS) / 4;
    dev->n_bytes += limit - (1 << 20);  /* Saves filling it. */
    for (int i = 0; !error && i < 1000; i++) {
        error = vm_driver_command(r.driver, &command, NULL);
    }
    REQUIRE(error == EREMOTEIO && bytes_charged(&r) <= limit);
    REQUIRE(vm_host_has_logged(r.vm->host, "fewer or smaller"));
    REQUIRE(conf_roundtrip(&r.p));
}

/* One object of each kind, as a driver that gave up its commands leaves
 * them. */
struct orphans {
    struct drv_context context;
    struct drv_pd pd;
    struct drv_mr mr;
    struct drv_cq cq;
    struct drv_srq srq;
    struct drv_qp qp;
};

static bool
make_orphans(struct arena *r, struct orphans *o)
{
    const struct drv_qp_init init = { DRV_QP_RC, &o->cq, &o->cq, &o->srq, 4, 4,
                                      1, false };

    return !vm_driver_create_context(r->driver, &o->context)
           && !vm_driver_create_pd(&o->context, &o->pd)
           && !vm_driver_create_mr(&o->pd, r->p.a->buf, PAGE, 0, &o->mr)
           && !vm_driver_create_cq(&o->context, 4, &o->cq)
           && !vm_driver_create_srq(&o->pd, 4, 1, &o->srq)
           && !vm_driver_create_qp(&o->pd, &init, &o->qp);
}

/* Returns the device's PDs, regions, CQs, SRQs and QPs, a digit each. */
static uint32_t
count_objects(const struct arena *r)
{
    const struct vm_device *dev = vm_host_device(r->vm->host);

    return dev->pds.n_used * 10000 + dev->mrs.n_used * 1000
           + dev->cqs.n_used * 100 + dev->srqs.n_used * 10 + dev->qps.n_used;
}

static void
test_guest_forgets_objects(void)
{
    static const struct {
        enum drv_opcode opcode;
        size_t handle;          /* Offset in struct orphans. */
        uint32_t left;          /* As count_objects(). */
    } table[] = {
        { DRV_DESTROY_SRQ, offsetof(struct orphans, srq.handle), 11100 },
        { DRV_DESTROY_CQ, offsetof(struct orphans, cq.handle), 11010 },
        { DRV_DESTROY_PD, offsetof(struct orphans, pd.handle), 100 },
    };
    struct orphans o;
    struct arena r;

    REQUIRE(arena_open(&r));
    uint32_t before = count_objects(&r);
    uint64_t n_bytes = bytes_charged(&r);
    for (size_t i = 0; i <= N_OF(table); i++) {
        REQUIRE(make_orphans(&r, &o) && count_objects(&r) == before + 11111);
        if (i < N_OF(table)) {
            const uint32_t *handle = (void *) ((char *) &o + table[i].handle);

            REQUIRE(!vm_driver_destroy(r.driver, table[i].opcode, *handle));
            REQUIRE(count_objects(&r) == before + table[i].left);
        }
        REQUIRE(!vm_driver_destroy(r.driver, DRV_DESTROY_UC,
                                   o.context.handle));
        REQUIRE(count_objects(&r) == before && bytes_charged(&r) == n_bytes);
    }
    conf_fill(r.p.a->buf, 64, 9);
    REQUIRE(conf_roundtrip(&r.p) && conf_is_filled(r.p.b->buf, 64, 9));
}

/* Returns true when the agent has answered all of the guest's leases. */
static bool
leases_are_settled(struct device *device)
{
    bool asked = true;

    CONF_WHILE (conf_ms(2000), asked) {
        conf_pump();
        pthread_mutex_lock(&device->mutex);
        asked = device->quotas[PORT_LEASE_QP].asked
                || device->quotas[PORT_LEASE_CQ].asked
                || device->quotas[PORT_LEASE_MR].asked;
        pthread_mutex_unlock(&device->mutex);
    }
    return !asked;
}

/* Sends 'command' with no wait for its response.  Returns true if that and its
 * interrupt are there when the register write is answered. */
static bool
is_prompt(struct vm_driver *d, const struct drv_command *command)
{
    *d->command = *command;
    return !vm_client_write32(&d->client, DRV_BAR_REGS, DRV_REG_REQUEST, 0)
           && vm_driver_wait_irq(d, DRV_VECTOR_RESPONSE, 0)
           && d->response->ack == (DRV_ACK | command->opcode);
}

/* Beyond the first leases too, if the agent has kept up. */
static void
test_guest_commands_are_prompt(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_buffer *pages = vm_ram_alloc(&r.driver->ram, 3 * PAGE);
    uint64_t dir = vm_ram_directory(&r.driver->ram, pages->pages, 3)->pages[0];
    uint32_t pd = r.vm->pd.handle;
    uint32_t cq = conf_vm_cq(r.vm, r.p.a->cq)->handle;
    const struct drv_command commands[] = {
        { .opcode = DRV_CREATE_CQ, .create_cq = { dir, 0, 128, 3 } },
        { .opcode = DRV_CREATE_MR,
          .create_mr = { .length = PAGE, .directory = dir, .pd = pd,
                         .n_pages = 1 } },
        { .opcode = DRV_CREATE_QP,
          .create_qp = { .directory = dir, .pd = pd, .send_cq = cq,
                         .recv_cq = cq, .cap = { 1, 1, 1, 1, 0 }, .n_pages = 3,
                         .n_send_pages = 1, .type = DRV_QP_RC } },
    };

    for (size_t i = 0; i < 100 * N_OF(commands); i++) {
        REQUIRE(leases_are_settled(r.p.a->device));
        REQUIRE(is_prompt(r.driver, &commands[i % N_OF(commands)]));
    }
}

/* The late interrupt of a command that the driver gave up may end its wait for
 * the next one.  It must not find the old response then. */
static void
test_guest_finds_no_old_response(void)
{
    struct arena r;
    bool prompt = true;

    REQUIRE(arena_open(&r));
    struct vm_buffer *pages = vm_ram_alloc(&r.driver->ram, 3 * PAGE);
    const struct drv_command command = {
        .opcode = DRV_CREATE_CQ,
        .create_cq = { vm_ram_directory(&r.driver->ram, pages->pages,
                                        3)->pages[0], 0, 128, 3 },
    };

    fake_agent_stop(conf_agent);
    for (int i = 0; prompt && i < 1000; i++) {
        prompt = is_prompt(r.driver, &command);
    }
    CU_ASSERT(!prompt && !r.driver->response->ack);
    fake_agent_start(conf_agent);
}

const struct conf_case vm_command_cases[] = {
    CASE(test_guest_device_versions, ON_VM),
    CASE(test_guest_foreign_gid, ON_VM),
    CASE(test_guest_wrong_members, ON_VM),
    CASE(test_guest_wrong_handles, ON_VM),
    CASE(test_guest_changes_directory, ON_ANY_VM),
    CASE(test_guest_wild_commands, ON_VM),
    CASE(test_guest_changes_commands, RACING(ON_VM)),
    CASE(test_guest_memory_is_bounded, ON_VM),
    CASE(test_guest_forgets_objects, ON_ANY_VM),
    CASE(test_guest_commands_are_prompt, ON_VM),
    CASE(test_guest_finds_no_old_response, ON_VM | NOT_RELOADED),
    { 0 },
};
