/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRESS_LOOP_H
#define PROGRESS_LOOP_H 1

/* A lane in a program's event loop.
 * =================================
 *
 * The lane's stream or doorbell is listed in an epoll set that the program
 * watches, so a message wakes the program and not the progress thread.  The
 * program counts as a sleeper of await.h.  Nothing depends on it: the progress
 * thread takes the lane back after a tick without a visit.  See "Event loops"
 * in Documentation/topics/progress.rst.
 *
 * Place: a front end's non-blocking call for a completion event.
 *
 * Thread-safety: any thread.  Only loop_take_back() needs the lane held. */

#include <stdbool.h>
#include <stdint.h>

struct lane;

bool loop_note_event(struct lane *, int epoll_fd, uint64_t gap_ns);
bool loop_enter(struct lane *, int epoll_fd);
bool loop_serve(struct lane *, int epoll_fd, uint64_t now_ns);
void loop_leave(struct lane *, int epoll_fd);
void loop_take_back(struct lane *, uint64_t now_ns);

#endif /* lib/progress/loop.h */
