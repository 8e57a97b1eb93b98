/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The initiator, which posts what Linux's nvme-rdma posts.  Capsules and
 * writes of up to a page use the DMA region.  All other data get a REG_MR with
 * a new tag, and the target's SEND with invalidate or else a LOCAL_INV.
 *
 * It remembers what it has written to each block and compares all reads.
 *
 *   connect to=ADDRESS [port=] [nqn=] [queue=] [mtu=ENUM] [timeout=SECONDS]
 *           [host=NQN]
 *               Makes the admin queue and one I/O queue.  'queue' is the size
 *               that it asks for.
 *   disconnect  Drains and destroys both.
 *   start op=read|write|mix [n=] [size=] [depth=] [skew=] [timeout=SECONDS]
 *         [pages=scattered|contiguous|both] [invalidate=remote|local]
 *               Starts 'n' I/Os from block 0 on, or with n=0 an endless run.
 *               'skew' is the offset of the data in their first page.  "mix"
 *               reads each extent back after writing it.
 *   status      Counts of that run, and the first error of the connection.
 *   wait, stop  The same after its end; "stop" starts no more I/O.
 *   io ...      "start", then "wait".
 *   dump path=  Writes what the disk must hold to a file.
 *   expose      Registers a page, and leaves its key valid.
 *   digest      A hash of all I/O buffers. */

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "programs/vm-nvme.h"

#define MAX_DEPTH 8
#define MAX_PAGES (MAX_IO_SIZE / PAGE + 1)
#define SLOT_PAGES (2 * MAX_PAGES)      /* Scattered I/O uses every other. */
#define RESPONSES (MAX_DEPTH * sizeof(struct nvme_command))
#define CC_ENABLE 0x460001      /* With entries of 64 and 16 bytes. */
#define RIGHTS \
    (IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_WRITE)

enum wr_kind { KIND_RECV, KIND_SEND, KIND_REG, KIND_INV };
#define WR_ID(KIND, INDEX) ((uint64_t) (KIND) << 32 | (INDEX))

/* A slot for one command at a time. */
struct request {
    struct drv_mr mr;           /* For fast registration. */
    struct nvme_command command;
    struct nvme_response response;
    unsigned int n_awaited;     /* Of send completion and response. */
    bool registered;            /* The key of 'mr' is valid. */
    bool scattered;             /* The layout of the data. */
    size_t skew, size;          /* Of the data. */
    uint32_t seed;              /* Of the data that it writes. */
    uint64_t n_issued;          /* I/Os of this slot in the current run. */
    int64_t deadline_ms;
};

struct queue {
    struct vm_link link;
    struct vm_buffer *capsules; /* Commands, then responses. */
    struct request requests[MAX_DEPTH];
    size_t n_requests;          /* Those that have an 'mr'. */
};

/* A run of I/Os. */
static struct job {
    bool reads, writes;         /* With both, they alternate. */
    bool scattered, contiguous; /* With both, they alternate. */
    bool local_invalidate;
    size_t size, skew, depth;
    uint64_t n_left;            /* To be started. */
    uint64_t n_busy, n_done;
    uint64_t n_checked, n_bad;  /* Blocks that were compared, and differed. */
    uint64_t n_remote, n_local; /* Invalidations. */
} job;

/* What a block holds.  A seed of 0 stands for unknown contents. */
static struct block {
    uint32_t seed;              /* Of the last acknowledged write. */
    uint32_t pending;           /* Of a later write without an answer. */
} blocks[DISK_SIZE / BLOCK];

static struct queue admin, io;
static struct vm_buffer *arena; /* Contiguous; SLOT_PAGES for each slot. */
static uint32_t last_seed;
static int64_t timeout_ms;      /* For each command. */
static const char *failure;     /* The connection's first, or NULL. */
static unsigned int failure_code;

static void
fail(const char *what, unsigned int code)
{
    if (!failure) {
        failure = what;
        failure_code = code;
    }
}

