/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Two guests' kernels that take no time of their own.
 *
 * The initiator registers the pages of each I/O and sends a command.  The
 * target moves the data by RDMA, with an SGE for each page, and answers by
 * SEND with invalidate.  A write of one page travels with its command.  No two
 * pages of a buffer are neighbours. */

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>

#include "base/clock.h"
#include "bench/nvme/load.h"
#include "support/vm-driver.h"

#define MAX_SGE 32U
#define QUEUES_PER_CQ 7         /* As in Linux's pool, with one vector. */
#define MAX_SLOTS 1024

/* Of each guest.  A page is a mapping, of which a process may have 65,530. */
#define COLD_SIZE (64U << 20)

/* What this program puts into a command.  A response has 'slot' alone. */
struct command {
    uint32_t slot;
    uint32_t key;
    uint64_t addr;
};

/* An I/O that can be under way, and one receive. */
struct slot {
    struct queue *queue;
    struct vm_buffer *data;
    struct command *in, *out;
    uint64_t in_addr, out_addr; /* On the bus. */
    struct drv_mr mr;           /* The initiator's. */
    int n_awaited;              /* Completions, at the initiator. */
    struct command command;     /* The target's copy. */
    const uint8_t *placed;      /* Where the target has the data. */
    uint64_t due_ns;            /* When the target's disk has done it. */
};

struct queue {
    struct guest *guest;
    struct drv_cq cq;           /* Of every QUEUES_PER_CQ'th queue. */
    struct drv_qp qp;
};

struct guest {
    struct vm_driver *driver;
    uint8_t gid[16];
    struct drv_pd pd;
    struct drv_mr dma;
    struct queue *queues;
    struct slot *slots;         /* Slot i belongs to queue i % n_queues. */

    /* A ring of the buffers that no slot has, for cold pages. */
    struct vm_buffer *spares[COLD_SIZE / PAGE];
    size_t n_spares, oldest_spare;
};

static struct guest guests[N_SIDES];
static struct work work;
static bool in_capsule;         /* The data travel with the command. */
static bool compares;
static uint64_t n_unsubmitted, n_unfinished;

/* The target's I/Os that its disk has. */
static struct slot *at_disk[MAX_SLOTS];
static size_t n_at_disk;

static struct pvrdma_sge
piece(const struct slot *s, uint64_t addr, uint32_t size)
{
    return (struct pvrdma_sge) { addr, size, s->queue->guest->dma.lkey };
}

static void
post_receive(struct slot *s)
{
    const struct pvrdma_sge sges[] = { piece(s, s->in_addr, COMMAND_SIZE),
                                       piece(s, s->data->pages[0], PAGE) };

    must(vm_driver_post_recv(&s->queue->qp, (uintptr_t) s, sges,
                             s->queue->guest == &guests[TARGET] ? 2 : 1),
         "a receive");
}

/* Gives 'buffer' pages as a page cache that fills the RAM takes them. */
static void
take_fresh_pages(const struct vm_ram *ram, struct vm_buffer *buffer)
{
    static size_t n_taken;

    for (size_t i = 0; i < buffer->n_pages; i++) {
        must(n_taken < ram->n_free ? 0 : ENOMEM, "fresh pages");

        uint64_t at = (uint64_t) ram->free_pages[n_taken++] * PAGE;
        buffer->pages[i] = vm_ram_bank_addr(at / ram->bank_size)
                           + at % ram->bank_size;
    }
}

/* Gives 's' its buffer for the next I/O, and new data if they are compared. */
static void
fill(struct slot *s)
{
    static uint64_t serial;
    struct guest *g = s->queue->guest;

    if (g->n_spares) {
        struct vm_buffer *used = s->data;

        s->data = g->spares[g->oldest_spare];
        g->spares[g->oldest_spare] = used;
        g->oldest_spare = (g->oldest_spare + 1) % g->n_spares;
    }
    if (work.is_fresh && !compares && g == &guests[INITIATOR]) {
        take_fresh_pages(&g->driver->ram, s->data);
    }
    for (size_t i = 0; compares && i < work.size; i += sizeof serial) {
        serial++;
        memcpy(s->data->va + i, &serial, sizeof serial);
    }
}

/* The initiator. */

