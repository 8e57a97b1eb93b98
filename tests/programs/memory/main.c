/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "programs/memory/memory.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

struct board *board;

static const struct memory_case *
find_case(const char *name)
{
    static const struct memory_case *const groups[] = {
        allocator_cases, freed_cases, private_cases, trace_cases,
        direct_cases, NULL,
    };

    for (size_t i = 0; groups[i]; i++) {
        for (const struct memory_case *one = groups[i]; one->name; one++) {
            if (!strcmp(one->name, name)) {
                return one;
            }
        }
    }
    return NULL;
}

static void
owner_main(int fd, char *names[])
{
    peer_attach(fd);
    for (; *names; names++) {
        const struct memory_case *one = find_case(*names);

        context_note = *names;
        CHECK(one != NULL);
        if (!side.context && strcmp(*names, "forbid") != 0) {
            side_open(false, PAGE);
        }
        one->run();
    }
}

/* Each process stops the other at times, so neither is the shell's child. */
int
main(int argc, char *argv[])
{
    pid_t pids[2];
    int fds[2];

    if (argc < 2) {
        fprintf(stderr, "usage: memory-cases CASE...\n");
        return 2;
    }
    board = mmap(NULL, sizeof *board, PROT_READ | PROT_WRITE,
                 MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(board != MAP_FAILED && !socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fds));
    for (int i = 0; i < 2; i++) {
        pids[i] = fork();
        CHECK(pids[i] >= 0);
        if (!pids[i]) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            close(fds[!i]);
            if (i) {
                peer_main(fds[i]);
            } else {
                owner_main(fds[i], argv + 1);
            }
            fflush(stdout);
            _exit(0);
        }
    }
    close(fds[0]);
    close(fds[1]);

    int status = 0;
    CHECK(waitpid(pids[0], &status, 0) == pids[0]);
    kill(pids[1], SIGKILL);
    waitpid(pids[1], NULL, 0);
    if (WIFSIGNALED(status)) {
        fprintf(stderr, "the owner died of signal %d\n", WTERMSIG(status));
    }
    return status != 0;
}
