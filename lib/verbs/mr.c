/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/mr.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "verbs/bus.h"
#include "verbs/device-private.h"
#include "verbs/mr-private.h"
#include "verbs/wr.h"
#include "wire/counters.h"

/* Least size of the extents between a region's first and last. */
#define MR_MIN_EXTENT 4096

/* Most pages of a fast region.  A registration copies them under a lane. */
#define MR_MAX_FAST_PAGES 65536

/* Makes a protection domain.  Returns 0, EIO or ENOMEM. */
int
pd_alloc(struct device *device, void *aux, struct pd **pdp)
{
    *pdp = NULL;
    if (!device_usable(device)) {
        return EIO;
    }
    struct pd *pd = calloc(1, sizeof *pd);
    if (!pd) {
        return ENOMEM;
    }
    pd->device = device;
    pd->serial = atomic_fetch_add(&device->last_pd_serial, 1);
    pd->aux = aux;
    *pdp = pd;
    return 0;
}

/* Frees 'pd'; takes NULL.  Returns 0, or EBUSY if something is in it. */
int
pd_dealloc(struct pd *pd)
{
    if (!pd) {
        return 0;
    }
    if (!device_usable(pd->device)) {
        return EIO;
    }
    if (atomic_load(&pd->n_users)) {
        return EBUSY;
    }
    int error = 0;
    ENGINES_TRY(error, pd->device, objects.pd_destroy, pd);
    if (!error) {
        free(pd);
    }
    return error;
}

static int
sum_extents(const struct mr_extent *extents, size_t n, uint64_t *sizep)
{
    uint64_t size = 0;

    for (size_t i = 0; i < n; i++) {
        bool inner = i && i + 1 < n;
        uint64_t sum = size + extents[i].size;
        if (!extents[i].size || sum < size
            || (inner && extents[i].size < MR_MIN_EXTENT)
            || (uintptr_t) extents[i].base + extents[i].size
               < (uintptr_t) extents[i].base) {
            return EINVAL;
        }
        size = sum;
    }
    *sizep = size;
    return 0;
}

/* Returns log2 of the size that all of the 'n' > 1 extents have, the first
 * and the last at most, or 0 if there is none. */
static uint8_t
common_shift(const struct mr_extent *extents, size_t n)
{
    size_t first = extents[0].size, last = extents[n - 1].size;
    size_t most = first > last ? first : last;
    uint8_t shift = 1;

    while (shift < 63 && UINT64_C(1) << shift < most) {
        shift++;
    }
    for (size_t i = 1; i + 1 < n; i++) {
        if (i == 1) {
            while (shift < 63 && UINT64_C(1) << shift < extents[i].size) {
                shift++;
            }
        }
        if (extents[i].size != UINT64_C(1) << shift) {
            return 0;
        }
    }
    return shift;
}

/* Copies the 'n' extents at 'src' to 'dst', those as one that follow upon
 * each other in memory.  Returns how many are left. */
static size_t
merge_extents(struct mr_extent *dst, const struct mr_extent *src, size_t n)
{
    size_t m = 0;

    for (size_t i = 0; i < n; i++) {
        if (m && dst[m - 1].base + dst[m - 1].size == src[i].base) {
            dst[m - 1].size += src[i].size;
        } else {
            dst[m++] = src[i];
        }
    }
    return m;
}

/* Gives 'mr' its extents, in a form in which they are found fast.  There is
 * room for 'n' of them, and for as many 'ends' behind. */
static void
init_extents(struct mr *mr, const struct mr_extent *extents, size_t n)
{
    uint64_t *ends = (uint64_t *) (void *) (mr->extents + n);
    uint64_t end = 0;

    mr->n_extents = merge_extents(mr->extents, extents, n);
    if (mr->n_extents < 2) {
        return;
    }
    mr->shift = common_shift(extents, n);
    if (mr->shift) {
        /* Pages: better many that are found by a shift. */
        memcpy(mr->extents, extents, n * sizeof mr->extents[0]);
        mr->n_extents = n;
        mr->skip = (UINT64_C(1) << mr->shift) - extents[0].size;
        return;
    }
    for (size_t i = 0; i < mr->n_extents; i++) {
        end += mr->extents[i].size;
        ends[i] = end;
    }
    mr->ends = ends;
}

/* Returns the rest of the extent of 'mr', which has several, from the byte at
 * 'offset' on. */
