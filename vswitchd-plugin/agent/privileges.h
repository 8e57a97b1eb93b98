/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PRIVILEGES_H
#define AGENT_PRIVILEGES_H 1

/* The agent's capabilities.
 * =========================
 *
 * The agent parses messages of guests and other hosts, so it gives up every
 * capability that none of its features uses, in all sets, and sets
 * no_new_privs.  It never gains one: an agent that was started with fewer, as
 * an ordinary user or with --user, keeps only those that are also needed.
 * Documentation/topics/trust.rst has the list.
 *
 * Place: main() calls it once, after daemonizing and before it opens a socket.
 *
 * Thread-safety: capabilities belong to a thread; no other may exist yet. */

void privileges_drop(void);

#endif /* agent/privileges.h */
