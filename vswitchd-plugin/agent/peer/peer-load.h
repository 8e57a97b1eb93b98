/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_PEER_LOAD_H
#define AGENT_PEER_PEER_LOAD_H 1

/* Whether the work with another host waits in the agents' own queues.
 * ===================================================================
 *
 * A deadline is meant for the network or for an endpoint.  One that expires in
 * an agent's queue causes a repeat or a fallback, which lengthens that queue.
 * So an agent that is behind with a host says "busy" to it, and deadlines at
 * both hosts wait.  A host that is gone says nothing, and extends none.
 *
 * Place: peers.c has one for each peer, and peers.h the functions by name.
 *
 * Trust: a guest or a peer can keep an agent behind, so each user bounds its
 * extensions by PEER_LOAD_MAX_WAIT_MS.
 *
 * Thread-safety: no I/O, no clock and no global state. */

/* Between two "busy" messages, and between two checks for a backlog. */
#define PEER_LOAD_TELL_MS 500

/* How long a backlog, or a new stream, counts. */
#define PEER_LOAD_MEMORY_MS 2000

#define PEER_LOAD_MAX_WAIT_MS 60000

/* All zeros is a host without load.  Times are those of time_msec(). */
struct peer_load {
    long long int behind_until;         /* Either agent has a backlog. */
    long long int progress_until;       /* Streams are being made. */
    long long int tell_at;              /* The earliest next "busy". */
};

static inline void
peer_load_hear_busy(struct peer_load *load, long long int now)
{
    load->behind_until = now + PEER_LOAD_MEMORY_MS;
}

/* This agent has a backlog.  Returns true if it is to say "busy". */
static inline bool
peer_load_note_backlog(struct peer_load *load, long long int now)
{
    peer_load_hear_busy(load, now);
    if (now < load->tell_at) {
        return false;
    }
    load->tell_at = now + PEER_LOAD_TELL_MS;
    return true;
}

/* Silence after which a link is probed.  The answer has as long. */
#define PEER_LOAD_PROBE_MS 2000
#define PEER_LOAD_MAX_PROBE_MS 16000

/* Returns that time after a round of the loop with 'work_ms'.  An agent whose
 * rounds are long probes less, since its probes are part of its load. */
static inline int
peer_load_next_probe_ms(int probe_ms, long long int work_ms)
{
    long long int ms = probe_ms - probe_ms / 4;

    ms = 8 * work_ms > ms ? 8 * work_ms : ms;
    return ms < PEER_LOAD_PROBE_MS ? PEER_LOAD_PROBE_MS
           : ms < PEER_LOAD_MAX_PROBE_MS ? (int) ms : PEER_LOAD_MAX_PROBE_MS;
}

#endif /* agent/peer/peer-load.h */
