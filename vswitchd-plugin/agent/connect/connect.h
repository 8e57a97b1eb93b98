/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONNECT_H
#define AGENT_CONNECT_H 1

/* Wishes, and what they are bound to.
 * ===================================
 *
 * A QP that goes to RTR names its peer: a wish.  It never waits here.  When
 * two wishes name each other (GID, number and type, both ways) and the switch
 * has a path between their ports, the two sessions get a channel if they have
 * none and both QPs are bound to it.  Until then the wish is answered: the
 * target does not name us yet, does not exist, or is refused.
 *
 * binding-machine.h has the states and decides.  This module finds the path
 * and the peer, and binds pairs on one host.
 *
 * Place: agent/handlers.c brings messages, registry.c asks for a new
 * look when the switch changed, session.c and agent/channel/channel.c say what
 * is gone.
 *
 * Trust: whether the target exists is what its own endpoint claims in its
 * counters page; a lie harms that endpoint's own connections. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/connect/wish.h"
#include "agent/path/path.h"
#include "agent/port/session.h"
#include "openvswitch/hmap.h"
#include "openvswitch/list.h"

struct channel;
struct lease;
struct port;
struct session;

session_handler connect_handle_connect;
session_handler connect_handle_vm_leave;
void connect_handle_disconnect(struct session *,
                               const struct port_msg_disconnect *);
void connect_session_gone(struct session *);
void connect_hear_last_words(struct session *);
void connect_channel_gone(struct channel *, const char *reason);
void connect_lease_gone(struct session *, const struct lease *);
void connect_recheck(void);
void connect_run(void);

struct wish *connect_lookup(const struct session *, uint32_t qpn);
size_t connect_count_bound(const struct port *, const uint8_t gid[16]);
struct session *connect_find_target(const struct port *, uint32_t qpn,
                                    bool *alive);
void connect_evaluate(struct wish *, bool asked);
void connect_recheck_wish(struct wish *);

#endif /* agent/connect/connect.h */
