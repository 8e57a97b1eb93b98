/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/tcp-silence.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "base/clock.h"

/* Behind a full, deep buffer a round trip takes seconds, and TCP needs several
 * to repair a loss. */
#define SLACK_ROUND_TRIPS 4

/* Begins with the stream 'fd', which the kernel no longer ends by itself as
 * long as the other one answers. */
void
tcp_silence_start(struct tcp_silence *s, int fd)
{
    int never = 0;
    int error = setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &never,
                           sizeof never);

    (void) error;               /* Slow readers cost streams, no more. */
    *s = (struct tcp_silence) { 0 };
}

/* Returns true if the other kernel owes an acknowledgement.  While its window
 * is closed, it only owes an answer to probes and retransmissions. */
static bool
is_expected(const struct tcp_info *info)
{
    if (!info->tcpi_unacked) {
        return info->tcpi_notsent_bytes && info->tcpi_probes > 1;
    }
    return info->tcpi_snd_wnd
           || info->tcpi_last_ack_recv > info->tcpi_last_data_sent;
}

/* Returns for how long, in nanoseconds, the other kernel has taken no byte
 * although it was to, as far as was seen: call this now and then.  A packet
 * that acknowledges nothing new does not count, since a network that drops
 * large packets still passes those. */
uint64_t
tcp_silence_look(struct tcp_silence *s, int fd, uint64_t now_ns)
{
    struct tcp_info info = { 0 };
    socklen_t size = sizeof info;

    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size)) {
        *s = (struct tcp_silence) { 0 };
        return 0;
    }

    bool has_moved = info.tcpi_bytes_acked != s->n_acked;
    s->n_acked = info.tcpi_bytes_acked;
    s->slack_ns = CLOCK_NS_PER_US * SLACK_ROUND_TRIPS
                  * ((uint64_t) info.tcpi_rtt + info.tcpi_rttvar);
    s->busy = info.tcpi_unacked || info.tcpi_notsent_bytes;
    s->drains = has_moved && info.tcpi_notsent_bytes;
    if (!is_expected(&info)) {
        s->since_ns = 0;
        return 0;
    }
    if (has_moved || !s->since_ns) {
        s->since_ns = now_ns;
    }
    return now_ns > s->since_ns + s->slack_ns
           ? now_ns - s->since_ns - s->slack_ns : 0;
}
