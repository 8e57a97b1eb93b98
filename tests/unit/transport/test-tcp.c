/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* lib/transport/tcp.c alone, over a Unix stream: first with an honest peer,
 * then with one that sends what it likes.  AddressSanitizer, or a fault, says
 * if it led us out of bounds. */

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "transport/transport-provider.h"
#include "unit/test-core.h"
#include "unit/transport/tcp-peer.h"

/* Wherever a message is cut, it comes when the rest does. */
static void
test_tcp_every_cut(void)
{
    static const uint32_t lengths[] = { 0, 1, 7, 8, 9, 100, TRANSPORT_WHOLE,
                                        TRANSPORT_WHOLE + 1, 9000,
                                        CHAN_MAX_SEGMENT };
    struct transport_rx rx;
    CU_ASSERT_FATAL(!open_lane());
    uint8_t *message = malloc(MAX_MESSAGE);
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        uint32_t length = lengths[i];
        unsigned int flags = CHAN_FIRST | CHAN_LAST;
        for (size_t cut = 0, size = 0; cut <= size;
             cut += cut < 200 || size - cut < 9 ? 1
                    : size - cut < 1005 ? size - cut - 8 : 997) {
            size = put_message(message, CHAN_OP_WRITE_IMM, flags, length, i);
            cut = cut < size ? cut : size;
            CU_ASSERT(send(peer, message, cut, 0) == (ssize_t) cut);
            memset(out, 0, length);
            if (!look(&rx) && take(&rx, 5000)) {
                CU_ASSERT(cut == size);
            } else {
                CU_ASSERT(cut < size);
                CU_ASSERT(send(peer, message + cut, size - cut, 0)
                          == (ssize_t) (size - cut));
                CU_ASSERT(!look(&rx));
                CU_ASSERT(take(&rx, 5000) || (!look(&rx)
                                              && take(&rx, 5000)));
            }
            check_message(&rx, CHAN_OP_WRITE_IMM, flags, length, i);
            lane->ops->consume(lane, &rx);
            CU_ASSERT_EQUAL(look(&rx), EAGAIN);
        }
    }
    free(message);
    close_lane();
}

/* Sends up to 'size' bytes at 'p', if there is room.  Returns how many. */
static size_t
send_some(const uint8_t *p, size_t size)
{
    size_t part = test_random() % 30000;
    ssize_t n = send(peer, p, part < size ? part : size,
                     MSG_DONTWAIT | MSG_NOSIGNAL);
    return n > 0 ? n : 0;
}

/* Messages of all sizes, some of which nobody wants. */
static void
test_tcp_mixed_and_skipped(void)
{
    struct transport_rx rx;
    CU_ASSERT_FATAL(!open_lane());
    uint8_t *stream = malloc(64 * MAX_MESSAGE);
    for (int round = 0; round < 200; round++) {
        uint32_t lengths[64], seed = test_random();
        size_t size = 0, sent = 0;
        int n = test_random() % 64 + 1;
        for (int i = 0; i < n; i++) {
            uint32_t r = test_random();
            lengths[i] = r % 3 ? r / 4 % 300 : r / 4 % (CHAN_MAX_SEGMENT + 1);
            size += put_message(stream + size, CHAN_OP_SEND, 0, lengths[i],
                                (seed + i) & CHAN_PSN_MASK);
        }
        for (int i = 0; i < n; ) {
            sent += send_some(stream + sent, size - sent);
            int error = look(&rx);
            if (error) {
                CU_ASSERT_FATAL(error == EAGAIN);
                continue;
            }
            uint32_t psn = (seed + i) & CHAN_PSN_MASK;
            if ((seed + i) % 5 == 0) {
                lane->ops->consume(lane, &rx);  /* As it is. */
                i++;
            } else if (take(&rx, 1 + seed % 20000)) {
                check_message(&rx, CHAN_OP_SEND, 0, lengths[i], psn);
                lane->ops->consume(lane, &rx);
                i++;
            }
        }
        while (sent < size) {   /* What was skipped last. */
            sent += send_some(stream + sent, size - sent);
            CU_ASSERT_EQUAL(look(&rx), EAGAIN);
        }
    }
    free(stream);
    close_lane();
}

/* Sends a message of 'n' pieces, waiting for room. */
static void
send_pieces(const struct transport_iov *iov, size_t n, uint32_t length,
            uint32_t psn)
{
    struct chan_hdr hdr = { chan_w0(CHAN_OP_SEND, length, 0, 1),
                            chan_w1(psn, 0, 0) };
    CU_ASSERT_EQUAL(lane->ops->send(lane, hdr, NULL, 0, iov, n, length), 0);
}

