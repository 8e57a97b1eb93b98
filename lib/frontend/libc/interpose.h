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
 * bind to it, and dlsym() passes it over. */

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

#endif /* lib/frontend/libc/interpose.h */
