/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_CQ_H
#define VERBS_CQ_H 1

/* Completion queues.
 * ==================
 *
 * The core pushes completions in; a front end polls them out, or, as a VM's
 * device does, gives a sink that takes each as it comes.
 *
 * Polling drives the data path: cq_poll() first empties the queue's ring;
 * finding it empty it serves the lanes that carry the queue's QPs (trylock,
 * never waiting for another thread) and lets completions of this queue go
 * straight into the caller's array.
 *
 * Order: completions of one QP come out in the order in which they were
 * generated.  They are generated under the QP's lane, and they go straight
 * into an array only when the ring was seen empty under that lane.
 *
 * Arming (cq_arm()) asks for one call of ops->event at the next completion
 * and hands the queue's lanes to the background thread.  If the queue already
 * holds completions, the call is made at once.
 *
 * Thread-safety: any function, any thread; cq_destroy() last. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/spinlock.h"
#include "verbs/lane.h"
#include "verbs/wr.h"

struct control_op;
struct cq;
struct device;
struct lane;

struct cq_ops {
    /* Called once per cq_arm(), with a lane held: must not block nor call
     * back into the core. */
    void (*event)(struct cq *);

    /* If set, completions go here instead of the ring; 'wc' is the callee's
     * to copy; 'solicited': one that a CQ armed for solicited ones waits for.
     * Returns false if there is no room (the CQ then overflows).  Called with
     * a lane and the CQ's lock held. */
    bool (*push)(struct cq *, const struct wc *, bool solicited);

    /* With 'push': returns whether arming gives an event at once, for
     * completions (with 'solicited_only', such) that the guest has not taken.
     * Called with the CQ's lock held. */
    bool (*pending)(struct cq *, bool solicited_only);
};

/* Where a poller wants its completions. */
struct cq_poller {
    struct cq *cq;              /* NULL: it waits for events, of any, which
                                 * 'got' counts up to 'n'. */
    struct wc *wc;
    int n;                      /* Entries of 'wc'. */
    int got;                    /* Filled. */
    const struct cq *direct;    /* 'cq' if its completions may go straight into
                                 * 'wc', otherwise NULL: see cq_direct(). */
    bool is_behind;             /* The last poll has filled its array. */
};

/* Lanes that a CQ's pollers serve.  Pollers read it without a lock while it
 * changes: a lane that is missed, or seen twice, in one poll does no harm,
 * since lanes live as long as the device. */
struct cq_lanes {
    struct cq_lanes *retired;   /* Smaller ones, freed with the CQ. */
    uint32_t allocated;
    _Atomic uint32_t n;
    struct cq_lane {
        struct lane *_Atomic lane;
        uint32_t n_users;       /* Device's mutex: how often it was added. */
    } entries[];
};

#define CQ_N_RECENT 4

enum cq_armed { CQ_ARMED_NOT, CQ_ARMED_SOLICITED, CQ_ARMED_ALL };

/* Why completions of a CQ may not go straight into a poller's array. */
enum cq_detour {
    CQ_DETOUR_QUEUED = 1 << 0,  /* One that another thread queued must come
                                 * out first. */
    CQ_DETOUR_ARMED = 1 << 1,   /* One that the armed CQ waits for must
                                 * fire. */
    CQ_DETOUR_KEPT = 1 << 2,    /* The front end takes them, or wants their
                                 * times kept. */
};

struct cq {
    /* Immutable after creation. */
    struct device *device;
    const struct cq_ops *ops;
    void *aux;                  /* The front end's. */

    _Atomic uint32_t n_users;   /* QPs and SRQs that name it. */
    struct cq_lanes *_Atomic lanes;
    struct lane *_Atomic sole;  /* The only lane, if it is by a device; a
                                 * hint. */
    struct lane *_Atomic near;  /* The only lane, if it is over shared memory;
                                 * another hint. */
    _Atomic spread_user user;   /* See spread.h. */

    /* Ring.  'head' moves under 'lock'; 'tail' too; both may be read
     * without. */
    struct spinlock lock;
    struct wc *ring;            /* 'mask' + 1 entries. */
    uint32_t mask;
    uint32_t depth;             /* Completions it may hold. */
    _Atomic uint32_t head;      /* Pushed, free-running. */
    _Atomic uint32_t tail;      /* Polled, free-running. */
    _Atomic uint8_t armed;      /* enum cq_armed. */
    _Atomic uint32_t detours;   /* enum cq_detour; changes with 'lock'. */
    _Atomic bool overflowed;

    /* Set before the first use. */
    bool keeps_times;           /* There are 'stamps'. */
    bool ignore_overrun;        /* A completion that finds no room is lost, and
                                 * that is all. */

