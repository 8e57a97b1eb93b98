/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "watched-fds.h"

#include <sys/epoll.h>

#include "base/environment.h"

_Atomic bool watched_fds_are_in_use;

/* By descriptor: 1 for a channel, and for a set its watched members. */
_Atomic uint16_t watched_fds[WATCHED_FDS_MAX];

void
watched_fds_add_channel(int fd)
{
    if (fd < WATCHED_FDS_MAX && environment_flag("PVRDMA_SERVE_LOOPS", true)) {
        watched_fds[fd] = 1;
        watched_fds_are_in_use = true;
    }
}

/* Follows an epoll_ctl() that has succeeded for a watched member. */
void
watched_fds_note_ctl(int epoll_fd, int op)
{
    if (op == EPOLL_CTL_ADD && epoll_fd < WATCHED_FDS_MAX
        && watched_fds[epoll_fd] < UINT16_MAX) {
        watched_fds[epoll_fd]++;
    } else if (op == EPOLL_CTL_DEL && watched_fds_has(epoll_fd)) {
        watched_fds[epoll_fd]--;
    }
}

/* 'fd', which is watched, is being closed. */
void
watched_fds_forget(int fd)
{
    watched_fds[fd] = 0;
}
