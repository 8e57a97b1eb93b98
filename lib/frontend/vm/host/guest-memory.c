/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/host/guest-memory.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/list.h"
#include "frontend/vm/abi.h"
#include "frontend/vm/base/vm-rcu.h"
#include "frontend/vm/host/vfio-user-msg.h"
#include "verbs/device.h"

static size_t
map_size(size_t n_ranges)
{
    return sizeof(struct bus_map) + n_ranges * sizeof(struct bus_range);
}

/* Returns an empty map with room for 'n_ranges', or NULL. */
static struct bus_map *
alloc_map(size_t n_ranges)
{
    struct bus_map *map = malloc(map_size(n_ranges));

    if (map) {
        *map = (struct bus_map) { .n_ranges = 0 };
    }
    return map;
}

/* Makes 'memory' empty.  Returns 0 or ENOMEM. */
int
guest_memory_init(struct guest_memory *memory)
{
    memory->all = alloc_map(0);
    memory->empty = alloc_map(0);
    atomic_store(&memory->bus.map, memory->empty);
    return memory->all && memory->empty ? 0 : ENOMEM;
}

/* Leaves the file's mapping to 'kept', which may be NULL. */
static void
close_file(struct guest_file *file, struct ram_mappings *kept)
{
    const struct ram_mapping mapping = {
        atomic_exchange(&file->base, NULL), file->size, file->st_dev,
        file->st_ino, file->writable,
    };

    if (mapping.base) {
        ram_mappings_put(kept, &mapping);
        close(file->shared.fd);
        munmap(file->shared.dirty, guest_file_dirty_size(file));
    }
}

/* No thread reads the bus any more.  The mapping of a file that has shrunk is
 * only zeros, and of no use to a successor. */
void
guest_memory_uninit(struct guest_memory *memory)
{
    for (size_t i = 0; i < GUEST_MEMORY_MAX_FILES; i++) {
        close_file(&memory->files[i], memory->shrunk ? NULL : memory->kept);
    }
    if (memory->bus.map != memory->empty) {
        free((void *) memory->bus.map);
    }
    free(memory->all);
    free(memory->empty);
}

/* Returns the file whose mapping contains 'p', or NULL. */
static struct guest_file *
file_at(struct guest_memory *memory, const void *p)
{
    for (size_t i = 0; i < GUEST_MEMORY_MAX_FILES; i++) {
        struct guest_file *file = &memory->files[i];
        const uint8_t *base = atomic_load(&file->base);

        if (base && (uintptr_t) p - (uintptr_t) base < file->size) {
            return file;
        }
    }
    return NULL;
}

/* Returns the file of 'range', or NULL. */
struct guest_file *
guest_file_of(const struct bus_range *range)
{
    return range->file ? LIST_ELEMENT(range->file, struct guest_file, shared)
                       : NULL;
}

static enum ram_sharing
sharing_of(const struct bus_range *range)
{
    return range->file ? guest_file_of(range)->sharing : RAM_PRIVATE;
}

/* Returns the size of the pages in which the file 'fd' can be mapped. */
static size_t
get_page_size(int fd)
{
    struct statfs fs;

    return !fstatfs(fd, &fs) && (uint32_t) fs.f_type == HUGETLBFS_MAGIC
           ? (size_t) fs.f_bsize : (size_t) getpagesize();
}

/* Finds or makes a mapping of the file 'fd' that reaches up to 'end'.  Returns
 * it, one of the 'n' 'files', or NULL with errno set. */
