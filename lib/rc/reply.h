/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_REPLY_H
#define VERBS_REPLY_H 1

/* The responder's answers that carry data: READ responses and the results of
 * atomic operations.
 * =======================================================================
 *
 * An accepted request becomes a reply, in a queue per QP, and goes out as the
 * lane has room: taking messages in never waits for room to send.  Later
 * requests are executed meanwhile (IBTA 9.5.1 allows it; who minds uses
 * FENCE), but acknowledgements and NAKs may not overtake a reply, so they are
 * held back until the queue is empty.
 *
 *     READ_REQ ----> reply_accept() --> ring --> reply_run() --> READ_RESP ...
 *     CMP_SWP,                           ^  |
 *     FETCH_ADD --> executed, recorded --+  +--> lane's turns, while
 *     repeated ---> reply_repeat() ------+       there is no room
 *
 * Atomic operations are executed when they are accepted, as atomic operations
 * of the processor, or of the device that a peer reaches the region by
 * (shadow-atomic.c), and their results are recorded: a repetition gets the
 * recorded result.  READs are executed, segment by segment, when they go out,
 * and again when they are repeated.
 *
 * Place: called with the QP's lane held, by the responder and, for what
 * waited for room, by lane_progress().
 *
 * Trust: address, key and length of a request are the peer's.  They are
 * checked when the request is accepted, and again for every segment, since
 * the region may be deregistered in between. */

#include <stdbool.h>
#include <stdint.h>

#include "verbs/qp.h"

struct cq_poller;
struct lane;
struct qp;
struct transport_rx;

struct reply {
    union {
        uint64_t va;            /* READ: where to go on. */
        uint64_t result;        /* Atomic. */
    };
    uint32_t rkey;              /* READ. */
    uint32_t left;              /* READ: bytes to be sent. */
    uint32_t psn;               /* Of the next response. */
    uint32_t psn_first;         /* Of the request. */
    uint32_t msn;               /* For a packet transport. */
    bool repeated;              /* Asked for again: not one of the requests
                                 * that max_dest_rd_atomic allows. */
    bool may_be_long;           /* READ: see CHAN_LONG_RESP. */
    uint8_t op;                 /* enum chan_op, of the response. */
    uint8_t flags;              /* CHAN_FIRST: nothing is sent yet. */
};

/* What an executed atomic operation is answered, should it be repeated. */
struct reply_record {
    uint64_t result;
    uint32_t psn;
    bool valid;
};

/* Lane's.  How many replies wait is in struct responder: n_replies. */
struct reply_queue {
    struct turn turn;           /* Waits for room on the lane. */
    uint8_t first;              /* Index of the oldest reply. */
    uint8_t next_record;        /* Index of the record to be replaced. */
    struct reply ring[REPLY_MAX];
    struct reply_record records[REPLY_MAX];

    /* The PSNs whose first replies a duplicate has displaced. */
    uint32_t owed_psn;          /* The first one. */
    uint32_t owed_end;          /* Behind the last; 'owed_psn' if none. */
};

unsigned int reply_accept(struct qp *, const struct transport_rx *,
                          uint32_t *n_psnsp);
void reply_repeat(struct qp *, const struct transport_rx *,
                  struct cq_poller *);
void reply_drop_completed(struct qp *);
void reply_run(struct qp *, struct cq_poller *);
void reply_abandon(struct qp *);
void reply_forget(struct qp *, struct cq_poller *);
void reply_reset(struct qp *);

#endif /* lib/rc/reply.h */
