/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_ROCE_BTH_H
#define TRANSPORT_ROCE_BTH_H 1

/* IBTA's transport headers, from and to the messages of wire/chan-msg.h.
 * ======================================================================
 *
 *     | BTH | DETH, RETH, AtomicETH or AETH | ImmDt, IETH or  | payload | pad
 *                                             AtomicAckETH
 *
 *     BTH  0  opcode | SE, M, pad count, version | P_Key
 *          4  FECN, BECN | destination QPN
 *          8  AckReq     | PSN
 *
 * Place: called by roce.c.  The functions are pure.
 *
 * Trust: bth_decode() takes any bytes, in private memory.
 *
 * Source: IBTA 9.2 and 9.3, and A17.9.3 for the CNP. */

#include "transport/packet.h"

/* Offsets in the BTH, and its size. */
enum { BTH_FLAGS = 1, BTH_PKEY = 2, BTH_QPN = 4, BTH_PSN = 8, BTH_SIZE = 12 };

#define BTH_MAX_HEADERS 40      /* Those of an atomic request. */
#define BTH_MAX_DATA_HEADERS 32 /* Those of a WRITE with immediate. */
#define BTH_MAX_PAYLOAD 4096

enum bth_verdict { BTH_MESSAGE, BTH_CNP, BTH_MALFORMED };

size_t bth_encode(uint8_t *body, struct chan_hdr, const void *ext,
                  const struct packet_flow *);
size_t bth_encode_cnp(uint8_t *body, uint32_t peer_qpn);
enum bth_verdict bth_decode(const uint8_t *body, size_t size,
                            struct packet_flow *, struct transport_rx *);

#endif /* lib/transport/roce/bth.h */
