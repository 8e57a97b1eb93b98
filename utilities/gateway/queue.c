/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/queue.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/list.h"

#define N_BUCKETS 256

struct capsule {
    struct list node;           /* In 'arrived', until it has an I/O. */
    uint32_t size;
    struct nvme_command command;
};

/* A command that has its pages.  It outlasts its capsule, since the guest may
 * send the next command before the response has completed here. */
struct io {
    struct list node;           /* In 'idle', 'placed', a bucket, or none. */
    struct nvme_command command;
    uint32_t capsule;           /* Index, until the response is posted. */
    uint32_t page;              /* The first one in the pool. */
    uint8_t n_awaited;          /* Completions before its next step. */
    uint64_t posted_ns;         /* Of its last request to the guest. */
    uint8_t response[NVME_RESPONSE_SIZE];
};

struct queue {
    struct queue_config config;
    struct capsule *capsules;   /* As many as the depth. */
    struct io *ios;             /* Twice as many. */
    uint64_t now_ns;            /* Of the present completion. */

    struct list arrived;        /* Capsules, the oldest first. */
    struct list idle;           /* I/Os that are free. */
    struct list placed;         /* I/Os that are not passed yet, in order. */
    struct list passed[N_BUCKETS];      /* Without a reply, by their ids. */
    bool taken[QUEUE_MAX_POOL / QUEUE_PAGE];    /* Pages of the pool. */

    uint64_t leased_until_ns;   /* Commands may pass before this time. */
    uint64_t probed_ns;         /* When the last probe was posted. */
    bool is_probing;            /* That probe has not completed. */
};

static uint8_t *
capsule_data(const struct queue *q, size_t index)
{
    return q->config.messages + index * NVME_MAX_CAPSULE;
}

static uint8_t *
reply_data(const struct queue *q, size_t index)
{
    return capsule_data(q, q->config.depth) + index * NVME_RESPONSE_SIZE;
}

static uint8_t *
io_data(const struct queue *q, const struct io *io)
{
    return q->config.pool + (size_t) io->page * QUEUE_PAGE;
}

static void
post(const struct queue *q, struct queue_work work)
{
    q->config.post(q->config.aux, &work);
}

static void
post_io(const struct queue *q, struct io *io, enum queue_step step,
        uint8_t *data, uint32_t size)
{
    io->posted_ns = q->now_ns;
    post(q, (struct queue_work) { step, io - q->ios, data, size,
                                  &io->command });
}

static void
await_capsule(const struct queue *q, uint32_t index)
{
    post(q, (struct queue_work) { QUEUE_CAPSULE, index, capsule_data(q, index),
                                  NVME_MAX_CAPSULE, NULL });
}

static void
await_reply(const struct queue *q, uint32_t index)
{
    post(q, (struct queue_work) { QUEUE_REPLY, index, reply_data(q, index),
                                  NVME_RESPONSE_SIZE, NULL });
}

/* The pool. */

static uint32_t
count_pages(const struct nvme_command *command)
{
    return howmany(command->size, QUEUE_PAGE);
}

/* Finds the first 'n' free pages in a row, which are the likeliest to be in a
 * cache. */
static bool
find_pages(const struct queue *q, uint32_t n, uint32_t *firstp)
{
    uint32_t end = 0, run = 0;

    while (run < n && end < q->config.pool_size / QUEUE_PAGE) {
        run = q->taken[end++] ? 0 : run + 1;
    }
    *firstp = end - run;
    return run == n;
}

/* Gives the oldest capsule an I/O, if there is room.  An array holds the first
 * of two fused commands until it has the second, so both must fit. */
static bool
place(struct queue *q)
{
    if (list_is_empty(&q->arrived) || list_is_empty(&q->idle)) {
        return false;
    }

    struct capsule *c = LIST_ELEMENT(q->arrived.next, struct capsule, node);
    struct io *io = LIST_ELEMENT(q->idle.prev, struct io, node);
    uint32_t n = count_pages(&c->command);
    uint32_t n_second = c->command.starts_pair
                        ? NVME_MAX_TRANSFER / QUEUE_PAGE : 0;

    if (!find_pages(q, n + n_second, &io->page)) {
        return false;
    }
    memset(&q->taken[io->page], true, n);
    list_remove(&c->node);
    list_remove(&io->node);
    list_push_back(&q->placed, &io->node);
    io->command = c->command;
    io->capsule = c - q->capsules;
    io->n_awaited = io->command.to_array;
    if (io->command.to_array) {
        post_io(q, io, QUEUE_FETCH, io_data(q, io), io->command.size);
    } else {
        /* The array may report success without having written all. */
        memset(io_data(q, io), 0, io->command.size);
    }
    return true;
}

/* From the guest to the array. */

static const char *
handle_capsule(struct queue *q, uint32_t index, uint32_t size)
{
    struct capsule *c = &q->capsules[index];

    if (size < NVME_COMMAND_SIZE) {
        return "the guest sent a capsule without a whole command";
    }
    nvme_decode_command(capsule_data(q, index), &c->command);
    c->size = c->command.is_inline ? size : NVME_COMMAND_SIZE;
    list_push_back(&q->arrived, &c->node);
    return NULL;
}

static void
renew_lease(struct queue *q, uint64_t posted_ns)
{
    q->leased_until_ns = MAX(q->leased_until_ns, posted_ns + QUEUE_LEASE_NS);
}

