/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_PORT_MSG_FAULTS_H
#define WIRE_PORT_MSG_FAULTS_H 1

/* What an endpoint and its agent tell each other of faults.
 * =========================================================
 *
 * FAILED, from the endpoint, is a bare header: failures.h has new entries.
 *
 * HELD_STREAM, from the endpoint, has the form of STREAM.  It gives a new
 * agent the TCP socket of a resumed lane, whose statistics that agent shows.
 * The socket is the endpoint's claim. */

#include <stdint.h>

#include "wire/port-msg.h"

/* HOST_LOST, from the agent.  TCP alone cannot tell a stopped peer from a dead
 * host: the request may be acknowledged already, or a proxy acknowledges it.
 * So the agent says when the host at the other end of a tcp channel does not
 * answer.  From then on a request's retry budget runs once nothing has come
 * from the peer for 'patience_ms'.  A new agent starts with 0.
 *
 * With PORT_HOST_BUSY in 'hdr.flags' the successors of the channel's broken
 * streams wait in the agents' queues, and the time for them starts again. */
#define PORT_HOST_BUSY 1
struct port_msg_host_lost {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t patience_ms;       /* 0: the host answers again. */
};
static_assert(sizeof(struct port_msg_host_lost) == 24, "wire format");

#endif /* lib/wire/port-msg-faults.h */
