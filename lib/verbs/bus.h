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
 * their next access finds a hole and fails.  Only an HCA keeps pages; path hca
 * deregisters those that are gone in device_quiesce().
 *
 * Place: a front end owns the bus and replaces its map; regions (mr.h) and the
 * front end's rings read it.
 *
 * Thread-safety: a map is immutable.  A reader holds a lane or the device's
 * mutex, or is the thread that replaces maps, and uses a pointer only for that
 * long.  The front end waits for any other reader itself.  The writer stores a
 * new map, calls device_quiesce(), and then frees the old map and its memory.
 *
 * Trust: addresses and lengths are the guest's. */

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define BUS_PAGE_SIZE 4096      /* Bytes for each bit of 'dirty'. */

/* A file of the guest's memory, which path hca maps again in another order. */
struct bus_file {
    int fd;
    uint8_t *base;              /* Where its first byte is in this process. */
    size_t page_size;           /* Bytes; mappings are aligned to this. */
    _Atomic uint64_t *dirty;    /* A bit for each page, if a map is tracked. */
};

struct bus_range {
    uint64_t addr;              /* First bus address. */
    uint64_t size;              /* Bytes, > 0; 'addr' + 'size' fits. */
    uint8_t *base;              /* Where 'addr' is in this process. */
    bool writable;              /* False for ROM and read-only IOMMU pages. */
    const struct bus_file *file;        /* That 'base' is in, or NULL. */
};

struct bus_map {
    uint64_t serial;            /* One more than the previous map's. */
    uint64_t gone_addr;         /* First bus address that only that had. */
    uint64_t gone_size;         /* Bytes from there on; 0: nothing is gone. */
    uint64_t size;              /* Bytes in all ranges. */

    /* Copies of the two largest writable ranges, or zeros.  They are tried
     * before any search: a PC's RAM lies below and above its PCI hole. */
    struct bus_range largest[2];

    /* A page is marked in its file's 'dirty' when it is translated for
     * writing.  Such a map has no 'largest', so other maps pay nothing. */
    bool tracked;

    size_t n_ranges;
    struct bus_range ranges[];  /* Sorted by address, without overlaps. */
};

struct bus {
    const struct bus_map *_Atomic map;  /* Never NULL. */

    /* Is told when bus_piece_at() finds nothing at 'addr'; may be NULL.  Any
     * lock may be held: must not block nor call back. */
    void (*missed)(const struct bus *, uint64_t addr);
};

/* Returns the range of 'map' that has 'addr', or NULL. */
static inline const struct bus_range *
bus_range_at(const struct bus_map *map, uint64_t addr)
{
    size_t low = 0;
    size_t high = map->n_ranges;

    while (low < high) {
        size_t mid = low + (high - low) / 2;
        const struct bus_range *range = &map->ranges[mid];

        if (addr < range->addr) {
            high = mid;
        } else if (addr - range->addr >= range->size) {
            low = mid + 1;
        } else {
            return range;
        }
    }
    return NULL;
}

/* Marks the pages of 'range' that have some of the 'length' > 0 bytes at
 * 'addr'.  The thread that clears a bit then waits for the bus's readers. */
static inline __attribute__((always_inline)) void
bus_mark(const struct bus_range *range, uint64_t addr, size_t length)
{
    uint64_t at = range->base - range->file->base + (addr - range->addr);
    uint64_t left = range->size - (addr - range->addr);
    uint64_t last = (at + (length < left ? length : left) - 1) / BUS_PAGE_SIZE;

    for (uint64_t page = at / BUS_PAGE_SIZE; page <= last; page++) {
        atomic_fetch_or(&range->file->dirty[page / 64],
                        UINT64_C(1) << page % 64);
    }
}

/* Returns the range of 'bus' in which 'addr' may be read, or with 'write' be
 * written; or NULL.  The caller accesses at most 'length' > 0 bytes. */
static inline __attribute__((always_inline)) const struct bus_range *
bus_range_for(const struct bus *bus, uint64_t addr, size_t length, bool write)
{
    /* Acquire: pairs with the store of the thread that made the map. */
    const struct bus_map *map = atomic_load_explicit(&bus->map,
                                                     memory_order_acquire);
    const struct bus_range *range = map->largest;

    if (addr - range[0].addr < range[0].size) {
        return &range[0];
    }
    if (__builtin_expect(addr - range[1].addr < range[1].size, 1)) {
        return &range[1];
    }
    range = bus_range_at(map, addr);
    if (!range || (write && !range->writable)) {
        return NULL;
    }
    if (__builtin_expect(write && map->tracked, 0)) {
        bus_mark(range, addr, length);
    }
    return range;
}

/* Translates 'addr'.  Returns how many of the 'length' > 0 bytes from there on
 * are contiguous, and stores their location in '*basep'.  Returns 0 if 'addr'
 * is not mapped, or is read-only and 'write' is set. */
static inline size_t
bus_piece_at(const struct bus *bus, uint64_t addr, size_t length, bool write,
             uint8_t **basep)
{
    const struct bus_range *range = bus_range_for(bus, addr, length, write);

    if (__builtin_expect(!range, 0)) {
        if (bus->missed && !bus_range_at(atomic_load(&bus->map), addr)) {
            bus->missed(bus, addr);
        }
        return 0;
    }
    uint64_t offset = addr - range->addr;
    *basep = range->base + offset;
    return length < range->size - offset ? length : range->size - offset;
}

/* Precedes a write of the 'size' bytes at 'base' in a guest's RAM.  The first
 * write to a page of a shared file maps that page alone, whereas a read maps
 * the 16 resident pages around it.  A shorter write is mostly a message into a
 * buffer that is used again and again. */
static inline __attribute__((no_sanitize("thread"))) void
bus_map_ahead(const volatile uint8_t *base, size_t size)
{
    for (size_t at = 0; at + BUS_PAGE_SIZE / 2 <= size; at += BUS_PAGE_SIZE) {
        (void) base[at];
    }
}

/* Returns where 'addr' is, or NULL as bus_piece_at() returns 0.  The caller
 * stays within the page. */
static inline uint8_t *
bus_find(const struct bus *bus, uint64_t addr, bool write)
{
    const struct bus_range *range = bus_range_for(bus, addr, 1, write);

    return range ? range->base + (addr - range->addr) : NULL;
}

#endif /* lib/verbs/bus.h */
