/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef AGENT_PORT_GID_CLAIMS_H
#define AGENT_PORT_GID_CLAIMS_H 1

/* Which of this host's ports keeps a GID that several want.
 * =========================================================
 *
 * A port that is up keeps what it has, and the later one is down.  Among ports
 * that come at the same time the name decides.
 *
 * Place: registry.c.
 *
 * Thread-safety: one thread. */

#include "agent/util/scope.h"

struct port;

void gid_claims_update(struct scope *, struct selection ports);
void gid_claims_add_sharers(struct scope *);
void gid_claims_resolve(const struct port **sorted, size_t n,
                        const struct sset *changed);

#endif /* agent/port/gid-claims.h */
