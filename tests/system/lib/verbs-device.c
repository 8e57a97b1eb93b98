/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Checks, through plain libibverbs, what applications take for granted of a
 * kernel's device.  verbs-device.at runs it.
 *
 *     verbs-device register|register-full|room|scheduling|register-cost
 *     verbs-device sizes|spin-before|spin-after [-p TCP-PORT] [SERVER]
 *
 * The checks of the second form take two processes. */

#include <dirent.h>
#include <errno.h>
#include <malloc.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "bench/pair.h"

#define MIB ((size_t) 1 << 20)
#define BUFFER_SIZE MIB
#define READ_WRITE (PROT_READ | PROT_WRITE)
#define SPARSE (MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE)
#define PATIENCE_S 60

#define CHECK(CONDITION) check(CONDITION, __LINE__, #CONDITION)

static struct pair pair;
static size_t page;

static void
check(bool ok, int line, const char *condition)
{
    if (!ok) {
        fprintf(stderr, "line %d: %s is false (errno %d)\n", line, condition,
                errno);
        exit(EXIT_FAILURE);
    }
}

static void
open_alone(void)
{
    struct ibv_device **list = ibv_get_device_list(NULL);

    CHECK(list && list[0]);
    pair_open_device(&pair, list[0], BUFFER_SIZE);
    ibv_free_device_list(list);
}

/* Registration. */

static char *
map(size_t size, int protection, int flags, int fd)
{
    char *p = mmap(NULL, size, protection, flags, fd, 0);

    CHECK(p != MAP_FAILED);
    return p;
}

/* Returns 0 or the errno of registering 'size' bytes at 'p', on which all
 * verbs that register must agree. */
static int
try_register(void *p, size_t size, int access)
{
    struct ibv_mr *mr = ibv_reg_mr(pair.pd, p, size, access);
    int error = mr ? 0 : errno;

    CHECK(!mr || !ibv_dereg_mr(mr));
    mr = ibv_reg_mr_iova(pair.pd, p, size, 4096, access);
    CHECK(mr ? !error && !ibv_dereg_mr(mr) : errno == error);
    mr = ibv_reg_mr_iova2(pair.pd, p, size, 4096, access);
    CHECK(mr ? !error && !ibv_dereg_mr(mr) : errno == error);

    mr = ibv_reg_mr(pair.pd, pair.buf, 1, 0);
    CHECK(mr != NULL);
    int failed = ibv_rereg_mr(mr, IBV_REREG_MR_CHANGE_TRANSLATION
                                  | IBV_REREG_MR_CHANGE_ACCESS,
                              NULL, p, size, access);
    CHECK((failed ? errno : 0) == error);
    CHECK(!ibv_dereg_mr(mr));
    return error;
}

static bool
is_resident(void *p)
{
    unsigned char resident;

    CHECK(!mincore(p, page, &resident));
    return resident & 1;
}

/* Checks mappings of 'size' bytes that have one bad page near their end. */
static void
check_bad_pages(size_t size)
{
    const int write = IBV_ACCESS_LOCAL_WRITE;
    const bool large = size > 4 * MIB;
    char *p = map(size, READ_WRITE, SPARSE, -1);
    char *bad = p + size - 2 * page;

    CHECK(!mprotect(bad, page, PROT_NONE));
    CHECK(try_register(p, size, write) == EFAULT);
    CHECK(try_register(p, size, 0) == EFAULT);
    CHECK(try_register(bad - 1, 2, write) == EFAULT);
    CHECK(!mprotect(bad, page, PROT_READ));
    CHECK(try_register(p, size, write) == EFAULT);
    CHECK(!large || !is_resident(p));
    CHECK(!try_register(p, size, 0));
    CHECK(!mprotect(p, size, PROT_WRITE));
    CHECK(!try_register(p, size, 0));
    CHECK(!try_register(p, size, write));
    CHECK(!munmap(bad, page));
    CHECK(try_register(p, size, write) == EFAULT);
    CHECK(!try_register(p + 1, (size_t) (bad - p) - 1, write));
    CHECK(!munmap(p, size));

    int fd = memfd_create("short", 0);
    CHECK(fd >= 0 && !ftruncate(fd, (off_t) (size - page)));
    p = map(size, READ_WRITE, MAP_SHARED, fd);
    CHECK(try_register(p, size, write) == EFAULT);
    CHECK(try_register(p, size, 0) == EFAULT);
    CHECK(!large || !is_resident(p));
    CHECK(!try_register(p, size - page, write));
    CHECK(!munmap(p, size) && !close(fd));
}

