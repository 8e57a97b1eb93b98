/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_UD_H
#define VERBS_UD_H 1

/* Unreliable datagrams.
 * =====================
 *
 * A UD QP is bound to no lane: it sends on any, and receives from any.  So
 * its two halves have locks of their own.
 *
 * Sending: qp->lane is the QP's 'home', a lane without a transport that
 * nobody serves; its lock, taken by qp_lock(), makes its holder the owner of
 * the requester.  Under it the lane that the next request goes to is locked
 * for as long as the request is put in.
 *
 *     sq_commit() --> ud_run() --> destination? --> READY: lane's send()
 *                                   |     ^  |       no room: lane's turns
 *                                   v     |  |
 *                     ud_wake, kick |     |  +-> NONE: dropped, "sent"
 *                                   v     |
 *             background: RESOLVE --+   RESOLVED
 *
 * Requests are sent, and complete, in the order of the queue; one that has to
 * wait for the agent or for room has those behind it wait.  A request is
 * complete when the lane has taken its bytes, or when there is nobody to take
 * them, or, see UD_LOST_NS, no network: as on a wire, that is no error.
 *
 * A multicast group is a destination with several ways, one to each endpoint
 * that has members; a request to it is complete when all have taken it.
 *
 * Receiving: whoever serves a lane finds the QP by its number, and owns the
 * consuming end of its receive queue under 'rx_lock'.  A datagram that finds
 * no receive waits UD_WAIT_NS for one, in a copy, so that nothing else waits.
 *
 * Order of locks: device's mutex, home, lane, the device's mcast_lock,
 * rx_lock, cq; home before
 * rx_lock also without a lane.  Of two homes, and of two lanes, at most one
 * is waited for: who holds a lane and wants a home, or another lane, tries.
 *
 * Completions of one half are generated under its lock, which is not that of
 * the lane being polled; so they go straight into a poller's array only if
 * the CQ is seen empty under that lock.
 *
 * Life cycle: ud_create() .. ud_destroy(), by qp.c, for QPs of type UD.
 *
 * Trust: header and extension of a datagram are the peer's.  Its source
 * address is the channel's, as the agent told it: the peer only chooses among
 * its port's own.  The destination address must be one of ours.
 *
 * Source: IBTA 9.8.3 (UD), 10.2.5 (Q_Key), 10.3.1.6 (SQE). */

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "base/spinlock.h"
#include "ud/mcast.h"
#include "verbs/lane.h"

struct channel;
struct cq_poller;
struct device;
struct port_msg_members;
struct port_msg_peer_gids;
struct port_msg_resolved;
struct qp;
struct swqe;
struct transport_rx;
struct wc;

/* The engine's state of a device. */
struct ud_device {
    struct list uds;            /* Guarded by the device's mutex. */
    uint32_t n_attached;        /* Entries in 'mcast'; guarded likewise. */
    struct spinlock mcast_lock;
    struct list mcast[MCAST_N_BUCKETS];
    struct ud_gids *_Atomic gids;
    _Atomic uint32_t n_uds;     /* In 'uds'. */
    _Atomic uint32_t n_dests;   /* Of all QPs. */
    _Atomic uint32_t n_strays;  /* Datagrams for nobody. */
    _Atomic bool has_no_qps;    /* ud_no_qp() was told of one. */
    _Atomic bool has_due;       /* ud_run_device() is to look at 'due'. */
    struct list due;            /* Contains "struct ud"s. */
    bool is_kicked;             /* The thread was woken for them. */
    struct spinlock due_lock;   /* For those two; the last in any order. */
};

/* How long a datagram waits for a receive, and how many bytes, headers and
 * all, a QP lets wait. */
#define UD_WAIT_NS (1 * UINT64_C(1000000))
#define UD_WAIT_BYTES (256u << 10)

/* How long nothing may arrive at the other end of a stream before what finds
 * no room on it is lost, as on a wire, so that the datagrams behind it, which
 * may be for others, do not wait. */
#define UD_LOST_NS (1000 * UINT64_C(1000000))

/* A QP remembers UD_OWN_DESTS destinations, and more while the device has
 * fewer than UD_MAX_DESTS.  Then a new one replaces a random one: replacing
 * the oldest would always miss for a sender that goes round. */
