/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_LANE_H
#define VERBS_LANE_H 1

/* A lane: what QPs of one peer share.
 * ===================================
 *
 * A lane joins a transport and the QPs bound to it.  Its lock makes its
 * holder the owner of the transport and of all these QPs (requester and
 * responder), so the data path has no other lock but those of CQs.
 *
 * Whoever polls a CQ tries the locks of the CQ's lanes and serves what it
 * gets (lane_progress()); who posts takes the lock; the background thread
 * serves the lanes that nobody polls.
 *
 * A lane without a transport is either the device's limbo (QPs without a
 * path) or dead (the peer is gone or was revoked).
 *
 * Life cycle: lanes live as long as the device, so that a pointer to a lane
 * can be followed without a lock; dead ones are used again.
 *
 * Trust: a QP number in a message is looked up in the lane's own map only: a
 * QP accepts from no other channel than the one that it was bound to. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/absence.h"
#include "base/clock.h"
#include "base/list.h"
#include "base/spinlock.h"
#include "transport/ring.h"
#include "transport/transport-provider.h"
#include "verbs/deferral.h"
#include "verbs/pacer.h"
#include "verbs/room.h"
#include "verbs/server.h"
#include "verbs/volley.h"
#include "verbs/withdrawal.h"
#include "wire/chan-msg.h"

struct bypass;
struct channel;
struct cq_poller;
struct device;
struct lane;
struct mr;
struct offload_ops;
struct qp;
struct shadow_lane;
struct turn;

/* Contention for a lane, by which path/spread.h moves QPs. */

/* A thread (an address that stands for it) or a thread domain.  0: none. */
typedef uintptr_t spread_user;

/* A QP's part. */
struct spread_qp {
    spread_user td;             /* Its thread domain.  Immutable. */
    _Atomic spread_user user;   /* Who found its lane taken; SPREAD_MANY. */
    uint64_t not_before_ns;     /* It stays so long... */
    uint8_t n_moves;            /* ...which grows with these. */

    /* For path/bulk.h. */
    bool is_bulk;               /* The last sample had bulk data. */
    bool was_bulk;              /* So had one since the QP was on lane 0.  The
                                 * target of READs sees none, and must not
                                 * bring the QP back. */
    uint64_t seen_bytes;        /* The QP's counters when the present... */
    uint64_t seen_messages;     /* ...sample began. */
};

/* How long a QP stays after its first move, and how often it is moved. */
#define SPREAD_STAY_NS (100 * CLOCK_NS_PER_MS)
#define SPREAD_MAX_MOVES 10

static inline bool
spread_may_move(const struct spread_qp *s, uint64_t now_ns)
{
    return now_ns >= s->not_before_ns && s->n_moves < SPREAD_MAX_MOVES;
}

/* A lane's part. */
struct spread_lane {
    _Atomic uint32_t n_misses;  /* Times that it was found taken. */
    _Atomic bool background;    /* It is the background thread that has it. */
    uint32_t seen_misses;       /* 'n_misses' in the last period. */
    uint32_t score;             /* Of misses, fading. */
    uint32_t n_periods;         /* That this is too high. */
    spread_user user;           /* Whose lane it is. */
    uint64_t claimed_ns;        /* Since when. */

    /* For path/bulk.h. */
    uint32_t seen_heard;        /* The lane's 'n_heard' in the last period. */
    uint32_t next_slot;         /* Of the lane's map; free-running. */
};

#define SPREAD_MANY ((spread_user) 1)

/* Returns the user that thread domain 'id' stands for; threads are multiples
 * of 8. */
static inline spread_user
spread_of_td(uint32_t id)
{
    return id ? (spread_user) id << 3 | 4 : 0;
}

spread_user spread_self(void);
void spread_note_miss(struct lane *, _Atomic spread_user *userp);

/* Open-addressing map of QPs by QPN; lane's. */
struct lane_map {
    struct qp **slots;          /* 'mask' + 1; NULL: empty. */
    uint32_t mask;
    uint32_t n;
};

