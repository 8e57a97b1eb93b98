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
    uint32_t max_msg;           /* Bytes in one message of the device... */
    uint32_t max_piece;         /* ...and in whole packets of it. */
    uint32_t low;               /* Fewer receives lent: lend what there is. */
    uint32_t cq;                /* Index in the lane's 'cqs'... */
    uint32_t cq_share;          /* ...and what it takes of the room. */
    uint64_t wr_id;             /* Slot and generation, for wr_ids. */
    uint32_t slot;
    struct shadow_srq *srq;     /* NULL: it has receives of its own. */
    struct shadow_ud *ud;       /* Of a UD QP, see shadow-ud.h; else NULL. */

    /* The mutex's. */
    uint32_t peer_hca_qpn;      /* What it is connected to, if 'rtr'... */
    uint32_t peer_first_psn;    /* ...and that one's first request. */
    struct list native_node;    /* In the lane's 'natives'. */
    uint8_t gid_index;          /* With a native peer. */
    uint32_t said;              /* enum port_hca_qp_state, last. */
    int error;                  /* With FAILED. */
    bool told_unfit;            /* The agents were, of 'unfit'. */
    bool ready_due;             /* READY waits for 'recv_waits' to end. */
    struct list parked_node;    /* See shadow_pinner_park(). */

    /* On its way from the device; the mutex's, but for 'leave', which is the
     * lane's, and may be read without it. */
    _Atomic uint8_t leave;      /* enum shadow_leave. */
    uint8_t peer_leave;         /* enum port_hca_qp_state, LEAVING to LEFT, or
                                 * 0; LEFT with... */
    uint32_t peer_psn;          /* ...how far our requests came, unless... */
    uint32_t peer_error;        /* ...this; and... */
    uintptr_t peer_goal;        /* ...a channel's serial number, or 0. */
    uintptr_t goal;             /* The same, ours. */
    bool had_rts, told_drained;
    uint64_t held_ns;           /* When it began to hold, and... */
    uint32_t held_tail;         /* ...which request was next to complete, when
                                 * that was last looked at. */
    uint64_t leave_ns;          /* When this state has lasted too long. */
    uint64_t again_ns;          /* When it is said again. */
    struct lane *arriving;      /* Counts us in its n_arriving; or NULL. */
    struct list leave_node;     /* In device's 'leaving'. */

    /* Lane's. */
    bool rtr, in_rts;           /* States of the physical QP... */
    bool peer_ready;            /* ...and of the peer's, which... */
    bool peer_gone;             /* ...takes requests no more. */
    bool rts;                   /* It sends: in RTS, to a peer that is
                                 * ready. */
    _Atomic bool sealed;        /* It is in ERR, and polled dry; may be read
                                 * without the lane. */
    bool stuck;                 /* ...or not, in the time that it had. */
    bool silent;                /* What completes is dropped: a reset. */
    bool blamed;                /* A completion or an event tells why it
                                 * failed. */
    bool unexplained;           /* Not yet: see shadow-poll.c.  The mutex's,
                                 * but for being set... */
    bool told;                  /* ...as this. */
    bool flushed;               /* With an SRQ: the device said so. */
    bool lost;                  /* Its peer, or the device, answers no more. */
    bool lends;                 /* It has just come, and is to say READY. */
    _Atomic bool recv_waits;    /* The next receive needs a registration, so
                                 * the QP is blocked or parked.  May be read
                                 * without the lane. */
    struct list blocked_node, awaiting_node, failing_node, reap_node;
    uint64_t probe_ns;          /* When the device is to tell, next, whether
                                 * the peer is there that we await. */
    uint32_t n_probes;          /* How often it did. */

    int unfit;                  /* Why it cannot go on there: errno, or 0. */
    uint32_t piece_left;        /* Bytes of the last request sent that are
                                 * still to be posted: shadow-send.c. */
    bool piece_out;             /* Pieces of it, not the last, are under
                                 * way. */

    struct shadow_qp_fast fast;

    uint32_t n_lent;            /* Completions of receives to come. */
    bool over_set;              /* Some sends did not succeed: completions
                                 * came... */
    uint32_t over;              /* ...of all up to here. */
    uint32_t lent;              /* Own receive queue: up to here. */

    bool refused;               /* The next request cannot be sent, which is
                                 * not the device's fault. */
    bool failed;                /* The request with index... */
    uint32_t fail_index;        /* ...this... */
    uint32_t fail_status;       /* ...failed so. */
    uint32_t fail_vendor;       /* Also with 'refused'. */
};

/* wr_id: slot 16 bits, generation 15, receive 1, index 32.  A receive of an
 * SRQ, which is no QP's, has a slot that there is not. */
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
    bool stuck_qp;              /* One was, but the device may not be done with
                                 * what it has. */
    bool retired;               /* It was given back what there was. */

    uint32_t max, low;          /* Lent at most; fewer: lend more. */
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
