/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* lib/transport/tcp-splice.c, under a lane that sends to another one. */

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/clock.h"
#include "support/skip.h"
#include "transport/tcp-private.h"
#include "unit/test-core.h"
#include "unit/transport/tcp-peer.h"

#define SIZE CHAN_STREAM_MAX_SEGMENT    /* Of each message. */
#define BURST 4                         /* Messages. */
#define N_BUFFERS 8                     /* More than a lane holds. */
#define PATIENCE_NS (60 * 1000 * CLOCK_NS_PER_MS)

static struct transport_lane *receiver;
static uint8_t *buffers, *got;
static uint32_t n_sent, n_got, n_wrong;
static bool answers;                    /* Does 'receiver', to each message? */

static struct tcp_flow *
flow(void)
{
    return &tcp_lane_cast(lane)->flow;
}

static bool
set_up(void)
{
    buffers = malloc(N_BUFFERS * SIZE);
    got = malloc(SIZE);
    n_sent = n_got = n_wrong = 0;
    answers = true;
    return buffers && got && open_tcp_lane("reno") >= 0
           && !tcp_lane_open(dup(peer), &receiver);
}

static void
tear_down(void)
{
    CU_ASSERT_EQUAL(n_wrong, 0);
    receiver->ops->close(receiver);
    close_lane();
    free(buffers);
    free(got);
}

/* Returns what message 'n' has at 'at', a multiple of 8. */
static uint64_t
word_of(uint32_t n, uint32_t at)
{
    return (uint64_t) n << 32 | at;
}

/* Has the sender take the acknowledgements that have come, and send on. */
static void
visit_sender(void)
{
    struct transport_rx rx;

    while (!look(&rx)) {
        n_wrong += chan_op(rx.hdr.w0) != CHAN_OP_ACK;
        lane->ops->consume(lane, &rx);
    }
    lane->ops->push(lane);
}

/* Has the receiver take what has come of the next message. */
static void
visit_receiver(void)
{
    struct chan_hdr ack = { chan_w0(CHAN_OP_ACK, 0, CHAN_FIRST | CHAN_LAST, 1),
                            0 };
    struct transport_rx rx;

    receiver->fresh = true;
    if (receiver->ops->peek(receiver, &rx)) {
        return;
    } else if (rx.length != SIZE || rx.hdr.w1 != n_got) {
        n_wrong++;
    } else if (receiver->ops->copy(receiver, &rx, rx.taken, got + rx.taken,
                                   SIZE - rx.taken) < SIZE - rx.taken) {
        return;
    }
    for (uint32_t at = 0; at < SIZE; at += 8) {
        n_wrong += *(uint64_t *) (void *) (got + at) != word_of(n_got, at);
    }
    n_got++;
    receiver->ops->consume(receiver, &rx);
    if (answers) {
        receiver->ops->send(receiver, ack, NULL, 0, NULL, 0, 0);
        receiver->ops->push(receiver);
    }
}

/* Sends the next message from a buffer that the lane has done with.  Returns
 * false if there is no room. */
static bool
send_next(void)
{
    struct transport_iov iov = { buffers + n_sent % N_BUFFERS * SIZE, SIZE };
    struct chan_hdr hdr = {
        chan_w0(CHAN_OP_SEND, SIZE, CHAN_FIRST | CHAN_LAST, 1), n_sent
    };

    for (uint32_t at = 0; at < SIZE; at += 8) {
        *(uint64_t *) (void *) (iov.base + at) = word_of(n_sent, at);
    }
    bool ok = !lane->ops->send(lane, hdr, NULL, 0, &iov, 1, SIZE);
    n_sent += ok;
    return ok;
}

/* Has all arrive that was sent. */
static void
deliver(void)
{
    uint64_t end_ns = clock_now_ns() + PATIENCE_NS;

    while (n_got < n_sent && !n_wrong && clock_now_ns() < end_ns) {
        visit_sender();
        visit_receiver();
    }
    CU_ASSERT_EQUAL(n_got, n_sent);
    visit_sender();
}

static void
send_burst(void)
{
    for (int i = 0; i < BURST; i++) {
        send_next();
    }
}

/* Has up to 'n' bursts arrive, until the lane splices.  Returns whether it
 * does. */
static bool
splices_within(int n)
{
    for (int i = 0; i < n && !flow()->splice; i++) {
        send_burst();
        deliver();
    }
    return flow()->splice;
}

