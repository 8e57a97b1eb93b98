/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/guest-pair.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#ifndef SO_PASSRIGHTS
#if defined __sparc__
#define SO_PASSRIGHTS 0x5c
#elif defined __hppa__
#define SO_PASSRIGHTS 0x4051
#else
#define SO_PASSRIGHTS 83
#endif
#endif

/* Stores both ends, the caller's to close, into 'fds'.  Returns 0 or a
 * positive errno. */
int
guest_pair_create(int fds[2])
{
    const struct sockaddr any_name = { .sa_family = AF_UNIX };
    const int off = 0;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0,
                   fds)) {
        return errno;
    }
    for (int i = 0; i < 2; i++) {
        setsockopt(fds[i], SOL_SOCKET, SO_PASSRIGHTS, &off, sizeof off);
        if (bind(fds[i], &any_name, sizeof any_name.sa_family)) {
            int error = errno;
            close(fds[0]);
            close(fds[1]);
            return error;
        }
    }
    return 0;
}
