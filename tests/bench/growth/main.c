/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

/* What operations cost beside more and more of something.
 *
 * usage: growth-scenes SCENE SIZE
 *
 * Runs on two ports, of which the second has 10.9.0.2.  Prints a line for each
 * operation: the median microseconds for a unit of work, how often it ran,
 * and its title.  utilities/bench/growth.py makes a table of that. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bench/growth/growth.h"

#define N_BATCHES 9

/* tests/bench/growth-counts knows these by their names and system calls. */
void run_begins(void);
void run_ends(void);

__attribute__((noinline)) void
run_begins(void)
{
    CHECK(getppid() > 0);
}

__attribute__((noinline)) void
run_ends(void)
{
    CHECK(getsid(0) >= 0);
}

static double
now_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double) t.tv_sec * 1e6 + (double) t.tv_nsec / 1e3;
}

static double
time_batch(void (*operation)(void), size_t n_times)
{
    double start = now_us();

    for (size_t i = 0; i < n_times; i++) {
        operation();
    }
    return (now_us() - start) / (double) n_times;
}

static int
compare(const void *x_, const void *y_)
{
    const double *x = x_, *y = y_;

    return (*x > *y) - (*x < *y);
}

/* Times batches of 'n_times' operations.  The first batch does not count. */
void
measure(const char *title, void (*operation)(void), size_t n_times,
        size_t units_each)
{
    double us[N_BATCHES];

    time_batch(operation, n_times);
    run_begins();
    for (int i = 0; i < N_BATCHES; i++) {
        us[i] = time_batch(operation, n_times);
    }
    run_ends();
    qsort(us, N_BATCHES, sizeof *us, compare);
    printf("%g %zu %s\n", us[N_BATCHES / 2] / (double) units_each,
           N_BATCHES * n_times, title);
}

/* Polls both ends in turn until 'n' requests have succeeded. */
void
complete(size_t n)
{
    time_t deadline = time(NULL) + WAIT_S;
    struct ibv_wc wc;

    for (unsigned int i = 1; n; i++) {
        int found = ibv_poll_cq(i % 2 ? b.cq : a.cq, 1, &wc);

        CHECK(!found || (found == 1 && wc.status == IBV_WC_SUCCESS));
        CHECK(i % 1024 || time(NULL) < deadline);
        n -= found;
    }
}

int
main(int argc, char *argv[])
{
    static const struct {
        const char *name;
        void (*run)(size_t size);
    } scenes[] = {
        { "connections", beside_connections }, { "qps", beside_qps },
        { "peers", beside_peers }, { "destinations", to_destinations },
        { "members", to_members }, { "regions", beside_regions },
        { "heap", in_heap }, { "region", of_region }, { "file", of_file },
    };
    struct ibv_device **devices = ibv_get_device_list(NULL);

    CHECK(argc == 3 && devices && devices[0] && devices[1]);
    open_end(&a, devices[0]);
    open_end(&b, devices[1]);
    for (size_t i = 0; i < sizeof scenes / sizeof *scenes; i++) {
        if (!strcmp(argv[1], scenes[i].name)) {
            scenes[i].run(strtoul(argv[2], NULL, 10));
            fflush(stdout);
            _exit(EXIT_SUCCESS);
        }
    }
    return EXIT_FAILURE;
}
