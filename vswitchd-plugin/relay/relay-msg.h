/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RELAY_RELAY_MSG_H
#define RELAY_RELAY_MSG_H 1

/* What the agent sends to the relay.
 * ==================================
 *
 * One packet of a SOCK_SEQPACKET socket is one message, in host order.  The
 * relay sends nothing.
 *
 * A relay outlives upgrades.  It binds its socket with RELAY_VERSION_SUFFIX
 * and then renames the file, so getpeername() tells its version without a
 * wait.  Version 1 has no suffix, and takes only a zero byte with a pair. */

#include <stdint.h>

#define RELAY_VERSION_SUFFIX ".2"

enum relay_msg_type {
    RELAY_MSG_PAIR,             /* fds: [0] the other host, [1] the guest. */
    RELAY_MSG_LIMITS,           /* Replaces all limits. */
};

struct relay_msg_hdr {
    uint8_t type;               /* enum relay_msg_type. */
    uint8_t reserved[7];
    uint64_t port;              /* PAIR: the guest's port; 0: not known. */
};

/* As struct port_msg_rate. */
struct relay_limit {
    uint64_t port;
    uint64_t rate;
    uint64_t burst_ns;
};

/* So many fit into a socket's default buffer. */
#define RELAY_MAX_LIMITS 8192

/* The size of a LIMITS packet tells how many 'limits' it has. */
struct relay_msg {
    struct relay_msg_hdr hdr;
    struct relay_limit limits[RELAY_MAX_LIMITS];
};

static_assert(sizeof(struct relay_msg_hdr) == 16, "wire format");
static_assert(sizeof(struct relay_limit) == 24, "wire format");

#endif /* relay/relay-msg.h */
