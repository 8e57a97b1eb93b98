/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_WAITING_H
#define UTILITIES_VM_WAITING_H 1

/* Waits that a signal can end.
 * ============================
 *
 * SIGHUP, SIGINT and SIGTERM ask each process of pvrdma-vm to stop.  They stay
 * blocked, and make a descriptor readable.
 *
 * Thread-safety: the main thread. */

void waiting_init(void);
void waiting_obey_keeper(int fd);
int waiting_stop_fd(void);
bool waiting_is_to_stop(void);
void waiting_end_also_by(int fd);

bool waiting_for(int fd, int timeout_ms);
bool waiting_retry(const char *port, int error, int *last_errorp);
const char *waiting_explain(int error);

#endif /* utilities/vm/waiting.h */