static void
print_failure(void)
{
    printf("error=%s code=%u", failure ? failure : "none", failure_code);
}

/* Data. */

static uint64_t
pattern(uint32_t seed, size_t disk_offset)
{
    return ((uint64_t) seed << 32 | disk_offset)
           * UINT64_C(0x9e3779b97f4a7c15);
}

/* Returns the place in the arena of byte 'offset' of the data of 'r'. */
static size_t
place_of(const struct request *r, size_t offset)
{
    size_t page = (r->skew + offset) / PAGE;

    return (r->command.id * SLOT_PAGES
            + (r->scattered ? SLOT_PAGES - 1 - 2 * page : page)) * PAGE
           + (r->skew + offset) % PAGE;
}

static uint64_t
bus_addr_of(const struct request *r, size_t offset)
{
    size_t place = place_of(r, offset);

    return arena->pages[place / PAGE] + place % PAGE;
}

static uint64_t *
words_of(const struct request *r, size_t block)
{
    return (void *) (arena->va + place_of(r, block * BLOCK));
}

/* Fills the buffer of 'r': for a read, with data that no block holds. */
static void
prepare_data(struct request *r)
{
    r->seed = ++last_seed;
    for (size_t i = 0; i < r->size / BLOCK; i++) {
        size_t number = r->command.io.first + i;
        struct block *block = &blocks[number];
        uint64_t *words = words_of(r, i);

        for (size_t j = 0; j < BLOCK / 8; j++) {
            words[j] = pattern(r->seed, number * BLOCK + j * 8);
        }
        if (r->command.opcode == NVME_WRITE) {
            block->seed = block->pending ? 0 : block->seed;
            block->pending = r->seed;
        }
    }
}

static bool
block_is_exact(size_t number, const uint64_t *words)
{
    const struct block *block = &blocks[number];

    for (size_t j = 0; j < BLOCK / 8; j++) {
        size_t at = number * BLOCK + j * 8;

        if (words[j] != pattern(block->seed, at)
            && (!block->pending || words[j] != pattern(block->pending, at))) {
            return false;
        }
    }
    return true;
}

static void
account_data(const struct request *r)
{
    for (size_t i = 0; i < r->size / BLOCK; i++) {
        size_t number = r->command.io.first + i;

        if (r->command.opcode == NVME_WRITE) {
            blocks[number] = (struct block) { r->seed, 0 };
        } else if (blocks[number].seed) {
            job.n_checked++;
            job.n_bad += !block_is_exact(number, words_of(r, i));
        }
    }
}

/* Commands on the wire. */

static struct pvrdma_sge
capsule_sge(const struct queue *q, size_t offset, uint32_t size)
{
    return (struct pvrdma_sge) { .addr = q->capsules->pages[0] + offset,
                          .length = size, .lkey = kernel.dma.lkey };
}

static void
post_response(struct queue *q, size_t index)
{
    const size_t size = sizeof(struct nvme_response);
    const struct pvrdma_sge sge = capsule_sge(q, RESPONSES + index * size,
                                              size);

    must(vm_driver_post_recv(&q->link.qp, WR_ID(KIND_RECV, index), &sge, 1),
         "posting a receive");
}

/* Queues the REG_MR for the data of 'r'.  As in Linux, the region's addresses
 * begin with the bus address of its first byte. */
static void
queue_registration(struct queue *q, struct request *r, uint32_t flags)
{
    uint64_t *pages = (void *) (r->mr.directory->va + PAGE);
    uint32_t n_pages = (r->skew + r->size + PAGE - 1) / PAGE;

    for (size_t i = 0; i < n_pages; i++) {
        pages[i] = bus_addr_of(r, i * PAGE) - r->skew;
    }
    r->mr.rkey = (r->mr.rkey & ~0xffU) | ((r->mr.rkey + 1) & 0xff);
    r->registered = true;

    const struct pvrdma_sq_wqe_hdr reg = {
        .wr_id = WR_ID(KIND_REG, r->command.id),
        .opcode = PVRDMA_WR_FAST_REG_MR, .send_flags = flags,
        .wr.fast_reg = {
            .iova_start = bus_addr_of(r, 0),
            .pl_pdir_dma = r->mr.directory->pages[0],
            .page_shift = DRV_PAGE_SHIFT, .page_list_len = n_pages,
            .length = r->size, .access_flags = RIGHTS, .rkey = r->mr.rkey,
        },
    };
    must(vm_driver_queue_send(&q->link.qp, &reg, NULL), "posting a REG_MR");
}

