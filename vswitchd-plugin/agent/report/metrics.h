/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_METRICS_H
#define AGENT_REPORT_METRICS_H 1

/* Metrics in Prometheus's text format.
 * ====================================
 *
 * The command "pvrdma/metrics"; ovs-pvrdmad(8) lists the metrics.  A counter
 * starts at 0 with the agent or the port and never decreases.
 *
 * Place: registered by agent/report/commands.c.
 *
 * Thread-safety: main thread only.
 *
 * Trust: guests report their traffic, objects and most refusals.  A guest can
 * inflate the figures of its own port, and no others. */

struct ovs_view;

void metrics_init(const struct ovs_view *);

#endif /* agent/report/metrics.h */
