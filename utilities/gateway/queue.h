/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_QUEUE_H
#define GATEWAY_QUEUE_H 1

/* One NVMe queue between a guest and an array.
 * ============================================
 *
 * The guest names its own memory in each command.  The queue gives the command
 * a buffer of its pool instead, and moves the data between the two:
 *
 *     guest --CAPSULE-->  wait for pages  --FETCH-->  --PASS-->  array
 *     guest <--RESPOND--  <--STORE--                  <--REPLY-- array
 *
 * Commands reach the array in their order.  A command is passed only if the
 * guest's QP has answered a request of the last QUEUE_LEASE_NS; else a PROBE
 * asks it.  So a gateway that was stopped or cut off passes nothing that the
 * guest has given up meanwhile.
 *
 * Place: link.c posts the steps and reports their completions.  This module
 * has no I/O and no clock.
 *
 * Thread-safety: none.
 *
 * Trust: capsules are the guest's, and replies the array's; neither changes
 * after its completion.  The array can read and write the pool at any time, so
 * the pool has only payload. */

#include "base/clock.h"
#include "gateway/nvme.h"

#define QUEUE_LEASE_NS CLOCK_NS_PER_S
#define QUEUE_PAGE 4096

/* Two fused commands need their buffers at once. */
#define QUEUE_MIN_POOL ((size_t) 2 * NVME_MAX_TRANSFER)
#define QUEUE_MAX_POOL ((size_t) 8 * NVME_MAX_TRANSFER)

/* For a queue of DEPTH commands: the bytes of 'messages', and the requests
 * that the guest's QP may have to hold.  The other work queues need DEPTH. */
#define QUEUE_MESSAGES_SIZE(DEPTH) \
    ((size_t) (DEPTH) * (NVME_MAX_CAPSULE + NVME_RESPONSE_SIZE))
#define QUEUE_GUEST_REQUESTS(DEPTH) (4 * (DEPTH) + 1)

enum queue_step {
    /* On the guest's QP. */
    QUEUE_CAPSULE,              /* A receive, in 'messages'. */
    QUEUE_FETCH,                /* A READ, into the pool. */
    QUEUE_PROBE,                /* A WRITE of no bytes. */
    QUEUE_STORE,                /* A WRITE, without a completion. */
    QUEUE_RESPOND,              /* An inline SEND. */

    /* On the array's. */
    QUEUE_PASS,                 /* A SEND, from 'messages'. */
    QUEUE_REPLY,                /* A receive, in 'messages'. */
};

struct queue_work {
    enum queue_step step;
    uint32_t index;             /* For queue_complete(). */
    uint8_t *data;
    uint32_t size;
    const struct nvme_command *command;         /* With the guest's buffer. */
};

struct queue_config {
    uint32_t depth;
    bool is_admin;
    uint8_t *messages;          /* No peer has a key to these. */
    uint8_t *pool;
    size_t pool_size;           /* From QUEUE_MIN_POOL to QUEUE_MAX_POOL. */
    uint32_t pool_key;          /* For the array. */
    void (*post)(void *aux, const struct queue_work *);
    void *aux;
};

struct queue *queue_create(const struct queue_config *);
void queue_destroy(struct queue *);
const char *queue_complete(struct queue *, enum queue_step, uint32_t index,
                           uint32_t size, uint64_t now_ns);

#endif /* gateway/queue.h */
