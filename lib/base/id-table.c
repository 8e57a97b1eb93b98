/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/id-table.h"

#include <errno.h>
#include <stdlib.h>

#include "base/pages.h"

/* Freed indexes that must be waiting before one is used again. */
#define MIN_FREE 64

#define PAGE_BYTES (ID_TABLE_PAGE_SIZE * sizeof(struct id_table_entry))

void
id_table_init(struct id_table *table)
{
    for (uint32_t i = 0; i < ID_TABLE_N_PAGES; i++) {
        atomic_init(&table->pages[i], NULL);
    }
    table->first_free = table->last_free = table->n_free = 0;
    table->next_new = 1;
    for (uint32_t i = 0; i < ID_TABLE_N_EMPTY; i++) {
        table->empty[i] = NULL;
    }
    table->n_emptied = 0;
    table->is_sparse = false;
}

/* For a table that only id_table_add_at() fills, and whose indexes go round.
 * Its memory is not on the heap, so leak checkers do not follow its
 * pointers. */
void
id_table_init_sparse(struct id_table *table)
{
    id_table_init(table);
    table->is_sparse = true;
}

/* Frees the table; not the objects in it. */
void
id_table_uninit(struct id_table *table)
{
    for (uint32_t i = 0; i < ID_TABLE_N_PAGES; i++) {
        struct id_table_entry *page = atomic_load(&table->pages[i]);

        if (table->is_sparse) {
            pages_unmap(page, PAGE_BYTES);
        } else {
            free(page);
        }
    }
}

static struct id_table_entry *
get_entry(struct id_table *table, uint32_t index)
{
    struct id_table_entry *_Atomic *pagep
        = &table->pages[index >> ID_TABLE_PAGE_BITS];
    struct id_table_entry *page = atomic_load(pagep);

    if (!page) {
        page = table->is_sparse ? pages_map(PAGE_BYTES)
                                : calloc(ID_TABLE_PAGE_SIZE, sizeof *page);
        if (!page) {
            return NULL;
        }
        atomic_store_explicit(pagep, page, memory_order_release);
    }
    return &page[index & (ID_TABLE_PAGE_SIZE - 1)];
}

/* Takes the next index, which id_table_add_at() may have used meanwhile.
 * Returns as id_table_add(). */
static int
next_index(struct id_table *table, uint32_t *indexp,
           struct id_table_entry **entryp)
{
    bool again = table->n_free > MIN_FREE || table->next_new >> 24;

    if (again && !table->n_free) {
        return ENOSPC;
    }
    *indexp = again ? table->first_free : table->next_new;
    struct id_table_entry *entry = *entryp = get_entry(table, *indexp);
    if (!entry) {
        return ENOMEM;
    }
    if (again) {
        table->first_free = entry->next_free;
        entry->queued = false;
        table->n_free--;
        if (!table->n_free) {
            table->last_free = 0;
        }
    } else {
        table->next_new++;
    }
    return 0;
}

/* Puts 'object' into 'table' at an index of the table's choice.  Returns 0
 * and the key in '*keyp', ENOMEM, or ENOSPC if all indexes are taken. */
int
id_table_add(struct id_table *table, void *object, uint32_t *keyp)
{
    struct id_table_entry *entry;
    uint32_t index;

    do {
        int error = next_index(table, &index, &entry);
        if (error) {
            return error;
        }
    } while (atomic_load_explicit(&entry->object, memory_order_relaxed));
    *keyp = index << 8 | entry->tag++;
    atomic_store_explicit(&entry->object, (uintptr_t) object,
                          memory_order_release);
    return 0;
}

/* Puts 'object' at 'index' < 2^24, not 0.  Returns 0, EEXIST if the index is
 * taken, or ENOMEM. */
int
id_table_add_at(struct id_table *table, uint32_t index, void *object)
{
    struct id_table_entry *entry = get_entry(table, index);
    if (!entry) {
        return ENOMEM;
    }
    if (atomic_load(&entry->object)) {
        return EEXIST;
    }
    atomic_store_explicit(&entry->object, (uintptr_t) object,
                          memory_order_release);
    return 0;
}

