/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef RC_CONGESTION_H
#define RC_CONGESTION_H 1

/* The pace of a QP's responses under ECN.
 * =======================================
 *
 * Responses have no ACKs, and so no window.  After a CNP they have a budget of
 * packets for each tick instead.  It starts at the present rate, and is cut by
 * half of the share of the packets that were marked, as in DCTCP (RFC 8257).
 *
 * Place: flow.c, which has the ticks.  This module has no I/O and no clock.
 *
 * Life cycle: all zeros is no limit. */

#include <stdint.h>

/* Packets by which one CNP cuts.  A peer sends at most one in 50 us, so it
 * stands for several marks. */
#define CONGESTION_CUT 2U

struct congestion {
    uint32_t budget;            /* Packets of a tick; 0: any number. */
    uint32_t rate;              /* The most of a recent tick. */
    uint32_t n_sent;            /* Packets of this tick. */
    uint32_t n_cnps;            /* CNPs of this tick. */
};

/* Counts a packet, or returns false if that has to wait for the next tick. */
static inline bool
congestion_take(struct congestion *c)
{
    bool may_send = !c->budget || c->n_sent < c->budget;

    c->n_sent += may_send;
    return may_send;
}

void congestion_tick(struct congestion *);

#endif /* lib/rc/congestion.h */
