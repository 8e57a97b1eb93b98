/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/queue.h"

#include <stdlib.h>
#include <string.h>

#define N_BUCKETS 256

/* At the VM's rate, the windows of all queues together take at most ROUND_MS.
 * That leaves a lease time for the VM's other gateways.  A window is sized for
 * MIN_QUEUES, since the VM may connect more queues while one is full. */
#define ROUND_MS 400
#define MIN_QUEUES 64
#define MIN_WINDOW 64

/* A receive of the guest's QP. */
struct capsule {
    struct list node;           /* In 'arrived', until it has an I/O. */
    uint32_t size;
    uint64_t arrived_ns;
};

/* A command.  The guest may send the next one before the response to this one
 * has completed here. */
struct io {
    struct list node;           /* In a list of the queue, or alone. */
    struct list id_node;        /* In a bucket of 'open', until the reply. */
    struct nvme_command command;
    struct io *first, *second;  /* The other one of two fused commands. */

    uint32_t size;              /* Of its payload. */
    uint32_t capsule;           /* The receive that has inline data. */
    struct pool_request request;        /* Also for the pages of 'second'. */
    struct pool_segment *segment;       /* NULL while it has no pages. */
    uint32_t page;

    uint32_t n_posted;          /* Bytes of its FETCHes, or of its STOREs. */
    uint32_t piece_size;        /* Of the last one, until that completes. */

    bool is_fetching;
    uint8_t n_awaited;          /* Completions of the array's QP. */
    uint32_t pass_number;       /* The queue's 'n_passed' after its PASS. */
    uint32_t n_parked_before;   /* The queue's count at its last request. */
    uint64_t arrived_ns;        /* Of its capsule. */
    uint64_t posted_ns;         /* Of its last request. */
    uint64_t array_ns;          /* From its PASS to its reply. */
    uint8_t response[NVME_RESPONSE_SIZE];
};

struct queue {
    struct queue_config config;
    struct pool_user user;
    struct capsule *capsules;   /* As many as the receives. */
    struct io *ios;             /* Twice as many as the depth. */
    uint64_t now_ns;            /* Of the present call. */

    struct list arrived;        /* Capsules, the oldest first. */
    struct list idle;           /* I/Os that are free. */
    struct list moving;         /* I/Os that wait for the window, in order. */
    struct list ready;          /* I/Os that lack only the lease, in order. */
    struct list parked;         /* I/Os with a silent response, in order. */
    struct list open[N_BUCKETS];        /* I/Os without a reply, by id. */
    struct io *unpaired;        /* A first fused command, before the next. */
    uint32_t n_unanswered;      /* I/Os that the array is not done with. */
    uint32_t n_moving_bytes;    /* The sum of all 'piece_size's. */
    uint32_t n_waiting;         /* Requests that the pool has yet to return. */
    uint32_t n_open_writes;
    uint32_t n_passed;          /* Free-running... */
    uint32_t n_retired;         /* ...and up to the last completed PASS. */
    uint32_t n_parked;          /* Free-running... */
    uint32_t n_unparked;        /* ...and up to the head of 'parked'. */
    bool is_recalled;           /* The pool waits for all of 'parked'. */
    uint32_t max_inline;        /* The most data in a capsule to the array. */
    bool is_quiescing;          /* Only Keep Alive is passed. */

    uint64_t leased_until_ns;   /* Commands may pass before this time. */
    uint64_t probed_ns;         /* When the last probe was posted. */
    uint32_t n_parked_probed;   /* 'n_parked' at that time. */
    bool is_probing;            /* That probe has not completed. */

    char host[GATEWAY_NQN_SIZE];        /* Of Connect; empty before that. */
    bool is_host_refused;
    struct queue_facts facts;
    struct gateway_work work;
};

static uint8_t *
capsule_data(const struct queue *q, size_t index)
{
    return q->config.capsules + index * NVME_MAX_CAPSULE;
}

static uint8_t *
command_data(const struct queue *q, const struct io *io)
{
    return q->config.messages + (io - q->ios) * NVME_COMMAND_SIZE;
}

static uint8_t *
reply_data(const struct queue *q, size_t index)
{
    return command_data(q, &q->ios[2 * (size_t) q->config.depth])
           + index * NVME_RESPONSE_SIZE;
}

static uint8_t *
payload(const struct io *io)
{
    return io->size ? io->segment->data + (size_t) io->page * POOL_PAGE : NULL;
}

