/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/reserve.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/complain.h"

#define N_BLOCKS 64

static struct block {
    alignas(max_align_t) char bytes[RESERVE_BLOCK_SIZE];
    _Atomic bool is_taken;
} blocks[N_BLOCKS];

/* Returns 'size' zeroed bytes for reserve_free(), or NULL after a
 * complaint. */
void *
reserve_alloc(size_t size)
{
    void *p = calloc(1, size);

    for (size_t i = 0; !p && size <= RESERVE_BLOCK_SIZE && i < N_BLOCKS; i++) {
        if (!atomic_exchange(&blocks[i].is_taken, true)) {
            p = memset(blocks[i].bytes, 0, size);
        }
    }
    if (!p) {
        complain_resource("the library", "keep an event or a message", ENOMEM);
    }
    return p;
}

void
reserve_free(void *p)
{
    uintptr_t offset = (uintptr_t) p - (uintptr_t) blocks;

    if (offset < sizeof blocks) {
        blocks[offset / sizeof *blocks].is_taken = false;
    } else {
        free(p);
    }
}
