/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_ROCE_REPORT_H
#define AGENT_REPORT_ROCE_REPORT_H 1

/* A port's tap and its counters, for pvrdma/show.
 *
 * Place: report.c builds the JSON, report-text.c formats it. */

struct ds;
struct json;
struct port;

void roce_report_put(struct json *object, const struct port *);
void roce_report_format(struct ds *, const struct json *object);

#endif /* agent/report/roce-report.h */
