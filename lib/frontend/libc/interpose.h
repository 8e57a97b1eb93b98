/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBC_INTERPOSE_H
#define FRONTEND_LIBC_INTERPOSE_H 1

/* Definitions of the C library's memory functions.
 * ================================================
 *
 * UCX, libfabric and Open MPI patch the code that dlsym() finds under these
 * names, in order to see the C library's own calls, as in free().  So each
 * definition has the C library's symbol version, but hidden: a program's calls
 * bind to it, and dlsym() passes it over.  fe-dlsym.c has the exception. */

#include "frontend/libibverbs/frontend.h"

/* Declares interposed_NAME(), and exports it as NAME@VERSION.  Only the
 * attribute survives link-time optimization. */
#if __has_attribute(symver)
#define INTERPOSE(NAME, VERSION) \
    FE_EXPORT __attribute__((symver(#NAME "@" VERSION))) \
    typeof(NAME) interposed_##NAME
#else
#define INTERPOSE(NAME, VERSION) \
    __asm__(".symver interposed_" #NAME ", " #NAME "@" VERSION); \
    FE_EXPORT typeof(NAME) interposed_##NAME
#endif

/* The functions of fe-mapping.c. */
#define MAPPING_FUNCTIONS \
    MAPPING_FUNCTION(ioctl, LIBC_BASE_VERSION) \
    MAPPING_FUNCTION(madvise, LIBC_BASE_VERSION) \
    MAPPING_FUNCTION(mmap, LIBC_BASE_VERSION) \
    MAPPING_FUNCTION(mmap64, LIBC_BASE_VERSION) \
    MAPPING_FUNCTION(mprotect, LIBC_BASE_VERSION) \
    MAPPING_FUNCTION(mremap, LIBC_BASE_VERSION) \
    MAPPING_FUNCTION(munmap, LIBC_BASE_VERSION) \
    MAPPING_FUNCTION(pkey_mprotect, "GLIBC_2.27") \
    MAPPING_FUNCTION(shmdt, LIBC_BASE_VERSION)

/* A sanitizer's runtime calls dlsym(), and through that free(), before it is
 * ready for instrumented code. */
#if __has_attribute(disable_sanitizer_instrumentation)
#define EARLY __attribute__((disable_sanitizer_instrumentation, \
                             no_sanitize("address")))
#else
#define EARLY __attribute__((no_sanitize("address", "thread")))
#endif

#endif /* lib/frontend/libc/interpose.h */
