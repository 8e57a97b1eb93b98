/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_UD_PRIVATE_H
#define VERBS_UD_PRIVATE_H 1

/* What the parts of UD know of each other.
 *
 *     ud.c        life cycle, and what the device and its thread do
 *     ud-dest.c   destinations, as the agent resolves them
 *     ud-send.c   the requester
 *     ud-recv.c   the responder */

#include "ud/ud.h"
#include "verbs/qp.h"
#include "verbs/wr.h"

struct mr_holds;
struct offload_ah;

/* A work request's Q_Key with this bit stands for the QP's own (IBTA
 * 10.2.5). */
#define UD_QKEY_PRIVILEGED (UINT32_C(1) << 31)

/* How long a destination that is not there is not asked for again. */
#define UD_RETRY_NS (10 * UINT64_C(1000000))

enum ud_dest_state {
    UD_DEST_NEW,                /* The agent is to be asked. */
    UD_DEST_ASKED,              /* It was. */
    UD_DEST_READY,
    UD_DEST_NONE,               /* There is no such QP; until 'retry_ns'. */
};

/* A way to an endpoint. */
struct ud_route {
    struct lane *lane;
    uint32_t epoch;             /* The lane's, when we learned of it. */
};

/* Where to send what has this address.  Guarded by the home. */
struct ud_dest {
    struct ud_dest *next;       /* In its bucket. */
    struct list node;           /* In ud's 'dests'. */
    struct list group_node;     /* In ud's 'groups', or in no list. */
    struct list untold_node;    /* Likewise for 'untold'... */
    struct list wanting_node;   /* ...and for 'wanting'. */
    struct wr_address to;       /* But for Q_Key and serial, which are 0. */
    enum ud_dest_state state;
    bool told;                  /* The present agent knows of it. */
    uint64_t retry_ns;          /* UD_DEST_NONE. */
    int error;                  /* UD_DEST_NONE: requests fail with it; 0:
                                 * they get lost. */
    struct ud_route route;      /* UD_DEST_READY, no group. */

    /* Of a native endpoint, see ud-dest.c: */
    bool is_native;             /* UD_DEST_READY. */
    uint8_t gid_index;          /* The device's, to send from. */
    uint16_t serial;            /* Of the program's handle. */
    struct offload_ah *ah;       /* The device's; NULL: none yet. */
    uint64_t ah_ns;             /* When it was made. */

    /* Of a group: */
    struct ud_route *routes;    /* UD_DEST_READY; owned. */
    uint32_t n_routes;
};

/* The device's own GIDs: replaced, never changed, so that they can be read
 * without a lock. */
struct ud_gids {
    struct ud_gids *retired;    /* Older sets, freed with the device. */
    uint32_t n;
    struct {
        uint8_t raw[16];
        bool v2;                /* RoCEv2. */
        uint8_t place;          /* How many of them are smaller. */
    } gids[];
};

/* Do 'a' and 'b' name one destination, with one header? */
static inline bool
ud_address_equals(const struct wr_address *a, const struct wr_address *b)
{
    return !memcmp(a->dgid, b->dgid, sizeof a->dgid) && a->qpn == b->qpn
           && a->class_flow == b->class_flow && a->sgid_index == b->sgid_index
           && a->hop_limit == b->hop_limit;
}

/* Returns the Q_Key that 'wqe' of 'qp', whose home is held, carries. */
static inline uint32_t
ud_qkey_of(const struct qp *qp, const struct swqe *wqe)
{
    return wqe->to.qkey & UD_QKEY_PRIVILEGED ? qp->attr.qkey : wqe->to.qkey;
}

struct ud_dest *ud_dest_lookup(struct ud *, const struct wr_address *);
struct ud_dest *ud_dest_get(struct ud *, const struct wr_address *);
enum wc_status ud_wqe_status(const struct qp *, const struct swqe *);
int ud_gather(const struct qp *, const struct swqe *, struct transport_iov *,
              size_t *np, struct mr_holds *);
void ud_stop_waiting(struct qp *, struct lane *held);
void ud_dest_look_ahead(struct ud *);
void ud_dest_ask(struct ud *, struct ud_dest *);
void ud_dest_init_all(struct ud *);
void ud_dest_free_all(struct ud *);
int ud_native_check(const struct qp *, const struct swqe *);
int ud_native_send(struct qp *, const struct swqe *, struct ud_dest *,
                   struct lane *held);
void ud_native_run(struct ud *);

#endif /* lib/ud/ud-private.h */
