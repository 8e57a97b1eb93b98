/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_ROCE_FRAME_H
#define TRANSPORT_ROCE_FRAME_H 1

/* The envelope of a RoCEv2 packet: Ethernet, IP, UDP and the ICRC.
 * ================================================================
 *
 *     | Ethernet | IPv4 or IPv6 | UDP | body: see bth.h     | ICRC |
 *          14        20 or 40      8    12 or more, n x 4      4
 *
 * Place: called by roce.c and output.c.  The functions are pure.
 *
 * Trust: frame_decode() takes any bytes, in private memory.
 *
 * Source: IBTA annex A17. */

#include "transport/packet.h"

#define FRAME_ETH_SIZE 14
#define FRAME_MAX_HEADERS (FRAME_ETH_SIZE + 40 + 8)
#define FRAME_TAG_SIZE 4
#define FRAME_ICRC_SIZE 4

enum frame_verdict {
    FRAME_ROCE,                 /* A valid RoCEv2 packet. */
    FRAME_FOREIGN,              /* Another protocol. */
    FRAME_MALFORMED,            /* A wrong header or length. */
    FRAME_BAD_ICRC,             /* A wrong invariant CRC. */
    FRAME_NOT_OURS,             /* For another MAC. */
};

struct frame_body {
    const uint8_t *data;        /* The BTH. */
    size_t size;                /* Bytes up to the ICRC. */
    bool congested;             /* The IP header has ECN's CE mark. */
};

size_t frame_headers_size(const struct packet_flow *);
bool frame_can_address(const struct packet_flow *);
size_t frame_encode(uint8_t *frame, const uint8_t mac[6],
                    const struct packet_flow *, size_t body_size);
void frame_encode_headers(uint8_t *frame, const uint8_t mac[6],
                          const struct packet_flow *, size_t body_size,
                          uint16_t id);
void frame_seal(const uint8_t *headers, uint8_t *body, size_t body_size);
void frame_begin_checksum(uint8_t *frame);
uint8_t *frame_push_priority(uint8_t *frame, unsigned int priority);
enum frame_verdict frame_decode(const uint8_t *frame, size_t size,
                                const uint8_t mac[6], struct packet_flow *,
                                struct frame_body *);

#endif /* lib/transport/roce/frame.h */