    /* Pollers may lose each other's changes. */
    _Atomic uintptr_t idle_next;        /* See visit_idle_ring(). */
    _Atomic uint32_t n_idle;    /* Empty polls since the last arming. */
    _Atomic bool was_armed;     /* Those are fewer than LANE_LOOK_EVERY. */
    _Atomic bool was_full;      /* For a poller's 'is_behind'. */
    _Atomic uint32_t first;     /* Which lane the next poll begins with. */
    _Atomic uint32_t n_brief;   /* Polls that may leave lanes out. */
    _Atomic uint32_t recent[CQ_N_RECENT];       /* 1 + a lane's index, or 0. */

    /* For cq_arm(); guarded by 'lock'. */
    uint32_t solicited_head;    /* 'head' after the last solicited entry. */
    uint32_t event_head;        /* 'head' at the last event. */
    uint32_t event_tail;        /* 'tail' at the last event. */

    uint64_t *stamps;           /* When each in the ring was generated,
                                 * clock_now_ns(); or NULL.  With 'lock'. */
};

int cq_create(struct device *, uint32_t depth, const struct cq_ops *,
              void *aux, struct cq **);
void cq_create_async(struct device *, uint32_t depth, const struct cq_ops *,
                     void *aux, struct control_op *);
int cq_destroy(struct cq *);
int cq_resize(struct cq *, uint32_t depth);
void cq_forget_qp(struct cq *, uint32_t qpn);
int cq_stamp(struct cq *);
void cq_fail(struct cq *);
int cq_arm(struct cq *, bool solicited_only);
void cq_hand_over(struct cq *);

/* Do QPs or SRQs name 'cq'?  Then it cannot be destroyed. */
static inline bool
cq_is_used(const struct cq *cq)
{
    return atomic_load(&cq->n_users);
}

/* For the core. */
static inline bool
cq_is_empty(const struct cq *cq)
{
    /* Acquire: pairs with the release in cq_push(). */
    return atomic_load_explicit(&cq->head, memory_order_acquire)
           == atomic_load_explicit(&cq->tail, memory_order_relaxed);
}

/* Does somebody wait for an event of 'cq'? */
static inline bool
cq_is_armed(const struct cq *cq)
{
    return atomic_load_explicit(&cq->armed, memory_order_relaxed)
           != CQ_ARMED_NOT;
}

/* Lets the completion that ops->push is handling cause an event. */
static inline void
cq_arm_for_push(struct cq *cq)
{
    atomic_store_explicit(&cq->armed, CQ_ARMED_ALL, memory_order_relaxed);
}

/* Would a completion, 'solicited' or not, cause an event?  'cq' is locked. */
static inline bool
cq_is_armed_for(const struct cq *cq, bool solicited)
{
    uint8_t armed = atomic_load_explicit(&cq->armed, memory_order_relaxed);

    return armed == CQ_ARMED_ALL || (armed == CQ_ARMED_SOLICITED && solicited);
}

/* May completions go straight into a poller's array?  A lane is held: its QPs
 * complete nothing meanwhile. */
static inline bool
cq_is_direct(const struct cq *cq)
{
    return !atomic_load_explicit(&cq->detours, memory_order_relaxed);
}

/* Returns the 'direct' of a poller of 'cq'. */
static inline const struct cq *
cq_direct(const struct cq *cq)
{
    return cq_is_direct(cq) ? cq : NULL;
}

/* Notes that 'detour' is or is not a reason any more.  'cq' is locked, or
 * nobody else's yet. */
static inline void
cq_set_detour(struct cq *cq, enum cq_detour detour, bool on)
{
    uint32_t old = atomic_load_explicit(&cq->detours, memory_order_relaxed);
    uint32_t new = on ? old | detour : old & ~(uint32_t) detour;

    if (new != old) {
        atomic_store_explicit(&cq->detours, new, memory_order_relaxed);
    }
}

void cq_push(struct cq *, struct cq_poller *, const struct wc *,
             bool solicited);
int cq_add_lane(struct cq *, struct lane *);
void cq_remove_lane(struct cq *, struct lane *);

/* Delivers the completion 'wc' of a QP whose lane is held: straight into the
 * array of 'poller' if that polls 'cq' and has room, else by cq_push(). */
static PV_INLINE void
cq_complete(struct cq *cq, struct cq_poller *poller, struct wc wc,
            bool solicited)
{
    if (PV_LIKELY(poller && poller->direct == cq)
        && PV_LIKELY(poller->got < poller->n)) {
        poller->wc[poller->got++] = wc;
    } else {
        const struct wc copy = wc;      /* 'wc' can stay in registers. */
        cq_push(cq, poller, &copy, solicited);
    }
}

#endif /* lib/verbs/cq.h */
