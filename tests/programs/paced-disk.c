/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* usage: paced-disk DISK N
 *
 * Writes a block and reads it back, one I/O at a time, so that no later one
 * hides a lost doorbell or interrupt.  It goes from each rate to each other
 * one, with N such pairs at a rate.  Prints the number of I/Os, and the
 * milliseconds of the slowest. */

#include <err.h>
#include <fcntl.h>
#include <stdalign.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"

#define SIZE 8192
#define N_BLOCKS 64

/* Mean pauses, at which a device spins, pauses, and sleeps early or late. */
static const unsigned int means_us[] = { 0, 200, 1500, 5000 };
#define N_RATES (sizeof means_us / sizeof means_us[0])

static int fd;
static uint64_t n_done, slowest_ns;

static void
transfer(bool writes, uint64_t *words, off_t offset, unsigned int mean_us)
{
    if (mean_us) {
        usleep(lrand48() % (2L * mean_us));
    }

    uint64_t start_ns = clock_now_ns();
    if ((writes ? pwrite(fd, words, SIZE, offset)
                : pread(fd, words, SIZE, offset)) != SIZE) {
        err(1, "I/O %llu", (unsigned long long) n_done);
    }

    uint64_t ns = clock_now_ns() - start_ns;
    slowest_ns = ns > slowest_ns ? ns : slowest_ns;
    n_done++;
}

static void
run(unsigned int mean_us, unsigned long n)
{
    static alignas(4096) uint64_t written[SIZE / 8], found[SIZE / 8];

    for (; n; n--) {
        off_t offset = lrand48() % N_BLOCKS * SIZE;

        for (size_t i = 0; i < SIZE / 8; i++) {
            written[i] = n_done << 16 | i;
        }
        transfer(true, written, offset, mean_us);
        transfer(false, found, offset, mean_us);
        if (memcmp(written, found, SIZE) != 0) {
            errx(1, "wrong data at %lld", (long long) offset);
        }
    }
}

int
main(int argc, char *argv[])
{
    if (argc != 3 || (fd = open(argv[1], O_RDWR | O_DIRECT)) < 0) {
        err(2, "usage: paced-disk DISK N");
    }
    for (size_t i = 0; i < N_RATES; i++) {
        for (size_t j = i + 1; j < N_RATES; j++) {
            run(means_us[i], strtoul(argv[2], NULL, 10));
            run(means_us[j], strtoul(argv[2], NULL, 10));
            run(means_us[i], strtoul(argv[2], NULL, 10));
        }
    }
    printf("%llu %llu\n", (unsigned long long) n_done,
           (unsigned long long) (slowest_ns / CLOCK_NS_PER_MS));
    return 0;
}
