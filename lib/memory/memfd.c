/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/memfd.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "base/high-fd.h"
#include "base/proc-text.h"
#include "base/syscalls.h"

/* Returns the program's descriptor of the file of 'mapping', or -1. */
static int
find_descriptor(const struct mapping *mapping)
{
    DIR *directory = opendir("/proc/thread-self/fd");
    const struct dirent *entry;
    int found = -1;

    while (directory && found < 0 && (entry = readdir(directory))) {
        const char *name = entry->d_name;
        int fd = (int) proc_text_number(&name, 10);
        struct stat status;

        if (!*name && !fstat(fd, &status) && status.st_dev == mapping->device
            && status.st_ino == mapping->inode) {
            found = fd;
        }
    }
    if (directory) {
        closedir(directory);
    }
    return found;
}

/* Returns whether the memfd of 'mapping' is known to be sealed against
 * shrinking. */
bool
memfd_is_sealed(const struct mapping *mapping)
{
    int seals = fcntl(find_descriptor(mapping), F_GET_SEALS);

    return seals >= 0 && seals & F_SEAL_SHRINK;
}

/* A mapping_visitor that appends to the struct memfd_range 'aux'. */
static int
extend_range(const struct mapping *mapping, void *aux)
{
    uint64_t start = mapping->offset + (mapping->start - mapping->whole_start);
    struct memfd_range *range = aux;

    if (!mapping->shared || !mapping_is_named(mapping, "/memfd:")) {
        return EINVAL;
    }
    if (!range->end) {
        *range = (struct memfd_range) { *mapping, start, start };
    }
    if (mapping->device != range->mapping.device
        || mapping->inode != range->mapping.inode || start != range->end) {
        return EXDEV;
    }
    range->end += mapping->end - mapping->start;
    return 0;
}

/* Describes the 'size' > 0 bytes at 'base' in '*range'.  Returns 0; EINVAL
 * unless they are in shared mappings of memfds; EXDEV unless they are one run
 * of one file; or an error of mappings_visit(). */
int
memfd_locate(const void *base, size_t size, struct memfd_range *range)
{
    range->start = range->end = 0;
    return mappings_visit((uintptr_t) base, (uintptr_t) base + size,
                          MAPPINGS_MAPS, extend_range, range);
}

/* Returns a new descriptor of the file of 'mapping', or -1 and errno. */
static int
reopen(const struct mapping *mapping)
{
    int fd = find_descriptor(mapping);
    char path[64];

    if (fd >= 0) {
        return high_fd_create(SYS_fcntl, fd, F_DUPFD_CLOEXEC, 0);
    }
    /* This takes CAP_CHECKPOINT_RESTORE. */
    snprintf(path, sizeof path, "/proc/self/map_files/%"PRIxPTR"-%"PRIxPTR,
             mapping->whole_start, mapping->whole_end);
    return high_fd_create(SYS_openat, AT_FDCWD, (long) path,
                          O_RDWR | O_CLOEXEC);
}

/* Opens the file of 'range' as '*memfd'.  Returns 0; EXDEV if the program has
 * closed the file, or it can shrink or cannot be written; or EMFILE. */
int
memfd_open(const struct memfd_range *range, struct memfd *memfd)
{
    const int relevant = F_SEAL_SHRINK | F_SEAL_WRITE | F_SEAL_FUTURE_WRITE;
    int fd = reopen(&range->mapping);
    struct stat status = { 0 };

    if (fd < 0) {
        return errno == EMFILE ? EMFILE : EXDEV;
    }
    /* Another thread may have reused the program's descriptor meanwhile. */
    fstat(fd, &status);
    *memfd = (struct memfd) { fd, status.st_dev, status.st_ino,
                              status.st_size };
    if (!memfd_has(memfd, range)
        || (fcntl(fd, F_GET_SEALS) & relevant) != F_SEAL_SHRINK
        || (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDWR) {
        sys_close(fd);
        return EXDEV;
    }
    return 0;
}
