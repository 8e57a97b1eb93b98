/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Who sleeps over a stream: when he is woken. */

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "unit/tcp-peer.h"
#include "unit/test-core.h"

/* Is there enough at 'fd' to be woken for, after up to 'ms' milliseconds? */
static bool
is_worth_waking(int fd, int ms)
{
    struct pollfd pfd = { .fd = fd, .events = POLLIN };
    return poll(&pfd, 1, ms) > 0;
}

/* Who sleeps is woken when the rest of a payload is there, or a good deal of
 * what the peer says follows; and soon all the same if it does not. */
static void
test_tcp_sleeps_through_packets(void)
{
    struct transport_rx rx;
    int fd = open_tcp_lane("reno");
    CU_ASSERT_FATAL(fd >= 0);

    size_t size = put_message(bytes, CHAN_OP_SEND, 0, 50000, 1);
    send_all(bytes, 20000);
    CU_ASSERT(is_worth_waking(fd, 5000));
    CU_ASSERT(!look(&rx) && !take(&rx, 50000));
    CU_ASSERT_EQUAL(lane->due, size - 20000);
    lane->ops->set_asleep(lane, true);
    CU_ASSERT(!lane->tick);
    send_all(bytes + 20000, 20000);
    CU_ASSERT(!is_worth_waking(fd, 20));
    send_all(bytes + 40000, size - 40000);
    CU_ASSERT(is_worth_waking(fd, 5000));
    CU_ASSERT(!look(&rx) && take(&rx, 50000));
    lane->ops->consume(lane, &rx);

    lane->ops->set_asleep(lane, true);
    uint64_t start_ns = clock_now_ns();
    size = put_message(bytes, CHAN_OP_SEND, 0, 50000, 1);
    bytes[CHAN_STREAM_MORE_AT] = CHAN_STREAM_MAX_MORE;  /* That is not so. */
    send_all(bytes, size);
    CU_ASSERT(is_worth_waking(fd, 5000));
    while (look(&rx) || !take(&rx, 50000)) {
        continue;
    }
    check_message(&rx, CHAN_OP_SEND, 0, 50000, 1);
    lane->ops->consume(lane, &rx);
    CU_ASSERT(look(&rx) == EAGAIN && lane->due);
    lane->ops->set_asleep(lane, true);
    CU_ASSERT(lane->tick);
    size = put_message(bytes, CHAN_OP_SEND, 0, 3, 2);
    send_all(bytes, size);
    bool quick = clock_now_ns() - start_ns < 100 * CLOCK_NS_PER_MS;
    CU_ASSERT(!quick || !is_worth_waking(fd, 20));
    CU_ASSERT(!look(&rx) && take(&rx, 3));      /* The tick. */
    check_message(&rx, CHAN_OP_SEND, 0, 3, 2);
    lane->ops->consume(lane, &rx);
    CU_ASSERT_EQUAL(look(&rx), EAGAIN);
    lane->ops->set_asleep(lane, true);          /* That was no good deal. */
    CU_ASSERT(!quick || !lane->tick);
    lane->ops->set_asleep(lane, true);          /* Nothing came in this. */
    CU_ASSERT(!lane->tick && !lane->due);
    send_all(bytes, size);
    CU_ASSERT(is_worth_waking(fd, 5000));
    close_lane();
}

/* Sends a message of which so much 'more' follows, in two parts.  Returns
 * whether the reader of the first may nap. */
static bool
naps_between(uint32_t psn, uint8_t more)
{
    const size_t half = CHAN_MAX_SEGMENT / 2;
    struct transport_rx rx;

    size_t size = put_message(bytes, CHAN_OP_SEND, 0, CHAN_MAX_SEGMENT, psn);
    bytes[CHAN_STREAM_MORE_AT] = more;
    lane->ops->set_asleep(lane, true);
    send_all(bytes, half);
    CU_ASSERT(!look(&rx) && !take(&rx, CHAN_MAX_SEGMENT));
    bool may = lane->ops->may_nap(lane);
    CU_ASSERT(!lane->ops->may_nap(lane));       /* Nothing came since. */
    send_all(bytes + half, size - half);
    CU_ASSERT(!look(&rx) && take(&rx, CHAN_MAX_SEGMENT));
    check_message(&rx, CHAN_OP_SEND, 0, CHAN_MAX_SEGMENT, psn);
    lane->ops->consume(lane, &rx);
    return may;
}

