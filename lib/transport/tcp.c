/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The tcp path: messages over a stream socket, TCP or, to a relay, Unix.
 *
 * See wire/chan-stream.h for the format, and Documentation/topics/tcp.rst
 * for the reasons. */

#include "transport/tcp-private.h"

#include <errno.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/ioctl.h>

#include "base/clock.h"
#include "base/syscalls.h"
#include "base/tcp-abort.h"

#if __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error "Extensions go out as they lie in memory: little-endian."
#endif

/* When TCP itself gives a stream up that is idle: no answer to so many probes,
 * after so long without traffic. */
#define KEEP_IDLE_S 10
#define KEEP_INTERVAL_S 3
#define KEEP_COUNT 3

static void
set_option(int fd, int level, int option, int value)
{
    /* It works without, if not as well. */
    int error = setsockopt(fd, level, option, &value, sizeof value);
    (void) error;
}

/* Is 'fd' a TCP socket, and not a relay's? */
bool
tcp_is_socket(int fd)
{
    int protocol = 0;
    socklen_t size = sizeof protocol;

    return !getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &size)
           && protocol == IPPROTO_TCP;
}

/* Sets the options of 'fd'.  Returns whether it is a TCP socket. */
static bool
set_options(int fd)
{
    if (!tcp_is_socket(fd)) {
        return false;
    }
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEP_IDLE_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEP_INTERVAL_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEP_COUNT);
    tcp_abort_on_close(fd);
    return true;
}

static bool
is_stream(int fd)
{
    int type;
    socklen_t size = sizeof type;

    return !getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size)
           && type == SOCK_STREAM;
}

static void
start(struct tcp_lane *lane, int fd)
{
    lane->fd = fd;
    lane->is_tcp = set_options(fd);
    lane->one_way = 0;
    lane->error = lane->tx_error = 0;
    lane->is_paused = lane->is_cut = false;
    lane->up.heard = false;
    tcp_silence_start(&lane->silence, fd);
    tcp_rx_reset(lane);
    tcp_tx_reset(lane);
    lane->tx.offset = 0;
}

/* Ends the stream, for both ends, whoever else has a copy of it.  A relay
 * aborts its own stream when ours ends. */
static void
tcp_cut(struct transport_lane *lane_)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);

    if (lane->is_cut) {
        return;
    }
    if (lane->is_tcp) {
        lane->had_packets = tcp_abort(lane->fd);
    } else {
        shutdown(lane->fd, SHUT_WR);
    }
    lane->is_cut = true;
    lane->tx_error = ECONNABORTED;
    lane->up.quiet = false;
    tcp_tx_reset(lane);
}

/* A relay does not say what it holds.  It closes its end when that is
 * nothing. */
static bool
tcp_holds(struct transport_lane *lane_)
{
    const struct tcp_lane *lane = tcp_lane_cast(lane_);
    struct pollfd relay = { .fd = lane->fd };
    int n_queued = 0;

    if (!lane->is_tcp) {
        return sys_poll(&relay, 1, 0) != 1;
    }
    if (lane->is_cut) {
        return lane->had_packets && tcp_abort_has_packets(lane->fd);
    }
    return lane->tx.bytes || ioctl(lane->fd, SIOCOUTQ, &n_queued) || n_queued;
}

static void
end(struct tcp_lane *lane)
{
    tcp_push(&lane->up);
    tcp_cut(&lane->up);
    sys_close(lane->fd);
}

/* Goes on with the stream 'fd', which on success becomes ours.  What was
 * under way on the old one is lost.  Returns 0, or EINVAL if 'fd' is no
 * stream. */
static int
tcp_resume(struct transport_lane *lane_, int fd)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);

    if (!is_stream(fd)) {
        return EINVAL;
    }
    tcp_tx_reset(lane);         /* Nothing more to the old one. */
    end(lane);
    start(lane, fd);
    return 0;
}

/* Returns for how long, in nanoseconds, the peer's kernel has been silent
 * although it was to answer; call this now and then.  A relay looks at its own
 * stream, and ends ours. */