#define LANE_N_MRS 16
#define LANE_MAX_TOLD 16

/* What the peer says about moving a QP: see qp-move.h. */
struct lane_told {
    uint32_t qpn;               /* Ours. */
    uint8_t op;                 /* enum chan_op. */
    uint8_t binding;            /* The header's binding number. */
    struct chan_move msg;
};

/* A NO_QP that is owed. */
struct lane_missing {
    uint32_t qpn;
    uint8_t binding;            /* That the QP does not have; 0: any. */
};

/* Of a lane over a stream.  When the stream is over the lane waits for another
 * one: its QPs keep what they have to send, as long as their retry budgets
 * allow.  A tap is watched in the same way, but is not replaced. */
struct lane_stream {
    int fd;                     /* The transport's, for the background thread
                                 * to watch.  -1: the lane has no stream. */
    bool listed;                /* In the background thread's epoll set. */
    uint32_t generation;        /* The agent's number of the stream. */
    _Atomic int error;          /* Why it is over; 0: it is not. */
    _Atomic bool is_silent;     /* It goes on, but another one is wanted. */
    bool reported;              /* Either was, to the agent... */
    uint64_t report_ns;         /* ...but not before that, if nothing came
                                 * over it. */
    bool watched;               /* The background thread looks now and then
                                 * whether the network is silent. */
    uint64_t broken_ns;         /* When 'error' was set. */
    uint64_t lost_ns;           /* Since when nothing arrives at the other
                                 * end, as far as was seen; 0: it does. */
    uint64_t patience_ns;       /* Of HOST_LOST. */
    uint64_t moved_ns;          /* From when that patience counts. */

    uint64_t busy_ns;           /* When something was outstanding last; 0: it
                                 * is now. */
    _Atomic uint64_t check_ns;  /* When to look; UINT64_MAX: no stream. */
    _Atomic bool check_asked;   /* It is time, and the next visitor is to do
                                 * it for the background thread. */

    /* Guarded by device's mutex. */
    bool armed, armed_out;      /* Epoll watches for input, and for room. */
};

#define LANE_NO_STREAM ((struct lane_stream) { .fd = -1, \
                                               .check_ns = UINT64_MAX })

/* Threads that wait for an event and sleep over a lane: see await.h. */
struct lane_sleep {
    /* The one that did last: the lane is not the background thread's if he
     * arms a CQ, this many times, as he is about to be back. */
    _Atomic spread_user sleeper;
    _Atomic uint32_t n_armings;
    _Atomic uint32_t polls;     /* The lane's 'polls' after his last look. */
    _Atomic bool is_loop;       /* That thread is an event loop... */
    _Atomic uint32_t n_events;  /* ...and has yet to take so many events. */

    /* Guarded by the lane's lock. */
    uint32_t heard;             /* The lane's 'n_heard' then. */
    uint32_t n_waits;           /* Looks in a row that found no room. */
    uint64_t shared_ns;         /* Several threads slept here: until then it is
                                 * the background thread's; or 0. */
};

/* What the progress thread alone knows of a lane. */
struct lane_watch {
    uint32_t index;             /* In its struct watched_lanes. */
    uint32_t seen_polls;        /* The lane's 'polls' at the last look. */
    uint32_t judged_polls;      /* 'polls' when it was judged last whose lane
                                 * this is... */
    uint64_t judged_ns;         /* ...which was then. */
    uint64_t left_ns;           /* Since when pollers have it. */
    uint64_t replayed_ns;       /* Last look for what to send again... */
    uint32_t replayed_heard;    /* ...and 'n_heard' then. */
    uint64_t trim_ns;           /* When the transport is trimmed next. */
};

struct lane {
    struct spinlock lock;

    /* Immutable while QPs are bound. */
    struct device *device;
    uint32_t channel;           /* Agent's id; UINT32_MAX: not known to it; 0:
                                 * limbo, or of a QP with itself. */
    _Atomic uint8_t path;       /* enum port_path. */
    const struct transport_pace *_Atomic pace;  /* Read without the lock. */
    uint8_t side;
    uint8_t number;             /* In its channel; the same at both ends. */
    struct channel *owner;      /* NULL: none.  Guarded by device's mutex. */

