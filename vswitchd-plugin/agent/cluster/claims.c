/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/claims.h"

#include <arpa/inet.h>
#include <stdint.h>
#include <string.h>

#include "smap.h"
#include "util.h"

/* A host that could serve is before one that is to give up its ports, both
 * before one whose port is down anyway, and all before one that is dead. */
static int
rank(const struct claim *claim)
{
    return claim->dead ? 3 : claim->idle ? 2 : claim->drained;
}

static bool
is_better(const struct claim *a, const struct claim *b)
{
    if (rank(a) != rank(b)) {
        return rank(a) < rank(b);
    } else if (a->first != b->first) {
        return a->first;
    } else if (a->claimed_at != b->claimed_at) {
        return a->claimed_at < b->claimed_at;
    }
    return strcmp(a->host, b->host) < 0;
}

/* Returns the one of the 'n' 'claims' whose host holds the port, or NULL if
 * none can.  'requested_host' is NULL or the host that an operator wants
 * to have it. */
const struct claim *
claims_get_holder(const struct claim *claims, size_t n,
                  const char *requested_host)
{
    const struct claim *best = NULL;

    for (size_t i = 0; i < n; i++) {
        if (claims[i].unfit) {
            continue;
        }
        if (requested_host && !strcmp(claims[i].host, requested_host)
            && !rank(&claims[i])) {
            return &claims[i];
        }
        if (!best || is_better(&claims[i], best)) {
            best = &claims[i];
        }
    }
    return best;
}

uint64_t
claims_get_turn(const struct smap *binding_options)
{
    return MIN(smap_get_ullong(binding_options, "turn", 0), INT64_MAX);
}

/* Do the 'n' 'hosts' of a port include 'host'? */
bool
claims_lists_host(char *const hosts[], size_t n, const char *host)
{
    for (size_t i = 0; i < n; i++) {
        if (!strcmp(hosts[i], host) || !strcmp(hosts[i], CLAIMS_ALL_HOSTS)) {
            return true;
        }
    }
    return false;
}

/* As claims_get_holder(), for a port that follows its VM.  Claims of hosts
 * that it does not list must be 'unfit'. */
const struct claim *
claims_get_latest(const struct claim *claims, size_t n,
                  const char *requested_host)
{
    const struct claim *best = NULL;

    for (const struct claim *c = claims; c < claims + n; c++) {
        if (!c->unfit
            && (c->turn >= CLAIMS_FIRST_TURN
                || nullable_string_is_equal(c->host, requested_host))
            && (!best || c->turn > best->turn
                || (c->turn == best->turn
                    && strcmp(c->host, best->host) < 0))) {
            best = c;
        }
    }
    return best;
}

/* Stores the one form of 's', an IPv6 or IPv4 address that an operator wrote,
 * into 'gid', and returns it.  What is no address stays as it is, and equals
 * no GID. */
const char *
claims_format_gid(const char *s, char gid[CLAIMS_GID_SIZE])
{
    uint8_t bytes[16] = { [10] = 0xff, [11] = 0xff };

    if (inet_pton(AF_INET, s, &bytes[12]) == 1
        || inet_pton(AF_INET6, s, bytes) == 1) {
        inet_ntop(AF_INET6, bytes, gid, CLAIMS_GID_SIZE);
    } else {
        ovs_strlcpy(gid, s, CLAIMS_GID_SIZE);
    }
    return gid;
}

/* Is 's' what claims_format_gid() makes of it?  Another form of an address
 * would be taken for one that nobody has. */
bool
claims_gid_is_formatted(const char *s)
{
    char gid[CLAIMS_GID_SIZE];

    return !strcmp(s, claims_format_gid(s, gid));
}
