/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_DEVICE_PRIVATE_H
#define VERBS_DEVICE_PRIVATE_H 1

/* The inside of a device, for the verbs core alone.
 * =================================================
 *
 * Two kinds of locks: the device's mutex for everything that is not the data
 * path (the session, ids, which lane a QP is bound to), and one lock for each
 * lane.  The mutex may be held when a lane's is taken, never the reverse; so
 * the data path asks for control work by flags and by waking the background
 * thread. */

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "attach/attach.h"
#include "base/hazard.h"
#include "base/id-table.h"
#include "base/list.h"
#include "base/range-tree.h"
#include "base/spinlock.h"
#include "base/wake.h"
#include "transport/packet.h"
#include "verbs/control.h"
#include "verbs/device.h"
#include "verbs/engine.h"
#include "verbs/intake.h"
#include "verbs/lane.h"
#include "verbs/server.h"
#include "verbs/stream-set.h"
#include "wire/counters.h"

#define LEASE_MAX_QPNS 256

/* A range of QP numbers, or a quota, that the agent granted. */
struct lease {
    struct list node;           /* In device's 'leases'. */
    struct list open_node;      /* In its quota's 'open', or in no list. */
    struct range_node qpns;     /* QP: in device's 'qp_leases'. */
    uintptr_t serial;           /* Ours; for RESUME. */
    uint32_t kind;              /* enum port_lease_kind. */
    uint32_t first;             /* QP: first number. */
    uint32_t count;
    uint32_t row;               /* QP: of the counters page. */
    uint32_t used;              /* QP: numbers in use. */
    bool lost;                  /* A new agent did not resume it. */
    bool wanted;                /* For a given number: not to be kept. */
    uint64_t bitmap[LEASE_MAX_QPNS / 64];       /* QP: numbers in use. */
    struct port_ticket ticket;
    uint32_t freed[];           /* QP: of each number, device's 'n_freed' when
                                 * it was; 0: never. */
};

/* What joins us to one other endpoint, or, 'loop', to ourselves. */
struct channel {
    struct list node;           /* In device's 'channels'. */
    struct range_node by_id;    /* In its 'channel_ids'... */
    struct range_node by_serial;        /* ...and 'channel_serials'. */
    uintptr_t serial;           /* Ours; for RESUME. */
    uint32_t id;                /* Agent's; 0: not known to it (yet). */
    bool loop;
    uint8_t side;               /* 0 or 1: the agent's name for our end. */
    struct lane *lanes[PORT_CHANNEL_MAX_LANES]; /* By number; NULL: none.  With
                                 * 'loop' [0] and [1] are the two sides. */
    uint8_t n_lanes;            /* Highest number we were told of, plus 1. */
    uint64_t wanted_ns;         /* When we asked for another; 0: never. */
    uint64_t want_every_ns;     /* How long to wait before asking again. */
    uint64_t spread_after_ns;   /* No QP is sent off before: spread.h. */
    bool has_threads;           /* A QP was sent to the lane of its thread. */
    bool was_goal;              /* A QP was to move here: qp-goal.h. */
    uint32_t n_peer_gids;       /* 0: not told yet. */
    uint8_t peer_gids[PORT_MSG_MAX_GIDS][16];
    bool stream;                /* Its lanes are streams. */
    int doorbell;               /* Ours to read; -1: closed, or none. */
    _Atomic bool hung_up;       /* The peer closed its end of that. */
    struct port_ticket ticket;
    bool direct_streams[PORT_CHANNEL_MAX_LANES];    /* PORT_STREAM_DIRECT. */
    struct hca_transport *transports[PORT_CHANNEL_MAX_LANES];   /* Or NULL. */
    bool is_tap;                /* With 'stream': see tap.h. */
    bool has_vnet_hdr;          /* That tap has virtio-net headers. */
    bool is_hca;                /* By a device, see shadow.h... */
    bool is_native;             /* ...and to native endpoints. */
    int error;                  /* With 'is_hca': why it has no lane. */
};