static struct mr_extent
extent_at(const struct mr *mr, uint64_t offset)
{
    size_t low = 0;

    if (mr->shift) {
        uint64_t at = offset + mr->skip;
        low = at >> mr->shift;
        offset = low ? at & ((UINT64_C(1) << mr->shift) - 1) : offset;
    } else {
        for (size_t high = mr->n_extents - 1; low < high; ) {
            size_t mid = low + (high - low) / 2;
            if (mr->ends[mid] > offset) {
                high = mid;
            } else {
                low = mid + 1;
            }
        }
        offset -= low ? mr->ends[low - 1] : 0;
    }
    return (struct mr_extent) { mr->extents[low].base + offset,
                                mr->extents[low].size - offset };
}

/* Counts the runs of the 'n_pages' 'pages', and stores them unless 'runs' is
 * NULL. */
size_t
mr_find_runs(const uint64_t *pages, size_t n_pages, struct mr_run *runs)
{
    size_t n = 0;

    for (size_t first = 0, i = 1; i <= n_pages; i++) {
        if (i == n_pages || pages[i] != pages[i - 1] + MR_PAGE_SIZE) {
            if (runs) {
                runs[n] = (struct mr_run) { pages[first], i * MR_PAGE_SIZE };
            }
            first = i;
            n++;
        }
    }
    return n;
}

static uint64_t
search_runs(const struct mr *mr, uint64_t at, uint64_t *addrp)
{
    size_t low = 0;

    for (size_t high = mr->n_runs - 1; low < high; ) {
        size_t mid = low + (high - low) / 2;

        if (mr->runs[mid].end > at) {
            high = mid;
        } else {
            low = mid + 1;
        }
    }
    *addrp = mr->runs[low].addr + (at - (low ? mr->runs[low - 1].end : 0));
    return mr->runs[low].end - at;
}

/* Returns how many of 'length' > 0 bytes of 'mr', which is of kind MR_PAGES
 * and has them, are adjacent on the bus.  They begin 'at' bytes behind the
 * start of its first page.  Stores the first one's bus address in '*addrp'. */
uint64_t
mr_run_at(const struct mr *mr, uint64_t at, uint64_t length, uint64_t *addrp)
{
    uint64_t page_size = UINT64_C(1) << mr->shift;
    uint64_t run = page_size - (at & (page_size - 1));

    if (mr->runs) {
        run = search_runs(mr, at, addrp);
    } else {
        const uint64_t *page = &mr->pages[at >> mr->shift];

        *addrp = *page + (page_size - run);

        /* While 'run' < 'length' the region has another page. */
        for (; run < length && page[1] == page[0] + page_size; page++) {
            run += page_size;
        }
    }
    return run < length ? run : length;
}

/* As mr_scattered_piece(), for MR_PAGES.  The piece is a run of pages that are
 * adjacent on the bus, within one range of the bus. */
static struct mr_extent
run_at(const struct mr *mr, uint64_t offset, size_t length, bool write)
{
    uint8_t *base = NULL;
    uint64_t addr = 0;
    uint64_t run = mr_run_at(mr, offset + mr->skip, length, &addr);
    size_t size = bus_piece_at(mr->bus, addr, run, write, &base);

    return (struct mr_extent) { base, size };
}

/* The part of mr_piece_at() for regions that are not one plain extent.
 * 'offset' counts from the start of 'mr'. */
PV_FLATTEN struct mr_extent
mr_scattered_piece(const struct mr *mr, uint64_t offset, size_t length,
                   bool write)
{
    struct mr_extent piece = { NULL, 0 };

    if (mr->kind == MR_PAGES) {
        piece = run_at(mr, offset, length, write);
    } else if (mr->kind == MR_DMA) {
        piece.size = bus_piece_at(mr->bus, offset, length, write, &piece.base);
    } else if (mr->n_extents == 1) {
        piece.base = mr->extents[0].base + offset;
        piece.size = watch_allows(&mr->watch, piece.base, length, write)
                     ? length : 0;
    } else if (mr->n_extents) {
        piece = extent_at(mr, offset);
        piece.size = length < piece.size ? length : piece.size;
    }
    if (write && mr->bus) {
        bus_map_ahead(piece.base, piece.size);
    }
    return piece;
}

const struct mr mr_none;

/* Returns the region with 'key', which the held 'lane' caches from now on, or
 * 'mr_none' if the key is not an ordinary region's. */
