/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the owner and the peer both do. */

#include "programs/memory/memory.h"

#include <dirent.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "support/qp-states.h"
#include "support/sealed.h"

#define WAIT_MS 60000

struct side side;
const char *context_note = "";

void
check_failed(const char *text, const char *file, int line)
{
    fprintf(stderr, "%s:%d: failed: %s (%s)\n", file, line, text,
            context_note);
    _exit(1);
}

double
now_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double) now.tv_sec + (double) now.tv_nsec / 1e9;
}

void
send_all(int fd, const void *data, size_t size)
{
    CHECK(write(fd, data, size) == (ssize_t) size);
}

/* Returns false if the other process has ended. */
bool
receive_all(int fd, void *data, size_t size)
{
    return read(fd, data, size) == (ssize_t) size;
}

/* Memory. */

uint8_t *
map_pages(size_t size, int byte)
{
    void *base = mmap(NULL, size, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    CHECK(base != MAP_FAILED);
    return memset(base, byte, size);
}

/* Returns memory that takes direct copies.  The next call closes its memfd. */
uint8_t *
map_sealed(size_t size, int byte)
{
    static int fd = -1;

    CHECK(fd < 0 || !close(fd));

    void *base = sealed_map(size, &fd);
    CHECK(base != NULL);
    return memset(base, byte, size);
}

struct ibv_mr *
must_register(void *base, size_t size, int access)
{
    struct ibv_mr *mr = (ibv_reg_mr)(side.pd, base, size, access);

    CHECK(mr != NULL);
    return mr;
}

bool
is_all(const uint8_t *base, size_t size, int byte)
{
    return base[0] == byte && !memcmp(base, base + 1, size - 1);
}

size_t
count_mappings(void)
{
    FILE *maps = fopen("/proc/self/maps", "r");
    size_t n = 0;

    for (int c; maps && (c = getc(maps)) != EOF;) {
        n += c == '\n';
    }
    CHECK(maps && !fclose(maps));
    return n;
}

size_t
count_descriptors(void)
{
    DIR *directory = opendir("/proc/self/fd");
    size_t n = 0;

    while (directory && readdir(directory)) {
        n++;
    }
    CHECK(directory && !closedir(directory));
    return n;
}

/* Processes. */

static bool
thread_runs(pid_t pid, const char *tid)
{
    char text[512] = "";

    snprintf(text, sizeof text, "/proc/%d/task/%.16s/stat", (int) pid, tid);

    FILE *file = fopen(text, "r");
    const char *end = file && fgets(text, sizeof text, file)
                      ? strrchr(text, ')') : NULL;
    if (file) {
        fclose(file);
    }
    /* A thread that waits for one that it made with CLONE_VFORK stays in D. */
    return end && end[2] != 'T' && end[2] != 'D';
}

static bool
process_runs(pid_t pid)
{
    char path[64];
    bool runs = false;

    snprintf(path, sizeof path, "/proc/%d/task", (int) pid);

    DIR *tasks = opendir(path);
    for (const struct dirent *entry; tasks && (entry = readdir(tasks));) {
        runs |= entry->d_name[0] != '.' && thread_runs(pid, entry->d_name);
    }
    CHECK(tasks && !closedir(tasks));
    return runs;
}

/* Returns when all threads of 'pid' have stopped. */
void
stop_process(pid_t pid)
{
    double end = now_s() + WAIT_MS / 1e3;

    CHECK(!kill(pid, SIGSTOP));
    while (process_runs(pid)) {
        CHECK(now_s() < end);
        usleep(200);
    }
}

/* Verbs. */

/* Opens the first or the 'last' port. */
void
side_open(bool last, size_t buffer_size)
{
    int n = 0;
    struct ibv_device **devices = ibv_get_device_list(&n);

    /* The host's own devices come last. */
    while (n && strncmp(ibv_get_device_name(devices[n - 1]), "pvrdma", 6)) {
        n--;
    }
    CHECK(n > 0);
    side.context = ibv_open_device(devices[last ? n - 1 : 0]);
    ibv_free_device_list(devices);
    CHECK(side.context != NULL);
    side.pd = ibv_alloc_pd(side.context);
    CHECK(side.pd != NULL);

    void *buffer = mmap(NULL, buffer_size, PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    side.mr = must_register(buffer, buffer_size, ALL_RIGHTS);
}

static void
create_qp(int i)
{
    if (side.qps[i]) {
        CHECK(!ibv_destroy_qp(side.qps[i]) && !ibv_destroy_cq(side.cqs[i]));
    }
    side.cqs[i] = ibv_create_cq(side.context, 16, NULL, NULL, 0);

    struct ibv_qp_init_attr init = {
        .send_cq = side.cqs[i], .recv_cq = side.cqs[i], .qp_type = IBV_QPT_RC,
        .cap = { 4, 4, 1, 1, 0 }, .sq_sig_all = 1,
    };
    side.qps[i] = side.cqs[i] ? ibv_create_qp(side.pd, &init) : NULL;
    CHECK(side.qps[i] != NULL);
}

static void
connect_qp(struct ibv_qp *qp, const union ibv_gid *gid, uint32_t qpn)
{
    struct ibv_qp_attr attr = qp_usual_attr(*gid, qpn);

    attr.qp_access_flags = ALL_RIGHTS;
    attr.timeout = 20;
    CHECK(!qp_raise(qp, attr, IBV_QPS_INIT, IBV_QPS_RTS));
}

/* Connects 'n_qps' new QPs to those of the process at 'fd', and uses each
 * once.  Stores a WRITE to that process's buffer in '*remote'. */
void
side_connect(int fd, int n_qps, struct request *remote)
{
    struct {
        union ibv_gid gid;
        uint32_t qpns[N_QPS];
        struct request write;
    } ours = { .write = { IBV_WR_RDMA_WRITE, (uintptr_t) side.mr->addr,
                          side.mr->rkey, 0 } }, theirs;

    CHECK(!ibv_query_gid(side.context, 1, 0, &ours.gid));
    for (int i = 0; i < n_qps; i++) {
        create_qp(i);
        ours.qpns[i] = side.qps[i]->qp_num;
    }
    send_all(fd, &ours, sizeof ours);
    CHECK(receive_all(fd, &theirs, sizeof theirs));
    for (int i = 0; i < n_qps; i++) {
        connect_qp(side.qps[i], &theirs.gid, theirs.qpns[i]);
    }
    for (int i = 0; i < n_qps; i++) {
        side_post(i, &theirs.write, side.mr);
        CHECK(side_wait(i) == IBV_WC_SUCCESS);
    }
    *remote = theirs.write;
    send_all(fd, &ours, sizeof ours);
    CHECK(receive_all(fd, &theirs, sizeof theirs));
}

/* Posts 'request' with the beginning of 'mr' as the local buffer.  An atomic
 * operation adds 1. */
void
side_post(int qp, const struct request *request, const struct ibv_mr *mr)
{
    struct ibv_sge sge = { (uintptr_t) mr->addr, request->length, mr->lkey };
    struct ibv_send_wr wr = { .sg_list = &sge, .num_sge = request->length > 0,
                              .opcode = request->opcode };
    struct ibv_send_wr *bad = NULL;

    if (request->opcode == IBV_WR_ATOMIC_FETCH_AND_ADD) {
        wr.wr.atomic.remote_addr = request->address;
        wr.wr.atomic.rkey = request->rkey;
        wr.wr.atomic.compare_add = 1;
    } else {
        wr.wr.rdma.remote_addr = request->address;
        wr.wr.rdma.rkey = request->rkey;
    }
    CHECK(!ibv_post_send(side.qps[qp], &wr, &bad));
}

/* Returns false if no completion comes within 'timeout_ms'. */
bool
side_poll(int qp, int timeout_ms, enum ibv_wc_status *statusp)
{
    double end = now_s() + timeout_ms / 1e3;
    struct ibv_wc wc;

    for (unsigned int i = 1; !ibv_poll_cq(side.cqs[qp], 1, &wc); i++) {
        if (now_s() > end) {
            return false;
        }
        if (i % 256 == 0) {
            usleep(50);
        }
    }
    *statusp = wc.status;
    return true;
}

enum ibv_wc_status
side_wait(int qp)
{
    enum ibv_wc_status status = IBV_WC_GENERAL_ERR;

    CHECK(side_poll(qp, WAIT_MS, &status));
    return status;
}
