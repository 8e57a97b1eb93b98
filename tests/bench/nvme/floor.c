/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The least that the I/Os can cost.  One thread has both ends, and moves all
 * commands and then all responses in as few calls as the socket takes, between
 * scattered pages. */

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/uio.h>

#include "bench/nvme/load.h"

#define TARGET_HOST "10.1.0.2"  /* h2 of a sandbox. */
#define MAX_PIECES 256          /* Of a call; more only take time to check. */
#define MAX_CALLS 10000000

static struct work work;
static uint8_t *memory[N_SIDES];
static struct iovec *pieces[N_SIDES];
static int sockets[N_SIDES] = { -1, -1 };

static void
connect_sockets(char *const namespaces[N_SIDES])
{
    struct sockaddr_in sin = { AF_INET, 0, { inet_addr(TARGET_HOST) } };
    struct sockaddr *address = (struct sockaddr *) &sin;
    socklen_t size = sizeof sin;
    const int on = 1;

    for (enum side side = 0; side < N_SIDES; side++) {
        must(setns(open(namespaces[side], O_RDONLY), CLONE_NEWNET) ? errno : 0,
             namespaces[side]);
        sockets[side] = socket(AF_INET, SOCK_STREAM, 0);
        setsockopt(sockets[side], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    }
    must(bind(sockets[TARGET], address, size) || listen(sockets[TARGET], 1)
         || getsockname(sockets[TARGET], address, &size)
         || connect(sockets[INITIATOR], address, size) ? errno : 0, "TCP");
    sockets[TARGET] = accept(sockets[TARGET], NULL, NULL);
    for (enum side side = 0; side < N_SIDES; side++) {
        must(fcntl(sockets[side], F_SETFL, O_NONBLOCK) ? errno : 0, "TCP");
    }
}

/* Prepares TCP between the network 'namespaces', or memcpy() for NULL. */
void
floor_open(const struct work *work_, char *const namespaces[N_SIDES])
{
    work = *work_;
    size_t n = (size_t) work.n_queues * work.depth * (1 + work.size / PAGE);
    for (enum side side = 0; side < N_SIDES; side++) {
        memory[side] = aligned_alloc(PAGE, 2 * n * PAGE);
        pieces[side] = calloc(n, sizeof *pieces[side]);
        must(memory[side] && pieces[side] ? 0 : ENOMEM, "the buffers");
        memset(memory[side], 1, 2 * n * PAGE);
    }
    if (namespaces) {
        connect_sockets(namespaces);
    }
}

/* Returns 'iov' without the bytes of a call's 'result'. */
static struct iovec *
advance(struct iovec *iov, ssize_t result)
{
    must(result > 0 || errno == EAGAIN ? 0 : EIO, "TCP");
    for (size_t left = MAX(result, 0); left; iov += !iov->iov_len) {
        size_t n = MIN(left, iov->iov_len);

        *iov = (struct iovec) { (char *) iov->iov_base + n, iov->iov_len - n };
        left -= n;
    }
    return iov;
}

/* Moves 'n_ios' messages, each a head and 'n_pages', away from 'from'. */
static void
pass(enum side from, size_t n_ios, uint32_t head_size, uint32_t n_pages)
{
    struct iovec *out = pieces[from], *in = pieces[!from];
    size_t n = n_pages ? n_ios * (1 + n_pages) : 1;
    const struct iovec *out_end = out + n, *in_end = in + n;

    for (size_t i = 0; i < n; i++) {
        size_t size = !n_pages ? n_ios * head_size
                      : i % (1 + n_pages) ? PAGE : head_size;

        out[i] = (struct iovec) { memory[from] + 2 * i * PAGE, size };
        in[i] = (struct iovec) { memory[!from] + 2 * i * PAGE, size };
        if (sockets[from] < 0) {
            memcpy(in[i].iov_base, out[i].iov_base, size);
        }
    }
    for (int i = 0; sockets[from] >= 0 && in != in_end; i++) {
        must(i < MAX_CALLS ? 0 : ETIMEDOUT, "TCP");
        if (out != out_end) {
            out = advance(out, writev(sockets[from], out,
                                      MIN(out_end - out, MAX_PIECES)));
        }
        in = advance(in, readv(sockets[!from], in,
                               MIN(in_end - in, MAX_PIECES)));
    }
}

void
floor_run(uint64_t n)
{
    uint32_t n_pages = work.size / PAGE;

    while (n) {
        size_t batch = MIN(n, (uint64_t) work.n_queues * work.depth);

        pass(INITIATOR, batch, COMMAND_SIZE, work.writes ? n_pages : 0);
        pass(TARGET, batch, RESPONSE_SIZE, work.writes ? 0 : n_pages);
        n -= batch;
    }
}
