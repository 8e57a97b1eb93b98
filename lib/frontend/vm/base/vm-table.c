/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/base/vm-table.h"

#include <errno.h>
#include <stdlib.h>

/* Prepares 'table' to give out handles from 'first' > 0 to 'size' - 1.
 * Returns 0 or ENOMEM. */
int
vm_table_init(struct vm_table *table, uint32_t first, uint32_t size)
{
    *table = (struct vm_table) { .slots = calloc(size, sizeof(void *)),
                                 .first = first, .next = first };
    table->size = table->slots ? size : 0;
    return table->slots ? 0 : ENOMEM;
}

void
vm_table_uninit(struct vm_table *table)
{
    free(table->slots);
    *table = (struct vm_table) { .slots = NULL };
}

/* Returns the next free handle, or 0 if there is none. */
uint32_t
vm_table_find_free(struct vm_table *table)
{
    for (uint32_t i = table->first; i < table->size; i++) {
        if (table->next >= table->size) {
            table->next = table->first;
        }
        uint32_t handle = table->next++;
        if (!table->slots[handle]) {
            return handle;
        }
    }
    return 0;
}

/* Gives 'handle' to 'object', or frees it if 'object' is NULL. */
void
vm_table_set(struct vm_table *table, uint32_t handle, void *object)
{
    table->n_used += (object != NULL) - (table->slots[handle] != NULL);
    table->slots[handle] = object;
}
