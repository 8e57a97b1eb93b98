/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_QP_H
#define VERBS_QP_H 1

/* Queue pairs.
 * ============
 *
 * A QP is a requester (send queue, what was sent and not yet acknowledged)
 * and a responder (receive queue, what is expected next).  It is bound to one
 * lane at a time, and whoever holds that lane's lock owns all of the QP but
 * its receive queue's producing end.  A QP that has no path yet is bound to
 * the device's limbo lane, which carries nothing: its WQEs wait.  A UD QP's
 * lane is its own, and its halves have one owner each: see ud.h.
 *
 *     post:    qp_lock() -> sq_next(), fill, sq_commit() .. -> qp_unlock()
 *     receive: lock qp->rq, rq_next(), fill, rq_commit() .., unlock,
 *              rq_posted()
 *
 * Posting can also be driven the other way, by a doorbell: a front end whose
 * queues lie in guest memory gives 'source' operations, and qp_doorbell()
 * pulls.
 *
 * Order of locks: lane, then rq (producers), then cq.
 *
 * Thread-safety: qp_modify(), qp_query() and qp_destroy() serialize among
 * themselves; everything may run concurrently with posting, except that
 * nothing may be called after qp_destroy() began.
 *
 * Source: states and transitions, IBTA 10.3.1; attributes, 11.2.5. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "base/spinlock.h"
#include "verbs/arrival.h"
#include "verbs/binding.h"
#include "verbs/engine.h"
#include "verbs/lane.h"
#include "verbs/room.h"
#include "verbs/stop.h"
#include "verbs/turn.h"
#include "verbs/wr.h"

struct control_op;
struct counters_row;
struct cq;
struct device;
struct pd;
struct qp;
struct shadow_qp;
struct srq;
struct ud;

enum qp_type { QP_RC = 2, QP_UC = 3, QP_UD = 4 };  /* As enum ibv_qp_type. */

enum qp_state {                 /* As enum ibv_qp_state. */
    QPS_RESET = 0,
    QPS_INIT = 1,
    QPS_RTR = 2,
    QPS_RTS = 3,
    QPS_SQD = 4,
    QPS_SQE = 5,
    QPS_ERR = 6,
};

enum qp_attr_mask {             /* As enum ibv_qp_attr_mask. */
    QP_STATE = 1 << 0,
    QP_CUR_STATE = 1 << 1,
    QP_EN_SQD_ASYNC_NOTIFY = 1 << 2,
    QP_ACCESS_FLAGS = 1 << 3,
    QP_PKEY_INDEX = 1 << 4,
    QP_PORT = 1 << 5,
    QP_QKEY = 1 << 6,
    QP_AV = 1 << 7,
    QP_PATH_MTU = 1 << 8,
    QP_TIMEOUT = 1 << 9,
    QP_RETRY_CNT = 1 << 10,
    QP_RNR_RETRY = 1 << 11,
    QP_RQ_PSN = 1 << 12,
    QP_MAX_QP_RD_ATOMIC = 1 << 13,
    QP_ALT_PATH = 1 << 14,
    QP_MIN_RNR_TIMER = 1 << 15,
    QP_SQ_PSN = 1 << 16,
    QP_MAX_DEST_RD_ATOMIC = 1 << 17,
    QP_PATH_MIG_STATE = 1 << 18,
    QP_CAP = 1 << 19,
    QP_DEST_QPN = 1 << 20,
    QP_RATE_LIMIT = 1 << 25,
};

/* Attributes that the core acts upon.  A front end keeps whatever else its
 * users may ask back (alternate path). */
