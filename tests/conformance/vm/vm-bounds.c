/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Each count of a guest's driver one above its bound.  The log names the check
 * that refuses, so that no later one can answer for it. */

#include <errno.h>

#include "conformance/vm/vm-arena.h"
#include "frontend/vm/net/gsi-rings.h"
#include "frontend/vm/vm-private.h"
#include "support/poke.h"
#include "verbs/srq.h"
#include "wire/port-msg-cm.h"

#define SET(MEMBER, VALUE) POKE(drv_command, MEMBER, VALUE)
#define SHARED(MEMBER, VALUE) POKE(drv_shared, MEMBER, VALUE)

static struct arena r;

static bool
is_refused(const struct drv_command *command, const char *cause)
{
    size_t n = vm_host_count_logged(r.vm->host, cause);

    return vm_driver_command(r.driver, command, NULL) == EREMOTEIO
           && vm_host_count_logged(r.vm->host, cause) == n + 1;
}

/* Returns a directory with 'n' times one page, plus 'offset'. */
static uint64_t
make_directory(uint32_t n, uint64_t offset)
{
    uint64_t pages[16] = { vm_ram_alloc(&r.driver->ram, PAGE)->pages[0]
                           + offset };

    for (size_t i = 1; i < N_OF(pages); i++) {
        pages[i] = pages[0];
    }
    return vm_ram_directory(&r.driver->ram, pages, n)->pages[0];
}

static void
test_command_bounds(void)
{
    struct drv_srq srq;
    struct drv_pd pd;

    REQUIRE(arena_open(&r) && !vm_driver_create_pd(&r.driver->kernel, &pd)
            && !vm_driver_create_srq(&pd, 4, 1, &srq));

    /* With these limits the rings of a wrong command still fit their pages. */
    struct abi_caps *caps = &vm_host_device(r.vm->host)->caps;
    caps->max_cqe = caps->max_qp_wr = caps->max_srq_wr = caps->max_srq_sge = 1;

    uint32_t cq = conf_vm_cq(r.vm, r.p.a->cq)->handle;
    uint64_t dir = make_directory(3, 0);
    const struct drv_command
        mr = { 0, DRV_CREATE_MR, .create_mr = { 0, 1, dir, pd.handle,
                                                .n_pages = 1 } },
        new_cq = { 0, DRV_CREATE_CQ, .create_cq = { dir, 0, 1, 2 } },
        new_srq = { 0, DRV_CREATE_SRQ, .create_srq = { dir, pd.handle, 2 } },
        limit = { 0, DRV_MODIFY_SRQ,
                  .modify_srq = { srq.handle, IBV_SRQ_LIMIT,
                                  { .limit = 4 } } },
        gsi = { 0, DRV_CREATE_QP,
                .create_qp = { dir, pd.handle, cq, cq, srq.handle,
                               .n_pages = 3,
                               .n_send_pages = 1, .type = DRV_QP_GSI } },
        state = { 0, DRV_MODIFY_QP, .modify_qp = { 1, QP_STATE } },
        pkey = { 0, DRV_QUERY_PKEY, .query = { 1, 0 } },
        none = { .opcode = 0 };
    const struct {
        const struct drv_command *valid;
        const char *cause;      /* NULL: it is accepted. */
        struct poke pokes[N_POKES];
    } rows[] = {
        { &mr }, { &new_cq }, { &new_srq }, { &limit }, { &pkey },
        { &mr, "directory has 1 to", { SET(create_mr.n_pages, 0) } },
        { &mr, "directory has 1 to",
          { SET(create_mr.n_pages, DRV_MAX_PAGES + 1) } },
        { &mr, "are unknown", { SET(create_mr.flags, 3) } },
        { &mr, "the number of pages is",
          { SET(create_mr.flags, DRV_MR_FAST),
            SET(create_mr.n_pages, DRV_MAX_FAST_PAGES + 1) } },
        { &new_cq, "can be at most",
          { SET(create_cq.n_entries, caps->max_cqe + 1) } },
        { &new_cq, "not aligned",
          { SET(create_cq.directory, make_directory(2, 8)) } },
        { &new_srq, "max_wr is",
          { SET(create_srq.attr.max_wr, caps->max_srq_wr + 1) } },
        { &new_srq, "max_sge is", { SET(create_srq.attr.max_sge, 2) } },
        { &new_cq, "directory", { SET(create_cq.directory, ARENA_HOLE) } },
        { &limit, "srq_limit is", { SET(modify_srq.attr.limit, 5) } },
        { &limit, "only srq_limit", { SET(modify_srq.mask, 3) } },
        { &gsi, "max_send_sge is",
          { SET(create_qp.cap.max_send_sge, caps->max_sge + 1) } },
        { &gsi, "max_recv_sge is",
          { SET(create_qp.cap.max_recv_sge, caps->max_sge + 1) } },
        { &gsi, "max_recv_wr is",
          { SET(create_qp.cap.max_recv_wr, caps->max_qp_wr + 1) } },
        { &gsi, "one QP 1", { SET(create_qp.has_srq, 1) } },
        { &gsi }, { &gsi, "one QP 1" },
        { &state, "qp_state is", { SET(modify_qp.attr.state, QPS_ERR + 1) } },
        { &state, "MODIFY_QP", { SET(modify_qp.handle, r.qp->handle),
                                 SET(modify_qp.attr.state, 256 + QPS_RTS) } },
        { &pkey, "QUERY_PKEY", { SET(query.port, 2) } },
        { &pkey, "QUERY_PKEY", { SET(query.index, 1) } },
        { &none, "is the kernel's", { SET(opcode, DRV_DESTROY_UC) } },
        { &none, "no program's UAR page",
          { SET(opcode, DRV_CREATE_UC),
            SET(uar_pfn, r.driver->shared->uar_pfn) } },
    };

    for (size_t i = 0; i < N_OF(rows); i++) {
        struct drv_command command = *rows[i].valid;

        poke_all(&command, rows[i].pokes);
        CHECK_ROW(i, rows[i].cause ? is_refused(&command, rows[i].cause)
                     : !vm_driver_command(r.driver, &command, NULL), true);
    }
}

