/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/inspector.h"

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/fd-msg.h"
#include "tool/tool.h"
#include "vm/confine.h"
#include "vm/identity.h"
#include "vm/title.h"

/* The device's end of the connection. */
static int inspector_fd = -1;

/* Answers one request on 'fd'.  Returns false if the parent is gone, or has
 * sent anything else. */
static bool
answer(int fd)
{
    struct fd_msg m;
    char byte = 0;
    int fds[2];

    if (recvmsg(fd, fd_msg_in(&m, &byte, 1, 2), 0) <= 0
        || fd_msg_take(&m, fds) != 2) {
        return false;
    }
    uint8_t sharing = ram_sharing_look_up(fds[0], fds[1]);
    close(fds[0]);
    close(fds[1]);
    return write(fd, &sharing, sizeof sharing) > 0;
}

/* Starts the child, or exits.  The process has one thread.  Returns the
 * socket to it. */
int
inspector_start(void)
{
    int fds[2];
    pid_t pid = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds)
                ? -1 : fork();

    if (pid < 0) {
        fatal(tool_failure, "cannot start a process: %s", strerror(errno));
    } else if (!pid) {
        close(fds[0]);
        title_set("pvrdma-inspect");
        identity_keep_ptrace();
        confine_inspector();
        while (answer(fds[1])) {
            continue;
        }
        _exit(EXIT_SUCCESS);
    }
    close(fds[1]);
    return fds[0];
}

/* Lets this process ask on 'fd', a result of inspector_start(). */
void
inspector_use(int fd)
{
    inspector_fd = fd;
}

/* As ram_sharing_look_up(), with the child's rights. */
enum ram_sharing
inspector_ask(int client_fd, int fd)
{
    const int fds[2] = { client_fd, fd };
    uint8_t sharing = RAM_UNKNOWN;
    struct fd_msg m;

    /* A worker that has crashed may have left an answer. */
    recv(inspector_fd, NULL, 0, MSG_DONTWAIT);
    if (sendmsg(inspector_fd, fd_msg_out(&m, "", 1, fds, 2), MSG_NOSIGNAL) <= 0
        || read(inspector_fd, &sharing, sizeof sharing) <= 0) {
        tool_log("process pvrdma-inspect has ended, so new RAM cannot be "
                 "checked; restart pvrdma-vm when the VM is down");
    }
    return sharing;
}
