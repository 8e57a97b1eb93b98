/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_ARRAY_SOURCES_H
#define AGENT_ARRAY_SOURCES_H 1

/* The addresses of this host from which a gateway can reach an array.
 * ===================================================================
 *
 * A source is an address of an uplink that is up.  The best one is the first
 * of these:
 *
 *   1. one with a route for the array's network, the longest prefix first;
 *   2. one on the port's VLAN with a default route;
 *   3. one on the port's VLAN without a route, from which the kernel takes the
 *      array for a neighbour;
 *   4. one on another VLAN with a default route.
 *
 * Prefixes of different tables do not compare.  So if a rule hides the best
 * one's route, the address that the host itself would use is better.
 *
 * Another VLAN does not count if the array's address is admitted there too,
 * since tenants may use one address for different arrays.  An array with
 * "wire-vlan" is reached only on that VLAN, which then stands for the port's.
 *
 * Place: path-rules.c, agent/gateway and the reports.  A pure function of the
 * view. */

#include "agent/path/path.h"

#define ARRAY_MAX_SOURCES 16

struct array_source {
    const struct path_uplink *uplink;
    const struct hca_gid *gid;  /* One of the uplink's. */
    struct path_route route;
    unsigned int rank;          /* A higher one is better. */
};

struct array_sources {
    struct array_source all[ARRAY_MAX_SOURCES];         /* The best first. */
    size_t n;
    uint16_t own_vlan;          /* The port's, or the array's wire-vlan. */
    int shunned_vlan;           /* Has a route, but the address is admitted
                                 * there too; or -1. */
};

static inline bool
array_source_has_route(const struct array_source *source)
{
    return source->route.prefix_len >= 0;
}

void array_sources_find(const struct path_view *, const struct path_port *,
                        const uint8_t array[16], struct array_sources *);

#endif /* agent/path/array-sources.h */
