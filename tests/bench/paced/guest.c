/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* usage: paced-guest SOCKET ADDRESS ARRAY
 *        paced-guest PORT
 *
 * A guest with the ADDRESS on the pvrdma-vm at SOCKET, which posts what
 * Linux's nvme-rdma posts; or a client of paced-relay on 127.0.0.1.  It prints
 * a line when it is connected, and then reads lines of these numbers:
 *
 *     RATE      I/Os a second, with random arrivals; 0: back to back
 *     DEPTH     the most that are under way
 *     MS        how long to go on
 *     DISK_US   the disk's time for each
 *     WRITES    1 or 0
 *
 * An answer has the number of I/Os, and the median and the 99th percentile of
 * their nanoseconds.  The guest ends with an error at wrong data, and if an
 * I/O takes PATIENCE_NS. */

#include <arpa/inet.h>
#include <math.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "bench/paced/paced.h"

#define PATIENCE_NS (30 * CLOCK_NS_PER_S)
#define MAX_SAMPLES (1U << 21)

enum kind { KIND_RECV = 1, KIND_SEND };
#define WR_ID(KIND, INDEX) ((uint64_t) (KIND) << 32 | (INDEX))

struct slot {
    struct drv_mr mr;
    struct vm_buffer *data;
    struct nvme_command command;
    uint64_t start_ns;
    int n_awaited;
};

struct job {
    unsigned long rate, depth, ms, disk_us, writes;
};

struct vm_kernel kernel;

static struct slot slots[MAX_DEPTH];
static struct vm_link admin, io;
static struct vm_buffer *capsules;      /* Commands; from PAGE on responses. */
static struct vm_link *queue = &admin;  /* That takes the commands. */
static size_t max_inline;
static int socket_fd = -1;
static uint64_t samples[MAX_SAMPLES];
static size_t n_busy, n_done;

static uint64_t
get_offset(const struct slot *s)
{
    return s->command.io.first * BLOCK;
}

static void
finish(const struct slot *s, const uint64_t *words)
{
    CHECK(s->command.opcode != NVME_READ
          || (words[0] == get_offset(s)
              && words[IO_WORDS - 1] == get_offset(s)));
    samples[n_done++ % MAX_SAMPLES] = clock_now_ns() - s->start_ns;
    n_busy--;
}

/* Through the device. */

static struct pvrdma_sge
get_capsule(size_t offset, uint32_t size)
{
    return (struct pvrdma_sge) {
        .addr = capsules->pages[offset / PAGE] + offset % PAGE,
        .length = size, .lkey = kernel.dma.lkey,
    };
}

static void
post_receive(uint32_t index)
{
    const size_t size = sizeof(struct nvme_response);
    const struct pvrdma_sge sge = get_capsule(PAGE + index * size, size);

    CHECK(!vm_driver_post_recv(&queue->qp, WR_ID(KIND_RECV, index), &sge, 1));
}

static void
complete(struct vm_link *link, const struct pvrdma_cqe *cqe)
{
    const struct nvme_response *responses = (void *) (capsules->va + PAGE);
    uint32_t index = (uint32_t) cqe->wr_id;
    bool is_response = cqe->wr_id >> 32 == KIND_RECV;
    struct slot *s = &slots[is_response ? responses[index].id : index];

    CHECK(link == queue && !cqe->status);
    if (is_response) {
        post_receive(index);
    }
    if (!--s->n_awaited) {
        finish(s, (void *) s->data->va);
    }
}

static void
register_data(struct slot *s)
{
    struct nvme_command *c = &s->command;
    struct pvrdma_sq_wqe_hdr reg = vm_driver_reg_buffer(
        &s->mr, s->data, IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_READ
        | IBV_ACCESS_REMOTE_WRITE, s->mr.rkey + 1);
    reg.send_flags = 0;
    CHECK(!vm_driver_queue_send(&queue->qp, &reg, NULL));

    c->addr = (uintptr_t) s->data->va;
    c->sgl = (uint64_t) (NVME_SGL_KEYED | NVME_SGL_INVALIDATE) << 56
             | (uint64_t) s->mr.rkey << 24 | IO_SIZE;
}

