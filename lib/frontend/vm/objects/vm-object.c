/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the guest's objects have in common: a handle, pages, and a share of the
 * device's memory. */

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "frontend/vm/vm-private.h"
#include "verbs/mr.h"

/* Returns a zeroed object of 'size' bytes, which begins with a struct
 * vm_object, with 'handle' in 'table'; 0 asks for any handle.  Returns NULL if
 * there is no memory or no handle. */
void *
vm_object_create(struct vm_device *dev, struct vm_table *table, size_t size,
                 uint32_t handle)
{
    if (dev->request.original.handle) {
        handle = dev->request.original.handle;
        table->next = handle + 1;
    } else if (!handle) {
        handle = vm_table_find_free(table);
    }
    struct vm_object *object = handle && !vm_table_get(table, handle)
                               ? calloc(1, size) : NULL;
    if (object) {
        object->dev = dev;
        object->handle = handle;
        vm_table_set(table, handle, object);
        dev->request.made = object;
    }
    return object;
}

/* Frees 'object' of 'table'.  The core has nothing of it any more. */
void
vm_object_destroy(struct vm_object *object, struct vm_table *table)
{
    if (object == object->dev->request.made) {
        object->dev->request.made = NULL;
    } else {
        journal_note_object(object, false);
    }
    vm_table_set(table, object->handle, NULL);
    object->dev->n_bytes -= object->n_bytes;
    free(object->pages);
    free(object);
}

/* Accounts 'n_bytes' of the device's memory to 'object'.  Returns 0, or ENOMEM
 * at the limit. */
int
vm_object_charge(struct vm_object *object, uint64_t n_bytes)
{
    struct vm_device *dev = object->dev;

    /* Most guests never need the sum of their files. */
    uint64_t limit = dev->n_bytes + n_bytes <= VM_BASE_BYTES ? VM_BASE_BYTES
                     : VM_BASE_BYTES
                       + guest_memory_size(&dev->memory) / VM_RAM_DIVISOR;

    if (dev->n_bytes + n_bytes > limit) {
        return command_refuse(dev, ENOMEM, "the guest's queues and regions "
                              "would take more than %"PRIu64" MiB of the "
                              "device's memory, which is 1 GiB and a quarter "
                              "of the VM's RAM; use fewer or smaller ones, or "
                              "give the VM more RAM", limit >> 20);
    }
    dev->n_bytes += n_bytes;
    object->n_bytes += n_bytes;
    return 0;
}

/* Frees the 'pages' of 'object', of which the core keeps 'n_kept_bytes'. */
void
vm_object_drop_pages(struct vm_object *object, uint64_t n_kept_bytes)
{
    uint64_t n_freed = object->n_pages * sizeof *object->pages - n_kept_bytes;

    object->dev->n_bytes -= n_freed;
    object->n_bytes -= n_freed;
    free(object->pages);
    object->pages = NULL;
}

/* Copies the first 'n_pages' addresses of a page directory to the 'pages' of
 * 'object'.  Returns 0, EINVAL, EFAULT or ENOMEM. */
int
vm_object_read_pages(struct vm_object *object, uint64_t directory,
                     uint32_t n_pages)
{
    const struct vm_original *original = &object->dev->request.original;

    if (!n_pages || n_pages > ABI_MAX_PAGES
        || (original->handle && original->n_pages != n_pages)) {
        return command_refuse(object->dev, EINVAL, "it has %"PRIu32" pages, "
                              "and a directory has 1 to %u", n_pages,
                              ABI_MAX_PAGES);
    }
    int error = vm_object_charge(object, n_pages * sizeof *object->pages);
    if (error) {
        return error;
    }
    object->pages = malloc(n_pages * sizeof *object->pages);
    if (!object->pages) {
        return ENOMEM;
    }
    object->n_pages = n_pages;
    if (original->handle) {
        memcpy(object->pages, original->pages,
               n_pages * sizeof *object->pages);
        return mr_pages_are_aligned(object->pages, n_pages, ABI_PAGE_SHIFT)
               ? 0 : EINVAL;
    }
    return guest_memory_read_pages(&object->dev->memory.bus, directory,
                                   n_pages, object->pages) ? 0
           : command_refuse(object->dev, EFAULT, "its page directory at "
                            "%#"PRIx64" is outside the guest's RAM, or has an "
                            "address that is not aligned", directory);
}
