/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_BUS_H
#define VERBS_BUS_H 1

/* The bus address space of a guest.
 * =================================
 *
 * A virtual machine names memory by bus addresses, and its hypervisor maps and
 * unmaps ranges of them at any time.  Regions and rings of a guest therefore
 * store bus addresses, and every access translates through the current map, as
 * a PCI device's does.  Unmapping needs no search for the users of a range:
 * their next access finds a hole and fails.
 *
 * Place: a front end owns the bus and replaces its map; regions (mr.h) and the
 * front end's rings read it.
 *
 * Thread-safety: a map is immutable.  A reader holds a lane or the device's
 * mutex, or is the thread that replaces maps, and uses a pointer only for that
 * long.  The writer stores a new map, calls device_quiesce(), and then frees
 * the old map and its memory.
 *
 * Trust: addresses and lengths are the guest's. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct bus_range {
    uint64_t addr;              /* First bus address. */
    uint64_t size;              /* Bytes, > 0; 'addr' + 'size' fits. */
    uint8_t *base;              /* Where 'addr' is in this process. */
    bool writable;              /* False for ROM and read-only IOMMU pages. */
};

struct bus_map {
    size_t n_ranges;
    struct bus_range ranges[];  /* Sorted by address, without overlaps. */
};

struct bus {
    const struct bus_map *_Atomic map;  /* Never NULL. */
};

/* Translates 'addr'.  Returns how many of the 'length' > 0 bytes from there on
 * are contiguous, and stores their location in '*basep'.  Returns 0 if 'addr'
 * is not mapped, or is read-only and 'write' is set. */
static inline size_t
bus_piece_at(const struct bus *bus, uint64_t addr, size_t length, bool write,
             uint8_t **basep)
{
    /* Acquire: pairs with the store of the thread that made the map. */
    const struct bus_map *map = atomic_load_explicit(&bus->map,
                                                     memory_order_acquire);
    size_t low = 0;
    size_t high = map->n_ranges;

    while (low < high) {
        size_t mid = low + (high - low) / 2;
        const struct bus_range *range = &map->ranges[mid];
        uint64_t offset = addr - range->addr;

        if (addr < range->addr) {
            high = mid;
        } else if (offset >= range->size) {
            low = mid + 1;
        } else if (write && !range->writable) {
            return 0;
        } else {
            *basep = range->base + offset;
            return length < range->size - offset ? length
                                                 : range->size - offset;
        }
    }
    return 0;
}

#endif /* lib/verbs/bus.h */