const struct mr *
mr_cache(struct lane *lane, uint32_t key)
{
    const struct mr *mr = mr_lookup(lane->device, key);

    if (!mr || mr->is_window || mr->kind == MR_FAST) {
        return &mr_none;
    }
    lane->mrs[(key >> 8) % LANE_N_MRS] = mr;
    return mr;
}

/* Returns whether the 'n_pages' pages of 2**'shift' bytes at 'pages' are
 * aligned and cover 'size' bytes that start at the offset that 'iova' has in
 * its page. */
bool
mr_pages_are_valid(const uint64_t *pages, size_t n_pages, unsigned int shift,
                   uint64_t iova, uint64_t size)
{
    uint64_t mask = (UINT64_C(1) << shift) - 1;

    return iova + size >= iova
           && (!size || ((iova & mask) + size - 1) >> shift < n_pages)
           && mr_pages_are_aligned(pages, n_pages, shift);
}

/* Are the 'n_pages' addresses at 'pages' multiples of 2**'shift'? */
bool
mr_pages_are_aligned(const uint64_t *pages, size_t n_pages, unsigned int shift)
{
    uint64_t mask = (UINT64_C(1) << shift) - 1;

    for (size_t i = 0; i < n_pages; i++) {
        if (pages[i] & mask) {
            return false;
        }
    }
    return true;
}

/* Returns a region with the members that all kinds take from 'args', followed
 * by room for 'n' elements of 'size' bytes; or NULL. */
static struct mr *
alloc_mr(const struct mr_args *args, size_t n, size_t size)
{
    struct mr *mr = n <= SIZE_MAX / 64 ? malloc(sizeof *mr + n * size) : NULL;

    if (mr) {
        *mr = (struct mr) { .pd = args->pd, .iova = args->iova,
                            .access = args->access, .key = args->key,
                            .aux = args->aux, .replaces = args->replaces,
                            .kind = args->kind, .bus = args->bus };
    }
    if (args->bus) {
        args->pd->device->bus = args->bus;
    }
    if (args->kind == MR_DMA || args->kind == MR_FAST) {
        args->pd->is_kernels = true;
    }
    return mr;
}

/* Starts the watch of 'mr', which has one extent.  Returns 0 or ENOMEM. */
static int
watch_mr(struct mr *mr)
{
    int why = 0;

    atomic_store(&mr->watch.flags, WATCH_PLAIN);

    int error = watch_start(&mr->watch, mr->extents[0].base, mr->size, &why);
    if (why) {
        device_note_unwatched(mr->pd->device, why);
    }
    return error;
}

static int
create_extents_mr(const struct mr_args *args, struct mr **mrp)
{
    size_t n = args->n_extents;
    uint64_t size;

    if (sum_extents(args->extents, n, &size)
        || args->iova + size < args->iova) {
        return EINVAL;
    }
    struct mr *mr = alloc_mr(args, n,
                             sizeof mr->extents[0] + sizeof mr->ends[0]);
    if (!mr) {
        return ENOMEM;
    }
    mr->size = size;
    init_extents(mr, args->extents, n);
    if (mr->n_extents == 1 && watch_mr(mr)) {
        free(mr);
        return ENOMEM;
    }
    *mrp = mr;
    return 0;
}

/* As mr_pages_are_valid(), for the runs of 'mr'. */
static bool
runs_are_valid(const struct mr *mr)
{
    uint64_t end = 0;

    for (const struct mr_run *r = mr->runs; r < &mr->runs[mr->n_runs]; r++) {
        if ((r->addr | r->end) % MR_PAGE_SIZE || r->end <= end) {
            return false;
        }
        end = r->end;
    }
    return mr->iova + mr->size >= mr->iova && mr->size <= end - mr->skip;
}

static int
create_pages_mr(const struct mr_args *args, struct mr **mrp)
{
    size_t n = args->n_runs ? args->n_runs : args->n_pages;
    size_t size = args->n_runs ? sizeof *args->runs : sizeof *args->pages;
    struct mr *mr = alloc_mr(args, n, size);

    if (!mr) {
        return ENOMEM;
    }
    mr->size = args->size;
    mr->shift = MR_PAGE_SHIFT;
    mr->skip = args->iova % MR_PAGE_SIZE;
    if (args->n_runs) {
        mr->runs = memcpy(mr->extents, args->runs, n * size);
        mr->n_runs = n;
    } else if (n) {
        mr->pages = memcpy(mr->extents, args->pages, n * size);
    }
    if (mr->runs ? !runs_are_valid(mr)
                 : !mr_pages_are_valid(mr->pages, n, MR_PAGE_SHIFT, mr->iova,
                                       mr->size)) {
        free(mr);
        return EINVAL;
    }
    *mrp = mr;
    return 0;
}