    /* Guarded by 'lock'. */
    struct transport_lane *transport;   /* NULL: limbo, dead, or there is...
                                         */
    struct ring_end *ring;              /* The transport's, or NULL. */
    const struct offload_ops *offload;  /* ...this: see engine.h... */
    struct shadow_lane *shadow;         /* ...whose this is... */
    ROOM_OF(40) express_room;           /* ...and this. */
    struct bypass *bypass;              /* See engine.h; or NULL. */
    uint32_t epoch;             /* Grows with each new transport. */
    bool dead;
    struct lane_map map;
    const struct mr *mrs[LANE_N_MRS];   /* Cache of mr_span(), never NULL. */
    struct qp *partial_qp;      /* For which the message at the head is that
                                 * is taken in part. */
    struct list turns;          /* Who waits for room: see turn.h. */
    struct turn *turn;          /* Whose turn it is just now; or NULL. */
    uint8_t n_put_off;          /* For turn_can_wait(). */
    struct list ack_list;       /* Responders that owe an answer. */
    bool ack_is_awaited;        /* The peer waits for one of those answers. */
    uint64_t ack_due_ns;        /* When the others are sent; 0: undecided. */
    _Atomic uint32_t n_waiting; /* Requesters with 'wait' set. */
    _Atomic bool may_lose;      /* As the transport's; the background thread
                                 * reads it without the lock. */
    bool sent_last;             /* A message went out since the last came. */
    bool corked;                /* Posts do not push: see cork.h. */
    uint32_t n_one_way;         /* Messages that came since one went out. */

    /* A message for an unknown QP waits until the agent's messages that were
     * under way then are read: see lane_unknown_qp(). */
    uint32_t unknown_epoch;
    uint64_t unknown_ns;
    bool unknown;
    uint64_t in_vain_ns;        /* Until when none waits for longer, since one
                                 * did in vain. */
    struct lane_gone {
        uint32_t qpns[256];     /* Of the QPs that left last; 0: none. */
        uint32_t next;          /* Entry to be taken next. */
    } gone;

    uint32_t n_arriving;        /* QPs that have asked to move here. */
    uint32_t n_told;            /* For qp_move_run(). */
    struct lane_told told[LANE_MAX_TOLD];

    /* Targets that the peer has to be told to be missing: there was no room.
     * For each QP in 'map' one entry is kept free. */
    uint32_t n_missing;
    struct lane_missing *missing;       /* As many as 'map' has slots. */

    /* Is the peer asleep over what we sent? */
    uint32_t idle_polls;
    uint64_t stuck_ns;          /* First seen; 0: not. */
    uint64_t ring_after_ns;     /* Grows while ringing does not help. */
    uint32_t n_heard;           /* Messages taken, free-running. */
    uint32_t flush_at;          /* 'n_heard' at which lane_flush() is due: a
                                 * busy lane has no empty visits. */

    struct lane_stream stream;

    /* Over shared memory: the channel's doorbell, if only this lane is rung by
     * it, and if epoll watches it; else -1. */
    int bell;
    bool bell_watched;

    bool held_up;               /* The message at the head, which is here,
                                 * could not be taken at the last visit. */

    struct lane_sleep sleep;

    /* Where the next message will appear (transport_lane's 'next'), for a
     * look without the lock; written with it. */
    _Atomic uintptr_t next;
    _Atomic bool is_in_set;     /* The device's stream_set has its stream. */
    _Atomic bool is_readable;   /* That stream may have data. */

    /* The other end, for datagrams: copies of the channel's; guarded by
     * 'lock'. */
    uint32_t n_peer_gids;
    uint8_t peer_gids[32][16];
    uint32_t n_no_qps;          /* Of 'no_qps', for ud_run_device(). */
    uint32_t no_qps[8];         /* QPNs that the peer says it lacks. */
    _Atomic uint8_t more_slots; /* Those beyond the first that the last message
                                 * took, if it came alone: the next one is
                                 * likely to be as long. */
    bool loop;                  /* The other end is this endpoint. */

