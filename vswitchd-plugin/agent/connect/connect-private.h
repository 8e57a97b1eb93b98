/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONNECT_PRIVATE_H
#define AGENT_CONNECT_PRIVATE_H 1

/* Parts of connect.h that its files share: connect.c decides, connect-msg.c
 * has what endpoints say, and that they are gone. */

#include "agent/connect/connect.h"

bool connect_can_move(const struct channel *, enum port_path);
enum binding_qp connect_describe_qp(const struct port *, bool alive);
void connect_note_left(void);

#endif /* agent/connect/connect-private.h */