/* Sends, and has nothing read, until there is no more room. */
static void
fill_up(void)
{
    for (int i = 0, n_refused = 0; i < 200 && n_refused < 3; i++) {
        n_refused = send_next() ? 0 : n_refused + 1;
        if (n_refused) {
            poll(NULL, 0, 1);
            visit_sender();
        }
    }
}

/* All arrives as it was sent, several times around the ring, and with receipts
 * that count modulo 2^32. */
static void
test_tcp_splice_exact(void)
{
    CU_ASSERT_FATAL(set_up() && splices_within(32));
    uint64_t since_ns = flow()->spliced_ns;
    for (int i = 0; i < 10; i++) {
        send_burst();
        deliver();
    }
    CU_ASSERT(flow()->spliced_ns > since_ns);

    uint64_t far = UINT64_C(7) << 32;
    flow()->sent += far;
    flow()->read += far;
    since_ns = flow()->spliced_ns;
    for (int i = 0; i < 4; i++) {
        send_burst();
        deliver();
    }
    CU_ASSERT(flow()->spliced_ns > since_ns);
    CU_ASSERT(flow()->sent - flow()->read < TCP_SPLICE_RING_SIZE);
    tear_down();
}

/* What a peer leaves in its kernel for long is overwritten neither in the ring
 * nor by the program.  (Only root's sockets may hold more than the ring.) */
static void
test_tcp_splice_late_reader(void)
{
    const int room = 4 * TCP_SPLICE_RING_SIZE;

    CU_ASSERT_FATAL(set_up() && splices_within(32));
    setsockopt(tcp_lane_cast(lane)->fd, SOL_SOCKET, SO_SNDBUFFORCE, &room,
               sizeof room);
    fill_up();
    lane->ops->settle(lane);
    memset(buffers, 0, N_BUFFERS * SIZE);
    deliver();
    tear_down();
}

static void
test_tcp_splice_room(void)
{
    const uint64_t ring = TCP_SPLICE_RING_SIZE;

    CU_ASSERT_EQUAL(tcp_splice_room(ring - 10, ring - 20, 100), 10);
    CU_ASSERT_EQUAL(tcp_splice_room(ring, 100, 100), 100);
    CU_ASSERT_EQUAL(tcp_splice_room(ring, 99, 100), 0);
    CU_ASSERT_EQUAL(tcp_splice_room((UINT64_C(1) << 32) + 1, 1, 100), 0);
}

/* Nobody waits for receipts, whether there never were any or they cease; and
 * nobody gets one who has not asked. */
static void
test_tcp_splice_no_receipts(void)
{
    CU_ASSERT_FATAL(set_up());
    CU_ASSERT(!splices_within(2) && !flow()->read);
    answers = false;
    CU_ASSERT(!splices_within(16));
    answers = true;
    CU_ASSERT(splices_within(8));
    answers = false;
    for (int i = 0; i < 6; i++) {
        send_burst();
        deliver();
    }
    tear_down();
}

/* A receipt for more than was sent, or for less than the last one. */
static void
test_tcp_splice_wrong_receipts(void)
{
    CU_ASSERT_FATAL(set_up() && splices_within(32));
    struct pollfd fd = { tcp_lane_cast(lane)->fd, POLLIN, 0 };
    const struct chan_hdr receipts[] = {
        chan_stream_receipt(flow()->sent),
        chan_stream_receipt(flow()->sent + 1),
        chan_stream_receipt(1),
    };

    for (size_t i = 0; i < sizeof receipts / sizeof receipts[0]; i++) {
        send_all((const uint8_t *) &receipts[i], sizeof receipts[i]);
        CU_ASSERT(poll(&fd, 1, 10000) == 1);
        visit_sender();
        CU_ASSERT_EQUAL(flow()->read, flow()->sent);
    }
    tear_down();
}

/* A lane that gets nowhere gives ring and pipe back, with whatever is in them,
 * and has others later. */
static void
test_tcp_splice_idle(void)
{
    CU_ASSERT_FATAL(set_up() && splices_within(32));
    fill_up();
    lane->ops->silent(lane, flow()->spliced_ns);
    CU_ASSERT(flow()->splice && lane->wants_looks);
    lane->ops->silent(lane, flow()->spliced_ns + PATIENCE_NS);
    poll(NULL, 0, 1);
    lane->ops->push(lane);
    CU_ASSERT(!flow()->splice);
    deliver();
    for (int i = 0; i < 10000 && lane->wants_looks; i++) {
        poll(NULL, 0, 1);       /* For TCP's last acknowledgement. */
        lane->ops->silent(lane, flow()->spliced_ns + PATIENCE_NS);
    }
    CU_ASSERT(!lane->wants_looks);
    CU_ASSERT(splices_within(8));
    send_burst();
    deliver();
    tear_down();
}

