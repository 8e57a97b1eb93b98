/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_ARRAY_PROBE_H
#define AGENT_GATEWAY_ARRAY_PROBE_H 1

/* Has a VM's gateway try an array: "pvrdma/trace --probe".
 * ========================================================
 *
 * A gateway makes one attempt at a time, so a second one waits.
 *
 * Place: trace.c.  A gateway's news and 'deadline' are its times to go on. */

#include "wire/gateway-msg.h"

struct ds;
struct json;
struct port;

struct array_probe {
    struct gateway_probe request;       /* All zeros before the first run. */
    long long int deadline;             /* time_msec(). */
};

struct json *array_probe_run(struct array_probe *, const struct port *vm,
                             const uint8_t array[16], uint16_t port);
void array_probe_end(struct array_probe *);
void array_probe_format(const struct json *steps, struct ds *);

#endif /* agent/gateway/array-probe.h */
