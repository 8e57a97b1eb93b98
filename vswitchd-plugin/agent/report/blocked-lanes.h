/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_BLOCKED_LANES_H
#define AGENT_REPORT_BLOCKED_LANES_H 1

/* The lanes that endpoints report as blocked, for pvrdma/show and the doctor.
 *
 * Trust: the numbers are an endpoint's claim, and are only displayed. */

struct json;
struct port;

void blocked_lanes_report(struct json *array, const struct port *);

#endif /* agent/report/blocked-lanes.h */
