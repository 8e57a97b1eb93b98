/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_SHADOW_PRIVATE_H
#define VERBS_SHADOW_PRIVATE_H 1

/* The inside of path hca, see shadow.h. */

#include <errno.h>
#include <stdatomic.h>

#include "hca/express.h"
#include "hca/ibv/hca.h"
#include "hca/shadow-pinner.h"
#include "hca/shadow.h"
#include "verbs/device-private.h"
#include "verbs/mr.h"
#include "verbs/qp.h"
#include "verbs/srq.h"

/* The engine's state of a device. */
struct shadow_device {
    /* Guarded by the device's mutex. */
    struct pins *pins;          /* The port's pinned memory. */
    uint32_t pins_slot;         /* This session's slot in 'pins'. */
    struct list links;          /* Of struct shadow_link. */
    struct list ghosts, free_ghosts;
    uint32_t n_ghosts;          /* In 'ghosts'. */
    struct list leaving;        /* Shadows of QPs: see shadow-leave.c. */
    struct shadow_lane *native; /* In native mode; else NULL. */
    struct shadow_pinner *pinner;       /* See shadow-pinner.h; or NULL. */

    struct spinlock lock;       /* Guards the lists for shadow_reap(). */
    struct list dead_shadows, dead_lanes, dead_ahs;

    _Atomic uint32_t epoch;     /* With each new shadow of a QP what failed for
                                 * regions is tried anew. */
    _Atomic bool tell_keys;     /* Some peer is told of new regions, or was. */
    _Atomic bool event_due;
    _Atomic bool lost;          /* Some QP has to leave a device. */
    _Atomic bool unfit;         /* The same, as agents are to hear. */
    _Atomic bool joined;        /* Some QP has come to one. */
};

/* Depth of a physical queue, and of a CQ, at most (unless one QP needs
 * more). */
#define SHADOW_MAX_WR 4096
#define SHADOW_CQ_DEPTH 4096

/* An rkey that no device takes: the request then fails as one with a bad key
 * does. */
#define SHADOW_BAD_KEY 0

/* With an errno: the device is not to blame, it cannot carry such a thing. */
#define SHADOW_UNFIT 0x10000

#define SHADOW_QP_ACCESS (ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ \
                          | ACCESS_REMOTE_ATOMIC)

/* A device that this endpoint has open.  The mutex guards it. */
struct shadow_link {
    struct list node;           /* In device's 'links'. */
    struct device *device;
    struct hca *hca;
    uint32_t n_users;           /* Lanes. */
    struct list pds;            /* shadow_pd. */
    struct list mrs;            /* shadow_mr. */
    struct list new_mrs;        /* shadow_mr that their regions do not have:
                                 * being pinned, or with a key in use. */
    uint64_t registered;        /* Bytes, some of which may be the same. */
    uint64_t pinned;            /* Bytes that count for max-pinned. */
    uint64_t max_pinned;        /* The limit, where there are no pins. */
    const struct bus *guest;    /* Whose memory was pinned, or NULL. */
    uint64_t guest_serial;      /* Of its last map that was looked at. */
    struct shadow_bus *_Atomic bus;     /* See shadow-bus.h; or NULL. */
    _Atomic bool bad_receives;  /* Some may be invalid: see shadow-sge.h. */
    bool gone;                  /* It said that it is no more. */

    /* Events that were taken and not handled; device's 'shadow_lock''s. */
    struct shadow_event {
        enum hca_event event;
        uint32_t hca_qpn;
    } events[64];
    uint32_t n_events;
    uint32_t n_running;         /* Of these, the first, which are being told
                                 * just now. */
    _Atomic uint8_t n_unsaid;   /* SRQs' QPs in a row of which the device did
                                 * not say that they were flushed. */
};

/* Of a PD, in 'pd->shadows'.  The mutex guards it. */
struct shadow_pd {
    struct shadow_pd *next;
    struct shadow_link *link;
    struct hca_pd *pd;
    struct pd *owner;
    struct list node;           /* In the link's 'pds'. */
    struct shadow_atomic *atomic;       /* Or NULL. */
    struct shadow_map *spare_maps;      /* See shadow-map.h. */
};

/* What executes atomic operations for regions of a PD, see shadow-atomic.c. */
struct shadow_atomic {
    struct shadow_link *link;
    uint64_t *result;           /* In a page of its own: base/pages.h. */
    struct hca_mr *mr;          /* Of that page. */
    struct spinlock lock;       /* Guards what follows. */
    struct hca_cq *cq;
    struct hca_qp *qp;          /* Connected to itself. */
    uint32_t psn;               /* That its next request takes. */
    _Atomic bool broken;        /* To be made anew. */
};

