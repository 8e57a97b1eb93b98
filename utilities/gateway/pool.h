/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_POOL_H
#define GATEWAY_POOL_H 1

/* The buffers that the queues to one array address share.
 * =======================================================
 *
 * A pool is a stack of equal segments.  A request takes the first run of free
 * pages, so the upper segments fall idle when the load does.
 *
 *     a segment:  | common: any request            | reserve: small ones |
 *
 * Large requests are granted in their order, and so are small ones.  While a
 * large request waits, small ones take only the reserves.  So neither kind
 * waits for the other without end.
 *
 * A user may *park* pages: it is done with them, but would have to ask its
 * peer before it can release them.  The pool recalls parked pages when a
 * request has to wait, and when it may shrink.
 *
 * Place: queue.c takes and releases pages, and portal.c adds and removes
 * segments.  This module has no I/O and no clock.
 *
 * Thread-safety: any thread.  The pool's lock is the innermost one.  A call
 * that frees pages may grant the requests of other users, so pool_wake() must
 * follow it, without any lock. */

#include <pthread.h>
#include <stdatomic.h>

#include "base/list.h"
#include "gateway/nvme.h"

#define POOL_PAGE 4096
#define POOL_SMALL_PAGES 8      /* The most that a small request has. */

/* Two fused commands need their buffers at once. */
#define POOL_COMMON_PAGES (2 * NVME_MAX_TRANSFER / POOL_PAGE)
#define POOL_RESERVE_PAGES 64
#define POOL_SEGMENT_PAGES (POOL_COMMON_PAGES + POOL_RESERVE_PAGES)
#define POOL_SEGMENT_SIZE ((size_t) POOL_SEGMENT_PAGES * POOL_PAGE)
#define POOL_MAX_SEGMENTS 256

/* All but 'data' and 'key' starts as zeros. */
struct pool_segment {
    uint8_t *data;              /* POOL_SEGMENT_SIZE bytes. */
    uint32_t key;               /* The array's key to 'data'. */

    /* The pool's. */
    uint32_t n_taken[2];        /* Common pages, and those of the reserve. */
    bool was_used;              /* Since the last pool_age(). */
    bool taken[POOL_SEGMENT_PAGES];
};

/* A queue, as its pool sees it. */
struct pool_user {
    void (*wake)(void *aux);    /* pool_next_granted() may have something, or
                                 * pool_take_recall(). */
    void *aux;

    /* The pool's. */
    struct list node;           /* In the pool's 'woken', or alone. */
    struct list granted;        /* Requests that have waited. */
    struct list parked_node;    /* In the pool's 'parked', or alone. */
    atomic_bool is_recalled;
};

struct pool_request {
    struct pool_user *user;
    uint32_t n_pages;           /* 1 to POOL_COMMON_PAGES. */

    /* The pool's.  The last two are the result. */
    struct list node;           /* In 'waiting' or in its user's 'granted'. */
    struct pool_segment *segment;
    uint32_t page;
};

struct pool {
    pthread_mutex_t mutex;      /* Guards all members. */
    struct pool_segment *segments[POOL_MAX_SEGMENTS];
    size_t n_segments;
    size_t limit;               /* Segments from here on give no pages. */
    struct list waiting[2];     /* Large requests, and small ones. */
    struct list woken;          /* Users that pool_wake() is to call. */
    struct list parked;         /* Users that parked since their recall. */
};

void pool_init(struct pool *);

void pool_set_limit(struct pool *, size_t n_segments);
bool pool_needs_segment(struct pool *);
void pool_add(struct pool *, struct pool_segment *);
struct pool_segment *pool_remove(struct pool *, bool only_idle);
void pool_age(struct pool *);

void pool_join(struct pool_user *, void (*wake)(void *aux), void *aux);
void pool_leave(struct pool *, struct pool_user *);
bool pool_take(struct pool *, struct pool_request *);
struct pool_request *pool_next_granted(struct pool *, struct pool_user *);
void pool_release(struct pool *, struct pool_segment *, uint32_t page,
                  uint32_t n_pages);
bool pool_park(struct pool *, struct pool_user *);
bool pool_take_recall(struct pool_user *);
void pool_wake(struct pool *);

#endif /* gateway/pool.h */
