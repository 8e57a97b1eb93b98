/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UNIT_GATEWAY_QUEUE_BED_H
#define UNIT_GATEWAY_QUEUE_BED_H 1

/* A guest, an array and their QPs around one queue of a gateway, for its unit
 * test and its fuzzer.  The bed aborts if the queue overruns a work queue,
 * changes a command, parts fused commands, gives two commands one page, passes
 * a command without a lease, gives either side another command's data, posts
 * more than its window or than the array's capsule, or keeps a page after its
 * end. */

#include "gateway/queue.h"

#define BED_DEPTH 8
#define BED_RING 64

struct bed_fifo {
    struct { struct queue_work work; uint64_t posted_ns; } items[BED_RING];
    unsigned int head, tail;
};

struct bed_sent {
    uint8_t command[64];
    unsigned int number;        /* Counts from 1. */
};

/* A command that the array has. */
struct bed_held {
    uint8_t command[64];
    uint8_t *data;
    uint32_t size;
};

extern struct bed {
    struct queue *queue;
    struct pool pool;           /* Starts with one segment. */
    bool is_agent_late;         /* It admits no host NQN for now. */
    bool is_agent_refusing;     /* It refuses the host NQN instead. */
    bool has_admitted;
    bool other_host;            /* The guest names a second host NQN. */
    bool is_woken;              /* The pool has asked for queue_resume(). */
    const char *violation;      /* After it, all steps do nothing. */
    _Atomic uint32_t window;    /* A multiple of POOL_PAGE. */
    uint64_t rate;              /* Bytes a second of the guest's QP, or 0. */
    uint64_t now_ns;
    uint64_t proven_ns;         /* The guest has answered a request of then. */
    struct bed_fifo capsules, to_guest, replies, to_array;
    struct bed_sent sent[BED_RING];     /* Not passed yet, the oldest first. */
    unsigned int n_unpassed;
    unsigned int next_number;   /* The command that must be passed next, or 0.
                                 */
    unsigned int n_sent, n_passed, n_stored, n_responses;
    unsigned int n_signaled;    /* Completions of the guest's send queue. */
    uint32_t n_posted_bytes;    /* In 'to_guest'. */
    uint16_t status;            /* Of the last response to the guest. */
    uint32_t result;            /* Of the array's next replies. */
    uint32_t max_inline;        /* What the array takes in a capsule. */
    uint32_t passed_size;       /* Of the last capsule. */
    struct bed_held held[BED_DEPTH];
    unsigned int n_held;
} bed;

void bed_start(void);
void bed_start_io(void);
void bed_allow_inline(uint32_t size);
void bed_add_segment(void);
void bed_send(const uint8_t command[64], uint32_t size);
bool bed_run_guest(void);
bool bed_run_array(void);
void bed_reply(unsigned int held, uint16_t status, bool writes);
void bed_reply_raw(uint16_t id, uint16_t status, uint32_t size);
uint64_t bed_watch(void);
void bed_settle(void);

#endif /* unit/gateway/queue-bed.h */
