/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The target, with a disk of scattered pages.  It knows the commands that the
 * initiator of this program sends.
 *
 *   serve as=kernel|program [sges=]
 *               How later connections are served.  The kernel, as nvmet-rdma,
 *               names each page by the DMA region and answers by SEND with
 *               invalidate.  A program has registered regions, and answers by
 *               SEND with invalidate too, which arrives as a plain SEND.
 *               The QPs ask for 'sges' SGEs, at least the default of 8.
 *   status      The number of queues.
 *   dump path=  Writes the disk to a file.
 *   access op=write|read|invalidate [key=] [addr=]
 *               Uses a key of the initiator, by default that of its last
 *               command, on the newest queue.  Answers with the status of the
 *               completion. */

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "programs/vm-nvme.h"

#define MAX_QUEUES 8
#define MAX_SGE 8
#define MAX_WRS (MAX_IO_SIZE / PAGE / MAX_SGE + 2)      /* Per command. */
#define ACCESS_TIMEOUT_MS 60000
#define INVALID_FIELD (2 << 1)  /* A status. */

/* A slot has a page with these, and a page for data in the capsule. */
#define SLOT_SIZE (2 * PAGE)
#define SLOT_RESPONSE 64
#define SLOT_CONNECT 1024

enum wr_kind { KIND_RECV, KIND_DATA, KIND_FETCH, KIND_SEND, KIND_ACCESS };
#define WR_ID(KIND, INDEX) ((uint64_t) (KIND) << 32 | (INDEX))

struct memory {
    struct vm_buffer *buffer;
    struct drv_mr mr;           /* The program's; no directory if none. */
};

static struct queue {
    struct vm_link link;        /* First member. */
    bool is_program;
    bool failed;                /* A completion had an error. */
    struct memory slots;
} queues[MAX_QUEUES];

static struct memory disk;
static struct drv_context context;      /* The program's. */
static struct drv_pd program_pd;
static bool serves_as_program;
static uint32_t n_sges;

/* For "access". */
static struct queue *newest;
static struct nvme_command last_keyed;
static int access_status;       /* enum wc_status, or -1. */

static uint32_t
key_of(const struct nvme_command *command)
{
    return (uint32_t) (command->sgl >> 24);
}

static void
register_memory(struct memory *memory)
{
    must(vm_driver_create_mr(&program_pd, memory->buffer->va,
                             memory->buffer->n_pages * PAGE,
                             IBV_ACCESS_LOCAL_WRITE, &memory->mr), "a region");
}

/* Returns an SGE for as many of 'size' bytes at 'offset' as one can name. */
static struct pvrdma_sge
sge_of(const struct queue *q, const struct memory *memory, size_t offset,
       size_t size)
{
    size_t room = PAGE - offset % PAGE;

    if (q->is_program) {
        return (struct pvrdma_sge) {
            .addr = (uintptr_t) memory->buffer->va + offset, .length = size,
            .lkey = memory->mr.lkey,
        };
    }
    return (struct pvrdma_sge) {
        .addr = memory->buffer->pages[offset / PAGE] + offset % PAGE,
        .length = size < room ? size : room, .lkey = kernel.dma.lkey,
    };
}

static struct nvme_command *
command_of(const struct queue *q, size_t slot)
{
    return (void *) (q->slots.buffer->va + slot * SLOT_SIZE);
}

static void
post_slot(struct queue *q, size_t slot)
{
    const struct pvrdma_sge sges[] = {
        sge_of(q, &q->slots, slot * SLOT_SIZE, sizeof(struct nvme_command)),
        sge_of(q, &q->slots, slot * SLOT_SIZE + PAGE, MAX_INLINE),
    };

    must(vm_driver_post_recv(&q->link.qp, WR_ID(KIND_RECV, slot), sges, 2),
         "posting a receive");
}

/* Queues the WRITEs or READs between the data of the command in 'slot' and
 * 'memory' at 'offset'.  The last READ is signaled. */
