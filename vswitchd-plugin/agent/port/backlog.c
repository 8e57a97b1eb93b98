/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/backlog.h"

#include <stdlib.h>

#include "hash.h"
#include "util.h"

void
backlog_init(struct backlog *backlog)
{
    *backlog = (struct backlog) { .total.n_packets = 0 };
    hmap_init(&backlog->accounts);
}

/* Each packet must have been refunded. */
void
backlog_uninit(struct backlog *backlog)
{
    ovs_assert(hmap_is_empty(&backlog->accounts));
    hmap_destroy(&backlog->accounts);
}

static struct backlog_account *
lookup(const struct backlog *backlog, uint32_t session,
       struct backlog_cause cause)
{
    struct backlog_account *a = NULL;

    HMAP_FOR_EACH_WITH_HASH (a, node,
                             hash_bytes(&cause, sizeof cause, session),
                             &backlog->accounts) {
        if (a->session == session
            && !memcmp(&a->cause, &cause, sizeof cause)) {
            return a;
        }
    }
    return NULL;
}

static struct backlog_account *
open_account(struct backlog *backlog, uint32_t session,
             struct backlog_cause cause, struct backlog_account *peer)
{
    struct backlog_account *a = lookup(backlog, session, cause);

    if (!a) {
        a = xzalloc(sizeof *a);
        a->session = session;
        a->cause = cause;
        a->peer = peer;
        ovs_list_init(&a->flood_node);
        hmap_insert(&backlog->accounts, &a->node,
                    hash_bytes(&cause, sizeof cause, session));
    }
    return a;
}

static void
close_if_empty(struct backlog *backlog, struct backlog_account *a)
{
    if (!a->usage.n_packets) {
        ovs_list_remove(&a->flood_node);
        hmap_remove(&backlog->accounts, &a->node);
        free(a);
    }
}

/* Adds a packet to 'a' and to the sums above it, or with a 'sign' of -1 takes
 * one away. */
static void
book(struct backlog *backlog, struct backlog_account *a, int sign,
     size_t n_bytes, size_t n_fds)
{
    struct backlog_usage *sums[] = { &a->usage, &a->peer->usage,
                                     &backlog->total, NULL };

    for (size_t i = 0; sums[i]; i++) {
        sums[i]->n_packets += sign;
        sums[i]->n_bytes += sign * n_bytes;
        sums[i]->n_fds += sign * n_fds;
    }
}

/* Charges a packet for 'session', an id other than 0, whatever the limits.
 * Returns the account of its subject. */
struct backlog_account *
backlog_charge(struct backlog *backlog, uint32_t session,
               struct backlog_cause cause, size_t n_bytes, size_t n_fds)
{
    struct backlog_account *peer
        = open_account(backlog, 0, backlog_cause_of(cause.gid), NULL);
    struct backlog_account *a = open_account(backlog, session, cause, peer);

    book(backlog, a, 1, n_bytes, n_fds);
    return a;
}

/* Undoes the backlog_charge() that has returned 'a'.  May free 'a'. */
void
backlog_refund(struct backlog *backlog, struct backlog_account *a,
               size_t n_bytes, size_t n_fds)
{
    book(backlog, a, -1, n_bytes, n_fds);
    close_if_empty(backlog, a->peer);
    close_if_empty(backlog, a);
}

/* Returns how many packets of 'cause' wait for 'session'. */
size_t
backlog_count(const struct backlog *backlog, uint32_t session,
              struct backlog_cause cause)
{
    const struct backlog_account *a = lookup(backlog, session, cause);

    return a ? a->usage.n_packets : 0;
}

static bool
holds_less_than_is_free(const struct backlog *backlog, const uint8_t gid[16],
                        size_t pool_bytes, size_t pool_fds)
{
    const struct backlog_account *peer
        = lookup(backlog, 0, backlog_cause_of(gid));

    return !peer || peer->usage.n_packets < BACKLOG_MIN_PACKETS
           || (peer->usage.n_bytes + backlog->total.n_bytes < pool_bytes
               && peer->usage.n_fds + backlog->total.n_fds < pool_fds);
}

/* Returns true if the peer 'gid' may cause packets that could be refused. */
bool
backlog_has_room(const struct backlog *backlog, const uint8_t gid[16])
{
    return holds_less_than_is_free(backlog, gid, BACKLOG_POOL_BYTES,
                                   BACKLOG_POOL_FDS);
}

/* Returns true if the peer 'gid' has also used up its part of the reserve. */
bool
backlog_is_overdrawn(const struct backlog *backlog, const uint8_t gid[16])
{
    return !holds_less_than_is_free(backlog, gid, BACKLOG_POOL_BYTES * 3 / 2,
                                    BACKLOG_POOL_FDS * 3 / 2);
}
