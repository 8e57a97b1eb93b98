/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_STREAM_SET_H
#define VERBS_STREAM_SET_H 1

/* One system call for all streams of a device.
 * ============================================
 *
 * Only the kernel knows whether a socket or a tap has data.  All of a device's
 * streams are in one level-triggered epoll set, so a thread that spins asks
 * once for any number of silent peers.  The answer sets each lane's
 * 'is_readable', and lane_visit() receives only from such a lane.  A flag that
 * is lost in a race is set again by the next call.
 *
 * A stream that the kernel refuses to add is read at each visit.
 *
 * Place: path/ adds and removes streams; progress/ asks.
 *
 * Thread-safety: adding and removing need the lane's lock.  The other
 * functions need no lock, and are no cancellation points. */

#include <stdatomic.h>
#include <stdint.h>

struct lane;

struct stream_set {
    int epoll_fd;               /* Owned; or -1. */
    int writable_fd;            /* Borrowed, for stream_set_wake(). */
    _Atomic uint32_t n_streams;
    _Atomic uint32_t n_sleepers;        /* Raised before stream_set_wait(). */
};

int stream_set_init(struct stream_set *, int writable_fd);
void stream_set_uninit(struct stream_set *);
void stream_set_add(struct stream_set *, struct lane *);
void stream_set_remove(struct stream_set *, struct lane *);
void stream_set_check(struct stream_set *, struct lane *);
bool stream_set_wait(struct stream_set *, int timeout_ms);
void stream_set_wake(struct stream_set *);

#endif /* lib/verbs/stream-set.h */
