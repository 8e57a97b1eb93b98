/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_OUTDATED_H
#define AGENT_PORT_OUTDATED_H 1

/* Endpoints of releases that are no longer served.
 * ================================================
 *
 * A library up to 0.5.0 shows by its HELLO, and one of 0.6.0 by its CONNECT.
 * The agent refuses those messages.  The port then has a warning that names
 * the process and the remedy, for ten minutes after the last refusal.
 *
 * Place: agent/handlers.c and agent/connect/connect-msg.c. */

struct port_msg_connect;
struct port_msg_hello;
struct session;

bool outdated_refuses_hello(const struct session *,
                            const struct port_msg_hello *);
bool outdated_refuses_connect(struct session *,
                              const struct port_msg_connect *);

#endif /* agent/port/outdated.h */
