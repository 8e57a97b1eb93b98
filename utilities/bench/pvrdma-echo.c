/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* An echo server and its client, each an epoll loop over TCP or over verbs.
 *
 * It is an ordinary program of librdmacm, and has the shape of Valkey: each
 * connection has its own CQ and completion channel.  See pvrdma-echo(1). */

#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <rdma/rdma_verbs.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define MAX_CONNECTIONS 500
#define DEPTH 64                /* Of a send queue. */
#define SIGNAL_EVERY 16
#define N_WORDS 7
#define SILENCE_MS 30000        /* Ends the program. */
#define MAX_SAMPLES (1 << 20)

#define SLOW_EVERY 100          /* Messages for each slow handler. */
#define SLOW_US 10000
#define QUIET_GAP_US 10000      /* Between an echo and the next request. */
#define USAGE_EVERY 16          /* Requests for each reading of the cost. */

enum shape { SHAPE_STEADY, SHAPE_BLOCKS, SHAPE_COMPUTES, SHAPE_QUIET };
static const char *const shape_names[] = { "steady", "blocks", "computes",
                                           "quiet" };
#define N_SHAPES (sizeof shape_names / sizeof *shape_names)

struct message {
    uint64_t words[N_WORDS];
    uint64_t is_last;           /* A quiet server ends with this one. */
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
static enum shape shape;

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
to_s(const struct timespec *ts)
{
    return (double) ts->tv_sec + (double) ts->tv_nsec / 1e9;
}

static double
now_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return to_s(&now);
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
        c->out.words[c->n_sent % N_WORDS] = c->n_sent * MAX_CONNECTIONS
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

static int
watch(struct connection *first, long n)
{
    int epoll_fd = epoll_create1(0);

    for (struct connection *c = first; c < first + n; c++) {
        struct epoll_event event = { .events = EPOLLIN, .data.ptr = c };

        check(fcntl(c->fd, F_SETFL, O_NONBLOCK)
              || epoll_ctl(epoll_fd, EPOLL_CTL_ADD, c->fd, &event), "epoll");
    }
    return epoll_fd;
}

/* Waits once, and calls 'handle', unless it is NULL, for each message.
 * Returns the number of messages. */
static int
run_once(int epoll_fd, void (*handle)(struct connection *))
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
        if (result && !is_server
            && memcmp(&c->in, &c->out, sizeof c->in) != 0) {
            errx(EXIT_FAILURE, "an echo differs");
        }
        if (result && handle) {
            handle(c);
        }
        n += result;
    }
    return n;
}

/* --- The server --- */

/* What the process has cost after 'n_requests'. */
static struct usage {
    uint64_t n_requests;
    double seconds;
    long n_sleeps;
} first_usage, last_usage;

static void
answer_quietly(struct connection *c)
{
    send_message(c);
    if (c->in.is_last) {
        printf("%"PRIu64" requests took %f s and %ld wake-ups\n",
               last_usage.n_requests - first_usage.n_requests,
               last_usage.seconds - first_usage.seconds,
               last_usage.n_sleeps - first_usage.n_sleeps);
        exit(EXIT_SUCCESS);
    }
    if (!(c->n_sent % USAGE_EVERY)) {
        struct timespec used;
        struct rusage usage;

        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
        getrusage(RUSAGE_SELF, &usage);
        last_usage = (struct usage) { c->n_sent, to_s(&used), usage.ru_nvcsw };
        first_usage = first_usage.n_requests ? first_usage : last_usage;
    }
}

static void
answer_slowly(struct connection *c)
{
    send_message(c);
    if (c->n_sent % SLOW_EVERY) {
        return;
    }
    if (shape == SHAPE_BLOCKS) {
        usleep(SLOW_US);
        return;
    }
    for (double end_s = now_s() + SLOW_US / 1e6; now_s() < end_s;) {
        continue;
    }
}

static void *
serve_second(void *unused)
{
    int epoll_fd = watch(&connections[1], 1);

    while (true) {              /* The connection's end exits. */
        run_once(epoll_fd, send_message);
    }
    return unused;
}

static void
serve(long n)
{
    void (*answer)(struct connection *) = send_message;

    if (shape == SHAPE_QUIET) {
        answer = answer_quietly;
    } else if (shape != SHAPE_STEADY) {
        answer = answer_slowly;
        errno = pthread_create(&(pthread_t) { 0 }, NULL, serve_second, NULL);
        check(errno, "thread");
        n = 1;
    }

    int epoll_fd = watch(connections, n);
    run_once(epoll_fd, answer);
    say("running");
    while (true) {              /* The connection's end exits. */
        run_once(epoll_fd, answer);
    }
}

