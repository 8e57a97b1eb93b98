/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* An initiator with several paths of many queues to one disk.  As in Linux, an
 * I/O whose path ends is repeated on another, and the path is connected again.
 * Each slot has an extent of the disk, which it writes and reads back in turn.
 * Those writes have rising versions, which nvme-array checks.
 *
 *   add to=ADDRESS [queues=1] [queue=32] [nqn=] [tos=] [mtu=]
 *       [timeout=SECONDS] [identify=0]
 *               Connects a further path: an admin queue and the I/O queues, of
 *               'queue' entries each.  A capsule has a page of data, or with
 *               'identify' as much as the controller allows.
 *   hold path= [ms=20000] [n=1]
 *               Asks nvme-array to hold the next 'n' writes by that path,
 *               which is counted from 0.
 *   lose path= [how=drain|reset|destroy]
 *               Resets the path's controller, and answers with the time that
 *               this took.  "reset" stops the QPs by the state RESET, and
 *               "destroy" does not stop them first.
 *   retry on=0|1    Whether paths that have ended are connected again.
 *   start [op=mix|read|write] [n=] [size=4096] [depth=4]
 *               Starts 'n' I/Os, or with n=0 an endless run.  Only "mix"
 *               compares, and needs all extents to fit on the disk.
 *   status      Counts of that run: the paths that are live now, the fewest at
 *               any time, the paths that have ended, CLOCK_MONOTONIC at the
 *               last such end, the longest time without a completed I/O, and
 *               the writes that went in capsules.
 *   wait, stop  The same after its end; "stop" starts no more I/O.
 *   io ...      "start", then "wait".
 *   dump path=  Writes what the disk must hold after "mix" to a file. */

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "programs/vm-nvme-version.h"
#include "programs/vm-nvme.h"

enum { MAX_PATHS = 16, MAX_QUEUES = 65, MAX_DEPTH = 128, ADMIN_SIZE = 32 };
enum { MAX_INLINE_PAGES = 4 };
enum { RETRY_MS = 200, CONNECT_ID = MAX_DEPTH };
enum { KIND_RECV = 1, KIND_SEND };

/* One command at a time. */
struct slot {
    uint16_t id;
    struct drv_mr mr;           /* For fast registration. */
    struct vm_buffer *memory;   /* A page for the command, then the data. */
    struct queue *queue;        /* That has the command, or NULL. */
    unsigned int n_awaited;     /* Of send completion and response. */
    int64_t deadline_ms;
    bool is_open;               /* Its I/O has yet to succeed. */
    bool reads;
};

struct queue {
    struct vm_link link;
    struct path *path;
    struct vm_buffer *responses;
    bool has_connect;           /* NVMe's Connect command has been sent. */
};

static struct path {
    uint8_t gid[16];
    uint8_t tos;
    size_t n_queues;            /* With the admin queue. */
    uint16_t size;              /* Of an I/O queue. */
    struct nvme_connect_data data;
    bool identifies;
    bool has_identify;          /* That command has been sent. */
    size_t max_inline;

    struct queue queues[MAX_QUEUES];
    size_t n_open;              /* Queues that rdma_cm has begun to connect. */
    size_t n_up;                /* Those that the array has accepted. */
    size_t turn;                /* Chooses the next I/O queue. */
    uint64_t n_holds;           /* The next so many writes... */
    uint64_t hold_ms;           /* ...are held for this time. */
    struct slot connect;
    const char *failure;        /* Since the last attempt began, or NULL. */
    int64_t due_ms;             /* Of that attempt's end, or of the next. */
} paths[MAX_PATHS];

static struct job {
    bool reads, writes;
    size_t size, depth;
    uint64_t n_left, n_busy, n_done, n_bad, n_inline;
    size_t n_fewest, n_losses;
    int64_t done_ms, gap_ms, lost_ms;
} job;

static struct slot slots[MAX_DEPTH];
static uint64_t disk[DISK_SIZE / 8];    /* As acknowledged writes left it. */
static size_t n_paths;
static int64_t timeout_ms;
static bool retries = true;

static bool
is_live(const struct path *p)
{
    return p->n_up == p->n_queues && !p->failure;
}

static size_t
count_live(void)
{
    size_t n = 0;

    for (size_t i = 0; i < n_paths; i++) {
        n += is_live(&paths[i]);
    }
    return n;
}