static uint32_t
count_pages(const struct io *io)
{
    return io ? howmany(io->size, POOL_PAGE) : 0;
}

/* Posting. */

static void
post(const struct queue *q, struct queue_work work)
{
    q->config.post(q->config.aux, &work);
}

static void
post_io(const struct queue *q, struct io *io, struct queue_work work)
{
    work.index = io - q->ios;
    work.command = &io->command;
    if (work.payload_size) {
        work.payload = payload(io) + work.offset;
        work.segment = io->segment;
    }
    io->posted_ns = q->now_ns;
    io->n_parked_before = q->n_parked;
    post(q, work);
}

static void
await_capsule(const struct queue *q, uint32_t index)
{
    post(q, (struct queue_work) { .step = QUEUE_CAPSULE, .index = index,
                                  .message = capsule_data(q, index),
                                  .message_size = NVME_MAX_CAPSULE });
}

static void
await_reply(const struct queue *q, uint32_t index)
{
    post(q, (struct queue_work) { .step = QUEUE_REPLY, .index = index,
                                  .message = reply_data(q, index),
                                  .message_size = NVME_RESPONSE_SIZE });
}

static void
probe(struct queue *q)
{
    if (!q->is_probing) {
        q->is_probing = true;
        q->probed_ns = q->now_ns;
        q->n_parked_probed = q->n_parked;
        post(q, (struct queue_work) { .step = QUEUE_PROBE });
    }
}

/* Responses. */

static void
count(struct queue *q, const struct io *io)
{
    enum gateway_op op = !io->size ? GATEWAY_OTHER
                         : io->command.to_guest ? GATEWAY_READ : GATEWAY_WRITE;

    if (!io->command.connects) {
        q->work.n_commands[op]++;
        q->work.n_bytes[op] += io->size;
        q->work.array_ns += io->array_ns;
        q->work.gateway_ns += q->now_ns - io->arrived_ns - io->array_ns;
    }
}

/* Only a completion renews the lease.  Half of it must be left, so that the
 * next command need not wait for a probe. */
static bool
may_park(struct queue *q, const struct io *io)
{
    return !q->config.is_admin && q->facts.is_live && !q->is_recalled
           && q->n_parked - q->n_unparked < QUEUE_MAX_PARKED(q->config.depth)
           && count_pages(io) <= POOL_SMALL_PAGES
           && q->n_moving_bytes <= *q->config.window / 2
           && q->now_ns + QUEUE_LEASE_NS / 2 < q->leased_until_ns
           && pool_park(q->config.pool, &q->user);
}

static void
respond(struct queue *q, struct io *io)
{
    bool parks = may_park(q, io);

    post_io(q, io, (struct queue_work) { .step = QUEUE_RESPOND,
                                         .is_silent = parks,
                                         .message = io->response,
                                         .message_size = NVME_RESPONSE_SIZE });
    if (parks) {
        count(q, io);
        list_push_back(&q->parked, &io->node);
        q->n_parked++;
    }
}

static void
release_pages(const struct queue *q, struct io *io)
{
    if (io->segment) {
        pool_release(q->config.pool, io->segment, io->page, count_pages(io));
        io->segment = NULL;
    }
}

static void
leave_window(struct queue *q, struct io *io)
{
    q->n_moving_bytes -= io->piece_size;
    io->piece_size = 0;
}

/* A request has completed that was posted when 'n_parked' was 'n_before'.  A
 * QP completes in order, so the earlier responses have arrived too. */
static void
unpark(struct queue *q, uint32_t n_before)
{
    for (; (int32_t) (n_before - q->n_unparked) > 0; q->n_unparked++) {
        struct io *io = list_pop(&q->parked, offsetof(struct io, node));

        leave_window(q, io);
        release_pages(q, io);
        list_push_back(&q->idle, &io->node);
    }
}

/* Probes if the pool or the window has need of what the parked I/Os hold. */
static void
check_parked(struct queue *q)
{
    bool is_recalled = pool_take_recall(&q->user) || q->is_recalled;
    bool has_parked = !list_is_empty(&q->parked);

    q->is_recalled = is_recalled && has_parked;
    if (has_parked && (is_recalled || !list_is_empty(&q->moving))) {
        probe(q);
    }
}

/* The window. */

