/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* dlsym(), for a wrapper of munmap() and the like that stands ahead of us.
 *
 * A sanitizer's static runtime is one: it is part of the program, and passes
 * each call to what dlsym(RTLD_NEXT) finds.  That skips the hidden definitions
 * of interpose.h, so a key would reach what is mapped in place of its region.
 * Such a wrapper is given our definition.  Every other call is passed on by a
 * jump, because dlsym() knows its caller by the return address.
 *
 * A runtime calls this while it sets up its wrappers, so no function that it
 * wraps can be called here: neither strcmp() nor the first dladdr1(). */

#include <dlfcn.h>
#include <link.h>
#include <sys/auxv.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/shm.h>

#include "frontend/libc/interpose.h"

#define MAPPING_FUNCTION(NAME, VERSION) typeof(NAME) interposed_##NAME;
MAPPING_FUNCTIONS
#undef MAPPING_FUNCTION

static typeof(dlsym) *_Atomic next_dlsym;
static typeof(dladdr1) *_Atomic next_dladdr1;

static EARLY __attribute__((noinline)) void
find_next(void)
{
    typeof(dlsym) *libc_dlsym = dlvsym(RTLD_NEXT, "dlsym", LIBC_BASE_VERSION);

    next_dladdr1 = libc_dlsym(RTLD_NEXT, "dladdr1");
    next_dlsym = libc_dlsym(RTLD_NEXT, "dlsym");
}

/* Returns our hidden definition of 'name', or NULL. */
static EARLY void *
find_hidden(const char *name)
{
    static const struct {
        const char *name;
        void *function;
    } functions[] = {
#define MAPPING_FUNCTION(NAME, VERSION) { #NAME, interposed_##NAME },
        MAPPING_FUNCTIONS
#undef MAPPING_FUNCTION
    };

    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        for (size_t j = 0; name[j] == functions[i].name[j]; j++) {
            if (!name[j]) {
                return functions[i].function;
            }
        }
    }
    return NULL;
}

/* Returns the 'what', an RTLD_DL_*, of 'address', or NULL. */
static EARLY const void *
look_up(const void *address, int what)
{
    void *result;
    Dl_info info;

    return next_dladdr1(address, &info, &result, what) ? result : NULL;
}

/* Returns whether the loader searches us directly after 'object'. */
static EARLY bool
is_directly_ahead(const struct link_map *object)
{
    int saved_errno = errno;

    /* NOLINTNEXTLINE(performance-no-int-to-ptr): it is an address. */
    const void *vdso = (const void *) getauxval(AT_SYSINFO_EHDR);
    const struct link_map *next = object->l_next;

    errno = saved_errno;
    if (next && next == look_up(vdso, RTLD_DL_LINKMAP)) {
        next = next->l_next;
    }
    return next == look_up(find_hidden, RTLD_DL_LINKMAP);
}

/* Returns whether the code at 'caller' is in the object with the first
 * definition of 'name', and ours is the second. */
static EARLY __attribute__((noinline)) bool
is_wrapper(const void *caller, const char *name)
{
    const struct link_map *object = look_up(caller, RTLD_DL_LINKMAP);

    if (!object || !is_directly_ahead(object)) {
        return false;
    }

    /* If a program at a fixed address takes the function's address, this finds
     * an entry of its PLT, whose symbol is undefined. */
    const void *first = next_dlsym(RTLD_DEFAULT, name);
    const ElfW(Sym) *symbol = look_up(first, RTLD_DL_SYMENT);

    return look_up(first, RTLD_DL_LINKMAP) == object
           && symbol && symbol->st_shndx != SHN_UNDEF;
}

FE_EXPORT EARLY __attribute__((noinline)) void *
dlsym(void *handle, const char *name)
{
    if (!next_dlsym) {
        find_next();
    }

    void *hidden = handle == RTLD_NEXT ? find_hidden(name) : NULL;
    if (hidden && is_wrapper(__builtin_return_address(0), name)) {
        return hidden;
    }
    __attribute__((musttail)) return next_dlsym(handle, name);
}
