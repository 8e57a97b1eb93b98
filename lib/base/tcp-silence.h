/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_TCP_SILENCE_H
#define BASE_TCP_SILENCE_H 1

/* Silence at the other end of a TCP stream.
 * =========================================
 *
 * A peer that lives and does not read is no reason to give a stream up; a
 * kernel that does not answer is one.  TCP_USER_TIMEOUT, which the agents have
 * for their handshake, takes one for the other.  So who is handed a stream
 * clears it, by tcp_silence_start(), and looks by itself now and then.
 *
 * Place: the tcp transport, and the relay for endpoints that have no TCP
 * socket.
 *
 * Thread-safety: none, the stream's owner calls. */

#include <stdbool.h>
#include <stdint.h>

struct tcp_silence {
    uint64_t n_acked;           /* Bytes that the other kernel has taken. */
    uint64_t since_ns;          /* Since when that kernel is awaited, or 0. */
    uint64_t slack_ns;          /* Some round trips, which are no silence. */
    bool drains;                /* A backlog has shrunk since the last look. */
    bool busy;                  /* Is there anything to deliver?  Else nobody
                                 * needs to look. */
};

void tcp_silence_start(struct tcp_silence *, int fd);
uint64_t tcp_silence_look(struct tcp_silence *, int fd, uint64_t now_ns);

#endif /* lib/base/tcp-silence.h */
