/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Checks what two ends of an RC connection write, read and add, by plain
 * libibverbs: either end may be a guest of ours, or none.
 *
 *     native-peer [-d DEVICE] -g GID_INDEX [-p PORT] [-m MODE] [-A] [SERVER]
 *
 * -A leaves the atomic operations out, for devices that have none.
 *
 * MODE: data (default), or what one end does wrong to another QP of the other
 * one before (native-bad.c).  With -m bad-key, for example, the client writes
 * with a key that the server did not give. */

#include "programs/native-peer.h"

#include <arpa/inet.h>
#include <endian.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "support/qp-states.h"

#define SECONDS 30

struct memory *m;
struct ibv_mr *mr;
static struct ibv_cq *cq;
static uint64_t n_adds = 10;

/* The first one carries data, the other one what is wrong. */
static struct link links[2];

void
die(const char *what, int error)
{
    printf("%s: %s\n", what, strerror(error));
    exit(1);
}

void
need(bool ok, const char *what)
{
    if (!ok) {
        die(what, errno);
    }
}

static void
fill(uint8_t *p, int seed)
{
    for (int i = 0; i < SIZE; i++) {
        p[i] = i * 7 + i / 251 + seed;
    }
}

void
check(const uint8_t *p, int seed, const char *what)
{
    for (int i = 0; i < SIZE; i++) {
        if (p[i] != (uint8_t) (i * 7 + i / 251 + seed)) {
            printf("%s: byte %d is wrong\n", what, i);
            exit(1);
        }
    }
}

enum ibv_wc_status
wait_for(uint64_t wr_id)
{
    time_t end = time(NULL) + SECONDS;
    static bool word_came;      /* Before the completion of our own word. */
    struct ibv_wc wc;

    if (wr_id == 2 && word_came) {
        word_came = false;
        return IBV_WC_SUCCESS;
    }
    while (time(NULL) < end) {
        int n = ibv_poll_cq(cq, 1, &wc);
        if (n < 0) {
            die("poll", EIO);
        } else if (n && wc.wr_id == wr_id) {
            return wc.status;
        } else if (n && wc.wr_id == 2 && !wc.status) {
            word_came = true;
        }
    }
    die("completion", ETIMEDOUT);
}

/* Has the peer's memory, 'remote' bytes behind its start, read or changed. */
enum ibv_wc_status
request(struct link *link, enum ibv_wr_opcode opcode, void *local,
        uint32_t length, size_t remote, uint32_t rkey)
{
    struct ibv_sge sge = { (uintptr_t) local, length, mr->lkey };
    struct ibv_send_wr *bad, wr = {
        .wr_id = 1, .sg_list = &sge, .num_sge = 1, .opcode = opcode,
        .send_flags = IBV_SEND_SIGNALED,
    };
    uint64_t addr = be64toh(link->peer.addr) + remote;

    if (opcode == IBV_WR_ATOMIC_FETCH_AND_ADD) {
        wr.wr.atomic.remote_addr = addr;
        wr.wr.atomic.rkey = rkey;
        wr.wr.atomic.compare_add = 5;
    } else {
        wr.wr.rdma.remote_addr = addr;
        wr.wr.rdma.rkey = rkey;
    }
    int error = ibv_post_send(link->qp, &wr, &bad);
    if (error) {
        die("post", error);
    }
    return wait_for(1);
}

static void
must(enum ibv_wc_status status, const char *what)
{
    if (status) {
        printf("%s: %s\n", what, ibv_wc_status_str(status));
        exit(1);
    }
}

void
post_receive(struct link *link, uint64_t wr_id, void *to, uint32_t length)
{
    struct ibv_sge sge = { (uintptr_t) to, length, mr->lkey };
    struct ibv_recv_wr *bad, wr = { .wr_id = wr_id, .sg_list = &sge,
                                    .num_sge = 1 };
    int error = ibv_post_recv(link->qp, &wr, &bad);
    if (error) {
        die("post receive", error);
    }
}

