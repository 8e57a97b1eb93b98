/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Programs that load libibverbs by dlopen() and look its functions up in the
 * handle (NCCL is one) pass any preload by.  So dlopen() is ours, too: who
 * asks for libibverbs is given BOTH, an object without functions of its own
 * that needs first this one and then the real library.  What is looked up in
 * its handle is found in that order.
 *
 * All three stay loaded when the handle is closed (they are linked, or were
 * taken for BOTH, with "nodelete"): our thread runs on, and we keep pointers
 * to the real functions.
 *
 * The C library's dlopen() looks up its caller by the return address: for
 * the caller's RUNPATH, $ORIGIN and name space.  So whatever is not for us
 * is passed on by a jump, not by a call; and where only the caller's search
 * leads to libibverbs, we go through its directories ourselves. */

#include <dlfcn.h>
#include <limits.h>
#include <link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "frontend.h"
#include "real.h"

#define BOTH "libpvrdma-dlopen.so"

typedef void *dlopen_fn(const char *, int);

#if defined(__has_attribute)
#if __has_attribute(musttail)
#define JUMP __attribute__((musttail))
#endif
#endif
#ifndef JUMP
#define JUMP                    /* gcc jumps where it optimizes. */
#define JUMPS __attribute__((optimize("O2")))
#else
#define JUMPS
#endif

static dlopen_fn *
next_dlopen(void)
{
    static void *_Atomic next;
    void *symbol = atomic_load_explicit(&next, memory_order_relaxed);

    if (!symbol) {
        symbol = dlsym(RTLD_NEXT, "dlopen");
        atomic_store_explicit(&next, symbol, memory_order_relaxed);
    }
    return (dlopen_fn *) symbol;
}

/* Does 'file' name libibverbs, in whichever directory? */
static bool
is_libibverbs(const char *file)
{
    const char *slash = file ? strrchr(file, '/') : NULL;
    const char *name = slash ? slash + 1 : file;

    return name && (!strcmp(name, REAL_SONAME)
                    || !strncmp(name, REAL_SONAME ".", sizeof REAL_SONAME)
                    || !strcmp(name, "libibverbs.so"));
}

/* Makes the path of BOTH, which lies where we do.  Returns false if that is
 * not known. */
static bool
find_both(char path[PATH_MAX])
{
    Dl_info info;

    if (!dladdr((void *) find_both, &info) || !info.dli_fname) {
        return false;
    }
    const char *slash = strrchr(info.dli_fname, '/');
    int length = slash ? slash + 1 - info.dli_fname : 0;
    return snprintf(path, PATH_MAX, "%.*s" BOTH, length, info.dli_fname)
           < PATH_MAX;
}

/* Opens 'file', a libibverbs, with us before it.  Returns NULL if it is not
 * found. */
static void *
open_both(const char *file, int mode)
{
    void *real = next_dlopen()(file, mode);
    char path[PATH_MAX];

    if (!real || !find_both(path)) {
        return real;
    }
    void *both = next_dlopen()(path, mode & ~RTLD_NOLOAD);
    if (!both) {
        dlerror();              /* Its, not the program's. */
        return real;
    }
    dlclose(real);
    return both;
}

/* Returns the directories where the object that 'address' is in looks for
 * others, for free(), or NULL. */
static Dl_serinfo *
search_path(const void *address)
{
    struct link_map *map;
    Dl_serinfo *path;
    Dl_serinfo size;
    Dl_info info;

    if (!dladdr1(address, &info, (void **) &map, RTLD_DL_LINKMAP)
        || dlinfo(map, RTLD_DI_SERINFOSIZE, &size)
        || !(path = malloc(size.dls_size))) {
        return NULL;
    }
    if (dlinfo(map, RTLD_DI_SERINFOSIZE, path)
        || dlinfo(map, RTLD_DI_SERINFO, path)) {
        free(path);
        return NULL;
    }
    return path;
}

/* Stands for dlopen() by the code at 'caller' if 'file' is a libibverbs.
 * Returns NULL if it is none, or not found. */
static void *__attribute__((noinline))
open_for(const void *caller, const char *file, int mode)
{
    FE_KEEP_ERRNO;

    if (!is_libibverbs(file)) {
        return NULL;
    }

    void *handle = open_both(file, mode);
    Dl_serinfo *path = handle || strchr(file, '/') ? NULL
                       : search_path(caller);
    for (unsigned int i = 0; path && !handle && i < path->dls_cnt; i++) {
        char name[PATH_MAX];

        if (snprintf(name, sizeof name, "%s/%s", path->dls_serpath[i].dls_name,
                     file) < PATH_MAX) {
            handle = open_both(name, mode);
        }
    }
    free(path);
    dlerror();                  /* Ours, not the program's. */
    return handle;
}

FE_EXPORT JUMPS void *
dlopen(const char *file, int mode)
{
    void *handle = open_for(__builtin_return_address(0), file, mode);

    if (handle) {
        return handle;
    }
    JUMP return next_dlopen()(file, mode);
}

/* The same, for ourselves. */
void *
real_dlopen(const char *file, int mode)
{
    return next_dlopen()(file, mode);
}
