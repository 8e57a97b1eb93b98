/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_TCP_STATS_H
#define AGENT_PEER_TCP_STATS_H 1

/* The kernel's statistics of a TCP connection.
 * ============================================
 *
 * The agent keeps no descriptor of a connection that the relay holds: the
 * relay must be able to end it by closing.  So that connection is found by its
 * addresses, through sock_diag(7).
 *
 * Place: agent/channel/far-statistics.c.
 *
 * Thread-safety: main thread only. */

#include <netinet/in.h>
#include <stdint.h>

/* All zeros is no connection. */
struct tcp_stats {
    struct in6_addr ips[2];     /* This end's and the peer's; IPv4 mapped. */
    uint16_t ports[2];
    uint64_t cookie;            /* The kernel's name for the socket. */

    /* As of the last update. */
    uint32_t rtt_us;
    uint32_t n_retransmissions; /* Segments. */
};

bool tcp_stats_init(struct tcp_stats *, int fd);
uint32_t tcp_stats_update(struct tcp_stats *, int fd);

#endif /* agent/peer/tcp-stats.h */
