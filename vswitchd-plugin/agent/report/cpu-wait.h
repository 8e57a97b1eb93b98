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
 * Place: metrics.c, top-arrays.c and vm-health.c. */

#include <stdint.h>

struct port;

uint64_t cpu_wait_get_ns(struct port *);

#endif /* agent/report/cpu-wait.h */