#define UD_OWN_DESTS 4096
#define UD_MAX_DESTS 65536
#define UD_FIRST_BUCKETS 16

struct ud_dest;

struct ud {
    struct qp *qp;              /* Immutable... */
    uint32_t mtu;               /* ...both.  Longest datagram, bytes. */
    struct list device_node;    /* In device's 'uds'; device's mutex. */
    struct list due_node;       /* In device's 'due', or in no list... */
    bool has_left;              /* ...for good.  Device's 'due_lock'. */
    _Atomic uint32_t n_attached;        /* To groups; device's mutex. */

    /* Requester; guarded by home.lock. */
    struct lane home;
    struct lane *waits_on;      /* In whose line we stand; NULL: none.  That
                                 * lane may have thrown us out. */
    struct ud_dest **buckets;   /* 'first_buckets', or an owned array. */
    uint32_t bucket_mask;       /* Their number, less 1. */
    struct ud_dest *last;       /* That was found; or NULL. */
    struct list dests;          /* All. */
    struct list groups;         /* Those that are multicast groups. */
    struct list untold;         /* Those that the agent may have to hear of. */
    struct list wanting;        /* Those that need an address handle. */
    uint32_t n_dests;
    uint32_t n_replaced;        /* Free-running. */
    struct ud_dest *first_buckets[UD_FIRST_BUCKETS];
    uint32_t n_sent;            /* Ways of the group that the request at
                                 * 'sent' goes to which it was sent on. */
    uint8_t *kept;              /* Payloads of requests that wait, 'mtu' bytes
                                 * for each entry of the queue; or NULL. */
    uint32_t kept_to;           /* Requests before it were looked at. */
    uint32_t looked_to;         /* The same for ud_dest_look_ahead(). */

    /* Responder; guarded by rx_lock. */
    struct spinlock rx_lock;
    _Atomic uint32_t qkey;      /* Of the QP's attributes. */
    bool rx_failed;             /* A receive was bad: to be moved to ERR. */
    struct list waiting;        /* Datagrams, the oldest first. */
    uint32_t waiting_bytes;
};

extern const struct engine ud_engine;

int ud_check_wqe(const struct qp *, struct swqe *);

/* For the device, whose mutex is held, but for ud_wake(). */
void ud_wake(struct ud *);
bool ud_run_device(struct device *);
void ud_add_lane(struct device *, struct lane *, const struct channel *);
void ud_remove_lane(struct device *, struct lane *);
void ud_update_gids(struct device *);
void ud_handle_peer_gids(void *device, const struct port_msg_peer_gids *);

/* ud-dest.c */
void ud_handle_resolved(void *device, const struct port_msg_resolved *);
void ud_handle_members(void *device, const struct port_msg_members *);
void ud_resolve(struct ud *);
void ud_resolve_again(struct device *);
void ud_no_qp(struct lane *, uint32_t qpn);
void ud_dest_forget_no_qps(struct device *);

/* ud-send.c; the home is held. */
void ud_run(struct qp *, struct lane *held);
void ud_posted(struct qp *, struct cq_poller *);
int ud_post(struct qp *, uint32_t n_under_way);
void ud_resume(struct qp *, struct lane *);
void ud_finish(struct qp *);
void ud_run_waiting(struct lane *, struct turn *, struct cq_poller *);
void ud_abandon(struct qp *);
void ud_lane_died(struct lane *);
bool ud_lane_stalled(struct lane *, uint64_t now_ns);

/* ud-recv.c */
bool ud_receive(struct lane *, const struct transport_rx *,
                struct cq_poller *);
void ud_receive_packet(struct lane *, const struct transport_rx *,
                       struct cq_poller *);
void ud_receive_native(struct qp *, const uint8_t *data,
                       const struct wc *, struct cq_poller *);
bool ud_receives_posted(struct qp *);
void ud_flush_recv(struct qp *, struct cq_poller *);
void ud_reset_recv(struct qp *);
bool ud_recv_run(struct ud *, uint64_t now_ns);

#endif /* lib/ud/ud.h */
