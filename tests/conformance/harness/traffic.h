/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_TRAFFIC_H
#define CONFORMANCE_TRAFFIC_H 1

/* Traffic of all kinds from one endpoint to another, on several QP pairs,
 * checked to the byte, for cases in which something happens meanwhile. */

#include "conformance/harness/conf.h"

#define TRAFFIC_QPS 3
#define TRAFFIC_DEPTH 16        /* Requests under way, per QP. */

/* One QP pair that sends, writes, reads and counts, and knows what is due. */
struct traffic {
    struct conf_pair p;
    unsigned int index;
    uint32_t posted, done, received;
    uint64_t *counter;          /* Of 'b': how often it was added to. */
    struct mr *counter_mr;
    uint64_t n_added;
    uint8_t *src, *dst, *results;       /* Slots of 'a', 'b', 'a'. */
};

bool traffic_open(struct traffic *, unsigned int index,
                  const struct conf_pair *on);
bool traffic_got(struct traffic *, const struct wc *);
struct traffic *traffic_find(struct traffic *, uint32_t qpn, bool b);
bool traffic_run(struct traffic *, bool (*enough)(void *aux), void *aux);
bool traffic_is_exact(struct traffic *);

#endif /* tests/conformance/harness/traffic.h */
