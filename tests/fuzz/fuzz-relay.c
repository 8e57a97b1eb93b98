/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The relay's pairs, whose ends write, read, stall and hang up in any order
 * while limits change.  The pairs share pipes, so each end must get the bytes
 * of its own peer, in order.
 *
 * An input is a series of a step with its end, and a size. */

#include "fuzz/fuzz.h"

#include <signal.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "relay/relay-pair.h"

#define N_PAIRS 4
#define MAX_SIZE (1 << 18)
#define PERIOD 251

static struct end {
    int fd;
    size_t n_sent, n_received;
} ends[N_PAIRS][2];
static struct relay_pair *pairs[N_PAIRS];
static uint8_t patterns[N_PAIRS][MAX_SIZE + PERIOD];
static int epoll_fd;

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    signal(SIGPIPE, SIG_IGN);
    epoll_fd = epoll_create1(0);
    for (size_t i = 0; i < N_PAIRS; i++) {
        for (size_t j = 0; j < sizeof patterns[i]; j++) {
            patterns[i][j] = j % PERIOD * N_PAIRS + i;
        }
    }
    return 0;
}

static void
open_pair(size_t i)
{
    int fds[2], sides[2];

    for (int side = 0; side < 2; side++) {
        FUZZ_CHECK(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds));
        ends[i][side] = (struct end) { .fd = fds[0] };
        sides[side] = fds[1];
    }
    FUZZ_CHECK(!relay_pair_create(epoll_fd, sides, i / 2, &pairs[i]));
}

static void
close_pair(const struct relay_pair *pair)
{
    for (size_t i = 0; pair && i < N_PAIRS; i++) {
        if (pairs[i] == pair) {
            relay_pair_end(epoll_fd, pairs[i], 0);
            relay_pair_destroy(pairs[i]);
            close(ends[i][0].fd);
            close(ends[i][1].fd);
            pairs[i] = NULL;
        }
    }
}

static void
run_side(struct relay_side *side, uint32_t events)
{
    if (!relay_pair_run(epoll_fd, side, events)) {
        close_pair(side->pair);
    }
}

static void
run_relay(void)
{
    struct relay_share *share = relay_cap_next_ready();
    struct epoll_event event;

    if (share) {
        struct relay_pair *pair = LIST_ELEMENT(share, struct relay_pair,
                                               share);

        run_side(&pair->sides[RELAY_GUEST], EPOLLIN);
    }
    if (epoll_wait(epoll_fd, &event, 1, relay_cap_timeout_ms(0)) == 1) {
        run_side(event.data.ptr, event.events);
    }
}

static void
run_step(uint8_t step, size_t size)
{
    static uint8_t bytes[MAX_SIZE];
    size_t i = step / 2 % N_PAIRS;
    struct end *end = &ends[i][step % 2];

    if (!pairs[i]) {
        open_pair(i);
    }
    if (step < 128) {
        ssize_t n = write(end->fd, &patterns[i][end->n_sent % PERIOD], size);

        end->n_sent += n > 0 ? n : 0;
    } else if (step < 224) {
        ssize_t n = read(end->fd, bytes, size);

        n = n > 0 ? n : 0;
        FUZZ_CHECK(!memcmp(bytes, &patterns[i][end->n_received % PERIOD], n));
        end->n_received += n;
        FUZZ_CHECK(end->n_received <= ends[i][!(step % 2)].n_sent);
    } else if (step < 240) {
        shutdown(end->fd, (int) (size % 3));
    } else {
        relay_cap_set_limits(&(struct relay_limit) { i / 2, size << 16, 1000 },
                             size > 0);
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    relay_cap_set_limits(&(struct relay_limit) { .rate = 0 }, 0);
    for (size_t i = 0; i + 1 < size && i < 256; i += 2) {
        run_step(data[i], (size_t) (data[i + 1] % 8) << data[i + 1] / 16);
        run_relay();
    }
    for (size_t i = 0; i < N_PAIRS; i++) {
        close_pair(pairs[i]);
    }
    return 0;
}
