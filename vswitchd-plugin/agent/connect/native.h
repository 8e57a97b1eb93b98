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
 * Place: agent/handlers.c for the endpoint's messages, connect.c for
 * wishes, resolve.c for datagrams, agent/port/registry.c when something
 * changed.
 *
 * Life cycle: native_offer() when the endpoint asks what its port looks like,
 * or by native_recheck() when the uplink comes later; the channel ends with
 * the session, the device, or the port's right to use it.
 *
 * Trust: what the endpoint says is checked as far-hca.h has it. */

#include <stdbool.h>

#include "wire/port-msg-hca.h"

struct channel;
struct path_decision;
struct port;
struct resolve;
struct session;
struct wish;

void native_offer(struct session *);
void native_recheck(void);
uint16_t native_limit_mtu(const struct port *, uint16_t mtu);
void native_resumed(struct channel *);
void native_evaluate(struct wish *, const struct path_decision *, bool asked);
bool native_may_stay(const struct wish *, const struct path_decision *);
void native_resolve(struct resolve *, const struct path_decision *);
bool native_is_true(const struct resolve *, const struct channel *,
                    const struct path_decision *);
void native_handle_qp(struct wish *, const struct port_msg_hca_qp *);

#endif /* agent/connect/native.h */