/* Returns the window for each of 'n_queues' of a VM that may move 'rate' bits
 * a second, or any number if that is 0. */
uint32_t
queue_choose_window(uint64_t rate, uint32_t n_queues)
{
    uint64_t bytes = rate / NBBY / 1000 * ROUND_MS / MAX(n_queues, MIN_QUEUES);

    return rate ? MIN(MAX(bytes, MIN_WINDOW), QUEUE_MAX_WINDOW)
                : QUEUE_MAX_WINDOW;
}

static void
await_window(struct queue *q, struct io *io)
{
    io->n_posted = 0;
    list_push_back(&q->moving, &io->node);
}

/* Posts the pieces that fit.  An I/O has one at a time.  The response follows
 * the last STORE, and completes in its place. */
static void
move_payloads(struct queue *q)
{
    LIST_FOR_EACH_SAFE (struct io, io, node, &q->moving) {
        uint32_t window = *q->config.window, left = io->size - io->n_posted;
        uint32_t size = MIN(left, window);
        bool responds = size == left && !io->is_fetching;

        if (io->piece_size || q->n_moving_bytes + size > window) {
            return;
        }
        post_io(q, io, (struct queue_work) {
            .step = io->is_fetching ? QUEUE_FETCH : QUEUE_STORE,
            .is_silent = responds,
            .offset = io->n_posted, .payload_size = size,
        });
        io->n_posted += size;
        io->piece_size = size;
        q->n_moving_bytes += size;
        if (size == left) {
            list_remove(&io->node);
        }
        if (responds) {
            respond(q, io);
        }
    }
}

/* From the guest to the array. */

static struct io *
find_open(const struct queue *q, uint16_t id)
{
    LIST_FOR_EACH (struct io, io, id_node, &q->open[id % N_BUCKETS]) {
        if (io->command.id == id) {
            return io;
        }
    }
    return NULL;
}

/* 'io' has its data.  It is ready unless it is fused with one that has not. */
static void
note_filled(struct queue *q, struct io *io)
{
    struct io *first = io->first ? io->first : io, *second = first->second;

    io->is_fetching = false;
    if (!first->is_fetching && !(second && second->is_fetching)) {
        list_push_back(&q->ready, &first->node);
        if (second) {
            list_push_back(&q->ready, &second->node);
        }
    }
}

static void
fill(struct queue *q, struct io *io, struct pool_segment *segment,
     uint32_t page)
{
    io->segment = io->size ? segment : NULL;
    io->page = page;
    if (io->command.to_array) {
        await_window(q, io);
        return;
    }
    if (io->size && io->command.is_inline) {
        memcpy(payload(io), capsule_data(q, io->capsule) + NVME_COMMAND_SIZE,
               io->size);
        await_capsule(q, io->capsule);
    } else if (io->size) {
        /* The array may report success without having written all. */
        memset(payload(io), 0, io->size);
    }
    note_filled(q, io);
}

/* The request of 'io' has its pages. */
static void
start(struct queue *q, struct io *io)
{
    const struct pool_request *r = &io->request;

    fill(q, io, r->segment, r->page);
    if (io->second) {
        fill(q, io->second, r->segment, r->page + count_pages(io));
    }
}

static void
ask_for_pages(struct queue *q, struct io *io)
{
    io->request = (struct pool_request) {
        .user = &q->user, .n_pages = count_pages(io) + count_pages(io->second),
    };
    if (!io->request.n_pages || pool_take(q->config.pool, &io->request)) {
        start(q, io);
    } else {
        q->n_waiting++;
    }
}

/* An array holds the first of two fused commands until it has the second, so
 * pages for the first alone could block the pool. */
static void
admit(struct queue *q, struct io *io)
{
    struct io *first = q->unpaired;

    q->unpaired = NULL;
    if (first && io->command.ends_pair) {
        first->second = io;
        io->first = first;
    }
    if (first) {
        ask_for_pages(q, first);
    }
    if (io->command.starts_pair) {
        q->unpaired = io;
    } else if (!io->first) {
        ask_for_pages(q, io);
    }
}

