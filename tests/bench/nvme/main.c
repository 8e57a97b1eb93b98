/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* usage: nvme-load [--mtu=1024] [--disk=US] [--fresh] read|write SIZE QUEUES
 *                  DEPTH HOW INITIATOR TARGET
 *
 *     HOW       INITIATOR and TARGET
 *     free      sockets of pvrdma-vm
 *     stepped   directories of ports
 *     pair      the same; each device and its guest have a processor
 *     adapter   the same; the devices run freely, and have a fake adapter
 *               and cold pages
 *     tcp       network namespaces
 *     tap       the same, each with a tap named "bare"
 *     memcpy    not used
 *
 * Each line of the input has a number of I/Os to do, and may go on with:
 *
 *     compare   The data are compared.
 *     lose-ack  The next large send completes after one retransmission.
 *     mtu=N     From now on the fake adapter's wire loses larger packets.
 *
 * The answer has the I/Os' nanoseconds and interrupts, and the fake adapter's
 * counts. */

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "bench/nvme/load.h"
#include "support/fake-ibverbs/fake.h"
#include "support/vm-client.h"

_Noreturn void
fail(int error, const char *what)
{
    fprintf(stderr, "nvme-load: %s: %s\n", what, strerror(error));
    _exit(EXIT_FAILURE);
}

static void
open_guests(const struct work *work, bool is_inside, char *const places[])
{
    int fds[N_SIDES] = { -1, -1 };

    for (enum side side = 0; side < N_SIDES; side++) {
        if (is_inside) {
            fds[side] = stepped_open(side, places[side]);
        } else {
            must(vm_client_connect(places[side], &fds[side]), places[side]);
        }
    }
    guests_open(work, fds);

    /* Each QP gets its path while the devices' own threads run. */
    guests_submit(work->n_queues, true);
    guests_take_interrupts();
}

/* Acts on the words of 'line'.  Returns whether data are to be compared. */
static bool
take_options(const char *line, const struct work *work)
{
    bool compare = strstr(line, "compare");
    const char *mtu = strstr(line, "mtu=");

    if (mtu) {
        fake_set_wire_mtu(strtoul(mtu + strlen("mtu="), NULL, 10));
    }
    if (strstr(line, "lose-ack")) {
        fake_lose_ack(270);
    }

    /* The write of a page is one payload with its command. */
    fake_costs_nothing = !compare && !(work->writes && work->size == PAGE);
    return compare;
}

/* If the next argument begins with 'flag', skips it and returns its rest. */
static const char *
take_flag(int *argcp, char ***argvp, const char *flag)
{
    if (*argcp < 2 || strncmp((*argvp)[1], flag, strlen(flag)) != 0) {
        return NULL;
    }
    --*argcp;
    return *++*argvp + strlen(flag);
}

int
main(int argc, char *argv[])
{
    bool has_small_mtu = take_flag(&argc, &argv, "--mtu=1024");
    const char *disk_us = take_flag(&argc, &argv, "--disk=");
    bool is_fresh = take_flag(&argc, &argv, "--fresh");

    must(argc == 8 ? 0 : EINVAL, "run \"pvrdma-bench --device\" instead");

    const struct work work = {
        .writes = !strcmp(argv[1], "write"),
        .size = strtoul(argv[2], NULL, 10),
        .n_queues = strtoul(argv[3], NULL, 10),
        .depth = strtoul(argv[4], NULL, 10),
        .path_mtu = has_small_mtu ? 1024 : PAGE,
        .disk_ns = disk_us ? strtoul(disk_us, NULL, 10) * CLOCK_NS_PER_US : 0,
        .is_fresh = is_fresh,
        .is_cold = !strcmp(argv[5], "adapter"),
    };
    bool is_pair = !strcmp(argv[5], "pair");
    bool stepped = is_pair || !strcmp(argv[5], "stepped");
    bool has_adapter = !strcmp(argv[5], "adapter");
    bool is_tap = !strcmp(argv[5], "tap");
    bool has_guests = stepped || has_adapter || !strcmp(argv[5], "free");
    uint64_t n_counted = 0;
    char line[64];

    adapter_open();
    if (has_guests) {
        open_guests(&work, stepped || has_adapter, argv + 6);
    } else if (is_tap) {
        bare_tap_open(&work, argv + 6);
    } else {
        floor_open(&work, !strcmp(argv[5], "tcp") ? argv + 6 : NULL);
    }
    if (stepped) {
        stepped_take_over();
    }
    while (fgets(line, sizeof line, stdin)) {
        bool compare = take_options(line, &work);
        uint64_t n = strtoull(line, NULL, 10);
        uint64_t start_ns = clock_now_ns(), ns = 0;

        if (!has_guests) {
            (is_tap ? bare_tap_run : floor_run)(n);
        } else if (is_pair) {
            guests_submit(n, compare);
            stepped_run_pair();
        } else if (stepped) {
            guests_submit(n, compare);
            ns = stepped_run();
        } else {
            guests_submit(n, compare);
            guests_take_interrupts();
        }
        ns = stepped && !is_pair ? ns : clock_now_ns() - start_ns;
        uint64_t n_interrupts = has_guests ? guests_count_interrupts() : 0;
        printf("%"PRIu64" %"PRIu64, ns, n_interrupts - n_counted);
        if (has_adapter) {
            adapter_print_counts();
        }
        putchar('\n');
        fflush(stdout);
        n_counted = n_interrupts;
    }
    _exit(EXIT_SUCCESS);        /* A stepped device cannot close. */
}
