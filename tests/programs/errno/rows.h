/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef PROGRAMS_ERRNO_ROWS_H
#define PROGRAMS_ERRNO_ROWS_H 1

/* What the tables of verbs-errno have in common. */

#include <dlfcn.h>
#include <errno.h>

#include "programs/verbs-tour.h"

#define MARK ENOANO             /* No call sets it. */

void note(const char *name, int error);

/* One row: evaluates EXPRESSION, which calls the entry point NAME and is true
 * if that succeeds. */
#define ROW(NAME, EXPRESSION) \
    (errno = MARK, CHECK(EXPRESSION), note(#NAME, errno))

/* Rows for a function that returns 0, any other value, or nothing. */
#define ZERO(NAME, ...) ROW(NAME, !NAME(__VA_ARGS__))
#define SOME(RESULT, NAME, ...) ROW(NAME, ((RESULT) = NAME(__VA_ARGS__)) != 0)
#define VOID(NAME, ...) ROW(NAME, (NAME(__VA_ARGS__), true))

/* Calls NAME, which no header here declares.  Its arguments are words. */
#define BY_NAME(TYPE, NAME, ...) \
    ((TYPE (*)(long, ...)) dlsym(RTLD_DEFAULT, #NAME))((long) __VA_ARGS__)

void try_libc(const char *file);
void try_waits(int fd);
void try_rdma_cm(const char *address);

#endif /* tests/programs/errno/rows.h */