static void
submit(struct slot *s)
{
    const struct pvrdma_sge sges[] = { piece(s, s->out_addr, COMMAND_SIZE),
                                       piece(s, s->data->pages[0], PAGE) };
    const struct pvrdma_sq_wqe_hdr send = {
        .wr_id = (uintptr_t) s, .num_sge = 1 + in_capsule,
        .opcode = PVRDMA_WR_SEND, .send_flags = IBV_SEND_SIGNALED,
    };

    n_unsubmitted--;
    fill(s);
    if (!in_capsule) {
        struct pvrdma_sq_wqe_hdr reg = vm_driver_reg_buffer(
            &s->mr, s->data, IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_READ
            | IBV_ACCESS_REMOTE_WRITE, s->mr.rkey + 1);

        reg.send_flags = 0;
        must(vm_driver_queue_send(&s->queue->qp, &reg, NULL), "REG_MR");
    }
    *s->out = (struct command) { s - guests[INITIATOR].slots, s->mr.rkey,
                                 (uintptr_t) s->data->va };
    s->n_awaited = 2;
    must(vm_driver_post_send(&s->queue->qp, &send, sges), "a command");
}

static void
complete_at_initiator(struct slot *s, const struct pvrdma_cqe *cqe)
{
    if (cqe->opcode == PVRDMA_WC_RECV) {
        uint32_t index = s->in->slot;

        post_receive(s);
        s = &guests[INITIATOR].slots[index];
        if (compares && memcmp(s->data->va, guests[TARGET].slots[index].placed,
                               work.size) != 0) {
            fail(EBADMSG, "the data");
        }
    }
    if (!--s->n_awaited) {
        n_unfinished--;
        if (n_unsubmitted) {
            submit(s);
        }
    }
}

/* The target. */

static void
queue_transfer(struct slot *s)
{
    fill(s);
    for (uint32_t first = 0; first < s->data->n_pages; first += MAX_SGE) {
        uint32_t n = MIN(MAX_SGE, s->data->n_pages - first);
        const struct pvrdma_sq_wqe_hdr send = {
            .wr_id = (uintptr_t) s, .num_sge = n,
            .opcode = work.writes ? PVRDMA_WR_RDMA_READ : PVRDMA_WR_RDMA_WRITE,
            .send_flags = work.writes && first + n == s->data->n_pages
                          ? IBV_SEND_SIGNALED : 0,
            .wr.rdma = { s->command.addr + (uint64_t) first * PAGE,
                         s->command.key },
        };
        struct pvrdma_sge sges[MAX_SGE];

        for (uint32_t i = 0; i < n; i++) {
            sges[i] = piece(s, s->data->pages[first + i], PAGE);
        }
        must(vm_driver_queue_send(&s->queue->qp, &send, sges), "a transfer");
    }
}

static void
respond(struct slot *s)
{
    const struct pvrdma_sge sge = piece(s, s->out_addr, RESPONSE_SIZE);
    const struct pvrdma_sq_wqe_hdr send = {
        .num_sge = 1, .send_flags = IBV_SEND_SIGNALED,
        .opcode = in_capsule ? PVRDMA_WR_SEND : PVRDMA_WR_SEND_WITH_INV,
        .ex.invalidate_rkey = s->command.key,
    };

    s->out->slot = s->command.slot;
    must(vm_driver_post_send(&s->queue->qp, &send, &sge), "a response");
}

static void
leave_disk(struct slot *s)
{
    if (!work.writes) {
        queue_transfer(s);
        s->placed = s->data->va;
    }
    respond(s);
}

/* The disk takes from half to one and a half times its mean. */
static void
enter_disk(struct slot *s)
{
    static uint64_t n;

    if (work.disk_ns && !compares) {
        s->due_ns = clock_now_ns() + work.disk_ns / 2
                    + n++ * 2654435761U % work.disk_ns;
        at_disk[n_at_disk++] = s;
    } else {
        leave_disk(s);
    }
}

/* Returns the nanoseconds until the disk ends its next I/O, or 0 for none. */
uint64_t
guests_run_disk(void)
{
    uint64_t now_ns = n_at_disk ? clock_now_ns() : 0, next_ns = UINT64_MAX;

    for (size_t i = n_at_disk; i-- > 0;) {
        if (at_disk[i]->due_ns <= now_ns) {
            leave_disk(at_disk[i]);
            at_disk[i] = at_disk[--n_at_disk];
        } else {
            next_ns = MIN(next_ns, at_disk[i]->due_ns);
        }
    }
    return n_at_disk ? next_ns - now_ns : 0;
}