/* --- The client --- */

static float samples[MAX_SAMPLES];      /* Half round trips, in seconds. */
static size_t n_samples;

/* Returns half of the time of one echo on 'c'. */
static double
ask(int epoll_fd, struct connection *c)
{
    double start_s = now_s();

    send_message(c);
    while (!run_once(epoll_fd, NULL)) {
        continue;
    }
    return (now_s() - start_s) / 2;
}

/* Makes the echoes of one sample.  Returns their number. */
static int
take_sample(int epoll_fd)
{
    int n_before = shape == SHAPE_BLOCKS || shape == SHAPE_COMPUTES
                   ? SLOW_EVERY : 0;

    for (int i = 0; i < n_before; i++) {
        ask(epoll_fd, &connections[0]);
    }
    if (shape == SHAPE_QUIET) {
        usleep(QUIET_GAP_US);
    }

    double seconds = ask(epoll_fd, &connections[n_before != 0]);
    if (n_samples < MAX_SAMPLES) {
        samples[n_samples++] = (float) seconds;
    }
    return n_before + 1;
}

static int
compare_samples(const void *a_, const void *b_)
{
    const float *a = a_, *b = b_;

    return (*a > *b) - (*a < *b);
}

static void
run_client(long n, double seconds)
{
    bool is_parallel = shape == SHAPE_STEADY && n > 1;
    int epoll_fd = watch(connections, n);

    for (long i = 0; is_parallel && i < n; i++) {
        send_message(&connections[i]);
    }

    long n_echoes = is_parallel ? run_once(epoll_fd, send_message)
                                : take_sample(epoll_fd);
    double start_s = now_s();

    say("running");
    n_samples = 0;
    while (now_s() < start_s + seconds) {
        n_echoes += is_parallel ? run_once(epoll_fd, send_message)
                                : take_sample(epoll_fd);
    }
    printf("%ld messages in %f s\n", 2 * n_echoes, now_s() - start_s);
    if (shape == SHAPE_QUIET) {
        connections[0].out.is_last = true;
        ask(epoll_fd, &connections[0]);
    }
    if (n_samples) {
        qsort(samples, n_samples, sizeof *samples, compare_samples);
        printf("median %.9f s, 99th percentile %.9f s\n",
               samples[n_samples / 2], samples[n_samples * 99 / 100]);
    }
}

/* --- Main --- */

static void
connect_all(char *argv[], long n)
{
    (argv[1][0] == 't' ? connect_tcp : connect_verbs)(argv[2], argv[3],
                                                      (int) n);
}

/* Starts a process that keeps a connection idle as long as this one lives. */
static void
start_idle_client(char *argv[])
{
    int ready[2];
    char byte = 0;

    check(pipe(ready), "pipe");

    pid_t pid = fork();
    if (!pid) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        connect_all(argv, 1);
        check(write(ready[1], &byte, 1) != 1, "pipe");
        while (true) {
            pause();
        }
    }
    close(ready[1]);
    check(pid < 0 || read(ready[0], &byte, 1) != 1, "an idle client");
    close(ready[0]);
}

/* Sets the shape, if 'word' names one. */
static bool
parse_shape(const char *word)
{
    for (size_t i = 0; i < N_SHAPES; i++) {
        if (!strcmp(word, shape_names[i])) {
            shape = (enum shape) i;
            return true;
        }
    }
    return false;
}

int
main(int argc, char *argv[])
{
    if (argc > 1 && parse_shape(argv[1])) {
        argc--;
        argv++;
    }

    long n = argc == 5 || argc == 6 ? strtol(argv[4], NULL, 10) : 0;
    double seconds = argc == 6 ? strtod(argv[5], NULL) : 1;

    if (n < 1 || n > MAX_CONNECTIONS || !(seconds > 0)
        || (strcmp(argv[1], "tcp") != 0 && strcmp(argv[1], "verbs") != 0)
        || ((shape == SHAPE_BLOCKS || shape == SHAPE_COMPUTES) && n != 2)) {
        errx(2, "usage: [steady|blocks|computes|quiet] tcp|verbs ADDRESS PORT "
             "CONNECTIONS [SECONDS], with 1 to %d connections, and 2 for "
             "blocks and computes", MAX_CONNECTIONS);
    }
    is_server = argc == 5;

    double start_s = now_s();
    say("connecting");
    for (; shape == SHAPE_QUIET && !is_server && n > 1; n--) {
        start_idle_client(argv);
    }
    connect_all(argv, n);
    printf("connected in %f s\n", now_s() - start_s);
    if (is_server) {
        serve(n);
    } else {
        run_client(n, seconds);
    }
    return EXIT_SUCCESS;
}
