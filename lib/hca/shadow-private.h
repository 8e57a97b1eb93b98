/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_SHADOW_PRIVATE_H
#define VERBS_SHADOW_PRIVATE_H 1

/* What the folders of path hca share: devices and lanes.  See shadow.h. */

#include <errno.h>
#include <stdatomic.h>

#include "hca/express.h"
#include "hca/ibv/hca.h"
#include "hca/shadow.h"
#include "verbs/device-private.h"
#include "verbs/mr.h"
#include "verbs/qp.h"
#include "verbs/srq.h"

struct shadow_qp;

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

enum shadow_key_state {
    SHADOW_KEY_UNKNOWN,         /* Also: was invalidated. */
    SHADOW_KEY_ASKED,
    SHADOW_KEY_KNOWN,
    SHADOW_KEY_REFUSED,         /* Said once; then it is unknown again. */
    SHADOW_KEY_UNFIT,           /* The same: it cannot be on a device. */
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

/* Returns the traffic class for packets on 'sl': the operator's, if the uplink
 * has one, else 'own', the application's. */
static inline uint8_t
shadow_traffic_class(const struct shadow_lane *sl, uint8_t own)
{
    uint8_t operators = port_hca_qos_traffic_class(atomic_load(&sl->qos));

    return operators ? operators : own;
}

/* Returns the service level for packets on 'sl', by the same rule. */
static inline uint8_t
shadow_service_level(const struct shadow_lane *sl, uint8_t own)
{
    uint8_t operators = port_hca_qos_service_level(atomic_load(&sl->qos));

    return operators ? operators : own;
}

/* Can the devices at both ends of 'sl' execute atomic operations? */
static inline bool
shadow_has_atomics(const struct shadow_lane *sl)
{
    return hca_get_attr(sl->link->hca)->has_atomics
           && !atomic_load(&sl->peer_lacks_atomics);
}

/* shadow.c */
extern const struct offload_ops shadow_ops;

#endif /* lib/hca/shadow-private.h */
