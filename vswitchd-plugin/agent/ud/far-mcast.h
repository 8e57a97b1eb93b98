/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_MCAST_H
#define AGENT_FAR_MCAST_H 1

/* Multicast groups across hosts.
 * ==============================
 *
 * As mcast.h has it for one host.  A sender's agent asks each host that
 * has ports on the switch and VLAN, and is told now and whenever it changes
 * which of that host's sessions are members; then it has the channels made.
 *
 *     sender's agent                       each other one
 *        mcast {session, gid, mgid} ------->  remembers the sender
 *        <------------ members {session, mgid, members}     again and again
 *        far_channel_get() ==============>  opens, or is asked to open
 *        MEMBERS to the endpoint
 *        unmcast {session, mgid} ---------->  forgets it
 *
 * The first MEMBERS waits until all hosts have answered and all channels are
 * there, but no longer than FIRST_MS: the first datagram is to reach those who
 * are members already.
 *
 * Place: agent/ud/mcast.c has one struct far_mcast for each sending role, and
 * tells here when members of this host come or go; agent/far.c brings
 * messages.
 *
 * Trust: a host speaks for the ports that it holds; what it says of members
 * is checked against the paths there are. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/peer/far-json.h"

struct channel;
struct far_end;
struct far_mcast;
struct session;

struct far_mcast *far_mcast_create(struct session *, const uint8_t mgid[16]);
void far_mcast_destroy(struct far_mcast *);
size_t far_mcast_collect(struct far_mcast *, uint32_t channels[], size_t n,
                         size_t max);
bool far_mcast_is_settled(const struct far_mcast *);
void far_mcast_members_changed(const uint8_t mgid[16]);
void far_mcast_recheck(void);

far_handler far_mcast_handle_mcast, far_mcast_handle_unmcast,
    far_mcast_handle_members;
void far_mcast_host_up(const char *host);
bool far_mcast_wants(const struct session *, const struct far_end *);
void far_mcast_channel_open(const struct channel *);
void far_mcast_run(void);
void far_mcast_wait(void);
void far_mcast_clear(void);

#endif /* agent/ud/far-mcast.h */
