/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Doorbells that are mapped or signal: none is lost, and no sleeper is
 * forgotten. */

#include <sched.h>
#include <unistd.h>

#include "conformance/vm/vm-arena.h"

#define N_LOOPS 12              /* More than a round of the poller visits. */
#define DEPTH 16

/* A QP that is connected to itself, with a CQ of its own. */
struct loop {
    struct drv_cq cq;
    struct drv_qp qp;
    uint32_t n_due;             /* Completions that the guest has not taken. */
    bool asleep;                /* It waits for an event of 'cq'. */
};

struct guest {
    struct arena r;
    struct drv_context *context;
    struct drv_pd pd;
    struct loop loops[N_LOOPS];
};

static bool
open_loop(struct guest *g, struct loop *loop)
{
    const struct drv_qp_init init = { DRV_QP_RC, &loop->cq, &loop->cq, NULL,
                                      DEPTH, DEPTH, 1, true };
    uint8_t gid[16];

    *loop = (struct loop) { .n_due = 0 };
    fake_agent_gid(g->r.p.a->port, gid);
    return !vm_driver_create_cq(g->context, 2 * DEPTH, &loop->cq)
           && !vm_driver_create_qp(&g->pd, &init, &loop->qp)
           && !vm_driver_connect(&loop->qp, gid, loop->qp.qpn);
}

/* The loops belong to the guest's 'kernel', or else to a program. */
static bool
open_guest(struct guest *g, bool kernel)
{
    if (!arena_open(&g->r)) {
        return false;
    }
    g->context = kernel ? &g->r.driver->kernel : &g->r.vm->context;

    bool ok = !vm_driver_create_pd(g->context, &g->pd);
    for (int i = 0; ok && i < N_LOOPS; i++) {
        ok = open_loop(g, &g->loops[i]);
    }
    return ok;
}

/* Posts an empty WRITE, or else a receive and a SEND. */
static bool
post(struct loop *loop, bool write)
{
    const struct pvrdma_sq_wqe_hdr send = {
        .opcode = write ? PVRDMA_WR_RDMA_WRITE : PVRDMA_WR_SEND,
    };

    loop->n_due += write ? 1 : 2;
    return (write || !vm_driver_post_recv(&loop->qp, 0, NULL, 0))
           && !vm_driver_post_send(&loop->qp, &send, NULL);
}

/* Takes up to 'n' completions, and returns how many. */
static int
take(struct loop *loop, int n)
{
    struct pvrdma_cqe cqes[2 * DEPTH];
    int got = vm_driver_poll(&loop->cq, n, cqes);

    for (int i = 0; i < got; i++) {
        CU_ASSERT_EQUAL(cqes[i].status, WC_SUCCESS);
    }
    loop->n_due -= got;
    return got;
}

/* Polls until all loops have had their completions. */
static bool
take_all(struct guest *g)
{
    uint64_t deadline = clock_now_ns() + conf_ms(5000) * CLOCK_NS_PER_MS;

    for (struct loop *loop = g->loops; loop < g->loops + N_LOOPS; loop++) {
        while (loop->n_due && clock_now_ns() < deadline) {
            if (!take(loop, 2 * DEPTH)) {
                sched_yield();
            }
        }
        if (loop->n_due) {
            return false;
        }
    }
    return true;
}

/* The kernel's doorbells cause no exit, and each overwrites the last. */
static void
test_doorbells_overwrite_each_other(void)
{
    struct guest g;

    REQUIRE(open_guest(&g, true));
    uint64_t n_traps = atomic_load(&g.r.driver->n_traps);
    for (int round = 0; round < 50; round++) {
        usleep(round % 10 ? 0 : 3000);
        for (int i = 0; i < N_LOOPS; i++) {
            REQUIRE(post(&g.loops[(i * 5 + round) % N_LOOPS], round % 2));
        }
        REQUIRE(take_all(&g));
    }
    REQUIRE(atomic_load(&g.r.driver->n_traps) == n_traps);
    REQUIRE(!g.r.driver->uar.map == conf_mode->signals);
}

/* A send that precedes a command is executed before it. */
static void
test_doorbells_precede_commands(void)
{
    const struct drv_qp_attr drain = { .state = QPS_SQD };
    struct guest g;

    REQUIRE(open_guest(&g, true));
    for (int i = 0; i < N_LOOPS; i++) {
        REQUIRE(post(&g.loops[i], true) && take_all(&g));
        usleep(3000);
        REQUIRE(post(&g.loops[i], true));
        REQUIRE(!vm_driver_modify_qp(&g.loops[i].qp, &drain, QP_STATE));
        REQUIRE(take_all(&g));
    }
}