static void
check_register(void)
{
    struct sysinfo info;

    open_alone();
    check_bad_pages(4 * page);
    check_bad_pages(MIB);
    check_bad_pages(16 * MIB);

    /* If the check is missing, this process is the one to be killed. */
    FILE *score = fopen("/proc/self/oom_score_adj", "w");
    CHECK(score && fputs("1000", score) >= 0 && !fclose(score));

    CHECK(!sysinfo(&info));
    size_t size = 2 * (info.totalram + info.totalswap) * info.mem_unit;
    for (int shared = 0; shared < 2; shared++) {
        char *p = mmap(NULL, size, READ_WRITE,
                       (shared ? MAP_SHARED : MAP_PRIVATE) | MAP_ANONYMOUS
                       | MAP_NORESERVE, -1, 0);

        if (p == MAP_FAILED) {
            continue;           /* The kernel does not overcommit. */
        }
        CHECK(try_register(p, size, IBV_ACCESS_LOCAL_WRITE) == ENOMEM);
        CHECK(!shared || try_register(p, size, 0) == ENOMEM);
        CHECK(!is_resident(p));
        CHECK(!try_register(p, 8 * MIB, IBV_ACCESS_LOCAL_WRITE));
        CHECK(!munmap(p, size));
    }
}

/* In a cgroup without room, only memory that takes none can be registered. */
static void
check_register_full(void)
{
    const int write = IBV_ACCESS_LOCAL_WRITE;
    const size_t size = 64 * MIB;
    char *p = map(size, READ_WRITE, SPARSE, -1);

    open_alone();
    CHECK(try_register(p, MIB, write) == ENOMEM);
    CHECK(try_register(p, size, write) == ENOMEM);
    CHECK(!is_resident(p));

    /* Reading maps the zero page, which writing would have to replace. */
    for (size_t i = 0; i < size; i += page) {
        CHECK(!((volatile char *) p)[i]);
    }
    CHECK(!try_register(p, size, 0));
    CHECK(try_register(p, size, write) == ENOMEM);
    memset(p, 1, size);
    CHECK(!try_register(p, size, write));
}

/* Prints the microseconds that registering and deregistering takes. */
static void
print_cost(const char *what, size_t size, bool resident, int n)
{
    char *p = map(size, READ_WRITE, SPARSE, -1);
    double best = 1e9;

    for (int round = 0; round < 20; round++) {
        double start = pair_now();

        for (int i = 0; i < n; i++) {
            struct ibv_mr *mr = ibv_reg_mr(pair.pd, p, size,
                                           IBV_ACCESS_LOCAL_WRITE);

            CHECK(mr && !ibv_dereg_mr(mr));
            CHECK(resident || !madvise(p, size, MADV_DONTNEED));
        }
        double took = (pair_now() - start) / n;
        best = took < best ? took : best;
    }
    printf("%-20s %10.2f us\n", what, best * 1e6);
    CHECK(!munmap(p, size));
}

/* Measures registration in a process with 50,000 mappings. */
static void
measure_register(void)
{
    const size_t n_mappings = 50000;
    char *p = map(n_mappings * page, PROT_READ, SPARSE, -1);

    for (size_t i = 0; i < n_mappings; i += 2) {
        CHECK(!mprotect(p + i * page, page, PROT_NONE));
    }
    open_alone();
    print_cost("4 KiB, resident", 4096, true, 500);
    print_cost("128 KiB, resident", MIB / 8, true, 200);
    print_cost("128 KiB, absent", MIB / 8, false, 10);
    print_cost("8 MiB, resident", 8 * MIB, true, 5);
    print_cost("8 MiB, absent", 8 * MIB, false, 1);
    print_cost("128 MiB, resident", 128 * MIB, true, 1);
}

