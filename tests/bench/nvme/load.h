/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TESTS_BENCH_NVME_LOAD_H
#define TESTS_BENCH_NVME_LOAD_H 1

/* The load of "pvrdma-bench --device".
 * ====================================
 *
 *     guests.c   two simulated guests, which post what NVMe over RDMA posts
 *     stepped.c  their devices, with this thread in place of the pollers, or
 *                with one thread for each side
 *     adapter.c  a fake RDMA adapter for those devices
 *     floor.c    the same messages by plain TCP, or by memcpy()
 *     bare-tap.c the packets of path roce, without a device
 *     main.c     the command line, and the dialogue with device_load.py
 *
 * Thread-safety: one thread, or in stepped_run_pair() one for each side. */

#include <stdbool.h>
#include <stdint.h>

#define PAGE 4096U
#define COMMAND_SIZE 64U
#define RESPONSE_SIZE 16U
#define MAX_SILENCE_S 120

enum side { INITIATOR, TARGET, N_SIDES };

struct work {
    bool writes;
    uint32_t size;              /* Bytes of an I/O: whole pages. */
    uint32_t n_queues;
    uint32_t depth;             /* I/Os under way on each queue. */
    uint32_t path_mtu;          /* 1024 or 4096 bytes. */
    uint64_t disk_ns;           /* The target's mean time for an I/O. */
    bool is_fresh;              /* The initiator's device has never touched an
                                 * I/O's pages, which are resident. */
    bool is_cold;               /* No cache has an I/O's pages. */
};

/* main.c */
_Noreturn void fail(int error, const char *what);

static inline void
must(int error, const char *what)
{
    if (error) {
        fail(error, what);
    }
}

/* guests.c */
void guests_open(const struct work *, const int fds[N_SIDES]);
void guests_submit(uint64_t n, bool compare);
bool guests_are_done(void);
bool guests_have_notice(enum side);
uint64_t guests_run_disk(void);
bool guests_handle_notices(enum side);
void guests_take_interrupts(void);
uint64_t guests_count_interrupts(void);

/* stepped.c */
int stepped_open(enum side, const char *port_dir);
void stepped_take_over(void);
uint64_t stepped_run(void);
void stepped_run_pair(void);

/* adapter.c */
void adapter_open(void);
void adapter_print_counts(void);

/* bare-tap.c */
void bare_tap_open(const struct work *, char *const namespaces[N_SIDES]);
void bare_tap_run(uint64_t n);

/* floor.c */
void floor_open(const struct work *, char *const namespaces[N_SIDES]);
void floor_run(uint64_t n);

#endif /* tests/bench/nvme/load.h */
