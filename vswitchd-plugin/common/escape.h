/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_ESCAPE_H
#define COMMON_ESCAPE_H 1

/* Escaped output for programs on Open vSwitch.
 * ============================================
 *
 * base/text.h for allocated strings, JSON values and tables.  Logs, errors and
 * serialized JSON need no call: common/sinks.c escapes them.  appctl_reply()
 * and pvrdma-ctl's output escape all but newlines, so code that puts a name
 * into a line of a longer text uses escape_format() or escape_json().
 *
 * Place: the agent, the switch plugin and pvrdma-ctl.
 *
 * Thread-safety: no state. */

#include "base/text.h"
#include "openvswitch/compiler.h"

struct ds;
struct json;
struct table;
struct table_style;

char *escape_string(const char *, enum text_mode);
void escape_format(struct ds *, const char *format, ...)
    OVS_PRINTF_FORMAT(2, 3);
struct json *escape_json(struct json *);
void escape_print_table(struct table *, const struct table_style *);

#endif /* common/escape.h */
