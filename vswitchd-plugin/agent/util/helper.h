/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UTIL_HELPER_H
#define AGENT_UTIL_HELPER_H 1

/* Programs that the agent starts, and that outlive it.
 * ====================================================
 *
 * A helper inherits a listening Unix socket, to which this agent and later
 * ones connect.
 *
 * Place: agent/cm/bridge-link.c and agent/gateway/gateway-process.c. */

#include <sys/types.h>

#define HELPER_LISTEN_FD 3      /* The listening socket. */
#define HELPER_FILE_FD 4        /* Its file, opened with O_PATH. */

int helper_connect(const char *path);
int helper_start(const char *path, char *const argv[], int error_fd,
                 pid_t *pidp);
void helper_release(pid_t);
void helper_reap(void);

#endif /* agent/util/helper.h */
