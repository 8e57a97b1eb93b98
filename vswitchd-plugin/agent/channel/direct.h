/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_DIRECT_H
#define AGENT_DIRECT_H 1

/* Direct groups: which endpoints may map each other's memory.
 * ===========================================================
 *
 * The agent tells both ends of a memcpy channel whether their ports are in one
 * direct group, and only then passes memfds between them.  It keeps none.
 * wire/direct.h has the messages.
 *
 * Place: called by channel.c and handlers.c.
 *
 * Trust: a descriptor is passed on only if it is a memfd that cannot shrink.
 * Closing another kind could block the receiver. */

#include "agent/port/session.h"

struct channel;
struct port;

bool direct_ports_match(const struct port *a, const struct port *b);
const struct port *direct_find_limited(const struct port *,
                                       const struct port *);
bool direct_is_allowed(const struct channel *c);

void direct_tell_session(struct session *s);
void direct_tell_channel(const struct channel *c);
session_handler direct_handle;

#endif /* agent/channel/direct.h */
