/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_GATEWAY_REPORT_H
#define AGENT_REPORT_GATEWAY_REPORT_H 1

/* NVMe gateways in pvrdma/show and pvrdma/health.
 *
 * Place: report.c, report-text.c and health.c. */

#include <netinet/in.h>

struct ds;
struct json;
struct port;

const char *gateway_report_address(const uint8_t gid[16],
                                   char text[INET6_ADDRSTRLEN]);
struct json *gateway_report_paths(const struct port *vm);
void gateway_report_put(struct json *object, const struct port *);
void gateway_report_format(struct ds *, const struct json *object);
void gateway_report_arrays(const struct port *, struct json *arrays,
                           struct json *sources);

#endif /* agent/report/gateway-report.h */
