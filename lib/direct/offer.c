/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The owner's table of regions, and the files behind them.  The device's mutex
 * is held unless a comment says otherwise. */

#include "direct/direct-private.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/complain.h"
#include "base/syscalls.h"
#include "verbs/bus.h"

#define REMOTE_RIGHTS (ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ \
                       | ACCESS_REMOTE_ATOMIC)

#define MAX_LISTED_SIZE ((uint64_t) DIRECT_MAX_PAGES * DIRECT_PAGE_SIZE)

static_assert(DIRECT_PAGE_SIZE == MR_PAGE_SIZE, "page lists");

static uint32_t
index_of(const struct mr *mr)
{
    return (mr->key >> 8) % DIRECT_N_REGIONS;
}

/* 'error' is from describe_memfd() or describe_pages(). */
static enum counters_not_direct
reason_of(int error)
{
    return error == EINVAL || error == EOPNOTSUPP ? NOT_DIRECT_KIND
           : error == ENOSPC ? NOT_DIRECT_LIMIT
           : error == EXDEV ? NOT_DIRECT_FILE : NOT_DIRECT_RESOURCES;
}

/* Files. */

static bool
cannot_shrink(int fd)
{
    int seals = fcntl(fd, F_GET_SEALS);

    return seals >= 0 && seals & F_SEAL_SHRINK;
}

static void
tell_links(struct device *device, uint32_t slot, int fd)
{
    uint32_t serial = device->direct->owner->files[slot].serial;

    LIST_FOR_EACH (struct direct_link, link, node, &device->direct->links) {
        direct_share(device, link, slot, serial, fd);
    }
}

/* Returns the slot of 'ram' or, if that is NULL, of a file that has 'range';
 * failing that a free slot, or 0. */
static uint32_t
find_file(const struct direct_file files[], const struct bus_file *ram,
          const struct memfd_range *range)
{
    uint32_t unused = 0;

    for (uint32_t slot = DIRECT_N_SLOTS - 1; slot >= DIRECT_FIRST_FILE;
         slot--) {
        if (!files[slot].serial) {
            unused = slot;
        } else if (ram ? files[slot].ram == ram
                       : memfd_has(&files[slot].memfd, range)) {
            return slot;
        }
    }
    return unused;
}

/* Shares the file that find_file() looks for, unless it is shared, and stores
 * its slot in '*slotp'.  Returns 0 or an errno. */
static int
share_file(struct device *device, const struct bus_file *ram,
           const struct memfd_range *range, uint32_t *slotp)
{
    struct direct_file *files = device->direct->owner->files;
    uint32_t slot = find_file(files, ram, range);

    if (!slot) {
        return ENOSPC;
    }
    if (!files[slot].serial) {
        struct memfd memfd = { .fd = ram ? ram->fd : -1 };
        int error = !ram ? memfd_open(range, &memfd)
                    : cannot_shrink(ram->fd) ? 0 : EXDEV;
        if (error) {
            return error;
        }
        files[slot].memfd = memfd;
        files[slot].serial = ++device->direct->last_serial;
        atomic_store(&files[slot].ram, ram);
        tell_links(device, slot, memfd.fd);
    }
    *slotp = slot;
    return 0;
}

/* Shares each file that a fast region may be bound to. */
static void
share_ram(struct device *device)
{
    const struct bus_map *map = atomic_load(&device->direct->bus->map);
    const struct bus_file *last = NULL;
    uint32_t slot = 0;

    for (size_t i = 0; i < map->n_ranges; i++) {
        const struct bus_range *range = &map->ranges[i];

        if (range->writable && range->file && range->file != last) {
            last = range->file;
            share_file(device, last, NULL, &slot);
        }
    }
}

static bool
map_has_file(const struct bus_map *map, const struct bus_file *file)
{
    for (size_t i = 0; i < map->n_ranges; i++) {
        if (map->ranges[i].file == file) {
            return true;
        }
    }
    return false;
}

static void
drop_file(struct device *device, uint32_t slot)
{
    struct direct_file *file = &device->direct->owner->files[slot];

    tell_links(device, slot, -1);
    if (!atomic_exchange(&file->ram, NULL)) {
        sys_close(file->memfd.fd);
    }
    file->serial = 0;
}

