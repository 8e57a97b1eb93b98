/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_CALM_FORK_H
#define SUPPORT_CALM_FORK_H 1

/* fork() for a child that allocates memory, in a program that has threads.
 * ========================================================================
 *
 * The C library takes the locks of malloc() around fork().  The allocator of
 * GCC 12's AddressSanitizer does not, so a child can inherit a lock that
 * nobody will release.  A thread holds such a lock above all while it
 * starts. */

#include <glob.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

#ifdef __SANITIZE_ADDRESS__
#define FORK_NEEDS_CALM true
#else
#define FORK_NEEDS_CALM false
#endif

#define CALM_FORK_MAX_TRIES 1000    /* A thread may poll and never sleep. */

/* Returns how many threads of this process are awake, the caller included. */
static inline size_t
count_awake_threads(void)
{
    glob_t names = { .gl_pathc = 0 };
    size_t n = 0;

    glob("/proc/self/task/*/stat", 0, NULL, &names);
    for (size_t i = 0; i < names.gl_pathc; i++) {
        FILE *file = fopen(names.gl_pathv[i], "re");
        char state;

        if (file) {
            n += fscanf(file, "%*[^)]) %c", &state) == 1 && state != 'S';
            fclose(file);
        }
    }
    globfree(&names);
    return n;
}

/* fork().  If FORK_NEEDS_CALM, it first waits for the other threads to sleep;
 * the caller sees to it that they get no new work. */
static inline pid_t
calm_fork(void)
{
    for (int i = 0; FORK_NEEDS_CALM && i < CALM_FORK_MAX_TRIES
                    && count_awake_threads() > 1; i++) {
        poll(NULL, 0, 1);
    }
    return fork();
}

#endif /* tests/support/calm-fork.h */
