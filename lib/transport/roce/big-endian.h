/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_ROCE_BIG_ENDIAN_H
#define TRANSPORT_ROCE_BIG_ENDIAN_H 1

/* Unaligned big-endian fields of packet headers. */

#include <endian.h>
#include <stdint.h>
#include <string.h>

static inline uint16_t
be16_get(const uint8_t *p)
{
    uint16_t value = 0;

    memcpy(&value, p, sizeof value);
    return be16toh(value);
}

static inline void
be16_put(uint8_t *p, uint16_t value)
{
    value = htobe16(value);
    memcpy(p, &value, sizeof value);
}

static inline uint32_t
be32_get(const uint8_t *p)
{
    uint32_t value = 0;

    memcpy(&value, p, sizeof value);
    return be32toh(value);
}

static inline void
be32_put(uint8_t *p, uint32_t value)
{
    value = htobe32(value);
    memcpy(p, &value, sizeof value);
}

static inline uint64_t
be64_get(const uint8_t *p)
{
    uint64_t value = 0;

    memcpy(&value, p, sizeof value);
    return be64toh(value);
}

static inline void
be64_put(uint8_t *p, uint64_t value)
{
    value = htobe64(value);
    memcpy(p, &value, sizeof value);
}

#endif /* lib/transport/roce/big-endian.h */