struct quota {
    uint32_t granted, used;
    struct list open;           /* Its leases, but for QPs' that are full. */
    uint32_t n_asked;           /* Asked for last. */
    bool asked;                 /* A request is under way. */
    bool scarce;                /* The last one got less than it asked for:
                                 * what is idle is given back at once. */
};

#define N_LEASE_KINDS (PORT_LEASE_MR + 1)

/* Cookie of a LEASE for the wanted QP number in its lower bits. */
#define SESSION_COOKIE_WANTED ((uintptr_t) 1 << 31)

/* Changes of a QP's lane that the core or an engine makes.  The device's mutex
 * is held. */
struct qp_observer {
    /* The QP is about to go to the limbo, or is there.  No lane is held. */
    void (*leaving)(struct qp *);
    /* An engine has prepared the QP for a move that waited for it. */
    void (*ready)(struct qp *);
    /* The QP has moved from the first lane to the second. */
    void (*moved)(struct qp *, const struct lane *, struct lane *);
    /* The QP's lane has another stream, and may have lost messages. */
    void (*restarted)(struct qp *);
    /* Returns the lane that the QP is moving to, or NULL. */
    const struct lane *(*target)(const struct qp *);
    /* A QP is about to stop, and its held lane may have answers for it. */
    void (*catch_up)(struct lane *);
};

struct device {
    struct device_base base;    /* First: see device.h. */

    /* Immutable after device_open(). */
    const struct device_ops *ops;
    void *aux;
    const struct engine *const *engines;        /* Ends with NULL. */

    /* State that only the named folder reads. */
    struct paths *paths;        /* path/ */
    struct ud_device *ud;       /* ud/ */
    struct shadow_device *hca;  /* hca/ */
    struct hca_transports *transports;  /* hca/transport/ */
    struct direct_device *direct;       /* direct/ */
    const struct qp_observer *observer; /* Registered by path/. */

    pthread_mutex_t mutex;
    pthread_cond_t cond;        /* Something that a call waits for is so. */

    /* Guarded by 'mutex'. */
    struct attach attach;
    uint32_t session;           /* Its id, as the agent counts. */
    bool down;                  /* The agent went; its successor is awaited. */
    uint64_t resumed_ns;        /* When 'down' last ended; 0: never. */
    _Atomic bool sole_writer;   /* See handover_claim_writes(); read under a
                                 * lane too. */
    struct device_attr attr;    /* 'max_*' are constant. */
    struct quota quotas[N_LEASE_KINDS];
    struct list waiting;        /* Control operations, for the agent. */
    struct list leases;
    struct range_tree qp_leases;        /* By their numbers. */
    struct id_table qps;        /* By QPN. */
    struct list qp_list;
    uint32_t n_resuming;        /* Answers to RESUME outstanding. */
    struct list channels;
    struct range_tree channel_ids, channel_serials;
    uintptr_t next_serial;      /* Of leases and channels. */
    uint32_t n_freed;           /* QP numbers given back, free-running. */
    struct lane **lanes;        /* All there are, [0] is the limbo. */
    size_t n_lanes, allocated_lanes;
    size_t n_spare_lanes;       /* Unused ones, which follow the 'n_lanes'. */
    struct intake intake;
    struct pacer_limit limit;
    struct rate_bucket spare_bucket;    /* If the port's cannot be mapped. */
    struct packet_settings tap_settings;        /* See tap_configure(). */

    /* Counters page. */
    struct counters_head *_Atomic counters;
    size_t counters_size;
    uint32_t n_rows;
    struct counters_row spare_row;      /* For QPs without one. */
    _Atomic uint64_t spare_mark;        /* For QPs without a mark's word. */

    /* See refusal.h and failure.h. */
    struct spinlock refusals_lock;      /* No lock is taken under it. */
    struct counters_head *refusals_page;        /* Guarded by it; or NULL. */
    struct failures *failures;  /* Guarded by 'refusals_lock'; or NULL. */
    _Atomic bool failure_due;   /* The agent is to hear of a new entry. */