/* Without descriptors, and in a process that has all its rings, bursts are
 * sent as ever. */
static void
test_tcp_splice_refused(void)
{
    struct tcp_splice *all[TCP_SPLICE_MAX];
    struct rlimit limit;

    CU_ASSERT_FATAL(set_up() && !getrlimit(RLIMIT_NOFILE, &limit));
    setrlimit(RLIMIT_NOFILE, &(struct rlimit) { 0, limit.rlim_max });
    struct tcp_splice *none = tcp_splice_create(peer, 1024);
    setrlimit(RLIMIT_NOFILE, &limit);
    CU_ASSERT(!none);

    for (size_t i = 0; i < TCP_SPLICE_MAX; i++) {
        all[i] = tcp_splice_create(peer, 1024);
        CU_ASSERT(all[i] != NULL);
    }
    CU_ASSERT(!splices_within(16));
    for (size_t i = 0; i < TCP_SPLICE_MAX; i++) {
        tcp_splice_destroy(all[i]);
    }
    CU_ASSERT(splices_within(200));
    tear_down();
}

/* Returns whether SIGPIPE is among what 'get' tells. */
static bool
has_sigpipe(int (*get)(sigset_t *))
{
    sigset_t set;

    return !get(&set) && sigismember(&set, SIGPIPE);
}

static int
get_blocked(sigset_t *set)
{
    return pthread_sigmask(SIG_BLOCK, NULL, set);
}

/* A stream that is over raises no signal, and takes none of the program's. */
static void
test_tcp_splice_no_signal(void)
{
    struct iovec iov = { "payload", 7 };
    int fd = open_tcp_lane("reno");
    struct tcp_splice *s = tcp_splice_create(fd, 1024);
    void (*handler)(int) = signal(SIGPIPE, SIG_DFL);
    sigset_t sigpipe;

    CU_ASSERT_FATAL(s && !shutdown(fd, SHUT_WR));
    CU_ASSERT(tcp_splice_send(s, 0, &iov, 7, false) < 0 && errno == EPIPE);
    CU_ASSERT(!has_sigpipe(get_blocked));

    sigemptyset(&sigpipe);
    sigaddset(&sigpipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &sigpipe, NULL);
    CU_ASSERT(tcp_splice_send(s, 0, &iov, 7, false) < 0 && errno == EPIPE);
    CU_ASSERT(has_sigpipe(get_blocked) && !has_sigpipe(sigpending));
    raise(SIGPIPE);
    CU_ASSERT(tcp_splice_send(s, 0, &iov, 7, false) < 0 && errno == EPIPE);
    CU_ASSERT(has_sigpipe(sigpending));

    signal(SIGPIPE, SIG_IGN);
    pthread_sigmask(SIG_UNBLOCK, &sigpipe, NULL);
    signal(SIGPIPE, handler);
    tcp_splice_destroy(s);
    close_lane();
}

static void
skip_without_vmsplice(void)
{
    skip_report("no vmsplice");
}

static bool
has_vmsplice(void)
{
    return vmsplice(-1, NULL, 0, 0) >= 0
           || (errno != EPERM && errno != ENOSYS);
}

#define ADD_TEST(SUITE, TEST) \
    CU_add_test(SUITE, #TEST, has_vmsplice() ? (TEST) : skip_without_vmsplice)

void
test_add_tcp_splice(void)
{
    CU_pSuite suite = CU_add_suite("tcp-splice", NULL, NULL);
    ADD_TEST(suite, test_tcp_splice_exact);
    ADD_TEST(suite, test_tcp_splice_late_reader);
    ADD_TEST(suite, test_tcp_splice_room);
    ADD_TEST(suite, test_tcp_splice_no_receipts);
    ADD_TEST(suite, test_tcp_splice_wrong_receipts);
    ADD_TEST(suite, test_tcp_splice_idle);
    ADD_TEST(suite, test_tcp_splice_refused);
    ADD_TEST(suite, test_tcp_splice_no_signal);
}
