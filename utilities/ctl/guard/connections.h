/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_GUARD_CONNECTIONS_H
#define CTL_GUARD_CONNECTIONS_H 1

/* The connections that a change ends.
 * ===================================
 *
 * The hosts of the ports that a change touches are asked for their
 * connections, and then the hosts of those ports' peers.  forecast.h judges
 * each connection.  A port whose host gives no complete answer is taken to
 * have every connection that it can have.
 *
 * Place: traffic.c.
 *
 * Thread-safety: one thread.
 *
 * Trust: a host's rows count for the ports that it holds, and for those that
 * it has a gateway of.  A false row causes a refusal. */

struct change;
struct sset;

bool connections_ask(struct change *, const struct sset *touched);
void connections_check(struct change *, const struct sset *touched,
                       const struct sset *gone);

#endif /* ctl/guard/connections.h */
