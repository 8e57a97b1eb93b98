/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_NEXT_H
#define FRONTEND_LIBIBVERBS_NEXT_H 1

/* Who defines a function of the C library passes on to the next definition.
 *
 * All are looked for when we are loaded.  dlsym() takes the loader's lock,
 * and these functions are called where somebody else may hold that: by a
 * thread that a library's constructor waits for, or after _Fork(). */

#include <dlfcn.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>

#define NEXT_FUNCTIONS \
    NEXT_FUNCTION(access) \
    NEXT_FUNCTION(brk) \
    NEXT_FUNCTION(canonicalize_file_name) \
    NEXT_FUNCTION(chdir) \
    NEXT_FUNCTION(close) \
    NEXT_FUNCTION(epoll_pwait) \
    NEXT_FUNCTION(epoll_pwait2) \
    NEXT_FUNCTION(epoll_wait) \
    NEXT_FUNCTION(euidaccess) \
    NEXT_FUNCTION(faccessat) \
    NEXT_FUNCTION(fopen) \
    NEXT_FUNCTION(freopen) \
    NEXT_FUNCTION(fstat) \
    NEXT_FUNCTION(fstat64) \
    NEXT_FUNCTION(fstatat) \
    NEXT_FUNCTION(ftw) \
    NEXT_FUNCTION(__fxstat) \
    NEXT_FUNCTION(__fxstat64) \
    NEXT_FUNCTION(getxattr) \
    NEXT_FUNCTION(glob) \
    NEXT_FUNCTION(ioctl) \
    NEXT_FUNCTION(lgetxattr) \
    NEXT_FUNCTION(listxattr) \
    NEXT_FUNCTION(llistxattr) \
    NEXT_FUNCTION(lstat) \
    NEXT_FUNCTION(madvise) \
    NEXT_FUNCTION(malloc_trim) \
    NEXT_FUNCTION(mmap) \
    NEXT_FUNCTION(mprotect) \
    NEXT_FUNCTION(mremap) \
    NEXT_FUNCTION(munmap) \
    NEXT_FUNCTION(nftw) \
    NEXT_FUNCTION(open) \
    NEXT_FUNCTION(openat) \
    NEXT_FUNCTION(opendir) \
    NEXT_FUNCTION(pkey_mprotect) \
    NEXT_FUNCTION(poll) \
    NEXT_FUNCTION(__poll_chk) \
    NEXT_FUNCTION(ppoll) \
    NEXT_FUNCTION(__ppoll_chk) \
    NEXT_FUNCTION(readlink) \
    NEXT_FUNCTION(readlinkat) \
    NEXT_FUNCTION(realpath) \
    NEXT_FUNCTION(sbrk) \
    NEXT_FUNCTION(scandir) \
    NEXT_FUNCTION(scandirat) \
    NEXT_FUNCTION(shmdt) \
    NEXT_FUNCTION(stat) \
    NEXT_FUNCTION(statfs) \
    NEXT_FUNCTION(statvfs) \
    NEXT_FUNCTION(statx) \
    NEXT_FUNCTION(write)

/* NULL: not looked for yet, by a constructor that comes before ours. */
struct next_functions {
#define NEXT_FUNCTION(NAME) void *_Atomic NAME;
    NEXT_FUNCTIONS
#undef NEXT_FUNCTION
};

extern struct next_functions next_functions;

/* True if the calls that wait for descriptors lead straight to the C library,
 * and not to another interposer. */
extern bool next_waits_are_plain;

bool next_is_in_libc(const void *function);
void *next_find_substitute(const char *name);

/* Returns the next definition of NAME; errno is kept. */
#define NEXT(NAME) next_symbol(&next_functions.NAME, #NAME)

static inline void *
next_symbol(void *_Atomic *cachep, const char *name)
{
    void *symbol = atomic_load_explicit(cachep, memory_order_relaxed);

    if (!symbol) {
        int saved_errno = errno;

        /* Before glibc 2.36 dlsym() finds the oldest version of a symbol. */
        const char *version = (!strcmp(name, "glob") ? "GLIBC_2.27"
                               : !strcmp(name, "nftw") ? "GLIBC_2.3.3" : NULL);

        symbol = version ? dlvsym(RTLD_NEXT, name, version) : NULL;
        symbol = symbol ? symbol : dlsym(RTLD_NEXT, name);
        symbol = symbol ? symbol : next_find_substitute(name);
        atomic_store_explicit(cachep, symbol, memory_order_relaxed);
        errno = saved_errno;
    }
    return symbol;
}

#endif /* lib/frontend/libibverbs/next.h */
