/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_THREAD_SCHED_H
#define BASE_THREAD_SCHED_H 1

/* Scheduling of the progress thread.
 * ==================================
 *
 * A kernel's device works whatever the application's threads do.  A new thread
 * instead inherits its creator's processors, policy and nice value, and never
 * runs if the creator is pinned and spins at a real-time priority.
 *
 * The settings that the process had when the library was loaded are the
 * operator's (taskset, nice, a service manager), and the thread keeps to them.
 * Restrictions that an application's thread has put on itself since are not
 * passed on.  Against a real-time thread the progress thread takes the next
 * higher priority.  If that is refused and it has no other processor, it may
 * run anywhere in the process's cpuset.
 *
 * Every step is optional: a system call that the kernel refuses leaves the
 * inherited setting in place.
 *
 * Place: called by the modules that start threads.
 *
 * Thread-safety: calls that name the same thread must be serialized. */

#include <pthread.h>
#include <sys/types.h>

void thread_sched_detach(pthread_t thread);
void thread_sched_outrank_caller(pthread_t thread);
void thread_sched_reset_nice(void);
void thread_sched_shorten_slice(void);
void thread_sched_await_exit(pid_t tid);

#endif /* lib/base/thread-sched.h */
