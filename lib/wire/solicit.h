/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_SOLICIT_H
#define WIRE_SOLICIT_H 1

/* ARP and IPv6 neighbour discovery frames.
 * ========================================
 *
 * Decodes a guest's question for the MAC of an address, and encodes the answer
 * of a proxy: an ARP reply (RFC 826) or a neighbour advertisement (RFC 4861,
 * 7.2.8).  Frames are untagged Ethernet without the frame check sequence.
 * Addresses are GIDs, with IPv4 as ::ffff:a.b.c.d.
 *
 * Place: the back end of an RDMA-only vmxnet3 (frontend/vm/net/nic.c), the
 * tap of a VM (frontend/vm/net/neighbours.c) and the agent's responder on a
 * companion (agent/ud/companion.c).
 *
 * Thread-safety: pure functions.
 *
 * Trust: a frame may hold any bytes, but must not change during a call. */

#include <stddef.h>
#include <stdint.h>

/* Longer frames are not decoded, so a caller need not keep them. */
#define SOLICIT_MAX_FRAME 512

/* Largest answer, bytes. */
#define SOLICIT_MAX_ANSWER 86

/* An ARP request or a neighbour solicitation.  It has no padding, so memcmp()
 * compares two. */
struct solicit {
    uint8_t target[16];         /* The address whose MAC is wanted. */
    uint8_t sender[16];         /* The address that gets the answer. */
    uint8_t sender_mac[6];      /* The MAC that gets the answer. */
};

bool solicit_decode(const uint8_t *frame, size_t size, struct solicit *);
bool solicit_decode_answer(const uint8_t *frame, size_t size,
                           uint8_t target[16]);
size_t solicit_encode_answer(const struct solicit *, const uint8_t mac[6],
                             uint8_t frame[SOLICIT_MAX_ANSWER]);

bool solicit_decode_claim(const uint8_t *frame, size_t size, uint8_t gid[16],
                          uint8_t mac[6]);
size_t solicit_encode(const struct solicit *,
                      uint8_t frame[SOLICIT_MAX_ANSWER]);
size_t solicit_encode_announcement(const uint8_t gid[16], const uint8_t mac[6],
                                   uint8_t frame[SOLICIT_MAX_ANSWER]);

bool solicit_decode_probe(const uint8_t *frame, size_t size, struct solicit *);
size_t solicit_encode_defence(const struct solicit *, const uint8_t mac[6],
                              uint8_t frame[SOLICIT_MAX_ANSWER]);

#endif /* lib/wire/solicit.h */
