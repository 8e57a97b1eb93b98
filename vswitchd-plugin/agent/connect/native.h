/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_NATIVE_H
#define AGENT_NATIVE_H 1

/* Native mode: sessions whose ids are the device's, and their peers that are
 * no ports.
 * =========================================================================
 *
 * A session of a port with options:ids=native, on a host with an uplink that
 * is up, gets a channel of path hca with nobody at the other end: its endpoint
 * makes each QP and region on the uplink's device from the start, see
 * wire/port-msg-hca.h.  A wish for a native endpoint's GID is then bound to
 * that channel at once: the peer's host has no agent that could be asked.  UD
 * QPs are bound to nothing, and are told of the channel when they ask for a
 * native endpoint (agent/ud/resolve.h).
 *
 * Place: connect.c and hca-relay.c call it.  The channel itself is in
 * agent/channel/native-channel.h.
 *
 * Trust: what the endpoint says is checked as hca-relay.h has it. */

#include <stdbool.h>

#include "wire/port-msg-hca.h"

struct path_decision;
struct wish;

void native_evaluate(struct wish *, const struct path_decision *, bool asked);
bool native_may_stay(const struct wish *, const struct path_decision *);
void native_handle_qp(struct wish *, const struct port_msg_hca_qp *);

#endif /* agent/connect/native.h */
