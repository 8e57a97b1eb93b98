/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_PORTS_IN_USE_H
#define AGENT_REPORT_PORTS_IN_USE_H 1

/* Which ports are in use, for pvrdma-ctl.
 * =======================================
 *
 * Keeps Host_Private:ports_in_use, with at most one write a second.  Other
 * agents do not follow that table, so a program's start does not wake them.
 *
 * Place: cluster.c runs it, through observers.c.
 *
 * Thread-safety: one thread. */

struct ovsdb_idl;
struct port;

bool ports_in_use_has(const struct port *);
bool ports_in_use_run(void);
void ports_in_use_wait(void);
void ports_in_use_sync(struct ovsdb_idl *, const char *host);

#endif /* agent/report/ports-in-use.h */
