/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_USAGE_H
#define AGENT_REPORT_USAGE_H 1

/* The traffic, queues and memory on channels and uplinks.
 * =======================================================
 *
 * Each QP counts its own payload.  Only the QP that makes a direct copy knows
 * of it, so in a direct group the end that has counted more of a way speaks
 * for both.  What a gateway takes from its VM leaves by its uplink.
 *
 * Place: port/counters-page.c reports what it reads; the reports ask.
 *
 * Trust: the numbers are the endpoints' claims.  Only the members of a direct
 * group, which share their memory, can change each other's. */

#include <stdint.h>

struct session;
struct uplink;

struct uplink_usage {
    uint64_t n_channels;
    uint64_t n_qps;             /* Of those channels. */
    uint64_t n_queues;          /* Of NVMe gateways. */
    uint64_t pinned;            /* Bytes, by programs and gateways. */
};

bool usage_count(struct session *, uint32_t channel, uint64_t tx_bytes,
                 uint64_t rx_bytes);
struct uplink_usage usage_get(const struct uplink *);

#endif /* agent/report/usage.h */