static void
complete_at_target(struct slot *s, const struct pvrdma_cqe *cqe)
{
    if (cqe->opcode == PVRDMA_WC_RDMA_READ) {
        enter_disk(s);
    } else if (cqe->opcode == PVRDMA_WC_RECV) {
        struct slot *io = &guests[TARGET].slots[s->in->slot];

        io->command = *s->in;
        post_receive(s);
        if (work.writes && !in_capsule) {
            queue_transfer(io);
            io->placed = io->data->va;
            must(vm_driver_ring_send(&io->queue->qp), "the doorbell");
        } else {
            io->placed = s->data->va;
            enter_disk(io);
        }
    }
}

/* Interrupts. */

static void
drain(enum side side, struct drv_cq *cq)
{
    struct pvrdma_cqe cqe;

    do {
        while (vm_driver_poll(cq, 1, &cqe)) {
            must(cqe.status ? EIO : 0, "a completion");
            (side == TARGET ? complete_at_target : complete_at_initiator)(
                (struct slot *) (uintptr_t) cqe.wr_id, &cqe);
        }
        must(vm_driver_arm(cq, false), "arming");
    } while (*cq->ring.head != *cq->ring.tail);
}

bool
guests_have_notice(enum side side)
{
    const struct vm_driver *driver = guests[side].driver;

    return *driver->notice_ring.head != *driver->notice_ring.tail;
}

/* The handler of the CQs' interrupt.  Returns true if it had a notice. */
bool
guests_handle_notices(enum side side)
{
    struct guest *g = &guests[side];
    uint32_t handle = 0;
    bool any = false;

    while (vm_driver_consume(&g->driver->notice_ring, &handle)) {
        for (uint32_t i = 0; i < work.n_queues; i += QUEUES_PER_CQ) {
            if (g->queues[i].cq.handle == handle) {
                drain(side, &g->queues[i].cq);
            }
        }
        any = true;
    }
    return any;
}

/* Sleeps and handles interrupts, as idle vCPUs do, until all I/Os are done. */
void
guests_take_interrupts(void)
{
    struct pollfd fds[N_SIDES] = {
        { guests[INITIATOR].driver->irq_fds[DRV_VECTOR_CQ], POLLIN },
        { guests[TARGET].driver->irq_fds[DRV_VECTOR_CQ], POLLIN },
    };

    while (n_unfinished) {
        uint64_t ns = guests_run_disk();
        const struct timespec timeout = { ns ? 0 : MAX_SILENCE_S, (long) ns };

        must(ppoll(fds, N_SIDES, &timeout, NULL) || ns ? 0 : ETIMEDOUT,
             "an interrupt");
        for (enum side side = 0; side < N_SIDES; side++) {
            if (fds[side].revents) {
                vm_driver_wait_irq(guests[side].driver, DRV_VECTOR_CQ, 0);
                guests_handle_notices(side);
            }
        }
    }
}

/* Returns the interrupts of both guests so far.  No I/O is under way. */
uint64_t
guests_count_interrupts(void)
{
    uint64_t n = 0;

    for (enum side side = 0; side < N_SIDES; side++) {
        vm_driver_wait_irq(guests[side].driver, DRV_VECTOR_CQ, 0);
        guests_handle_notices(side);
        n += guests[side].driver->n_interrupts[DRV_VECTOR_CQ];
    }
    return n;
}

/* Begins 'n' I/Os, with new data that are checked if 'compare'. */
void
guests_submit(uint64_t n, bool compare)
{
    compares = compare;
    n_unsubmitted = n_unfinished = n;
    for (uint32_t i = 0; i < work.n_queues * work.depth && i < n; i++) {
        submit(&guests[INITIATOR].slots[i]);
    }
}

bool
guests_are_done(void)
{
    return !n_unfinished;
}

/* Setting up. */

static void
open_queue(struct guest *g, uint32_t index)
{
    struct queue *q = &g->queues[index];
    struct drv_cq *cq = &g->queues[index - index % QUEUES_PER_CQ].cq;
    const struct drv_qp_init init = {
        .type = DRV_QP_RC, .send_cq = cq, .recv_cq = cq,
        .max_send_wr = 2 * work.depth * (2 + work.size / PAGE / MAX_SGE) + 2,
        .max_recv_wr = 2 * work.depth, .max_recv_sge = 2,
        .max_send_sge = g == &guests[TARGET] ? MAX_SGE : 2,
    };

    q->guest = g;
    if (cq == &q->cq) {
        must(vm_driver_create_cq(&g->driver->kernel,
                                 8 * QUEUES_PER_CQ * work.depth, cq), "a CQ");
        must(vm_driver_arm(cq, false), "arming");
    }
    must(vm_driver_create_qp(&g->pd, &init, &q->qp), "a QP");
}