static void
fail(struct path *p, const char *what)
{
    if (is_live(p)) {
        job.n_losses++;
        job.lost_ms = vm_kernel_now_ms();
    }
    p->failure = p->failure ? p->failure : what;
}

/* Commands. */

static struct pvrdma_sge
sge_of(const struct vm_buffer *buffer, size_t offset, uint32_t size)
{
    return (struct pvrdma_sge) {
        .addr = buffer->pages[offset / PAGE] + offset % PAGE, .length = size,
        .lkey = kernel.dma.lkey,
    };
}

static void
post_response(struct queue *q, size_t index)
{
    const size_t size = sizeof(struct nvme_response);
    const struct pvrdma_sge sge = sge_of(q->responses, index * size, size);

    must(vm_driver_post_recv(&q->link.qp, (uint64_t) KIND_RECV << 32 | index,
                             &sge, 1), "posting a receive");
}

static void
queue_registration(struct queue *q, struct slot *s, size_t size)
{
    size_t n_pages = howmany(size, PAGE);

    if (!s->mr.directory) {
        must(vm_driver_create_fast_mr(&kernel.pd, MAX_IO_SIZE / PAGE, &s->mr),
             "making a region");
    }
    memcpy(s->mr.directory->va + PAGE, &s->memory->pages[1],
           n_pages * sizeof *s->memory->pages);
    s->mr.rkey = (s->mr.rkey & ~0xffU) | ((s->mr.rkey + 1) & 0xff);
    must(vm_driver_queue_send(&q->link.qp, &(struct pvrdma_sq_wqe_hdr) {
        .opcode = PVRDMA_WR_FAST_REG_MR,
        .wr.fast_reg = {
            .iova_start = s->memory->pages[1],
            .pl_pdir_dma = s->mr.directory->pages[0],
            .page_shift = DRV_PAGE_SHIFT, .page_list_len = n_pages,
            .length = size, .rkey = s->mr.rkey,
            .access_flags = IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_READ
                            | IBV_ACCESS_REMOTE_WRITE,
        },
    }, NULL), "posting a REG_MR");
}

static void
submit(struct queue *q, struct slot *s, struct nvme_command command,
       size_t size)
{
    struct pvrdma_sge sges[1 + MAX_INLINE_PAGES] = {
        sge_of(s->memory, 0, sizeof command),
    };
    bool is_inline = command.opcode != NVME_READ && size <= q->path->max_inline
                     && q != q->path->queues;
    size_t n_pages = is_inline ? howmany(size, PAGE) : 0;

    for (size_t i = 0; i < n_pages; i++) {
        sges[1 + i] = sge_of(s->memory, (1 + i) * PAGE,
                             MIN(PAGE, size - i * PAGE));
    }
    job.n_inline += is_inline && command.opcode == NVME_WRITE;
    command.flags = NVME_USES_SGL;
    command.id = s->id;
    command.sgl = (uint64_t) NVME_SGL_INLINE << 56 | size;
    if (!is_inline) {
        queue_registration(q, s, size);
        command.addr = s->memory->pages[1];
        command.sgl = (uint64_t) (NVME_SGL_KEYED | NVME_SGL_INVALIDATE) << 56
                      | (uint64_t) s->mr.rkey << 24 | size;
    }
    memcpy(s->memory->va, &command, sizeof command);
    s->queue = q;
    s->n_awaited = 2;
    s->deadline_ms = vm_kernel_now_ms() + timeout_ms;
    must(vm_driver_post_send(&q->link.qp, &(struct pvrdma_sq_wqe_hdr) {
        .wr_id = (uint64_t) KIND_SEND << 32 | s->id, .num_sge = 1 + n_pages,
        .opcode = PVRDMA_WR_SEND, .send_flags = IBV_SEND_SIGNALED,
    }, sges), "posting a command");
}

static size_t
offset_of(const struct slot *s)
{
    return s->id % (DISK_SIZE / job.size) * job.size;
}

/* Sends the open I/O of 's' by the next live path, if there is one.  A path
 * that is to hold a write comes first, since its turns may all be reads. */
