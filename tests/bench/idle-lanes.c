/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What an empty poll costs a rank whose CQ has a lane to each other rank.
 *
 * usage: pvrdma-run --port PORT -- idle-lanes */

#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/pair.h"

#define N_PEERS 127
#define N_POLLS 200000
#define BUFFER_SIZE 8192
#define SIZE 8

static struct ibv_cq *
open_rank(struct pair *p)
{
    struct ibv_device **list = ibv_get_device_list(NULL);

    if (!list || !list[0]) {
        pair_die("ibv_get_device_list");
    }
    pair_open_device(p, list[0], BUFFER_SIZE);
    ibv_free_device_list(list);
    p->peer_gid = p->gid;
    return pair_create_cq(p, 2);
}

/* Exchanges a message with the rank at 'p->sock'. */
static void
meet(struct pair *p, struct ibv_cq *cq)
{
    struct pair_qp q = { .at = 0 };
    struct ibv_wc wc = { .status = IBV_WC_SUCCESS };

    pair_create_qp(p, &q, cq, 1);
    pair_tell_qps(p, &q, 1);
    pair_connect_qp(p, &q);
    if (pair_post_recv(p, &q) || pair_post_send(p, &q, SIZE, true)) {
        pair_die("posting");
    }
    for (int n = 0; n < 2 && !wc.status; usleep(100)) {
        n += ibv_poll_cq(cq, 1, &wc);
    }
    if (wc.status) {
        pair_die(ibv_wc_status_str(wc.status));
    }
}

/* Returns the socket to a new rank, which ends when that is closed. */
static int
start_peer(void)
{
    int fds[2];
    pid_t pid = socketpair(AF_UNIX, SOCK_STREAM, 0, fds) ? -1 : fork();

    if (pid < 0) {
        pair_die("fork");
    }
    close(fds[pid != 0]);
    if (!pid) {
        struct pair p = { .sock = fds[1], .client = true };

        meet(&p, open_rank(&p));
        exit(read(p.sock, p.buf, 1) != 0);
    }
    return fds[0];
}

int
main(void)
{
    struct pair p = { .client = false };
    int socks[N_PEERS];
    struct ibv_wc wc;

    for (int i = 0; i < N_PEERS; i++) {
        socks[i] = start_peer();
    }

    struct ibv_cq *cq = open_rank(&p);
    for (int n = 1; n <= N_PEERS; n++) {
        p.sock = socks[n - 1];
        meet(&p, cq);
        if (!(n & (n + 1))) {
            double start_s = pair_now();

            for (int i = 0; i < N_POLLS; i++) {
                ibv_poll_cq(cq, 1, &wc);
            }
            printf("%3d lanes: %.0f ns\n", n,
                   (pair_now() - start_s) * 1e9 / N_POLLS);
        }
    }
    for (int i = 0; i < N_PEERS; i++) {
        shutdown(socks[i], SHUT_RDWR);
        wait(NULL);
    }
    return 0;
}
