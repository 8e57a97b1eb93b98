/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_SOURCES_H
#define AGENT_PEER_SOURCES_H 1

/* The address from which this host connects to another.
 * =====================================================
 *
 * It is external_ids:pvrdma-encap-ip, if the host has that address.  But a
 * host behind NAT may have its public address only in order to listen there,
 * while its network drops packets from that address.  So where the route has
 * another source, a peer is probed from both.  If only the route's source
 * connects, that one is used for the peer.
 *
 * If IPsec selects only one of the two, the tunnel uses that one, whether or
 * not it connects.
 *
 * Place: peers.c starts the probes; all that dial another host ask.
 *
 * Thread-safety: main thread only. */

#include <netinet/in.h>

struct remote_host;
struct tcp_stats;

const struct in6_addr *sources_get(const char *peer_ip);
void sources_check(const struct remote_host *);

const struct in6_addr *sources_get_for_tunnel(const char *peer_ip,
                                              uint16_t port);
bool sources_is_fixed(const char *peer_ip, uint16_t port);
bool sources_evades_ipsec(const struct tcp_stats *, const char *peer_ip,
                          bool is_dialed);
void sources_follow_ipsec(void);

void sources_run(void);
void sources_wait(void);
void sources_clear(void);

#endif /* agent/peer/sources.h */