struct mad_send {
    struct pvrdma_sq_wqe_hdr hdr;
    struct pvrdma_sge sge;
    uint32_t state;
};
#define MAD(MEMBER, VALUE) POKE(mad_send, MEMBER, VALUE)

/* Sends on a new QP 1.  Returns the completion's status, or -1. */
static int
send_mad(const struct drv_pd *pd, struct drv_cq *cq, const struct mad_send *s)
{
    const struct drv_qp_init init = { DRV_QP_GSI, cq, cq, .max_send_wr = 4,
                                      .max_recv_wr = 4, .sig_all = true };
    const struct drv_qp_attr ready = { .state = s->state };
    struct pvrdma_cqe cqe;
    struct drv_qp qp;

    /* The change of state takes the request. */
    return vm_driver_create_qp(pd, &init, &qp)
           || vm_driver_queue_send(&qp, &s->hdr, &s->sge)
           || vm_driver_modify_qp(&qp, &ready, QP_STATE)
           || vm_driver_poll(cq, 1, &cqe) != 1 || vm_driver_destroy_qp(&qp)
           ? -1 : (int) cqe.status;
}

static void
test_mad_bounds(void)
{
    struct drv_pd pd, bare;
    struct drv_mr dma;
    struct drv_cq cq;

    REQUIRE(arena_open(&r) && !vm_driver_create_pd(&r.driver->kernel, &pd)
            && !vm_driver_create_pd(&r.driver->kernel, &bare)
            && !vm_driver_create_dma_mr(&pd, &dma)
            && !vm_driver_create_cq(&r.driver->kernel, 4, &cq));

    struct mad_send valid = {
        { .opcode = PVRDMA_WR_SEND, .num_sge = 1, .wr.ud.remote_qpn = 1 },
        { vm_ram_alloc(&r.driver->ram, PAGE)->pages[0], 256, dma.lkey },
        QPS_RTS,
    };
    const struct {
        enum wc_status status;
        const char *cause;      /* In the log, or NULL. */
        struct poke pokes[N_POKES];
    } rows[] = {
        { WC_SUCCESS, "goes to QP 1", { MAD(hdr.wr.ud.remote_qpn, 2) } },
        { WC_SUCCESS, "carries no MAD" },
        { WC_WR_FLUSH_ERR, NULL, { MAD(state, QPS_ERR) } },
        { WC_LOC_LEN_ERR, NULL, { MAD(sge.length, 255) } },
        { WC_LOC_PROT_ERR, NULL, { MAD(sge.lkey, dma.lkey + 1) } },
        { WC_LOC_PROT_ERR, NULL, { MAD(sge.addr, ARENA_HOLE) } },
        { WC_LOC_QP_OP_ERR, NULL, { MAD(hdr.opcode, WR_SEND_WITH_IMM) } },
        { WC_LOC_QP_OP_ERR, "opcode", { MAD(hdr.opcode, WR_RDMA_READ) } },
        { WC_LOC_QP_OP_ERR, "no GID", { MAD(hdr.wr.ud.av.gid_index, 1) } },
    };

    for (size_t i = 0; i < N_OF(rows); i++) {
        struct mad_send send = valid;

        poke_all(&send, rows[i].pokes);
        CHECK_ROW(i, send_mad(&pd, &cq, &send), rows[i].status);
        CHECK_ROW(i, vm_host_count_logged(r.vm->host, "carries no") <= 1,
                  true);
        CHECK_ROW(i, !rows[i].cause
                     || vm_host_has_logged(r.vm->host, rows[i].cause), true);
    }

    /* Path roce admits the address, but not the MAD. */
    struct admission *admission = &vm_host_device(r.vm->host)->roce.admission;
    admission->ranges = calloc(1, sizeof *admission->ranges);
    admission->n_ranges = 1;
    CU_ASSERT(!send_mad(&pd, &cq, &valid)
              && vm_host_has_logged(r.vm->host, "dropped the guest's MAD"));

    struct drv_mr fast;
    CU_ASSERT(!vm_driver_create_fast_mr(&bare, 1, &fast));
    valid.sge.lkey = fast.lkey;
    CU_ASSERT_EQUAL(send_mad(&bare, &cq, &valid), WC_LOC_PROT_ERR);
    valid.sge.lkey = 0;
    CU_ASSERT_EQUAL(send_mad(&bare, &cq, &valid), WC_LOC_PROT_ERR);
}