struct qp_attr {
    uint8_t state;              /* enum qp_state. */
    uint8_t cur_state;          /* enum qp_state. */
    uint8_t timeout;            /* 4.096 us x 2^timeout; 0: for ever. */
    uint8_t retry_cnt;          /* 0 ... 7. */
    uint8_t rnr_retry;          /* 0 ... 6; 7: for ever. */
    uint8_t min_rnr_timer;      /* 0 ... 31, IBTA table 45. */
    uint8_t max_rd_atomic;
    uint8_t max_dest_rd_atomic;
    uint8_t port;               /* 1. */
    uint8_t path_mtu;           /* As enum ibv_mtu. */
    uint16_t pkey_index;        /* 0. */
    uint32_t access;            /* enum access_flags. */
    uint32_t qkey;
    uint32_t rq_psn;            /* 24 bits. */
    uint32_t sq_psn;            /* 24 bits. */
    uint32_t dest_qpn;          /* 24 bits. */
    uint8_t dgid[16];           /* QP_AV. */
    uint8_t sgid_index;         /* QP_AV. */
    bool has_grh;               /* QP_AV: dgid is valid. */
    uint8_t sl;                 /* QP_AV, for a device: service level, 4
                                 * bits... */
    uint8_t traffic_class;
    uint32_t flow_label;        /* ...and 20 bits. */
    uint8_t path_mig_state;     /* 0: migrated, what there is. */
    bool en_sqd_async_notify;   /* Report when the send queue is drained. */
    bool sq_draining;           /* Only told: SQD, but not yet drained. */
    uint8_t hop_limit;          /* QP_AV, for path roce; 0: the default. */
    uint8_t dmac[6];            /* QP_AV, for path roce: the next hop. */
};

/* Where a device-like front end's WQEs come from, see pull.h. */
struct qp_source {
    /* Copies the next WQE into '*wqe' and returns true, or returns false when
     * there is none.  There is room for the QP's limits; values may be wild,
     * also 'n_sge', as long as no more is written.  Called with a lane held:
     * must not block nor call back. */
    bool (*pull_send)(struct qp *, struct swqe *wqe);
    bool (*pull_recv)(struct qp *, struct rwqe *wqe);

    /* Copies the bus addresses of the 'n_pages' pages that 'page_list' of a
     * WR_REG_MR names into 'pages'.  Called as the others, when the request is
     * executed.  The request fails if this returns false or is NULL. */
    bool (*read_pages)(struct qp *, uint64_t page_list, uint32_t n_pages,
                       uint64_t pages[]);

    /* Is told of a WQE from pull_send() that cannot be executed.  Called as
     * the others; may be NULL. */
    void (*refuse_send)(struct qp *, const struct swqe *);
};

struct qp_init {
    enum qp_type type;
    struct cq *send_cq, *recv_cq;
    uint32_t max_send_wr, max_recv_wr;
    uint32_t max_send_sge, max_recv_sge;
    uint32_t max_inline;        /* Bytes. */
    bool sig_all;               /* Every send completes. */
    uint32_t qpn;               /* 0: the core takes one of its lease. */
    uint32_t n_qpns;            /* From 'qpn' on, so many will be wanted; 0:
                                 * not known. */
    const struct qp_source *source;     /* NULL: posts through sq_*(). */
    struct srq *srq;            /* Instead of a receive queue; or NULL. */
    uint32_t thread_domain;     /* Who has the same is used by one thread; 0:
                                 * nobody said so. */
    void *aux;                  /* The front end's. */
};

/* A work queue's entries: 'mask' + 1 of 'stride' bytes. */
struct wq {
    uint8_t *entries;
    size_t stride;
    uint32_t mask;
    uint32_t max_wr;            /* As asked for; <= mask + 1. */
    uint32_t max_sge;
    uint32_t max_inline;        /* Inline bytes that an entry has room for. */
    uint32_t asked_inline;      /* Inline bytes that the creator asked for. */
};

/* The send queue, see sq.h; lane's.  The PSNs are here because they go with
 * the QP from one engine to the next. */