/* Sizes. */

static struct ibv_qp *
create_qp(struct ibv_cq *cq, struct ibv_qp_cap *cap)
{
    struct ibv_qp_init_attr init = { .send_cq = cq, .recv_cq = cq,
                                     .cap = *cap, .qp_type = IBV_QPT_RC };
    struct ibv_qp *qp = ibv_create_qp(pair.pd, &init);

    *cap = init.cap;
    return qp;
}

/* Returns the bytes of heap that a QP with 'depth' entries in each queue, one
 * SGE and no inline data takes. */
static size_t
qp_heap_size(struct ibv_cq *cq, uint32_t depth)
{
    struct ibv_qp_cap cap = { depth, depth, 1, 1, 0 };
    struct mallinfo2 before = mallinfo2();

    CHECK(create_qp(cq, &cap) != NULL);
    struct mallinfo2 after = mallinfo2();
    return after.uordblks + after.hblkhd - before.uordblks - before.hblkhd;
}

static void
check_room(void)
{
    static const struct {
        uint32_t n_sge, asked, granted;
    } rooms[] = {
        { 1, 0, 16 }, { 4, 0, 64 }, { 1, 17, 32 }, { 0, 64, 64 },
        { 32, 0, 512 }, { 1, 512, 512 },
    };

    open_alone();
    struct ibv_cq *cq = pair_create_cq(&pair, 4 * 32768);
    for (size_t i = 0; i < sizeof rooms / sizeof *rooms; i++) {
        struct ibv_qp_cap cap = { 1, 1, rooms[i].n_sge, 1, rooms[i].asked };
        struct ibv_qp *qp = create_qp(cq, &cap);
        struct ibv_qp_init_attr init;
        struct ibv_qp_attr attr;

        CHECK(qp && cap.max_inline_data == rooms[i].granted);
        CHECK(cap.max_send_sge >= 1);
        CHECK(!ibv_query_qp(qp, &attr, IBV_QP_CAP, &init));
        CHECK(attr.cap.max_inline_data == rooms[i].granted);
    }
    CHECK(!create_qp(cq, &(struct ibv_qp_cap) { 1, 1, 1, 1, 513 }));
    CHECK(!create_qp(cq, &(struct ibv_qp_cap) { 1, 1, 33, 1, 0 }));
    CHECK(!create_qp(cq, &(struct ibv_qp_cap) { 32769, 1, 1, 1, 0 }));
    CHECK(ibv_create_srq(pair.pd, &(struct ibv_srq_init_attr) {
        .attr = { .max_wr = 32768, .max_sge = 32 } }) != NULL);

    /* An entry takes 80 bytes to send and 32 to receive. */
    CHECK(qp_heap_size(cq, 1) <= 4096);
    CHECK(qp_heap_size(cq, 512) <= 4096 + 512 * (80 + 32));
}

static void
connect_qp(struct pair_qp *q)
{
    pair_tell_qps(&pair, q, 1);
    pair_connect_qp(&pair, q);
    pair_barrier(&pair);
}

/* Returns the length of the next completion, which must be a success. */
static uint32_t
await_completion(struct ibv_cq *cq)
{
    double deadline = pair_now() + PATIENCE_S;
    struct ibv_wc wc;

    while (ibv_poll_cq(cq, 1, &wc) != 1) {
        CHECK(pair_now() < deadline);
        usleep(100);
    }
    CHECK(wc.status == IBV_WC_SUCCESS);
    return wc.byte_len;
}

/* The client sends 'size' bytes to the server.  Each end uses 'max_sge' SGEs,
 * which lie in memory in reverse order. */
