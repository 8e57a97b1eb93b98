/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Who sleeps over a stream: when he is woken. */

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "unit/test-core.h"
#include "unit/transport/tcp-peer.h"

/* The transport naps or not by the rate at which bytes arrive, so these cases
 * set the time themselves.  At FAST_NS for half a segment, 128 KiB arrive in a
 * nap; at SLOW_NS, 3 KiB. */
#define FAST_NS (25 * CLOCK_NS_PER_US)
#define SLOW_NS CLOCK_NS_PER_MS

static uint64_t fake_ns;        /* The time; 0 for the real clock. */

int __real_clock_gettime(clockid_t, struct timespec *);
int __wrap_clock_gettime(clockid_t, struct timespec *);

int
__wrap_clock_gettime(clockid_t clock, struct timespec *ts)
{
    if (!fake_ns) {
        return __real_clock_gettime(clock, ts);
    }
    ts->tv_sec = fake_ns / 1000000000;
    ts->tv_nsec = fake_ns % 1000000000;
    return 0;
}

static void
stop_clock(void)
{
    fake_ns = clock_now_ns();
}

static void
release_clock(void)
{
    fake_ns = 0;
}

static int
count_unread(void)
{
    int n = 0;

    CU_ASSERT(!ioctl(lane_fd, FIONREAD, &n));
    return n;
}

/* Sends 'size' bytes and waits until the lane's socket has them.  For the
 * lane that takes 'ns'. */
static void
deliver(const uint8_t *p, size_t size, uint64_t ns)
{
    size_t total = count_unread() + size;

    send_all(p, size);
    for (int i = 0; i < 60000 && count_unread() < total; i++) {
        poll(NULL, 0, 1);
    }
    CU_ASSERT_EQUAL(count_unread(), total);
    fake_ns += ns;
}

/* Is there enough at 'fd' to be woken for, after up to 'ms' milliseconds? */
static bool
is_worth_waking(int fd, int ms)
{
    struct pollfd pfd = { .fd = fd, .events = POLLIN };
    return poll(&pfd, 1, ms) > 0;
}

/* A sleeper is woken by any byte, whatever the peer has announced, and
 * discards an announcement that nothing follows. */
static void
test_tcp_false_announcement(void)
{
    struct transport_rx rx;
    int fd = open_tcp_lane("reno");
    CU_ASSERT_FATAL(fd >= 0);

    size_t size = put_message(bytes, CHAN_OP_SEND, 0, 50000, 1);
    bytes[CHAN_STREAM_MORE_AT] = CHAN_STREAM_MAX_MORE;
    deliver(bytes, size, FAST_NS);
    CU_ASSERT_FATAL(!look(&rx) && take(&rx, 50000));
    check_message(&rx, CHAN_OP_SEND, 0, 50000, 1);
    lane->ops->consume(lane, &rx);
    CU_ASSERT_EQUAL(look(&rx), EAGAIN);
    lane->ops->set_asleep(lane, true);
    CU_ASSERT(lane->due);
    deliver(bytes, 1, FAST_NS);
    CU_ASSERT(is_worth_waking(fd, 5000));
    lane->ops->set_asleep(lane, true);
    CU_ASSERT(!lane->due);
    close_lane();
}

/* Sends a message of which so much 'more' follows, in two parts that take 'ns'
 * each to arrive.  Returns whether the reader of the first may nap. */
static bool
naps_between(uint32_t psn, uint8_t more, uint64_t ns)
{
    const size_t half = CHAN_MAX_SEGMENT / 2;
    struct transport_rx rx;

    size_t size = put_message(bytes, CHAN_OP_SEND, 0, CHAN_MAX_SEGMENT, psn);
    bytes[CHAN_STREAM_MORE_AT] = more;
    lane->ops->set_asleep(lane, true);
    deliver(bytes, half, ns);
    CU_ASSERT(!look(&rx) && !take(&rx, CHAN_MAX_SEGMENT));
    bool may = lane->ops->may_nap(lane);
    CU_ASSERT(!lane->ops->may_nap(lane));       /* Nothing came since. */
    deliver(bytes + half, size - half, ns);
    CU_ASSERT(!look(&rx) && take(&rx, CHAN_MAX_SEGMENT));
    check_message(&rx, CHAN_OP_SEND, 0, CHAN_MAX_SEGMENT, psn);
    lane->ops->consume(lane, &rx);
    return may;
}

/* A reader naps only if much more is to come, and comes fast. */
static void
test_tcp_naps(void)
{
    struct transport_rx rx;
    int fd = open_tcp_lane("reno");

    CU_ASSERT_FATAL(fd >= 0);
    CU_ASSERT(!naps_between(0, 0, FAST_NS));
    CU_ASSERT(naps_between(1, CHAN_STREAM_MAX_MORE, FAST_NS));
    CU_ASSERT(!naps_between(2, CHAN_STREAM_MAX_MORE, SLOW_NS));
    for (int i = 0; i < 100; i++) {             /* There is no more. */
        fake_ns += FAST_NS;
        CU_ASSERT_EQUAL(look(&rx), EAGAIN);
    }
    CU_ASSERT(!lane->due);
    close_lane();
}

/* A relay's stream would be full before a nap is over. */
static void
test_tcp_no_naps_behind_relays(void)
{
    CU_ASSERT_FATAL(!open_lane());
    CU_ASSERT(!naps_between(0, CHAN_STREAM_MAX_MORE, FAST_NS));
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
    CU_pSuite suite = CU_add_suite_with_setup_and_teardown(
        "tcp-sleep", NULL, NULL, stop_clock, release_clock);
    CU_ADD_TEST(suite, test_tcp_false_announcement);
    CU_ADD_TEST(suite, test_tcp_naps);
    CU_ADD_TEST(suite, test_tcp_no_naps_behind_relays);
    CU_ADD_TEST(suite, test_tcp_options);
}
