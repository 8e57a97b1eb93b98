/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the tcp path does between two processes of this machine.
 *
 * usage: tcp-path [latency|stream|poll|rate] [SIZE]
 *
 * As tcp-floor, with the verbs core on top of the stream, on an RC QP:
 * 'latency' is SEND against posted receives, polling; 'stream' WRITE with 32
 * requests under way, where the sender sleeps until a completion event and the
 * receiver does not poll at all; 'poll' the same with both ends polling;
 * 'rate' SEND with 64 in a list, polling, in messages a second.  Compare runs
 * that alternate with tcp-floor's. */

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conformance/harness/conf.h"

#define WARM_UP 2000
#define N_ROUNDS 20000
#define STREAM_BYTES (UINT64_C(4) << 30)
#define DEPTH 32
#define LIST 64
#define N_MESSAGES 1000000
#define BUFFER (64 << 20)

struct shared {
    _Atomic uint32_t ready[2];
    _Atomic uint32_t done;
    uint32_t qpn[2];
    uint32_t rkey;
    uint64_t addr;
};

void (*conf_shm_hook)(int shm_fd);

static struct shared *shared;
static const char *what = "latency";
static size_t size = 8;

static struct qp *
open_end(int i, struct conf_ep **epp)
{
    struct conf_opts opts = conf_default_opts();
    cpu_set_t set;

    CPU_ZERO(&set);
    CPU_SET(i, &set);
    struct conf_ep *ep = conf_ep_open(i, BUFFER);
    struct qp *qp = ep ? conf_qp_create(ep, &opts) : NULL;
    if (!qp || sched_setaffinity(0, sizeof set, &set)) {
        return NULL;
    }
    if (i) {
        shared->rkey = ep->mr->key;
        shared->addr = (uintptr_t) ep->buf;
    }
    shared->qpn[i] = qp->qpn;
    atomic_store(&shared->ready[i], 1);
    if (!conf_until(&shared->ready[!i], 1, 10000)
        || !conf_connect(qp, !i, shared->qpn[!i], &opts)) {
        return NULL;
    }
    *epp = ep;
    return qp;
}

static int event_fd;

static void
wake_up(struct cq *cq)
{
    uint64_t one = 1;
    ssize_t n = write(event_fd, &one, sizeof one);
    (void) cq, (void) n;
}

/* Takes a completion, asleep until there is one. */
static void
sleep_for_one(struct conf_ep *ep)
{
    struct wc wc;
    uint64_t count;

    while (!cq_poll(ep->cq, 1, &wc)) {
        cq_arm(ep->cq, false);
        if (cq_poll(ep->cq, 1, &wc)) {
            break;
        }
        ssize_t n = read(event_fd, &count, sizeof count);
        (void) n;
    }
    if (wc.status) {
        fprintf(stderr, "tcp-path: status %u\n", wc.status);
        exit(1);
    }
}

static void
expect(struct conf_ep *ep, int n)
{
    struct wc wc;

    while (n) {
        int m = cq_poll(ep->cq, 1, &wc);
        if (m && wc.status) {
            fprintf(stderr, "tcp-path: status %u\n", wc.status);
            exit(1);
        }
        n -= m;
    }
}

static int
other_end(void *unused)
{
    struct conf_ep *ep;
    struct qp *qp = open_end(1, &ep);
    struct wc wc;

    (void) unused;
    if (!qp) {
        return 1;
    }
    if (!strcmp(what, "latency")) {
        conf_recv(qp, 1, ep->buf, size);
        for (int i = 0; i < WARM_UP + N_ROUNDS; i++) {
            expect(ep, 1);
            conf_recv(qp, 1, ep->buf, size);
            conf_post(qp, &(struct conf_wr) {
                .opcode = WR_SEND, .n_sge = 1,
                .flags = i % 64 ? 0 : WR_SIGNALED,
                .sge = { conf_sge(ep, ep->buf, size) } });
            if (!(i % 64)) {
                expect(ep, 1);
            }
        }
    } else if (!strcmp(what, "rate")) {
        for (int i = 0; i < 512; i++) {
            conf_recv(qp, 1, ep->buf, size);
        }
    }
    while (!strcmp(what, "stream") && !atomic_load(&shared->done)) {
        usleep(1000);
    }
    while (!atomic_load(&shared->done)) {
        struct sge sge = conf_sge(ep, ep->buf, size);
        for (int n = cq_poll(ep->cq, 1, &wc); n; n--) {
            conf_post_recv(qp, 1, &sge, 1);
        }
    }
    return 0;
}

static int
compare(const void *a_, const void *b_)
{
    const uint64_t *a = a_, *b = b_;
    return *a < *b ? -1 : *a > *b;
}

