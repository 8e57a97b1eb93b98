/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_ARRAY_WORK_H
#define AGENT_REPORT_ARRAY_WORK_H 1

/* What this host's gateways have done for each VM, array and uplink.
 * ==================================================================
 *
 * The sums outlast a gateway, for as long as the host has the VM's port.
 *
 * Place: the main loop runs it after the gateways, and metrics.c reads it.
 *
 * Trust: a gateway's account counts only while it has a route to that array,
 * which bounds the rows. */

#include <netinet/in.h>

#include "wire/gateway-msg.h"

struct array_work {
    char *bridge, *vm, *uplink;
    char array[INET6_ADDRSTRLEN];
    struct gateway_work total;
    uint32_t oldest_s;          /* The highest of its links. */
    bool has_gateway;
};

struct shash;

void array_work_run(void);
const struct shash *array_work_get_all(void);

#endif /* agent/report/array-work.h */
