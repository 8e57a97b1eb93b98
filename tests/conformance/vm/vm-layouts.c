/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The device finds each entry of a ring where the ring's writer has put it.
 *
 * No command has the distance between entries: the writer and the device each
 * derive it from the SGE count.  Each case is a writer.  It makes QPs for all
 * counts, which send numbered messages to themselves.  In a mode that reloads,
 * the device is saved and loaded while their rings have entries. */

#include <sched.h>
#include <stdio.h>
#include <string.h>

#include "conformance/vm/vm-arena.h"

#define MAX_SGE 32              /* The device's; the cases check it. */
#define MESSAGE_SIZE ((size_t) 3 * MAX_SGE)
#define SHORT_DEPTH 4
#define MAX_BATCH 64            /* Messages of a QP at a time. */
#define BUF_SIZE (MESSAGE_SIZE * 2 * MAX_BATCH)

/* A QP that is connected to itself. */
struct loop {
    struct drv_qp qp;
    struct drv_srq srq;
    struct drv_ring *recv;      /* That of 'qp' or of 'srq'. */
    uint32_t n_posted;          /* Receives so far. */
    uint32_t n_done;            /* Messages that have been compared. */
};

static struct {
    struct conf_ep *ep;
    struct drv_context context; /* Of a provider. */
    struct drv_pd pd;
    struct drv_mr mr;           /* Of the endpoint's buffer. */
    struct drv_cq send_cq, recv_cq;
    struct loop loops[(1 + MAX_SGE) * 4];
    size_t n_loops;
} g;

/* Returns a depth that fills more than two pages with entries of 'header'
 * bytes and 'n_sge' SGEs. */
static uint32_t
long_depth(size_t header, uint32_t n_sge)
{
    return 2 * PAGE / (header + n_sge * sizeof(struct pvrdma_sge)) + 1;
}

static bool
add_loop(uint32_t send_sge, uint32_t recv_sge, bool is_long, bool shared)
{
    struct loop *loop = &g.loops[g.n_loops++];
    struct drv_qp_init init = {
        .type = DRV_QP_RC, .send_cq = &g.send_cq, .recv_cq = &g.recv_cq,
        .srq = shared ? &loop->srq : NULL, .sig_all = true,
        .max_send_wr = SHORT_DEPTH, .max_recv_wr = SHORT_DEPTH,
        .max_send_sge = send_sge, .max_recv_sge = recv_sge,
    };
    uint8_t gid[16];

    if (is_long) {
        init.max_send_wr = long_depth(sizeof(struct pvrdma_sq_wqe_hdr),
                                      send_sge);
        init.max_recv_wr = long_depth(sizeof(struct pvrdma_rq_wqe_hdr),
                                      recv_sge);
    }
    *loop = (struct loop) { .recv = shared ? &loop->srq.ring
                                           : &loop->qp.recv };
    fake_agent_gid(g.ep->port, gid);
    if ((shared && vm_driver_create_srq(&g.pd, init.max_recv_wr, recv_sge,
                                        &loop->srq))
        || vm_driver_create_qp(&g.pd, &init, &loop->qp)
        || vm_driver_connect(&loop->qp, gid, loop->qp.qpn)) {
        printf("(no QP with %u and %u SGEs) ", send_sge, recv_sge);
        return false;
    }
    return true;
}

/* Returns the buffer that message 'number' is sent from or received in. */
static uint8_t *
slot_of(uint32_t number, bool is_recv)
{
    return g.ep->buf + (number % MAX_BATCH * 2 + is_recv) * MESSAGE_SIZE;
}

/* Cuts 'slot' into 'n' SGEs, from its end to its start, so that the order of
 * the SGEs matters.  With 'message', also scatters that over them. */
static void
cut(uint8_t *slot, uint32_t n, struct pvrdma_sge *sges, const uint8_t *message)
{
    for (size_t i = 0; i < n; i++) {
        size_t start = i * MESSAGE_SIZE / n;
        size_t end = (i + 1) * MESSAGE_SIZE / n;
        uint8_t *at = slot + MESSAGE_SIZE - end;

        sges[i] = (struct pvrdma_sge) {
            .addr = (uintptr_t) at, .length = end - start, .lkey = g.mr.lkey,
        };
        if (message) {
            memcpy(at, message + start, end - start);
        }
    }
}

/* Writes message 'number' of 'loop' to 'slot', as 'ring' scatters it. */
static void
fill(uint8_t *slot, const struct loop *loop, uint32_t number,
     const struct drv_ring *ring)
{
    struct pvrdma_sge sges[MAX_SGE];
    uint8_t message[MESSAGE_SIZE];

    conf_fill(message, sizeof message, loop->qp.handle << 16 | number);
    cut(slot, ring->max_sge, sges, message);
}

/* Posts receives for up to 'n' messages, as far as both rings have room. */
static bool
post_receives(struct loop *loop, uint32_t n)
{
    for (uint32_t i = 0; i < n && i < loop->qp.send.n_entries
                         && i < loop->recv->n_entries; i++) {
        uint32_t number = loop->n_posted++;
        uint32_t n_sge = loop->recv->max_sge;
        struct pvrdma_sge sges[MAX_SGE];

        cut(slot_of(number, true), n_sge, sges, NULL);
        if (loop->recv == &loop->qp.recv
            ? vm_driver_post_recv(&loop->qp, number, sges, n_sge)
            : vm_driver_post_srq(&loop->srq, number, sges, n_sge)) {
            return false;
        }
    }
    return true;
}

