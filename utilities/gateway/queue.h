/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_QUEUE_H
#define GATEWAY_QUEUE_H 1

/* One NVMe queue between a guest and an array.
 * ============================================
 *
 * The guest names its own memory in each command.  The queue gives the command
 * pages of the array's pool instead, and moves the data between the two:
 *
 *     guest --CAPSULE-->  wait for pages  --FETCH-->  --PASS-->  array
 *     guest <--RESPOND--  <--STORE--                  <--REPLY-- array
 *
 * NVMe orders no commands, so each is passed as soon as it has its data.  Two
 * fused commands get their pages together, and are passed together.
 *
 * A command is passed only if the guest's QP has answered a request of the
 * last QUEUE_LEASE_NS; else a PROBE asks it.  So a gateway that was stopped or
 * cut off passes nothing that the guest has given up meanwhile.
 *
 * A write is *open* from its PASS to its REPLY, and the array can fetch its
 * data all that time.  So the queue goes on probing then, and fails when it
 * has lost the guest (CM_MSG_FENCES).
 *
 * An answer shows only that the guest's QP was there when the request was
 * posted.  So no request may wait long behind others.  The QP has at most a
 * *window* of payload to move, and a larger payload goes in pieces.
 *
 * The completion of a response would cost a wake-up.  So a small command's is
 * mostly silent, and the command stays *parked* with its pages until a later
 * request completes.  A PROBE is that request if something waits for them.
 *
 * Connect waits until the agent has judged its host NQN.  A queue has one.
 * The queue itself answers a Connect that the agent refuses, since Linux does
 * not notice a disconnect at that stage, and would wait for a minute.
 *
 * A guest may put more data into a capsule than the array takes in one.  The
 * array then fetches those from the pool.  It fetches all until
 * queue_allow_inline(), since every array can do that.
 *
 * A capsule is copied out of its receive, which is posted again at once.  So a
 * deep queue needs no more than QUEUE_RECEIVES().  In a longer burst the
 * guest's QP gets an RNR NAK, and repeats its capsule later.
 *
 * Place: link.c posts the steps and reports their completions.  This module
 * has no I/O and no clock.
 *
 * Thread-safety: none.  pool_wake() must follow each function.
 *
 * Trust: capsules are the guest's, and replies the array's; neither changes
 * after its completion.  The array can read and write the pool at any time, so
 * the pool has only payload. */

#include <sys/param.h>

#include "base/clock.h"
#include "gateway/pool.h"
#include "wire/cm-msg.h"
#include "wire/gateway-msg.h"

#define QUEUE_LEASE_NS CLOCK_NS_PER_S
#define QUEUE_LOST_NS (CM_LOST_MS * CLOCK_NS_PER_MS)
#define QUEUE_MAX_WINDOW (2U << 20)

/* For a queue of DEPTH commands: its receives on the guest's QP, and the
 * requests that this QP may have to hold.  The array's QP needs DEPTH
 * receives. */
#define QUEUE_RECEIVES(DEPTH) MIN(DEPTH, 32)
#define QUEUE_GUEST_REQUESTS(DEPTH) (4 * (DEPTH) + 1)

/* A reply shows that its command has arrived, so a PASS needs no completion
 * and no wake-up, except to empty the send queue.  So many may go without. */
#define QUEUE_MAX_SILENT 16
#define QUEUE_ARRAY_REQUESTS(DEPTH) ((DEPTH) + QUEUE_MAX_SILENT)

/* The most commands that are parked. */
#define QUEUE_MAX_PARKED(DEPTH) MIN((DEPTH) / 2, 8)

/* The bytes of its 'capsules' and its 'messages'. */
#define QUEUE_CAPSULES_SIZE(DEPTH) \
    ((size_t) QUEUE_RECEIVES(DEPTH) * NVME_MAX_CAPSULE)
#define QUEUE_MESSAGES_SIZE(DEPTH) \
    ((size_t) (DEPTH) * (2 * NVME_COMMAND_SIZE + NVME_RESPONSE_SIZE))

enum queue_step {
    /* On the guest's QP. */
    QUEUE_CAPSULE,              /* A receive. */
    QUEUE_FETCH,                /* A READ, into a piece of the payload. */
    QUEUE_PROBE,                /* A WRITE of no bytes. */
    QUEUE_STORE,                /* A WRITE of such a piece. */
    QUEUE_RESPOND,              /* An inline SEND. */

    /* On the array's. */
    QUEUE_PASS,                 /* A SEND, with any data of the capsule. */
    QUEUE_REPLY,                /* A receive. */
};

/* A request has a message, a payload, both in this order, or neither. */
struct queue_work {
    enum queue_step step;
    uint32_t index;             /* For queue_complete(). */
    bool is_silent;             /* It has no completion if it succeeds. */
    uint8_t *message;
    uint32_t message_size;
    uint8_t *payload;           /* In 'segment'. */
    uint32_t payload_size;
    uint32_t offset;            /* Of 'payload' in the guest's buffer. */
    const struct pool_segment *segment;
    const struct nvme_command *command;         /* With the guest's buffer. */
};

/* No peer has a key to 'capsules' or 'messages'. */
struct queue_config {
    uint32_t depth;
    bool is_admin;
    uint8_t *capsules;          /* For the guest's QP. */
    uint8_t *messages;          /* For the array's QP. */
    struct pool *pool;
    const _Atomic uint32_t *window;     /* Of queue_choose_window(). */
    void (*post)(void *aux, const struct queue_work *);
    void (*wake)(void *aux);    /* Calls queue_resume(); see pool_join(). */
    void *aux;
};

/* What the agent is to know. */
struct queue_facts {
    uint64_t subsystem;         /* nvme_hash_subsystem() of Connect, or 0. */
    bool awaits_host;           /* For queue_judge_host(). */
    enum path_cause refusal;    /* Of Connect, or PATH_CAUSE_UNKNOWN. */
    bool is_heard;              /* The array has answered a command. */
    uint32_t ana;               /* As in struct gateway_link. */
    uint32_t max_inline;        /* By Identify Controller, or 0. */

    /* The guest's QP has acknowledged a response of success, and there is
     * no 'refusal'.  The first command is Connect, and the guest uses no path
     * before that response. */
    bool is_live;
};

uint32_t queue_choose_window(uint64_t rate, uint32_t n_queues);

struct queue *queue_create(const struct queue_config *);
void queue_destroy(struct queue *);
const char *queue_complete(struct queue *, enum queue_step, uint32_t index,
                           uint32_t size, uint64_t now_ns);
const char *queue_resume(struct queue *, uint64_t now_ns);
const char *queue_watch(struct queue *, uint64_t now_ns, uint64_t *due_nsp);
void queue_allow_inline(struct queue *, uint32_t size);
void queue_set_quiescing(struct queue *, bool is_quiescing);

const char *queue_get_host(const struct queue *);
void queue_judge_host(struct queue *, bool is_admitted);
uint64_t queue_get_oldest_ns(const struct queue *, uint64_t now_ns);
struct gateway_work queue_get_work(const struct queue *);
bool queue_has_open_write(const struct queue *);
struct queue_facts queue_get_facts(const struct queue *);

#endif /* gateway/queue.h */