/* Gives the oldest capsule an I/O.  Returns NULL or a violation. */
static const char *
take_capsule(struct queue *q)
{
    struct capsule *c = list_pop(&q->arrived, offsetof(struct capsule, node));
    struct io *io = LIST_ELEMENT(q->idle.prev, struct io, node);

    list_remove(&io->node);
    *io = (struct io) { .capsule = c - q->capsules, .is_fetching = true,
                        .arrived_ns = c->arrived_ns };
    memcpy(command_data(q, io), capsule_data(q, io->capsule),
           NVME_COMMAND_SIZE);
    nvme_decode_command(command_data(q, io), q->config.is_admin,
                        &io->command);
    if (find_open(q, io->command.id)) {
        return "the guest sent two commands with one id";
    }
    list_push_back(&q->open[io->command.id % N_BUCKETS], &io->id_node);
    q->n_unanswered++;

    io->size = io->command.is_inline ? c->size - NVME_COMMAND_SIZE
                                     : io->command.size;
    if (!io->command.is_inline || !io->size) {
        await_capsule(q, io->capsule);
    }
    admit(q, io);
    return NULL;
}

static void
renew_lease(struct queue *q, uint64_t posted_ns)
{
    q->leased_until_ns = MAX(q->leased_until_ns, posted_ns + QUEUE_LEASE_NS);
}

/* The guest's QP has answered the last request of 'io'. */
static void
note_answer(struct queue *q, struct io *io)
{
    renew_lease(q, io->posted_ns);
    leave_window(q, io);
    unpark(q, io->n_parked_before);
}

/* Returns false, and sees to a new lease, if there is none. */
static bool
check_lease(struct queue *q)
{
    if (q->now_ns < q->leased_until_ns) {
        return true;
    }
    probe(q);
    return false;
}

/* An unfit command goes without a buffer, so that the array refuses it. */
static void
pass(struct queue *q, struct io *io)
{
    if (io->command.connects) {
        q->facts.subsystem = nvme_hash_subsystem(payload(io), io->size);
    }
    if (io->command.is_inline && io->size > q->max_inline) {
        io->command.is_inline = false;
        io->command.is_unfit = !nvme_move_inline(
            command_data(q, io), (uintptr_t) payload(io), io->size,
            io->segment->key);
    } else if (!io->command.is_inline) {
        nvme_set_buffer(command_data(q, io), (uintptr_t) payload(io), io->size,
                        io->size ? io->segment->key : 0);
    }
    q->n_open_writes += io->command.is_write;

    /* An adapter may repeat a SEND until it completes.  The array ignores
     * that, but the pages of inline data must still be registered. */
    bool is_silent = !io->command.is_inline
                     && q->n_passed - q->n_retired < QUEUE_MAX_SILENT;
    io->pass_number = ++q->n_passed;
    io->n_awaited = is_silent ? 1 : 2;  /* The reply can come first. */
    post_io(q, io, (struct queue_work) {
        .step = QUEUE_PASS, .is_silent = is_silent,
        .message = command_data(q, io), .message_size = NVME_COMMAND_SIZE,
        .payload_size = io->command.is_inline ? io->size : 0,
    });
}

/* Notes the host NQN of the Connect command of 'io'.  Returns false if the
 * queue cannot have that.  The array can write the pool, but would deceive
 * only itself. */
static bool
take_host(struct queue *q, const struct io *io)
{
    const char *host = nvme_get_host(command_data(q, io), payload(io),
                                     io->size);

    if (host && !q->host[0]) {
        memcpy(q->host, host, strnlen(host, sizeof q->host - 1));
        q->facts.awaits_host = true;
    }
    return host && !strncmp(host, q->host, sizeof q->host);
}

static void
refuse_connect(struct queue *q, struct io *io)
{
    nvme_encode_refusal(io->command.id, io->response);
    list_remove(&io->id_node);
    q->n_unanswered--;
    respond(q, io);
}

/* Goes on with the commands that have waited for pages, the window, the lease
 * or the agent.  Returns as queue_complete(). */
const char *
queue_resume(struct queue *q, uint64_t now_ns)
{
    struct pool_request *r = NULL;

    q->now_ns = now_ns;
    while (q->n_waiting && (r = pool_next_granted(q->config.pool, &q->user))) {
        q->n_waiting--;
        start(q, LIST_ELEMENT(r, struct io, request));
    }
    move_payloads(q);
    check_parked(q);
    if (list_is_empty(&q->ready) || !check_lease(q)) {
        return NULL;
    }
    LIST_FOR_EACH_SAFE (struct io, io, node, &q->ready) {
        if (io->command.connects && !take_host(q, io)) {
            return "the guest sent Connect without a host NQN, or with a "
                   "second one";
        }
        if (q->facts.awaits_host) {
            break;
        }
        if (io->command.connects && q->is_host_refused) {
            list_remove(&io->node);
            refuse_connect(q, io);
        } else if (!q->is_quiescing || io->command.keeps_alive) {
            list_remove(&io->node);
            pass(q, io);
        }
    }
    return NULL;
}

