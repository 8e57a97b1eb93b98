/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/memory/shadow-map.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "hca/memory/shadow-memory.h"
#include "hca/state/shadow-state.h"
#include "verbs/bus.h"

#define DEFAULT_MAX_MAP_COUNT 65530

/* Mappings of the maps of all devices in this process. */
static _Atomic size_t n_mappings;

static size_t
read_max_map_count(void)
{
    int fd = open("/proc/sys/vm/max_map_count", O_RDONLY | O_CLOEXEC);
    char text[24] = "";

    if (fd < 0) {
        return DEFAULT_MAX_MAP_COUNT;
    }
    ssize_t n = read(fd, text, sizeof text - 1);
    close(fd);
    return n > 0 ? strtoul(text, NULL, 10) : DEFAULT_MAX_MAP_COUNT;
}

/* Counts 'n' more mappings, unless maps would then have more than three
 * quarters of the kernel's limit.  The rest is for the heap, threads and
 * channels, which a guest must not be able to starve. */
static bool
take_mappings(size_t n)
{
    size_t total = atomic_fetch_add(&n_mappings, n) + n;

    if (total > DEFAULT_MAX_MAP_COUNT / 4 * 3
        && total > read_max_map_count() / 4 * 3) {
        atomic_fetch_sub(&n_mappings, n);
        return false;
    }
    return true;
}

/* Returns how many of the 'size' > 0 bytes at 'addr' of 'mr', which is of kind
 * MR_PAGES or MR_DMA and covers them, are adjacent on the bus.  Stores the
 * first one's bus address in '*bus_addrp'.  Needs no lock. */
uint64_t
shadow_map_next_run(const struct mr *mr, uint64_t addr, uint64_t size,
                    uint64_t *bus_addrp)
{
    if (mr->kind == MR_DMA) {
        *bus_addrp = addr;
        return size;
    }
    return mr_run_at(mr, addr - mr->iova + mr->skip, size, bus_addrp);
}

/* Returns the number of runs in the 'size' bytes at 'addr' of 'mr', and stores
 * them in 'runs' unless that is NULL.  Returns 0 if a page is not on 'bus', or
 * is read-only and 'write' is set. */
static size_t
find_runs(const struct bus_map *bus, const struct mr *mr, uint64_t addr,
          uint64_t size, bool write, struct shadow_run *runs)
{
    size_t n = 0;

    for (uint64_t done = 0; done < size; n++) {
        uint64_t at;
        uint64_t length = shadow_map_next_run(mr, addr + done, size - done,
                                              &at);
        const struct bus_range *range = bus_range_at(bus, at);

        if (!range || (write && !range->writable)) {
            return 0;
        }
        uint64_t room = range->addr + range->size - at;
        length = length < room ? length : room;
        if (runs) {
            uint64_t first = at / MR_PAGE_SIZE;
            uint64_t last = (at + length - 1) / MR_PAGE_SIZE;

            runs[n] = (struct shadow_run) {
                first * MR_PAGE_SIZE, (last - first + 1) * MR_PAGE_SIZE
            };
        }
        done += length;
    }
    return n;
}

/* Maps inaccessible memory, or zeros that 'prot' allows, at 'area' or, if that
 * is NULL, anywhere.  Returns its address, or NULL. */
static uint8_t *
map_zeros(uint8_t *area, size_t size, int prot)
{
    void *p = mmap(area, size, prot, MAP_PRIVATE | MAP_ANONYMOUS
                   | MAP_NORESERVE | (area ? MAP_FIXED : 0), -1, 0);

    return p == MAP_FAILED ? NULL : p;
}

static void
free_map(struct shadow_map *map)
{
    munmap(map->area, map->area_size);
    atomic_fetch_sub(&n_mappings, 2);
    free(map);
}

/* Returns a map of 'pd' without runs whose area has at least 'size' bytes, or
 * NULL. */
static struct shadow_map *
reserve(struct shadow_pd *pd, uint64_t size, bool exposed)
{
    size_t area_size = MR_PAGE_SIZE;

    if (size > SIZE_MAX / 4) {
        return NULL;
    }
    while (area_size < size) {
        area_size *= 2;
    }
    for (struct shadow_map **mp = &pd->spare_maps; exposed && *mp;
         mp = &(*mp)->next) {
        struct shadow_map *spare = *mp;

        if (spare->area_size == area_size) {
            *mp = spare->next;
            return spare;
        }
    }

    /* What the runs leave of the area, before and after them, counts too. */
    struct shadow_map *map = calloc(1, sizeof *map);
    if (!map || !take_mappings(2)) {
        free(map);
        return NULL;
    }
    *map = (struct shadow_map) {
        .pd = pd, .area = map_zeros(NULL, area_size, PROT_NONE),
        .area_size = area_size, .exposed = exposed,
    };
    if (!map->area) {
        atomic_fetch_sub(&n_mappings, 2);
        free(map);
        return NULL;
    }
    return map;
}

/* Returns the offset of 'run', which is in 'range', in the range's file. */
static uint64_t
file_offset(const struct bus_range *range, const struct shadow_run *run)
{
    return (uint64_t) (range->base - range->file->base)
           + (run->addr - range->addr);
}

/* Maps the runs of 'map' into its area, whose files have pages of at most
 * 'page_size' bytes.  Only a single run may begin or end inside such a page.
 * Sets 'base' to the first run.  Returns 0 or a positive errno. */
