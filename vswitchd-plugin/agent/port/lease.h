/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_LEASE_H
#define AGENT_LEASE_H 1

/* QP numbers of one port.
 * =======================
 *
 * A port has 24 bits of QP numbers, handed to its sessions in blocks.  The
 * space is walked in a circle, so that a number that was given back is not
 * used again soon: a late request for an old QP finds nothing rather than a
 * stranger.  0 and 1 are the IBTA's, 0xffffff is multicast's.
 *
 * Place: agent/handlers.c leases, connect.c looks up whose a number is.
 * Pure.
 *
 * Life cycle: lease_space_init() ... lease_space_uninit(); owners are the
 * caller's pointers. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LEASE_QPN_MIN 0x2u
#define LEASE_QPN_FIRST 0x11u   /* Where a fresh host begins. */
#define LEASE_QPN_MAX 0xfffffeu
#define LEASE_MAX_BLOCK 256

struct lease {
    uint32_t first;
    uint32_t count;
    uint32_t row;               /* Of the counters page. */
    void *owner;
};

struct lease_space {
    struct lease *leases;       /* By 'first', never overlapping. */
    size_t n, allocated;
    uint32_t n_qpns;            /* Leased in all. */
    uint32_t cursor;            /* Where to look for the next block. */
};

void lease_space_init(struct lease_space *, uint32_t cursor);
void lease_space_uninit(struct lease_space *);

int lease_take(struct lease_space *, uint32_t first, uint32_t count,
               void *owner, struct lease **);
struct lease *lease_lookup(const struct lease_space *, uint32_t qpn);
bool lease_release(struct lease_space *, uint32_t first, const void *owner);
void lease_release_all(struct lease_space *, const void *owner);

#endif /* agent/port/lease.h */
