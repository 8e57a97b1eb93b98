/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A VM's interrupts and doorbells: how many there are, and what happens when
 * the guest does not read its rings. */

#include <sched.h>

#include "conformance/vm/vm-arena.h"

/* What Linux's masks leave of three pages. */
#define N_NOTICES 1024
#define N_EVENTS 512

/* Gives the guest a connection of its kernel, with a CQ 'cq' of its own. */
static bool
connect_kernel(struct arena *r, uint32_t depth, struct drv_pd *pd,
               struct drv_cq *cq, struct drv_qp *qp)
{
    const struct drv_qp_init init = { DRV_QP_RC, cq, cq, NULL, 64, 1, 1,
                                      false };
    struct conf_opts opts = conf_default_opts();
    struct qp *peer = conf_qp_create(r->p.b, NULL);
    uint8_t gid[16];

    opts.psn = 0;
    fake_agent_gid(r->p.b->port, gid);
    return peer && !vm_driver_create_pd(&r->driver->kernel, pd)
           && !vm_driver_create_cq(&r->driver->kernel, depth, cq)
           && !vm_driver_create_qp(pd, &init, qp)
           && !vm_driver_connect(qp, gid, peer->qpn)
           && conf_connect(peer, r->p.a->port, qp->qpn, &opts);
}

static uint32_t
n_entries_in(const struct drv_ring *ring)
{
    uint32_t n = ring->n_entries & -ring->n_entries;    /* As above. */

    return (atomic_load(ring->tail) - atomic_load(ring->head)) & (2 * n - 1);
}

/* Returns true if 'ring' has 'n' entries within two seconds. */
static bool
fills_to(const struct drv_ring *ring, uint32_t n)
{
    CONF_WHILE (conf_ms(2000), n_entries_in(ring) != n) {
        sched_yield();
    }
    return n_entries_in(ring) == n;
}

/* Posts 'n' signaled, empty WRITEs with one doorbell. */
static bool
post_batch(struct drv_qp *qp, uint32_t n)
{
    const struct pvrdma_sq_wqe_hdr send = {
        .opcode = PVRDMA_WR_RDMA_WRITE, .send_flags = IBV_SEND_SIGNALED,
    };

    for (uint32_t i = 0; i < n; i++) {
        if (vm_driver_queue_send(qp, &send, NULL)) {
            return false;
        }
    }
    return !vm_driver_ring_send(qp);
}

/* Returns how often 'vector' was raised, once the core is done with it. */
static uint64_t
n_raised(const struct arena *r, enum drv_vector vector)
{
    device_quiesce(r->p.a->device);
    return vm_driver_wait_irq(r->driver, vector, 0);
}

static void
test_guest_one_interrupt_per_batch(void)
{
    enum { BATCH = 64 };
    struct pvrdma_cqe cqes[BATCH];
    struct arena r;
    struct drv_pd pd;
    struct drv_cq cq;
    struct drv_qp qp;

    REQUIRE(arena_open(&r) && connect_kernel(&r, BATCH, &pd, &cq, &qp));
    conf_vm_stop_interrupts(r.vm);
    for (int round = 0; round < 20; round++) {
        bool armed = round % 2;
        uint32_t handle;

        REQUIRE(!armed || !vm_driver_arm(&cq, false));
        REQUIRE(post_batch(&qp, BATCH) && fills_to(&cq.ring, BATCH));
        REQUIRE(n_raised(&r, DRV_VECTOR_CQ) == armed);
        REQUIRE(n_entries_in(&r.driver->notice_ring) == armed);
        REQUIRE(!armed || (vm_driver_consume(&r.driver->notice_ring, &handle)
                           && handle == cq.handle));
        REQUIRE(vm_driver_poll(&cq, BATCH, cqes) == BATCH);
    }
}

/* Arming gives an event at once only if the ring has changed since the last,
 * whether a completion or an arm caused that one. */
