/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/mappings.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/proc-text.h"

/* The argument of PROCMAP_QUERY in <linux/fs.h>, which older headers lack. */
struct query {
    uint64_t size;              /* In: of this structure. */
    uint64_t options;           /* In: 0 for the mapping that has 'address'. */
    uint64_t address;           /* In. */
    uint64_t start;             /* Out: the mapping's first byte. */
    uint64_t end;               /* Out: one past its last byte. */
    uint64_t flags;             /* Out: QUERY_*. */
    uint64_t page_size;         /* Out: bytes. */
    uint64_t offset;            /* Out: in the file. */
    uint64_t inode;             /* Out: of the file, or 0. */
    uint32_t device[2];         /* Out: of the file. */
    uint32_t name_size;         /* In: bytes at 'name'. */
    uint32_t build_id_size;     /* In: 0. */
    uint64_t name;              /* In: a buffer's address. */
    uint64_t build_id;          /* In: 0. */
};
static_assert(sizeof(struct query) == 104, "the size is part of the command");

#define QUERY_COMMAND _IOWR('f', 17, struct query)

enum {
    QUERY_READABLE = 1,
    QUERY_WRITABLE = 2,
    QUERY_SHARED = 8,
};

/* "self" has no mappings once the main thread has exited. */
#define MAPS_PATH "/proc/thread-self/maps"

struct visit {
    uintptr_t next;             /* The first byte not yet visited. */
    uintptr_t end;              /* The end of the range. */
    mapping_visitor *visitor;   /* The caller's function. */
    void *aux;                  /* Its argument. */
};

/* Passes the part of 'mapping' that is in the range to the visitor.  Mappings
 * come in ascending order.  Returns as mappings_visit(). */
static int
visit_one(struct visit *visit, struct mapping mapping)
{
    if (mapping.end <= visit->next) {
        return 0;
    }
    if (mapping.start > visit->next) {
        return EFAULT;
    }
    mapping.whole_start = mapping.start;
    mapping.whole_end = mapping.end;
    mapping.start = visit->next;
    mapping.end = mapping.end < visit->end ? mapping.end : visit->end;
    visit->next = mapping.end;
    return visit->visitor(&mapping, visit->aux);
}

static void
set_name(struct mapping *mapping, const char *name)
{
    size_t length = strcspn(name, "\n");

    length = length < sizeof mapping->name ? length : sizeof mapping->name - 1;
    memcpy(mapping->name, name, length);
    mapping->name[length] = '\0';
}

static int
visit_by_query(struct visit *visit, int fd)
{
    char name[PATH_MAX];
    int error = 0;

    while (!error && visit->next < visit->end) {
        struct query query = { .size = sizeof query, .address = visit->next,
                               .name_size = sizeof name,
                               .name = (uintptr_t) name };

        name[0] = '\0';
        if (ioctl(fd, QUERY_COMMAND, &query)) {
            return errno == ENOENT ? EFAULT : EOPNOTSUPP;
        }
        struct mapping mapping = {
            .start = query.start,
            .end = query.end,
            .device = makedev(query.device[0], query.device[1]),
            .inode = query.inode,
            .offset = query.offset,
            .readable = query.flags & QUERY_READABLE,
            .writable = query.flags & QUERY_WRITABLE,
            .shared = query.flags & QUERY_SHARED,
            .has_file = query.inode != 0,
            .hugetlb = query.page_size > (uint64_t) getpagesize(),
        };
        set_name(&mapping, name);
        error = visit_one(visit, mapping);
    }
    return error;
}

/* Parses "START-END PERMISSIONS OFFSET MAJOR:MINOR INODE ...".  Returns false,
 * with '*mapping' unchanged, for any other line. */