/* Of an MR, in 'mr->shadows'.  Immutable once it is there, but for
 * 'atomic'. */
struct shadow_mr {
    struct shadow_mr *next;
    struct shadow_link *link;
    struct list node;           /* In the link's 'mrs'; the mutex's. */
    struct mr *owner;
    struct hca_mr *mr;          /* For SGEs: its addresses are pointers. */
    struct hca_mr *remote;      /* For peers; NULL: 'mr' serves them too. */
    struct shadow_map *map;     /* Of a guest's pages; else NULL. */
    uint64_t to_pointer;        /* Added to an address of 'owner'. */
    uint64_t size;              /* Bytes that it pins. */
    uint32_t lkey, rkey;
    struct shadow_atomic *atomic;       /* If it is the MR's executor. */

    /* For making the registrations. */
    struct hca_pd *pd;          /* Their domain. */
    uint8_t *base;              /* The region's first byte. */
    bool pinning;               /* 'job' has started and is not done. */
    struct shadow_pin_job job;
};

/* A peer that was told an MR's physical key. */
struct shadow_told {
    struct shadow_told *next;
    uintptr_t channel;          /* Its serial number. */
    bool unheard;               /* It has not said yet that it heard. */
};

/* Keeps the key of an MR that is gone taken, until all peers let go of it. */
struct shadow_ghost {
    struct list node;           /* In device's 'ghosts' or 'free_ghosts';
                                 * the mutex's, as what follows. */
    uint32_t key;
    struct shadow_told *told;   /* Who does not. */
    struct mr entry;            /* In the table of keys; its own key is 0,
                                 * which no lookup takes. */
};

/* See shadow-leave.c. */
enum shadow_leave {
    SHADOW_STAYS,
    SHADOW_HOLDS,
    SHADOW_LEFT,
};

enum shadow_key_state {
    SHADOW_KEY_UNKNOWN,         /* Also: was invalidated. */
    SHADOW_KEY_ASKED,
    SHADOW_KEY_KNOWN,
    SHADOW_KEY_REFUSED,         /* Said once; then it is unknown again. */
    SHADOW_KEY_UNFIT,           /* The same: it cannot be on a device. */
    SHADOW_KEY_FAST,            /* The same: it is a fast region's. */
};

/* A peer's key. */
struct shadow_key {
    uint32_t key;               /* The peer's; 0: free entry. */
    uint32_t rkey;              /* On its device, if KNOWN; UNFIT: errno. */
    uint8_t state;              /* enum shadow_key_state. */
};

struct shadow_keys {
    struct shadow_key *entries; /* 'mask' + 1, open addressing. */
    uint32_t mask, n;
};

/* A physical CQ of a lane. */
struct shadow_cq {
    struct hca_cq *cq;
    uint32_t room;              /* For further QPs' requests. */
};

struct shadow_lane {
    /* Immutable. */
    struct lane *lane;
    struct device *device;
    struct channel *channel;    /* NULL: it is over; the mutex's. */
    struct shadow_link *link;
    struct hca_channel *events;
    struct hca_address peer;    /* Without QPN and PSN. */
    uint8_t mtu;                /* As enum ibv_mtu. */
    bool native;                /* Its peers are no ports: shadow-native.c. */
    bool tell_keys;             /* The peer is told of new regions... */

    uint64_t tell_ns;           /* ...but not before that; the mutex's... */
    uint64_t pause_ns;          /* ...as the last such pause... */
    struct list natives;        /* ...as these shadow_qp, made with their
                                 * QPs... */
    struct list windows;        /* ...as those of shadow-fast.c... */
    struct list ahs;            /* ...as these, see shadow-ud.c. */
    bool told_page_size;        /* See check_page_size(); the mutex's. */
    struct list questions;      /* The peer's, for keys of regions that are
                                 * being pinned; the mutex's. */

    /* Lane's. */
    struct shadow_cq *cqs;
    uint32_t n_cqs;
    struct shadow_qp **slots;   /* What wr_ids name; NULL: free... */
    struct express **express;   /* ...and what is kept with these. */
    uint16_t *generations;      /* Of each slot. */
    uint32_t n_slots;
    uint16_t *by_qpn;           /* Slots by number on the device, + 1, open
                                 * addressing; only where there are SRQs:
                                 * NULL. */
    uint32_t by_qpn_mask;       /* Its size - 1. */
    uint32_t look;              /* Slot to be looked at next for receives. */
    struct shadow_keys keys;
    struct list blocked;        /* shadow_qp: need something to go on. */
    struct list awaiting;       /* shadow_qp: a key that was asked for. */
    struct list failing;        /* shadow_qp: a completion said so. */
    bool armed, confirmed;      /* For the background thread. */

