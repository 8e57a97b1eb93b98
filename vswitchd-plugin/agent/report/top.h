/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_TOP_H
#define AGENT_TOP_H 1

/* The command pvrdma/top: who talks to whom now, and how fast.
 * ============================================================
 *
 * Reads the counters of every QP twice, a second (or '--interval') apart, and
 * answers then, with a row for each pair of ports and path: rates of bytes
 * and messages each way, the busiest first.  Nothing is sampled while nobody
 * asks.
 *
 * Place: agent/report/commands.c registers it, the main loop runs it; reads
 * agent/port/counters-page.h and agent/connect/connect.h.
 *
 * Trust: rates come from what endpoints claim.  Each way of a pair is the
 * sender's claim; a sender on another host, whose counters are not here, is
 * counted by its receiver.
 *
 * Life cycle: top_init() once; top_destroy() at exit, for those who still
 * wait. */

void top_init(void);
void top_run(void);
void top_wait(void);
void top_destroy(void);

#endif /* agent/report/top.h */
