/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/backing.h"

#include <dirent.h>
#include <fcntl.h>
#include <link.h>
#include <sys/stat.h>

#include "base/proc-text.h"
#include "memory/mappings.h"

static bool
is_named(const struct mapping *mapping, const char *prefix)
{
    return !strncmp(mapping->name, prefix, strlen(prefix));
}

/* Returns whether the process has a descriptor of the memfd 'inode', and that
 * is sealed against shrinking.  A mapping does not tell the seals. */
static bool
is_sealed(uint64_t inode)
{
    DIR *directory = opendir("/proc/thread-self/fd");
    const struct dirent *entry;
    int seals = -1;

    while (directory && seals < 0 && (entry = readdir(directory))) {
        const char *name = entry->d_name;
        int fd = (int) proc_text_number(&name, 10);
        struct stat status;

        if (!*name && !fstat(fd, &status) && status.st_ino == inode) {
            seals = fcntl(fd, F_GET_SEALS);
        }
    }
    if (directory) {
        closedir(directory);
    }
    return seals >= 0 && seals & F_SEAL_SHRINK;
}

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
    return is_named(mapping, "/dev/zero") || is_named(mapping, "/SYSV")
           || is_named(mapping, "/anon_hugepage")
           || is_named(mapping, "[anon_shmem:")
           || (is_named(mapping, "/memfd:")
               ? is_sealed(mapping->inode)
               : dl_iterate_phdr(object_has_mapping, (void *) mapping));
}

enum backing
backing_of(const struct mapping *mapping)
{
    if (mapping->has_file && !has_fixed_size(mapping)) {
        return mapping->shared ? BACKING_SHARED_FILE : BACKING_PRIVATE_FILE;
    }
    return mapping->shared ? BACKING_SHARED
           : mapping->has_file || is_named(mapping, "[stack") ? BACKING_PRIVATE
           : BACKING_ANONYMOUS;
}