/* The receive of the peer's next word. */
static void
expect_word(void)
{
    post_receive(&links[0], 2, &m->word[1], 1);
}

static void
hear_word(void)
{
    must(wait_for(2), "receive");
    expect_word();
}

static void
say_word(void)
{
    must(request(&links[0], IBV_WR_SEND, &m->word[0], 1, 0, 0), "send");
}

static struct ibv_pd *
open_device(const char *name)
{
    struct ibv_device **list = ibv_get_device_list(NULL);
    struct ibv_context *context = NULL;

    for (int i = 0; list && list[i] && !context; i++) {
        if (!name || !strcmp(name, ibv_get_device_name(list[i]))) {
            context = ibv_open_device(list[i]);
        }
    }
    need(context != NULL, "device");
    struct ibv_pd *pd = ibv_alloc_pd(context);
    need(pd != NULL, "PD");
    need(!posix_memalign((void **) &m, 4096, sizeof *m), "memory");
    memset(m, 0, sizeof *m);
    mr = ibv_reg_mr(pd, m, offsetof(struct memory, beyond),
                    IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_WRITE
                    | IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_ATOMIC);
    need(mr != NULL, "MR");
    cq = ibv_create_cq(context, 64, NULL, NULL, 0);
    need(cq != NULL, "CQ");
    return pd;
}

/* Makes a QP of 'link', in INIT, and what the peer has to know of it. */
static void
make_qp(struct link *link, struct ibv_pd *pd, enum ibv_qp_type type,
        int gid_index, int access)
{
    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .qp_type = type,
        .cap = { .max_send_wr = 16, .max_recv_wr = 16, .max_send_sge = 1,
                 .max_recv_sge = 1 },
    };
    struct ibv_qp_attr attr = {
        .qp_state = IBV_QPS_INIT, .port_num = 1, .qkey = QKEY,
        .qp_access_flags = access,
    };

    link->qp = ibv_create_qp(pd, &init);
    need(link->qp != NULL, "QP");
    int error = qp_raise(link->qp, attr, IBV_QPS_INIT, IBV_QPS_INIT);
    if (error) {
        die("INIT", error);
    }
    link->gid_index = gid_index;
    link->self = (struct end) {
        .qpn = htonl(link->qp->qp_num), .psn = htonl(getpid() & 0xffffff),
        .rkey = htonl(mr->rkey), .addr = htobe64((uintptr_t) m) };
    need(!ibv_query_gid(pd->context, 1, gid_index, &link->self.gid), "GID");
}

static void
connect_qp(struct link *link, int retry_cnt, int rnr_retry)
{
    const struct end *peer = &link->peer;
    struct ibv_qp_attr attr = qp_usual_attr(peer->gid, ntohl(peer->qpn));

    attr.rq_psn = ntohl(peer->psn);
    attr.sq_psn = ntohl(link->self.psn);
    attr.ah_attr.grh.sgid_index = link->gid_index;
    attr.ah_attr.grh.hop_limit = 64;
    attr.timeout = 16;
    attr.retry_cnt = retry_cnt;
    attr.rnr_retry = rnr_retry;

    int error = qp_raise(link->qp, attr, IBV_QPS_RTR, IBV_QPS_RTS);
    if (error) {
        die(link->qp->state == IBV_QPS_INIT ? "RTR" : "RTS", error);
    }
}

static int
meet(const char *server, int port)
{
    struct sockaddr_in sin = { .sin_family = AF_INET,
                               .sin_port = htons(port) };
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;

    need(fd >= 0, "socket");
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (server) {
        need(inet_pton(AF_INET, server, &sin.sin_addr) == 1, "address");
        need(!connect(fd, (struct sockaddr *) &sin, sizeof sin), "connect");
        return fd;
    }
    need(!bind(fd, (struct sockaddr *) &sin, sizeof sin), "bind");
    need(!listen(fd, 1), "listen");
    int peer_fd = accept(fd, NULL, NULL);
    need(peer_fd >= 0, "accept");
    close(fd);
    return peer_fd;
}

