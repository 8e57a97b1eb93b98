/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a SEND of 8 bytes, or SIZE, costs both programs on path memcpy, without
 * the way between two processors.
 *
 * usage: shm-path [N [SIZE [OFFSET]]]
 *
 * Plays ping-pong, N times, between two ends in one thread, with the calls of
 * ib_send_lat: polls for its last request and for a message, posts a receive,
 * answers.  Then streams N messages one way, with those of ib_send_bw.  Prints
 * nanoseconds, medians of ten runs: for half a round trip; for a message of
 * the stream at its sender; and at its receiver.  Buffers begin OFFSET bytes
 * behind a page's beginning: those that malloc() gives out begin at 16.
 * Run it on one processor ("taskset -c 0"), or under callgrind with
 * "--toggle-collect=measured_send" and the like, to see where they go. */

#include <sys/eventfd.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "conformance/harness/hca-ends.h"

#define N_RUNS 10
#define POLL 16                 /* Completions, at most, of one call. */
#define BURST 128               /* Messages of a stream; a queue full. */
#define PAGE ((uintptr_t) 4096)

static struct hca_end ends[2];
static struct ibv_sge sge[2];
static struct ibv_send_wr wr[2];
static struct ibv_recv_wr rwr[2];

/* valgrind knows no pidfds; our agent looks at none. */
long __wrap_syscall(long number, long a, long b, long c, long d, long e,
                    long f);
long __real_syscall(long number, ...);

long
__wrap_syscall(long number, long a, long b, long c, long d, long e, long f)
{
    return number == SYS_pidfd_open ? eventfd(0, EFD_CLOEXEC)
                                    : __real_syscall(number, a, b, c, d, e, f);
}

static struct ibv_cq *send_cqs[2], *recv_cqs[2];
static struct ibv_qp *qps[2];

static struct ibv_qp *
add_qp(int i)
{
    struct ibv_qp_init_attr init = {
        .send_cq = send_cqs[i], .recv_cq = recv_cqs[i], .qp_type = IBV_QPT_RC,
        .cap = { .max_send_wr = BURST, .max_recv_wr = BURST,
                 .max_send_sge = 1, .max_recv_sge = 1 },
    };
    struct ibv_qp *qp = ibv_create_qp(ends[i].pd, &init);

    hca_check(qp != NULL, "ibv_create_qp");
    return qp;
}

/* Those that are measured, apart from their own instructions. */
int measured_send(int);
int measured_recv(int);
int measured_poll(struct ibv_cq *, int n, struct ibv_wc *);

int __attribute__((noinline))
measured_send(int i)
{
    struct ibv_send_wr *bad;
    return ibv_post_send(qps[i], &wr[i], &bad);
}

int __attribute__((noinline))
measured_recv(int i)
{
    struct ibv_recv_wr *bad;
    return ibv_post_recv(qps[i], &rwr[i], &bad);
}

int __attribute__((noinline))
measured_poll(struct ibv_cq *cq, int n, struct ibv_wc *wc)
{
    return ibv_poll_cq(cq, n, wc);
}

static void
wait_for(struct ibv_cq *cq)
{
    struct ibv_wc wc;
    int n;

    while (!(n = measured_poll(cq, 1, &wc))) {
        continue;
    }
    hca_check(n == 1 && !wc.status, "ibv_poll_cq");
}

/* 'i' has something to receive, and answers. */
static void
half(int i)
{
    wait_for(send_cqs[i]);      /* The request before. */
    wait_for(recv_cqs[i]);
    hca_check(!measured_recv(i) && !measured_send(i), "posting");
}

static double
now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1e9 + t.tv_nsec;
}

/* Takes the completion of the burst before, unless this is the 'first', and
 * sends a queue full of messages, the last with a completion. */
static void
send_burst(bool first)
{
    if (!first) {
        wait_for(send_cqs[0]);
    }
    for (int i = 0; i < BURST; i++) {
        wr[0].send_flags = i == BURST - 1 ? IBV_SEND_SIGNALED : 0;
        hca_check(!measured_send(0), "ibv_post_send");
    }
}

