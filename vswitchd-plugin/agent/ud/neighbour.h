/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UD_NEIGHBOUR_H
#define AGENT_UD_NEIGHBOUR_H 1

/* The MAC of another port, by its address.
 * ========================================
 *
 * A VM's RDMA stack resolves its peer's address on its Ethernet device before
 * it sends anything, also when no Ethernet leads to the peer.  This module
 * knows the answer for the ports of all hosts.
 *
 * Place: agent/handlers.c, for the device of a VM that has an RDMA-only
 * vmxnet3; agent/ud/companion.c, for a VM that has a tap on the bridge.
 *
 * Trust: a port learns nothing about ports that the switch keeps from it. */

#include <stdint.h>

struct port;
struct port_msg_hdr;
struct session;

bool neighbour_may_exist(const struct port *, const uint8_t gid[16]);
bool neighbour_is_asked_for(const struct port *, const uint8_t gid[16]);
bool neighbour_lookup(const struct port *, const uint8_t gid[16],
                      uint8_t mac[6]);
void neighbour_handle(struct session *, const struct port_msg_hdr *,
                      int fds[]);

#endif /* agent/ud/neighbour.h */