    void *va;                   /* Immutable.  CHAN_SHM_SIZE bytes of address
                                 * space for the transport's memory: always
                                 * readable, so that the look is safe at any
                                 * time, also when the lane dies. */

    struct spread_lane spread;
    struct lane_volley volley;

    /* Pollers and the background thread. */
    _Atomic uint32_t polls;     /* Visits by pollers. */
    _Atomic bool patience;      /* A pause is to be made before the next. */
    _Atomic uint8_t server;     /* enum server. */

    /* The progress thread's notes on the doorbell. */
    bool rung;                  /* Someone asks us to serve it. */
    bool guarded;               /* 'asleep' was set. */
    struct lane_watch watch;

    struct deferral deferral;
    _Atomic uint64_t deferred_ns;       /* Since when output waits for the
                                         * program, or could have; or 0. */
    struct pacer pacer;         /* Guarded by 'lock'. */

    /* For progress/blockage.h.  Guarded by 'lock'. */
    uint64_t blocked_ns;        /* Since when the head waits for a QP, or 0. */
    uint32_t blocked_heard;     /* 'n_heard' at that time. */
    uint32_t blocked_qpn;       /* The QP that the head names. */

    struct withdrawal withdrawal;       /* Guarded by 'lock'. */
};

/* Visits of a lane that seems to have nothing between two real ones. */
#define LANE_LOOK_EVERY 16

/* Polls between two looks of the progress thread that make a lane its
 * pollers'.  A program that polls more seldom would keep its peers waiting. */
#define LANE_POLLS_PER_TICK 8

/* Who reads messages right behind the peer that writes them takes cache lines
 * away that it is about to write, and both wait for lines more than they work.
 * After so many messages in a row that nothing went back between, a pause of
 * so many nanoseconds lets a few gather; see "Streams of small messages" in
 * shared-memory.rst. */
#define LANE_ONE_WAY 16
#define LANE_PATIENCE_NS 900

static inline uint32_t
lane_map_hash(uint32_t qpn)
{
    return qpn * 0x9e3779b1u >> 8;
}

/* Sends a message on 'lane', which is held and has a transport.  Its payload
 * is the 'length' bytes at 'base'.  Only a packet transport reads 'flow'.
 * Returns as the transport's send(). */
static PV_INLINE int
lane_send(struct lane *lane, const struct packet_flow *flow,
          struct chan_hdr hdr, const void *ext, uint32_t ext_size,
          uint8_t *base, uint32_t length)
{
    struct ring_end *ring = lane->ring;

    if (PV_UNLIKELY(!ring_has_slots(ring, ext_size + length))) {
        const struct transport_iov iov = { base, length };
        uint8_t copy[CHAN_MAX_EXT];     /* '*ext' can stay in registers. */

        copy_small(copy, ext, ext_size);
        lane->transport->flow = flow;
        return lane->transport->ops->send(lane->transport, hdr,
                                          ext_size ? copy : NULL, ext_size,
                                          &iov, length != 0, length);
    }
    struct chan_slot *slot = ring->tx_slot;
    struct chan_slot *end = ring_fill(ring, slot, ext_size, base, length);
    if (ext_size) {
        memcpy(slot->body, ext, ext_size);
    }
    ring_publish(ring, slot, end, hdr);
    return 0;
}

/* A visit of a lane, and the message at its head.  This is passed to inline
 * functions only, so that it stays in registers and its constants decide their
 * branches.  It repeats what every message needs of 'rx'. */
struct visit {
    struct lane *lane;          /* Held. */
    struct ring_end *ring;      /* The lane's, or NULL. */
    struct cq_poller *poller;   /* Or NULL. */
    const struct transport_rx *rx;
    bool whole;                 /* See rc/execute.h. */
    unsigned int op;
    unsigned int flags;
    uint32_t length;
    uint32_t n_direct;
    const uint8_t *payload;
};

