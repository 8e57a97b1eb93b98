/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_HOST_NQNS_H
#define AGENT_CLUSTER_HOST_NQNS_H 1

/* The owners of host NQNs.
 * ========================
 *
 * common/nqn-owners.h has the rule.
 *
 * Ownership ends with the port.  It is in Host:features, which each agent
 * reads for all switches.
 *
 * Place: cluster-rows.c has it written, remote-ports.c has it read, and
 * agent/gateway/gateways.c asks.
 *
 * Thread-safety: one thread.
 *
 * Trust: an NQN is any bytes of a guest.  Any host can claim one. */

struct cluster_source;
struct hmap;
struct ovsdb_idl;
struct port;
struct scope;
struct smap;

void host_nqns_read(const struct ovsdb_idl *, const struct scope *);
void host_nqns_forget(const struct scope *);
void host_nqns_add_features(const struct cluster_source *,
                            const struct scope *, const struct smap *old,
                            struct smap *features);

/* Does the row of 'host' have claims of 'claimant' that no longer count? */
typedef bool host_nqns_is_void_func(const char *host, const char *claimant);

/* 'ports' are this host's. */
char *host_nqns_check(const struct hmap *ports, const char *bridge,
                      const char *port, const char *nqn,
                      host_nqns_is_void_func *);

bool host_nqns_is_new(const struct port *, const char *nqn);
void host_nqns_add(struct port *, const char *nqn);

#endif /* agent/cluster/host-nqns.h */
