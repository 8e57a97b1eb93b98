/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_PRIVATE_H
#define AGENT_REPORT_PRIVATE_H 1

/* Parts of report.h that its files share: report.c has what people ask for,
 * report-status.c what the switch publishes. */

#include "agent/report/report.h"

#include "openvswitch/json.h"
#include "util.h"

struct traffic;

static inline void
put_int(struct json *json, const char *name, uint64_t value)
{
    json_object_put(json, name,
                    json_integer_create(MIN(value, (uint64_t) INT64_MAX)));
}

void report_put_traffic(struct json *, const struct traffic *);
void report_put_calls(struct json *, const struct port *);

#endif /* agent/report/report-private.h */
