/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_OWN_ADDRESS_H
#define AGENT_PEER_OWN_ADDRESS_H 1

/* Changes of this host's address.
 * ===============================
 *
 * A TCP connection whose local address is deleted reports no error: it hangs
 * until a timeout that is longer than a QP's retry budget.  The agent
 * therefore replaces its connections when the host is renumbered.
 *
 * An operator adds the new address, sets external_ids:pvrdma-encap-ip and
 * deletes the old address, in any order.  Until the last step the kernel may
 * choose the old address as the source of new connections.  This module
 * follows the configured address and its predecessors through rtnetlink, and
 * reports each step after which the host has the configured address.
 *
 * Place: agent/far.c runs it and replaces the connections; pvrdma/show has the
 * problem.
 *
 * Life cycle: own_address_configure() whenever the host's configuration
 * changed; own_address_run() and own_address_wait() in each round;
 * own_address_destroy().
 *
 * Thread-safety: main thread only. */

struct host_config;
struct in6_addr;

void own_address_configure(const struct host_config *);
bool own_address_run(void);
void own_address_wait(void);
void own_address_destroy(void);

const struct in6_addr *own_address_get(void);
const char *own_address_get_problem(void);

#endif /* agent/peer/own-address.h */
