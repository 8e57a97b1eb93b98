/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_NQN_OWNERS_H
#define COMMON_NQN_OWNERS_H 1

/* The claims to host NQNs, and the rule that decides between them.
 * ================================================================
 *
 * An array sees all VMs of a host at one address, and tells them apart by the
 * NQN that each guest names itself.  So an NQN has an owner, which is the
 * first of these:
 *
 *     1. each port that declares it, by options:host-nqn or by its domain;
 *     2. a host that has it;
 *     3. the port whose VM has used it.
 *
 * A host withdraws the claims of a deleted port.  A dead host cannot, so those
 * claims are void; see nqn_find_deleted_ports().
 *
 * A claimant is a host's name, or SWITCH/PORT.  A table of claims is a shash
 * with a "struct nqn_claims" for each NQN in its clean form (nqn.h).
 *
 * Place: agent/cluster/host-nqns.c, and pvrdma-ctl, which predicts it.
 *
 * Thread-safety: pure functions.
 *
 * Trust: any host can claim an NQN. */

#include "sset.h"

struct ds;
struct ovsdb_idl;
struct pvrec_host;
struct shash;
struct smap;

/* The better right comes first. */
enum nqn_right { NQN_DECLARED, NQN_OF_HOST, NQN_USED, N_NQN_RIGHTS };

/* The keys of Host:features.  For a port's right the claimant follows.  The
 * value is a list of NQNs, which for NQN_USED begins with the port's id. */
extern const char *const nqn_right_keys[N_NQN_RIGHTS];

/* The claims to one NQN. */
struct nqn_claims {
    struct sset by_right[N_NQN_RIGHTS]; /* Claimants. */
};

void nqn_claims_init(struct nqn_claims *);
void nqn_claims_uninit(struct nqn_claims *);
enum nqn_right nqn_claims_get_right(const struct nqn_claims *);
const char *nqn_claims_find_rival(const struct nqn_claims *, const char *port);

void nqn_table_add(struct shash *, const char *list, enum nqn_right,
                   const char *claimant);
void nqn_table_read(struct shash *, const char *host,
                    const struct smap *features, const struct sset *ignored);
void nqn_table_uninit(struct shash *);

void nqn_find_deleted_ports(const struct ovsdb_idl *,
                            const struct pvrec_host *,
                            const struct sset *switches,
                            struct sset *claimants);

void nqn_put_declared(struct ds *list, const char *host_nqns,
                      const char *domain);

#endif /* common/nqn-owners.h */
