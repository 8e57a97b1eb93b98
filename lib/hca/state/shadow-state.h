/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_STATE_SHADOW_STATE_H
#define HCA_STATE_SHADOW_STATE_H 1

/* The state of offloaded QPs and SRQs.  memory/ and ud/ read and mark it, and
 * qp/ acts on the marks.  See hca/shadow.h. */

#include "hca/shadow-private.h"

/* See shadow-leave.c. */
enum shadow_leave {
    SHADOW_STAYS,
    SHADOW_HOLDS,
    SHADOW_LEFT,
};

/* A QP's state for fast regions, see shadow-fast.h.  The lane guards it. */
struct shadow_qp_fast {
    bool used;                  /* The QP has posted a bind. */
    uint32_t unbinding;         /* Key of the posted invalidation, or 0. */
    uint32_t unbinding_index;   /* That request's place in the send queue. */
};

struct shadow_qp {
    /* Immutable. */
    struct qp *qp;
    struct shadow_lane *sl;
    struct hca_qp *hca;
    uint32_t hca_qpn;
    uint32_t psn;               /* Of our first request. */
    uint32_t max_send, max_recv;
    uint32_t max_sge;           /* SGEs in a request to the device's QP. */
    uint32_t max_read_sge;      /* The same for a READ; no more than that. */
    uint32_t n_pieces;          /* Entries of the device's send queue for each
                                 * of 'max_send' requests. */
    uint32_t max_inline;        /* Inline bytes in such a request. */
    uint32_t max_msg;           /* Bytes in one message of the device. */
    uint32_t max_piece;         /* The same, rounded down to whole packets. */
    uint32_t low;               /* With fewer receives lent, more are lent. */
    uint32_t cq;                /* Index in the lane's 'cqs'. */
    uint32_t cq_share;          /* Entries that the QP takes of that CQ. */
    uint64_t wr_id;             /* Slot and generation, for wr_ids. */
    uint32_t slot;
    struct shadow_srq *srq;     /* NULL: it has receives of its own. */
    struct shadow_ud *ud;       /* Of a UD QP, see shadow-ud.h; else NULL. */

    /* The mutex's. */
    uint32_t peer_hca_qpn;      /* The peer's physical QP, if 'rtr'. */
    uint32_t peer_first_psn;    /* Of the peer's first request. */
    struct list native_node;    /* In the lane's 'natives'. */
    uint8_t gid_index;          /* With a native peer. */
    uint32_t said;              /* enum port_hca_qp_state, last. */
    int error;                  /* With FAILED. */
    bool told_unfit;            /* The agents know of 'unfit'. */
    bool ready_due;             /* READY waits for 'recv_waits' to end. */
    struct list parked_node;    /* See shadow_pinner_park(). */

    /* For leaving the device.  The mutex guards these.  The lane guards
     * changes of 'leave', which may be read without a lock. */
    _Atomic uint8_t leave;      /* enum shadow_leave. */
    uint8_t peer_leave;         /* enum port_hca_qp_state, LEAVING to LEFT, or
                                 * 0.  LEFT brings the next three members. */
    uint32_t peer_psn;          /* How far the peer has executed our
                                 * requests. */
    uint32_t peer_error;        /* Why 'peer_psn' is unknown, or 0. */
    uintptr_t peer_goal;        /* Serial number of its next channel, or 0. */
    uintptr_t goal;             /* The same, ours. */
    bool had_rts, told_drained;
    uint64_t held_ns;           /* When the QP began to hold its requests. */
    uint32_t held_tail;         /* The send queue's tail at the last check. */
    uint64_t leave_ns;          /* When this state has lasted too long. */
    uint64_t again_ns;          /* When the state is sent to the peer again. */
    struct list leave_node;     /* In device's 'leaving'. */