static uint64_t
tcp_silent(struct transport_lane *lane_, uint64_t now_ns)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);
    struct tcp_silence *silence = &lane->silence;
    bool has_received = lane->rx.total != lane->seen_total;
    bool looks = lane->is_tcp && !lane->error;
    uint64_t silent_ns = looks ? tcp_silence_look(silence, lane->fd, now_ns)
                               : 0;

    lane->seen_total = lane->rx.total;
    lane->up.stands_still = !has_received && !(looks && silence->drains);
    lane->up.slack_ms = silence->slack_ns / CLOCK_NS_PER_MS;

    /* Only the responder's TCP shows that responses are lost. */
    lane->up.wants_looks = looks && (has_received || silence->busy);
    return silent_ns;
}

/* What has been sent is the kernels' to deliver. */
static bool
tcp_pending(struct transport_lane *lane)
{
    (void) lane;
    return false;
}

static void
tcp_nothing(struct transport_lane *lane)
{
    (void) lane;
}

static void
free_lane(struct tcp_lane *lane)
{
    free(lane->rx.buf);
    free(lane->tx.small);
    free(lane->tx.spill);
    free(lane);
}

static void
tcp_close(struct transport_lane *lane_)
{
    struct tcp_lane *lane = tcp_lane_cast(lane_);

    end(lane);
    free_lane(lane);
}

static const struct transport_pace tcp_pace = {
    .polled_ms = 4, .turns = 16, .by_kernel = true,
};

static const struct transport_ops tcp_ops = {
    .name = "tcp",
    .pace = &tcp_pace,
    .max_segment = CHAN_STREAM_MAX_SEGMENT,
    .send = tcp_send,
    .push = tcp_push,
    .settle = tcp_settle,
    .acked = tcp_acked,
    .peek = tcp_peek,
    .copy = tcp_copy,
    .scatter = tcp_scatter,
    .consume = tcp_consume,
    .flush = tcp_nothing,
    .pending = tcp_pending,
    .set_asleep = tcp_set_asleep,
    .may_nap = tcp_may_nap,
    .ring = tcp_nothing,
    .resume = tcp_resume,
    .silent = tcp_silent,
    .holds = tcp_holds,
    .cut = tcp_cut,
    .close = tcp_close,
};

/* Opens a lane over the connected stream socket 'fd', which becomes the
 * lane's on success.  Returns 0, EINVAL if 'fd' is no stream, or ENOMEM. */
int
tcp_lane_open(int fd, struct transport_lane **lanep)
{
    *lanep = NULL;
    if (!is_stream(fd)) {
        return EINVAL;
    }
    struct tcp_lane *lane = calloc(1, sizeof *lane);
    if (!lane) {
        return ENOMEM;
    }
    lane->up.ops = &tcp_ops;
    lane->rx.buf = malloc(TCP_RX_SIZE);
    lane->tx.small = malloc(TCP_SMALL_SIZE);
    lane->tx.spill = malloc(TCP_SPILL_SIZE);
    if (!lane->rx.buf || !lane->tx.small || !lane->tx.spill) {
        free_lane(lane);
        return ENOMEM;
    }
    start(lane, fd);
    *lanep = &lane->up;
    return 0;
}

/* Makes send() refuse all messages until resume(), since another transport is
 * to take over.  Returns the bytes accepted so far, modulo 2^32. */
uint32_t
tcp_lane_pause(struct transport_lane *t)
{
    struct tcp_lane *lane = tcp_lane_cast(t);

    lane->is_paused = true;
    return lane->tx.offset;
}

/* Returns true if all is sent, and all is consumed up to 'peer_offset', which
 * the peer's tcp_lane_pause() has returned. */
bool
tcp_lane_is_drained(struct transport_lane *t, uint32_t peer_offset)
{
    const struct tcp_lane *lane = tcp_lane_cast(t);

    return !lane->tx.bytes && !lane->tx_error && !lane->rx.partial
           && lane->rx.start == lane->rx.end
           && (uint32_t) lane->rx.total == peer_offset;
}

/* Ends the stream: the next visit gets 'error'. */
void
tcp_lane_break(struct transport_lane *t, int error)
{
    tcp_lane_cast(t)->error = error;
    t->quiet = false;
    t->heard = true;
}