struct send_queue {
    struct wq wq;
    uint32_t head;              /* WQEs posted, free-running... */
    uint32_t tail;              /* ...completed... */
    uint32_t sent;              /* ...transmitted in full. */
    uint32_t psn;               /* Of the next segment, 24 bits. */
    uint32_t psn_high;          /* Largest 'psn' so far: after a rewind
                                 * 'psn' is smaller. */
    uint32_t hold_psn;          /* With QP_MOVING: the first that is not to be
                                 * sent here. */
    uint32_t acked;             /* PSN of the last message known executed. */
    union {
        struct {
            uint32_t sent_ofs;          /* Bytes sent of the WQE at 'sent'. */
            uint8_t wait;               /* enum requester_wait. */
            uint8_t fail_status;        /* enum wc_status: the WQE at 'sent'
                                         * fails when those before it
                                         * completed. */
            bool held;                  /* SQD: from 'held_from' on nothing
                                         * begins. */
            bool draining;              /* SQD: what is before it is under
                                         * way. */
        };
        uint64_t unusual;               /* Any of these. */
    };
    union {
        struct {
            uint16_t n_rd;              /* READs and atomics sent, not
                                         * completed. */
            bool source_left;           /* The QP's source may have more: the
                                         * queue was full. */
            bool awaits_idle;           /* The WQE at 'sent' takes the bypass
                                         * when those before it completed. */
        };
        uint32_t unusual_acks;          /* Any of these. */
    };
    uint8_t n_passed_over;      /* Requests in a row that could have waited for
                                 * the bypass, and did not. */
    uint8_t psn_shift;          /* Log2 of the bytes that a PSN stands for, in
                                 * both directions. */
    uint32_t bypassed_index;    /* The WQE of which the bypass... */
    uint32_t bypassed;          /* ...has copied so many bytes. */
    uint32_t held_from;
    struct turn turn;           /* Waits for room on the lane. */
};

/* Receive queue, a QP's own or an SRQ's: produced under 'lock', consumed by
 * the lane's owner, or as srq.h has it. */
struct rq {
    struct wq wq;
    struct spinlock lock;
    _Atomic uint32_t head;      /* Posted; released by the producer. */
    _Atomic uint32_t tail;      /* Consumed; lane's. */
    _Atomic uint32_t n_lent;    /* Of an SRQ: taken for a device, and not
                                 * consumed yet; the consumer's. */
    _Atomic bool starved;       /* An RNR NAK waits for a receive. */
};

/* Responder; lane's. */
struct responder {
    uint32_t psn;               /* Expected next, 24 bits. */
    uint32_t acked;             /* PSN that the requester was told last. */
    uint32_t asked;             /* PSN that it asked for and got at once. */
    union {
        struct {
            uint8_t syndrome;           /* Of the NAK to be sent; 0: none. */
            bool nak_sent;              /* Discards until 'psn' comes. */
            bool refused;               /* With 'syndrome', for good, as soon
                                         * as all replies are out. */
            uint8_t n_replies;          /* In the QP's 'replies'. */
            uint8_t op;                 /* Of the message under way, between
                                         * its first and last segment: enum
                                         * chan_op.  0: none. */
            bool has_rwqe;              /* SEND: the RQ's tail entry, or
                                         * 'srq_wqe', is in use. */
            uint8_t reserved[2];
        };
        uint64_t unusual;               /* Any of these. */
    };
    bool told;                  /* A receive completed with what is wrong: no
                                 * event need say so. */
    bool established;           /* A message came before RTS, and the event
                                 * was reported. */
    bool again;                 /* An ACK is due, even if it says nothing
                                 * new. */
    bool mark_reported;         /* The agent was sent the last mark. */
    bool has_replied;           /* A response has gone out: see stop.h. */
    struct list ack_node;       /* In 'ack_list': see responder_owes(). */

    /* The message under way. */
    uint32_t offset;            /* Bytes placed. */
    uint32_t length;            /* WRITE: announced in the RETH. */
    uint64_t va;                /* WRITE. */
    uint32_t rkey;              /* WRITE. */

    uint8_t refusal;            /* The syndrome that ended the QP, or 0. */
};

/* How a QP left a device last, see shadow-leave.c. */
struct qp_left {
    uintptr_t channel;          /* Serial number; 0: it never did. */
    uintptr_t goal;             /* The same, as was told; or 0. */
    uint32_t hca_qpn;
    uint32_t psn;               /* Of the peer's next request; or... */
    int error;                  /* ...why that is not known. */
};

