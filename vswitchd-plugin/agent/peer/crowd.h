/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CROWD_H
#define AGENT_CROWD_H 1

/* Strangers: connections from other hosts that have not shown yet whose they
 * are.
 *
 * Anybody may connect to a host's ports, and wait.  A port that let nobody in
 * when too many wait could be shut by them.  So instead the eldest has to go,
 * first of all among those of the newcomer's own address.
 *
 * Place: tunnel.c and agent/peer/peer-listener.c, which have a crowd each. */

#include <netinet/in.h>

#include "openvswitch/list.h"

#define CROWD_MAX 256
#define CROWD_MAX_PER_SOURCE 8

struct crowd_member {
    struct ovs_list node;       /* In its crowd, the eldest first. */
    struct in6_addr address;    /* Where it comes from. */
};

struct crowd_member *crowd_find_surplus(const struct ovs_list *crowd,
                                        const struct in6_addr *newcomer);

#endif /* agent/peer/crowd.h */
