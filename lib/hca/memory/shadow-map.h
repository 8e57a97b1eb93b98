/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_SHADOW_MAP_H
#define HCA_SHADOW_MAP_H 1

/* Guest pages, side by side.
 * ==========================
 *
 * An HCA registers one range of this process's address space.  A map puts a
 * guest's scattered pages into one range, by mapping each run of them from the
 * file of the guest's memory.
 *
 * A provider may write through the address of a posted receive or READ, also
 * after its region has ended (shadow-sge.h).  The addresses of an *exposed*
 * map are therefore not returned to the process.  They hold zeros until
 * another exposed map of the same protection domain takes them, or the domain
 * ends.  A stale request thus reaches only memory that its domain may write.
 *
 * Place: shadow-mr.c and shadow-bus.c register maps.
 *
 * Thread-safety: the caller holds the device's mutex.
 *
 * Trust: addresses and page lists are the guest's. */

#include <stddef.h>
#include <stdint.h>

struct bus;
struct mr;
struct shadow_pd;

/* Pages that are adjacent on the bus, within one range of it. */
struct shadow_run {
    uint64_t addr;              /* First bus address. */
    uint64_t size;              /* Bytes, in whole pages. */
};

struct shadow_map {
    struct shadow_map *next;    /* In the domain's 'spare_maps', if ended. */
    struct shadow_pd *pd;
    uint8_t *area;              /* The reserved addresses. */
    size_t area_size;           /* Bytes, a power of two. */
    uint8_t *base;              /* The first byte that was asked for. */
    bool exposed;               /* The HCA's provider may write to it. */
    size_t n_runs;              /* Entries of 'runs'. */
    struct shadow_run *runs;    /* In the order of the map. */
};

uint64_t shadow_map_next_run(const struct mr *, uint64_t addr, uint64_t size,
                             uint64_t *bus_addrp);
size_t shadow_map_largest_page(const struct bus *);
int shadow_map_create(struct shadow_pd *, const struct mr *, uint64_t addr,
                      uint64_t size, bool exposed, struct shadow_map **);
void shadow_map_destroy(struct shadow_map *);
bool shadow_map_overlaps(const struct shadow_map *, uint64_t addr,
                         uint64_t size);
void shadow_map_free_spares(struct shadow_pd *);

#endif /* lib/hca/memory/shadow-map.h */
