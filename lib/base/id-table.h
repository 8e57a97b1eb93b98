/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_ID_TABLE_H
#define BASE_ID_TABLE_H 1

/* A table of pointers by 24-bit index, and keys with generations.
 * ===============================================================
 *
 * A key is index << 8 | tag.  The tag changes each time an index is given out
 * again, so that a stale key misses; freed indexes wait in a queue, so that
 * one is not used again soon.  Keys, or bare indexes, can also be chosen
 * elsewhere, in the same table.
 *
 * In a sparse table bare indexes go round all 2^24.  id_table_remove_at()
 * therefore frees the memory of entries that have long been empty.
 *
 *     table -> pages[index >> 12] -> entries[index & 0xfff] -> object
 *
 * Thread-safety: lookups need no lock; changes are serialized by the caller.
 * A page's addresses stay valid.  The object must outlive the lookup: the
 * caller says how (for memory regions: lanes).  Who finds it by id_table_use()
 * leaves a mark, so that whoever removes it knows whether there is anybody to
 * wait for. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ID_TABLE_PAGE_BITS 12
#define ID_TABLE_PAGE_SIZE (1u << ID_TABLE_PAGE_BITS)
#define ID_TABLE_N_PAGES (1u << (24 - ID_TABLE_PAGE_BITS))

/* Pages of memory that stay although they are empty. */
#define ID_TABLE_N_EMPTY 16

struct id_table_entry {
    _Atomic uintptr_t object;   /* Its address, which is even; bit 0: it was
                                 * found by id_table_use(). */
    uint32_t next_free;         /* Index, or 0: end of the queue. */
    uint8_t tag;                /* Of the next key with this index. */
    bool queued;                /* In the queue of free indexes. */
};

struct id_table {
    struct id_table_entry *_Atomic pages[ID_TABLE_N_PAGES];
    uint32_t first_free, last_free;     /* Queue of indexes; 0: empty. */
    uint32_t n_free;
    uint32_t next_new;          /* Lowest index never used. */
    struct id_table_entry *empty[ID_TABLE_N_EMPTY];     /* A ring of those. */
    uint32_t n_emptied;         /* Pages put into that ring, free-running. */
    bool is_sparse;
};

void id_table_init(struct id_table *);
void id_table_init_sparse(struct id_table *);
void id_table_uninit(struct id_table *);
int id_table_add(struct id_table *, void *object, uint32_t *keyp);
[[nodiscard]] int id_table_add_at(struct id_table *, uint32_t index,
                                  void *object);
int id_table_add_key(struct id_table *, uint32_t key, void *object);
bool id_table_replace(struct id_table *, uint32_t index, void *object);
bool id_table_remove(struct id_table *, uint32_t index);
bool id_table_remove_at(struct id_table *, uint32_t index);
bool id_table_remove_key(struct id_table *, uint32_t key);
uint8_t id_table_next_tag(struct id_table *, uint32_t index, uint8_t max);

/* Returns the entry with 'index', or NULL if there was never one near it. */
static inline struct id_table_entry *
id_table_entry(const struct id_table *table, uint32_t index)
{
    if (index >> 24) {
        return NULL;
    }
    /* Acquire, here and for objects: pairs with the release in id-table.c;
     * both are initialized before they can be found. */
    struct id_table_entry *page
        = atomic_load_explicit(&table->pages[index >> ID_TABLE_PAGE_BITS],
                               memory_order_acquire);
    return page ? &page[index & (ID_TABLE_PAGE_SIZE - 1)] : NULL;
}

/* Returns the object at 'index', or NULL. */
static inline void *
id_table_lookup(const struct id_table *table, uint32_t index)
{
    const struct id_table_entry *entry = id_table_entry(table, index);

    return entry ? (void *) (atomic_load_explicit(&entry->object,
                                                  memory_order_acquire)
                             & ~(uintptr_t) 1)
                 : NULL;
}

/* The same; id_table_remove() will tell that somebody did.  The mark and the
 * address are one word, so who does not find it there has not lost the
 * object yet, either. */
static inline void *
id_table_use(const struct id_table *table, uint32_t index)
{
    struct id_table_entry *entry = id_table_entry(table, index);

    if (!entry) {
        return NULL;
    }
    uintptr_t object = atomic_load_explicit(&entry->object,
                                            memory_order_acquire);
    while (object && !(object & 1)) {
        if (atomic_compare_exchange_weak(&entry->object, &object,
                                         object | 1)) {
            object |= 1;
        }
    }
    return (void *) (object & ~(uintptr_t) 1);
}

#endif /* lib/base/id-table.h */