static struct guest_file *
open_file(struct guest_file files[], size_t n, int fd, uint64_t end,
          bool writable, struct ram_mappings *kept)
{
    struct guest_file *unused = NULL;
    struct stat st;

    if (fstat(fd, &st) || !S_ISREG(st.st_mode)
        || end > (uint64_t) st.st_size) {
        errno = EINVAL;
        return NULL;
    }
    for (size_t i = 0; i < n; i++) {
        struct guest_file *file = &files[i];

        if (!file->base) {
            unused = unused ? unused : file;
        } else if (file->st_dev == st.st_dev && file->st_ino == st.st_ino
                   && file->size >= end && (file->writable || !writable)) {
            return file;
        }
    }
    if (!unused) {
        errno = ENOSPC;
        return NULL;
    }

    void *base = ram_mappings_take(kept, &(struct ram_mapping) {
        NULL, st.st_size, st.st_dev, st.st_ino, writable,
    }, fd);
    if (base == MAP_FAILED) {
        return NULL;
    }
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (copy < 0) {
        munmap(base, st.st_size);
        errno = EMFILE;
        return NULL;
    }

    /* These pages cost nothing until writes are tracked. */
    unused->size = st.st_size;
    void *dirty = mmap(NULL, guest_file_dirty_size(unused),
                       PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (dirty == MAP_FAILED) {
        munmap(base, st.st_size);
        close(copy);
        errno = ENOMEM;
        return NULL;
    }
    madvise(base, st.st_size, MADV_DONTDUMP);
    unused->shared = (struct bus_file) {
        copy, base, get_page_size(fd), dirty,
    };
    unused->st_dev = st.st_dev;
    unused->st_ino = st.st_ino;
    unused->writable = writable;
    atomic_store(&unused->base, base);
    return unused;
}

/* Maps the file 'fd', which stays the caller's, as the entry 'index' of
 * 'files', unless it is that already.  Returns 0 or a positive errno. */
int
guest_memory_open_at(struct guest_memory *memory, size_t index, int fd,
                     bool writable)
{
    return open_file(&memory->files[index], 1, fd, 0, writable, memory->kept)
           ? 0 : errno;
}

/* Returns the bytes of the guest's RAM, with what virtio-mem may yet plug. */
uint64_t
guest_memory_size(const struct guest_memory *memory)
{
    uint64_t size = 0;

    for (size_t i = 0; i < GUEST_MEMORY_MAX_FILES; i++) {
        const struct guest_file *file = &memory->files[i];

        size += file->base && file->writable ? file->size : 0;
    }
    return size;
}

/* Returns the index of the first range of 'map' that ends after 'addr'. */
static size_t
first_after(const struct bus_map *map, uint64_t addr)
{
    size_t low = 0;
    size_t high = map->n_ranges;

    while (low < high) {
        size_t mid = low + (high - low) / 2;

        if (map->ranges[mid].addr + map->ranges[mid].size > addr) {
            high = mid;
        } else {
            low = mid + 1;
        }
    }
    return low;
}

static void
append_range(struct bus_map *map, const struct bus_range *range)
{
    map->ranges[map->n_ranges++] = *range;
    map->size += range->size;
    if (map->tracked) {
        return;
    }
    if (range->writable && range->size > map->largest[0].size) {
        map->largest[1] = map->largest[0];
        map->largest[0] = *range;
    } else if (range->writable && range->size > map->largest[1].size) {
        map->largest[1] = *range;
    }
}

/* Gives the bus the ranges that the device may access now; without memory for
 * that, none.  It has lost at most the 'gone_size' bytes at 'gone_addr'.
 * Returns when no thread of 'device' uses the previous map or a pointer that
 * it gave. */
static void
publish(struct guest_memory *memory, struct device *device, uint64_t gone_addr,
        uint64_t gone_size)
{
    const struct bus_map *old = memory->bus.map;
    const struct bus_map *all = memory->all;
    struct bus_map *map = memory->master ? alloc_map(all->n_ranges) : NULL;

    if (map) {
        map->tracked = memory->tracked;
        for (size_t i = 0; i < all->n_ranges; i++) {
            if (sharing_of(&all->ranges[i]) == RAM_SHARED) {
                append_range(map, &all->ranges[i]);
            }
        }
    } else if (old == memory->empty) {
        return;
    } else {
        map = memory->empty;
        gone_addr = 0;
        gone_size = UINT64_MAX;
    }
    map->serial = old->serial + 1;
    map->gone_addr = gone_addr;
    map->gone_size = gone_size;

    /* Release: pairs with the load in bus_piece_at(). */
    atomic_store_explicit(&memory->bus.map, map, memory_order_release);
    vm_rcu_synchronize();
    device_quiesce(device);
    if (old != memory->empty) {
        free((void *) old);
    }
}

/* Follows Bus Master Enable.  Once it is clear, no thread of 'device', no HCA
 * and no direct peer accesses the guest's memory. */
void
guest_memory_set_master(struct guest_memory *memory, struct device *device,
                        bool master)
{
    memory->master = master;
    publish(memory, device, 0, 0);
}

/* Begins to mark the pages that the threads of 'device' write, or ends that
 * and forgets the marks. */
void
guest_memory_track(struct guest_memory *memory, struct device *device, bool on)
{
    memory->tracked = on;
    publish(memory, device, 0, 0);
    for (size_t i = 0; i < GUEST_MEMORY_MAX_FILES && !on; i++) {
        const struct guest_file *file = &memory->files[i];

        if (file->base) {
            madvise(file->shared.dirty, guest_file_dirty_size(file),
                    MADV_DONTNEED);
        }
    }
}

/* Adds the range 'guest' of 'fd', which stays the caller's.  ROM and RAM
 * without a file come with -1.  Calls 'look_up' with 'aux' for a new file.
 *
 * Returns 0; EINVAL for a range that is not whole pages of a regular file;
 * EEXIST if it overlaps another; ENOSPC at the limits; or mmap()'s error. */
int
guest_memory_map(struct guest_memory *memory, struct device *device,
                 const struct vfu_dma_map *guest, int fd,
                 enum ram_sharing (*look_up)(void *aux, int fd), void *aux)
{
    const uint64_t addr = guest->addr;
    const uint64_t size = guest->size;
    const uint64_t offset = guest->offset;
    struct bus_range range = { .addr = addr, .size = size,
                               .writable = guest->flags & VFU_DMA_WRITE };
    struct bus_map *all = memory->all;

    if (!size || addr + size < addr || offset + size < offset
        || (addr | size | offset) % ABI_PAGE_SIZE) {
        return EINVAL;
    }
    size_t at = first_after(all, addr);
    if (at < all->n_ranges && all->ranges[at].addr < addr + size) {
        return EEXIST;
    }
    if (all->n_ranges >= GUEST_MEMORY_MAX_RANGES) {
        return ENOSPC;
    }
    all = realloc(all, map_size(all->n_ranges + 1));
    if (!all) {
        return ENOMEM;
    }
    memory->all = all;

    if (fd >= 0) {
        struct guest_file *file = open_file(memory->files,
                                            GUEST_MEMORY_MAX_FILES, fd,
                                            offset + size, range.writable,
                                            memory->kept);
        if (!file) {
            return errno;
        }
        if (!file->n_ranges++) {
            file->sharing = file->st_dev == memory->proven_dev
                            && file->st_ino == memory->proven_ino
                            ? RAM_SHARED : look_up(aux, fd);
        }
        range.base = file->base + offset;
        range.file = &file->shared;
    }
    memmove(all->ranges + at + 1, all->ranges + at,
            (all->n_ranges++ - at) * sizeof all->ranges[0]);
    all->ranges[at] = range;
    memory->changed(memory, &range, true);
    publish(memory, device, 0, 0);
    return 0;
}

/* Removes the ranges inside the 'size' bytes at 'addr'.  On return no thread
 * accesses them, and no HCA has them pinned.
 *
 * Returns 0, or EINVAL if a range would be cut. */
int
guest_memory_unmap(struct guest_memory *memory, struct device *device,
                   uint64_t addr, uint64_t size)
{
    struct bus_map *all = memory->all;
    uint64_t end = addr + size < addr ? UINT64_MAX : addr + size;
    size_t first = first_after(all, addr);
    size_t last = first_after(all, end);

    if ((first < all->n_ranges && all->ranges[first].addr < addr)
        || (last < all->n_ranges && all->ranges[last].addr < end)) {
        return EINVAL;
    }
    if (first == last) {
        return 0;
    }
    for (size_t i = first; i < last; i++) {
        if (all->ranges[i].file) {
            guest_file_of(&all->ranges[i])->n_ranges--;
        }
        memory->changed(memory, &all->ranges[i], false);
    }
    memmove(all->ranges + first, all->ranges + last,
            (all->n_ranges - last) * sizeof all->ranges[0]);
    all->n_ranges -= last - first;
    publish(memory, device, addr, end - addr);

    for (size_t i = 0; i < GUEST_MEMORY_MAX_FILES; i++) {
        if (memory->files[i].base && !memory->files[i].n_ranges) {
            close_file(&memory->files[i], NULL);
        }
    }
    return 0;
}

/* The guest has just stored a byte other than zero at 'addr'.  If the file
 * there has one too, it is taken for shared. */
void
guest_memory_prove(struct guest_memory *memory, struct device *device,
                   uint64_t addr)
{
    const struct bus_range *range = bus_range_at(memory->all, addr);

    if (memory->master && range && sharing_of(range) == RAM_UNKNOWN
        && range->base[addr - range->addr]) {
        struct guest_file *file = guest_file_of(range);

        file->sharing = RAM_SHARED;
        memory->proven_dev = file->st_dev;
        memory->proven_ino = file->st_ino;
        publish(memory, device, 0, 0);
    }
}

/* Returns true if the guest has RAM at 'addr' that is not known to be shared,
 * and then stores what is known of it in '*sharingp'. */
bool
guest_memory_is_withheld(const struct guest_memory *memory, uint64_t addr,
                         enum ram_sharing *sharingp)
{
    const struct bus_range *range = bus_range_at(memory->all, addr);

    *sharingp = range && range->writable ? sharing_of(range) : RAM_SHARED;
    return *sharingp != RAM_SHARED;
}

static bool
put_zeros(uintptr_t addr, size_t size)
{
    return mmap((void *) addr, size, PROT_READ | PROT_WRITE,
                MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
                -1, 0) != MAP_FAILED;
}

/* Path hca maps the guest's files a second time (hca/memory/shadow-map.h).  If
 * one of them has shrunk, puts zeros in the place of the page at 'p'. */
static bool
replace_page(struct guest_memory *memory, uintptr_t p)
{
    for (size_t i = 0; i < GUEST_MEMORY_MAX_FILES; i++) {
        const struct guest_file *file = &memory->files[i];
        struct stat st;

        if (atomic_load(&file->base) && !fstat(file->shared.fd, &st)
            && (uint64_t) st.st_size < file->size) {
            size_t size = file->shared.page_size;

            return put_zeros(p - p % size, size);
        }
    }
    return false;
}

/* Handles SIGBUS at 'p'.  If a file of the guest has shrunk, puts zeros in its
 * place, so that the access can finish, and returns true.
 * Async-signal-safe. */
bool
guest_memory_fault(struct guest_memory *memory, const void *p)
{
    struct guest_file *file = file_at(memory, p);

    if (file ? !put_zeros((uintptr_t) file->base, file->size)
             : !replace_page(memory, (uintptr_t) p)) {
        return false;
    }
    atomic_store(&memory->shrunk, true);
    return true;
}

/* Copies 'size' bytes at 'addr' to 'dst'.  Returns false if some of them are
 * not mapped. */
bool
guest_memory_read(const struct bus *bus, uint64_t addr, void *dst, size_t size)
{
    for (size_t done = 0; done < size;) {
        uint8_t *base = NULL;
        size_t n = bus_piece_at(bus, addr + done, size - done, false, &base);

        if (!n) {
            return false;
        }
        memcpy((uint8_t *) dst + done, base, n);
        done += n;
    }
    /* The compiler must use the copy, and not read the guest's again. */
    atomic_signal_fence(memory_order_seq_cst);
    return true;
}

/* Copies 'size' bytes from 'src' to 'addr'.  Returns false if some of them are
 * not mapped for writing. */
bool
guest_memory_write(const struct bus *bus, uint64_t addr, const void *src,
                   size_t size)
{
    for (size_t done = 0; done < size;) {
        uint8_t *base = NULL;
        size_t n = bus_piece_at(bus, addr + done, size - done, true, &base);

        if (!n) {
            return false;
        }
        memcpy(base, (const uint8_t *) src + done, n);
        done += n;
    }
    return true;
}

/* Copies the first 'n_pages' <= ABI_MAX_PAGES addresses of the page directory
 * at 'directory' to 'pages'.  Returns false if a table is not mapped or an
 * address is not a page's.  A page that is not on the bus counts as a miss
 * now, since rings and HCAs do not report theirs. */
bool
guest_memory_read_pages(const struct bus *bus, uint64_t directory,
                        uint32_t n_pages, uint64_t pages[])
{
    uint64_t all_bits = 0;

    for (uint32_t i = 0; i < n_pages; i += ABI_TABLE_PAGES) {
        size_t n = n_pages - i < ABI_TABLE_PAGES ? n_pages - i
                                                 : ABI_TABLE_PAGES;
        uint64_t entry = directory + i / ABI_TABLE_PAGES * sizeof(uint64_t);
        uint64_t table = 0;

        if (!guest_memory_read(bus, entry, &table, sizeof table)
            || !guest_memory_read(bus, table, pages + i, n * sizeof *pages)) {
            return false;
        }
    }
    for (uint32_t i = 0; i < n_pages; i++) {
        all_bits |= pages[i];
        if (!bus_find(bus, pages[i], false)) {
            bus->missed(bus, pages[i]);
        }
    }
    return all_bits % ABI_PAGE_SIZE == 0;
}
