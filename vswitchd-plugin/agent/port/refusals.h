/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_REFUSALS_H
#define AGENT_PORT_REFUSALS_H 1

/* Counts of what a port's programs were refused.
 * ==============================================
 *
 * The agent counts the sessions that it refuses.  All other refusals reach the
 * program through the endpoint library, which counts them in the session's
 * counters page: only the library knows whether a refused lease failed a call
 * or was a request in advance.
 *
 * Trust: a guest can write any number into its page.  The numbers are only
 * displayed, and only for its own port. */

struct ds;
struct json;
struct port;
struct session;

void refusals_session_gone(const struct session *);
void refusals_update_peaks(struct port *);
const char *refusals_get_name(int kind);
void refusals_put(struct json *, const struct port *);
void refusals_format(struct ds *, const struct json *port);

#endif /* agent/port/refusals.h */