/* Regions. */

/* Returns the number of pages of 'mr', or 0 if a list cannot hold them. */
static uint64_t
count_pages(const struct mr *mr)
{
    return mr->shift == MR_PAGE_SHIFT && mr->size
           && mr->size <= MAX_LISTED_SIZE - mr->skip
           ? (mr->skip + mr->size + MR_PAGE_SIZE - 1) / MR_PAGE_SIZE : 0;
}

static uint64_t
page_at(const struct mr *mr, uint64_t index)
{
    uint64_t addr = 0;

    mr_run_at(mr, index * MR_PAGE_SIZE, 1, &addr);
    return addr;
}

/* Completes 'entry' for 'mr' of a process.  Returns 0 or an errno. */
static int
describe_memfd(struct device *device, const struct mr *mr,
               struct direct_region *entry)
{
    struct memfd_range range;
    int error = memfd_locate(mr->extents[0].base, mr->size, &range);

    entry->offset = range.start;
    return error ? error : share_file(device, NULL, &range, &entry->slot);
}

/* Has 'map' just lost a page of 'mr'?  Any lock may be held. */
bool
offer_has_lost_page(const struct mr *mr, const struct bus_map *map)
{
    for (uint64_t i = 0; i < count_pages(mr); i++) {
        if (page_at(mr, i) - map->gone_addr < map->gone_size) {
            return true;
        }
    }
    return false;
}

/* Writes the page list and the offset of 'entry' for 'mr', a VM's region.
 * Returns the file that has all its pages, writable, or NULL.  The mutex or a
 * lane is held. */
const struct bus_file *
offer_list_pages(const struct direct_owner *owner, const struct mr *mr,
                 struct direct_region *entry)
{
    const struct bus_map *map = atomic_load(&mr->bus->map);
    uint64_t *list = (void *) ((uint8_t *) owner->table
                               + direct_pages_at(index_of(mr)));
    uint64_t n_pages = count_pages(mr);
    const struct bus_file *file = NULL;
    bool is_scattered = false;

    for (uint64_t i = 0; i < n_pages; i++) {
        uint64_t address = page_at(mr, i);
        const struct bus_range *range = bus_range_at(map, address);

        if (!range || !range->writable || !range->file
            || (i && range->file != file)) {
            return NULL;
        }
        file = range->file;
        list[i] = range->base - file->base + (address - range->addr);
        is_scattered |= list[i] != list[0] + i * MR_PAGE_SIZE;
    }
    entry->offset = mr->skip + (is_scattered ? 0 : list[0]);
    entry->has_pages = is_scattered;
    return file;
}

/* As describe_memfd(), for a VM's region, which must be in one file. */
static int
describe_pages(struct device *device, const struct mr *mr,
               struct direct_region *entry)
{
    const struct bus_file *file = offer_list_pages(device->direct->owner, mr,
                                                   entry);

    return file ? share_file(device, file, NULL, &entry->slot) : EXDEV;
}

/* Completes and opens 'entry', which has its place in a file, for 'mr'.  Any
 * lock may be held. */
void
offer_publish(const struct direct_owner *owner, const struct mr *mr,
              uint32_t access, struct direct_region *entry)
{
    entry->iova = mr->iova;
    entry->size = mr->size;
    entry->serial = owner->files[entry->slot].serial;
    entry->access = access;
    entry->domain = direct_domain(mr->pd);
    atomic_store(&entry->key, mr->key);
}

/* Puts 'region' into the table, if there is a table and it can be there. */
static void
offer(struct device *device, struct direct_mr *region)
{
    struct direct_owner *owner = device->direct->owner;
    const struct mr *mr = region->mr;

    if (!owner || region->is_barred) {
        return;
    }
    struct direct_region *entry = &owner->table->regions[index_of(mr)];
    int error = owner->entries[index_of(mr)] ? ENOSPC
                : mr->fast ? 0
                : mr->bus ? describe_pages(device, mr, entry)
                : describe_memfd(device, mr, entry);
    if (error) {
        device_note_not_direct(device, reason_of(error));
        return;
    }
    owner->entries[index_of(mr)] = region;
    device_count_direct(device, 1);
    if (mr->fast) {
        if (!device->direct->n_fast++) {
            share_ram(device);
        }
        offer_fast_set_entry(region, entry);
    } else {
        region->slot = entry->slot;
        owner->files[region->slot].n_regions++;
        entry->is_fast = false;
        offer_publish(owner, mr, mr->access & REMOTE_RIGHTS, entry);
    }
}

