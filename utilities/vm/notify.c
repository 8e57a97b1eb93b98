/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/notify.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/fd-msg.h"
#include "tool/tool.h"

/* Returns a socket connected to the service manager, or -1. */
int
notify_connect(void)
{
    const char *name = getenv("NOTIFY_SOCKET");
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    size_t size = name ? strnlen(name, sizeof un.sun_path) : 0;

    if (!size) {
        return -1;
    }
    memcpy(un.sun_path, name, size);
    if (name[0] == '@') {
        un.sun_path[0] = '\0';  /* The abstract namespace. */
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, (struct sockaddr *) &un,
                           offsetof(struct sockaddr_un, sun_path) + size)) {
        tool_log("NOTIFY_SOCKET %s: %s", name, strerror(errno));
        close(fd);
        fd = -1;
    }
    return fd;
}

/* Sends 'text' on 'sock', with 'fd' unless that is -1.  Returns false on
 * failure, or if 'sock' is -1. */
bool
notify_send(int sock, const char *text, int fd)
{
    struct fd_msg m;

    return sock >= 0
           && sendmsg(sock, fd_msg_out(&m, text, strlen(text), &fd, fd >= 0),
                      MSG_NOSIGNAL) > 0;
}

/* Reports 'error', a positive errno, as what keeps the service from being
 * ready.  0 takes that back. */
void
notify_errno(int error)
{
    int sock = notify_connect();
    char text[32];

    snprintf(text, sizeof text, "ERRNO=%d", error);
    if (sock >= 0) {
        notify_send(sock, text, -1);
        close(sock);
    }
}