static void
post_command(struct slot *s)
{
    struct nvme_command *c = &s->command;
    const struct pvrdma_sge sges[] = {
        get_capsule(c->id * sizeof *c, sizeof *c),
        { s->data->pages[0], PAGE, kernel.dma.lkey },
        { s->data->pages[1], PAGE, kernel.dma.lkey },
    };
    bool is_inline = c->opcode == NVME_WRITE && IO_SIZE <= max_inline;
    uint64_t *words = (void *) s->data->va;

    static_assert(IO_SIZE == 2 * PAGE);
    words[0] = words[IO_WORDS - 1] = c->opcode == NVME_WRITE ? get_offset(s)
                                                             : 1;
    if (is_inline) {
        c->sgl = (uint64_t) NVME_SGL_INLINE << 56 | IO_SIZE;
    } else {
        register_data(s);
    }
    memcpy(capsules->va + c->id * sizeof *c, c, sizeof *c);
    s->n_awaited = 2;
    CHECK(!vm_driver_post_send(&queue->qp, &(struct pvrdma_sq_wqe_hdr) {
        .wr_id = WR_ID(KIND_SEND, c->id), .num_sge = is_inline ? 3 : 1,
        .opcode = PVRDMA_WR_SEND, .send_flags = IBV_SEND_SIGNALED }, sges));
}

static void
identify(struct slot *s)
{
    uint64_t end_ns = clock_now_ns() + PATIENCE_NS;

    s->command = (struct nvme_command) { .opcode = NVME_IDENTIFY,
                                         .room = { 1 } };
    n_busy++;
    post_receive(MAX_DEPTH);
    post_command(s);
    while (n_busy) {
        CHECK(clock_now_ns() < end_ns);
        vm_kernel_run(&kernel, -1, 20);
    }
    max_inline = nvme_max_inline((void *) s->data->va);
}

static void
parse_address(const char *text, uint8_t gid[16])
{
    memset(gid, 0, 10);
    memset(gid + 10, 0xff, 2);
    CHECK(inet_pton(AF_INET, text, gid + 12) == 1);
}

static void
connect_queue(struct vm_link *link, const char *array)
{
    const uint16_t request[16] = { 0, link == &io, MAX_DEPTH, MAX_DEPTH - 1 };
    const struct vm_link_init init = { 3 * MAX_DEPTH, MAX_DEPTH, 3, complete };
    uint64_t end_ns = clock_now_ns() + PATIENCE_NS;
    uint8_t gid[16];

    parse_address(array, gid);
    CHECK(!vm_link_create(&kernel, &kernel.pd, &init, link));
    CHECK(!vm_link_connect(link, gid, NVME_PORT, request, sizeof request));
    while (link->state == VM_LINK_CONNECTING && clock_now_ns() < end_ns) {
        vm_kernel_run(&kernel, -1, 20);
    }
    CHECK(link->state == VM_LINK_ESTABLISHED);
}

static void
boot(const char *socket_name, const char *address, const char *array)
{
    const struct drv_config config = { 16 << 20, true };
    struct vm_driver *driver = NULL;
    uint8_t gid[16];
    int fd = -1;

    parse_address(address, gid);
    CHECK(!vm_client_connect(socket_name, &fd));
    CHECK(!vm_driver_open(fd, &config, &driver));
    CHECK(!vm_kernel_start(&kernel, driver, gid));
    capsules = vm_ram_alloc(&driver->ram, 2 * PAGE);
    for (uint32_t i = 0; i < MAX_DEPTH; i++) {
        slots[i].data = vm_ram_alloc(&driver->ram, IO_SIZE);
        CHECK(!vm_driver_create_fast_mr(&kernel.pd, IO_SIZE / PAGE,
                                        &slots[i].mr));
    }
    connect_queue(&admin, array);
    identify(slots);
    connect_queue(queue = &io, array);
    for (uint32_t i = 0; i < MAX_DEPTH; i++) {
        post_receive(i);
    }
}

/* Through a socket. */