static void
test_guest_arms_again(void)
{
    struct pvrdma_cqe cqe;
    struct arena r;
    struct drv_pd pd;
    struct drv_cq cq;
    struct drv_qp qp;

    REQUIRE(arena_open(&r) && connect_kernel(&r, 4, &pd, &cq, &qp));
    conf_vm_stop_interrupts(r.vm);
    REQUIRE(post_batch(&qp, 2) && fills_to(&cq.ring, 2));
    REQUIRE(!vm_driver_arm(&cq, false) && n_raised(&r, DRV_VECTOR_CQ) == 1);

    /* A program that sleeps without having taken all, as UCX may. */
    REQUIRE(vm_driver_consume(&cq.ring, &cqe));
    REQUIRE(!vm_driver_arm(&cq, false) && n_raised(&r, DRV_VECTOR_CQ) == 1);

    /* As many entries as at the last event, but another one. */
    REQUIRE(vm_driver_consume(&cq.ring, &cqe));
    REQUIRE(post_batch(&qp, 1) && fills_to(&cq.ring, 1));
    REQUIRE(!vm_driver_arm(&cq, false) && n_raised(&r, DRV_VECTOR_CQ) == 1);

    for (uint32_t n = 2; n <= 3; n++) {
        REQUIRE(!vm_driver_arm(&cq, false) && !n_raised(&r, DRV_VECTOR_CQ));
        REQUIRE(post_batch(&qp, 1) && fills_to(&cq.ring, n));
        REQUIRE(n_raised(&r, DRV_VECTOR_CQ) == 1);
    }
}

/* With polled doorbells a program causes no exit, and is woken although its
 * polls overwrite its arms. */
static void
test_guest_program_doorbells(void)
{
    struct arena r;
    struct wc wc;

    REQUIRE(arena_open(&r));
    conf_vm_stop_interrupts(r.vm);
    for (int i = 0; i < 50; i++) {
        uint32_t handle;

        REQUIRE(!conf_recv(r.p.qa, 1, r.p.a->buf, 64));
        REQUIRE(!conf_arm(r.p.a, r.p.a->cq, false));
        REQUIRE(!conf_poll(r.p.a, r.p.a->cq, 1, &wc));
        REQUIRE(!conf_post(r.p.qb, &(struct conf_wr) { .opcode = WR_SEND }));
        REQUIRE(vm_driver_wait_irq(r.driver, DRV_VECTOR_CQ,
                                   (int) conf_ms(1000)) == 1);
        REQUIRE(vm_driver_consume(&r.driver->notice_ring, &handle));
        REQUIRE(conf_poll(r.p.a, r.p.a->cq, 1, &wc) == 1);
    }
    REQUIRE(!atomic_load(&r.driver->n_traps)
            == (conf_mode->doorbells == DOORBELLS_POLLED));
}

/* An interrupt that is masked comes when the mask is lifted. */
static void
test_guest_masks_interrupts(void)
{
    struct arena r;
    struct drv_pd pd;
    struct drv_cq cq;
    struct drv_qp qp;

    REQUIRE(arena_open(&r) && connect_kernel(&r, 4, &pd, &cq, &qp));
    conf_vm_stop_interrupts(r.vm);
    REQUIRE(!vm_client_write32(&r.driver->client, DRV_BAR_REGS, DRV_REG_IMR,
                               UINT32_MAX));
    REQUIRE(!vm_driver_arm(&cq, false) && post_batch(&qp, 1));
    REQUIRE(fills_to(&r.driver->notice_ring, 1));
    REQUIRE(!n_raised(&r, DRV_VECTOR_CQ));
    REQUIRE(!vm_client_write32(&r.driver->client, DRV_BAR_REGS, DRV_REG_IMR,
                               0));
    REQUIRE(n_raised(&r, DRV_VECTOR_CQ) == 1);
}

/* The same for Bus Master Enable. */
static void
test_guest_interrupts_need_bus_master(void)
{
    struct arena r;
    struct drv_pd pd;
    struct drv_cq cq;
    struct drv_qp qp;

    REQUIRE(arena_open(&r) && connect_kernel(&r, 4, &pd, &cq, &qp));
    conf_vm_stop_interrupts(r.vm);
    REQUIRE(!vm_client_write32(&r.driver->client, DRV_BAR_REGS, DRV_REG_IMR,
                               UINT32_MAX));
    REQUIRE(!vm_driver_arm(&cq, false) && post_batch(&qp, 1));
    REQUIRE(fills_to(&r.driver->notice_ring, 1));
    REQUIRE(!vm_driver_set_master(r.driver, false));
    REQUIRE(!vm_client_write32(&r.driver->client, DRV_BAR_REGS, DRV_REG_IMR,
                               0));
    REQUIRE(!n_raised(&r, DRV_VECTOR_CQ));
    REQUIRE(!vm_driver_set_master(r.driver, true));
    REQUIRE(n_raised(&r, DRV_VECTOR_CQ) == 1);
}

