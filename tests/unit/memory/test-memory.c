/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* lib/memory/memory-room.c and mappings.c.  Files stand in for the cgroups,
 * and a failing ioctl() for a kernel before Linux 6.11. */

#include <CUnit/Basic.h>
#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "memory/mappings.h"
#include "memory/memory-room.h"
#include "memory/populate.h"
#include "support/cunit-run.h"

static char root[] = "test-memory-XXXXXX";

/* The linker sends the library's calls of ioctl() here. */
int old_ioctl(int fd, unsigned long command, ...) __asm__("__wrap_ioctl");

int
old_ioctl(int fd, unsigned long command, ...)
{
    (void) fd;
    (void) command;
    errno = ENOTTY;
    return -1;
}

/* Writes 'text' to the file 'name' under the root, with its directories. */
static void
put(const char *name, const char *text)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path; (slash = strchr(slash, '/')); *slash++ = '/') {
        *slash = '\0';
        mkdir(path, 0700);
    }
    FILE *file = fopen(path, "w");
    CU_ASSERT_FATAL(file != NULL);
    CU_ASSERT(file && fputs(text, file) >= 0 && !fclose(file));
}

static void
test_memory_room_of_host(void)
{
    CU_ASSERT(memory_room(root) > UINT64_C(1) << 50);
    put("proc/meminfo", "MemFree: 1 kB\nMemAvailable:    900 kB\n"
                        "SwapFree:  100 kB\n");
    CU_ASSERT_EQUAL(memory_room(root), 1024000);
}

static void
test_memory_room_of_cgroup_v2(void)
{
    put("proc/meminfo", "MemAvailable: 900 kB\nSwapFree: 1 kB\n");
    put("proc/self/cgroup", "0::/a/b\n");
    put("sys/fs/cgroup/a/b/memory.max", "max\n");
    CU_ASSERT_EQUAL(memory_room(root), UINT64_C(901) * 1024);

    put("sys/fs/cgroup/a/memory.max", "50000\n");
    put("sys/fs/cgroup/a/memory.current", "20000\n");
    put("sys/fs/cgroup/a/memory.stat",
        "anon 9\ninactive_file 300\nactive_file 40\nslab_reclaimable 5\n");
    CU_ASSERT_EQUAL(memory_room(root), 30345 + 1024);
    put("sys/fs/cgroup/a/memory.swap.max", "0\n");
    CU_ASSERT_EQUAL(memory_room(root), 30345);
}

/* A container has its own cgroup at the mount point. */
static void
test_memory_room_of_cgroup_v1(void)
{
    put("proc/meminfo", "MemAvailable: 900 kB\nSwapFree: 1 kB\n");
    put("proc/self/cgroup", "5:cpu:/a\n4:memory:/docker/1\n0::/\n");
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "8000\n");
    put("sys/fs/cgroup/memory/memory.usage_in_bytes", "3000\n");
    put("sys/fs/cgroup/memory/memory.memsw.limit_in_bytes", "8100\n");
    put("sys/fs/cgroup/memory/memory.memsw.usage_in_bytes", "3000\n");
    put("sys/fs/cgroup/memory/memory.stat",
        "inactive_file 1\ntotal_inactive_file 20\n");
    CU_ASSERT_EQUAL(memory_room(root), 5120);
}

/* A mapping_visitor that appends a letter to the string 'aux'. */
static int
describe(const struct mapping *mapping, void *aux)
{
    char *end = strchr(aux, '\0');

    end[0] = "-rwb"[mapping->readable + 2 * mapping->writable];
    if (mapping->shared && mapping->has_file && !mapping->hugetlb) {
        end[0] = 's';
    }
    end[1] = '\0';
    return 0;
}

static void
test_mappings_from_text(void)
{
    const size_t page = getpagesize();
    char *p = mmap(NULL, 6 * page, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    uintptr_t at = (uintptr_t) p;

    CU_ASSERT_FATAL(p != MAP_FAILED);
    CU_ASSERT(!mprotect(p + page, page, PROT_NONE));
    CU_ASSERT(!mprotect(p + 2 * page, page, PROT_READ));
    CU_ASSERT(mmap(p + 3 * page, page, PROT_READ,
                   MAP_SHARED | MAP_ANONYMOUS | MAP_FIXED, -1, 0)
              != MAP_FAILED);
    CU_ASSERT(!munmap(p + 4 * page, page));
    for (int smaps = 0; smaps < 2; smaps++) {
        enum mappings_fallback text = smaps ? MAPPINGS_SMAPS : MAPPINGS_MAPS;
        char seen[16] = "";

        CU_ASSERT(!mappings_visit(at, at + 4 * page, text, describe, seen));
        CU_ASSERT_EQUAL(mappings_visit(at + 3 * page, at + 6 * page, text,
                                       describe, seen), EFAULT);
        CU_ASSERT_STRING_EQUAL(seen, "b-rss");
    }
    CU_ASSERT_EQUAL(mappings_visit(at, at + page, MAPPINGS_NO_TEXT, describe,
                                   NULL), EOPNOTSUPP);
    munmap(p, 6 * page);
}

static void
test_populate_without_query(void)
{
    const size_t page = getpagesize();
    const size_t size = (size_t) 16 << 20;
    char *p = mmap(NULL, size, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    unsigned char resident;

    CU_ASSERT_FATAL(p != MAP_FAILED);
    CU_ASSERT(!mprotect(p + size - page, page, PROT_NONE));
    CU_ASSERT_EQUAL(populate(p, size, true), EFAULT);
    CU_ASSERT(!mincore(p, page, &resident) && !(resident & 1));
    CU_ASSERT_EQUAL(populate(p + size / 8 * 7, size / 8, true), EFAULT);
    CU_ASSERT_EQUAL(populate(p, size - page, true), 0);
    munmap(p, size);
}

static int
remove_entry(const char *path, const struct stat *status, int type,
             struct FTW *walk)
{
    (void) status;
    (void) type;
    (void) walk;
    return remove(path);
}

int
main(void)
{
    if (!mkdtemp(root) || CU_initialize_registry()) {
        return EXIT_FAILURE;
    }
    CU_pSuite suite = CU_add_suite("memory", NULL, NULL);
    CU_ADD_TEST(suite, test_memory_room_of_host);
    CU_ADD_TEST(suite, test_memory_room_of_cgroup_v2);
    CU_ADD_TEST(suite, test_memory_room_of_cgroup_v1);
    CU_ADD_TEST(suite, test_mappings_from_text);
    CU_ADD_TEST(suite, test_populate_without_query);
    int status = cunit_run();
    nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    return status;
}