/* Beyond the table of GIDs lie other members, some of which are 0. */
static void
test_gid_index_bound(void)
{
    REQUIRE(arena_open(&r));
    for (uint32_t i = 0; i <= UINT8_MAX; i++) {
        CHECK_ROW(i, vm_port_gid(vm_host_device(r.vm->host), i),
                  i ? VM_NO_GID : 0);
    }
}

static int
restart(uint64_t shared)
{
    struct vm_client *client = &r.driver->client;

    vm_driver_control(r.driver, DRV_CTL_RESET);
    vm_client_write32(client, DRV_BAR_REGS, DRV_REG_DSR_LOW, shared);
    vm_client_write32(client, DRV_BAR_REGS, DRV_REG_DSR_HIGH, shared >> 32);
    vm_client_write32(client, DRV_BAR_REGS, DRV_REG_IMR, 0);
    return vm_driver_control(r.driver, DRV_CTL_ACTIVATE);
}

static void
test_activation_bounds(void)
{
    const struct drv_command query = { 0, DRV_QUERY_PORT, .query = { 1 } };

    REQUIRE(arena_open(&r));
    conf_vm_stop_interrupts(r.vm);
    r.p.a->deaf = true;

    const struct drv_shared valid = *r.driver->shared;
    uint64_t dir = make_directory(9, 0);
    const struct {
        const char *cause;      /* For a command; NULL: it is accepted. */
        struct poke pokes[N_POKES];
    } rows[] = {
        { NULL,
          { SHARED(cq_ring.n_pages, 8), SHARED(cq_ring.directory, dir) } },
        { "not activated", { SHARED(cq_ring.n_pages, 9),
                             SHARED(cq_ring.directory, dir) } },
        { "not activated", { SHARED(async_ring.n_pages, 1) } },
        { "not activated", { SHARED(async_ring.directory, ARENA_HOLE) } },
        { "the slot is outside", { SHARED(command_slot, ARENA_HOLE) } },
        { "slot", { SHARED(response_slot, ARENA_HOLE) } },
    };

    for (size_t i = 0; i < N_OF(rows); i++) {
        *r.driver->shared = valid;
        poke_all(r.driver->shared, rows[i].pokes);
        restart(r.driver->slots->pages[0]);
        CHECK_ROW(i, rows[i].cause ? is_refused(&query, rows[i].cause)
                     : !vm_driver_command(r.driver, &query, NULL), true);
    }

    const struct vm_device *dev = vm_host_device(r.vm->host);
    r.driver->shared->driver_version = 99;
    CU_ASSERT(!restart(r.driver->slots->pages[0])
              && dev->common_version == dev->version);
    CU_ASSERT(restart(ARENA_HOLE) == EREMOTEIO
              && vm_host_has_logged(r.vm->host, "cannot write there")
              && vm_host_has_logged(r.vm->host, "cannot read there"));
    CU_ASSERT(vm_driver_control(r.driver, 3) == EREMOTEIO);
}