struct qp {
    /* Immutable after creation. */
    const struct engine_qp_ops *engine;
    struct device *device;
    struct pd *pd;
    struct pd *recv_pd;         /* Of receives' keys: 'pd', or the SRQ's. */
    struct cq *send_cq, *recv_cq;
    enum qp_type type;
    uint32_t qpn;
    uint32_t peer_qpn;          /* Lane's.  A completion has these two side by
                                 * side. */
    bool sig_all;
    const struct qp_source *source;
    void *aux;
    struct list device_node;    /* In device's list of QPs; its lock's. */
    bool no_express;            /* Who posts wants to be asked first; set by
                                 * the front end before the first use. */

    struct lane *_Atomic lane;  /* Changes with old and new lane held. */
    _Atomic uint8_t state;      /* enum qp_state; written by lane's owner. */
    _Atomic uint32_t n_callers; /* That wait for its lane, or are about to. */
    _Atomic uint32_t awaited_psn;       /* Of the first message, from RTR until
                                 * there is a lane for it.  Else QP_NO_PSN. */
    struct counters_row *row;   /* Lane's. */
    _Atomic uint64_t *mark;     /* On path tcp: see rc/marks.h.  Lane's. */
    struct rq *rq;              /* 'own_rq'. */
    struct rq own_rq;           /* Without entries if there is 'srq'. */
    struct srq *srq;            /* NULL: none.  Immutable. */
    struct rwqe *srq_wqe;       /* Lane's: what 'srq' gave last. */
    struct list windows;        /* Of type 2, bound to it; keys' lock's. */

    /* Lane's. */
    struct qp_attr attr;
    bool wished;                /* The agent knows that we want a path. */
    uint8_t bound;              /* enum qp_bound. */
    bool travels;               /* It or its peer goes on elsewhere, and is
                                 * not bound again yet: export.h. */
    bool shares_here;           /* It counts in its SRQ's 'n_here'. */
    uint64_t asked_ns;          /* Device's mutex: when the agent was asked
                                 * for a path last. */
    struct binding binding;
    struct send_queue sq;
    struct responder resp;
    ROOM_OF(104) move_room;     /* See path/qp-move.h.  The mutex's, as... */
    struct channel *goal;       /* ...the channel that it is to be on, or
                                 * NULL, and... */
    ROOM_OF(8) goal_room;       /* ...the rest of path/qp-goal.h. */
    struct spread_qp spread;

    struct shadow_qp *shadow;   /* With QP_OFFLOADED: see shadow.h.  Lane's, as
                                 * is... */
    ROOM_OF(240) express_room;  /* ...what is kept with it. */
    struct shadow_qp *joining;  /* On a device that it is to go to, or NULL:
                                 * see shadow-join.c.  Device's mutex's. */
    struct qp_left left;        /* Device's mutex. */
    struct shadow_qp *native;   /* Made with the QP, or NULL: see
                                 * shadow-native.c.  Device's mutex's. */
    bool wish_rests;            /* PORT_ANSWER_REST.  The mutex's. */
    bool answered;              /* The agent answered the last wish... */
    int refused_error;          /* ...and, if not 0, refused it.  Device's
                                 * mutex's. */
    bool refusal_reported;      /* The present wish was refused, and that was
                                 * counted.  Guarded by the device's mutex. */

    struct ud *ud;              /* UD's own; else NULL.  Immutable. */
    struct arrival arrival;
    struct stop stop;
};

/* READs and atomic operations outstanding per QP and direction, at most. */
#define REPLY_MAX 16

#define QP_NO_PSN UINT32_MAX
#define QP_ANY_PSN (UINT32_MAX - 1)      /* UC takes any. */

enum qp_bound {
    QP_UNBOUND,                 /* In the limbo. */
    QP_BOUND,                   /* On a real lane... */
    QP_MOVING,                  /* ...but begins no request: it is moving. */
    QP_OFFLOADED,               /* On one that has an offload. */
};

