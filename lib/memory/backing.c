/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/backing.h"

#include <link.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "memory/mappings.h"
#include "memory/memfd.h"

/* Returns 1 if the object 'info' has the struct mapping 'aux' in a segment. */
static int
object_has_mapping(struct dl_phdr_info *info, size_t size, void *aux)
{
    const struct mapping *mapping = aux;

    for (int i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &info->dlpi_phdr[i];
        uintptr_t start = info->dlpi_addr + segment->p_vaddr;

        if (segment->p_type == PT_LOAD && start < mapping->whole_end
            && start + segment->p_memsz > mapping->whole_start) {
            return 1;
        }
    }
    return 0;
}

/* Returns whether nobody can truncate the file of 'mapping' without breaking
 * the program anyway. */
static bool
has_fixed_size(const struct mapping *mapping)
{
    /* The first three are the kernel's names for memory without a file. */
    return mapping_is_named(mapping, "/dev/zero")
           || mapping_is_named(mapping, "/SYSV")
           || mapping_is_named(mapping, "/anon_hugepage")
           || mapping_is_named(mapping, "[anon_shmem:")
           || (mapping_is_named(mapping, "/memfd:")
               ? memfd_is_sealed(mapping)
               : dl_iterate_phdr(object_has_mapping, (void *) mapping));
}

/* The name of a mapping is only the beginning of a path, and may be that of
 * another mount namespace.  So the device must confirm it. */
static bool
is_on_tmpfs(const struct mapping *mapping)
{
    const char *slash = strrchr(mapping->name, '/');
    char directory[sizeof mapping->name];
    struct statfs fs;
    struct stat st;

    snprintf(directory, sizeof directory, "%.*s",
             slash ? (int) (slash - mapping->name) + 1 : 0, mapping->name);
    return mapping_is_named(mapping, "/memfd:")
           || (!stat(directory, &st) && st.st_dev == mapping->device
               && !statfs(directory, &fs) && fs.f_type == TMPFS_MAGIC);
}

/* Returns the enum backing_flags of 'mapping'. */
unsigned int
backing_of(const struct mapping *mapping)
{
    bool can_shrink = mapping->has_file && !has_fixed_size(mapping);
    bool can_fault = can_shrink && !(mapping->shared && mapping->writable
                                     && is_on_tmpfs(mapping));

    return (mapping->shared ? BACKING_SHARED : BACKING_PRIVATE)
           | (can_shrink ? BACKING_CAN_SHRINK : 0)
           | (can_fault ? BACKING_CAN_FAULT : 0);
}