/* Who gets a great deal fast naps, but not shortly before the end. */
static void
test_tcp_naps(void)
{
    struct transport_rx rx;
    CU_ASSERT_FATAL(open_tcp_lane("reno") >= 0);
    bool napped = false;
    for (uint32_t i = 0; i < 1000 && !napped; i++) {
        /* How fast it comes is not in our hands each time. */
        CU_ASSERT(!naps_between(2 * i, 0));
        napped = naps_between(2 * i + 1, CHAN_STREAM_MAX_MORE);
        for (int j = 0; j < 100; j++) {         /* There is no more. */
            CU_ASSERT_EQUAL(look(&rx), EAGAIN);
        }
        CU_ASSERT(!lane->due);
    }
    CU_ASSERT(napped);
    close_lane();
}

/* BBR would take naps for a slower network. */
static void
test_tcp_no_naps_with_bbr(void)
{
    if (open_tcp_lane("bbr") < 0) {
        puts("    this kernel has no BBR, or not for us");
        return;
    }
    lane->ops->set_asleep(lane, true);
    for (uint32_t i = 0; i < 100; i++) {
        struct transport_rx rx;
        size_t size = put_message(bytes, CHAN_OP_SEND, 0, CHAN_MAX_SEGMENT, i);
        bytes[CHAN_STREAM_MORE_AT] = CHAN_STREAM_MAX_MORE;
        send_all(bytes, size);
        uint64_t deadline = clock_now_ns() + 2000 * CLOCK_NS_PER_MS;
        while ((look(&rx) || !take(&rx, CHAN_MAX_SEGMENT))
               && clock_now_ns() < deadline) {
            continue;
        }
        CU_ASSERT(!lane->ops->may_nap(lane));
        lane->ops->consume(lane, &rx);
    }
    close_lane();
}

/* A relay's stream would be full before a nap is over. */
static void
test_tcp_no_naps_behind_relays(void)
{
    CU_ASSERT_FATAL(!open_lane());
    for (uint32_t i = 0; i < 100; i++) {
        CU_ASSERT(!naps_between(i, CHAN_STREAM_MAX_MORE));
    }
    close_lane();
}

static int
option_of(int fd, int level, int option)
{
    int value = -1;
    socklen_t size = sizeof value;

    CU_ASSERT(!getsockopt(fd, level, option, &value, &size));
    return value;
}

/* The kernel holds no small message back, and ends an idle stream to a host
 * that is gone; but not one to a peer that reads nothing for long. */
static void
test_tcp_options(void)
{
    int fd = open_tcp_lane("reno");
    CU_ASSERT_FATAL(fd >= 0);

    CU_ASSERT_EQUAL(option_of(fd, IPPROTO_TCP, TCP_NODELAY), 1);
    CU_ASSERT_EQUAL(option_of(fd, SOL_SOCKET, SO_KEEPALIVE), 1);
    CU_ASSERT(option_of(fd, IPPROTO_TCP, TCP_KEEPIDLE) < 60);
    CU_ASSERT_EQUAL(option_of(fd, IPPROTO_TCP, TCP_USER_TIMEOUT), 0);
    close_lane();
}

void
test_add_tcp_sleep(void)
{
    CU_pSuite suite = CU_add_suite("tcp-sleep", NULL, NULL);
    CU_ADD_TEST(suite, test_tcp_sleeps_through_packets);
    CU_ADD_TEST(suite, test_tcp_naps);
    CU_ADD_TEST(suite, test_tcp_no_naps_with_bbr);
    CU_ADD_TEST(suite, test_tcp_no_naps_behind_relays);
    CU_ADD_TEST(suite, test_tcp_options);
}
