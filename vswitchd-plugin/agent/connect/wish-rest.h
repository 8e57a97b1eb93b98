/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONNECT_WISH_REST_H
#define AGENT_CONNECT_WISH_REST_H 1

/* Wishes that the agents are working on.
 * ======================================
 *
 * A QP without a path repeats its wish at each time-out, since the answers
 * spend its retries.  While the wish waits in the agents' queues, a repeat
 * only lengthens them.  So a wish for another host rests: the endpoint is told
 * not to repeat it (PORT_ANSWER_REST), and a repeat that crosses that is
 * dropped.
 *
 * The rest ends with an answer that may spend a retry.  It also ends after a
 * pause that grows with each repeat, unless the agents are behind or the pair
 * waits in a queue of streams that moves (agent/peer/peer-load.h).
 *
 * Place: far-wish.c begins and extends a rest, and wish.c ends it. */

#include "heap.h"

struct wish;

/* All zeros is a new wish's. */
struct wish_rest {
    struct heap_node timer;     /* In use if 'since' is set. */
    long long int since;        /* time_msec(); 0: the wish does not rest. */
    unsigned int n_rests;
    bool is_told;               /* The endpoint repeats nothing. */
};

void wish_rest_begin(struct wish *);
void wish_rest_end(struct wish *);

struct wish *wish_rest_get_due(long long int now);
bool wish_rest_extend(struct wish *, long long int now);
void wish_rest_wait(void);

#endif /* agent/connect/wish-rest.h */
