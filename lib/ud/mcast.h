/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_MCAST_H
#define VERBS_MCAST_H 1

/* Multicast groups that our QPs are in.
 * =====================================
 *
 * A UD QP gets what is sent to the groups that it is attached to, but for
 * what it sent itself.  The agent is told, so that senders learn which
 * endpoints have members; a datagram comes once to each of them, and is given
 * to every QP here.
 *
 *     ATTACH --> agent --> MEMBERS --> senders' destinations (ud-dest.c)
 *                             datagram to CHAN_QPN_MCAST --> our table --> QPs
 *
 * Place: the front end attaches, ud-recv.c looks up.
 *
 * Life cycle: an attachment lasts until mcast_detach() or the QP's end, also
 * in RESET; an agent's successor is told anew.
 *
 * Thread-safety: everything from any thread; entries are guarded by the
 * device's 'mcast_lock', which is taken after a lane and before a QP's
 * rx_lock, and change only with the mutex held, too. */

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"

struct device;
struct qp;

#define MCAST_N_BUCKETS 32

struct mcast_entry {
    struct list node;           /* In its bucket. */
    struct qp *qp;
    uint8_t mgid[16];
};

int mcast_attach(struct qp *, const uint8_t mgid[16]);
int mcast_detach(struct qp *, const uint8_t mgid[16]);
bool mcast_has(const struct qp *);

/* For the core. */
struct list *mcast_bucket(struct device *, const uint8_t mgid[16]);
void mcast_leave(struct qp *);
void mcast_attach_again(struct device *);

#endif /* lib/ud/mcast.h */