static void
submit(struct queue *q, struct request *r)
{
    struct nvme_command *command = &r->command;
    size_t offset = command->id * sizeof *command;
    struct pvrdma_sge sges[3] = { capsule_sge(q, offset, sizeof *command) };
    struct pvrdma_sq_wqe_hdr send = {
        .wr_id = WR_ID(KIND_SEND, command->id), .num_sge = 1,
        .opcode = PVRDMA_WR_SEND, .send_flags = IBV_SEND_SIGNALED,
    };
    uint64_t type = NVME_SGL_KEYED;

    command->flags = NVME_USES_SGL;
    command->sgl = r->size;
    if (command->opcode == NVME_WRITE && r->size <= MAX_INLINE) {
        type = NVME_SGL_INLINE;
        for (size_t at = 0, n = 0; at < r->size; at += n) {
            n = PAGE - (r->skew + at) % PAGE;
            n = n < r->size - at ? n : r->size - at;
            sges[send.num_sge++] = (struct pvrdma_sge) {
                .addr = bus_addr_of(r, at), .length = n,
                .lkey = kernel.dma.lkey,
            };
        }
    } else if (r->size) {
        queue_registration(q, r, 0);
        type |= job.local_invalidate ? 0 : NVME_SGL_INVALIDATE;
        command->addr = bus_addr_of(r, 0);
        command->sgl |= (uint64_t) r->mr.rkey << 24;
    }
    command->sgl |= type << 56;
    memcpy(q->capsules->va + offset, command, sizeof *command);
    r->n_awaited = 2;
    r->deadline_ms = vm_kernel_now_ms() + timeout_ms;
    must(vm_driver_post_send(&q->link.qp, &send, sges), "posting a command");
}

/* Starts the next I/O of 'slot'.  Each slot has extents of its own. */
static void
issue(size_t slot)
{
    struct request *r = &io.requests[slot];
    bool mix = job.reads && job.writes;
    uint64_t turn = mix ? r->n_issued / 2 : r->n_issued;
    uint64_t n_turns = DISK_SIZE / job.size / job.depth;
    uint64_t extent = turn % n_turns * job.depth + slot;

    r->command = (struct nvme_command) {
        .opcode = (mix ? r->n_issued % 2 : job.reads) ? NVME_READ : NVME_WRITE,
        .id = slot, .nsid = 1,
        .io = { extent * job.size / BLOCK, job.size / BLOCK - 1 },
    };
    r->scattered = job.scattered && (!job.contiguous || (turn + slot) % 2);
    r->skew = job.skew;
    r->size = job.size;
    r->n_issued++;
    job.n_left--;
    job.n_busy++;
    prepare_data(r);
    submit(&io, r);
}

/* One of the two things that 'r' waits for has happened. */
static void
advance(struct queue *q, struct request *r)
{
    if (--r->n_awaited) {
        return;
    }
    if (r->response.status >> 1) {
        fail("nvme", r->response.status >> 1);
    } else if (q == &io && r->command.opcode != NVME_FABRICS) {
        account_data(r);
        job.n_busy--;
        job.n_done++;
    }
}