static void
queue_transfer(struct queue *q, size_t slot, enum pvrdma_wr_opcode opcode,
               const struct memory *memory, size_t offset)
{
    const struct nvme_command *command = command_of(q, slot);
    size_t size = command->sgl & 0xffffff;

    last_keyed = *command;
    for (size_t done = 0; done < size;) {
        struct pvrdma_sq_wqe_hdr send = {
            .wr_id = WR_ID(KIND_DATA, slot), .opcode = opcode,
            .wr.rdma = { command->addr + done, key_of(command) },
        };
        struct pvrdma_sge sges[MAX_SGE];

        while (done < size && send.num_sge < MAX_SGE) {
            sges[send.num_sge] = sge_of(q, memory, offset + done, size - done);
            done += sges[send.num_sge++].length;
        }
        if (done == size && opcode == PVRDMA_WR_RDMA_READ) {
            send.wr_id = WR_ID(KIND_FETCH, slot);
            send.send_flags = IBV_SEND_SIGNALED;
        }
        must(vm_driver_queue_send(&q->link.qp, &send, sges), "a transfer");
    }
}

static void
respond(struct queue *q, size_t slot, uint16_t status)
{
    const struct nvme_command *command = command_of(q, slot);
    size_t offset = slot * SLOT_SIZE + SLOT_RESPONSE;
    /* 1 is the controller's ID, and its status "ready". */
    const struct nvme_response response = { .result = 1, .id = command->id,
                                            .status = status };
    const struct pvrdma_sge sge = sge_of(q, &q->slots, offset,
                                         sizeof response);
    struct pvrdma_sq_wqe_hdr send = {
        .wr_id = WR_ID(KIND_SEND, slot), .num_sge = 1,
        .opcode = PVRDMA_WR_SEND, .send_flags = IBV_SEND_SIGNALED,
    };

    /* A program answers as SPDK does, and its provider drops the key. */
    if (command->sgl >> 56 == (NVME_SGL_KEYED | NVME_SGL_INVALIDATE)) {
        send.opcode = q->is_program ? (uint32_t) IBV_WR_SEND_WITH_INV
                                    : PVRDMA_WR_SEND_WITH_INV;
        send.ex.invalidate_rkey = q->is_program ? 0 : key_of(command);
    }
    memcpy(q->slots.buffer->va + offset, &response, sizeof response);
    must(vm_driver_post_send(&q->link.qp, &send, &sge), "a response");
}

static void
fetch(struct queue *q, size_t slot, const struct memory *memory, size_t offset)
{
    queue_transfer(q, slot, PVRDMA_WR_RDMA_READ, memory, offset);
    must(vm_driver_ring_send(&q->link.qp), "doorbell");
}

static void
execute(struct queue *q, size_t slot, size_t capsule_size)
{
    const struct nvme_command *command = command_of(q, slot);
    bool is_inline = command->sgl >> 56 == NVME_SGL_INLINE;
    size_t size = command->sgl & 0xffffff;
    size_t offset = command->io.first * BLOCK;

    if (capsule_size != sizeof *command + (is_inline ? size : 0)
        || (command->opcode != NVME_FABRICS
            && (size > MAX_IO_SIZE || offset > DISK_SIZE - size))) {
        respond(q, slot, INVALID_FIELD);
    } else if (command->opcode == NVME_FABRICS) {
        if (size == sizeof(struct nvme_connect_data) && !is_inline) {
            fetch(q, slot, &q->slots, slot * SLOT_SIZE + SLOT_CONNECT);
        } else {
            respond(q, slot, 0);
        }
    } else if (command->opcode == NVME_READ) {
        queue_transfer(q, slot, PVRDMA_WR_RDMA_WRITE, &disk, offset);
        respond(q, slot, 0);
    } else if (is_inline) {
        memcpy(disk.buffer->va + offset, (const uint8_t *) command + PAGE,
               size);
        respond(q, slot, 0);
    } else {
        fetch(q, slot, &disk, offset);
    }
}

static void
complete(struct vm_link *link, const struct pvrdma_cqe *cqe)
{
    struct queue *q = (struct queue *) link;
    enum wr_kind kind = cqe->wr_id >> 32;
    size_t slot = (uint32_t) cqe->wr_id;

    if (kind == KIND_ACCESS) {
        access_status = (int) cqe->status;
    }
    if (cqe->status) {
        q->failed = true;
    } else if (kind == KIND_RECV) {
        execute(q, slot, cqe->byte_len);
    } else if (kind == KIND_FETCH) {
        respond(q, slot, 0);
    } else if (kind == KIND_SEND) {
        post_slot(q, slot);
    }
}

