/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_STREAM_IPSEC_H
#define AGENT_STREAM_IPSEC_H 1

/* The kernel's IPsec policies, as far as they may cover the tunnel.
 * =================================================================
 *
 * Each request to XFRM needs CAP_NET_ADMIN, which the agent gives up.  So it
 * subscribes to the changes and reads the policies once, at its start.  If it
 * cannot, or loses a change, the policies are unknown until its next start.
 *
 * Priorities, marks and source addresses are ignored, so a doubt counts as
 * covered.
 *
 * Place: relay-cause.c.
 *
 * Life cycle: ipsec_init() before privileges_drop(); ipsec_run() and
 * ipsec_wait() in each round. */

#include <stdbool.h>
#include <stdint.h>

void ipsec_init(void);
bool ipsec_run(void);
void ipsec_wait(void);

bool ipsec_is_known(void);
bool ipsec_is_unused(void);
bool ipsec_covers(const char *peer_ip, uint16_t own_port, uint16_t peer_port);

#endif /* agent/stream/ipsec.h */
