/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_TRACE_H
#define AGENT_TRACE_H 1

/* The command pvrdma/trace: why a path is what it is.
 *
 * As ofproto/trace does for packets: runs the path decision for a port of
 * this host and a destination, and prints what each rule asked, what it
 * found, and the verdict.  It changes nothing.
 *
 * Place: agent/report/commands.c registers it; asks agent/path/path.c. */

void trace_init(void);
void trace_run(void);
void trace_wait(void);
void trace_destroy(void);

#endif /* agent/report/trace.h */
