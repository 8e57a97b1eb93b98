/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What stands between a program's verbs calls and the device's, on path hca.
 *
 * usage: hca-path [N]
 *
 * Posts one signaled WRITE of 8 bytes and polls its completion, N times;
 * tests/bench/hca-instructions counts what that takes.  The device is a fake
 * one, or the one that PVRDMA_TEST_HCA names. */

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "conformance/harness/hca-ends.h"
#include "support/fake-ibverbs/fake.h"

#define REAL_NS (20 * 1000 * 1000)

static struct hca_end ends[2];
static struct ibv_sge sge;
static struct ibv_send_wr wr;

/* The two that are measured, apart from their own instructions. */
int measured_post(void);
int measured_poll(struct ibv_wc *);

int __attribute__((noinline))
measured_post(void)
{
    struct ibv_send_wr *bad;
    return ibv_post_send(ends[0].qp, &wr, &bad);
}

int __attribute__((noinline))
measured_poll(struct ibv_wc *wc)
{
    return ibv_poll_cq(ends[0].cq, 1, wc);
}

/* Gives a real device time, also an emulated one: polls that find nothing
 * would count.  Who did not poll would leave the completion to our background
 * thread; who asks for none takes none. */
static void
let_it_complete(void)
{
    struct timespec start, now;

    clock_gettime(CLOCK_MONOTONIC, &start);
    do {
        ibv_poll_cq(ends[0].cq, 0, NULL);
        clock_gettime(CLOCK_MONOTONIC, &now);
    } while ((now.tv_sec - start.tv_sec) * 1000000000
             + now.tv_nsec - start.tv_nsec < REAL_NS);
}

/* Until everything is warm: keys are known and regions registered. */
static void
warm_up(void)
{
    struct ibv_send_wr *bad;
    struct ibv_wc wc;

    for (int i = 0; i < 20; i++) {
        int n;
        hca_check(!ibv_post_send(ends[0].qp, &wr, &bad), "ibv_post_send");
        while (!(n = ibv_poll_cq(ends[0].cq, 1, &wc))) {
            hca_wait();
        }
        hca_check(n == 1 && wc.status == IBV_WC_SUCCESS, "a WRITE");
    }
}

int
main(int argc, char *argv[])
{
    unsigned int n = argc > 1 ? atoi(argv[1]) : 1000;
    bool real = getenv("PVRDMA_TEST_HCA") != NULL;
    unsigned int n_empty = 0;
    struct fake_counts before, after;

    hca_ends_open(ends);
    memset(ends[0].buf, 7, 8);
    sge = (struct ibv_sge) { (uintptr_t) ends[0].buf, 8, ends[0].mr->lkey };
    wr = (struct ibv_send_wr) {
        .opcode = IBV_WR_RDMA_WRITE, .send_flags = IBV_SEND_SIGNALED,
        .sg_list = &sge, .num_sge = 1,
        .wr.rdma = { (uintptr_t) ends[1].buf, ends[1].mr->rkey },
    };
    warm_up();
    fake_get_counts(&before);
    for (unsigned int i = 0; i < n; i++) {
        struct ibv_wc wc;
        int got;
        hca_check(!measured_post(), "ibv_post_send");
        if (real) {
            let_it_complete();
        }
        while (!(got = measured_poll(&wc)) && real) {
            n_empty++;
        }
        hca_check(got == 1 && !wc.status, "ibv_poll_cq");
    }
    fake_get_counts(&after);
    hca_check((real || after.n_sends - before.n_sends == n)
          && !memcmp(ends[0].buf, ends[1].buf, 8), "what the device did");
    printf("%u, and %u polls that found nothing\n", n, n_empty);
    fflush(stdout);
    _exit(EXIT_SUCCESS);        /* The agent's thread and ours run on. */
}