/* Returns true if the next completion of 'cq' is that of message 'number'. */
static bool
completes(struct drv_cq *cq, const struct loop *loop, uint32_t number)
{
    struct pvrdma_cqe cqe = { .status = PVRDMA_WC_GENERAL_ERR };

    CONF_WHILE (conf_ms(2000), !vm_driver_poll(cq, 1, &cqe)) {
        sched_yield();
    }
    return cqe.status == PVRDMA_WC_SUCCESS && cqe.wr_id == number
           && cqe.qp == loop->qp.handle
           && (cq == &g.send_cq || cqe.byte_len == MESSAGE_SIZE);
}

/* Sends a message for each posted receive, and compares what arrives. */
static bool
exchange(struct loop *loop)
{
    struct drv_qp *qp = &loop->qp;
    bool ok = true;

    for (uint32_t i = loop->n_done; ok && i < loop->n_posted; i++) {
        const struct pvrdma_sq_wqe_hdr send = {
            .wr_id = i, .num_sge = qp->send.max_sge, .opcode = PVRDMA_WR_SEND,
        };
        struct pvrdma_sge sges[MAX_SGE];

        memset(slot_of(i, true), 0, MESSAGE_SIZE);
        fill(slot_of(i, false), loop, i, &qp->send);
        cut(slot_of(i, false), send.num_sge, sges, NULL);
        ok = !vm_driver_queue_send(qp, &send, sges);
    }
    ok = ok && !vm_driver_ring_send(qp);
    while (ok && loop->n_done < loop->n_posted) {
        uint32_t i = loop->n_done++;
        uint8_t expected[MESSAGE_SIZE];

        fill(expected, loop, i, loop->recv);
        ok = completes(&g.recv_cq, loop, i) && completes(&g.send_cq, loop, i)
             && !memcmp(slot_of(i, true), expected, sizeof expected);
    }
    if (!ok) {
        printf("(message %u with %u and %u SGEs) ", loop->n_done,
               qp->send.max_sge, loop->recv->max_sge);
    }
    return ok;
}

/* Exchanges messages until both rings of 'loop' have wrapped. */
static bool
wrap(struct loop *loop)
{
    bool ok = exchange(loop);

    while (ok && (loop->n_done <= loop->qp.send.n_entries
                  || loop->n_done <= loop->recv->n_entries)) {
        ok = post_receives(loop, MAX_BATCH) && exchange(loop);
    }
    return ok;
}

static bool
reload(struct conf_vm *vm)
{
    pthread_mutex_lock(&vm->mutex);
    int error = vm_host_reload(vm->host, NULL, NULL);
    conf_vm_follow(vm);
    pthread_mutex_unlock(&vm->mutex);
    return !error;
}

static void
check_writer(bool is_kernel, bool rounds_sges)
{
    g.ep = conf_ep_open(0, BUF_SIZE);
    g.n_loops = 0;
    REQUIRE(g.ep);

    struct vm_driver *d = g.ep->vm->driver;
    struct drv_context *context = is_kernel ? &d->kernel : &g.context;
    REQUIRE(d->shared->caps.max_sge == MAX_SGE
            && d->shared->caps.max_srq_sge == MAX_SGE);
    REQUIRE(!vm_driver_create_context(d, &g.context));
    g.context.rounds_sges = rounds_sges;
    REQUIRE(!vm_driver_create_pd(context, &g.pd)
            && !vm_driver_create_mr(&g.pd, g.ep->buf, BUF_SIZE,
                                    IBV_ACCESS_LOCAL_WRITE, &g.mr)
            && !vm_driver_create_cq(context, MAX_BATCH, &g.send_cq)
            && !vm_driver_create_cq(context, MAX_BATCH, &g.recv_cq));

    /* The counts of a QP differ, so that one cannot stand for the other.  The
     * kernel has no SRQs of its own. */
    for (uint32_t n = 0; n <= MAX_SGE; n++) {
        uint32_t other = (n + 7) % (MAX_SGE + 1);

        REQUIRE(add_loop(n, other, false, false)
                && add_loop(n, other, true, false));
        REQUIRE(is_kernel || (add_loop(n, other, false, true)
                              && add_loop(n, other, true, true)));
    }
    for (struct loop *loop = g.loops; loop < g.loops + g.n_loops; loop++) {
        REQUIRE(post_receives(loop, SHORT_DEPTH - 1) && exchange(loop)
                && post_receives(loop, SHORT_DEPTH));
    }
    REQUIRE(!conf_mode->reloads || reload(g.ep->vm));
    for (struct loop *loop = g.loops; loop < g.loops + g.n_loops; loop++) {
        REQUIRE(wrap(loop));
    }
}

static void
test_rings_of_the_kernel(void)
{
    check_writer(true, false);
}

static void
test_rings_of_the_provider(void)
{
    check_writer(false, false);
}

static void
test_rings_of_an_early_provider(void)
{
    check_writer(false, true);
}

/* Paths and doorbells do not change how rings are read. */
#define WHERE (ON_VM | NOT_DIRECT | NOT_MAPPED)

const struct conf_case vm_layout_cases[] = {
    CASE(test_rings_of_the_kernel, WHERE),
    CASE(test_rings_of_the_provider, WHERE),
    CASE(test_rings_of_an_early_provider, WHERE),
    { NULL },
};