static void
transfer(const struct pair_qp *q, uint32_t max_sge, uint32_t size,
         unsigned int flags)
{
    struct ibv_sge sges[32];
    uint32_t each = size / max_sge;

    for (uint32_t i = 0; i < max_sge; i++) {
        uint8_t *p = pair.buf + (size_t) (max_sge - 1 - i) * each;

        sges[i] = (struct ibv_sge) { (uintptr_t) p, each, pair.mr->lkey };
        for (uint32_t j = 0; j < each; j++) {
            p[j] = pair.client ? (i * each + j) % 251 : 0xff;
        }
    }
    if (pair.client) {
        struct ibv_send_wr *bad;

        CHECK(!ibv_post_send(q->qp, &(struct ibv_send_wr) {
            .sg_list = sges, .num_sge = (int) max_sge, .opcode = IBV_WR_SEND,
            .send_flags = IBV_SEND_SIGNALED | flags }, &bad));
        await_completion(q->cq);
        return;
    }
    struct ibv_recv_wr *bad;
    CHECK(!ibv_post_recv(q->qp, &(struct ibv_recv_wr) {
        .sg_list = sges, .num_sge = (int) max_sge }, &bad));
    CHECK(await_completion(q->cq) == size);
    for (uint32_t i = 0; i < size; i++) {
        CHECK(pair.buf[(max_sge - 1 - i / each) * each + i % each] == i % 251);
    }
}

/* Uses the largest QP that each end's library offers, which may differ. */
static void
check_sizes(void)
{
    struct pair_qp q = { .cq = pair_create_cq(&pair, 16) };
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_INIT, .port_num = 1 };
    struct ibv_device_attr device;

    CHECK(!ibv_query_device(pair.context, &device) && device.max_sge <= 32);
    uint32_t n = device.max_sge;
    struct ibv_qp_cap cap = { device.max_qp_wr, device.max_qp_wr, n, n, 0 };
    q.qp = create_qp(q.cq, &cap);
    CHECK(q.qp && !ibv_modify_qp(q.qp, &attr,
                                 IBV_QP_STATE | IBV_QP_PKEY_INDEX
                                 | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS));
    connect_qp(&q);
    transfer(&q, n, 512, cap.max_inline_data >= 512 ? IBV_SEND_INLINE : 0);
    transfer(&q, n, 32 * 1000, 0);
    transfer(&q, n, BUFFER_SIZE, 0);
    pair_barrier(&pair);
    printf("%d requests, %u SGEs, %u bytes inline\n", device.max_qp_wr, n,
           cap.max_inline_data);
}

/* Scheduling. */

static void
pin(void)
{
    cpu_set_t one;

    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    CHECK(!sched_setaffinity(0, sizeof one, &one));
}

static void
set_policy(int policy, int priority)
{
    CHECK(!sched_setscheduler(0, policy, &(struct sched_param) {
        .sched_priority = priority }));
}

/* A thread that restricts itself passes nothing on to the library's threads,
 * which keep what the process started with. */
static void
check_scheduling(void)
{
    int initial_nice = getpriority(PRIO_PROCESS, 0);
    cpu_set_t initial;
    int n_threads = 0;

    /* Only a privileged process can take a nice value back. */
    CHECK(!setpriority(PRIO_PROCESS, 0, 19));
    bool privileged = !setpriority(PRIO_PROCESS, 0, initial_nice);
    CHECK(!setpriority(PRIO_PROCESS, 0, 19));
    CHECK(!sched_getaffinity(0, sizeof initial, &initial));
    pin();
    set_policy(SCHED_BATCH, 0);
    open_alone();

    DIR *tasks = opendir("/proc/self/task");
    CHECK(tasks != NULL);
    for (struct dirent *entry; (entry = readdir(tasks));) {
        pid_t tid = (pid_t) strtol(entry->d_name, NULL, 10);
        double deadline = pair_now() + PATIENCE_S;
        cpu_set_t cpus;

        if (!tid || tid == getpid() || sched_getaffinity(tid, sizeof cpus,
                                                         &cpus)) {
            continue;
        }
        n_threads++;
        CHECK(CPU_EQUAL(&cpus, &initial));
        CHECK(sched_getscheduler(tid) == SCHED_OTHER);
        while (privileged && getpriority(PRIO_PROCESS, tid) != initial_nice) {
            CHECK(pair_now() < deadline);
            usleep(1000);
        }
    }
    CHECK(n_threads > 0 && !closedir(tasks));
}