    _Atomic bool work;          /* shadow_run_device() is to look. */
    _Atomic uint16_t qos;       /* The uplink's defaults: PORT_HCA_QOS. */
    _Atomic bool peer_lacks_atomics;    /* PORT_HCA_QP_NO_ATOMICS. */
    struct list reap_node;      /* In device's 'dead_shadow_lanes'. */
};

enum shadow_inv_state {
    SHADOW_INV_NONE,
    SHADOW_INV_ASKED,           /* The peer was told, and... */
    SHADOW_INV_MAY,             /* ...has agreed. */
};

/* SENDs with invalidate, see shadow-key.c. */
struct shadow_inv {
    /* Ours, the next request to be sent. */
    uint8_t state;              /* enum shadow_inv_state. */
    uint32_t key;               /* What the peer was told... */
    uint32_t number;            /* ...with this question, the last one. */

    /* The peer's. */
    uint32_t heard;             /* Its last question... */
    int error;                  /* ...and what was answered. */
    uint32_t expected;          /* The next immediate value that is this takes
                                 * the key back; 0: none. */
};

enum shadow_want {
    SHADOW_WANT_NONE,
    SHADOW_WANT_DUE,            /* The peer is to be asked. */
    SHADOW_WANT_ASKED,
    SHADOW_WANT_REFUSED,
};

/* A QP's state for fast regions, see shadow-fast.h.  The lane guards it. */
struct shadow_qp_fast {
    /* This end's regions. */
    bool used;                  /* The QP has posted a bind. */
    int error;                  /* Why it got no window for a region, or 0. */
    struct shadow_keys own;     /* The guest's indexes, by physical index. */
    uint32_t unbinding;         /* Key of the posted invalidation, or 0. */
    uint32_t unbinding_index;   /* That request's place in the send queue. */
    uint32_t asked;             /* Key that the peer waits for, or 0. */
    bool binds_late;            /* The bind for 'asked' has not completed. */

    /* The peer's regions. */
    struct shadow_keys peers;   /* Physical indexes, by the peer's index. */
    enum shadow_want want;      /* State of the question about 'wanted'. */
    uint32_t wanted;            /* Key that the next request needs. */
    int refusal;                /* SHADOW_WANT_REFUSED: the peer's errno. */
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