int qp_create(struct pd *, const struct qp_init *, struct qp **);
void qp_create_async(struct pd *, const struct qp_init *,
                     struct control_op *);
int qp_destroy(struct qp *);
int qp_modify(struct qp *, const struct qp_attr *, uint32_t mask);
int qp_stop(struct qp *, enum qp_state);
void qp_modify_async(struct qp *, const struct qp_attr *, uint32_t mask,
                     struct control_op *);
const char *qp_modify_fault(struct qp *, const struct qp_attr *,
                            uint32_t mask);
bool qp_is_native(const struct qp *);
bool qp_get_rq_psn(struct qp *, uint32_t *psnp);
void qp_query(struct qp *, struct qp_attr *);
void qp_doorbell(struct qp *);

/* Returns the lane of 'qp', which the caller holds. */
static inline struct lane *
qp_lane(const struct qp *qp)
{
    return atomic_load_explicit(&qp->lane, memory_order_relaxed);
}

/* Returns the QP numbered 'qpn' that is bound to 'lane', or NULL. */
static inline struct qp *
lane_lookup_qp(const struct lane *lane, uint32_t qpn)
{
    for (uint32_t i = lane_map_hash(qpn);; i++) {
        struct qp *qp = lane->map.slots[i & lane->map.mask];
        if (PV_UNLIKELY(!qp) || PV_LIKELY(qp->qpn == qpn)) {
            return qp;
        }
    }
}

/* Returns the engine that executes the requests of 'qp', whose lane is
 * held. */
static inline const struct engine_qp_ops *
qp_executor(const struct qp *qp)
{
    return qp->bound == QP_OFFLOADED ? qp_lane(qp)->offload->qp : qp->engine;
}

/* Returns the bytes that a bypass has copied of the WQE at 'sent'. */
static inline uint32_t
sq_bypassed(const struct send_queue *sq)
{
    return sq->bypassed_index == sq->sent ? sq->bypassed : 0;
}

static inline void
sq_set_bypassed(struct send_queue *sq, uint32_t size)
{
    sq->bypassed_index = sq->sent;
    sq->bypassed = size;
}

/* Posting sends. */
void qp_lock_slow(struct qp *);
int qp_unlock(struct qp *);
int qp_release(struct qp *, uint32_t n_under_way);
void qp_close(struct qp *);
int sq_commit(struct qp *);
int sq_check(struct qp *, uint32_t n, const struct swqe **badp);

/* Makes the caller the owner of 'qp' if nobody else is: takes the lock of the
 * lane that it is bound to.  Returns whether it did. */
static inline bool
qp_try_lock(struct qp *qp) PV_NO_ANALYSIS
{
    struct lane *lane = atomic_load_explicit(&qp->lane, memory_order_acquire);

    if (PV_UNLIKELY(!spin_trylock(&lane->lock))) {
        return false;
    } else if (PV_UNLIKELY(lane != qp_lane(qp))) {
        spin_unlock(&lane->lock);
        return false;
    }
    return true;
}

/* The same, but waits for another owner. */
static inline void
qp_lock(struct qp *qp)
{
    if (PV_UNLIKELY(!qp_try_lock(qp))) {
        qp_lock_slow(qp);
    }
}

/* Gives 'qp' up, to which nothing was posted. */
static inline void
qp_unlock_idle(const struct qp *qp) PV_NO_ANALYSIS
{
    spin_unlock(&qp_lane(qp)->lock);
}

/* Returns the binding number of 'qp', whose lane is held, or 0 if its peer
 * knows no binding numbers. */
static inline uint8_t
qp_told_binding(const struct qp *qp)
{
    return qp->binding.peer ? binding_own(&qp->binding) : 0;
}

static inline struct swqe *
sq_entry(const struct qp *qp, uint32_t index)
{
    const struct wq *wq = &qp->sq.wq;
    return (struct swqe *) (wq->entries
                            + (index & wq->mask) * wq->stride);
}