static void
connect_socket(const char *port)
{
    const struct sockaddr_in sin = { AF_INET, htons(strtoul(port, NULL, 10)),
                                     { htonl(INADDR_LOOPBACK) } };
    const int on = 1;

    socket_fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!connect(socket_fd, (const struct sockaddr *) &sin, sizeof sin));
    setsockopt(socket_fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

static void
send_command(struct slot *s)
{
    static uint8_t message[sizeof s->command + IO_SIZE];
    size_t size = s->command.opcode == NVME_WRITE ? sizeof message
                                                  : sizeof s->command;

    memcpy(message, &s->command, sizeof s->command);
    s->n_awaited = 1;
    CHECK(write(socket_fd, message, size) == (ssize_t) size);
}

static void
receive_response(void)
{
    static uint64_t words[IO_WORDS];
    struct nvme_response response;

    CHECK(recv(socket_fd, &response, sizeof response, MSG_WAITALL)
          == sizeof response);

    struct slot *s = &slots[response.id];
    CHECK(s->command.opcode == NVME_WRITE
          || recv(socket_fd, words, IO_SIZE, MSG_WAITALL) == IO_SIZE);
    s->n_awaited = 0;
    finish(s, words);
}

/* The load. */

static void
issue(const struct job *job)
{
    struct slot *s = slots;

    while (s->n_awaited) {
        s++;
    }
    s->command = (struct nvme_command) {
        .opcode = job->writes ? NVME_WRITE : NVME_READ, .flags = NVME_USES_SGL,
        .id = s - slots, .nsid = 1, .reserved = { job->disk_us },
        .io = { lrand48() % N_EXTENTS * IO_SIZE / BLOCK, IO_SIZE / BLOCK - 1 },
    };
    s->start_ns = clock_now_ns();
    n_busy++;
    (socket_fd < 0 ? post_command : send_command)(s);
}

static uint64_t
draw_gap_ns(const struct job *job)
{
    return job->rate ? (uint64_t) (-log(1 - drand48()) * 1e9
                                   / (double) job->rate) : 0;
}

static int
compare(const void *a_, const void *b_)
{
    const uint64_t *a = a_, *b = b_;

    return (*a > *b) - (*a < *b);
}

static void
run(const struct job *job)
{
    struct pollfd event = {
        socket_fd < 0 ? kernel.driver->irq_fds[DRV_VECTOR_CQ] : socket_fd,
        POLLIN,
    };
    uint64_t due_ns = clock_now_ns();
    uint64_t end_ns = due_ns + job->ms * CLOCK_NS_PER_MS;

    n_done = 0;
    for (uint64_t now_ns = due_ns; now_ns < end_ns || n_busy;
         now_ns = clock_now_ns()) {
        bool has_room = now_ns < end_ns && n_busy < job->depth;

        CHECK(now_ns < end_ns + PATIENCE_NS);
        if (has_room && due_ns <= now_ns) {
            issue(job);
            due_ns += draw_gap_ns(job);
        } else if (poll_until(&event, 1, !has_room ? end_ns + PATIENCE_NS
                              : due_ns < end_ns ? due_ns : end_ns) <= 0) {
            continue;
        } else if (socket_fd < 0) {
            vm_kernel_run(&kernel, -1, 0);
        } else {
            receive_response();
        }
    }

    size_t n = n_done < MAX_SAMPLES ? n_done : MAX_SAMPLES;
    qsort(samples, n, sizeof *samples, compare);
    printf("%zu %llu %llu", n_done, (unsigned long long) samples[n / 2],
           (unsigned long long) samples[n * 99 / 100]);
}

static bool
read_job(struct job *job)
{
    unsigned long *const fields[] = { &job->rate, &job->depth, &job->ms,
                                      &job->disk_us, &job->writes };
    char line[100], *next = line;

    while (socket_fd < 0 && !vm_kernel_run(&kernel, STDIN_FILENO, -1)) {
    }
    if (!fgets(line, sizeof line, stdin)) {
        return false;
    }
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        *fields[i] = strtoul(next, &next, 10);
    }
    CHECK(job->depth && job->depth <= MAX_DEPTH);
    return true;
}

int
main(int argc, char *argv[])
{
    struct job job;

    CHECK(argc == 2 || argc == 4);
    make_timers_exact();
    srand48(getpid());
    setvbuf(stdin, NULL, _IONBF, 0);    /* poll() must see all input. */
    if (argc == 4) {
        boot(argv[1], argv[2], argv[3]);
    } else {
        connect_socket(argv[1]);
    }
    while (putchar('\n') != EOF && !fflush(stdout) && read_job(&job)) {
        run(&job);
    }
    return EXIT_SUCCESS;
}
