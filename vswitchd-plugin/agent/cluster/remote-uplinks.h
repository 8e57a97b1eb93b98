/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REMOTE_UPLINKS_H
#define AGENT_REMOTE_UPLINKS_H 1

/* The uplinks that other hosts have, from the cluster database.
 *
 * Place: remote-ports.c, whose hosts they become part of.  A host whose
 * agent does not know path hca has none. */

#include <stdbool.h>

struct ovsdb_idl;
struct remote_host;

void remote_uplinks_read(struct ovsdb_idl *);
void remote_uplinks_clear(struct remote_host *);
bool remote_uplinks_has_word(const char *words, const char *word);

#endif /* agent/cluster/remote-uplinks.h */
