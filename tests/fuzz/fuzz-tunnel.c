/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The handshake of a tunnel, over loopback.  The other host sends any hello,
 * or any answer to the agent's hello, in any pieces and at any time.  The
 * agent must hand a stream over if and only if each byte was right and in
 * time, must leave the bytes that follow in the socket, must send nothing to a
 * connection that it refuses, and must report on each stream exactly once. */

#include <config.h>

#include "fuzz/fuzz.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>

#include "agent/config/host-config.h"
#include "agent/peer/crowd.h"
#include "agent/peer/tunnel.h"
#include "agent/util/events.h"
#include "byte-order.h"
#include "fuzz/clock.h"
#include "openvswitch/vlog.h"
#include "util.h"
#include "wire/chan-stream.h"

#define N_STREAMS 4
#define N_CONNS (CROWD_MAX_PER_SOURCE + 4)
#define MAX_STEPS 100
#define MAX_WAIT_MS 10000       /* For the kernel to deliver a segment. */

/* A stream that the agent expects or dials. */
struct stream {
    struct tunnel_hello hello;  /* The only valid hello for it. */
    bool pending;               /* Is the agent's report outstanding? */
    bool dialed;                /* Does the agent dial it? */
    long long int deadline;     /* When the agent must give it up. */
    int fd;                     /* From the report, until checked; or -1. */
};

/* The other host's end of a connection. */
struct conn {
    int fd;                     /* -1: unused. */
    struct stream *stream;      /* The stream that it is meant for. */
    bool dialed;                /* Did the agent dial it? */
    long long int deadline;     /* When the agent may close it. */
    uint8_t bytes[96];          /* A hello or an answer, then data. */
    size_t n_sent;              /* Bytes of 'bytes' that were sent. */
};

static struct stream streams[N_STREAMS];
static struct conn conns[N_CONNS];
static size_t n_connected;      /* Connections to the agent, in this input. */
static struct tunnel_answer good_answer;
static struct sockaddr_in agent_address, peer_address;
static int peer_listener;

/* Returns a socket that is bound to a free loopback port, '*address'. */
static int
bind_loopback(struct sockaddr_in *address)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    socklen_t size = sizeof *address;
    const int on = 1;

    address->sin_family = AF_INET;
    address->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    FUZZ_CHECK(!bind(fd, (struct sockaddr *) address, size));
    FUZZ_CHECK(!getsockname(fd, (struct sockaddr *) address, &size));
    FUZZ_CHECK(!setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on));
    return fd;
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    vlog_set_levels(NULL, VLF_ANY_DESTINATION, VLL_OFF);
    FUZZ_CHECK(!events_init());
    good_answer.magic = htonll(TUNNEL_MAGIC);
    bind_loopback(&agent_address);      /* Reserves the agent's port. */
    peer_listener = bind_loopback(&peer_address);
    FUZZ_CHECK(!listen(peer_listener, N_STREAMS));
    return 0;
}

static bool
is_delayed(const struct tunnel_purpose *purpose)
{
    return false;
}

static void
run_agent(void)
{
    tunnel_run();
    events_run();
}

/* Runs the agent until 'fd' is readable.  'step_ms' pass in each round. */
static void
await(int fd, int step_ms)
{
    struct pollfd pfd = { .fd = fd, .events = POLLIN };
    int waited_ms = 0;

    do {
        FUZZ_CHECK(waited_ms++ < MAX_WAIT_MS);
        fuzz_now_ms += step_ms;
        run_agent();
    } while (poll(&pfd, 1, 1) < 1);
}

/* Checks that the next 'size' bytes from 'fd' are those at 'expected'. */
static void
check_received(int fd, const void *expected, size_t size)
{
    uint8_t bytes[sizeof conns->bytes];

    if (size) {
        await(fd, 0);
        FUZZ_CHECK(recv(fd, bytes, size, MSG_DONTWAIT) == (ssize_t) size);
        FUZZ_CHECK(!memcmp(bytes, expected, size));
    }
}

static void
stream_done(const struct tunnel_purpose *purpose, int fd, int error)
{
    struct stream *s = &streams[purpose->lane];

    FUZZ_CHECK(s->pending && (fd < 0) == (error != 0));
    s->pending = false;
    s->fd = fd;
}

/* Closes 'c' with a reset, which leaves no socket in TIME_WAIT. */
static void
conn_close(struct conn *c)
{
    const struct linger at_once = { .l_onoff = 1 };

    if (c->fd >= 0) {
        setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
        close(c->fd);
        c->fd = -1;
    }
}

/* Makes 'c' the connection 'fd' for 's'.  It is to send a damaged copy of the
 * 'size' bytes at 'first', and then data. */
static void
conn_init(struct conn *c, int fd, struct stream *s, const void *first,
          size_t size, struct fuzz_input *in)
{
    const int on = 1;

    conn_close(c);
    *c = (struct conn) { .fd = fd, .stream = s,
                         .deadline = fuzz_now_ms + TUNNEL_HELLO_MS };
    FUZZ_CHECK(!setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on));
    for (size_t i = 0; i < sizeof c->bytes; i++) {
        c->bytes[i] = i;
    }
    memcpy(c->bytes, first, size);
    fuzz_damage(in, c->bytes, size);
}