static void
handle_response(struct queue *q, size_t index, const struct pvrdma_cqe *cqe)
{
    struct nvme_response response;

    memcpy(&response, q->capsules->va + RESPONSES + index * sizeof response,
           sizeof response);
    post_response(q, index);
    if (cqe->byte_len != sizeof response || response.id >= q->n_requests
        || !q->requests[response.id].n_awaited) {
        fail("stray-response", cqe->byte_len);
        return;
    }

    struct request *r = &q->requests[response.id];
    r->response = response;
    if (cqe->wc_flags & PVRDMA_WC_WITH_INVALIDATE) {
        if (!r->registered || cqe->imm_data != r->mr.rkey) {
            fail("wrong-key", cqe->imm_data);
        }
        job.n_remote++;
    } else if (r->registered) {
        const struct pvrdma_sq_wqe_hdr inv = {
            .wr_id = WR_ID(KIND_INV, response.id),
            .ex.invalidate_rkey = r->mr.rkey, .opcode = PVRDMA_WR_LOCAL_INV,
            .send_flags = IBV_SEND_SIGNALED,
        };

        must(vm_driver_post_send(&q->link.qp, &inv, NULL), "LOCAL_INV");
        r->n_awaited++;
        job.n_local++;
    }
    r->registered = false;
    advance(q, r);
}

static void
complete(struct vm_link *link, const struct pvrdma_cqe *cqe)
{
    struct queue *q = link == &io.link ? &io : &admin;
    size_t index = (uint32_t) cqe->wr_id;

    if (cqe->status) {
        fail("completion", cqe->status);
    } else if (cqe->qp != link->qp.handle) {
        fail("wrong-qp", cqe->qp);
    } else if (cqe->wr_id >> 32 == KIND_RECV) {
        handle_response(q, index, cqe);
    } else if (!q->requests[index].n_awaited) {
        fail("stray-completion", cqe->opcode);
    } else {
        advance(q, &q->requests[index]);
    }
}

static void
watch(const struct queue *q)
{
    if (q->link.kernel && q->link.state == VM_LINK_DISCONNECTED) {
        fail("disconnected", 0);
    }
    for (size_t i = 0; i < q->n_requests; i++) {
        const struct request *r = &q->requests[i];

        if (r->n_awaited && vm_kernel_now_ms() > r->deadline_ms) {
            fail("timeout", 0);
        }
    }
}

static void
run(void)
{
    watch(&admin);
    watch(&io);
    for (size_t i = 0; i < job.depth && job.n_left && !failure; i++) {
        const struct request *r = &io.requests[i];

        /* In a run of 'n', the first 'n' extents are used, each once. */
        if (!r->n_awaited
            && (job.n_left > UINT32_MAX
                || r->n_issued * job.depth + i
                   < job.n_left + job.n_busy + job.n_done)) {
            issue(i);
        }
    }
}

/* Connections. */

static void
await(const struct request *r)
{
    while (r->n_awaited && !failure) {
        run_until(INT64_MAX);
    }
}

/* Executes 'command' on 'q' with 'size' bytes of 'data'; returns its result.
 * Does nothing after a failure. */
static uint64_t
call(struct queue *q, struct nvme_command command, const void *data,
     size_t size)
{
    struct request *r = &q->requests[0];

    if (failure) {
        return 0;
    }
    *r = (struct request) { .mr = r->mr, .command = command, .size = size };
    r->command.opcode = NVME_FABRICS;
    if (size) {
        memcpy(arena->va, data, size);
    }
    submit(q, r);
    await(r);
    return r->response.result;
}

