/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_FAR_VISIT_H
#define AGENT_CHANNEL_FAR_VISIT_H 1

/* The main loop's work on the channels that far-timers.h finds due.
 *
 * Place: far.c. */

void far_visit_run(void);
void far_visit_wait(void);

#endif /* agent/channel/far-visit.h */
