/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The fake adapter for devices in this process.  It costs nothing unless the
 * data are compared.  The program is linked with --wrap=mmap. */

#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>

#include "base/clock.h"
#include "bench/nvme/load.h"
#include "hca/ibv/hca.h"
#include "support/fake-ibverbs/fake.h"

static _Atomic uint64_t n_mappings;

__typeof__(mmap) __real_mmap, __wrap_mmap;

void *
__wrap_mmap(void *at, size_t size, int prot, int flags, int fd, off_t offset)
{
    n_mappings++;
    return __real_mmap(at, size, prot, flags, fd, offset);
}

void
adapter_open(void)
{
    const struct fake_limits limits = fake_vendor_limits(FAKE_MLX5);

    fake_set_limits(&limits);
    hca_set_lookup(fake_lookup);
}

static uint64_t
read_ns(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return now.tv_sec * CLOCK_NS_PER_S + now.tv_nsec;
}

/* Prints totals as words of the form KEY=VALUE. */
void
adapter_print_counts(void)
{
    const struct fake_counts n = fake_count();
    uint64_t guests_ns = read_ns(CLOCK_THREAD_CPUTIME_ID);

    printf(" cpu_ns=%"PRIu64" sends=%"PRIu64" bytes=%"PRIu64" copied=%"PRIu64
           " registrations=%"PRIu64" mappings=%"PRIu64" pinned=%"PRIu64,
           read_ns(CLOCK_PROCESS_CPUTIME_ID) - guests_ns, n.n_sends, n.n_bytes,
           n.n_buffered, n.n_mrs_made, (uint64_t) n_mappings, n.pinned);
}
