/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "wire/grh.h"

#include <arpa/inet.h>
#include <string.h>

#include "wire/checksum.h"

/* Bytes that a wire has between the header and the payload, and behind it. */
#define UDP_SIZE 8
#define BTH_SIZE 12
#define DETH_SIZE 8
#define IMM_SIZE 4
#define ICRC_SIZE 4

#define IPV4_OFS 20             /* Of the IPv4 header in the 40 bytes. */
#define IPV4_SIZE 20
#define IPV4_CHECKSUM_OFS 10
#define IPV4_DONT_FRAGMENT 0x4000

static const uint8_t ipv4_prefix[12] = { [10] = 0xff, [11] = 0xff };

static void
put_be32(uint8_t *p, uint32_t value)
{
    value = htonl(value);
    memcpy(p, &value, sizeof value);
}

static void
encode_ipv4(uint8_t *p, const struct grh *grh, uint32_t length)
{
    uint32_t words[IPV4_SIZE / 4] = {
        htonl(0x45u << 24 | (grh->class_flow >> 20 & 0xff) << 16
              | ((IPV4_SIZE + length) & 0xffff)),
        htonl(IPV4_DONT_FRAGMENT),
        htonl((uint32_t) grh->hop_limit << 24 | GRH_NEXT_UDP << 16),
    };

    memcpy(&words[3], grh->sgid + 12, 4);
    memcpy(&words[4], grh->dgid + 12, 4);
    uint16_t checksum = htons(checksum_of(words, sizeof words));
#pragma GCC unroll 5
    for (size_t i = 0; i < IPV4_SIZE / 4; i++) {
        memcpy(p + 4 * i, &words[i], 4);
    }
    memcpy(p + IPV4_CHECKSUM_OFS, &checksum, sizeof checksum);
}

enum grh_type
grh_get_type(const struct grh *grh)
{
    if (!grh->v2) {
        return GRH_TYPE_ROCE_V1;
    }
    return memcmp(grh->sgid, ipv4_prefix, sizeof ipv4_prefix) ? GRH_TYPE_IPV6
                                                              : GRH_TYPE_IPV4;
}

/* Writes to 'p' what stands in front of a datagram of 'payload' bytes, with
 * an immediate if 'imm'.  Returns its type. */
enum grh_type
grh_encode(uint8_t p[GRH_SIZE], const struct grh *grh, uint32_t payload,
           bool imm)
{
    uint32_t length = (grh->v2 ? UDP_SIZE : 0) + BTH_SIZE + DETH_SIZE
                      + (imm ? IMM_SIZE : 0) + (payload + 3) / 4 * 4
                      + ICRC_SIZE;

    if (grh_get_type(grh) == GRH_TYPE_IPV4) {
        memset(p, 0, IPV4_OFS);
        encode_ipv4(p + IPV4_OFS, grh, length);
        return GRH_TYPE_IPV4;
    }
    put_be32(p, 6u << 28 | (grh->class_flow & 0xfffffff));
    put_be32(p + 4, length << 16 | (grh->v2 ? GRH_NEXT_UDP : GRH_NEXT_IBA) << 8
                    | grh->hop_limit);
    memcpy(p + 8, grh->sgid, 16);
    memcpy(p + 24, grh->dgid, 16);
    return grh->v2 ? GRH_TYPE_IPV6 : GRH_TYPE_ROCE_V1;
}

/* Corrects the checksum if a device has put an IPv4 header into 'p'.  rdma_rxe
 * does not compute it for a packet to the same device. */
void
grh_set_checksum(uint8_t p[GRH_SIZE])
{
    uint8_t *header = p + IPV4_OFS;

    if (p[0] >> 4 != 6 && header[0] == 0x45) {
        memset(header + IPV4_CHECKSUM_OFS, 0, sizeof(uint16_t));

        uint16_t checksum = htons(checksum_of(header, IPV4_SIZE));
        memcpy(header + IPV4_CHECKSUM_OFS, &checksum, sizeof checksum);
    }
}

static void
decode_ipv4(const uint8_t *p, struct grh *grh)
{
    grh->v2 = true;
    grh->class_flow = (uint32_t) p[1] << 20;
    grh->hop_limit = p[8];
    memcpy(grh->sgid, ipv4_prefix, sizeof ipv4_prefix);
    memcpy(grh->sgid + 12, p + 12, 4);
    memcpy(grh->dgid, ipv4_prefix, sizeof ipv4_prefix);
    memcpy(grh->dgid + 12, p + 16, 4);
}

/* Finds out what the 40 bytes at 'p' say.  Returns false if they are no
 * header. */
bool
grh_decode(const uint8_t p[GRH_SIZE], struct grh *grh)
{
    *grh = (struct grh) { .v2 = false };
    if (p[IPV4_OFS] == 0x45 && !checksum_of(p + IPV4_OFS, IPV4_SIZE)) {
        decode_ipv4(p + IPV4_OFS, grh);
        return true;
    }
    if (p[0] >> 4 != 6) {
        return false;
    }
    grh->v2 = p[6] == GRH_NEXT_UDP;
    grh->class_flow = ((uint32_t) p[0] << 24 | (uint32_t) p[1] << 16
                       | (uint32_t) p[2] << 8 | p[3]) & 0xfffffff;
    grh->hop_limit = p[7];
    memcpy(grh->sgid, p + 8, 16);
    memcpy(grh->dgid, p + 24, 16);
    return true;
}
