/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef DIRECT_DIRECT_PRIVATE_H
#define DIRECT_DIRECT_PRIVATE_H 1

/* The inside of the direct engine; see direct.h. */

#include "direct/direct.h"
#include "memory/memfd.h"
#include "verbs/device-private.h"
#include "verbs/mr.h"
#include "verbs/qp.h"

struct bus_map;

/* A file of the peer, as this process maps it. */
struct direct_view {
    _Atomic uint32_t serial;    /* 0: none.  Lanes read the others after it. */
    uint8_t *base;
    size_t size;                /* Bytes. */
};

/* The peer's region that a lane has last copied to or from. */
struct direct_target {
    const struct qp *qp;        /* Which did so; NULL: there is none. */
    uint32_t key;
    uint32_t epoch;             /* It is valid while 'users' has this. */
    uint64_t iova;
    uint64_t readable;          /* Bytes, all within the file; or 0. */
    uint64_t writable;          /* The same. */
    uint8_t *base;              /* Of 'iova'. */
    struct direct_users *users;
    _Atomic uint32_t *word;     /* This lane's in 'users'. */
    _Atomic uint64_t *n_copies; /* In the device's counters. */
};

/* A lane of a link. */
struct direct_lane {
    struct bypass bypass;       /* What the lane points to; immutable. */
    struct direct_link *link;   /* Immutable. */
    struct direct_target target;        /* Guarded by the lane. */
};

/* A channel on which direct copies are allowed.  The device's mutex guards it;
 * lanes read what is immutable or atomic. */
struct direct_link {
    struct direct_lane lanes[PORT_CHANNEL_MAX_LANES];
    struct list node;           /* In the engine's 'links'. */
    const struct channel *channel;

    /* As an owner. */
    struct direct_users *users; /* Immutable. */
    int users_fd;               /* Immutable. */
    uint32_t users_serial;      /* Immutable. */
    _Atomic bool is_revoked;    /* The peer did not leave a copy in time. */
    bool is_shut;               /* Its gates were closed for that reason. */

    /* As an initiator. */
    _Atomic uint32_t peer_serial;       /* That of the peer's users, once both
                                         * they and its table are mapped. */
    struct direct_view views[DIRECT_N_SLOTS];
};

/* A file of this endpoint's memory: a VM's RAM, or a program's memfd. */
struct direct_file {
    const struct bus_file *_Atomic ram; /* A VM's, or NULL.  Lanes read this,
                                         * and then 'serial'. */
    struct memfd memfd;         /* A VM's has only the 'fd' of 'ram'. */
    uint32_t serial;            /* 0: the slot is free. */
    unsigned int n_regions;     /* Entries of the table that are in it. */
};

/* The engine's state of a region that it could offer. */
struct direct_mr {
    struct list node;           /* In the engine's 'regions'. */
    struct mr *mr;
    uint32_t slot;              /* Of its file; 0: not in the table. */
    bool is_barred;             /* It is never offered again. */

    /* A fast region's place in the table, or NULL.  It changes with the
     * region's lock held too, and that lock guards its contents. */
    struct direct_region *entry;
};

/* The QP that has a gate. */
struct direct_keeper {
    const struct qp *_Atomic qp;        /* NULL: none. */
    const struct lane *lane;    /* Which opened it.  Guarded by the QP's. */
};

/* What an owner has from its first link or memfd on. */
struct direct_owner {
    struct direct_table *table; /* Immutable. */
    size_t table_size;          /* Immutable; bytes. */
    int table_fd;               /* Immutable. */
    uint32_t table_serial;      /* Immutable. */
    struct direct_keeper keepers[DIRECT_N_GATES];

    /* Guarded by the device's mutex. */
    struct direct_mr *entries[DIRECT_N_REGIONS];        /* As in 'table'. */
    struct direct_file files[DIRECT_N_SLOTS];
};

/* The engine's state of a device; guarded by its mutex. */
struct direct_device {
    struct list links;          /* Of struct direct_link. */
    struct spinlock links_lock; /* Also held to change 'links'. */
    struct list regions;        /* Of struct direct_mr. */
    unsigned int n_fast;        /* Fast regions that have an entry. */
    struct direct_owner *owner; /* NULL until it is needed. */
    uint32_t last_serial;       /* Of files. */
    const struct bus *bus;      /* Of a VM's regions, or NULL. */
    uint64_t bus_serial;        /* Of the map that the table agrees with. */
    _Atomic bool in_group;      /* The port is in a direct group. */
    _Atomic bool gate_closed;   /* Since the last gate_await_users(). */
};

static inline struct direct_lane *
direct_lane_of(struct bypass *bypass)
{
    return LIST_ELEMENT(bypass, struct direct_lane, bypass);
}

static inline struct direct_link *
direct_link_of(struct bypass *bypass)
{
    return direct_lane_of(bypass)->link;
}

/* Returns what stands for 'pd' in the table. */
static inline uint64_t
direct_domain(const struct pd *pd)
{
    return pd->serial;
}

/* direct.c; the mutex is held. */
void *direct_make_file(size_t size, int seals, int *fdp);
void direct_share(struct device *device, const struct direct_link *link,
                  uint32_t slot, uint32_t serial, int fd);

/* offer.c; the mutex is held for the first group. */
int offer_start(struct device *device);
void offer_stop(struct device *device);
void offer_share_all(struct device *device, const struct direct_link *link);
void offer_await_users(struct device *device);
void offer_shut_revoked(struct device *device);
void offer_follow_bus(struct device *device);
void offer_bar(struct mr *mr);

int offer_create_mr(struct mr *mr);
void offer_list_mr(struct mr *mr);
void offer_destroy_mr(struct mr *mr);

void offer_await_copies(struct device *device);
bool offer_has_lost_page(const struct mr *mr, const struct bus_map *map);
const struct bus_file *offer_list_pages(const struct direct_owner *owner,
                                        const struct mr *mr,
                                        struct direct_region *entry);
void offer_publish(const struct direct_owner *owner, const struct mr *mr,
                   uint32_t access, struct direct_region *entry);

/* offer-fast.c */
void offer_fast_set_entry(struct direct_mr *region,
                          struct direct_region *entry);
void offer_fast_follow_bus(struct direct_mr *region,
                           const struct bus_map *map);
void offer_fast_open(struct mr *mr);
void offer_fast_close(struct mr *mr);

/* gate.c */
void gate_update(struct lane *lane, const struct qp *qp, bool is_on_lane);
void gate_update_link(struct direct_link *link, bool is_open);
bool gate_await_users(struct direct_link *link);

/* copy.c */
int copy_post(struct qp *qp, uint32_t n_under_way, struct bypass *bypass,
              bypass_post_func *post);
enum bypass_result copy_execute(struct bypass *bypass, struct qp *qp,
                                const struct swqe *wqe, bool may_start);
bool copy_can_refer(struct bypass *bypass, const struct qp *qp,
                    const struct chan_reth *reference);
int copy_fetch(struct bypass *bypass, const struct qp *qp,
               const struct chan_reth *peer_reference, struct cursor *cursor);

#endif /* lib/direct/direct-private.h */
