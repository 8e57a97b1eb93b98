/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REMOTE_NATIVES_H
#define AGENT_REMOTE_NATIVES_H 1

/* The native endpoints that the cluster database lists.
 *
 * Place: agent/cluster/remote-ports.c has them read anew with all else. */

#include <stddef.h>

struct ovsdb_idl;
struct path_native;
struct path_view;

void remote_natives_read(struct ovsdb_idl *);
void remote_natives_clear(void);
const struct path_native *remote_natives_get(size_t *n);
void remote_natives_add_to_view(struct path_view *);

#endif /* agent/cluster/remote-natives.h */
