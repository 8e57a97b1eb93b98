/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/host/ram-mappings.h"

#include <sys/mman.h>

/* Keeps 'mapping', or unmaps it. */
void
ram_mappings_put(struct ram_mappings *kept, const struct ram_mapping *mapping)
{
    if (kept && kept->n < RAM_MAPPINGS_MAX) {
        kept->all[kept->n++] = *mapping;
    } else {
        munmap(mapping->base, mapping->size);
    }
}

/* Returns a mapping of the file 'fd' as 'wanted' describes it, which is the
 * caller's then, or MAP_FAILED with errno set.
 *
 * A backend of virtio-mem may be larger than the host's pool of huge pages, so
 * a new mapping reserves none. */
void *
ram_mappings_take(struct ram_mappings *kept, const struct ram_mapping *wanted,
                  int fd)
{
    for (size_t i = 0; kept && i < kept->n; i++) {
        const struct ram_mapping m = kept->all[i];

        if (m.st_dev == wanted->st_dev && m.st_ino == wanted->st_ino
            && m.size == wanted->size && m.writable == wanted->writable) {
            kept->all[i] = kept->all[--kept->n];
            return m.base;
        }
    }
    return mmap(NULL, wanted->size,
                wanted->writable ? PROT_READ | PROT_WRITE : PROT_READ,
                MAP_SHARED | MAP_NORESERVE, fd, 0);
}

void
ram_mappings_drop(struct ram_mappings *kept)
{
    while (kept->n) {
        ram_mappings_put(NULL, &kept->all[--kept->n]);
    }
}