static const char *
advance(struct queue *q)
{
    const char *violation = NULL;

    while (!violation && !list_is_empty(&q->arrived)
           && !list_is_empty(&q->idle) && q->n_unanswered < q->config.depth) {
        violation = take_capsule(q);
    }
    return violation ? violation : queue_resume(q, q->now_ns);
}

static const char *
handle_capsule(struct queue *q, uint32_t index, uint32_t size)
{
    if (size < NVME_COMMAND_SIZE) {
        return "the guest sent a capsule without a whole command";
    }
    q->capsules[index].size = size;
    q->capsules[index].arrived_ns = q->now_ns;
    list_push_back(&q->arrived, &q->capsules[index].node);
    return NULL;
}

/* From the array to the guest. */

static void
respond_if_due(struct queue *q, struct io *io)
{
    if (--io->n_awaited) {
        return;
    }
    q->n_unanswered--;
    q->n_open_writes -= io->command.is_write;
    if (!q->config.is_admin) {
        q->facts.ana = nvme_response_is_ana(io->response) ? GATEWAY_ANA_SOME
                                                          : GATEWAY_ANA_UNTOLD;
    }
    q->facts.is_heard = true;
    if (io->command.connects) {
        q->facts.refusal = nvme_judge_connect(io->response,
                                              q->config.is_admin);
    } else if (q->facts.refusal == PATH_CAUSE_KEY && !io->command.authenticates
               && nvme_response_is_success(io->response)) {
        q->facts.refusal = PATH_CAUSE_UNKNOWN;
    }
    if (io->command.to_guest && nvme_response_is_success(io->response)) {
        if (io->command.identifies) {
            q->facts.max_inline = nvme_adapt_controller(payload(io), io->size);
        } else if (io->command.reads_ana) {
            uint32_t ana = nvme_judge_ana(command_data(q, io), payload(io),
                                          io->size);

            q->facts.ana = ana ? ana : q->facts.ana;
        }
        await_window(q, io);
    } else {
        respond(q, io);
    }
}

static const char *
handle_reply(struct queue *q, uint32_t index, uint32_t size)
{
    const uint8_t *reply = reply_data(q, index);
    struct io *io = find_open(q, nvme_response_id(reply));

    if (size != NVME_RESPONSE_SIZE || !io || !io->n_awaited) {
        return "the array sent a response that answers no command";
    }
    if (io->command.is_unfit && nvme_response_is_success(reply)) {
        return "the guest sent a command with more than 512 KiB, with a list "
               "of descriptors or with data outside its capsule, and the "
               "array did not refuse it";
    }
    memcpy(io->response, reply, sizeof io->response);
    io->array_ns = q->now_ns - io->posted_ns;
    list_remove(&io->id_node);
    await_reply(q, index);
    respond_if_due(q, io);
    return NULL;
}

static void
finish(struct queue *q, struct io *io)
{
    count(q, io);
    q->facts.is_live = q->facts.is_live
                       || (nvme_response_is_success(io->response)
                           && !q->facts.refusal);
    note_answer(q, io);
    release_pages(q, io);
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
        note_answer(q, &q->ios[index]);
        if (q->ios[index].n_posted == q->ios[index].size) {
            note_filled(q, &q->ios[index]);
        }
        break;
    case QUEUE_PROBE:
        renew_lease(q, q->probed_ns);
        unpark(q, q->n_parked_probed);
        q->is_probing = false;
        break;
    case QUEUE_PASS:
        q->n_retired = q->ios[index].pass_number;
        respond_if_due(q, &q->ios[index]);
        break;
    case QUEUE_REPLY:
        violation = handle_reply(q, index, size);
        break;
    case QUEUE_RESPOND:
        finish(q, &q->ios[index]);
        break;
    case QUEUE_STORE:
        note_answer(q, &q->ios[index]);
        break;
    }
    return violation ? violation : advance(q);
}

/* Looks after the guest while a write is open.  Returns as queue_complete().
 * Stores the time for the next call, or 0 if none is needed before the next
 * write.  A busy queue asks for a call each second, so that few writes do. */
