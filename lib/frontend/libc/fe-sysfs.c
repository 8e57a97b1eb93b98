/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The C library's functions that read by path, redirected to the tree of our
 * devices (sysfs-path.h).
 *
 * The C library does not call its own exported functions, so each entry point
 * needs a definition: also those for large files, those of _FORTIFY_SOURCE,
 * and the __xstat() family of programs built for a glibc before 2.33. */

#undef _FORTIFY_SOURCE          /* It would define open() itself. */
#undef _FILE_OFFSET_BITS        /* And this rename it. */

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "frontend/libibverbs/frontend.h"
#include "frontend/libibverbs/next.h"
#include "frontend/libibverbs/sysfs-path.h"
#include "frontend/rdmacm/ucma-open.h"

/* The next definition of NAME, with its type. */
#define CALL(NAME) ((__typeof__(NAME) *) NEXT(NAME))

/* Defines function NAME, which passes ARGS on with its parameter 'path',
 * relative to DIR_FD, redirected. */
#define REDIRECT(TYPE, NAME, DIR_FD, PARAMS, ARGS)                      \
    FE_EXPORT TYPE                                                      \
    NAME PARAMS                                                         \
    {                                                                   \
        char buffer[SYSFS_PATH_SIZE];                                   \
                                                                        \
        path = sysfs_path_redirect(DIR_FD, path, SYSFS_LOOK, buffer);   \
        return CALL(NAME) ARGS;                                         \
    }

/* Exports function NAME as ALIAS too.  The C name is another one, because the
 * headers declare ALIAS with types of its own. */
