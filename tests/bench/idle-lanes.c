/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What an empty poll costs a rank whose CQ has a lane to each other rank.
 *
 * usage: pvrdma-run --port PORT -- idle-lanes [N_PEERS COMMAND...]
 *
 * The peers are children on the same port.  With COMMAND, each peer runs that
 * instead, and it is to end in "idle-lanes peer". */

#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/pair.h"

#define MAX_PEERS 127
#define N_POLLS 20000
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
    return pair_create_cq(p, 2);
}

/* Exchanges a message with the rank at 'p->sock'. */
static void
meet(struct pair *p, struct ibv_cq *cq)
{
    struct pair_qp q = { .at = 0 };
    struct ibv_wc wc = { .status = IBV_WC_SUCCESS };

    pair_exchange(p, &p->gid, &p->peer_gid, sizeof p->gid);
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

/* Meets the first rank at 'sock', and is silent until that is closed. */
static int
run_peer(int sock)
{
    struct pair p = { .sock = sock, .client = true };

    meet(&p, open_rank(&p));
    return read(p.sock, p.buf, 1) != 0;
}

/* Returns the socket to a new rank, which ends when that is closed. */
static int
start_peer(char *command[])
{
    int fds[2];
    pid_t pid = socketpair(AF_UNIX, SOCK_STREAM, 0, fds) ? -1 : fork();

    if (pid < 0) {
        pair_die("fork");
    }
    close(fds[pid != 0]);
    if (!pid && command) {
        dup2(fds[1], STDIN_FILENO);
        execvp(command[0], command);
        pair_die(command[0]);
    }
    if (!pid) {
        exit(run_peer(fds[1]));
    }
    return fds[0];
}

int
main(int argc, char *argv[])
{
    long n_peers = argc > 2 ? strtol(argv[1], NULL, 10) : MAX_PEERS;
    struct pair p = { .client = false };
    int socks[MAX_PEERS];
    struct ibv_wc wc;

    if (argc == 2 && !strcmp(argv[1], "peer")) {
        return run_peer(STDIN_FILENO);
    }
    if (argc == 2 || n_peers < 1 || n_peers > MAX_PEERS) {
        errx(2, "usage: [N_PEERS COMMAND...], with 1 to %d peers", MAX_PEERS);
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    for (int i = 0; i < n_peers; i++) {
        socks[i] = start_peer(argc > 2 ? argv + 2 : NULL);
    }

    struct ibv_cq *cq = open_rank(&p);
    for (int n = 1; n <= n_peers; n++) {
        p.sock = socks[n - 1];
        meet(&p, cq);
        if (n == 1 || n == 16 || n == n_peers) {
            printf("%d polls\n", N_POLLS);

            double start_s = pair_now();

            for (int i = 0; i < N_POLLS; i++) {
                ibv_poll_cq(cq, 1, &wc);
            }
            printf("%3d lanes: %.0f ns\n", n,
                   (pair_now() - start_s) * 1e9 / N_POLLS);
        }
    }
    for (int i = 0; i < n_peers; i++) {
        shutdown(socks[i], SHUT_RDWR);
        wait(NULL);
    }
    return 0;
}