/* Both ends have come here. */
void
barrier(int fd)
{
    char c = 'x';

    need(write(fd, &c, 1) == 1, "write");
    need(read(fd, &c, 1) == 1, "the other end is gone");
}

/* One end acts, the other one looks. */
static void
act(int seed)
{
    struct link *link = &links[0];
    uint32_t rkey = ntohl(link->peer.rkey);

    fill(m->mine, seed);
    must(request(link, IBV_WR_RDMA_WRITE, m->mine, SIZE,
                 offsetof(struct memory, yours), rkey), "write");
    for (uint64_t i = 0; i < n_adds; i++) {
        must(request(link, IBV_WR_ATOMIC_FETCH_AND_ADD, &m->old, 8,
                     offsetof(struct memory, counter), rkey), "add");
        if (m->old != 5 * i) {
            printf("add %d: %d before it\n", (int) i, (int) m->old);
            exit(1);
        }
    }
    say_word();
    hear_word();
    must(request(link, IBV_WR_RDMA_READ, m->got, SIZE,
                 offsetof(struct memory, mine), rkey), "read");
    check(m->got, seed + 1, "read");
    say_word();
}

static void
look(int seed)
{
    hear_word();
    check(m->yours, seed, "written");
    if (m->counter != 5 * n_adds) {
        printf("counter: %d\n", (int) m->counter);
        exit(1);
    }
    fill(m->mine, seed + 1);
    say_word();
    hear_word();
}

/* Both QPs of both ends come to know each other. */
static void
exchange(int fd)
{
    for (int i = 0; i < 2; i++) {
        struct link *link = &links[i];

        need(write(fd, &link->self, sizeof link->self) == sizeof link->self,
             "write");
        need(recv(fd, &link->peer, sizeof link->peer, MSG_WAITALL)
             == sizeof link->peer, "read");
    }
}

static void
run(const char *mode, bool is_client, int fd)
{
    bool bad = strcmp(mode, "data");

    fill(m->yours, 0);
    expect_word();
    connect_qp(&links[0], 7, 7);        /* For rdma_rxe 7 is for ever. */
    if (bad) {
        bad_prepare(&links[1], mode, is_client);
        connect_qp(&links[1], 3, 2);
    }
    barrier(fd);
    if (bad) {
        bad_run(&links[1], mode, is_client, fd);
        barrier(fd);
    }
    if (is_client) {
        act(1);
        look(3);
    } else {
        look(1);
        act(3);
    }
    printf("data: ok\n");
}

int
main(int argc, char *argv[])
{
    const int access = IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_ATOMIC;
    const char *device = NULL, *mode = "data";
    int gid_index = 0, port = 18500, c;

    while ((c = getopt(argc, argv, "d:g:p:m:A")) != -1) {
        switch (c) {
        case 'd': device = optarg; break;
        case 'g': gid_index = atoi(optarg); break;
        case 'p': port = atoi(optarg); break;
        case 'm': mode = optarg; break;
        case 'A': n_adds = 0; break;
        default: return 2;
        }
    }
    if (strcmp(mode, "data") && !bad_is_known(mode)) {
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    struct ibv_pd *pd = open_device(device);
    make_qp(&links[0], pd, IBV_QPT_RC, gid_index,
            access | IBV_ACCESS_REMOTE_READ);
    if (strcmp(mode, "data")) {
        make_qp(&links[1], pd, strcmp(mode, "datagrams") ? IBV_QPT_RC
                : IBV_QPT_UD, gid_index, access);
    }
    int fd = meet(argv[optind], port);
    exchange(fd);
    run(mode, argv[optind] != NULL, fd);
    for (int i = 0; i < 2; i++) {
        if (links[i].qp) {
            ibv_destroy_qp(links[i].qp);
        }
    }
    ibv_destroy_cq(cq);
    ibv_dereg_mr(mr);
    return 0;
}