static PV_INLINE struct visit
visit_of(struct lane *lane, struct ring_end *ring, struct cq_poller *poller,
         const struct transport_rx *rx)
{
    return (struct visit) { lane, ring, poller, rx, false, chan_op(rx->hdr.w0),
                            chan_flags(rx->hdr.w0), rx->length, rx->n_direct,
                            rx->payload };
}

/* Copies the payload of the message of 'v', at most TRANSPORT_WHOLE bytes, to
 * 'dst'. */
static PV_INLINE void
visit_copy(const struct visit *v, uint8_t *dst)
{
    if (PV_LIKELY(v->length <= v->n_direct)) {
        copy_small(dst, v->payload, v->length);
    } else if (v->n_direct && v->ring
               && ring_rx_slot(v->ring) + v->rx->slots
                  <= v->ring->rx->ring + CHAN_N_SLOTS) {
        ring_collect(dst, v->payload, v->n_direct, v->length);
    } else {
        struct transport_lane *t = v->lane->transport;
        t->ops->copy(t, v->rx, 0, dst, v->length);
    }
}

/* May 'lane' have a message for us?  Needs no lock. */
static inline bool
lane_has_message(const struct lane *lane)
{
    uintptr_t next = atomic_load_explicit(&lane->next, memory_order_relaxed);
    const _Atomic uint64_t *word
        = (const _Atomic uint64_t *) (next & ~(uintptr_t) 1);

    return PV_LIKELY(word != NULL)
           && !((atomic_load_explicit(word, memory_order_relaxed)
                 ^ (uint64_t) next << 63) >> 63);
}

static inline bool
lane_is_in_set(const struct lane *lane)
{
    return atomic_load_explicit(&lane->is_in_set, memory_order_relaxed);
}

static inline bool
lane_is_readable(const struct lane *lane)
{
    return atomic_load_explicit(&lane->is_readable, memory_order_relaxed);
}

static inline void
lane_set_readable(struct lane *lane, bool is_readable)
{
    atomic_store_explicit(&lane->is_readable, is_readable,
                          memory_order_relaxed);
}

/* Sets the result of lane_has_message() for 'lane', which is held and has a
 * stream, and so no word that its peer writes. */
static inline void
lane_want_visits(struct lane *lane, bool wanted)
{
    static const uint64_t always;

    atomic_store_explicit(&lane->next, wanted ? (uintptr_t) &always : 0,
                          memory_order_relaxed);
}

/* Sends what the transport of 'lane', which is held, was given to be sent
 * together. */
static inline void
lane_push(struct lane *lane)
{
    struct transport_lane *t = lane->transport;

    if (t && PV_UNLIKELY(t->unsent)) {
        t->ops->push(t);
    }
}

/* Lets the transport of 'lane', which is held, know that memory which it was
 * given to send may change from now on. */
static inline void
lane_settle(struct lane *lane)
{
    struct transport_lane *t = lane->transport;

    if (t && PV_UNLIKELY(t->unsent)) {
        t->ops->settle(t);
    }
}

/* As lane_settle(), and stops an adapter: see reclaim(). */
static inline void
lane_reclaim(struct lane *lane, const struct qp *qp)
{
    struct transport_lane *t = lane->transport;

    lane_settle(lane);
    if (t && t->ops->reclaim) {
        t->ops->reclaim(t, qp);
    }
}

/* Returns the packet transport of 'lane', which is held, or NULL. */
static inline struct packet_lane *
lane_packets(const struct lane *lane)
{
    return lane->transport ? lane->transport->packets : NULL;
}

/* Can QPs go to 'lane'? */
static inline bool
lane_carries(const struct lane *lane)
{
    return lane->transport || lane->offload;
}

/* Releases 'lane', with what was to be sent. */
static inline void
lane_unlock(struct lane *lane) PV_RELEASES(lane->lock)
{
    lane_push(lane);
    spin_unlock(&lane->lock);
}

