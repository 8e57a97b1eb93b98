/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* How fast programs make QPs and memory regions, while they have peers.
 *
 * usage: make-resources ROUNDS N_PEERS...
 *
 * PVRDMA_PORTS names the ports to measure, one for each N_PEERS, and then the
 * ports of their peers, each on a host of its own.  All are opened here, since
 * the device of fake-ibverbs, which carries what they send, has the QPs
 * of one process.
 *
 * Connects each measured port to its first N_PEERS peers, sends each a
 * message, says "connected" and waits for a line.  Then each round makes and
 * destroys QPs, and regions, on each port in turn, and prints a line: number
 * of the port, QPs and regions per second. */

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bench/pair.h"
#include "hca/ibv/hca.h"

#define N_OBJECTS 200           /* That are there at once. */
#define MIN_S 0.02              /* For one figure. */

/* From fake-ibverbs/fake.h, which would have us call the device itself. */
void *fake_lookup(const char *name);

static void
await_sent(struct ibv_cq *cq)
{
    struct ibv_wc wc;
    int n;

    while (!(n = ibv_poll_cq(cq, 1, &wc))) {
        usleep(100);
    }
    if (n != 1 || wc.status) {
        fprintf(stderr, "a message failed, status %d\n", wc.status);
        exit(EXIT_FAILURE);
    }
}

/* Connects a new QP of 'a' to one of 'b', and sends a message. */
static void
join(struct pair *a, struct pair *b)
{
    struct pair_qp qa, qb;

    pair_create_qp(a, &qa, pair_create_cq(a, 4), 4);
    pair_create_qp(b, &qb, pair_create_cq(b, 4), 4);
    qa.peer_qpn = qb.qp->qp_num;
    qb.peer_qpn = qa.qp->qp_num;
    a->peer_gid = b->gid;
    b->peer_gid = a->gid;
    pair_connect_qp(a, &qa);
    pair_connect_qp(b, &qb);
    if (pair_post_recv(b, &qb) || pair_post_send(a, &qa, 8, true)) {
        pair_die("ibv_post_send");
    }
    await_sent(qa.cq);
}

/* Makes QPs and destroys them. */
static void
turn_qps_over(struct pair *p, struct ibv_cq *cq)
{
    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RC,
        .cap = { .max_send_wr = 16, .max_recv_wr = 16, .max_send_sge = 1,
                 .max_recv_sge = 1 },
    };
    struct ibv_qp *qps[N_OBJECTS];

    for (int i = 0; i < N_OBJECTS; i++) {
        qps[i] = ibv_create_qp(p->pd, &init);
        if (!qps[i]) {
            pair_die("ibv_create_qp");
        }
    }
    for (int i = 0; i < N_OBJECTS; i++) {
        errno = ibv_destroy_qp(qps[i]);
        if (errno) {
            pair_die("ibv_destroy_qp");
        }
    }
}

/* The same with memory regions. */
static void
turn_regions_over(struct pair *p, struct ibv_cq *cq)
{
    struct ibv_mr *mrs[N_OBJECTS];

    (void) cq;
    for (int i = 0; i < N_OBJECTS; i++) {
        mrs[i] = ibv_reg_mr(p->pd, p->buf, 4096, IBV_ACCESS_LOCAL_WRITE
                                                 | IBV_ACCESS_REMOTE_WRITE);
        if (!mrs[i]) {
            pair_die("ibv_reg_mr");
        }
    }
    for (int i = 0; i < N_OBJECTS; i++) {
        errno = ibv_dereg_mr(mrs[i]);
        if (errno) {
            pair_die("ibv_dereg_mr");
        }
    }
}

/* Returns how many a second 'turn_over' makes and destroys, when it is
 * fastest: what else the machine does makes it slower, and nothing faster. */
static double
measure(void (*turn_over)(struct pair *, struct ibv_cq *), struct pair *p,
        struct ibv_cq *cq)
{
    double start = pair_now(), least = 1e9, before, now = start;

    do {
        before = now;
        turn_over(p, cq);
        now = pair_now();
        least = now - before < least ? now - before : least;
    } while (now - start < MIN_S);
    return N_OBJECTS / least;
}

int
main(int argc, char *argv[])
{
    int n_ports = argc - 2, n_devices = 0;

    hca_set_lookup(fake_lookup);
    struct ibv_device **list = ibv_get_device_list(&n_devices);
    struct pair *ends = calloc(n_devices + 1, sizeof *ends);
    if (n_ports < 1 || !ends) {
        fprintf(stderr, "usage: make-resources ROUNDS N_PEERS...\n");
        return 2;
    }
    for (int i = 0; i < n_devices; i++) {
        pair_open_device(&ends[i], list[i], 4096);
        ends[i].mtu = IBV_MTU_1024;
    }
    for (int i = 0; i < n_ports; i++) {
        int n_peers = atoi(argv[2 + i]);
        if (n_peers > n_devices - n_ports) {
            fprintf(stderr, "there are no %d peers\n", n_peers);
            return 2;
        }
        for (int j = 0; j < n_peers; j++) {
            join(&ends[i], &ends[n_ports + j]);
        }
    }
    puts("connected");
    fflush(stdout);
    getchar();

    struct ibv_cq **cqs = calloc(n_ports, sizeof *cqs);
    for (int i = 0; cqs && i < n_ports; i++) {
        cqs[i] = pair_create_cq(&ends[i], 16);
    }
    for (int round = 0; cqs && round < atoi(argv[1]); round++) {
        for (int i = 0; i < n_ports; i++) {
            int port = (round + i) % n_ports;
            struct pair *p = &ends[port];
            double qps = measure(turn_qps_over, p, cqs[port]);
            double regions = measure(turn_regions_over, p, cqs[port]);
            printf("%d %.0f %.0f\n", port, qps, regions);
        }
    }
    fflush(stdout);
    _exit(EXIT_SUCCESS);        /* The device's threads run on. */
}
