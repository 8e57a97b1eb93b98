/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* An echo server and its client, each an epoll loop over TCP or over verbs.
 *
 * It is an ordinary program of librdmacm, and has the shape of Valkey: each
 * connection has its own CQ and completion channel.  See pvrdma-echo(1). */

#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <rdma/rdma_verbs.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#define MAX_CONNECTIONS 500
#define DEPTH 64                /* Of a send queue. */
#define SIGNAL_EVERY 16
#define SILENCE_MS 30000        /* Ends the program. */

struct message {
    uint64_t words[8];
};

struct connection {
    int fd;                     /* The socket, or the completion channel. */
    struct rdma_cm_id *id;      /* NULL for TCP. */
    struct ibv_mr *mr;          /* Of this structure. */
    struct message in, out;
    uint64_t n_sent;
};

static struct connection connections[MAX_CONNECTIONS];
static bool is_server;

static void
check(bool failed, const char *what)
{
    if (failed) {
        err(EXIT_FAILURE, "%s", what);
    }
}

static void
say(const char *line)
{
    puts(line);
    fflush(stdout);
}

static double
now_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double) now.tv_sec + (double) now.tv_nsec / 1e9;
}

/* --- Connecting --- */

static void
connect_tcp(const char *address, const char *port, int n)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    struct addrinfo *ai = NULL;
    int listener = -1;

    check(getaddrinfo(address, port, &hints, &ai), address);
    if (is_server) {
        listener = socket(ai->ai_family, SOCK_STREAM, 0);
        check(bind(listener, ai->ai_addr, ai->ai_addrlen)
              || listen(listener, n), "listen");
        say("listening");
    }
    for (struct connection *c = connections; c < connections + n; c++) {
        c->fd = is_server ? accept(listener, NULL, NULL)
                          : socket(ai->ai_family, SOCK_STREAM, 0);
        check((!is_server && connect(c->fd, ai->ai_addr, ai->ai_addrlen))
              || setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int) { 1 },
                            sizeof(int)), "connect");
    }
    freeaddrinfo(ai);
}

static void
post_receive(struct connection *c)
{
    check(rdma_post_recv(c->id, NULL, &c->in, sizeof c->in, c->mr), "receive");
}

static void
create_queues(struct connection *c)
{
    struct ibv_comp_channel *channel = ibv_create_comp_channel(c->id->verbs);
    check(!channel, "completion channel");

    struct ibv_cq *cq = ibv_create_cq(c->id->verbs, DEPTH, NULL, channel, 0);
    struct ibv_qp_init_attr attr = {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RC,
        .cap = { .max_send_wr = DEPTH, .max_recv_wr = 1, .max_send_sge = 1,
                 .max_recv_sge = 1 },
    };
    check(!cq || ibv_req_notify_cq(cq, 0)
          || rdma_create_qp(c->id, NULL, &attr), "queue pair");
    c->fd = channel->fd;
    c->mr = rdma_reg_msgs(c->id, c, sizeof *c);
    check(!c->mr, "memory region");
    post_receive(c);
}

static void
connect_verbs(const char *address, const char *port, int n)
{
    const struct rdma_addrinfo hints = {
        .ai_flags = is_server ? RAI_PASSIVE : 0, .ai_port_space = RDMA_PS_TCP,
    };
    struct rdma_cm_id *listener = NULL;
    struct rdma_addrinfo *ai = NULL;

    check(rdma_getaddrinfo(address, port, &hints, &ai), address);
    if (is_server) {
        check(rdma_create_ep(&listener, ai, NULL, NULL)
              || rdma_listen(listener, n), "listen");
        say("listening");
    }
    for (struct connection *c = connections; c < connections + n; c++) {
        check(is_server ? rdma_get_request(listener, &c->id)
                        : rdma_create_ep(&c->id, ai, NULL, NULL), address);
        create_queues(c);
        check((is_server ? rdma_accept : rdma_connect)(c->id, NULL),
              "connect");
    }
    rdma_freeaddrinfo(ai);
}

/* --- Messages --- */