static void
open_queue(struct queue *q, const uint8_t gid[16], uint16_t port,
           uint16_t size)
{
    const struct vm_link_init init = { 3 * QUEUE_SIZE, QUEUE_SIZE, 3,
                                       complete };
    const uint16_t request[16] = { 0, q == &io, size, size - 1 };
    int64_t deadline_ms = vm_kernel_now_ms() + timeout_ms;
    struct vm_link *link = &q->link;

    if (failure) {
        return;
    }
    q->capsules = must_alloc(PAGE);

    int error = vm_link_create(&kernel, &kernel.pd, &init, link);
    while (!error && q->n_requests < (q == &io ? MAX_DEPTH : 1)) {
        error = vm_driver_create_fast_mr(&kernel.pd, MAX_PAGES,
                                         &q->requests[q->n_requests].mr);
        q->n_requests += !error;
    }
    if (error) {
        fail("create", error);
        return;
    }
    must(vm_link_connect(link, gid, port, request, sizeof request), "REQ");
    while (link->state == VM_LINK_CONNECTING && run_until(deadline_ms)) {
    }
    if (link->state == VM_LINK_REJECTED) {
        fail("rejected", link->reason);
        printf("status=%d ", link->peer_data[2]);
    } else if (link->state != VM_LINK_ESTABLISHED) {
        fail(link->state == VM_LINK_REFUSED ? "refused" : "timeout", 0);
    }
    for (size_t i = 0; i < QUEUE_SIZE && !failure; i++) {
        post_response(q, i);
    }
}

static void
close_queue(struct queue *q)
{
    must(vm_link_destroy(&q->link), "destroying a queue");
    for (size_t i = 0; i < q->n_requests; i++) {
        must(vm_driver_destroy_mr(&q->requests[i].mr), "destroying a region");
    }
    vm_ram_free(&kernel.driver->ram, q->capsules);
    memset(q, 0, sizeof *q);
}

static void
close_queues(void)
{
    close_queue(&io);
    close_queue(&admin);
    memset(&job, 0, sizeof job);
    failure = NULL;
    failure_code = 0;
}

static void
do_connect(void)
{
    struct nvme_connect_data data = {
        .host_id = { 1 }, .controller = UINT16_MAX,
    };
    struct nvme_command connect = { .nsid = NVME_CONNECT };
    const struct nvme_command enable = {
        .nsid = NVME_SET, .property = { 0, NVME_REG_CC, CC_ENABLE },
    };
    const struct nvme_command is_ready = {
        .nsid = NVME_GET, .property = { 0, NVME_REG_CSTS, 0 },
    };
    uint16_t port = number_option("port", NVME_PORT);
    uint16_t size = number_option("queue", QUEUE_SIZE);
    uint8_t gid[16];

    vm_kernel_path_mtu = number_option("mtu", vm_kernel_path_mtu);
    parse_gid(word_option("to", ""), gid);
    snprintf(data.subsystem, sizeof data.subsystem, "%s",
             word_option("nqn", ""));
    snprintf(data.host, sizeof data.host, "%s", word_option("host", ""));
    if (!data.host[0]) {
        snprintf(data.host, sizeof data.host, "nqn.2026-01.example:%d.%d.%d",
                 kernel.gid[13], kernel.gid[14], kernel.gid[15]);
    }
    timeout_ms = 1000 * (int64_t) number_option("timeout", 60);
    close_queues();

    open_queue(&admin, gid, port, size);
    connect.connect.last_entry = 31;    /* The least for an admin queue. */
    data.controller = call(&admin, connect, &data, sizeof data);
    call(&admin, enable, NULL, 0);
    if (!(call(&admin, is_ready, NULL, 0) & 1)) {
        fail("not-ready", 0);
    }
    open_queue(&io, gid, port, size);
    connect.connect.queue = 1;
    connect.connect.last_entry = size - 1;
    call(&io, connect, &data, sizeof data);
    print_failure();
    if (failure) {
        close_queues();
    }
}

static void
do_disconnect(void)
{
    close_queues();
    print_failure();
}

/* Runs. */

