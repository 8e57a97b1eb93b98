/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RELAY_RELAY_PAIR_H
#define RELAY_RELAY_PAIR_H 1

/* Two streams whose bytes go over to each other.
 * ==============================================
 *
 *     fd[0] --> pipe of flow 0 --> fd[1]
 *     fd[0] <-- pipe of flow 1 <-- fd[1]
 *
 * Bytes move by splice(2), without passing through this process's memory.  A
 * flow reads only while its pipe has room, so who does not read holds up its
 * own pair alone.  As soon as one stream ends, both do: to an endpoint half a
 * stream is of no use.  A guest gets what the other host has sent.  Its own
 * bytes go out only if they can at once, and the TCP stream is then aborted.
 * The relay closes the guest's stream last, which tells the guest that none of
 * its bytes leaves the host any more (verbs/withdrawal.h).
 *
 * Linux limits the pipe memory of an unprivileged user (64 MiB by default), so
 * a flow borrows a large pipe only while it holds bytes.  When all large pipes
 * are in use, it works with a small one of its own.
 *
 * Place: ovs-pvrdma-relay.c runs the loop.
 *
 * Thread-safety: none needed, one thread. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/list.h"
#include "base/tcp-silence.h"
#include "relay/relay-cap.h"

#define RELAY_SILENT_MS 5000

#define RELAY_GUEST 1           /* The index of the guest's side. */

struct relay_pair;

/* What epoll's data.ptr points at for one of a pair's streams. */
struct relay_side {
    struct relay_pair *pair;
    int index;                  /* 0 or 1. */
};

struct relay_flow {
    int pipe[2];                /* In use: 'own', or a borrowed large one. */
    int own[2];                 /* Of the default size. */
    size_t n_bytes;             /* In the pipe. */
    bool full;                  /* The pipe took nothing the last time. */
    bool ended;                 /* The source has. */
};

struct relay_pair {
    struct list node;           /* For the caller. */
    struct relay_side sides[2];
    int fds[2];                 /* To the other host, to the guest. */
    struct tcp_silence silence; /* Of fds[0]. */
    uint32_t events[2];         /* That epoll watches for; 0: it does not. */
    struct relay_flow flows[2]; /* flows[i] reads fds[i]. */
    struct relay_share share;   /* Limits flows[RELAY_GUEST]. */
    bool dead;
    uint64_t give_up_ns;        /* Not 0: relay_pair_end() has said to wait. */
};

int relay_pair_create(int epoll_fd, const int fds[2], uint64_t port,
                      struct relay_pair **);
bool relay_pair_end(int epoll_fd, struct relay_pair *, uint64_t now_ns);
void relay_pair_destroy(struct relay_pair *);
bool relay_pair_run(int epoll_fd, struct relay_side *, uint32_t events);
bool relay_pair_look(struct relay_pair *, uint64_t now_ns, bool *busy);

#endif /* relay/relay-pair.h */
