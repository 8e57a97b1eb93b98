/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_HOST_CLAIM_H
#define AGENT_HOST_CLAIM_H 1

/* Is this host's name its own?
 * ============================
 *
 * Machines that were cloned have one external_ids:system-id.  Both would write
 * the rows of that name, each over what the other wrote, for ever.  So an
 * agent first looks whose the Host row is (column 'instance').  If it is
 * another's, which may be dead, or this host before it was booted, the agent
 * *asks*: it puts itself into features:rival, and nothing else.  Whoever owns
 * the row and lives takes that out again, which is the answer: the name is
 * taken.  The asker then keeps its hands off all rows, and its ports are down;
 * it asks again now and then.  Without an answer in time the name is its own.
 * Who was there first therefore keeps it, both say so, and two writes each
 * half minute are all that it costs.
 *
 * Place: cluster.c, before it writes rows; agent/port/registry.c takes ports
 * down; agent/peer/peers.c dials nobody; pvrdma/show tells.
 *
 * Life cycle: host_claim_reset() when the name or the database is another;
 * host_claim_run() in each round in which the view is complete. */

#include <stdbool.h>

struct host_config;
struct ovsdb_idl;

bool host_claim_run(struct ovsdb_idl *, const struct host_config *,
                    const char *instance);
void host_claim_wait(void);
void host_claim_reset(void);

bool host_claim_is_ours(void);
bool host_claim_holds(const char *name);
const char *host_claim_get_loss(void);
const char *host_claim_get_rival(void);

bool host_claim_must_ask(void);
void host_claim_ask(struct ovsdb_idl *, const struct host_config *,
                    const char *instance);
void host_claim_asked(void);

#endif /* agent/cluster/host-claim.h */
