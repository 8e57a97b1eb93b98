/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_IPSEC_H
#define AGENT_PEER_IPSEC_H 1

/* The kernel's IPsec policies, as far as they may cover the tunnel.
 * =================================================================
 *
 * Each request to XFRM needs CAP_NET_ADMIN, which the agent gives up.  So it
 * subscribes to the changes and reads the policies once, at its start.  If it
 * cannot, or loses a change, the policies are unknown until its next start.
 *
 * ipsec_covers() judges a peer, and ipsec_selects() one connection.  Both keep
 * streams under a policy that may apply, so they ignore priorities, marks and
 * devices; the first ignores source addresses too.  ipsec_encrypts() is for
 * reports, and says no in each such doubt.
 *
 * Place: sources.c, stream/relay-cause.c and channel/far-ipsec.c.
 *
 * Life cycle: ipsec_init() before privileges_drop(); ipsec_run() and
 * ipsec_wait() in each round. */

#include <netinet/in.h>
#include <stdint.h>

void ipsec_init(void);
bool ipsec_run(void);
void ipsec_wait(void);

bool ipsec_is_known(void);
bool ipsec_is_unused(void);
bool ipsec_covers(const char *peer_ip, uint16_t own_port, uint16_t peer_port);
bool ipsec_selects(const struct in6_addr *own, const struct in6_addr *peer,
                   const uint16_t ports[2]);
bool ipsec_encrypts(const struct in6_addr *own, const struct in6_addr *peer,
                    const uint16_t ports[2]);
unsigned int ipsec_get_seqno(void);

#endif /* agent/peer/ipsec.h */
