/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_RATE_H
#define WIRE_RATE_H 1

/* The rate limit of a port.
 * =========================
 *
 * All sessions of a limited port draw from one bucket, which is a sealed memfd
 * of the agent.  The bucket is a schedule: 'free_ns' is the time up to which
 * the port's bandwidth is spoken for.  A sender reserves the next interval,
 * and sends when the interval begins.  Senders are thus served in the order in
 * which they asked, however often they look.
 *
 * The agent sends RATE before each reply to ATTRS, except to a reader of
 * sysfs.
 *
 * Trust: any session of the port can write the bucket, and so slow its port or
 * lift the limit for the sessions that cooperate.  The agent only displays
 * 'waited_ns'. */

#include <stdatomic.h>
#include <stdint.h>

#include "wire/port-msg.h"

/* RATE.  fds: [0] the bucket, unless 'rate' is 0. */
struct port_msg_rate {
    struct port_msg_hdr hdr;
    uint64_t rate;              /* Bits of payload a second; 0: no limit. */
    uint64_t burst_ns;          /* How much unused time can be made up for. */
};

/* Times are of CLOCK_MONOTONIC in the host's time namespace. */
struct rate_bucket {
    _Atomic uint64_t free_ns;
    _Atomic uint64_t waited_ns;         /* Time in which a sender waited... */
    _Atomic uint64_t waited_until_ns;   /* ...as counted up to this time. */
};

static_assert(sizeof(struct port_msg_rate) == 32, "wire format");
static_assert(sizeof(struct rate_bucket) == 24, "wire format");

#endif /* lib/wire/rate.h */
