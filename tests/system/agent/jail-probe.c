/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Confines itself as the relay does, and prints which calls still work.
 *
 *     jail-probe SOCKET-PATH */

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "relay/jail.h"

static void
say(const char *call, bool failed)
{
    char line[64];
    int n = snprintf(line, sizeof line, "%s: %s\n", call,
                     !failed ? "works" : errno == EPERM ? "refused" : "fails");

    if (write(STDOUT_FILENO, line, n) != n) {
        _exit(EXIT_FAILURE);
    }
}

static bool
map_fails(int protection)
{
    return mmap(NULL, 1, protection, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
           == MAP_FAILED;
}

int
main(int argc, char *argv[])
{
    char *no_arguments[] = { argv[0], NULL };
    pid_t self = getpid();
    int fds[2];

    if (argc != 2 || !jail_enter(argv[1])) {
        _exit(EXIT_FAILURE);
    }
    say("pipe", pipe2(fds, O_CLOEXEC));
    say("map data", map_fails(PROT_READ | PROT_WRITE));
    say("map code", map_fails(PROT_READ | PROT_EXEC));
    say("open", open("/", O_RDONLY | O_CLOEXEC) < 0);
    say("unlink", unlink(argv[1]));
    say("execve", execv(argv[1], no_arguments));
    say("socket", socket(AF_UNIX, SOCK_STREAM, 0) < 0);
    say("connect", connect(fds[0], NULL, sizeof(struct sockaddr)));
    say("fast open", send(fds[0], "", 1, MSG_FASTOPEN) < 0);
    say("kill", kill(self, 0));
    _exit(EXIT_SUCCESS);
}
