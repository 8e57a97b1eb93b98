/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_WATCHED_FDS_H
#define FRONTEND_LIBIBVERBS_WATCHED_FDS_H 1

/* Which descriptors stand for completion channels.
 * ================================================
 *
 * Those are the channels' own, and those of epoll sets to which such a
 * descriptor was added.  The answer is a hint: a copy by dup() is unknown, and
 * a wrong answer only changes which thread serves a lane.
 *
 * Thread-safety: no locks, so signal handlers may call these functions. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define WATCHED_FDS_MAX (1 << 20)       /* The default of fs.nr_open. */

extern _Atomic bool watched_fds_are_in_use;
extern _Atomic uint16_t watched_fds[WATCHED_FDS_MAX];

/* Returns false if the process has never had a channel, or serves no loops. */
static inline bool
watched_fds_any(void)
{
    return atomic_load_explicit(&watched_fds_are_in_use, memory_order_relaxed);
}

static inline bool
watched_fds_has(int fd)
{
    return watched_fds_any() && (unsigned int) fd < WATCHED_FDS_MAX
           && atomic_load_explicit(&watched_fds[fd], memory_order_relaxed);
}

void watched_fds_add_channel(int fd);
void watched_fds_note_ctl(int epoll_fd, int op);
void watched_fds_forget(int fd);

#endif /* lib/frontend/libibverbs/watched-fds.h */
