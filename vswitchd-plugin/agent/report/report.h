/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_H
#define AGENT_REPORT_H 1

/* What the commands show, as JSON, and that JSON as text.
 * =======================================================
 *
 * Place: agent/report/commands.c.  Reads everything, changes nothing but the
 * memory of counters last seen.
 *
 * 'only' is a port to restrict to, or NULL for all. */

#include <stdint.h>

struct channel;
struct ds;
struct json;
struct port;
struct uplink;

struct json *report_show(const struct port *only);
struct json *report_qps(const struct port *only);
struct json *report_channels(const struct port *only);
struct json *report_ids(const struct port *only);
struct json *report_port_changes(const char *token);
const char *report_path_name(const struct channel *);

void report_format_show(const struct json *, struct ds *);
void report_format_qps(const struct json *, struct ds *);
void report_format_channels(const struct json *, struct ds *);
void report_format_down(const struct port *only, struct ds *);
void report_format_ids(const struct json *, struct ds *);

#endif /* agent/report/report.h */