/* The SRQ's first receive has too many SGEs. */
static void
test_srq_bounds(void)
{
    struct drv_pd pd;
    struct drv_srq srq;
    struct drv_cq cq;
    struct drv_qp qp;
    const struct drv_qp_init init = { DRV_QP_RC, &cq, &cq, &srq, 4, 4 };
    const struct pvrdma_sq_wqe_hdr send = { .opcode = PVRDMA_WR_SEND };
    struct pvrdma_cqe cqe;
    uint8_t gid[16];

    fake_agent_gid(0, gid);
    REQUIRE(arena_open(&r) && !vm_driver_create_pd(&r.driver->kernel, &pd)
            && !vm_driver_create_srq(&pd, 4, 1, &srq)
            && !vm_driver_create_cq(&r.driver->kernel, 4, &cq)
            && !vm_driver_create_qp(&pd, &init, &qp)
            && !vm_driver_connect(&qp, gid, qp.qpn));
    ((struct pvrdma_rq_wqe_hdr *) vm_driver_next_free(&srq.ring))->num_sge = 9;
    vm_driver_produce(&srq.ring);
    vm_driver_post_send(&qp, &send, NULL);
    CONF_WHILE (conf_ms(2000), !vm_driver_poll(&cq, 1, &cqe)) {
        usleep(100);
    }
    CU_ASSERT(vm_host_has_logged(r.vm->host, "has 9 SGEs"));

    /* This QP has no ring of receives, whatever it has asked for. */
    const struct vm_qp *own = vm_table_get(&vm_host_device(r.vm->host)->qps,
                                           qp.handle);
    CU_ASSERT(!own->attr.cap.max_recv_sge && !vm_ring_indices(&own->rq));
}

/* The tables have no free handle, and then the device has no memory. */
static void
test_table_bounds(void)
{
    struct drv_pd pd, another;
    struct drv_srq srq;
    struct drv_cq cq;
    struct drv_mr mr;
    struct drv_qp qp;

    REQUIRE(arena_open(&r) && !vm_driver_create_pd(&r.driver->kernel, &pd));
    struct drv_cq *own = conf_vm_cq(r.vm, r.p.a->cq);
    const struct drv_qp_init init = { DRV_QP_RC, own, own, NULL, 4, 4 };
    struct vm_device *dev = vm_host_device(r.vm->host);
    struct vm_table *tables[] = { &dev->pds, &dev->cqs, &dev->srqs,
                                  &dev->qps, &dev->mrs };
    for (size_t i = 0; i < N_OF(tables); i++) {
        uint32_t first = tables[i]->first;

        tables[i]->first = tables[i]->size;
        CHECK_ROW(i, i == 0 ? vm_driver_create_pd(&r.driver->kernel, &another)
                     : i == 1 ? vm_driver_create_cq(&r.driver->kernel, 4, &cq)
                     : i == 2 ? vm_driver_create_srq(&pd, 4, 1, &srq)
                     : i == 3 ? vm_driver_create_qp(&pd, &init, &qp)
                     : vm_driver_create_dma_mr(&pd, &mr), EREMOTEIO);
        tables[i]->first = first;
    }

    uint64_t n_bytes = dev->n_bytes;
    dev->n_bytes = 2 * VM_BASE_BYTES;
    CU_ASSERT(vm_driver_create_cq(&r.driver->kernel, 4, &cq) == EREMOTEIO);
    dev->n_bytes = n_bytes;
}

