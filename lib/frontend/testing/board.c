/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/testing/board.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/complain.h"
#include "verbs/strict.h"

static struct board *board;
static struct board_settings settings;

/* Sets 'board' and 'settings' from 'fd'.  Returns NULL, or why it cannot. */
static const char *
map_board(int fd)
{
    if (lseek(fd, 0, SEEK_END) != sizeof *board
        || pread(fd, &settings, sizeof settings, 0) != sizeof settings
        || settings.version != BOARD_VERSION) {
        return "another version of pvrdma-sandbox has written the file";
    }
    for (int i = 0; i < BOARD_MAX_RULES; i++) {
        struct board_rule *rule = &settings.rules[i];

        rule->what[sizeof rule->what - 1] = '\0';
        rule->result_name[sizeof rule->result_name - 1] = '\0';
    }

    void *map = mmap(NULL, sizeof *board, PROT_READ | PROT_WRITE, MAP_SHARED,
                     fd, 0);
    if (map == MAP_FAILED) {
        return strerror(errno);
    }
    board = map;
    strict_checks = settings.checks | 1U << STRICT_NO_OFFLOAD;
    return NULL;
}

static void
open_board(void)
{
    const char *path = secure_getenv("PVRDMA_BOARD");

    if (!path || !*path) {
        return;
    }
    int fd = open(path, O_RDWR | O_CLOEXEC);
    const char *problem = fd < 0 ? strerror(errno) : map_board(fd);
    if (problem) {
        complain(path, "--strict and --fail are off in this program: %s; run "
                 "it with the sandbox's library, as the sandbox's user or "
                 "under root's --exec without --dir",
                 problem);
    }
    if (fd >= 0) {
        close(fd);
    }
}

/* Returns NULL if the process has no board.  The first call sets
 * 'strict_checks'. */
struct board *
board_get(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, open_board);
    return board;
}

/* Returns NULL beyond the last rule. */
const struct board_rule *
board_get_rule(unsigned int index)
{
    return board_get() && index < BOARD_MAX_RULES && settings.rules[index].n
           ? &settings.rules[index] : NULL;
}

uint64_t
board_get_memlock(void)
{
    return settings.memlock;
}
