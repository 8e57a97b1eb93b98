/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_BASE_DEADLINE_H
#define CTL_BASE_DEADLINE_H 1

/* The --timeout of pvrdma-ctl.
 * ============================
 *
 * When the time is over, the program prints what it was waiting for and exits
 * with status 1.  A signal handler does that, because Open vSwitch's functions
 * block without a limit.
 *
 * Place: pvrdma-ctl.c, which calls deadline_describe() before each wait.
 *
 * Thread-safety: one thread. */

void deadline_start(unsigned int timeout_s);
int deadline_limit_ms(int ms);
void deadline_describe(char *sentence);

#endif /* ctl/base/deadline.h */
