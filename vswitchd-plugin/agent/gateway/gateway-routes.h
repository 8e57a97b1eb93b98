/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_GATEWAY_ROUTES_H
#define AGENT_GATEWAY_GATEWAY_ROUTES_H 1

/* The arrays that a VM may reach through one of its gateways on this host.
 *
 * Place: gateways.c.  The path decision admits each array. */

struct gateway_config;
struct path_port;

void gateway_routes_fill(struct gateway_config *, const struct path_port *vm,
                         const struct path_port *gateway, const char *uplink,
                         const char *ended);

#endif /* agent/gateway/gateway-routes.h */