/* Queues come and go while the poller sweeps. */
static void
test_doorbells_of_destroyed_queues(void)
{
    struct guest g;

    REQUIRE(open_guest(&g, true));
    for (int round = 0; round < 60; round++) {
        struct loop *doomed = &g.loops[round * 7 % N_LOOPS];

        for (int i = 0; i < N_LOOPS; i++) {
            REQUIRE(post(&g.loops[i], true));
        }
        REQUIRE(!vm_driver_destroy_qp(&doomed->qp));
        REQUIRE(!vm_driver_destroy_cq(&doomed->cq));
        doomed->n_due = 0;
        REQUIRE(take_all(&g) && open_loop(&g, doomed));
    }
}

/* Wakes the loops whose CQs were notified.  Returns false if none was within
 * 'timeout_ms'. */
static bool
take_notices(struct guest *g, int timeout_ms)
{
    bool any = vm_driver_wait_irq(g->r.driver, DRV_VECTOR_CQ, timeout_ms);
    uint32_t handle = 0;

    while (vm_driver_consume(&g->r.driver->notice_ring, &handle)) {
        for (int i = 0; i < N_LOOPS; i++) {
            g->loops[i].asleep &= g->loops[i].cq.handle != handle;
        }
    }
    return any;
}

/* Each loop has a thread of the guest that posts, polls a little, or arms,
 * drains its CQ and sleeps.  Returns false if one that awaits a completion is
 * not woken. */
static bool
run_model(struct guest *g, uint32_t seed)
{
    for (int step = 0; step < (conf_is_long() ? 100000 : 5000); step++) {
        struct loop *loop = &g->loops[arena_random(&seed) % N_LOOPS];
        uint32_t r = arena_random(&seed) % 1000;

        if (r < 400 && loop->n_due < DEPTH - 1) {
            CU_ASSERT(post(loop, r % 2));
        } else if (r < 995 && loop->asleep) {
            for (int i = 0; loop->asleep && loop->n_due; i++) {
                if (i > 1000 || !take_notices(g, (int) conf_ms(3000))) {
                    return false;
                }
            }
        } else if (r < 700) {
            take(loop, 1 + r % 3);
        } else if (r < 995) {
            take_notices(g, 0);
            CU_ASSERT(!vm_driver_arm(&loop->cq, false));
            loop->asleep = !take(loop, 2 * DEPTH);
        } else {
            usleep(arena_random(&seed) % 12000);        /* Some sleeps. */
        }
    }
    return take_all(g);
}

static void
test_doorbells_wake_the_kernel(void)
{
    struct guest g;

    REQUIRE(open_guest(&g, true));
    conf_vm_stop_interrupts(g.r.vm);
    REQUIRE(run_model(&g, 1));
}

static void
test_doorbells_wake_a_program(void)
{
    struct guest g;

    REQUIRE(open_guest(&g, false));
    conf_vm_stop_interrupts(g.r.vm);
    REQUIRE(run_model(&g, 2));
}

/* The poller sleeps, and a doorbell that its page takes along is not lost. */
static void
test_doorbells_around_a_sleep(void)
{
    struct guest g;

    REQUIRE(open_guest(&g, true));
    struct vm_driver *driver = g.r.driver;
    for (int i = 0; i < 2 * N_LOOPS; i++) {
        uint64_t n_faults = driver->n_faults;

        driver->loses_doorbells = i % 2;
        for (int ms = 8; driver->n_faults == n_faults; ms *= 2) {
            REQUIRE(ms < (int) conf_ms(10000));
            usleep(ms * 1000);
            REQUIRE(post(&g.loops[i / 2], true) && take_all(&g));
        }
    }
    driver->loses_doorbells = false;
}

/* Nonsense in the mapped pages can only hide the guest's own doorbells. */
static void
test_doorbells_scribbled(void)
{
    struct scribbler scribblers[2];
    struct guest g;

    REQUIRE(open_guest(&g, true));
    uint8_t *pages = g.r.driver->uar.map;
    size_t second = conf_mode->doorbells == DOORBELLS_POLLED
                    ? g.r.vm->context.uar_page * PAGE : 0;
    scribbler_start(&scribblers[0], pages, 16, 1);
    scribbler_start(&scribblers[1], pages + second, 16, 2);
    for (int i = 0; i < 20; i++) {
        CU_ASSERT(post(&g.loops[i % N_LOOPS], true));
        CU_ASSERT(arena_witness_works(&g.r));
    }
    scribbler_stop(&scribblers[0]);
    scribbler_stop(&scribblers[1]);
    REQUIRE(post(&g.loops[0], true) && take_all(&g));
    REQUIRE(conf_roundtrip(&g.r.p));
}

const struct conf_case vm_doorbell_cases[] = {
    CASE(test_doorbells_overwrite_each_other, ON_WATCHED_VM),
    CASE(test_doorbells_precede_commands, ON_WATCHED_VM),
    CASE(test_doorbells_of_destroyed_queues, ON_WATCHED_VM),
    CASE(test_doorbells_wake_the_kernel, ON_VM),
    CASE(test_doorbells_wake_a_program, ON_VM),
    CASE(test_doorbells_around_a_sleep, ON_MAPPED_VM),
    CASE(test_doorbells_scribbled, RACING(ON_MAPPED_VM)),
    { 0 },
};