const char *
queue_watch(struct queue *q, uint64_t now_ns, uint64_t *due_nsp)
{
    uint64_t lost_ns = q->leased_until_ns - QUEUE_LEASE_NS + QUEUE_LOST_NS;

    q->now_ns = now_ns;
    *due_nsp = now_ns < q->leased_until_ns ? q->leased_until_ns : 0;
    if (q->n_open_writes && now_ns >= lost_ns) {
        return "the VM was silent while a write was open, so the gateway has "
               "left the array; the guest will connect again";
    }
    if (q->n_open_writes && !check_lease(q)) {
        *due_nsp = MIN(now_ns + QUEUE_LEASE_NS / 2, lost_ns);
    }
    return NULL;
}

/* The array's controller takes 'size' bytes behind a command. */
void
queue_allow_inline(struct queue *q, uint32_t size)
{
    q->max_inline = size;
}

/* A quiescing queue keeps the guest's commands, but for Keep Alive.  After
 * the end of that, queue_resume() passes them. */
void
queue_set_quiescing(struct queue *q, bool is_quiescing)
{
    q->is_quiescing = is_quiescing;
}

/* Returns the host NQN of Connect, which stays once it is not empty. */
const char *
queue_get_host(const struct queue *q)
{
    return q->host;
}

/* Lets queue_resume() pass Connect, or refuse it. */
void
queue_judge_host(struct queue *q, bool is_admitted)
{
    q->facts.awaits_host = false;
    q->is_host_refused = !is_admitted;
    if (!is_admitted) {
        q->facts.refusal = PATH_CAUSE_NQN_TAKEN;
    }
}

/* Returns for how long the array has had its oldest open command. */
uint64_t
queue_get_oldest_ns(const struct queue *q, uint64_t now_ns)
{
    uint64_t passed_ns = now_ns;

    for (size_t i = 0; q->n_unanswered && i < N_BUCKETS; i++) {
        LIST_FOR_EACH (struct io, io, id_node, &q->open[i]) {
            if (io->n_awaited) {
                passed_ns = MIN(passed_ns, io->posted_ns);
            }
        }
    }
    return now_ns - passed_ns;
}

/* Returns the sums over all commands that are done, but Connect. */
struct gateway_work
queue_get_work(const struct queue *q)
{
    return q->work;
}

bool
queue_has_open_write(const struct queue *q)
{
    return q->n_open_writes;
}

struct queue_facts
queue_get_facts(const struct queue *q)
{
    return q->facts;
}

/* Returns a queue that has posted its receives, or NULL without memory. */
struct queue *
queue_create(const struct queue_config *config)
{
    size_t n_ios = 2 * (size_t) config->depth;
    struct queue *q = calloc(1, sizeof *q);
    struct io *ios = calloc(n_ios, sizeof *ios);
    struct capsule *capsules = calloc(QUEUE_RECEIVES(config->depth),
                                      sizeof *capsules);

    if (!q || !ios || !capsules) {
        free(capsules);
        free(ios);
        free(q);
        return NULL;
    }
    q->config = *config;
    q->max_inline = config->is_admin ? NVME_MAX_INLINE : 0;
    q->capsules = capsules;
    q->ios = ios;
    pool_join(&q->user, config->wake, config->aux);
    list_init(&q->arrived);
    list_init(&q->idle);
    list_init(&q->moving);
    list_init(&q->ready);
    list_init(&q->parked);
    for (size_t i = 0; i < N_BUCKETS; i++) {
        list_init(&q->open[i]);
    }
    for (size_t i = 0; i < n_ios; i++) {
        list_push_back(&q->idle, &q->ios[i].node);
    }
    for (uint32_t i = 0; i < QUEUE_RECEIVES(config->depth); i++) {
        await_capsule(q, i);
    }
    for (uint32_t i = 0; i < config->depth; i++) {
        await_reply(q, i);
    }
    return q;
}

/* Gives the pages of 'q' to other queues, so both of its QPs must be gone. */
void
queue_destroy(struct queue *q)
{
    if (q) {
        pool_leave(q->config.pool, &q->user);
        for (size_t i = 0; i < 2 * (size_t) q->config.depth; i++) {
            release_pages(q, &q->ios[i]);
        }
        free(q->capsules);
        free(q->ios);
        free(q);
    }
}