/* Returns false, and sees to a new lease, if there is none. */
static bool
check_lease(struct queue *q)
{
    if (q->now_ns < q->leased_until_ns) {
        return true;
    }
    if (!q->is_probing) {
        q->is_probing = true;
        q->probed_ns = q->now_ns;
        post(q, (struct queue_work) { .step = QUEUE_PROBE });
    }
    return false;
}

static struct io *
find_passed(const struct queue *q, uint16_t id)
{
    LIST_FOR_EACH (struct io, io, node, &q->passed[id % N_BUCKETS]) {
        if (io->command.id == id) {
            return io;
        }
    }
    return NULL;
}

/* An unfit command goes without a buffer, so that the array refuses it. */
static void
pass(struct queue *q, struct io *io)
{
    uint8_t *capsule = capsule_data(q, io->capsule);

    if (!io->command.is_inline) {
        nvme_set_buffer(capsule, (uintptr_t) io_data(q, io), io->command.size,
                        q->config.pool_key);
    }
    list_remove(&io->node);
    list_push_back(&q->passed[io->command.id % N_BUCKETS], &io->node);
    io->n_awaited = 2;          /* The reply can precede the completion. */
    post_io(q, io, QUEUE_PASS, capsule, q->capsules[io->capsule].size);
}

static const char *
advance(struct queue *q)
{
    while (place(q)) {
        continue;
    }
    LIST_FOR_EACH_SAFE (struct io, io, node, &q->placed) {
        if (io->n_awaited || !check_lease(q)) {
            break;
        }
        if (find_passed(q, io->command.id)) {
            return "the guest sent two commands with one id";
        }
        pass(q, io);
    }
    return NULL;
}

/* From the array to the guest. */

static void
respond_if_due(struct queue *q, struct io *io)
{
    if (--io->n_awaited) {
        return;
    }
    await_capsule(q, io->capsule);
    if (io->command.to_guest && nvme_response_is_success(io->response)) {
        if (io->command.identifies && q->config.is_admin) {
            nvme_limit_controller(io_data(q, io), io->command.size);
        }
        post_io(q, io, QUEUE_STORE, io_data(q, io), io->command.size);
    }
    post_io(q, io, QUEUE_RESPOND, io->response, sizeof io->response);
}

static const char *
handle_reply(struct queue *q, uint32_t index, uint32_t size)
{
    const uint8_t *reply = reply_data(q, index);
    struct io *io = find_passed(q, nvme_response_id(reply));

    if (size != NVME_RESPONSE_SIZE || !io) {
        return "the array sent a response that answers no command";
    }
    if (io->command.is_unfit && nvme_response_is_success(reply)) {
        return "the guest sent a command with more than 512 KiB or with a "
               "list of descriptors, and the array did not refuse it";
    }
    memcpy(io->response, reply, sizeof io->response);
    list_remove(&io->node);
    await_reply(q, index);
    respond_if_due(q, io);
    return NULL;
}

static void
finish(struct queue *q, struct io *io)
{
    renew_lease(q, io->posted_ns);
    memset(&q->taken[io->page], false, count_pages(&io->command));
    list_push_back(&q->idle, &io->node);
}

/* The work with 'step' and 'index' has succeeded, a receive with 'size' bytes.
 * Returns NULL, or the violation after which 'q' can only be destroyed. */
const char *
queue_complete(struct queue *q, enum queue_step step, uint32_t index,
               uint32_t size, uint64_t now_ns)
{
    const char *violation = NULL;

    q->now_ns = now_ns;
    switch (step) {
    case QUEUE_CAPSULE:
        violation = handle_capsule(q, index, size);
        break;
    case QUEUE_FETCH:
        renew_lease(q, q->ios[index].posted_ns);
        q->ios[index].n_awaited = 0;
        break;
    case QUEUE_PROBE:
        renew_lease(q, q->probed_ns);
        q->is_probing = false;
        break;
    case QUEUE_PASS:
        respond_if_due(q, &q->ios[index]);
        break;
    case QUEUE_REPLY:
        violation = handle_reply(q, index, size);
        break;
    case QUEUE_RESPOND:
        finish(q, &q->ios[index]);
        break;
    case QUEUE_STORE:
        break;
    }
    return violation ? violation : advance(q);
}

/* Returns a queue that has posted its receives, or NULL without memory. */
struct queue *
queue_create(const struct queue_config *config)
{
    size_t n_ios = 2 * (size_t) config->depth;
    struct queue *q = calloc(1, sizeof *q);

    if (!q || !(q->capsules = calloc(config->depth, sizeof *q->capsules))
        || !(q->ios = calloc(n_ios, sizeof *q->ios))) {
        queue_destroy(q);
        return NULL;
    }
    q->config = *config;
    list_init(&q->arrived);
    list_init(&q->idle);
    list_init(&q->placed);
    for (size_t i = 0; i < N_BUCKETS; i++) {
        list_init(&q->passed[i]);
    }
    for (size_t i = 0; i < n_ios; i++) {
        list_push_back(&q->idle, &q->ios[i].node);
    }
    for (uint32_t i = 0; i < config->depth; i++) {
        await_capsule(q, i);
        await_reply(q, i);
    }
    return q;
}

void
queue_destroy(struct queue *q)
{
    if (q) {
        free(q->capsules);
        free(q->ios);
        free(q);
    }
}