/* Payload that the socket does not take may change after settle(). */
static void
test_tcp_settle(void)
{
    struct chan_hdr hdr = { chan_w0(CHAN_OP_SEND, CHAN_MAX_SEGMENT, 0, 1),
                            0 };
    struct transport_iov iov;
    uint32_t n = 0, got = 0, wrong = 0;
    CU_ASSERT_FATAL(!open_lane());
    uint8_t *payload = malloc(CHAN_MAX_SEGMENT);
    for (;; n++) {
        memset(payload, n + 1, CHAN_MAX_SEGMENT);
        iov = (struct transport_iov) { payload, CHAN_MAX_SEGMENT };
        int error = lane->ops->send(lane, hdr, NULL, 0, &iov, 1,
                                    CHAN_MAX_SEGMENT);
        if (error) {
            CU_ASSERT_EQUAL(error, EAGAIN);
            break;
        }
        lane->ops->settle(lane);
    }
    CU_ASSERT(n > 2 && lane->unsent);
    memset(payload, 0, CHAN_MAX_SEGMENT);
    for (ssize_t m; got < n * (LARGE_HEAD + CHAN_MAX_SEGMENT); got += m) {
        m = recv(peer, out, MAX_MESSAGE, MSG_DONTWAIT);
        if (m < 0) {
            CU_ASSERT_FATAL(errno == EAGAIN && lane->unsent);
            lane->ops->push(lane);
            m = 0;
        }
        for (ssize_t i = 0; i < m; i++) {
            uint32_t at = (got + i) % (LARGE_HEAD + CHAN_MAX_SEGMENT);
            uint32_t k = (got + i) / (LARGE_HEAD + CHAN_MAX_SEGMENT);
            wrong += at >= LARGE_HEAD && out[i] != (uint8_t) (k + 1);
        }
    }
    CU_ASSERT(!wrong && !lane->unsent);
    free(payload);
    close_lane();
}

/* What is posted together goes out together, in order. */
static void
test_tcp_batch(void)
{
    struct transport_rx rx;
    uint8_t data[8] = "payload";
    struct transport_iov iov = { data, 7 };
    CU_ASSERT_FATAL(!open_lane());
    for (uint32_t i = 0; i < 100; i++) {
        send_pieces(&iov, 1, 7, i);
    }
    CU_ASSERT(recv(peer, out, 1, MSG_DONTWAIT) < 0 && lane->unsent);
    lane->ops->push(lane);
    CU_ASSERT(!lane->unsent);
    CU_ASSERT_EQUAL(recv(peer, out, MAX_MESSAGE, MSG_DONTWAIT), 100 * 23);
    CU_ASSERT(send(peer, out, 100 * 23, 0) == 100 * 23);
    lane->fresh = true;
    for (uint32_t i = 0; i < 100; i++) {
        CU_ASSERT(!lane->ops->peek(lane, &rx));
        CU_ASSERT(chan_psn(rx.hdr.w1) == i && rx.length == 7);
        CU_ASSERT(lane->ops->copy(lane, &rx, 0, out, 7) == 7);
        CU_ASSERT(!memcmp(out, "payload", 7));
        lane->ops->consume(lane, &rx);
    }
    close_lane();
}

/* Large messages say what follows them, also if they go out late. */
static void
test_tcp_tells_what_follows(void)
{
    enum { N = 24, SIZE = CHAN_MAX_SEGMENT };
    uint8_t more[N];
    uint32_t n = 0, n_large = 0;
    struct transport_iov iov = { calloc(1, SIZE), SIZE };
    CU_ASSERT_FATAL(!open_lane() && iov.base);
    for (uint32_t psn = 0; n < N; ) {
        while (psn < N) {
            struct chan_hdr hdr = { chan_w0(CHAN_OP_SEND, SIZE, 0, 1), psn };
            if (lane->ops->send(lane, hdr, NULL, 0, &iov, 1, SIZE)) {
                break;
            }
            psn++;
        }
        lane->ops->push(lane);
        for (ssize_t m = 0; m != LARGE_HEAD + SIZE; ) {
            ssize_t got = recv(peer, out + m, LARGE_HEAD + SIZE - m,
                               MSG_DONTWAIT);
            lane->ops->push(lane);
            m += got > 0 ? got : 0;
        }
        more[n++] = out[CHAN_STREAM_MORE_AT];
    }
    for (uint32_t i = 0; i < N; i++) {
        uint32_t at_most = (N - 1 - i) * (LARGE_HEAD + SIZE)
                           / CHAN_STREAM_UNIT;
        CU_ASSERT(more[i] <= at_most);
        n_large += more[i] >= 8 * SIZE / CHAN_STREAM_UNIT;
    }
    CU_ASSERT(n_large >= 8);            /* A MiB goes together. */
    free(iov.base);
    close_lane();
}

