/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_GRH_H
#define VERBS_GRH_H 1

/* The 40 bytes in front of a received datagram.
 * =============================================
 *
 * What a wire would have brought: a GRH (IBTA 8.3), for RoCEv2 the IPv6
 * header, which is laid out alike, or, between IPv4 addresses, 20 zero bytes
 * and the IPv4 header.  Programs find the sender's address in it; libibverbs's
 * ibv_init_ah_from_wc() takes an IPv4 header for one only if its checksum is
 * right.
 *
 * Place: ud-recv.c builds; the libibverbs front end reads.  Pure. */

#include <stdbool.h>
#include <stdint.h>

#define GRH_SIZE 40

/* Values of "next header". */
#define GRH_NEXT_IBA 27         /* IBTA's own: RoCEv1. */
#define GRH_NEXT_UDP 17         /* RoCEv2. */

/* The kind of header, as mlx5 reports it in the 'sl' of a datagram's
 * completion.  UCX 1.11 to 1.18 reads it on every RoCE device to find the
 * destination address, and drops the datagram if that is not its own. */
enum grh_type { GRH_TYPE_ROCE_V1, GRH_TYPE_IPV6, GRH_TYPE_IPV4 };

struct grh {
    bool v2;                    /* RoCEv2. */
    uint8_t sgid[16], dgid[16];
    uint32_t class_flow;        /* Traffic class << 20 | flow label. */
    uint8_t hop_limit;
};

enum grh_type grh_get_type(const struct grh *);
enum grh_type grh_encode(uint8_t p[GRH_SIZE], const struct grh *,
                         uint32_t payload, bool imm);
void grh_set_checksum(uint8_t p[GRH_SIZE]);
bool grh_decode(const uint8_t p[GRH_SIZE], struct grh *);

#endif /* lib/wire/grh.h */