static void
issue(struct slot *s)
{
    static size_t turn;

    for (size_t i = 0; i < n_paths && !s->reads; i++) {
        turn = paths[i].n_holds && is_live(&paths[i]) ? i : turn;
    }
    for (size_t i = 0; i < n_paths; i++) {
        struct path *p = &paths[turn++ % n_paths];

        if (is_live(p)) {
            bool holds = !s->reads && p->n_holds;

            p->n_holds -= holds;
            submit(&p->queues[1 + p->turn++ % (p->n_queues - 1)], s,
                   (struct nvme_command) {
                       .opcode = s->reads ? NVME_READ : NVME_WRITE, .nsid = 1,
                       .reserved = { holds ? p->hold_ms : 0 },
                       .io = { offset_of(s) / BLOCK, job.size / BLOCK - 1 },
                   }, job.size);
            return;
        }
    }
}

static void
open_io(struct slot *s)
{
    static uint64_t seed;
    uint64_t *words = (void *) (s->memory->va + PAGE);

    s->reads = job.reads && !(job.writes && s->reads);
    s->is_open = true;
    job.n_left--;
    job.n_busy++;
    for (size_t i = 0; job.reads && job.writes && i < job.size / 8; i++) {
        words[i] = ++seed * UINT64_C(0x9e3779b97f4a7c15);
    }
    if (job.reads && job.writes && !s->reads) {
        struct timespec now;

        clock_gettime(CLOCK_MONOTONIC, &now);
        *(struct nvme_version *) words = (struct nvme_version) {
            NVME_VERSION_MAGIC,
            now.tv_sec * UINT64_C(1000000000) + now.tv_nsec,
        };
    }
}

static void
close_io(struct slot *s)
{
    uint8_t *extent = (uint8_t *) disk + offset_of(s);
    int64_t now_ms = vm_kernel_now_ms();

    if (job.reads && job.writes && s->reads) {
        job.n_bad += memcmp(extent, s->memory->va + PAGE, job.size) != 0;
    } else if (job.reads && job.writes) {
        memcpy(extent, s->memory->va + PAGE, job.size);
    }
    s->is_open = false;
    job.n_busy--;
    job.n_done++;
    job.gap_ms = MAX(job.gap_ms, now_ms - job.done_ms);
    job.done_ms = now_ms;
}

static void
complete(struct vm_link *link, const struct pvrdma_cqe *cqe)
{
    struct queue *q = (struct queue *) link;
    struct nvme_response response = { .id = (uint16_t) cqe->wr_id };

    if (cqe->status || q->path->failure) {
        fail(q->path, "completion");
        return;
    }
    if (cqe->wr_id >> 32 == KIND_RECV) {
        memcpy(&response, q->responses->va + response.id * sizeof response,
               sizeof response);
        post_response(q, (uint16_t) cqe->wr_id);
    }

    struct slot *s = response.id < MAX_DEPTH ? &slots[response.id]
                                             : &q->path->connect;
    must(s->queue != q || response.status >> 1 ? EPROTO : 0, "response");
    if (!--s->n_awaited) {
        s->queue = NULL;
        if (s->is_open) {
            close_io(s);
        }
    }
}

/* Paths. */

/* The key of a command that has failed may still be valid. */
static void
withdraw(struct slot *s, const struct path *p)
{
    if (s->queue && s->queue->path == p) {
        s->queue = NULL;
        must(s->mr.directory ? vm_driver_destroy_mr(&s->mr) : 0, "region");
        memset(&s->mr, 0, sizeof s->mr);
    }
}

static void
close_path(struct path *p)
{
    for (size_t i = p->n_queues; i-- > 0;) {
        must(vm_link_destroy(&p->queues[i].link), "destroying a queue");
    }
    for (size_t i = 0; i < MAX_DEPTH; i++) {
        withdraw(&slots[i], p);
    }
    withdraw(&p->connect, p);
    p->n_open = p->n_up = 0;
    p->has_identify = false;
    p->due_ms = vm_kernel_now_ms() + RETRY_MS;
}

static void
open_queue(struct path *p)
{
    const uint16_t size = p->n_open ? p->size : ADMIN_SIZE;
    const struct vm_link_init init = {
        3 * size, size, 1 + (p->identifies ? MAX_INLINE_PAGES : 1), complete,
    };
    const uint16_t request[16] = { 0, p->n_open, size, size - 1 };
    struct queue *q = &p->queues[p->n_open++];

    *q = (struct queue) {
        .path = p, .responses = q->responses ? q->responses : must_alloc(PAGE),
    };
    must(vm_link_create(&kernel, &kernel.pd, &init, &q->link), "a queue");
    vm_kernel_traffic_class = p->tos;
    must(vm_link_connect(&q->link, p->gid, NVME_PORT, request, sizeof request),
         "REQ");
    p->due_ms = vm_kernel_now_ms() + timeout_ms;
}

