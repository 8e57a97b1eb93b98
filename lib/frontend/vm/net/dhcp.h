/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_DHCP_H
#define FRONTEND_VM_NET_DHCP_H 1

/* A DHCP server for one address.
 * ==============================
 *
 * Decodes a client's frame and encodes the answer (RFC 2131, RFC 2132).  The
 * answer depends only on the request and on 'struct dhcp_lease', so a reload
 * or a migration has no state to carry.  It never names a router or a DNS
 * server.  Frames are untagged Ethernet without the frame check sequence.
 * Addresses are in host order.
 *
 * Place: vm-dhcp.c.
 *
 * Thread-safety: pure functions.
 *
 * Trust: a frame may hold any bytes, but must not change during a call. */

#include <stddef.h>
#include <stdint.h>

/* Each client takes a datagram of 576 bytes, and so many routes fit into it
 * and into one option. */
#define DHCP_MAX_ANSWER 590
#define DHCP_MAX_ROUTES 28

enum dhcp_type {
    DHCP_DISCOVER = 1,
    DHCP_OFFER = 2,
    DHCP_REQUEST = 3,
    DHCP_ACK = 5,
    DHCP_NAK = 6,
    DHCP_INFORM = 8,
};

struct dhcp_lease {
    uint32_t address;           /* The client's. */
    unsigned int prefix;        /* Its prefix length, from 1 to 31. */
    unsigned int mtu;           /* Bytes; 0: the answer has none. */

    /* Hosts on the link outside the subnet (RFC 3442), or 0. */
    uint32_t routes[DHCP_MAX_ROUTES];
};

struct dhcp_request {
    enum dhcp_type type;        /* DISCOVER, REQUEST or INFORM. */
    uint32_t xid;               /* The answer repeats it. */
    bool broadcast;             /* The client cannot receive unicast yet. */
    uint32_t current;           /* The address that the client has, or 0. */
    uint32_t wanted;            /* The address that it asks for, or 0. */
    uint8_t mac[6];             /* The client's. */
};

bool dhcp_decode(const uint8_t *frame, size_t size, struct dhcp_request *);
enum dhcp_type dhcp_choose_answer(const struct dhcp_request *,
                                  const struct dhcp_lease *);
size_t dhcp_encode_answer(const struct dhcp_request *,
                          const struct dhcp_lease *,
                          uint8_t frame[DHCP_MAX_ANSWER]);
size_t dhcp_answer_arp(const uint8_t *frame, size_t size,
                       const struct dhcp_lease *,
                       uint8_t answer[DHCP_MAX_ANSWER]);

#endif /* lib/frontend/vm/net/dhcp.h */