/* Puts 'object' where 'key', which was chosen elsewhere, says; a key that the
 * table makes for the same index later is another.  Returns 0, EINVAL for a
 * key that cannot be, EEXIST if its index is taken, or ENOMEM. */
int
id_table_add_key(struct id_table *table, uint32_t key, void *object)
{
    if (!(key >> 8)) {
        return EINVAL;          /* Of the table's end of queue. */
    }
    int error = id_table_add_at(table, key >> 8, object);
    if (!error) {
        get_entry(table, key >> 8)->tag = key + 1;
    }
    return error;
}

/* Puts 'object' in the place of the one at 'index', which there must be.
 * Returns as id_table_remove(). */
bool
id_table_replace(struct id_table *table, uint32_t index, void *object)
{
    return atomic_exchange(&get_entry(table, index)->object,
                           (uintptr_t) object) & 1;
}

/* Takes out the object at 'index', if there is one; the index can be given
 * out again.  Returns whether id_table_use() ever found it. */
bool
id_table_remove(struct id_table *table, uint32_t index)
{
    struct id_table_entry *entry = get_entry(table, index);

    if (!entry || !atomic_load(&entry->object)) {
        return false;
    }
    bool used = atomic_exchange(&entry->object, 0) & 1;
    if (entry->queued) {
        return used;            /* It was put there out of turn. */
    }
    entry->queued = true;
    entry->next_free = 0;
    if (table->last_free) {
        get_entry(table, table->last_free)->next_free = index;
    } else {
        table->first_free = index;
    }
    table->last_free = index;
    table->n_free++;
    return used;
}

/* The same for the object that has 'key'; a key that the table makes for its
 * index later is another. */
bool
id_table_remove_key(struct id_table *table, uint32_t key)
{
    bool used = id_table_remove(table, key >> 8);

    get_entry(table, key >> 8)->tag = key + 1;
    return used;
}

static bool
are_empty(const struct id_table_entry *entries, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (atomic_load_explicit(&entries[i].object, memory_order_relaxed)) {
            return false;
        }
    }
    return true;
}

/* The 'n' 'entries' of a page of memory are empty.  They are freed, with their
 * tags, if they still are when ID_TABLE_N_EMPTY other pages have followed. */
static void
note_empty(struct id_table *table, struct id_table_entry *entries, size_t n)
{
    for (uint32_t i = 0; i < ID_TABLE_N_EMPTY; i++) {
        if (table->empty[i] == entries) {
            return;
        }
    }

    struct id_table_entry **oldest
        = &table->empty[table->n_emptied++ % ID_TABLE_N_EMPTY];
    if (*oldest && are_empty(*oldest, n)) {
        pages_release(*oldest, *oldest + n, MADV_DONTNEED);
    }
    *oldest = entries;
}

/* As id_table_remove(), for a sparse table. */
bool
id_table_remove_at(struct id_table *table, uint32_t index)
{
    struct id_table_entry *entry = id_table_entry(table, index);
    uintptr_t object = entry ? atomic_exchange(&entry->object, 0) : 0;
    size_t n = pages_round_up(1) / sizeof *entry;

    if (object && n <= ID_TABLE_PAGE_SIZE && are_empty(entry - index % n, n)) {
        note_empty(table, entry - index % n, n);
    }
    return object & 1;
}

/* Returns the next number in the cycle 1...'max' of 'index', which must have
 * an object.  The cycle outlives the object until the entry's memory is freed,
 * and then starts elsewhere.  Only for tables without keys. */
uint8_t
id_table_next_tag(struct id_table *table, uint32_t index, uint8_t max)
{
    struct id_table_entry *entry = id_table_entry(table, index);

    entry->tag = (entry->tag ? entry->tag : table->n_emptied) % max + 1;
    return entry->tag;
}
