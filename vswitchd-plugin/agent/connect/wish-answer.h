/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONNECT_WISH_ANSWER_H
#define AGENT_CONNECT_WISH_ANSWER_H 1

/* What the endpoint and the operator are told about a wish.  Nothing here
 * changes a binding. */

#include <stdint.h>

#include "openvswitch/compiler.h"
#include "wire/port-msg.h"

struct port;
struct session;
struct wish;

void wish_set_reason(struct wish *, const char *format, ...)
    OVS_PRINTF_FORMAT(2, 3);
#define WISH_UNREADY "the peer does not name this QP yet"
#define WISH_UNREADY_FOR_GUEST \
    "the peer's QP is not in RTR, or is connected to another QP or GID"

void wish_answer(struct wish *, enum port_answer, bool asked,
                 const char *guest_reason, const char *reason);
void wish_answer_unready(struct wish *, bool is_patient, bool asked);
bool wish_target_is_awaited(const struct port *, const struct session *,
                            const struct wish *target);
void wish_note_denial(const struct wish *, const char *reason);
void wish_tell_rest(struct wish *);
void wish_send_again(const struct wish *);
void wish_send_bound(const struct wish *);
void wish_send_hold(const struct wish *);
void wish_send_revoke(const struct wish *, uint32_t channel,
                      const char *reason);
void wish_note_peer_gone(struct wish *, bool peer_is_vm);

#endif /* agent/connect/wish-answer.h */
