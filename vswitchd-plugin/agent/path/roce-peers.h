/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PATH_ROCE_PEERS_H
#define AGENT_PATH_ROCE_PEERS_H 1

/* The native endpoints that a port reaches by path roce.
 * ======================================================
 *
 * A VM's device filters frames itself, so it needs the verdict for every
 * address in advance.  The verdict can change only at an address that a port,
 * a native endpoint or a list of peers names.  This module asks the rules at
 * each of those, and so has no policy of its own.
 *
 * Place: agent/channel/roce-channel.c.
 *
 * Thread-safety: a pure function. */

#include "agent/path/path.h"
#include "wire/port-msg-roce.h"

struct port_gid_range *roce_peers_list(const struct path_view *,
                                       const struct path_port *, size_t *np);

#endif /* agent/path/roce-peers.h */
