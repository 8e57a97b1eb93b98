/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/dirty.h"

#include <string.h>

#include "frontend/vm/base/vm-rcu.h"
#include "frontend/vm/journal/records.h"

/* Pages that one wait for the writers covers. */
#define BATCH 4096

/* No page of an IOMMU is larger. */
#define LARGEST_PAGE (UINT64_C(1) << 30)

/* Are the bus addresses of 'memory' guest-physical ones?  QEMU does not say.
 * Without a virtual IOMMU it maps RAM in large pieces, with one in pages. */
bool
dirty_can_log(const struct guest_memory *memory)
{
    for (size_t i = 0; i < memory->all->n_ranges; i++) {
        const struct bus_range *range = &memory->all->ranges[i];

        if (range->file && (range->size > LARGEST_PAGE
                            || range->size > guest_file_of(range)->size / 4)) {
            return true;
        }
    }
    return false;
}

/* A marked page, and the place of a search for those. */
struct marked {
    size_t range;               /* Index in the memory's 'all'. */
    uint64_t next;              /* Page of that range to look at next. */

    uint64_t addr;              /* On the bus. */
    const uint8_t *bytes;
    _Atomic uint64_t *word;     /* Of its file's 'dirty'. */
    uint64_t bit;               /* In 'word'. */
};

/* Advances 'm', all zeros at first.  Returns false at the end. */
static bool
find_marked(const struct guest_memory *memory, struct marked *m)
{
    for (; m->range < memory->all->n_ranges; m->range++, m->next = 0) {
        const struct bus_range *range = &memory->all->ranges[m->range];

        while (range->file && m->next < range->size / BUS_PAGE_SIZE) {
            m->addr = range->addr + m->next * BUS_PAGE_SIZE;
            m->bytes = range->base + m->next * BUS_PAGE_SIZE;

            uint64_t page = (m->bytes - range->file->base) / BUS_PAGE_SIZE;
            m->word = &range->file->dirty[page / 64];
            m->bit = UINT64_C(1) << page % 64;

            uint64_t rest = atomic_load(m->word) >> page % 64;
            m->next += rest ? 1 : 64 - page % 64;
            if (rest & 1) {
                return true;
            }
        }
    }
    return false;
}

/* Moves the marks of 'dev' to 'log', as far as that reaches. */
void
dirty_flush(struct vm_device *dev, struct dirty_log *log)
{
    struct marked m = { .range = 0 };
    uint64_t pages[BATCH];

    for (size_t n = BATCH; n == BATCH && log->bits;) {
        for (n = 0; n < BATCH && find_marked(&dev->memory, &m);) {
            if (m.addr / BUS_PAGE_SIZE / 8 < log->size) {
                atomic_fetch_and(m.word, ~m.bit);
                pages[n++] = m.addr / BUS_PAGE_SIZE;
            }
        }
        if (n) {
            vm_rcu_synchronize();
            device_quiesce(dev->core);
        }
        for (size_t i = 0; i < n; i++) {
            uint8_t bit = 1U << pages[i] % 8;

            if (!(atomic_fetch_or(&log->bits[pages[i] / 8], bit) & bit)) {
                log->n_pages++;
                log->last_page = pages[i];
            }
        }
    }
}

/* Sets the bits of 'log' for all RAM that 'dev' can write.  Returns false if
 * there is no log. */
bool
dirty_mark_all(const struct vm_device *dev, const struct dirty_log *log)
{
    const struct bus_map *all = dev->memory.all;

    for (size_t i = 0; i < all->n_ranges && log->bits; i++) {
        const struct bus_range *range = &all->ranges[i];
        uint64_t last = (range->addr + range->size - 1) / BUS_PAGE_SIZE / 8;

        for (uint64_t byte = range->addr / BUS_PAGE_SIZE / 8;
             range->file && byte <= last && byte < log->size; byte++) {
            atomic_store_explicit(&log->bits[byte], UINT8_MAX,
                                  memory_order_relaxed);
        }
    }
    return log->bits != NULL;
}

/* If the hypervisor has taken the bits of 'log', which ends a pass, returns
 * how many the device had set.  Otherwise returns 0. */
uint64_t
dirty_count_taken(struct dirty_log *log)
{
    uint64_t n_pages = log->n_pages;

    if (!log->bits || !n_pages
        || atomic_load(&log->bits[log->last_page / 8])
           & 1U << log->last_page % 8) {
        return 0;
    }
    log->n_pages = 0;
    return n_pages;
}

/* Adds a STATE_PAGE for each marked page.  The device is frozen. */
void
dirty_put_pages(struct record_writer *w, const struct guest_memory *memory)
{
    for (struct marked m = { .range = 0 };
         !w->error && find_marked(memory, &m);) {
        void *page = record_add(w, STATE_PAGE, m.addr, BUS_PAGE_SIZE);

        if (page) {
            memcpy(page, m.bytes, BUS_PAGE_SIZE);
        }
    }
}

/* Writes each STATE_PAGE of 'records' to 'memory'.  Returns false if that has
 * no shared RAM for one. */
bool
dirty_load_pages(const struct guest_memory *memory,
                 const struct records *records)
{
    for (size_t i = 0; i < records->n; i++) {
        const struct state_record *record = records->all[i];

        if (record->kind != STATE_PAGE) {
            continue;
        }
        const struct bus_range *range = bus_range_at(memory->all, record->key);
        const void *page = record_payload(record, BUS_PAGE_SIZE);
        if (!page || record->key % BUS_PAGE_SIZE || !range || !range->file
            || !range->writable
            || guest_file_of(range)->sharing == RAM_PRIVATE) {
            return false;
        }
        memcpy(range->base + (record->key - range->addr), page, BUS_PAGE_SIZE);
    }
    return true;
}
