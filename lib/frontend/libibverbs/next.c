/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "next.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

struct next_functions next_functions;
bool next_waits_are_plain;

/* Returns the address of the object that defines 'function', or NULL. */
static const void *
find_object(const void *function)
{
    Dl_info info;

    return dladdr(function, &info) ? info.dli_fbase : NULL;
}

/* Returns whether the C library defines 'function'. */
bool
next_is_in_libc(const void *function)
{
    return find_object(function)
           == find_object(dlsym(RTLD_NEXT, "gnu_get_libc_version"));
}

__attribute__((constructor))
static void
find_all(void)
{
#define NEXT_FUNCTION(NAME) NEXT(NAME);
    NEXT_FUNCTIONS
#undef NEXT_FUNCTION

    next_waits_are_plain = next_is_in_libc(NEXT(poll))
                           && next_is_in_libc(NEXT(ppoll))
                           && next_is_in_libc(NEXT(epoll_wait))
                           && next_is_in_libc(NEXT(epoll_pwait));
}

/* Substitutes for the stat() family, which glibc exports only since 2.33. */

static int
raw_fstatat(int dir_fd, const char *path, struct stat *st, int flags)
{
    return (int) syscall(SYS_newfstatat, dir_fd, path, st, flags);
}

static int
raw_stat(const char *path, struct stat *st)
{
    return raw_fstatat(AT_FDCWD, path, st, 0);
}

static int
raw_lstat(const char *path, struct stat *st)
{
    return raw_fstatat(AT_FDCWD, path, st, AT_SYMLINK_NOFOLLOW);
}

static int
raw_fstat(int fd, struct stat *st)
{
    return (int) syscall(SYS_fstat, fd, st);
}

/* Returns a function that does what 'name' does, or NULL. */
void *
next_find_substitute(const char *name)
{
    static const struct {
        const char *name;
        void *function;
    } substitutes[] = {
        { "fstat", raw_fstat }, { "fstat64", raw_fstat },
        { "fstatat", raw_fstatat }, { "lstat", raw_lstat },
        { "stat", raw_stat },
    };

    for (size_t i = 0; i < sizeof substitutes / sizeof *substitutes; i++) {
        if (!strcmp(name, substitutes[i].name)) {
            return substitutes[i].function;
        }
    }
    return NULL;
}
