/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_OUTDATED_H
#define AGENT_PORT_OUTDATED_H 1

/* Endpoints of releases that are no longer served.
 * ================================================
 *
 * The agent refuses the HELLO of such an endpoint.  The port then has a
 * warning that names the process and the remedy, for ten minutes after the
 * last refusal.
 *
 * Place: agent/handlers.c. */

struct port_msg_hello;
struct session;

bool outdated_refuses_hello(const struct session *,
                            const struct port_msg_hello *);

#endif /* agent/port/outdated.h */