    /* Memory keys: changes under 'keys_lock', lookups under any lane. */
    struct spinlock keys_lock;
    struct id_table keys;
    _Atomic uint64_t last_pd_serial;
    const struct bus *_Atomic bus;      /* Of a guest's regions; or NULL. */

    /* Guarded by 'mutex'. */
    struct list answers;        /* That calls wait for: see answer.h. */
    uintptr_t answer_cookie;

    struct hazard_list retired; /* See device_free_late(). */
    struct stream_set streams;

    /* Background thread. */
    pthread_t thread;
    bool has_thread;
    pid_t thread_id;            /* Set by 'thread'. */
    int epoll_fd;
    int kick_fd;                /* eventfd: wakes it. */
    _Atomic bool stop;
    _Atomic bool kicked;        /* 'kick_fd' was written since it woke. */
    _Atomic bool fails_fast;    /* PORT_ATTRS_FAIL_FAST. */
    _Atomic bool cq_failed;     /* Some CQ overflowed. */
    _Atomic bool want_control;  /* Someone waits for the agent's messages. */
    _Atomic bool told;          /* Some lane has 'told'. */
    _Atomic bool controlling;   /* It may hold any lane. */
    _Atomic uint32_t control_epoch;     /* Times that all were read. */
    _Atomic unsigned int n_hand_overs[HAND_OVER_N_CAUSES];
    struct wake_list wakes;     /* Of the program, by the present visit. */
    struct device_handler *_Atomic handler;     /* Set once; or NULL. */

    /* For progress/blockage.h. */
    _Atomic bool blockage_due;  /* A lane may be blocked. */
    uint64_t blockage_look_ns;  /* The next look's time.  The mutex's. */
};

/* The lane of QPs without a path. */
static inline struct lane *
device_limbo(const struct device *device)
{
    return device->lanes[0];
}

static inline uint32_t
device_control_epoch(const struct device *device)
{
    return atomic_load(&device->control_epoch);
}

/* device.c */
int device_init(struct device *, const struct engine *const engines[],
                const struct device_ops *, void *aux);
void device_uninit(struct device *);
void device_event(struct device *, enum device_event, void *object);
void device_log(const struct device *, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void device_kick(struct device *);
[[nodiscard]] int device_watch(struct device *, int fd, void *ptr);
void device_unwatch(struct device *, int fd);
void session_sent(struct device *);
void device_want_control(struct device *);
void device_read_agent(struct device *);
void device_run_control(struct device *);
bool device_wait(struct device *, uint64_t end_ns);
void device_pass_lanes(struct device *);
void device_count_mr(struct device *, uint64_t size, bool add);
void device_count_direct(struct device *, int n_regions);
void device_note_not_direct(struct device *, enum counters_not_direct);
void device_note_unwatched(struct device *, int why);
int device_new_lane(struct device *, struct lane **);
void device_retire_lanes(struct device *);

/* session-leases.c */
void session_add_lease(struct device *, struct lease *);
void device_put_quota(struct device *, enum port_lease_kind);
int session_take(struct device *, struct control_op *);
void session_ask(struct device *, enum port_lease_kind);
void session_put_back(struct device *, const struct control_op *);
void session_put_qpn(struct device *, uint32_t qpn);
bool session_owns_qpn(const struct device *, uint32_t qpn);
struct counters_row *session_row(struct device *, uint32_t qpn);
_Atomic uint64_t *session_mark(struct device *, const struct counters_row *);

/* channel-table.c */
void channel_add(struct device *, struct channel *, uint32_t id);
void channel_remove(struct device *, struct channel *);
void channel_rename(struct device *, struct channel *, uint32_t id);
struct channel *channel_find(const struct device *, uint32_t id);
struct channel *channel_find_serial(const struct device *, uintptr_t serial);
void channel_forget_lane(struct lane *);
bool channel_is_untouched(struct qp *);
void channel_renumber(struct qp *);
void channel_wish(struct device *, struct qp *);
void channel_ask(struct device *, struct qp *);
void channel_unwish(struct device *, struct qp *);

#endif /* lib/verbs/device-private.h */
