/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_MLD_H
#define FRONTEND_VM_NET_MLD_H 1

/* Multicast listener discovery frames.
 * ====================================
 *
 * A switch that snoops forwards a neighbour solicitation only to the ports
 * that have reported its group.  Frames are untagged Ethernet:
 *
 *     | Ethernet | IPv6 | hop-by-hop options | query or report |
 *          14       40         n x 8             24 or more
 *
 * Place: vm-roce.c decodes and neighbours.c encodes.  The functions are pure.
 *
 * Trust: mld_decode_query() takes any bytes, in private memory.
 *
 * Source: RFC 2710 (version 1) and RFC 3810 (version 2). */

#include <stddef.h>
#include <stdint.h>

#define MLD_MAX_REPORT 90       /* Bytes. */

struct mld_query {
    uint8_t group[16];          /* Zeros: all groups. */
    uint16_t delay_ms;          /* The report may take at least this long. */
    bool is_v1;                 /* The querier knows only version 1. */
};

enum mld_report {
    MLD_V1,                     /* Any report of version 1. */
    MLD_JOINED,                 /* Version 2, unasked. */
    MLD_LISTENING,              /* Version 2, after a query. */
};

bool mld_decode_query(const uint8_t *frame, size_t size, struct mld_query *);
bool mld_asks_for(const struct mld_query *, const uint8_t address[16]);
size_t mld_encode_report(enum mld_report, const uint8_t address[16],
                         const uint8_t link_local[16], const uint8_t mac[6],
                         uint8_t frame[MLD_MAX_REPORT]);

#endif /* lib/frontend/vm/net/mld.h */