static void
test_doorbell_bounds(void)
{
    REQUIRE(arena_open(&r));
    for (uint32_t offset = 0; offset <= 12; offset += 4) {
        vm_client_write32(&r.driver->client, DRV_BAR_UAR, offset, 0xffff);
    }
    CU_ASSERT(vm_host_count_logged(r.vm->host, "no CQ with") == 1
              && vm_host_count_logged(r.vm->host, "ignoring a door") == 3);
}

/* The device's main thread takes no message meanwhile. */
static void
test_inbox_bounds(void)
{
    static struct vm_device dev = { .wake_fd = -1 };

    REQUIRE(!gsi_init(&dev));
    gsi_ring(&dev);             /* For a QP 1 that is gone. */
    gsi_run(&dev);
    for (int i = 0; i <= 1024; i++) {
        gsi_handle_message(&dev, &(struct port_msg_cm) { .size = 0 });
    }
    CU_ASSERT(dev.gsi.n_inbox == 1024);
    gsi_uninit(&dev);
}

static void
deliver_mad(void)
{
    static const uint8_t zeros[256];

    gsi_deliver(vm_host_device(r.vm->host), zeros, zeros, zeros);
}

static void
test_mad_receive_bounds(void)
{
    enum { NONE = -1, SIZE = 296 };
    static const struct {
        uint32_t state, n_sge, length;
        int status;
    } rows[] = {
        { QPS_RTR, 1, SIZE, WC_SUCCESS },
        { QPS_RTR, 1, 2 * SIZE, WC_SUCCESS },
        { QPS_RTR, 1, SIZE - 1, WC_LOC_LEN_ERR },
        { QPS_RTR, 2, SIZE, WC_LOC_LEN_ERR },
        { QPS_RTR, 0, 0, NONE },
        { QPS_INIT, 1, SIZE, NONE },
        { QPS_ERR, 1, SIZE, WC_WR_FLUSH_ERR },
    };
    struct drv_pd pd;
    struct drv_mr dma;
    struct drv_cq cq;
    const struct drv_qp_init init = { DRV_QP_GSI, &cq, &cq, NULL, 4, 4 };

    REQUIRE(arena_open(&r) && !vm_driver_create_pd(&r.driver->kernel, &pd)
            && !vm_driver_create_dma_mr(&pd, &dma)
            && !vm_driver_create_cq(&r.driver->kernel, 4, &cq));
    deliver_mad();
    for (size_t i = 0; i < N_OF(rows); i++) {
        const struct drv_qp_attr attr = { .state = rows[i].state };
        const struct pvrdma_sge sge = {
            vm_ram_alloc(&r.driver->ram, PAGE)->pages[0], rows[i].length,
            dma.lkey,
        };
        struct pvrdma_cqe cqe = { .status = NONE };
        struct drv_qp qp;

        REQUIRE(!vm_driver_create_qp(&pd, &init, &qp));
        if (rows[i].n_sge) {
            CU_ASSERT(!vm_driver_post_recv(&qp, 1, &sge, 1));
            ((struct pvrdma_rq_wqe_hdr *) qp.recv.entries)->num_sge
                = rows[i].n_sge;
        }
        CU_ASSERT(!vm_driver_modify_qp(&qp, &attr, QP_STATE));
        deliver_mad();
        vm_driver_poll(&cq, 1, &cqe);
        CHECK_ROW(i, (int) cqe.status, rows[i].status);
        if (rows[i].state == QPS_ERR) {
            vm_driver_produce(&qp.recv);
            deliver_mad();
            CU_ASSERT(!vm_driver_poll(&cq, 1, &cqe)
                      || cqe.status == WC_WR_FLUSH_ERR);
        }
        CU_ASSERT(!vm_driver_destroy_qp(&qp));
    }
}

/* The guest rings for objects whose creation waits for the agent. */
static void
test_early_doorbells(void)
{
    REQUIRE(arena_open(&r));
    struct vm_device *dev = vm_host_device(r.vm->host);
    struct vm_qp qp = { .up.dev = dev, .type = ABI_QP_RC };
    struct vm_cq cq = { .up.dev = dev };

    vm_qp_doorbell(&qp, ABI_UAR_QP_SEND);
    vm_cq_doorbell(&cq, ABI_UAR_CQ_ARM);
    CU_ASSERT(conf_roundtrip(&r.p));
}