/* Has the agent expect 's', or dial it if 'c' is given for the other end. */
static void
stream_begin(struct stream *s, struct conn *c, struct fuzz_input *in)
{
    struct tunnel_purpose purpose = { .lane = s - streams,
                                      .generation = fuzz_u8(in),
                                      .is_delayed = is_delayed };

    for (size_t i = 0; i < N_CONNS; i++) {
        if (conns[i].stream == s && conns[i].dialed) {
            conn_close(&conns[i]);
        }
    }
    memset(purpose.channel, fuzz_u8(in), sizeof purpose.channel);
    s->hello = (struct tunnel_hello) {
        .magic = htonll(TUNNEL_MAGIC),
        .version = htons(TUNNEL_VERSION),
        .stream_version = htons(CHAN_STREAM_VERSION),
        .generation = htonl(purpose.generation),
        .ticket = "the peer's own",
        .lane = htonl(purpose.lane),
    };
    memcpy(s->hello.channel, purpose.channel, sizeof purpose.channel);
    s->pending = true;
    s->dialed = c != NULL;
    if (!c) {
        s->deadline = fuzz_now_ms + TUNNEL_TICKET_MS;
        tunnel_expect(&purpose, stream_done, s->hello.ticket);
        return;
    }
    s->deadline = fuzz_now_ms + TUNNEL_DIAL_MS;
    tunnel_dial("127.0.0.1", ntohs(peer_address.sin_port), s->hello.ticket,
                &purpose, stream_done);
    await(peer_listener, 0);
    conn_init(c, accept(peer_listener, NULL, NULL), s, &good_answer,
              sizeof good_answer, in);
    c->dialed = true;
    c->deadline = s->deadline;
    check_received(c->fd, &s->hello, sizeof s->hello);
}

static void
conn_connect(struct conn *c, struct stream *s, struct fuzz_input *in)
{
    conn_init(c, socket(AF_INET, SOCK_STREAM, 0), s, &s->hello,
              sizeof s->hello, in);
    FUZZ_CHECK(!TEMP_FAILURE_RETRY(connect(
        c->fd, (struct sockaddr *) &agent_address, sizeof agent_address)));
    n_connected++;
}

/* Checks the agent's verdict on 'c', which has sent the 'size' bytes of its
 * hello or answer. */
static void
check_verdict(struct conn *c, size_t size)
{
    struct stream *s = c->stream;
    const void *good = c->dialed ? (const void *) &good_answer : &s->hello;
    bool valid = s->pending && s->dialed == c->dialed
                 && !memcmp(c->bytes, good, size);
    bool may_be_closed = fuzz_now_ms >= c->deadline
                         || (!c->dialed && n_connected > CROWD_MAX_PER_SOURCE);
    char byte;

    if (!c->dialed) {
        await(c->fd, 0);
    }
    for (int i = 0; c->dialed && s->pending; i++) {
        FUZZ_CHECK(i < MAX_WAIT_MS);
        poll(NULL, 0, i > 0);
        run_agent();
    }
    if (s->fd < 0) {
        FUZZ_CHECK(!valid || may_be_closed);
        FUZZ_CHECK(recv(c->fd, &byte, 1, MSG_DONTWAIT) <= 0);
        return;
    }
    FUZZ_CHECK(valid);
    check_received(c->fd, &good_answer, c->dialed ? 0 : sizeof good_answer);
    check_received(s->fd, &c->bytes[size], c->n_sent - size);
    conn_close(c);              /* First, so that it ends by the reset. */
    close(s->fd);
    s->fd = -1;
}

/* Sends up to 'n' further bytes on 'c'. */
static void
conn_send(struct conn *c, size_t n)
{
    size_t size = c->dialed ? sizeof good_answer : sizeof(struct tunnel_hello);

    n = MIN(n, sizeof c->bytes - c->n_sent);
    send(c->fd, &c->bytes[c->n_sent], n, MSG_NOSIGNAL);
    c->n_sent += n;
    if (c->n_sent >= size) {
        check_verdict(c, size);
        conn_close(c);
    }
}

/* Lets 'ms' pass.  No stream may be pending beyond its deadline, or be handed
 * over other than in check_verdict(). */
static void
pass_time(int ms)
{
    fuzz_now_ms += ms;
    run_agent();
    for (const struct stream *s = streams; s < &streams[N_STREAMS]; s++) {
        FUZZ_CHECK(s->fd < 0 && (!s->pending || fuzz_now_ms < s->deadline));
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct host_config config = {
        .has_encap = true,
        .encap_ip_string = "127.0.0.1",
        .encap_port = ntohs(agent_address.sin_port),
    };
    struct fuzz_input in = { data, size };
    uint64_t fds = fuzz_open_fds();

    tunnel_configure(&config);
    FUZZ_CHECK(!tunnel_get_problem());
    n_connected = 0;
    for (size_t i = 0; i < N_CONNS; i++) {
        conns[i] = (struct conn) { .fd = -1 };
        streams[i % N_STREAMS] = (struct stream) { .fd = -1 };
    }
    for (int i = 0; in.left && i < MAX_STEPS; i++) {
        uint8_t op = fuzz_u8(&in);
        struct stream *s = &streams[op / 8 % N_STREAMS];
        struct conn *c = &conns[fuzz_u8(&in) % N_CONNS];

        if (op % 8 < 2 && !s->pending) {
            stream_begin(s, op % 8 ? c : NULL, &in);
        } else if (op % 8 < 3) {
            conn_connect(c, s, &in);
        } else if (op % 8 < 6 && c->fd >= 0) {
            conn_send(c, fuzz_u8(&in));
        } else if (op % 8 == 6) {
            conn_close(c);
        }
        pass_time(op % 8 == 7 ? fuzz_u8(&in) * 25 : 0);
    }

    /* Time-outs must end each stream and connection that is left. */
    pass_time(MAX(TUNNEL_DIAL_MS, TUNNEL_TICKET_MS));
    for (struct conn *c = conns; c < &conns[N_CONNS]; c++) {
        if (c->fd >= 0) {
            await(c->fd, TUNNEL_HELLO_MS);
            conn_close(c);
        }
    }
    tunnel_destroy();
    FUZZ_CHECK(fuzz_fds_are(fds));
    return 0;
}