/* Returns how many of the largest messages the lane takes, up to 'most'. */
static int
send_longest(int most)
{
    static uint8_t payload[CHAN_STREAM_MAX_SEGMENT];
    struct transport_iov iov = { payload, sizeof payload };
    struct chan_hdr hdr = {
        chan_w0(CHAN_OP_SEND, iov.size, CHAN_FIRST | CHAN_LAST, 1),
        chan_w1(1, 0, 0),
    };
    int n = 0;

    while (n < most
           && !lane->ops->send(lane, hdr, NULL, 0, &iov, 1, iov.size)) {
        n++;
    }
    return n;
}

/* Has the peer read until the lane has sent all. */
static void
read_all(void)
{
    uint64_t end_ns = clock_now_ns() + 10000 * CLOCK_NS_PER_MS;

    while ((recv(peer, bytes, CHAN_MAX_SEGMENT, MSG_DONTWAIT) > 0
            || lane->unsent) && clock_now_ns() < end_ns) {
        lane->ops->push(lane);
    }
}

/* The largest segments go out several at a time as long as all goes one
 * way. */
static void
test_tcp_bursts(void)
{
    struct transport_rx rx;
    int fd = open_tcp_lane("reno");

    CU_ASSERT_FATAL(fd >= 0);
    for (int i = 0; i < 32; i++) {
        CU_ASSERT(!lane->may_burst && send_longest(1));
        read_all();
    }
    CU_ASSERT(lane->may_burst && send_longest(3) == 3);
    CU_ASSERT(lane->unsent > 3 * CHAN_STREAM_MAX_SEGMENT);
    read_all();

    put_message(bytes, CHAN_OP_SEND, CHAN_FIRST, 50000, 1);
    CU_ASSERT(send(peer, bytes, 1000, 0) == 1000);
    CU_ASSERT(poll(&(struct pollfd) { fd, POLLIN, 0 }, 1, 10000) == 1);
    CU_ASSERT(!look(&rx) && send_longest(1) && !lane->may_burst);
    close_lane();
}

/* While the socket is full little more is taken, but an acknowledgement is. */
static void
test_tcp_backlog(void)
{
    struct chan_hdr ack = { chan_w0(CHAN_OP_ACK, 0, CHAN_FIRST | CHAN_LAST, 1),
                            chan_w1(0, 0, 0) };

    CU_ASSERT_FATAL(!open_lane());
    CU_ASSERT(send_longest(99) < 99);
    CU_ASSERT(lane->unsent < 3 * CHAN_STREAM_MAX_SEGMENT);
    CU_ASSERT(!lane->ops->send(lane, ack, NULL, 0, NULL, 0, 0));
    close_lane();
}

/* The end, between messages, in a head and in a payload; and what is no
 * stream. */
static void
test_tcp_ends(void)
{
    static const size_t cuts[] = { 0, 5, 16, 30, 40, 5000, 40000 };
    struct transport_rx rx;
    for (size_t i = 0; i < sizeof cuts / sizeof cuts[0]; i++) {
        int fds[2];
        CU_ASSERT_FATAL(!open_lane());
        put_message(bytes, CHAN_OP_WRITE, CHAN_FIRST, 50000, 1);
        CU_ASSERT(send(peer, bytes, cuts[i], 0) == (ssize_t) cuts[i]);
        shutdown(peer, SHUT_WR);
        int error = EAGAIN;
        for (int j = 0; j < 10 && (!error || error == EAGAIN); j++) {
            error = look(&rx);
            CU_ASSERT(error || !take(&rx, 7000));
        }
        CU_ASSERT_EQUAL(error, ECONNRESET);
        CU_ASSERT_EQUAL(look(&rx), ECONNRESET);
        CU_ASSERT_EQUAL(lane->ops->send(lane, rx.hdr, NULL, 0, NULL, 0, 0),
                        EAGAIN);

        /* Another one begins anew. */
        CU_ASSERT(!socketpair(AF_UNIX, SOCK_STREAM, 0, fds));
        CU_ASSERT_EQUAL(lane->ops->resume(lane, fds[0]), 0);
        offset = 0;
        size_t size = put_message(bytes, CHAN_OP_SEND, 0, 3, 2);
        CU_ASSERT(send(fds[1], bytes, size, 0) == (ssize_t) size);
        CU_ASSERT(!look(&rx) && take(&rx, 3));
        check_message(&rx, CHAN_OP_SEND, 0, 3, 2);
        CU_ASSERT(!socketpair(AF_UNIX, SOCK_SEQPACKET, 0, &fds[0]));
        CU_ASSERT_EQUAL(lane->ops->resume(lane, fds[0]), EINVAL);
        close(fds[0]);
        close(fds[1]);
        close_lane();
    }
}

