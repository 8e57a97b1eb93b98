/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

/* The C library's functions that the library interposes. */

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <limits.h>
#include <malloc.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "programs/errno/rows.h"

#ifdef __x86_64__
#define STAT_VERSION 1
#else
#define STAT_VERSION 0
#endif

#define PAGES 65536L
#define READ_WRITE (PROT_READ | PROT_WRITE)

/* A row for a function that fails on some systems, and must then do the same
 * without the library. */
#define ANY(NAME, ...) ROW(NAME, ((void) !NAME(__VA_ARGS__), true))

/* 'fd' is about to be readable. */
void
try_waits(int fd)
{
    const struct timespec time = { WAIT_S, 0 };
    struct epoll_event event = { .events = EPOLLIN };
    struct pollfd one = { fd, POLLIN, 0 };
    int set = epoll_create1(0);

    CHECK(!epoll_ctl(set, EPOLL_CTL_ADD, fd, &event));
    ROW(poll, poll(&one, 1, -1) == 1);
    ROW(ppoll, ppoll(&one, 1, &time, NULL) == 1);
    ROW(__poll_chk, BY_NAME(int, __poll_chk, &one, 1L, -1, sizeof one) == 1);
    ROW(__ppoll_chk,
        BY_NAME(int, __ppoll_chk, &one, 1L, &time, NULL, sizeof one) == 1);
    ROW(epoll_wait, epoll_wait(set, &event, 1, -1) == 1);
    ROW(epoll_pwait, epoll_pwait(set, &event, 1, -1, NULL) == 1);
    ROW(epoll_pwait2, BY_NAME(int, epoll_pwait2, set, &event, 1, &time, NULL)
                      == 1 || (errno == ENOSYS && (errno = MARK)));
    ZERO(close, set);
}

static void
add_region(void *base)
{
    CHECK(ibv_reg_mr(a.pd, base, PAGES, IBV_ACCESS_LOCAL_WRITE) != NULL);
}

/* Each changes memory that is registered. */
static void
try_mappings(void)
{
    int flags = MAP_PRIVATE | MAP_ANONYMOUS;
    int segment = shmget(IPC_PRIVATE, PAGES, 0600), n = 0;
    char *p = NULL;

    SOME(p, mmap, NULL, PAGES, READ_WRITE, flags, -1, 0);
    add_region(p);
    ZERO(madvise, p, PAGES, MADV_FREE);
    ZERO(madvise, p, PAGES, MADV_DONTNEED);
    ZERO(mprotect, p, PAGES, PROT_READ);
    ZERO(pkey_mprotect, p, PAGES, PROT_READ, -1);
    SOME(p, mmap64, p, PAGES, READ_WRITE, flags | MAP_FIXED, -1, 0);
    add_region(p);
    SOME(p, mremap, p, PAGES, 2 * PAGES, MREMAP_MAYMOVE);
    ZERO(munmap, p, 2 * PAGES);

    add_region(p = shmat(segment, NULL, 0));
    CHECK(!shmctl(segment, IPC_RMID, NULL));
    ZERO(shmdt, p);

    add_region(p = malloc(16 * PAGES));
    SOME(p, realloc, p, 32 * PAGES);
    VOID(free, p);
    ANY(malloc_trim, 0);
    SOME(p, sbrk, 0);
    ZERO(brk, p);
    ZERO(ioctl, a.context->async_fd, FIONBIO, &n);
}

static int
visit(const char *path, const struct stat *st, int type)
{
    return 0;
}

static int
visit_more(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    return 0;
}

static void
try_open_files(const char *file)
{
    FILE *stream = NULL;
    struct stat st;
    int fd = -1;

    SOME(fd, open, file, O_RDONLY);
    ZERO(fstat, fd, &st);
    ZERO(fstat64, fd, (struct stat64 *) &st);
    SOME(fd, openat, AT_FDCWD, file, O_RDONLY);
    ROW(__open_2, BY_NAME(int, __open_2, file, O_RDONLY) > 0);
    ROW(__openat_2, BY_NAME(int, __openat_2, AT_FDCWD, file, O_RDONLY) > 0);
    SOME(stream, fopen, file, "r");
    SOME(stream, freopen, file, "r", stream);
    ROW(write, write(open("/dev/null", O_WRONLY), "", 1) == 1);
    CHECK(!fclose(stream));
}

/* The C library has no default version of these since 2.33. */
static void
try_old_stats(const char *file)
{
    int fd = open(file, O_RDONLY);
    struct stat st;

    ROW(__xstat, !BY_NAME(int, __xstat, STAT_VERSION, file, &st));
    ROW(__lxstat, !BY_NAME(int, __lxstat, STAT_VERSION, file, &st));
    ROW(__fxstat, !BY_NAME(int, __fxstat, STAT_VERSION, fd, &st));
    ROW(__fxstat64, !BY_NAME(int, __fxstat64, STAT_VERSION, fd, &st));
    ROW(__fxstatat,
        !BY_NAME(int, __fxstatat, STAT_VERSION, AT_FDCWD, file, &st, 0));
}

static void
try_paths(const char *file)
{
    struct statvfs vfs;
    struct statfs fs;
    struct statx stx;
    struct stat st;

    ZERO(stat, file, &st);
    ZERO(lstat, file, &st);
    ZERO(fstatat, AT_FDCWD, file, &st, 0);
    ZERO(statx, AT_FDCWD, file, 0, STATX_SIZE, &stx);
    ZERO(statfs, file, &fs);
    ZERO(statvfs, file, &vfs);
    ZERO(access, file, R_OK);
    ZERO(faccessat, AT_FDCWD, file, R_OK, 0);
    try_open_files(file);
}

/* The C library's own versions of these may change errno. */
static void
try_others(const char *file)
{
    const char *link = "/proc/self/exe";
    struct dirent **entries = NULL;
    char text[PATH_MAX];
    glob_t found;

    ZERO(euidaccess, file, R_OK);
    ANY(getxattr, file, "user.none", text, sizeof text);
    ANY(lgetxattr, file, "user.none", text, sizeof text);
    ANY(listxattr, file, text, sizeof text);
    ANY(llistxattr, file, text, sizeof text);
    ANY(readlink, link, text, sizeof text);
    ANY(readlinkat, AT_FDCWD, link, text, sizeof text);
    ROW(__readlink_chk, BY_NAME(long, __readlink_chk, link, text, 9L, 9L));
    ROW(__readlinkat_chk,
        BY_NAME(long, __readlinkat_chk, AT_FDCWD, link, text, 9L, 9L));
    ANY(realpath, file, text);
    ROW(__realpath_chk,
        BY_NAME(void *, __realpath_chk, file, text, sizeof text));
    ANY(canonicalize_file_name, file);
    ANY(opendir, ".");
    ANY(scandir, ".", &entries, NULL, NULL);
    ANY(scandirat, AT_FDCWD, ".", &entries, NULL, NULL);
    ZERO(ftw, file, visit, 1);
    ZERO(nftw, file, visit_more, 1, 0);
    ZERO(glob, file, 0, NULL, &found);
    ANY(dlopen, "libibverbs.so.1", RTLD_NOW);
    ANY(dlsym, RTLD_NEXT, "munmap");
    ZERO(chdir, ".");
}

/* With 'file', calls those whose errno is to be as without the library. */
void
try_libc(const char *file)
{
    static const char ours[] = "/sys/class/infiniband/pvrdma0/node_guid";

    if (file) {
        try_paths(file);
        try_others(file);
    } else {
        try_paths(ours);
        try_old_stats(ours);
        try_mappings();
    }
}
