/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_BACKLOG_H
#define AGENT_BACKLOG_H 1

/* Accounts of the packets that peers have queued for a port's sessions.
 * =====================================================================
 *
 * A stopped program reads nothing, while its peers can cause packets for it
 * without end.  Each such packet is charged to two accounts:
 *
 *   - that of its subject, a channel or QP of one session.  The caller limits
 *     its packets, so that a flood ends only that subject.
 *
 *   - that of the peer's address, for the whole port.  It limits memory and
 *     descriptors, also for a peer that keeps making new channels.
 *
 * The peers share a pool, as the queues of a switch share a buffer with
 * dynamic thresholds: a peer has room while it holds less than is still free.
 * So one peer gets half, and leaves room for the next.  A peer without room
 * gets nothing that can be refused.  Packets that cannot be refused go on into
 * a reserve, and beyond that the peer's accounts are overdrawn.
 *
 * Place: session.c has the packets, and agent/connect/floods.c ends the
 * subjects of overdrawn accounts.  No I/O and no clock.
 *
 * Life cycle: an account exists as long as it has a packet.
 *
 * Thread-safety: none. */

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "openvswitch/hmap.h"
#include "openvswitch/list.h"

/* The pool of a port.  The reserve is half as large. */
#define BACKLOG_POOL_BYTES ((size_t) 64 << 20)
#define BACKLOG_POOL_FDS 2048

/* A peer with fewer packets has room, whatever all others hold. */
#define BACKLOG_MIN_PACKETS 16

/* What a packet is charged to. */
struct backlog_cause {
    uint8_t gid[16];            /* The peer's address. */
    uint32_t channel;           /* The subject, if it is a channel; or 0. */
    uint32_t qpn;               /* The subject, if it is a QP; or 0. */
};

struct backlog_usage {
    size_t n_packets;           /* That wait. */
    size_t n_bytes;             /* Of their memory. */
    size_t n_fds;               /* Descriptors that they hold. */
};

struct backlog_account {
    /* Immutable. */
    struct hmap_node node;      /* In its backlog's 'accounts'. */
    uint32_t session;           /* A session's id; 0 in a peer's account. */
    struct backlog_cause cause; /* Only the address in a peer's account. */
    struct backlog_account *peer;       /* NULL in a peer's account. */

    struct backlog_usage usage; /* What is charged to it. */
    struct ovs_list flood_node; /* For a list of the caller, which the account
                                 * leaves at its end.  Initially empty. */
};

struct backlog {
    struct hmap accounts;       /* Contains "struct backlog_account"s. */
    struct backlog_usage total; /* Of all peers. */
};

/* Returns a cause without a subject. */
static inline struct backlog_cause
backlog_cause_of(const uint8_t gid[16])
{
    struct backlog_cause cause = { .channel = 0 };

    memcpy(cause.gid, gid, sizeof cause.gid);
    return cause;
}

void backlog_init(struct backlog *);
void backlog_uninit(struct backlog *);

struct backlog_account *backlog_charge(struct backlog *, uint32_t session,
                                       struct backlog_cause, size_t n_bytes,
                                       size_t n_fds);
void backlog_refund(struct backlog *, struct backlog_account *, size_t n_bytes,
                    size_t n_fds);

size_t backlog_count(const struct backlog *, uint32_t session,
                     struct backlog_cause);
bool backlog_has_room(const struct backlog *, const uint8_t gid[16]);
bool backlog_is_overdrawn(const struct backlog *, const uint8_t gid[16]);

#endif /* agent/port/backlog.h */