/* Memory that is not there ends the lane, not the program. */
static void
test_tcp_bad_memory(void)
{
    struct transport_rx rx;
    struct transport_iov iov;
    uint8_t *none = mmap(NULL, CHAN_MAX_SEGMENT, PROT_NONE,
                         MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CU_ASSERT_FATAL(!open_lane());
    iov = (struct transport_iov) { none, CHAN_MAX_SEGMENT };
    send_pieces(&iov, 1, CHAN_MAX_SEGMENT, 0);
    lane->ops->push(lane);
    CU_ASSERT(!lane->unsent);
    CU_ASSERT_EQUAL(look(&rx), EFAULT);
    close_lane();

    CU_ASSERT_FATAL(!open_lane());
    size_t size = put_message(bytes, CHAN_OP_SEND, 0, 50000, 1);
    send_all(bytes, LARGE_HEAD);
    CU_ASSERT(!look(&rx));
    send_all(bytes + LARGE_HEAD, size - LARGE_HEAD);
    CU_ASSERT(!look(&rx));
    CU_ASSERT(lane->ops->copy(lane, &rx, 0, none, 50000) < 50000);
    CU_ASSERT_EQUAL(look(&rx), EFAULT);
    close_lane();
    munmap(none, CHAN_MAX_SEGMENT);
}

/* Feeds 'size' bytes to a lane, and takes what it makes of them.  Nothing
 * must happen but messages and errors. */
static void
feed(const uint8_t *data, size_t size)
{
    struct transport_rx rx;
    size_t sent = 0;
    int error = EAGAIN;

    CU_ASSERT_FATAL(!open_lane());
    for (int i = 0; i < 4000 && (!error || error == EAGAIN); i++) {
        sent += send_some(data + sent, size - sent);
        if (sent == size) {
            shutdown(peer, SHUT_WR);
        }
        error = look(&rx);
        while (!error) {
            CU_ASSERT(rx.length <= CHAN_MAX_SEGMENT && rx.taken <= rx.length);
            if (i % 3 && !take(&rx, 1 + i * 131 % 70000)) {
                break;
            }
            lane->ops->consume(lane, &rx);
            error = lane->ops->peek(lane, &rx);
        }
    }
    CU_ASSERT(error == EPROTO || error == ECONNRESET);
    close_lane();
}

static void
test_tcp_garbage(void)
{
    size_t room = 4 * MAX_MESSAGE;
    uint8_t *data = malloc(room);
    static const uint8_t ops[] = { CHAN_OP_SEND, CHAN_OP_WRITE, CHAN_OP_ACK,
                                   CHAN_OP_READ_REQ, CHAN_OP_READ_RESP };

    for (int round = 0; round < 2000; round++) {
        size_t size = 0;
        offset = 0;
        if (round % 4 == 0) {
            for (size = test_random() % 4096; size % 4; size--) {
                continue;
            }
            for (size_t i = 0; i < size; i += 4) {
                uint32_t r = test_random();
                memcpy(data + i, &r, 4);
            }
        } else {
            /* Messages that could be, some bits of which flip. */
            while (size < room - MAX_MESSAGE && test_random() % 8) {
                unsigned int op = ops[test_random() % sizeof ops];
                bool bare = op == CHAN_OP_ACK || op == CHAN_OP_READ_REQ;
                uint32_t length = bare ? 0 : test_random() % 3
                                  ? test_random() % 500
                                  : test_random() % (CHAN_MAX_SEGMENT + 1);
                size += put_message(data + size, op,
                                    bare ? CHAN_FIRST | CHAN_LAST
                                         : test_random() % 4, length, round);
            }
            for (int i = test_random() % 4; size && i; i--) {
                data[test_random() % size] ^= 1 << test_random() % 8;
            }
            size -= size ? test_random() % size : 0;
        }
        feed(data, size);
    }
    free(data);
}

void
test_add_tcp(void)
{
    CU_pSuite suite = CU_add_suite("tcp", NULL, NULL);
    CU_ADD_TEST(suite, test_tcp_every_cut);
    CU_ADD_TEST(suite, test_tcp_mixed_and_skipped);
    CU_ADD_TEST(suite, test_tcp_settle);
    CU_ADD_TEST(suite, test_tcp_batch);
    CU_ADD_TEST(suite, test_tcp_tells_what_follows);
    CU_ADD_TEST(suite, test_tcp_bursts);
    CU_ADD_TEST(suite, test_tcp_backlog);
    CU_ADD_TEST(suite, test_tcp_ends);
    CU_ADD_TEST(suite, test_tcp_bad_memory);
    CU_ADD_TEST(suite, test_tcp_garbage);
}