/* The indices of a ring are in the RAM, but its entries are not. */
static void
test_ring_bounds(void)
{
    union gsi_wqe wqe;
    struct vm_ring ring;
    uint64_t page = ARENA_HOLE;

    REQUIRE(arena_open(&r));
    const struct bus *bus = &vm_host_device(r.vm->host)->memory.bus;
    uint64_t indices = vm_ram_alloc(&r.driver->ram, PAGE)->pages[0];

    guest_memory_write(bus, indices, &(struct abi_indices) { .tail = 1 },
                       sizeof(struct abi_indices));
    vm_ring_init(&ring, bus, indices, &page, 4, 32);
    CU_ASSERT(vm_wqe_pull_recv(&ring, 1, &wqe.recv) == RING_BROKEN);

    /* Those of an SRQ are not. */
    struct drv_srq own;
    REQUIRE(!vm_driver_create_srq(&r.vm->pd, 4, 1, &own));
    struct vm_srq *srq = vm_table_get(&vm_host_device(r.vm->host)->srqs,
                                      own.handle);
    srq->ring.indices = ARENA_HOLE;
    CU_ASSERT(!srq->core->source->pull(srq->core, &wqe.recv)
              && !srq->core->source->count(srq->core));
}

/* The end of a PD takes only its own objects along. */
static void
test_pd_bounds(void)
{
    struct drv_pd pds[2];
    struct drv_srq srqs[2];

    REQUIRE(arena_open(&r));
    for (int i = 0; i < 2; i++) {
        REQUIRE(!vm_driver_create_pd(&r.driver->kernel, &pds[i])
                && !vm_driver_create_srq(&pds[i], 4, 1, &srqs[i]));
    }
    CU_ASSERT(!vm_driver_destroy(r.driver, DRV_DESTROY_PD, pds[0].handle));
    CU_ASSERT(!vm_driver_destroy(r.driver, DRV_DESTROY_SRQ, srqs[1].handle));
}

/* A refused change leaves the QP's address and its rings alone. */
static void
test_modify_bounds(void)
{
    const struct drv_qp_attr reset = { .state = QPS_RESET };
    uint8_t stranger[16] = { 0xfd, 9 };

    REQUIRE(arena_open(&r) && conf_roundtrip(&r.p));
    const struct vm_qp *qp = vm_table_get(&vm_host_device(r.vm->host)->qps,
                                          r.qp->handle);
    const struct abi_qp_attr before = qp->attr;

    CU_ASSERT(vm_driver_modify_qp(r.qp, &reset, QP_STATE | QP_AV));
    CU_ASSERT(!memcmp(&before.ah, &qp->attr.ah, sizeof before.ah));
    CU_ASSERT(vm_ring_index(&qp->sq) && conf_roundtrip(&r.p));
    CU_ASSERT(vm_driver_bind(r.driver, 1, stranger));
}

const struct conf_case vm_bound_cases[] = {
    CASE(test_modify_bounds, ON_VM | NOT_RELOADED),
    CASE(test_early_doorbells, ON_VM | NOT_RELOADED),
    CASE(test_ring_bounds, ON_VM | NOT_RELOADED),
    CASE(test_pd_bounds, ON_VM | NOT_RELOADED),
    CASE(test_doorbell_bounds, ON_VM | NOT_RELOADED | NOT_MAPPED),
    CASE(test_table_bounds, ON_VM | NOT_RELOADED),
    CASE(test_inbox_bounds, ON_VM),
    CASE(test_srq_bounds, ON_VM | NOT_RELOADED),
    CASE(test_mad_receive_bounds, ON_VM | NOT_RELOADED),
    CASE(test_command_bounds, ON_VM | NOT_RELOADED),
    CASE(test_mad_bounds, ON_VM | NOT_RELOADED),
    CASE(test_gid_index_bound, ON_VM | NOT_RELOADED),
    CASE(test_activation_bounds, ON_VM | NOT_RELOADED),
    { NULL },
};
