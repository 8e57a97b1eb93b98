/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REMOTE_NATIVES_H
#define AGENT_REMOTE_NATIVES_H 1

/* The native endpoints that the cluster database lists, or that this host
 * keeps from an earlier one (kept-policy.h).
 *
 * Place: agent/cluster/remote-ports.c has them read anew with all else. */

#include <stddef.h>

struct json;
struct path_native;
struct path_view;
struct replica;

void remote_natives_read(const struct json *policy, const struct replica *);
void remote_natives_clear(void);
const struct path_native *remote_natives_get(size_t *n);
void remote_natives_add_to_view(struct path_view *);

#endif /* agent/cluster/remote-natives.h */
