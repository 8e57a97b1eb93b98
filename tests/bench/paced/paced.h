/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TESTS_BENCH_PACED_PACED_H
#define TESTS_BENCH_PACED_PACED_H 1

/* The load of "pvrdma-bench --device" at a given rate.
 * ====================================================
 *
 *     guest.c  a guest that sleeps between its interrupts, or on a socket
 *     array.c  its disk, on any RDMA device
 *     relay.c  the same disk over TCP, and a relay that sleeps in epoll
 *
 * Each is a program with one thread.  A command has the disk's time in
 * 'reserved[0]', in microseconds.  The first and the last word of each
 * extent hold its offset, also after a write. */

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "base/clock.h"
#include "programs/vm-nvme.h"

#define IO_SIZE ((size_t) 8192)
#define IO_WORDS (IO_SIZE / sizeof(uint64_t))
#define N_EXTENTS 512           /* Of IO_SIZE, on the disk. */
#define MAX_DEPTH 64

#define CHECK(CONDITION) check(CONDITION, #CONDITION)

static inline void
check(bool ok, const char *what)
{
    if (!ok) {
        perror(what);
        exit(EXIT_FAILURE);
    }
}

/* Waits for 'fds' until 'due_ns', or without a limit if that is 0. */
static inline int
poll_until(struct pollfd *fds, nfds_t n, uint64_t due_ns)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t ns = due_ns > now_ns ? due_ns - now_ns : 0;
    const struct timespec timeout = { (time_t) (ns / CLOCK_NS_PER_S),
                                      (long) (ns % CLOCK_NS_PER_S) };

    return ppoll(fds, n, due_ns ? &timeout : NULL, NULL);
}

static inline void
make_timers_exact(void)
{
    prctl(PR_SET_TIMERSLACK, 1);
}

static inline uint64_t
get_due_ns(const struct nvme_command *command)
{
    return clock_now_ns() + command->reserved[0] * CLOCK_NS_PER_US;
}

#endif /* tests/bench/paced/paced.h */
