/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_WATCHDOG_H
#define GATEWAY_WATCHDOG_H 1

/* The thread that makes a link leave the array when it has lost the guest.
 * ========================================================================
 *
 * The VM's device relies on that time (CM_MSG_FENCES) just when the agents do
 * not answer.  The main thread may then be waiting for one.
 *
 * Place: connections.c starts it, and gives it each link once.
 *
 * Thread-safety: the main thread calls both functions. */

struct link;

int watchdog_start(void);
void watchdog_add(struct link *);

#endif /* gateway/watchdog.h */