static void
send_message(struct connection *c)
{
    int flags = ++c->n_sent % SIGNAL_EVERY ? 0 : IBV_SEND_SIGNALED;

    if (is_server) {
        c->out = c->in;
    } else {
        c->out.words[c->n_sent % 8] = c->n_sent * MAX_CONNECTIONS
                                      + (c - connections);
    }
    check(c->id ? rdma_post_send(c->id, NULL, &c->out, sizeof c->out, c->mr,
                                 flags)
                : write(c->fd, &c->out, sizeof c->out) != sizeof c->out,
          "send");
}

/* Follows readiness of 'c->fd'.  Returns 1 if a message has come, 0 if not,
 * or -1 at the connection's end.  An adapter always has an event then, so
 * EAGAIN is an error. */
static int
receive_message(struct connection *c)
{
    struct ibv_cq *cq = NULL;
    void *context = NULL;
    struct ibv_wc wc;
    int n = 0;

    if (!c->id) {
        return read(c->fd, &c->in, sizeof c->in) == sizeof c->in ? 1 : -1;
    }
    check(ibv_get_cq_event(c->id->qp->recv_cq->channel, &cq, &context),
          "event");
    ibv_ack_cq_events(cq, 1);
    check(ibv_req_notify_cq(cq, 0), "arming");
    while (ibv_poll_cq(cq, 1, &wc) > 0) {
        if (wc.status) {
            return -1;
        }
        if (wc.opcode == IBV_WC_RECV) {
            post_receive(c);
            n = 1;
        }
    }
    return n;
}

/* Answers each message that is ready.  Returns their number. */
static int
run_once(int epoll_fd)
{
    struct epoll_event events[MAX_CONNECTIONS];
    int n_ready = epoll_wait(epoll_fd, events, MAX_CONNECTIONS, SILENCE_MS);
    int n = 0;

    if (!n_ready) {
        errx(EXIT_FAILURE, "the peer is silent");
    }
    for (int i = 0; i < n_ready; i++) {
        struct connection *c = events[i].data.ptr;
        int result = receive_message(c);

        if (result < 0) {
            errx(!is_server, "the connection has ended");
        }
        if (result) {
            if (!is_server && memcmp(&c->in, &c->out, sizeof c->in) != 0) {
                errx(EXIT_FAILURE, "an echo differs");
            }
            send_message(c);
            n++;
        }
    }
    return n;
}

int
main(int argc, char *argv[])
{
    long n = argc == 5 || argc == 6 ? strtol(argv[4], NULL, 10) : 0;
    double seconds = argc == 6 ? strtod(argv[5], NULL) : 1;
    int epoll_fd = epoll_create1(0);

    if (n < 1 || n > MAX_CONNECTIONS || !(seconds > 0)
        || (strcmp(argv[1], "tcp") != 0 && strcmp(argv[1], "verbs") != 0)) {
        errx(2, "usage: tcp|verbs ADDRESS PORT CONNECTIONS [SECONDS], with 1 "
             "to %d connections", MAX_CONNECTIONS);
    }
    is_server = argc == 5;

    double start_s = now_s();
    say("connecting");
    (argv[1][0] == 't' ? connect_tcp : connect_verbs)(argv[2], argv[3],
                                                      (int) n);
    printf("connected in %f s\n", now_s() - start_s);
    for (struct connection *c = connections; c < connections + n; c++) {
        struct epoll_event event = { .events = EPOLLIN, .data.ptr = c };

        check(fcntl(c->fd, F_SETFL, O_NONBLOCK)
              || epoll_ctl(epoll_fd, EPOLL_CTL_ADD, c->fd, &event), "epoll");
        if (!is_server) {
            send_message(c);
        }
    }

    long n_echoes = run_once(epoll_fd);

    start_s = now_s();
    say("running");
    while (is_server || now_s() < start_s + seconds) {
        n_echoes += run_once(epoll_fd);
    }
    printf("%ld messages in %f s\n", 2 * n_echoes, now_s() - start_s);
    return EXIT_SUCCESS;
}