/* Takes 'region' out of the table.  Returns true if copies may still use it;
 * its entry must then not be filled again before offer_await_users(). */
static bool
withdraw(struct device *device, struct direct_mr *region)
{
    struct direct_owner *owner = device->direct->owner;

    if (!region->slot && !region->entry) {
        return false;
    }
    owner->entries[index_of(region->mr)] = NULL;
    device_count_direct(device, -1);
    if (region->entry) {
        offer_fast_set_entry(region, NULL);
        device->direct->n_fast--;
        return false;
    }
    atomic_store(&owner->table->regions[index_of(region->mr)].key, 0);

    /* A VM's next region is in the same file. */
    if (!--owner->files[region->slot].n_regions && !region->mr->bus) {
        drop_file(device, region->slot);
    }
    region->slot = 0;
    return true;
}

/* Returns when no copy that began before the call can reach this endpoint's
 * memory any more, or has complained of a peer that stands still in one.  Any
 * lock may be held. */
void
offer_await_copies(struct device *device)
{
    struct direct_device *direct = device->direct;

    spin_lock(&direct->links_lock);
    LIST_FOR_EACH (struct direct_link, link, node, &direct->links) {
        if (!gate_await_users(link)) {
            device_note_not_direct(device, NOT_DIRECT_STOPPED);
            complain(device->attr.port, "a peer in the direct group has "
                     "stopped during a copy, and may still write one segment "
                     "to memory that was deregistered; kill that peer instead "
                     "of resuming it");
            device_want_control(device);
        }
    }
    spin_unlock(&direct->links_lock);
}

/* Closes the gates of the links that offer_await_copies() has revoked. */
void
offer_shut_revoked(struct device *device)
{
    LIST_FOR_EACH (struct direct_link, link, node, &device->direct->links) {
        if (link->is_revoked && !link->is_shut) {
            link->is_shut = true;
            gate_update_link(link, false);
        }
    }
}

/* Does both. */
void
offer_await_users(struct device *device)
{
    atomic_store(&device->direct->gate_closed, false);
    offer_await_copies(device);
    offer_shut_revoked(device);
}

/* Keeps direct copies away from 'mr', whose atomic operations an HCA is about
 * to execute. */
void
offer_bar(struct mr *mr)
{
    struct device *device = mr->pd->device;

    if (mr->direct) {
        mr->direct->is_barred = true;
        if (withdraw(device, mr->direct)) {
            device_note_not_direct(device, NOT_DIRECT_HCA);
            offer_await_users(device);
        }
    }
}

/* Withdraws the regions that have pages which 'map' has just lost, and the
 * files that nothing needs, which may be about to close. */
static void
withdraw_lost(struct device *device, const struct bus_map *map)
{
    struct direct_device *direct = device->direct;
    bool any = false;

    LIST_FOR_EACH (struct direct_mr, region, node, &direct->regions) {
        if (region->entry) {
            offer_fast_follow_bus(region, map);
        } else if (region->slot && offer_has_lost_page(region->mr, map)) {
            any |= withdraw(device, region);
        }
    }
    for (uint32_t slot = DIRECT_FIRST_FILE; slot < DIRECT_N_SLOTS; slot++) {
        const struct direct_file *file = &direct->owner->files[slot];

        if (file->serial && !file->n_regions
            && !(direct->n_fast && map_has_file(map, file->ram))) {
            drop_file(device, slot);
        }
    }
    if (any) {
        offer_await_users(device);
    }
}

/* Makes the table agree with the bus of a VM. */
void
offer_follow_bus(struct device *device)
{
    struct direct_device *direct = device->direct;
    const struct bus_map *map = direct->bus ? atomic_load(&direct->bus->map)
                                            : NULL;

    if (direct->owner && map && map->serial != direct->bus_serial) {
        direct->bus_serial = map->serial;
        if (map->gone_size) {
            withdraw_lost(device, map);
        }
        if (direct->n_fast) {
            share_ram(device);
        }
    }
}