static void
send_connect(struct path *p, struct queue *q)
{
    uint16_t size = p->n_up ? p->size : ADMIN_SIZE;

    for (size_t i = 0; i < size; i++) {
        post_response(q, i);
    }
    q->has_connect = true;
    memcpy(p->connect.memory->va + PAGE, &p->data, sizeof p->data);
    submit(q, &p->connect, (struct nvme_command) {
        .opcode = NVME_FABRICS, .nsid = NVME_CONNECT,
        .connect = { 0, p->n_up, size - 1 },
    }, sizeof p->data);
}

/* Follows the admin queue's Connect.  Returns true when the path knows its
 * controller. */
static bool
identify(struct path *p)
{
    const struct nvme_identity *identity = (void *) (p->connect.memory->va
                                                     + PAGE);

    if (!p->has_identify) {
        p->has_identify = true;
        submit(p->queues, &p->connect, (struct nvme_command) {
            .opcode = NVME_IDENTIFY, .room = { 1 },
        }, sizeof *identity);
    } else if (!p->connect.queue) {
        p->max_inline = MIN(nvme_max_inline(identity),
                            MAX_INLINE_PAGES * PAGE);
    }
    return !p->connect.queue;
}

/* As in Linux, all I/O queues have their connections before the first one gets
 * NVMe's Connect command. */
static void
grow(struct path *p)
{
    if (p->n_open && vm_kernel_now_ms() > p->due_ms) {
        fail(p, "timeout");
        return;
    }
    if (p->n_open
        && p->queues[p->n_open - 1].link.state != VM_LINK_ESTABLISHED) {
        return;
    }
    p->n_up += p->n_up < p->n_open && p->queues[p->n_up].has_connect
               && !p->connect.queue;
    if (p->identifies && p->n_up == 1 && p->n_open == 1 && !identify(p)) {
        return;
    }
    if (p->n_open < (p->n_up ? p->n_queues : 1)) {
        open_queue(p);
    } else if (p->n_up < p->n_open && !p->queues[p->n_up].has_connect) {
        send_connect(p, &p->queues[p->n_up]);
    }
}

static void
run_path(struct path *p)
{
    for (size_t i = 0; i < p->n_open; i++) {
        const struct vm_link *link = &p->queues[i].link;

        if (link->kernel && link->state > VM_LINK_ESTABLISHED) {
            fail(p, link->state == VM_LINK_REJECTED ? "rejected"
                                                    : "disconnected");
        }
    }
    if (p->failure && p->queues[0].link.kernel) {
        close_path(p);
    } else if (p->failure && retries && vm_kernel_now_ms() >= p->due_ms) {
        p->failure = NULL;
    }
    if (!p->failure && p->n_up < p->n_queues) {
        grow(p);
    }
}

static void
run_paths(void)
{
    for (size_t i = 0; i < n_paths; i++) {
        run_path(&paths[i]);
    }
}

/* Each queue has its own CQ.  So a guest that is late can see the end of one
 * path before the response that had completed another, and must look again. */
static void
note_fewest(void)
{
    if (count_live() < job.n_fewest) {
        vm_kernel_run(&kernel, -1, 0);
        run_paths();
        job.n_fewest = MIN(job.n_fewest, count_live());
    }
}

static void
run(void)
{
    run_paths();
    note_fewest();
    for (struct slot *s = slots; s < &slots[job.depth]; s++) {
        if (s->queue && vm_kernel_now_ms() > s->deadline_ms) {
            fail(s->queue->path, "timeout");
        }
        if (!s->is_open && job.n_left) {
            open_io(s);
        }
        if (s->is_open && !s->queue) {
            issue(s);
        }
    }
}