static void
measure_latency(struct conf_ep *ep, struct qp *qp)
{
    static uint64_t times[N_ROUNDS];

    for (int i = 0; i < WARM_UP + N_ROUNDS; i++) {
        conf_recv(qp, 1, ep->buf, size);
        uint64_t start = clock_now_ns();
        conf_post(qp, &(struct conf_wr) {
            .opcode = WR_SEND, .n_sge = 1,
            .flags = i % 64 ? 0 : WR_SIGNALED,
            .sge = { conf_sge(ep, ep->buf, size) } });
        expect(ep, i % 64 ? 1 : 2);
        if (i >= WARM_UP) {
            times[i - WARM_UP] = (clock_now_ns() - start) / 2;
        }
    }
    qsort(times, N_ROUNDS, sizeof times[0], compare);
    printf("%llu %llu\n", (unsigned long long) times[N_ROUNDS / 2],
           (unsigned long long) times[N_ROUNDS / 100 * 99]);
}

static double
cpu_seconds(int who)
{
    struct rusage usage;

    getrusage(who, &usage);
    return usage.ru_utime.tv_sec + usage.ru_stime.tv_sec
           + (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static double
measure_stream(struct conf_ep *ep, struct qp *qp)
{
    static struct cq_ops ops = { .event = wake_up };
    bool poll = !strcmp(what, "poll");

    event_fd = eventfd(0, EFD_CLOEXEC);
    ep->cq->ops = &ops;         /* Nothing is under way yet. */
    uint64_t start = clock_now_ns();
    uint64_t n = STREAM_BYTES / size, posted = 0;

    for (uint64_t done = 0; done < n; done++) {
        while (posted < n && posted - done < DEPTH) {
            posted++;
            conf_post(qp, &(struct conf_wr) {
                .opcode = WR_RDMA_WRITE, .n_sge = 1, .flags = WR_SIGNALED,
                .sge = { conf_sge(ep, ep->buf, size) },
                .remote_addr = shared->addr,
                .rkey = shared->rkey });
        }
        if (poll) {
            expect(ep, 1);
        } else {
            sleep_for_one(ep);
        }
    }
    return STREAM_BYTES * 1e3 / (clock_now_ns() - start);
}

static double
measure_rate(struct conf_ep *ep, struct qp *qp)
{
    uint64_t start = clock_now_ns();
    struct sge sge = conf_sge(ep, ep->buf, size);

    for (int i = 0; i < N_MESSAGES / LIST; i++) {
        qp_lock(qp);
        for (int j = 0; j < LIST; j++) {
            struct swqe *wqe = sq_next(qp);
            *wqe = (struct swqe) { .opcode = WR_SEND, .n_sge = 1,
                                   .length = size,
                                   .flags = j == LIST - 1 ? WR_SIGNALED
                                                          : 0 };
            wqe->sge[0] = sge;
            sq_commit(qp);
        }
        qp_unlock(qp);
        if (i > 1) {
            expect(ep, 1);
        }
    }
    expect(ep, 2);
    return N_MESSAGES * 1e9 / (clock_now_ns() - start);
}

int
main(int argc, char *argv[])
{
    static const struct conf_mode mode = { .name = "tcp",
                                           .streams = FAKE_FAST_TCP };
    struct conf_ep *ep;

    conf_mode = &mode;
    what = argc > 1 ? argv[1] : what;
    size = argc > 2 ? strtoul(argv[2], NULL, 0) : size;
    CU_initialize_registry();
    conf_agent = fake_agent_create();
    fake_agent_set_streams(conf_agent, FAKE_FAST_TCP);
    shared = conf_shared(sizeof *shared);
    pid_t pid = conf_fork(other_end, NULL);
    struct qp *qp = open_end(0, &ep);
    if (!qp) {
        return 1;
    }
    if (!strcmp(what, "latency")) {
        measure_latency(ep, qp);
        atomic_store(&shared->done, 1);
    } else if (!strcmp(what, "rate")) {
        double rate = measure_rate(ep, qp);
        atomic_store(&shared->done, 1);
        printf("%.0f\n", rate);
    } else {
        double rate = measure_stream(ep, qp);
        atomic_store(&shared->done, 1);
        waitpid(pid, NULL, 0);
        printf("%.0f %.4f\n", rate,
               (cpu_seconds(RUSAGE_SELF) + cpu_seconds(RUSAGE_CHILDREN))
               * (1 << 30) / STREAM_BYTES);
        pid = 0;
    }
    if (pid) {
        waitpid(pid, NULL, 0);
    }
    fake_agent_destroy(conf_agent);
    fflush(stdout);
    _exit(0);                   /* conf_cleanup() is for cases. */
}