/* The table. */

/* Makes the table, unless it is there.  Returns 0 or ENOMEM. */
int
offer_start(struct device *device)
{
    struct direct_device *direct = device->direct;

    if (direct->owner) {
        return 0;
    }
    struct direct_owner *owner = calloc(1, sizeof *owner);
    if (!owner) {
        return ENOMEM;
    }
    owner->table_size = device->attach.is_vm
                        ? direct_pages_at(DIRECT_N_REGIONS)
                        : sizeof *owner->table;
    owner->table = direct_make_file(owner->table_size, F_SEAL_FUTURE_WRITE,
                                    &owner->table_fd);
    if (!owner->table) {
        free(owner);
        return ENOMEM;
    }
    owner->table_serial = ++direct->last_serial;
    direct->owner = owner;
    LIST_FOR_EACH (struct direct_mr, region, node, &direct->regions) {
        offer(device, region);
    }
    return 0;
}

/* Frees the table.  There are no links and no regions any more. */
void
offer_stop(struct device *device)
{
    struct direct_owner *owner = device->direct->owner;

    if (owner) {
        munmap(owner->table, owner->table_size);
        close(owner->table_fd);
        free(owner);
    }
}

/* Sends all files to the peer of 'link', which ignores those that it has. */
void
offer_share_all(struct device *device, const struct direct_link *link)
{
    const struct direct_owner *owner = device->direct->owner;

    direct_share(device, link, DIRECT_SLOT_TABLE, owner->table_serial,
                 owner->table_fd);
    direct_share(device, link, DIRECT_SLOT_USERS, link->users_serial,
                 link->users_fd);
    for (uint32_t slot = DIRECT_FIRST_FILE; slot < DIRECT_N_SLOTS; slot++) {
        const struct direct_file *file = &owner->files[slot];

        if (file->serial) {
            direct_share(device, link, slot, file->serial, file->memfd.fd);
        }
    }
}

/* The operations of engine.h on regions.  No lock is held. */

/* Returns whether peers may want direct copies with 'mr'. */
static bool
is_candidate(const struct device *device, const struct mr *mr)
{
    if (device->attach.is_vm) {
        return mr->kind == MR_FAST
               || (mr->kind == MR_PAGES && mr->size
                   && (mr->access & REMOTE_RIGHTS
                       || mr->size >= BYPASS_MIN_REFERENCE));
    }
    return mr->n_extents == 1 && mr->access & REMOTE_RIGHTS
           && atomic_load(&device->direct->in_group);
}

/* A region that cannot be direct is no error. */
int
offer_create_mr(struct mr *mr)
{
    struct device *device = mr->pd->device;

    if (!is_candidate(device, mr)) {
        return 0;
    }
    if (mr->watch.backing & BACKING_PRIVATE) {
        device_note_not_direct(device, NOT_DIRECT_KIND);
    } else if ((mr->direct = calloc(1, sizeof *mr->direct))) {
        mr->direct->mr = mr;
        list_init(&mr->direct->node);
    }
    return 0;
}

void
offer_list_mr(struct mr *mr)
{
    struct device *device = mr->pd->device;
    struct direct_device *direct = device->direct;

    if (!mr->direct) {
        return;
    }
    pthread_mutex_lock(&device->mutex);
    struct direct_mr *old
        = direct->owner ? direct->owner->entries[index_of(mr)] : NULL;
    if (old && old->mr->key == mr->key) {
        withdraw(device, old);  /* See mr_replace(). */
        offer_await_users(device);
    }
    if (mr->bus) {
        direct->bus = mr->bus;
    } else {
        offer_start(device);    /* The program may close its memfd now. */
    }
    list_push_back(&direct->regions, &mr->direct->node);
    offer(device, mr->direct);
    pthread_mutex_unlock(&device->mutex);
}

void
offer_destroy_mr(struct mr *mr)
{
    struct device *device = mr->pd->device;
    struct direct_mr *region = mr->direct;

    if (!region) {
        return;
    }
    pthread_mutex_lock(&device->mutex);
    if (withdraw(device, region)) {
        offer_await_users(device);
    }
    list_remove(&region->node);
    pthread_mutex_unlock(&device->mutex);
    mr->direct = NULL;
    free(region);
}
