/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UTIL_CONSOLE_H
#define AGENT_UTIL_CONSOLE_H 1

/* A standard error that never waits for its reader.
 * =================================================
 *
 * In a container the agent logs to a pipe, whose reader stalls with its disk.
 * After console_init(), 'stderr' drops what finds no room, and later says how
 * many messages that were.  O_NONBLOCK is no choice, because other processes
 * share the descriptor's flags.
 *
 * Thread-safety: one thread. */

void console_init(void);

#endif /* agent/util/console.h */
