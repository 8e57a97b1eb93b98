/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A client on libevent that compares the echoes of its messages:
 * loop-echo ADDRESS CONNECTIONS.  It goes on for as long as there is a file
 * "go-on".  Built as a shared object, this file also gives loop-echo.py the
 * verbs of its server. */

#include <err.h>
#include <event2/event.h>
#include <fcntl.h>
#include <rdma/rdma_verbs.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MAX_SIZE (1 << 17)
#define N_MESSAGES 300          /* On each connection. */

struct end {
    struct rdma_cm_id *id;
    struct ibv_mr *mr;          /* Of this structure. */
    int n_sent, size;
    char in[MAX_SIZE], out[MAX_SIZE];
};

struct rdma_cm_id *end_listen(const char *address);
struct end *end_open(const char *address, struct rdma_cm_id *listener);
int end_get_fd(const struct end *);
int end_receive(struct end *, void *data);
void end_send(struct end *, const void *data, int size);

static void
check(bool failed, const char *what)
{
    if (failed) {
        err(EXIT_FAILURE, "%s", what);
    }
}

static struct rdma_cm_id *
create_id(const char *address, int flags)
{
    const struct rdma_addrinfo hints = { .ai_flags = flags,
                                         .ai_port_space = RDMA_PS_TCP };
    struct ibv_qp_init_attr attr = { .cap = { 1, 1, 1, 1, 0 },
                                     .qp_type = IBV_QPT_RC, .sq_sig_all = 1 };
    struct rdma_addrinfo *ai = NULL;
    struct rdma_cm_id *id = NULL;

    check(rdma_getaddrinfo(address, "7000", &hints, &ai)
          || rdma_create_ep(&id, ai, NULL, &attr), address);
    rdma_freeaddrinfo(ai);
    return id;
}

struct rdma_cm_id *
end_listen(const char *address)
{
    struct rdma_cm_id *id = create_id(address, RAI_PASSIVE);

    check(rdma_listen(id, 1), "listen");
    return id;
}

int
end_get_fd(const struct end *end)
{
    return end->id->recv_cq_channel->fd;
}

static void
expect_message(struct end *end)
{
    check(ibv_req_notify_cq(end->id->recv_cq, 0)
          || rdma_post_recv(end->id, NULL, end->in, MAX_SIZE, end->mr),
          "receive");
}

struct end *
end_open(const char *address, struct rdma_cm_id *listener)
{
    struct end *end = calloc(1, sizeof *end);

    if (listener) {
        check(rdma_get_request(listener, &end->id), "request");
    } else {
        end->id = create_id(address, 0);
    }
    end->mr = rdma_reg_msgs(end->id, end, sizeof *end);
    check(!end->mr || fcntl(end_get_fd(end), F_SETFL, O_NONBLOCK), "queues");
    expect_message(end);
    check((listener ? rdma_accept : rdma_connect)(end->id, NULL), "connect");
    return end;
}

/* The channel is readable.  Returns the message's size, or -1 at the end. */
int
end_receive(struct end *end, void *data)
{
    struct ibv_cq *cq = NULL;
    void *aux = NULL;
    struct ibv_wc wc;

    check(ibv_get_cq_event(end->id->recv_cq_channel, &cq, &aux), "event");
    ibv_ack_cq_events(cq, 1);
    check(ibv_poll_cq(cq, 1, &wc) != 1, "completion");
    if (wc.status) {
        return -1;
    }
    memcpy(data, end->in, wc.byte_len);
    expect_message(end);
    return (int) wc.byte_len;
}

void
end_send(struct end *end, const void *data, int size)
{
    struct ibv_wc wc;

    check(end->n_sent++
          && (rdma_get_send_comp(end->id, &wc) != 1 || wc.status), "sent");
    memcpy(end->out, data, size);
    end->size = size;
    check(rdma_post_send(end->id, NULL, end->out, size, end->mr, 0), "send");
}

/* --- The client --- */

static char message[MAX_SIZE];
static long n_running;

/* Most messages are short, so that both loops stay on their lanes. */
static void
send_next(struct end *end)
{
    static unsigned int seed;
    int size = 1 + rand_r(&seed) % (end->n_sent % 50 ? 200 : MAX_SIZE);

    for (int i = 0; i < size; i++) {
        message[i] = (char) rand_r(&seed);
    }
    end_send(end, message, size);
}

static void
compare_echo(int fd, short what, void *end_)
{
    struct end *end = end_;

    if (what != EV_READ || end_receive(end, message) != end->size
        || memcmp(message, end->out, end->size) != 0) {
        errx(EXIT_FAILURE, "echo %d on %d differs", end->n_sent, fd);
    }
    if (end->n_sent < N_MESSAGES || !access("go-on", F_OK)) {
        send_next(end);
    } else if (!--n_running) {
        exit(EXIT_SUCCESS);
    }
}

int
main(int argc, char *argv[])
{
    struct event_base *base = event_base_new();

    check(argc != 3 || !base, "arguments");
    n_running = strtol(argv[2], NULL, 10);
    for (long i = 0; i < n_running; i++) {
        struct end *end = end_open(argv[1], NULL);

        event_add(event_new(base, end_get_fd(end), EV_READ | EV_PERSIST,
                            compare_echo, end), NULL);
        send_next(end);
    }
    puts(event_base_get_method(base));
    fflush(stdout);
    event_base_dispatch(base);
    return EXIT_FAILURE;
}