static bool
parse_mapping(const char *line, struct mapping *mapping)
{
    uintptr_t start = proc_text_number(&line, 16);

    if (*line++ != '-') {
        return false;
    }
    uintptr_t end = proc_text_number(&line, 16);
    const char *colon = strchr(line, ':');
    if (!colon || colon - line < (long) strlen(" rwxp")) {
        return false;
    }
    const char *rest = line + strlen(" rwxp");
    uint64_t offset = proc_text_number(&rest, 16);
    unsigned int major = proc_text_number(&rest, 16);

    rest = colon + 1;
    unsigned int minor = proc_text_number(&rest, 16);
    uint64_t inode = proc_text_number(&rest, 10);
    *mapping = (struct mapping) {
        .start = start,
        .end = end,
        .device = makedev(major, minor),
        .inode = inode,
        .offset = offset,
        .readable = line[1] == 'r',
        .writable = line[2] == 'w',
        .shared = line[4] == 's',
        .has_file = inode != 0,
    };
    set_name(mapping, rest + strspn(rest, " "));
    return true;
}

static int
visit_by_text(struct visit *visit, FILE *file, bool smaps)
{
    struct mapping mapping = { 0 };
    char *line = NULL;
    size_t allocated = 0;
    int error = 0;

    while (!error && visit->next < visit->end) {
        uint64_t page_kib;

        if (getline(&line, &allocated, file) < 0) {
            error = feof(file) ? EFAULT : EOPNOTSUPP;
        } else if (parse_mapping(line, &mapping)) {
            error = smaps ? 0 : visit_one(visit, mapping);
        } else if (proc_text_value(line, "KernelPageSize:", &page_kib)) {
            mapping.hugetlb = page_kib * 1024 > (uint64_t) getpagesize();
            error = visit_one(visit, mapping);
        }
    }
    free(line);
    return error;
}

/* Calls 'visitor' with 'aux' for each mapping from 'start' up to 'end'.
 * Returns 0; the visitor's error; EFAULT at the first unmapped byte; or
 * EOPNOTSUPP if the kernel does not tell, as when /proc is not mounted. */
int
mappings_visit(uintptr_t start, uintptr_t end, enum mappings_fallback fallback,
               mapping_visitor *visitor, void *aux)
{
    struct visit visit = { start, end, visitor, aux };

    FILE *file = proc_text_open(MAPS_PATH);
    if (!file) {
        return EOPNOTSUPP;
    }
    int error = visit_by_query(&visit, fileno(file));
    if (error == EOPNOTSUPP && fallback == MAPPINGS_MAPS) {
        error = visit_by_text(&visit, file, false);
    }
    fclose(file);

    if (error == EOPNOTSUPP && fallback == MAPPINGS_SMAPS) {
        file = proc_text_open("/proc/thread-self/smaps");
        if (file) {
            error = visit_by_text(&visit, file, true);
            fclose(file);
        }
    }
    return error;
}

/* Returns a descriptor for mappings_query(), or -1 if the kernel has no
 * look-up.  In a child of fork() it still describes the parent. */
int
mappings_open(void)
{
    int fd = (int) syscall(SYS_openat, AT_FDCWD, MAPS_PATH,
                           O_RDONLY | O_CLOEXEC);
    struct query query = { .size = sizeof query, .address = (uintptr_t) &fd };

    if (fd >= 0 && ioctl(fd, QUERY_COMMAND, &query)) {
        mappings_close(fd);
        return -1;
    }
    return fd;
}

/* Takes -1. */
void
mappings_close(int fd)
{
    if (fd >= 0) {
        syscall(SYS_close, fd);
    }
}

/* As mappings_visit() with MAPPINGS_MAPS, by what mappings_open() returned. */
int
mappings_query(int fd, uintptr_t start, uintptr_t end,
               mapping_visitor *visitor, void *aux)
{
    struct visit visit = { start, end, visitor, aux };

    return fd >= 0 ? visit_by_query(&visit, fd)
                   : mappings_visit(start, end, MAPPINGS_MAPS, visitor, aux);
}