    struct shadow_inv inv;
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

/* Returns the traffic class for packets on 'sl': 'own', the application's,
 * unless that is 0, else the uplink's default. */
static inline uint8_t
shadow_traffic_class(const struct shadow_lane *sl, uint8_t own)
{
    return own ? own : port_hca_qos_traffic_class(atomic_load(&sl->qos));
}

/* Returns the service level for packets on 'sl', by the same rule. */
static inline uint8_t
shadow_service_level(const struct shadow_lane *sl, uint8_t own)
{
    return own ? own : port_hca_qos_service_level(atomic_load(&sl->qos));
}

/* Can the devices at both ends of 'sl' execute atomic operations? */
static inline bool
shadow_has_atomics(const struct shadow_lane *sl)
{
    return hca_get_attr(sl->link->hca)->has_atomics
           && !atomic_load(&sl->peer_lacks_atomics);
}

/* Returns how many completions of sends of 's' are still to come. */
static inline uint32_t
shadow_n_out(const struct shadow_qp *s)
{
    const struct send_queue *r = &s->qp->sq;
    return r->sent - (s->over_set ? s->over : r->tail);
}

/* Returns why 'mr' has no shadow: EAGAIN if it is to get one, or why it could
 * not, with SHADOW_UNFIT. */
static inline int
shadow_mr_why_not(const struct mr *mr)
{
    uint64_t error = atomic_load(&mr->shadow_error);
    return error && error >> 16 == atomic_load(&mr->pd->device->hca->epoch)
           ? SHADOW_UNFIT | (int) (error & 0xffff) : EAGAIN;
}

/* Returns whether 'mr' is of a kind that can have a shadow. */
static inline bool
shadow_mr_is_possible(const struct mr *mr)
{
    return !mr->is_window
           && (mr->kind == MR_PAGES ? mr->size != 0 : mr->n_extents == 1);
}

/* Returns the shadow of 'mr' on 'link', or NULL. */
static inline const struct shadow_mr *
shadow_mr_find(const struct mr *mr, const struct shadow_link *link)
{
    /* Acquire: pairs with the release in shadow_mr_make(). */
    const struct shadow_mr *s = atomic_load_explicit(&mr->shadows,
                                                     memory_order_acquire);
    while (s && PV_UNLIKELY(s->link != link)) {
        s = s->next;
    }
    return s;
}

static inline uint32_t
shadow_key_hash(uint32_t key)
{
    return key * 0x9e3779b1u >> 12;
}

/* Returns the entry for 'key', which is not 0, of the peer, or NULL. */
static inline struct shadow_key *
shadow_key_find(const struct shadow_keys *keys, uint32_t key)
{
    for (uint32_t i = shadow_key_hash(key);; i++) {
        struct shadow_key *e = &keys->entries[i & keys->mask];
        if (PV_LIKELY(e->key == key)) {
            return e;
        } else if (!e->key) {
            return NULL;
        }
    }
}

/* shadow.c */
extern const struct offload_ops shadow_ops;
void shadow_block(struct shadow_qp *);
void shadow_tell_qp(struct device *, struct shadow_qp *, uint32_t state);
void shadow_tell_again(struct device *, struct shadow_qp *);

/* shadow-poll.c */
void shadow_run_events(struct device *);
void shadow_forget_events(struct shadow_link *, uint32_t hca_qpn);
bool shadow_explain(struct shadow_qp *);
bool shadow_is_flushed(struct shadow_qp *);
void shadow_established(struct shadow_qp *);
void shadow_fail_request(struct shadow_qp *, uint32_t index, uint32_t status);
void shadow_refuse(struct shadow_qp *);
void shadow_dispatch(struct shadow_lane *, const struct hca_wc *,
                     struct cq_poller *);
void shadow_look_around(struct shadow_lane *);
unsigned int shadow_progress(struct lane *, struct cq_poller *);
unsigned int shadow_poll_all(struct shadow_lane *, struct cq_poller *);
void shadow_poll_dry(struct shadow_lane *, struct cq_poller *);
int shadow_prepare_sleep(struct lane *, bool polled);

/* shadow-qp.c */
int shadow_qp_make(struct qp *, struct shadow_lane *, struct shadow_qp **);
void shadow_qp_destroy(struct shadow_qp *);
struct hca_qp_attr shadow_qp_attr(const struct shadow_qp *);
bool shadow_begin(struct shadow_qp *);
void shadow_tell_ready(struct shadow_qp *);
void shadow_seal(struct qp *, struct cq_poller *);
void shadow_leave(struct qp *);
void shadow_fail_all(struct shadow_lane *, struct cq_poller *);
void shadow_fail(struct shadow_qp *, struct cq_poller *);

/* shadow-leave.c */
bool shadow_needs_device(const struct shadow_qp *);
bool shadow_settle(struct shadow_qp *);
bool shadow_failed_itself(const struct shadow_qp *);
void shadow_lose(struct shadow_qp *);
void shadow_leave_tell(struct shadow_qp *);
void shadow_leave_heard(struct shadow_qp *, const struct port_msg_hca_qp *);
void shadow_leave_repeat(struct qp *, const struct channel *);
void shadow_leave_run(struct device *);
void shadow_leave_end(struct shadow_qp *);
void shadow_unfit(struct shadow_qp *, int why);
void shadow_unfit_tell(struct shadow_qp *);
void shadow_unfit_run(struct device *);

/* shadow-join.c */
void shadow_join_heard(struct device *, const struct port_msg_hca_qp *);
void shadow_join_repeat(struct qp *, const struct channel *);
void shadow_join_run(struct device *);

/* shadow-native.c */
int shadow_native_take(struct qp *, struct shadow_lane *, uint8_t gid_index,
                       struct shadow_qp **);
int shadow_native_connect(struct qp *);
void shadow_native_end(struct shadow_lane *);

/* shadow-slot.c */
struct shadow_qp *shadow_by_qpn(const struct shadow_lane *, uint32_t hca_qpn);
int shadow_enter_slot(struct shadow_lane *, struct shadow_qp *);
void shadow_leave_slot(struct shadow_qp *);

/* shadow-send.c */
int shadow_translate(struct qp *, const struct swqe *, struct hca_send_wr *,
                     struct hca_sge *);
void shadow_run(struct qp *, struct cq_poller *);
void shadow_piece_run(struct shadow_qp *);
void shadow_piece_done(struct shadow_qp *);

/* shadow-recv.c */
void shadow_lend(struct qp *);
int shadow_lend_all(struct shadow_qp *);
void shadow_cannot_lend(struct shadow_qp *, int error);
void shadow_received(struct shadow_qp *, const struct hca_wc *,
                     struct cq_poller *);
void shadow_take_back(struct shadow_qp *);
void shadow_complete_recv(struct shadow_qp *, const struct hca_wc *,
                          uint64_t wr_id, struct cq_poller *);
uint32_t shadow_recv_n_sge(const struct shadow_link *, const struct rwqe *);
int shadow_translate_recv(const struct pd *, struct shadow_link *,
                          const struct rwqe *, struct hca_sge *);

/* shadow-srq.c */
int shadow_srq_get(struct srq *, struct shadow_link *, struct shadow_srq **);
void shadow_srq_sealed(struct shadow_srq *, bool stuck);
void shadow_srq_put(struct shadow_srq *, bool sealed);
struct hca_srq *shadow_srq_hca(const struct shadow_srq *);
int shadow_srq_lend(struct shadow_srq *);
unsigned int shadow_srq_needs(struct shadow_srq *, struct sge *);
void shadow_srq_keep(struct shadow_srq *);
void shadow_srq_received(struct shadow_qp *, const struct hca_wc *,
                         struct cq_poller *);

/* shadow-express.c */
extern struct express *const express_nobody;
void express_begin(struct qp *);
void express_warm(struct qp *);
void express_expect(struct qp *);
void express_lane_update(struct shadow_lane *);

/* shadow-key.c */
int shadow_keys_init(struct shadow_keys *);
struct shadow_key *shadow_key_add(struct shadow_keys *, uint32_t key);
int shadow_index_put(struct shadow_keys *, uint32_t from, uint32_t to);
uint32_t shadow_index_map(const struct shadow_keys *, uint32_t key);
void shadow_index_drop(struct shadow_keys *, uint32_t key);
struct shadow_qp *shadow_key_find_qp(const struct shadow_lane *,
                                     const struct port_msg_hca_key *);
void shadow_key_say(struct shadow_lane *, const struct port_msg_hca_key *);
int shadow_key_ask(struct shadow_lane *, uint32_t key);
void shadow_key_await(struct shadow_qp *);
bool shadow_key_probe(struct shadow_qp *, uint64_t now_ns);
void shadow_key_repeat(struct shadow_lane *);
void shadow_key_answer_waiting(struct device *);
void shadow_key_end_lane(struct shadow_lane *);
int shadow_inv_translate(struct shadow_qp *, const struct swqe *,
                         struct hca_send_wr *);
void shadow_inv_ask(struct shadow_qp *);
void shadow_inv_repeat(struct shadow_qp *);
void shadow_inv_heard(struct shadow_lane *, const struct port_msg_hca_key *);
void shadow_inv_answered(struct shadow_lane *,
                         const struct port_msg_hca_key *);
bool shadow_inv_received(struct shadow_qp *, const struct hca_wc *);

/* shadow-mr.c */
int shadow_link_get(struct device *, const char *name, unsigned int port,
                    int gid_index, struct shadow_link **);
void shadow_link_put(struct shadow_link *);
int shadow_pd_find(struct pd *, struct shadow_link *, struct shadow_pd **);
int shadow_pd_get(struct pd *, struct shadow_link *, struct hca_pd **);
int shadow_mr_make(struct mr *, struct shadow_link *, bool urgent);
void shadow_mr_end_new(const struct mr *);
void shadow_mr_unmake(struct shadow_mr *);
void shadow_deregister(struct shadow_link *, struct hca_mr *);
void shadow_report_guest_error(struct shadow_link *, int error);
void shadow_follow_bus(struct device *);
void shadow_link_gone(struct shadow_link *);
int shadow_register(struct shadow_link *, const struct sge *, unsigned int n,
                    bool urgent);
int shadow_tell(struct mr *, const struct channel *);
void shadow_untold(struct device *, uintptr_t serial, uint32_t key);
void shadow_repeat_ghosts(struct device *, const struct channel *);
void shadow_free_ghosts(struct device *);
bool shadow_may_pin_all(const struct shadow_link *, const struct bus *);
int shadow_pin_guest(struct shadow_link *, const struct bus *, uint64_t size);
int shadow_pin(struct shadow_link *, uint64_t size);
void shadow_unpin(struct shadow_link *, uint64_t size);
void shadow_pins_close(struct device *);

/* shadow-atomic.c */
int shadow_atomic_take(struct mr *, struct shadow_link *);
void shadow_atomic_mend(struct shadow_pd *);
void shadow_atomic_give_up(struct device *);
void shadow_atomic_end(struct shadow_pd *);

#endif /* lib/hca/shadow-private.h */
