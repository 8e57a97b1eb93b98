/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What registering a region costs.
 *
 * usage: registration GIB...
 *
 * For each size of a resident mapping, prints the microseconds of ibv_reg_mr()
 * and of ibv_dereg_mr(): for all of it, for one page of it, and for one page
 * while the mapping has another region. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "bench/pair.h"

#define ACCESS (IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_WRITE)
#define N_ROUNDS 20

static void
time_region(struct ibv_pd *pd, const char *title, void *base, size_t size)
{
    double registering = 0;
    double deregistering = 0;

    for (int i = 0; i < N_ROUNDS; i++) {
        double start = pair_now();
        struct ibv_mr *mr = ibv_reg_mr(pd, base, size, ACCESS);
        double middle = pair_now();

        if (!mr || ibv_dereg_mr(mr)) {
            pair_die("registration");
        }
        registering += middle - start;
        deregistering += pair_now() - middle;
    }
    printf("  %s: register %.1f, deregister %.1f us\n", title,
           registering * 1e6 / N_ROUNDS, deregistering * 1e6 / N_ROUNDS);
}

static void
measure(struct ibv_pd *pd, size_t gib)
{
    size_t size = gib << 30;
    void *base = mmap(NULL, size, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    if (base == MAP_FAILED) {
        pair_die("mmap");
    }
    memset(base, 1, size);
    printf("A mapping of %zu GiB\n", gib);
    time_region(pd, "all of it", base, size);
    time_region(pd, "one page", base, 4096);

    struct ibv_mr *other = ibv_reg_mr(pd, base, 1, ACCESS);
    time_region(pd, "one page, beside another region", base, 4096);
    if (!other || ibv_dereg_mr(other)) {
        pair_die("registration");
    }
    munmap(base, size);
}

int
main(int argc, char *argv[])
{
    struct ibv_device **devices = ibv_get_device_list(NULL);
    struct pair pair = { 0 };

    if (argc < 2 || !devices || !devices[0]) {
        fprintf(stderr, "usage: pvrdma-run --port PORT registration GIB...\n");
        return 2;
    }
    pair_open_device(&pair, devices[0], 4096);
    for (int i = 1; i < argc; i++) {
        measure(pair.pd, strtoul(argv[i], NULL, 10));
    }
    return 0;
}
