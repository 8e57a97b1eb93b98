/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "bench/pair.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "support/qp-states.h"

/* Ends the program, which failed at 'what'; errno says how. */
void
pair_die(const char *what)
{
    perror(what);
    exit(EXIT_FAILURE);
}

/* Returns a time in seconds. */
double
pair_now(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return ts.tv_sec + ts.tv_nsec / 1e9;
}

/* Returns a socket to the other process: waits for it, or, with 'host', for
 * some seconds for that to wait. */
static int
open_sock(const char *host, unsigned int tcp_port)
{
    const struct addrinfo hints = { .ai_flags = host ? 0 : AI_PASSIVE,
                                    .ai_family = AF_INET,
                                    .ai_socktype = SOCK_STREAM };
    struct addrinfo *addr;
    char service[16];
    int one = 1;

    snprintf(service, sizeof service, "%u", tcp_port);
    if (getaddrinfo(host, service, &hints, &addr)) {
        fprintf(stderr, "no such host: %s\n", host);
        exit(EXIT_FAILURE);
    }
    for (int i = 0; i < 100; i++) {
        int fd = socket(addr->ai_family, addr->ai_socktype, 0);
        if (!host) {
            setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
            if (bind(fd, addr->ai_addr, addr->ai_addrlen) || listen(fd, 1)) {
                pair_die("listen");
            }
            int sock = accept(fd, NULL, NULL);
            close(fd);
            freeaddrinfo(addr);
            return sock;
        }
        if (!connect(fd, addr->ai_addr, addr->ai_addrlen)) {
            freeaddrinfo(addr);
            return fd;
        }
        close(fd);
        usleep(100000);
    }
    pair_die("connect");
}

/* Opens 'device' and registers 'buf_size' bytes. */
void
pair_open_device(struct pair *p, struct ibv_device *device, size_t buf_size)
{
    p->mtu = IBV_MTU_4096;
    p->context = ibv_open_device(device);
    p->pd = p->context ? ibv_alloc_pd(p->context) : NULL;
    p->buf = aligned_alloc(4096, (buf_size + 4095) / 4096 * 4096);
    if (!p->pd || !p->buf) {
        pair_die("ibv_open_device");
    }
    memset(p->buf, 0, buf_size);
    p->mr = ibv_reg_mr(p->pd, p->buf, buf_size, IBV_ACCESS_LOCAL_WRITE);
    if (!p->mr || ibv_query_gid(p->context, 1, 0, &p->gid)) {
        pair_die("ibv_reg_mr");
    }
}

/* Opens the first device, registers 'buf_size' bytes, and finds the other
 * process, at 'host', or, if that is NULL, whichever comes to 'tcp_port'. */
void
pair_open(struct pair *p, const char *host, unsigned int tcp_port,
          size_t buf_size)
{
    struct ibv_device **list = ibv_get_device_list(NULL);

    if (!list || !list[0]) {
        fprintf(stderr, "no RDMA device\n");
        exit(EXIT_FAILURE);
    }
    p->client = host != NULL;
    pair_open_device(p, list[0], buf_size);
    ibv_free_device_list(list);
    p->sock = open_sock(host, tcp_port);
    pair_exchange(p, &p->gid, &p->peer_gid, sizeof p->gid);
}

static void
transfer(ssize_t n)
{
    if (n <= 0) {
        errno = n ? errno : ECONNRESET;
        pair_die("the other process");
    }
}

/* Sends 'size' bytes and receives as many. */
void
pair_exchange(struct pair *p, const void *ours_, void *theirs_, size_t size)
{
    const uint8_t *ours = ours_;
    uint8_t *theirs = theirs_;
    size_t sent = 0, got = 0;

    while (sent < size || got < size) {
        size_t n = size - sent < 4096 ? size - sent : 4096;
        if (n) {
            ssize_t m = send(p->sock, ours + sent, n, MSG_NOSIGNAL);
            transfer(m);
            sent += m;
        }
        n = sent - got;
        if (n) {
            ssize_t m = recv(p->sock, theirs + got, n, 0);
            transfer(m);
            got += m;
        }
    }
}

