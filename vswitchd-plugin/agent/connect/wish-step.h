/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONNECT_WISH_STEP_H
#define AGENT_CONNECT_WISH_STEP_H 1

/* Gives events to the binding of a wish, and executes the actions.
 *
 * Each function returns the enum binding_action bits of the step.  Those from
 * BINDING_RESTART on are left to the caller.  A 'reason' is for the operator,
 * if the step ends a binding or a claim.
 *
 * Before BINDING_JOIN the caller sets the wish's 'rule', and its 'peer' if
 * that is on this host. */

#include <stdbool.h>

#include "agent/connect/binding-machine.h"

struct channel;
struct wish;

#define WISH_MIGRATES "it goes on elsewhere"
#define WISH_PEER_UNBOUND "the peer's QP is not bound any more"

struct binding_channel wish_describe_channel(const struct channel *,
                                             bool is_usable);
unsigned int wish_step(struct wish *, const struct binding_peer *,
                       const struct binding_event *, const char *reason);
unsigned int wish_meet(struct wish *, const struct binding_peer *,
                       enum binding_event_kind);
unsigned int wish_apply(struct wish *, enum binding_event_kind,
                        const struct channel *, const char *reason);
void wish_forbid(struct wish *, const char *guest_reason, const char *reason);

#endif /* agent/connect/wish-step.h */
