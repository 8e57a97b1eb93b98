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
 * Place: peers.c starts the probes; all that dial another host ask.
 *
 * Thread-safety: main thread only. */

#include <netinet/in.h>

struct remote_host;

const struct in6_addr *sources_get(const char *peer_ip);
void sources_check(const struct remote_host *);

void sources_run(void);
void sources_wait(void);
void sources_clear(void);

#endif /* agent/peer/sources.h */