static void
open_slots(struct guest *g, size_t n)
{
    struct vm_ram *ram = &g->driver->ram;
    struct vm_buffer *capsules = vm_ram_alloc(ram, 2 * n * COMMAND_SIZE);

    for (size_t i = 0; i < n; i++) {
        struct slot *s = &g->slots[i];

        s->queue = &g->queues[i % work.n_queues];
        s->data = vm_ram_alloc(ram, work.size);
        must(capsules && s->data ? 0 : ENOMEM, "a buffer");
        s->in = (void *) (capsules->va + i * COMMAND_SIZE);
        s->out = (void *) (capsules->va + (n + i) * COMMAND_SIZE);
        s->in_addr = vm_ram_bus_addr(ram, s->in);
        s->out_addr = vm_ram_bus_addr(ram, s->out);
        if (g == &guests[INITIATOR]) {
            must(vm_driver_create_fast_mr(&g->pd, work.size / PAGE, &s->mr),
                 "a region");
        }
    }
}

/* The guest of 'side' has the address 10.0.0.(side + 1). */
static void
open_guest(enum side side, int fd, uint32_t n_slots)
{
    const struct drv_config config = { .ram_size = 512 << 20 };
    struct guest *g = &guests[side];

    *g = (struct guest) {
        .gid = { [10] = 0xff, 0xff, 10, 0, 0, side + 1 },
        .queues = calloc(work.n_queues, sizeof *g->queues),
        .slots = calloc(n_slots, sizeof *g->slots),
    };
    must(g->queues && g->slots ? 0 : ENOMEM, "the queues");
    must(vm_driver_open(fd, &config, &g->driver), "probing");
    must(fcntl(g->driver->ram.fd, F_ADD_SEALS, F_SEAL_SHRINK) ? errno : 0,
         "sealing the RAM");
    must(vm_driver_bind(g->driver, 0, g->gid), "the GID");
    must(vm_driver_create_pd(&g->driver->kernel, &g->pd), "a PD");
    must(vm_driver_create_dma_mr(&g->pd, &g->dma), "the DMA region");
    for (uint32_t i = 0; i < work.n_queues; i++) {
        open_queue(g, i);
    }
    open_slots(g, n_slots);
    if (work.is_fresh && side == INITIATOR) {
        const struct vm_ram *ram = &g->driver->ram;

        for (size_t at = 0; at < config.ram_size; at += PAGE) {
            (void) ((const volatile uint8_t *) ram->file)[at];
        }
    }
    while (work.is_cold && !in_capsule
           && (n_slots + g->n_spares) * work.size < COLD_SIZE) {
        struct vm_buffer *spare = vm_ram_alloc(&g->driver->ram, work.size);

        must(spare ? 0 : ENOMEM, "a buffer");
        memset(spare->va, 0, work.size);
        g->spares[g->n_spares++] = spare;
    }
}

/* Boots the guests on the devices' sockets 'fds', and connects them. */
void
guests_open(const struct work *work_, const int fds[N_SIDES])
{
    uint32_t n_slots = work_->n_queues * work_->depth;

    must(n_slots <= MAX_SLOTS ? 0 : EINVAL, "the depth");
    prctl(PR_SET_TIMERSLACK, CLOCK_NS_PER_US);
    work = *work_;
    in_capsule = work.writes && work.size == PAGE;
    open_guest(INITIATOR, fds[INITIATOR], n_slots);
    open_guest(TARGET, fds[TARGET], n_slots);
    for (enum side side = 0; side < N_SIDES; side++) {
        const struct guest *peer = &guests[!side];
        const uint8_t mac[6] = { 0x52, 0x54, [5] = peer->gid[15] };

        for (uint32_t i = 0; i < work.n_queues; i++) {
            struct drv_qp *qp = &guests[side].queues[i].qp;

            memcpy(qp->peer_mac, mac, sizeof mac);
            qp->path_mtu = work.path_mtu == 1024 ? IBV_MTU_1024 : IBV_MTU_4096;
            qp->ack_timeout = 19;       /* As Linux's rdma_cm. */
            must(vm_driver_connect(qp, peer->gid, peer->queues[i].qp.qpn),
                 "connecting");
        }
        for (uint32_t i = 0; i < n_slots; i++) {
            post_receive(&guests[side].slots[i]);
        }
    }
}
