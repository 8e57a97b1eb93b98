/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_ROCE_CHANNEL_H
#define AGENT_CHANNEL_ROCE_CHANNEL_H 1

/* Channels of path roce.
 * ======================
 *
 * Gives the device of a VM its port's tap, once that is on the bridge, and
 * keeps its list of admitted endpoints current (wire/port-msg-roce.h).  The
 * tap outlives a session by some seconds, so a device that is reloaded finds
 * it in place.
 *
 * Place: agent/handlers.c, agent/observers.c and the main loop call it.
 * agent/connect/native.c and agent/ud/resolve.c bind to the channel.
 *
 * Trust: see agent/port/roce-port.h. */

#include "agent/port/session.h"

struct channel;

/* Why a session that is not the VM's device has no such channel. */
#define ROCE_CHANNEL_NOT_VM \
    "path roce is for the port's VM; a process needs options:ids=native " \
    "and an uplink of type=hca"

struct channel *roce_channel_find(const struct session *);
void roce_channel_offer(struct session *);
void roce_channel_resumed(struct channel *, uint64_t link);
void roce_channel_ticket_refused(struct session *);
void roce_channel_session_gone(struct session *);
session_handler roce_channel_handle_tap;
session_handler roce_channel_handle_denied;

void roce_channel_recheck(void);
void roce_channel_run(void);
void roce_channel_wait(void);

#endif /* agent/channel/roce-channel.h */
