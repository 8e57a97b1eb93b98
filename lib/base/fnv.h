/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_FNV_H
#define BASE_FNV_H 1

#include <stddef.h>
#include <stdint.h>

/* Returns the FNV-1a hash of 'size' bytes.  It resists no attacker. */
static inline uint64_t
fnv_hash(const void *data, size_t size)
{
    uint64_t hash = UINT64_C(14695981039346656037);

    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ ((const uint8_t *) data)[i]) * UINT64_C(1099511628211);
    }
    return hash;
}

#endif /* lib/base/fnv.h */
