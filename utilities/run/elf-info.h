/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_ELF_INFO_H
#define UTILITIES_ELF_INFO_H 1

/* What a program's file says about preloading.
 * ============================================
 *
 * Reads just enough of an ELF file to tell whether the dynamic linker will
 * look at LD_PRELOAD for it, and which sanitizer's runtime it is linked with.
 *
 * Place: pvrdma-run, before it executes a program.
 *
 * Trust: the file is the user's own; every offset in it is checked against
 * its size all the same, so that a damaged one is an error and no crash. */

#include <stdbool.h>

struct elf_info {
    bool is_elf;                /* Else all others are unset. */
    bool is_foreign;            /* Not of this machine's word size. */
    bool is_dynamic;            /* Has a dynamic linker, or is one. */
    bool needs_verbs;           /* It names the shared libibverbs... */
    bool embeds_verbs;          /* ...or has a copy of libibverbs.a. */
    char sanitizer[64];         /* "libasan.so.8", or "". */
};

int elf_info_read(const char *path, struct elf_info *);

#endif /* utilities/run/elf-info.h */