    /* Lane's. */
    bool rtr, in_rts;           /* States of the physical QP. */
    bool peer_ready;            /* The peer's physical QP has become ready. */
    bool peer_gone;             /* The peer's QP takes no more requests. */
    bool rts;                   /* It sends: in RTS, to a peer that is
                                 * ready. */
    _Atomic bool sealed;        /* It is in ERR, and polled dry; may be read
                                 * without the lane. */
    bool stuck;                 /* Sealing timed out with requests
                                 * unflushed. */
    bool silent;                /* What completes is dropped: a reset. */
    bool blamed;                /* A completion or an event tells why it
                                 * failed. */
    bool unexplained;           /* The QP has failed for no known cause.  Set
                                 * under the lane, cleared under the mutex. */
    bool told;                  /* The program has an event for the failure. */
    bool flushed;               /* With an SRQ: the device has sent
                                 * LAST_WQE. */
    bool lost;                  /* Its peer, or the device, answers no more. */
    bool lends;                 /* The QP has just joined, and owes READY. */
    _Atomic bool recv_waits;    /* The next receive needs a registration, so
                                 * the QP is blocked or parked.  May be read
                                 * without the lane. */
    struct list blocked_node, awaiting_node, failing_node, reap_node;
    uint64_t probe_ns;          /* When to probe next whether the peer, whose
                                 * key the QP awaits, still exists. */
    uint32_t n_probes;          /* Probes so far. */

    int unfit;                  /* Why the device cannot carry the QP, or 0. */
    uint32_t piece_left;        /* Bytes of the last request sent that are
                                 * still to be posted: shadow-send.c. */
    bool piece_out;             /* Pieces of it, not the last, are under
                                 * way. */

    struct shadow_qp_fast fast;

    uint32_t n_lent;            /* Completions of receives to come. */
    bool over_set;              /* A send has failed, so 'over' is valid. */
    uint32_t over;              /* All sends before this index have
                                 * completed. */
    uint32_t lent;              /* Receives before this index are lent. */

    bool refused;               /* The next request cannot be sent, which is
                                 * not the device's fault. */
    bool failed;                /* A request has failed. */
    uint32_t fail_index;        /* That request's index. */
    uint32_t fail_status;       /* That request's status. */
    uint32_t fail_vendor;       /* Also with 'refused'. */
};

/* wr_id: slot 16 bits, generation 15, receive 1, index 32.  A receive of an
 * SRQ belongs to no QP, and has the slot SHADOW_SHARED. */
#define SHADOW_RECV (UINT64_C(1) << 32)
#define SHADOW_SHARED (UINT64_C(0xffff) << 48)
#define SHADOW_MAX_SLOTS 0x8000

static inline struct shadow_qp *
shadow_of(const struct qp *qp)
{
    return qp->shadow;
}

/* Returns how many completions of sends of 's' are still to come. */
static inline uint32_t
shadow_n_out(const struct shadow_qp *s)
{
    const struct send_queue *r = &s->qp->sq;
    return r->sent - (s->over_set ? s->over : r->tail);
}

/* See shadow-srq.c, also for its locks. */
struct shadow_srq {
    struct shadow_srq *next;
    struct srq *srq;
    struct shadow_link *link;
    struct hca_srq *hca;
    uint32_t n_users;           /* QPs' shadows; the mutex's. */
    uint32_t n_live;            /* Of them, those that are not sealed. */
    bool stuck_qp;              /* A sealed QP may still hold receives. */
    bool retired;               /* The unused receives are back in the SRQ. */

    uint32_t max, low;          /* The most receives lent, and the number below
                                 * which more are lent. */
    uint32_t n_lent;
    struct srq_loan **loans;    /* By the number in wr_ids; NULL: free. */
    uint32_t *free_numbers;     /* A stack of 'max' - 'n_lent'. */
    struct list pool;           /* struct srq_loan: unused. */
    struct list lent;           /* The same: on the device, oldest first. */
    struct srq_loan *stuck;     /* Taken, but its region is not registered;
                                 * or NULL. */
};

/* shadow-slot.c */
struct shadow_qp *shadow_by_qpn(const struct shadow_lane *, uint32_t hca_qpn);
int shadow_enter_slot(struct shadow_lane *, struct shadow_qp *);
void shadow_leave_slot(struct shadow_qp *);
extern struct express *const express_nobody;
void express_lane_update(struct shadow_lane *);

/* shadow-marks.c */
void shadow_block(struct shadow_qp *);
void shadow_lose(struct shadow_qp *);
void shadow_note_failure(struct shadow_qp *, const struct hca_wc *);
void shadow_refuse(struct shadow_qp *);
void shadow_fail_request(struct shadow_qp *, uint32_t index, uint32_t status);

#endif /* lib/hca/state/shadow-state.h */