static void
receive_burst(void)
{
    struct ibv_wc wc[POLL];

    for (int n = 0; n < BURST; ) {
        int more = measured_poll(recv_cqs[1], POLL, wc);
        for (int i = 0; i < more; i++) {
            hca_check(!wc[i].status && !measured_recv(1), "receiving");
        }
        n += more;
    }
}

/* Sends 'n' messages or a few more, in whole bursts.  Stores what one takes
 * its sender and its receiver, in nanoseconds. */
static void
stream(unsigned int n, double *sendp, double *recvp)
{
    double sending = 0, receiving = 0;
    unsigned int sent_all = 0;

    for (; sent_all < n; sent_all += BURST) {
        double start = now_ns();
        send_burst(!sent_all);
        double sent = now_ns();
        receive_burst();
        receiving += now_ns() - sent;
        sending += sent - start;
    }
    wait_for(send_cqs[0]);
    *sendp = sending / sent_all;
    *recvp = receiving / sent_all;
}

static int
compare(const void *a_, const void *b_)
{
    const double *a = a_, *b = b_;
    return *a < *b ? -1 : *a > *b;
}

/* Plays 'n' rounds.  Returns the nanoseconds that half of one takes. */
static double
play(unsigned int n)
{
    double start = now_ns();

    for (unsigned int i = 0; i < n; i++) {
        half(1);
        half(0);
    }
    return (now_ns() - start) / n / 2;
}

int
main(int argc, char *argv[])
{
    unsigned int n = argc > 1 ? atoi(argv[1]) : 100000;
    uint32_t size = argc > 2 ? atoi(argv[2]) : 8;
    uint32_t offset = argc > 3 ? atoi(argv[3]) : 0;

    hca_check(n > 0 && offset < PAGE && size <= sizeof ends[0].buf - 2 * PAGE,
              "N, SIZE or OFFSET");

    shm_ends_open(ends);
    for (int i = 0; i < 2; i++) {
        send_cqs[i] = ibv_create_cq(ends[i].context, BURST, NULL, NULL, 0);
        recv_cqs[i] = ibv_create_cq(ends[i].context, BURST, NULL, NULL, 0);
        qps[i] = add_qp(i);
    }
    hca_ends_connect(qps[0], qps[1]);
    for (int i = 0; i < 2; i++) {
        uintptr_t page = ((uintptr_t) ends[i].buf + PAGE - 1) & -PAGE;
        sge[i] = (struct ibv_sge) { page + offset, size, ends[i].mr->lkey };
        wr[i] = (struct ibv_send_wr) {
            .opcode = IBV_WR_SEND, .sg_list = &sge[i], .num_sge = 1,
            .send_flags = IBV_SEND_SIGNALED };
        rwr[i] = (struct ibv_recv_wr) { .sg_list = &sge[i], .num_sge = 1 };
        for (int j = 0; j < BURST; j++) {
            hca_check(!measured_recv(i), "ibv_post_recv");
        }
    }
    hca_check(!measured_send(0), "ibv_post_send");
    wait_for(recv_cqs[1]);
    hca_check(!measured_recv(1) && !measured_send(1), "posting");
    half(0);
    double took[3][N_RUNS];
    for (int k = 0; k < N_RUNS; k++) {
        took[0][k] = play(n);
    }
    struct ibv_wc wc;
    wait_for(recv_cqs[1]);
    hca_check(!measured_recv(1) && !measured_poll(recv_cqs[1], 1, &wc),
              "the last one");
    wait_for(send_cqs[0]);
    for (int k = 0; k < N_RUNS; k++) {
        stream(n, &took[1][k], &took[2][k]);
    }
    for (int i = 0; i < 3; i++) {
        qsort(took[i], N_RUNS, sizeof took[i][0], compare);
        printf("%.1f%c", took[i][N_RUNS / 2], i < 2 ? ' ' : '\n');
    }
    fflush(stdout);
    _exit(EXIT_SUCCESS);        /* The agent's thread and ours run on. */
}
