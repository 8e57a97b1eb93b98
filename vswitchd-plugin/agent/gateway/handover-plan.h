/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_HANDOVER_PLAN_H
#define AGENT_GATEWAY_HANDOVER_PLAN_H 1

/* Which paths of a VM end next, when its gateways retire.
 * =======================================================
 *
 * A guest reconnects a path that ends, and the new connection takes a gateway
 * that stays.  A gateway can end only all paths to an address at once.  A step
 * ends as many addresses of one gateway as can return, and leave each a
 * stand-in: a live path to its subsystem, on which ANA makes the same
 * namespaces accessible, or all.  The next step begins when the guest has all
 * of those paths again:
 *
 *     choose --> ENDING --the old paths are gone--> AWAITING
 *       ^                                              |
 *       +------------- the new ones are live ----------+
 *
 * If no address can end so, one of a gateway with RETIRE_FORCED ends alone.
 * AWAITING paces those steps, and keeps the other fabric whole meanwhile.
 *
 * Place: handover.c.  No I/O and no clock. */

#include "agent/gateway/gateway-paths.h"

#define HANDOVER_NAME_SIZE 64

enum retirement {
    RETIRE_NO,
    RETIRE_SAFELY,
    RETIRE_FORCED,              /* Also the last path of a subsystem ends. */
};

/* How the VM's present host would reach an array. */
enum handover_way {
    HANDOVER_NO_GATEWAY,
    HANDOVER_NO_ROUTE,          /* A gateway would try. */
    HANDOVER_ROUTED,
};

/* A path of the VM, by any gateway on any host. */
struct handover_path {
    char gateway[HANDOVER_NAME_SIZE];
    struct gateway_path path;
    enum retirement retirement; /* Of its gateway. */
    bool is_reached;            /* Its gateway's host answers. */
    bool is_local;              /* That is the VM's host. */
    enum handover_way way;
    const char *uplink;         /* By which the VM's host would go, or NULL. */
};

/* All zeros before the first step. */
struct handover_step {
    struct handover_path *paths;        /* Of one gateway; malloc()ed. */
    size_t n;
    enum retirement retirement; /* The highest one, when it was chosen. */
};

enum handover_verdict {
    HANDOVER_DONE,              /* No path retires. */
    HANDOVER_ENDING,            /* The step's addresses are to end. */
    HANDOVER_AWAITING,          /* The guest has yet to reconnect. */

    /* No address may end. */
    HANDOVER_SETTLING,          /* Until a path that is whole is live. */
    HANDOVER_LAST_PATH,
    HANDOVER_LAST_ACCESSIBLE,   /* The live paths have other ANA states. */
    HANDOVER_UNKNOWN_PATH,      /* It may be a last one. */
    HANDOVER_NO_WAY_BACK,
    HANDOVER_NO_ROOM,
    HANDOVER_UNREACHED,
};

enum handover_verdict handover_plan(struct handover_step *,
                                    const struct handover_path[], size_t n,
                                    uint64_t max_pinned,
                                    struct in6_addr *arrayp);

#endif /* agent/gateway/handover-plan.h */
