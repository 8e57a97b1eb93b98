/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLAIMS_H
#define AGENT_CLAIMS_H 1

/* Who holds a port that several hosts have bound, or a GID?
 * =========================================================
 *
 * A pure rule over the bindings, so that every agent comes to the same answer
 * without asking anybody.  ovsdb/pvrdma.xml ("Who has a port") has it in
 * words.
 *
 * Place: agent/cluster/remote-ports.c asks. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct claim {
    const char *host;
    int64_t claimed_at;         /* Wall clock, ms: what the host says. */
    bool dead;                  /* The host does not answer. */
    bool drained;               /* It is to give up its ports. */
    bool unfit;                 /* Has it another VLAN, or other GIDs, than
                                 * the port is to have? */
    bool first;                 /* Before all others, as the server saw to. */
    bool idle;                  /* Its port, which has the GID, is down for a
                                 * reason of its own. */
    uint64_t turn;              /* Of a port that follows its VM. */
};

/* Room for a GID in text, or for the beginning of what is none. */
#define CLAIMS_GID_SIZE 64

const struct claim *claims_get_holder(const struct claim *, size_t n,
                                      const char *requested_host);

/* Ports that follow their VMs; see agent/cluster/ownership.h. */
#define CLAIMS_ALL_HOSTS "*"
#define CLAIMS_FIRST_TURN 2     /* Lower turns have never been committed. */

struct smap;

uint64_t claims_get_turn(const struct smap *binding_options);
bool claims_lists_host(char *const hosts[], size_t n, const char *host);
const struct claim *claims_get_latest(const struct claim *, size_t n,
                                      const char *requested_host);

const char *claims_format_gid(const char *s, char gid[CLAIMS_GID_SIZE]);
bool claims_gid_is_formatted(const char *s);

#endif /* agent/cluster/claims.h */
