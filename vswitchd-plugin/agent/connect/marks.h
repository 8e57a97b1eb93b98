/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONNECT_MARKS_H
#define AGENT_CONNECT_MARKS_H 1

/* Execution marks on tcp channels.
 * ================================
 *
 * Takes a responder's marks (lib/wire/marks.h) to the requester's endpoint, on
 * this host or another, ahead of the news that the responder is gone.
 *
 * Place: called for MARKS of the port socket, for "marks" of another host, and
 * when a session ends, before its channels are revoked.
 *
 * Trust: marks are the sender's claims.  They go only to the other end of a
 * channel that the sender has, and that endpoint checks them. */

struct channel;
struct json;
struct port_msg_hdr;
struct session;

void marks_handle(struct session *, const struct port_msg_hdr *, int fds[]);
void marks_handle_far(struct channel *, const struct json *params);
void marks_session_gone(struct session *);

#endif /* agent/connect/marks.h */
