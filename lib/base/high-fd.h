/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_HIGH_FD_H
#define BASE_HIGH_FD_H 1

/* Descriptors that do not count against the program's limit.
 * ==========================================================
 *
 * A kernel's device costs a program no descriptor per peer; the library needs
 * one.  Programs size their use by the soft RLIMIT_NOFILE, and select() takes
 * only numbers below FD_SETSIZE.  So the library keeps its descriptors between
 * the soft and the hard limit.
 *
 * The kernel checks the limit only when it allocates a number, and checks that
 * of the calling process.  A helper task allocates them: it shares the memory
 * and the descriptor table, but is a process with limits of its own, and lives
 * for a few system calls while the caller is suspended.  No thread or child of
 * the program ever sees a raised limit.  The helper sends no SIGCHLD, and
 * wait() does not report it.
 *
 * Without room above the soft limit, or with a soft limit so high that the
 * kernel's table would take megabytes, the numbers start at FD_SETSIZE.  Where
 * that fails too, or clone() does, or the calling thread's children go to
 * another PID namespace, they are ordinary ones.
 *
 * Thread-safety: any thread, with any lock held. */

#include <sys/types.h>

struct msghdr;

int high_fd_move(int fd);
int high_fd_create(long int number, long int a, long int b, long int c);
ssize_t high_fd_recvmsg(int sock, struct msghdr *, int flags);
int high_fd_reserve(unsigned int n_channels);

#endif /* lib/base/high-fd.h */