static int
create_dma_mr(const struct mr_args *args, struct mr **mrp)
{
    /* A window would give the peer the rights that are refused here. */
    if (args->access & (ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ
                        | ACCESS_REMOTE_ATOMIC | ACCESS_MW_BIND)) {
        return EINVAL;
    }
    struct mr *mr = alloc_mr(args, 0, 0);
    if (!mr) {
        return ENOMEM;
    }
    mr->iova = 0;
    mr->size = UINT64_MAX;
    *mrp = mr;
    return 0;
}

static int
create_fast_mr(const struct mr_args *args, struct mr **mrp)
{
    if (args->n_pages > MR_MAX_FAST_PAGES) {
        return EINVAL;
    }
    struct mr *mr = alloc_mr(args, 0, 0);
    if (!mr) {
        return ENOMEM;
    }
    mr->access = 0;
    mr->fast = mr_fast_create(mr, args->n_pages);
    if (!mr->fast) {
        free(mr);
        return ENOMEM;
    }
    *mrp = mr;
    return 0;
}

static int
prepare_mr(const struct mr_args *args, struct mr **mrp)
{
    const uint32_t remote = ACCESS_REMOTE_WRITE | ACCESS_REMOTE_ATOMIC;

    if (!device_usable(args->pd->device)) {
        return EIO;
    }
    if ((args->kind != MR_EXTENTS && !args->bus)
        || (args->kind != MR_FAST && args->access & remote
            && !(args->access & ACCESS_LOCAL_WRITE))) {
        return EINVAL;
    }
    int error = args->kind == MR_EXTENTS ? create_extents_mr(args, mrp)
                : args->kind == MR_PAGES ? create_pages_mr(args, mrp)
                : args->kind == MR_DMA ? create_dma_mr(args, mrp)
                : args->kind == MR_FAST ? create_fast_mr(args, mrp) : EINVAL;
    if (!error) {
        atomic_fetch_add(&args->pd->n_users, 1);
    }
    return error;
}

/* Returns the bytes that 'mr' adds to the port's counters. */
static uint64_t
counted_size(const struct mr *mr)
{
    return mr->kind == MR_DMA ? 0 : mr->size;
}

/* Puts 'mr' in the place of the region that it replaces.  The keys' lock is
 * held.  Returns as mr_replace(). */
static int
take_place(struct id_table *keys, struct mr *mr)
{
    const struct mr *old = mr->replaces;

    if (old->n_windows) {
        return EBUSY;
    } else if (old->told || atomic_load(&old->shadows)) {
        return EXDEV;
    }
    mr->replaces = NULL;
    id_table_replace(keys, mr->key >> 8, mr);
    return 0;
}

/* Makes the region known by its key. */
static int
finish_mr(struct control_op *op)
{
    struct mr *mr = op->object;
    struct device *device = mr->pd->device;

    spin_lock(&device->keys_lock);
    int error = mr->replaces ? take_place(&device->keys, mr)
                : mr->key ? id_table_add_key(&device->keys, mr->key, mr)
                : id_table_add(&device->keys, mr, &mr->key);
    spin_unlock(&device->keys_lock);
    if (error) {
        return error == ENOSPC ? ENOMEM : error;
    }
    device_count_mr(device, counted_size(mr), true);
    ENGINES_CALL(device, objects.mr_listed, mr);
    return 0;
}

static void
abandon_mr(struct control_op *op)
{
    struct mr *mr = op->object;
    ENGINES_CALL(mr->pd->device, objects.mr_destroy, mr);
    atomic_fetch_sub(&mr->pd->n_users, 1);
    mr_fast_destroy(mr->fast);
    watch_stop(&mr->watch);
    free(mr);
}

/* Registers a region as '*args' (copied) has it.  The region, or an error as
 * of mr_reg(), goes to op->done().  EINVAL is also for pages that are
 * unaligned or too few, and for remote rights on MR_DMA. */