static int
map_runs(struct shadow_map *map, const struct bus_map *bus, size_t page_size)
{
    uint8_t *at = map->area + -(uintptr_t) map->area % page_size;

    for (size_t i = 0; i < map->n_runs; i++) {
        const struct shadow_run *run = &map->runs[i];
        const struct bus_range *range = bus_range_at(bus, run->addr);
        uint64_t offset = file_offset(range, run);
        size_t before = offset % page_size;
        size_t size = before + run->size;

        if ((i && before) || (i + 1 < map->n_runs && size % page_size)) {
            return EOPNOTSUPP;
        }
        size += -size % page_size;
        if (mmap(at, size, range->writable ? PROT_READ | PROT_WRITE
                                           : PROT_READ,
                 MAP_SHARED | MAP_FIXED, range->file->fd,
                 (off_t) (offset - before)) == MAP_FAILED) {
            return errno;
        }
        if (!i) {
            map->base = at + before;
        }
        at += size;
    }
    madvise(map->area, map->area_size, MADV_DONTDUMP);
    return 0;
}

/* Returns the largest page size of the files of the 'n' 'runs', or 0 if one of
 * them has no file. */
static size_t
get_page_size(const struct bus_map *bus, const struct shadow_run *runs,
              size_t n)
{
    size_t page_size = MR_PAGE_SIZE;

    for (size_t i = 0; i < n; i++) {
        const struct bus_file *file = bus_range_at(bus, runs[i].addr)->file;

        if (!file) {
            return 0;
        }
        page_size = file->page_size > page_size ? file->page_size : page_size;
    }
    return page_size;
}

/* Returns the size of the largest host pages behind the RAM on 'bus'.  Pages
 * of the guest in larger ones cannot be put side by side. */
size_t
shadow_map_largest_page(const struct bus *bus)
{
    const struct bus_map *map = atomic_load(&bus->map);
    size_t largest = MR_PAGE_SIZE;

    for (size_t i = 0; i < map->n_ranges; i++) {
        const struct bus_file *file = map->ranges[i].file;

        if (file && file->page_size > largest) {
            largest = file->page_size;
        }
    }
    return largest;
}

/* Maps the 'size' > 0 bytes at 'addr' of 'mr', which is of kind MR_PAGES or
 * MR_DMA and covers them, for use in 'pd'.  An 'exposed' map needs writable
 * pages.
 *
 * Returns 0; EFAULT if a page is not on the bus, or is read-only; EOPNOTSUPP
 * if the pages are scattered and the host's are larger; ENOMEM, also near
 * vm.max_map_count. */
int
shadow_map_create(struct shadow_pd *pd, const struct mr *mr, uint64_t addr,
                  uint64_t size, bool exposed, struct shadow_map **mapp)
{
    const struct bus_map *bus = atomic_load(&mr->bus->map);
    size_t n_runs = find_runs(bus, mr, addr, size, exposed, NULL);

    *mapp = NULL;
    if (!n_runs) {
        return EFAULT;
    } else if (!take_mappings(n_runs)) {
        return ENOMEM;
    }
    struct shadow_run *runs = calloc(n_runs, sizeof *runs);
    struct shadow_map *map = NULL;
    size_t page_size = MR_PAGE_SIZE;
    uint64_t first;

    shadow_map_next_run(mr, addr, size, &first);
    if (runs) {
        find_runs(bus, mr, addr, size, exposed, runs);
        page_size = get_page_size(bus, runs, n_runs);
    }
    if (runs && page_size) {
        /* With larger pages: to align the area, and to round both ends. */
        map = reserve(pd, first % MR_PAGE_SIZE + size
                          + 3 * (page_size - MR_PAGE_SIZE), exposed);
    }
    if (!map) {
        atomic_fetch_sub(&n_mappings, n_runs);
        free(runs);
        return page_size ? ENOMEM : EOPNOTSUPP;
    }
    map->runs = runs;
    map->n_runs = n_runs;
    int error = map_runs(map, bus, page_size);
    if (error) {
        shadow_map_destroy(map);
        return error;
    }
    map->base += first % MR_PAGE_SIZE;
    *mapp = map;
    return 0;
}

/* Unmaps the guest's pages of 'map', which is not registered; takes NULL. */
void
shadow_map_destroy(struct shadow_map *map)
{
    if (!map) {
        return;
    }
    atomic_fetch_sub(&n_mappings, map->n_runs);
    free(map->runs);
    map->runs = NULL;
    map->n_runs = 0;
    if (!map->exposed) {
        free_map(map);
        return;
    }
    if (!map_zeros(map->area, map->area_size, PROT_READ | PROT_WRITE)) {
        /* Strict overcommit.  A stale request then ends this process. */
        map_zeros(map->area, map->area_size, PROT_NONE);
    }
    map->next = map->pd->spare_maps;
    map->pd->spare_maps = map;
}

/* Returns whether 'map' has a page in the 'size' bytes at bus address
 * 'addr'. */
bool
shadow_map_overlaps(const struct shadow_map *map, uint64_t addr, uint64_t size)
{
    for (size_t i = 0; i < map->n_runs; i++) {
        const struct shadow_run *run = &map->runs[i];

        if (run->addr - addr < size || addr - run->addr < run->size) {
            return true;
        }
    }
    return false;
}

/* Returns the addresses of the ended maps of 'pd', which has no queue left, to
 * the process. */
void
shadow_map_free_spares(struct shadow_pd *pd)
{
    while (pd->spare_maps) {
        struct shadow_map *map = pd->spare_maps;

        pd->spare_maps = map->next;
        free_map(map);
    }
}