void
pair_barrier(struct pair *p)
{
    char c = 0;
    pair_exchange(p, &c, &c, 1);
}

struct ibv_cq *
pair_create_cq(struct pair *p, int depth)
{
    struct ibv_cq *cq = ibv_create_cq(p->context, depth, NULL, NULL, 0);

    if (!cq) {
        pair_die("ibv_create_cq");
    }
    return cq;
}

/* Creates a QP with 'cq' and 'depth' entries in each queue, and brings it to
 * INIT. */
void
pair_create_qp(struct pair *p, struct pair_qp *q, struct ibv_cq *cq,
               unsigned int depth)
{
    pair_create_target_qp(p, q, cq, depth, 1);
}

/* As pair_create_qp(), with up to 'max_sge' pieces in a message; the peer may
 * WRITE. */
void
pair_create_target_qp(struct pair *p, struct pair_qp *q, struct ibv_cq *cq,
                      unsigned int depth, unsigned int max_sge)
{
    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RC,
        .cap = { .max_send_wr = depth, .max_recv_wr = depth,
                 .max_send_sge = max_sge, .max_recv_sge = 1,
                 .max_inline_data = 32 },
    };
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_INIT, .port_num = 1,
                                .qp_access_flags = IBV_ACCESS_REMOTE_WRITE };

    q->cq = cq;
    q->at = 0;
    q->qp = ibv_create_qp(p->pd, &init);
    if (!q->qp) {
        pair_die("ibv_create_qp");
    }
    errno = ibv_modify_qp(q->qp, &attr, IBV_QP_STATE | IBV_QP_PKEY_INDEX
                                        | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS);
    if (errno) {
        pair_die("ibv_modify_qp to INIT");
    }
}

/* Tells the other process the numbers of 'n' QPs, and learns its. */
void
pair_tell_qps(struct pair *p, struct pair_qp *q, unsigned int n)
{
    uint32_t *ours = calloc(n, sizeof *ours);
    uint32_t *theirs = calloc(n, sizeof *theirs);

    if (!ours || !theirs) {
        pair_die("calloc");
    }
    for (unsigned int i = 0; i < n; i++) {
        ours[i] = q[i].qp->qp_num;
    }
    pair_exchange(p, ours, theirs, n * sizeof *ours);
    for (unsigned int i = 0; i < n; i++) {
        q[i].peer_qpn = theirs[i];
    }
    free(ours);
    free(theirs);
}

/* Brings 'q' from INIT to RTS. */
void
pair_connect_qp(struct pair *p, struct pair_qp *q)
{
    struct ibv_qp_attr attr = qp_usual_attr(p->peer_gid, q->peer_qpn);

    attr.path_mtu = p->mtu;
    attr.timeout = 18;
    attr.max_rd_atomic = attr.max_dest_rd_atomic = 0;
    errno = qp_raise(q->qp, attr, IBV_QPS_RTR, IBV_QPS_RTS);
    if (errno) {
        pair_die("ibv_modify_qp");
    }
}

/* Posts a receive of 64 bytes.  Returns 0 or a positive errno. */
int
pair_post_recv(struct pair *p, struct pair_qp *q)
{
    struct ibv_sge sge = { (uintptr_t) p->buf + q->at, 64, p->mr->lkey };
    struct ibv_recv_wr wr = { .sg_list = &sge, .num_sge = 1 }, *bad;
    return ibv_post_recv(q->qp, &wr, &bad);
}

/* Posts an inline SEND.  Returns 0 or a positive errno. */
int
pair_post_send(struct pair *p, struct pair_qp *q, unsigned int size,
               bool signaled)
{
    struct ibv_sge sge = { (uintptr_t) p->buf + q->at, size, p->mr->lkey };
    struct ibv_send_wr wr = {
        .wr_id = 1, .sg_list = &sge, .num_sge = 1, .opcode = IBV_WR_SEND,
        .send_flags = IBV_SEND_INLINE | (signaled ? IBV_SEND_SIGNALED : 0),
    }, *bad;
    return ibv_post_send(q->qp, &wr, &bad);
}
