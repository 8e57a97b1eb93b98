/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_CPU_WAIT_H
#define AGENT_REPORT_CPU_WAIT_H 1

/* How long a device or a gateway has waited for a processor.
 * ==========================================================
 *
 * That is the sum over its threads of the time in which they could have run.
 * It is 0 on a kernel without schedstat, and for another PID namespace.
 *
 * Place: metrics.c, at each scrape. */

struct session;

void cpu_wait_sample(struct session *);

#endif /* agent/report/cpu-wait.h */
