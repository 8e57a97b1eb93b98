/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* libpvrdma-old-glibc.so, which containers preload behind the module.
 *
 * It is an auxiliary filter on libdl and libpthread: the loader adds each of
 * them if the image has it.  Before glibc 2.34 the module needs both, also in
 * a program that uses neither. */

extern const char libpvrdma_old_glibc_is_empty[]
    __attribute__((visibility("hidden")));
const char libpvrdma_old_glibc_is_empty[] = "";