/* Returns the next free entry of 'qp''s send queue, whose owner the caller
 * must be, or NULL if the queue is full.  sq_commit() posts it; without, it
 * stays free. */
static inline struct swqe *
sq_next(const struct qp *qp)
{
    const struct send_queue *r = &qp->sq;
    return r->head - r->tail < r->wq.max_wr ? sq_entry(qp, r->head) : NULL;
}

static inline struct rwqe *
rq_entry(const struct rq *rq, uint32_t index)
{
    const struct wq *wq = &rq->wq;
    return (struct rwqe *) (wq->entries
                            + (index & wq->mask) * wq->stride);
}

/* Posting receives; 'rq->lock' held.  As sq_next(), with 'n_lent' entries
 * less. */
static inline struct rwqe *
rq_next_of(struct rq *rq, uint32_t n_lent) PV_REQUIRES(rq->lock)
{
    uint32_t head = atomic_load_explicit(&rq->head, memory_order_relaxed);
    /* Pairs with the release in rq_pop(): the consumer is done with the entry
     * that we are about to fill. */
    uint32_t tail = atomic_load_explicit(&rq->tail, memory_order_acquire);
    return PV_LIKELY(head - tail + n_lent < rq->wq.max_wr) ? rq_entry(rq, head)
                                                           : NULL;
}

static inline struct rwqe *
rq_next(struct rq *rq) PV_REQUIRES(rq->lock)
{
    return rq_next_of(rq, 0);
}

/* As rq_next(), for the program: what is lent takes room. */
static inline struct rwqe *
rq_next_to_post(struct rq *rq) PV_REQUIRES(rq->lock)
{
    return rq_next_of(rq, atomic_load_explicit(&rq->n_lent,
                                               memory_order_relaxed));
}

/* Stores the oldest receive of 'rq' in '*wqep', for its consumer.  Returns
 * false if there is none. */
static inline bool
rq_peek(const struct rq *rq, struct rwqe **wqep)
{
    uint32_t tail = atomic_load_explicit(&rq->tail, memory_order_relaxed);

    *wqep = rq_entry(rq, tail);
    /* Acquire: pairs with the release in rq_commit(). */
    return PV_LIKELY(tail != atomic_load_explicit(&rq->head,
                                                  memory_order_acquire));
}

/* Frees the entry that rq_peek() returned. */
static inline void
rq_pop(struct rq *rq)
{
    uint32_t tail = atomic_load_explicit(&rq->tail, memory_order_relaxed);

    atomic_store_explicit(&rq->tail, tail + 1, memory_order_release);
}

/* Has rq_posted() anything to do?
 *
 * No fence between the receive and this look: should we miss that the
 * responder has just become starved, the requester comes again when its RNR
 * timer has run. */
static inline bool
rq_is_awaited(const struct qp *qp)
{
    return atomic_load_explicit(&qp->own_rq.starved, memory_order_relaxed)
           || atomic_load_explicit(&qp->state, memory_order_relaxed)
              == QPS_ERR;
}

void rq_posted(struct qp *);

/* Posts the entry of the last rq_next(). */
static inline void
rq_commit(struct rq *rq) PV_REQUIRES(rq->lock)
{
    uint32_t head = atomic_load_explicit(&rq->head, memory_order_relaxed);
    /* Pairs with the acquire in rq_peek(). */
    atomic_store_explicit(&rq->head, head + 1, memory_order_release);
}

/* Unlocks 'rq', the receive queue of 'qp', after posting. */
static inline void
rq_end_post(struct qp *qp, struct rq *rq) PV_RELEASES(rq->lock)
{
    if (PV_UNLIKELY(rq_is_awaited(qp))) {
        atomic_fetch_add(&qp->n_callers, 1);
        spin_unlock(&rq->lock);
        rq_posted(qp);
        atomic_fetch_sub(&qp->n_callers, 1);
        return;
    }
    spin_unlock(&rq->lock);
}

#endif /* lib/verbs/qp.h */