static bool
handle_request(struct vm_kernel *k, const struct drv_mad *req,
               const uint8_t gid[16])
{
    const struct vm_link_init init = { QUEUE_SIZE * MAX_WRS, QUEUE_SIZE,
                                       n_sges, complete };
    const uint16_t reply[16] = { 0, QUEUE_SIZE };
    struct queue *q = queues;

    while (q < queues + MAX_QUEUES && q->slots.buffer) {
        q++;
    }
    if (q == queues + MAX_QUEUES || (uint16_t) req->service_id != NVME_PORT) {
        return false;
    }
    q->is_program = serves_as_program;
    q->slots.buffer = must_alloc(QUEUE_SIZE * SLOT_SIZE);
    if (q->is_program) {
        register_memory(&q->slots);
    }
    must(vm_link_create(k, q->is_program ? &program_pd : &k->pd, &init,
                        &q->link), "a queue");
    for (size_t i = 0; i < QUEUE_SIZE; i++) {
        post_slot(q, i);
    }
    newest = q;
    return !vm_link_accept(&q->link, req, gid, reply, sizeof reply);
}

/* Destroys the queues whose connections have ended. */
static void
run(void)
{
    for (struct queue *q = queues; q < queues + MAX_QUEUES; q++) {
        if (q->slots.buffer
            && (q->link.state > VM_LINK_ESTABLISHED
                || (q->failed && access_status >= 0))) {
            must(vm_link_destroy(&q->link), "destroying a queue");
            if (q->is_program) {
                must(vm_driver_destroy_mr(&q->slots.mr), "a region");
            }
            vm_ram_free(&kernel.driver->ram, q->slots.buffer);
            memset(q, 0, sizeof *q);
        }
    }
}

static void
do_status(void)
{
    int n = 0;

    for (size_t i = 0; i < MAX_QUEUES; i++) {
        n += queues[i].slots.buffer != NULL;
    }
    printf("queues=%d", n);
}

static void
do_serve(void)
{
    serves_as_program = !strcmp(word_option("as", "kernel"), "program");
    n_sges = number_option("sges", MAX_SGE);
    must(n_sges < MAX_SGE ? EINVAL : 0, "sges");
    if (serves_as_program && !disk.mr.directory) {
        must(vm_driver_create_context(kernel.driver, &context), "a context");
        must(vm_driver_create_pd(&context, &program_pd), "a PD");
        register_memory(&disk);
    }
    do_status();
}

static void
do_dump(void)
{
    dump(disk.buffer->va, DISK_SIZE);
}

static void
do_access(void)
{
    int64_t deadline_ms = vm_kernel_now_ms() + ACCESS_TIMEOUT_MS;
    const char *op = word_option("op", "write");
    struct pvrdma_sq_wqe_hdr send = {
        .wr_id = WR_ID(KIND_ACCESS, 0), .num_sge = 1,
        .send_flags = IBV_SEND_SIGNALED,
        .opcode = !strcmp(op, "write") ? PVRDMA_WR_RDMA_WRITE
                  : !strcmp(op, "read") ? PVRDMA_WR_RDMA_READ
                  : PVRDMA_WR_SEND_WITH_INV,
    };

    send.wr.rdma.remote_addr = number_option("addr", last_keyed.addr);
    send.wr.rdma.rkey = number_option("key", key_of(&last_keyed));
    send.ex.invalidate_rkey = send.wr.rdma.rkey;
    must(newest && newest->link.kernel ? 0 : ENOTCONN, "access");

    const struct pvrdma_sge sge = sge_of(newest, &newest->slots, SLOT_CONNECT,
                                  sizeof(struct nvme_response));
    memset(newest->slots.buffer->va + SLOT_CONNECT, 0xee, sge.length);
    access_status = -1;
    must(vm_driver_post_send(&newest->link.qp, &send, &sge), "access");
    while (access_status < 0 && run_until(deadline_ms)) {
    }
    printf("status=%d", access_status);
    access_status = 0;
}

static void
start(void)
{
    disk = (struct memory) {
        .buffer = disk.buffer ? disk.buffer : must_alloc(DISK_SIZE),
    };
    memset(queues, 0, sizeof queues);
    serves_as_program = false;
    n_sges = MAX_SGE;
    kernel.request = handle_request;
}

static const struct command commands[] = {
    { "serve", do_serve }, { "status", do_status }, { "dump", do_dump },
    { "access", do_access }, { NULL, NULL },
};

const struct role target_role = { "target", false, start, run, commands, 0 };
