/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What this machine can do at best.
 *
 * usage: floor [-n ROUNDS | SIZE]
 *
 * Without SIZE the floor under every latency: two threads on processors 0 and
 * 1 hand a number to and fro, each through a cache line of its own.  Prints
 * half a round trip in nanoseconds.
 *
 * With SIZE plain memcpy() of so many bytes, on processor 1, again and again
 * between the same two buffers.  Prints MB/s (10^6 bytes). */

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static int n_rounds = 2000000;

struct line {
    _Alignas(128) atomic_int value;
};

static struct line there, back;

static int
pin(int cpu)
{
    cpu_set_t set;

    CPU_ZERO(&set);
    CPU_SET(cpu, &set);
    return sched_setaffinity(0, sizeof set, &set);
}

static void *
echo(void *unused)
{
    pin(0);
    for (int i = 1; i <= n_rounds; i++) {
        /* Pairs with the release in main(). */
        while (atomic_load_explicit(&there.value, memory_order_acquire)
               != i) {
            continue;
        }
        atomic_store_explicit(&back.value, i, memory_order_release);
    }
    return unused;
}

static double
seconds_since(const struct timespec *start)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (now.tv_sec - start->tv_sec)
           + (now.tv_nsec - start->tv_nsec) / 1e9;
}

static int
copy(size_t size)
{
    /* Aligned as perftest's.  Zen 3 is slow between malloc()'s neighbours. */
    size_t room = (size + 4095) / 4096 * 4096;
    uint8_t *src = aligned_alloc(4096, room), *dst = aligned_alloc(4096, room);
    uint64_t n_bytes = 0;
    struct timespec start;

    if (!size || !src || !dst || pin(1)) {
        fprintf(stderr, "floor: cannot copy %zu bytes\n", size);
        return 1;
    }
    memset(src, 1, size);
    memset(dst, 2, size);
    clock_gettime(CLOCK_MONOTONIC, &start);
    do {
        for (int i = 0; i < 16; i++) {
            src[0] = i;
            memcpy(dst, src, size);
            /* The copy must be made: its result is looked at. */
            __asm__ volatile ("" : : "r" (dst) : "memory");
        }
        n_bytes += 16 * (uint64_t) size;
    } while (seconds_since(&start) < 0.3);
    printf("%.1f\n", n_bytes / seconds_since(&start) / 1e6);
    free(src);
    free(dst);
    return 0;
}

int
main(int argc, char *argv[])
{
    if (argc == 3 && !strcmp(argv[1], "-n") && atoi(argv[2]) > 0) {
        n_rounds = atoi(argv[2]);
    } else if (argc > 1) {
        return copy(strtoul(argv[1], NULL, 0));
    }

    struct timespec start, end;
    pthread_t thread;

    if (pin(1) || pthread_create(&thread, NULL, echo, NULL)) {
        fprintf(stderr, "floor: processors 0 and 1 are needed\n");
        return 1;
    }
    clock_gettime(CLOCK_MONOTONIC, &start);
    for (int i = 1; i <= n_rounds; i++) {
        atomic_store_explicit(&there.value, i, memory_order_release);
        /* Pairs with the release in echo(). */
        while (atomic_load_explicit(&back.value, memory_order_acquire)
               != i) {
            continue;
        }
    }
    clock_gettime(CLOCK_MONOTONIC, &end);
    pthread_join(thread, NULL);
    printf("%.1f\n", ((end.tv_sec - start.tv_sec) * 1e9
                      + (end.tv_nsec - start.tv_nsec)) / n_rounds / 2);
    return 0;
}
