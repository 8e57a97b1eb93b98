/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/transport/hca-ram.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/detached.h"
#include "hca/memory/shadow-memory.h"
#include "verbs/bus.h"

/* The kernel may hold the process's mmap lock while it pins one block. */
#define BLOCK_SIZE (UINT64_C(128) << 20)

/* Smaller ranges are firmware, or an IOMMU's short-lived mappings. */
#define MIN_RANGE_SIZE (UINT64_C(8) << 20)
#define MAX_RANGES 64

struct range {
    uint8_t *base;
    uint64_t addr;              /* On the bus. */
    uint64_t size;              /* Bytes. */
    size_t first_block;
};

struct block {
    uint8_t *base;
    uint64_t size;              /* Bytes. */
    struct hca_mr *mr;          /* NULL until it is registered. */
    uint32_t lkey;
};

struct layout {
    uint64_t size;              /* Bytes in all ranges. */
    size_t n_blocks;
    size_t n_ranges;
    struct range ranges[MAX_RANGES];
};

struct hca_ram {
    struct shadow_link *link;
    struct hca_pd *pd;
    const struct bus *bus;
    uint64_t serial;            /* Of the last map that had 'layout'. */
    struct layout layout;

    int status;                 /* As hca_ram_get_status() has returned it. */

    /* The registering thread owns 'blocks' until it sets 'result'.  Of that
     * thread and the owner, the later to finish frees the structure. */
    pthread_mutex_t mutex;      /* Guards the changes of the next two. */
    _Atomic int result;         /* EINPROGRESS, 0 or a positive errno. */
    _Atomic bool is_destroyed;  /* 'link' and 'bus' may be gone. */
    struct block blocks[];
};

static void
read_layout(const struct bus_map *map, struct layout *layout)
{
    memset(layout, 0, sizeof *layout);
    for (size_t i = 0; i < map->n_ranges && layout->n_ranges < MAX_RANGES;
         i++) {
        const struct bus_range *range = &map->ranges[i];

        if (range->writable && range->size >= MIN_RANGE_SIZE) {
            layout->ranges[layout->n_ranges++] = (struct range) {
                range->base, range->addr, range->size, layout->n_blocks,
            };
            layout->n_blocks += howmany(range->size, BLOCK_SIZE);
            layout->size += range->size;
        }
    }
}

static void
deregister_blocks(struct hca_ram *ram)
{
    for (size_t i = 0; i < ram->layout.n_blocks; i++) {
        hca_mr_dereg_later(ram->blocks[i].mr);
        ram->blocks[i].mr = NULL;
    }
}

static void
free_ram(struct hca_ram *ram)
{
    deregister_blocks(ram);
    hca_pd_unref(ram->pd);
    pthread_mutex_destroy(&ram->mutex);
    free(ram);
}

/* A block that is unmapped meanwhile fails, or is registered and never used:
 * the owner has destroyed 'ram_' before the unmapping. */
static void *
register_blocks(void *ram_)
{
    struct hca_ram *ram = ram_;
    int error = 0;

    for (size_t i = 0;
         i < ram->layout.n_blocks && !error && !ram->is_destroyed; i++) {
        struct block *block = &ram->blocks[i];

        error = hca_mr_reg(ram->pd, block->base, block->size,
                           (uintptr_t) block->base,
                           ACCESS_LOCAL_WRITE | HCA_ACCESS_RELAXED,
                           &block->mr);
        block->lkey = error ? 0 : hca_mr_lkey(block->mr);
    }
    pthread_mutex_lock(&ram->mutex);
    bool is_last = ram->is_destroyed;
    ram->result = error == EINPROGRESS ? EIO : error;
    if (!is_last) {
        device_kick(ram->link->device);
    }
    pthread_mutex_unlock(&ram->mutex);
    if (is_last) {
        free_ram(ram);
    }
    return NULL;
}

/* Starts to register the RAM of 'bus' in 'pd'.  Returns NULL without
 * memory. */
struct hca_ram *
hca_ram_create(struct shadow_link *link, struct hca_pd *pd,
               const struct bus *bus)
{
    const struct bus_map *map = atomic_load(&bus->map);
    struct layout layout;

    read_layout(map, &layout);

    struct hca_ram *ram = calloc(1, sizeof *ram
                                    + layout.n_blocks * sizeof *ram->blocks);
    if (!ram) {
        return NULL;
    }
    *ram = (struct hca_ram) {
        .link = link, .pd = pd, .bus = bus, .serial = map->serial,
        .layout = layout, .mutex = PTHREAD_MUTEX_INITIALIZER,
    };
    for (size_t i = 0; i < layout.n_ranges; i++) {
        const struct range *range = &layout.ranges[i];
        struct block *block = &ram->blocks[range->first_block];

        for (uint64_t at = 0; at < range->size; at += BLOCK_SIZE, block++) {
            block->base = range->base + at;
            block->size = MIN(range->size - at, BLOCK_SIZE);
        }
    }
    ram->status = layout.size ? shadow_pin_guest(link, bus, layout.size)
                              : ENOENT;
    hca_pd_ref(pd);
    if (!ram->status) {
        ram->status = EINPROGRESS;
        ram->result = EINPROGRESS;
        if (detached_start(register_blocks, ram)) {
            ram->result = ENOMEM;
        }
    }
    return ram;
}

/* Takes NULL.  Waits for no registration and no deregistration. */
void
hca_ram_destroy(struct hca_ram *ram)
{
    if (!ram) {
        return;
    }
    if (!ram->status || ram->status == EINPROGRESS) {
        shadow_unpin(ram->link, ram->layout.size);
    }
    pthread_mutex_lock(&ram->mutex);
    bool is_last = ram->result != EINPROGRESS;
    ram->is_destroyed = true;
    pthread_mutex_unlock(&ram->mutex);
    if (is_last) {
        free_ram(ram);
    }
}

/* Returns 0 if all blocks are registered, EINPROGRESS, or why none is. */
int
hca_ram_get_status(struct hca_ram *ram)
{
    if (ram->status == EINPROGRESS && ram->result != EINPROGRESS) {
        ram->status = ram->result;
        if (ram->status) {
            shadow_report_guest_error(ram->link, ram->status);
            shadow_unpin(ram->link, ram->layout.size);
            deregister_blocks(ram);
        }
    }
    return ram->status;
}

/* Returns true if the guest has other RAM now, or may not pin it any more. */
bool
hca_ram_is_outdated(struct hca_ram *ram)
{
    const struct bus_map *map = atomic_load(&ram->bus->map);

    if (map->serial != ram->serial) {
        struct layout now;

        read_layout(map, &now);
        if (memcmp(&now, &ram->layout, sizeof now) != 0) {
            return true;
        }
        ram->serial = map->serial;
    }
    return !shadow_may_pin_all(ram->link, ram->bus);
}

/* Makes '*sge' of as many of the 'size' bytes at 'base' as one block has.
 * Returns false if 'base' is in none. */
bool
hca_ram_find(const struct hca_ram *ram, const uint8_t *base, uint32_t size,
             struct hca_sge *sge)
{
    for (size_t i = 0; i < ram->layout.n_ranges; i++) {
        const struct range *range = &ram->layout.ranges[i];
        uint64_t offset = (uintptr_t) base - (uintptr_t) range->base;

        if (offset < range->size) {
            const struct block *block
                = &ram->blocks[range->first_block + offset / BLOCK_SIZE];

            sge->addr = (uintptr_t) base;
            sge->length = MIN(size, block->size - offset % BLOCK_SIZE);
            sge->lkey = block->lkey;
            return true;
        }
    }
    return false;
}
