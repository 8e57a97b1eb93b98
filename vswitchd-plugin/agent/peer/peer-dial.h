/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_PEER_DIAL_H
#define AGENT_PEER_PEER_DIAL_H 1

/* One attempt to connect to another host's agent.
 * ===============================================
 *
 * A session of Open vSwitch gives an attempt one second, which includes the
 * TLS handshake.  An agent that many hosts dial at once would then spend its
 * time on handshakes that their dialers have given up.  Here only the TCP
 * connection has that second, since the peer's kernel makes it.
 *
 * Handshakes have a window, so that the agent serves its other links in time.
 * An attempt has a place in the window from its TCP connection until it ends
 * or is late.  So dead hosts take no place, and stopped agents lose theirs.
 *
 * Place: peers.c has one for each peer.
 *
 * Life cycle: all zeros is no attempt; peer_dial_cancel() at the end. */

#include <netinet/in.h>

struct stream;

struct peer_dial {
    struct stream *stream;      /* NULL unless an attempt runs. */
    int fd;                     /* The socket of 'stream', or -1. */
    long long int started_at;   /* time_msec(). */
    bool has_tcp;               /* The peer's kernel has answered. */
    bool is_late;               /* The peer's agent has not, for seconds. */
};

bool peer_dial_has_room(void);
int peer_dial_start(struct peer_dial *, const char *target,
                    const struct in6_addr *source);
int peer_dial_run(struct peer_dial *, struct stream **);
void peer_dial_wait(const struct peer_dial *);
void peer_dial_cancel(struct peer_dial *);

#endif /* agent/peer/peer-dial.h */