#define ALSO_AS(NAME, ALIAS)                                            \
    FE_EXPORT __typeof__(NAME) alias_##ALIAS __asm__(#ALIAS)            \
        __attribute__((alias(#NAME)))

#ifndef __clang__
#pragma GCC diagnostic ignored "-Wmissing-attributes"   /* Of the aliases. */
#endif

_Static_assert(sizeof(off_t) == sizeof(off64_t)
               && sizeof(struct stat) == sizeof(struct stat64)
               && sizeof(struct dirent) == sizeof(struct dirent64),
               "the functions for large files are the same functions");

/* Opening files. */

/* Opens 'path' by the next openat() if 'at' is true, otherwise by the next
 * open(): a library behind ours may define only one of them. */
static int
open_file(bool at, int dir_fd, const char *path, int flags, mode_t mode)
{
    bool writes = (flags & O_ACCMODE) != O_RDONLY
                  || flags & (O_CREAT | O_TRUNC);
    enum sysfs_use use = (flags & O_PATH ? SYSFS_LOOK
                          : writes ? SYSFS_WRITE : SYSFS_READ);
    char buffer[SYSFS_PATH_SIZE];

    if (ucma_is_path(path)) {
        return ucma_open(flags);
    }

    const char *to = sysfs_path_redirect(dir_fd, path, use, buffer);
    if (!to) {
        errno = use == SYSFS_WRITE ? errno : EFAULT;
        return -1;
    }
    return (at ? CALL(openat)(dir_fd, to, flags, mode)
            : CALL(open)(to, flags, mode));
}

static bool
has_mode(int flags)
{
    return flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE;
}

FE_EXPORT int
open(const char *path, int flags, ...)
{
    va_list args;

    va_start(args, flags);
    mode_t mode = has_mode(flags) ? va_arg(args, mode_t) : 0;
    va_end(args);
    return open_file(false, AT_FDCWD, path, flags, mode);
}
ALSO_AS(open, open64);

FE_EXPORT int
openat(int dir_fd, const char *path, int flags, ...)
{
    va_list args;

    va_start(args, flags);
    mode_t mode = has_mode(flags) ? va_arg(args, mode_t) : 0;
    va_end(args);
    return open_file(true, dir_fd, path, flags, mode);
}
ALSO_AS(openat, openat64);

static const char *
redirect_stream(const char *path, const char *mode,
                char buffer[SYSFS_PATH_SIZE])
{
    bool writes = mode[0] != 'r' || strchr(mode, '+');

    return sysfs_path_redirect(AT_FDCWD, path,
                               writes ? SYSFS_WRITE : SYSFS_READ, buffer);
}

FE_EXPORT FILE *
fopen(const char *path, const char *mode)
{
    char buffer[SYSFS_PATH_SIZE];
    const char *to = redirect_stream(path, mode, buffer);

    return to || !path ? CALL(fopen)(to, mode) : NULL;
}
ALSO_AS(fopen, fopen64);

FE_EXPORT FILE *
freopen(const char *path, const char *mode, FILE *stream)
{
    char buffer[SYSFS_PATH_SIZE];
    const char *to = redirect_stream(path, mode, buffer);

    return to || !path ? CALL(freopen)(to, mode, stream) : NULL;
}
ALSO_AS(freopen, freopen64);

/* Metadata. */

REDIRECT(int, stat, AT_FDCWD, (const char *path, struct stat *st), (path, st))
ALSO_AS(stat, stat64);
REDIRECT(int, lstat, AT_FDCWD, (const char *path, struct stat *st), (path, st))
ALSO_AS(lstat, lstat64);
REDIRECT(int, fstatat, fd,
         (int fd, const char *path, struct stat *st, int flags),
         (fd, path, st, flags))
ALSO_AS(fstatat, fstatat64);
REDIRECT(int, statx, fd,
         (int fd, const char *path, int flags, unsigned int mask,
          struct statx *st),
         (fd, path, flags, mask, st))
REDIRECT(int, statfs, AT_FDCWD, (const char *path, struct statfs *st),
         (path, st))
ALSO_AS(statfs, statfs64);
REDIRECT(int, statvfs, AT_FDCWD, (const char *path, struct statvfs *st),
         (path, st))
ALSO_AS(statvfs, statvfs64);

REDIRECT(int, access, AT_FDCWD, (const char *path, int mode), (path, mode))
REDIRECT(int, euidaccess, AT_FDCWD, (const char *path, int mode), (path, mode))
ALSO_AS(euidaccess, eaccess);
REDIRECT(int, faccessat, fd, (int fd, const char *path, int mode, int flags),
         (fd, path, mode, flags))

REDIRECT(ssize_t, getxattr, AT_FDCWD,
         (const char *path, const char *name, void *value, size_t size),
         (path, name, value, size))
REDIRECT(ssize_t, lgetxattr, AT_FDCWD,
         (const char *path, const char *name, void *value, size_t size),
         (path, name, value, size))
REDIRECT(ssize_t, listxattr, AT_FDCWD,
         (const char *path, char *list, size_t size), (path, list, size))
REDIRECT(ssize_t, llistxattr, AT_FDCWD,
         (const char *path, char *list, size_t size), (path, list, size))

/* Links. */

REDIRECT(ssize_t, readlink, AT_FDCWD,
         (const char *path, char *target, size_t size), (path, target, size))
REDIRECT(ssize_t, readlinkat, fd,
         (int fd, const char *path, char *target, size_t size),
         (fd, path, target, size))

FE_EXPORT char *
realpath(const char *path, char *resolved)
{
    char buffer[SYSFS_PATH_SIZE];
    const char *to = sysfs_path_redirect(AT_FDCWD, path, SYSFS_LOOK, buffer);

    /* The oldest version of realpath() does not allocate. */
    char *result = (resolved ? CALL(realpath)(to, resolved)
                    : CALL(canonicalize_file_name)(to));
    if (result && to != path) {
        const char *shown = sysfs_tree_strip(result);

        memmove(result, shown, strlen(shown) + 1);
    }
    return result;
}

FE_EXPORT char *
canonicalize_file_name(const char *path)
{
    return realpath(path, NULL);
}

/* Directories. */

typedef int dirent_filter(const struct dirent *);
typedef int dirent_order(const struct dirent **, const struct dirent **);

REDIRECT(int, chdir, AT_FDCWD, (const char *path), (path))
REDIRECT(DIR *, opendir, AT_FDCWD, (const char *path), (path))
REDIRECT(int, scandir, AT_FDCWD,
         (const char *path, struct dirent ***list, dirent_filter *filter,
          dirent_order *order),
         (path, list, filter, order))
ALSO_AS(scandir, scandir64);
REDIRECT(int, scandirat, fd,
         (int fd, const char *path, struct dirent ***list,
          dirent_filter *filter, dirent_order *order),
         (fd, path, list, filter, order))
ALSO_AS(scandirat, scandirat64);
REDIRECT(int, ftw, AT_FDCWD,
         (const char *path, __ftw_func_t visit, int n_fds),
         (path, visit, n_fds))
ALSO_AS(ftw, ftw64);
REDIRECT(int, nftw, AT_FDCWD,
         (const char *path, __nftw_func_t visit, int n_fds, int flags),
         (path, visit, n_fds, flags))
ALSO_AS(nftw, nftw64);

static void *
glob_opendir(const char *path)
{
    return opendir(path);
}

static struct dirent *
glob_readdir(void *dir)
{
    return readdir(dir);
}

static void
glob_closedir(void *dir)
{
    closedir(dir);
}

FE_EXPORT int
glob(const char *pattern, int flags, int (*on_error)(const char *, int),
     glob_t *result)
{
    if (flags & GLOB_ALTDIRFUNC || !sysfs_path_is_candidate(pattern)) {
        return CALL(glob)(pattern, flags, on_error, result);
    }
    result->gl_opendir = glob_opendir;
    result->gl_readdir = glob_readdir;
    result->gl_closedir = glob_closedir;
    result->gl_stat = stat;
    result->gl_lstat = lstat;

    int error = CALL(glob)(pattern, flags | GLOB_ALTDIRFUNC, on_error, result);
    result->gl_flags &= ~GLOB_ALTDIRFUNC;
    return error;
}
ALSO_AS(glob, glob64);

/* Entry points that no header declares here.  Their names are glibc's.
 * NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

int __open_2(const char *, int flags);
int __openat_2(int dir_fd, const char *, int flags);
ssize_t __readlink_chk(const char *, char *, size_t size, size_t room);
ssize_t __readlinkat_chk(int dir_fd, const char *, char *, size_t size,
                         size_t room);
char *__realpath_chk(const char *, char *, size_t room);
void __chk_fail(void) __attribute__((noreturn));
int __xstat(int version, const char *, struct stat *);
int __lxstat(int version, const char *, struct stat *);
int __fxstatat(int version, int dir_fd, const char *, struct stat *,
               int flags);

/* Has the C library end a fortified program that broke a rule, as it would
 * without us. */
static void
fortify(bool ok)
{
    if (!ok) {
        __chk_fail();
    }
}

FE_EXPORT int
__open_2(const char *path, int flags)
{
    fortify(!has_mode(flags));
    return open_file(false, AT_FDCWD, path, flags, 0);
}
ALSO_AS(__open_2, __open64_2);

FE_EXPORT int
__openat_2(int dir_fd, const char *path, int flags)
{
    fortify(!has_mode(flags));
    return open_file(true, dir_fd, path, flags, 0);
}
ALSO_AS(__openat_2, __openat64_2);

FE_EXPORT ssize_t
__readlink_chk(const char *path, char *target, size_t size, size_t room)
{
    fortify(size <= room);
    return readlink(path, target, size);
}

FE_EXPORT ssize_t
__readlinkat_chk(int dir_fd, const char *path, char *target, size_t size,
                 size_t room)
{
    fortify(size <= room);
    return readlinkat(dir_fd, path, target, size);
}

FE_EXPORT char *
__realpath_chk(const char *path, char *resolved, size_t room)
{
    fortify(room >= PATH_MAX);
    return realpath(path, resolved);
}

/* 'version' selects the structure, of which 64-bit machines have one. */
FE_EXPORT int
__xstat(int version, const char *path, struct stat *st)
{
    (void) version;
    return stat(path, st);
}
ALSO_AS(__xstat, __xstat64);

FE_EXPORT int
__lxstat(int version, const char *path, struct stat *st)
{
    (void) version;
    return lstat(path, st);
}
ALSO_AS(__lxstat, __lxstat64);

FE_EXPORT int
__fxstatat(int version, int dir_fd, const char *path, struct stat *st,
           int flags)
{
    (void) version;
    return fstatat(dir_fd, path, st, flags);
}
ALSO_AS(__fxstatat, __fxstatat64);

/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