/* A full CQ keeps its entries, reports an error and fails its QP. */
static void
test_guest_never_polls(void)
{
    struct drv_qp_attr attr;
    struct arena r;
    struct drv_pd pd;
    struct drv_cq cq;
    struct drv_qp qp;

    REQUIRE(arena_open(&r) && connect_kernel(&r, 16, &pd, &cq, &qp));
    REQUIRE(post_batch(&qp, 16) && fills_to(&cq.ring, 16));
    REQUIRE(!atomic_load(&r.p.a->n_async));
    REQUIRE(post_batch(&qp, 48));
    REQUIRE(conf_until(&r.p.a->async[EVENT_CQ_ERR], 1, conf_ms(1000)));
    REQUIRE(conf_until(&r.p.a->async[EVENT_QP_FATAL], 1, conf_ms(1000)));
    REQUIRE(!vm_driver_query_qp(&qp, &attr) && attr.state == QPS_ERR);
    REQUIRE(n_entries_in(&cq.ring) == 16);
    REQUIRE(conf_roundtrip(&r.p) && arena_witness_works(&r));
}

/* A notification that finds its ring full comes when there is room. */
static void
test_guest_never_reads_notices(void)
{
    struct drv_cq cqs[2];
    struct drv_qp qps[2];
    struct drv_pd pds[2];
    uint32_t handle = 0;
    struct arena r;

    REQUIRE(arena_open(&r));
    conf_vm_stop_interrupts(r.vm);
    for (int i = 0; i < 2; i++) {
        REQUIRE(connect_kernel(&r, 4, &pds[i], &cqs[i], &qps[i]));
        REQUIRE(post_batch(&qps[i], 1) && fills_to(&cqs[i].ring, 1));
    }

    /* Arming a CQ that has a new entry notifies at once. */
    struct drv_ring *ring = &r.driver->notice_ring;
    for (int i = 0; i < N_NOTICES + 100; i++) {
        struct pvrdma_cqe cqe;

        REQUIRE(!vm_driver_arm(&cqs[0], false));
        REQUIRE(vm_driver_consume(&cqs[0].ring, &cqe));
        REQUIRE(post_batch(&qps[0], 1) && fills_to(&cqs[0].ring, 1));
    }
    REQUIRE(!vm_driver_arm(&cqs[1], false));
    REQUIRE(n_entries_in(ring) == N_NOTICES);
    REQUIRE(arena_witness_works(&r));

    for (int i = 0; i < N_NOTICES; i++) {
        REQUIRE(vm_driver_consume(ring, &handle) && handle == cqs[0].handle);
    }
    REQUIRE(fills_to(ring, 2));
    REQUIRE(vm_driver_consume(ring, &handle) && handle == cqs[0].handle);
    REQUIRE(vm_driver_consume(ring, &handle) && handle == cqs[1].handle);
}

/* Events that find their ring full are lost and logged; the others stay. */
static void
test_guest_never_reads_events(void)
{
    const struct drv_qp_attr drain = { .state = QPS_SQD,
                                       .en_sqd_async_notify = 1 };
    const struct drv_qp_attr resume = { .state = QPS_RTS };
    struct drv_event event;
    struct arena r;

    REQUIRE(arena_open(&r));
    conf_vm_stop_interrupts(r.vm);
    for (uint32_t i = 1; i <= N_EVENTS + 10; i++) {
        REQUIRE(!vm_driver_modify_qp(r.qp, &drain,
                                     QP_STATE | QP_EN_SQD_ASYNC_NOTIFY));
        REQUIRE(fills_to(&r.driver->async_ring, i < N_EVENTS ? i : N_EVENTS));
        REQUIRE(!vm_driver_modify_qp(r.qp, &resume, QP_STATE));
    }
    REQUIRE(vm_host_has_logged(r.vm->host, "does not read its event ring"));
    for (int i = 0; i < N_EVENTS; i++) {
        REQUIRE(vm_driver_consume(&r.driver->async_ring, &event));
        REQUIRE(event.type == EVENT_SQ_DRAINED && event.info == r.qp->handle);
    }
    REQUIRE(!vm_driver_consume(&r.driver->async_ring, &event));
    REQUIRE(conf_roundtrip(&r.p) && arena_witness_works(&r));
}

const struct conf_case vm_event_cases[] = {
    CASE(test_guest_one_interrupt_per_batch, ON_ANY_VM | NOT_MAPPED),
    CASE(test_guest_arms_again, ON_ANY_VM | NOT_MAPPED),
    CASE(test_guest_program_doorbells, ON_ANY_VM),
    CASE(test_guest_masks_interrupts, ON_VM),
    CASE(test_guest_interrupts_need_bus_master, ON_VM),
    CASE(test_guest_never_polls, ON_VM),
    CASE(test_guest_never_reads_notices, ON_VM | NOT_MAPPED),
    CASE(test_guest_never_reads_events, ON_VM),
    { 0 },
};