static void
do_add(void)
{
    must(n_paths < MAX_PATHS ? 0 : ENOSPC, "add");

    struct path *p = &paths[n_paths++];
    *p = (struct path) {
        .n_queues = 1 + number_option("queues", 1),
        .size = number_option("queue", ADMIN_SIZE),
        .tos = number_option("tos", 0),
        .identifies = number_option("identify", 0), .max_inline = MAX_INLINE,
        .data = { .controller = UINT16_MAX },
        .connect = { .id = CONNECT_ID, .memory = must_alloc(2 * PAGE) },
    };
    must(p->n_queues < 2 || p->n_queues > MAX_QUEUES || p->size > MAX_DEPTH
         ? EINVAL : 0, "queues or queue");
    parse_gid(word_option("to", ""), p->gid);
    snprintf(p->data.subsystem, sizeof p->data.subsystem, "%s",
             word_option("nqn", "disk"));
    snprintf(p->data.host, sizeof p->data.host, "nqn.2026-01.example:%d",
             (int) getpid());
    vm_kernel_path_mtu = number_option("mtu", vm_kernel_path_mtu);
    timeout_ms = 1000 * (int64_t) number_option("timeout", 60);
    for (run(); !p->failure && !is_live(p); run_until(INT64_MAX)) {
    }
    printf("error=%s", p->failure ? p->failure : "none");
    n_paths -= p->failure != NULL;
    if (p->failure) {
        close_path(p);
    }
}

static struct path *
path_option(void)
{
    uint64_t i = number_option("path", 0);

    must(i < n_paths ? 0 : EINVAL, "path");
    return &paths[i];
}

static void
do_hold(void)
{
    struct path *p = path_option();

    p->hold_ms = number_option("ms", 20000);
    p->n_holds = number_option("n", 1);
    printf("error=none");
}

static void
do_lose(void)
{
    const struct drv_qp_attr reset = { .state = IBV_QPS_RESET };
    const char *how = word_option("how", "drain");
    bool drains = !strcmp(how, "drain"), resets = !strcmp(how, "reset");
    int64_t began_ms = vm_kernel_now_ms();
    struct path *p = path_option();

    p->n_holds = 0;
    fail(p, "lost");
    for (size_t i = p->n_open; !drains && i-- > 0;) {
        struct vm_link *link = &p->queues[i].link;

        must(resets ? vm_driver_modify_qp(&link->qp, &reset, IBV_QP_STATE) : 0,
             "resetting a queue");
        must(vm_link_abandon(link), "destroying a queue");
    }
    close_path(p);
    printf("ms=%" PRId64 " error=none", vm_kernel_now_ms() - began_ms);
}

static void
do_retry(void)
{
    retries = number_option("on", 1);
    printf("error=none");
}

/* Runs. */

static void
do_status(void)
{
    printf("done=%" PRIu64 " bad=%" PRIu64 " live=%zu fewest=%zu losses=%zu "
           "lost_ms=%" PRId64 " gap_ms=%" PRId64 " inline=%" PRIu64
           " error=none", job.n_done, job.n_bad, count_live(), job.n_fewest,
           job.n_losses, job.lost_ms, job.gap_ms, job.n_inline);
}

static void
start_job(void)
{
    const char *op = word_option("op", "mix");

    must(job.n_busy ? EBUSY : 0, "start");
    job = (struct job) {
        .reads = strcmp(op, "write") != 0, .writes = strcmp(op, "read") != 0,
        .size = number_option("size", PAGE),
        .depth = number_option("depth", 4),
        .n_left = number_option("n", 0), .n_fewest = count_live(),
        .done_ms = vm_kernel_now_ms(),
    };
    job.n_left = job.n_left ? job.n_left : UINT64_MAX;
    must(!job.size || job.size > MAX_IO_SIZE || job.size % BLOCK
         || job.depth > MAX_DEPTH
         || (job.reads && job.writes && job.depth * job.size > DISK_SIZE)
         ? EINVAL : 0, "size or depth");
    for (size_t i = 0; i < job.depth; i++) {
        slots[i].id = i;
        slots[i].reads = true;
        slots[i].memory = slots[i].memory ? slots[i].memory
                                          : must_alloc(PAGE + MAX_IO_SIZE);
    }
    run();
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
    while (job.n_left || job.n_busy) {
        must(run_until(job.done_ms + 2 * timeout_ms) ? 0 : ETIMEDOUT, "I/O");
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

static void
do_dump(void)
{
    dump(disk, sizeof disk);
}

static void
start(void)
{
    memset(slots, 0, sizeof slots);
    memset(&job, 0, sizeof job);
    n_paths = 0;
}

static const struct command commands[] = {
    { "add", do_add }, { "retry", do_retry }, { "start", do_start },
    { "status", do_status }, { "wait", do_wait }, { "stop", do_stop },
    { "io", do_io }, { "dump", do_dump }, { "hold", do_hold },
    { "lose", do_lose }, { NULL, NULL },
};

const struct role multipath_role = {
    "multipath", false, start, run, commands, .ram_size = 256 << 20,
};
