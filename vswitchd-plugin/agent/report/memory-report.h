/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_MEMORY_REPORT_H
#define AGENT_MEMORY_REPORT_H 1

/* What pvrdma/show says about a session's registered memory.
 *
 * Trust: the numbers come from the session's counters page, and are the
 * endpoint's claims about itself. */

struct ds;
struct json;
struct session;

void memory_report_put(struct json *json, const struct session *s);
void memory_report_format(struct ds *ds, const struct json *session);

#endif /* agent/report/memory-report.h */
