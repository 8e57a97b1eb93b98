/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_MCAST_H
#define AGENT_MCAST_H 1

/* Multicast groups.
 * =================
 *
 * A group is a multicast GID, its members the sessions with QPs attached to
 * it, its senders the sessions that asked where the members are (RESOLVE).
 * Each sender is told the channels to those members that it has a path to; so
 * a group is, in effect, one per switch and VLAN.  It is told again when the
 * members or the switch change, before the one that caused it gets its answer.
 * Members and senders of other hosts are agent/ud/far-mcast.h's.
 *
 *     ATTACH, DETACH --> members --+
 *     RESOLVE ---------> senders --+--> channels, MEMBERS to each sender
 *     the switch changed ----------+
 *
 * Place: agent/handlers.c and resolve.c bring messages, agent/port/registry.c
 * asks for a new look, agent/port/session.c says what is gone.
 *
 * Limits: PORT_MAX_GROUPS memberships and as many sendings of a session;
 * PORT_MAX_MEMBERS members that a sender is told.
 *
 * Trust: how many QPs a session has in a group is its own claim: a wrong one
 * costs it datagrams that it does not want, or that it does. */

#include <stddef.h>
#include <stdint.h>

#include "wire/port-msg.h"

struct session;

int mcast_attach(struct session *, const uint8_t mgid[16]);
int mcast_detach(struct session *, const uint8_t mgid[16]);
void mcast_add_sender(struct session *, const uint8_t mgid[16]);
void mcast_remove_sender(struct session *, const uint8_t mgid[16]);
void mcast_session_gone(struct session *);
void mcast_catch_up(struct session *);
void mcast_recheck(void);
void mcast_update_sender(const struct session *, const uint8_t mgid[16]);
struct session **mcast_get_members(const uint8_t mgid[16], size_t *n);
size_t mcast_count(const struct session *, const uint8_t mgid[16]);
const uint32_t *mcast_get_channels(const struct session *,
                                   const uint8_t mgid[16]);

#endif /* agent/ud/mcast.h */
