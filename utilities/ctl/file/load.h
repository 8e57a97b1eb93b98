/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_FILE_LOAD_H
#define CTL_FILE_LOAD_H 1

/* Reading a definition file.
 * ==========================
 *
 * Place: apply.c, before it connects to the database.
 *
 * Thread-safety: one thread.
 *
 * Trust: the file may hold anything, and be of any size. */

#include <stddef.h>

struct statements;

char *load_text(const char *file, const char *text, size_t size,
                struct statements *);
char *load_file(const char *file, struct statements *);
char *load_sort(struct statements *, unsigned int *linep);

#endif /* ctl/file/load.h */
