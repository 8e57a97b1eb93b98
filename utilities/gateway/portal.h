/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_PORTAL_H
#define GATEWAY_PORTAL_H 1

/* What the links to one address and port of an array share.
 * =========================================================
 *
 * A portal has a protection domain on each device, and a pool whose segments
 * are registered in both.  So an array has keys only for the payload that is
 * meant for it.
 *
 * The pool has one segment at rest.  It grows while commands wait for pages,
 * and a segment goes after PORTAL_AGE_MS without use.
 *
 * Place: link.c holds a portal for each link, and connections.c runs them.
 *
 * Thread-safety: the main thread calls all functions but portal_get_key().
 * The memory of a portal stays for ever, since a thread may still wake the
 * pool of a closed link. */

#include <infiniband/verbs.h>

#include "gateway/pool.h"

#define PORTAL_AGE_MS 2000

enum portal_side { PORTAL_GUEST, PORTAL_ARRAY, PORTAL_N_SIDES };

struct portal {
    struct pool pool;
    struct ibv_pd *pds[PORTAL_N_SIDES];         /* Immutable while in use. */

    /* The main thread's. */
    struct list node;           /* In the list of all portals. */
    uint8_t address[16];        /* The array's. */
    uint16_t port;
    size_t n_links;             /* 0: the portal is not in use. */
    size_t n_segments;
    bool is_stunted;            /* It could not register another segment. */
};

struct portal *portal_find(const struct nvme_request *,
                           const struct ibv_context *adapter);
struct portal *portal_ref(const struct nvme_request *,
                          struct ibv_context *const devices[PORTAL_N_SIDES]);
void portal_unref(struct portal *);
uint32_t portal_get_key(const struct pool_segment *, enum portal_side);

uint64_t portals_count_bytes(void);
int portals_run(uint64_t max_bytes, int *timeout_msp);

#endif /* gateway/portal.h */
