/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What registering a large region costs.
 *
 * usage: registration GIB...
 *
 * For each size, prints the milliseconds per GiB of ibv_reg_mr() and of
 * ibv_dereg_mr() on resident memory.  On a port in a direct group the memory
 * is adopted, unless PVRDMA_DIRECT is off. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "bench/pair.h"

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

    double start = pair_now();
    struct ibv_mr *mr = ibv_reg_mr(pd, base, size, IBV_ACCESS_LOCAL_WRITE
                                                   | IBV_ACCESS_REMOTE_WRITE);
    double middle = pair_now();

    /* Only a shared mapping takes this advice; the first page becomes
     * zeros. */
    bool is_adopted = !madvise(base, 1, MADV_REMOVE);
    if (!mr || ibv_dereg_mr(mr)) {
        pair_die("registration");
    }
    printf("%zu GiB, %s: register %.0f, deregister %.0f ms per GiB\n", gib,
           is_adopted ? "adopted" : "not adopted",
           (middle - start) * 1000 / (double) gib,
           (pair_now() - middle) * 1000 / (double) gib);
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
