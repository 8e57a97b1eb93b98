/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_CHECKSUM_H
#define WIRE_CHECKSUM_H 1

/* The Internet checksum (RFC 1071).
 * =================================
 *
 * A sum begins as 0 or as checksum_pseudo(), and takes pieces that each begin
 * at an even offset of the packet.  It is kept in network byte order, so whole
 * words are added without swapping.
 *
 * Thread-safety: the functions are pure. */

#include <arpa/inet.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Returns 'sum' with the 'size' bytes at 'data', which need no alignment. */
static inline uint64_t
checksum_add(uint64_t sum, const void *data, size_t size)
{
    const uint8_t *bytes = data;
    uint32_t word = 0;

#pragma GCC unroll 5
    for (size_t i = 0; i < size / 4; i++) {
        memcpy(&word, bytes + 4 * i, 4);
        sum += word;
    }
    word = 0;
    memcpy(&word, bytes + size - size % 4, size % 4);
    return sum + word;
}

/* Returns the sum of the pseudo-header for a message of 'protocol' and 'size'.
 * The source and the destination follow each other at 'addresses'. */
static inline uint64_t
checksum_pseudo(const void *addresses, size_t address_size, uint8_t protocol,
                uint32_t size)
{
    return checksum_add((uint64_t) htonl(protocol) + htonl(size), addresses,
                        2 * address_size);
}

/* Returns the checksum for 'sum', in host byte order.  It is 0 if the summed
 * bytes contain the right checksum. */
static inline uint16_t
checksum_finish(uint64_t sum)
{
    sum = (sum & UINT16_MAX) + (sum >> 16);
    sum = (sum & UINT16_MAX) + (sum >> 16);
    return ntohs(~(sum + (sum >> 16)));
}

/* Returns the checksum of the 'size' bytes at 'data', at most 64 KiB. */
static inline uint16_t
checksum_of(const void *data, size_t size)
{
    return checksum_finish(checksum_add(0, data, size));
}

#endif /* lib/wire/checksum.h */
