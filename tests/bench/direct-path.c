/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Direct WRITEs of each size from 1 to 64 bytes, for
 * tests/bench/instructions.
 *
 * The conventions are those of message-path.c.  The target's progress thread
 * is stopped and nobody polls its CQ, so only direct copies can complete.  In
 * a ping-pong each request is signaled and polled for; in a stream each
 * 16th.  A run for each size prints its own line. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "conformance/harness/hca-ends.h"
#include "endpoint/endpoint.h"
#include "frontend/libibverbs/frontend.h"
#include "support/sealed.h"

#define N_MESSAGES 256          /* Of a run. */
#define MAX_SIZE 64
#define REGION_SIZE (1 << 20)
#define MAX_TRIES 20000

#define MEASURED __attribute__((noinline))

static struct hca_end ends[2];
static struct ibv_mr *target;

long wrap_syscall(long number, long a, long b, long c, long d, long e, long f)
    __asm__("__wrap_syscall");
long real_syscall(long number, ...) __asm__("__real_syscall");

/* valgrind does not know pidfds. */
long
wrap_syscall(long number, long a, long b, long c, long d, long e, long f)
{
    return number == SYS_pidfd_open ? eventfd(0, EFD_CLOEXEC)
                                    : real_syscall(number, a, b, c, d, e, f);
}

/* Not static, so that the compiler keeps their names. */
void run_begins(const char *shape, const char *pattern);
void run_ends(unsigned int n);
int measured_send(struct ibv_qp *qp, struct ibv_send_wr *wr);
int measured_poll(struct ibv_cq *cq, struct ibv_wc *wc);

MEASURED void
run_begins(const char *shape, const char *pattern)
{
    printf("%s %s ", shape, pattern);
}

MEASURED void
run_ends(unsigned int n)
{
    printf("%u\n", n);
}

MEASURED int
measured_send(struct ibv_qp *qp, struct ibv_send_wr *wr)
{
    struct ibv_send_wr *bad = NULL;

    return ibv_post_send(qp, wr, &bad);
}

MEASURED int
measured_poll(struct ibv_cq *cq, struct ibv_wc *wc)
{
    return ibv_poll_cq(cq, 1, wc);
}

/* Fills 'size' bytes of the target with 'value', and returns whether they are
 * there at once. */
static bool
write_value(uint8_t value, uint32_t size, bool signaled)
{
    struct ibv_sge sge = { (uintptr_t) ends[0].buf, size, ends[0].mr->lkey };
    struct ibv_send_wr wr = {
        .opcode = IBV_WR_RDMA_WRITE, .sg_list = &sge, .num_sge = 1,
        .send_flags = signaled ? IBV_SEND_SIGNALED : 0,
        .wr.rdma = { (uintptr_t) target->addr, target->rkey },
    };
    struct ibv_wc wc = { .status = IBV_WC_SUCCESS };

    memset(ends[0].buf, value, size);
    hca_check(!measured_send(ends[0].qp, &wr), "posting");

    bool is_there = !memcmp(target->addr, ends[0].buf, size);
    for (int i = 0; signaled && !measured_poll(ends[0].cq, &wc); i++) {
        hca_check(i < MAX_TRIES, "waiting for a completion");
        is_there = false;
        hca_wait();
    }
    hca_check(wc.status == IBV_WC_SUCCESS, "a WRITE");
    return is_there;
}

static void
run(const char *pattern, unsigned int per_signal)
{
    for (uint32_t size = 1; size <= MAX_SIZE; size++) {
        run_begins("direct-write", pattern);
        for (unsigned int i = 1; i <= N_MESSAGES; i++) {
            hca_check(write_value(i, size, i % per_signal == 0),
                      "a direct copy");
        }
        run_ends(N_MESSAGES);
    }
}

int
main(void)
{
    int fd = -1;

    direct_ends_open(ends);
    target = hca_end_register(&ends[1], sealed_map(REGION_SIZE, &fd),
                              REGION_SIZE);

    const struct counters_memory *counters
        = counters_memory(fe_context(ends[0].context)->core->counters);
    for (uint64_t i = 1, n = 0; !n; i++) {
        hca_check(i < MAX_TRIES, "waiting for direct copies");
        write_value(0, 1, true);
        for (int j = 0; j < COUNTERS_N_DIRECT; j++) {
            n += counters->direct[j].n_copies;
        }
    }
    for (int i = 0; i < 2; i++) {
        background_stop(fe_context(ends[i].context)->core);
    }
    run("ping-pong", 1);
    run("stream", HCA_ENDS_DEPTH);
    (void) fflush(stdout);
    _exit(EXIT_SUCCESS);        /* The agent's thread runs on. */
}
