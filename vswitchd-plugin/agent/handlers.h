/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_HANDLERS_H
#define AGENT_HANDLERS_H 1

/* What endpoints ask for.
 * =======================
 *
 * One function for each message of the port socket, in one table.
 *
 * Place: session.c calls with messages of the right form; the values in
 * them are checked here.  A request that asks too much is answered with an
 * errno; one that no honest endpoint sends ends the session. */

struct port_msg_hdr;
struct session;

void handlers_handle(struct session *, const struct port_msg_hdr *,
                     int fds[]);
void handlers_session_gone(struct session *);

#endif /* agent/handlers.h */
