/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RELAY_H
#define AGENT_RELAY_H 1

/* Streams for guests that must not hold a socket of the host's network.
 * =====================================================================
 *
 * Whoever holds a TCP socket that was made on the host can connect it anew,
 * bind it and listen, all in the host's network.  So a guest that the host
 * does not trust gets a Unix stream, and ovs-pvrdma-relay, a process of its
 * own that outlives the agent, moves bytes between the two.
 *
 * Place: agent/channel/far-channel.c.  The relay listens on
 * '<rundir>/pvrdma-relay.sock'; it is started when there is none, or only one
 * of an older version, which keeps its streams. */

#include <stdbool.h>

struct hmap;
struct port;

bool relay_exceeds_wmem_max(void);
[[nodiscard]] int relay_start(int stream_fd, const struct port *,
                              int *guest_fd);
void relay_follow_limits(const struct hmap *ports);
void relay_close(void);

#endif /* agent/peer/relay.h */