static void
start_job(void)
{
    const char *op = word_option("op", "mix");
    const char *pages = word_option("pages", "both");

    must(!io.link.kernel ? ENOTCONN : job.n_busy && !failure ? EBUSY : 0,
         "start");
    job = (struct job) {
        .reads = strcmp(op, "write") != 0, .writes = strcmp(op, "read") != 0,
        .scattered = strcmp(pages, "contiguous") != 0,
        .contiguous = strcmp(pages, "scattered") != 0,
    };
    job.local_invalidate = !strcmp(word_option("invalidate", ""), "local");
    job.size = number_option("size", PAGE);
    job.skew = number_option("skew", 0);
    job.depth = number_option("depth", 4);
    job.n_left = number_option("n", 0);
    job.n_left = job.n_left ? job.n_left : UINT64_MAX;
    timeout_ms = 1000 * (int64_t) number_option("timeout", 60);
    must(!job.size || job.size > MAX_IO_SIZE || job.skew >= PAGE
         || (job.size | job.skew) % BLOCK || !job.depth
         || job.depth > MAX_DEPTH || job.depth * job.size > DISK_SIZE
         ? EINVAL : 0, "size, skew or depth");
    for (size_t i = 0; i < MAX_DEPTH; i++) {
        io.requests[i].n_issued = 0;
    }
    run();
}

static void
do_status(void)
{
    printf("done=%" PRIu64 " busy=%" PRIu64 " checked=%" PRIu64
           " bad=%" PRIu64 " remote=%" PRIu64 " local=%" PRIu64 " events=%u ",
           job.n_done, job.n_busy, job.n_checked, job.n_bad, job.n_remote,
           job.n_local, kernel.n_events);
    print_failure();
}

static void
do_start(void)
{
    start_job();
    do_status();
}

static void
do_wait(void)
{
    run();
    while ((job.n_left || job.n_busy) && !failure) {
        run_until(INT64_MAX);
    }
    do_status();
}

static void
do_stop(void)
{
    job.n_left = 0;
    do_wait();
}

static void
do_io(void)
{
    start_job();
    do_wait();
}

/* Blocks of unknown contents are zeros. */
static void
do_dump(void)
{
    static uint64_t words[DISK_SIZE / 8];

    for (size_t at = 0; at < DISK_SIZE; at += 8) {
        uint32_t seed = blocks[at / BLOCK].seed;

        words[at / 8] = seed ? pattern(seed, at) : 0;
    }
    dump(words, sizeof words);
}

static void
do_expose(void)
{
    struct request *r = &io.requests[MAX_DEPTH - 1];

    must(io.link.kernel ? 0 : ENOTCONN, "expose");
    *r = (struct request) {
        .mr = r->mr, .size = PAGE, .n_awaited = 1,
        .command = { .opcode = NVME_FABRICS, .id = MAX_DEPTH - 1 },
        .deadline_ms = vm_kernel_now_ms() + timeout_ms,
    };
    queue_registration(&io, r, IBV_SEND_SIGNALED);
    must(vm_driver_ring_send(&io.link.qp), "doorbell");
    await(r);
    printf("key=%" PRIu32 " addr=%" PRIu64 " dma_key=%" PRIu32 " ", r->mr.rkey,
           bus_addr_of(r, 0), kernel.dma.rkey);
    print_failure();
}

static void
do_digest(void)
{
    const uint64_t *words = (void *) arena->va;
    uint64_t hash = 0;

    for (size_t i = 0; i < arena->n_pages * PAGE / 8; i++) {
        hash = hash * UINT64_C(0x100000001b3) + words[i];
    }
    printf("digest=%" PRIu64, hash);
}

static void
start(void)
{
    if (!arena) {
        arena = must_alloc(MAX_DEPTH * SLOT_PAGES * PAGE);
        last_seed = (uint32_t) vm_kernel_now_ms() << 12 >> 1;
    }
    memset(&admin, 0, sizeof admin);
    memset(&io, 0, sizeof io);
    close_queues();
}

static const struct command commands[] = {
    { "connect", do_connect }, { "disconnect", do_disconnect },
    { "start", do_start }, { "status", do_status }, { "wait", do_wait },
    { "stop", do_stop }, { "io", do_io }, { "dump", do_dump },
    { "expose", do_expose }, { "digest", do_digest }, { NULL, NULL },
};

const struct role initiator_role = {
    "initiator", true, start, run, commands, 0,
};