/* Returns the highest real-time priority among the process's threads. */
static int
highest_priority(void)
{
    DIR *tasks = opendir("/proc/self/task");
    int highest = 0;

    CHECK(tasks != NULL);
    for (struct dirent *entry; (entry = readdir(tasks));) {
        struct sched_param param;

        if (!sched_getparam((pid_t) strtol(entry->d_name, NULL, 10), &param)
            && param.sched_priority > highest) {
            highest = param.sched_priority;
        }
    }
    CHECK(!closedir(tasks));
    return highest;
}

/* The server, which is real-time already or becomes so now, spins on its
 * memory until 200 WRITEs have come, and calls no verb.  Its progress thread
 * must have the higher priority. */
static void
check_spin(void)
{
    const uint8_t n_writes = 200;
    struct pair_qp q;
    struct ibv_mr *mr = ibv_reg_mr(pair.pd, pair.buf, 1,
                                   IBV_ACCESS_LOCAL_WRITE
                                   | IBV_ACCESS_REMOTE_WRITE);
    uint64_t theirs[2];

    CHECK(mr != NULL);
    if (!pair.client) {
        pin();
        set_policy(SCHED_FIFO, 1);
    }
    pair_create_qp(&pair, &q, pair_create_cq(&pair, 4), 4);
    connect_qp(&q);
    pair_exchange(&pair, (uint64_t[]) { (uintptr_t) pair.buf, mr->rkey },
                  theirs, sizeof theirs);
    CHECK(pair.client || highest_priority() == 2);

    double deadline = pair_now() + PATIENCE_S;
    for (uint8_t i = 1; i <= n_writes; i++) {
        struct ibv_sge sge = { (uintptr_t) &i, 1, 0 };
        struct ibv_send_wr *bad;

        if (pair.client) {
            CHECK(!ibv_post_send(q.qp, &(struct ibv_send_wr) {
                .sg_list = &sge, .num_sge = 1, .opcode = IBV_WR_RDMA_WRITE,
                .send_flags = IBV_SEND_SIGNALED | IBV_SEND_INLINE,
                .wr.rdma = { theirs[0], theirs[1] } }, &bad));
            await_completion(q.cq);
        }
        while (!pair.client && *(volatile uint8_t *) pair.buf < i) {
            CHECK(pair_now() < deadline);
        }
    }
    pair_barrier(&pair);
}

int
main(int argc, char *argv[])
{
    unsigned int tcp_port = 18515;

    while (getopt(argc, argv, "p:") == 'p') {
        tcp_port = strtoul(optarg, NULL, 10);
    }
    CHECK(optind < argc);
    const char *name = argv[optind];
    const char *server = argv[optind + 1];

    page = getpagesize();
    if (!strcmp(name, "register")) {
        check_register();
    } else if (!strcmp(name, "register-full")) {
        check_register_full();
    } else if (!strcmp(name, "register-cost")) {
        measure_register();
    } else if (!strcmp(name, "room")) {
        check_room();
    } else if (!strcmp(name, "scheduling")) {
        check_scheduling();
    } else if (!strcmp(name, "sizes")) {
        pair_open(&pair, server, tcp_port, BUFFER_SIZE);
        check_sizes();
    } else {
        bool before = !strcmp(name, "spin-before");

        CHECK(before || !strcmp(name, "spin-after"));
        if (before && !server) {
            pin();
            set_policy(SCHED_FIFO, 1);
        }
        pair_open(&pair, server, tcp_port, BUFFER_SIZE);
        check_spin();
    }
    return EXIT_SUCCESS;
}
