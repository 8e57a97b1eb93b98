/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_BASE_VM_TABLE_H
#define FRONTEND_VM_BASE_VM_TABLE_H 1

/* The guest's objects of one kind, by handle.
 * ===========================================
 *
 * Handles are given out in rotation, so that an event or a completion that the
 * guest has not read yet rarely names a newer object.
 *
 * Thread-safety: none.
 *
 * Trust: handles are the guest's. */

#include <stdint.h>

struct vm_table {
    void **slots;               /* By handle; NULL: free. */
    uint32_t first;             /* The lowest handle that is given out. */
    uint32_t size;              /* Entries of 'slots'. */
    uint32_t next;              /* Where the search for a free one begins. */
    uint32_t n_used;
};

int vm_table_init(struct vm_table *, uint32_t first, uint32_t size);
void vm_table_uninit(struct vm_table *);
uint32_t vm_table_find_free(struct vm_table *);
void vm_table_set(struct vm_table *, uint32_t handle, void *);

/* Returns the object with 'guest_handle', or NULL. */
static inline void *
vm_table_get(const struct vm_table *table, uint32_t guest_handle)
{
    return guest_handle < table->size ? table->slots[guest_handle] : 0;
}

/* Returns the first object with a handle of at least '*handlep', which it
 * moves past that; or NULL. */
static inline void *
vm_table_next(const struct vm_table *table, uint32_t *handlep)
{
    void *object = 0;

    while (!object && *handlep < table->size) {
        object = table->slots[(*handlep)++];
    }
    return object;
}

/* Runs OBJECT, a new pointer to TYPE, over the objects of TABLE.
 * NOLINTBEGIN(bugprone-macro-parentheses): they form a declaration. */
#define VM_TABLE_FOR_EACH(TYPE, OBJECT, TABLE)                          \
    for (uint32_t at_ = 0, once_ = 1; once_; once_ = 0)                 \
        for (TYPE *OBJECT; ((OBJECT) = vm_table_next(TABLE, &at_)); )
/* NOLINTEND(bugprone-macro-parentheses) */

#endif /* lib/frontend/vm/base/vm-table.h */