/* Does 'lane' wait for another stream?  Needs no lock. */
static inline bool
lane_stream_is_over(const struct lane *lane)
{
    return atomic_load_explicit(&lane->stream.error, memory_order_relaxed);
}

/* Is there something to be done on 'lane', which is held, that its holder
 * leaves to the background thread, unless pollers do it? */
static inline bool
lane_is_left(const struct lane *lane)
{
    return (lane->transport && lane->transport->unsent)
           || (lane->stream.fd >= 0 && !lane->stream.watched);
}

static inline enum server
lane_server(const struct lane *lane)
{
    return atomic_load_explicit(&lane->server, memory_order_relaxed);
}

/* Returns true if the progress thread leaves 'lane' to the program. */
static inline bool
lane_is_polled(const struct lane *lane)
{
    return server_is_program(lane_server(lane));
}

/* Returns true if the caller is an event loop that will soon visit 'lane'. */
static inline bool
lane_is_of_loop(const struct lane *lane)
{
    const struct lane_sleep *sleep = &lane->sleep;

    return atomic_load_explicit(&sleep->is_loop, memory_order_relaxed)
           && atomic_load_explicit(&sleep->n_armings, memory_order_relaxed)
           && atomic_load_explicit(&sleep->sleeper, memory_order_relaxed)
              == spread_self();
}

void lane_note_deferred(struct lane *);
void lane_await_acks(struct lane *);

static inline uint64_t
lane_deferred_ns(const struct lane *lane)
{
    return atomic_load_explicit(&lane->deferred_ns, memory_order_relaxed);
}

/* The program posts on 'lane', visits it or waits on it.  Needs no lock. */
static inline void
lane_note_call(struct lane *lane)
{
    uint64_t since_ns = lane_deferred_ns(lane);

    if (PV_UNLIKELY(since_ns)) {
        deferral_note_return(&lane->deferral, absence_end(since_ns), 0, 1);
        atomic_store_explicit(&lane->deferred_ns, 0, memory_order_relaxed);
    }
}

/* Returns the server of 'lane' before 'event'.  Needs no lock. */
static inline enum server
lane_change_server(struct lane *lane, enum server_event event)
{
    uint8_t old = atomic_load(&lane->server);

    while (server_next(old, event) != old
           && !atomic_compare_exchange_weak(&lane->server, &old,
                                            server_next(old, event))) {
        continue;
    }
    return old;
}

bool lane_hand_over(struct lane *, enum hand_over_cause);

/* Something is to be done on 'lane', which is held, and is left to others.
 * Returns true if these are the background thread, which has to be woken: no
 * poller is about to come. */
static inline bool
lane_leave(struct lane *lane)
{
    if (lane_is_in_set(lane)) {
        lane_want_visits(lane, true);
    }

    enum server server = lane_server(lane);
    if (PV_UNLIKELY(server == SERVER_SLEEPER)) {
        lane_hand_over(lane, HAND_OVER_POSTED);
    }
    return server != SERVER_POLLER;
}

void lane_end_post(struct lane *lane, bool left) PV_RELEASES(lane->lock);
void lane_set_transport(struct lane *, struct transport_lane *);
void lane_swap_transport(struct lane *, struct transport_lane *);
int lane_init(struct lane *, struct device *);
void lane_close(struct lane *);
void lane_uninit(struct lane *);
void lane_stream_unlist(struct lane *);
void lane_watch_bell(struct device *, struct lane *, bool watch);

[[nodiscard]] int lane_reserve(struct lane *);
int lane_add_qp(struct lane *, struct qp *);
void lane_remove_qp(struct lane *, struct qp *);
void lane_forget_mrs(struct lane *);

bool lane_is_gone(const struct lane *, uint32_t qpn);
void lane_note_gone(struct lane *, uint32_t qpn);
bool lane_send_no_qp(struct lane *, uint32_t qpn, uint8_t binding);
bool lane_owe_no_qp(struct lane *, uint32_t qpn, uint8_t binding);

#endif /* lib/verbs/lane.h */
