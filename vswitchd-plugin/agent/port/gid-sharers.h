/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef AGENT_PORT_GID_SHARERS_H
#define AGENT_PORT_GID_SHARERS_H 1

/* Which of this host's ports want the same GID.
 * =============================================
 *
 * Their states depend on each other, so a scope has all of them or none.
 *
 * Place: registry.c keeps it up to date.
 *
 * Thread-safety: one thread. */

#include "agent/util/scope.h"

void gid_sharers_update(struct scope *, struct selection ports);
void gid_sharers_add(struct scope *);

#endif /* agent/port/gid-sharers.h */