void
mr_reg_async(const struct mr_args *args, struct control_op *op)
{
    struct mr *mr;
    int error = prepare_mr(args, &mr);

    if (error) {
        op->done(op, error, NULL);
        return;
    }
    op->kind = PORT_LEASE_MR;
    op->id = 0;
    op->object = mr;
    op->finish = finish_mr;
    op->abandon = abandon_mr;
    ENGINES_TRY(error, args->pd->device, objects.mr_create, mr);
    if (error) {
        abandon_mr(op);
        op->done(op, error, NULL);
        return;
    }
    control_submit(args->pd->device, op);
}

static void
start_mr(struct control_op *op, const void *args)
{
    mr_reg_async(args, op);
}

/* Registers the 'n_extents' pieces at 'extents' (copied), which users name by
 * addresses from 'iova' on, with rights 'access'.  No extents make an empty
 * region.  'key' is the key to have, or 0 for one of the table's choice.
 *
 * Returns 0; EINVAL for extents that wrap around or are too small, or for
 * remote write or atomic rights without the local one (IBTA 10.6.3.1);
 * EEXIST if another region has 'key''s index; ENOMEM, also at the port's
 * limit; EAGAIN when the agent does not answer; EIO; EDEADLK from the
 * device's own thread. */
int
mr_reg(struct pd *pd, const struct mr_extent *extents, size_t n_extents,
       uint64_t iova, uint32_t access, uint32_t key, void *aux,
       struct mr **mrp)
{
    const struct mr_args args = {
        .pd = pd, .extents = extents, .n_extents = n_extents, .iova = iova,
        .access = access, .key = key, .aux = aux,
    };
    void *object;
    int error = control_wait(pd->device, start_mr, &args, &object);

    *mrp = object;
    if (!error) {
        ENGINES_CALL((*mrp)->pd->device, objects.mr_await, *mrp);
    }
    return error;
}

/* Takes 'mr' out of the table of keys, and stores in '*usedp' whether lanes
 * have found it there.  Returns 0 or EBUSY. */
static int
unlist_mr(struct mr *mr, bool *usedp)
{
    struct device *device = mr->pd->device;

    spin_lock(&device->keys_lock);
    int error = mr->n_windows ? EBUSY : 0;
    bool told = mr->told != NULL;
    *usedp = !error && !told && id_table_remove(&device->keys, mr->key >> 8);
    spin_unlock(&device->keys_lock);
    if (told) {
        ENGINES_TRY(error, device, objects.mr_unlist, mr, usedp);
    }
    return error;
}

/* Frees 'mr', which nobody can find any more. */
static void
free_mr(struct mr *mr)
{
    struct device *device = mr->pd->device;

    ENGINES_CALL(device, objects.mr_destroy, mr);
    atomic_fetch_sub(&mr->pd->n_users, 1);
    device_count_mr(device, counted_size(mr), false);
    device_put_quota(device, PORT_LEASE_MR);
    mr_fast_destroy(mr->fast);
    watch_stop(&mr->watch);
    free(mr);
}

/* Registers a region as '*args' has it in the place of 'mr', with its key:
 * who knows that need not hear of it.  When it returns nobody reads or writes
 * the old memory any more, and 'mr' is gone.
 *
 * Returns 0 or an error, and then 'mr' is what it was: as mr_reg(); EBUSY if
 * windows are bound to 'mr'; EXDEV if devices or peers know what is behind the
 * key, so that there has to be another. */
int
mr_replace(struct mr *mr, struct mr_args *args, struct mr **mrp)
{
    struct device *device = mr->pd->device;
    void *object;

    args->key = mr->key;
    args->replaces = mr;
    int error = control_wait(device, start_mr, args, &object);
    *mrp = object;
    if (!error) {
        device_quiesce(device);
        free_mr(mr);
        ENGINES_CALL((*mrp)->pd->device, objects.mr_await, *mrp);
    }
    return error;
}

/* Ends the registration of 'mr'; takes NULL.  When it returns nobody reads or
 * writes the memory any more.  Returns 0; EBUSY if windows are bound to it
 * (IBTA 10.6.7.2.7); EIO. */
int
mr_dereg(struct mr *mr)
{
    if (!mr) {
        return 0;
    }
    struct device *device = mr->pd->device;
    if (!device_usable(device)) {
        return EIO;
    }
    bool used;
    if (unlist_mr(mr, &used)) {
        return EBUSY;
    }
    if (used) {
        device_quiesce(device);
    }
    free_mr(mr);
    return 0;
}
